//! The receive side of a connection: reassembles segments in order, and computes the advertised window.
use std::collections::VecDeque;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::SortedMap;

use super::config::{Config, MAX_WINDOW, Mutant};
use super::segment::{Numbers, Payload};

/// A received segment that occupies sequence space.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Arrived {
    /// The sequence space that it occupies (SEG.LEN).
    pub takes: u64,
    /// Its data, if any.
    pub payload: Payload,
    /// Whether it is a FIN.
    pub fin: bool,
}

/// The receive side of a connection.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Incoming {
    /// Maps stream offsets to the peer's sequence numbers.
    pub numbers: Numbers,
    /// The next expected stream offset (RCV.NXT).
    pub next: u64,
    /// Out-of-order segments, by stream offset.
    early: SortedMap<u64, Arrived>,
    unread: VecDeque<Payload>,
    /// Number of received bytes that the program has not read.
    pub ahead: u64,
    /// Number of bytes received in order.
    pub received: u64,
    /// Whether the peer's FIN has been received.
    pub ended: bool,
    /// The right edge of the window as last advertised, as a stream offset.
    told: u64,
    /// Whether bytes were delivered out of order or twice. Read by the invariant monitor.
    pub garbled: bool,
    /// Number of bytes received so far of a partly received write; 0 between writes.
    part: u32,
    /// Number of bytes that the program is waiting for. They use no buffer space, because it reads them at
    /// once.
    #[serde(default)]
    wanted: u64,
    /// The size of the receive buffer in sequence numbers, unless it is the default.
    #[serde(default)]
    buffer: Option<u64>,
}

impl Incoming {
    /// Returns the receive side for a peer with the initial sequence number `isn`.
    pub fn begin(isn: u32) -> Self {
        Self { numbers: Numbers(isn), next: 1, ..Self::default() }
    }

    /// Returns a receive side before the peer's SYN has arrived.
    pub(super) fn new(config: &Config) -> Self {
        let buffer = config.receive_window.map(|it| config.sequence_space(it).min(MAX_WINDOW));
        Self { buffer, ..Self::default() }
    }

    /// Processes the peer's SYN, which has the sequence number `isn`.
    pub(super) fn on_syn(&mut self, isn: u32) {
        *self = Self { buffer: self.buffer, ..Self::begin(isn) };
    }

    /// Returns the acknowledgment number to send.
    pub fn expected(&self, config: &Config) -> u32 {
        let beyond = self.early.last_key_value().map(|(offset, it)| offset + it.takes);
        match beyond.filter(|_| config.breaks(Mutant::AckBeyondGaps)) {
            Some(beyond) => self.numbers.of(beyond),
            None => self.numbers.of(self.next),
        }
    }

    fn buffer(&self, config: &Config) -> u64 {
        self.buffer.unwrap_or_else(|| config.receive_buffer())
    }

    fn room(&self, config: &Config) -> u64 {
        let room = self.buffer(config);
        if config.by_segment() { room } else { room.saturating_sub(self.ahead.saturating_sub(self.wanted)) }
    }

    /// Returns the window to advertise, and records its right edge.
    pub fn advertise_window(&mut self, config: &Config) -> u32 {
        let edge = self.told.max(self.next + self.room(config));
        self.told = edge;
        (edge - self.next) as u32 // the buffer is far smaller than 4 GiB
    }

    /// Returns `true` if a segment of length `takes` at stream offset `offset` passes the RFC's acceptability
    /// test.
    pub fn is_acceptable(&self, config: &Config, offset: i64, takes: u64) -> bool {
        let edge = self.told.max(self.next + self.room(config)) as i64;
        let next = self.next as i64;
        if takes == 0 {
            // A peer that has filled the window sends its ACKs from the right edge. If those were rejected,
            // two such hosts would answer each other's ACKs until a retransmission.
            return (next..=edge).contains(&offset);
        }
        offset < edge && (offset + takes as i64 > next || config.breaks(Mutant::KeepOld))
    }

    /// Accepts a segment at stream offset `offset`. Returns `false` if it is a duplicate or out of order.
    pub fn receive(&mut self, config: &Config, offset: u64, arrived: Arrived) -> bool {
        if offset < self.next && !config.breaks(Mutant::KeepOld) {
            return false;
        }
        if offset > self.next && !config.breaks(Mutant::SkipGaps) {
            self.ended |= arrived.fin && config.breaks(Mutant::EndEarly);
            self.early.insert(offset, arrived);
            return false;
        }
        self.next = self.next.max(offset + arrived.takes);
        self.append(arrived);
        while let Some((offset, arrived)) = self.early.pop_first_if(|it| *it <= self.next) {
            if offset == self.next {
                self.next += arrived.takes;
                self.append(arrived);
            }
        }
        true
    }

    fn append(&mut self, arrived: Arrived) {
        let length = arrived.payload.len();
        match &arrived.payload {
            Payload::Nothing => {}
            Payload::Counted { first, .. } => self.garbled |= *first != self.received,
            Payload::Part { of, from, to } => {
                self.garbled |= *from != self.part;
                self.part = if *to as usize == of.bytes.len() { 0 } else { *to };
            }
        }
        self.ended |= arrived.fin;
        if length > 0 {
            (self.ahead, self.received) = (self.ahead + length, self.received + length);
            self.unread.push_back(arrived.payload);
        }
    }

    /// Returns the unread data, oldest first.
    pub(crate) fn unread(&self) -> impl Iterator<Item = &Payload> {
        self.unread.iter()
    }

    /// Reads up to `most` bytes of the oldest unread segment. Returns an empty payload if there is none.
    pub fn read(&mut self, most: u64) -> Payload {
        self.wanted = most;
        let Some(first) = self.unread.front_mut() else { return Payload::Nothing };
        let read = first.split(most);
        self.wanted -= read.len();
        if first.is_empty() {
            self.unread.pop_front();
        }
        self.ahead -= read.len();
        read
    }

    /// Returns `true` if the advertised window is nearly closed and has since opened enough to justify a
    /// window update.
    pub fn needs_window_update(&self, config: &Config) -> bool {
        let (unit, edge) = (config.unit(), self.next + self.room(config));
        // With an empty buffer the window cannot grow any further, so advertise even a small increase.
        let min_update = if self.ahead == 0 { 1 } else { unit.min(self.buffer(config) / 2).max(1) };
        !self.ended && self.told < self.next + unit && edge >= self.told + min_update
    }
}
