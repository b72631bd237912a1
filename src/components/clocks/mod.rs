//! Logical clocks and the building blocks of clock synchronization.
//!
//! This module has Lamport, vector and hybrid logical clocks, TrueTime intervals, offset and round-trip
//! estimation, a software clock that slews and steps, and Marzullo's algorithm.
//!
//! Sources: Lamport 1978, Fidge 1988, Mattern 1989, Corbett et al. 2012, Kulkarni et al. 2014, and the
//! lecture notes, sections 1.3 and 2.13.
mod agreement;
mod average;
mod drift;
mod exchange;
mod hybrid;
mod interval;
mod invariants;
mod lamport;
mod round_trips;
mod software;
mod vector;

pub use agreement::{marzullo, truechimers};
pub use average::{ClockGroup, largest_groups};
use distlab_data::{Deserialize, Serialize};
pub use drift::{drifted_reading, max_drift, resync_period};
pub use exchange::Exchange;
pub use exchange::{round_trip_delay, twice_offset};
pub use hybrid::Hybrid;
pub use interval::Interval;
pub use interval::{ends_around, width};
pub use invariants::{Progress, within_bound};
pub use lamport::Increment;
pub use lamport::{Lamport, Rule, possible_relations};
pub use round_trips::RoundTrips;
pub use software::{Discipline, Software};
pub use vector::{Entries, Vector};

/// The causal relation of one event to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Relation {
    /// The first event happened before the second, and may have caused it.
    Before,
    /// The first event happened after the second.
    After,
    /// The two are the same event.
    Equal,
    /// Neither event can have caused the other.
    Concurrent,
}

impl Relation {
    /// Returns the name of the relation in lowercase.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Before => "before",
            Self::After => "after",
            Self::Equal => "equal",
            Self::Concurrent => "concurrent",
        }
    }

    /// Returns the relation of the second event to the first.
    pub const fn reversed(self) -> Self {
        match self {
            Self::Before => Self::After,
            Self::After => Self::Before,
            same => same,
        }
    }
}

/// An error in a clock operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// A counter would overflow.
    #[error("the counter is at 2^64 - 1 and cannot be incremented")]
    Overflow,
    /// A process index is out of range for a dense vector clock.
    #[error("process {process} of {processes}: a dense vector has one entry for each process")]
    UnknownProcess {
        /// The requested process.
        process: usize,
        /// The number of processes.
        processes: usize,
    },
    /// Two dense vector clocks have different lengths.
    #[error("vectors of {left} and of {right} processes cannot be compared or merged")]
    DifferentProcesses {
        /// The length of the first vector.
        left: usize,
        /// The length of the second vector.
        right: usize,
    },
    /// A received physical timestamp is further ahead than the bound on clock skew allows.
    #[error("the message is {ahead} ns ahead of the local clock, more than the bound of {bound} ns")]
    TooFarAhead {
        /// The amount by which the timestamp is ahead, in nanoseconds.
        ahead: u64,
        /// The maximum allowed amount, in nanoseconds.
        bound: u64,
    },
    /// An interval ends before it begins.
    #[error("an interval from {earliest} to {latest}: it ends before it begins")]
    Reversed {
        /// The start of the interval.
        earliest: i64,
        /// The end of the interval.
        latest: i64,
    },
}
