//! Detects duplicates among the consecutively numbered messages of one sender.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::SortedMap;

/// The sequence numbers that have arrived. Its size grows only with the number of lost messages.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) struct Seen {
    /// One more than the highest number.
    next: u32,
    /// The ranges of lower numbers that are missing, each as its start and its exclusive end.
    gaps: SortedMap<u32, u32>,
}

impl Seen {
    /// Records the arrival of `number`. Returns `false` if it has arrived before.
    pub fn insert(&mut self, number: u32) -> bool {
        if number >= self.next {
            self.add_gap(self.next, number);
            self.next = number.saturating_add(1);
            return true;
        }
        let before = self.gaps.range(..=number).next_back();
        let Some((&start, &end)) = before.filter(|(_, end)| number < **end) else { return false };
        self.gaps.remove(&start);
        self.add_gap(start, number);
        self.add_gap(number + 1, end);
        true
    }

    fn add_gap(&mut self, start: u32, end: u32) {
        if start < end {
            self.gaps.insert(start, end);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn finds_the_same_duplicates_as_a_set(numbers in prop::collection::vec(0u32..40, 0..100)) {
            let (mut seen, mut set) = (Seen::default(), BTreeSet::new());
            for number in numbers {
                prop_assert_eq!(seen.insert(number), set.insert(number));
            }
        }
    }
}
