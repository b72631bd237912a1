//! The messages, timers and calls of broadcast.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Value};

use super::holdback::Id;
use crate::raft;

/// A message that an application has broadcast.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Message {
    /// The origin and its sequence number.
    pub id: Id,
    /// With causal order, the last message of each node that the origin had delivered.
    pub after: Vec<Id>,
    /// The application's data.
    pub payload: Value,
}

/// A packet between two members.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// A message, from its origin or relayed. Bracha calls it *initial*.
    Data(Arc<Message>),
    /// Bracha's first vote: this is the only message that the sender supports for its id.
    Echo(Arc<Message>),
    /// Bracha's second vote: the sender knows that a quorum has echoed the message.
    Ready(Arc<Message>),
    /// The acknowledgement of one of the packets above.
    Ack {
        /// The digest of that packet.
        digest: u64,
    },
    /// A message between the Raft servers that decide the total order.
    Raft(Box<raft::Msg>),
}

/// A member's timer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// The retransmission timeout of the link to a peer.
    Retransmit(NodeId),
    /// A timer of the Raft server.
    Raft(raft::Timer),
}

/// An operation that the user invokes on a member.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Call {
    /// Broadcasts a message.
    Broadcast {
        /// The application's data.
        payload: Value,
        /// Whether the call completes when this member delivers the message, or as soon as it is stored.
        wait: bool,
    },
}
