//! The expansion of a chunk of states: the part of breadth-first search that a thread does on its own.
//!
//! [`Chunk::expand`] generates and hashes the successors, and looks them up in the visited set as it was
//! before the batch. Inserting the missing keys in order then shows which successors are new, and
//! [`Chunk::evaluate`] checks the properties in those and encodes their predecessor log.
use std::sync::atomic::{AtomicBool, Ordering};

use super::ancestry::{list_actions, write_entry};
use super::config::Config;
use super::model::{Claim, Model};
use super::poller::Poller;
use super::tally::Tally;
use super::visited::{Key, Visited};

/// Number of successors that are looked up in the visited set together.
const WINDOW: usize = 256;
/// Number of slots in the cache of recent keys.
const RECENT: usize = 4_096;

/// A position in the expansion of a chunk: the index of a parent state, and a step of its expansion. The step
/// is 0 before the first action, `i + 1` at the action with index `i`, and [`END`] after the last action.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Position {
    pub(super) parent: u32,
    pub(super) step: u32,
}

/// The sentinel `step` of a position after a parent's last action.
pub(super) const END: u32 = u32::MAX;

/// The parent and the action that generated a state.
#[derive(Clone, Copy)]
pub(super) struct Origin {
    pub(super) parent: u32,
    pub(super) ordinal: u32,
    kind: u32,
}

impl Origin {
    pub(super) fn position(self) -> Position {
        Position { parent: self.parent, step: self.ordinal + 1 }
    }
}

/// A new state that decides a property, or in which evaluating the property failed.
pub(super) struct Finding<E> {
    pub(super) child: usize,
    pub(super) property: usize,
    pub(super) result: Result<Claim, E>,
}

/// A transition to be added to the stored graph.
#[derive(Clone, Copy)]
pub(super) struct Link<K> {
    pub(super) from: u32,
    pub(super) ordinal: u32,
    pub(super) to: K,
    pub(super) class: Option<u64>,
}

/// The sets in which successors are looked up.
pub(super) struct Known<'a, K> {
    pub(super) visited: &'a Visited<K>,
    /// The visited states of the next depth, which are expanded only after all states of the current depth.
    pub(super) next_level_keys: Option<&'a Visited<K>>,
}

/// A unit of work of the search: consecutive frontier states (the parents), and those of their successors
/// that may be new.
pub(super) struct Chunk<M: Model, K> {
    pub(super) parents: Vec<M::State>,
    /// For each parent: `true` if it had to be expanded fully although the model offered a reduction. Empty
    /// without partial-order reduction.
    pub(super) full: Vec<bool>,
    pub(super) parents_bytes: u64,
    pub(super) tally: Tally,
    /// Number of leading parents whose expansion is complete.
    pub(super) complete: usize,
    /// The index of the first parent without successors, if any.
    pub(super) terminal: Option<u32>,
    pub(super) failure: Option<(Position, M::Error)>,
    pub(super) links: Vec<Link<K>>,

    pub(super) states: Vec<M::State>,
    pub(super) keys: Vec<K>,
    pub(super) origins: Vec<Origin>,
    pub(super) fresh: Vec<AtomicBool>,

    pub(super) states_bytes: u64,
    pub(super) findings: Vec<Finding<M::Error>>,
    /// For each new state and each `eventually` property: whether the property holds in the state.
    pub(super) held: Vec<bool>,
    pub(super) log: Vec<u8>,

    actions: Vec<M::Action>,
    window: Window<M, K>,
    recent: Recent<K>,
}

/// A direct-mapped cache of recent keys, small enough for the CPU's first-level cache. Neighboring states
/// have many successors in common, so it filters out most duplicates. Each cached key was either generated
/// earlier in this chunk or is already in the visited set.
struct Recent<K>(Vec<K>);

impl<K: Key> Recent<K> {
    /// Stores `key` in the cache, and returns `true` if it was already there.
    #[inline]
    fn swap_in(&mut self, key: K) -> bool {
        let slot = &mut self.0[key.spread() as usize % RECENT];
        std::mem::replace(slot, key) == key
    }
}

struct Window<M: Model, K> {
    states: Vec<M::State>,
    keys: Vec<K>,
    origins: Vec<Origin>,
}

impl<M: Model, K: Key> Chunk<M, K> {
    pub(super) fn new() -> Self {
        Self {
            parents: Vec::new(),
            full: Vec::new(),
            parents_bytes: 0,
            tally: Tally::default(),
            complete: 0,
            terminal: None,
            failure: None,
            links: Vec::new(),
            states: Vec::new(),
            keys: Vec::new(),
            origins: Vec::new(),
            fresh: Vec::new(),
            states_bytes: 0,
            findings: Vec::new(),
            held: Vec::new(),
            log: Vec::new(),
            actions: Vec::new(),
            window: Window { states: Vec::new(), keys: Vec::new(), origins: Vec::new() },
            recent: Recent(vec![K::NONE; RECENT]),
        }
    }

    fn begin(&mut self, parents: Vec<M::State>) {
        self.parents = parents;
        self.full.clear();
        self.parents_bytes = 0;
        self.tally.clear();
        (self.complete, self.terminal, self.failure) = (0, None, None);
        self.links.clear();
        self.states.clear();
        self.keys.clear();
        self.origins.clear();
        self.fresh.clear();
        self.states_bytes = 0;
        self.findings.clear();
        self.held.clear();
        self.log.clear();
    }

    /// Fills the chunk with the initial states, as the successors of a virtual root.
    pub(super) fn begin_with(&mut self, initial: Vec<M::State>, keys: Vec<K>) {
        self.begin(Vec::new());
        self.tally.generated = initial.len() as u64;
        self.fresh.extend(initial.iter().map(|_| AtomicBool::new(false)));
        self.origins.extend((0..initial.len() as u32).map(|ordinal| Origin { parent: 0, ordinal, kind: 0 }));
        (self.states, self.keys) = (initial, keys);
    }

    /// Generates all successors of `parents`, and keeps those that are not in the visited set. Returns
    /// `false` if the search was cancelled.
    pub(super) fn expand(
        &mut self,
        parents: Vec<M::State>,
        config: &Config<M>,
        known: &Known<K>,
        poller: &mut Poller,
    ) -> bool {
        self.begin(parents);
        for parent in 0..self.parents.len() {
            self.parents_bytes += config.footprint(&self.parents[parent]);
            let before = self.tally.generated;
            if let Err((step, error)) = self.expand_one(parent, config, known) {
                self.failure = Some((Position { parent: parent as u32, step }, error));
                break;
            }
            self.complete = parent + 1;
            if self.tally.generated == before {
                self.tally.terminal += 1;
                self.terminal.get_or_insert(parent as u32);
            }
            if self.window.keys.len() >= WINDOW {
                self.look_up(known);
            }
            if !poller.tick(self.actions.len() + 1) {
                return false;
            }
        }
        self.look_up(known);
        self.fresh.extend(self.keys.iter().map(|_| AtomicBool::new(false)));
        true
    }

    fn expand_one(
        &mut self,
        parent: usize,
        config: &Config<M>,
        known: &Known<K>,
    ) -> Result<(), (u32, M::Error)> {
        let reduced = config.options.reduction;
        let at_first = |error| (0, error);
        let is_reduced = list_actions(config.model, &self.parents[parent], reduced, &mut self.actions)
            .map_err(at_first)?;
        if is_reduced {
            self.look_up(known);
        }
        if reduced {
            self.full.push(false);
        }
        self.generate(parent, config, is_reduced)?;
        if is_reduced && !self.has_deeper_successor(known) {
            for origin in self.window.origins.drain(..) {
                self.tally.uncount(origin.kind);
            }
            self.window.states.clear();
            self.window.keys.clear();
            self.full[parent] = true;
            list_actions(config.model, &self.parents[parent], false, &mut self.actions).map_err(at_first)?;
            self.generate(parent, config, false)?;
        }
        Ok(())
    }

    /// Returns `true` if some successor buffered in `window` belongs to the next depth, and so is expanded
    /// after all states of the current depth.
    fn has_deeper_successor(&self, known: &Known<K>) -> bool {
        let next_level_keys =
            |key: K| known.next_level_keys.is_some_and(|next_level_keys| next_level_keys.contains(key));
        self.window.keys.iter().any(|key| next_level_keys(*key) || !known.visited.contains(*key))
    }

    /// Appends the successors of a parent to the `window` buffer. `all` bypasses the cache of recent keys,
    /// which is necessary if the successors may have to be discarded again.
    #[inline]
    fn generate(&mut self, parent: usize, config: &Config<M>, all: bool) -> Result<(), (u32, M::Error)> {
        let Self { parents, actions, tally, window, links, recent, .. } = self;
        let (model, symmetry) = (config.model, config.options.symmetry);
        let state = &parents[parent];
        for (ordinal, action) in actions.iter().enumerate() {
            let step = ordinal as u32 + 1;
            let Some(next) = model.next(state, action).map_err(|error| (step, error))? else { continue };
            let key = K::of(model, &next, symmetry).map_err(|error| (step, error))?;
            let kind = model.kind(action);
            tally.count(kind);
            if config.stores_graph() {
                let class = model.fairness(state, action);
                links.push(Link { from: parent as u32, ordinal: ordinal as u32, to: key, class });
            }
            if !all && recent.swap_in(key) {
                continue;
            }
            window.states.push(next);
            window.keys.push(key);
            window.origins.push(Origin { parent: parent as u32, ordinal: ordinal as u32, kind });
        }
        Ok(())
    }

    /// Drains the `window` buffer, and keeps the successors that are not in the visited set.
    #[inline]
    fn look_up(&mut self, known: &Known<K>) {
        let Window { states, keys, origins } = &mut self.window;
        known.visited.prefetch(keys);
        for ((state, key), origin) in states.drain(..).zip(keys.drain(..)).zip(origins.drain(..)) {
            if !known.visited.contains(key) {
                self.states.push(state);
                self.keys.push(key);
                self.origins.push(origin);
            }
        }
    }

    /// Inserts the candidate successors into `visited`, and marks those that are new.
    pub(super) fn insert(&mut self, visited: &mut Visited<K>) {
        for (key, fresh) in self.keys.iter().zip(&mut self.fresh) {
            *fresh.get_mut() = visited.insert(*key);
        }
    }

    /// Discards the successors that are not new, then counts, checks and logs the rest.
    pub(super) fn evaluate(&mut self, config: &Config<M>, open: &[(usize, Claim)]) {
        let Self { fresh, states, keys, origins, .. } = self;
        retain(states, fresh);
        retain(keys, fresh);
        retain(origins, fresh);
        for state in &self.states {
            self.states_bytes += config.footprint(state);
        }
        if !self.parents.is_empty() {
            for origin in &self.origins {
                self.tally.discover(origin.kind);
            }
        }
        for (property, claim) in open {
            self.findings.extend(self.find(config.model, *property, *claim));
        }
        self.find_held(config);
        self.write_log();
    }

    /// Returns the first new state that decides `property`, or in which evaluating it fails.
    fn find(&self, model: &M, property: usize, claim: Claim) -> Option<Finding<M::Error>> {
        let decides = claim == Claim::Sometimes;
        for (child, state) in self.states.iter().enumerate() {
            match model.holds(property, state) {
                Ok(holds) if holds != decides => {}
                result => return Some(Finding { child, property, result: result.map(|_| claim) }),
            }
        }
        None
    }

    fn find_held(&mut self, config: &Config<M>) {
        for (child, state) in self.states.iter().enumerate() {
            for &property in &config.eventually {
                match config.model.holds(property, state) {
                    Ok(holds) => self.held.push(holds),
                    Err(error) => {
                        self.findings.push(Finding { child, property, result: Err(error) });
                        return;
                    }
                }
            }
        }
    }

    /// Returns the number of predecessor log entries: one per parent, or one for the virtual root.
    pub(super) fn entries(&self) -> usize {
        self.parents.len().max(1)
    }

    fn write_log(&mut self) {
        self.log.clear();
        let mut rest = &self.origins[..];
        for parent in 0..self.entries() {
            let count = rest.iter().take_while(|origin| origin.parent as usize == parent).count();
            let (children, remaining) = rest.split_at(count);
            let full = self.full.get(parent).is_some_and(|full| *full);
            write_entry(&mut self.log, full, children.iter().map(|origin| origin.ordinal));
            rest = remaining;
        }
    }

    /// Discards all results after `position`, and all but the first `children` new states.
    pub(super) fn cut(&mut self, config: &Config<M>, position: Position, children: usize) {
        self.states.truncate(children);
        self.keys.truncate(children);
        self.origins.truncate(children);
        self.held.truncate(children * config.eventually.len());
        self.states_bytes = self.states.iter().map(|state| config.footprint(state)).sum();
        // A parent whose expansion was cut short is incomplete, so its transitions are dropped.
        self.complete = position.parent as usize + usize::from(position.step == END);
        self.links.retain(|link| (link.from as usize) < self.complete);
        if self.parents.is_empty() {
            self.tally.generated = position.step.min(self.tally.generated as u32).into();
        } else {
            self.recount(config, position);
            self.parents.truncate(position.parent as usize + 1);
            let expanded = &self.parents[..self.complete];
            self.parents_bytes = expanded.iter().map(|parent| config.footprint(parent)).sum();
        }
        self.write_log();
    }

    fn recount(&mut self, config: &Config<M>, position: Position) {
        self.tally.clear();
        for (number, parent) in self.parents.iter().enumerate().take(position.parent as usize + 1) {
            let last = if number == position.parent as usize { position.step } else { END };
            let full = self.full.get(number).is_some_and(|full| *full);
            if list_actions(config.model, parent, config.options.reduction && !full, &mut self.actions)
                .is_err()
            {
                continue;
            }
            let before = self.tally.generated;
            for action in self.actions.iter().take(last as usize) {
                if let Ok(Some(_)) = config.model.next(parent, action) {
                    self.tally.count(config.model.kind(action));
                }
            }
            self.tally.terminal += u64::from(last == END && self.tally.generated == before);
        }
        for origin in &self.origins {
            self.tally.discover(origin.kind);
        }
    }
}

/// Keeps the items whose mark is set.
fn retain<T>(items: &mut Vec<T>, marks: &[AtomicBool]) {
    let mut marks = marks.iter();
    items.retain(|_| marks.next().is_some_and(|mark| mark.load(Ordering::Relaxed)));
}
