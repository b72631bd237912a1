//! A node's hardware clock: a counter that runs at its own rate, plus an offset.
use distlab_data::{Deserialize, Serialize};

use crate::random::rng::Rng;
use crate::{Reading, Span, Time};

const BILLION: i128 = 1_000_000_000;

/// A hardware clock with drift and offset. Its reading is a monotonic counter plus an offset. Timers run on
/// the counter, so a change of rate affects them but a clock jump does not.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Clock {
    /// The world time of the last change of rate.
    since: Time,
    /// The value of the counter at `since`, in nanoseconds.
    counter: i64,
    /// The reading minus the counter, in nanoseconds.
    offset: i64,
    /// The drift in parts per billion. Positive values mean that the clock runs fast.
    ppb: i64,
    frozen: bool,
}

impl Clock {
    /// Returns the clock's reading at world time `now`.
    #[inline(always)]
    pub fn reading(&self, now: Time) -> Reading {
        self.counter_at(now).saturating_add(self.offset)
    }

    /// Returns the time of the last change of rate, the reading minus that time, and the drift since then.
    #[inline]
    pub(crate) fn error_line(&self) -> [i64; 3] {
        let error = self.counter.saturating_add(self.offset).saturating_sub_unsigned(self.since);
        [self.since as i64, error, if self.frozen { -BILLION as i64 } else { self.ppb }]
    }

    /// Returns the value of the counter at world time `now`.
    #[inline(always)]
    pub fn counter_at(&self, now: Time) -> i64 {
        let passed = now.saturating_sub(self.since);
        if self.frozen {
            return self.counter;
        }
        if self.ppb == 0 {
            return self.counter.saturating_add_unsigned(passed);
        }
        let counted = i128::from(passed) * (BILLION + i128::from(self.ppb)) / BILLION;
        i64::try_from(i128::from(self.counter) + counted).unwrap_or(i64::MAX)
    }

    /// Returns the first world time at which the counter is at least `due`, or `None` if it never gets there
    /// at the current rate.
    #[inline]
    pub fn time_of(&self, due: i64) -> Option<Time> {
        if self.ppb == 0
            && !self.frozen
            && let Some(ahead) = due.checked_sub(self.counter)
        {
            // The common case needs no 128-bit arithmetic.
            return self.since.checked_add(ahead.max(0) as u64);
        }
        let ahead = i128::from(due) - i128::from(self.counter);
        if ahead <= 0 {
            return Some(self.since);
        }
        let rate = BILLION + i128::from(self.ppb);
        if self.frozen || rate <= 0 {
            return None;
        }
        let passed = if self.ppb == 0 { ahead } else { (ahead * BILLION + rate - 1) / rate };
        Time::try_from(i128::from(self.since) + passed).ok()
    }

    /// Returns the drift in parts per billion. Positive values mean that the clock runs fast.
    pub fn drift(&self) -> i64 {
        self.ppb
    }

    /// Returns `true` if the clock is stopped.
    #[inline]
    pub fn is_frozen(&self) -> bool {
        self.frozen
    }

    /// Moves the reading by `by` nanoseconds, without changing the counter.
    pub fn jump(&mut self, by: i64) {
        self.offset = self.offset.saturating_add(by);
    }

    /// Sets the drift to `ppb` parts per billion from `now` on.
    pub fn set_drift(&mut self, now: Time, ppb: i64) {
        self.restart(now);
        self.ppb = ppb;
    }

    /// Stops or restarts the clock at `now`.
    pub fn set_frozen(&mut self, now: Time, frozen: bool) {
        self.restart(now);
        self.frozen = frozen;
    }

    /// Advances the counter to `due` at `now`, unless it is there already.
    pub(crate) fn advance_to(&mut self, now: Time, due: i64) {
        self.restart(now);
        self.counter = self.counter.max(due);
    }

    fn restart(&mut self, now: Time) {
        self.counter = self.counter_at(now);
        self.since = now;
    }
}

/// Clock wander: a bounded random walk of the drift, with steps at regular intervals.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Wander {
    /// The interval between steps in world time, or 0 if the drift does not wander.
    pub(crate) every: Time,
    /// The maximum change per step, in parts per billion.
    pub(crate) step_ppb: u32,
    /// The maximum absolute drift, in parts per billion.
    pub(crate) most_ppb: u32,
    /// A generation number, incremented whenever these parameters change. Steps scheduled in an earlier
    /// generation are ignored.
    pub(crate) turn: u32,
}

impl Wander {
    /// Returns the drift after one step from `ppb`. A step that would end outside the range goes towards zero
    /// instead, so a drift that was set outside the range returns to it.
    pub(crate) fn next(&self, ppb: i64, rng: &mut Rng) -> i64 {
        let width = u64::from(self.step_ppb) * 2;
        let step = rng.within(Span { min: 0, max: width }) as i64 - i64::from(self.step_ppb);
        let next = ppb + step;
        if next.abs() <= i64::from(self.most_ppb) { next } else { ppb - ppb.signum() * step.abs() }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::random::rng::{Purpose, Rng};

    #[test]
    fn wander_stays_within_its_range_and_returns_to_it() {
        let wander = Wander { every: 1, step_ppb: 700, most_ppb: 1_000, turn: 0 };
        let mut rng = Rng::stream(3, Purpose::Clock, 0, 0);
        let (mut ppb, mut seen) = (0, (0, 0));
        for _ in 0..10_000 {
            let next = wander.next(ppb, &mut rng);
            assert!((next - ppb).abs() <= 700 && next.abs() <= 1_000, "{ppb} to {next}");
            ppb = next;
            seen = (seen.0.min(ppb), seen.1.max(ppb));
        }
        assert!(seen.0 < -900 && seen.1 > 900, "the walk must cover its range: {seen:?}");
        let mut ppb = -900_000;
        for _ in 0..100_000 {
            let next = wander.next(ppb, &mut rng);
            assert!(ppb.abs() <= 1_000 || next >= ppb, "the drift must move towards zero");
            ppb = next;
        }
        assert!(ppb.abs() <= 1_000);
    }

    #[test]
    fn a_fast_clock_shows_more_and_fires_timers_earlier() {
        let mut clock = Clock::default();
        clock.set_drift(1_000, 1_000_000_000); // twice as fast
        assert_eq!(clock.reading(1_500), 2_000);
        assert_eq!(clock.time_of(2_000), Some(1_500));
        clock.jump(-5_000);
        assert_eq!(clock.reading(1_500), -3_000);
        assert_eq!(clock.time_of(2_000), Some(1_500));
        clock.set_frozen(1_500, true);
        assert_eq!(clock.counter_at(9_999), 2_000);
        assert_eq!(clock.time_of(2_001), None);
        clock.set_frozen(10_000, false);
        assert_eq!(clock.time_of(2_002), Some(10_001));
    }

    proptest! {
        #[test]
        fn time_of_returns_the_earliest_matching_time(ppb in -999_999_999i64..5_000_000_000, since in 0u64..1 << 40, ahead in 1i64..1 << 40) {
            let mut clock = Clock::default();
            clock.set_drift(since, ppb);
            let due = clock.counter_at(since) + ahead;
            if let Some(at) = clock.time_of(due) {
                prop_assert!(clock.counter_at(at) >= due);
                prop_assert!(at == since || clock.counter_at(at - 1) < due);
            }
        }
    }
}
