//! Whom a node can reach, in its own opinion.

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, SortedSet, Span, Time};

use super::Node;
use super::message::{Msg, Timer};

/// Who did not answer in time, and has not been heard of since: passed over, and tried again every so often.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Silent(pub SortedSet<NodeId>);

impl Silent {
    /// Whether a node is among them.
    pub fn has(&self, node: NodeId) -> bool {
        self.0.contains(&node)
    }

    /// A node has not answered in time.
    pub(super) fn add(&mut self, cx: &mut Cx<'_, Node>, node: NodeId, again: Option<Time>) {
        if node != cx.id && self.0.insert(node) {
            cx.note("unreachable", node.0.into());
            if let Some(again) = again.filter(|_| self.0.len() == 1) {
                cx.arm(Timer::Probe, Span::exactly(again));
            }
        }
    }

    /// A node has said something. Whether it was among them.
    pub(super) fn remove(&mut self, cx: &mut Cx<'_, Node>, node: NodeId) -> bool {
        let was_silent = !self.0.is_empty() && self.0.remove(&node);
        if was_silent {
            cx.note("reachable", node.0.into());
        }
        was_silent
    }

    /// Tries them all again.
    pub(super) fn probe(&self, cx: &mut Cx<'_, Node>, again: Option<Time>) {
        self.0.iter().for_each(|node| cx.send(*node, Msg::Ping));
        if let Some(again) = again.filter(|_| !self.0.is_empty()) {
            cx.arm(Timer::Probe, Span::exactly(again));
        }
    }
}
