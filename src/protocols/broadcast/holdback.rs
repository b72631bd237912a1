//! FIFO and causal delivery, as a component: a hold-back queue releases each message after its predecessors.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, SortedMap};

/// Identifies a broadcast.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Id {
    /// The node that broadcast the message.
    pub origin: NodeId,
    /// The position among the origin's broadcasts, from 1.
    pub seq: u64,
}

/// The ids of the messages that wait for their predecessors. The caller stores the messages.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Holdback {
    /// The vector clock: the number of messages released from each known origin.
    released: SortedMap<NodeId, u64>,
    /// The waiting messages, each with its dependencies.
    waiting: SortedMap<Id, Vec<Id>>,
}

impl Holdback {
    /// Returns the last message released from each origin: the causal dependencies of a new broadcast.
    pub fn clock(&self) -> Vec<Id> {
        self.released.iter().map(|(&origin, &seq)| Id { origin, seq }).filter(|id| id.seq > 0).collect()
    }

    /// Returns `true` if the message has been released.
    pub fn is_released(&self, id: Id) -> bool {
        id.seq <= self.released.get(&id.origin).copied().unwrap_or(0)
    }

    /// Records that `id` and the earlier messages of its origin were released before a restart.
    pub fn restore(&mut self, id: Id) {
        self.released.insert(id.origin, id.seq);
    }

    /// Queues a message behind the earlier ones of its origin, and behind `after`. Ignores a duplicate.
    pub fn push(&mut self, id: Id, after: Vec<Id>) {
        if id.seq > *self.released.entry(id.origin).or_default() {
            self.waiting.insert(id, after);
        }
    }

    /// Releases a message whose predecessors have all been released, if there is one.
    pub fn pop(&mut self) -> Option<Id> {
        let is_ready =
            |id: &Id| self.waiting.get(id).is_some_and(|after| after.iter().all(|it| self.is_released(*it)));
        let next = |(&origin, seq): (&NodeId, &u64)| Id { origin, seq: seq.saturating_add(1) };
        let id = self.released.iter().map(next).find(is_ready)?;
        self.waiting.remove(&id);
        self.released.insert(id.origin, id.seq);
        Some(id)
    }
}
