//! Classifies each key as a register or a list.
use distlab_sim::Outcome;

use crate::consistency::Error;
use crate::consistency::history::{Access, History, NULL};

/// The types of the keys of a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Keys {
    /// All keys are registers.
    Registers,
    /// All keys are lists.
    Lists,
    /// Some keys are registers and some are lists.
    Mixed,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Use {
    Register,
    List,
    /// A read of null or of an unknown value is consistent with both types.
    Either,
}

impl Use {
    fn of(access: Access) -> Self {
        match access {
            Access::Append(_) | Access::ReadList(_) => Self::List,
            Access::Read(NULL) | Access::ReadUnknown => Self::Either,
            Access::Read(_) | Access::Write(_) => Self::Register,
        }
    }
}

impl Keys {
    /// Classifies the keys by their accesses, in O(accesses + values).
    ///
    /// # Errors
    /// Returns [`Error::BadOperation`] if a key is used both as a list and as a register.
    pub(super) fn of(history: &History) -> Result<Self, Error> {
        let mut first: Vec<(Use, u32)> = vec![(Use::Either, 0); history.names.values.len()];
        let (mut lists, mut registers) = (false, false);
        for row in 0..history.len() {
            for (key, access) in history.accesses.of(row) {
                let used = Use::of(access);
                if used == Use::Either {
                    continue;
                }
                let first = &mut first[key as usize];
                match first.0 {
                    Use::Either => *first = (used, row as u32),
                    known if known != used => return Err(clash(history, row, key, first.1 as usize)),
                    _ => {}
                }
                lists |= used == Use::List;
                registers |= used == Use::Register;
            }
        }
        Ok(match (lists, registers) {
            (true, true) => Self::Mixed,
            (true, false) => Self::Lists,
            (false, _) => Self::Registers,
        })
    }
}

/// Returns a copy of the history in which the accesses of failed transactions that conflict with the type of
/// their key are replaced by unknown reads, or `None` if there are no such accesses.
///
/// A store refuses an append to a register, so such an access says nothing about the type of the key.
pub(super) fn without_refused(history: &History) -> Option<History> {
    let mut uses = vec![Use::Either; history.names.values.len()];
    let (failed, others): (Vec<_>, Vec<_>) =
        (0..history.len()).partition(|row| history.status[*row] == Outcome::Fail);
    for (key, access) in others.into_iter().flat_map(|row| history.accesses.of(row)) {
        if uses[key as usize] == Use::Either {
            uses[key as usize] = Use::of(access);
        }
    }
    let mut without: Option<History> = None;
    for at in failed.into_iter().flat_map(|row| history.accesses.range(row)) {
        let both = [uses[history.accesses.key[at] as usize], Use::of(history.accesses.access[at])];
        if both[0] != both[1] && !both.contains(&Use::Either) {
            without.get_or_insert_with(|| history.clone()).accesses.access[at] = Access::ReadUnknown;
        }
    }
    without
}

fn clash(history: &History, row: usize, key: u32, other: usize) -> Error {
    Error::BadOperation {
        row,
        what: history.describe_short(row),
        problem: format!(
            "it uses {} differently from operation {other} ({}): a key is either a list, with appends, or a \
             register, with writes",
            history.show(key),
            history.describe_short(other)
        ),
    }
}
