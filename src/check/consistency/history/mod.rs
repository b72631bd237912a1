//! Histories of operations (invocations and responses), stored as columns.
//!
//! Keys, values and names are interned, so that checkers compare integer IDs. A history is created with
//! [`Builder`], which rejects malformed input: an operation that completes before it is invoked, or that
//! overlaps another operation of the same process.
use std::sync::Arc;

use distlab_sim::{Outcome, Value};
use thiserror::Error;

pub use self::build::Builder;
pub use self::kind::{Kind, Kinds};
pub use self::table::{NULL, Table};
pub use self::txn::{Access, Accesses};

mod build;
mod describe;
pub mod formats;
mod kind;
pub mod number;
mod order;
mod part;
mod recorded;
mod table;
mod txn;

/// Sentinel in the `completed` column for an operation that never completed.
pub const NEVER: u32 = u32::MAX;

/// A history of operations. Each row is one operation, and all columns have the same length.
///
/// Only the order of times matters. `invoked` and `completed` are *positions* in the sequence of all events,
/// so no two are equal. Among events with the same time, invocations precede completions, so operations that
/// merely touch are concurrent; the operations of one process still keep their order. If several processes
/// each complete an operation and invoke the next at the same instant, the positions imply orderings that are
/// not known. `instants` then records which events were simultaneous.
///
/// An `info` operation is indeterminate: it may or may not have taken effect. It never completes, so it is
/// the last operation of its process. A failed operation had no effect, so no read may return a value that
/// only it wrote.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct History {
    /// The invoking process, as an index into `names.processes`.
    pub process: Vec<u32>,
    /// The kind of the operation.
    pub kind: Vec<Kind>,
    /// The key, as an ID in `names.values`, or [`NULL`] if the operation has none.
    pub key: Vec<u32>,
    /// The argument, as an ID in `names.values`.
    pub argument: Vec<u32>,
    /// The result, as an ID in `names.values`, or [`NULL`] if it is absent or null.
    pub result: Vec<u32>,
    /// The outcome: `ok`, `fail` or `info`.
    pub status: Vec<Outcome>,
    /// The position of the invocation among all events.
    pub invoked: Vec<u32>,
    /// The position of the response among all events, or [`NEVER`] for an `info` operation.
    pub completed: Vec<u32>,
    /// For each position, the first position with the same time. Empty if the positions describe the
    /// real-time order exactly.
    pub instants: Arc<[u32]>,
    /// The accesses (micro-operations) of the transactions.
    pub accesses: Accesses,
    /// The value of every register before its first write, as an ID in `names.values`. A read that returns
    /// null always counts as a read of the initial value.
    pub initial: u32,
    /// The tables that map IDs to names and values. Sub-histories share them.
    pub names: Arc<Names>,
}

/// The tables that map the IDs in a history to names and values.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Names {
    /// The names of the processes.
    pub processes: Vec<Arc<str>>,
    /// The names of the kinds.
    pub kinds: Kinds,
    /// Keys, arguments and results.
    pub values: Table,
}

/// The reason why a set of operations is not a well-formed history.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum Malformed {
    /// An operation completes before it is invoked.
    #[error("operation {row} ({what}) completes before it is invoked")]
    Backwards {
        /// The row of the operation.
        row: usize,
        /// A description of the operation.
        what: String,
    },
    /// Two operations of one process overlap.
    #[error(
        "operation {row} ({what}) of process {process} begins while its operation {open} ({open_what}) is still \
         open: a process runs one operation at a time{hint}"
    )]
    Overlap {
        /// The row of the later operation.
        row: usize,
        /// A description of the later operation.
        what: String,
        /// The row of the earlier operation.
        open: usize,
        /// A description of the earlier operation.
        open_what: String,
        /// The name of the process.
        process: Arc<str>,
        /// A suggested fix, or an empty string.
        hint: &'static str,
    },
    /// The history has too many distinct kinds of operations.
    #[error("a history has at most {limit} kinds of operations (got {got})")]
    TooManyKinds {
        /// The maximum number of kinds.
        limit: usize,
        /// The actual number of kinds.
        got: usize,
    },
    /// The history has too many operations.
    #[error("a history has at most {limit} operations (got {got})")]
    TooLong {
        /// The maximum number of operations.
        limit: usize,
        /// The actual number of operations.
        got: usize,
    },
}

impl History {
    /// Returns the number of operations.
    pub fn len(&self) -> usize {
        self.process.len()
    }

    /// Returns `true` if the history has no operations.
    pub fn is_empty(&self) -> bool {
        self.process.is_empty()
    }

    /// Returns `true` if operation `one` completed before `other` was invoked (real-time order).
    pub fn precedes(&self, one: usize, other: usize) -> bool {
        let (end, begin) = (self.completed[one], self.invoked[other]);
        end < begin && (self.process[one] == self.process[other] || self.instant(end) < self.instant(begin))
    }

    /// Returns the instant of the event at `position`. Events whose relative order is unknown have the same
    /// instant.
    pub fn instant(&self, position: u32) -> u32 {
        self.instants.get(position as usize).copied().unwrap_or(position)
    }

    /// Returns `true` if times are so coarse that the positions of events imply orderings that are not known.
    pub fn is_coarse(&self) -> bool {
        !self.instants.is_empty()
    }

    /// Returns a copy in which an operation that ends at the instant when another begins is concurrent with
    /// it, even within one process.
    pub fn loosened(&self) -> Self {
        let positions = |column: &[u32], kind: u32| {
            let event = |(row, position): (usize, &u32)| (self.instant(*position), kind, *position, row);
            column.iter().enumerate().filter(|it| *it.1 != NEVER).map(event).collect::<Vec<_>>()
        };
        let mut events = positions(&self.invoked, 0);
        events.extend(positions(&self.completed, 1));
        events.sort_unstable();
        let mut history = Self { instants: Arc::default(), ..self.clone() };
        for (position, (_, kind, _, row)) in events.into_iter().enumerate() {
            let column = if kind == 0 { &mut history.invoked } else { &mut history.completed };
            column[row] = position as u32;
        }
        history
    }

    /// Returns `true` if any operation is a transaction.
    pub fn is_transactional(&self) -> bool {
        self.kind.contains(&Kind::TXN)
    }

    /// Returns `true` if the response of the operation reveals something about the state of an object.
    pub fn observes(&self, row: usize) -> bool {
        const UPDATES: [Kind; 9] = [
            Kind::WRITE,
            Kind::APPEND,
            Kind::ENQUEUE,
            Kind::PUSH,
            Kind::ADD,
            Kind::BROADCAST,
            Kind::REMOVE,
            Kind::INCREMENT,
            Kind::DECREMENT,
        ];
        let is_read = |(_, access)| matches!(access, Access::Read(_) | Access::ReadList(_));
        match (self.status[row], self.kind[row]) {
            (Outcome::Ok, Kind::TXN) => self.accesses.of(row).any(is_read),
            (Outcome::Ok, kind) if UPDATES.contains(&kind) => self.result[row] != NULL,
            (Outcome::Ok, _) => true,
            // A failure with the result `false`, such as a refused CAS, also reveals the state.
            (Outcome::Fail, Kind::CAS | Kind::ACQUIRE | Kind::TRANSFER | Kind::WITHDRAW) => {
                *self.names.values.value(self.result[row]) == Value::Bool(false)
            }
            _ => false,
        }
    }

    /// Returns the rows of each process in program order.
    pub fn sessions(&self) -> Vec<Vec<u32>> {
        let mut sessions = vec![Vec::new(); self.names.processes.len()];
        for (row, process) in self.process.iter().enumerate() {
            sessions[*process as usize].push(row as u32);
        }
        for session in &mut sessions {
            session.sort_by_key(|row| self.invoked[*row as usize]);
        }
        sessions
    }

    /// Returns a copy with another initial value for the registers.
    pub fn with_initial(&self, initial: Value) -> Self {
        let mut names = (*self.names).clone();
        let initial = names.values.intern(initial);
        Self { initial, names: Arc::new(names), ..self.clone() }
    }

    /// Returns `true` if the value ID `value` is null or the initial value. A write may also have written the
    /// same value.
    pub fn is_initial(&self, value: u32) -> bool {
        value == NULL || value == self.initial
    }
}
