//! Selects parts of a value to serialize, so that reading a small part of a large value is cheap.
use std::ops::Range;

/// The parts of a value to serialize. Scalars are always serialized whole.
#[derive(Debug)]
pub enum Selection {
    /// The whole value.
    Whole,
    /// The named fields, each with its own selection. On a list, this applies to every item.
    Fields(Vec<(String, Self)>),
    /// A slice of a list, or of the entries of a map. As in Python, negative indices count from the end.
    Items {
        /// The index of the first item.
        from: isize,
        /// The end index (exclusive), or `None` for the end of the list.
        to: Option<isize>,
    },
}

pub(super) static WHOLE: Selection = Selection::Whole;

impl Selection {
    /// Returns the selection for `field`, or `None` if the field is not selected.
    pub fn of(&self, field: &str) -> Option<&Self> {
        match self {
            Self::Whole => Some(&WHOLE),
            Self::Fields(fields) => fields.iter().find(|(name, _)| name == field).map(|(_, it)| it),
            Self::Items { .. } => None,
        }
    }

    /// Returns the selected index range of a list with `length` items, and the selection for each item.
    pub fn items(&self, length: usize) -> (Range<usize>, &Self) {
        match self {
            Self::Whole | Self::Fields(_) => (0..length, self),
            Self::Items { from, to } => {
                let resolve = |it: isize| {
                    if it < 0 { length.saturating_sub(it.unsigned_abs()) } else { (it as usize).min(length) }
                };
                let from = resolve(*from);
                (from..to.map_or(length, resolve).max(from), &WHOLE)
            }
        }
    }

    /// Returns `true` if the whole value is selected.
    #[inline]
    pub fn is_whole(&self) -> bool {
        matches!(self, Self::Whole)
    }
}
