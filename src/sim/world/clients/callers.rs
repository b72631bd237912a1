//! The behavior of callers whose node fails: they back off from refusals, and repeat calls that a crash has lost.
use crate::values::label::label;
use crate::workload::Arrival;
use crate::world::{Core, Event};
use crate::{Input, NodeId, OpId, Protocol, Time};

/// Number of consecutive refusals in one instant after which a closed-loop client backs off.
const MAX_INSTANT_REFUSALS: u32 = 100;
/// The first backoff, in nanoseconds.
const MIN_BACKOFF: Time = 1_000_000;
/// Number of times that the backoff doubles.
const MAX_DOUBLINGS: u32 = 7;

impl<P: Protocol> Core<P> {
    /// Schedules the next request of a closed-loop client. `is_refused` means that its last one ended without
    /// success at the instant of its invocation. Without a backoff, such a client could stop the clock.
    pub(crate) fn continue_closed_loop(&mut self, load: u32, client: NodeId, is_refused: bool) {
        let Some(generator) = self.loads.get_mut(load as usize) else { return };
        let before = if self.refusals.is_empty() { None } else { self.refusals.remove(&(load, client)) };
        let refusals = if is_refused { before.unwrap_or(0).saturating_add(1) } else { 0 };
        let doublings = refusals.checked_sub(MAX_INSTANT_REFUSALS);
        let ready =
            self.now.saturating_add(doublings.map_or(0, |count| MIN_BACKOFF << count.min(MAX_DOUBLINGS)));
        let Some(Arrival { at, client }) = generator.after_reply(client, ready) else { return };
        // A think time or a low limit on operations ends the instant without a backoff.
        if is_refused
            && at == ready
            && generator.workload().limit.is_none_or(|limit| limit >= self.limits.instant)
        {
            self.refusals.insert((load, client), refusals);
        }
        self.queue.push(at, Event::Next { load, client });
    }

    /// Returns the operations of `kind` at a node that have no response, and are not about to be delivered.
    pub(crate) fn unanswered_calls(&mut self, id: NodeId, current: u32, kind: &'static str) -> Vec<OpId> {
        let (ops, first) = (&self.history, self.first_unanswered.get(&(id, kind)).copied().unwrap_or(0));
        let of_kind = ops.unanswered_at(id, first).filter(|&index| label(ops.at(index).call) == kind);
        let mut found: Vec<_> = of_kind.map(|index| OpId(index as u64)).collect();
        let Some(oldest) = found.first() else {
            self.first_unanswered.insert((id, kind), ops.len());
            return found;
        };
        self.first_unanswered.insert((id, kind), oldest.0 as usize);
        let op_of = |input: &Input<P>| if let Input::Call(op, _) = input { Some(*op) } else { None };
        let in_queue = self.queue.in_order().into_iter().filter_map(|(_, _, event)| match event {
            Event::Call { op, .. } => Some(*op),
            Event::Served { incarnation, input, .. } if *incarnation == current => op_of(input),
            _ => None,
        });
        for queued in in_queue.chain(self.inboxes.arrived_at(id).filter_map(op_of)) {
            if let Ok(index) = found.binary_search(&queued) {
                found.remove(index);
            }
        }
        found
    }

    /// Queues the call of an operation again, if it was made at this node and has no response.
    pub(crate) fn repeat_call(&mut self, id: NodeId, incarnation: u32, op: OpId) {
        if let Some(pending) = self.history.get(op).filter(|op| op.node == id && op.answer.is_none()) {
            let call = pending.call.clone();
            self.queue_delayed(id, incarnation, Input::Call(op, call));
        }
    }
}
