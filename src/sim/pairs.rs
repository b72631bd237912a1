//! Something about ordered pairs of nodes, where most pairs have nothing: the price is what is there, not what could be.
use distlab_data::{Deserialize, Serialize};

use super::protocol::NodeId;

type Key = u64;

/// No pair: ids stay far below it.
const FREE: Key = Key::MAX;

#[inline]
fn key(from: NodeId, to: NodeId) -> Key {
    Key::from(from.0) << 32 | Key::from(to.0)
}

fn pair(key: Key) -> (NodeId, NodeId) {
    (NodeId((key >> 32) as u32), NodeId(key as u32))
}

/// A value for some pairs: a table with open addressing, at most three quarters full.
#[derive(Clone, Debug)]
pub(super) struct Pairs<T> {
    slots: Vec<(Key, Option<T>)>,
    len: usize,
}

impl<T> Default for Pairs<T> {
    fn default() -> Self {
        Self { slots: Vec::new(), len: 0 }
    }
}

impl<T> Pairs<T> {
    /// The value of a pair, made if there is none.
    #[inline]
    pub fn get_or_insert(&mut self, from: NodeId, to: NodeId, make: impl FnOnce() -> T) -> &mut T {
        let key = key(from, to);
        let mut at = self.place(key);
        if self.slots.get(at).is_none_or(|slot| slot.0 != key) {
            at = self.insert(key, make());
        }
        self.slots[at].1.as_mut().expect("a slot with a key has a value")
    }

    /// Where a pair is, or would be.
    #[inline]
    fn place(&self, key: Key) -> usize {
        if self.slots.is_empty() {
            return 0;
        }
        let mask = self.slots.len() - 1;
        // The golden ratio spreads neighbours; the high bits hang on all of the key.
        let mut at = (key.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32) as usize & mask;
        while self.slots[at].0 != key && self.slots[at].0 != FREE {
            at = (at + 1) & mask;
        }
        at
    }

    #[cold]
    fn insert(&mut self, key: Key, value: T) -> usize {
        if self.len >= self.slots.len() / 4 * 3 {
            let size = (self.slots.len() * 2).max(4);
            let old = std::mem::take(&mut self.slots);
            self.slots.resize_with(size, || (FREE, None));
            for slot in old.into_iter().filter(|slot| slot.0 != FREE) {
                let at = self.place(slot.0);
                self.slots[at] = slot;
            }
        }
        let at = self.place(key);
        self.slots[at] = (key, Some(value));
        self.len += 1;
        at
    }

    /// Changes every value, in no order that means anything.
    pub fn each_mut(&mut self, mut change: impl FnMut(NodeId, NodeId, &mut T)) {
        for (key, value) in &mut self.slots {
            if let Some(value) = value {
                let (from, to) = pair(*key);
                change(from, to, value);
            }
        }
    }

    /// Every value with its pair, in the order of pairs.
    pub fn into_sorted(self) -> Vec<(NodeId, NodeId, T)> {
        let values = self.slots.into_iter().filter_map(|(key, value)| Some((key, value?)));
        let mut values: Vec<(Key, T)> = values.collect();
        values.sort_unstable_by_key(|(key, _)| *key);
        let named = values.into_iter().map(|(key, value)| {
            let (from, to) = pair(key);
            (from, to, value)
        });
        named.collect()
    }
}

/// Some pairs, a bit for each that could be: a network of thousands is cut in half in no time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Marks {
    rows: Vec<Vec<u64>>,
    len: u64,
}

impl Marks {
    /// Whether there is none.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Whether a pair is marked.
    #[inline]
    pub fn has(&self, from: NodeId, to: NodeId) -> bool {
        self.len > 0 && {
            let word = self.rows.get(from.index()).and_then(|row| row.get(to.index() / 64));
            word.is_some_and(|word| word >> (to.0 % 64) & 1 != 0)
        }
    }

    /// Marks a pair, or does not any more.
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

    /// Marks none any more.
    pub fn clear(&mut self) {
        *self = Self::default();
    }

    /// The marked pairs, in order.
    pub fn iter(&self) -> impl Iterator<Item = (NodeId, NodeId)> {
        let in_word = |from: u32, place: u32, word: u64| {
            let marked = (0..64).filter(move |bit| word >> bit & 1 != 0);
            marked.map(move |bit| (NodeId(from), NodeId(place * 64 + bit)))
        };
        let in_row = move |(from, row): (u32, &Vec<u64>)| {
            let words: Vec<(u32, u64)> = (0..).zip(row.iter().copied()).filter(|it| it.1 != 0).collect();
            words.into_iter().flat_map(move |(place, word)| in_word(from, place, word))
        };
        (0..).zip(&self.rows).flat_map(in_row)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use proptest::prelude::*;

    use super::*;

    proptest! {
        /// Against the obvious: an ordered map and an ordered set.
        #[test]
        fn are_what_a_map_and_a_set_would_be(script in prop::collection::vec((0u32..90, 0u32..90, 0u8..3), 1..600)) {
            let (mut pairs, mut marks) = (Pairs::default(), Marks::default());
            let (mut plain, mut marked) = (BTreeMap::new(), BTreeSet::new());
            for (number, (from, to, what)) in script.into_iter().enumerate() {
                let [from, to] = [from, to].map(NodeId);
                if what == 0 {
                    let own = *pairs.get_or_insert(from, to, || number);
                    prop_assert_eq!(own, *plain.entry((from, to)).or_insert(number));
                } else {
                    marks.set(from, to, what == 1);
                    if what == 1 { marked.insert((from, to)) } else { marked.remove(&(from, to)) };
                }
                prop_assert_eq!(marks.has(from, to), marked.contains(&(from, to)));
                prop_assert_eq!(marks.is_empty(), marked.is_empty());
            }
            prop_assert!(marks.iter().eq(marked));
            pairs.each_mut(|from, to, value| *value += (from.0 + to.0) as usize);
            let plain = plain.into_iter().map(|((from, to), value)| (from, to, value + (from.0 + to.0) as usize));
            prop_assert!(pairs.into_sorted().into_iter().eq(plain));
        }
    }
}
