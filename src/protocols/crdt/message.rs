//! The messages, timers, calls, replies and log of a replica.
use std::sync::Arc;

use distlab_components::versions::{Actor, Dot, DotSet};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Label, Storage, Value};

use super::types::{Effect, State};
use super::{Config, Kind};
use crate::broadcast::holdback::Id;

/// A state or a delta, with the dots of the updates that it contains.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Replica {
    pub(super) seen: DotSet,
    pub(super) state: State,
}

impl Default for Replica {
    fn default() -> Self {
        Self::new(Kind::OrSet)
    }
}

impl Replica {
    pub(super) fn new(kind: Kind) -> Self {
        Self { seen: DotSet::default(), state: State::new(kind) }
    }

    /// Merges the state or applies the operation in `msg`.
    pub(super) fn absorb(&mut self, msg: &Msg, config: &Config) {
        match msg {
            Msg::State(other) | Msg::Delta(other) => {
                self.state.merge(&other.state, config);
                self.seen.join(&other.seen);
            }
            Msg::Operation(update) => {
                self.state.apply(update.dot(), update.effect.clone(), config);
                self.seen = self.seen.with(None, update.dot());
            }
            Msg::Probe | Msg::Ack(_) => {}
        }
    }
}

/// An operation, as its origin prepared it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Update {
    pub(super) id: Id,
    /// The causal dependencies: the origin's vector clock.
    pub(super) after: Vec<Id>,
    pub(super) effect: Effect,
}

impl Update {
    pub(super) fn dot(&self) -> Dot {
        Dot { actor: Actor::new(self.id.origin), count: self.id.seq as u32 }
    }
}

/// A message between replicas.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// The sender's whole state.
    State(Arc<Replica>),
    /// The join of the deltas of one replica's updates in one interval.
    Delta(Arc<Replica>),
    /// One operation.
    Operation(Arc<Update>),
    /// A request for an `Ack`.
    Probe,
    /// All updates that the sender has on disk.
    Ack(Box<DotSet>),
}

impl Msg {
    /// Returns `true` if the message contains an update that is not in `seen`.
    pub(super) fn is_new_to(&self, seen: &DotSet) -> bool {
        match self {
            Self::State(it) | Self::Delta(it) => !seen.has_all(&it.seen),
            Self::Operation(it) => !seen.has(it.dot()),
            Self::Probe | Self::Ack(_) => false,
        }
    }
}

/// A replica's timer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// The next round of synchronization is due.
    Round,
}

/// A request to a replica.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Call {
    /// Returns the replica's value.
    Read,
    /// Adds an integer to a counter, or an element to a set.
    Add(Value),
    /// Removes an element from a set.
    Remove(Value),
    /// Writes a register.
    Set(Value),
    /// Inserts text at a position, in characters from 0.
    Insert(u32, String),
    /// Deletes, from a position on, a number of characters.
    Delete(u32, u32),
}

/// The response to a [`Call`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// The value of a read, or null for an update.
    Ok(Value),
    /// The reason why the update is not possible at this replica.
    Refused(Label),
}

/// The messages that a replica has absorbed, including its own operations. Replaying them restores it.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Log(pub(super) Vec<Msg>);

impl Storage for Log {
    /// The number of records to keep, and the records to append after them.
    type Write = (usize, Vec<Msg>);

    fn apply(&mut self, (keep, records): Self::Write) -> Self::Write {
        let removed = self.0.split_off(keep.min(self.0.len()));
        self.0.extend(records);
        (keep, removed)
    }
}
