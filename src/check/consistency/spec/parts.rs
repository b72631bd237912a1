//! Independent parts: a history is right if each of its objects is (Herlihy and Wing 1990; P-compositionality,
//! Horn and Kroening 2015).
use std::ops::Range;

use distlab_sim::Outcome;
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;

use super::subject::{Subject, is_refusal};
use super::{Any, Spec, bank, cells, collections, locks, map, scalars};
use crate::consistency::error::Error;
use crate::consistency::history::{History, Kind};

/// Rows in groups. Those that no search must look at (failed operations that do not say what they found, reads nobody got
/// an answer of) are in none.
#[derive(Clone, Debug, Default)]
pub struct Parts {
    rows: Vec<u32>,
    starts: Vec<u32>,
    groups: Vec<u32>,
}

impl Parts {
    /// How many there are.
    pub fn len(&self) -> usize {
        self.groups.len()
    }

    /// The rows of a part, in the order of their invocation.
    pub fn rows(&self, part: usize) -> &[u32] {
        &self.rows[self.range(part)]
    }

    /// All rows, part after part.
    pub fn all_rows(&self) -> &[u32] {
        &self.rows
    }

    /// Where the rows of a part are among all.
    pub fn range(&self, part: usize) -> Range<usize> {
        self.starts[part] as usize..self.starts[part + 1] as usize
    }

    /// The number that the group had.
    pub fn group(&self, part: usize) -> u32 {
        self.groups[part]
    }

    /// The parts of rows that are given with their groups; parts come in the order of the groups' numbers.
    ///
    /// O(n + groups) if invocations come in the order of the rows and the groups' numbers are dense.
    pub fn of_groups(history: &History, grouped: Vec<(u32, u32)>) -> Self {
        let top = grouped.iter().map(|(group, _)| *group as usize + 1).max().unwrap_or(0);
        if top > 4 * grouped.len() + (1 << 16) {
            return Self::of_sparse_groups(history, grouped);
        }
        let mut ends = vec![0u32; top + 1];
        for (group, _) in &grouped {
            ends[*group as usize + 1] += 1;
        }
        let mut parts = Self { starts: vec![0], ..Self::default() };
        for group in 0..top {
            if ends[group + 1] > 0 {
                parts.groups.push(group as u32);
                parts.starts.push(ends[group] + ends[group + 1]);
            }
            ends[group + 1] += ends[group];
        }
        parts.rows = vec![0; grouped.len()];
        for (group, row) in &grouped {
            let place = &mut ends[*group as usize];
            parts.rows[*place as usize] = *row;
            *place += 1;
        }
        parts.sorted(history)
    }

    fn of_sparse_groups(history: &History, mut grouped: Vec<(u32, u32)>) -> Self {
        grouped.sort_by_key(|(group, _)| *group);
        let mut parts = Self::default();
        for (place, (group, row)) in grouped.iter().enumerate() {
            if parts.groups.last() != Some(group) {
                parts.groups.push(*group);
                parts.starts.push(place as u32);
            }
            parts.rows.push(*row);
        }
        parts.starts.push(grouped.len() as u32);
        parts.sorted(history)
    }

    fn sorted(mut self, history: &History) -> Self {
        for part in 0..self.len() {
            let rows = &mut self.rows[self.starts[part] as usize..self.starts[part + 1] as usize];
            if !rows.is_sorted_by_key(|row| history.invoked[*row as usize]) {
                rows.sort_unstable_by_key(|row| history.invoked[*row as usize]);
            }
        }
        self
    }
}

/// The independent parts of a history. Fails on operations that the specification does not have, or not so.
pub fn parts(subject: &Subject<'_>) -> Result<Parts, Error> {
    let Subject { history, spec, .. } = *subject;
    let one = match spec {
        Spec::Bank(_) => true,
        Spec::Mutex => locks::have_tokens(history),
        _ => false,
    };
    let mut grouped = Vec::with_capacity(history.len());
    let mut beside = Vec::new();
    for row in 0..history.len() as u32 {
        let failed = history.status[row as usize] == Outcome::Fail;
        if (!failed || is_refusal(history, spec, row)) && concerns(subject, row)? {
            let key = history.key[row as usize];
            match spec {
                Spec::Kv if locks::is_about_lock(history, row) => beside.push((key, row)),
                _ => grouped.push((if one { 0 } else { key }, row)),
            }
        }
    }
    let kind = |(_, row): &(u32, u32)| history.kind[*row as usize];
    if matches!(spec, Spec::Set) && !grouped.iter().any(|it| kind(it) == Kind::READ) {
        split_by_element(history, &mut grouped);
    }
    if matches!(spec, Spec::Kv) && grouped.iter().any(|it| kind(it) == Kind::SCAN) {
        map::join(history, &mut grouped)?;
    }
    if !beside.is_empty() {
        // A lock may have the name of a key.
        let (first, one) = (history.names.values.len() as u32, locks::have_tokens(history));
        grouped.extend(beside.into_iter().map(|(key, row)| (first + if one { 0 } else { key }, row)));
    }
    Ok(Parts::of_groups(history, grouped))
}

/// A set of which nobody reads the whole is many objects: one for each element.
fn split_by_element(history: &History, grouped: &mut [(u32, u32)]) {
    let mut numbers = IndexMap::with_hasher(FxBuildHasher);
    for (group, row) in grouped {
        let next = numbers.len() as u32;
        *group = *numbers.entry((*group, history.argument[*row as usize])).or_insert(next);
    }
}

/// Whether an operation says anything; whether it is possible at all.
fn concerns(subject: &Subject<'_>, row: u32) -> Result<bool, Error> {
    let Subject { history, spec, .. } = *subject;
    match spec {
        Spec::Kv if history.kind[row as usize] == Kind::SCAN => map::concerns(history, row),
        Spec::Kv if locks::is_about_lock(history, row) => locks::concerns(history, row),
        Spec::Register | Spec::CasRegister | Spec::Kv => cells::concerns(subject, row),
        Spec::Set | Spec::Queue | Spec::Stack | Spec::List => collections::concerns(history, spec, row),
        Spec::Counter => scalars::concerns(history, row),
        Spec::Mutex => locks::concerns(history, row),
        Spec::Bank(_) => bank::concerns(history, spec, row),
    }
}

impl Subject<'_> {
    /// The object that the rows of one part are about. [`parts`] has found them possible.
    pub fn object(&self, rows: &[u32]) -> Result<Any, Error> {
        let history = self.history;
        let scanned = || rows.iter().any(|row| history.kind[*row as usize] == Kind::SCAN);
        Ok(match self.spec {
            Spec::Kv if rows.first().is_some_and(|row| locks::is_about_lock(history, *row)) => {
                Any::Other(Box::new(locks::Locks::new(history, rows)?))
            }
            Spec::Kv if scanned() => Any::Other(Box::new(map::Map::new(self, rows)?)),
            Spec::Register | Spec::CasRegister | Spec::Kv => cells::object(self, rows)?,
            Spec::Set => Any::Other(Box::new(collections::Sets::new(self, rows)?)),
            Spec::Queue => Any::Other(Box::new(collections::Queue::new(self, rows)?)),
            Spec::Stack => Any::Other(Box::new(collections::Stack::new(self, rows)?)),
            Spec::List => Any::Other(Box::new(collections::List::new(self, rows)?)),
            Spec::Counter => Any::Other(Box::new(scalars::Counter::new(history, rows)?)),
            Spec::Mutex => Any::Other(Box::new(locks::Locks::new(history, rows)?)),
            Spec::Bank(bank) => Any::Other(Box::new(bank::Accounts::new(self, bank, rows)?)),
        })
    }
}
