//! Crash notices: a node that watches another one is notified of its crash after an arbitrary delay.
use distlab_sim::{NodeId, Protocol};

use super::WorldModel;
use super::checker::Checker;
use super::local::Phase;
use super::state::{Draft, NODES};

impl<P: Protocol, J: Checker<P>> WorldModel<P, J> {
    /// Queues a notice of the crash of node `of` at every node that watches it.
    pub(super) fn notify_watchers(&self, draft: &mut Draft, of: NodeId) {
        if self.watching {
            for node in (0..self.layout.nodes as u32).map(NodeId) {
                if self.tables.node(self.layout.local(draft, node)).local.watches.contains(&of) {
                    self.notify(draft, node, of);
                }
            }
        }
    }

    /// Queues a notice at `node` for each newly watched node that is already down.
    pub(super) fn notify_new_watcher(&self, draft: &mut Draft, node: NodeId, watched: &[NodeId]) {
        for of in watched.iter().filter(|of| of.index() < self.layout.nodes) {
            if self.tables.node(self.layout.local(draft, *of)).local.phase == Phase::Down {
                self.notify(draft, node, *of);
            }
        }
    }

    fn notify(&self, draft: &mut Draft, node: NodeId, of: NodeId) {
        let incarnation = self.incarnation(&self.tables.node(self.layout.local(draft, of)).local);
        let mut watcher = self.tables.node(self.layout.local(draft, node)).local.clone();
        let at = watcher.notices.partition_point(|it| *it < (of, incarnation));
        watcher.notices.insert(at, (of, incarnation));
        draft[NODES + node.index()] = self.tables.local(watcher);
    }
}
