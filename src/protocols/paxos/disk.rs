//! The persistent state of Multi-Paxos: an acceptor's promise and proposals, and the latest snapshot.
use std::mem::replace;
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{SortedMap, Storage};

use crate::raft::{self, Command, Replica};
use crate::synod::Ballot;

/// A position in the log, starting at 1.
pub type Slot = u64;

/// A command that a leader has proposed for a slot.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Proposal {
    /// The leader's ballot.
    pub ballot: Ballot,
    /// The proposed command.
    pub command: Arc<Command>,
}

/// The replicated state after a prefix of the log.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Snapshot {
    /// The last slot of the prefix.
    pub slot: Slot,
    /// The state machine and the client sessions.
    pub replica: Replica,
}

/// The disk of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Disk {
    /// The highest ballot that the server has seen. One promise covers all slots.
    pub promised: Ballot,
    /// The latest accepted proposal of each slot after the snapshot. There may be gaps.
    pub accepted: SortedMap<Slot, Proposal>,
    /// The latest snapshot, if any.
    pub snapshot: Option<Arc<Snapshot>>,
    /// The disk of a client. Servers leave it empty.
    pub client: raft::Disk,
}

impl Disk {
    /// Returns the last slot that the snapshot covers, or 0.
    pub fn compacted(&self) -> Slot {
        self.snapshot.as_ref().map_or(0, |snapshot| snapshot.slot)
    }
}

/// A write to the disk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Write {
    /// Stores the promise.
    Promised(Ballot),
    /// Stores or removes the proposal of a slot.
    Accepted(Slot, Option<Proposal>),
    /// Replaces the snapshot.
    Snapshot(Option<Arc<Snapshot>>),
    /// A write of a client.
    Client(raft::Write),
}

impl Storage for Disk {
    type Write = Write;

    fn apply(&mut self, write: Write) -> Write {
        match write {
            Write::Promised(new) => Write::Promised(replace(&mut self.promised, new)),
            Write::Accepted(slot, Some(new)) => Write::Accepted(slot, self.accepted.insert(slot, new)),
            Write::Accepted(slot, None) => Write::Accepted(slot, self.accepted.remove(&slot)),
            Write::Snapshot(new) => Write::Snapshot(replace(&mut self.snapshot, new)),
            Write::Client(write) => Write::Client(self.client.apply(write)),
        }
    }
}
