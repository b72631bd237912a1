//! NTP's messages and timers.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Reading, Time};

/// A message between NTP nodes. The simulator supplies the sender's ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// A request for the receiver's time.
    Request {
        /// T1: the client's hardware clock when it sent the request.
        sent: Reading,
    },
    /// The server's response.
    Response {
        /// T1, copied from the request.
        sent: Reading,
        /// The server's time when the request arrived (T2). It is also T3, because the server responds
        /// immediately.
        at: Reading,
        /// The server's stratum.
        stratum: u8,
        /// The server's total round-trip delay to the reference clock, in nanoseconds.
        root_delay: Time,
        /// The server's error bound in addition to half the root delay, in nanoseconds.
        root_dispersion: Time,
        /// The server's own upstream, used to detect timing loops.
        upstream: Option<NodeId>,
    },
}

/// An NTP node's timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// The next poll is due.
    Poll,
}
