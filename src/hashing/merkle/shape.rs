//! The mapping of keys to the leaves of a Merkle tree.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Invalid;

use super::error::Error;
use super::key::Key;
use crate::ring;
use crate::ring::hash::Word as _;
use crate::ring::keys::Hashing;

/// Maximum depth of a tree, which therefore has at most 2^24 leaves.
pub const MAX_DEPTH: u32 = 24;

/// The order in which keys are distributed over the leaves.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Order {
    /// By position on a hash ring. The leaves divide a range of positions equally; the range may wrap around
    /// zero.
    Hashed {
        /// The hash function of the ring.
        hash: ring::Hash,
        /// The ring has 2^bits positions.
        bits: u32,
        /// The first position of the range.
        first: u128,
        /// The last position of the range, inclusive.
        last: u128,
    },
    /// By key. Each split key is the inclusive lower bound of a leaf, and the first leaf holds all keys below
    /// the first split.
    Sorted {
        /// The split keys, in strictly increasing order.
        splits: Vec<Key>,
    },
}

/// The depth of a tree and its mapping of keys to leaves.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shape {
    depth: u32,
    order: Order,
}

impl Shape {
    /// Creates a shape whose leaves divide the ring positions from `first` clockwise to `last`, inclusive,
    /// into equal parts.
    pub fn hashed(
        leaves: u64,
        hash: ring::Hash,
        bits: u32,
        first: u128,
        last: u128,
    ) -> Result<Self, Invalid> {
        if !leaves.is_power_of_two() || leaves > 1 << MAX_DEPTH {
            return Err(Invalid::new("leaves", leaves, "a power of two from 1 to 2^24"));
        }
        if !(1..=hash.bits()).contains(&bits) {
            return Err(Invalid::new("bits", bits, "from 1 to the width of the ring's hash function"));
        }
        for (name, position) in [("range.first", first), ("range.last", last)] {
            if position > u128::MAX >> (128 - bits) {
                return Err(Invalid::new(name, position, "a position of the ring: 0 to 2^bits - 1"));
            }
        }
        Ok(Self { depth: leaves.trailing_zeros(), order: Order::Hashed { hash, bits, first, last } })
    }

    /// Creates a shape with one leaf below the first split key and one leaf starting at each split key. Empty
    /// leaves are appended to reach a power of two.
    pub fn sorted(splits: Vec<Key>) -> Result<Self, Invalid> {
        if !splits.is_sorted_by(|a, b| a < b) {
            return Err(Invalid::new("splits", "not in order", "keys in strictly increasing order"));
        }
        if splits.len() >= 1 << MAX_DEPTH {
            return Err(Invalid::new("splits", splits.len(), "fewer than 2^24 keys"));
        }
        let depth = (splits.len() + 1).next_power_of_two().trailing_zeros();
        Ok(Self { depth, order: Order::Sorted { splits } })
    }

    /// Creates a shape that divides `keys` evenly among `leaves` leaves. With fewer keys than leaves, each
    /// key gets its own leaf.
    pub fn quantiles(mut keys: Vec<Key>, leaves: u64) -> Result<Self, Invalid> {
        if !(1..=1 << MAX_DEPTH).contains(&leaves) {
            return Err(Invalid::new("leaves", leaves, "from 1 to 2^24"));
        }
        keys.sort_unstable();
        keys.dedup();
        let (count, parts) = (keys.len() as u64, leaves.min(keys.len() as u64));
        let splits = (1..parts).map(|i| keys[(i * count).div_ceil(parts) as usize].clone());
        Self::sorted(splits.collect())
    }

    /// Validates a deserialized shape and returns it.
    pub fn checked(self) -> Result<Self, Invalid> {
        match self.order {
            Order::Hashed { hash, bits, first, last } => {
                Self::hashed(1u64.checked_shl(self.depth).unwrap_or(0), hash, bits, first, last)
            }
            Order::Sorted { splits } => Self::sorted(splits),
        }
    }

    /// Returns log2 of the number of leaves.
    pub fn depth(&self) -> u32 {
        self.depth
    }

    /// Returns the number of leaves.
    pub fn leaves(&self) -> usize {
        1 << self.depth
    }

    /// Returns the order of keys across the leaves.
    pub fn order(&self) -> &Order {
        &self.order
    }

    /// Returns the index of the leaf that holds `key`. Fails if the key's ring position is outside the tree's
    /// range.
    #[inline]
    pub fn leaf_of(&self, key: &Key) -> Result<u32, Error> {
        match &self.order {
            Order::Sorted { splits } => Ok(splits.partition_point(|it| it <= key) as u32),
            Order::Hashed { hash, bits, first, last } => {
                let mask = u128::MAX >> (128 - bits);
                let position = position(*hash, *bits, key)?;
                let offset = position.wrapping_sub(*first) & mask;
                let end = last.wrapping_sub(*first) & mask;
                if offset > end {
                    let (first, last) = (*first, *last);
                    return Err(Error::Outside { key: key.clone(), position, first, last });
                }
                Ok(part(offset, end, self.depth))
            }
        }
    }

    /// Returns the first and last ring position of a leaf. Returns `None` if the leaf covers no positions or
    /// the leaves are ordered by key.
    pub fn positions(&self, leaf: u32) -> Option<(u128, u128)> {
        let Order::Hashed { bits, first, last, .. } = &self.order else { return None };
        if self.depth == 0 {
            return (leaf == 0).then_some((*first, *last));
        }
        let mask = u128::MAX >> (128 - bits);
        let end = last.wrapping_sub(*first) & mask;
        let width = (end >> self.depth) + 1;
        let from = u128::from(leaf).checked_mul(width).filter(|it| *it <= end)?;
        let to = from.saturating_add(width - 1).min(end);
        Some((first.wrapping_add(from) & mask, first.wrapping_add(to) & mask))
    }

    /// Returns the inclusive lower and exclusive upper key bound of a leaf, each `None` if unbounded. Returns
    /// `None` for a padding leaf, or if the leaves are ordered by hash.
    pub fn bounds(&self, leaf: u32) -> Option<(Option<&Key>, Option<&Key>)> {
        let Order::Sorted { splits } = &self.order else { return None };
        let from = (leaf as usize).checked_sub(1).map(|it| splits.get(it));
        match from {
            Some(None) => None,
            Some(from) => Some((from, splits.get(leaf as usize))),
            None => Some((None, splits.first())),
        }
    }

    /// Checks that both shapes map keys to leaves in the same way, and returns [`Error::Mismatch`] otherwise.
    pub fn compare(&self, other: &Self) -> Result<(), Error> {
        let mismatch = |what, ours: String, theirs| Err(Error::Mismatch { what, ours, theirs });
        match (&self.order, &other.order) {
            (
                Order::Hashed { hash, bits, first, last },
                Order::Hashed { hash: hash2, bits: bits2, first: first2, last: last2 },
            ) => {
                if (hash, bits) != (hash2, bits2) {
                    return mismatch(
                        "rings",
                        format!("{bits} bits of {hash}"),
                        format!("{bits2} bits of {hash2}"),
                    );
                }
                if (first, last) != (first2, last2) {
                    return mismatch("ranges", format!("{first} to {last}"), format!("{first2} to {last2}"));
                }
            }
            (Order::Sorted { splits }, Order::Sorted { splits: others }) if splits != others => {
                let ours = format!("{} keys", splits.len());
                return mismatch("splits", ours, format!("{} other keys", others.len()));
            }
            (Order::Sorted { .. }, Order::Sorted { .. }) => {}
            (ours, theirs) => return mismatch("orders", ours.name().into(), theirs.name().into()),
        }
        if self.depth != other.depth {
            let [ours, theirs] = [self, other].map(|it| format!("{} leaves", it.leaves()));
            return mismatch("sizes", ours, theirs);
        }
        Ok(())
    }
}

impl Order {
    /// Returns the name of the order: `"hash"` or `"key"`.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Hashed { .. } => "hash",
            Self::Sorted { .. } => "key",
        }
    }
}

/// Returns the position of `key` on a ring with 2^`bits` positions.
#[inline]
pub fn position(hash: ring::Hash, bits: u32, key: &Key) -> Result<u128, Invalid> {
    let hashing = Hashing { hash, bits, decimal: false };
    match bits {
        ..=64 => Ok(hashing.one::<u64>(key.on_ring())?.position(bits)),
        _ => Ok(hashing.one::<u128>(key.on_ring())?.position(bits)),
    }
}

/// Divides `0..=end` into 2^`depth` equal parts and returns the index of the part that contains `offset`. If
/// the division has a remainder, the last parts are smaller or empty.
#[inline]
fn part(offset: u128, end: u128, depth: u32) -> u32 {
    if depth == 0 {
        return 0; // The width could be 2^128, which would overflow below.
    }
    let width = (end >> depth) + 1;
    match (u64::try_from(offset), u64::try_from(width)) {
        _ if width.is_power_of_two() => (offset >> width.trailing_zeros()) as u32,
        (Ok(offset), Ok(width)) => (offset / width) as u32,
        _ => (offset / width) as u32,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shape(leaves: u64, bits: u32, first: u128, last: u128) -> Shape {
        Shape::hashed(leaves, ring::Hash::Identity, bits, first, last).unwrap()
    }

    #[test]
    fn key_position_lies_in_the_range_of_its_leaf() {
        let ranges = [(0, 511), (100, 399), (400, 99), (7, 7), (3, 9), (511, 0), (256, 255)];
        for (first, last) in ranges {
            for leaves in [1, 2, 8, 64, 1024] {
                let shape = shape(leaves, 9, first, last);
                let mut before = 0;
                for offset in 0..=(last.wrapping_sub(first) & 511) {
                    let at = (first + offset) & 511;
                    let leaf = shape.leaf_of(&(at as u64).into()).unwrap();
                    assert!(leaf >= before && u64::from(leaf) < leaves);
                    before = leaf;
                    let (from, to) = shape.positions(leaf).unwrap();
                    assert!((at.wrapping_sub(from) & 511) <= (to.wrapping_sub(from) & 511));
                }
                let outside = (last + 1) & 511;
                if outside != first {
                    let refused = shape.leaf_of(&(outside as u64).into()).unwrap_err();
                    assert!(matches!(refused, Error::Outside { position, .. } if position == outside));
                }
            }
        }
    }

    #[test]
    fn leaf_index_on_a_full_ring_is_the_top_bits() {
        for bits in [9, 64, 65, 128] {
            let shape = shape(8, bits, 0, u128::MAX >> (128 - bits));
            let top = Key::large(5 << (bits - 3) | 1);
            assert_eq!(shape.leaf_of(&top), Ok(5), "{bits}");
        }
    }

    #[test]
    fn quantiles_divide_keys_evenly() {
        for count in 1..40u64 {
            for leaves in 1..20 {
                let shape = Shape::quantiles((0..count).map(Key::from).collect(), leaves).unwrap();
                let mut sizes = vec![0; leaves as usize];
                for key in 0..count {
                    sizes[shape.leaf_of(&key.into()).unwrap() as usize] += 1;
                }
                sizes.retain(|it| *it > 0);
                assert_eq!(sizes.len() as u64, leaves.min(count));
                assert!(sizes.iter().max().unwrap() - sizes.iter().min().unwrap() <= 1, "{count} {leaves}");
            }
        }
    }

    #[test]
    fn invalid_shapes_are_rejected() {
        assert!(Shape::hashed(3, ring::Hash::Xxh3, 64, 0, 1).is_err());
        assert!(Shape::hashed(0, ring::Hash::Xxh3, 64, 0, 1).is_err());
        assert!(Shape::hashed(4, ring::Hash::Xxh64, 65, 0, 1).is_err());
        assert!(Shape::hashed(4, ring::Hash::Xxh3, 0, 0, 0).is_err());
        assert!(Shape::hashed(4, ring::Hash::Xxh3, 9, 0, 512).is_err());
        assert!(Shape::sorted(vec!["b".into(), "a".into()]).is_err());
        assert!(Shape::sorted(vec!["a".into(), "a".into()]).is_err());
    }
}
