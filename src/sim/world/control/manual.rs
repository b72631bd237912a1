//! Manual mode: lists pending events, delivers or drops them one by one, and edits node state.
use crate::error::Error;
use crate::machine::inbox::Listed;
use crate::network::transfer::{Stage, Transit};
use crate::recorders::trace::RowKind;
use crate::values::label::label;
use crate::values::measure::size_of_message;
use crate::world::{Event, World};
use crate::{Input, NodeId, OpId, Protocol, Span, StepKind, Time};

/// A pending event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pending<'a, P: Protocol> {
    /// The id of the event, for [`World::deliver`] and related methods.
    pub id: u64,
    /// The time at which the event is due if the world runs automatically.
    pub at: Time,
    /// For a timer, a number that changes whenever it is re-armed, even if `id` stays the same. For other
    /// events, equal to `id`.
    pub armed: u64,
    /// The node that the event affects, or `None` for a scheduled fault.
    pub node: Option<NodeId>,
    /// The kind and content of the event.
    pub kind: PendingKind<'a, P>,
}

/// The kind and content of a pending event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PendingKind<'a, P: Protocol> {
    /// A message from the given node, which may be the receiver itself.
    Message(NodeId, &'a P::Msg),
    /// An input that is queued for the node's processor.
    Service(&'a Input<P>),
    /// An armed timer.
    Timer(&'a P::Timer),
    /// The completion of a disk sync.
    Sync,
    /// The first start of a node.
    Start,
    /// A client request that has not yet reached its node.
    Call(&'a P::Call),
    /// A scheduled fault, given by the name of its kind.
    Fault(&'static str),
    /// A notification that the given node has crashed.
    Notice(NodeId),
    /// A workload's next request.
    Load,
}

impl<P: Protocol> World<P> {
    /// Returns all pending events in queue order. Takes O(n log n) time.
    pub fn pending(&self) -> Vec<Pending<'_, P>> {
        let events = self.core.queue.in_order().into_iter();
        let mut found: Vec<_> =
            events.filter_map(|(at, id, event)| Some(((at, id), self.to_pending(at, id, event)?))).collect();
        for Listed { due: due @ (at, id), node, input, has_arrived } in self.core.inboxes.list() {
            let kind = match input {
                Input::Message(from, msg) if !has_arrived => PendingKind::Message(*from, msg),
                _ => PendingKind::Service(input),
            };
            found.push((due, Pending { id, at, armed: id, node: Some(node), kind }));
        }
        found.sort_by_key(|(due, _)| *due);
        found.into_iter().map(|(_, pending)| pending).collect()
    }

    /// Counts the messages of a kind that have reached a node, but wait because it is paused or its processor is busy.
    /// Background messages are left out.
    #[doc(hidden)]
    pub fn waiting_messages(&self, node: NodeId, kind: &str) -> usize {
        let counts = |input: &Input<P>| matches!(input, Input::Message(_, msg) if label(msg) == kind && !P::is_background_message(msg));
        let machine = &self.nodes[node.index()].machine;
        let held = machine
            .waiting
            .iter()
            .chain(self.core.inboxes.arrived_at(node))
            .filter(|input| counts(input))
            .count();
        // Searching the event queue is slow, and it has inputs only at the instant of a resume.
        if !self.manual && machine.resumed.0 < self.core.now {
            return held;
        }
        let is_waiting = |event: &Event<P>| {
            matches!(event, Event::Served { node: at, incarnation, input, .. }
                if *at == node && self.is_current(node, *incarnation) && counts(input))
        };
        held + self.core.queue.in_order().into_iter().filter(|(_, _, event)| is_waiting(event)).count()
    }

    /// Returns the id of the event that delivers the request `op`, if it has not yet reached its node.
    pub fn pending_call(&self, op: OpId) -> Option<u64> {
        let matches = |event: &Event<P>| matches!(event, Event::Call { op: of, .. } if *of == op);
        self.core.queue.in_order().into_iter().find(|(_, _, event)| matches(event)).map(|(_, id, _)| id)
    }

    fn to_pending<'a>(&'a self, at: Time, id: u64, event: &'a Event<P>) -> Option<Pending<'a, P>> {
        let (node, kind) = match event {
            // Events of a crashed incarnation are still in the queue, but have no effect.
            Event::Loopback { node, incarnation, .. } | Event::Served { node, incarnation, .. }
                if !self.is_current(*node, *incarnation) =>
            {
                return None;
            }
            Event::Sync { node, boot } if !self.nodes[node.index()].machine.disk.is_syncing(*boot) => {
                return None;
            }
            Event::Arrive { from, to, msg, .. } | Event::Transit { from, to, msg, .. } => {
                (*to, PendingKind::Message(*from, msg))
            }
            Event::Local { from, to, msg } => (*to, PendingKind::Message(*from, msg)),
            Event::CallTimeout(id) => {
                (self.core.joined()?.caller_of(*id)?, PendingKind::Fault("call_timeout"))
            }
            Event::Loopback { node, msg, .. } => (*node, PendingKind::Message(*node, msg)),
            Event::Served { node, input, .. } => (*node, PendingKind::Service(input)),
            Event::Timer { node, timer } => {
                let (at, armed) = self.nodes[node.index()].machine.timers.due(timer, id)?;
                return Some(Pending { id, at, armed, node: Some(*node), kind: PendingKind::Timer(timer) });
            }
            Event::Sync { node, .. } => (*node, PendingKind::Sync),
            Event::Start { node } => (*node, PendingKind::Start),
            Event::Call { node, op } => (*node, PendingKind::Call(self.core.history.get(*op)?.call)),
            Event::Next { client, .. } => (*client, PendingKind::Load),
            Event::Notice { node, incarnation, .. } if !self.is_current(*node, *incarnation) => return None,
            Event::Notice { node, of, .. } => (*node, PendingKind::Notice(*of)),
            Event::Wander { node, turn } if self.nodes[node.index()].machine.wander.turn != *turn => {
                return None;
            }
            Event::Wander { node, .. } => (*node, PendingKind::Fault("clock_wander")),
            Event::Step(_) => {
                return Some(Pending { id, at, armed: id, node: None, kind: PendingKind::Fault("step") });
            }
            Event::Fault(fault) => {
                let kind = PendingKind::Fault(label(&fault.untimed()));
                return Some(Pending { id, at, armed: id, node: None, kind });
            }
        };
        Some(Pending { id, at, armed: id, node: Some(node), kind })
    }

    /// Executes the pending event `id`, ahead of any earlier ones. Time advances to the event's due time if
    /// that is in the future.
    ///
    /// # Errors
    /// Returns [`Error::NotPending`] if no pending event has this id, [`Error::Invariant`] if an invariant is
    /// violated, and [`Error::Budget`] if a resource limit is exceeded.
    pub fn deliver(&mut self, id: u64) -> Result<(), Error> {
        self.deliver_by(id, Time::MAX)
    }

    /// Like [`deliver`](Self::deliver), but time advances to `latest` at most.
    #[doc(hidden)]
    pub fn deliver_by(&mut self, id: u64, latest: Time) -> Result<(), Error> {
        self.unpack(id);
        let (at, event) = self.core.queue.remove(id).ok_or(Error::NotPending { id })?;
        let at = at.min(latest);
        match event {
            Event::Timer { node, timer } => {
                let timers = &mut self.nodes[node.index()].machine.timers;
                let at = timers.due(&timer, id).map_or(at, |(at, _)| at.min(latest));
                timers.forget(&timer, id);
                self.core.now = self.core.now.max(at);
                self.fire(node, &timer)
            }
            // A manually delivered message skips its remaining hops.
            Event::Transit { from, to, msg, transit } => {
                let arrived =
                    Transit { stage: Stage::Whole, torn: false, ..self.core.transits.take(transit) };
                let transit = self.core.transits.add(arrived);
                self.execute(at, id, Event::Transit { from, to, msg, transit }).map(drop)
            }
            event => self.execute(at, id, event).map(drop),
        }
    }

    /// Removes the pending event `id` without executing it: a message is lost, a fault is skipped, and a
    /// timer is cancelled.
    ///
    /// # Errors
    /// Returns [`Error::NotPending`] if no pending event has this id.
    pub fn discard(&mut self, id: u64) -> Result<(), Error> {
        self.unpack(id);
        let event = self.core.queue.remove(id).ok_or(Error::NotPending { id })?.1;
        if let Event::Transit { transit, .. } = event {
            self.core.transits.take(transit);
        }
        match event {
            Event::Timer { node, timer } => {
                let timers = &mut self.nodes[node.index()].machine.timers;
                timers.forget(&timer, id);
                timers.disarm(&timer);
            }
            Event::Arrive { from, to, .. } | Event::Transit { from, to, .. } => {
                self.core.count(from, |metrics| metrics.lost += 1);
                self.core.record(RowKind::Drop, to, from, id, || "lost");
            }
            Event::Served { node, incarnation, in_processor: true, .. }
                if self.is_current(node, incarnation) =>
            {
                self.core.node_load.leave_processor(node, self.core.now);
            }
            _ => {}
        }
        Ok(())
    }

    /// Replaces the content of a message in flight, as a Byzantine sender could.
    ///
    /// # Errors
    /// Returns [`Error::NotPending`] if `id` is not a message in flight.
    pub fn replace(&mut self, id: u64, replacement: P::Msg) -> Result<(), Error> {
        self.unpack_message(id);
        let (message, size) = (self.core.queue.get_mut(id), size_of_message::<P>(&replacement));
        let Some(&mut (Event::Arrive { from, ref mut msg, .. } | Event::Transit { from, ref mut msg, .. })) =
            message
        else {
            return Err(Error::NotPending { id });
        };
        *msg = replacement;
        if let Some(Event::Transit { transit, .. }) = message {
            let transit = self.core.transits.get_mut(*transit);
            (transit.size, transit.digest) =
                (if self.core.links.network.needs_sizes() { size } else { 0 }, None);
        }
        self.core.count(from, |metrics| metrics.lied += 1);
        Ok(())
    }

    /// Duplicates a message in flight, and returns the id of the duplicate.
    ///
    /// # Errors
    /// Returns [`Error::NotPending`] if `id` is not a message in flight.
    pub fn duplicate(&mut self, id: u64) -> Result<u64, Error> {
        self.unpack_message(id);
        let (at, mut copy) = match self.core.queue.get(id) {
            Some((at, event @ (Event::Arrive { .. } | Event::Transit { .. }))) => (at, event.clone()),
            _ => return Err(Error::NotPending { id }),
        };
        if let Event::Transit { transit, .. } = &mut copy {
            *transit = self.core.transits.add(*self.core.transits.get(*transit));
        }
        let (Event::Arrive { from, to, ref msg, .. } | Event::Transit { from, to, ref msg, .. }) = copy
        else {
            unreachable!("the event is a message")
        };
        self.core.count(from, |metrics| metrics.duplicated += 1);
        let kind = if self.core.trace.full() { label(msg) } else { "" };
        self.core.record_payload(self.core.queue.next_number(), msg);
        let copy = self.core.queue.push(at, copy);
        // No handler caused the duplicate, so the row gives the original message as its cause.
        let cause = std::mem::replace(&mut self.core.cause, id);
        self.core.record(RowKind::Duplicate, from, to, copy, || kind);
        self.core.cause = cause;
        Ok(copy)
    }

    /// Starts all nodes whose first start is still pending, in the order in which they were added.
    ///
    /// # Errors
    /// Returns [`Error::Invariant`] if an invariant is violated, and [`Error::Budget`] if a resource limit is
    /// exceeded.
    pub fn start_nodes(&mut self) -> Result<(), Error> {
        for index in 0..self.nodes.len() {
            if let Some(event) = self.nodes[index].machine.first_start.take() {
                self.core.queue.remove(event);
                let id = NodeId(index as u32);
                if const { P::TRACES_DETAILS } { self.start_recorded(id) } else { self.start(id) }?;
            }
        }
        Ok(())
    }

    /// Fires a timer now, whether or not it is armed.
    ///
    /// # Errors
    /// Returns [`Error::UnknownNode`] if a node does not exist, [`Error::Node`] if the node is down, and
    /// [`Error::Invariant`] if an invariant is violated.
    pub fn fire(&mut self, node: NodeId, timer: &P::Timer) -> Result<(), Error> {
        self.ensure_up(node)?;
        if self.core.records_steps()
            && let Some((.., armed)) =
                self.nodes[node.index()].machine.timers.spans().find(|(own, ..)| *own == timer)
        {
            self.core.trace.steps.requeue(armed, self.core.queue.next_number());
        }
        self.cancel_timer(node, timer);
        self.core.cause = self.core.queue.number();
        let fired = self.dispatch(node, Input::Timer(timer.clone()));
        self.core.cause = 0;
        fired
    }

    /// Arms a timer as if the node had called [`Cx::arm`](crate::Cx::arm).
    ///
    /// # Errors
    /// Returns [`Error::UnknownNode`] if a node does not exist, and [`Error::Node`] if the node is down.
    pub fn arm(&mut self, id: NodeId, timer: P::Timer, span: Span) -> Result<(), Error> {
        self.ensure_up(id)?;
        self.cancel_timer(id, &timer);
        self.port(id).set_timer(timer, span);
        Ok(())
    }

    /// Cancels a timer if it is armed.
    ///
    /// # Errors
    /// Returns [`Error::UnknownNode`] if a node does not exist, and [`Error::Node`] if the node is down.
    pub fn disarm(&mut self, id: NodeId, timer: &P::Timer) -> Result<(), Error> {
        self.ensure_up(id)?;
        self.cancel_timer(id, timer);
        Ok(())
    }

    /// Completes the disk sync that is in progress at `node`.
    ///
    /// # Errors
    /// Returns [`Error::UnknownNode`] if a node does not exist, and [`Error::Node`] if no sync is in
    /// progress.
    pub fn complete_write(&mut self, node: NodeId) -> Result<(), Error> {
        self.check_node(node)?;
        let disk = &self.nodes[node.index()].machine.disk; // syncs from before a power loss are ignored
        let is_sync = |event: &Event<P>| matches!(event, Event::Sync { node: of, boot } if *of == node && disk.is_syncing(*boot));
        let found =
            self.core.queue.in_order().into_iter().find(|(_, _, event)| is_sync(event)).map(|(_, id, _)| id);
        match found {
            Some(id) => self.deliver(id),
            None => Err(self.node_error(node, "no write is waiting for the disk")),
        }
    }

    /// Turns off random message loss, duplication and service times, so that in manual mode only the caller
    /// decides what happens. Messages, requests and crash notices that wait at a node are put back in flight.
    pub fn calm(&mut self) {
        let network = &mut self.core.links.network;
        (network.loss, network.duplicate) = Default::default();
        self.service = None;
        self.services.clear();
        for node in &mut self.nodes {
            let processor = &mut node.machine.processor;
            (processor.free_at, processor.factor, processor.extra, processor.extra_work) = (0, 1.0, 0, 0);
            node.machine.resumed = (0, 0);
        }
        for index in 0..self.nodes.len() {
            // A snapshot omits a sync that an edit has overtaken, so a replay must not wait for it.
            if self.nodes[index].machine.disk.abort_needless_sync() {
                self.settle_disk(NodeId(index as u32));
            }
        }
        self.core.inboxes.nodes().for_each(|node| self.unpack_jobs(node, &|_| true));
        let served =
            |(_, id, event): (Time, u64, &Event<P>)| matches!(event, Event::Served { .. }).then_some(id);
        let waiting: Vec<u64> = self.core.queue.in_order().into_iter().filter_map(served).collect();
        for id in waiting {
            let Some((at, Event::Served { node, incarnation, input, in_processor })) =
                self.core.queue.remove(id)
            else {
                continue;
            };
            if !self.is_current(node, incarnation) {
                continue;
            }
            if in_processor {
                self.core.node_load.leave_processor(node, self.core.now);
            }
            let event = match input {
                Input::Message(from, msg) if from != node => Event::Arrive { from, to: node, msg, lasted: 0 },
                Input::Message(_, msg) => Event::Loopback { node, incarnation, msg },
                Input::Call(op, _) => Event::Call { node, op },
                Input::Down(of, life) => Event::Notice { node, incarnation, of, life },
                input => Event::Served { node, incarnation, input, in_processor: false },
            };
            self.core.queue.push_numbered(at, id, event);
        }
    }

    /// Scripts the results of the next calls of [`Cx::choose`](crate::Cx::choose) and
    /// [`Cx::chance`](crate::Cx::chance) (where 1 means `true`), in order. A result that is out of range is
    /// clamped to the largest valid one. Replaces the rest of an earlier script.
    pub fn script(&mut self, answers: impl IntoIterator<Item = u32>) {
        self.core.script = answers.into_iter().collect();
    }

    /// Returns the number of scripted results that have not been used yet.
    pub fn scripted(&self) -> usize {
        self.core.script.len()
    }

    /// Lets `change` modify a node's state and disk directly. All writes so far become durable.
    ///
    /// # Errors
    /// Returns [`Error::UnknownNode`] if a node does not exist, [`Error::Node`] if the node is down, and
    /// [`Error::Invariant`] if an invariant is violated.
    pub fn edit(&mut self, id: NodeId, change: impl FnOnce(&mut P, &mut P::Disk)) -> Result<(), Error> {
        self.ensure_up(id)?;
        let node = &mut self.nodes[id.index()];
        let state = node.state.as_mut().expect("the node is up");
        change(state, &mut node.content);
        state.edited(&node.content);
        node.machine.disk.mark_all_durable();
        self.settle_disk(id);
        self.record_role(id);
        self.record_state(id);
        self.check_invariants(id, StepKind::Edited)
    }

    /// Delivers pending events in order until only timers, faults and workload arrivals are left. Returns the
    /// number of events delivered.
    ///
    /// # Errors
    /// See [`World::step`]. Also returns [`Error::Budget`] if more than `max_events` events would be needed.
    pub fn settle(&mut self, max_events: u64) -> Result<u64, Error> {
        self.settle_from(0, max_events)
    }

    /// Returns the event that [`settle`](Self::settle) would deliver next.
    #[doc(hidden)]
    pub fn next_to_settle(&self) -> Option<u64> {
        let is_quiet = |event: &Event<P>| {
            matches!(
                event,
                Event::Timer { .. }
                    | Event::Fault(_)
                    | Event::Step(_)
                    | Event::CallTimeout(_)
                    | Event::Next { .. }
                    | Event::Wander { .. }
            )
        };
        let event = self.core.queue.in_order().into_iter().find(|(_, _, event)| !is_quiet(event));
        let letters = self.core.inboxes.list().into_iter().map(|letter| letter.due);
        letters.chain(event.map(|(at, id, _)| (at, id))).min().map(|(_, id)| id)
    }

    /// Like [`settle`](Self::settle), but continues a count: `events` of the `max_events` have already been
    /// delivered.
    #[doc(hidden)]
    pub fn settle_from(&mut self, mut events: u64, max_events: u64) -> Result<u64, Error> {
        loop {
            let Some(id) = self.next_to_settle() else { return Ok(events) };
            if events == max_events {
                let (what, name) = ("events to settle".into(), "(any)".into());
                return Err(Error::Budget {
                    time: self.core.now,
                    what,
                    limit: max_events,
                    event: "settle".into(),
                    name,
                });
            }
            self.deliver(id)?;
            events += 1;
        }
    }

    /// Releases the messages and replies that no longer wait for the node's disk, and starts a sync if one is
    /// needed.
    pub(crate) fn settle_disk(&mut self, id: NodeId) {
        if self.nodes[id.index()].is_up() {
            self.port(id).settle();
            self.check_released_responses(id);
        }
    }

    fn ensure_up(&self, node: NodeId) -> Result<(), Error> {
        self.check_node(node)?;
        if self.nodes[node.index()].is_up() { Ok(()) } else { Err(self.node_error(node, "it is down")) }
    }

    fn node_error(&self, node: NodeId, why: &str) -> Error {
        Error::Node { name: self.nodes[node.index()].name.clone(), why: why.into() }
    }
}
