//! All runs: a state of a program in which whoever can make a step may be next.
//!
//! A step is one access to something that others may refer to, one operation, or one print, and all that the goroutine
//! does by itself until it is about to make the next one. Nobody else could tell whether that happens now or later.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;

use super::deadlock::{Deadlock, Leak};
use super::foreign::Host;
use super::goroutine::{Goroutine, Status, Waits};
use super::guard::How;
use super::heap::Object;
use super::instr::Instr;
use super::interpret::{Reach, Stop};
use super::machine::{Chance, Machine, Mode, Registers};
use super::program::Program;
use super::races::Race;
use super::run::{End, Error, Run};
use super::timer::Timer;
use super::word::Word;

/// The most rounds of loops and calls that a goroutine may make without a step.
const ROUNDS: u64 = 10_000_000;
/// The most audits of memory without a step, which bounds loops of expensive instructions: 2^29 words are copied by then.
const AUDITS: u32 = 64;
/// From this many words on the heap, the size of a state is measured instead of estimated.
const LARGE: usize = 1 << 12;
/// The most ways that one step may leave open.
const MOST_WAYS: u64 = 256;

/// A state of a program.
#[derive(Clone, Debug, PartialEq)]
pub struct State {
    pub(super) machine: Machine,
    /// How the program has ended.
    pub end: Option<End>,
}

/// What may happen next.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Step {
    /// The goroutine with this number makes a step. Where the program leaves something open, it is decided like this.
    Go(u32, u32),
    /// The timer goes off that was set as this one.
    Timer(u64),
}

/// What a step has shown to be wrong with the program.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Found {
    /// Races that were not known before.
    pub races: Vec<Race>,
    /// Goroutines that wait for each other.
    pub deadlocks: Vec<Deadlock>,
}

impl State {
    /// Where a run is.
    ///
    /// # Errors
    /// If some goroutine goes round for ever without a step.
    pub fn of(run: &Run, host: &mut dyn Host, synchronous: bool) -> Result<Self, Error> {
        let mut machine = run.machine.clone();
        machine.mode = Mode::Explores { synchronous };
        machine.chance = Chance::Given(0);
        machine.woken.clear();
        machine.leave_lines(&run.program, synchronous);
        let mut state = Self { machine, end: run.end.clone() };
        if state.end.is_none() {
            state.settle(&run.program, host)?;
        }
        Ok(state)
    }

    /// A run that goes on from here.
    pub fn into_run(self, run: &Run) -> Run {
        run.going_on_from(self.machine, self.end)
    }

    /// Everything that may happen next, in order.
    ///
    /// # Errors
    /// If a step leaves too much open.
    pub fn steps(&self, program: &Program) -> Result<Vec<Step>, Error> {
        let mut steps = Vec::new();
        if self.end.is_some() {
            return Ok(steps);
        }
        for (_, goroutine) in self.machine.living().filter(|(_, it)| it.is_ready()) {
            if self.machine.blocked_at(program, goroutine).is_none() {
                let ways = self.machine.ways(program, goroutine);
                if ways > MOST_WAYS {
                    return Err(Error::Limit {
                        what: "ways to go on that one step leaves open",
                        most: MOST_WAYS,
                    });
                }
                steps.extend((0..ways as u32).map(|way| Step::Go(goroutine.number, way)));
            }
        }
        let timers = &self.machine.timers.set;
        let synchronous = self.machine.mode == (Mode::Explores { synchronous: true });
        let first = self.machine.timers.first().unwrap_or(0);
        let latest = match (synchronous, steps.is_empty()) {
            (false, _) => Time::MAX,
            (true, false) => self.machine.now,
            (true, true) => first.max(self.machine.now),
        };
        let due = timers.iter().take_while(|((due, _), _)| *due <= latest);
        steps.extend(
            due.filter(|(_, it)| self.machine.is_noticed_by_somebody(it)).map(|(key, _)| Step::Timer(key.1)),
        );
        if synchronous && steps.is_empty() && !timers.is_empty() {
            // Ticks that nobody takes: time goes on to the next one.
            steps.extend(timers.keys().next().map(|it| Step::Timer(it.1)));
        }
        Ok(steps)
    }

    /// Makes a step, and tells what it has shown.
    ///
    /// # Errors
    /// If the program cannot go on: a goroutine goes round for ever, or there is not enough of something.
    ///
    /// # Panics
    /// If the step is not among [`Self::steps`].
    pub fn go(&mut self, program: &Program, host: &mut dyn Host, step: Step) -> Result<Found, Error> {
        match step {
            Step::Go(number, way) => {
                let me =
                    self.machine.living().find(|(_, it)| it.number == number).expect("it can make a step").0;
                self.machine.chance = Chance::Given(way);
                self.let_go(program, host, me, 1)?;
                self.machine.chance = Chance::Given(0);
            }
            Step::Timer(number) => {
                let key =
                    *self.machine.timers.set.keys().find(|it| it.1 == number).expect("the timer is set");
                self.machine.now = self.machine.now.max(key.0);
                if self.machine.go_off(program, key).is_err() {
                    return Err(Error::Limit { what: "goroutines", most: 0 });
                }
                let polled = std::mem::take(&mut self.machine.polled);
                self.machine.woken.extend(polled);
            }
        }
        self.settle(program, host)?;
        if let Step::Go(number, _) = step {
            let me = self.machine.living().find(|(_, it)| it.number == number).map(|it| it.0);
            me.into_iter().for_each(|it| self.machine.look_for_deadlock(program, it));
        }
        let races = std::mem::take(&mut self.machine.races.found);
        Ok(Found { races, deadlocks: std::mem::take(&mut self.machine.deadlocks) })
    }

    /// Lets everybody who was woken or is new go on until he is about to make a step.
    fn settle(&mut self, program: &Program, host: &mut dyn Host) -> Result<(), Error> {
        while self.end.is_none()
            && let Some(me) = self.machine.woken.pop()
        {
            if self.machine.goroutines[me as usize].is_ready() {
                self.let_go(program, host, me, 0)?;
            }
        }
        self.machine.woken.clear();
        Ok(())
    }

    fn let_go(&mut self, program: &Program, host: &mut dyn Host, me: u32, steps: u32) -> Result<(), Error> {
        let (mut reach, mut audits) = (Reach { steps, rounds: ROUNDS }, 0);
        let mut has_time = || {
            audits += 1;
            audits <= AUDITS
        };
        match self.machine.go_on::<true>(program, host, me, &mut reach, &mut has_time) {
            Stop::Stepped
            | Stop::Waits
            | Stop::Yields
            | Stop::HandsOver
            | Stop::Works(_)
            | Stop::Calls(_) => {}
            Stop::Ends => self.machine.end(me),
            Stop::Exits(status) => {
                self.machine.end(me);
                self.end = Some(End::Exit(status));
            }
            Stop::Dies(death) => self.end = Some(death.end()?),
            Stop::Outside => return Err(Error::Outside),
            Stop::Tired => {
                let goroutine = &self.machine.goroutines[me as usize];
                let (function, line) = self.machine.place_of(program, goroutine);
                return Err(Error::Livelock { goroutine: goroutine.number, function, line });
            }
        }
        Ok(())
    }

    // --- what there is to see -------------------------------------------------------------------------

    /// What was printed.
    pub fn output(&self) -> &str {
        &self.machine.output.text
    }

    /// Who can never go on.
    pub fn leaks(&self, program: &Program) -> Vec<Leak> {
        self.machine.leaks(program)
    }

    /// In which function and line a goroutine is about to make a step.
    pub fn place_of(&self, program: &Program, number: u32) -> (String, u32) {
        let found = self.machine.living().find(|(_, it)| it.number == number);
        found.map_or_else(Default::default, |(_, it)| self.machine.place_of(program, it))
    }

    /// How many bytes a state has allocated, about.
    pub fn heap_bytes(&self) -> usize {
        let goroutines = self.machine.goroutines.iter().map(|it| 320 + 8 * it.stack.len());
        let heap = &self.machine.heap;
        let measured = if heap.words() >= LARGE { 8 * self.machine.measure() as usize } else { 0 };
        (64 * heap.len()).max(measured) + self.machine.output.text.len() + goroutines.sum::<usize>()
    }
}

impl Machine {
    /// The instruction that a goroutine makes next, and its registers.
    pub(super) fn next_instr<'a>(
        &self,
        program: &Program,
        goroutine: &'a Goroutine,
    ) -> Option<(Instr, &'a [Word])> {
        if let Some(foreign) = &goroutine.foreign {
            return foreign.asked().map(|it| (it, &goroutine.stack[..]));
        }
        let frame = goroutine.frames.last()?;
        let instr = program.functions[frame.function as usize].code[frame.pc as usize];
        Some((instr, &goroutine.stack[frame.base as usize..]))
    }

    /// The lock because of which a goroutine cannot make its next step.
    pub(super) fn blocked_at(&self, program: &Program, goroutine: &Goroutine) -> Option<(Word, How)> {
        let (instr, regs) = self.next_instr(program, goroutine)?;
        let at = |register: u16| regs[usize::from(register)];
        let announced = goroutine.attempt.announced;
        let (word, how, free) = match instr {
            Instr::Lock { mutex } => match self.heap.get(at(mutex)) {
                Object::Mutex(it) => (at(mutex), How::Mutex, it.1.owner == 0),
                _ => return None,
            },
            Instr::OnceBegin { once, .. } => match self.heap.get(at(once)) {
                Object::Once(it) => (at(once), How::Mutex, it.1.done || it.1.mutex.owner == 0),
                _ => return None,
            },
            Instr::ReadLock { lock } => match self.heap.get(at(lock)) {
                Object::RwMutex(it) => (at(lock), How::Reader, !it.1.announced),
                _ => return None,
            },
            Instr::WriteLock { lock } => match self.heap.get(at(lock)) {
                Object::RwMutex(it) if announced => (at(lock), How::Writer, it.1.inside.is_empty()),
                Object::RwMutex(it) => (at(lock), How::Writer, !it.1.announced),
                _ => return None,
            },
            _ => return None,
        };
        (!free).then_some((word, how))
    }

    /// In how many ways a goroutine's next step may turn out.
    fn ways(&self, program: &Program, goroutine: &Goroutine) -> u64 {
        let Some((instr, regs)) = self.next_instr(program, goroutine) else { return 1 };
        match instr {
            Instr::Random { below, .. } => regs[usize::from(below)].max(1) as u64,
            Instr::Select { index, .. } => {
                let outside = goroutine.foreign.as_ref().and_then(|it| it.select.as_deref());
                let select = outside.unwrap_or_else(|| &program.selects[index as usize]);
                let mut registers = regs.to_vec();
                (self.ready_cases(&Registers(&mut registers), select).count() as u64).max(1)
            }
            _ => 1,
        }
    }

    /// Whether anything changes if a timer goes off: a tick that nobody takes is dropped.
    fn is_noticed_by_somebody(&self, timer: &Timer) -> bool {
        let Timer::Send { channel, .. } = timer else { return true };
        match self.heap.get(*channel) {
            Object::Channel(it) => it.buffer.is_empty(),
            _ => false,
        }
    }

    /// Whoever stands in the line of a lock is about to lock it. If sleeps may be short, sleepers are awake.
    fn leave_lines(&mut self, program: &Program, synchronous: bool) {
        self.heap.without_lines();
        for index in 0..self.goroutines.len() {
            let goroutine = &self.goroutines[index];
            let joins = matches!(self.next_instr(program, goroutine), Some((Instr::GroupWait { .. }, _)));
            let wakes = match goroutine.status {
                Status::Ready => true,
                Status::Waits(Waits::Sleep | Waits::Network) => !synchronous,
                Status::Waits(it) => !it.needs_others() || it.is_for_lock(),
            };
            let goroutine = &mut self.goroutines[index];
            if !goroutine.lives() || !wakes {
                continue;
            }
            if !joins {
                goroutine.attempt = goroutine.attempt.anew();
            }
            goroutine.status = Status::Ready;
            self.woken.push(index as u32);
        }
        if !synchronous {
            self.timers.set.retain(|_, it| !matches!(it, Timer::Wake(_)));
        }
    }

    /// The way back: whoever can go on, does so as a run has it.
    pub(super) fn line_up(&mut self, program: &Program) {
        self.heap.without_lines();
        self.woken.clear();
        for index in 0..self.goroutines.len() {
            let goroutine = &self.goroutines[index];
            let waits = match self.next_instr(program, goroutine) {
                Some((Instr::WriteLock { lock }, regs)) => match self.heap.get(regs[usize::from(lock)]) {
                    Object::RwMutex(it) => goroutine.attempt.announced && !it.1.inside.is_empty(),
                    _ => false,
                },
                _ => goroutine.attempt.waits,
            };
            self.goroutines[index].attempt.waits = waits;
            if self.goroutines[index].is_ready() {
                self.woken.push(index as u32);
            }
        }
        self.woken.sort_by_key(|it| self.goroutines[*it as usize].number);
    }
}
