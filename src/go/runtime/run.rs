//! The goroutine scheduler for a single run.
//!
//! It follows Go's `runtime/proc.go`. A new or woken goroutine goes into the `next` slot (`runnext`) of the
//! processor that readied it, and the previous occupant moves to the back of the local run queue. To find a
//! goroutine, a processor checks the global queue on every 61st scheduling tick. Otherwise it takes `next`,
//! which inherits the current time slice, then the local queue, then a batch from the global queue. If all
//! are empty, it polls the network and then steals half of another processor's queue.
//!
//! Computation takes no simulated time unless the program declares it, so usually only the order of steps
//! matters. With one processor the rules above determine that order. With several, the processor that takes
//! the next step is chosen at random.
use std::collections::VecDeque;
use std::hash::Hasher;
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::SortedMap;
use distlab_sim::{Fingerprint, Invalid, Purpose, Rng, Time};

use super::budget::variables_fit;
use super::busy::Spinning;
use super::execute::MAX_PROCESSORS;
use super::foreign::Host;
use super::goroutine::{Status, Waits};
use super::interpret::{Abort, Fuel, Stop};
use super::kernel::Kernel;
use super::machine::{ChoiceSource, Machine, Mode};
use super::program::{Program, linked};
use super::timeline::{StopReason, Timeline};

/// Capacity of a processor's local run queue.
const LOCAL_QUEUE_CAPACITY: usize = 256;
/// A processor checks the global queue first once in this many scheduling ticks.
const GLOBAL_QUEUE_INTERVAL: u64 = 61;
/// The time after which a goroutine is preempted if others are runnable: 10 ms.
pub(super) const TIME_SLICE: Time = 10_000_000;
/// The time after which a system call loses its processor if other goroutines are runnable: 20 us.
pub(super) const SYSCALL_RETAKE_DELAY: Time = 20_000;
/// Number of loop iterations and calls between two polls for cancellation.
const POLL_INTERVAL_ROUNDS: u64 = 1 << 20;
/// Number of times that a processor is run between two polls for cancellation.
const POLL_INTERVAL_TURNS: u64 = 1 << 14;
/// Maximum number of time advances in a call of [`Run::run`] that has neither a time limit nor a step limit.
const MAX_INSTANTS: u64 = 10_000_000;

/// The configuration of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Settings {
    /// Number of processors (`GOMAXPROCS`), from 1 to 256.
    pub processors: u32,
    /// Number of CPU cores; `None` means one for each processor.
    pub cores: Option<u32>,
    /// Number of threads of other processes that compete for the cores and never block.
    pub others: u32,
    /// The seed of all random choices.
    pub seed: u64,
    /// The initial scheduling tick (`schedtick`) of the first processor. A processor checks the global queue
    /// first whenever its tick is a multiple of 61, so this shifts when that happens.
    pub phase: u32,
    /// The order in which a processor searches for work.
    pub order: Order,
    /// The simulated cost of switches and steps.
    pub costs: Costs,
    /// Whether race detection is enabled.
    pub races: bool,
    /// Maximum number of loop iterations, calls and yields while time stands still. Exceeding it is reported
    /// as a livelock.
    pub instant: u64,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            processors: 1,
            cores: None,
            others: 0,
            seed: 0,
            phase: 1,
            order: Order::Go,
            costs: Costs::default(),
            races: true,
            instant: 100_000_000,
        }
    }
}

/// The order in which a processor searches for work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Order {
    /// Go's order: local queue, global queue, network, then stealing from other processors.
    Go,
    /// The order of the lecture notes: local queue, stealing from other processors, global queue, then
    /// network.
    Notes,
}

/// Simulated costs, in nanoseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Costs {
    /// The cost of switching a processor to another goroutine.
    pub goroutine: Time,
    /// The cost of switching a core to another thread.
    pub thread: Time,
    /// The cost of a step: a shared memory access, a synchronizing operation or a print.
    pub step: Time,
}

/// The way in which a program ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum End {
    /// The program exited with this status: `main` returned, or `os.Exit` was called.
    Exit(i32),
    /// All goroutines are blocked.
    Deadlock,
    /// All goroutines have ended after the main goroutine called `runtime.Goexit`.
    DeadlockWithoutMain,
    /// An unrecovered panic, with its message.
    Panic(Arc<str>),
    /// A fatal error of the Go runtime, with its message.
    Fatal(Arc<str>),
    /// All goroutines are blocked, and some wait for a socket. Go reports nothing, and never ends.
    Hang,
}

/// An error that stops the simulation of a program.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// A goroutine keeps running without simulated time advancing.
    #[error("{function}, line {line}: the goroutine loops without simulated time advancing")]
    Livelock {
        /// The number of the goroutine that ran last.
        goroutine: u32,
        /// The function that it was executing.
        function: String,
        /// The source line that it was executing.
        line: u32,
    },
    /// A resource limit was exceeded.
    #[error("more than {most} {what}")]
    Limit {
        /// The name of the resource.
        what: &'static str,
        /// The limit.
        most: u64,
    },
    /// The program did not terminate, and no time or step limit was given.
    #[error("the program has not ended after {instants} time steps, at {now} ns")]
    Endless {
        /// Number of times that time has advanced.
        instants: u64,
        /// The simulated time, in nanoseconds.
        now: Time,
    },
    /// The host of a foreign goroutine has failed. The host keeps the details.
    #[error("the code of a foreign goroutine has failed")]
    Outside,
    /// The program has reached an operation that is not modelled.
    #[error("line {line}: {what} is not supported")]
    Unsupported {
        /// A description of the operation.
        what: String,
        /// The line of the program's own code that led to it.
        line: u32,
    },
}

/// The reason why [`Run::run`] returned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pause {
    /// The program has ended.
    Ended,
    /// The time limit was reached.
    Time,
    /// The step limit was reached.
    Steps,
    /// The `watch` callback cancelled the run.
    Stopped,
}

/// One run of a program.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Run {
    #[serde(with = "linked")]
    pub(super) program: Arc<Program>,
    pub(super) machine: Machine,
    pub(super) settings: Settings,
    pub(super) processors: Vec<Processor>,
    pub(super) global: VecDeque<u32>,
    /// Goroutines whose network wait has ended, until a processor polls the network.
    pub(super) network: VecDeque<u32>,
    /// The thread number of each system call in progress, keyed by the call's end time and the goroutine's
    /// index.
    pub(super) calls: SortedMap<(Time, u32), u32>,
    pub(super) kernel: Option<Kernel>,
    threads: u32,
    pub(super) idle_threads: Vec<u32>,
    /// Chooses the processor that takes the next step, and the victim of work stealing.
    rng: Rng,
    pub(super) end: Option<End>,
    main_left: bool,
    /// Remaining loop iterations, calls and yields before time must advance.
    pub(super) rounds: u64,
    /// Number of times that time has advanced.
    pub(super) instants: u64,
    /// A logical clock that orders events with equal timestamps; see `Run::moments`.
    pub(super) moments: u64,
    pub(super) timeline: Timeline,
    pub(super) trail: Fingerprint,
    #[serde(default)]
    pub(super) spinning: Spinning,
}

/// A processor (a P in Go's runtime): the scheduling context that runs one goroutine at a time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Processor {
    pub(super) next: Option<u32>,
    pub(super) queue: VecDeque<u32>,
    /// Number of time slices that it has started (`schedtick`).
    pub(super) tick: u64,
    pub(super) state: State,
    /// The start time of the current time slice.
    pub(super) slice: Time,
    pub(super) thread: u32,
    /// The time and the logical clock (`Run::moments`) at which its current goroutine was scheduled.
    pub(super) began: (Time, u64),
    /// Number of consecutive failed attempts to steal work.
    pub(super) looks: u8,
    /// Number of goroutines at the front of `queue` that run before the next timer of this instant fires.
    #[serde(default)]
    pub(super) displaced: usize,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum State {
    #[default]
    Idle,
    /// The goroutine with this index can take a step.
    Runs(u32),
    /// The goroutine is computing, with this much time remaining.
    Works(u32, Time),
    /// The goroutine is in a system call that began at this time.
    Calls(u32, Time),
}

impl Abort {
    /// Converts the abort into the end of the program, or into an error if a resource limit was exceeded.
    pub(super) fn end(self) -> Result<End, Error> {
        match self {
            Self::Panic(text) => Ok(End::Panic(text)),
            Self::Fatal(text) => Ok(End::Fatal(text)),
            Self::Limit(what, most) => Err(Error::Limit { what, most }),
            Self::Unsupported(what, line) => Err(Error::Unsupported { what: what.to_string(), line }),
        }
    }
}

impl Run {
    /// Returns a run of `program` that has not taken a step yet.
    ///
    /// # Errors
    /// If a setting is out of range, or the variables of the program exceed the memory limit.
    pub fn new(program: Arc<Program>, settings: Settings) -> Result<Self, Invalid> {
        let refuse = |wrong: bool, name: &str, value: u32, allowed| {
            if wrong { Err(Invalid::new(name, value, allowed)) } else { Ok(()) }
        };
        let processors = settings.processors;
        refuse(!(1..=MAX_PROCESSORS).contains(&processors), "processors", processors, "from 1 to 256")?;
        let cores = settings.cores.unwrap_or(1);
        refuse(!(1..=MAX_PROCESSORS).contains(&cores), "cores", cores, "from 1 to 256, or None")?;
        refuse(settings.others > 10_000, "others", settings.others, "at most 10000")?;
        if !variables_fit(&program) {
            return Err(Invalid::new("program", "too large", "variables of at most 512 MiB"));
        }
        let mut machine =
            Machine::new(&program, ChoiceSource::Drawn(stream(settings.seed, 0)), settings.races);
        machine.processors = processors;
        let needs_kernel = settings.cores.is_some() || settings.others > 0;
        let cores = settings.cores.unwrap_or(processors);
        let kernel = needs_kernel.then(|| Kernel::new(cores, settings.others, settings.costs.thread));
        let mut run = Self {
            program,
            machine,
            processors: Vec::new(),
            global: VecDeque::new(),
            network: VecDeque::new(),
            calls: SortedMap::new(),
            kernel,
            threads: 0,
            idle_threads: Vec::new(),
            rng: stream(settings.seed, 1),
            end: None,
            main_left: false,
            rounds: settings.instant,
            instants: 0,
            moments: 0,
            timeline: Timeline::default(),
            trail: Fingerprint::new(settings.seed),
            spinning: Spinning::default(),
            settings,
        };
        run.resize();
        run.processors[0].tick = run.settings.phase.into();
        run.enqueue_woken(0);
        Ok(run)
    }

    /// Turns the main goroutine into a foreign goroutine whose function the host finds by `key`.
    pub fn set_foreign_main(&mut self, key: u64) {
        self.machine.make_foreign(0, key);
    }

    /// Runs until the program ends, the time `until` is reached, or `steps` steps have been taken. `watch` is
    /// polled periodically, and cancels the run by returning `false`.
    ///
    /// # Errors
    /// If the program livelocks, exceeds a resource limit or never ends, or if the host fails.
    pub fn run(
        &mut self,
        host: &mut dyn Host,
        until: Option<Time>,
        steps: Option<u64>,
        watch: &mut dyn FnMut() -> bool,
    ) -> Result<Pause, Error> {
        let (mut left, first, mut turns) = (steps, self.instants, 0_u64);
        // Latch the cancellation, so that one seen inside a goroutine's turn still holds after the turn.
        let mut keep_running = true;
        let mut watch = || {
            keep_running = keep_running && watch();
            keep_running
        };
        loop {
            if self.end.is_some() {
                return Ok(Pause::Ended);
            }
            if left == Some(0) {
                return Ok(Pause::Steps);
            }
            if self.spinning.until.is_none()
                && let Some(processor) = self.next_processor()
            {
                let stepwise = steps.is_some() || self.processors.len() > 1 || self.settings.costs.step > 0;
                let progress = self.run_processor(host, processor, stepwise, &mut watch)?;
                turns += 1;
                left = left.map(|it| it - u64::from(progress != Progress::Nothing));
                if (progress == Progress::OutOfFuel || turns.is_multiple_of(POLL_INTERVAL_TURNS)) && !watch()
                {
                    return Ok(Pause::Stopped);
                }
                continue;
            }
            match (self.spinning.until.or_else(|| self.next_event().filter(|_| !self.only_ticks())), until) {
                (Some(time), Some(until)) if time > until => {
                    self.advance_to(until)?;
                    return Ok(Pause::Time);
                }
                (Some(time), _) => {
                    if self.spinning.until.is_some() {
                        self.spin_until(time)?;
                    } else {
                        self.stop_spinning();
                        self.advance_to(time)?;
                    }
                    if until.is_none() && steps.is_none() && self.instants - first > MAX_INSTANTS {
                        return Err(Error::Endless { instants: MAX_INSTANTS, now: self.machine.now });
                    }
                    // A program that never ends may do too little at each instant to reach the poll above.
                    if self.instants.is_multiple_of(4_096) && !watch() {
                        return Ok(Pause::Stopped);
                    }
                }
                (None, _) if self.machine.polls_network() => self.end = Some(End::Hang),
                (None, _) => {
                    self.end =
                        Some(if self.machine.alive > 0 { End::Deadlock } else { End::DeadlockWithoutMain })
                }
            }
        }
    }

    /// Makes all future random choices depend on `seed`.
    pub fn reseed(&mut self, seed: u64) {
        self.settings.seed = seed;
        self.machine.chance = ChoiceSource::Drawn(stream(seed, 0));
        self.rng = stream(seed, 1);
    }

    /// Returns a run that continues from a state of the model checker, with this run's program and settings.
    /// All its processors start idle.
    pub(super) fn resumed_from(&self, mut machine: Machine, end: Option<End>) -> Self {
        let settings = &self.settings;
        machine.mode = Mode::Runs;
        machine.iterations.clear();
        machine.chance = ChoiceSource::Drawn(stream(settings.seed, 0));
        machine.leave_exploration(&self.program);
        let kernel = self.kernel.as_ref().map(|_| {
            Kernel::new(settings.cores.unwrap_or(settings.processors), settings.others, settings.costs.thread)
        });
        let (processors, rounds) = (Vec::new(), settings.instant);
        let mut run =
            Self { machine, end, processors, kernel, rounds, rng: stream(settings.seed, 1), ..self.clone() };
        (run.threads, run.timeline, run.trail) = (0, Timeline::default(), Fingerprint::new(settings.seed));
        run.spinning = Spinning::default();
        run.global.clear();
        run.network.clear();
        run.calls.clear();
        run.idle_threads.clear();
        run.resize();
        run.enqueue_woken(0);
        run
    }

    // --- choosing a processor -------------------------------------------------------------------------

    /// Returns a processor that can make progress now, chosen at random if there are several.
    fn next_processor(&mut self) -> Option<u32> {
        if let ([processor], None) = (&self.processors[..], &self.kernel) {
            return match processor.state {
                State::Runs(_) => Some(0),
                State::Idle => self.has_work(0).then_some(0),
                State::Works(..) | State::Calls(..) => None,
            };
        }
        self.assign_cores();
        let able = |run: &Self, it: u32| {
            let on_core = run.kernel.as_ref().is_none_or(|kernel| kernel.runs(it, run.machine.now));
            on_core
                && match run.processors[it as usize].state {
                    State::Runs(_) => true,
                    State::Idle => run.has_work(it),
                    State::Works(..) | State::Calls(..) => false,
                }
        };
        let able: smallvec::SmallVec<[u32; 16]> =
            (0..self.processors.len() as u32).filter(|it| able(self, *it)).collect();
        match able[..] {
            [] => None,
            [one] => Some(one),
            _ => Some(able[self.rng.below(able.len() as u64) as usize]),
        }
    }

    /// Returns `true` if an idle processor would find a runnable goroutine or a due timer.
    fn has_work(&self, processor: u32) -> bool {
        let now = self.machine.now;
        !self.global.is_empty()
            || !self.network.is_empty()
            || self.machine.timers.first().is_some_and(|due| due <= now)
            || self.processors.iter().any(|it| it.next.is_some() || !it.queue.is_empty())
            || self.processors[processor as usize].next.is_some()
    }

    /// Tells the kernel which threads are runnable, and lets it assign the cores.
    fn assign_cores(&mut self) {
        let Some(mut kernel) = self.kernel.take() else { return };
        let now = self.machine.now;
        for it in 0..self.processors.len() as u32 {
            let runnable = match self.processors[it as usize].state {
                State::Runs(_) | State::Works(..) => true,
                State::Idle => self.has_work(it),
                State::Calls(..) => false,
            };
            let thread = self.processors[it as usize].thread;
            kernel.set_runnable(it, runnable, now, &mut self.timeline, thread);
        }
        let processors = &self.processors;
        kernel.dispatch(now, &mut self.timeline, |it| processors[it as usize].thread);
        self.kernel = Some(kernel);
    }

    // --- running a processor --------------------------------------------------------------------------

    /// Runs the goroutine on processor `index`, after scheduling one if the processor is idle.
    fn run_processor(
        &mut self,
        host: &mut dyn Host,
        index: u32,
        stepwise: bool,
        watch: &mut dyn FnMut() -> bool,
    ) -> Result<Progress, Error> {
        let at = index as usize;
        let me = match self.processors[at].state {
            State::Runs(me) => me,
            _ => match self.find_runnable(index)? {
                // With several processors, others may step before this goroutine's first step.
                Some(State::Runs(me)) if self.processors.len() == 1 => me,
                _ => return Ok(Progress::Nothing), // or it is switching or computing
            },
        };
        let rounds = POLL_INTERVAL_ROUNDS.min(self.rounds);
        let mut fuel = Fuel { steps: if stepwise { 1 } else { u32::MAX }, rounds };
        let stop = self.resume_probed(host, (me, stepwise), &mut fuel, watch);
        self.rounds -= rounds - fuel.rounds;
        // On one processor, pausing between steps must not change the fingerprint.
        let alone = self.processors.len() == 1 && self.settings.costs.step == 0;
        if !(alone && matches!(stop, Stop::Stepped | Stop::OutOfFuel)) {
            self.moments += 1;
            let number = self.machine.goroutines[me as usize].number;
            self.trail.write_u64(
                u64::from(number) << 16 ^ u64::from(index) << 8 ^ self.machine.now.rotate_left(32),
            );
        }
        self.enqueue_woken(index);
        let out_of_fuel = matches!(stop, Stop::OutOfFuel);
        self.handle_stop(index, me, stop)?;
        if self.machine.processors as usize != self.processors.len() {
            self.resize();
        }
        self.plan_advance();
        Ok(if out_of_fuel { Progress::OutOfFuel } else { Progress::Step })
    }

    /// Updates the processor and the queues after goroutine `me` has stopped.
    fn handle_stop(&mut self, index: u32, me: u32, stop: Stop) -> Result<(), Error> {
        let at = index as usize;
        match stop {
            Stop::Stepped if self.settings.costs.step > 0 => {
                self.processors[at].state = State::Works(me, self.settings.costs.step);
            }
            Stop::Stepped => {}
            Stop::OutOfFuel if self.rounds == 0 && !self.assumes_spinning() => return Err(self.livelock(me)),
            Stop::OutOfFuel => {}
            Stop::Blocked => {
                if matches!(self.machine.goroutines[me as usize].status, Status::Waits(it) if it.is_for_lock())
                {
                    self.machine.detect_deadlock(&self.program, me);
                }
                let sleeps = matches!(self.machine.goroutines[me as usize].status, Status::Waits(it) if !it.needs_others());
                self.end_turn(index, me, if sleeps { StopReason::Sleeps } else { StopReason::Waits });
            }
            Stop::Yields => {
                self.end_turn(index, me, StopReason::Yielded);
                self.global.push_back(me);
                self.rounds = self.rounds.saturating_sub(1);
                if self.rounds == 0 && !self.assumes_spinning() {
                    return Err(self.livelock(me));
                }
            }
            Stop::HandsOff => {
                self.end_turn(index, me, StopReason::Yielded);
                self.enqueue(at, me);
            }
            Stop::Works(time) => self.processors[at].state = State::Works(me, time),
            Stop::Syscall(time) => {
                self.end_turn(index, me, StopReason::Calls);
                let now = self.machine.now;
                self.machine.wait(me, Waits::SystemCall);
                self.processors[at].state = State::Calls(me, now);
                self.calls.insert((now.saturating_add(time), me), self.processors[at].thread);
            }
            Stop::Ends => {
                self.end_turn(index, me, StopReason::Ended);
                self.main_left |= self.machine.ends_program(me);
                self.machine.end(me);
            }
            Stop::Exits(status) => self.finish(index, me, End::Exit(status)),
            Stop::Aborts(abort) => self.finish(index, me, abort.end()?),
            Stop::HostFailed => return Err(Error::Outside),
        }
        Ok(())
    }

    fn finish(&mut self, index: u32, me: u32, end: End) {
        self.end_turn(index, me, StopReason::Exited);
        if matches!(end, End::Exit(0)) && self.machine.goroutines[me as usize].number == 1 {
            self.machine.end(me);
        }
        self.end = Some(end);
    }

    /// Returns the error for the resource limit that the machine has exceeded.
    pub(super) fn limit_error(&mut self) -> Error {
        match self.machine.trouble.take() {
            Some(super::machine::Failure::Limit(what, most)) => Error::Limit { what, most },
            _ => Error::Limit { what: "goroutines", most: 0 },
        }
    }

    #[cold]
    fn livelock(&self, me: u32) -> Error {
        let goroutine = &self.machine.goroutines[me as usize];
        let (function, line) = self.machine.source_location(&self.program, goroutine);
        Error::Livelock { goroutine: goroutine.number, function, line }
    }

    // --- queues ---------------------------------------------------------------------------------------

    /// Puts each new or woken goroutine, in order, into the processor's `next` slot, and moves the previous
    /// occupant to the local queue.
    #[inline]
    pub(super) fn enqueue_woken(&mut self, index: u32) {
        if !self.machine.polled.is_empty() {
            // Goroutines whose sockets are ready, as if Go's monitor thread had polled the network.
            self.global.extend(self.machine.polled.drain(..));
        }
        if self.machine.woken.is_empty() {
            return;
        }
        let woken = std::mem::take(&mut self.machine.woken);
        for it in &woken {
            if let Some(before) = self.processors[index as usize].next.replace(*it) {
                self.enqueue(index as usize, before);
            }
        }
        self.machine.woken = woken;
        self.machine.woken.clear();
    }

    /// Appends a goroutine to a processor's local queue. If the queue is full, moves half of it and the new
    /// goroutine to the global queue.
    fn enqueue(&mut self, at: usize, goroutine: u32) {
        let queue = &mut self.processors[at].queue;
        if queue.len() < LOCAL_QUEUE_CAPACITY {
            queue.push_back(goroutine);
        } else {
            self.global.extend(queue.drain(..LOCAL_QUEUE_CAPACITY / 2));
            self.global.push_back(goroutine);
        }
    }

    /// Schedules a goroutine on an idle processor. Returns the processor's new state, or `None` if it found
    /// no work.
    fn find_runnable(&mut self, index: u32) -> Result<Option<State>, Error> {
        let at = index as usize;
        if !self.machine.timers.set.is_empty() {
            self.fire_expired_timers(index)?;
        }
        let processor = &mut self.processors[at];
        let mut inherits = false;
        let mut found = None;
        if processor.tick.is_multiple_of(GLOBAL_QUEUE_INTERVAL) {
            found = self.global.pop_front();
        }
        if found.is_none() {
            found = processor.next.take();
            inherits = found.is_some();
        }
        if found.is_none() {
            found = processor.queue.pop_front();
            processor.displaced = processor.displaced.saturating_sub(1);
        }
        let found = match found {
            Some(it) => Some(it),
            None if self.settings.order == Order::Go => {
                // If the head of the global queue was just preempted, goroutines queued at other processors
                // go first.
                let now = self.machine.now;
                let just_preempted = |it: &u32| now > 0 && self.machine.goroutines[*it as usize].since == now;
                let first =
                    if self.global.front().is_some_and(just_preempted) { self.steal(at) } else { None };
                first
                    .or_else(|| self.take_global_batch(at))
                    .or_else(|| self.network.pop_front())
                    .or_else(|| self.steal(at))
            }
            None => {
                self.steal(at).or_else(|| self.take_global_batch(at)).or_else(|| self.network.pop_front())
            }
        };
        let Some(me) = found else { return Ok(None) };
        let now = self.machine.now;
        let work = std::mem::take(&mut self.machine.goroutines[me as usize].work);
        let processor = &mut self.processors[at];
        if !inherits {
            processor.tick += 1;
            processor.slice = now;
        }
        (processor.began, processor.looks) = ((now, self.moments), 0);
        let work = work + self.settings.costs.goroutine;
        processor.state = if work > 0 { State::Works(me, work) } else { State::Runs(me) };
        Ok(Some(processor.state))
    }

    /// Returns the head of the global queue, and moves this processor's share of the rest to its local queue.
    fn take_global_batch(&mut self, at: usize) -> Option<u32> {
        let first = self.global.pop_front()?;
        let all = self.global.len() + 1;
        let share = match self.processors.len() {
            1 => all, // avoids a division on the hot path
            processors => all / processors + 1,
        };
        let share = share.min(all).min(LOCAL_QUEUE_CAPACITY / 2);
        let queue = &mut self.processors[at].queue;
        for _ in 1..share {
            queue.extend(self.global.pop_front());
        }
        Some(first)
    }

    /// Steals half of another processor's queue, returns one of those goroutines and queues the rest locally.
    /// A victim's `next` slot is stolen only after three failed attempts.
    fn steal(&mut self, at: usize) -> Option<u32> {
        let count = self.processors.len();
        if count == 1 {
            return None;
        }
        let first = self.rng.below(count as u64) as usize;
        let others = (0..count).map(|it| (first + it) % count).filter(|it| *it != at);
        for other in others {
            let queue = &mut self.processors[other].queue;
            let half = queue.len().div_ceil(2);
            let mut stolen: Vec<u32> = queue.drain(..half).collect();
            if let Some(me) = stolen.pop() {
                self.processors[at].queue.extend(stolen);
                return Some(me);
            }
            if self.processors[at].looks >= 3
                && let Some(me) = self.processors[other].next.take()
            {
                return Some(me);
            }
        }
        self.processors[at].looks = self.processors[at].looks.saturating_add(1);
        None
    }

    /// Adjusts the number of processors to `GOMAXPROCS`. Goroutines of removed processors move to the global
    /// queue.
    fn resize(&mut self) {
        let wanted = self.machine.processors as usize;
        while self.processors.len() < wanted {
            let thread = self.new_thread();
            self.processors.push(Processor { thread, ..Processor::default() });
        }
        while self.processors.len() > wanted {
            let removed = self.processors.pop().expect("there are surplus processors");
            for it in removed.queue.into_iter().rev().chain(removed.next) {
                self.global.push_front(it);
            }
            let (me, work) = match removed.state {
                State::Runs(me) => (me, 0),
                State::Works(me, left) => (me, left),
                State::Idle | State::Calls(..) => continue,
            };
            // The removed processor was running a goroutine: the caller of `GOMAXPROCS`, or one that the
            // stop-the-world pause has interrupted.
            self.machine.goroutines[me as usize].work = work;
            self.global.push_front(me);
        }
    }

    /// Returns the indices of the goroutines that are running on a processor.
    pub(super) fn running(&self) -> Vec<u32> {
        let on = |it: &Processor| match it.state {
            State::Runs(me) | State::Works(me, _) => Some(me),
            State::Idle | State::Calls(..) => None,
        };
        self.processors.iter().filter_map(on).collect()
    }

    pub(super) fn new_thread(&mut self) -> u32 {
        self.idle_threads.pop().unwrap_or_else(|| {
            self.threads += 1;
            self.threads - 1
        })
    }
}

/// Returns the random stream for choices made by goroutines (`of` = 0) or by the scheduler (`of` = 1).
fn stream(seed: u64, of: u32) -> Rng {
    Rng::stream(seed, Purpose::Goroutines, of, 0)
}

/// The result of running a processor once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Progress {
    /// No step was taken: the processor found no work, or has only just scheduled a goroutine.
    Nothing,
    Step,
    /// The goroutine used up its loop iterations and calls.
    OutOfFuel,
}
