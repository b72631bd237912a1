//! The messages, timers, calls and replies of mutual exclusion.
use distlab_components::clocks::Lamport;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Label, NodeId, Time};

/// A Lamport timestamp. Ties are broken by node ID, so all nodes agree on the order.
pub type Stamp = Lamport<NodeId>;

/// A message between participants. The simulator supplies the sender's ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// A request to enter the critical section.
    Request {
        /// The timestamp of the request.
        stamp: Stamp,
    },
    /// The acknowledgement of a request (Lamport), or the sender's permission to enter (Ricart and Agrawala).
    Ack {
        /// The sender's clock.
        stamp: Stamp,
        /// The clock counter in the timestamp of the acknowledged request, which identifies it.
        request: u64,
    },
    /// The sender has left the critical section. Only Lamport's algorithm sends this message.
    Release {
        /// The sender's clock.
        stamp: Stamp,
        /// The clock counter in the timestamp of the released request, which identifies it.
        request: u64,
    },
}

impl Msg {
    /// Returns the sender's Lamport timestamp.
    pub fn stamp(&self) -> Stamp {
        match self {
            Self::Request { stamp } | Self::Ack { stamp, .. } | Self::Release { stamp, .. } => *stamp,
        }
    }
}

/// A participant's timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// The hold time has ended, and the node leaves the critical section.
    Leave,
}

/// An operation that the user invokes on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Call {
    /// Enters the critical section. Completes when the node is inside.
    Acquire,
    /// Leaves the critical section after `Acquire`.
    Release,
    /// Enters the critical section, stays for a time, and leaves. Completes when the node has left.
    Enter {
        /// The time to stay, in nanoseconds.
        hold: Time,
    },
}

/// The result of a [`Call`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// The node has entered the critical section.
    Granted {
        /// The timestamp of the granted request.
        stamp: Stamp,
    },
    /// The node has left the critical section.
    Released {
        /// The timestamp of the released request.
        stamp: Stamp,
    },
    /// The call is not possible in the node's current state.
    Refused {
        /// The reason for the refusal.
        reason: Label,
    },
}
