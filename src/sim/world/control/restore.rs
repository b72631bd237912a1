//! Support for global snapshots: lists in-flight messages, wraps the state of all nodes, and restores a
//! recorded state.
use crate::error::Error;
use crate::machine::disk::HeldOutput;
use crate::network::links::Channels;
use crate::recorders::node_load::Levels;
use crate::recorders::trace::RowKind;
use crate::values::label::label;
use crate::world::{Event, World};
use crate::{Input, NodeId, Protocol, Span};

/// The state from which a node continues after [`World::restore`].
#[derive(Clone, Debug)]
pub struct Restored<P: Protocol> {
    /// The in-memory state.
    pub state: P,
    /// The disk contents, all of which are durable.
    pub disk: P::Disk,
    /// The timers to arm. Each span is measured from the time of the restore.
    pub timers: Vec<(P::Timer, Span)>,
}

impl<P: Protocol> World<P> {
    /// Returns all messages that were sent but not yet handled, including those that wait for a sync, a
    /// processor or a paused node. On FIFO links, the messages between two nodes are in the order in which
    /// they were sent.
    pub fn in_flight<'a>(&'a self) -> Vec<(NodeId, NodeId, &'a P::Msg)> {
        let mut found = Vec::new();
        let mut collect_message = |to: NodeId, input: &'a Input<P>| {
            if let Input::Message(from, msg) = input {
                found.push((*from, to, msg));
            }
        };
        for (index, node) in self.nodes.iter().enumerate() {
            node.machine.waiting.iter().for_each(|input| collect_message(NodeId(index as u32), input));
        }
        let in_order = self.core.queue.in_order();
        for (_, _, event) in &in_order {
            if let Event::Served { node, incarnation, input, .. } = event
                && self.is_current(*node, *incarnation)
            {
                collect_message(*node, input);
            }
        }
        self.core.inboxes.list().into_iter().for_each(|letter| collect_message(letter.node, letter.input));
        for (_, _, event) in in_order {
            match event {
                Event::Arrive { from, to, msg, .. } | Event::Transit { from, to, msg, .. } => {
                    found.push((*from, *to, msg));
                }
                Event::Loopback { node, incarnation, msg } if self.is_current(*node, *incarnation) => {
                    found.push((*node, *node, msg));
                }
                _ => {}
            }
        }
        for (index, node) in self.nodes.iter().enumerate() {
            for held in node.machine.disk.held() {
                if let HeldOutput::Send(to, msg) = held {
                    found.push((NodeId(index as u32), *to, msg));
                }
            }
        }
        found
    }

    /// Allocates a sequence number that is unique in this world. Later calls return higher numbers.
    pub fn number(&mut self) -> u64 {
        self.core.queue.number()
    }

    /// Maps the state of every node, to wrap one protocol in another. `convert` is called with `false` for
    /// the initial state and then with `true` for the current state. The new state must accept the messages,
    /// timers and disk of the old one.
    pub fn convert(&mut self, mut convert: impl FnMut(NodeId, P, bool) -> P) {
        for (index, node) in self.nodes.iter_mut().enumerate() {
            node.convert(|value, is_current_state| convert(NodeId(index as u32), value, is_current_state));
        }
    }

    /// Returns the kinds of message faults that are possible in the world's current state.
    pub fn channels(&self) -> Channels {
        let mut channels = self.core.links.channels();
        channels.lose |= self.nodes.iter().any(|node| !node.is_up() || !node.machine.omissions.is_empty());
        channels
    }

    /// Continues from a recorded global state. Every node gets the given state, disk and timers, and is up
    /// and not paused. `messages` arrive at the current time, in order, and all other pending events except
    /// clock wander are dropped. Clocks, links and the history are unchanged. The invariant monitor is reset.
    ///
    /// # Errors
    /// Returns [`Error::Parameter`] unless there is exactly one state per node, [`Error::UnknownNode`] if a
    /// node does not exist, and [`Error::Invariant`] if an invariant is violated.
    pub fn restore(
        &mut self,
        nodes: Vec<Restored<P>>,
        messages: Vec<(NodeId, NodeId, P::Msg)>,
    ) -> Result<(), Error> {
        if nodes.len() != self.nodes.len() {
            return Err(Error::parameter("nodes", nodes.len(), "a state for each node"));
        }
        messages.iter().try_for_each(|(from, to, _)| self.check_node(*from).and(self.check_node(*to)))?;
        let droppable =
            |(_, id, event): (_, u64, &Event<P>)| (!matches!(event, Event::Wander { .. })).then_some(id);
        let waiting: Vec<u64> = self.core.queue.in_order().into_iter().filter_map(droppable).collect();
        waiting.into_iter().for_each(|id| drop(self.core.queue.remove(id)));
        self.core.queue.remove_alarms();
        (self.core.transits, self.core.inboxes) = Default::default();
        self.forget_ends();
        for (index, Restored { state, disk, timers }) in nodes.into_iter().enumerate() {
            let node = &mut self.nodes[index];
            node.machine.disk.reset();
            (node.content, node.state) = (disk, Some(state));
            let machine = &mut node.machine;
            (machine.timers, machine.first_start) = Default::default();
            (machine.down, machine.killed) = (false, false);
            (machine.paused, machine.starts_on_resume) = (false, false);
            machine.waiting.clear();
            machine.processor.free_at = self.core.now;
            let id = NodeId(index as u32);
            self.forget_ended_outages(id);
            *self.core.node_load.levels(id, self.core.now) = Levels::default();
            timers.into_iter().for_each(|(timer, span)| self.port(id).set_timer(timer, span));
            self.record_state(id);
        }
        for (from, to, msg) in messages {
            let kind = if self.core.trace.full() { label(&msg) } else { "" };
            self.core.record_payload(self.core.queue.next_number(), &msg);
            let event = if from == to {
                let incarnation = self.nodes[to.index()].machine.incarnation;
                Event::Loopback { node: to, incarnation, msg }
            } else {
                Event::Arrive { from, to, msg, lasted: 0 }
            };
            let id = self.core.queue.push(self.core.now, event);
            if from != to {
                self.core.record(RowKind::Send, from, to, id, || kind);
            }
        }
        match self.watched() {
            Some((_, which)) => {
                self.unwatch();
                self.watch(which)
            }
            None => Ok(()),
        }
    }
}
