//! The configuration of a TCP host, and the mutants (deliberate bugs).
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Span, Time};

pub(super) const SECOND: Time = 1_000_000_000;

/// The largest receive window, in bytes (RFC 7323, 2.3). With it, only congestion control limits the sender.
pub(super) const MAX_WINDOW: u64 = 1 << 30;

/// The configuration of a host. Times are in nanoseconds.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Config {
    /// The initial sequence number of the first connection. Later connections use higher ones.
    pub isn: u32,
    /// The maximum segment size, in bytes of payload.
    pub mss: u32,
    /// The window in full segments: the fixed window, or the initial congestion window.
    pub window: u32,
    /// The congestion control algorithm.
    pub congestion: Congestion,
    /// The unit of sequence numbers.
    pub counts: Counts,
    /// The minimum retransmission timeout (RTO), once an RTT has been measured.
    pub least: Time,
    /// The maximum retransmission timeout.
    pub most: Time,
    /// Maximum number of retransmissions of a SYN.
    pub tries: u32,
    /// Maximum number of retransmissions of any other segment.
    pub repeats: u32,
    /// The keep-alive settings; `None` disables keep-alive probes.
    pub keep_alive: Option<KeepAlive>,
    /// The duration of TIME-WAIT.
    pub linger: Time,
    /// The initial slow start threshold, in bytes. By default it is unlimited.
    pub ssthresh: Option<u32>,
    /// The size of the receive buffer, in bytes. By default it equals the fixed window, or 1 GiB with
    /// congestion control.
    pub receive_window: Option<u32>,
    /// The initial smoothed round-trip time and its variation, in nanoseconds.
    pub estimate: Option<(Time, Time)>,
    /// The clock granularity G of RFC 6298, in nanoseconds. By default it is one microsecond.
    pub granularity: Option<Time>,
    /// A deliberate bug, used to test the invariant monitor.
    pub mutant: Option<Mutant>,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            isn: 100,
            mss: 1_000,
            window: 10,
            congestion: Congestion::None,
            counts: Counts::Bytes,
            least: SECOND,
            most: 120 * SECOND,
            tries: 6,
            repeats: 15,
            keep_alive: None,
            linger: 60 * SECOND,
            ssthresh: None,
            receive_window: None,
            estimate: None,
            granularity: None,
            mutant: None,
        }
    }
}

impl Config {
    /// Returns `true` if each segment occupies one sequence number, whatever its length.
    pub(super) fn by_segment(&self) -> bool {
        self.counts == Counts::Segments
    }

    /// Returns the sequence space that a full segment occupies.
    pub(super) fn unit(&self) -> u64 {
        if self.by_segment() { 1 } else { self.mss.max(1).into() }
    }

    /// Returns the initial window, in sequence numbers.
    pub(super) fn first_window(&self) -> u64 {
        self.unit() * u64::from(self.window.max(1))
    }

    /// Converts a size in bytes to sequence numbers (whole segments, with `Counts::Segments`). The result is
    /// at least 1.
    pub(super) fn sequence_space(&self, bytes: u32) -> u64 {
        u64::from(if self.by_segment() { bytes / self.mss.max(1) } else { bytes }).max(1)
    }

    /// Returns `true` if a congestion control algorithm is configured.
    pub(super) fn controls_congestion(&self) -> bool {
        self.congestion != Congestion::None
    }

    /// Returns the default size of the receive buffer, in sequence numbers.
    pub(super) fn receive_buffer(&self) -> u64 {
        if self.controls_congestion() { MAX_WINDOW } else { self.first_window() }
    }

    pub(super) fn breaks(&self, rule: Mutant) -> bool {
        self.mutant == Some(rule)
    }
}

/// The congestion control algorithm.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Congestion {
    /// No congestion control: the window is fixed.
    #[default]
    None,
    /// Slow start, congestion avoidance, fast retransmit and fast recovery (RFC 5681).
    Reno,
    /// Reno without fast recovery: a fast retransmit restarts slow start with one segment.
    Tahoe,
    /// Reno whose fast recovery repairs several losses in one window (RFC 6582).
    #[serde(rename = "newreno")]
    NewReno,
}

/// The unit of sequence numbers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Counts {
    /// Bytes, as in the RFC. SYN and FIN count as one each.
    #[default]
    Bytes,
    /// Segments, as in the figure of the lecture notes. A pure ACK occupies a number too, but is never
    /// retransmitted.
    Segments,
}

/// The settings for keep-alive probes on an idle connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct KeepAlive {
    /// The idle time before the first probe.
    pub idle: Span,
    /// The interval between probes.
    pub every: Span,
    /// Number of unanswered probes after which the connection times out.
    pub probes: u32,
}

impl Default for KeepAlive {
    /// The defaults of Go's `net` package, which detect a dead peer after 150 s.
    fn default() -> Self {
        let every = Span::exactly(15 * SECOND);
        Self { idle: every, every, probes: 9 }
    }
}

/// A deliberate bug. The code checks for each mutant with `breaks(..)`, next to the rule that it breaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mutant {
    /// Delivers duplicate segments to the program again.
    KeepOld,
    /// Delivers out-of-order data without waiting for the missing bytes.
    SkipGaps,
    /// Acknowledges the highest data received, even if earlier data is missing.
    AckBeyondGaps,
    /// Accepts a FIN that has overtaken data.
    EndEarly,
    /// Sends all data at once, ignoring the receive window.
    IgnoreWindow,
}
