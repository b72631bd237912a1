//! Remote nodes: external nodes that also have their own timers, disks and links to each other.
//!
//! The world sees only their exchanges with its own nodes. They report everything else afterwards, so that the
//! trace, the metrics and the load cover the whole cluster.
use std::sync::Arc;

use crate::error::Error;
use crate::faults::fault::Weather;
use crate::recorders::history::History;
use crate::recorders::metrics::Metrics;
use crate::recorders::trace::{Row, RowKind};
use crate::world::World;
use crate::{NodeId, Protocol, Time};

impl<P: Protocol> World<P> {
    /// Makes `node` remote from now on. Its inputs are handed off at once, even while it is paused or slow.
    pub fn make_remote(&mut self, node: NodeId) {
        self.externalize(node);
        self.nodes[node.index()].machine.remote = true;
    }

    /// Sets the number of times that a node has started in earlier runs. Call it before the node starts.
    pub fn set_incarnation(&mut self, node: NodeId, incarnation: u32) {
        self.nodes[node.index()].machine.incarnation = incarnation;
    }

    /// Replaces the history with the operations of earlier runs, whose times must be 0. Call it before any request.
    pub fn continue_history(&mut self, earlier: History<P>) {
        self.core.history = earlier;
    }

    /// Returns the active weather as (from, to, weather), where `None` stands for all nodes.
    pub fn weather(&self) -> Vec<(Option<NodeId>, Option<NodeId>, Weather)> {
        self.core.links.weather()
    }

    /// Delivers a message whose remote sender has already counted it, and traced it as `id`.
    ///
    /// # Errors
    /// See [`step`](Self::step).
    pub fn deliver_remote(&mut self, from: NodeId, to: NodeId, msg: P::Msg, id: u64) -> Result<(), Error> {
        self.check_node(to)?;
        self.execute(self.core.now, id, crate::world::Event::Arrive { from, to, msg, lasted: 0 }).map(drop)
    }

    /// Records the response of a remote node, which the input `cause` has produced.
    pub fn reply_remote(&mut self, node: NodeId, op: crate::OpId, reply: P::Reply, cause: u64) {
        self.core.cause = cause;
        self.core.answer(node, op, reply);
        self.core.cause = 0;
    }

    /// Executes [`Effect::Watch`](crate::Effect::Watch) for a remote node.
    pub fn watch_remote(&mut self, node: NodeId, watched: NodeId, after: Option<Time>) {
        self.core.watchers.set((node, self.node(node).incarnation()), watched, after);
        self.notify_new_watchers();
    }

    /// Inserts a row at its place in time, if the trace level includes it. `label` replaces the row's own.
    pub fn record_remote(&mut self, row: Row, label: &str) {
        let trace = &mut self.core.trace;
        if trace.full() || trace.summary() && row.kind == RowKind::Note {
            let label = trace.number_of(label);
            trace.insert(Row { label, time: row.time.min(self.core.now), ..row });
        }
    }

    /// Adds the counts of a remote node since its last report to the metrics and to its load.
    pub fn count_remote(&mut self, node: NodeId, counts: &Metrics) {
        self.core.metrics.add(counts);
        let usage = self.core.node_load.usage(node, self.core.now);
        usage.sent += counts.sent;
        usage.received += counts.delivered;
    }

    /// Sets the role and term of a remote node, for the timeline and for faults that are aimed at a role.
    pub fn set_remote_role(&mut self, node: NodeId, role: Option<(Arc<str>, i64)>) {
        self.remote_roles.insert(node, role);
        self.record_role(node);
    }

    /// Replaces the world's copy of a remote node's disk, and of its state if it is up.
    pub fn mirror_remote(&mut self, node: NodeId, state: P, disk: P::Disk) {
        let node = &mut self.nodes[node.index()];
        node.content = disk;
        if node.is_up() {
            node.state = Some(state);
        }
    }

    pub(crate) fn remote_role(&self, node: NodeId) -> Option<(Arc<str>, i64)> {
        self.remote_roles.get(&node).cloned().flatten()
    }
}
