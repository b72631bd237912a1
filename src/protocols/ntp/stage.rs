//! Whether a large offset is a spike or an error: the state machine of the clock discipline (RFC 5905, section 12).
use distlab_components::clocks::Software;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Reading, Time};

/// What has become of a clock. Its frequency is not learned, so the RFC's states for that are not here.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Stage {
    /// It was not set before the last poll (NSET): offsets are corrected, however large. Of the first answers, a
    /// wrong one may come first.
    #[default]
    Unset,
    /// It was set (SYNC).
    Set,
    /// Offsets are above the step threshold (SPIK).
    Spike {
        /// The hardware's reading when that began.
        since: Reading,
        /// How far the hardware is behind, if the last of them is right.
        ahead: i64,
    },
}

impl Stage {
    /// The first answers are in.
    pub fn begin(&mut self) {
        if *self == Self::Unset {
            *self = Self::Set;
        }
    }

    /// Whether large offsets are being ignored.
    pub fn is_spike(self) -> bool {
        matches!(self, Self::Spike { .. })
    }

    /// Whether the clock is to be `ahead` of the hardware, which shows `now`: always, unless that is a `large` step
    /// and large offsets have not lasted for `stepout`.
    pub fn accepts(&mut self, now: Reading, ahead: i64, large: bool, stepout: Time) -> bool {
        if *self == Self::Unset {
            return true;
        }
        let since = match *self {
            // Hardware that was set back meanwhile says nothing of how long it was.
            Self::Spike { since, .. } if since <= now => since,
            _ => now,
        };
        let lasted = i128::from(now) - i128::from(since) >= i128::from(stepout);
        let accepted = !large || lasted;
        *self = if accepted { Self::Set } else { Self::Spike { since, ahead } };
        accepted
    }

    /// How far the clock is from what was last measured.
    pub fn error(self, clock: &Software, now: Reading) -> Time {
        match self {
            Self::Spike { ahead, .. } => clock.ahead(now).abs_diff(ahead),
            _ => clock.left(now).unsigned_abs(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: i64 = 1_000_000_000;
    const STEPOUT: Time = 900 * SECOND as Time;

    #[test]
    fn a_large_offset_is_believed_at_first_and_after_the_step_out_time() {
        let mut stage = Stage::default();
        assert!(stage.accepts(0, 5 * SECOND, true, STEPOUT), "never set");
        assert!(stage.accepts(1, 0, true, STEPOUT), "the first answer was wrong");
        stage.begin();
        assert!(
            !stage.accepts(16 * SECOND, 0, true, STEPOUT),
            "a single spike is ignored, whenever it comes"
        );
        assert!(!stage.accepts(915 * SECOND, 0, true, STEPOUT));
        assert!(stage.accepts(916 * SECOND, 0, true, STEPOUT));
        assert_eq!(stage, Stage::Set);
    }

    #[test]
    fn a_small_offset_ends_a_spike() {
        let mut stage = Stage::Set;
        assert!(!stage.accepts(0, 9, true, STEPOUT));
        assert!(stage.accepts(800 * SECOND, 0, false, STEPOUT));
        assert!(!stage.accepts(950 * SECOND, 9, true, STEPOUT), "the time begins anew");
    }

    #[test]
    fn without_a_step_out_time_nothing_is_a_spike() {
        assert!(Stage::Set.accepts(7, 9, true, 0));
    }

    #[test]
    fn hardware_that_is_set_back_or_forth_does_not_shorten_or_prolong_a_spike_without_end() {
        let mut stage = Stage::Set;
        assert!(!stage.accepts(5_000 * SECOND, 9, true, STEPOUT));
        assert!(!stage.accepts(0, 9, true, STEPOUT));
        assert!(stage.accepts(900 * SECOND, 9, true, STEPOUT));
    }
}
