//! A set of ordered pairs of nodes, as a bit matrix.
use distlab_data::{Deserialize, Serialize};

use crate::NodeId;

/// A set of ordered node pairs with one bit per pair, so that partitioning thousands of nodes is fast.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PairSet {
    rows: Vec<Vec<u64>>,
    len: u64,
}

impl PairSet {
    /// Returns `true` if the set is empty.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Returns `true` if the set contains (`from`, `to`).
    #[inline]
    pub fn has(&self, from: NodeId, to: NodeId) -> bool {
        self.len > 0 && {
            let word = self.rows.get(from.index()).and_then(|row| row.get(to.index() / 64));
            word.is_some_and(|word| word >> (to.0 % 64) & 1 != 0)
        }
    }

    /// Adds the pair if `marked` is `true`, and removes it otherwise.
    pub fn set(&mut self, from: NodeId, to: NodeId, marked: bool) {
        if self.has(from, to) == marked {
            return;
        }
        if self.rows.len() <= from.index() {
            self.rows.resize_with(from.index() + 1, Vec::new);
        }
        let row = &mut self.rows[from.index()];
        if row.len() <= to.index() / 64 {
            row.resize(to.index() / 64 + 1, 0);
        }
        row[to.index() / 64] ^= 1 << (to.0 % 64);
        if marked { self.len += 1 } else { self.len -= 1 }
    }

    /// Removes all pairs.
    pub fn clear(&mut self) {
        *self = Self::default();
    }

    /// Iterates over the pairs in ascending order.
    pub fn iter(&self) -> impl Iterator<Item = (NodeId, NodeId)> {
        let in_word = |from: u32, word_index: u32, word: u64| {
            let marked = (0..64).filter(move |bit| word >> bit & 1 != 0);
            marked.map(move |bit| (NodeId(from), NodeId(word_index * 64 + bit)))
        };
        let in_row = move |(from, row): (u32, &Vec<u64>)| {
            let words: Vec<(u32, u64)> = (0..).zip(row.iter().copied()).filter(|it| it.1 != 0).collect();
            words.into_iter().flat_map(move |(word_index, word)| in_word(from, word_index, word))
        };
        (0..).zip(&self.rows).flat_map(in_row)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn pair_set_behaves_like_a_btree_set(script in prop::collection::vec((0u32..90, 0u32..90, any::<bool>()), 1..400)) {
            let (mut marks, mut marked) = (PairSet::default(), BTreeSet::new());
            for (from, to, is_marked) in script {
                let [from, to] = [from, to].map(NodeId);
                marks.set(from, to, is_marked);
                if is_marked { marked.insert((from, to)) } else { marked.remove(&(from, to)) };
                prop_assert_eq!(marks.has(from, to), marked.contains(&(from, to)));
                prop_assert_eq!(marks.is_empty(), marked.is_empty());
            }
            prop_assert!(marks.iter().eq(marked));
        }
    }
}
