//! Calls between the [parts](super::parts) of a joined world.
//!
//! ```text
//!   caller --Envelope::Call----> callee: on_call, as an operation of its part
//!   caller <-Envelope::Result--- callee: reply
//! ```
//! The callee is the caller's guest, which envelopes reach at once. A part without clients is called over the network,
//! at most once and with a timeout.
use std::cell::Cell;

use distlab_data::{Deserialize, Serialize};

use super::parts::{Joined, Member};
use super::request_log::CallStage;
use crate::interface::joining::{
    CallContext, CallResult, Calls, Envelope, Envelopes, Milestone, Origin, PartId,
};
use crate::machine::node::Machine;
use crate::network::transfer::Transfer;
use crate::recorders::marks::MarkKind;
use crate::world::event_loop::port::Port;
use crate::world::faults::interrupting::Deferred;
use crate::world::{Core, Event, World};
use crate::{
    Cx, Error, Fault, Input, NO_LOAD, NodeId, Op, OpId, OpRef, Order, Outcome, Protocol, RowKind, Time, Value,
};

/// A call whose result has not reached its caller.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct OpenCall {
    pub(super) caller: NodeId,
    pub(super) callee: NodeId,
    tag: Value,
    pub(super) parent: Option<OpId>,
    /// Whether the request has reached the callee.
    is_delivered: bool,
    /// Whether the caller has crashed, or the call has timed out. Its request may still arrive.
    is_abandoned: bool,
    #[serde(default)]
    context: Option<Box<CallContext>>,
}

#[inline(always)]
fn envelopes<P: Protocol>() -> Envelopes<P> {
    P::ENVELOPES.expect("the world is joined")
}

impl<P: Protocol> Joined<P> {
    pub fn forget_calls_of(&mut self, caller: NodeId) {
        let guests = &self.members[caller.index()].guests;
        self.open.retain(|_, call| {
            call.is_abandoned |= call.caller == caller;
            let is_local = || guests.contains_key(&self.members[call.callee.index()].part);
            call.caller != caller || !(call.is_delivered || is_local())
        });
    }

    /// Returns the caller that waits for a call.
    pub fn caller_of(&self, id: u64) -> Option<NodeId> {
        self.open.get(&id).filter(|call| !call.is_abandoned).map(|call| call.caller)
    }

    /// Ends a call at its caller, unless it has ended before.
    fn close(&mut self, id: u64, caller: NodeId, outcome: Outcome, value: Value) -> Option<CallResult> {
        let mut call = self.open.remove(&id)?;
        let is_awaited = call.caller == caller && !call.is_abandoned;
        let result = is_awaited.then(|| CallResult { tag: std::mem::take(&mut call.tag), outcome, value });
        self.handling.op = call.parent;
        if !(is_awaited && call.is_delivered) {
            self.open.insert(id, OpenCall { is_abandoned: call.is_abandoned || is_awaited, ..call });
        }
        result
    }

    /// Returns the origin of a request that reaches its callee for the first time.
    fn accept(&mut self, id: u64, callee: NodeId) -> Option<Origin> {
        let call = self.open.get_mut(&id).filter(|call| call.callee == callee && !call.is_delivered)?;
        call.is_delivered = true;
        self.handling.received = call.context.take();
        let origin = Origin::Call { id, caller: call.caller, parent: call.parent };
        if call.is_abandoned {
            self.open.remove(&id);
        }
        Some(origin)
    }
}

impl<P: Protocol> Calls for Port<'_, P> {
    fn node(&self) -> NodeId {
        self.id
    }

    fn call(&mut self, part: PartId, request: Value, tag: Value, parent: Option<OpId>) -> bool {
        let (caller, now, joined) = (self.id, self.core.now, self.joined());
        let context = joined.handling.sent.take();
        let Some(called) = joined.parts.get_mut(part as usize) else { return false };
        let timeout = match context.as_ref().and_then(|context| context.timeout) {
            Some(own) => Some(called.timeout.map_or(own, |timeout| timeout.min(own))),
            None => called.timeout,
        };
        let callee = match joined.members[caller.index()].guests.get(&part) {
            Some(guest) => *guest,
            None if called.entries.is_empty() => return false,
            None => {
                called.turn += 1;
                called.entries[(called.turn - 1) % called.entries.len()]
            }
        };
        let (id, parent) = (joined.calls, parent.or(joined.handling.op));
        joined.calls += 1;
        let call =
            OpenCall { caller, callee, tag, parent, is_delivered: false, is_abandoned: false, context };
        joined.open.insert(id, call);
        joined.log(caller, callee, now, CallStage::Called.of(id, parent));
        if self.admit_effect() {
            let msg = (envelopes::<P>().seal)(Envelope::Call { id, request });
            self.send_output(Order::AfterWrites, callee, msg);
            if let Some(timeout) = timeout {
                let (at, event) = (self.core.now.saturating_add(timeout), Event::CallTimeout(id));
                match self.deferred() {
                    Some(_) => self.collect(Deferred::Event(at, event)),
                    None => _ = self.core.queue.push(at, event),
                }
            }
        }
        true
    }

    fn set_context(&mut self, context: CallContext) {
        self.joined().handling.sent = Some(Box::new(context));
    }

    fn context(&mut self) -> CallContext {
        self.joined().handling.received.as_deref().copied().unwrap_or_default()
    }

    fn log(&mut self, milestone: Milestone) {
        let (id, now, joined) = (self.id, self.core.now, self.joined());
        joined.log(id, milestone.node.map_or(id, |local| joined.peer(id, local)), now, milestone);
    }

    fn inject(&mut self, fault: Fault, duration: Option<Time>) {
        self.core.queue_fault(fault, duration);
    }
}

impl<P: Protocol> Port<'_, P> {
    fn joined(&mut self) -> &mut Joined<P> {
        self.core.joined_mut().expect("the world is joined")
    }

    /// Returns the id by which the node knows itself.
    pub(crate) fn local_id(&self) -> NodeId {
        self.core.joined().map_or(self.id, |joined| joined.members[self.id.index()].local)
    }

    /// Sends a message to the node of this part with the id `local`.
    #[inline(always)] // a call would copy the message
    pub(crate) fn send_in_part(&mut self, local: NodeId, msg: P::Msg, order: Order) {
        let (id, joined) = (self.id, self.joined());
        let to = joined.peer(id, local);
        self.send_output(order, to, msg);
    }

    /// Calls the handler for an input of the world, with the ids of the node's part. Returns whether one was called.
    #[inline(always)] // most callers of `dispatch_as` know the kind of input
    pub(crate) fn handle_in_part(
        &mut self,
        (state, disk): (&mut P, &mut P::Disk),
        now: crate::Reading,
        writes: Option<&Cell<u64>>,
        input: Input<P>,
    ) -> Result<bool, Error> {
        let (node, time, joined) = (self.id, self.core.now, self.joined());
        joined.handling.op = None;
        let Member { part, local, .. } = joined.members[node.index()];
        // Each arm calls its handler, because building a translated input would copy the message.
        macro_rules! cx {
            () => {
                &mut Cx::new(local, now, disk, self).count_writes(writes)
            };
        }
        match input {
            Input::Message(from, msg) => match (envelopes::<P>().open)(&msg) {
                Some(Envelope::Call { id, request }) => {
                    let Some((op, call)) = self.accept_call(state, from, *id, request)? else {
                        return Ok(false);
                    };
                    self.joined().handling.op = Some(op);
                    state.on_call(cx!(), op, call);
                }
                Some(Envelope::Result { id, outcome, value }) => {
                    let Some(result) = joined.close(*id, node, *outcome, value.clone()) else {
                        return Ok(false);
                    };
                    let stage = if from == node { CallStage::TimedOut } else { CallStage::Returned };
                    joined.log(node, node, time, stage.of(*id, joined.handling.op));
                    state.on_result(cx!(), result);
                }
                None if joined.members[from.index()].part == part => {
                    let sender = joined.members[from.index()].local;
                    state.on_message(cx!(), sender, msg);
                }
                None => {
                    self.note("foreign message".into(), 0);
                    return Ok(false);
                }
            },
            Input::Call(op, call) => {
                joined.handling.received = None;
                let op = *joined.handling.op.insert(joined.local_op(op));
                state.on_call(cx!(), op, call);
            }
            Input::Down(other, incarnation) => {
                let other = joined.members[other.index()].local;
                state.on_down(cx!(), other, incarnation);
            }
            Input::Timer(timer) => state.on_timer(cx!(), timer),
            Input::Start => state.on_start(cx!()),
        }
        Ok(true)
    }

    /// Makes the request of a call an operation of this part. Returns `None` for a duplicate.
    #[inline(never)]
    fn accept_call(
        &mut self,
        state: &P,
        from: NodeId,
        id: u64,
        request: &Value,
    ) -> Result<Option<(OpId, P::Call)>, Error> {
        let (node, now, joined) = (self.id, self.core.now, self.joined());
        let Some(origin) = joined.accept(id, node) else { return Ok(None) };
        let Some(call) = state.compose_list(request) else {
            let parameter = format!("request to {}", joined.part_of(node).name);
            let refusal = Envelope::Result { id, outcome: Outcome::Fail, value: Value::Null };
            self.send_ordered(Order::AtOnce, from, (envelopes::<P>().seal)(refusal));
            let allowed = "a request that this part supports, such as ('read', key) or ('write', key, value) with text as the key, which for a shared memory names one of its variables";
            return Err(Error::parameter(&parameter, request, allowed));
        };
        let op = joined.invoke(Op::new(node, NO_LOAD, now, call.clone()), origin);
        if let Origin::Call { caller, parent, .. } = origin {
            joined.log(
                caller,
                node,
                now,
                Milestone { number: op.0 as u32, ..CallStage::Accepted.of(id, parent) },
            );
        }
        self.core.node_load.count_call(node, now);
        self.core.record(RowKind::Remark, node, from, op.0, || "called");
        Ok(Some((op, call)))
    }
}

impl<P: Protocol> Core<P> {
    /// Records the response to an operation of a part, and passes it to the operation's origin.
    #[inline(never)]
    pub(crate) fn answer_in_part(
        &mut self,
        node: NodeId,
        op: OpId,
        reply: P::Reply,
        machine: &mut Machine<P>,
    ) {
        let (now, event) = (self.now, self.cause);
        let Some(joined) = self.joined_mut() else { return };
        joined.log_held_reply(node, op, machine, (now, event));
        let (count, part) = (joined.members.len() as u32, joined.part_of_mut(node));
        let Some(OpRef { call, answer: Some((_, reply)), .. }) = part.history.answer(op, now, reply) else {
            return;
        };
        if let Some(metrics) = &mut part.metrics {
            metrics.replies += 1;
        }
        match *part.origins.get(op.0 as usize).expect("each operation has an origin") {
            Origin::Outside(outer) => {
                let reply = reply.clone();
                self.answer(node, outer, reply);
            }
            Origin::Call { id, caller, .. } => {
                let result =
                    Envelope::Result { id, outcome: P::outcome(reply), value: P::result(call, reply) };
                self.mark(MarkKind::Returns, &[op.0]);
                self.record(RowKind::Remark, node, caller, op.0, || "returned");
                self.transmit::<false>(
                    node,
                    caller,
                    (envelopes::<P>().seal)(result),
                    Transfer::at(now),
                    machine,
                    count,
                );
                self.mark(MarkKind::Ends, &[]);
            }
        }
    }
}

impl<P: Protocol> World<P> {
    /// Tells a caller that the outcome of its call is unknown. Returns `false` if the call has ended.
    pub(crate) fn time_out_call(&mut self, id: u64) -> Result<bool, Error> {
        let Some(caller) = self.core.joined().and_then(|joined| joined.caller_of(id)) else {
            return Ok(false);
        };
        let result = Envelope::Result { id, outcome: Outcome::Info, value: Value::Null };
        self.dispatch(caller, Input::Message(caller, (envelopes::<P>().seal)(result))).map(|()| true)
    }
}
