//! The state graph in memory. It is stored for liveness checking, or if the caller asks for it.
use hashbrown::HashTable;

use super::ancestry::list_actions;
use super::config::Config;
use super::expand::Link;
use super::fair::{DEFERRED, Edge, Transitions};
use super::model::Model;
use super::report::Graph;
use super::visited::Key;

/// The states in the order of discovery, and the transitions between them.
pub(super) struct StoredGraph<M: Model, K> {
    pub(super) states: Vec<M::State>,
    keys: Vec<K>,
    /// Maps a key to the number of its state.
    numbers: HashTable<u32>,
    /// For each state and each `eventually` property: whether the property holds in the state.
    held: Vec<bool>,
    /// For each state: `true` if all its transitions are known.
    expanded: Vec<bool>,
    links: Vec<Link<K>>,
    initial: usize,
}

/// Returns the approximate size of a transition in bytes, including its copy in the adjacency lists.
pub(super) fn link_bytes<K>() -> u64 {
    (size_of::<Link<K>>() + size_of::<Edge>() + size_of::<u32>()) as u64
}

/// Returns the approximate overhead per stored state in bytes, given the number of `eventually` properties.
pub(super) fn state_bytes<K>(eventually: usize) -> u64 {
    (size_of::<K>() + eventually + 64) as u64
}

impl<M: Model, K: Key> StoredGraph<M, K> {
    pub(super) fn new() -> Self {
        Self {
            states: Vec::new(),
            keys: Vec::new(),
            numbers: HashTable::new(),
            held: Vec::new(),
            expanded: Vec::new(),
            links: Vec::new(),
            initial: 0,
        }
    }

    /// Adds new states. `held` has one element for each state and each `eventually` property.
    pub(super) fn add(&mut self, states: &[M::State], keys: &[K], held: &[bool]) {
        self.states.extend_from_slice(states);
        for key in keys {
            let number = self.keys.len() as u32;
            self.keys.push(*key);
            self.numbers.insert_unique(key.spread(), number, |it| self.keys[*it as usize].spread());
        }
        self.held.extend_from_slice(held);
        self.expanded.resize(self.states.len(), false);
    }

    /// Marks all states added so far as initial.
    pub(super) fn all_initial(&mut self) {
        self.initial = self.states.len();
    }

    pub(super) fn link(&mut self, links: impl Iterator<Item = Link<K>>) {
        self.links.extend(links);
    }

    /// Marks `state` as fully expanded, and adds pseudo-edges for its deferred fairness classes.
    pub(super) fn expanded(&mut self, model: &M, state: usize) {
        self.expanded[state] = true;
        let mut classes = Vec::new();
        model.put_off(&self.states[state], &mut classes);
        let (from, to) = (state as u32, self.keys[state]);
        self.links.extend(classes.into_iter().map(|class| Link {
            from,
            ordinal: DEFERRED,
            to,
            class: Some(class),
        }));
    }

    pub(super) fn number_of(&self, key: K) -> Option<u32> {
        self.numbers.find(key.spread(), |it| self.keys[*it as usize] == key).copied()
    }

    /// Returns the adjacency lists of the fully expanded states.
    pub(super) fn transitions(&self) -> Transitions {
        let mut steps: Vec<(u32, Edge)> = self
            .links
            .iter()
            .filter(|link| self.expanded[link.from as usize])
            .filter_map(|link| {
                let to = self.number_of(link.to)?;
                Some((link.from, Edge { to, ordinal: link.ordinal, class: link.class }))
            })
            .collect();
        steps.sort_by_cached_key(|(from, edge)| (*from, edge.ordinal));
        Transitions::new(self.initial, self.expanded.clone(), &steps)
    }

    /// Returns for each state whether the `eventually` property with index `which` (of `count`) holds.
    pub(super) fn held(&self, which: usize, count: usize) -> Vec<bool> {
        self.held.iter().skip(which).step_by(count).copied().collect()
    }

    /// Converts the stored graph to the public [`Graph`], whose edges carry their actions.
    pub(super) fn graph(self, config: &Config<M>, transitions: &Transitions) -> Graph<M> {
        let (mut edges, mut actions) = (Vec::new(), Vec::new());
        for (from, state) in self.states.iter().enumerate() {
            if transitions.edges(from).is_empty()
                || list_actions(config.model, state, false, &mut actions).is_err()
            {
                continue;
            }
            let named = transitions.edges(from).iter().filter_map(|edge| {
                let action = actions.get(edge.ordinal as usize)?;
                Some((from as u32, edge.to, action.clone()))
            });
            edges.extend(named);
        }
        Graph { states: self.states, initial: self.initial, edges }
    }
}
