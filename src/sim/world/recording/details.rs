//! Records the details that pictures need: the contents of messages, and the states of nodes.
use crate::recorders::payloads::Payloads;
use crate::recorders::states::{Handled, StateRecorder, States, TracedState};
use crate::values::measure::serialized_size;
use crate::world::{Core, World};
use crate::{NodeId, Protocol};

/// The size in bytes above which a message may stand for more data than it holds, and so is measured.
const LARGE_MESSAGE: u64 = 1024;

impl<P: Protocol> Core<P> {
    /// Keeps the contents of the message `id`, if the trace is full.
    #[inline(always)] // a build for size would call it for each message
    pub(crate) fn record_payload(&mut self, id: u64, msg: &P::Msg) {
        if P::TRACES_DETAILS && self.trace.full() {
            self.keep_payload(id, msg);
        }
    }

    #[inline(never)]
    fn keep_payload(&mut self, id: u64, msg: &P::Msg) {
        let Some(msg) = P::traced_message(msg) else { return };
        let weight = P::weight(&msg).unwrap_or(u64::MAX);
        let size = if weight > LARGE_MESSAGE { weight.min(serialized_size::<P>(&msg)) } else { weight };
        self.payloads.push(id, msg, size, self.limits.trace_rows);
    }
}

#[doc(hidden)]
impl<P: Protocol> World<P> {
    /// Returns the recorded contents of messages.
    pub fn payloads(&self) -> &Payloads<P::Msg> {
        &self.core.payloads
    }

    /// Returns the recorded states of nodes.
    pub fn states(&self) -> &States {
        &self.core.states
    }

    /// Returns the present states of the nodes, without recording them.
    pub fn present_states(&mut self) -> Vec<TracedState> {
        let recorded = self.core.states.clone();
        self.core.states.cover(self.nodes.len());
        let ids = (0..self.nodes.len() as u32).map(NodeId);
        ids.clone().for_each(|id| self.read_state(id, None));
        let present = std::mem::replace(&mut self.core.states, recorded);
        ids.filter_map(|id| present.latest(id).cloned()).collect()
    }

    /// Begins to record states in a world that has run without that.
    pub(crate) fn begin_states(&mut self) {
        if self.core.trace.summary() && self.core.states.is_new() && self.core.metrics.events > 0 {
            self.core.states.since = Some(self.core.now);
            (0..self.nodes.len() as u32).for_each(|id| self.record_state(NodeId(id)));
        }
    }

    /// Records a node's state after a start, a fault or an edit.
    pub(crate) fn record_state(&mut self, id: NodeId) {
        if P::TRACES_DETAILS && self.core.trace.summary() && id.index() < self.nodes.len() {
            self.core.states.cover(self.nodes.len());
            self.read_state(id, None);
        }
    }

    #[inline(always)] // a part of `dispatch`, which a build for size would otherwise call
    pub(crate) fn read_state(&mut self, id: NodeId, handled: Option<Handled>) {
        let (Core { states, trace, now, .. }, node) = (&mut self.core, &self.nodes[id.index()]);
        let (clock, is_up) = (&node.machine.clock, node.state.is_some());
        let mut recorder = StateRecorder { states, trace, clock, now: *now, node: id, is_up, handled };
        node.state.as_ref().unwrap_or(&node.spawned).trace_state(&node.content, &mut recorder);
    }
}
