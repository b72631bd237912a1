//! External nodes: nodes whose handlers run outside the world, such as in another process.
//!
//! The world still carries their messages, applies faults to them and records them. Instead of calling a handler it
//! queues a [`Handoff`], and its caller reports the node's output with the methods of this file. A world with
//! external nodes cannot be saved or model-checked.
mod remote;

use super::{Event, World};
use crate::faults::fault::Fault;
use crate::network::transfer::Transfer;
use crate::recorders::history::Op;
use crate::recorders::trace::{NO_NODE, RowKind};
use crate::values::label::label;
use crate::{Input, NodeId, OpId, Protocol, Time};

/// An event that the caller of the world must execute.
#[derive(Clone, Debug)]
pub enum Handoff<P: Protocol> {
    /// An input of an external node.
    Input {
        /// The node.
        node: NodeId,
        /// The input.
        input: Input<P>,
        /// The time at which it was due.
        at: Time,
        /// The id of its event, which the trace gives as the cause of the node's output.
        cause: u64,
    },
    /// A fault that the world has applied. A role in it has been replaced with a node.
    Fault(Fault),
}

/// The path of a message from an external node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delivery {
    /// The message enters the network at this time, and is subject to its latency and faults.
    Network(Time),
    /// The message bypasses the network, and arrives at this time.
    Direct(Time),
}

impl<P: Protocol> World<P> {
    /// Makes `node` external from now on.
    pub fn externalize(&mut self, node: NodeId) {
        self.nodes[node.index()].machine.external = true;
        self.handoffs.get_or_insert_default();
    }

    /// Exempts the links of `node` from cuts, partitions and isolations, and its messages from omission by their
    /// receivers.
    pub fn keep_reachable(&mut self, node: NodeId) {
        self.cut_off_from_isolated(node, false);
        self.nodes[node.index()].machine.always_reachable = true;
    }

    /// Removes and returns the oldest event that the caller must execute.
    pub fn next_handoff(&mut self) -> Option<Handoff<P>> {
        self.handoffs.as_mut()?.pop_front()
    }

    /// Returns the time of the next entry in the event queue.
    pub fn next_event_at(&self) -> Option<Time> {
        self.core.queue.next_at()
    }

    /// Returns the network model.
    pub fn network(&self) -> &crate::Network {
        &self.core.links.network
    }

    /// Replaces the network's latency for the messages that are sent from now on.
    ///
    /// # Errors
    /// Returns [`Error::Parameter`](crate::Error::Parameter) if the distribution is invalid.
    pub fn set_latency(&mut self, latency: crate::Distribution) -> Result<(), crate::Error> {
        latency.check().map_err(|it| it.within("latency"))?;
        self.core.links.network.latency = latency;
        Ok(())
    }

    /// Sends a message from an external node, in reaction to the event `cause`.
    pub fn send_external(&mut self, from: NodeId, to: NodeId, msg: P::Msg, delivery: Delivery, cause: u64) {
        let (count, core) = (self.nodes.len() as u32, &mut self.core);
        let machine = &mut self.nodes[from.index()].machine;
        core.cause = cause;
        match delivery {
            Delivery::Network(at) => core.transmit::<false>(from, to, msg, Transfer::at(at), machine, count),
            Delivery::Direct(at) if from == to => {
                core.queue.push(at, Event::Loopback { node: to, incarnation: machine.incarnation, msg });
            }
            Delivery::Direct(at) => {
                let kind = core.count_sent(from, &msg);
                let id = core.queue.push(at, Event::Arrive { from, to, msg, lasted: 0 });
                core.record(RowKind::Send, from, to, id, || kind);
            }
        }
        core.cause = 0;
    }

    /// Records that an external client has invoked an operation of the workload `load`.
    pub fn invoke_external(&mut self, client: NodeId, load: u32, call: P::Call) -> OpId {
        let kind = label(&call);
        let op = self.core.invoke(Op::new(client, load, self.core.now, call));
        self.core.node_load.count_call(client, self.core.now);
        self.core.record(RowKind::Call, client, NO_NODE, op.0, || kind);
        op
    }

    /// Records an external node's response to an operation.
    pub fn reply_external(&mut self, node: NodeId, op: OpId, reply: P::Reply) {
        self.core.answer(node, op, reply);
    }

    /// Records a fact about the load of an external node.
    pub fn report_external_load(&mut self, node: NodeId, report: crate::LoadReport) {
        self.core.node_load.report(node, self.core.now, report);
    }

    /// Queues an input of an external node.
    #[cold]
    pub(super) fn hand_off(&mut self, node: NodeId, input: Input<P>) {
        let handoff = Handoff::Input { node, input, at: self.core.now, cause: self.core.cause };
        self.handoffs.get_or_insert_default().push_back(handoff);
    }
}
