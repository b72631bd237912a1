//! The sending half of a connection: what is under way, when it is sent again, and how much may be.
use std::collections::VecDeque;

use distlab_components::clocks::RoundTrips;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Reading, Time};

use super::config::{Config, Congestion, Mutant, SECOND};
use super::segment::{Numbers, Payload};

/// What is sent, and not yet acknowledged.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Sent {
    /// Its place in the stream.
    pub place: u64,
    /// How many numbers it takes.
    takes: u64,
    /// What it is.
    pub what: What,
    /// The bytes, if it is some.
    pub payload: Payload,
    /// When it was sent first, on this host's clock.
    sent: Reading,
    /// Whether it was sent again: then nobody knows which of the two is acknowledged.
    repeated: bool,
}

/// The kinds of things that are sent again until they are acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum What {
    /// The beginning.
    Syn,
    /// Bytes.
    Bytes,
    /// The end.
    Fin,
}

/// What comes of a timer that has gone off.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Late {
    /// The oldest is sent again.
    Repeat,
    /// Nothing is under way, since the other end has no room: it is asked again.
    Probe,
    /// That is enough.
    GiveUp,
    /// There is nothing to wait for.
    Nothing,
}

/// The sending half.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Outgoing {
    /// Which numbers its places have.
    pub numbers: Numbers,
    /// The oldest place that is not acknowledged.
    pub oldest: u64,
    /// The next place to be given.
    pub next: u64,
    /// Up to here the other end has room.
    edge: u64,
    flight: VecDeque<Sent>,
    waiting: VecDeque<Payload>,
    /// How many bytes the program has written.
    pub written: u64,
    /// Whether the program writes no more.
    pub closed: bool,
    /// Whether that has been said.
    pub ended: bool,
    trips: RoundTrips,
    /// How long an answer may take while nothing was measured.
    unmeasured: Time,
    /// How often that was doubled.
    doublings: u32,
    /// How often the oldest was sent again by the timer.
    repeats: u32,
    /// How many acknowledgements in a row have said nothing new.
    duplicates: u32,
    reno: Reno,
}

/// The state of congestion control; where there is none, only the window counts, and stays.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Reno {
    /// How much may be under way.
    window: u64,
    /// Up to here the window doubles with every round trip.
    threshold: u64,
    /// What was acknowledged since the window last grew by a segment.
    acked: u64,
    /// Whether three duplicates have told of a loss, and nothing new has been acknowledged since.
    recovering: bool,
    /// How many of the oldest were under way when the timer went off: they are taken to be lost.
    lost: usize,
    /// How many of these have been sent again.
    again: usize,
}

impl Outgoing {
    /// Nothing is sent yet.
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

    /// The program writes.
    pub fn write(&mut self, payload: Payload) {
        self.written += payload.len();
        // What only counts and has to wait is one run of bytes, however often the program wrote.
        if let (Some(Payload::Counted { len, .. }), Payload::Counted { len: more, .. }) =
            (self.waiting.back_mut(), &payload)
            && let Some(both) = len.checked_add(*more)
        {
            *len = both;
        } else {
            self.waiting.push_back(payload);
        }
    }

    /// Sends something that takes numbers, now.
    pub fn send(&mut self, what: What, payload: Payload, takes: u64, now: Reading) -> Sent {
        let sent = Sent { place: self.next, takes, what, payload, sent: now, repeated: false };
        self.next += takes;
        self.flight.push_back(sent.clone());
        sent
    }

    /// The next segment that may leave, if any may. `forced`: though it would not be full.
    pub fn pull(&mut self, config: &Config, now: Reading, forced: bool) -> Option<Sent> {
        if self.reno.again < self.reno.lost {
            return self.pull_lost();
        }
        let window = self.oldest.saturating_add(self.reno.window);
        let limit = if config.breaks(Mutant::IgnoreWindow) { u64::MAX } else { self.edge.min(window) };
        // Where segments are counted, acknowledgements take numbers but get no answer: they alone must not fill the window.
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
            return Some(self.send(What::Bytes, payload, takes, now));
        }
        if self.closed && !std::mem::replace(&mut self.ended, self.closed) {
            return Some(self.send(What::Fin, Payload::Nothing, 1, now));
        }
        None
    }

    /// Of what the timer has given up, the next that the window lets go again.
    fn pull_lost(&mut self) -> Option<Sent> {
        let next = self.flight.get_mut(self.reno.again)?;
        if next.place + next.takes > self.oldest.saturating_add(self.reno.window) {
            return None;
        }
        self.reno.again += 1;
        next.repeated = true;
        Some(next.clone())
    }

    /// The oldest that is under way, to be sent again.
    pub fn repeat(&mut self) -> Option<Sent> {
        let oldest = self.flight.front_mut()?;
        oldest.repeated = true;
        Some(oldest.clone())
    }

    /// Whether anything is under way.
    pub fn is_under_way(&self) -> bool {
        !self.flight.is_empty()
    }

    /// Whether anything is under way or waits for room.
    pub fn has_work(&self) -> bool {
        self.is_under_way() || !self.waiting.is_empty()
    }

    /// Whether bytes are under way or wait for room.
    pub fn has_bytes(&self) -> bool {
        self.flight.iter().any(|it| it.what == What::Bytes) || !self.waiting.is_empty()
    }

    /// Whether the end was sent and has arrived.
    pub fn is_done(&self) -> bool {
        self.ended && self.flight.is_empty()
    }

    /// The other end has room up to here. It never takes that back.
    pub fn allow(&mut self, edge: u64) -> bool {
        let more = edge > self.edge;
        self.edge = self.edge.max(edge);
        more
    }

    /// Everything before `place` has arrived, and not all of it was known to.
    pub fn acknowledged(&mut self, config: &Config, place: u64, now: Reading) {
        let (mut latest, mut repeated, mut gone, mut bytes) = (None, false, 0, false);
        while let Some(it) = self.flight.front().filter(|it| it.place + it.takes <= place) {
            if it.what == What::Syn && it.repeated {
                (self.unmeasured, self.doublings) = (3 * SECOND, 0); // RFC 6298, 5.7
            }
            (latest, repeated) = (Some(it.sent), repeated || it.repeated);
            bytes |= it.what != What::Syn;
            gone += 1;
            self.flight.pop_front();
        }
        let more = place - self.oldest;
        self.oldest = place;
        if let (Some(sent), false) = (latest, repeated) {
            self.trips.measured(now.abs_diff(sent));
            self.doublings = 0;
        }
        (self.repeats, self.duplicates) = (0, 0);
        self.reno.lost = self.reno.lost.saturating_sub(gone);
        self.reno.again = self.reno.again.saturating_sub(gone).min(self.reno.lost);
        if config.congestion == Congestion::Reno && bytes {
            self.reno.grow(config.unit(), more);
        }
    }

    /// An acknowledgement says what was known. True: it is the third in a row, and the first that is missing is sent
    /// again.
    pub fn duplicate(&mut self, config: &Config) -> bool {
        self.duplicates += 1;
        if config.congestion == Congestion::Reno && self.duplicates >= 3 {
            let (unit, under_way) = (config.unit(), self.next - self.oldest);
            self.reno.lose_one(unit, under_way, self.duplicates == 3);
        }
        self.duplicates == 3
    }

    /// Nothing new was acknowledged in time.
    pub fn late(&mut self, config: &Config) -> Late {
        let most = match self.flight.front() {
            None if self.waiting.is_empty() => return Late::Nothing,
            None => config.repeats,
            Some(it) if it.what == What::Syn => config.tries,
            Some(_) => config.repeats,
        };
        if self.repeats >= most {
            return Late::GiveUp;
        }
        (self.repeats, self.doublings, self.duplicates) = (self.repeats + 1, self.doublings + 1, 0);
        if self.flight.is_empty() {
            return Late::Probe;
        }
        if config.congestion == Congestion::Reno {
            let under_way = self.next - self.oldest;
            self.reno.lose_all(config.unit(), under_way, self.flight.len(), self.repeats == 1);
        }
        Late::Repeat
    }

    /// The other end has said something, if only that it has no room.
    pub fn heard(&mut self) {
        if self.flight.is_empty() {
            self.repeats = 0;
        }
    }

    /// How long the oldest may take before it is sent again.
    pub fn timeout(&self, config: &Config) -> Time {
        let once = self.trips.timeout().map_or(self.unmeasured, |it| it.max(config.least));
        once.saturating_mul(1 << self.doublings.min(40)).min(config.most)
    }

    /// Whether more was sent than the other end has room for; the end itself needs none.
    pub fn exceeds(&self) -> bool {
        self.next - u64::from(self.ended) > self.edge.max(1)
    }

    /// What was measured.
    pub fn trips(&self) -> &RoundTrips {
        &self.trips
    }

    /// How much may be under way.
    pub fn window(&self) -> u64 {
        self.reno.window
    }
}

impl Reno {
    /// So much more has been acknowledged: by a segment for each, or for each window.
    fn grow(&mut self, unit: u64, more: u64) {
        if std::mem::take(&mut self.recovering) {
            self.window = self.threshold;
        } else if self.window < self.threshold {
            self.window += more.min(unit);
        } else {
            self.acked += more;
            if self.acked >= self.window {
                self.acked -= self.window;
                self.window += unit;
            }
        }
    }

    /// Three duplicates tell of one segment that is missing and three that have arrived; each further one of another.
    fn lose_one(&mut self, unit: u64, under_way: u64, first: bool) {
        if first && !std::mem::replace(&mut self.recovering, true) {
            self.threshold = (under_way / 2).max(2 * unit);
            self.window = self.threshold + 3 * unit;
        } else {
            self.window += unit;
        }
    }

    /// The timer went off: the window begins anew with one segment, and all that is under way is taken to be lost.
    fn lose_all(&mut self, unit: u64, under_way: u64, flight: usize, first: bool) {
        if first {
            self.threshold = (under_way / 2).max(2 * unit);
        }
        (self.window, self.acked, self.recovering) = (unit, 0, false);
        (self.lost, self.again) = (flight, 1);
    }
}
