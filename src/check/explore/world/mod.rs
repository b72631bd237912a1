//! Turns a simulated cluster (a `World`) of any protocol into a [`Model`] for the model checker. It covers
//! every order of deliveries, timers, starts, requests and disk syncs, every outcome of a random choice, and
//! faults up to a budget.
//!
//! The model has no time, only order. A timer that is certain to be due before another one fires first, and
//! with [bounded delays](Timing::Synchronous) no timer fires while a message is in flight. The model branches
//! on everything else that the simulator draws at random. Messages and responses wait for preceding disk
//! writes, as they do in the simulator.
//!
//! A state is a short array of integers (`state.rs`). Node states, messages and responses are interned
//! (`intern.rs`), and the result of each input to each node state is memoized (`tables.rs`, `outcomes.rs`).
//! `actions.rs` lists the enabled actions, and `next.rs` computes their successors. A path is reported as a
//! list of [`Step`]s, which `replay.rs` executes in the simulator. No counterexample is reported until
//! `confirm.rs` has seen its violation there.
mod actions;
mod checker;
mod confirm;
mod error;
mod fingerprint;
mod handler;
mod hash;
mod history;
mod incarnations;
mod intern;
mod invariants;
mod kinds;
mod local;
mod next;
mod notices;
mod outcomes;
mod reduce;
mod rename;
mod replay;
mod setup;
mod shrink;
mod start;
mod state;
mod step;
mod symmetry;
mod tables;
mod view;

#[cfg(test)]
mod tests;

use std::sync::atomic::AtomicU8;
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

pub use actions::Action;
pub use checker::Checker;
use distlab_sim::{History, NodeId, OpId, Protocol, Time, World};
pub use error::Failure;
use handler::Machine;
use incarnations::Incarnations;
use invariants::Watched;
use reduce::Reach;
pub use replay::{Replay, ReplayError};
pub use setup::{Budget, Clocks, Messages, Setup, Starts, Timing};
pub use state::State;
use state::{Draft, Layout};
pub use step::Step;
use symmetry::Symmetry;
use tables::Tables;
pub use view::{Operation, View};

use crate::explore::{Claim, Counterexample, Model, Property};

/// The model of all executions of a world, starting from its current state.
pub struct WorldModel<P: Protocol, J: Checker<P>> {
    checker: J,
    setup: Setup<P>,
    /// The world at the start of the search, in which counterexamples are replayed.
    origin: World<P>,
    names: Vec<String>,
    spawned: Vec<P>,
    machines: Vec<Machine>,
    incarnations: Incarnations,
    /// The ways in which the handlers of each node that can crash have used its disk.
    disk_uses: Vec<AtomicU8>,
    /// `true` if nodes can subscribe to notifications of other nodes' crashes ("crash notices").
    watching: bool,
    crashable: Vec<bool>,
    byzantine: Vec<bool>,
    messages: Messages,
    watched: Option<Watched>,
    /// `true` if invariant monitoring was already enabled in the world before the search.
    was_watched: bool,
    ops: Vec<Invocation<P>>,
    scripts: Vec<Script>,
    /// The operations recorded before the search, which starts at simulated time `now`.
    past: History<P>,
    now: Time,
    /// The links that were cut before the search, sorted.
    cut_links: Vec<u32>,
    /// The allowed partitions of the network.
    splits: Vec<Partition>,
    symmetry: Symmetry,
    /// For partial-order reduction: the nodes that each local state can still send to. Computed on first use,
    /// without and with counted incarnations; `None` if the analysis failed.
    reach: [OnceLock<Option<Reach>>; 2],
    properties: Vec<Property>,
    layout: Layout,
    tables: Tables<P>,
    /// The state of the world at the start of the search, before any pending node starts.
    first: Draft,
    failed_handlers: Mutex<FailedHandlers>,
}

/// The handlers that have failed. They are recorded, since a second call could hang or have side effects.
#[derive(Default)]
struct FailedHandlers {
    /// The random choices of the handler that has just failed, until its action is known.
    choices: Option<Vec<u32>>,
    /// The action of each handler, with the state before it and its random choices.
    actions: Vec<(State, Action, Vec<u32>)>,
}

/// An operation that is in progress at the start of the search, or will be invoked.
struct Invocation<P: Protocol> {
    id: OpId,
    node: NodeId,
    call: P::Call,
    label: u32,
}

/// Operations that one node executes sequentially.
struct Script {
    node: NodeId,
    ops: std::ops::Range<usize>,
}

/// A partition of the network. `sides` holds the side of each node: 1 or 2, or 0 for a node that can reach
/// both sides.
struct Partition {
    sides: Vec<u8>,
}

impl Partition {
    fn groups(&self) -> [Vec<NodeId>; 2] {
        [1, 2].map(|side| {
            let on_it = self.sides.iter().enumerate().filter(|(_, it)| **it == side);
            on_it.map(|(node, _)| NodeId(node as u32)).collect()
        })
    }
}

impl<P: Protocol, J: Checker<P>> WorldModel<P, J> {
    /// Returns the user's property checker.
    pub fn checker(&self) -> &J {
        &self.checker
    }

    /// Returns a read-only view of `state`.
    pub fn view<'a>(&'a self, state: &'a State) -> View<'a, P> {
        View::new(self, state)
    }

    /// Returns the number of operations that are in progress at the start or will be invoked.
    pub fn operation_count(&self) -> usize {
        self.ops.len()
    }

    /// Returns the distinct responses that the model's operations have received in the states seen so far.
    pub fn replies(&self) -> impl Iterator<Item = &P::Reply> {
        (0..self.tables.replies.len()).map(|it| &self.tables.replies.get(it).value)
    }

    /// Returns the numbers of distinct node states and distinct messages seen so far.
    pub fn interned_counts(&self) -> (u32, u32) {
        (self.tables.locals.len(), self.tables.messages.len())
    }

    fn failed_handlers(&self) -> MutexGuard<'_, FailedHandlers> {
        self.failed_handlers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<P: Protocol, J: Checker<P>> Model for WorldModel<P, J> {
    type State = State;
    type Action = Action;
    type Error = Failure<J::Error>;

    fn initial(&self) -> Result<Vec<State>, Self::Error> {
        Ok(self.initial_states()?.into_iter().map(|it| it.state).collect())
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) -> Result<(), Self::Error> {
        self.add_actions(&state.0, actions).inspect_err(|_| {
            let mut failed = self.failed_handlers();
            if let (Some(choices), Some(action)) = (failed.choices.take(), actions.last()) {
                failed.actions.push((state.clone(), *action, choices));
            }
        })
    }

    fn next(&self, state: &State, action: &Action) -> Result<Option<State>, Self::Error> {
        Ok(Some(self.after(&state.0, action)))
    }

    fn fingerprint(&self, state: &State, lane: u64) -> u64 {
        self.hash(&state.0, lane)
    }

    fn canonical(&self, state: &State, lane: u64) -> Result<u64, Self::Error> {
        self.canonical_hash(&state.0, lane)
    }

    fn kind(&self, action: &Action) -> u32 {
        action.kind
    }

    fn kind_name(&self, kind: u32) -> String {
        self.name_of(kind)
    }

    fn fairness(&self, state: &State, action: &Action) -> Option<u64> {
        self.class(&state.0, action)
    }

    fn put_off(&self, state: &State, classes: &mut Vec<u64>) {
        self.deferred_timers(&state.0, classes);
    }

    fn reduce(&self, state: &State, actions: &mut Vec<Action>) -> Result<bool, Self::Error> {
        Ok(self.keep_ample_set(&state.0, actions))
    }

    fn properties(&self) -> &[Property] {
        &self.properties
    }

    fn holds(&self, property: usize, state: &State) -> Result<bool, Self::Error> {
        let own = self.checker.properties().len();
        if property < own {
            return self.checker.holds(property, &self.view(state)).map_err(Failure::Judge);
        }
        Ok(!self.has_broken(&state.0, property - own))
    }

    fn needs_refinement(&self) -> bool {
        self.incarnations.must_be_counted()
    }

    fn refine(&self) {
        self.incarnations.count();
    }

    fn confirm(&self, found: &Counterexample<Self>) -> Result<(), Self::Error> {
        self.confirm_in_simulator(found).map(drop)
    }

    fn heap_bytes(&self, state: &State) -> usize {
        size_of_val(&*state.0)
    }
}

/// Returns the checker's properties, followed by a safety property for each monitored invariant.
fn properties(own: &[Property], watched: Option<&Watched>) -> Vec<Property> {
    let invariants = watched.into_iter().flat_map(|it| &it.names);
    let always = invariants.map(|name| Property { name: (*name).to_owned(), claim: Claim::Always });
    own.iter().cloned().chain(always).collect()
}
