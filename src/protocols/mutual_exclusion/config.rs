//! The configuration of a node, and the mutants (deliberate bugs).
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Time};

/// A mutual exclusion algorithm.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Algorithm {
    /// Every node keeps a queue of all requests. Needs FIFO channels, and 3(n - 1) messages per entry.
    #[default]
    Lamport,
    /// A node replies to a request only when it has no earlier one. Needs no FIFO channels, and 2(n - 1)
    /// messages per entry.
    RicartAgrawala,
}

/// The configuration of a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Config {
    /// All participants. The list may include this node.
    pub peers: Vec<NodeId>,
    /// The algorithm to use.
    pub algorithm: Algorithm,
    /// The time for which a workload's request stays in the critical section, in nanoseconds.
    pub hold: Time,
    /// The deliberate bug that this node has, if any. Mutants test the checkers.
    pub mutant: Option<Mutant>,
}

impl Default for Config {
    fn default() -> Self {
        Self { peers: Vec::new(), algorithm: Algorithm::Lamport, hold: 1_000_000, mutant: None }
    }
}

impl Config {
    pub(super) fn breaks(&self, rule: Mutant) -> bool {
        self.mutant == Some(rule)
    }
}

/// A deliberate bug. Each variant disables one rule, at the `breaks(..)` call next to that rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mutant {
    /// Lamport: enters when its request is first in its own queue, without waiting for messages from all
    /// nodes.
    EnterWithoutAcks,
    /// Lamport: enters when it has messages from all nodes, even if its request is not first in the queue.
    IgnoreQueue,
    /// Ricart and Agrawala: replies to a request while in the critical section.
    AnswerInside,
    /// Ricart and Agrawala: does not break ties between equal counters by node ID.
    IgnoreTies,
    /// Keeps taking part after a restart, although it has lost its state.
    ForgetRestart,
}
