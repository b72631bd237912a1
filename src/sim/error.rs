//! The errors of the simulator.
use distlab_data::{Deserialize, Serialize};

use crate::invalid::Invalid;
use crate::{Label, NodeId, Time};

/// The reason why a world rejected a call or stopped running.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// A parameter is invalid.
    #[error(transparent)]
    Parameter(#[from] Invalid),
    /// No node has this id.
    #[error("no node {id}: there are {count} nodes")]
    UnknownNode {
        /// The unknown id.
        id: u32,
        /// The number of nodes.
        count: u32,
    },
    /// No pending event has this id.
    #[error("no pending event has the id {id}")]
    NotPending {
        /// The unknown id.
        id: u64,
    },
    /// The node is not in the state that the call requires.
    #[error("node {name}: {why}")]
    Node {
        /// The name of the node.
        name: String,
        /// A description of the problem.
        why: String,
    },
    /// An invariant was violated.
    #[error("{0}")]
    Invariant(Box<Violation>),
    /// Simulated time does not advance, because nodes keep producing events at the same instant.
    #[error(
        "time does not advance at {time} ns: {events} events in one instant; the last was a {event} at node {name}"
    )]
    Livelock {
        /// The time at which the run is stuck.
        time: Time,
        /// The number of events handled at that time.
        events: u64,
        /// The kind of the last event.
        event: Label,
        /// The name of the node that handled the last event.
        name: String,
    },
    /// A resource limit was exceeded, such as the number of pending events.
    #[error("node {name} handling {event} at {time} ns: {what} exceed the limit of {limit}")]
    Budget {
        /// The time at which the limit was exceeded.
        time: Time,
        /// The name of the limited quantity.
        what: String,
        /// The value of the limit.
        limit: u64,
        /// The kind of the event that exceeded the limit.
        event: Label,
        /// The name of the node that handled the event.
        name: String,
    },
    /// The world is in manual mode, and cannot run automatically.
    #[error("this cluster is in manual mode: deliver events by hand, or leave manual mode")]
    Manual,
}

impl Error {
    /// Creates the error for an invalid parameter.
    pub fn parameter(name: impl Into<String>, value: impl ToString, allowed: &'static str) -> Self {
        Self::Parameter(Invalid::new(name, value, allowed))
    }

    pub(crate) fn unknown(id: NodeId, count: usize) -> Self {
        Self::UnknownNode { id: id.0, count: count as u32 }
    }
}

/// An invariant violation, with the information needed to reproduce it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
#[error("{invariant} violated at step {step}, {time} ns, seed {seed}: {detail}")]
pub struct Violation {
    /// The name of the invariant.
    pub invariant: Label,
    /// A description of the violation.
    pub detail: String,
    /// The world's seed.
    pub seed: u64,
    /// The number of events handled, including the one that caused the violation.
    pub step: u64,
    /// The world time of the violation.
    pub time: Time,
    /// The node whose step violated the invariant.
    pub node: NodeId,
}
