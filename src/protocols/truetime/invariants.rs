//! The monitor that checks TrueTime's invariants against the true time after every step.
//!
//! | invariant | meaning, and section in Corbett et al. (2012) |
//! |---|---|
//! | ErrorBound | `TT.now()` contains the true time *t_abs(e_now)* (section 3) |
//! | ExternalConsistency | a commit that starts after another one has finished has the larger timestamp (section 4.1.2) |
//!
//! ErrorBound assumes that hardware drift stays within its bound, and that most masters are correct. A clock
//! fault violates it at the node's next step. For ExternalConsistency, a commit starts when it enters the
//! node's `waits`, and finishes when it leaves them while the node is up.

use distlab_components::clocks::within_bound;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Broken, NodeId, OpId, Reading, SortedMap, Step, StepKind, View};

use super::Node;

/// The names of the invariants.
pub const INVARIANTS: &[&str] = &["ErrorBound", "ExternalConsistency"];

/// The monitor for TrueTime's invariants.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Monitor {
    /// The commits in progress, each with its node and timestamp.
    open: SortedMap<OpId, (NodeId, Reading)>,
    /// The largest timestamp of a finished commit.
    ended: Option<Reading>,
}

impl distlab_sim::Monitor<Node> for Monitor {
    const INVARIANTS: &'static [&'static str] = INVARIANTS;

    fn check(&mut self, view: &View<'_, Node>, step: &Step<'_, Node>, report: &mut Vec<Broken>) {
        within_bound(view, step, report);
        let Some(view) = (view.get)(step.node) else { return };
        let Some(node) = view.state else {
            return self.open.retain(|_, (of, _)| *of != step.node); // its commits never finish
        };
        let ops = match *node.changed {
            Some(op) if step.kind == StepKind::Handler => op..=op,
            _ => OpId(0)..=OpId(u64::MAX),
        };
        let commits = || node.waits.range(ops.clone()).filter(|(_, it)| it.commit);
        for (op, wait) in commits().filter(|(op, _)| !self.open.contains_key(op)) {
            if let Some(ended) = self.ended.filter(|ended| wait.stamp <= *ended) {
                let detail = format!(
                    "operation {} of node {:?} gets timestamp {} ns after a commit with timestamp {ended} ns has ended",
                    op.0, step.node, wait.stamp
                );
                report.push(Broken { invariant: "ExternalConsistency".into(), detail });
            }
        }
        let own = self.open.range(ops.clone()).filter(|(_, (of, _))| *of == step.node);
        let ended: Vec<OpId> = own.map(|it| *it.0).filter(|op| !node.waits.contains_key(op)).collect();
        for op in ended {
            let stamp = self.open.remove(&op).map(|it| it.1);
            self.ended = self.ended.max(stamp.filter(|_| !node.is_evicted()));
        }
        self.open.extend(commits().map(|(op, wait)| (*op, (step.node, wait.stamp))));
    }
}
