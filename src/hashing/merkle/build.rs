//! Bulk insertion into a Merkle tree.
use distlab_sim::Invalid;

use super::error::Error;
use super::key::{Key, Value};
use super::scheme::{Hash, MAX_HASH_BYTES, Scheme};
use super::shape::Shape;
use super::tree::{Location, Pair, Tree};

/// Number of nodes hashed between two checks for cancellation.
pub(super) const CANCEL_CHECK_INTERVAL: usize = 1 << 14;

/// Collects key-value pairs for [`Tree::extend`]. If a key is pushed more than once, the last value wins.
#[derive(Debug)]
pub struct Builder<'a> {
    scheme: Scheme,
    shape: &'a Shape,
    pairs: Pairs,
}

/// Key-value pairs that are already hashed and assigned to their leaves.
#[derive(Debug, Default)]
pub struct Pairs(Vec<(Location, Pair)>);

impl<'a> Builder<'a> {
    /// Creates a builder for trees with this scheme and shape. Fails for [`Hash::Concatenation`], which
    /// cannot hash pairs.
    pub fn new(scheme: Scheme, shape: &'a Shape) -> Result<Self, Invalid> {
        if scheme.hash == Hash::Concatenation {
            return Err(Invalid::new("hash", scheme.hash, "a hash function"));
        }
        Ok(Self { scheme, shape, pairs: Pairs::default() })
    }

    /// Reserves capacity for `pairs` more pairs.
    pub fn reserve(&mut self, pairs: usize) {
        self.pairs.0.reserve(pairs);
    }

    /// Hashes and adds a pair. On error, the builder is unchanged.
    #[inline]
    pub fn push(&mut self, key: Key, value: Value<'_>) -> Result<(), Error> {
        let hash = self.scheme.pair(&key, value);
        let location = Location { leaf: self.shape.leaf_of(&key)?, key };
        self.pairs.0.push((location, Pair { hash, value_bytes: value.bytes.len() as u64 }));
        Ok(())
    }

    /// Returns the collected pairs, for [`Tree::extend`].
    pub fn finish(self) -> Pairs {
        self.pairs
    }
}

impl Tree {
    /// Inserts pairs that were built for this tree's scheme and shape.
    pub fn extend(&mut self, pairs: Pairs) {
        self.extend_while(pairs, &mut || true);
    }

    /// Like [`extend`](Self::extend), but can be cancelled if the tree is empty.
    ///
    /// While an empty tree is filled, `keep_going` is called periodically. If it returns `false`, the tree
    /// stays empty and this method returns `false`.
    pub fn extend_while(&mut self, pairs: Pairs, keep_going: &mut dyn FnMut() -> bool) -> bool {
        if self.is_empty() && pairs.0.len() < u32::MAX as usize {
            return self.build(sort_and_dedup(pairs.0), keep_going);
        }
        let mut dirty = Vec::with_capacity(pairs.0.len());
        for (location, pair) in pairs.0 {
            dirty.push(location.leaf);
            self.insert_at(location, pair);
        }
        self.rehash(dirty);
        true
    }

    /// Consumes the tree and returns all its pairs.
    pub fn into_pairs(self) -> Pairs {
        Pairs(self.pairs.into_iter().collect())
    }

    /// Fills an empty tree from sorted pairs, hashing each node once. Returns `false` if cancelled.
    fn build(&mut self, pairs: Vec<(Location, Pair)>, keep_going: &mut dyn FnMut() -> bool) -> bool {
        let mut leaves = Vec::new();
        for (i, bucket) in pairs.chunk_by(|(a, _), (b, _)| a.leaf == b.leaf).enumerate() {
            let mut hash = [0; MAX_HASH_BYTES];
            let hash = &mut hash[..self.scheme.width];
            self.scheme.leaf(bucket.iter().map(|(_, pair)| &pair.hash), hash);
            leaves.push(bucket[0].0.leaf);
            self.set_leaf(bucket[0].0.leaf, hash);
            if i % CANCEL_CHECK_INTERVAL == CANCEL_CHECK_INTERVAL - 1 && !keep_going() {
                self.reset_leaves(leaves);
                return false;
            }
        }
        if !self.rehash_above(leaves.clone(), keep_going) {
            self.reset_leaves(leaves);
            return false;
        }
        self.key_bytes = pairs.iter().map(|(location, _)| location.key.size_bytes()).sum();
        self.value_bytes = pairs.iter().map(|(_, pair)| pair.value_bytes).sum();
        self.pairs = pairs.into_iter().collect();
        true
    }

    /// Undoes a cancelled build: resets these leaves and their ancestors to the hashes of an empty tree.
    fn reset_leaves(&mut self, leaves: Vec<u32>) {
        debug_assert!(self.is_empty(), "pairs are stored only after all nodes are hashed");
        self.rehash(leaves);
    }
}

/// Sorts pairs by leaf and key, and keeps only the last pair for each key.
///
/// It sorts packed `(leaf, index)` integers, which is much faster than moving the pairs themselves.
fn sort_and_dedup(mut pairs: Vec<(Location, Pair)>) -> Vec<(Location, Pair)> {
    let number = |(i, (location, _)): (usize, &(Location, Pair))| u64::from(location.leaf) << 32 | i as u64;
    let mut order: Vec<u64> = pairs.iter().enumerate().map(number).collect();
    order.sort_unstable();
    for bucket in order.chunk_by_mut(|a, b| a >> 32 == b >> 32) {
        if bucket.len() > 1 {
            bucket.sort_by(|a, b| pairs[*a as u32 as usize].0.key.cmp(&pairs[*b as u32 as usize].0.key));
        }
    }
    let mut sorted: Vec<(Location, Pair)> = Vec::with_capacity(pairs.len());
    for number in order {
        let (location, pair) = &mut pairs[number as u32 as usize];
        let key = std::mem::replace(&mut location.key, Key::Natural(0));
        match sorted.last_mut().filter(|(last, _)| last.leaf == location.leaf && last.key == key) {
            Some(last) => last.1 = *pair,
            None => sorted.push((Location { leaf: location.leaf, key }, *pair)),
        }
    }
    sorted
}

#[cfg(test)]
mod tests {
    use super::super::tree::tests::trees;
    use super::*;

    #[test]
    fn last_value_of_a_duplicate_key_wins() {
        for empty in trees(4) {
            let [mut one_by_one, mut built, mut halves] = [0, 1, 2].map(|_| empty.clone());
            let builder = || Builder::new(*empty.scheme(), empty.shape()).unwrap();
            let (mut all, mut half) = (builder(), builder());
            for i in 0..90u64 {
                let value = i.to_le_bytes();
                one_by_one.put((i * 7 % 40).into(), value[..].into()).unwrap();
                all.push((i * 7 % 40).into(), value[..].into()).unwrap();
                half.push((i * 7 % 40).into(), value[..].into()).unwrap();
                if i == 45 {
                    halves.extend(std::mem::replace(&mut half, builder()).finish());
                }
            }
            built.extend(all.finish());
            halves.extend(half.finish());
            for tree in [&built, &halves] {
                assert_eq!((&tree.levels, &tree.pairs), (&one_by_one.levels, &one_by_one.pairs));
                assert_eq!((tree.len(), tree.key_bytes, tree.value_bytes), (40, 320, 320));
            }
        }
    }

    #[test]
    fn cancelled_build_leaves_the_tree_empty() {
        let shape = Shape::hashed(1 << 17, crate::ring::Hash::Xxh3, 64, 0, u64::MAX.into());
        let shape = shape.unwrap();
        let scheme = Scheme::new(Hash::Md5, crate::merkle::Encoding::Framed).unwrap();
        let empty = Tree::new(scheme, shape).unwrap();
        let pairs = || {
            let mut builder = Builder::new(scheme, empty.shape()).unwrap();
            (0..100_000u64).for_each(|key| builder.push(key.into(), "v".into()).unwrap());
            builder.finish()
        };
        let mut checks = 0;
        assert!(empty.clone().extend_while(pairs(), &mut || {
            checks += 1;
            true
        }));
        assert!(checks > 5);
        for allowed_checks in [0, 1, checks - 1] {
            let (mut tree, mut left) = (empty.clone(), allowed_checks);
            let done = tree.extend_while(pairs(), &mut || {
                left -= 1;
                left >= 0
            });
            assert!(!done && tree.is_empty() && tree.levels == empty.levels, "{allowed_checks}");
        }
    }
}
