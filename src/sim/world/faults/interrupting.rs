//! Interrupts handlers at their [crash points](crate::faults::crash_points).
//!
//! A handler cannot be stopped halfway, and its crash point depends on all that it does. So it runs to its end, while
//! its effects are deferred. They are then executed in their order, without the outputs that the crash prevents. The
//! crash is the very next event, and undoes the writes after its point.
use crate::faults::crash_points::{Call, CrashPoints, Handler};
use crate::machine::interruption::{Effects, Interruption};
use crate::recorders::marks::MarkKind;
use crate::recorders::trace::{NO_NODE, RowKind};
use crate::world::event_loop::port::Port;
use crate::world::{Core, Event, World};
use crate::{Backend, Effect, Error, Fault, HeldOutput, Input, NodeId, Order, Protocol, Time, label};

/// An effect that waits for the end of its handler.
#[derive(Clone, Debug)]
pub(crate) enum Deferred<P: Protocol> {
    /// A receiver has its id in the world, and not that in its part.
    Effect(Effect<P>),
    Event(Time, Event<P>),
    Mark(MarkKind, Vec<u64>),
}

impl<P: Protocol> Core<P> {
    /// Returns `true` if a crash may interrupt the next handler of a node.
    pub(crate) fn may_interrupt(&self, id: NodeId) -> bool {
        match &self.crash_points {
            _ if self.starting.is_some() => true,
            Some(points) if points.are_pending(self.now) => points.nodes.binary_search(&id).is_ok(),
            _ => !self.script.is_empty() && self.script.contains(&Interruption::MARK),
        }
    }
}

impl<P: Protocol> Port<'_, P> {
    /// Returns `true` if the running handler has made a write that an output would wait for.
    pub(crate) fn has_deferred_write(&self) -> bool {
        self.deferred
            .iter()
            .flat_map(|all| all.iter())
            .any(|one| matches!(one, Deferred::Effect(Effect::Wrote(_))))
            && self.sync_status().waits
    }

    pub(super) fn order_of(&self, deferred: &[Deferred<P>]) -> Effects {
        let mut effects = self.machine.disk.pending_effects(self.core.disk_of(self.id));
        let mut is_durable = self.machine.disk.durable();
        for one in deferred {
            match one {
                Deferred::Effect(Effect::Wrote(_)) => {
                    effects.writes += 1;
                    is_durable &= !self.sync_status().waits;
                }
                Deferred::Effect(Effect::Send(.., order) | Effect::Reply(.., order)) => {
                    effects.push(*order == Order::AfterWrites && !is_durable);
                }
                _ => {}
            }
        }
        effects
    }

    pub(super) fn execute(&mut self, deferred: Deferred<P>) {
        match deferred {
            Deferred::Effect(Effect::Send(to, msg, order)) => self.send_output(order, to, msg),
            Deferred::Effect(effect) => self.emit(effect),
            Deferred::Event(at, event) => _ = self.core.queue.push(at, event),
            Deferred::Mark(kind, names) => self.core.mark(kind, &names),
        }
    }

    /// Executes the effects of an interrupted handler. All outputs are held but those that leave when they are made.
    fn execute_until(&mut self, deferred: Vec<Deferred<P>>, effects: &Effects, at: Interruption) {
        let mut fates = effects.fates(at).skip(self.machine.disk.held().len());
        let mut is_held = || fates.next().is_some_and(|(output, leaves)| output.waits || !leaves);
        self.machine.disk.is_interrupted = true;
        for one in deferred {
            match one {
                Deferred::Effect(Effect::Send(to, msg, _)) if is_held() => {
                    self.hold(HeldOutput::Send(to, msg))
                }
                Deferred::Effect(Effect::Reply(op, reply, _)) if is_held() => {
                    self.hold(HeldOutput::Reply(op, reply))
                }
                Deferred::Effect(Effect::Send(to, msg, _)) => self.send_ordered(Order::AtOnce, to, msg),
                Deferred::Effect(Effect::Reply(op, reply, _)) => self.reply(op, reply, Order::AtOnce),
                other => self.execute(other),
            }
        }
        self.core.record(
            RowKind::Remark,
            self.id,
            NO_NODE,
            at.after_write.max(0) as u64,
            || "interrupted by a crash",
        );
        if self.core.records_steps() {
            self.core.end_step();
        }
        self.machine.disk.sync_all_but((effects.writes - at.after_write) as usize);
        self.core.note_synced(self.id, self.machine.disk.volatile());
        for _ in effects.fates(at).filter(|(output, leaves)| output.waits && *leaves) {
            if let Some((output, _)) = self.machine.disk.release() {
                self.release(output);
            }
        }
        self.machine.interface.commit(); // the crash point has decided that these outputs leave
    }
}

impl<P: Protocol> World<P> {
    /// Adds crash points, and returns the index of the first.
    ///
    /// # Errors
    /// Fails like [`schedule`](Self::schedule) if one of their faults is invalid.
    #[doc(hidden)]
    pub fn add_crash_points(&mut self, points: CrashPoints) -> Result<usize, Error> {
        points.faults().try_for_each(|fault| self.check(fault))?;
        Ok(self.core.crash_points.get_or_insert_default().extend(points))
    }

    /// Returns the crash points, if any were added.
    #[doc(hidden)]
    pub fn crash_points(&self) -> Option<&CrashPoints> {
        self.core.crash_points.as_deref()
    }

    /// Ends a handler whose effects were deferred, at a crash point if it reaches one.
    #[inline(never)]
    pub(crate) fn end_deferred(&mut self, id: NodeId, input: &Input<P>, deferred: Vec<Deferred<P>>) {
        let disk = &self.nodes[id.index()].machine.disk;
        let may_involve_disk =
            disk.is_writing() || deferred.iter().any(|one| matches!(one, Deferred::Effect(Effect::Wrote(_))));
        let splits_sends = self.crash_points().is_some_and(CrashPoints::splits_sends);
        if (may_involve_disk || splits_sends)
            && !disk.is_full() // no write would become durable
            && let effects = self.port(id).order_of(&deferred)
            && effects.can_be_split(splits_sends)
            && let Some(at) = self.scripted_interruption(&effects).or_else(|| self.reach_crash_point(id, input, &effects))
        {
            self.port(id).execute_until(deferred, &effects, at);
            if effects.hides_end(at) {
                self.doubt_next_step(id);
            }
            return;
        }
        let (has_step, mut port) = (self.core.records_steps(), self.port(id));
        deferred.into_iter().for_each(|one| port.execute(one));
        port.end_handler(0, has_step);
    }

    /// Takes the interruption of a counterexample's step. Its next step is the crash.
    fn scripted_interruption(&mut self, effects: &Effects) -> Option<Interruption> {
        let ([], Some(at)) = Interruption::split_choices(self.core.script.make_contiguous()) else {
            return None;
        };
        effects.allows(at).then(|| self.core.script.clear()).map(|()| at)
    }

    /// Returns the interruption of a handler, its crash and the time of the restart, if it reaches one of the points.
    pub(super) fn find_crash_point(
        &self,
        points: &mut CrashPoints,
        node: NodeId,
        input: &Input<P>,
        effects: &Effects,
    ) -> Option<(Interruption, Fault, Option<Time>)> {
        points.nodes.binary_search(&node).ok()?;
        let aim = |fault: &Fault, most_down: Option<usize>| {
            let crash = match fault {
                Fault::Whoever { role, stand_in, fault } => {
                    self.resolve(role, *stand_in, fault).ok()?.untimed()
                }
                crash => crash.untimed(),
            };
            let down = self.nodes.iter().filter(|other| other.machine.down || other.machine.paused);
            (crash.nodes() == [node] && most_down.is_none_or(|most| down.count() < most)).then_some(crash)
        };
        points.reach(&Call { now: self.core.now, node, handler: handler_of(input), effects, aim: &aim })
    }

    /// Returns the interruption at a crash point, and schedules its crash and its restart.
    fn reach_crash_point(
        &mut self,
        node: NodeId,
        input: &Input<P>,
        effects: &Effects,
    ) -> Option<Interruption> {
        let mut points = self.core.crash_points.take()?;
        let reached = self.find_crash_point(&mut points, node, input, effects);
        self.core.crash_points = Some(points);
        let (at, crash, restart) = reached?;
        // The crash precedes all other events, even the timers of a frozen clock, which may be due in the past.
        self.core.queue.push_numbered(0, 0, Event::Fault(Box::new(crash)));
        if let Some(restart) = restart {
            self.core.queue.push(restart, Event::Fault(Box::new(Fault::Recover { node })));
        }
        Some(at)
    }
}

fn handler_of<P: Protocol>(input: &Input<P>) -> Handler {
    match input {
        Input::Start => ("on_start", ""),
        Input::Message(_, msg) => match P::ENVELOPES.and_then(|envelopes| (envelopes.open)(msg)) {
            Some(crate::joining::Envelope::Call { .. }) => ("on_call", ""),
            Some(_) => ("on_result", ""),
            None => ("on_message", label(msg)),
        },
        Input::Timer(timer) => ("on_timer", label(timer)),
        Input::Call(_, call) => ("on_call", label(call)),
        Input::Down(..) => ("on_down", ""),
    }
}
