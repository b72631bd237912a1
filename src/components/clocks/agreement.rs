//! Marzullo's algorithm and NTP's selection algorithm, which combine time sources of which some may be
//! faulty.
use super::Interval;

/// Returns the smallest interval that covers every point contained in all but `wrong` of the intervals, or
/// `None` if there is no such point.
///
/// If at most `wrong` sources are faulty, the result contains the true time (Marzullo, *Maintaining the Time
/// in a Distributed System*, 1984). Takes O(n^2) time.
///
/// ```
/// use distlab_components::clocks::{Interval, marzullo};
/// let it = |earliest, latest| Interval::new(earliest, latest).unwrap();
/// assert_eq!(marzullo(&[it(8, 12), it(11, 13), it(10, 12)], 0), Some(it(11, 12)));
/// assert_eq!(marzullo(&[it(8, 12), it(11, 13), it(10, 12)], 1), Some(it(10, 12)));
/// assert_eq!(marzullo(&[it(8, 12), it(11, 13), it(14, 15)], 0), None);
/// ```
pub fn marzullo(intervals: &[Interval], wrong: usize) -> Option<Interval> {
    let needed = intervals.len().checked_sub(wrong).filter(|needed| *needed > 0)?;
    let holds = |time: &i64| intervals.iter().filter(|it| it.contains(*time)).count() >= needed;
    // The number of intervals that contain a point changes only at their ends, so only the ends are
    // candidates.
    let earliest = intervals.iter().map(|it| it.earliest()).filter(holds).min()?;
    let latest = intervals.iter().map(|it| it.latest()).filter(holds).max()?;
    Interval::new(earliest, latest).ok()
}

/// Returns the intersection interval of NTP's selection algorithm, or `None` if no majority agrees.
///
/// It is Marzullo's interval for the smallest number `f` of faulty sources such that at most `f` midpoints
/// lie outside it. `f` must be less than half of the sources. Takes O(n^3) time at worst.
///
/// See RFC 5905, section 11.2.1. The result contains the midpoints of a majority, so a clock that follows one
/// of those sources stays within it.
///
/// ```
/// use distlab_components::clocks::{Interval, truechimers};
/// let it = |earliest, latest| Interval::new(earliest, latest).unwrap();
/// assert_eq!(truechimers(&[it(0, 10), it(2, 12), it(50, 60)]), Some(it(2, 10)));
/// assert_eq!(truechimers(&[it(0, 10), it(50, 60)]), None);
/// ```
pub fn truechimers(intervals: &[Interval]) -> Option<Interval> {
    let middle = |it: &Interval| it.earliest().wrapping_add_unsigned(it.commit_wait() / 2);
    (0..intervals.len().div_ceil(2)).find_map(|wrong| {
        let found = marzullo(intervals, wrong)?;
        let outside = intervals.iter().filter(|it| !found.contains(middle(it))).count();
        (outside <= wrong).then_some(found)
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn it(earliest: i64, latest: i64) -> Interval {
        Interval::new(earliest, latest).unwrap()
    }

    fn around_zero(max: usize) -> impl Strategy<Value = Vec<Interval>> {
        prop::collection::vec((0i64..20, 0i64..20).prop_map(|(a, b)| it(-a, b)), 1..max)
    }

    fn arbitrary(max: usize) -> impl Strategy<Value = Vec<Interval>> {
        prop::collection::vec((-30i64..30, 0i64..15).prop_map(|(a, width)| it(a, a + width)), 0..max)
    }

    proptest! {
        #[test]
        fn marzullo_matches_brute_force(intervals in arbitrary(8), wrong in 0usize..4) {
            let at = |time| intervals.iter().filter(|it| it.contains(time)).count() + wrong >= intervals.len();
            let all: Vec<i64> = (-30..50).filter(|time| intervals.len() > wrong && at(*time)).collect();
            let ends = all.first().zip(all.last()).map(|(first, last)| it(*first, *last));
            prop_assert_eq!(marzullo(&intervals, wrong), ends);
        }

        #[test]
        fn a_faulty_minority_cannot_exclude_true_time(right in around_zero(6), wrong in arbitrary(6)) {
            let faulty = wrong.len().min(right.len() - 1);
            let all: Vec<_> = right.iter().chain(&wrong[..faulty]).copied().collect();
            prop_assert!(marzullo(&all, faulty).is_some_and(|found| found.contains(0)));
            prop_assert!(marzullo(&all, (all.len() - 1) / 2).is_some_and(|found| found.contains(0)));
        }

        #[test]
        fn truechimers_outvote_distant_sources(
            widths in prop::collection::vec(0i64..20, 1..6),
            wrong in prop::collection::vec((40i64..60, 0i64..20, any::<bool>()), 0..6),
        ) {
            let right = widths.iter().map(|width| it(-width, *width));
            let far_off = |(at, width, left): &(i64, i64, bool)| {
                let at = if *left { -at } else { *at };
                it(at - width, at + width)
            };
            let all: Vec<_> = right.chain(wrong.iter().take(widths.len() - 1).map(far_off)).collect();
            prop_assert!(truechimers(&all).is_some_and(|found| found.contains(0)), "{:?}", all);
        }
    }

    #[test]
    fn midpoints_outside_the_intersection_count_as_faulty() {
        // All three contain 9..=10, but only one midpoint lies there, so there is no majority.
        assert_eq!(truechimers(&[it(0, 10), it(9, 10), it(9, 100)]), None);
        assert_eq!(truechimers(&[it(0, 20), it(9, 11), it(9, 100)]), Some(it(9, 20)));
        assert_eq!(truechimers(&[]), None);
        assert_eq!(truechimers(&[it(i64::MIN, i64::MAX)]), Some(it(i64::MIN, i64::MAX)));
    }
}
