//! Round-trip time estimation, and the retransmission timeout (RTO) that follows from it.
//!
//! Jacobson, *Congestion Avoidance and Control* (1988); RFC 6298.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;

/// The number of fractional bits in the fixed-point estimates. They keep rounding errors below one
/// nanosecond.
const FRACTION_BITS: u32 = 10;

/// Samples are capped at this value, about 13 days.
const MAX_SAMPLE: Time = 1 << 50;

/// An estimator of the smoothed round-trip time (SRTT) and its variation (RTTVAR).
///
/// ```
/// use distlab_components::clocks::RoundTrips;
/// let mut trips = RoundTrips::default();
/// assert_eq!(trips.timeout(), None);
/// for sample in [1_000, 2_000, 3_000] {
///     trips.measured(sample);
/// }
/// assert_eq!((trips.smoothed(), trips.variation(), trips.timeout()), (1_359, 938, Some(5_109)));
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct RoundTrips {
    smoothed: u64,
    variation: u64,
    measured: bool,
}

impl RoundTrips {
    /// The default clock granularity G: one microsecond, the usual resolution of RTT measurements.
    pub const GRANULARITY: Time = 1_000;

    /// Returns an estimator that starts from the given SRTT and RTTVAR, in nanoseconds.
    pub fn from_estimate(smoothed: Time, variation: Time) -> Self {
        Self::from_parts(
            smoothed.min(MAX_SAMPLE) << FRACTION_BITS,
            variation.min(MAX_SAMPLE) << FRACTION_BITS,
        )
    }

    /// Restores an estimator from the values that [`parts`](Self::parts) returns.
    pub const fn from_parts(smoothed: u64, variation: u64) -> Self {
        Self { smoothed, variation, measured: true }
    }

    /// Returns SRTT and RTTVAR in units of 1/1024 ns, or `None` before the first sample.
    pub fn parts(&self) -> Option<(u64, u64)> {
        self.measured.then_some((self.smoothed, self.variation))
    }

    /// Records a round-trip sample. RTTVAR is updated first, using the old SRTT.
    pub fn measured(&mut self, took: Time) {
        let took = took.min(MAX_SAMPLE) << FRACTION_BITS;
        if !std::mem::replace(&mut self.measured, true) {
            (self.smoothed, self.variation) = (took, took / 2);
            return;
        }
        self.variation = self.variation - self.variation / 4 + self.smoothed.abs_diff(took) / 4;
        self.smoothed = self.smoothed - self.smoothed / 8 + took / 8;
    }

    /// Returns the smoothed round-trip time.
    pub fn smoothed(&self) -> Time {
        rounded(self.smoothed)
    }

    /// Returns the smoothed mean deviation of the round-trip time.
    pub fn variation(&self) -> Time {
        rounded(self.variation)
    }

    /// Returns the retransmission timeout for the default granularity, or `None` before the first sample.
    pub fn timeout(&self) -> Option<Time> {
        self.timeout_with(Self::GRANULARITY)
    }

    /// Returns the retransmission timeout SRTT + max(`granularity`, 4 RTTVAR), or `None` before the first
    /// sample.
    ///
    /// On a steady network RTTVAR tends to 0. The granularity keeps the timer from expiring as the ACK
    /// arrives.
    pub fn timeout_with(&self, granularity: Time) -> Option<Time> {
        let margin = (4 * self.variation).max(granularity.min(MAX_SAMPLE) << FRACTION_BITS);
        self.measured.then(|| rounded(self.smoothed + margin))
    }
}

fn rounded(fine: u64) -> Time {
    (fine + (1 << (FRACTION_BITS - 1))) >> FRACTION_BITS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steady_round_trips_shrink_the_timeout() {
        let mut trips = RoundTrips::default();
        let timeouts = [500_000_000; 4].map(|took| {
            trips.measured(took);
            trips.timeout().unwrap()
        });
        assert_eq!(timeouts, [1_500_000_000, 1_250_000_000, 1_062_500_000, 921_875_000]);
        assert_eq!((trips.smoothed(), trips.variation()), (500_000_000, 105_468_750));
        let (smoothed, variation) = trips.parts().unwrap();
        assert_eq!(RoundTrips::from_parts(smoothed, variation), trips);
    }

    #[test]
    fn huge_samples_do_not_overflow() {
        let mut trips = RoundTrips::default();
        for _ in 0..100 {
            trips.measured(Time::MAX);
            trips.measured(0);
        }
        assert!(trips.timeout().unwrap() <= 5 * MAX_SAMPLE);
    }
}
