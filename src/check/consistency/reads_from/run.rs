//! The representation of a history of reads and writes that the checkers for weak models use.
use std::ops::Range;

use distlab_sim::Outcome;

use super::super::History;

/// Marks the absence of an operation.
pub(crate) const NONE: u32 = u32::MAX;
/// Sentinel in `Run::source` for an operation that is not a read.
pub(crate) const WRITE: u32 = u32::MAX;
/// Sentinel in `Run::source` for a read of the initial value.
pub(crate) const INITIAL: u32 = u32::MAX - 1;
/// Sentinel in `Run::source` for a read that has not been matched with a write.
pub(crate) const UNKNOWN: u32 = u32::MAX - 2;

/// An indexed form of a history with its reads-from relation. It holds the operations that took effect or may
/// have, numbered session by session in program order.
pub(crate) struct Run<'h> {
    pub history: &'h History,
    /// The row of each operation in the history.
    pub rows: Vec<u32>,
    /// The first operation of each session, followed by the total number of operations.
    pub starts: Vec<u32>,
    /// The session of each operation.
    pub session: Vec<u32>,
    /// The key of each operation, renumbered consecutively from 0.
    pub key: Vec<u32>,
    /// For each operation, the write that it reads from, or [`WRITE`], [`INITIAL`] or [`UNKNOWN`].
    pub source: Vec<u32>,
    /// The slot of each write, or [`NONE`] for other operations. A slot identifies a pair of a key and a
    /// session that writes it.
    pub slot: Vec<u32>,
    /// The first slot of each key, followed by the total number of slots. The slots of one key are
    /// consecutive.
    pub slots: Vec<u32>,
    /// The position of each operation in time order, starting at 1. Reads and acquires are ordered by their
    /// completion and all other operations by their invocation, so that no read precedes a write that it
    /// could have seen. The order respects sessions.
    pub position: Vec<u32>,
}

impl Run<'_> {
    /// Returns the number of operations.
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    /// Returns the number of sessions.
    pub fn sessions(&self) -> usize {
        self.starts.len() - 1
    }

    /// Returns the operations of a session.
    pub fn of_session(&self, session: usize) -> Range<u32> {
        self.starts[session]..self.starts[session + 1]
    }

    /// Returns the slots of the key that `op` accesses: one for each session that writes the key.
    pub fn slots_of(&self, op: u32) -> Range<usize> {
        let key = self.key[op as usize] as usize;
        self.slots[key] as usize..self.slots[key + 1] as usize
    }

    /// Returns `true` if `op` is a write.
    pub fn is_write(&self, op: u32) -> bool {
        self.slot[op as usize] != NONE
    }

    /// Returns the write that `op` reads from, if `op` is a read and that write is known.
    pub fn source_of(&self, op: u32) -> Option<u32> {
        let source = self.source[op as usize];
        (source < UNKNOWN).then_some(source)
    }

    /// Returns `true` if `op` is a read whose source is a known write or the initial value.
    pub fn is_known_read(&self, op: u32) -> bool {
        self.source[op as usize] <= INITIAL && self.source[op as usize] != UNKNOWN
    }

    /// Formats an operation with its name.
    pub fn describe(&self, op: u32) -> String {
        self.history.cite(self.rows[op as usize] as usize)
    }

    /// Returns the name of the process of a session.
    pub fn name(&self, session: usize) -> &str {
        let row = self.rows[self.starts[session] as usize] as usize;
        &self.history.names.processes[self.history.process[row] as usize]
    }

    /// Returns the rows of `ops`, omitting indeterminate writes that no read returned.
    pub fn rows_of(&self, ops: impl Iterator<Item = u32>) -> Vec<u32> {
        let mut seen = vec![false; self.len()];
        for op in 0..self.len() as u32 {
            if let Some(source) = self.source_of(op) {
                seen[source as usize] = true;
            }
        }
        let happened = |row: u32| self.history.status[row as usize] == Outcome::Ok;
        ops.map(|op| (op, self.rows[op as usize]))
            .filter(|(op, row)| seen[*op as usize] || happened(*row))
            .map(|(_, row)| row)
            .collect()
    }

    /// Returns the operations sorted by the given positions.
    pub fn by_position(&self, position: &[u32]) -> Vec<u32> {
        let mut order = vec![0; self.len()];
        for (op, position) in position.iter().enumerate() {
            order[*position as usize - 1] = op as u32;
        }
        order
    }
}
