//! The receiving half of a connection: puts in order what comes in any, and tells how much more may come.
use std::collections::VecDeque;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::SortedMap;

use super::config::{Config, Mutant};
use super::segment::{Numbers, Payload};

/// Something that takes numbers, as it arrived.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Arrived {
    /// How many numbers it takes.
    pub takes: u64,
    /// The bytes, if it is some.
    pub payload: Payload,
    /// Whether it is the end.
    pub fin: bool,
}

/// The receiving half.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Incoming {
    /// Which numbers its places have.
    pub numbers: Numbers,
    /// The place that is expected next.
    pub next: u64,
    /// What has overtaken something that is missing.
    early: SortedMap<u64, Arrived>,
    unread: VecDeque<Payload>,
    /// How many bytes wait for the program.
    pub ahead: u64,
    /// How many bytes have come in order.
    pub received: u64,
    /// Whether no more will come.
    pub ended: bool,
    /// Up to here the other end was told that there is room.
    told: u64,
    /// Whether the program was given bytes that are not the next ones.
    pub garbled: bool,
    /// Of something written at once that has come in part, how much has.
    part: u32,
    /// How many bytes the program waits for: these take no room, since it reads them at once.
    #[serde(default)]
    wanted: u64,
}

impl Incoming {
    /// The other end begins with this number.
    pub fn begin(isn: u32) -> Self {
        Self { numbers: Numbers(isn), next: 1, ..Self::default() }
    }

    /// The number to acknowledge.
    pub fn expected(&self, config: &Config) -> u32 {
        let beyond = self.early.last_key_value().map(|(place, it)| place + it.takes);
        match beyond.filter(|_| config.breaks(Mutant::AckBeyondGaps)) {
            Some(beyond) => self.numbers.of(beyond),
            None => self.numbers.of(self.next),
        }
    }

    fn room(&self, config: &Config) -> u64 {
        let room = config.room();
        if config.by_segment() { room } else { room.saturating_sub(self.ahead.saturating_sub(self.wanted)) }
    }

    /// How much may follow what is expected, as it is told now.
    pub fn tell_window(&mut self, config: &Config) -> u32 {
        let edge = self.told.max(self.next + self.room(config));
        self.told = edge;
        (edge - self.next) as u32 // room is far less than 4 GiB
    }

    /// Whether something at a place, in numbers, is wanted.
    pub fn wants(&self, config: &Config, place: i64, takes: u64) -> bool {
        let edge = self.told.max(self.next + self.room(config)) as i64;
        let next = self.next as i64;
        if takes == 0 {
            return place == next || (next..edge).contains(&place);
        }
        place < edge && (place + takes as i64 > next || config.breaks(Mutant::KeepOld))
    }

    /// Something has arrived that takes numbers. False: not what was expected next.
    pub fn take(&mut self, config: &Config, place: u64, arrived: Arrived) -> bool {
        if place < self.next && !config.breaks(Mutant::KeepOld) {
            return false;
        }
        if place > self.next && !config.breaks(Mutant::SkipGaps) {
            self.ended |= arrived.fin && config.breaks(Mutant::EndEarly);
            self.early.insert(place, arrived);
            return false;
        }
        self.next = self.next.max(place + arrived.takes);
        self.append(arrived);
        while let Some((place, arrived)) = self.early.pop_first_if(|it| *it <= self.next) {
            if place == self.next {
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

    /// The program reads up to `most` bytes, as they came; nothing where there are none.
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

    /// Whether the other end may be waiting to hear that there is room again.
    pub fn has_news(&self, config: &Config) -> bool {
        let (unit, room) = (config.unit(), config.room());
        let worth_it = unit.min(room / 2).max(1);
        self.told < self.next + unit && self.next + self.room(config) >= self.told + worth_it
    }
}
