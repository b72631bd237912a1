//! A sliding window of inter-arrival times, with their mean and standard deviation in integer arithmetic.
//!
//! ```
//! use distlab_components::arrivals::Arrivals;
//!
//! let mut arrivals = Arrivals::default();
//! [900, 1_100, 1_000, 950, 1_050].into_iter().for_each(|interval| arrivals.add(interval, 1_000));
//! assert_eq!((arrivals.mean(), arrivals.deviation()), (1_000, 70)); // the square root of 5,000 is 70.7
//! ```
use std::collections::VecDeque;

use distlab_data::{Deserialize, Serialize};

/// Longest interval that is recorded, in nanoseconds (13 days). Longer ones are clamped, so that the sum of
/// squares cannot overflow.
const MAX_INTERVAL: u64 = 1 << 50;

/// Maximum number of intervals in the window.
pub const MAX_WINDOW: u32 = 10_000;

/// The most recent intervals between arrivals. The sums are exact, so the variance of equal intervals is 0
/// and is never negative.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Arrivals {
    intervals: VecDeque<u64>,
    sum: u64,
    squares: u128,
}

impl Arrivals {
    /// Adds an interval, and drops the oldest ones until at most `window` remain.
    pub fn add(&mut self, interval: u64, window: u32) {
        let square = |it: u64| u128::from(it) * u128::from(it);
        let interval = interval.min(MAX_INTERVAL);
        self.intervals.push_back(interval);
        self.sum += interval;
        self.squares += square(interval);
        while self.intervals.len() > window.clamp(1, MAX_WINDOW) as usize {
            let Some(oldest) = self.intervals.pop_front() else { break };
            self.sum -= oldest;
            self.squares -= square(oldest);
        }
    }

    /// Returns the number of intervals in the window.
    pub fn len(&self) -> usize {
        self.intervals.len()
    }

    /// Returns `true` if the window is empty.
    pub fn is_empty(&self) -> bool {
        self.intervals.is_empty()
    }

    /// Returns the mean of the intervals, rounded down, or 0 if there are none.
    pub fn mean(&self) -> u64 {
        self.sum.checked_div(self.intervals.len() as u64).unwrap_or(0)
    }

    /// Returns the population standard deviation of the intervals, rounded down.
    pub fn deviation(&self) -> u64 {
        let (count, sum) = (self.intervals.len() as u128, u128::from(self.sum));
        // The difference is not negative, by the Cauchy-Schwarz inequality.
        let spread = (count * self.squares - sum * sum).isqrt();
        spread.checked_div(count).unwrap_or(0) as u64
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        /// Compares the running sums with the mean and variance computed directly from the window.
        #[test]
        fn mean_and_deviation_cover_only_the_window(intervals in prop::collection::vec(any::<u64>(), 1..60), window in 1_u32..20) {
            let mut arrivals = Arrivals::default();
            intervals.iter().for_each(|it| arrivals.add(*it, window));
            let kept: Vec<f64> =
                intervals.iter().rev().take(window as usize).map(|it| *it.min(&MAX_INTERVAL) as f64).collect();
            let mean = kept.iter().sum::<f64>() / kept.len() as f64;
            let variance = kept.iter().map(|it| (it - mean).powi(2)).sum::<f64>() / kept.len() as f64;
            prop_assert_eq!(arrivals.len(), kept.len());
            prop_assert!((arrivals.mean() as f64 - mean).abs() <= 1.0 + mean * 1e-12);
            prop_assert!((arrivals.deviation() as f64 - variance.sqrt()).abs() <= 1.0 + mean * 1e-6);
        }
    }

    #[test]
    fn equal_intervals_do_not_deviate() {
        let mut arrivals = Arrivals::default();
        assert_eq!((arrivals.mean(), arrivals.deviation(), arrivals.is_empty()), (0, 0, true));
        (0..20_000).for_each(|_| arrivals.add(u64::MAX, u32::MAX));
        assert_eq!(
            (arrivals.mean(), arrivals.deviation(), arrivals.len()),
            (MAX_INTERVAL, 0, MAX_WINDOW as usize)
        );
    }
}
