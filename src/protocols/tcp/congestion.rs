//! Congestion control: Tahoe (Jacobson, 1988), Reno (RFC 5681) and NewReno (RFC 6582).
//!
//! | event | Tahoe | Reno | NewReno |
//! |---|---|---|---|
//! | new ACK | slow start below the threshold, else congestion avoidance | the same | the same |
//! | third duplicate ACK | as for a timeout | fast recovery | fast recovery, once per window of data |
//! | partial ACK | | ends fast recovery | retransmits the next missing segment |
//! | timeout | threshold to half of the data in flight; slow start from one segment | the same | the same |
use distlab_data::{Deserialize, Serialize};

use super::config::{Config, Congestion};

/// Sentinel for an unlimited slow start threshold. It applies until the first loss, unless a threshold is
/// configured.
pub(super) const NO_THRESHOLD: u64 = u64::MAX;

/// The segments that have been sent but not acknowledged.
#[derive(Clone, Copy)]
pub(super) struct Flight {
    /// The oldest unacknowledged stream offset.
    pub start: u64,
    /// The stream offset after the last segment.
    pub end: u64,
    /// Number of segments.
    pub segments: usize,
}

/// The congestion control state. Without congestion control, only `window` is used, and it stays constant.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) struct Control {
    /// The congestion window (cwnd), in sequence numbers.
    pub window: u64,
    /// The slow start threshold (ssthresh), in sequence numbers.
    pub threshold: u64,
    /// The sequence space acknowledged since the window last grew in congestion avoidance.
    acked: u64,
    /// Whether the sender is in fast recovery.
    recovering: bool,
    /// Number of segments at the front of the retransmission queue that are marked as lost.
    pub lost: usize,
    /// Number of those segments that have been retransmitted.
    pub again: usize,
    /// NewReno: the end of the data that was in flight at the last loss, as a stream offset.
    #[serde(default)]
    recover: u64,
    /// NewReno: number of partial ACKs in the current fast recovery.
    #[serde(default)]
    pub partial_acks: u32,
}

impl Control {
    /// Returns the state of a new connection.
    pub fn new(config: &Config) -> Self {
        let threshold = config.ssthresh.map_or(NO_THRESHOLD, |bytes| config.sequence_space(bytes));
        Self { window: config.first_window(), threshold, ..Self::default() }
    }

    /// Returns the values whose changes are traced: the window, the threshold, and whether fast recovery is
    /// on.
    pub fn summary(&self) -> (u64, u64, bool) {
        (self.window, self.threshold, self.recovering)
    }

    /// Returns the name of the current phase: slow start, congestion avoidance or fast recovery.
    pub fn phase(&self) -> &'static str {
        if self.recovering {
            "fast recovery"
        } else if self.window < self.threshold {
            "slow start"
        } else {
            "congestion avoidance"
        }
    }

    /// Updates the window after `acked` sequence numbers of data were acknowledged; `flight` is the data
    /// still in flight. The window grows by up to one segment per ACK in slow start, and by one segment per
    /// window in congestion avoidance.
    pub fn on_new_ack(&mut self, config: &Config, acked: u64, flight: Flight) {
        let unit = config.unit();
        if self.recovering {
            self.on_ack_in_recovery(config, acked, flight);
        } else if self.window < self.threshold {
            self.window += acked.min(unit);
        } else if acked > 0 {
            self.acked += acked;
            if self.acked >= self.window {
                self.acked -= self.window;
                self.window += unit;
            }
        }
    }

    /// Deflates the window (RFC 5681, 3.2, step 6; RFC 6582, 3.2, step 3).
    fn on_ack_in_recovery(&mut self, config: &Config, acked: u64, flight: Flight) {
        let unit = config.unit();
        if config.congestion != Congestion::NewReno {
            (self.window, self.recovering) = (self.threshold, false);
        } else if flight.start < self.recover {
            let added = if acked >= unit { unit } else { 0 };
            self.window = (self.window.saturating_sub(acked) + added).max(unit);
            self.partial_acks += 1;
        } else {
            // The first of the RFC's two options, which avoids a burst if little data is in flight.
            self.window = self.threshold.min((flight.end - flight.start).max(unit) + unit);
            (self.recovering, self.partial_acks) = (false, 0);
        }
    }

    /// Processes the `count`-th consecutive duplicate ACK. Returns `true` if it triggers a fast retransmit.
    pub fn on_duplicate(&mut self, config: &Config, count: u32, flight: Flight) -> bool {
        if self.recovering {
            self.window += config.unit(); // a segment has left the network
            return false;
        }
        match config.congestion {
            _ if count != 3 => return false,
            // Needless retransmissions may have caused these duplicates (RFC 6582, 3.2, step 2).
            Congestion::NewReno if flight.start <= self.recover => return false,
            Congestion::None => {}
            Congestion::Tahoe => {
                self.lower_threshold(config, flight);
                self.go_back(config, flight);
            }
            Congestion::Reno | Congestion::NewReno => {
                self.lower_threshold(config, flight);
                (self.window, self.recovering) = (self.threshold + 3 * config.unit(), true);
            }
        }
        true
    }

    /// Lowers the threshold to half of the data in flight (RFC 5681, equation 4).
    ///
    /// After an earlier loss, the data in flight may exceed the window. The window is halved instead then, so
    /// that a second loss lowers the threshold again (RFC 5681, 4.3).
    pub fn lower_threshold(&mut self, config: &Config, flight: Flight) {
        let window = if self.recovering { self.threshold } else { self.window };
        self.threshold = ((flight.end - flight.start).min(window) / 2).max(2 * config.unit());
        self.acked = 0;
        if config.congestion == Congestion::NewReno {
            self.recover = flight.end;
        }
    }

    /// Restarts slow start with one segment, and marks all segments in flight as lost. The caller retransmits
    /// the first.
    pub fn go_back(&mut self, config: &Config, flight: Flight) {
        (self.window, self.acked, self.recovering, self.partial_acks) = (config.unit(), 0, false, 0);
        (self.lost, self.again) = (flight.segments, 1);
    }

    /// Reduces the window to the initial window after an idle period (the restart window of RFC 5681, 4.1).
    pub fn restart(&mut self, config: &Config) {
        if self.window > config.first_window() {
            (self.window, self.acked) = (config.first_window(), 0);
        }
    }
}
