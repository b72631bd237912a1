//! Clock offset and round-trip delay from the four timestamps of a request and its response.
use std::ops::{Add, Sub};

use distlab_data::{Deserialize, Serialize};

/// The four timestamps of a request and its response, in nanoseconds. T1 and T4 are on the client's clock,
/// and T2 and T3 on the server's.
///
/// The client cannot know how the round trip divides into the two directions, and assumes that they are
/// equal. The error of the offset is then half their difference, which is at most half the delay.
///
/// ```
/// use distlab_components::clocks::Exchange;
/// // The server is 100 ahead. The request takes 30, processing 5, and the response 10.
/// let it = Exchange { sent: 0, received: 130, answered: 135, returned: 45 };
/// assert_eq!((it.offset(), it.delay()), (110, 40));
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Exchange {
    /// T1: the time at which the request is sent, on the client's clock.
    pub sent: i64,
    /// T2: the time at which the request arrives, on the server's clock.
    pub received: i64,
    /// T3: the time at which the response is sent, on the server's clock.
    pub answered: i64,
    /// T4: the time at which the response arrives, on the client's clock.
    pub returned: i64,
}

impl Exchange {
    /// Returns the estimated amount by which the server's clock is ahead: ((T2 - T1) + (T3 - T4)) / 2,
    /// rounded down.
    pub fn offset(&self) -> i64 {
        narrow(self.twice_offset().div_euclid(2))
    }

    /// Returns twice the offset, without rounding.
    pub fn twice_offset(&self) -> i128 {
        twice_offset(self.wide())
    }

    /// Returns the round-trip delay: (T4 - T1) - (T3 - T2). It can be negative if a clock was set during the
    /// exchange, or if the two clocks run at different rates.
    pub fn delay(&self) -> i64 {
        narrow(round_trip_delay(self.wide()))
    }

    /// Returns the estimate of the server's clock at T4.
    pub fn server_time(&self) -> i64 {
        self.returned.saturating_add(self.offset())
    }

    /// Returns twice the largest error of the offset, if no message takes less than `min_delay` (Cristian
    /// 1989). Doubling keeps it an integer.
    pub fn twice_error_bound(&self, min_delay: u64) -> u64 {
        u64::try_from(self.delay()).unwrap_or(0).saturating_sub(min_delay.saturating_mul(2))
    }

    fn wide(&self) -> [i128; 4] {
        [self.sent, self.received, self.answered, self.returned].map(i128::from)
    }
}

/// Returns (T2 - T1) + (T3 - T4), for timestamps of any numeric type.
pub fn twice_offset<T: Add<Output = T> + Sub<Output = T>>([sent, received, answered, returned]: [T; 4]) -> T {
    (received - sent) + (answered - returned)
}

/// Returns (T4 - T1) - (T3 - T2), for timestamps of any numeric type.
pub fn round_trip_delay<T: Sub<Output = T>>([sent, received, answered, returned]: [T; 4]) -> T {
    (returned - sent) - (answered - received)
}

/// Converts to `i64`, saturating at the ends of its range.
pub(super) fn narrow(wide: i128) -> i64 {
    i64::try_from(wide).unwrap_or(if wide < 0 { i64::MIN } else { i64::MAX })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Builds an exchange with a server whose clock is `ahead`, from the request delay, the processing time
    /// and the response delay.
    fn exchange(sent: i64, ahead: i64, there: i64, at: i64, back: i64) -> Exchange {
        let received = sent + there + ahead;
        Exchange { sent, received, answered: received + at, returned: sent + there + at + back }
    }

    proptest! {
        #[test]
        fn the_error_is_half_the_asymmetry_and_at_most_half_the_delay(
            sent in -1i64 << 50..1 << 50, ahead in -1i64 << 50..1 << 50,
            there in 0i64..1 << 40, at in 0i64..1 << 40, back in 0i64..1 << 40,
        ) {
            let it = exchange(sent, ahead, there, at, back);
            let twice_error = it.twice_offset() - 2 * i128::from(ahead);
            prop_assert_eq!(twice_error, i128::from(there - back));
            prop_assert_eq!(it.delay(), there + back);
            prop_assert!(twice_error.abs() <= i128::from(it.delay()));
            prop_assert!((0..2).contains(&(it.twice_offset() - 2 * i128::from(it.offset()))));
        }

        #[test]
        fn the_bound_is_reached_where_one_way_takes_no_time(ahead in -1i64 << 50..1 << 50, delay in 0i64..1 << 40) {
            for (there, back) in [(delay, 0), (0, delay)] {
                let it = exchange(5, ahead, there, 3, back);
                prop_assert_eq!((it.twice_offset() - 2 * i128::from(ahead)).abs(), i128::from(it.delay()));
            }
        }
    }

    #[test]
    fn readings_at_the_ends_of_the_range_do_not_overflow() {
        let it = Exchange { sent: i64::MIN, received: i64::MAX, answered: i64::MAX, returned: i64::MIN };
        assert_eq!((it.offset(), it.delay()), (i64::MAX, 0));
    }
}
