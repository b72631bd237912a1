//! The monitor that checks mutual exclusion after every step.
//!
//! | invariant | Lamport (1978), p. 561; Ricart and Agrawala (1981) | TLA+ (LamportMutex, Merz) |
//! |---|---|---|
//! | MutualExclusion | condition I: a node must leave before another one enters | `Mutex` |
//! | GrantOrder | condition II: requests are granted in the order in which they are made | |

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Broken, NodeId, SortedMap, Step, View};

use super::message::Stamp;
use super::{Node, Phase};

/// The names of the invariants.
pub const INVARIANTS: &[&str] = &["MutualExclusion", "GrantOrder"];

/// The monitor for the invariants of mutual exclusion.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Monitor {
    /// The nodes in the critical section, each with its request. A node that crashes there stays in this map,
    /// because it never released the lock.
    inside: SortedMap<NodeId, Stamp>,
    /// The highest timestamp of a granted request.
    latest: Option<Stamp>,
}

impl distlab_sim::Monitor<Node> for Monitor {
    const INVARIANTS: &'static [&'static str] = INVARIANTS;

    fn check(&mut self, view: &View<'_, Node>, step: &Step<'_, Node>, report: &mut Vec<Broken>) {
        let Some(node) = (view.get)(step.node).and_then(|it| it.state) else { return };
        let Phase::Inside { stamp, .. } = node.phase else {
            if !node.has_forgotten() {
                self.inside.remove(&step.node);
            }
            return;
        };
        if self.inside.insert(step.node, stamp) == Some(stamp) {
            return; // the node was already inside
        }
        if let Some((other, by)) = self.inside.iter().find(|(other, _)| **other != step.node) {
            let detail = format!(
                "{:?} enters by request ({}, {:?}) while {other:?} is inside by request ({}, {:?})",
                step.node, stamp.counter, stamp.process, by.counter, by.process
            );
            report.push(Broken { invariant: "MutualExclusion".into(), detail });
        }
        if let Some(latest) = self.latest.filter(|latest| *latest >= stamp) {
            let detail = format!(
                "request ({}, {:?}) is granted after ({}, {:?}), which is later",
                stamp.counter, stamp.process, latest.counter, latest.process
            );
            report.push(Broken { invariant: "GrantOrder".into(), detail });
        }
        self.latest = self.latest.max(Some(stamp));
    }
}
