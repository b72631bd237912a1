//! The invariants of failure detectors, checked after every step.
//!
//! | invariant | Chandra and Toueg (1996); Hayashibara et al. (2004) |
//! |---|---|
//! | StrongAccuracy | strong accuracy: no process is suspected before it crashes |
//! | PausesDoNotCount | the distribution is that of intervals between heartbeats, not of outages |

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Broken, NodeId, SortedMap, Step, View};

use super::Node;

/// The names of the invariants.
pub const INVARIANTS: &[&str] = &["StrongAccuracy", "PausesDoNotCount"];

/// Checks the invariants, and stores the history that they need.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Monitor {
    /// The current suspicions by `(observer, subject)`, each with the number of heartbeat intervals recorded
    /// at the observer's last step.
    suspicions: SortedMap<(NodeId, NodeId), u64>,
    /// For each `(observer, subject)`, the number of intervals recorded when the last suspicion ended.
    #[serde(default)]
    ended: SortedMap<(NodeId, NodeId), u64>,
}

impl distlab_sim::Monitor<Node> for Monitor {
    const INVARIANTS: &'static [&'static str] = INVARIANTS;

    fn check(&mut self, view: &View<'_, Node>, step: &Step<'_, Node>, report: &mut Vec<Broken>) {
        let Some(node) = (view.get)(step.node).and_then(|it| it.state) else {
            self.suspicions.retain(|(observer, _), _| *observer != step.node);
            self.ended.retain(|(observer, _), _| *observer != step.node);
            return;
        };
        if node.detector.is_perfect() {
            return check_accuracy(view, step.node, node, report);
        }
        let of = |subject: NodeId| (step.node, subject);
        let ended = self.suspicions.range(of(NodeId(0))..=of(NodeId(u32::MAX)));
        let ended = ended.filter(|((_, subject), _)| !node.suspected.contains(subject));
        let ended: Vec<_> = ended.map(|(pair, before)| (*pair, *before)).collect();
        for (pair, before) in ended {
            self.suspicions.remove(&pair);
            let now = node.detector.intervals(pair.1);
            // If no interval was recorded in between, the previous interval also ended a suspicion.
            let is_second = self.ended.insert(pair, now) == Some(before);
            if now > before && !is_second {
                let detail =
                    format!("node {:?} counts an outage of node {:?} as an interval", step.node, pair.1);
                report.push(Broken { invariant: "PausesDoNotCount".into(), detail });
            }
        }
        let counted = |subject: &NodeId| (of(*subject), node.detector.intervals(*subject));
        self.suspicions.extend(node.suspected.iter().map(counted));
    }
}

/// Checks that `node` has not recorded the crash of any incarnation that is still running.
fn check_accuracy(view: &View<'_, Node>, id: NodeId, node: &Node, report: &mut Vec<Broken>) {
    for subject in node.detector.crashed() {
        let Some(other) = (view.get)(*subject).filter(|it| it.state.is_some()) else { continue };
        if node.has_crashed(*subject, other.incarnation) {
            let detail = format!("node {id:?} considers node {subject:?} down, but it is up");
            report.push(Broken { invariant: "StrongAccuracy".into(), detail });
        }
    }
}
