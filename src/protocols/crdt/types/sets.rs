//! The two-phase set and the observed-remove set, which also implements the multi-value register.
use distlab_components::versions::{Dot, DotSet, Run};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{SortedMap, SortedSet, Value};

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
        self.added.extend(other.added.iter().cloned());
        if !config.breaks(Mutant::DropTombstones) {
            self.removed.extend(other.removed.iter().cloned());
        }
    }
}

/// A set that tags each addition with its dot. It needs no tombstones: an addition has been removed if its
/// dot is in `context` but not in `elements`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct OrSet {
    pub elements: SortedMap<Dot, Value>,
    /// The causal context: the dots of all known updates.
    context: DotSet,
}

impl OrSet {
    pub fn dots_of(&self, element: &Value) -> Vec<Dot> {
        self.elements.iter().filter(|it| it.1 == element).map(|it| *it.0).collect()
    }

    /// Removes the `observed` additions and adds `element`. This does not commute with those additions, so it
    /// needs causal delivery.
    pub fn replace(&mut self, dot: Dot, observed: &[Dot], element: Option<&Value>) {
        for removed in observed {
            self.elements.remove(removed);
            self.context = self.context.with(None, *removed);
        }
        self.elements.extend(element.map(|it| (dot, it.clone())));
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
            self.elements.remove(dot);
        }
        for (dot, element) in &other.elements {
            if !self.context.has(*dot) || is_union {
                self.elements.insert(*dot, element.clone());
            }
        }
        self.context.join(&other.context);
    }
}
