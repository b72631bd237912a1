//! Hash-consed persistent lists and arrays. Equal contents have the same integer ID, and an update returns a
//! new ID that shares structure with the old one.
use std::ops::Range;

use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;

/// The ID of the empty list in every [`Lists`].
pub const EMPTY: u32 = 0;

#[derive(Clone, Copy)]
struct Node {
    /// The ID of the list without its last item.
    start: u32,
    last: u32,
    first: u32,
    length: u32,
}

/// Interned lists of integers, stored as a trie: each list is a shorter list plus its last item.
pub struct Lists {
    nodes: Vec<Node>,
    longer: IndexMap<(u32, u32), u32, FxBuildHasher>,
    /// A cache that maps a list to the list without its first item.
    tails: IndexMap<u32, u32, FxBuildHasher>,
}

impl Default for Lists {
    fn default() -> Self {
        let empty = Node { start: EMPTY, last: 0, first: 0, length: 0 };
        Self { nodes: vec![empty], longer: IndexMap::default(), tails: IndexMap::default() }
    }
}

impl Lists {
    /// Returns `list` with `item` appended, in O(1).
    pub fn push(&mut self, list: u32, item: u32) -> u32 {
        let next = self.nodes.len() as u32;
        let number = *self.longer.entry((list, item)).or_insert(next);
        if number == next {
            let Node { first, length, .. } = self.nodes[list as usize];
            let first = if list == EMPTY { item } else { first };
            self.nodes.push(Node { start: list, last: item, first, length: length + 1 });
        }
        number
    }

    /// Returns `list` without its last item, and that item, or `None` if it is empty. Takes O(1).
    pub fn pop(&self, list: u32) -> Option<(u32, u32)> {
        let Node { start, last, .. } = self.nodes[list as usize];
        (list != EMPTY).then_some((start, last))
    }

    /// Returns `list` without its first item, and that item, or `None` if it is empty.
    ///
    /// The first call takes O(length). Thanks to the cache, a later call on an extension of that list takes
    /// O(1) per added item.
    pub fn shift(&mut self, list: u32) -> Option<(u32, u32)> {
        if list == EMPTY {
            return None;
        }
        let mut path = vec![];
        let mut at = list;
        let mut tail = loop {
            if let Some(tail) = self.tails.get(&at) {
                break *tail;
            }
            let Node { start, last, length, .. } = self.nodes[at as usize];
            if length == 1 {
                self.tails.insert(at, EMPTY);
                break EMPTY;
            }
            path.push((at, last));
            at = start;
        };
        for (longer, item) in path.into_iter().rev() {
            tail = self.push(tail, item);
            self.tails.insert(longer, tail);
        }
        Some((tail, self.nodes[list as usize].first))
    }

    /// Returns the items of a list in order.
    pub fn items(&self, mut list: u32) -> Vec<u32> {
        let mut items = vec![];
        while let Some((start, item)) = self.pop(list) {
            items.push(item);
            list = start;
        }
        items.reverse();
        items
    }
}

/// Interned fixed-length arrays of integers, stored as binary trees that share equal subtrees.
pub struct Arrays {
    height: u32,
    nodes: Vec<(u32, u32)>,
    known: IndexMap<(u32, u32), u32, FxBuildHasher>,
}

impl Arrays {
    /// Creates a store for arrays of at least `length` cells. The all-zero array has the ID 0.
    pub fn new(length: usize) -> Self {
        let height = usize::BITS - length.saturating_sub(1).leading_zeros();
        Self { height, nodes: vec![(0, 0)], known: IndexMap::from_iter([((0, 0), 0)]) }
    }

    /// Returns the approximate memory use in bytes.
    pub fn bytes(&self) -> usize {
        self.nodes.capacity() * size_of::<(u32, u32)>() + 64 * self.known.capacity()
    }

    /// Returns the cell at `index`, in O(log length).
    pub fn get(&self, array: u32, index: usize) -> u32 {
        let mut node = array;
        for level in (0..self.height).rev() {
            let (left, right) = self.nodes[node as usize];
            node = if index >> level & 1 == 0 { left } else { right };
        }
        node
    }

    /// Returns the array with the cell at `index` set to `value`, in O(log length).
    pub fn set(&mut self, array: u32, index: usize, value: u32) -> u32 {
        self.set_below(array, self.height, index, value)
    }

    /// Returns `true` if two arrays are equal in all cells of `range`. Takes O(log length).
    pub fn agree(&self, one: u32, other: u32, range: &Range<usize>) -> bool {
        self.agree_below((one, other), self.height, 0, range)
    }

    /// Compares two subtrees whose first cell is `start`. Equal subtrees have the same ID, so the recursion
    /// follows only the two boundaries of the range.
    fn agree_below(&self, pair: (u32, u32), height: u32, start: usize, range: &Range<usize>) -> bool {
        let (one, other) = pair;
        let end = start + (1 << height);
        if one == other || end <= range.start || range.end <= start {
            return true;
        }
        if height == 0 || range.start <= start && end <= range.end {
            return false;
        }
        let (one, other) = (self.nodes[one as usize], self.nodes[other as usize]);
        self.agree_below((one.0, other.0), height - 1, start, range)
            && self.agree_below((one.1, other.1), height - 1, start + (1 << (height - 1)), range)
    }

    fn set_below(&mut self, node: u32, height: u32, index: usize, value: u32) -> u32 {
        if height == 0 {
            return value;
        }
        let (left, right) = self.nodes[node as usize];
        let pair = if index >> (height - 1) & 1 == 0 {
            (self.set_below(left, height - 1, index, value), right)
        } else {
            (left, self.set_below(right, height - 1, index, value))
        };
        let next = self.nodes.len() as u32;
        let number = *self.known.entry(pair).or_insert(next);
        if number == next {
            self.nodes.push(pair);
        }
        number
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_lists_have_the_same_id() {
        let mut lists = Lists::default();
        let make = |lists: &mut Lists, items: &[u32]| items.iter().fold(EMPTY, |it, x| lists.push(it, *x));
        let long = make(&mut lists, &[7, 8, 9, 7]);
        let short = make(&mut lists, &[8, 9, 7]);
        assert_eq!(lists.shift(long), Some((short, 7)));
        assert_eq!(lists.pop(long).unwrap(), (make(&mut lists, &[7, 8, 9]), 7));
        assert_eq!(lists.items(short), [8, 9, 7]);
        let longer = lists.push(long, 1);
        assert_eq!(lists.shift(longer).unwrap().0, make(&mut lists, &[8, 9, 7, 1]));
        assert_eq!((lists.shift(EMPTY), lists.pop(EMPTY)), (None, None));
    }

    #[test]
    fn equal_arrays_have_the_same_id() {
        for length in [0, 1, 2, 3, 8, 9] {
            let mut arrays = Arrays::new(length);
            let mut plain = vec![0; length];
            let mut array = 0;
            for step in 0..5 * length {
                let (index, value) = (step * 7 % length, (step % 3) as u32);
                array = arrays.set(array, index, value);
                plain[index] = value;
                let again = (0..length).rev().fold(0, |it, i| arrays.set(it, i, plain[i]));
                assert_eq!(again, array);
                assert!((0..length).all(|i| arrays.get(array, i) == plain[i]));
            }
        }
    }

    #[test]
    fn arrays_agree_in_a_range_if_all_its_cells_do() {
        let mut arrays = Arrays::new(6);
        let make = |arrays: &mut Arrays, bits: u32| (0..6).fold(0, |it, i| arrays.set(it, i, bits >> i & 1));
        for (one, other) in (0..64).flat_map(|one| (0..64).map(move |other| (one, other))) {
            let (left, right) = (make(&mut arrays, one), make(&mut arrays, other));
            for (start, end) in (0..7).flat_map(|start| (0..7).map(move |end| (start, end))) {
                let want = (start..end).all(|i| one >> i & 1 == other >> i & 1);
                assert_eq!(arrays.agree(left, right, &(start..end)), want, "{one} {other} {start}..{end}");
            }
        }
    }
}
