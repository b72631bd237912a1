//! What the service, its members and its clients say to each other.
use std::sync::Arc;

use distlab_components::configuration::Configuration;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Label, NodeId, OpId};

use crate::detector;
use crate::raft;

/// A message. Who sent it stands on the envelope.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// A node finds that it does not belong, and wants to.
    Join {
        /// Which of its lives this is.
        incarnation: u32,
        /// In which life its disk was blank: it has what it wrote from then on.
        since: u32,
    },
    /// The service binds a member to an epoch: it is to obey nobody of an earlier one.
    Seal {
        /// The epoch.
        epoch: u32,
    },
    /// A member is bound, and stands still.
    Sealed {
        /// To which epoch.
        epoch: u32,
        /// How long its log is.
        length: u64,
    },
    /// The service, or a member in its place, says who belongs from now on.
    Config(Arc<Told>),
    /// A member acts by a configuration.
    Ready {
        /// Its epoch.
        epoch: u32,
    },
    /// A member says that one who joins has all that was committed without it, and that nothing is any more.
    Complete {
        /// The configuration by which it joins.
        epoch: u32,
        /// Who.
        node: NodeId,
    },
    /// A member wants to go on in place of whoever leads.
    TestAndSet {
        /// The epoch it knows, or, with a flag, what to set it to.
        value: u32,
        /// Who asked the member to, if anybody did.
        op: Option<OpId>,
    },
    /// The answer to it.
    Tested {
        /// Whether it may.
        won: bool,
        /// The epoch, or the flag, now.
        value: u32,
        /// Who asked the member to.
        op: Option<OpId>,
    },
    /// A client wants to know who belongs, now and whenever that changes.
    Who,
    /// What tells a crash.
    Detector(detector::Msg),
    /// Among the nodes of a service that has several.
    Raft(Box<raft::Msg>),
}

/// A configuration as it is announced.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Told {
    /// Who belongs.
    pub config: Configuration,
    /// How long the logs of those who serve are, as far as they were asked.
    pub lengths: Vec<Option<u64>>,
    /// Who wants to know.
    pub clients: Arc<[NodeId]>,
}

/// A timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// Somebody has not answered for long.
    Resend,
    /// What tells a crash.
    Detector(detector::Timer),
    /// Of Raft, in a service that has several nodes.
    Raft(raft::Timer),
}

/// What the service can be asked from outside.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Call {
    /// To take a node for dead, rightly or not.
    Suspect {
        /// Which node.
        node: NodeId,
    },
}

/// What the asker is told.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// It is noted.
    Noted,
    /// The question makes no sense here.
    Refused {
        /// Why.
        reason: Label,
    },
}
