//! Notices of crashes: a node that watches another one is told some time after it has crashed, however long that takes.
use distlab_sim::{NodeId, Protocol};

use super::Worlds;
use super::judge::Judge;
use super::local::{Local, Phase};
use super::state::{Draft, NODES};

impl<P: Protocol, J: Judge<P>> Worlds<P, J> {
    /// How often a node has come up, as [`Cx::boots`](distlab_sim::Cx::boots) tells it.
    pub(super) fn incarnation(&self, local: &Local<P>) -> u32 {
        self.incarnations[local.node.index()] + local.starts
    }

    /// Whoever watches a node will be told of its crash.
    pub(super) fn tell_of_crash(&self, draft: &mut Draft, of: NodeId) {
        if self.watching {
            for node in (0..self.layout.nodes as u32).map(NodeId) {
                if self.tables.node(self.layout.local(draft, node)).local.watches.contains(&of) {
                    self.notify(draft, node, of);
                }
            }
        }
    }

    /// A node that has begun to watch others will be told of those that are down.
    pub(super) fn tell_watcher(&self, draft: &mut Draft, node: NodeId, watched: &[NodeId]) {
        for of in watched.iter().filter(|of| of.index() < self.layout.nodes) {
            if self.tables.node(self.layout.local(draft, *of)).local.phase == Phase::Down {
                self.notify(draft, node, *of);
            }
        }
    }

    fn notify(&self, draft: &mut Draft, node: NodeId, of: NodeId) {
        let life = self.incarnation(&self.tables.node(self.layout.local(draft, of)).local);
        let mut told = self.tables.node(self.layout.local(draft, node)).local.clone();
        let at = told.notices.partition_point(|it| *it < (of, life));
        told.notices.insert(at, (of, life));
        draft[NODES + node.index()] = self.tables.local(told);
    }
}
