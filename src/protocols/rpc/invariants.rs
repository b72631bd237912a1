//! The invariants that are checked after every step: how often methods execute, and which outcomes clients
//! report.
//!
//! | invariant | meaning (Birrell and Nelson 1984; lecture notes, definitions 2.5 and 2.8) |
//! |---|---|
//! | RunsOnce | at most once: the server executes at most one request of a call |
//! | DoneHasRun | at least once: a call that succeeded has been executed |
//! | FailedHasNotRun | a call that failed has had no effect, and never will |
//!
//! An execution that a crash rolls back, along with everything that depended on it, does not count. For calls
//! that were in progress when monitoring began, it is unknown whether they had been executed.

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Broken, NodeId, NodeView, Outcome, SortedMap, SortedSet, Step, StepKind, View};

use super::Node;
use super::disk::{Key, Write};

/// The names of the invariants.
pub const INVARIANTS: &[&str] = &["RunsOnce", "DoneHasRun", "FailedHasNotRun"];

/// Checks the RPC invariants.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Monitor {
    /// Number of successful executions of each call.
    runs: SortedMap<Key, u32>,
    /// The calls that were in progress when monitoring began.
    #[serde(default)]
    earlier: SortedSet<Key>,
    /// The calls that were reported as failed.
    #[serde(default)]
    failed: SortedSet<Key>,
}

impl distlab_sim::Monitor<Node> for Monitor {
    const INVARIANTS: &'static [&'static str] = INVARIANTS;

    fn check(&mut self, view: &View<'_, Node>, step: &Step<'_, Node>, report: &mut Vec<Broken>) {
        let Some(node) = (view.get)(step.node) else { return };
        let mut changed = Vec::new();
        (step.writes)(&mut |write| {
            if let Write::Run(run) = write
                && run.ran
                && run.returned
            {
                // A crash undoes unsynced executions. The oldest may survive (a torn write); it is then
                // reported last, with its previous count.
                let lost = step.kind == StepKind::Crash && run.runs >= node.disk.runs;
                changed.push((run.key, lost));
            }
        });
        let caches_replies = node.state.is_some_and(|it| it.config.semantics.caches_replies());
        for (key, lost) in changed {
            let runs = self.runs.entry(key).or_default();
            *runs = if lost { runs.saturating_sub(1) } else { *runs + 1 };
            if *runs > 1 && caches_replies {
                report.push(broken("RunsOnce", key, "was executed twice"));
            }
            if !lost && self.failed.contains(&key) {
                report.push(broken("FailedHasNotRun", key, "was executed after it had failed"));
            }
        }
        match step.kind {
            StepKind::Edited => self.earlier.extend(open(step.node, &node)),
            _ => self.check_ends(step.node, &node, report),
        }
    }
}

impl Monitor {
    /// Checks the outcomes of the calls that ended in this step.
    fn check_ends(&mut self, id: NodeId, node: &NodeView<'_, Node>, report: &mut Vec<Broken>) {
        let Some(state) = node.state else { return };
        for (number, outcome) in &state.caller.ended {
            let key = Key { client: id, session: state.session_of(node.disk), number: *number };
            let has_run = self.runs.get(&key).is_some_and(|runs| *runs > 0);
            match outcome {
                Outcome::Ok if !has_run && !self.earlier.contains(&key) => {
                    report.push(broken("DoneHasRun", key, "succeeded, but was not executed"));
                }
                Outcome::Fail if has_run => {
                    report.push(broken("FailedHasNotRun", key, "failed, but was executed"));
                }
                Outcome::Fail => {
                    self.failed.insert(key);
                }
                _ => {}
            }
        }
    }
}

/// Returns the node's calls that may still get a reply, including nested calls that a re-executed method
/// would repeat.
fn open<'a>(client: NodeId, node: &NodeView<'a, Node>) -> impl Iterator<Item = Key> + use<'a> {
    let disk = node.disk;
    let nested_calls = disk.asked.values().flat_map(|it| &it.asked).map(|it| (0, it.number));
    let calls = node.state.into_iter().flat_map(move |state| {
        let session = state.session_of(disk);
        let asked = state.desk.asked.values().flat_map(|it| &it.asked).map(|it| it.number);
        state.caller.open.iter().map(|(number, _)| *number).chain(asked).map(move |it| (session, it))
    });
    nested_calls.chain(calls).map(move |(session, number)| Key { client, session, number })
}

fn broken(invariant: &'static str, key: Key, problem: &str) -> Broken {
    let Key { client, session, number } = key;
    Broken {
        invariant: invariant.into(),
        detail: format!("call {number} of {client:?} (incarnation {session}) {problem}"),
    }
}
