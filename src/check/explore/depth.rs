//! Single-threaded depth-first search.
//!
//! Apart from the visited set, only the current path is stored, so a counterexample needs no reconstruction.
//! It is rarely a shortest one. With a depth limit, a state may be found at the end of a long path and later
//! by a shorter one, from which more states are within the limit. The state is then expanded again, so that
//! the search visits the same states as breadth-first search.
//!
//! **Partial-order reduction.** A state is expanded with a reduced set of actions only if one of the
//! resulting successors has not been visited yet. Each such successor is discovered later than its
//! predecessor, so following them reaches a fully expanded state after finitely many steps (the same argument
//! as in [`breadth`](super::breadth)).
use hashbrown::HashTable;

use super::ancestry::{Path, list_actions};
use super::config::{Config, Verdict, counterexample};
use super::expand::Link;
use super::finish::SearchResult;
use super::model::{Claim, Model};
use super::poller::Poller;
use super::report::{Failed, Level, Progress, Report, Stopped};
use super::stored::{self, StoredGraph};
use super::tally::Tally;
use super::visited::{Key, TableSize, Visited};

/// Number of actions tried between two progress updates.
const STEPS_PER_UPDATE: usize = 32;

/// The visited set. With a depth limit it also stores the smallest depth at which each state was reached.
enum VisitedSet<K> {
    Keys(Visited<K>),
    WithDepths(HashTable<(K, u32)>),
}

/// The result of reaching a state.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Visit {
    /// The state had not been visited.
    New,
    /// The state had been reached only at the depth limit, and can now be expanded.
    Expandable,
    /// The state is at a smaller depth than before, so more states may be within the limit.
    Shallower,
    Known,
}

impl<K: Key> VisitedSet<K> {
    fn contains(&self, key: K) -> bool {
        match self {
            Self::Keys(visited) => visited.contains(key),
            Self::WithDepths(depths) => depths.find(key.spread(), |it| it.0 == key).is_some(),
        }
    }

    /// Records that a state was reached at `depth`. States at depth `limit` are not expanded.
    fn reach(&mut self, key: K, depth: u32, limit: Option<u32>) -> Visit {
        match self {
            Self::Keys(visited) => {
                if visited.insert(key) {
                    Visit::New
                } else {
                    Visit::Known
                }
            }
            Self::WithDepths(depths) => {
                if let Some((_, known)) = depths.find_mut(key.spread(), |it| it.0 == key) {
                    let before = std::mem::replace(known, depth.min(*known));
                    return match () {
                        () if depth >= before => Visit::Known,
                        () if Some(before) == limit => Visit::Expandable,
                        () => Visit::Shallower,
                    };
                }
                depths.insert_unique(key.spread(), (key, depth), |it| it.0.spread());
                Visit::New
            }
        }
    }
}

/// A state on the current path.
struct Frame<M: Model> {
    state: M::State,
    /// The enabled actions, of which the first `tried` have been tried.
    actions: Vec<M::Action>,
    tried: usize,
    /// `true` once an action has produced a successor.
    has_successor: bool,
    /// `true` if this is the first expansion of the state.
    first: bool,
    /// The state's index in the stored graph; `None` if its transitions are not to be stored, as when it is
    /// expanded a second time.
    number: Option<u32>,
    bytes: u64,
}

struct Depth<'a, M: Model, K> {
    config: &'a Config<'a, M>,
    seen: VisitedSet<K>,
    stack: Vec<Frame<M>>,
    spare: Vec<Vec<M::Action>>,
    stored: Option<StoredGraph<M, K>>,
    tally: Tally,
    verdict: Verdict<M>,
    levels: Vec<Level>,
    distinct: u64,
    table: TableSize,
    stack_bytes: u64,
    stored_bytes: u64,
    peak_bytes: u64,
    stopped: Option<Stopped>,
    /// Number of states that were not expanded because they lie at the depth limit.
    too_deep: u64,
}

impl<'a, M: Model, K: Key> Depth<'a, M, K> {
    fn new(config: &'a Config<'a, M>) -> Self {
        let limited = config.options.limits.depth.is_some();
        Self {
            config,
            seen: if limited {
                VisitedSet::WithDepths(HashTable::new())
            } else {
                VisitedSet::Keys(Visited::new())
            },
            stack: Vec::new(),
            spare: Vec::new(),
            stored: config.stores_graph().then(StoredGraph::new),
            tally: Tally::default(),
            verdict: Verdict::new(config),
            levels: Vec::new(),
            distinct: 0,
            table: TableSize::new::<K>(),
            stack_bytes: 0,
            stored_bytes: 0,
            peak_bytes: 0,
            stopped: None,
            too_deep: 0,
        }
    }

    fn run(&mut self, poller: &mut Poller) -> Result<(), Failed<M>> {
        let initial = self.config.model.initial().map_err(|error| Path::new().failed(error))?;
        let mut roots = Vec::new();
        // Register all initial states before expanding any, so that they get the first numbers.
        for state in initial {
            let key = K::of(self.config.model, &state, self.config.options.symmetry);
            let key = key.map_err(|error| Failed { error, states: vec![state.clone()], actions: vec![] })?;
            self.level(1).generated += 1;
            self.tally.generated += 1;
            let number = self.distinct as u32;
            if self.arrive(&state, key, 1)? == Visit::New && self.config.options.limits.depth != Some(1) {
                roots.push((state, number));
            }
            if self.stopped.is_some() {
                return Ok(());
            }
        }
        if let Some(stored) = &mut self.stored {
            stored.all_initial();
        }
        for (state, number) in roots {
            self.push(state, true, Some(number))?;
            while self.stopped.is_none() && !self.stack.is_empty() {
                self.publish_progress(poller);
                for _ in 0..STEPS_PER_UPDATE {
                    if self.stopped.is_none() && !self.stack.is_empty() {
                        self.step()?;
                    }
                }
                if !poller.tick(STEPS_PER_UPDATE) {
                    self.stopped = Some(Stopped::Cancelled);
                }
            }
            if self.stopped.is_some() {
                return Ok(());
            }
        }
        self.stopped = (self.too_deep > 0).then_some(Stopped::Depth);
        Ok(())
    }

    fn level(&mut self, depth: usize) -> &mut Level {
        if self.levels.len() < depth {
            self.levels.resize(depth, Level { distinct: 0, generated: 0 });
        }
        &mut self.levels[depth - 1]
    }

    /// Returns the current path, extended by `last` if given.
    fn path(&self, last: Option<&M::State>) -> Path<M> {
        let last = last.cloned();
        let states = self.stack.iter().map(|frame| frame.state.clone());
        let mut actions: Vec<_> = self
            .stack
            .iter()
            .filter_map(|frame| frame.actions.get(frame.tried.checked_sub(1)?))
            .cloned()
            .collect();
        let states: Vec<_> = states.chain(last).collect();
        actions.truncate(states.len().saturating_sub(1));
        Path { states, actions }
    }

    /// Tries the next action of the state on top of the stack.
    fn step(&mut self) -> Result<(), Failed<M>> {
        let (depth, config) = (self.stack.len() + 1, self.config);
        let more = self.bytes(self.distinct) + stored::link_bytes::<K>();
        let frame = self.stack.last_mut().expect("the path is not empty");
        let Some(action) = frame.actions.get(frame.tried) else { return self.pop() };
        let ordinal = frame.tried as u32;
        frame.tried += 1;
        let reached = config.model.next(&frame.state, action).and_then(|next| {
            let Some(next) = next else { return Ok(None) };
            Ok(Some((K::of(config.model, &next, config.options.symmetry)?, next)))
        });
        let (key, next) = match reached {
            Ok(Some(reached)) => reached,
            Ok(None) => return Ok(()),
            Err(error) => return Err(self.failed_in_transition(error)),
        };
        frame.has_successor = true;
        let kind = config.model.kind(action);
        if let (Some(stored), Some(from)) = (&mut self.stored, frame.number) {
            if more > config.options.limits.memory_bytes {
                self.stopped = Some(Stopped::Memory);
                return Ok(());
            }
            let class = config.model.fairness(&frame.state, action);
            stored.link([Link { from, ordinal, to: key, class }].into_iter());
            self.stored_bytes += stored::link_bytes::<K>();
        }
        self.tally.count(kind);
        self.level(depth).generated += 1;
        let number = self.distinct as u32;
        let visit = self.arrive(&next, key, depth)?;
        if visit == Visit::New {
            self.tally.discover(kind);
        }
        let near = config.options.limits.depth.is_none_or(|limit| depth < limit as usize);
        match visit {
            _ if !near || self.stopped.is_some() => Ok(()),
            Visit::Known => Ok(()),
            Visit::Shallower => self.push(next, false, None),
            Visit::Expandable => self.push(next, true, self.number_of(key)),
            Visit::New => self.push(next, true, Some(number)),
        }
    }

    /// Records that `state` was reached at `depth`, and checks the limits and properties if it is new.
    fn arrive(&mut self, state: &M::State, key: K, depth: usize) -> Result<Visit, Failed<M>> {
        let limits = &self.config.options.limits;
        let bytes = self.config.footprint(state);
        let more = match self.stored {
            Some(_) => stored::state_bytes::<K>(self.config.eventually.len()) + bytes,
            None => 0,
        };
        let too_many = limits.states == Some(self.distinct);
        let too_large = self.bytes(self.distinct + 1) + more > limits.memory_bytes;
        if (too_many || too_large) && !self.seen.contains(key) {
            self.stopped = Some(if too_many { Stopped::States } else { Stopped::Memory });
            return Ok(Visit::Known);
        }
        let visit = self.seen.reach(key, depth as u32, limits.depth);
        match visit {
            Visit::New => {
                self.too_deep += u64::from(limits.depth == Some(depth as u32));
                self.stored_bytes += more;
                self.discover(state, key, depth)?;
            }
            Visit::Expandable => self.too_deep -= 1,
            Visit::Shallower | Visit::Known => {}
        }
        Ok(visit)
    }

    /// Returns the number of a visited state in the stored graph, or `None` if no graph is stored.
    fn number_of(&self, key: K) -> Option<u32> {
        self.stored.as_ref().and_then(|stored| stored.number_of(key))
    }

    fn failed_in_transition(&self, error: M::Error) -> Failed<M> {
        let mut path = self.path(None);
        let last = self.stack.last().and_then(|frame| frame.actions.get(frame.tried.checked_sub(1)?));
        path.actions.extend(last.cloned());
        path.failed(error)
    }

    /// Counts, stores and checks a new state.
    fn discover(&mut self, state: &M::State, key: K, depth: usize) -> Result<(), Failed<M>> {
        self.distinct += 1;
        self.level(depth).distinct += 1;
        let mut held = Vec::new();
        if self.stored.is_some() {
            for &property in &self.config.eventually {
                let holds = self.config.model.holds(property, state);
                held.push(holds.map_err(|error| self.path(Some(state)).failed(error))?);
            }
        }
        if let Some(stored) = &mut self.stored {
            stored.add(std::slice::from_ref(state), &[key], &held);
        }
        self.check_properties(state)
    }

    fn check_properties(&mut self, state: &M::State) -> Result<(), Failed<M>> {
        let mut next = 0;
        while let Some(&(property, claim)) = self.verdict.open.get(next) {
            let holds = self.config.model.holds(property, state);
            let holds = holds.map_err(|error| self.path(Some(state)).failed(error))?;
            match claim {
                Claim::Sometimes if holds => self.verdict.seen(property),
                Claim::Always if !holds => {
                    let path = self.path(Some(state));
                    self.verdict.refuted(counterexample(Some(property), path));
                }
                _ => next += 1,
            }
            if self.verdict.is_done() {
                self.stopped = Some(Stopped::Counterexample);
                return Ok(());
            }
        }
        Ok(())
    }

    fn push(&mut self, state: M::State, first: bool, number: Option<u32>) -> Result<(), Failed<M>> {
        let mut actions = self.spare.pop().unwrap_or_default();
        if let Err(error) = self.actions_to_try(&state, &mut actions) {
            return Err(self.path(Some(&state)).failed(error));
        }
        let bytes =
            self.config.footprint(&state) + (size_of::<Frame<M>>() + size_of_val(&actions[..])) as u64;
        if self.bytes(self.distinct) + bytes > self.config.options.limits.memory_bytes {
            self.stopped = Some(Stopped::Memory);
            return Ok(());
        }
        self.stack_bytes += bytes;
        self.peak_bytes = self.peak_bytes.max(self.bytes(self.distinct));
        self.stack.push(Frame { state, actions, tried: 0, has_successor: false, first, number, bytes });
        Ok(())
    }

    /// Replaces `actions` with the actions to try in `state`. Partial-order reduction applies only if one of
    /// the remaining actions leads to an unvisited state (see the module documentation).
    fn actions_to_try(&self, state: &M::State, actions: &mut Vec<M::Action>) -> Result<(), M::Error> {
        let (model, options) = (self.config.model, &self.config.options);
        if !list_actions(model, state, options.reduction, actions)? {
            return Ok(());
        }
        for action in actions.iter() {
            if let Some(next) = model.next(state, action)?
                && !self.seen.contains(K::of(model, &next, options.symmetry)?)
            {
                return Ok(());
            }
        }
        list_actions(model, state, false, actions).map(|_| ())
    }

    fn pop(&mut self) -> Result<(), Failed<M>> {
        let frame = self.stack.last().expect("the path is not empty");
        if let (Some(stored), Some(number)) = (&mut self.stored, frame.number) {
            stored.expanded(self.config.model, number as usize);
        }
        if !frame.has_successor && frame.first {
            self.tally.terminal += 1;
            if self.verdict.deadlock {
                let path = self.path(None);
                self.verdict.refuted(counterexample(None, path));
                if self.verdict.is_done() {
                    self.stopped = Some(Stopped::Counterexample);
                }
            }
        }
        if let Some(frame) = self.stack.pop() {
            self.stack_bytes -= frame.bytes;
            self.spare.push(frame.actions);
        }
        Ok(())
    }

    /// Returns the memory use in bytes with `distinct` states in the visited set.
    fn bytes(&self, distinct: u64) -> u64 {
        let table = match self.seen {
            VisitedSet::Keys(_) => self.table.clone().bytes(distinct),
            // The table doubles when it is 7/8 full, and has one control byte per entry.
            VisitedSet::WithDepths(_) => {
                (distinct * 8 / 7 + 1).next_power_of_two() * (size_of::<(K, u32)>() as u64 + 1)
            }
        };
        table + self.stack_bytes + self.stored_bytes
    }

    fn publish_progress(&self, poller: &Poller) {
        poller.shared.publish(Progress {
            distinct: self.distinct,
            generated: self.tally.generated,
            depth: self.levels.len() as u32,
            frontier: self.stack.len() as u64,
            memory_bytes: self.bytes(self.distinct),
        });
    }
}

/// Runs a depth-first search of the reachable states.
pub(super) fn explore<M: Model, K: Key>(
    config: &Config<M>,
    poller: &mut Poller,
) -> Result<Report<M>, Failed<M>> {
    let mut search = Depth::<M, K>::new(config);
    search.run(poller)?;
    search.levels.pop_if(|level| level.distinct == 0);
    let Depth { stored, tally, verdict, levels, distinct, stopped, peak_bytes, .. } = search;
    let depth = levels.len() as u32;
    let found = SearchResult { distinct, tally, depth, levels, stopped, memory_bytes: peak_bytes };
    Ok(found.report(config, verdict, stored))
}
