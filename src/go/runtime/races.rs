//! The data race detector. Two accesses to a variable race if at least one is a write and neither happens
//! before the other.
//!
//! Happens-before is tracked with vector clocks (Fidge 1988, Mattern 1989). Every goroutine has a clock, and
//! synchronizing operations pass it on. For each variable, the detector stores the last write and the
//! mutually concurrent reads since then. That is usually a single read, as in FastTrack (Flanagan and Freund
//! 2009).
//!
//! A vector clock has one slot per goroutine. A new goroutine reuses the slot of an ended goroutine whose
//! accesses happen before its start, so programs that wait for their goroutines need few slots.

use distlab_data::{Deserialize, Serialize};
use distlab_sim::SortedMap;
use smallvec::SmallVec;

use super::budget::words_of;

/// Maximum number of slots in a vector clock. Goroutines that get no slot are not tracked.
pub const MAX_CLOCK_SLOTS: usize = 4_096;

/// A vector clock.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Clock(SmallVec<[u32; 6]>);

impl Clock {
    /// Returns the entry for a slot.
    #[inline]
    pub fn at(&self, place: u32) -> u32 {
        self.0.get(place as usize).copied().unwrap_or(0)
    }

    /// Sets each entry to the maximum of both clocks.
    #[inline]
    pub fn join(&mut self, other: &Self) {
        if self.0.len() < other.0.len() {
            self.0.resize(other.0.len(), 0);
        }
        for (mine, theirs) in self.0.iter_mut().zip(&other.0) {
            *mine = (*mine).max(*theirs);
        }
    }

    /// Increments the entry for a slot.
    #[inline]
    pub fn tick(&mut self, place: u32) {
        self.set(place, self.at(place).saturating_add(1));
    }

    fn set(&mut self, place: u32, time: u32) {
        if self.0.len() <= place as usize {
            self.0.resize(place as usize + 1, 0);
        }
        self.0[place as usize] = time;
    }

    /// Returns the size of the clock in words.
    #[inline]
    pub(super) fn words(&self) -> usize {
        words_of::<Self>(1) + words_of::<u32>(self.0.len())
    }

    /// Returns `true` if `access` happens before this clock.
    #[inline]
    pub fn covers(&self, access: &Access) -> bool {
        access.time <= self.at(access.place.into())
    }
}

/// A memory access: its epoch (clock slot and time), goroutine and instruction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Access {
    place: u16,
    /// The kind of an atomic access; `None` for a plain one.
    #[serde(default)]
    atomic: Option<AccessKind>,
    time: u32,
    /// The number of the goroutine; 0 if there was no access.
    pub goroutine: u32,
    /// The program-wide index of the instruction.
    pub location: u32,
}

impl Access {
    /// Returns the kind of an atomic access, or `None` for a plain one.
    pub(super) fn atomic(&self) -> Option<AccessKind> {
        self.atomic
    }
}

/// The race detector's state for one variable (shadow memory).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shadow {
    /// The last plain write.
    write: Access,
    /// The plain reads and atomic accesses since then, except those that a later one makes redundant.
    reads: SmallVec<[Access; 1]>,
}

/// The kind of a memory access.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AccessKind {
    /// A read.
    Read,
    /// A write.
    Write,
}

impl Shadow {
    /// Returns the size of this state in words.
    #[inline]
    pub(super) fn words(&self) -> usize {
        words_of::<Self>(1) + words_of::<Access>(self.reads.capacity() - 1)
    }

    /// Records an access. Returns the earlier access that it races with, if any, and the kind of that access.
    #[inline]
    pub fn access(&mut self, now: Access, manner: AccessKind, clock: &Clock) -> Option<(Access, AccessKind)> {
        let again = |it: &Access| (it.place, it.time) == (now.place, now.time);
        let known = match (&self.reads[..], manner) {
            ([last], AccessKind::Read) => again(last) && last.atomic.is_none(),
            ([], AccessKind::Write) => again(&self.write),
            _ => false,
        };
        if known { None } else { self.check_and_record(now, manner, clock) }
    }

    fn check_and_record(
        &mut self,
        now: Access,
        manner: AccessKind,
        clock: &Clock,
    ) -> Option<(Access, AccessKind)> {
        let write = (!clock.covers(&self.write)).then_some((self.write, AccessKind::Write));
        if manner == AccessKind::Read {
            let mut store = None;
            self.reads.retain(|it| {
                let (stores, ordered) = (it.atomic == Some(AccessKind::Write), clock.covers(it));
                if stores && !ordered {
                    store = Some((*it, AccessKind::Write));
                }
                stores || !ordered
            });
            self.reads.push(now);
            return write.or(store);
        }
        let other = self.reads.iter().find(|it| !clock.covers(it));
        let other = other.map(|it| (*it, it.atomic.unwrap_or(AccessKind::Read)));
        self.reads.clear();
        self.write = now;
        write.or(other)
    }

    /// Like [`Self::access`], for an atomic access. It can race only with plain accesses.
    pub fn atomic_access(
        &mut self,
        now: Access,
        manner: AccessKind,
        clock: &Clock,
    ) -> Option<(Access, AccessKind)> {
        let write = (!clock.covers(&self.write)).then_some((self.write, AccessKind::Write));
        let read = self
            .reads
            .iter()
            .find(|it| manner == AccessKind::Write && it.atomic.is_none() && !clock.covers(it));
        let race = write.or(read.map(|it| (*it, AccessKind::Read)));
        self.reads.retain(|it| it.atomic.is_none_or(|kind| kind > manner) || !clock.covers(it));
        self.reads.push(Access { atomic: Some(manner), ..now });
        race
    }

    /// Returns the recorded accesses that do not happen before all of `clocks`, and that can therefore still
    /// race. The flag is `true` for a plain write.
    pub fn open<'a>(&'a self, clocks: &'a [&Clock]) -> impl Iterator<Item = (Access, bool)> + 'a {
        let reads = self.reads.iter().map(|it| (*it, false));
        let all = std::iter::once((self.write, true)).chain(reads);
        all.filter(|(it, _)| clocks.iter().any(|clock| !clock.covers(it)))
    }
}

/// A data race between two accesses.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Race {
    /// The source-level name of the variable.
    pub variable: String,
    /// The access that came first in this run.
    pub first: Side,
    /// The access that came second.
    pub second: Side,
}

/// One of the two accesses of a race.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Side {
    /// Whether the access is a read or a write.
    pub manner: AccessKind,
    /// The number of the goroutine.
    pub goroutine: u32,
    /// The function that made the access.
    pub function: String,
    /// The source line of the access.
    pub line: u32,
}

/// The race detector's global state: the assignment of clock slots, and the races found.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Races {
    /// Whether race detection is enabled.
    pub on: bool,
    /// For each slot, the final time of its last owner and whether that goroutine has ended.
    places: Vec<(u32, bool)>,
    /// The races, one for each allocation site and pair of instructions.
    pub found: Vec<Race>,
    known: SortedMap<(u32, u32, u32), ()>,
    /// Whether the slots ran out, so that races may have been missed.
    pub overflowed: bool,
    /// The slot at which the next search for one of an ended goroutine starts, once all are taken.
    #[serde(default)]
    cursor: u32,
    /// For each slot, the time of its latest access. Unknown times are missing or `u32::MAX`.
    #[serde(default)]
    accessed: Vec<u32>,
}

/// Maximum number of distinct races that are reported.
const MAX_RACES: usize = 1_000;

impl Races {
    pub(super) fn new(on: bool) -> Self {
        Self { on, ..Self::default() }
    }

    /// Assigns a slot to a new goroutine that inherits `clock`. Returns `None` if no slot is left, and the
    /// goroutine is then not tracked.
    pub fn enter(&mut self, clock: &mut Clock) -> Option<u32> {
        self.accessed.resize(self.places.len(), u32::MAX);
        let mut slots = self.places.iter().zip(&self.accessed).zip(0..);
        let place = slots.find_map(|((&(end, ended), &accessed), place)| {
            (ended && clock.at(place) >= accessed.min(end)).then_some(place)
        });
        let place = match place {
            Some(place) => place,
            None if self.places.len() >= MAX_CLOCK_SLOTS => self.take_over()?,
            None => {
                self.places.push((0, false));
                self.accessed.push(0);
                self.places.len() as u32 - 1
            }
        };
        let (end, ended) = &mut self.places[place as usize];
        *ended = false;
        clock.set(place, end.saturating_add(1));
        Some(place)
    }

    /// Returns the slot of any ended goroutine. Reusing it hides races with that goroutine but invents none.
    /// Slots are taken in turn, so that goroutines that start close together get different ones.
    fn take_over(&mut self) -> Option<u32> {
        self.overflowed = true;
        let mut slots = (self.cursor..MAX_CLOCK_SLOTS as u32).chain(0..self.cursor);
        let place = slots.find(|it| self.places[*it as usize].1)?;
        self.cursor = place + 1;
        Some(place)
    }

    /// Returns a plain access at the current time of the goroutine whose slot is `place`, and notes that time.
    #[inline]
    pub fn access(&mut self, clock: &Clock, place: u32, goroutine: u32, location: u32) -> Access {
        let now = access(clock, place, goroutine, location);
        if let Some(latest) = self.accessed.get_mut(place as usize) {
            *latest = now.time;
        }
        now
    }

    /// Records that the goroutine with this slot has ended.
    pub fn leave(&mut self, place: u32, clock: &Clock) {
        self.places[place as usize] = (clock.at(place), true);
    }

    /// Registers a race by allocation site and instructions. Returns `true` if it is new and the limit has
    /// not been reached.
    pub fn is_new(&mut self, site: u32, one: u32, other: u32) -> bool {
        let key = (site, one.min(other), one.max(other));
        self.known.len() < MAX_RACES && self.known.insert(key, ()).is_none()
    }
}

/// Returns a plain access at the current time of the goroutine whose clock slot is `place`.
#[inline]
fn access(clock: &Clock, place: u32, goroutine: u32, location: u32) -> Access {
    Access { place: place as u16, atomic: None, time: clock.at(place), goroutine, location }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn clock(times: &[u32]) -> Clock {
        Clock(times.into())
    }

    #[test]
    fn ordered_accesses_do_not_race() {
        let (mut shadow, mut ann) = (Shadow::default(), clock(&[1, 0]));
        assert_eq!(shadow.access(access(&ann, 0, 1, 10), AccessKind::Write, &ann), None);
        let mut bob = clock(&[1, 1]); // started by Ann afterwards
        ann.tick(0);
        assert_eq!(shadow.access(access(&bob, 1, 2, 20), AccessKind::Write, &bob), None);
        let found = shadow.access(access(&ann, 0, 1, 30), AccessKind::Read, &ann).unwrap();
        assert_eq!((found.0.goroutine, found.0.location, found.1), (2, 20, AccessKind::Write));
        bob.tick(1);
        ann.join(&bob);
        assert_eq!(shadow.access(access(&ann, 0, 1, 40), AccessKind::Write, &ann), None);
    }

    #[test]
    fn concurrent_reads_do_not_race_but_a_write_races_with_any_of_them() {
        let (mut shadow, clocks) = (Shadow::default(), [clock(&[1]), clock(&[0, 1]), clock(&[0, 1, 1])]);
        for (place, clock) in clocks.iter().enumerate().take(2) {
            let now = access(clock, place as u32, place as u32 + 1, 0);
            assert_eq!(shadow.access(now, AccessKind::Read, clock), None);
        }
        // The second read happens before the third goroutine's write, but the first read does not.
        let found = shadow.access(access(&clocks[2], 2, 3, 0), AccessKind::Write, &clocks[2]).unwrap();
        assert_eq!((found.0.goroutine, found.1), (1, AccessKind::Read));
    }

    #[test]
    fn slot_is_reused_only_after_its_owner_was_joined() {
        let mut races = Races::default();
        let mut main = Clock::default();
        assert_eq!(races.enter(&mut main), Some(0));
        let mut first = main.clone();
        assert_eq!(races.enter(&mut first), Some(1));
        races.access(&first, 1, 2, 0);
        let done = first.clone();
        first.tick(1);
        races.leave(1, &first);
        assert_eq!(races.enter(&mut main.clone()), Some(2));
        main.join(&done); // main has waited for it
        let mut second = main.clone();
        assert_eq!(races.enter(&mut second), Some(1));
        assert!(!first.covers(&races.access(&second, 1, 4, 0)));
    }

    #[test]
    fn slots_of_ended_goroutines_are_taken_in_turn_when_none_is_left() {
        let mut races = Races::default();
        for number in 0..MAX_CLOCK_SLOTS as u32 + 3 {
            let mut clock = Clock::default();
            assert_eq!(races.enter(&mut clock), Some(number % MAX_CLOCK_SLOTS as u32));
            assert_eq!(races.overflowed, number >= MAX_CLOCK_SLOTS as u32);
            races.access(&clock, number % MAX_CLOCK_SLOTS as u32, number + 1, 0);
            races.leave(number % MAX_CLOCK_SLOTS as u32, &clock);
        }
    }
}
