//! What nodes keep for whoever looks on, and no rule can hang on.
use std::cmp::Ordering;
use std::hash::{Hash, Hasher};
use std::ops::{Deref, DerefMut};

use distlab_data::{Deserialize, Serialize};

use super::protocol::Time;

/// Something that is kept for traces, judges and invariants: it makes no two nodes different.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Aside<T>(pub T);

impl<T> Deref for Aside<T> {
    type Target = T;
    fn deref(&self) -> &T {
        &self.0
    }
}
impl<T> DerefMut for Aside<T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.0
    }
}
impl<T> PartialEq for Aside<T> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}
impl<T> Eq for Aside<T> {}
impl<T> PartialOrd for Aside<T> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
impl<T> Ord for Aside<T> {
    fn cmp(&self, _: &Self) -> Ordering {
        Ordering::Equal
    }
}
impl<T> Hash for Aside<T> {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// When something was done. A protocol can keep that [`Aside`]; it cannot read it, nor compare two of them.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct When {
    time: Time,
    /// How many questions and answers the history had by then.
    events: u64,
    /// Which input it was that a node handled.
    input: u64,
}

impl When {
    pub(super) fn new(time: Time, events: u64, input: u64) -> Self {
        Self { time, events, input }
    }
}
