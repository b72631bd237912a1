//! What servers and clients say, and what they can be asked.
use std::sync::Arc;

use distlab_components::store::{Answer, Op};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Label, NodeId};

use super::state::{Command, Snapshot};
use crate::configuration;
use crate::detector;

/// A message. Who sent it stands on the envelope.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// A client wants something carried out.
    Request {
        /// What, named by the client.
        command: Arc<Command>,
        /// Whether it was sent before.
        retry: bool,
    },
    /// A client wants to read.
    Query {
        /// What, named by the client.
        command: Arc<Command>,
    },
    /// The answer to a client.
    Answer {
        /// On which of the client's lanes.
        lane: u32,
        /// In which epoch it was found.
        epoch: u32,
        /// Which of the lane's operations.
        seq: u64,
        /// What it gave.
        answer: Answer,
    },
    /// A server hands a request on.
    Forward {
        /// The epoch.
        epoch: u32,
        /// Its number.
        index: u64,
        /// The request.
        command: Arc<Command>,
    },
    /// A server says how far it is.
    Ack {
        /// The epoch.
        epoch: u32,
        /// The number of the last request that it has.
        length: u64,
        /// Up to which number all below it have everything, too.
        settled: u64,
    },
    /// One who joins has nothing yet.
    Blank {
        /// The epoch.
        epoch: u32,
    },
    /// Everything up to a number, for one who joins or has fallen far behind.
    State {
        /// The epoch.
        epoch: u32,
        /// What there is.
        snapshot: Arc<Snapshot>,
    },
    /// A server asks the tail how far it is.
    Version {
        /// The epoch.
        epoch: u32,
        /// For which of its reads.
        read: u64,
    },
    /// The answer to it.
    VersionIs {
        /// The epoch.
        epoch: u32,
        /// For which read.
        read: u64,
        /// The number of the last request that the tail has carried out.
        index: u64,
    },
    /// A server asks whether anybody has taken its place.
    Confirm {
        /// The epoch that it knows.
        epoch: u32,
        /// For which of its reads.
        read: u64,
    },
    /// Nobody has, as far as the other knows.
    Confirmed {
        /// The epoch that was asked about.
        epoch: u32,
        /// For which read.
        read: u64,
    },
    /// To and from the configuration service.
    Service(configuration::Msg),
}

impl Msg {
    /// The epoch of what servers say to each other as members: they heed it in no other.
    #[inline]
    pub(super) fn epoch(&self) -> Option<u32> {
        match self {
            Self::Forward { epoch, .. }
            | Self::Ack { epoch, .. }
            | Self::Blank { epoch }
            | Self::State { epoch, .. }
            | Self::Version { epoch, .. }
            | Self::VersionIs { epoch, .. }
            | Self::Confirmed { epoch, .. } => Some(*epoch),
            Self::Request { .. }
            | Self::Query { .. }
            | Self::Answer { .. }
            | Self::Confirm { .. }
            | Self::Service(_) => None,
        }
    }
}

/// A timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// A client has waited long for an answer on this lane.
    Retry(u32),
    /// A server has waited long for acknowledgements, or for what it misses.
    Resend,
    /// A server has waited long to belong.
    Join,
    /// What tells a crash.
    Detector(detector::Timer),
    /// One of the configuration service.
    Service(configuration::Timer),
}

/// What a node can be asked.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Call {
    /// Of a client: to have an operation carried out, once.
    Execute {
        /// The operation.
        op: Op,
        /// Whom to ask first, whoever leads.
        #[serde(default)]
        server: Option<NodeId>,
    },
    /// Of a server: to ask the configuration service for the lead.
    TestAndSet {
        /// The epoch to follow, or, with a flag, what to set it to.
        value: u32,
    },
    /// Of the configuration service.
    Service(configuration::Call),
}

/// What the asker is told.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// By a client: the operation was carried out.
    Executed {
        /// What it gave.
        answer: Answer,
        /// The server that answered last.
        server: NodeId,
    },
    /// By a server: what came of the test-and-set.
    Tested {
        /// Whether it may go on.
        won: bool,
        /// The epoch, or the flag, then.
        value: u32,
    },
    /// By the configuration service.
    Service(configuration::Reply),
    /// The question makes no sense here.
    Refused {
        /// Why.
        reason: Label,
    },
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_small() {
        assert!(size_of::<Msg>() <= 56, "{}", size_of::<Msg>());
    }
}
