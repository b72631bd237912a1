//! Anti-entropy: two owners find the keys on which they differ by comparing Merkle trees, one for each part of the ring.
//!
//! Notes, definition 12.5. A tree says of each key which versions there are, with tombstones. It is made when it is first needed.
//! From then on a write only marks its key, and the next comparison hashes what is marked, and what is above.
//!
//! ```text
//!  Compare (roots) --> Compare (below those that differ, from the other one) --> ... --> Leaf (its keys) --> Differs --> Store
//! ```
use distlab_components::versions::Stamp;
use distlab_hashing::merkle::{Builder, Encoding, Hash, Key, Scheme, Shape, Tree};
use distlab_hashing::ring;

use super::*;
use crate::dynamo::message::Spot;

/// The tree of a part, and what has changed since.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Grown {
    tree: Tree,
    marked: SortedSet<Place>,
}

/// What a tree says of a key: the names of its versions.
fn names(siblings: &Siblings) -> Vec<u8> {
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

/// The first half of a hash says enough.
fn short(hash: &[u8]) -> u128 {
    hash.iter().take(16).fold(0, |number, byte| number << 8 | u128::from(*byte))
}

fn key(place: &Place) -> Key {
    Key::from(place.key.as_ref())
}

impl Grown {
    /// An empty tree over some places.
    fn new(leaves: u32, (first, last): (u64, u64)) -> Option<Self> {
        let scheme = Scheme::new(Hash::Blake3, Encoding::Framed).ok()?;
        let shape = Shape::hashed(leaves.into(), ring::Hash::Xxh3, 64, first.into(), last.into()).ok()?;
        Some(Self { tree: Tree::new(scheme, shape).ok()?, marked: SortedSet::new() })
    }

    /// Brings it up to date with what is on the disk.
    fn catch_up(&mut self, disk: &Disk) {
        let marked = std::mem::take(&mut self.marked);
        let (scheme, shape) = (*self.tree.scheme(), self.tree.shape().clone());
        let Ok(mut builder) = Builder::new(scheme, &shape) else { return };
        for place in marked {
            // A key that is not there can neither be added nor taken out: there is nothing to do.
            let _ = match disk.record(&place) {
                Some(record) => builder.push(key(&place), names(&record.siblings)[..].into()),
                None => self.tree.delete(key(&place)),
            };
        }
        self.tree.extend(builder.finish());
    }

    /// Whether it says of a key what the disk says; of one that is marked, it will.
    pub fn agrees(&self, place: &Place, record: Option<&Record>) -> bool {
        if self.marked.contains(place) {
            return true;
        }
        let Some(mut other) = Self::new(1, (0, u64::MAX)) else { return true };
        if let Some(record) = record {
            let _ = other.tree.put(key(place), names(&record.siblings)[..].into());
        }
        self.tree.pair(&key(place)).ok() == other.tree.pair(&key(place)).ok()
    }
}

impl Server {
    /// A key has changed.
    #[inline]
    pub(super) fn mark(&mut self, place: &Place) {
        if !self.trees.is_empty() {
            self.mark_in_tree(place);
        }
    }

    fn mark_in_tree(&mut self, place: &Place) {
        if self.breaks(Mutant::Unmarked) {
            return;
        }
        let part = self.view().ring.part(place.hash) as u32;
        if let Some(grown) = self.trees.get_mut(&part) {
            Arc::make_mut(grown).marked.insert(place.clone());
        }
    }

    /// What the tree of a part says of a key, if there is one.
    pub fn tree_agrees(&self, place: &Place, record: Option<&Record>) -> bool {
        let Some(view) = &self.view else { return true };
        let part = view.ring.part(place.hash) as u32;
        self.trees.get(&part).is_none_or(|it| it.agrees(place, record))
    }

    /// The tree of a part, up to date.
    fn tree(&mut self, disk: &Disk, part: u32) -> Option<&Tree> {
        let ring = self.view().ring.clone();
        if part as usize >= ring.len() {
            return None;
        }
        let (first, last) = ring.span(part as usize);
        if !self.trees.contains_key(&part) {
            let mut grown = Grown::new(self.config.leaves, (first, last))?;
            grown.marked = disk.copies.between(first, last).map(|(place, _)| place.clone()).collect();
            self.trees.insert(part, Arc::new(grown));
        }
        let grown = self.trees.get_mut(&part)?;
        if !grown.marked.is_empty() {
            Arc::make_mut(grown).catch_up(disk);
        }
        Some(&grown.tree)
    }

    /// The time to compare with the next one of the others who can be reached.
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

    /// Compares all parts that both own.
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

    fn spot(&mut self, disk: &Disk, part: u32, level: u32, index: u32) -> Option<Spot> {
        let hash = short(self.tree(disk, part)?.node(level as usize, index as usize)?);
        Some(Spot { part, level, index, hash })
    }

    fn send_spots(&self, cx: &mut Cx<'_, Node>, to: NodeId, spots: Vec<Spot>) {
        if !spots.is_empty() {
            cx.remark("hashes", spots.len() as u64);
            cx.send(to, Msg::Compare { made: self.view().made, spots: spots.into() });
        }
    }

    pub(super) fn on_compare(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, made: u32, spots: &[Spot]) {
        if made != self.view().made {
            return; // they cut the ring in other parts
        }
        let mut below = Vec::new();
        for Spot { part, level, index, hash } in spots {
            let Some(tree) = self.tree(cx.disk(), *part) else { continue };
            let Some(own) = tree.node(*level as usize, *index as usize) else { continue };
            if short(own) == *hash {
                continue;
            }
            if *level < tree.shape().depth() {
                for child in [2 * index, 2 * index + 1] {
                    below.extend(self.spot(cx.disk(), *part, level + 1, child));
                }
                continue;
            }
            let keys =
                tree.keys(*index, index + 1).filter_map(|(key, hash)| Some((place(key)?, short(hash))));
            let (keys, leaf) = (keys.collect(), (*part, *index));
            cx.send(from, Msg::Leaf { made, leaf, keys });
        }
        self.send_spots(cx, from, below);
    }

    /// Another owner lists the keys of a leaf that differs.
    pub(super) fn on_leaf(
        &mut self,
        cx: &mut Cx<'_, Node>,
        from: NodeId,
        made: u32,
        (part, leaf): (u32, u32),
        keys: &[(Place, u128)],
    ) {
        if made != self.view().made {
            return;
        }
        let theirs: SortedMap<&Place, u128> = keys.iter().map(|(place, hash)| (place, *hash)).collect();
        let Some(tree) = self.tree(cx.disk(), part).filter(|it| (leaf as usize) < it.shape().leaves()) else {
            return;
        };
        let own = tree.keys(leaf, leaf + 1).filter_map(|(key, hash)| Some((place(key)?, short(hash))));
        let own: SortedMap<Place, u128> = own.collect();
        let unlike = own.iter().filter(|(place, hash)| theirs.get(place) != Some(hash)).map(|it| it.0);
        let lacking = theirs.keys().copied().filter(|it| !own.contains_key(it));
        for place in unlike.chain(lacking) {
            let siblings = cx.disk().record(place).map(|it| it.siblings.clone()).unwrap_or_default();
            cx.remark("differs", 0);
            cx.send(from, Msg::Differs(Arc::new(Packet { place: place.clone(), siblings })));
        }
    }

    /// What another owner has of a key on which the two differ.
    pub(super) fn on_differs(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, packet: &Packet) {
        self.take_copy(cx, packet);
        let Some(record) = cx.disk().record(&packet.place) else { return };
        if packet.siblings.merged(&record.siblings).is_some() {
            let siblings = record.siblings.clone();
            let packet = Packet::to_store(packet.place.clone(), siblings);
            cx.send(from, Msg::Store { request: 0, packet, copy: true, hints: None });
        }
    }
}

/// The place of a key of a tree.
fn place(key: &Key) -> Option<Place> {
    match key {
        Key::Bytes(bytes, _) => std::str::from_utf8(bytes).ok().map(|it| Place::of(it.into())),
        _ => None,
    }
}
