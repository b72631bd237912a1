//! Races: accesses of one variable by two goroutines, one of them a write, that nothing puts in order.
//!
//! Vector clocks say what is in order (Fidge 1988, Mattern 1989). Every goroutine has one; what synchronizes hands its
//! clock on. Of every variable the last write is remembered, and the reads since then that are not in order among
//! themselves: mostly one, as in FastTrack (Flanagan and Freund 2009).
//!
//! A clock has a place for each goroutine. A goroutine may take over the place of one that has ended if it comes after
//! its end in any case, so that programs which wait for their goroutines need few.

use distlab_data::{Deserialize, Serialize};
use distlab_sim::SortedMap;
use smallvec::SmallVec;

use super::budget::words_of;

/// The most places of clocks; goroutines beyond them are not looked at.
pub const MOST_PLACES: usize = 4_096;

/// What a goroutine knows of the others: how far each had come.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Clock(SmallVec<[u32; 6]>);

impl Clock {
    /// How far it knows the goroutine at a place to have come.
    #[inline]
    pub fn at(&self, place: u32) -> u32 {
        self.0.get(place as usize).copied().unwrap_or(0)
    }

    /// Learns all that another clock knows.
    #[inline]
    pub fn join(&mut self, other: &Self) {
        if self.0.len() < other.0.len() {
            self.0.resize(other.0.len(), 0);
        }
        for (mine, theirs) in self.0.iter_mut().zip(&other.0) {
            *mine = (*mine).max(*theirs);
        }
    }

    /// Moves on at a place.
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

    /// Returns the words that it occupies.
    #[inline]
    pub(super) fn words(&self) -> usize {
        words_of::<Self>(1) + words_of::<u32>(self.0.len())
    }

    /// Whether it knows of an access.
    #[inline]
    pub fn covers(&self, access: &Access) -> bool {
        access.time <= self.at(access.place)
    }
}

/// Who accessed something, and where in the program.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Access {
    place: u32,
    time: u32,
    /// The number of the goroutine; 0: nobody.
    pub goroutine: u32,
    /// The number of the instruction.
    pub location: u32,
}

/// What is remembered of a variable.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shadow {
    write: Access,
    reads: SmallVec<[Access; 1]>,
}

/// How something is accessed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Manner {
    /// Its value is read.
    Read,
    /// It gets a value.
    Write,
}

impl Shadow {
    /// Returns the words that it occupies.
    #[inline]
    pub(super) fn words(&self) -> usize {
        words_of::<Self>(1) + words_of::<Access>(self.reads.capacity() - 1)
    }

    /// Takes down an access; if it races with an earlier one, says with which, and how that was made.
    #[inline]
    pub fn access(&mut self, now: Access, manner: Manner, clock: &Clock) -> Option<(Access, Manner)> {
        let again = |it: &Access| (it.place, it.time) == (now.place, now.time);
        let known = match (&self.reads[..], manner) {
            ([last], Manner::Read) => again(last),
            ([], Manner::Write) => again(&self.write),
            _ => false,
        };
        if known { None } else { self.access_anew(now, manner, clock) }
    }

    fn access_anew(&mut self, now: Access, manner: Manner, clock: &Clock) -> Option<(Access, Manner)> {
        let write = (!clock.covers(&self.write)).then_some((self.write, Manner::Write));
        if manner == Manner::Read {
            self.reads.retain(|it| !clock.covers(it));
            self.reads.push(now);
            return write;
        }
        let read = self.reads.iter().find(|it| !clock.covers(it)).map(|it| (*it, Manner::Read));
        self.reads.clear();
        self.write = now;
        write.or(read)
    }

    /// The accesses that somebody may still race with, those that not all of these clocks cover, and whether they wrote.
    pub fn open<'a>(&'a self, clocks: &'a [&Clock]) -> impl Iterator<Item = (Access, bool)> + 'a {
        let reads = self.reads.iter().map(|it| (*it, false));
        let all = std::iter::once((self.write, true)).chain(reads);
        all.filter(|(it, _)| clocks.iter().any(|clock| !clock.covers(it)))
    }
}

/// Two accesses that race.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Race {
    /// The variable, as the program calls it.
    pub variable: String,
    /// The access that came first in this run.
    pub first: Side,
    /// The other one.
    pub second: Side,
}

/// One side of a race.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Side {
    /// How it accesses the variable.
    pub manner: Manner,
    /// The number of the goroutine.
    pub goroutine: u32,
    /// In which function.
    pub function: String,
    /// In which line.
    pub line: u32,
}

/// Who has which place in the clocks, and what was found.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Races {
    /// Whether anybody looks.
    pub on: bool,
    /// Of each place, how far its last owner came, and whether it has ended.
    places: Vec<(u32, bool)>,
    /// The races, once for each variable and pair of instructions.
    pub found: Vec<Race>,
    known: SortedMap<(u32, u32, u32), ()>,
    /// Whether there were more goroutines than places.
    pub overflowed: bool,
}

/// The most races that are told apart.
const MOST_RACES: usize = 1_000;

impl Races {
    pub(super) fn new(on: bool) -> Self {
        Self { on, ..Self::default() }
    }

    /// A place for a goroutine that starts with what `parent` knows. Without one, nobody looks at it.
    pub fn enter(&mut self, clock: &mut Clock) -> Option<u32> {
        // Only the first places are tried: whoever waits for his goroutines finds one there.
        let free = |(place, (time, ended)): (usize, &(u32, bool))| {
            (*ended && clock.at(place as u32) >= *time).then_some(place as u32)
        };
        let place = self.places.iter().take(64).enumerate().find_map(free);
        let place = place.unwrap_or(self.places.len() as u32);
        if place as usize == self.places.len() {
            if self.places.len() >= MOST_PLACES {
                self.overflowed = true;
                return None;
            }
            self.places.push((0, false));
        }
        self.places[place as usize].1 = false;
        clock.tick(place);
        Some(place)
    }

    /// The goroutine at this place ends.
    pub fn leave(&mut self, place: u32, clock: &Clock) {
        self.places[place as usize] = (clock.at(place), true);
    }

    /// Whether a race of this site and these instructions is new; then it counts as known.
    pub fn is_new(&mut self, site: u32, one: u32, other: u32) -> bool {
        let key = (site, one.min(other), one.max(other));
        self.known.len() < MOST_RACES && self.known.insert(key, ()).is_none()
    }
}

/// An access by the goroutine at `place`, now.
#[inline]
pub fn access(clock: &Clock, place: u32, goroutine: u32, location: u32) -> Access {
    Access { place, time: clock.at(place), goroutine, location }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn clock(times: &[u32]) -> Clock {
        Clock(times.into())
    }

    #[test]
    fn accesses_in_order_do_not_race() {
        let (mut shadow, mut ann) = (Shadow::default(), clock(&[1, 0]));
        assert_eq!(shadow.access(access(&ann, 0, 1, 10), Manner::Write, &ann), None);
        let mut bob = clock(&[1, 1]); // started by Ann afterwards
        ann.tick(0);
        assert_eq!(shadow.access(access(&bob, 1, 2, 20), Manner::Write, &bob), None);
        let found = shadow.access(access(&ann, 0, 1, 30), Manner::Read, &ann).unwrap();
        assert_eq!((found.0.goroutine, found.0.location, found.1), (2, 20, Manner::Write));
        bob.tick(1);
        ann.join(&bob);
        assert_eq!(shadow.access(access(&ann, 0, 1, 40), Manner::Write, &ann), None);
    }

    #[test]
    fn reads_side_by_side_do_not_race_but_a_write_races_with_any_of_them() {
        let (mut shadow, clocks) = (Shadow::default(), [clock(&[1]), clock(&[0, 1]), clock(&[0, 1, 1])]);
        for (place, clock) in clocks.iter().enumerate().take(2) {
            let now = access(clock, place as u32, place as u32 + 1, 0);
            assert_eq!(shadow.access(now, Manner::Read, clock), None);
        }
        // The third knows of the second, not of the first.
        let found = shadow.access(access(&clocks[2], 2, 3, 0), Manner::Write, &clocks[2]).unwrap();
        assert_eq!((found.0.goroutine, found.1), (1, Manner::Read));
    }

    #[test]
    fn a_place_is_taken_over_only_by_who_comes_after_its_owner() {
        let mut races = Races::default();
        let mut main = Clock::default();
        assert_eq!(races.enter(&mut main), Some(0));
        let mut first = main.clone();
        assert_eq!(races.enter(&mut first), Some(1));
        races.leave(1, &first);
        assert_eq!(races.enter(&mut main.clone()), Some(2));
        main.join(&first); // waited for it
        assert_eq!(races.enter(&mut main.clone()), Some(1));
    }
}
