//! Uses a replicated state machine as its own sequential specification.
use distlab_components::store::{Machine as Store, MachineKind, Op};
use distlab_sim::Outcome;
use indexmap::IndexSet;
use rustc_hash::FxBuildHasher;

use super::custom::{Machine, SpecError};
use crate::consistency::history::History;

/// A specification that replays the operations of a history as commands and queries on a state machine.
/// States are compared by value.
pub struct StateMachine<'a> {
    kind: MachineKind,
    history: &'a History,
    /// For each row, whether it is a read-only query rather than a command. Missing entries are commands.
    questions: &'a [bool],
    states: IndexSet<Store, FxBuildHasher>,
    /// Returns `true` if the user's state machine has raised an error. The caller can retrieve the actual
    /// error.
    failed: fn() -> bool,
}

impl<'a> StateMachine<'a> {
    /// Creates the specification for `history` from machines of the given kind. `failed` is polled after each
    /// call into a machine.
    pub fn new(kind: MachineKind, history: &'a History, questions: &'a [bool], failed: fn() -> bool) -> Self {
        Self { kind, history, questions, states: IndexSet::default(), failed }
    }

    /// Reconstructs the command or query of a row.
    fn op(&self, row: usize) -> Op {
        let History { kind, key, argument, names, .. } = self.history;
        let value = |number: u32| names.values.value(number);
        Op::recalled(names.kinds.name(kind[row]), value(key[row]), value(argument[row]), self.is_query(row))
    }

    fn is_query(&self, row: usize) -> bool {
        self.questions.get(row).copied().unwrap_or(false)
    }

    fn unless_failed<T>(&self, it: T) -> Result<T, SpecError> {
        if (self.failed)() { Err(SpecError) } else { Ok(it) }
    }
}

impl Machine for StateMachine<'_> {
    fn initial(&mut self, _: u32) -> Result<u32, SpecError> {
        let number = self.states.insert_full(Store::new(&self.kind)).0 as u32;
        self.unless_failed(number)
    }

    fn step(&mut self, state: u32, row: u32) -> Result<Option<u32>, SpecError> {
        let row = row as usize;
        let (op, mut next) = (self.op(row), self.states[state as usize].clone());
        let answer = if self.is_query(row) { next.query(&op) } else { next.apply(&op) };
        let recorded = self.history.names.values.value(self.history.result[row]);
        let is_legal = self.history.status[row] != Outcome::Ok
            || (answer.outcome() == Outcome::Ok && answer.value() == *recorded);
        let number = if !is_legal {
            None
        } else if self.is_query(row) {
            Some(state)
        } else {
            Some(self.states.insert_full(next).0 as u32)
        };
        self.unless_failed(number)
    }

    fn observes(&self, row: u32) -> bool {
        self.is_query(row as usize)
    }

    fn show(&self, state: u32) -> String {
        match &self.states[state as usize] {
            Store::Custom(machine) => machine.show(),
            other => format!("{other:?}"),
        }
    }
}
