//! The durable state of a node.
use std::sync::Arc;

use distlab_components::versions::{Actor, Change, Dot, Siblings, Version};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, SortedMap, Storage};
use smallvec::smallvec;

use super::members::Facts;
use super::ring::RingKey;
use super::sharded_map::ShardedMap;

/// The sequence number of the last refused write, by client and lane.
pub type Refusals = SortedMap<(NodeId, u32), u64>;

/// A node's disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(from = "crate::migrations::dynamo::SavedDisk")]
pub struct Disk {
    /// The incarnation number: the number of times that the node has started.
    pub lives: u32,
    /// The incarnation in which the node last started with an empty disk.
    pub blank: u32,
    /// The epoch in which the node issues dots (write IDs) for new keys. It is incremented whenever the node
    /// forgets issued dots.
    pub turn: u32,
    /// The node's membership information.
    pub facts: Facts,
    /// The node's replicas, by key.
    pub copies: ShardedMap<Record>,
    /// The hints that the node stores for other nodes, by key.
    #[serde(with = "distlab_data::shared")]
    pub hints: Arc<SortedMap<RingKey, Hint>>,
    /// The writes that the node has refused. A write that has failed must never take effect, not even if a duplicate
    /// of its request arrives after a restart.
    pub refused: Refusals,
    /// The empty disk of the embedded gossip protocol, which persists nothing.
    #[serde(skip)]
    pub nothing: (),
}

/// One node's replica of a key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Record {
    /// The epoch in which the node issues dots for this key.
    pub turn: u32,
    /// The highest dot count that the node has issued for this key, or 0 if that can be derived from
    /// `siblings`. It is needed because with last write wins, the node's own version can disappear without a
    /// trace.
    #[serde(default)]
    pub named: u32,
    /// The stored versions.
    pub siblings: Siblings,
}

impl Record {
    /// Returns the highest count that the actor `own` has issued for this key.
    pub fn last(&self, own: Actor) -> u32 {
        self.siblings.last(own).max(self.named_by(own))
    }

    fn named_by(&self, own: Actor) -> u32 {
        if own.turn == self.turn { self.named } else { 0 }
    }

    /// Returns the record with `siblings` merged in, or `None` if that changes nothing. `own` is the actor of
    /// this node.
    pub fn with(&self, siblings: &Siblings, own: Actor) -> Option<Self> {
        let merged = self.siblings.merged(siblings);
        let (is_changed, all) = (merged.is_some(), merged.unwrap_or_else(|| self.siblings.clone()));
        // Only the versions that the merge drops can hold a count that would be forgotten.
        let dropped = self.siblings.last_outside(&all, own).max(siblings.last_outside(&all, own));
        let given = self.named_by(own).max(dropped);
        let named = if given > 0 && given > all.last(own) { given } else { 0 };
        (is_changed || named > self.named).then_some(Self { turn: self.turn, named, siblings: all })
    }
}

/// A hint: writes to one key that are stored on behalf of unreachable owners.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Hint {
    /// The owners that have not received the writes yet.
    pub owners: Vec<NodeId>,
    /// The versions, in the same form as in a replica.
    pub record: Record,
}

/// A write to the disk. Each variant carries the new content, and `None` deletes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Write {
    /// Sets [`Disk::lives`], [`Disk::blank`] and [`Disk::turn`].
    Life(u32, u32, u32),
    /// Sets the membership information.
    Facts(Facts),
    /// Sets the replica of a key.
    Record(RingKey, Option<Record>),
    /// Sets the replica of a key that the node no longer owns.
    GiveAway(RingKey, Option<Record>),
    /// Sets the hint for a key.
    Hint(RingKey, Option<Hint>),
    /// Changes the versions of an existing replica.
    Change(Box<(RingKey, Change)>),
    /// Replaces the version with the given dot in an existing replica.
    Replace(RingKey, Dot, Arc<Version>),
    /// Sets the last refused write of a client and lane.
    Refusal((NodeId, u32), Option<u64>),
}

impl Write {
    /// Creates a write that changes the versions of an existing replica.
    pub fn part(place: RingKey, change: Change) -> Self {
        Self::Change(Box::new((place, change)))
    }

    /// Returns the key that the write affects, if any.
    pub fn place(&self) -> Option<&RingKey> {
        match self {
            Self::Life(..) | Self::Facts(_) | Self::Refusal(..) => None,
            Self::Record(place, _) | Self::GiveAway(place, _) | Self::Hint(place, _) => Some(place),
            Self::Change(it) => Some(&it.0),
            Self::Replace(place, ..) => Some(place),
        }
    }

    /// Treats this write as an undo record, and returns the replica that results from applying it to `now`.
    pub fn before(&self, now: Option<&Record>) -> Option<Record> {
        let mut back = match self {
            Self::Record(_, before) => return before.clone(),
            Self::Change(it) => it.1.clone(),
            Self::Replace(_, dot, old) => Change { goes: smallvec![*dot], comes: smallvec![old.clone()] },
            _ => return None,
        };
        let mut before = now?.clone();
        before.siblings.apply(&mut back);
        Some(before)
    }
}

impl Disk {
    /// Returns the actor ID of `node` on this disk in epoch `turn`.
    pub fn actor(&self, node: NodeId, turn: u32) -> Actor {
        Actor { node, disk: self.blank, turn }
    }

    /// Returns the replica of a key.
    pub fn record(&self, place: &RingKey) -> Option<&Record> {
        self.copies.get(place)
    }
}

impl Storage for Disk {
    type Write = Write;

    fn apply(&mut self, write: Write) -> Write {
        match write {
            Write::Life(lives, blank, turn) => Write::Life(
                std::mem::replace(&mut self.lives, lives),
                std::mem::replace(&mut self.blank, blank),
                std::mem::replace(&mut self.turn, turn),
            ),
            Write::Facts(facts) => Write::Facts(std::mem::replace(&mut self.facts, facts)),
            Write::Record(place, record) => {
                let before = self.copies.put(place.clone(), record);
                Write::Record(place, before)
            }
            Write::GiveAway(place, record) => {
                let before = self.copies.put(place.clone(), record);
                Write::GiveAway(place, before)
            }
            Write::Hint(place, hint) => {
                let hints = Arc::make_mut(&mut self.hints);
                let before = hints.set(place.clone(), hint);
                Write::Hint(place, before)
            }
            Write::Change(mut it) => {
                if let Some(record) = self.copies.get_mut(&it.0) {
                    record.siblings.apply(&mut it.1);
                }
                Write::Change(it)
            }
            Write::Replace(place, dot, new) => {
                self.apply(Write::part(place, Change { goes: smallvec![dot], comes: smallvec![new] }))
            }
            Write::Refusal(lane, seq) => Write::Refusal(lane, self.refused.set(lane, seq)),
        }
    }
}

#[cfg(test)]
mod tests {
    use distlab_components::versions::{Context, Rule};

    use super::*;

    fn record(count: i64) -> Record {
        let actor = Actor::new(NodeId(0));
        let version =
            Rule::Dotted.version(&Siblings::default(), &Context::default(), actor, Some(count.into()), 0);
        Record { turn: 1, named: 0, siblings: version.into() }
    }

    #[test]
    fn every_write_can_be_undone() {
        let places = ["a", "b", "c"].map(|it| RingKey::of(it.into()));
        let hint = Hint { owners: vec![NodeId(2)], record: record(7) };
        let mut writes: Vec<Write> = places
            .iter()
            .zip(1..)
            .map(|(it, count)| Write::Record(it.clone(), Some(record(count))))
            .collect();
        writes.extend([
            Write::Life(1, 1, 1),
            Write::Refusal((NodeId(5), 0), Some(1)),
            Write::Refusal((NodeId(5), 0), Some(2)),
            Write::Record(places[0].clone(), None),
            Write::Hint(places[1].clone(), Some(hint)),
            Write::Record(places[1].clone(), Some(record(9))),
            Write::Hint(places[1].clone(), None),
        ]);
        let existing = record(3).siblings;
        for (node, context) in [(1, Context::default()), (2, existing.context())] {
            let actor = Actor::new(NodeId(node));
            let new = Rule::Dotted.version(&Siblings::default(), &context, actor, Some(5.into()), 0);
            let (place, new) = (places[2].clone(), Arc::new(new));
            writes.push(match existing.clone().replace_one(&new) {
                Some(old) => Write::Replace(place, old.dot, new),
                None => Write::part(place, existing.change(&new).unwrap()),
            });
        }
        let (mut disk, mut undo) = (Disk::default(), Vec::new());
        for write in writes {
            let before = disk.clone();
            undo.push((before, disk.apply(write)));
        }
        assert_eq!((disk.copies.len(), disk.record(&places[2]).unwrap().siblings.versions().len()), (2, 2));
        while let Some((before, inverse)) = undo.pop() {
            disk.apply(inverse);
            assert_eq!(disk, before);
        }
    }

    #[test]
    fn replicas_are_found_by_key_and_by_hash_range() {
        let mut disk = Disk::default();
        let places: Vec<RingKey> = (0..300).map(|it| RingKey::of(format!("k{it}").into())).collect();
        for place in &places {
            disk.apply(Write::Record(place.clone(), Some(record(1))));
        }
        let mut sorted = places.clone();
        sorted.sort();
        let (first, last) = (sorted[20].hash, sorted[250].hash);
        let found: Vec<&RingKey> = disk.copies.between(first, last).map(|it| it.0).collect();
        assert_eq!(found, sorted[20..=250].iter().collect::<Vec<_>>());
        assert!(places.iter().all(|it| disk.record(it).is_some()) && disk.copies.len() == 300);
    }
}
