//! Advancing simulated time: computation, timers, system calls and preemption.
use distlab_sim::Time;

use super::kernel::Kernel;
use super::run::{Error, Run, SYSCALL_RETAKE_DELAY, State, TIME_SLICE};
use super::timeline::{MAX_TURNS, RunInterval, StopReason};
use super::timer::Timer;

impl Run {
    /// Returns the time of the next event, or `None` if nothing is pending. Call this only when no processor
    /// can make progress now.
    pub(super) fn next_event(&self) -> Option<Time> {
        let now = self.machine.now;
        let waits = self.has_runnable();
        let mut next = self.machine.timers.first().filter(|it| *it > now);
        let mut at = |time: Time| next = Some(next.map_or(time, |it| it.min(time)));
        if let Some(((time, _), _)) = self.calls.first_key_value() {
            at(*time);
        }
        let mut wanted = false;
        for (index, processor) in self.processors.iter().enumerate() {
            match processor.state {
                State::Works(_, left) if self.is_on_core(index as u32) => {
                    wanted = true; // other threads may compete for its core
                    at(now.saturating_add(left));
                    if waits {
                        at(processor.slice + ((now - processor.slice) / TIME_SLICE + 1) * TIME_SLICE);
                    }
                }
                State::Calls(_, since) => {
                    at((since + if waits { SYSCALL_RETAKE_DELAY } else { TIME_SLICE }).max(now))
                }
                State::Idle if !waits => {}
                _ => wanted = true,
            }
        }
        if let (true, Some(time)) = (wanted, self.kernel.as_ref().and_then(|it| it.next(now))) {
            at(time);
        }
        next
    }

    /// Returns `true` if only tickers and timers that no goroutine waits for could keep the clock running. As
    /// in Go, they do not prevent a deadlock.
    pub(super) fn only_ticks(&self) -> bool {
        let timers = &self.machine.timers.set;
        timers.values().all(|it| self.machine.is_unwatched(it))
            && timers.values().any(|it| matches!(it, Timer::Send { every: Some(_), .. }))
            && self.calls.is_empty()
            && self.processors.iter().all(|it| it.state == State::Idle)
            && !self.has_runnable()
    }

    /// Returns `true` if some goroutine could run if it had a processor.
    pub(super) fn has_runnable(&self) -> bool {
        !self.global.is_empty()
            || !self.network.is_empty()
            || self.machine.timers.first().is_some_and(|it| it <= self.machine.now)
            || self.processors.iter().any(|it| it.next.is_some() || !it.queue.is_empty())
    }

    pub(super) fn is_on_core(&self, processor: u32) -> bool {
        self.kernel.as_ref().is_none_or(|it: &Kernel| it.runs(processor, self.machine.now))
    }

    /// Advances the clock to `time`, and handles the events that are due then.
    pub(super) fn advance_to(&mut self, time: Time) -> Result<(), Error> {
        let passed = time - self.machine.now;
        for at in 0..self.processors.len() {
            if let State::Works(me, left) = self.processors[at].state
                && self.is_on_core(at as u32)
            {
                let left = left.saturating_sub(passed);
                self.processors[at].state = if left == 0 { State::Runs(me) } else { State::Works(me, left) };
            }
        }
        self.machine.now = time;
        self.instants += 1;
        if passed > 0 {
            self.rounds = self.settings.instant;
        }
        let waits = self.has_runnable();
        for at in 0..self.processors.len() {
            self.retake(at, waits);
        }
        while let Some(((_, me), thread)) = self.calls.pop_first_if(|it| it.0 <= time) {
            self.exit_syscall(me, thread);
        }
        if self.processors.len() > 1 {
            while self.machine.timers.first().is_some_and(|it| it <= time) {
                let idle = self.processors.iter().position(|it| it.state == State::Idle && it.next.is_none());
                self.fire_next_timer(idle.unwrap_or(0) as u32)?;
            }
        }
        Ok(())
    }

    /// Preempts a goroutine that has run for 10 ms, and retakes the processor from a long system call, as
    /// Go's `sysmon` does. `waits` tells whether other goroutines are runnable.
    fn retake(&mut self, at: usize, waits: bool) {
        let now = self.machine.now;
        let processor = &mut self.processors[at];
        match processor.state {
            State::Works(me, left) if waits && now >= processor.slice + TIME_SLICE => {
                self.end_turn(at as u32, me, StopReason::Preempted);
                let goroutine = &mut self.machine.goroutines[me as usize];
                (goroutine.work, goroutine.since) = (left, now);
                self.global.push_back(me);
            }
            State::Works(..) => {
                // Account for the preemptions that had no effect because no other goroutine was runnable.
                let slices = (now - processor.slice) / TIME_SLICE;
                processor.slice += slices * TIME_SLICE;
                processor.tick += slices;
            }
            State::Calls(_, since)
                if now >= since + if waits { SYSCALL_RETAKE_DELAY } else { TIME_SLICE } =>
            {
                let thread = self.new_thread();
                (self.processors[at].state, self.processors[at].thread) = (State::Idle, thread);
            }
            _ => {}
        }
    }

    /// Ends a system call. The goroutine resumes on its own processor if it still has it, or on an idle one
    /// if no other goroutine is runnable. Otherwise it goes to the global queue.
    fn exit_syscall(&mut self, me: u32, thread: u32) {
        self.machine.goroutines[me as usize].status = super::goroutine::Status::Ready;
        let waits = self.has_runnable();
        let own =
            self.processors.iter().position(|it| matches!(it.state, State::Calls(caller, _) if caller == me));
        let idle = || self.processors.iter().position(|it| it.state == State::Idle);
        match own.or_else(|| if waits { None } else { idle() }) {
            Some(at) => {
                let began = (self.machine.now, self.moments);
                let processor = &mut self.processors[at];
                (processor.state, processor.began) = (State::Runs(me), began);
            }
            None => self.global.push_back(me),
        }
        if own.is_none() {
            self.idle_threads.push(thread);
        }
    }

    /// Fires the timers that Go's only processor would find expired in one check: those that are overdue, or
    /// else those that were set at the same instant for the present one. Each displaces the goroutine of the
    /// previous one from the `next` slot, so the goroutine of the last timer runs first.
    ///
    /// A timer with the same deadline that was set later is a little later in Go, because sleeps overrun. It
    /// fires when the displaced goroutines have run.
    pub(super) fn fire_expired_timers(&mut self, index: u32) -> Result<(), Error> {
        let now = self.machine.now;
        // With several processors, `advance_to` has fired all timers but those without a duration.
        if self.processors.len() > 1 {
            return self.fire_next_timer(index);
        }
        let Some(first) = self.machine.first_timer_span() else { return Ok(()) };
        let processor = &self.processors[0];
        if first.0 > now || first.0 == now && processor.displaced.min(processor.queue.len()) > 0 {
            return Ok(());
        }
        let mut fired = 0;
        while self.machine.first_timer_span().is_some_and(|span| span.0 < now || span == first) {
            self.fire_next_timer(0)?;
            fired += 1;
        }
        if fired > 1 {
            self.processors[0].displaced = self.processors[0].queue.len();
        }
        Ok(())
    }

    /// Fires the first timer, if it is due.
    fn fire_next_timer(&mut self, processor: u32) -> Result<(), Error> {
        let now = self.machine.now;
        let Some((key, _)) = self.machine.timers.set.first_key_value() else { return Ok(()) };
        let key = *key;
        if key.0 > now {
            return Ok(());
        }
        if self.machine.fire_timer(&self.program, key).is_err() {
            return Err(self.limit_error());
        }
        // A goroutine woken by the network waits until a processor polls the network.
        let polled = std::mem::take(&mut self.machine.polled);
        self.network.extend(polled);
        self.enqueue_woken(processor);
        Ok(())
    }

    /// Takes a goroutine off its processor, and records the interval for which it ran (its turn) in the
    /// timeline.
    pub(super) fn end_turn(&mut self, index: u32, me: u32, why: StopReason) {
        if self.timeline.turns.len() < MAX_TURNS {
            self.timeline.turns.push(self.turn(index, me, why));
        } else {
            self.timeline.dropped += 1;
        }
        self.processors[index as usize].state = State::Idle;
    }

    /// Returns the interval for which the goroutine has been running on the processor, up to the current
    /// time.
    fn turn(&self, index: u32, me: u32, why: StopReason) -> RunInterval {
        let (processor, goroutine) =
            (&self.processors[index as usize], &self.machine.goroutines[me as usize]);
        let line = self.machine.line_of(&self.program, goroutine);
        let (begin, first) = processor.began;
        let (end, last) = (self.machine.now, self.moments);
        let (thread, goroutine) = (processor.thread, goroutine.number);
        RunInterval { processor: index, thread, goroutine, begin, end, first, last, why, line }
    }

    /// Returns all recorded turns (intervals in which one goroutine ran on one processor), including those in
    /// progress.
    pub fn turns(&self) -> Vec<RunInterval> {
        let mut turns = self.timeline.turns.clone();
        for (index, processor) in self.processors.iter().enumerate() {
            if let State::Runs(me) | State::Works(me, _) = processor.state {
                turns.push(self.turn(index as u32, me, StopReason::Runs));
            }
        }
        turns
    }

    /// Returns all recorded time slices of threads on cores, including those in progress.
    pub fn slices(&self) -> Vec<super::timeline::Slice> {
        let mut slices = self.timeline.slices.clone();
        if let Some(kernel) = &self.kernel {
            slices.extend(kernel.unfinished(self.machine.now, |it| self.processors[it as usize].thread));
        }
        slices
    }
}
