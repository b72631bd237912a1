//! What a host is told by its timers, and what its program asks of it.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Time};

use super::connection::Failure;

/// A connection, as one of its hosts knows it. Both use the same port.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Socket {
    /// The host at the other end.
    pub peer: NodeId,
    /// Which of the connections with it.
    pub port: u16,
}

/// A timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// What was sent first should have been acknowledged.
    Late(Socket),
    /// Whoever closed first may forget the connection.
    Linger(Socket),
    /// Nothing was heard for a while.
    Silence(Socket),
    /// The program has waited.
    Wait,
}

/// A step of a program. Steps that are asked while another one lasts follow it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Call {
    /// Connects to a host; done when that has agreed.
    Connect {
        /// Which one.
        to: NodeId,
    },
    /// Lets one other host connect.
    Listen,
    /// Writes so many bytes; done when they are handed over, not when they have arrived.
    Send {
        /// How many.
        bytes: u64,
    },
    /// Reads so many bytes.
    Recv {
        /// How many.
        bytes: u64,
    },
    /// Reads on until the other end has closed.
    Eof,
    /// Closes the connection.
    Close,
    /// Does nothing for a while.
    Wait {
        /// For how long.
        time: Time,
    },
}

/// What comes of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// It is done.
    Done,
    /// It cannot be: the connection has broken.
    Broken {
        /// Why.
        why: Failure,
    },
}
