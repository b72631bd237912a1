//! Top-down comparison of two Merkle trees, with the messages that two replicas would exchange for it.
//!
//! The replicas alternate. The first message holds the root hash. The receiver of a list of hashes compares
//! them with its own. It responds with one bit per hash, set if the hash differs, and with the hashes of both
//! children of each differing node. At the leaves it sends the keys of the differing buckets instead, with
//! the hashes of their pairs. The receiver of those keys can then compute all differences. It responds with
//! one bit per listed key, and with its own keys that were not listed.
//!
//! If the roots are equal, the response is a single bit. The values are transferred afterwards, during
//! reconciliation, and are not counted here.
use std::cmp::Ordering;

use super::error::Error;
use super::key::Key;
use super::tree::{Location, Pair, Tree};

/// Encoded size in bytes of a length field: the length of a key, or the number of keys in a bucket.
const LENGTH_BYTES: u64 = 4;

/// The kind of payload in a [`Message`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Content {
    /// Hashes of nodes at this level. The root is level 0.
    Hashes(u32),
    /// Keys with the hashes of their pairs.
    Keys,
    /// The final response: which keys differ, or that the trees are equal.
    Verdict,
}

/// One message of the comparison protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Message {
    /// The kind of payload.
    pub content: Content,
    /// `true` if the message is sent by the replica that holds the `other` tree of `Tree::diff`, and `false`
    /// if by the replica that started the comparison.
    pub is_answer: bool,
    /// Number of node hashes in the message.
    pub hashes: u64,
    /// Number of keys in the message.
    pub keys: u64,
    /// Size of the message in bytes.
    pub bytes: u64,
}

/// A node that was compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Compared {
    /// Level of the node. The root is level 0.
    pub level: u32,
    /// Index of the node within its level, from the left.
    pub index: u32,
    /// Whether the hashes differ.
    pub differs: bool,
}

/// The differences between two trees, and the communication cost of finding them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Diff {
    /// Keys that only the other tree has.
    pub missing_here: Vec<Key>,
    /// Keys that only this tree has.
    pub missing_there: Vec<Key>,
    /// Keys that both have, with different values.
    pub different: Vec<Key>,
    /// Indices of the leaves whose hashes differ.
    pub leaves: Vec<u32>,
    /// Every node that was compared, level by level.
    pub compared: Vec<Compared>,
    /// Every message, in order.
    pub messages: Vec<Message>,
    /// The cost of a full scan, for comparison: it sends every key with the hash of its pair, and receives
    /// the final response.
    pub scan: Scan,
}

/// The cost of comparing two replicas without a Merkle tree.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Scan {
    /// Number of pair hashes sent.
    pub hashes: u64,
    /// Total size in bytes of all keys, their hashes and the final response.
    pub bytes: u64,
    /// Total size in bytes of all keys and values, which is the cost of a full copy.
    pub copy_bytes: u64,
}

impl Diff {
    /// Returns the number of node hashes in all messages. For one difference in a tree with L leaves, this is
    /// 1 + 2 log2 L.
    pub fn hashes(&self) -> u64 {
        self.messages.iter().map(|it| it.hashes).sum()
    }
    /// Returns the total size of all messages in bytes.
    pub fn bytes(&self) -> u64 {
        self.messages.iter().map(|it| it.bytes).sum()
    }
    /// Returns the number of keys that are missing on either side or have different values.
    pub fn len(&self) -> usize {
        self.missing_here.len() + self.missing_there.len() + self.different.len()
    }
    /// Returns `true` if the trees are equal.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    fn send(&mut self, content: Content, hashes: u64, keys: u64, bytes: u64) {
        let is_answer = self.messages.len() % 2 == 1;
        self.messages.push(Message { content, is_answer, hashes, keys, bytes });
    }
}

impl Tree {
    /// Compares this tree with `other` and returns their differences.
    ///
    /// Takes O(d log L) time for d differences and L leaves, plus time linear in the size of the differing
    /// buckets.
    pub fn diff(&self, other: &Self) -> Result<Diff, Error> {
        self.comparable(other)?;
        let mut diff = Diff::default();
        let depth = self.shape.depth() as usize;
        let mut nodes = vec![0u32];
        let mut bits = 0;
        for level in 0..=depth {
            let count = nodes.len() as u64;
            let width = self.scheme.width_at(depth - level) as u64;
            diff.send(Content::Hashes(level as u32), count, 0, count * width + bits);
            bits = count.div_ceil(8);
            nodes.retain(|index| {
                let differs = self.node(level, *index as usize) != other.node(level, *index as usize);
                diff.compared.push(Compared { level: level as u32, index: *index, differs });
                differs
            });
            if nodes.is_empty() {
                diff.send(Content::Verdict, 0, 0, bits);
                break;
            }
            if level < depth {
                nodes = nodes.iter().flat_map(|it| [2 * it, 2 * it + 1]).collect();
            }
        }
        self.compare_leaves(other, nodes, bits, &mut diff);
        self.scan(other, &mut diff);
        Ok(diff)
    }

    /// Checks that both trees have the same scheme and shape, and returns [`Error::Mismatch`] otherwise.
    pub fn comparable(&self, other: &Self) -> Result<(), Error> {
        let [ours, theirs] = [self, other].map(|it| it.scheme);
        if ours != theirs {
            let describe =
                |it: super::Scheme| format!("{} ({}, {} bytes)", it.hash, it.encoding.name(), it.width);
            return Err(Error::Mismatch { what: "hashes", ours: describe(ours), theirs: describe(theirs) });
        }
        self.shape.compare(&other.shape)
    }

    /// Compares the differing leaves key by key, and records the last two messages. `bits` is the size in
    /// bytes of the bitmap that marks which of the leaf hashes differ.
    fn compare_leaves(&self, other: &Self, leaves: Vec<u32>, bits: u64, diff: &mut Diff) {
        if leaves.is_empty() {
            return;
        }
        // This replica sent the root and the replicas alternate, so the depth decides which one lists its
        // keys.
        let ours_listed = diff.messages.len().is_multiple_of(2);
        let (lister, responder) = if ours_listed { (self, other) } else { (other, self) };
        let (mut listed, mut list_bytes, mut unlisted_bytes) = (0, bits, 0);
        let (mut more, mut fewer, mut differing) = (vec![], vec![], vec![]);
        for leaf in &leaves {
            list_bytes += LENGTH_BYTES;
            let [a, b] = [lister, responder].map(|it| it.bucket(*leaf, leaf + 1));
            merge(a, b, |location, presence| {
                let size = location.key.size_bytes() + LENGTH_BYTES;
                if presence != Presence::Second {
                    listed += 1;
                    list_bytes += size + self.scheme.width as u64;
                }
                match presence {
                    Presence::First => fewer.push(location.key.clone()),
                    Presence::Second => {
                        unlisted_bytes += size;
                        more.push(location.key.clone());
                    }
                    Presence::Both { differ: true } => differing.push(location.key.clone()),
                    Presence::Both { differ: false } => {}
                }
            });
        }
        diff.send(Content::Keys, 0, listed, list_bytes);
        diff.send(Content::Verdict, 0, more.len() as u64, listed.div_ceil(8) + LENGTH_BYTES + unlisted_bytes);
        (diff.missing_here, diff.missing_there) = if ours_listed { (more, fewer) } else { (fewer, more) };
        diff.different = differing;
        diff.leaves = leaves;
    }

    fn scan(&self, other: &Self, diff: &mut Diff) {
        let here = self.len() as u64;
        let width = self.scheme.width as u64;
        let unlisted: u64 = diff.missing_here.iter().map(|it| it.size_bytes() + LENGTH_BYTES).sum();
        diff.scan = Scan {
            hashes: here,
            bytes: self.key_bytes
                + here * (width + LENGTH_BYTES)
                + here.div_ceil(8)
                + LENGTH_BYTES
                + unlisted,
            copy_bytes: self.key_bytes + self.value_bytes + 2 * LENGTH_BYTES * here,
        };
        debug_assert_eq!(
            self.len() + diff.missing_here.len(),
            other.len() + diff.missing_there.len(),
            "both trees must have the same number of common keys"
        );
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Presence {
    First,
    Second,
    Both { differ: bool },
}

/// Walks two sorted buckets in key order. Calls `each` with every key and a [`Presence`] that tells which of
/// the buckets contain it.
fn merge<'a>(
    a: impl Iterator<Item = (&'a Location, &'a Pair)>,
    b: impl Iterator<Item = (&'a Location, &'a Pair)>,
    mut each: impl FnMut(&Location, Presence),
) {
    let (mut a, mut b) = (a.peekable(), b.peekable());
    loop {
        let order = match (a.peek(), b.peek()) {
            (Some((x, _)), Some((y, _))) => x.key.cmp(&y.key),
            (Some(_), None) => Ordering::Less,
            (None, Some(_)) => Ordering::Greater,
            (None, None) => return,
        };
        let first = if order == Ordering::Greater { None } else { a.next() };
        let second = if order == Ordering::Less { None } else { b.next() };
        match (first, second) {
            (Some((location, x)), Some((_, y))) => {
                each(location, Presence::Both { differ: x.hash != y.hash })
            }
            (Some((location, _)), None) => each(location, Presence::First),
            (None, Some((location, _))) => each(location, Presence::Second),
            (None, None) => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use distlab_sim::{Purpose, Rng};

    use super::super::tree::tests::trees;
    use super::super::{Encoding, Hash, Scheme, Shape};
    use super::*;
    use crate::ring;

    #[test]
    fn diff_matches_the_difference_of_two_maps() {
        for (variant, empty) in trees(32).into_iter().enumerate() {
            for trial in 0..40 {
                let mut rng = Rng::stream(trial, Purpose::Hashing, variant as u32, 1);
                let (mut here, mut there) = (empty.clone(), empty.clone());
                let (mut ours, mut theirs) = (BTreeMap::new(), BTreeMap::new());
                for _ in 0..rng.below(60) {
                    let (key, value) = (rng.below(100), rng.below(3));
                    let bytes = value.to_le_bytes();
                    let copies = rng.below(12);
                    if copies != 0 {
                        here.put(key.into(), bytes[..].into()).unwrap();
                        ours.insert(key, value);
                    }
                    if copies != 1 {
                        there.put(key.into(), bytes[..].into()).unwrap();
                        theirs.insert(key, value);
                    }
                }
                let diff = here.diff(&there).unwrap();
                let keys = |from: &[Key]| {
                    let mut all = from.to_vec();
                    all.sort_unstable();
                    all
                };
                let only = |a: &BTreeMap<u64, u64>, b: &BTreeMap<u64, u64>| -> Vec<Key> {
                    a.keys().filter(|it| !b.contains_key(it)).map(|it| (*it).into()).collect()
                };
                let differing: Vec<Key> = ours
                    .iter()
                    .filter(|(key, value)| theirs.get(key).is_some_and(|it| it != *value))
                    .map(|(key, _)| (*key).into())
                    .collect();
                assert_eq!(keys(&diff.missing_here), only(&theirs, &ours));
                assert_eq!(keys(&diff.missing_there), only(&ours, &theirs));
                assert_eq!(keys(&diff.different), differing);
                assert_eq!(diff.is_empty(), here.root() == there.root());
                check_hash_count(&here, &diff);
                check_symmetry(&diff, &there.diff(&here).unwrap());
            }
        }
    }

    /// Checks the number of hashes sent: at most 1 + 2 d log2 L for d differing leaves, with equality for d
    /// <= 1.
    fn check_hash_count(tree: &Tree, diff: &Diff) {
        let depth = u64::from(tree.shape().depth());
        let most = 1 + 2 * diff.leaves.len() as u64 * depth;
        assert!(diff.hashes() <= most && diff.leaves.len() <= diff.len());
        if diff.leaves.len() <= 1 {
            assert_eq!(diff.hashes(), most);
        }
        let inner = diff.compared.iter().filter(|it| it.differs && u64::from(it.level) < depth).count();
        assert_eq!(diff.hashes(), 1 + 2 * inner as u64);
        assert_eq!(diff.hashes(), diff.compared.len() as u64);
        let turns = diff.messages.iter().enumerate().all(|(i, it)| it.is_answer == (i % 2 == 1));
        assert!(turns && diff.messages.last().unwrap().content == Content::Verdict);
    }

    fn check_symmetry(diff: &Diff, back: &Diff) {
        assert_eq!((&diff.missing_here, &diff.missing_there), (&back.missing_there, &back.missing_here));
        assert_eq!((&diff.different, &diff.compared), (&back.different, &back.compared));
    }

    #[test]
    fn message_sizes_follow_the_protocol() {
        // Sixteen leaves with one key each, hashed with SHA-1. One value differs.
        let shape = Shape::quantiles((0..16u64).map(Key::from).collect(), 16).unwrap();
        let scheme = Scheme::new(Hash::Sha1, Encoding::Framed).unwrap();
        let mut here = Tree::new(scheme, shape).unwrap();
        for key in 0..16u64 {
            here.put(key.into(), "v".into()).unwrap();
        }
        let mut there = here.clone();
        there.put(5u64.into(), "w".into()).unwrap();
        let diff = here.diff(&there).unwrap();
        let bytes: Vec<_> = diff.messages.iter().map(|it| it.bytes).collect();
        // The root; four messages with two hashes and one byte of difference bits; one key; and the final
        // response with one bit and an empty list of extra keys.
        assert_eq!(bytes, [20, 41, 41, 41, 41, 1 + 4 + 4 + 8 + 20, 1 + 4]);
        assert_eq!((diff.hashes(), diff.different), (9, vec![5u64.into()]));
        assert_eq!(diff.scan, Scan { hashes: 16, bytes: 16 * 32 + 2 + 4, copy_bytes: 16 * (8 + 9) });
        let same = here.diff(&here).unwrap();
        assert_eq!((same.hashes(), same.bytes(), same.messages.len()), (1, 21, 2));
    }

    #[test]
    fn all_nodes_are_sent_when_all_leaves_differ() {
        let (mut here, there) = (trees(64).remove(1), trees(64).remove(1));
        for key in 0..200u64 {
            here.put(key.into(), "v".into()).unwrap();
        }
        let diff = here.diff(&there).unwrap();
        assert_eq!((diff.hashes(), diff.missing_there.len()), (127, 200));
    }

    #[test]
    fn trees_of_different_shapes_are_not_compared() {
        let hashed = |leaves, bits, first| {
            let shape = Shape::hashed(leaves, ring::Hash::Xxh3, bits, first, 511).unwrap();
            Tree::new(Scheme::new(Hash::Sha1, Encoding::Framed).unwrap(), shape).unwrap()
        };
        let ours = hashed(8, 9, 0);
        let concatenated = Scheme::new(Hash::Sha1, Encoding::Concatenated).unwrap();
        let sorted = Shape::sorted(vec!["a".into()]).unwrap();
        let others = [
            ("sizes", hashed(4, 9, 0)),
            ("rings", hashed(8, 10, 0)),
            ("ranges", hashed(8, 9, 1)),
            ("hashes", Tree::new(concatenated, ours.shape().clone()).unwrap()),
            ("orders", Tree::new(*ours.scheme(), sorted).unwrap()),
        ];
        for (what, other) in others {
            match ours.diff(&other) {
                Err(Error::Mismatch { what: found, .. }) => assert_eq!(found, what),
                found => panic!("{what}: {found:?}"),
            }
        }
    }
}
