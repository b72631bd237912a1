//! Run-length encoded differences between two versions of a page.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Bytes;

/// Word size in bytes: the default granularity of a diff.
pub const WORD: usize = 4;

/// The changed parts of a page, with their new values.
///
/// Pages are compared by words, or by items of 1 or 2 bytes if the array on the page has such small elements.
/// A coarser diff would overwrite a neighboring element that another machine has changed. The size of a diff
/// is always counted in whole words.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Diff {
    /// The changed byte ranges, as `(offset, length)`.
    runs: Vec<(u32, u32)>,
    /// The new bytes of all ranges, concatenated.
    bytes: Bytes,
    /// Number of words that contain a change.
    words: u32,
}

impl Diff {
    /// Computes the diff from `old` to `new`, which must have the same length. `item` is the granularity in
    /// bytes: 1, 2, or any other value for words.
    pub fn between(old: &[u8], new: &[u8], item: u8) -> Self {
        assert_eq!(old.len(), new.len(), "both versions of a page have the same length");
        match item {
            1 => Self::by::<1>(old, new),
            2 => Self::by::<2>(old, new),
            _ => Self::by::<WORD>(old, new),
        }
    }

    fn by<const ITEM: usize>(old: &[u8], new: &[u8]) -> Self {
        let (old, new) = (old.as_chunks::<ITEM>().0, new.as_chunks::<ITEM>().0);
        let (mut runs, mut bytes, mut at) = (Vec::new(), Vec::new(), 0);
        let (mut words, mut counted) = (0, 0);
        while let Some(skip) = (at..new.len()).position(|it| old[it] != new[it]) {
            let first = at + skip;
            let count = (first..new.len()).position(|it| old[it] == new[it]).unwrap_or(new.len() - first);
            runs.push(((first * ITEM) as u32, (count * ITEM) as u32));
            bytes.extend_from_slice(new[first..first + count].as_flattened());
            at = first + count;
            // Do not count a word twice if the previous run ended in it.
            let end = (at * ITEM).div_ceil(WORD);
            words += end - (first * ITEM / WORD).max(counted);
            counted = end;
        }
        Self { runs, bytes: bytes.into(), words: words as u32 }
    }

    /// Applies the diff to a page.
    pub fn apply(&self, page: &mut [u8]) {
        let mut rest: &[u8] = &self.bytes;
        for (first, len) in &self.runs {
            let (first, len) = (*first as usize, *len as usize);
            let (now, others) = rest.split_at(len);
            page[first..first + len].copy_from_slice(now);
            rest = others;
        }
    }

    /// Returns `true` if the diff can be applied to a page of this size.
    pub(super) fn fits(&self, page_size: u32) -> bool {
        let is_within =
            |(first, len): &(u32, u32)| first.checked_add(*len).is_some_and(|end| end <= page_size);
        self.runs.iter().all(is_within)
            && self.runs.iter().map(|it| it.1 as usize).sum::<usize>() <= self.bytes.len()
    }

    /// Returns the total size of the changed words, in bytes.
    pub fn len(&self) -> u64 {
        u64::from(self.words) * WORD as u64
    }

    /// Returns `true` if nothing has changed.
    pub fn is_empty(&self) -> bool {
        self.runs.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn applying_a_diff_reproduces_the_new_page(
            old in prop::collection::vec(0u8..2, 64),
            new in prop::collection::vec(0u8..2, 64),
            item in prop::sample::select(vec![1u8, 2, 4]),
        ) {
            let diff = Diff::between(&old, &new, item);
            let words = |it: &[u8]| it.chunks(WORD).map(<[u8]>::to_vec).collect::<Vec<_>>();
            let changed = words(&old).into_iter().zip(words(&new)).filter(|(a, b)| a != b).count();
            prop_assert_eq!(diff.len(), (changed * WORD) as u64);
            prop_assert_eq!(diff.is_empty(), old == new);
            let mut page = old.clone();
            diff.apply(&mut page);
            prop_assert_eq!(page, new);
        }

        #[test]
        fn neighbours_do_not_overwrite_each_other(
            old in prop::collection::vec(0u8..9, 64),
            new in prop::collection::vec(0u8..9, 64),
            writer in prop::collection::vec(any::<bool>(), 64),
            item in prop::sample::select(vec![1u8, 2, 4]),
        ) {
            let written = |by: bool| -> Vec<u8> {
                (0..64).map(|it| if writer[it / item as usize] == by { new[it] } else { old[it] }).collect()
            };
            let mut page = old.clone();
            for by in [true, false] {
                Diff::between(&old, &written(by), item).apply(&mut page);
            }
            prop_assert_eq!(page, new);
        }
    }
}
