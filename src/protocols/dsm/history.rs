//! The history of programs' operations on variables, locks and the barrier, for consistency checking. It does
//! not affect the protocol.
//!
//! Operations that are invoked directly, outside of a program, are in the world's history instead.
use distlab_data::pieces::Pieces;
use distlab_sim::{Bytes, Chunked, When};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::log::MAX_EVENTS;

/// The kind of a program's operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProgramOp {
    /// A read of a variable.
    Read,
    /// A write of a variable.
    Write,
    /// The acquisition of a lock.
    Lock,
    /// The release of a lock.
    Unlock,
    /// The arrival at the barrier.
    Arrive,
    /// The departure from the barrier.
    Depart,
}

/// The operations of a machine's programs, in order and with their times.
#[derive(Clone, Debug, Default)]
pub struct ProgramHistory {
    /// One `(index << 3 | kind, value)` per operation, where `index` is that of the 8-byte word or of the
    /// lock, and `kind` is the `ProgramOp`.
    rows: Chunked<(u64, i64)>,
    /// The times of the rows, run-length encoded: each entry is a row index and the time that applies from
    /// that row on.
    instants: Chunked<(u64, When)>,
    /// The current time, if no row has been recorded with it yet.
    now: Option<When>,
    /// End address of the named variables.
    named: u64,
    /// Accesses below this address are recorded. It is `named` while a program runs, and 0 otherwise.
    watched: u64,
    /// Whether operations were dropped because the history was full.
    cut_short: bool,
}

impl ProgramHistory {
    /// Sets the end address of the named variables.
    pub(super) fn end_of_variables(&mut self, at: u64) {
        self.named = at;
    }

    /// Starts recording accesses, when a program resumes.
    pub(super) fn begin(&mut self, now: When) {
        (self.now, self.watched) = (Some(now), self.named);
    }

    /// Stops recording accesses, when the program yields.
    pub(super) fn end(&mut self) {
        self.watched = 0;
    }

    /// Records a lock or barrier operation.
    pub(super) fn note(&mut self, now: When, op: ProgramOp, lock: u32) {
        self.now = Some(now);
        self.push(op, lock.into(), 0);
    }

    /// Records a memory access if it is an 8-byte access to a named variable.
    #[inline]
    pub(super) fn access(&mut self, op: ProgramOp, at: u64, bytes: &[u8]) {
        if at < self.watched
            && let Ok(word) = bytes.try_into()
        {
            self.push(op, at / 8, i64::from_le_bytes(word));
        }
    }

    fn push(&mut self, op: ProgramOp, index: u64, value: i64) {
        if self.rows.len() >= MAX_EVENTS {
            self.cut_short = true;
            return;
        }
        if let Some(now) = self.now.take() {
            self.instants.push((self.rows.len() as u64, now));
        }
        self.rows.push((index << 3 | op as u64, value));
    }
}

impl Serialize for ProgramHistory {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let rows = |take: &mut dyn FnMut(&[u8])| {
            self.rows
                .iter()
                .for_each(|(what, value)| take([what.to_le_bytes(), value.to_le_bytes()].as_flattened()));
        };
        (Pieces(&rows), &self.instants, self.named, self.cut_short).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for ProgramHistory {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (bytes, instants, named, cut_short) =
            <(Bytes, Vec<(u64, When)>, u64, bool)>::deserialize(deserializer)?;
        let (rows, rest) = bytes.as_chunks::<16>();
        let halves = |row: &[u8; 16]| {
            let (what, value) = row.split_at(8);
            Some((u64::from_le_bytes(what.try_into().ok()?), i64::from_le_bytes(value.try_into().ok()?)))
        };
        let rows: Option<Vec<(u64, i64)>> = rows.iter().map(halves).collect();
        let rows = rows
            .filter(|_| rest.is_empty())
            .ok_or_else(|| D::Error::custom("the history of a program has an invalid length"))?;
        Ok(Self { rows: rows.into(), instants: instants.into(), named, cut_short, ..Self::default() })
    }
}
