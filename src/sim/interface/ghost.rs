//! Ghost state: values that nodes keep for traces and invariants, and that must not influence the protocol.
use std::cmp::Ordering;
use std::hash::{Hash, Hasher};
use std::ops::{Deref, DerefMut};

use distlab_data::{Deserialize, Serialize};

use crate::Time;

/// Ghost state: a value kept for traces, checkers and invariants. `Eq`, `Ord` and `Hash` ignore it, so it
/// never makes two node states different.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Ghost<T>(pub T);

impl<T> Deref for Ghost<T> {
    type Target = T;
    fn deref(&self) -> &T {
        &self.0
    }
}
impl<T> DerefMut for Ghost<T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.0
    }
}
impl<T> PartialEq for Ghost<T> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}
impl<T> Eq for Ghost<T> {}
impl<T> PartialOrd for Ghost<T> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
impl<T> Ord for Ghost<T> {
    fn cmp(&self, _: &Self) -> Ordering {
        Ordering::Equal
    }
}
impl<T> Hash for Ghost<T> {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// An opaque timestamp of a step. A protocol can store it in a [`Ghost`], and reads it only as ghost state.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct When {
    time: Time,
    /// The number of invocations and responses in the history at that step.
    events: u64,
    /// The number of inputs that nodes had handled, including the current one.
    input: u64,
}

impl When {
    pub(crate) fn new(time: Time, events: u64, input: u64) -> Self {
        Self { time, events, input }
    }

    /// Returns the true time of the step, for statistics.
    pub fn time(self) -> Ghost<Time> {
        Ghost(self.time)
    }

    /// Returns the number of inputs that nodes had handled, which orders the steps of one instant.
    pub fn input(self) -> Ghost<u64> {
        Ghost(self.input)
    }
}
