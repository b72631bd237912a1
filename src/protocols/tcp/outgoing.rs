//! The send side of a connection: the send and retransmission queues, and the retransmission timeout.
use std::collections::VecDeque;

use distlab_components::clocks::RoundTrips;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Reading, Time};

use super::config::{Config, Mutant, SECOND};
use super::congestion::{Control, Flight};
use super::segment::{Numbers, Payload};

/// The number of doublings after which every timeout has reached its maximum.
const MAX_DOUBLINGS: u32 = 40;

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
    pub(super) repeated: bool,
}

/// The kinds of segments that are retransmitted until they are acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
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
    /// Send a window probe: data or a FIN is queued, but the peer's window is too small, and nothing is in
    /// flight.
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
    /// Whether the program has closed the connection, or shut down its send side.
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
    #[serde(rename = "reno")]
    pub(super) control: Control,
    /// Number of window probes since the last new segment. Each doubles the time until the next one.
    #[serde(default)]
    window_probes: u32,
    /// The time at which data was last sent or retransmitted, on this host's clock.
    #[serde(default)]
    pub(super) last_sent: Option<Reading>,
    /// The clock granularity, unless it is the default.
    #[serde(default)]
    granularity: Option<Time>,
}

impl Outgoing {
    /// Returns a send side that has sent nothing yet.
    pub fn new(config: &Config, isn: u32) -> Self {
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
            trips: config.estimate.map_or_else(RoundTrips::default, |(smoothed, variation)| {
                RoundTrips::from_estimate(smoothed, variation)
            }),
            unmeasured: SECOND,
            doublings: 0,
            repeats: 0,
            duplicates: 0,
            control: Control::new(config),
            window_probes: 0,
            last_sent: None,
            granularity: config.granularity,
        }
    }

    /// Queues data from the program.
    pub fn write(&mut self, payload: Payload) {
        self.written += payload.len();
        // Merge consecutive synthetic payloads in the queue, so that small writes fill whole segments.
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
        if self.flight.is_empty() {
            (self.repeats, self.window_probes) = (0, 0); // earlier window probes do not count as losses
        }
        self.next += takes;
        self.flight.push_back(sent.clone());
        sent
    }

    /// Returns the next segment that the windows allow, if any. With `forced`, a segment may be cut short to
    /// fit the window.
    pub fn next_segment(&mut self, config: &Config, now: Reading, forced: bool) -> Option<Sent> {
        if self.control.again < self.control.lost {
            return self.next_lost_segment();
        }
        let window = self.oldest.saturating_add(self.control.window);
        let limit = if config.breaks(Mutant::IgnoreWindow) { u64::MAX } else { self.edge.min(window) };
        // With `Counts::Segments`, pure ACKs use sequence numbers but are never acknowledged. They must not
        // block the sender by filling the window.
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
        // A FIN has a sequence number, so the receiver accepts it only within its window (RFC 9293,
        // 3.10.7.4).
        if self.closed && !self.ended && (self.next < self.edge || config.by_segment()) {
            self.ended = true;
            return Some(self.send(SentKind::Fin, Payload::Nothing, 1, now));
        }
        None
    }

    /// Returns the next segment marked as lost, if the congestion window allows its retransmission.
    fn next_lost_segment(&mut self) -> Option<Sent> {
        let next = self.flight.get_mut(self.control.again)?;
        if next.place + next.takes > self.oldest.saturating_add(self.control.window) {
            return None;
        }
        self.control.again += 1;
        next.repeated = true;
        Some(next.clone())
    }

    /// Returns the oldest unacknowledged segment, and marks it as retransmitted.
    pub fn retransmit_oldest(&mut self) -> Option<Sent> {
        let oldest = self.flight.front_mut()?;
        oldest.repeated = true;
        Some(oldest.clone())
    }

    /// Returns the number of bytes that the peer's window takes after those already written, or `None` if these
    /// exceed it.
    pub(crate) fn window_left(&self) -> Option<u64> {
        self.edge.checked_sub(1 + self.written)
    }

    /// Returns `true` if any segment is unacknowledged.
    pub fn has_in_flight(&self) -> bool {
        !self.flight.is_empty()
    }

    /// Returns `true` if any segment is in flight or any data or FIN is queued.
    pub fn has_work(&self) -> bool {
        self.has_in_flight() || !self.waiting.is_empty() || (self.closed && !self.ended)
    }

    /// Returns `true` if data or a FIN is queued and nothing is in flight, so that the sender is waiting for
    /// the peer's window to open.
    pub(super) fn is_blocked(&self) -> bool {
        !self.has_in_flight() && self.has_work()
    }

    fn in_flight(&self) -> Flight {
        let end = self.flight.back().map_or(self.oldest, |it| it.place + it.takes);
        Flight { start: self.oldest, end: end.max(self.oldest), segments: self.flight.len() }
    }

    /// Reduces the congestion window if data is about to be sent after more than one RTO without any.
    pub(super) fn restart_if_idle(&mut self, config: &Config, now: Reading) {
        if self.flight.is_empty()
            && !self.waiting.is_empty()
            && self.last_sent.is_some_and(|it| now > it && now.abs_diff(it) > self.backed_off(config, 0))
        {
            self.control.restart(config);
        }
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
        let (mut latest, mut repeated, mut removed, mut data) = (None, false, 0, 0);
        while let Some(it) = self.flight.front().filter(|it| it.place + it.takes <= place) {
            // A simultaneous open also repeats the SYN, so only the count of timeouts shows a loss.
            let syn_lost = it.what == SentKind::Syn && self.repeats > 0;
            (latest, repeated) = (Some(it.sent), repeated || it.repeated);
            data += if it.what == SentKind::Bytes { it.takes } else { 0 };
            removed += 1;
            self.flight.pop_front();
            if syn_lost {
                self.on_syn_lost();
            }
        }
        self.oldest = place;
        if let (Some(sent), false) = (latest, repeated) {
            self.trips.measured(now.abs_diff(sent));
            self.doublings = 0;
        }
        (self.repeats, self.duplicates) = (0, 0);
        self.control.lost = self.control.lost.saturating_sub(removed);
        self.control.again = self.control.again.saturating_sub(removed).min(self.control.lost);
        if config.controls_congestion() {
            self.control.on_new_ack(config, data, self.in_flight());
        }
    }

    /// Raises the RTO to 3 s, because the timer of the SYN has expired (RFC 6298, 5.7).
    fn on_syn_lost(&mut self) {
        (self.unmeasured, self.doublings) = (3 * SECOND, 0);
        if self.trips.timeout().is_some_and(|it| it < self.unmeasured) {
            self.trips = RoundTrips::default(); // a configured estimate has proved too low
        }
    }

    /// Processes a duplicate ACK. Returns `true` if it triggers a fast retransmit.
    pub fn duplicate(&mut self, config: &Config) -> bool {
        self.duplicates += 1;
        self.control.on_duplicate(config, self.duplicates, self.in_flight())
    }

    /// Processes the expiry of the retransmission timer, and returns the action to take.
    pub fn on_timeout(&mut self, config: &Config) -> TimeoutAction {
        let Some(oldest) = self.flight.front() else { return self.on_persist_timeout(config) };
        let is_syn = oldest.what == SentKind::Syn;
        if self.repeats >= if is_syn { config.tries } else { config.repeats } {
            return TimeoutAction::GiveUp;
        }
        (self.repeats, self.doublings, self.duplicates) = (self.repeats + 1, self.doublings + 1, 0);
        if config.controls_congestion() {
            // A lost SYN reduces only the initial window (RFC 5681, 3.1).
            if self.repeats == 1 && !is_syn {
                self.control.lower_threshold(config, self.in_flight());
            }
            self.control.go_back(config, self.in_flight());
        }
        TimeoutAction::Repeat
    }

    /// Processes the expiry of the timer while nothing is in flight (the persist timer). The first window
    /// probe does not count as a retransmission.
    fn on_persist_timeout(&mut self, config: &Config) -> TimeoutAction {
        if !self.has_work() {
            return TimeoutAction::Nothing;
        }
        if self.repeats > config.repeats {
            return TimeoutAction::GiveUp;
        }
        self.repeats += 1;
        self.window_probes = (self.window_probes + 1).min(MAX_DOUBLINGS);
        TimeoutAction::Probe
    }

    /// Notes that the peer is alive. An answered window probe does not count toward the retransmission limit.
    pub fn on_peer_activity(&mut self) {
        if self.flight.is_empty() {
            self.repeats = 0;
        }
    }

    /// Returns the current retransmission timeout (RTO), including backoff.
    pub fn timeout(&self, config: &Config) -> Time {
        self.backed_off(config, self.window_probes)
    }

    /// Returns the RTO after `more` further doublings.
    fn backed_off(&self, config: &Config, more: u32) -> Time {
        let measured = self.trips.timeout_with(self.granularity.unwrap_or(RoundTrips::GRANULARITY));
        let once = measured.map_or(self.unmeasured, |it| it.max(config.least));
        once.saturating_mul(1 << (self.doublings + more).min(MAX_DOUBLINGS)).min(config.most)
    }

    /// Returns `true` if data was sent beyond the peer's window. A FIN does not count as data.
    pub fn exceeds(&self) -> bool {
        self.next - u64::from(self.ended) > self.edge.max(1)
    }

    /// Returns the RTT estimator.
    pub fn trips(&self) -> &RoundTrips {
        &self.trips
    }

    /// Returns the congestion window, in sequence numbers.
    pub fn window(&self) -> u64 {
        self.control.window
    }
}
