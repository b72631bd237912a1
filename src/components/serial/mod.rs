//! Serializability tests for the validation phase of optimistic concurrency control.
//!
//! Lecture notes, section 2.6.1: "one can think of the transactions as nodes and the edges as the
//! dependencies between them. If the graph is a DAG, then there is some serial order. If not, then there is a
//! cycle, so we must abort."
//!
//! A transaction is described by its [`Footprint`]: the versions that it read and the versions that it would
//! create. The versions of a key are numbered, and two transactions may both try to create the next one.
//!
//! ```
//! use distlab_components::serial::{Footprint, Policy, validate};
//! // Example 6.1, first half.
//! let batch = ["Rx0 Wx1", "Rz0 Wz9", "Ry1 Rx1", "Rx0 Wy1"].map(|it| Footprint::parse(it).unwrap());
//! let verdict = validate(&batch, Policy::All);
//! assert_eq!(verdict.order, [3, 0, 2, 1]); // T4, T1, T3, T2
//! ```
mod timestamps;

use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::SortedMap;
pub use timestamps::{InOrder, commits_in_order, in_timestamp_order, one_by_one};

use super::graph::Digraph;

/// The read set and write set of a transaction.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Footprint {
    /// Keys, each with the version that was read.
    #[serde(default)]
    pub reads: Vec<(Arc<str>, u64)>,
    /// Keys, each with the version that the transaction would create.
    #[serde(default)]
    pub writes: Vec<(Arc<str>, u64)>,
}

/// The rule that chooses which transactions abort if the dependency graph has a cycle.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Policy {
    /// Abort every transaction on a cycle, as in Example 6.1 of the lecture notes.
    All,
    /// Validate in batch order, and abort each transaction that closes a cycle with those accepted before it.
    #[default]
    Validator,
    /// Abort the smallest set that a bounded search finds.
    Minimum,
}

/// The result of a validation. Transactions are identified by their index in the batch.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Verdict {
    /// The transactions that may commit, in an equivalent serial order.
    pub order: Vec<usize>,
    /// The transactions that must abort, in ascending order.
    pub aborted: Vec<usize>,
    /// A shortest cycle, if there is one.
    pub cycle: Option<Vec<usize>>,
}

/// Maximum number of steps in the search for a smallest set of aborts.
const MAX_STEPS: u64 = 2_000;

/// Maximum total number of vertices and edges that the search for a smallest set of aborts visits. Each step
/// visits the whole graph.
const MAX_VISITS: u64 = 400_000;

impl Footprint {
    /// Parses the notation of the lecture notes: `Rx0 Wx1` reads version 0 of `x` and writes version 1.
    /// Returns `None` for invalid text.
    pub fn parse(text: &str) -> Option<Self> {
        let mut found = Self::default();
        for word in text.split_whitespace() {
            let digits = word.find(|it: char| it.is_ascii_digit())?;
            let (name, version) =
                (word.get(1..digits).filter(|it| !it.is_empty())?, word[digits..].parse().ok()?);
            match word.as_bytes()[0] {
                b'R' => found.reads.push((name.into(), version)),
                b'W' => found.writes.push((name.into(), version)),
                _ => return None,
            }
        }
        Some(found)
    }

    /// Returns the footprint restricted to the keys for which `about` is true.
    #[must_use]
    pub fn part(&self, about: impl Fn(&str) -> bool) -> Self {
        let of = |all: &[(Arc<str>, u64)]| all.iter().filter(|(key, _)| about(key)).cloned().collect();
        Self { reads: of(&self.reads), writes: of(&self.writes) }
    }

    /// Returns `true` if the two transactions access a common key.
    pub fn overlaps(&self, other: &Self) -> bool {
        let mine = || self.reads.iter().chain(&self.writes);
        other.reads.iter().chain(&other.writes).any(|(key, _)| mine().any(|(it, _)| it == key))
    }
}

/// Returns the dependency graph of a batch. An edge leads from the writer of a version to the readers of that
/// or a later version (wr), from a reader to the writers of later versions (rw), and from a writer to the
/// writers of later versions (ww).
pub fn dependencies(batch: &[Footprint]) -> Digraph {
    /// The transactions that access a key, each with the version.
    type Accesses = Vec<(usize, u64)>;
    let (mut readers, mut writers) = (SortedMap::<&str, Accesses>::new(), SortedMap::<&str, Accesses>::new());
    for (i, it) in batch.iter().enumerate() {
        it.reads.iter().for_each(|(key, version)| readers.entry(key).or_default().push((i, *version)));
        it.writes.iter().for_each(|(key, version)| writers.entry(key).or_default().push((i, *version)));
    }
    let mut graph = Digraph::new(batch.len());
    for (key, writes) in &writers {
        let reads = readers.get(key).map_or(&[][..], Vec::as_slice);
        for &(writer, written) in writes {
            for &(reader, seen) in reads.iter().filter(|(reader, _)| *reader != writer) {
                match written <= seen {
                    true => graph.add(writer, reader),
                    false => graph.add(reader, writer),
                }
            }
            for &(later, _) in writes.iter().filter(|(other, it)| *it > written && *other != writer) {
                graph.add(writer, later);
            }
        }
    }
    graph
}

/// Finds a serial order for the batch. If the dependencies have a cycle, `policy` chooses the transactions to
/// abort.
pub fn validate(batch: &[Footprint], policy: Policy) -> Verdict {
    let graph = dependencies(batch);
    let cycle = graph.cycle();
    let aborted = match policy {
        _ if cycle.is_none() => vec![],
        Policy::All => graph.on_cycles(),
        Policy::Validator => greedy_aborts(&graph),
        Policy::Minimum => fewest_aborts(&graph),
    };
    let commits = |it: usize| aborted.binary_search(&it).is_err();
    let order = graph.only(commits).order().expect("no cycle is left");
    Verdict { order: order.into_iter().filter(|it| commits(*it)).collect(), aborted, cycle }
}

/// Returns the smallest set of aborts that a bounded search finds to break all cycles. It is never larger
/// than that of `greedy_aborts`.
fn fewest_aborts(graph: &Digraph) -> Vec<usize> {
    let size = (graph.len() + graph.edges().count()) as u64;
    let searched = graph.smallest_breaking_all_cycles(MAX_STEPS.min(MAX_VISITS / size));
    let greedy = greedy_aborts(graph);
    if greedy.len() < searched.len() { greedy } else { searched }
}

/// Returns the transactions that close a cycle with the accepted transactions before them.
fn greedy_aborts(graph: &Digraph) -> Vec<usize> {
    let (mut accepted, mut aborted) = (vec![false; graph.len()], Vec::new());
    for i in 0..graph.len() {
        match graph.cycle_within(i, |it| accepted[it]) {
            Some(_) => aborted.push(i),
            None => accepted[i] = true,
        }
    }
    aborted
}

#[cfg(test)]
mod tests;
