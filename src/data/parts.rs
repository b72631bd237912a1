//! Which parts of a value are wanted, so that reading a little of something large costs little.
use std::ops::Range;

/// What is wanted of a value. What has no parts, such as a number, always comes whole.
#[derive(Debug)]
pub enum Parts {
    /// All of it.
    Whole,
    /// Some fields and what of them; of a list, of each of its items.
    Fields(Vec<(String, Self)>),
    /// The items of a list from a place up to before another one; negative places count from its end.
    Items {
        /// Where they begin.
        from: isize,
        /// Where they end, if not with the list.
        to: Option<isize>,
    },
}

pub(super) static WHOLE: Parts = Parts::Whole;

impl Parts {
    /// What is wanted of a field; None: nothing.
    pub fn of(&self, field: &str) -> Option<&Self> {
        match self {
            Self::Whole => Some(&WHOLE),
            Self::Fields(fields) => fields.iter().find(|(name, _)| name == field).map(|(_, it)| it),
            Self::Items { .. } => None,
        }
    }

    /// Which items of a list of some length are wanted, and what of each.
    pub fn items(&self, length: usize) -> (Range<usize>, &Self) {
        match self {
            Self::Whole | Self::Fields(_) => (0..length, self),
            Self::Items { from, to } => {
                let place = |it: isize| {
                    if it < 0 { length.saturating_sub(it.unsigned_abs()) } else { (it as usize).min(length) }
                };
                let from = place(*from);
                (from..to.map_or(length, place).max(from), &WHOLE)
            }
        }
    }

    /// Whether all is wanted.
    #[inline]
    pub fn is_whole(&self) -> bool {
        matches!(self, Self::Whole)
    }
}
