//! The clock in asynchronous model checking: constraints on its readings, as a difference bound matrix (Dill
//! 1989).
//!
//! Any amount of time may pass at any point, so a reading has no fixed value. Sleeps and timers give lower
//! bounds on the differences between readings. A comparison whose result is still open tries each result, and
//! adds the constraint that leads to it.
use distlab_sim::{SortedMap, Time};

use super::word::Word;

/// The largest difference between two readings, in nanoseconds: about 18 years.
pub(super) const MAX_ELAPSED: Word = 1 << 59;
/// The index of the reading that stands for the start of the program.
pub(super) const START: usize = 0;
const UNBOUNDED: Word = Word::MIN;

/// A point in time. Entry `i` is a lower bound on the nanoseconds by which it follows reading `i`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Moment(pub(super) Vec<Word>);

/// An event that cannot happen before some moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Event {
    /// The next step of the goroutine with this number, which has slept.
    Step(u32),
    /// The firing of the timer with this number.
    Timer(u64),
}

/// All constraints, closed under transitivity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Zone {
    pub(super) readings: Vec<Moment>,
    pub(super) present: Moment,
    pub(super) pending: SortedMap<Event, Moment>,
    /// Number of times that the clock has advanced; `None` if the schedule is not punctual (see `punctual.rs`).
    pub(super) punctual_advances: Option<u32>,
}

fn sum(a: Word, b: Word) -> Word {
    if a == UNBOUNDED || b == UNBOUNDED {
        UNBOUNDED
    } else {
        a.saturating_add(b).clamp(-MAX_ELAPSED, MAX_ELAPSED)
    }
}

impl Moment {
    /// Delays the moment until at least `delay` after `other`.
    pub(super) fn follow(&mut self, other: &Self, delay: Word) {
        self.0.iter_mut().zip(&other.0).for_each(|(it, bound)| *it = sum(*bound, delay).max(*it));
    }

    pub(super) fn later_by(&self, delay: Word) -> Self {
        Self(self.0.iter().map(|it| sum(*it, delay.max(0))).collect())
    }
}

impl Zone {
    pub(super) fn new(now: Time) -> Self {
        let present = Moment(vec![now.min(MAX_ELAPSED as Time) as Word]);
        Self {
            readings: vec![Moment(vec![0])],
            present,
            pending: SortedMap::new(),
            punctual_advances: Some(0),
        }
    }

    fn moments(&mut self) -> impl Iterator<Item = &mut Moment> {
        self.readings.iter_mut().chain([&mut self.present]).chain(self.pending.values_mut())
    }

    /// Reads the clock, and returns the index of the reading.
    pub(super) fn read(&mut self) -> usize {
        let index = self.readings.len();
        self.moments().for_each(|it| it.0.push(UNBOUNDED));
        self.present.0[index] = 0;
        self.readings.push(self.present.clone());
        index
    }

    /// Like `read`, for a goroutine that has slept and not taken a step since. The present stays where it is,
    /// because other goroutines may act before the sleep ends.
    pub(super) fn read_after_sleep(&mut self, goroutine: u32) -> usize {
        let mut moment = self.moment_of(goroutine);
        if moment == self.present {
            return self.read();
        }
        self.moments().for_each(|other| other.0.push(UNBOUNDED));
        moment.0.push(0);
        self.pending.insert(Event::Step(goroutine), moment.clone());
        self.readings.push(moment);
        self.readings.len() - 1
    }

    /// Returns the earliest time of an event, in nanoseconds since the start of the program.
    pub(super) fn due(&self, event: Event) -> Word {
        self.pending.get(&event).map_or(0, |moment| moment.0[START]).max(self.present.0[START])
    }

    /// Returns the moment that the goroutine with this number has reached.
    pub(super) fn moment_of(&self, goroutine: u32) -> Moment {
        let mut moment = self.present.clone();
        self.pending.get(&Event::Step(goroutine)).into_iter().for_each(|it| moment.follow(it, 0));
        moment
    }

    /// Advances the present to an event, and returns the event's moment if it has one.
    pub(super) fn reach(&mut self, event: Event) -> Option<Moment> {
        let moment = self.pending.remove(&event)?;
        self.present.follow(&moment, 0);
        Some(moment)
    }

    /// Returns the least and the greatest value of reading `later` minus reading `earlier`.
    pub(super) fn difference(&self, later: usize, earlier: usize) -> (Word, Word) {
        let bound = |a: usize, b: usize| self.readings[a].0[b].max(-MAX_ELAPSED);
        (bound(later, earlier), -bound(earlier, later))
    }

    /// Returns the value of a reading if time passes as slowly as the constraints allow.
    pub(super) fn earliest(&self, reading: usize) -> Word {
        self.readings[reading].0[START]
    }

    /// Requires that reading `later` minus reading `earlier` is at least `least`, which must be possible.
    pub(super) fn require(&mut self, later: usize, earlier: usize, least: Word) {
        if least > -MAX_ELAPSED {
            let base = self.readings[earlier].clone();
            self.moments().for_each(|it| it.follow(&base, sum(it.0[later], least)));
        }
    }

    /// Keeps only the given readings, in this order.
    pub(super) fn keep(&mut self, readings: &[usize]) {
        self.readings = readings.iter().map(|it| self.readings[*it].clone()).collect();
        self.moments().for_each(|moment| moment.0 = readings.iter().map(|it| moment.0[*it]).collect());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn concurrent_sleeps_overlap() {
        let mut zone = Zone::new(0);
        let begin = zone.read();
        for (goroutine, duration) in [(1, 20), (2, 30)] {
            zone.pending.insert(Event::Step(goroutine), zone.moment_of(goroutine).later_by(duration));
        }
        zone.reach(Event::Step(2));
        zone.reach(Event::Step(1));
        let end = zone.read();
        assert_eq!(zone.difference(end, begin), (30, MAX_ELAPSED));
    }

    #[test]
    fn constraints_outlive_the_readings_between_them() {
        let mut zone = Zone::new(0);
        let [first, second, third] = [(); 3].map(|()| zone.read());
        zone.require(second, first, 5);
        zone.require(first, third, -8);
        assert_eq!(zone.difference(third, second), (0, 3));
        zone.keep(&[START, first, third]);
        assert_eq!(zone.difference(2, 1), (5, 8));
    }
}
