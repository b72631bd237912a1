//! How long to wait for an answer before asking again: what the round trips so far say.
//!
//! Jacobson, *Congestion Avoidance and Control* (1988); RFC 6298.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;

/// Fractions of a nanosecond that are kept, in bits: so that many roundings do not add up to one.
const FINE: u32 = 10;

/// A round trip longer than this counts as this: 13 days.
const LONGEST: Time = 1 << 50;

/// The smoothed round trip, and how much round trips vary; nothing before the first one.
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
    /// What was learnt so far, out of its parts: as [`parts`](Self::parts) gives them.
    pub const fn from_parts(smoothed: u64, variation: u64) -> Self {
        Self { smoothed, variation, measured: true }
    }

    /// Its parts, in 1024ths of a nanosecond; `None` before the first round trip.
    pub fn parts(&self) -> Option<(u64, u64)> {
        self.measured.then_some((self.smoothed, self.variation))
    }

    /// A round trip has taken this long. The variation is updated first, by the old mean.
    pub fn measured(&mut self, took: Time) {
        let took = took.min(LONGEST) << FINE;
        if !std::mem::replace(&mut self.measured, true) {
            (self.smoothed, self.variation) = (took, took / 2);
            return;
        }
        self.variation = self.variation - self.variation / 4 + self.smoothed.abs_diff(took) / 4;
        self.smoothed = self.smoothed - self.smoothed / 8 + took / 8;
    }

    /// The smoothed round trip.
    pub fn smoothed(&self) -> Time {
        rounded(self.smoothed)
    }

    /// How much round trips differ from it.
    pub fn variation(&self) -> Time {
        rounded(self.variation)
    }

    /// How long an answer may take before it is missed; `None` before the first round trip.
    pub fn timeout(&self) -> Option<Time> {
        self.measured.then(|| rounded(self.smoothed + 4 * self.variation))
    }
}

fn rounded(fine: u64) -> Time {
    (fine + (1 << (FINE - 1))) >> FINE
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steady_round_trips_are_trusted_more_and_more() {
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
    fn no_round_trip_is_too_long() {
        let mut trips = RoundTrips::default();
        for _ in 0..100 {
            trips.measured(Time::MAX);
            trips.measured(0);
        }
        assert!(trips.timeout().unwrap() <= 5 * LONGEST);
    }
}
