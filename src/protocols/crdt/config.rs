//! The configuration of a replica, and the mutants (deliberate bugs).
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Time};

/// A replicated data type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// A grow-only counter.
    GCounter,
    /// A counter that can also decrease.
    PnCounter,
    /// A last-writer-wins register.
    LwwRegister,
    /// A multi-value register, which keeps all concurrent writes.
    MvRegister,
    /// A set from which an element is removed permanently.
    TwoPhaseSet,
    /// An observed-remove set, in which an addition wins over a concurrent removal.
    OrSet,
    /// A replicated growable array of characters.
    Rga,
}

/// The form in which updates reach the other replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Ship {
    /// The whole state, once per interval.
    State,
    /// The part of the state that the replica's own updates changed, once per interval.
    Delta,
    /// Each operation, immediately.
    Operations,
}

/// The configuration of a replica.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Config {
    /// All replicas, including this one, in the same order on each.
    pub peers: Vec<NodeId>,
    /// The data type.
    pub kind: Kind,
    /// The form in which updates are sent.
    pub ship: Ship,
    /// Whether operations are delivered in causal order.
    pub causal: bool,
    /// The time between two rounds of synchronization, in nanoseconds.
    pub interval: Time,
    /// The deliberate bug that this node has, if any. Mutants test the checkers.
    pub mutant: Option<Mutant>,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            peers: Vec::new(),
            kind: Kind::OrSet,
            ship: Ship::State,
            causal: true,
            interval: 50_000_000,
            mutant: None,
        }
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
    /// A counter merges by adding the totals, which is not idempotent.
    MergeBySum,
    /// An observed-remove set merges by union, so removed elements return.
    MergeByUnion,
    /// A last-writer-wins register does not break ties between equal timestamps.
    IgnoreTies,
    /// A two-phase set does not merge its tombstones.
    DropTombstones,
    /// Applies an operation again when it is duplicated.
    ApplyTwice,
    /// Applies operations in the order of their arrival.
    SkipCausalOrder,
    /// Sends an operation before it is durable.
    SendBeforeSync,
}
