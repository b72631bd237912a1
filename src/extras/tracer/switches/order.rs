//! Chooses the next thread of a command, and records each deviation from the default order.
use distlab_sim::Time;
use nix::unistd::Pid;

use super::super::clock::{MICROSECOND, MILLISECOND, NEVER};
use super::super::scheduler::{State, Thread, Tracer, URGENT};
use super::strategy::Occasion;
use super::{Explorer, Operation, Stop, Switch, SwitchId, SwitchKind};

/// The time for which switches may wait for a timeout, until all threads next wait. Threads that sleep equally long
/// wake up to 50 microseconds apart, and would otherwise never overlap.
const MAX_STALL: Time = 100 * MICROSECOND;

/// The time after which a Python thread that waits for the interpreter lock requests it.
const SWITCH_INTERVAL: Time = 5 * MILLISECOND;

impl Explorer {
    pub(super) fn next_thread(&mut self, tracer: &mut Tracer) -> Option<(Pid, Pid)> {
        self.request_interpreter_lock(tracer);
        loop {
            let ready = || tracer.threads.iter().filter(|thread| thread.can_run());
            let Some(first) = ready().min_by_key(|thread| thread.ticket) else {
                self.stalled = 0;
                return None;
            };
            let current = ready().find(|thread| Some(thread.id) == tracer.choices.current);
            let (mut id, is_forced) = match current {
                _ if first.ticket == URGENT => (first.id, true),
                Some(current) => (current.id, !tracer.choices.may_preempt),
                None => (first.id, false),
            };
            let last = self.last.take();
            if !is_forced {
                id = last.and_then(|last| self.switch(tracer, last, id)).unwrap_or(id);
                if self.pause(tracer, id).is_some() {
                    continue;
                }
            }
            if tracer.choices.current.replace(id) != Some(id) {
                self.slice_used = 0;
            }
            tracer.choices.may_preempt = true;
            return tracer.thread(id).ok().map(|thread| (id, thread.process));
        }
    }

    /// Ends the switch interval of a thread that has taken over, only to wait for Python's interpreter lock.
    /// Otherwise the preempted thread would continue as if there had been no switch.
    fn request_interpreter_lock(&mut self, tracer: &mut Tracer) -> Option<()> {
        let id = self.requester.filter(|&id| self.last == Some(id))?;
        let thread = tracer.thread(id).ok().filter(|thread| thread.deadline != NEVER)?;
        let State::Futex(futex) = thread.state else { return None };
        self.images.get(&thread.process).filter(|image| image.is_interpreter_lock(futex.address))?;
        self.requester = None;
        tracer.enqueue(id);
        tracer.thread(id).ok().map(|thread| thread.ticket = URGENT)
    }

    /// Returns the thread that runs instead of `default` after the stop of thread `last`, if one does.
    fn switch(&mut self, tracer: &mut Tracer, last: Pid, default: Pid) -> Option<Pid> {
        let stop = self.threads.get(&last)?.stop;
        let running = (tracer.choices.current == Some(default)).then_some(&stop);
        let is_candidate = |thread: &&Thread| {
            thread.id != default
                && (thread.can_run() || running.and_then(|stop| self.stall(tracer, stop, thread)).is_some())
        };
        let mut others: Vec<_> = tracer.threads.iter().filter(is_candidate).collect();
        others.first()?;
        others.sort_by_key(|thread| (!thread.can_run(), thread.ticket));
        let ids = std::iter::once(default).chain(others.iter().map(|thread| thread.id));
        let keys: Vec<_> = ids.map(|id| self.threads.get(&id).map_or(0, |thread| thread.key)).collect();
        let (index, target) = match &self.options.only {
            Some(only) => {
                let &(_, target, _) = only.range((stop.point, 1, 0)..=(stop.point, u64::MAX, 0)).next()?;
                (keys.iter().position(|&key| key == target).unwrap_or(running.is_some().into()), target)
            }
            None => {
                let index = self.strategy.choose(&keys, running, self.last_parent);
                (index, keys[index])
            }
        };
        let chosen = others[index.checked_sub(1)?];
        let id = chosen.id;
        self.requester = (running.is_some() && stop.is_at_semaphore && chosen.can_run()).then_some(id);
        if !chosen.can_run() {
            let stall = self.stall(tracer, &stop, chosen)?;
            self.stalled += stall.max(MICROSECOND);
            tracer.clock.now += stall;
            tracer.enqueue(id);
        }
        if running.is_some() {
            tracer.enqueue(default);
        }
        let kind = if running.is_some() { SwitchKind::Preempt } else { SwitchKind::Order };
        self.record(tracer, (stop.point, target, 0), kind, last, Some(id));
        Some(id)
    }

    /// Returns the time until a waiting thread can take over at `stop`, if that is soon enough.
    fn stall(&self, tracer: &Tracer, stop: &Stop, thread: &Thread) -> Option<Time> {
        let Operation::Site(_) = stop.operation else { return None };
        let remaining = tracer.clock.until(thread.deadline);
        match thread.state {
            _ if thread.is_stopped
                || self.stalled >= MAX_STALL
                || remaining > SWITCH_INTERVAL + MAX_STALL =>
            {
                None
            }
            // The interval could as well have begun earlier, so it ends without time passing.
            State::Futex(futex) if self.images.get(&thread.process)?.is_interpreter_lock(futex.address) => {
                stop.is_at_semaphore.then_some(0)
            }
            _ => (remaining <= MAX_STALL - self.stalled).then_some(remaining),
        }
    }

    /// Holds back a thread that is about to run, or returns `None`.
    fn pause(&mut self, tracer: &mut Tracer, id: Pid) -> Option<()> {
        let (thread, now) = (self.threads.get_mut(&id)?, tracer.clock.now);
        let Stop { point, operation, waits_until, .. } = thread.stop;
        if !std::mem::take(&mut thread.may_pause) {
            return None;
        }
        let occasion = match (waits_until, operation) {
            (Some(deadline), _) if deadline <= now => Occasion::Timeout,
            (Some(_), _) | (_, Operation::Start) => Occasion::Wakeup,
            _ => Occasion::Running,
        };
        let length = match &self.options.only {
            Some(only) => only.range((point, 0, 1)..(point, 1, 0)).next()?.2,
            None => self.strategy.pause(thread.key, occasion, now)?,
        };
        tracer.park(id, State::Ready, tracer.clock.after(length));
        self.record(tracer, (point, 0, length), SwitchKind::Pause, id, None);
        Some(())
    }

    fn record(&mut self, tracer: &mut Tracer, id: SwitchId, kind: SwitchKind, thread: Pid, to: Option<Pid>) {
        if self.options.record || kind == SwitchKind::Pause {
            let place = self.place(tracer, thread);
            let (thread, to) = (tracer.ids.virtual_id(thread), to.map(|to| tracer.ids.virtual_id(to)));
            self.switches.push(Switch { id, kind, time: tracer.clock.now, pause: id.2, thread, to, place });
        }
    }
}
