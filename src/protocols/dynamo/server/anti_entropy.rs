//! Anti-entropy: two owners find the keys on which they differ by comparing Merkle trees, one for each
//! partition.
//!
//! A tree holds the dots of each key's versions, including tombstones (lecture notes, definition 12.5). It is
//! built on first use. After that, a write only marks its key dirty, and the next comparison rehashes the
//! dirty keys and their ancestors.
//!
//! ```text
//!  Compare (roots) --> Compare (children of differing nodes) --> ... --> Leaf (keys) --> Differs --> Store
//! ```
use distlab_components::versions::Stamp;
use distlab_hashing::merkle::{Builder, Encoding, Hash, Key, Scheme, Shape, Tree};
use distlab_hashing::ring;

use super::*;
use crate::dynamo::message::MerkleNode;

/// The Merkle tree of a partition, and the keys that have changed since its last update.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct PartitionTree {
    tree: Tree,
    marked: SortedSet<RingKey>,
}

/// Encodes the dots and timestamps of a key's versions, as the key's value in the tree.
fn encode_versions(siblings: &Siblings) -> Vec<u8> {
    let mut bytes = Vec::new();
    for version in siblings.by_dot() {
        let (dot, actor) = (version.dot, version.dot.actor);
        for number in [actor.node.0, actor.disk, actor.turn, dot.count] {
            bytes.extend(number.to_le_bytes());
        }
        if let Stamp::Time(time) = version.stamp {
            bytes.extend(time.to_le_bytes());
        }
    }
    bytes
}

/// Truncates a hash to its first 128 bits.
fn truncate(hash: &[u8]) -> u128 {
    hash.iter().take(16).fold(0, |number, byte| number << 8 | u128::from(*byte))
}

fn key(place: &RingKey) -> Key {
    Key::from(place.key.as_ref())
}

impl PartitionTree {
    /// Creates an empty tree for the ring positions `first..=last`.
    fn new(leaves: u32, (first, last): (u64, u64)) -> Option<Self> {
        let scheme = Scheme::new(Hash::Blake3, Encoding::Framed).ok()?;
        let shape = Shape::hashed(leaves.into(), ring::Hash::Xxh3, 64, first.into(), last.into()).ok()?;
        Some(Self { tree: Tree::new(scheme, shape).ok()?, marked: SortedSet::new() })
    }

    /// Updates the dirty keys from the disk.
    fn refresh(&mut self, disk: &Disk) {
        let marked = std::mem::take(&mut self.marked);
        let (scheme, shape) = (*self.tree.scheme(), self.tree.shape().clone());
        let Ok(mut builder) = Builder::new(scheme, &shape) else { return };
        for place in marked {
            // Errors can be ignored: they mean that the key is not in the tree and needs no update.
            let _ = match disk.record(&place) {
                Some(record) => builder.push(key(&place), encode_versions(&record.siblings)[..].into()),
                None => self.tree.delete(key(&place)),
            };
        }
        self.tree.extend(builder.finish());
    }

    /// Returns `true` if the key is marked dirty, or if its entry in the tree matches `record`.
    pub fn agrees(&self, place: &RingKey, record: Option<&Record>) -> bool {
        if self.marked.contains(place) {
            return true;
        }
        let Some(mut other) = Self::new(1, (0, u64::MAX)) else { return true };
        if let Some(record) = record {
            let _ = other.tree.put(key(place), encode_versions(&record.siblings)[..].into());
        }
        self.tree.pair(&key(place)).ok() == other.tree.pair(&key(place)).ok()
    }
}

impl Server {
    /// Marks a key dirty in its partition's tree, if that tree exists.
    #[inline]
    pub(super) fn mark_dirty(&mut self, place: &RingKey) {
        if !self.trees.is_empty() {
            self.mark_in_tree(place);
        }
    }

    fn mark_in_tree(&mut self, place: &RingKey) {
        if self.breaks(Mutant::Unmarked) {
            return;
        }
        let part = self.view().ring.part(place.hash) as u32;
        if let Some(cached) = self.trees.get_mut(&part) {
            Arc::make_mut(cached).marked.insert(place.clone());
        }
    }

    /// Returns `true` unless the key's Merkle tree exists and has an entry that is neither dirty nor equal to
    /// `record`.
    pub fn tree_agrees(&self, place: &RingKey, record: Option<&Record>) -> bool {
        let Some(view) = &self.view else { return true };
        let part = view.ring.part(place.hash) as u32;
        self.trees.get(&part).is_none_or(|it| it.agrees(place, record))
    }

    /// Returns the up-to-date tree of a partition, and builds it if necessary.
    fn tree(&mut self, disk: &Disk, part: u32) -> Option<&Tree> {
        let ring = self.view().ring.clone();
        if part as usize >= ring.len() {
            return None;
        }
        let (first, last) = ring.span(part as usize);
        if !self.trees.contains_key(&part) {
            let mut cached = PartitionTree::new(self.config.leaves, (first, last))?;
            cached.marked = disk.copies.between(first, last).map(|(place, _)| place.clone()).collect();
            self.trees.insert(part, Arc::new(cached));
        }
        let cached = self.trees.get_mut(&part)?;
        if !cached.marked.is_empty() {
            Arc::make_mut(cached).refresh(disk);
        }
        Some(&cached.tree)
    }

    /// Starts anti-entropy with the next reachable member, and schedules the next round.
    pub(super) fn compare_with_next(&mut self, cx: &mut Cx<'_, Node>) {
        let members = self.view().ring.members().iter().map(|it| it.node);
        let others: Vec<NodeId> = members.filter(|it| *it != cx.id && !self.down.has(*it)).collect();
        if !others.is_empty() {
            self.compared = self.compared.wrapping_add(1);
            self.compare(cx, others[(self.compared + cx.id.0) as usize % others.len()]);
        }
        if let Some(every) = self.config.compare {
            cx.arm(Timer::Compare, Span::exactly(every));
        }
    }

    /// Starts anti-entropy for all partitions that both nodes own.
    pub(super) fn compare(&mut self, cx: &mut Cx<'_, Node>, with: NodeId) {
        let ring = self.view().ring.clone();
        let both = |part: &usize| ring.owners(*part).contains(&cx.id) && ring.owners(*part).contains(&with);
        let parts: Vec<usize> = (0..ring.len()).filter(both).collect();
        let mut spots = Vec::with_capacity(parts.len());
        for part in parts {
            spots.extend(self.spot(cx.disk(), part as u32, 0, 0));
        }
        self.send_spots(cx, with, spots);
    }

    fn spot(&mut self, disk: &Disk, part: u32, level: u32, index: u32) -> Option<MerkleNode> {
        let hash = truncate(self.tree(disk, part)?.node(level as usize, index as usize)?);
        Some(MerkleNode { part, level, index, hash })
    }

    fn send_spots(&self, cx: &mut Cx<'_, Node>, to: NodeId, spots: Vec<MerkleNode>) {
        if !spots.is_empty() {
            cx.remark("hashes", spots.len() as u64);
            cx.send(to, Msg::Compare { made: self.view().made, spots: spots.into() });
        }
    }

    pub(super) fn on_compare(
        &mut self,
        cx: &mut Cx<'_, Node>,
        from: NodeId,
        made: u32,
        spots: &[MerkleNode],
    ) {
        if made != self.view().made {
            return; // the two nodes use different rings
        }
        let mut below = Vec::new();
        for MerkleNode { part, level, index, hash } in spots {
            let Some(tree) = self.tree(cx.disk(), *part) else { continue };
            let Some(own) = tree.node(*level as usize, *index as usize) else { continue };
            if truncate(own) == *hash {
                continue;
            }
            if *level < tree.shape().depth() {
                for child in [2 * index, 2 * index + 1] {
                    below.extend(self.spot(cx.disk(), *part, level + 1, child));
                }
                continue;
            }
            let keys =
                tree.keys(*index, index + 1).filter_map(|(key, hash)| Some((place(key)?, truncate(hash))));
            let (keys, leaf) = (keys.collect(), (*part, *index));
            cx.send(from, Msg::Leaf { made, leaf, keys });
        }
        self.send_spots(cx, from, below);
    }

    /// Compares the keys of a differing leaf with the local ones, and sends the versions of each key that
    /// differs.
    pub(super) fn on_leaf(
        &mut self,
        cx: &mut Cx<'_, Node>,
        from: NodeId,
        made: u32,
        (part, leaf): (u32, u32),
        keys: &[(RingKey, u128)],
    ) {
        if made != self.view().made {
            return;
        }
        let remote: SortedMap<&RingKey, u128> = keys.iter().map(|(place, hash)| (place, *hash)).collect();
        let Some(tree) = self.tree(cx.disk(), part).filter(|it| (leaf as usize) < it.shape().leaves()) else {
            return;
        };
        let own = tree.keys(leaf, leaf + 1).filter_map(|(key, hash)| Some((place(key)?, truncate(hash))));
        let own: SortedMap<RingKey, u128> = own.collect();
        let differing = own.iter().filter(|(place, hash)| remote.get(place) != Some(hash)).map(|it| it.0);
        let lacking = remote.keys().copied().filter(|it| !own.contains_key(it));
        for place in differing.chain(lacking) {
            let siblings = cx.disk().record(place).map(|it| it.siblings.clone()).unwrap_or_default();
            cx.remark("differs", 0);
            cx.send(from, Msg::Differs(Arc::new(Packet { place: place.clone(), siblings })));
        }
    }

    /// Merges another owner's versions of a key, and sends the result back if that owner lacks any of it.
    pub(super) fn on_differs(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, packet: &Packet) {
        self.accept_replica(cx, packet);
        let Some(record) = cx.disk().record(&packet.place) else { return };
        if packet.siblings.merged(&record.siblings).is_some() {
            let siblings = record.siblings.clone();
            let packet = Packet::to_store(packet.place.clone(), siblings);
            cx.send(from, Msg::Store { request: 0, packet, copy: true, hints: None });
        }
    }
}

/// Converts a tree key back into a [`RingKey`].
fn place(key: &Key) -> Option<RingKey> {
    match key {
        Key::Bytes(bytes, _) => std::str::from_utf8(bytes).ok().map(|it| RingKey::of(it.into())),
        _ => None,
    }
}
