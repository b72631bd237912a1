//! Time passes: work gets done, timers go off, system calls return, and whoever has run for long is interrupted.
use distlab_sim::Time;

use super::kernel::Kernel;
use super::run::{Error, PATIENCE, Run, SLICE, State};
use super::timeline::{MOST_TURNS, Turn, Why};

impl Run {
    /// When something happens next, if nobody can do anything now.
    pub(super) fn next_event(&self) -> Option<Time> {
        let now = self.machine.now;
        let waits = self.somebody_waits();
        let mut next = self.machine.timers.first().filter(|it| *it > now);
        let mut at = |time: Time| next = Some(next.map_or(time, |it| it.min(time)));
        if let Some(((time, _), _)) = self.calls.first_key_value() {
            at(*time);
        }
        let mut wanted = false;
        for (index, processor) in self.processors.iter().enumerate() {
            match processor.state {
                State::Works(_, left) if self.is_on_core(index as u32) => {
                    wanted = true; // others may want its core
                    at(now.saturating_add(left));
                    if waits {
                        at(processor.slice + ((now - processor.slice) / SLICE + 1) * SLICE);
                    }
                }
                State::Calls(_, since) => at((since + if waits { PATIENCE } else { SLICE }).max(now)),
                State::Idle if !waits => {}
                _ => wanted = true,
            }
        }
        if let (true, Some(time)) = (wanted, self.kernel.as_ref().and_then(|it| it.next(now))) {
            at(time);
        }
        next
    }

    /// Whether a goroutine could run if it had a processor.
    fn somebody_waits(&self) -> bool {
        !self.global.is_empty()
            || !self.network.is_empty()
            || self.machine.timers.first().is_some_and(|it| it <= self.machine.now)
            || self.processors.iter().any(|it| it.next.is_some() || !it.queue.is_empty())
    }

    fn is_on_core(&self, processor: u32) -> bool {
        self.kernel.as_ref().is_none_or(|it: &Kernel| it.runs(processor, self.machine.now))
    }

    /// Lets time pass until then.
    pub(super) fn pass(&mut self, time: Time) -> Result<(), Error> {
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
        let waits = self.somebody_waits();
        for at in 0..self.processors.len() {
            self.interrupt(at, waits);
        }
        while let Some(((_, me), thread)) = self.calls.pop_first_if(|it| it.0 <= time) {
            self.called(me, thread);
        }
        if self.processors.len() > 1 {
            while self.machine.timers.first().is_some_and(|it| it <= time) {
                let idle = self.processors.iter().position(|it| it.state == State::Idle && it.next.is_none());
                self.fire_one(idle.unwrap_or(0) as u32)?;
            }
        }
        Ok(())
    }

    /// Who has run for 10 ms lets others go first; who is in a system call for long loses the processor.
    fn interrupt(&mut self, at: usize, waits: bool) {
        let now = self.machine.now;
        let processor = &mut self.processors[at];
        match processor.state {
            State::Works(me, left) if waits && now >= processor.slice + SLICE => {
                self.end_turn(at as u32, me, Why::Preempted);
                let goroutine = &mut self.machine.goroutines[me as usize];
                (goroutine.work, goroutine.since) = (left, now);
                self.global.push_back(me);
            }
            State::Works(..) => {
                // Nobody has noticed that it was interrupted now and then.
                let slices = (now - processor.slice) / SLICE;
                processor.slice += slices * SLICE;
                processor.tick += slices;
            }
            State::Calls(_, since) if now >= since + if waits { PATIENCE } else { SLICE } => {
                let thread = self.new_thread();
                (self.processors[at].state, self.processors[at].thread) = (State::Idle, thread);
            }
            _ => {}
        }
    }

    /// A system call returns: to its processor, if that is still there, else to an idle one, else into the global queue.
    fn called(&mut self, me: u32, thread: u32) {
        self.machine.goroutines[me as usize].status = super::goroutine::Status::Ready;
        let waits = self.somebody_waits();
        let own = self.processors.iter().position(|it| matches!(it.state, State::Calls(who, _) if who == me));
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

    /// The first timer that is due goes off. Those that are due at one instant do so one by one, as they would if their
    /// times differed by a little.
    pub(super) fn fire_one(&mut self, processor: u32) -> Result<(), Error> {
        let now = self.machine.now;
        let Some((key, _)) = self.machine.timers.set.first_key_value() else { return Ok(()) };
        let key = *key;
        if key.0 > now {
            return Ok(());
        }
        if self.machine.go_off(&self.program, key).is_err() {
            return Err(self.out_of_something());
        }
        // What comes from the network waits until somebody polls it.
        let polled = std::mem::take(&mut self.machine.polled);
        self.network.extend(polled);
        self.place_woken(processor);
        Ok(())
    }

    /// A goroutine leaves its processor.
    pub(super) fn end_turn(&mut self, index: u32, me: u32, why: Why) {
        if self.timeline.turns.len() < MOST_TURNS {
            self.timeline.turns.push(self.turn(index, me, why));
        } else {
            self.timeline.dropped += 1;
        }
        self.processors[index as usize].state = State::Idle;
    }

    /// The turn of a goroutine as it is until now.
    fn turn(&self, index: u32, me: u32, why: Why) -> Turn {
        let (processor, goroutine) =
            (&self.processors[index as usize], &self.machine.goroutines[me as usize]);
        let line = self.machine.line_of(&self.program, goroutine);
        let (begin, first) = processor.began;
        let (end, last) = (self.machine.now, self.moments);
        let (thread, goroutine) = (processor.thread, goroutine.number);
        Turn { processor: index, thread, goroutine, begin, end, first, last, why, line }
    }

    /// All turns, with those that still last.
    pub fn turns(&self) -> Vec<Turn> {
        let mut turns = self.timeline.turns.clone();
        for (index, processor) in self.processors.iter().enumerate() {
            if let State::Runs(me) | State::Works(me, _) = processor.state {
                turns.push(self.turn(index as u32, me, Why::Runs));
            }
        }
        turns
    }

    /// All slices, with those that still last.
    pub fn slices(&self) -> Vec<super::timeline::Slice> {
        let mut slices = self.timeline.slices.clone();
        if let Some(kernel) = &self.kernel {
            slices.extend(kernel.unfinished(self.machine.now, |it| self.processors[it as usize].thread));
        }
        slices
    }
}
