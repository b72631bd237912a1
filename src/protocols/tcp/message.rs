//! Timers, and the steps that a host's program can take.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Time};

use super::connection::Failure;

/// Identifies a connection at one of its hosts. Both hosts use the same port.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Socket {
    /// The remote host.
    pub peer: NodeId,
    /// Distinguishes the connections with that host.
    pub port: u16,
}

/// A timer of a TCP host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// The retransmission timer, which also triggers zero-window probes.
    Late(Socket),
    /// The end of TIME-WAIT.
    Linger(Socket),
    /// The keep-alive timer.
    Silence(Socket),
    /// The end of the program's `Wait` step.
    Wait,
}

/// A step of a program. Steps are queued and executed one at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Call {
    /// Connects to a host. Completes when the connection is established.
    Connect {
        /// The remote host.
        to: NodeId,
    },
    /// Starts listening for one incoming connection. Completes at once; the next step on the connection waits
    /// until it is established.
    Listen,
    /// Writes bytes. Completes when they are queued, not when they have arrived.
    Send {
        /// Number of bytes to write.
        bytes: u64,
    },
    /// Reads exactly this many bytes.
    Recv {
        /// Number of bytes to read.
        bytes: u64,
    },
    /// Reads until the peer has closed the connection.
    Eof,
    /// Closes the connection.
    Close,
    /// Sleeps.
    Wait {
        /// The duration, in nanoseconds.
        time: Time,
    },
    /// Closes only the send side (half-close): the peer reads the end of the stream, and may go on sending.
    Shutdown,
}

/// The result of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// The step has completed.
    Done,
    /// The step has failed because the connection has broken.
    Broken {
        /// The reason why it has broken.
        why: Failure,
    },
}
