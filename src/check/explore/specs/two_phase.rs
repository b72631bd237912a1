//! Two-phase commit (Gray and Lamport, Consensus on Transaction Commit, 2006).
//!
//! The model follows `TwoPhase.tla`. Messages are never lost or removed, so each can be received repeatedly.
//! A commit or abort message exists exactly if the transaction manager has made that decision, so it needs no
//! bits of its own. A state is packed into one integer, with four bits per resource manager. For 3 to 9
//! resource managers there are 288, 1,568, 8,832, 50,816, 296,448, 1,745,408 and 10,340,352 distinct states.
//! The depth is 11 for three, and grows by 3 with each further one.
//!
//! With symmetry reduction, 5 resource managers have 314 states. Stateright publishes 665: it picks
//! representatives by sorting on only a part of the state, so its count depends on the search order.
use std::convert::Infallible;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Invalid, Value};

use super::Spec;
use super::packed::mix;
use crate::explore::{Model, Property};

/// Maximum number of resource managers that fit in a state.
pub const MAX_MANAGERS: u32 = 15;

const WORKING: u64 = 0;
const PREPARED: u64 = 1;
const COMMITTED: u64 = 2;
const ABORTED: u64 = 3;
/// Mask of the two bits that hold a resource manager's state, within its four bits.
const MANAGER: u64 = 0b11;
/// The flag, within a resource manager's four bits, that is set once it has sent `Prepared`.
const SENT_PREPARED: u64 = 1 << 2;
/// The flag that is set once the transaction manager has received this resource manager's `Prepared`.
const RECEIVED_PREPARED: u64 = 1 << 3;
/// Bit offset of the transaction manager's state: `WORKING` (undecided), `COMMITTED` or `ABORTED`.
const DECISION: u32 = 60;

const KINDS: [&str; 7] = [
    "TMCommit",
    "TMAbort",
    "TMRcvPrepared",
    "RMPrepare",
    "RMChooseToAbort",
    "RMRcvCommitMsg",
    "RMRcvAbortMsg",
];

/// A model of two-phase commit.
#[derive(Clone, Debug)]
pub struct TwoPhase {
    managers: u32,
    flaw: Option<Flaw>,
    properties: [Property; 3],
}

/// A deliberate bug in the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Flaw {
    /// The transaction manager commits as soon as one resource manager is prepared.
    CommitsEarly,
    /// A prepared resource manager can still abort unilaterally, as if it had timed out.
    AbortsPrepared,
}

impl TwoPhase {
    /// Creates the correct protocol with `managers` resource managers.
    ///
    /// # Panics
    /// Panics if `managers` is not between 1 and [`MAX_MANAGERS`].
    pub fn new(managers: u32) -> Self {
        Self::flawed(managers, None).expect("managers must be between 1 and 15")
    }

    /// Creates the protocol with `managers` resource managers and an optional deliberate bug.
    ///
    /// # Errors
    /// Fails if `managers` is not between 1 and [`MAX_MANAGERS`].
    pub fn flawed(managers: u32, flaw: Option<Flaw>) -> Result<Self, Invalid> {
        if !(1..=MAX_MANAGERS).contains(&managers) {
            return Err(Invalid::new("managers", managers, "1 to 15"));
        }
        let properties = [
            Property::always("consistent"),
            Property::sometimes("all commit"),
            Property::sometimes("all abort"),
        ];
        Ok(Self { managers, flaw, properties })
    }

    /// Returns `bit` replicated into the four-bit field of every resource manager.
    fn all(&self, bit: u64) -> u64 {
        (0x1111_1111_1111_1111 * bit) & ((1 << (4 * self.managers)) - 1)
    }
}

/// An action of two-phase commit. The payload is the index of a resource manager.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// The transaction manager commits, having received `Prepared` from all resource managers.
    Commit,
    /// The transaction manager aborts.
    Abort,
    /// The transaction manager receives `Prepared` from a resource manager.
    HearPrepared(u8),
    /// A resource manager prepares and sends `Prepared`.
    Prepare(u8),
    /// A resource manager aborts unilaterally.
    ChooseToAbort(u8),
    /// A resource manager receives the commit message.
    ObeyCommit(u8),
    /// A resource manager receives the abort message.
    ObeyAbort(u8),
}

impl Model for TwoPhase {
    type State = u64;
    type Action = Action;
    type Error = Infallible;

    fn initial(&self) -> Result<Vec<u64>, Infallible> {
        Ok(vec![0])
    }

    #[inline]
    fn actions(&self, &state: &u64, actions: &mut Vec<Action>) -> Result<(), Infallible> {
        let decision = state >> DECISION;
        if decision == WORKING {
            let received = state & self.all(RECEIVED_PREPARED);
            let early = self.flaw == Some(Flaw::CommitsEarly) && received != 0;
            if received == self.all(RECEIVED_PREPARED) || early {
                actions.push(Action::Commit);
            }
            actions.push(Action::Abort);
        }
        for number in 0..self.managers as u8 {
            let manager = state >> (4 * number);
            if decision == WORKING && manager & SENT_PREPARED != 0 {
                actions.push(Action::HearPrepared(number));
            }
            if manager & MANAGER == WORKING {
                actions.push(Action::Prepare(number));
            }
            let times_out = manager & MANAGER == PREPARED && self.flaw == Some(Flaw::AbortsPrepared);
            if manager & MANAGER == WORKING || times_out {
                actions.push(Action::ChooseToAbort(number));
            }
            if decision == COMMITTED {
                actions.push(Action::ObeyCommit(number));
            }
            if decision == ABORTED {
                actions.push(Action::ObeyAbort(number));
            }
        }
        Ok(())
    }

    #[inline]
    fn next(&self, &state: &u64, action: &Action) -> Result<Option<u64>, Infallible> {
        let becomes = |number: u8, it: u64| state & !(MANAGER << (4 * number)) | it << (4 * number);
        Ok(Some(match *action {
            Action::Commit => state | COMMITTED << DECISION,
            Action::Abort => state | ABORTED << DECISION,
            Action::HearPrepared(number) => state | RECEIVED_PREPARED << (4 * number),
            Action::Prepare(number) => becomes(number, PREPARED | SENT_PREPARED),
            Action::ChooseToAbort(number) | Action::ObeyAbort(number) => becomes(number, ABORTED),
            Action::ObeyCommit(number) => becomes(number, COMMITTED),
        }))
    }

    #[inline]
    fn fingerprint(&self, &state: &u64, lane: u64) -> u64 {
        mix(state, lane)
    }

    fn canonical(&self, &state: &u64, lane: u64) -> Result<u64, Infallible> {
        let mut managers = [0; MAX_MANAGERS as usize];
        let managers = &mut managers[..self.managers as usize];
        for (number, manager) in managers.iter_mut().enumerate() {
            *manager = state >> (4 * number) & 0xF;
        }
        managers.sort_unstable();
        let sorted = managers.iter().fold(0, |packed, manager| packed << 4 | manager);
        Ok(self.fingerprint(&(state >> DECISION << DECISION | sorted), lane))
    }

    #[inline]
    fn kind(&self, action: &Action) -> u32 {
        match action {
            Action::Commit => 0,
            Action::Abort => 1,
            Action::HearPrepared(_) => 2,
            Action::Prepare(_) => 3,
            Action::ChooseToAbort(_) => 4,
            Action::ObeyCommit(_) => 5,
            Action::ObeyAbort(_) => 6,
        }
    }

    fn kind_name(&self, kind: u32) -> String {
        KINDS[kind as usize].to_owned()
    }

    fn properties(&self) -> &[Property] {
        &self.properties
    }

    #[inline]
    fn holds(&self, property: usize, &state: &u64) -> Result<bool, Infallible> {
        // Both state bits of an aborted resource manager are set; a committed one has only the high bit set.
        let (high, low) = (state >> 1 & self.all(1), state & self.all(1));
        Ok(match property {
            0 => high & !low == 0 || high & low == 0,
            1 => high & !low == self.all(1),
            _ => high & low == self.all(1),
        })
    }
}

impl Spec for TwoPhase {
    fn show_state(&self, &state: &u64) -> Vec<(&'static str, Value)> {
        let each = |show: fn(u64) -> Value| (0..self.managers).map(|it| show(state >> (4 * it))).collect();
        let state_name = |of: u64| ["working", "prepared", "committed", "aborted"][(of & MANAGER) as usize];
        let decision = state >> DECISION;
        vec![
            ("rmState", (0..self.managers).map(|it| Value::from(state_name(state >> (4 * it)))).collect()),
            ("tmState", if decision == WORKING { "init" } else { state_name(decision) }.into()),
            ("tmPrepared", each(|manager| Value::from(manager & RECEIVED_PREPARED != 0))),
            ("prepared", each(|manager| Value::from(manager & SENT_PREPARED != 0))),
        ]
    }

    fn show_action(&self, action: &Action) -> String {
        let kind = KINDS[self.kind(action) as usize];
        match action {
            Action::Commit | Action::Abort => kind.to_owned(),
            Action::HearPrepared(it)
            | Action::Prepare(it)
            | Action::ChooseToAbort(it)
            | Action::ObeyCommit(it)
            | Action::ObeyAbort(it) => format!("{kind}({})", it + 1),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::super::reference::explore;
    use super::*;

    #[test]
    fn each_flaw_is_found() {
        assert_eq!(explore(&TwoPhase::new(3)).found.violated, [""; 0]);
        for flaw in [Flaw::CommitsEarly, Flaw::AbortsPrepared] {
            let found = explore(&TwoPhase::flawed(3, Some(flaw)).unwrap()).found;
            assert_eq!(found.violated, ["consistent"], "{flaw:?}");
        }
    }

    /// Imitates Stateright: searches depth-first, last action first, and picks representatives by a stable
    /// sort on the resource managers' states. It expands the original states and stores only the
    /// representatives.
    #[test]
    fn stateright_count_with_symmetry_is_not_the_number_of_orbits() {
        let representative = |state: u64, key: u64| {
            let mut managers: Vec<u64> = (0..5).map(|it| state >> (4 * it) & 0xF).collect();
            managers.sort_by_key(|it| it & key);
            (state >> DECISION, managers)
        };
        let model = TwoPhase::new(5);
        let [mut met, mut whole] = [const { BTreeSet::new() }; 2];
        let (mut stack, mut all, mut sorted) = (vec![0], BTreeSet::new(), BTreeSet::new());
        met.insert(representative(0, MANAGER));
        while let Some(state) = stack.pop() {
            let mut actions = vec![];
            let Ok(()) = model.actions(&state, &mut actions);
            for action in &actions {
                let Ok(Some(next)) = model.next(&state, action) else { continue };
                if met.insert(representative(next, MANAGER)) {
                    stack.push(next);
                }
            }
        }
        stack.push(0);
        while let Some(state) = stack.pop() {
            if all.insert(state) {
                sorted.insert(model.canonical(&state, 0));
                whole.insert(representative(state, MANAGER));
                let mut actions = vec![];
                let Ok(()) = model.actions(&state, &mut actions);
                stack.extend(actions.iter().filter_map(|it| model.next(&state, it).unwrap()));
            }
        }
        assert_eq!((met.len(), sorted.len(), whole.len(), all.len()), (665, 314, 1_092, 8_832));
    }
}
