//! The event loop: pops the next event, dispatches it to its node, and checks the invariants.
//!
//! Start at [`World::dispatch_as`], which tells a step from its input to the check of the invariants.
use std::cell::Cell;
use std::hash::{Hash, Hasher};

use super::calm::ends_calm;
use super::port::{Port, is_out_of_band};
use super::queue::{First, Moment};
use super::transit::Route;
use crate::error::Error;
use crate::machine::timers::Due;
use crate::network::transfer::{Transfer, Transit};
use crate::recorders::fingerprint::Fingerprint;
use crate::recorders::states::Handled;
use crate::recorders::timeline::RoleChanges;
use crate::recorders::trace::{NO_NODE, RowKind};
use crate::values::label::label;
use crate::values::measure::{measure, size_of_message};
use crate::world::{Core, Event, World};
use crate::{Clock, Cx, Input, Label, NodeId, OpId, Protocol, StepKind, Time};

/// The arguments of [`World::run_while`].
struct Run<'a, P: Protocol> {
    deadline: Time,
    /// Number of events that may still be executed.
    left: u64,
    events: &'a mut u64,
    proceed: &'a mut dyn FnMut(&World<P>) -> bool,
    /// The position of the latest entry of the event queue that was executed.
    latest: Moment,
    /// Whether the caller takes a single step, which an arrival in an inbox also is.
    is_single: bool,
}

impl<P: Protocol> World<P> {
    /// Executes the next event, advancing time to it. Returns `false` if there is none, or if only
    /// [background activity](Protocol::is_background_timer) remains.
    ///
    /// # Errors
    /// Returns [`Error::Manual`] in manual mode, [`Error::Invariant`] for a new or earlier violation,
    /// [`Error::Livelock`] if simulated time stops advancing, and [`Error::Budget`] if a resource limit is
    /// exceeded.
    pub fn step(&mut self) -> Result<bool, Error> {
        self.ensure_runnable()?;
        self.set_all_alarms();
        while !self.only_background_remains()
            && let Some(first) = self.core.queue.first()
        {
            if self.execute_single(first)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Executes all events up to and including `deadline`, and advances time to `deadline`. Returns the
    /// number of events. With `Time::MAX`, stops when only [background activity](Protocol::is_background_timer)
    /// remains.
    ///
    /// # Errors
    /// See [`step`](Self::step).
    pub fn run_until(&mut self, deadline: Time) -> Result<u64, Error> {
        let mut events = 0;
        // After a fault, only a new call finds that the world is calm again.
        while self.run_some(deadline, 1 << 16, &mut events)? {}
        Ok(events)
    }

    /// Like [`run_until`](Self::run_until), but executes at most `max_events` events and adds their number to
    /// `events`. Returns `false` if it reached `deadline`.
    ///
    /// # Errors
    /// See [`step`](Self::step).
    pub fn run_some(&mut self, deadline: Time, max_events: u64, events: &mut u64) -> Result<bool, Error> {
        self.run_while(deadline, max_events, events, |_| true)
    }

    /// Like [`run_some`](Self::run_some), but also calls `proceed` after each event, and stops when that
    /// returns `false`. Returns `true` if it stopped for this reason or after `max_events` events.
    ///
    /// # Errors
    /// See [`step`](Self::step).
    pub fn run_while(
        &mut self,
        deadline: Time,
        max_events: u64,
        events: &mut u64,
        mut proceed: impl FnMut(&Self) -> bool,
    ) -> Result<bool, Error> {
        self.ensure_runnable()?;
        self.first_starts = None;
        if self.core.links.network.interface.is_some() {
            self.core.inboxes.cover(self.nodes.len());
        }
        let latest = (self.core.now, 0);
        let mut run = Run {
            deadline,
            left: max_events,
            events,
            proceed: &mut proceed,
            latest,
            is_single: max_events == 1,
        };
        let is_long = max_events > self.nodes.len() as u64; // enough to pay for a look at each node
        let is_calm = is_long && self.begin_calm();
        if is_calm {
            let stopped = self.run_events::<true>(&mut run);
            self.catch_up(&run, &stopped);
            self.stop_looking_ahead();
            if stopped? {
                return Ok(true);
            }
        }
        if !is_calm || self.core.queue.next_at().is_some_and(|at| at <= deadline) {
            self.set_all_alarms();
            let stopped = self.run_events::<false>(&mut run);
            if is_long {
                self.catch_up(&run, &stopped);
            }
            if stopped? {
                return Ok(true);
            }
        }
        if deadline < Time::MAX {
            self.core.now = self.core.now.max(deadline); // without a deadline, time stays at the last event
        }
        Ok(false)
    }

    /// Admits the letters that are due by the end of a run, so that readers and faults find them where they are.
    fn catch_up(&mut self, run: &Run<'_, P>, stopped: &Result<bool, Error>) {
        let deadline = (run.deadline, u64::MAX);
        self.admit_all(match stopped {
            Ok(false) => self.core.queue.first().map_or(deadline, |next| next.moment().min(deadline)),
            _ => run.latest,
        });
    }

    /// Executes events until the deadline, and with `CALM` only while the world stays [calm](super::calm). Returns
    /// `true` if the caller has stopped it.
    #[inline(never)]
    fn run_events<const CALM: bool>(&mut self, run: &mut Run<'_, P>) -> Result<bool, Error> {
        let mut widening = if CALM { self.core.node_load.next_widening(self.core.now) } else { Time::MAX };
        while let Some(first) = self.core.queue.first().filter(|first| first.at() <= run.deadline) {
            let must_stop = match self.core.queue.event_of(first) {
                None | Some(Event::Arrive { .. }) => false, // the most frequent entries need neither test
                Some(event) if CALM && ends_calm(event) => true,
                _ => run.deadline == Time::MAX && self.only_background_remains(),
            };
            if must_stop {
                break;
            }
            if CALM && first.at() > widening {
                // Each arrival is recorded in a bin of the width that its own time has.
                self.admit_all((widening, u64::MAX));
                widening = self.core.node_load.next_widening(widening + 1);
                continue;
            }
            run.latest = first.moment();
            let is_step = match CALM {
                true => self.execute_first_as::<true>(first)?,
                false if run.is_single => self.execute_single(first)?,
                false => self.execute_first(first)?,
            };
            if is_step {
                *run.events += 1;
                run.left -= 1;
                if run.left == 0 || !(run.proceed)(self) {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Like [`execute_first`](Self::execute_first), but an arrival in an inbox counts as a step too. Longer runs cannot
    /// count it, since a calm stretch does not stop for it.
    fn execute_single(&mut self, first: First) -> Result<bool, Error> {
        let arrivals = self.core.metrics.arrivals();
        Ok(self.execute_first(first)? || (first.alarm().is_some() && self.core.metrics.arrivals() > arrivals))
    }

    #[inline(never)]
    fn execute_first(&mut self, first: First) -> Result<bool, Error> {
        self.execute_first_as::<false>(first)
    }

    /// Removes and executes the earliest entry of the event queue. Returns as [`execute`](Self::execute) does.
    #[inline(always)]
    fn execute_first_as<const CALM: bool>(&mut self, first: First) -> Result<bool, Error> {
        let moment @ (at, number) = first.moment();
        if let Some(node) = first.alarm() {
            self.core.queue.pop_alarm();
            return self.on_alarm::<CALM>(node, moment);
        }
        if CALM
            && self.core.inboxes.looks_ahead_since.is_some()
            && let Some(node) = self.core.queue.event_of(first).and_then(Event::node)
        {
            self.admit(node, moment); // earlier arrivals come first, in the processor and in the records
        }
        let event = self.core.queue.pop_event(first);
        self.execute_as::<CALM>(at, number, event)
    }

    fn ensure_runnable(&self) -> Result<(), Error> {
        match &self.violation {
            Some(violation) => Err(Error::Invariant(Box::new(violation.clone()))),
            None if self.manual => Err(Error::Manual),
            None => Ok(()),
        }
    }

    /// Executes one event. Returns `false` if it does not count as a step, such as a stale timer entry or an
    /// intermediate hop of a message.
    #[inline(never)]
    pub(crate) fn execute(&mut self, at: Time, number: u64, event: Event<P>) -> Result<bool, Error> {
        self.execute_as::<false>(at, number, event)
    }

    #[inline(always)]
    pub(super) fn advance_to(&mut self, at: Time) {
        if at > self.core.now {
            self.core.now = at;
            self.at_this_instant = 0;
        }
    }

    #[inline(always)]
    pub(super) fn begin_event(&mut self, at: Time, number: u64) {
        self.advance_to(at);
        (self.core.cause, self.core.lasted, self.core.digest) = (number, 0, None);
    }

    /// Advances time to an event, and routes it: to a node as the input of [a step](Self::dispatch_as), or to the engine.
    #[inline(always)] // a call would copy the event
    fn execute_as<const CALM: bool>(
        &mut self,
        at: Time,
        number: u64,
        event: Event<P>,
    ) -> Result<bool, Error> {
        self.begin_event(at, number);
        match event {
            // Inputs of nodes. In general a fault may drop them, or a service time delay them.
            Event::Arrive { from, to, msg, lasted }
                if CALM && self.core.links.network.interface.is_none() && self.takes_at_once(to) =>
            {
                self.core.count_received(to, self.core.now, 0);
                self.core.lasted = lasted;
                self.step_as::<CALM>(to, Input::Message(from, msg))?;
            }
            Event::Arrive { from, to, msg, lasted } => self.arrive((from, to), from, msg, number, lasted)?,
            Event::Local { from, to, msg } => self.step_as::<CALM>(to, Input::Message(from, msg))?,
            Event::Loopback { node, incarnation, msg } => {
                if self.is_current(node, incarnation) {
                    self.dispatch(node, Input::Message(node, msg))?;
                }
            }
            Event::Notice { node, incarnation, of, life } => {
                if self.is_current(node, incarnation) {
                    self.core.record(RowKind::Notice, node, of, number, || "down");
                    self.dispatch(node, Input::Down(of, life))?;
                }
            }
            Event::Timer { node, timer } => return self.timer::<CALM>(at, number, node, timer),
            Event::Served { node, incarnation, input, in_processor } => {
                self.served(number, (node, incarnation), input, in_processor)?;
            }
            Event::Start { node } => return self.start(node),
            Event::Call { node, op } => {
                self.core.set_invoked(node, op);
                self.on_call_event(node, op)?;
            }
            Event::Next { load, client }
                if self.core.scheduled.as_ref().is_some_and(|it| it.control.requests) =>
            {
                self.core.skip_request(load, client);
                self.core.cause = 0;
                return Ok(false);
            }
            Event::Next { load, client } => match self.next_request(load, client) {
                Some((op, call)) if CALM && self.takes_at_once(client) => {
                    self.step_as::<CALM>(client, Input::Call(op, call))?;
                }
                Some((op, call)) => self.deliver_call(client, op, call)?,
                None => {}
            },
            Event::CallTimeout(id) => return self.time_out_call(id),
            // Events of the network, the machines and the fault plan.
            Event::Transit { from, to, msg, transit } => {
                return self.in_transit::<CALM>(number, (from, to), msg, transit);
            }
            Event::Sync { node, boot } => self.synced(node, boot, CALM),
            Event::Wander { node, turn } => self.wander(node, turn),
            Event::Fault(fault) => self.apply_fault(&fault)?,
            Event::Step(step) => return self.take_step(*step),
        }
        self.core.cause = 0;
        Ok(true)
    }

    /// Takes [a step](Self::dispatch_as): in a calm stretch with a copy of that code, and otherwise by a call.
    #[inline(always)]
    pub(super) fn step_as<const CALM: bool>(&mut self, id: NodeId, input: Input<P>) -> Result<(), Error> {
        if CALM { self.dispatch_as::<true>(id, input) } else { self.dispatch(id, input) }
    }

    /// Takes [a step](Self::dispatch_as) in any world. All callers outside the calm loop share this copy.
    #[inline(never)]
    pub(crate) fn dispatch(&mut self, id: NodeId, input: Input<P>) -> Result<(), Error> {
        self.dispatch_as::<false>(id, input)
    }

    /// Takes one step: node `id` handles the input that the current event has brought. Every call of an input handler
    /// goes through this function. `CALM` leaves out the tests that cannot apply in a [calm](super::calm) world.
    #[inline(always)] // the calm loop has a copy for each kind of input, in which no test of the kind remains
    fn dispatch_as<const CALM: bool>(&mut self, id: NodeId, input: Input<P>) -> Result<(), Error> {
        let (count, kind, starts) = (self.nodes.len() as u32, kind_of(&input), matches!(input, Input::Start));
        let node = &mut self.nodes[id.index()];
        // 1. Admit the input. A paused node keeps it for later, and a node that is down loses it.
        if !CALM && node.machine.paused && !node.machine.remote && node.takes_inputs() {
            self.hold_until_resume(id, input);
            return Ok(());
        }
        let Some(state) = &mut node.state else { return Ok(()) };
        let (resumed_at, backlog) = node.machine.resumed;
        if !CALM && self.core.now == resumed_at && (1..backlog).contains(&self.core.cause) && !starts {
            // It is due at the instant of the resume, and must not overtake the inputs that the pause held.
            self.core.requeue(id, node.machine.incarnation, input);
            return Ok(());
        }
        // 2. Count the input and hash it into the fingerprints, before the handler consumes it.
        let step = (!CALM && self.core.records_steps()).then(|| self.core.begin_step(id, &input));
        self.core.count(id, |metrics| metrics.events += 1);
        self.last_node = Some(id);
        self.core.count_input::<CALM>(id, &input);
        self.core.hash_input(&input, &mut node.fingerprint);
        self.fingerprint.write_u64(node.fingerprint.finish() ^ u64::from(id.0));
        // 3. Call the handler, unless it runs outside the world. It sees only its node's clock and disk. The port
        // turns its messages and timers into later events, and holds back the outputs that follow an unsynced write.
        if !CALM && node.machine.external {
            self.hand_off(id, input);
            return self.check_limits(id, 0, kind);
        }
        let now = if CALM { Clock::default() } else { node.machine.clock }.reading(self.core.now);
        let (rows, earlier_writes) = (self.core.trace.recorded(), self.core.metrics.writes);
        let may_crash = !CALM && P::TRACES_DETAILS && self.core.may_interrupt(id);
        let mut interruptible = if may_crash { Some((input.clone(), Vec::new())) } else { None };
        let (core, machine, writes) = (&mut self.core, &mut node.machine, Cell::new(0));
        let deferred = if let Some((_, deferred)) = &mut interruptible { Some(deferred) } else { None };
        let mut port = Port { id, core, machine, count, effects: 0, is_calm: CALM, deferred };
        let only_counts =
            if CALM { port.machine.only_counts_writes } else { !may_crash && port.needs_no_undo() };
        let counted = only_counts.then_some(&writes);
        if may_crash && port.repeats_start() {
            // Its handler has already run.
        } else if const { P::ENVELOPES.is_some() } && port.core.joined.is_some() {
            if !port.handle_in_part((state, &mut node.content), now, counted, input)? {
                return self.end_without_handler(id, kind, step.is_some());
            }
        } else {
            let cx = &mut Cx::new(id, now, &mut node.content, &mut port).count_writes(counted);
            call_handler(state, cx, input);
        }
        // 4. Start a sync for the new writes. Its end is a later event, which releases the held outputs. If a crash
        // may fall within the handler, its effects have only been collected so far.
        let effects = if may_crash { port.effects } else { port.end_handler(writes.get(), step.is_some()) };
        let role = if self.core.trace.summary() { state.role_changes() } else { RoleChanges::AtStart };
        if may_crash && let Some((input, deferred)) = interruptible {
            self.end_deferred(id, &input, deferred);
        }
        // 5. Record the node's role and state, because plots never repeat a run.
        self.record_after_handler(id, role, starts, (rows, earlier_writes));
        if let Some(step) = step {
            self.core.mark_changes(step);
            self.keep_handler_contents(id);
        }
        // 6. Stop a runaway simulation, and notify the node if it has begun to watch one that is already down.
        self.check_limits(id, effects, kind)?;
        if self.core.watchers.has_new() {
            self.notify_new_watchers();
        }
        // 7. Check the invariants last, so that the records include the step that violates one.
        if !CALM && self.watch.is_some() { self.check_invariants(id, StepKind::Handler) } else { Ok(()) }
    }

    /// Ends a step for which no handler has run. No invariant is checked: a monitor would read the previous step again.
    fn end_without_handler(
        &mut self,
        id: NodeId,
        kind: &'static str,
        is_recorded: bool,
    ) -> Result<(), Error> {
        if is_recorded {
            self.core.end_step();
        }
        self.check_limits(id, 0, kind)
    }

    /// Records a node's role and state. The last argument has the numbers of rows and writes before its handler.
    #[inline(always)] // a part of `dispatch`
    fn record_after_handler(
        &mut self,
        id: NodeId,
        role: RoleChanges,
        starts: bool,
        (rows, writes): (u64, u64),
    ) {
        match role {
            RoleChanges::AtStart if !starts => {}
            RoleChanges::WithNotes if !starts && self.core.trace.recorded() == rows => {}
            _ => self.record_role(id),
        }
        if starts {
            self.record_state(id);
        } else if P::TRACES_DETAILS && self.core.states.tracks(id) && self.core.trace.summary() {
            self.read_state(id, Some(Handled { rows, has_written: self.core.metrics.writes != writes }));
        }
    }

    #[inline(always)] // a part of `execute`
    fn timer<const CALM: bool>(
        &mut self,
        at: Time,
        number: u64,
        node: NodeId,
        timer: P::Timer,
    ) -> Result<bool, Error> {
        match self.nodes[node.index()].machine.timers.on_entry_popped(&timer, at, number) {
            Due::Stale => Ok(false),
            Due::Later(at, number) => {
                self.core.queue.push_numbered(at, number, Event::Timer { node, timer });
                Ok(false)
            }
            Due::Now => self.step_as::<CALM>(node, Input::Timer(timer)).map(|()| true),
        }
    }

    /// Handles an input that has waited in the event queue.
    #[inline(never)]
    fn served(
        &mut self,
        number: u64,
        (node, incarnation): (NodeId, u32),
        input: Input<P>,
        in_processor: bool,
    ) -> Result<(), Error> {
        if let Input::Timer(timer) = &input {
            self.core.forget_expired(node, timer, number);
        }
        if self.is_current(node, incarnation) {
            if in_processor {
                self.core.node_load.leave_processor(node, self.core.now);
            }
            self.dispatch(node, input)?;
        } else {
            self.core.trace.steps.take_origin(number);
            if self.nodes[node.index()].machine.killed {
                self.reset_unread(node, &input);
            }
        }
        Ok(())
    }

    pub(crate) fn is_current(&self, node: NodeId, incarnation: u32) -> bool {
        let node = &self.nodes[node.index()];
        node.takes_inputs() && node.machine.incarnation == incarnation
    }

    /// Returns `true` if a node of a calm world handles its next input without a delay.
    #[inline(always)]
    pub(super) fn takes_at_once(&self, node: NodeId) -> bool {
        self.nodes[node.index()].is_up() && !self.may_wait(node)
    }

    #[inline(never)]
    pub(crate) fn arrive(
        &mut self,
        (sender, to): Route,
        from: NodeId,
        msg: P::Msg,
        number: u64,
        lasted: Time,
    ) -> Result<(), Error> {
        let size = if self.core.links.network.needs_sizes() { size_of_message::<P>(&msg) } else { 0 };
        if self.core.tcp.connects(from, to)
            && !is_out_of_band::<P>(&msg)
            && let transit = Transit::arrived(from, to, size, Transfer::at(self.core.now))
            && let Some(obstacle) = self.obstacle(&transit, &msg)
        {
            self.meet_obstacle(obstacle, number, sender, msg, transit);
        } else if self.receive((sender, to), from, &msg, number, size) {
            self.serve(to, Input::Message(sender, msg), lasted)?;
        }
        Ok(())
    }

    /// Records the arrival of a message of `size` bytes. Returns `false` if a fault drops it.
    #[inline(never)]
    pub(super) fn receive(
        &mut self,
        (sender, to): Route,
        from: NodeId,
        msg: &P::Msg,
        number: u64,
        size: u64,
    ) -> bool {
        let receiver = &self.nodes[to.index()];
        let is_down = !receiver.takes_inputs();
        let lost = if self.core.links.blocked(from, to) {
            self.core.count(to, |metrics| metrics.cut += 1);
            Some("cut")
        } else if !receiver.machine.omissions.is_empty()
            && !self.nodes[from.index()].machine.always_reachable
            && self.nodes[to.index()].machine.omits(msg, self.core.links.host(from), false)
        {
            self.core.count(to, |metrics| metrics.omitted += 1);
            Some("omitted")
        } else if is_down {
            self.core.count(to, |metrics| metrics.unheard += 1);
            Some("down")
        } else {
            None
        };
        if let Some(why) = lost {
            self.core.record(RowKind::Drop, to, sender, number, || why);
            if why == "down" && self.nodes[to.index()].machine.killed {
                self.refuse_after_kill(sender, to, msg);
            }
            return false;
        }
        self.core.count_received(to, self.core.now, size);
        if self.core.trace.full() && !self.nodes[to.index()].machine.remote {
            self.core.row(RowKind::Deliver, to, sender, number, label(msg));
        }
        true
    }

    /// Returns the backend of a node, for effects outside of a handler.
    #[inline(always)]
    pub(crate) fn port(&mut self, id: NodeId) -> Port<'_, P> {
        let (count, machine) = (self.nodes.len() as u32, &mut self.nodes[id.index()].machine);
        Port { id, core: &mut self.core, machine, count, effects: 0, is_calm: false, deferred: None }
    }

    /// Completes a disk sync, even if the process that requested it has crashed.
    fn synced(&mut self, id: NodeId, boot: u32, is_calm: bool) {
        if !self.nodes[id.index()].machine.disk.is_syncing(boot) {
            return;
        }
        self.core.count(id, |metrics| metrics.syncs += 1);
        self.core.record(RowKind::Sync, id, NO_NODE, 0, || "sync");
        let mut port = Port { is_calm, ..self.port(id) };
        port.machine.disk.end_sync();
        port.core.note_synced(id, port.machine.disk.volatile());
        port.settle();
        self.check_released_responses(id);
    }

    /// Starts a node, or has it start when it resumes if it is paused. Returns `false` if it is already running
    /// or has crashed before its start.
    pub(crate) fn start(&mut self, id: NodeId) -> Result<bool, Error> {
        let node = &mut self.nodes[id.index()];
        node.machine.first_start = None;
        if node.takes_inputs() || node.machine.down {
            return Ok(false);
        }
        node.machine.incarnation += 1;
        if node.machine.paused && !node.machine.remote {
            node.machine.starts_on_resume = true;
        } else {
            node.machine.boots_paused = node.machine.paused;
            self.run_start_handler(id)?;
        }
        Ok(true)
    }

    /// Returns `true` if a node is up and its start handler has run. Only a remote node can be up before that,
    /// while its process boots.
    #[doc(hidden)]
    pub fn has_started(&self, id: NodeId) -> bool {
        let node = &self.nodes[id.index()];
        node.is_up() && (!node.machine.remote || self.remote_roles.contains_key(&id))
    }

    /// Returns `true` if a node is up as users see it. Unlike [`Node::is_up`](crate::Node::is_up), this is `false`
    /// for a remote node that was started during the current pause, as it is for a simulated one.
    #[doc(hidden)]
    pub fn is_running(&self, id: NodeId) -> bool {
        let node = &self.nodes[id.index()];
        node.is_up() && !node.machine.boots_paused
    }

    /// Gives a node its initial state and calls its start handler, so that nothing sees the one without the
    /// other.
    pub(crate) fn run_start_handler(&mut self, id: NodeId) -> Result<(), Error> {
        self.start_with(id, Some(self.nodes[id.index()].spawned.clone()))
    }

    pub(crate) fn start_with(&mut self, id: NodeId, state: Option<P>) -> Result<(), Error> {
        self.nodes[id.index()].state = state;
        self.record_start(id);
        self.core.summarize(RowKind::Start, id, 0, "start");
        self.dispatch(id, Input::Start)
    }

    pub(super) fn on_call_event(&mut self, node: NodeId, op: OpId) -> Result<(), Error> {
        let call = self.core.history.get(op).expect("the operation is in the history").call.clone();
        self.deliver_call(node, op, call)
    }

    /// Delivers a client request to its node.
    pub(crate) fn deliver_call(&mut self, node: NodeId, op: OpId, call: P::Call) -> Result<(), Error> {
        self.core.record(RowKind::Call, node, NO_NODE, op.0, || label(&call));
        if !self.nodes[node.index()].takes_inputs() {
            self.core.count(node, |metrics| metrics.unheard += 1);
            return Ok(());
        }
        self.serve(node, Input::Call(op, call), 0)
    }

    #[cold]
    fn hold_until_resume(&mut self, id: NodeId, input: Input<P>) {
        if let Input::Message(sender, msg) = &input {
            let has_room = self.core.tcp.accept(*sender, id, P::segment(msg));
            if let Some(response) = P::response_while_paused(msg) {
                self.core.cause = self.core.trace.steps.take_origin(self.core.cause);
                if has_room {
                    self.respond_for_process(*sender, id, &|_, cx, sender| cx.send(sender, response.clone()));
                }
                return;
            }
        }
        if matches!(input, Input::Call(..))
            || matches!(&input, Input::Message(from, msg) if *from != id && !is_out_of_band::<P>(msg))
        {
            let is_background = matches!(&input, Input::Message(_, msg) if P::is_background_message(msg));
            let levels = self.core.node_load.levels(id, self.core.now);
            levels.held += u32::from(!(is_background && levels.has_queue));
        }
        self.log_pause(id, &input);
        let waiting = &mut self.nodes[id.index()].machine.waiting;
        if self.core.records_steps() {
            self.core.note_paused(id, waiting.len());
        }
        waiting.push_back(input);
    }

    /// Returns an error if the world has exceeded one of its resource limits.
    #[inline(always)]
    fn check_limits(&mut self, id: NodeId, effects: u64, kind: &'static str) -> Result<(), Error> {
        self.at_this_instant += 1;
        let limits = self.core.limits;
        let waiting = self.waiting() as u64;
        if self.at_this_instant <= limits.instant && effects <= limits.effects && waiting <= limits.pending {
            return Ok(());
        }
        Err(self.limit_error(id, effects, kind))
    }

    #[cold]
    fn limit_error(&mut self, id: NodeId, effects: u64, kind: &'static str) -> Error {
        let (time, limits, name) = (self.core.now, self.core.limits, self.nodes[id.index()].name.clone());
        let event = Label::Borrowed(kind);
        let budget = |what: &str, limit| Error::Budget {
            time,
            what: what.into(),
            limit,
            event: event.clone(),
            name: name.clone(),
        };
        if effects > limits.effects {
            return budget("effects of one handler", limits.effects);
        }
        if self.waiting() as u64 > limits.pending {
            return budget("pending events", limits.pending);
        }
        let events = std::mem::take(&mut self.at_this_instant);
        Error::Livelock { time, events, event, name }
    }
}

impl<P: Protocol> Core<P> {
    #[inline(always)]
    pub(super) fn count_received(&mut self, to: NodeId, at: Time, size: u64) {
        self.count(to, |metrics| metrics.delivered += 1);
        let usage = self.node_load.usage(to, at);
        usage.received += 1;
        usage.bytes_received = usage.bytes_received.saturating_add(size);
    }

    /// Hashes the time and an input. Where interfaces need the size of each message, the digest from that walk stands
    /// for the message. Inlined, it tests no kind that its caller knows.
    #[inline(always)]
    fn hash_input(&mut self, input: &Input<P>, hasher: &mut Fingerprint) {
        hasher.write_u64(self.now);
        let mut write_kind = |kind: u64, peer: NodeId| hasher.write_u64(kind << 32 | u64::from(peer.0));
        match input {
            Input::Start => write_kind(0, NO_NODE),
            Input::Message(from, msg) => {
                write_kind(1, *from);
                match self
                    .links
                    .network
                    .interface
                    .and_then(|_| self.digest.take().or_else(|| measure::<P>(msg).1))
                {
                    Some(digest) => hasher.write_u64(digest),
                    None => msg.hash(hasher),
                }
            }
            Input::Timer(timer) => {
                write_kind(2, NO_NODE);
                timer.hash(hasher);
            }
            Input::Call(op, call) => {
                write_kind(3, NO_NODE);
                (op, call).hash(hasher);
            }
            Input::Down(node, incarnation) => {
                write_kind(4, *node);
                incarnation.hash(hasher);
            }
        }
    }

    /// Counts an input that a node is about to handle. A timer is counted and traced only now, because it can be
    /// cancelled while it waits.
    #[inline(always)] // a part of `dispatch`, which a build for size would otherwise call
    fn count_input<const CALM: bool>(&mut self, node: NodeId, input: &Input<P>) {
        match input {
            Input::Call(..) => self.node_load.count_call(node, self.now),
            Input::Timer(_) if CALM => self.count(node, |metrics| metrics.timers += 1),
            Input::Timer(timer) => {
                if let Some(activity) = &mut self.activity {
                    activity.count_fired(node, timer);
                }
                self.count(node, |metrics| metrics.timers += 1);
                let id = self.trace.steps.cause_of(self.cause);
                self.record(RowKind::Timer, node, NO_NODE, id, || label(timer));
            }
            _ => {}
        }
        if !CALM && let Some(inputs) = &mut self.inputs {
            inputs.push((node, self.cause, input.clone()));
        }
    }
}

#[inline(always)] // a part of `dispatch`, which a build for size would otherwise call
fn call_handler<P: Protocol>(state: &mut P, cx: &mut Cx<'_, P>, input: Input<P>) {
    match input {
        Input::Message(from, msg) => state.on_message(cx, from, msg),
        Input::Timer(timer) => state.on_timer(cx, timer),
        Input::Call(op, call) => state.on_call(cx, op, call),
        Input::Start => state.on_start(cx),
        Input::Down(node, incarnation) => state.on_down(cx, node, incarnation),
    }
}

#[inline(always)]
fn kind_of<P: Protocol>(input: &Input<P>) -> &'static str {
    match input {
        Input::Start => "start",
        Input::Message(..) => "message",
        Input::Timer(_) => "timer",
        Input::Call(..) => "call",
        Input::Down(..) => "notice of a crash",
    }
}
