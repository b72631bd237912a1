//! The results of a search.
use super::model::{Model, Property};

/// The progress of a running search.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// Number of distinct states found so far.
    pub distinct: u64,
    /// Number of states generated so far, including duplicates.
    pub generated: u64,
    /// The depth reached so far, in states.
    pub depth: u32,
    /// Number of distinct states that have not been fully expanded yet.
    pub frontier: u64,
    /// Current memory use in bytes.
    pub memory_bytes: u64,
}

/// The reason why a search stopped before visiting every state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stopped {
    /// A counterexample was found.
    Counterexample,
    /// The depth limit was reached.
    Depth,
    /// The limit on distinct states was reached.
    States,
    /// The memory limit was reached.
    Memory,
    /// The progress callback cancelled the search.
    Cancelled,
    /// All random walks have finished. They never cover the state space exhaustively.
    Walks,
    /// No limit was reached, but the model left out some of its behavior.
    Omitted,
}

/// The state counts of one depth.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Level {
    /// Number of distinct states first reached at this depth.
    pub distinct: u64,
    /// Number of states generated at this depth, including duplicates.
    pub generated: u64,
}

/// The result of a search.
pub struct Report<M: Model> {
    /// Number of distinct states visited; 0 for random walks, which do not track them.
    pub distinct: u64,
    /// Number of states generated: the initial states plus one per transition, including duplicates.
    pub generated: u64,
    /// Length in states of the longest path by which a state was first reached.
    pub depth: u32,
    /// The counts for each depth, starting at 1. The successors of the last level are all duplicates, and are
    /// counted only in `generated`.
    pub levels: Vec<Level>,
    /// Number of distinct states without successors.
    pub terminal: u64,
    /// For each kind of action: its name, the number of times it was taken, and the number of new states it
    /// produced.
    pub coverage: Vec<(String, u64, u64)>,
    /// The reason for stopping early; `None` if every state was visited.
    pub stopped: Option<Stopped>,
    /// The outcome of each property, in the model's order.
    pub properties: Vec<(Property, Outcome)>,
    /// The counterexamples, in the order in which they were found.
    pub counterexamples: Vec<Counterexample<M>>,
    /// Approximate probability that a hash collision made two distinct states count as one.
    pub collision: f64,
    /// Peak memory use in bytes.
    pub memory_bytes: u64,
    /// `true` if symmetry reduction was used. It is disabled for liveness properties and random walks.
    pub symmetry: bool,
    /// `true` if partial-order reduction was used. It is disabled for liveness properties, random walks and
    /// [`Options::graph`](super::Options::graph).
    pub reduction: bool,
    /// The state graph, if it was requested.
    pub graph: Option<Graph<M>>,
}

/// The outcome of checking a property.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The search visited every state and found no violation of the property.
    Holds,
    /// The property is violated. Contains an index into `Report::counterexamples`, or `None` for a
    /// `sometimes` property that no state satisfies.
    Fails(Option<usize>),
    /// A state satisfies the `sometimes` property.
    Seen,
    /// The search was incomplete and did not decide the property.
    Unknown,
}

/// A behavior that violates a property or ends in a deadlock.
pub struct Counterexample<M: Model> {
    /// Index of the violated property; `None` for a deadlock.
    pub property: Option<usize>,
    /// The states of the path, starting with an initial state.
    pub states: Vec<M::State>,
    /// The actions between the states; one fewer than `states`.
    pub actions: Vec<M::Action>,
    /// For a liveness violation, the index of the state at which the infinite loop starts. The last state
    /// leads back to it by `closing`, or stutters forever if `closing` is `None`.
    pub lasso: Option<usize>,
    /// The action that leads from the last state back to the start of the loop.
    pub closing: Option<M::Action>,
}

/// The state graph of a model.
pub struct Graph<M: Model> {
    /// The states, in the order in which they were found.
    pub states: Vec<M::State>,
    /// Number of initial states, which come first in `states`.
    pub initial: usize,
    /// The transitions as `(from, to, action)`, sorted by `from` and then in the model's order of actions.
    pub edges: Vec<(u32, u32, M::Action)>,
}

/// A search that was aborted by an error of the model.
pub struct Failed<M: Model> {
    /// The model's error.
    pub error: M::Error,
    /// The path to the state in which the error occurred, starting with an initial state. Empty if computing
    /// the initial states failed.
    pub states: Vec<M::State>,
    /// The actions between the states, followed by the failing action if computing a successor failed.
    pub actions: Vec<M::Action>,
}
