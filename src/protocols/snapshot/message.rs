//! The messages and recordings of the snapshot algorithms.
use std::collections::BTreeMap;
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Protocol, Restored, Span};

/// A snapshot algorithm.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Algorithm {
    /// Sends a marker on every channel. Needs FIFO channels (Chandy and Lamport 1985).
    ChandyLamport,
    /// Tags each message with whether its sender has recorded its state. Needs no FIFO channels (Lai and Yang
    /// 1987).
    LaiYang,
    /// Records each process's state on request, and no channels. It is incorrect, and serves as a
    /// counterexample.
    Naive,
}

/// The ID of a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Id {
    /// The process that initiated the snapshot and collects the reports.
    pub initiator: NodeId,
    /// A unique number. Later snapshots have higher numbers.
    pub number: u64,
    /// The algorithm that takes the snapshot.
    pub algorithm: Algorithm,
}

/// One process's part of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct Recorded<P: Protocol> {
    /// The application's state.
    pub state: P,
    /// The contents of the process's disk.
    pub disk: P::Disk,
    /// The armed timers, with their original durations.
    pub timers: Vec<(P::Timer, Span)>,
    /// The messages that were in flight to this process, by sender and in order.
    pub channels: BTreeMap<NodeId, Vec<P::Msg>>,
    /// The number of messages that the process had sent to each process.
    pub sent: BTreeMap<NodeId, u64>,
    /// The number of messages that the process had handled from each process.
    pub received: BTreeMap<NodeId, u64>,
}

impl<P: Protocol> Recorded<P> {
    /// Returns the state, disk and timers from which the process can be restored.
    pub fn restored(&self) -> Restored<P> {
        Restored { state: self.state.clone(), disk: self.disk.clone(), timers: self.timers.clone() }
    }
}

/// An application message, or a control message of a snapshot algorithm.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(bound = "", rename_all = "snake_case")]
pub enum Msg<P: Protocol> {
    /// An application message.
    App(P::Msg),
    /// An application message with two tags: the number below which its sender has lost its recordings, and
    /// the Lai-Yang snapshots for which the sender has recorded its state.
    Red((P::Msg, u64, Arc<[Id]>)),
    /// The user's request that the receiver initiate a snapshot.
    Begin(Id),
    /// A Chandy-Lamport marker, with the list of all processes. Earlier messages on its channel were sent
    /// before the sender recorded its state.
    Marker(Box<(Id, Arc<[NodeId]>)>),
    /// A request to record the local state, in the algorithms without markers.
    Take(Id),
    /// To the initiator: the sender's recording.
    Report(Box<(Id, Recorded<P>)>),
    /// To the initiator: a message from the given process that was in flight to the sender in this snapshot.
    Late(Box<(Id, NodeId, P::Msg)>),
}

impl<P: Protocol> Msg<P> {
    /// Returns the application's message without its tags, or `None` for a control message.
    pub fn application(&self) -> Option<&P::Msg> {
        if let Self::App(msg) | Self::Red((msg, ..)) = self { Some(msg) } else { None }
    }

    /// Returns another message of the application, with the tags of this one.
    pub(super) fn carrying(&self, msg: P::Msg) -> Self {
        match self {
            Self::Red((_, forgotten, red)) => Self::Red((msg, *forgotten, red.clone())),
            _ => Self::App(msg),
        }
    }
}
