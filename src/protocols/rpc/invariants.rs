//! What must hold after every step: how often methods run, and what clients are told of it.
//!
//! | invariant | notes, definitions 2.5 and 2.8; Birrell and Nelson (1984) |
//! |---|---|
//! | RunsOnce | at most once: of one call's requests, the server carries out one |
//! | DoneHasRun | at least once: a call that was answered has been carried out |
//! | FailedHasNotRun | a call that failed has changed nothing, and never will |
//!
//! A run that a crash takes back, with everything that hung on it, does not count. Of calls that were open when somebody
//! began to look, nobody knows whether they had been carried out.

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Broken, NodeId, NodeView, Outcome, SortedMap, SortedSet, Step, StepKind, View};

use super::Node;
use super::disk::{Key, Write};

/// The names of the invariants.
pub const INVARIANTS: &[&str] = &["RunsOnce", "DoneHasRun", "FailedHasNotRun"];

/// The invariants of calls.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Monitor {
    /// How often the method of each call has returned.
    runs: SortedMap<Key, u32>,
    /// The calls that were open when somebody began to look.
    #[serde(default)]
    earlier: SortedSet<Key>,
    /// The calls that have failed.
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
                // A crash takes runs back, and of the first of them may leave the write: that comes last, as it was before.
                let lost = step.kind == StepKind::Crash && run.runs >= node.disk.runs;
                changed.push((run.key, lost));
            }
        });
        let remembers = node.state.is_some_and(|it| it.config.semantics.remembers());
        for (key, lost) in changed {
            let runs = self.runs.entry(key).or_default();
            *runs = if lost { runs.saturating_sub(1) } else { *runs + 1 };
            if *runs > 1 && remembers {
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
    /// Looks at how the calls have ended that this step has ended.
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

/// The calls of a node that may still be answered: methods may be run anew, and ask the same again.
fn open<'a>(client: NodeId, node: &NodeView<'a, Node>) -> impl Iterator<Item = Key> + use<'a> {
    let disk = node.disk;
    let questions = disk.asked.values().flat_map(|it| &it.asked).map(|it| (0, it.number));
    let calls = node.state.into_iter().flat_map(move |state| {
        let session = state.session_of(disk);
        let asked = state.desk.asked.values().flat_map(|it| &it.asked).map(|it| it.number);
        state.caller.open.iter().map(|(number, _)| *number).chain(asked).map(move |it| (session, it))
    });
    questions.chain(calls).map(move |(session, number)| Key { client, session, number })
}

fn broken(invariant: &'static str, key: Key, what: &str) -> Broken {
    let Key { client, session, number } = key;
    Broken {
        invariant: invariant.into(),
        detail: format!("call {number} of {client:?} (incarnation {session}) {what}"),
    }
}
