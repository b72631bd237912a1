//! The send side of a connection: the retransmission queue, the retransmission timeout and congestion
//! control.
use std::collections::VecDeque;

use distlab_components::clocks::RoundTrips;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Reading, Time};

use super::config::{Config, Congestion, Mutant, SECOND};
use super::segment::{Numbers, Payload};

/// A segment that has been sent but not acknowledged.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Sent {
    /// Its offset in the stream.
    pub place: u64,
    /// The sequence space that it occupies (SEG.LEN).
    takes: u64,
    /// Whether it is a SYN, data or a FIN.
    pub what: SentKind,
    /// Its data, if any.
    pub payload: Payload,
    /// The time of its first transmission, on this host's clock.
    sent: Reading,
    /// Whether it was retransmitted. Its ACK is then ambiguous and gives no RTT sample (Karn's algorithm).
    repeated: bool,
}

/// The kinds of segments that are retransmitted until they are acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename = "What", rename_all = "snake_case")]
pub enum SentKind {
    /// A SYN, which opens the stream.
    Syn,
    /// Data.
    Bytes,
    /// A FIN, which ends the stream.
    Fin,
}

/// The action to take when the retransmission timer expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeoutAction {
    /// Retransmit the oldest unacknowledged segment.
    Repeat,
    /// Send a window probe: data is queued, but nothing is in flight because the peer's window is too small.
    Probe,
    /// Abort the connection: the retransmission limit has been reached.
    GiveUp,
    /// Do nothing: no data is in flight or queued.
    Nothing,
}

/// The send side of a connection.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Outgoing {
    /// Maps stream offsets to sequence numbers.
    pub numbers: Numbers,
    /// The oldest unacknowledged stream offset (SND.UNA).
    pub oldest: u64,
    /// The next stream offset to send (SND.NXT).
    pub next: u64,
    /// The right edge of the peer's receive window, as a stream offset.
    edge: u64,
    flight: VecDeque<Sent>,
    waiting: VecDeque<Payload>,
    /// Number of bytes that the program has written.
    pub written: u64,
    /// Whether the program has closed the connection.
    pub closed: bool,
    /// Whether the FIN has been sent.
    pub ended: bool,
    trips: RoundTrips,
    /// The retransmission timeout that applies until the first RTT sample.
    unmeasured: Time,
    /// Number of times that the timeout has been doubled (exponential backoff).
    doublings: u32,
    /// Number of consecutive timeouts for the oldest segment.
    repeats: u32,
    /// Number of consecutive duplicate ACKs.
    duplicates: u32,
    reno: Reno,
}

/// The congestion control state. Without congestion control, only `window` is used, and it stays constant.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Reno {
    /// The congestion window (cwnd), in sequence numbers.
    window: u64,
    /// The slow start threshold (ssthresh).
    threshold: u64,
    /// The sequence space acknowledged since the window last grew in congestion avoidance.
    acked: u64,
    /// Whether the sender is in fast recovery.
    recovering: bool,
    /// Number of segments at the front of the retransmission queue that a timeout has marked as lost.
    lost: usize,
    /// Number of those segments that have been retransmitted.
    again: usize,
}

impl Outgoing {
    /// Returns a send side that has sent nothing yet.
    pub fn new(config: &Config, isn: u32) -> Self {
        let window = config.first_window();
        Self {
            numbers: Numbers(isn),
            oldest: 0,
            next: 0,
            edge: 0,
            flight: VecDeque::new(),
            waiting: VecDeque::new(),
            written: 0,
            closed: false,
            ended: false,
            trips: RoundTrips::default(),
            unmeasured: SECOND,
            doublings: 0,
            repeats: 0,
            duplicates: 0,
            reno: Reno { window, threshold: u64::MAX, acked: 0, recovering: false, lost: 0, again: 0 },
        }
    }

    /// Queues data from the program.
    pub fn write(&mut self, payload: Payload) {
        self.written += payload.len();
        // Merge consecutive counted payloads in the queue, so that small writes fill whole segments.
        if let (Some(Payload::Counted { len, .. }), Payload::Counted { len: more, .. }) =
            (self.waiting.back_mut(), &payload)
            && let Some(both) = len.checked_add(*more)
        {
            *len = both;
        } else {
            self.waiting.push_back(payload);
        }
    }

    /// Assigns `takes` sequence numbers to a new segment, adds it to the retransmission queue and returns it.
    pub fn send(&mut self, what: SentKind, payload: Payload, takes: u64, now: Reading) -> Sent {
        let sent = Sent { place: self.next, takes, what, payload, sent: now, repeated: false };
        self.next += takes;
        self.flight.push_back(sent.clone());
        sent
    }

    /// Returns the next segment that the windows allow, if any. With `forced`, a segment may be cut short to
    /// fit the window.
    pub fn next_segment(&mut self, config: &Config, now: Reading, forced: bool) -> Option<Sent> {
        if self.reno.again < self.reno.lost {
            return self.next_lost_segment();
        }
        let window = self.oldest.saturating_add(self.reno.window);
        let limit = if config.breaks(Mutant::IgnoreWindow) { u64::MAX } else { self.edge.min(window) };
        // If segments are counted, pure ACKs use sequence numbers but are never acknowledged. They alone must
        // not fill the window.
        let room =
            limit.saturating_sub(self.next).max(u64::from(config.by_segment() && self.flight.is_empty()));
        if let Some(first) = self.waiting.front_mut() {
            let full = u64::from(config.mss.max(1));
            let wanted = if config.by_segment() { 1 } else { first.len().min(full) };
            if wanted > room && !(forced && room > 0) {
                return None;
            }
            let payload = first.split(if config.by_segment() { full } else { full.min(room) });
            if first.is_empty() {
                self.waiting.pop_front();
            }
            let takes = if config.by_segment() { 1 } else { payload.len() };
            return Some(self.send(SentKind::Bytes, payload, takes, now));
        }
        if self.closed && !std::mem::replace(&mut self.ended, self.closed) {
            return Some(self.send(SentKind::Fin, Payload::Nothing, 1, now));
        }
        None
    }

    /// Returns the next segment marked as lost, if the congestion window allows its retransmission.
    fn next_lost_segment(&mut self) -> Option<Sent> {
        let next = self.flight.get_mut(self.reno.again)?;
        if next.place + next.takes > self.oldest.saturating_add(self.reno.window) {
            return None;
        }
        self.reno.again += 1;
        next.repeated = true;
        Some(next.clone())
    }

    /// Returns the oldest unacknowledged segment, and marks it as retransmitted.
    pub fn retransmit_oldest(&mut self) -> Option<Sent> {
        let oldest = self.flight.front_mut()?;
        oldest.repeated = true;
        Some(oldest.clone())
    }

    /// Returns `true` if any segment is unacknowledged.
    pub fn has_in_flight(&self) -> bool {
        !self.flight.is_empty()
    }

    /// Returns `true` if any segment is in flight or any data is queued.
    pub fn has_work(&self) -> bool {
        self.has_in_flight() || !self.waiting.is_empty()
    }

    /// Returns `true` if any data is in flight or queued. SYN and FIN do not count.
    pub fn has_bytes(&self) -> bool {
        self.flight.iter().any(|it| it.what == SentKind::Bytes) || !self.waiting.is_empty()
    }

    /// Returns `true` if the FIN has been sent and acknowledged.
    pub fn is_done(&self) -> bool {
        self.ended && self.flight.is_empty()
    }

    /// Advances the right edge of the peer's window to `edge`, and returns whether it moved. The edge never
    /// moves back.
    pub fn allow(&mut self, edge: u64) -> bool {
        let more = edge > self.edge;
        self.edge = self.edge.max(edge);
        more
    }

    /// Processes a new cumulative ACK up to stream offset `place`.
    pub fn acknowledged(&mut self, config: &Config, place: u64, now: Reading) {
        let (mut latest, mut repeated, mut removed, mut bytes) = (None, false, 0, false);
        while let Some(it) = self.flight.front().filter(|it| it.place + it.takes <= place) {
            if it.what == SentKind::Syn && it.repeated {
                (self.unmeasured, self.doublings) = (3 * SECOND, 0); // RFC 6298, 5.7
            }
            (latest, repeated) = (Some(it.sent), repeated || it.repeated);
            bytes |= it.what != SentKind::Syn;
            removed += 1;
            self.flight.pop_front();
        }
        let more = place - self.oldest;
        self.oldest = place;
        if let (Some(sent), false) = (latest, repeated) {
            self.trips.measured(now.abs_diff(sent));
            self.doublings = 0;
        }
        (self.repeats, self.duplicates) = (0, 0);
        self.reno.lost = self.reno.lost.saturating_sub(removed);
        self.reno.again = self.reno.again.saturating_sub(removed).min(self.reno.lost);
        if config.congestion == Congestion::Reno && bytes {
            self.reno.grow(config.unit(), more);
        }
    }

    /// Processes a duplicate ACK. Returns `true` for the third in a row, which triggers a fast retransmit.
    pub fn duplicate(&mut self, config: &Config) -> bool {
        self.duplicates += 1;
        if config.congestion == Congestion::Reno && self.duplicates >= 3 {
            let (unit, in_flight) = (config.unit(), self.next - self.oldest);
            self.reno.fast_recovery(unit, in_flight, self.duplicates == 3);
        }
        self.duplicates == 3
    }

    /// Processes the expiry of the retransmission timer, and returns the action to take.
    pub fn on_timeout(&mut self, config: &Config) -> TimeoutAction {
        let most = match self.flight.front() {
            None if self.waiting.is_empty() => return TimeoutAction::Nothing,
            None => config.repeats,
            Some(it) if it.what == SentKind::Syn => config.tries,
            Some(_) => config.repeats,
        };
        if self.repeats >= most {
            return TimeoutAction::GiveUp;
        }
        (self.repeats, self.doublings, self.duplicates) = (self.repeats + 1, self.doublings + 1, 0);
        if self.flight.is_empty() {
            return TimeoutAction::Probe;
        }
        if config.congestion == Congestion::Reno {
            let in_flight = self.next - self.oldest;
            self.reno.timeout_recovery(config.unit(), in_flight, self.flight.len(), self.repeats == 1);
        }
        TimeoutAction::Repeat
    }

    /// Notes that the peer is alive. An answered window probe does not count toward the retransmission limit.
    pub fn on_peer_activity(&mut self) {
        if self.flight.is_empty() {
            self.repeats = 0;
        }
    }

    /// Returns the current retransmission timeout (RTO), including backoff.
    pub fn timeout(&self, config: &Config) -> Time {
        let once = self.trips.timeout().map_or(self.unmeasured, |it| it.max(config.least));
        once.saturating_mul(1 << self.doublings.min(40)).min(config.most)
    }

    /// Returns `true` if data was sent beyond the peer's window. A FIN needs no window.
    pub fn exceeds(&self) -> bool {
        self.next - u64::from(self.ended) > self.edge.max(1)
    }

    /// Returns the RTT estimator.
    pub fn trips(&self) -> &RoundTrips {
        &self.trips
    }

    /// Returns the congestion window, in sequence numbers.
    pub fn window(&self) -> u64 {
        self.reno.window
    }
}

impl Reno {
    /// Updates the window after `acked` new sequence numbers were acknowledged: by up to one segment per ACK
    /// in slow start, and by one segment per window in congestion avoidance.
    fn grow(&mut self, unit: u64, acked: u64) {
        if std::mem::take(&mut self.recovering) {
            self.window = self.threshold;
        } else if self.window < self.threshold {
            self.window += acked.min(unit);
        } else {
            self.acked += acked;
            if self.acked >= self.window {
                self.acked -= self.window;
                self.window += unit;
            }
        }
    }

    /// Enters fast recovery on the third duplicate ACK. Each further duplicate inflates the window by one
    /// segment.
    fn fast_recovery(&mut self, unit: u64, in_flight: u64, first: bool) {
        if first && !std::mem::replace(&mut self.recovering, true) {
            self.threshold = (in_flight / 2).max(2 * unit);
            self.window = self.threshold + 3 * unit;
        } else {
            self.window += unit;
        }
    }

    /// Handles a timeout: restarts slow start with one segment, and marks all segments in flight as lost.
    fn timeout_recovery(&mut self, unit: u64, in_flight: u64, flight: usize, first: bool) {
        if first {
            self.threshold = (in_flight / 2).max(2 * unit);
        }
        (self.window, self.acked, self.recovering) = (unit, 0, false);
        (self.lost, self.again) = (flight, 1);
    }
}
