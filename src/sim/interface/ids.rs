//! The identifiers of nodes and operations, and the types of times.
use std::borrow::Cow;

use distlab_data::{Deserialize, Serialize};

/// Identifies a node by its index in the world.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct NodeId(pub u32);

impl NodeId {
    /// Returns the id as an index into the list of nodes.
    #[inline]
    pub const fn index(self) -> usize {
        self.0 as usize
    }
}

/// Identifies a client operation by its index in the history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct OpId(pub u64);

/// Simulated time in nanoseconds since the start of the run, or a duration in nanoseconds.
pub type Time = u64;

/// A reading of a node's local clock, in nanoseconds. It is negative if the clock shows a time before the
/// start of the run.
pub type Reading = i64;

/// A short name shown in traces, such as a message kind or the text of a note.
pub type Label = Cow<'static, str>;

/// A range of durations, `min..=max`. The simulator samples it uniformly. The model checker uses it to order
/// timers: a timer must fire before another if it was armed earlier and is certain to be due earlier.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Span {
    /// The shortest duration, in nanoseconds.
    pub min: Time,
    /// The longest duration, in nanoseconds (inclusive).
    pub max: Time,
}

impl Span {
    /// Returns a span that contains only `duration`.
    pub const fn exactly(duration: Time) -> Self {
        Self { min: duration, max: duration }
    }
}
