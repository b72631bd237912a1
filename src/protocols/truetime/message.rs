//! TrueTime's messages, timers, calls and replies.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Label, OpId, Reading, Time};

/// A message to or from a time master. The simulator supplies the sender's ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// A request for the master's time.
    Ask {
        /// The sender's hardware clock when it sent the request.
        sent: Reading,
    },
    /// The master's response.
    Tell {
        /// The `sent` field of the request.
        sent: Reading,
        /// The midpoint of the master's interval.
        time: Reading,
        /// The error bound of `time`, in nanoseconds.
        epsilon: Time,
    },
}

/// A timer of a master or a daemon.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// The next poll is due.
    Poll,
    /// The timeout for the responses to the current poll.
    Collect,
    /// The timestamp that this call waits for may have passed.
    Wait(OpId),
}

/// An operation that the user invokes on a node. Times are in nanoseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Call {
    /// `TT.now()`: returns the current interval.
    Now,
    /// `TT.after(time)`: returns whether a time has definitely passed.
    After {
        /// The time to test.
        time: Reading,
    },
    /// `TT.before(time)`: returns whether a time has definitely not arrived yet.
    Before {
        /// The time to test.
        time: Reading,
    },
    /// Completes once a timestamp has definitely passed.
    CommitWait {
        /// The timestamp to wait for.
        stamp: Reading,
    },
    /// Assigns `TT.now().latest` as a commit timestamp, and completes once it has definitely passed.
    Commit,
}

/// The result of a [`Call`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// The true time is in `earliest..=latest`.
    Now {
        /// The lower bound on the true time.
        earliest: Reading,
        /// The upper bound on the true time.
        latest: Reading,
    },
    /// The result of [`Call::After`] or [`Call::Before`].
    Certain {
        /// Whether the condition definitely holds.
        holds: bool,
    },
    /// The timestamp has definitely passed.
    Waited {
        /// The timestamp that was waited for.
        stamp: Reading,
    },
    /// The node is not synchronized yet, or has been evicted.
    Refused {
        /// The reason for the refusal.
        reason: Label,
    },
}
