//! The result of a consistency check: a verdict with a witness or a violation.
use distlab_data::{Deserialize, Serialize};

use super::model::Model;

/// The result of checking a history against a model.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Verdict {
    /// Whether the history satisfies the model, or `None` if the check was inconclusive, usually because the
    /// budget ran out.
    pub ok: Option<bool>,
    /// The model that was checked.
    pub model: Model,
    /// The name of the algorithm that produced the verdict.
    pub algorithm: String,
    /// Number of states (configurations, edges, and so on) that the checker visited.
    pub states: u64,
    /// Evidence that the model holds, if `ok` is `Some(true)`.
    pub witness: Option<Witness>,
    /// The violation, if `ok` is `Some(false)`.
    pub flaw: Option<Flaw>,
}

/// Evidence that a history satisfies a model.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Witness {
    /// A total order of the operations that took effect, as rows. It omits failed operations, unless their
    /// result constrains the state, and indeterminate (`info`) operations that need not have taken effect.
    Order(Vec<u32>),
    /// For each process that has operations, the order in which it saw the operations, as (process, rows).
    Views(Vec<(u32, Vec<u32>)>),
    /// None of the anomalies that the model forbids occurs, so no order is needed.
    Absence,
}

/// A violation: evidence that a history does not satisfy a model.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Flaw {
    /// The name of the anomaly, such as `stale read` or `G1a`.
    pub anomaly: String,
    /// A human-readable explanation.
    pub reason: String,
    /// The rows of the operations involved, starting with the offending operation.
    pub culprits: Vec<u32>,
    /// The dependency cycle, or empty if the violation is not a cycle.
    pub cycle: Vec<Edge>,
    /// The rows of the smallest failing sub-history that was found, in ascending order.
    pub counterexample: Vec<u32>,
    /// The relevant accesses of transactions, as indices into the history's `accesses`. Empty means all.
    pub accesses: Vec<u32>,
}

/// An edge of a dependency cycle.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Edge {
    /// The row of the operation that must come first.
    pub from: u32,
    /// The row of the operation that must come after `from`.
    pub to: u32,
    /// The type of the dependency, such as `wr`, `ww`, `rw`, `session` or `real-time`.
    pub kind: String,
    /// A human-readable explanation, such as `reads x = 1`.
    pub why: String,
}

impl Verdict {
    /// Returns a verdict that the model holds.
    pub fn holds(model: Model, algorithm: &str, witness: Witness) -> Self {
        Self { ok: Some(true), witness: Some(witness), ..Self::unknown(model, algorithm) }
    }

    /// Returns a verdict that the model is violated.
    pub fn fails(model: Model, algorithm: &str, flaw: Flaw) -> Self {
        Self { ok: Some(false), flaw: Some(flaw), ..Self::unknown(model, algorithm) }
    }

    /// Returns an inconclusive verdict.
    pub fn unknown(model: Model, algorithm: &str) -> Self {
        Self { ok: None, model, algorithm: algorithm.to_owned(), states: 0, witness: None, flaw: None }
    }

    /// Sets the number of visited states.
    #[must_use]
    pub fn after(mut self, states: u64) -> Self {
        self.states = states;
        self
    }
}
