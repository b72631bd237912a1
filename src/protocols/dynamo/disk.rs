//! What survives a crash.
use std::sync::Arc;

use distlab_components::versions::{Actor, Change, Dot, Siblings, Version};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, SortedMap, Storage};
use smallvec::smallvec;

use super::members::Facts;
use super::ring::Place;
use super::shelves::Shelves;

/// A node's disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Disk {
    /// How often the node has come up.
    pub lives: u32,
    /// In which of these lives the disk was blank.
    pub blank: u32,
    /// Under which of its names the node counts new keys: another one whenever it has forgotten what it had given.
    pub turn: u32,
    /// What it knows of members.
    pub facts: Facts,
    /// Its copies.
    pub copies: Shelves<Record>,
    /// What owners have missed.
    #[serde(with = "distlab_data::shared")]
    pub hints: Arc<SortedMap<Place, Hint>>,
    /// The parts of a server keep nothing.
    #[serde(skip)]
    pub nothing: (),
}

/// A copy of a key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Record {
    /// Under which of its names the node counts its writes to this key.
    pub turn: u32,
    /// How far it has counted, if the versions do not tell: where the last write wins, its own may be gone without a trace.
    #[serde(default)]
    pub named: u32,
    /// The versions.
    pub siblings: Siblings,
}

impl Record {
    /// How many of its writes to this key the node has counted under a name.
    pub fn last(&self, own: Actor) -> u32 {
        let named = if own.turn == self.turn { self.named } else { 0 };
        self.siblings.last(own).max(named)
    }

    /// With more versions, on the disk of a node that counts as `own`; none if that changes nothing.
    pub fn with(&self, siblings: &Siblings, own: Actor) -> Option<Self> {
        let merged = self.siblings.merged(siblings);
        let (is_changed, all) = (merged.is_some(), merged.unwrap_or_else(|| self.siblings.clone()));
        let given = self.last(own).max(siblings.last(own));
        let named = if given > all.last(own) { given } else { 0 };
        (is_changed || named > self.named).then_some(Self { turn: self.turn, named, siblings: all })
    }
}

/// What owners of a key have missed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Hint {
    /// Who has missed it.
    pub owners: Vec<NodeId>,
    /// The versions, as a copy has them.
    pub record: Record,
}

/// A change of a disk: what is there afterwards.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Write {
    /// Lives, the blank one among them, and the name for new keys.
    Life(u32, u32, u32),
    /// What is known of members.
    Facts(Facts),
    /// A copy of a key.
    Record(Place, Option<Record>),
    /// A copy of a key that others own now.
    GiveAway(Place, Option<Record>),
    /// What owners have missed of a key.
    Hint(Place, Option<Hint>),
    /// What changes of a copy that is there.
    Change(Box<(Place, Change)>),
    /// The same where one version goes, and one comes.
    Replace(Place, Dot, Arc<Version>),
}

impl Write {
    /// A change of a copy that is there.
    pub fn part(place: Place, change: Change) -> Self {
        Self::Change(Box::new((place, change)))
    }

    /// The key that it is about, if it is about one.
    pub fn place(&self) -> Option<&Place> {
        match self {
            Self::Life(..) | Self::Facts(_) => None,
            Self::Record(place, _) | Self::GiveAway(place, _) | Self::Hint(place, _) => Some(place),
            Self::Change(it) => Some(&it.0),
            Self::Replace(place, ..) => Some(place),
        }
    }

    /// The copy of a key that it would bring back, where there is another one now.
    pub fn before(&self, now: Option<&Record>) -> Option<Record> {
        let mut back = match self {
            Self::Record(_, before) => return before.clone(),
            Self::Change(it) => it.1.clone(),
            Self::Replace(_, dot, old) => Change { goes: smallvec![*dot], comes: smallvec![old.clone()] },
            _ => return None,
        };
        let mut before = now?.clone();
        before.siblings.make(&mut back);
        Some(before)
    }
}

impl Disk {
    /// Under which name the node counts.
    pub fn actor(&self, node: NodeId, turn: u32) -> Actor {
        Actor { node, disk: self.blank, turn }
    }

    /// The copy of a key.
    pub fn record(&self, place: &Place) -> Option<&Record> {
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
                let before = match hint {
                    Some(hint) => hints.insert(place.clone(), hint),
                    None => hints.remove(&place),
                };
                Write::Hint(place, before)
            }
            Write::Change(mut it) => {
                if let Some(record) = self.copies.get_mut(&it.0) {
                    record.siblings.make(&mut it.1);
                }
                Write::Change(it)
            }
            Write::Replace(place, dot, new) => {
                self.apply(Write::part(place, Change { goes: smallvec![dot], comes: smallvec![new] }))
            }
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
    fn every_write_can_be_taken_back() {
        let places = ["a", "b", "c"].map(|it| Place::of(it.into()));
        let hint = Hint { owners: vec![NodeId(2)], record: record(7) };
        let mut writes: Vec<Write> = places
            .iter()
            .zip(1..)
            .map(|(it, count)| Write::Record(it.clone(), Some(record(count))))
            .collect();
        writes.extend([
            Write::Life(1, 1, 1),
            Write::Record(places[0].clone(), None),
            Write::Hint(places[1].clone(), Some(hint)),
            Write::Record(places[1].clone(), Some(record(9))),
            Write::Hint(places[1].clone(), None),
        ]);
        let there = record(3).siblings;
        for (node, context) in [(1, Context::default()), (2, there.context())] {
            let actor = Actor::new(NodeId(node));
            let new = Rule::Dotted.version(&Siblings::default(), &context, actor, Some(5.into()), 0);
            let (place, new) = (places[2].clone(), Arc::new(new));
            writes.push(match there.clone().succeed(&new) {
                Some(old) => Write::Replace(place, old.dot, new),
                None => Write::part(place, there.change(&new).unwrap()),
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
    fn copies_are_found_by_their_places() {
        let mut disk = Disk::default();
        let places: Vec<Place> = (0..300).map(|it| Place::of(format!("k{it}").into())).collect();
        for place in &places {
            disk.apply(Write::Record(place.clone(), Some(record(1))));
        }
        let mut sorted = places.clone();
        sorted.sort();
        let (first, last) = (sorted[20].hash, sorted[250].hash);
        let found: Vec<&Place> = disk.copies.between(first, last).map(|it| it.0).collect();
        assert_eq!(found, sorted[20..=250].iter().collect::<Vec<_>>());
        assert!(places.iter().all(|it| disk.record(it).is_some()) && disk.copies.len() == 300);
    }
}
