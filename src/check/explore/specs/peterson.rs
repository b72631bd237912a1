//! Peterson's mutual exclusion algorithm for two processes with shared variables (1981).
//!
//! The model follows `Peterson.tla` in the TLA+ examples (`locks_auxiliary_vars`) label by label: each
//! process is at one of six labels. It has 42 distinct states and depth 11. The original specifies no
//! fairness; here each process is weakly fair, so that starvation freedom can be checked.
use std::convert::Infallible;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::Value;

use super::Spec;
use super::packed::{mix, word};
use crate::explore::{Model, Property};

const KINDS: [&str; 6] = ["a0", "a1", "a2", "a3", "cs", "a4"];
/// The labels at which a process waits to enter, is in the critical section, and is about to release the
/// lock.
const WAITS: u8 = 3;
const INSIDE: u8 = 4;
const LEAVES: u8 = 5;

/// A model of Peterson's algorithm.
#[derive(Clone, Debug)]
pub struct Peterson {
    flaw: Option<Flaw>,
    properties: Vec<Property>,
}

/// A deliberate bug in the algorithm.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Flaw {
    /// A process ignores `turn` and waits until the other's flag is clear, so the two can deadlock.
    IgnoresTurn,
    /// A process sets `turn` to itself instead of the other process, so both can enter.
    KeepsTurn,
}

/// The program counter and the flag of each process, and the `turn` variable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct State {
    at: [u8; 2],
    wants: [bool; 2],
    turn: u8,
}

/// One step of a process (0 or 1) from a given label.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Step {
    process: u8,
    from: u8,
}

impl Peterson {
    /// Creates the model, optionally with a deliberate bug.
    pub fn new(flaw: Option<Flaw>) -> Self {
        let properties = vec![
            Property::always("mutual exclusion"),
            Property::sometimes("both want to enter"),
            Property::eventually("process 1 enters"),
            Property::eventually("process 2 enters"),
        ];
        Self { flaw, properties }
    }

    fn may_enter(&self, state: &State, process: u8) -> bool {
        let other_wants = state.wants[usize::from(1 - process)];
        match self.flaw {
            Some(Flaw::IgnoresTurn) => !other_wants,
            _ => !other_wants || state.turn == process,
        }
    }
}

impl Model for Peterson {
    type State = State;
    type Action = Step;
    type Error = Infallible;

    fn initial(&self) -> Result<Vec<State>, Infallible> {
        Ok(vec![State { at: [0; 2], wants: [false; 2], turn: 0 }])
    }

    fn actions(&self, state: &State, actions: &mut Vec<Step>) -> Result<(), Infallible> {
        for process in 0..2 {
            let from = state.at[usize::from(process)];
            if from != WAITS || self.may_enter(state, process) {
                actions.push(Step { process, from });
            }
        }
        Ok(())
    }

    fn next(&self, state: &State, step: &Step) -> Result<Option<State>, Infallible> {
        let (own, mut next) = (usize::from(step.process), *state);
        match step.from {
            1 => next.wants[own] = true,
            2 if self.flaw == Some(Flaw::KeepsTurn) => next.turn = step.process,
            2 => next.turn = 1 - step.process,
            LEAVES => next.wants[own] = false,
            _ => {}
        }
        next.at[own] = (step.from + 1) % 6;
        Ok(Some(next))
    }

    fn fingerprint(&self, state: &State, lane: u64) -> u64 {
        let labels = state.at.map(|it| (it.into(), 3));
        let flags = state.wants.map(|it| (it.into(), 1));
        mix(word(labels.into_iter().chain(flags).chain([(state.turn.into(), 1)])), lane)
    }

    fn kind(&self, step: &Step) -> u32 {
        step.from.into()
    }
    fn kind_name(&self, kind: u32) -> String {
        KINDS[kind as usize].to_owned()
    }
    fn fairness(&self, _: &State, step: &Step) -> Option<u64> {
        Some(step.process.into())
    }
    fn properties(&self) -> &[Property] {
        &self.properties
    }

    fn holds(&self, property: usize, state: &State) -> Result<bool, Infallible> {
        Ok(match property {
            0 => !state.at.iter().all(|it| [INSIDE, LEAVES].contains(it)),
            1 => state.wants == [true; 2],
            process => state.at[process - 2] == INSIDE,
        })
    }
}

impl Spec for Peterson {
    fn show_state(&self, state: &State) -> Vec<(&'static str, Value)> {
        vec![
            ("at", state.at.iter().map(|it| Value::from(KINDS[usize::from(*it)])).collect()),
            ("wants", state.wants.iter().map(|it| Value::from(*it)).collect()),
            ("turn", i64::from(state.turn + 1).into()),
        ]
    }
    fn show_action(&self, step: &Step) -> String {
        format!("{}({})", KINDS[usize::from(step.from)], step.process + 1)
    }
}

#[cfg(test)]
mod tests {
    use super::super::reference::{Found, explore};
    use super::*;

    #[test]
    fn each_flaw_is_found() {
        assert_eq!(explore(&Peterson::new(None)).found, Found::default());
        let waits = explore(&Peterson::new(Some(Flaw::IgnoresTurn))).found;
        assert!(waits.deadlock && waits.violated.is_empty());
        let enters = explore(&Peterson::new(Some(Flaw::KeepsTurn))).found;
        assert!(!enters.deadlock);
        assert_eq!(enters.violated, ["mutual exclusion"]);
    }
}
