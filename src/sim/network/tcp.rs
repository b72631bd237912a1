//! The kinds of TCP's segments, and the times at which Linux 6.5 and later repeats them on a local network.
use crate::Time;

const SECOND: Time = 1_000_000_000;

/// The time after which a handshake fails, which follows from `tcp_syn_retries` and `tcp_syn_linear_timeouts`.
const MAX_CONNECT: Time = 131 * SECOND;

/// The retransmission timeout of data once a short round trip has been measured, and its upper limit.
const MIN_TIMEOUT: Time = 200_000_000;
const MAX_TIMEOUT: Time = 120 * SECOND;

/// The time in which the loss of the last data is noticed, since the packet that closes the connection follows it.
const CLOSE_TIMEOUT: Time = 10_000_000;

/// The tail loss probe, and the 15 of `tcp_retries2`. The connection fails 924.6 s after the probe.
pub(crate) const MAX_RETRANSMISSIONS: u8 = 16;

/// The part that a message plays in its connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Segment {
    /// A SYN whose sender completes the handshake at once, so that it takes a place in the listen queue.
    Connect,
    /// Another part of a handshake: a SYN-ACK, or a SYN whose sender withholds the last acknowledgment.
    Handshake,
    /// Data that carries this acknowledgment, and so takes a place in the listen queue.
    FirstData,
    /// Other data.
    Data,
    /// Data after which its sender closes the connection.
    LastData,
    /// A keep-alive probe, or the response to one.
    KeepAlive,
}

impl Segment {
    /// Returns the time from a lost copy to the next, after this many retransmissions. Returns `None` for all but data:
    /// a node repeats its own handshake by [`syn_timeout`], since it decides when to give up.
    pub(crate) fn timeout(self, retransmissions: u8) -> Option<Time> {
        let probe = match self {
            Self::Connect | Self::Handshake | Self::KeepAlive => return None,
            Self::FirstData | Self::Data => MIN_TIMEOUT,
            Self::LastData => CLOSE_TIMEOUT,
        };
        let doubled = |doublings: u8| (MIN_TIMEOUT << doublings.min(MAX_RETRANSMISSIONS)).min(MAX_TIMEOUT);
        Some(retransmissions.checked_sub(1).map_or(probe, doubled))
    }
}

/// Returns the wait for a response to the SYN that is sent `elapsed` after the first, in a handshake that may take
/// `limit`. Returns `None` if the handshake has failed. Repeats follow after 1, 2, 3, 4, 5, 7, 11, 19, 35 and 67 s.
pub fn syn_timeout(elapsed: Time, limit: Time) -> Option<Time> {
    let left = limit.min(MAX_CONNECT).saturating_sub(elapsed);
    (left > 0).then(|| elapsed.saturating_sub(3 * SECOND).max(SECOND).min(left))
}
