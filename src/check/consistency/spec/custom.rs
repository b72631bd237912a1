//! User-defined sequential specifications.
use std::cell::RefCell;

use distlab_sim::Outcome;
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;

use super::object::Object;
use super::parts::Parts;
use crate::consistency::history::History;

/// Signals that a user-defined specification failed. The owner of the specification keeps the actual error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SpecError;

/// A user-defined sequential specification. It represents states by integer IDs, and must give equal states
/// the same ID.
///
/// Results are memoized: within a partition, `step` is called once for each pair of a state and a distinct
/// operation.
pub trait Machine {
    /// Returns the initial state of a partition (see [`Self::partition`]).
    fn initial(&mut self, group: u32) -> Result<u32, SpecError>;

    /// Applies the operation of `row` to `state` and returns the next state, or `None` if its result is
    /// illegal in that state. An `info` operation has no result, so any result must be accepted.
    fn step(&mut self, state: u32, row: u32) -> Result<Option<u32>, SpecError>;

    /// Returns the ID of the independent object that an operation accesses. By default, all operations access
    /// one object.
    fn partition(&mut self, row: u32) -> Result<u32, SpecError> {
        let _ = row;
        Ok(0)
    }

    /// Returns `true` if the operation never changes the state. Overriding this makes searches faster.
    fn observes(&self, row: u32) -> bool {
        let _ = row;
        false
    }

    /// Formats a state for messages.
    fn show(&self, state: u32) -> String;
}

/// A machine together with the operations of one partition. Several partitions may share the machine.
pub struct Custom<'a, 'm> {
    machine: &'a RefCell<&'m mut dyn Machine>,
    rows: &'a [u32],
    group: u32,
    signatures: Vec<u32>,
    cache: IndexMap<(u32, u32), Option<u32>, FxBuildHasher>,
}

impl<'a, 'm> Custom<'a, 'm> {
    /// Wraps `machine` for `rows`, which must all belong to the partition `group`.
    pub fn new(
        machine: &'a RefCell<&'m mut dyn Machine>,
        history: &History,
        group: u32,
        rows: &'a [u32],
    ) -> Self {
        let mut numbers = IndexMap::with_hasher(FxBuildHasher);
        let signatures = rows
            .iter()
            .map(|row| {
                let observes = machine.borrow().observes(*row);
                let row = *row as usize;
                let what = (history.kind[row], history.key[row], history.argument[row], observes);
                let result = (history.status[row] == Outcome::Ok).then_some(history.result[row]);
                let next = numbers.len() as u32;
                *numbers.entry((what, result, history.process[row])).or_insert(next)
            })
            .collect();
        Self { machine, rows, group, signatures, cache: IndexMap::default() }
    }
}

impl Object for Custom<'_, '_> {
    fn initial(&mut self) -> Result<u32, SpecError> {
        self.machine.borrow_mut().initial(self.group)
    }
    fn step(&mut self, state: u32, op: u32) -> Result<Option<u32>, SpecError> {
        let cache_key = (state, self.signatures[op as usize]);
        if let Some(next) = self.cache.get(&cache_key) {
            return Ok(*next);
        }
        let next = self.machine.borrow_mut().step(state, self.rows[op as usize])?;
        self.cache.insert(cache_key, next);
        Ok(next)
    }
    fn observes(&self, op: u32) -> bool {
        self.machine.borrow().observes(self.rows[op as usize])
    }
    fn signature(&self, op: u32) -> u32 {
        self.signatures[op as usize]
    }
    fn is_relevant(&self, op: u32) -> bool {
        !self.observes(op)
    }
    fn show(&self, _: &History, state: u32) -> String {
        self.machine.borrow().show(state)
    }
}

/// Partitions the operations of a history as `machine` specifies. The error is the row at which the machine
/// failed.
pub fn custom_parts(history: &History, machine: &mut dyn Machine) -> Result<Parts, u32> {
    let mut groups = Vec::with_capacity(history.len());
    for row in 0..history.len() as u32 {
        if history.status[row as usize] != Outcome::Fail {
            groups.push((machine.partition(row).map_err(|SpecError| row)?, row));
        }
    }
    Ok(Parts::of_groups(history, groups))
}
