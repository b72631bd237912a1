//! The result of a consistency check: a verdict with a witness or a violation.
use super::history::{History, NEVER};
use super::model::Model;
use super::shrink::Counterexample;

/// The result of checking a history against a model.
#[derive(Clone, Debug, PartialEq)]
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
    /// A sub-history that fails on its own, if the violation was shrunk.
    pub counterexample: Option<Counterexample>,
    /// If there is no violation, a summary of the findings or the cause of an inconclusive check. It may be
    /// empty.
    pub remark: String,
    /// The reason why a pass is no evidence, if the checker knows one.
    pub vacuous: Option<String>,
}

/// Evidence that a history satisfies a model.
#[derive(Clone, Debug, PartialEq, Eq)]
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
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Flaw {
    /// The name of the anomaly, such as `stale read` or `G1a`.
    pub anomaly: String,
    /// A human-readable explanation, which is true of the whole history. It refers to operations by their
    /// [names](History::transaction_name).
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
#[derive(Clone, Debug, PartialEq, Eq)]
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

impl Flaw {
    /// Returns `true` if the edges form a cycle, and not only a path.
    fn is_closed_cycle(&self) -> bool {
        self.cycle.first().zip(self.cycle.last()).is_some_and(|(first, last)| first.from == last.to)
    }

    /// If the violation is a cycle, makes the last operation to complete the first culprit. No operation of a
    /// cycle is more to blame than another, but that one closes it.
    pub(super) fn blame_last_of_cycle(&mut self, history: &History) {
        if !self.is_closed_cycle() {
            return;
        }
        let completed = |row: &u32| Some(history.completed[*row as usize]).filter(|end| *end != NEVER);
        let last = self.named(history).into_iter().max_by_key(completed);
        if let Some(at) = self.culprits.iter().position(|row| Some(*row) == last) {
            self.culprits[..=at].rotate_right(1);
        }
    }

    /// Returns the rows of the offending operation, and of those that the reason or the cycle names.
    pub(super) fn named(&self, history: &History) -> Vec<u32> {
        let is_named = |row: &&u32| {
            let name = history.transaction_name(**row);
            has_word(&self.reason, &name) || self.cycle.iter().any(|edge| has_word(&edge.why, &name))
        };
        let mut rows: Vec<u32> =
            self.culprits.iter().filter(is_named).chain(self.culprits.first()).copied().collect();
        rows.extend(self.cycle.iter().flat_map(|edge| [edge.from, edge.to]));
        rows.sort_unstable();
        rows.dedup();
        rows
    }
}

/// Returns `true` if `name` occurs in `text`, other than as a part of a longer name.
fn has_word(text: &str, name: &str) -> bool {
    let is_inner = |char: char| char.is_alphanumeric() || "#/".contains(char);
    let is_whole =
        |at: usize| !text[..at].ends_with(is_inner) && !text[at + name.len()..].starts_with(is_inner);
    text.match_indices(name).any(|(at, _)| is_whole(at))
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
        Self {
            ok: None,
            model,
            algorithm: algorithm.to_owned(),
            states: 0,
            witness: None,
            flaw: None,
            counterexample: None,
            remark: String::new(),
            vacuous: None,
        }
    }

    /// Sets the number of visited states.
    #[must_use]
    pub fn after(mut self, states: u64) -> Self {
        self.states = states;
        self
    }
}
