//! The Merkle tree itself, with O(log n) insertion and deletion.
use std::collections::BTreeMap;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::Invalid;

use super::build::CANCEL_CHECK_INTERVAL;
use super::error::Error;
use super::key::{Key, Value};
use super::scheme::{Hash, MAX_HASH_BYTES, PairHash, Scheme};
use super::shape::Shape;

/// Maximum total size of a tree's node hashes, in bytes. With [`Hash::Concatenation`], a node's hash doubles
/// in size with each level above the leaves.
const MAX_NODE_BYTES: u64 = 1 << 31;

/// A Merkle tree. It stores keys and the hashes of key-value pairs; the values stay in the caller's store.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(try_from = "Saved", into = "Saved")]
pub struct Tree {
    pub(super) scheme: Scheme,
    pub(super) shape: Shape,
    /// For each level, starting at the root, the concatenated hashes of its nodes.
    pub(super) levels: Vec<Vec<u8>>,
    pub(super) pairs: BTreeMap<Location, Pair>,
    /// Total size of all keys in bytes. `value_bytes` is the same for the values.
    pub(super) key_bytes: u64,
    pub(super) value_bytes: u64,
}

/// The sort key of a stored pair: by leaf first, then by key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Location {
    pub leaf: u32,
    pub key: Key,
}

/// The data stored for a key-value pair: its hash and the size of its value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Pair {
    pub hash: PairHash,
    pub value_bytes: u64,
}

/// The serialized form of a tree. Node hashes are recomputed from the pairs on loading.
#[derive(Serialize, Deserialize)]
struct Saved {
    scheme: Scheme,
    shape: Shape,
    pairs: Vec<(Key, Pair)>,
}

// Compares only the pairs, which determine the whole tree. Both trees must have the same scheme and shape.
distlab_sim::impl_by_key!([Eq, Ord], Tree, |tree| &tree.pairs);
distlab_sim::impl_by_key!([Hash], Tree, |tree| tree.root());

impl From<Tree> for Saved {
    fn from(tree: Tree) -> Self {
        let pairs = tree.pairs.into_iter().map(|(location, pair)| (location.key, pair)).collect();
        Self { scheme: tree.scheme, shape: tree.shape, pairs }
    }
}

impl TryFrom<Saved> for Tree {
    type Error = Error;
    fn try_from(saved: Saved) -> Result<Self, Error> {
        /// The peak bytes for each pair.
        const PAIR_BYTES: usize = 250;
        let (scheme, shape) = (saved.scheme.checked()?, saved.shape.checked()?);
        let node_bytes = shape.leaves().saturating_mul(2).saturating_mul(scheme.width_at(0));
        Invalid::unless_table_fits(node_bytes.saturating_add(saved.pairs.len().saturating_mul(PAIR_BYTES)))?;
        let mut tree = Self::new(scheme, shape)?;
        let mut dirty = Vec::new();
        for (key, pair) in saved.pairs {
            dirty.push(tree.insert(key, pair)?.0);
        }
        tree.rehash(dirty);
        Ok(tree)
    }
}

impl Tree {
    /// Creates an empty tree.
    pub fn new(scheme: Scheme, shape: Shape) -> Result<Self, Invalid> {
        let depth = shape.depth() as usize;
        let bytes: u64 = (0..=depth).map(|level| (scheme.width_at(depth - level) as u64) << level).sum();
        if scheme.hash == Hash::Concatenation && depth > 16 || bytes > MAX_NODE_BYTES {
            let allowed = "few enough leaves for 2 GB of hashes, and at most 2^16 with 'concatenation'";
            return Err(Invalid::new("leaves", shape.leaves(), allowed));
        }
        let mut levels = Vec::with_capacity(depth + 1);
        let mut empty = vec![0; scheme.width];
        scheme.leaf(std::iter::empty(), &mut empty);
        for height in 0..=depth {
            levels.push(empty.repeat(1 << (depth - height)));
            let pair = empty.repeat(2);
            empty = vec![0; scheme.width_at(height + 1)];
            scheme.inner(&pair, &mut empty);
        }
        levels.reverse();
        Ok(Self { scheme, shape, levels, pairs: BTreeMap::new(), key_bytes: 0, value_bytes: 0 })
    }

    /// Returns the tree's hash function and encoding.
    pub fn scheme(&self) -> &Scheme {
        &self.scheme
    }

    /// Returns the tree's mapping of keys to leaves.
    pub fn shape(&self) -> &Shape {
        &self.shape
    }

    /// Returns the number of pairs.
    pub fn len(&self) -> usize {
        self.pairs.len()
    }

    /// Returns `true` if the tree holds no pairs.
    pub fn is_empty(&self) -> bool {
        self.pairs.is_empty()
    }

    /// Returns the root hash.
    pub fn root(&self) -> &[u8] {
        &self.levels[0]
    }

    /// Returns the hash of node `index` at `level`, where the root is level 0, or `None` if there is no such
    /// node.
    pub fn node(&self, level: usize, index: usize) -> Option<&[u8]> {
        let hashes = self.levels.get(level)?;
        let width = hashes.len() >> level;
        hashes.get(index.checked_mul(width)?..(index + 1).checked_mul(width)?)
    }

    /// Returns the approximate memory use in bytes.
    pub fn size_bytes(&self) -> u64 {
        let nodes: usize = self.levels.iter().map(Vec::len).sum();
        let pair = size_of::<Location>() + size_of::<Pair>();
        nodes as u64 + self.pairs.len() as u64 * pair as u64 + self.key_bytes
    }

    /// Returns the hash of the pair stored under `key`, if any.
    pub fn pair(&self, key: &Key) -> Result<Option<&[u8]>, Error> {
        let location = self.locate(key.clone())?;
        Ok(self.pairs.get(&location).map(|it| &it.hash[..self.scheme.width]))
    }

    /// Iterates over the keys in the leaves `from..to`, with the hashes of their pairs.
    pub fn keys(&self, from: u32, to: u32) -> impl Iterator<Item = (&Key, &[u8])> {
        let width = self.scheme.width;
        self.bucket(from, to).map(move |(location, pair)| (&location.key, &pair.hash[..width]))
    }

    pub(super) fn bucket(&self, from: u32, to: u32) -> impl Iterator<Item = (&Location, &Pair)> {
        let lowest = |leaf| Location { leaf, key: Key::Negative(i64::MIN) };
        self.pairs.range(lowest(from)..lowest(to.max(from)))
    }

    /// Inserts a pair, replacing any pair with the same key. Returns `true` if the key is new.
    pub fn put(&mut self, key: Key, value: Value<'_>) -> Result<bool, Error> {
        if self.scheme.hash == Hash::Concatenation {
            return Err(Invalid::new(
                "hash",
                self.scheme.hash,
                "a hash function; with 'concatenation', put hashes instead of values",
            )
            .into());
        }
        let pair = Pair { hash: self.scheme.pair(&key, value), value_bytes: value.bytes.len() as u64 };
        self.put_pair(key, pair)
    }

    /// Like [`put`](Self::put), but takes the hash of the pair instead of its value.
    pub fn put_hash(&mut self, key: Key, hash: &[u8]) -> Result<bool, Error> {
        let pair = self.pair_from_hash(hash)?;
        self.put_pair(key, pair)
    }

    /// Builds a [`Pair`] from a precomputed hash, after checking its length.
    fn pair_from_hash(&self, hash: &[u8]) -> Result<Pair, Error> {
        if hash.len() != self.scheme.width {
            const ALLOWED: &str = "a hash of the same length as the tree's other hashes";
            return Err(Invalid::new("hash", format!("{} bytes", hash.len()), ALLOWED).into());
        }
        let mut whole = [0; MAX_HASH_BYTES];
        whole[..hash.len()].copy_from_slice(hash);
        Ok(Pair { hash: whole, value_bytes: 0 })
    }

    fn put_pair(&mut self, key: Key, pair: Pair) -> Result<bool, Error> {
        let (leaf, is_new) = self.insert(key, pair)?;
        self.rehash_leaf(leaf);
        Ok(is_new)
    }

    /// Removes the pair stored under `key`, or returns [`Error::Missing`].
    pub fn delete(&mut self, key: Key) -> Result<(), Error> {
        let leaf = self.remove_pair(key)?;
        self.rehash_leaf(leaf);
        Ok(())
    }

    pub(super) fn locate(&self, key: Key) -> Result<Location, Error> {
        Ok(Location { leaf: self.shape.leaf_of(&key)?, key })
    }

    /// Inserts a pair without updating node hashes. Returns its leaf and whether the key is new.
    fn insert(&mut self, key: Key, pair: Pair) -> Result<(u32, bool), Error> {
        let location = self.locate(key)?;
        let leaf = location.leaf;
        if self.scheme.hash == Hash::Concatenation && self.bucket(leaf, leaf + 1).any(|it| *it.0 != location)
        {
            return Err(Invalid::new("hashes", "two in one leaf", "one hash per leaf").into());
        }
        Ok((leaf, self.insert_at(location, pair)))
    }

    /// Inserts a pair at a known location without updating node hashes. Returns `true` if the key is new.
    pub(super) fn insert_at(&mut self, location: Location, pair: Pair) -> bool {
        let key_bytes = location.key.size_bytes();
        let before = self.pairs.insert(location, pair);
        self.value_bytes += pair.value_bytes;
        match before {
            Some(before) => self.value_bytes -= before.value_bytes,
            None => self.key_bytes += key_bytes,
        }
        before.is_none()
    }

    /// Removes a pair without updating node hashes, and returns its leaf.
    fn remove_pair(&mut self, key: Key) -> Result<u32, Error> {
        let location = self.locate(key)?;
        let pair = self.pairs.remove(&location).ok_or(Error::Missing)?;
        self.key_bytes -= location.key.size_bytes();
        self.value_bytes -= pair.value_bytes;
        Ok(location.leaf)
    }

    fn rehash_leaf(&mut self, leaf: u32) {
        self.hash_leaf(leaf);
        let mut index = leaf as usize;
        for level in (0..self.shape.depth() as usize).rev() {
            index /= 2;
            self.hash_inner(level, index);
        }
    }

    /// Recomputes the hashes of these leaves and their ancestors, each node once.
    pub(super) fn rehash(&mut self, mut leaves: Vec<u32>) {
        leaves.sort_unstable();
        leaves.dedup();
        for leaf in &leaves {
            self.hash_leaf(*leaf);
        }
        self.rehash_above(leaves, &mut || true);
    }

    /// Recomputes the ancestors of the leaves in `nodes`, which must be sorted. Returns `false` if
    /// `keep_going` cancels the work.
    pub(super) fn rehash_above(&mut self, mut nodes: Vec<u32>, keep_going: &mut dyn FnMut() -> bool) -> bool {
        for level in (0..self.shape.depth() as usize).rev() {
            for node in &mut nodes {
                *node /= 2;
            }
            nodes.dedup();
            for some in nodes.chunks(CANCEL_CHECK_INTERVAL) {
                for node in some {
                    self.hash_inner(level, *node as usize);
                }
                if !keep_going() {
                    return false;
                }
            }
        }
        true
    }

    fn hash_leaf(&mut self, leaf: u32) {
        let mut hash = [0; MAX_HASH_BYTES];
        let hash = &mut hash[..self.scheme.width];
        self.scheme.leaf(self.bucket(leaf, leaf + 1).map(|(_, it)| &it.hash), hash);
        self.set_leaf(leaf, hash);
    }

    pub(super) fn set_leaf(&mut self, leaf: u32, hash: &[u8]) {
        let (depth, width) = (self.shape.depth() as usize, self.scheme.width);
        self.levels[depth][leaf as usize * width..][..width].copy_from_slice(hash);
    }

    fn hash_inner(&mut self, level: usize, index: usize) {
        let (above, below) = self.levels.split_at_mut(level + 1);
        let (above, below) = (&mut above[level], &below[0]);
        let (width, children) = (above.len() >> level, 2 * (below.len() >> (level + 1)));
        let out = &mut above[index * width..][..width];
        self.scheme.inner(&below[index * children..][..children], out);
    }
}

#[cfg(test)]
pub(super) mod tests {
    use distlab_sim::{Purpose, Rng};

    use super::super::{Builder, Encoding};
    use super::*;
    use crate::ring;

    /// Returns an empty tree for each combination of hash function, encoding and order.
    pub fn trees(leaves: u64) -> Vec<Tree> {
        let mut trees = Vec::new();
        for (_, hash) in &Hash::ALL[..4] {
            for encoding in [Encoding::Framed, Encoding::Concatenated] {
                let scheme = Scheme::new(*hash, encoding).unwrap();
                let hashed = Shape::hashed(leaves, ring::Hash::Xxh3, 64, 0, u64::MAX.into()).unwrap();
                let sorted =
                    Shape::quantiles((0..200u64).step_by(3).map(Key::from).collect(), leaves).unwrap();
                trees.extend([hashed, sorted].map(|shape| Tree::new(scheme, shape).unwrap()));
            }
        }
        trees
    }

    /// Reference implementation: computes all node hashes from the pairs alone.
    fn by_definition(tree: &Tree) -> Vec<Vec<u8>> {
        let depth = tree.shape.depth() as usize;
        let width = tree.scheme.width;
        let mut below = vec![];
        for leaf in 0..tree.shape.leaves() as u32 {
            let all: Vec<_> = tree.pairs.iter().filter(|(location, _)| location.leaf == leaf).collect();
            let mut hash = vec![0; width];
            tree.scheme.leaf(all.iter().map(|(_, pair)| &pair.hash), &mut hash);
            below.extend(hash);
        }
        let mut levels = vec![below];
        for _ in 0..depth {
            let mut above = vec![];
            for children in levels[0].chunks(2 * width) {
                let mut hash = vec![0; width];
                tree.scheme.inner(children, &mut hash);
                above.extend(hash);
            }
            levels.insert(0, above);
        }
        levels
    }

    #[test]
    fn incremental_updates_match_a_bulk_build() {
        for (variant, mut tree) in trees(16).into_iter().enumerate() {
            let mut rng = Rng::stream(7, Purpose::Hashing, variant as u32, 0);
            let mut model = BTreeMap::new();
            for step in 0..300 {
                let key = rng.below(60);
                if rng.below(3) > 0 {
                    let value = rng.below(4).to_le_bytes();
                    let is_new = tree.put(key.into(), value[..].into()).unwrap();
                    assert_eq!(is_new, model.insert(key, value).is_none());
                } else {
                    assert_eq!(tree.delete(key.into()).is_ok(), model.remove(&key).is_some());
                }
                if step % 50 == 49 {
                    assert_eq!(tree.levels, by_definition(&tree));
                    let mut builder = Builder::new(tree.scheme, &tree.shape).unwrap();
                    for (key, value) in model.iter().rev() {
                        builder.push((*key).into(), value[..].into()).unwrap();
                    }
                    let mut built = Tree::new(tree.scheme, tree.shape.clone()).unwrap();
                    built.extend(builder.finish());
                    assert_eq!((&built.levels, &built.pairs), (&tree.levels, &tree.pairs));
                    assert_eq!((built.key_bytes, built.value_bytes), (tree.key_bytes, tree.value_bytes));
                    assert_eq!(tree.key_bytes, 8 * model.len() as u64);
                }
            }
        }
    }

    #[test]
    fn tree_survives_serialization() {
        for mut tree in trees(8) {
            for key in 0..50u64 {
                tree.put(key.into(), "v".into()).unwrap();
            }
            let saved = postcard::to_vec(&tree).unwrap();
            let back: Tree = postcard::from_bytes(&saved).unwrap();
            assert_eq!((back.levels, back.pairs, back.value_bytes), (tree.levels, tree.pairs, 50));
        }
    }

    #[test]
    fn insertion_order_does_not_matter() {
        let [mut up, mut down] = [0, 1].map(|_| trees(4).remove(0));
        for i in 0..40u64 {
            up.put(i.into(), "x".into()).unwrap();
            down.put((39 - i).into(), "x".into()).unwrap();
        }
        assert_eq!(up.root(), down.root());
    }

    #[test]
    fn concatenation_tree_matches_the_lecture_notes() {
        let splits = ["B", "C", "D"].map(Key::from).to_vec();
        let shape = Shape::sorted(splits).unwrap();
        let mut tree = Tree::new(Scheme::concatenation(1).unwrap(), shape).unwrap();
        for (key, hash) in [("A", 0x1a), ("B", 0x3b), ("C", 0x2c), ("D", 0x0d)] {
            tree.put_hash(key.into(), &[hash]).unwrap();
        }
        assert_eq!(tree.root(), [0x1a, 0x3b, 0x2c, 0x0d]);
        assert_eq!(tree.node(1, 1), Some(&[0x2c, 0x0d][..]));
        tree.put_hash("B".into(), &[0x4b]).unwrap();
        assert_eq!(tree.root(), [0x1a, 0x4b, 0x2c, 0x0d]);
        assert!(tree.put_hash("BB".into(), &[1]).is_err());
        assert!(tree.put_hash("B".into(), &[1, 2]).is_err());
        assert!(tree.put("B".into(), "v".into()).is_err());
    }
}
