//! Local failure detection: each node tracks the nodes that it cannot reach.

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, SortedSet, Span, Time};

use super::Node;
use super::message::{Msg, Timer};

/// The nodes that timed out and have sent no message since. Requests avoid them, and they are pinged
/// periodically.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Unreachable(pub SortedSet<NodeId>);

impl Unreachable {
    /// Returns `true` if `node` is considered unreachable.
    pub fn has(&self, node: NodeId) -> bool {
        self.0.contains(&node)
    }

    /// Marks `node` as unreachable, and starts probing every `interval` if it is the first such node.
    pub(super) fn add(&mut self, cx: &mut Cx<'_, Node>, node: NodeId, interval: Option<Time>) {
        if node != cx.id && self.0.insert(node) {
            cx.note("unreachable", node.0.into());
            if let Some(interval) = interval.filter(|_| self.0.len() == 1) {
                cx.serving_nothing().arm(Timer::Probe, Span::exactly(interval));
            }
        }
    }

    /// Marks `node` as reachable. Returns `true` if it was considered unreachable.
    pub(super) fn remove(&mut self, cx: &mut Cx<'_, Node>, node: NodeId) -> bool {
        let was_unreachable = !self.0.is_empty() && self.0.remove(&node);
        if was_unreachable {
            cx.note("reachable", node.0.into());
        }
        was_unreachable
    }

    /// Pings all unreachable nodes, and schedules the next probe.
    pub(super) fn probe(&self, cx: &mut Cx<'_, Node>, interval: Option<Time>) {
        self.0.iter().for_each(|node| cx.send(*node, Msg::Ping));
        if let Some(interval) = interval.filter(|_| !self.0.is_empty()) {
            cx.arm(Timer::Probe, Span::exactly(interval));
        }
    }
}
