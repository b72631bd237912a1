//! The two-phase set and the observed-remove set, which also implements the multi-value register.
use distlab_components::versions::{Dot, DotSet, Run};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Fingerprint, Ghost, SortedMap, SortedSet, Value};
use smallvec::SmallVec;

use crate::crdt::{Config, Mutant};

/// Two grow-only sets. An element is present if it was added and never removed.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TwoPhaseSet {
    pub added: SortedSet<Value>,
    /// The tombstones.
    pub removed: SortedSet<Value>,
}

impl TwoPhaseSet {
    pub fn merge(&mut self, other: &Self, config: &Config) {
        unite(&mut self.added, &other.added);
        if !config.breaks(Mutant::DropTombstones) {
            unite(&mut self.removed, &other.removed);
        }
    }
}

/// Adds the items of `other` to a set. A whole state has few new ones, which one pass over both sets finds.
fn unite(set: &mut SortedSet<Value>, other: &SortedSet<Value>) {
    if other.len() < set.len() / 2 {
        return set.extend(other.iter().cloned());
    }
    let mut known = set.iter().peekable();
    let is_new = |item: &&Value| {
        while known.next_if(|it| it < item).is_some() {}
        known.next_if_eq(item).is_none()
    };
    let new: Vec<Value> = other.iter().filter(is_new).cloned().collect();
    set.extend(new);
}

/// A set that tags each addition with its dot. It needs no tombstones: an addition has been removed if its
/// dot is in `context` but not in `elements`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct OrSet {
    pub elements: SortedMap<Dot, Value>,
    /// The causal context: the dots of all known updates.
    context: DotSet,
    #[serde(skip)]
    additions: Ghost<Additions>,
}

/// The number of additions from which a set indexes them by element, so that no update or trace scans them all.
const MIN_INDEXED: usize = 32;

/// The sorted dots of the additions, by the hash of their element.
type Index = SortedMap<u64, SmallVec<[Dot; 1]>>;

/// The index of a set. Most copies are only sent, so a copy has none until it changes.
#[derive(Debug, Default)]
struct Additions(Option<Box<Index>>);

impl Clone for Additions {
    fn clone(&self) -> Self {
        Self(None)
    }
}

impl OrSet {
    /// Returns the number of distinct elements.
    pub(super) fn size(&self) -> usize {
        self.additions.0.0.as_ref().map_or_else(|| self.count_elements(), |index| index.len())
    }

    fn count_elements(&self) -> usize {
        self.elements.values().map(Fingerprint::of).collect::<SortedSet<u64>>().len()
    }

    fn build_index(&self) -> Index {
        let mut index = Index::new();
        for (dot, element) in &self.elements {
            index.entry(Fingerprint::of(element)).or_default().push(*dot);
        }
        index
    }

    /// Inserts or, for `None`, removes the addition with this dot.
    fn set(&mut self, dot: Dot, element: Option<&Value>) {
        if self.additions.0.0.is_none() && self.elements.len() >= MIN_INDEXED {
            self.additions.0.0 = Some(Box::new(self.build_index()));
        }
        let replaced = self.elements.set(dot, element.cloned());
        let Some(index) = &mut self.additions.0.0 else { return };
        if let Some(hash) = replaced.as_ref().map(Fingerprint::of)
            && let Some(dots) = index.get_mut(&hash)
        {
            dots.retain(|other| *other != dot);
            if dots.is_empty() {
                index.remove(&hash);
            }
        }
        if let Some(element) = element {
            let dots = index.entry(Fingerprint::of(element)).or_default();
            dots.insert(dots.partition_point(|other| *other < dot), dot);
        }
    }

    /// Returns the dots of the additions of `element`, in order.
    pub fn dots_of(&self, element: &Value) -> Vec<Dot> {
        let Some(index) = &self.additions.0.0 else {
            return self.elements.iter().filter(|it| it.1 == element).map(|it| *it.0).collect();
        };
        let dots = index.get(&Fingerprint::of(element)).into_iter().flatten();
        dots.copied().filter(|dot| self.elements.get(dot) == Some(element)).collect()
    }

    /// Removes the `observed` additions and adds `element`. This does not commute with those additions, so it
    /// needs causal delivery.
    pub fn replace(&mut self, dot: Dot, observed: &[Dot], element: Option<&Value>) {
        for removed in observed {
            self.set(*removed, None);
            self.context = self.context.with(None, *removed);
        }
        if element.is_some() {
            self.set(dot, element);
        }
        self.context = self.context.with(None, dot);
    }

    /// Keeps each addition that both sides have, or that one side has and the other has never seen.
    pub fn merge(&mut self, other: &Self, config: &Config) {
        let mut removed: Vec<Dot> = Vec::new();
        for &Run { actor, first, last } in other.context.runs().iter() {
            let seen = self.elements.range(Dot { actor, count: first }..=Dot { actor, count: last });
            removed.extend(seen.map(|it| it.0).filter(|it| !other.elements.contains_key(it)));
        }
        let is_union = config.breaks(Mutant::MergeByUnion);
        for dot in removed.iter().filter(|_| !is_union) {
            self.set(*dot, None);
        }
        for (dot, element) in &other.elements {
            if !self.context.has(*dot) || is_union {
                self.set(*dot, Some(element));
            }
        }
        self.context.join(&other.context);
    }
}
