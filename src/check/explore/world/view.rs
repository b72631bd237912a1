//! Read-only access to a state of the model.
use distlab_sim::{History, NodeId, OpId, Protocol, Time};

use super::checker::Checker;
use super::local::{Local, Phase};
use super::state::{ANSWERED, CUT, Layout, NOT_INVOKED, Spent, State, ends, left};
use super::tables::Tables;
use super::{Budget, Invocation, Partition, WorldModel};

/// A read-only view of one state of a world's model.
pub struct View<'a, P: Protocol> {
    pub(super) words: &'a [u32],
    pub(super) layout: Layout,
    pub(super) tables: &'a Tables<P>,
    pub(super) spawned: &'a [P],
    pub(super) ops: &'a [Invocation<P>],
    pub(super) splits: &'a [Partition],
    pub(super) past: &'a History<P>,
    pub(super) now: Time,
    pub(super) history: bool,
}

/// A client operation and its status in a state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Operation<'a, P: Protocol> {
    /// The id of the operation.
    pub id: OpId,
    /// The node that receives the request.
    pub node: NodeId,
    /// The client's request, which the node receives when the operation is invoked.
    pub call: &'a P::Call,
    /// `true` once the operation has been invoked.
    pub asked: bool,
    /// The response, once the operation has completed.
    pub reply: Option<&'a P::Reply>,
}

impl<'a, P: Protocol> View<'a, P> {
    pub(super) fn new<J: Checker<P>>(model: &'a WorldModel<P, J>, state: &'a State) -> Self {
        Self {
            words: &state.0,
            layout: model.layout,
            tables: &model.tables,
            spawned: &model.spawned,
            ops: &model.ops,
            splits: &model.splits,
            past: &model.past,
            now: model.now,
            history: model.setup.history,
        }
    }

    /// Returns the state of the invariant monitor.
    pub fn monitor(&self) -> &'a P::Monitor {
        &self.tables.monitors.get(self.words[super::state::MONITOR]).value
    }

    fn local(&self, node: NodeId) -> &'a Local<P> {
        &self.tables.node(self.layout.local(self.words, node)).local
    }

    /// Returns the ids of all nodes, in ascending order.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> + use<P> {
        (0..self.layout.nodes as u32).map(NodeId)
    }

    /// Returns a node's in-memory state, or `None` if it is down or has not started.
    pub fn state(&self, node: NodeId) -> Option<&'a P> {
        self.local(node).state.as_ref()
    }

    /// Returns the state from which a node restarts.
    pub fn spawned(&self, node: NodeId) -> &'a P {
        &self.spawned[node.index()]
    }

    /// Returns the contents of a node's disk, including writes that are not durable yet.
    pub fn disk(&self, node: NodeId) -> &'a P::Disk {
        &self.local(node).disk
    }

    /// Returns `true` if a node has crashed and not recovered.
    pub fn has_crashed(&self, node: NodeId) -> bool {
        self.local(node).phase == Phase::Down
    }

    /// Returns the in-flight messages as `(from, to, message)`, in sending order on FIFO links. Messages to a
    /// node that can never recover are omitted.
    pub fn messages(&self) -> impl Iterator<Item = (NodeId, NodeId, &'a P::Msg)> + use<'a, P> {
        let tables = self.tables;
        self.layout.messages(self.words).iter().map(move |[link, msg]| {
            let (from, to) = ends(*link);
            (from, to, &tables.messages.get(*msg).value.msg)
        })
    }

    /// Returns the model's operations, whether completed, in progress or not yet invoked, in the order of
    /// their ids.
    pub fn operations(&self) -> impl Iterator<Item = Operation<'a, P>> + use<'a, P> {
        let (words, layout, tables) = (self.words, self.layout, self.tables);
        self.ops.iter().enumerate().map(move |(at, invocation)| {
            let word = words[layout.op(at)];
            let reply = word.checked_sub(ANSWERED).map(|reply| &tables.replies.get(reply).value);
            Operation {
                id: invocation.id,
                node: invocation.node,
                call: &invocation.call,
                asked: word != NOT_INVOKED,
                reply,
            }
        })
    }

    /// Returns the number of faults and timeouts of each kind that can still happen after this state.
    pub fn budget(&self) -> Budget {
        let left = |kind| Some(left(self.words, kind)).filter(|it| *it != super::state::UNLIMITED);
        Budget {
            crashes: left(Spent::Crash),
            recoveries: left(Spent::Recovery),
            drops: left(Spent::Drop),
            duplicates: left(Spent::Duplicate),
            partitions: left(Spent::Partition),
            timeouts: left(Spent::Timeout),
            lies: left(Spent::Lie),
        }
    }

    /// Returns the two sides of the current partition, if there is one. Links that were cut before the search
    /// are not reported.
    pub fn partition(&self) -> Option<[Vec<NodeId>; 2]> {
        let split = (self.words[CUT] as usize >> 1).checked_sub(1)?;
        Some(self.splits[split].groups())
    }
}
