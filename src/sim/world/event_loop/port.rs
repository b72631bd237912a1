//! Executes the effects of handlers: the simulator's [`Backend`].
use super::transit::Route;
use crate::faults::fault::Fault;
use crate::interface::ghost::When;
use crate::interface::joining::{Calls, Origin, Receipt};
use crate::interface::operation::Outcome;
use crate::interface::serving::Statement;
use crate::machine::disk::{HeldOutput, SyncStatus};
use crate::machine::file_system::{DiskConditions, FileSystemCall};
use crate::machine::node::Machine;
use crate::network::links::Fate;
use crate::network::transfer::Transfer;
use crate::random::random_duration::RandomDuration;
use crate::random::rng::Rng;
use crate::recorders::marks::MarkKind;
use crate::recorders::node_load::LoadReport;
use crate::recorders::trace::{NO_NODE, RowKind};
use crate::values::label::label;
use crate::values::measure::measure;
use crate::world::faults::interrupting::Deferred;
use crate::world::faults::kinds::has_kind;
use crate::world::{Core, Event};
use crate::{Backend, Choice, Effect, Label, NodeId, OpId, Order, Protocol, Span, Work};

/// The backend of one node for the duration of one handler call.
pub(crate) struct Port<'a, P: Protocol> {
    pub(crate) id: NodeId,
    pub(crate) core: &'a mut Core<P>,
    pub(crate) machine: &'a mut Machine<P>,
    /// The number of nodes in the world. Messages to higher ids are dropped.
    pub(crate) count: u32,
    /// The number of effects that the handler has emitted so far.
    pub(crate) effects: u64,
    /// Whether the world is [calm](super::calm).
    pub(crate) is_calm: bool,
    /// Collects the effects in place of executing them, if a crash may interrupt the handler.
    pub(crate) deferred: Option<&'a mut Vec<Deferred<P>>>,
}

impl<P: Protocol> Backend<P> for Port<'_, P> {
    fn emit(&mut self, effect: Effect<P>) {
        match effect {
            Effect::Send(to, msg, order) => self.send(to, msg, order),
            Effect::Reply(op, reply, order) => self.reply(op, reply, order),
            Effect::Arm(timer, span) => self.arm(timer, span),
            Effect::Disarm(timer) => self.disarm(timer),
            // Remarks do not count towards the limit, because they are emitted only at some trace levels.
            Effect::Remark(what, number) => {
                self.core.record(RowKind::Remark, self.id, NO_NODE, number, || what)
            }
            _ if !self.admit_effect() => {}
            _ if self.deferred().is_some() => self.defer(effect),
            Effect::Work(timer, work) => self.work(timer, work),
            Effect::Watch(node, after) => {
                let node = self.core.joined().map_or(node, |joined| joined.peer(self.id, node));
                self.core.watchers.set((self.id, self.machine.incarnation), node, after)
            }
            Effect::Wrote(inverse) => {
                self.core.count(self.id, |metrics| metrics.writes += 1);
                if self.core.records_steps() {
                    let is_durable = self.machine.disk.needs_no_undo(self.core.disk_of(self.id));
                    self.core.note_write(self.id, &inverse, is_durable);
                }
                self.core.record(RowKind::Write, self.id, NO_NODE, 0, || label(&inverse));
                if self.core.collecting {
                    self.core.collected.push(inverse.clone());
                }
                if self.machine.interface.latest_handler == self.core.metrics.events {
                    self.machine.interface.commit(); // no crash may keep this write without those messages
                }
                self.machine.disk.wrote(inverse, self.core.disk_of(self.id), self.core.metrics.events);
            }
            Effect::Note(what, number) => self.note(what, number),
        }
    }

    fn send(&mut self, to: NodeId, msg: P::Msg, order: Order) {
        match () {
            () if !self.admit_effect() => {}
            () if self.core.joined().is_some() => self.send_in_part(to, msg, order),
            () => self.send_output(order, to, msg),
        }
    }

    fn reply(&mut self, op: OpId, reply: P::Reply, order: Order) {
        if !self.admit_effect() {
            return;
        }
        if self.deferred().is_some() {
            return self.defer(Effect::Reply(op, reply, order));
        }
        self.machine.disk.note_output(self.core.metrics.events, order);
        match order {
            Order::AfterWrites if !self.machine.disk.durable() => self.hold(HeldOutput::Reply(op, reply)),
            _ => self.answer(op, reply),
        }
    }

    fn arm(&mut self, timer: P::Timer, span: Span) {
        if self.admit_effect() {
            if self.deferred().is_some() {
                return self.defer(Effect::Arm(timer, span));
            }
            if let Some(activity) = &mut self.core.activity {
                activity.count_set(self.id, &timer, span);
            }
            if self.machine.disk.variations.is_some() {
                self.core.note_timer_length(span.min);
            }
            let span = if P::is_computation(&timer) { self.stretch(span) } else { span };
            self.set_timer(timer, span);
        }
    }

    fn disarm(&mut self, timer: P::Timer) {
        if self.admit_effect() {
            if self.deferred().is_some() {
                return self.defer(Effect::Disarm(timer));
            }
            self.core.withdraw_expired(self.id, &timer);
            self.machine.timers.disarm(&timer);
        }
    }

    fn choose(&mut self, choice: Choice) -> u32 {
        match self.core.script.pop_front() {
            Some(answer) => scripted(answer, choice),
            None => choice.sample(&mut self.machine.rng),
        }
    }

    fn draw(&mut self, duration: &RandomDuration) -> Span {
        Span::exactly(duration.distribution().sample(&mut self.machine.timer_rng))
    }

    fn monotonic(&self) -> crate::Reading {
        self.machine.clock.counter_at(self.core.now)
    }

    fn stretch(&self, work: Span) -> Span {
        if self.machine.processor.factor == 1.0 && work.min.max(work.max) < 1 << f64::MANTISSA_DIGITS {
            return work;
        }
        let stretch = |it| (it as f64 * self.machine.processor.factor) as crate::Time;
        Span { min: stretch(work.min), max: stretch(work.max) }
    }

    fn extra_work(&self) -> crate::Time {
        self.machine.processor.extra_work
    }

    fn durable(&self) -> bool {
        self.machine.disk.durable()
            && !(P::TRACES_DETAILS && self.deferred.is_some() && self.has_deferred_write())
    }

    fn is_isolated(&self) -> bool {
        self.machine.isolated
    }

    fn sync_status(&self) -> SyncStatus {
        self.machine.disk.status(self.core.disk_of(self.id))
    }

    fn plan_sync(&mut self) -> crate::Time {
        let end = self.core.now.saturating_add(self.machine.disk.plan_sync(self.core.disk_of(self.id)));
        self.machine.clock.counter_at(end).abs_diff(self.monotonic())
    }

    fn file_system(&mut self, call: FileSystemCall) -> DiskConditions {
        let (node, now) = (self.id, self.core.now);
        if let FileSystemCall::Restart(delay) = call {
            let kill = Fault::Crash { node, lose_unsynced: false, torn: false, corrupt: false };
            self.core.queue_fault(kill, Some(delay));
        }
        if let FileSystemCall::Crash { at, restart, lose_unsynced, torn, corrupt } = call {
            self.core.queue.push(
                at.max(now),
                Event::Fault(Box::new(Fault::Crash { node, lose_unsynced, torn, corrupt })),
            );
            if let Some(restart) = restart {
                self.core.queue.push(restart.max(now), Event::Fault(Box::new(Fault::Recover { node })));
            }
        }
        let is_full = self.machine.disk.use_for_files(if let FileSystemCall::Transfer(bytes) = call {
            bytes
        } else {
            0
        });
        let (write_errors, sync_errors) = self.machine.disk.errors;
        DiskConditions { is_full, write_errors, sync_errors, speed: self.core.disk_of(node).speed }
    }

    fn boots(&self) -> u32 {
        self.machine.incarnation
    }

    fn has_lost_first_writes(&self) -> bool {
        self.machine.disk.has_lost_first_writes()
    }

    fn unanswered_calls(&mut self, kind: &'static str) -> Vec<OpId> {
        let ops = self.core.unanswered_calls(self.id, self.machine.incarnation, kind);
        let Some(joined) = self.core.joined() else { return ops };
        ops.into_iter().map(|op| joined.local_op(op)).collect()
    }

    fn repeat_call(&mut self, op: OpId) {
        let op = match self.core.joined().map(|joined| joined.part_of(self.id).origins.get(op.0 as usize)) {
            None => op,
            Some(Some(Origin::Outside(outer))) => *outer,
            Some(_) => return,
        };
        self.core.repeat_call(self.id, self.machine.incarnation, op);
    }

    fn takes_remarks(&self) -> bool {
        self.core.trace.full()
    }

    fn instant(&self) -> When {
        let history =
            self.core.joined().map_or(&self.core.history, |joined| &joined.part_of(self.id).history);
        When::new(self.core.now, history.events(), self.core.metrics.events)
    }

    fn report_load(&mut self, mut report: LoadReport) {
        if let (LoadReport::Message(from), Some(joined)) = (&mut report, self.core.joined()) {
            *from = joined.peer(self.id, *from);
        }
        self.core.node_load.report(self.id, self.core.now, report);
    }

    fn state(&mut self, statement: Statement<'_>) {
        if !self.core.records_steps() {
            return;
        }
        let (kind, names) = match &statement {
            Statement::Serves(names, reason) => {
                (MarkKind::Serves(self.core.trace.steps.marks.index_of(reason)), *names)
            }
            Statement::Ends => (MarkKind::Ends, &[][..]),
            Statement::Parks(name) => (MarkKind::Parks, std::slice::from_ref(name)),
        };
        match self.deferred() {
            Some(_) => self.collect(Deferred::Mark(kind, names.to_vec())),
            None => self.core.mark(kind, names),
        }
    }

    fn calls(&mut self) -> Option<&mut dyn Calls> {
        if const { P::ENVELOPES.is_some() } && self.core.joined.is_some() { Some(self) } else { None }
    }

    fn accept_remote_call(&mut self, op: OpId, receipt: Receipt) -> bool {
        self.core.accept_remote_call(op, receipt)
    }
}

/// Returns `true` if `msg` bypasses all queues: see [`Protocol::weight`].
#[inline]
pub fn is_out_of_band<P: Protocol>(msg: &P::Msg) -> bool {
    P::is_background_message(msg) && P::weight(msg) == Some(0)
}

impl Choice {
    /// Draws the result at random.
    pub fn sample(self, rng: &mut Rng) -> u32 {
        match self {
            Self::OneOf(n) => rng.below(n.into()) as u32,
            Self::Chance(per_million) => u32::from(rng.below(1_000_000) < u64::from(per_million)),
        }
    }
}

/// Clamps a scripted result to the range of `choice`.
fn scripted(answer: u32, choice: Choice) -> u32 {
    match choice {
        Choice::OneOf(n) => answer.min(n - 1),
        Choice::Chance(_) => answer.min(1),
    }
}

impl<P: Protocol> Port<'_, P> {
    /// Returns `true` if neither the trace, the monitor, the disk nor the interface needs to see each write.
    pub(super) fn needs_no_undo(&self) -> bool {
        let Core { trace, collecting, links, .. } = &*self.core;
        !(trace.full() || *collecting || links.network.interface.is_some())
            && self.machine.disk.needs_no_undo(self.core.disk_of(self.id))
    }

    #[inline]
    fn answer(&mut self, op: OpId, reply: P::Reply) {
        if const { P::ENVELOPES.is_some() }
            && !self.core.remote_calls.is_empty()
            && self.answer_remotely(op, &reply)
        {
            return;
        }
        if self.core.completed.is_some() {
            self.core.note_completion(self.id, op);
        }
        if const { P::ENVELOPES.is_some() } && self.core.joined.is_some() {
            self.core.answer_in_part(self.id, op, reply, self.machine);
        } else {
            self.core.answer(self.id, op, reply);
        }
    }

    /// Counts an effect. Returns `false` if it exceeds the limit, in which case the world stops when the
    /// handler returns.
    pub(crate) fn admit_effect(&mut self) -> bool {
        self.effects += 1;
        self.effects <= self.core.limits.effects
    }

    /// Sends a message of the running handler, and tells the disk of it.
    #[inline(always)] // a call would copy the message
    pub(crate) fn send_output(&mut self, order: Order, to: NodeId, msg: P::Msg) {
        if self.deferred().is_some() {
            return self.defer(Effect::Send(to, msg, order));
        }
        self.machine.disk.note_output(self.core.metrics.events, order);
        self.send_ordered(order, to, msg);
    }

    #[inline(always)]
    pub(crate) fn send_ordered(&mut self, order: Order, to: NodeId, msg: P::Msg) {
        let now = self.core.now;
        let first = match order {
            Order::AfterWrites if !self.machine.disk.durable() => {
                return self.hold(HeldOutput::Send(to, msg));
            }
            Order::AsItComes => now.saturating_sub(self.core.lasted),
            _ => now,
        };
        self.transmit(to, msg, Transfer { first, last: now });
    }

    #[inline(always)]
    pub(crate) fn transmit(&mut self, to: NodeId, msg: P::Msg, left: Transfer) {
        match self.is_calm {
            true => self.core.transmit::<true>(self.id, to, msg, left, self.machine, self.count),
            false => self.core.transmit::<false>(self.id, to, msg, left, self.machine, self.count),
        }
    }

    #[inline(always)]
    pub(crate) fn deferred(&mut self) -> Option<&mut Vec<Deferred<P>>> {
        match &mut self.deferred {
            Some(deferred) if P::TRACES_DETAILS => Some(deferred),
            _ => None,
        }
    }

    #[cold]
    fn defer(&mut self, effect: Effect<P>) {
        if const { P::TRACES_DETAILS } {
            self.collect(Deferred::Effect(effect));
        }
    }

    pub(crate) fn hold(&mut self, output: HeldOutput<P>) {
        if self.core.records_steps() {
            self.core.note_held(self.id, self.machine.disk.held().len(), &output);
        }
        self.machine.disk.hold(output);
    }

    pub(crate) fn set_timer(&mut self, timer: P::Timer, span: Span) {
        self.core.withdraw_expired(self.id, &timer);
        let Machine { timers, clock, timer_rng, .. } = &mut *self.machine;
        let span = Span { min: span.min, max: span.max.max(span.min) };
        let armed = clock.counter_at(self.core.now);
        let due = armed.saturating_add_unsigned(timer_rng.within(span));
        let span = (armed.saturating_add_unsigned(span.min), armed.saturating_add_unsigned(span.max));
        let at = clock.time_of(due).unwrap_or(crate::Time::MAX);
        let number = self.core.queue.number();
        if timers.arm(timer.clone(), due, span, at, number) {
            self.core.queue.push_numbered(at, number, Event::Timer { node: self.id, timer });
        }
    }

    fn work(&mut self, timer: P::Timer, Work::Disk(bytes): Work) {
        self.core.withdraw_expired(self.id, &timer);
        let number = self.core.queue.number();
        let at = self.machine.disk.work(bytes, self.core.disk_of(self.id), self.core.now, number);
        if self.machine.timers.arm_for_work(timer.clone(), at, number) {
            self.core.queue.push_numbered(at, number, Event::Timer { node: self.id, timer });
        }
    }

    pub(crate) fn note(&mut self, what: Label, number: u64) {
        self.core.summarize(RowKind::Note, self.id, number, &what);
        self.core.count(self.id, |metrics| match metrics.notes.get_mut(&what) {
            Some(count) => *count += 1,
            None => {
                metrics.notes.insert(what.clone(), 1);
            }
        });
    }

    /// Counts the writes that the handler has not emitted, and releases its outputs. Returns the number of its effects.
    #[inline(always)] // a part of `dispatch`
    pub(crate) fn end_handler(&mut self, writes: u64, has_step: bool) -> u64 {
        if writes > 0 {
            self.core.count(self.id, |metrics| metrics.writes += writes);
        }
        if has_step {
            self.core.end_step();
        }
        self.settle();
        self.effects + writes
    }

    /// Releases the messages and replies whose writes are durable, and starts a sync if one is needed. Called
    /// after every handler and sync.
    #[inline(always)] // most handlers leave nothing to do
    pub(crate) fn settle(&mut self) {
        if !self.machine.disk.is_settled() {
            self.release_and_sync();
        }
    }

    /// Sends an output that the disk has just released.
    pub(crate) fn release(&mut self, held: HeldOutput<P>) {
        if self.core.records_steps() {
            self.core.begin_release(self.id, self.machine.disk.held().len() + 1);
        }
        match held {
            HeldOutput::Send(to, msg) => {
                self.core.log_release(&msg);
                self.send_ordered(Order::AtOnce, to, msg);
            }
            HeldOutput::Reply(op, reply) => self.answer(op, reply),
        }
        if self.core.records_steps() {
            self.core.end_step();
        }
    }

    fn release_and_sync(&mut self) {
        while let Some((held, precedes_write)) = self.machine.disk.release() {
            self.release(held);
            if precedes_write {
                self.machine.interface.commit();
            }
        }
        let number = self.core.queue.next_number();
        if let Some(duration) = self.machine.disk.begin_sync(
            self.core.disk_of(self.id),
            self.core.now,
            number,
            self.core.shortest_timer,
        ) {
            let (node, boot) = (self.id, self.machine.disk.boot());
            self.core.queue.push(self.core.now.saturating_add(duration), Event::Sync { node, boot });
        }
    }
}

impl<P: Protocol> Core<P> {
    /// Sends a message, after applying the sender's omission and Byzantine faults. `left` gives the times at
    /// which its first and last byte leave the sender, and `count` is the number of nodes.
    #[inline(never)]
    pub(crate) fn transmit<const CALM: bool>(
        &mut self,
        from: NodeId,
        to: NodeId,
        mut msg: P::Msg,
        left: Transfer,
        machine: &mut Machine<P>,
        count: u32,
    ) {
        if to == from {
            self.record_payload(self.queue.next_number(), &msg);
            self.queue.push(self.now, Event::Loopback { node: to, incarnation: machine.incarnation, msg });
            return;
        }
        if self.joined().is_some() && self.links.host(from) == self.links.host(to) {
            self.queue.push(self.now, Event::Local { from, to, msg });
            return;
        }
        let kind = self.count_sent(from, &msg);
        if to.0 >= count {
            self.count(from, |metrics| metrics.unheard += 1);
            self.record_payload(self.queue.next_number(), &msg);
            return self.trace_dropped(from, to, kind, "no such node");
        }
        if !CALM && !machine.omissions.is_empty() && machine.omits(&msg, self.links.host(to), true) {
            self.count(from, |metrics| metrics.omitted += 1);
            self.record_payload(self.queue.next_number(), &msg);
            return self.trace_dropped(from, to, kind, "omitted");
        }
        let mut sender = from;
        if !CALM && !machine.lies.is_empty() {
            (sender, msg) = self.falsify(from, to, msg, machine);
        }
        self.send_over_network::<CALM>((sender, to), from, msg, left, machine);
    }

    /// Counts a sent message. Returns its kind if the trace or the metrics need it.
    #[inline(always)] // a part of `transmit`, which a build for size would otherwise call
    pub(crate) fn count_sent(&mut self, from: NodeId, msg: &P::Msg) -> &'static str {
        self.node_load.usage(from, self.now).sent += 1;
        let counts_kinds = self.links.network.count_kinds;
        let kind = if counts_kinds || self.trace.full() { label(msg) } else { "" };
        self.count(from, |metrics| {
            metrics.sent += 1;
            if counts_kinds {
                metrics.kinds.count(kind);
            }
        });
        kind
    }

    /// Hands a message to the network. `sender` is the claimed sender, and `from` the actual one.
    #[inline(always)] // a call would copy the message
    fn send_over_network<const CALM: bool>(
        &mut self,
        (sender, to): Route,
        from: NodeId,
        msg: P::Msg,
        left: Transfer,
        machine: &mut Machine<P>,
    ) {
        let is_traced = !CALM && self.trace.full();
        let kind = if is_traced { label(&msg) } else { "" };
        if is_traced {
            self.record_payload(self.queue.next_number(), &msg); // each path below gives it that id
        }
        let network = &self.links.network;
        let (needs_size, is_shared) = match CALM {
            true => (network.interface.is_some(), network.interface.is_some()),
            false => (network.needs_sizes(), network.has_shared_bandwidth()),
        };
        let measured @ (size, _) = if needs_size { self.measure(from, &msg) } else { (0, None) };
        // Calm links have no queue apart from the interfaces.
        let queues = size > 0 || (CALM && !is_shared) || !is_out_of_band::<P>(&msg);
        if queues && is_shared || sender != from {
            return self.start_transfer::<CALM>((sender, to), from, msg, measured, left, machine);
        }
        if !CALM && self.scheduled.as_ref().is_some_and(|it| it.control.messages) {
            return self.hold_for_schedule(from, to, msg);
        }
        if !CALM && queues && self.tcp.connects(from, to) {
            return self.start_connected((from, to), msg, size, left, machine);
        }
        let links = &mut self.links;
        let fate = if queues {
            links.send_as::<CALM>(left, from, to, size)
        } else {
            links.send_out_of_band(left, from, to)
        };
        match fate {
            Fate::Arrives(it) => {
                let id = self.queue.push(it.last, Event::Arrive { from, to, msg, lasted: it.duration() });
                if is_traced {
                    self.row(RowKind::Send, from, to, id, kind);
                }
            }
            _ if CALM => unreachable!("a calm link delivers each message once"),
            Fate::Twice(first, second) => {
                self.count(from, |metrics| metrics.duplicated += 1);
                let arrive = |msg, it: Transfer| Event::Arrive { from, to, msg, lasted: it.duration() };
                let id = self.queue.push(first.last, arrive(msg.clone(), first));
                self.record(RowKind::Send, from, to, id, || kind);
                self.record_payload(self.queue.next_number(), &msg);
                let copy = self.queue.push(second.last, arrive(msg, second));
                self.record(RowKind::Duplicate, from, to, copy, || kind);
            }
            Fate::Cut => {
                self.count(from, |metrics| metrics.cut += 1);
                self.trace_dropped(from, to, kind, "cut");
            }
            Fate::Lost => {
                self.count(from, |metrics| metrics.lost += 1);
                self.trace_dropped(from, to, kind, "lost");
            }
            Fate::Corrupt => {
                self.count(from, |metrics| metrics.corrupt += 1);
                self.trace_dropped(from, to, kind, "corrupt");
            }
        }
    }

    /// Starts a transfer over TCP. It is a function of its own, so that other messages need no second copy of that code.
    #[inline(never)]
    fn start_connected(
        &mut self,
        route: Route,
        msg: P::Msg,
        size: u64,
        left: Transfer,
        machine: &mut Machine<P>,
    ) {
        self.start_transfer::<false>(route, route.0, msg, (size, None), left, machine);
    }

    /// Traces a message that is dropped when it is sent: a send row labeled with its kind, and a drop row
    /// labeled with the reason.
    pub(super) fn trace_dropped(&mut self, from: NodeId, to: NodeId, kind: &'static str, why: &'static str) {
        if self.trace.full() {
            let id = self.queue.number();
            self.row(RowKind::Send, from, to, id, kind);
            self.row(RowKind::Drop, to, from, id, why);
        }
    }

    /// Returns the size and the digest of a message, and adds the size to the metrics and to the load of its sender.
    #[inline(always)]
    fn measure(&mut self, from: NodeId, msg: &P::Msg) -> (u64, Option<u64>) {
        let (size, digest) = measure::<P>(msg);
        self.count(from, |metrics| metrics.bytes += size);
        self.node_load.usage(from, self.now).bytes_sent += size;
        (size, digest)
    }

    /// Records the first response to an operation, and schedules the client's next request if it runs a
    /// closed loop.
    pub(crate) fn answer(&mut self, node: NodeId, op: OpId, reply: P::Reply) {
        self.record(RowKind::Reply, node, NO_NODE, op.0, || label(&reply));
        let Some(answered) = self.history.answer(op, self.now, reply) else { return };
        let (load, client) = (answered.load, answered.node);
        let is_refused = answered.called_at == self.now && answered.outcome() != Outcome::Ok;
        self.metrics.replies += 1;
        if !self.abandoned.is_empty() && self.abandoned.remove(&op) {
            return; // the client's loop resumed when it restarted
        }
        self.continue_closed_loop(load, client, is_refused);
    }
}

impl<P: Protocol> Machine<P> {
    /// Returns `true` if an omission fault drops this outgoing or incoming message.
    pub(crate) fn omits(&mut self, msg: &P::Msg, peer: NodeId, sending: bool) -> bool {
        let Self { omissions, processor, .. } = self;
        omissions.iter().any(|it| {
            let applies = it.peer.is_none_or(|of| of == peer)
                && it.kind.as_ref().is_none_or(|of| has_kind::<P>(msg, of));
            applies && processor.rng.happens(if sending { it.send } else { it.receive })
        })
    }
}
