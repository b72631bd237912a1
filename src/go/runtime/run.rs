//! One run: which goroutine goes on when, and on which processor.
//!
//! Go's scheduler, as it is in `runtime/proc.go`. A goroutine that is new or was woken gets the place `next` of the
//! processor that did it; who was there goes to the end of the processor's queue. A processor that needs somebody looks
//! into the global queue every 61st time, then takes `next`, which goes on with the time slice of the one before it, then
//! its own queue, then a part of the global one; and if nothing is there, it polls the network and takes half of the
//! queue of another processor.
//!
//! Computing takes no time unless the program says so. Then only the order matters: with one processor it follows from
//! these rules, with several it is drawn whose goroutine makes the next step.
use std::collections::VecDeque;
use std::hash::Hasher;
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::SortedMap;
use distlab_sim::{Fingerprint, Invalid, Purpose, Rng, Time};

use super::budget::variables_fit;
use super::foreign::Host;
use super::goroutine::{Status, Waits};
use super::interpret::{Death, Reach, Stop};
use super::kernel::Kernel;
use super::machine::{Chance, Machine, Mode};
use super::operate::MOST_PROCESSORS;
use super::program::{Program, linked};
use super::timeline::{Timeline, Why};

/// How many goroutines fit into a processor's own queue.
const ROOM: usize = 256;
/// Every so many times, a processor looks into the global queue first.
const FAIR: u64 = 61;
/// How long a goroutine may run if others wait: 10 ms.
pub(super) const SLICE: Time = 10_000_000;
/// How long a system call may keep its processor if somebody waits for it: 20 us.
pub(super) const PATIENCE: Time = 20_000;
/// How many rounds are made between two looks at whoever watches.
const ROUNDS: u64 = 1 << 20;
/// The turns between two polls for cancellation.
const TURNS: u64 = 1 << 14;
/// How often time may pass in a run that nobody has set an end.
const MOST_INSTANTS: u64 = 10_000_000;

/// How a run is made.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Settings {
    /// `GOMAXPROCS`.
    pub processors: u32,
    /// How many cores there are for the threads; none: enough.
    pub cores: Option<u32>,
    /// Threads of other processes, which always compute.
    pub others: u32,
    /// Where chance comes from.
    pub seed: u64,
    /// How often the scheduler has picked somebody before the main goroutine.
    pub phase: u32,
    /// In which order a processor looks for work.
    pub order: Order,
    /// What things cost.
    pub costs: Costs,
    /// Whether to look for races.
    pub races: bool,
    /// The most rounds of loops, calls and turns at one instant.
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

/// In which order a processor looks for work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Order {
    /// As Go does: its own queue, the global one, the network, others.
    Go,
    /// As the notes have it: its own queue, others, the global one, the network.
    Notes,
}

/// What things cost, in nanoseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Costs {
    /// To switch a processor to another goroutine.
    pub goroutine: Time,
    /// To switch a core to another thread.
    pub thread: Time,
    /// A step: an access to something shared, an operation, a print.
    pub step: Time,
}

/// How a program ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum End {
    /// The main function has returned, or somebody exited with this status.
    Exit(i32),
    /// All goroutines wait for each other.
    Deadlock,
    /// The same, after the main goroutine has left the others alone.
    DeadlockWithoutMain,
    /// A panic.
    Panic(Arc<str>),
    /// What Go calls a fatal error.
    Fatal(Arc<str>),
}

/// Why a run cannot go on.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// Time stands still.
    #[error("{function}, line {line}: it goes round and round, and no time passes")]
    Livelock {
        /// The number of the goroutine that ran last.
        goroutine: u32,
        /// In which function.
        function: String,
        /// In which line.
        line: u32,
    },
    /// The machine has no more of something.
    #[error("more than {most} {what}")]
    Limit {
        /// Of what.
        what: &'static str,
        /// How much there is.
        most: u64,
    },
    /// It does not end by itself.
    #[error("the program has not ended after {instants} instants, at {now} ns")]
    Endless {
        /// How often time has passed.
        instants: u64,
        /// Simulated time.
        now: Time,
    },
    /// Who is outside has failed, and knows why.
    #[error("what is outside has failed")]
    Outside,
}

/// Why a run pauses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pause {
    /// The program has ended.
    Ended,
    /// The time has come.
    Time,
    /// It has made as many steps as it may.
    Steps,
    /// Who watches has said so.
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
    /// Goroutines for which something has come from the network.
    pub(super) network: VecDeque<u32>,
    /// Who is in a system call, by when it ends.
    pub(super) calls: SortedMap<(Time, u32), u32>,
    pub(super) kernel: Option<Kernel>,
    threads: u32,
    pub(super) idle_threads: Vec<u32>,
    /// Decides whose step is next.
    rng: Rng,
    pub(super) end: Option<End>,
    main_left: bool,
    /// Rounds left at this instant.
    pub(super) rounds: u64,
    /// How often time has passed.
    pub(super) instants: u64,
    /// How many turns have begun or ended, and how many steps were made by themselves.
    pub(super) moments: u64,
    pub(super) timeline: Timeline,
    pub(super) trail: Fingerprint,
}

/// What Go calls a P: what it takes to run goroutines, one at a time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Processor {
    pub(super) next: Option<u32>,
    pub(super) queue: VecDeque<u32>,
    /// How often it has picked somebody with a time slice of his own.
    pub(super) tick: u64,
    pub(super) state: State,
    /// Since when the time slice runs.
    pub(super) slice: Time,
    pub(super) thread: u32,
    /// When the turn began, and how many moments there had been.
    pub(super) began: (Time, u64),
    /// How often it has looked for work in vain.
    pub(super) looks: u8,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum State {
    #[default]
    Idle,
    /// This goroutine can make a step.
    Runs(u32),
    /// It computes, for so long.
    Works(u32, Time),
    /// It is in a system call that began then.
    Calls(u32, Time),
}

impl Death {
    /// How a program ends by it.
    pub(super) fn end(self) -> Result<End, Error> {
        match self {
            Self::Panic(text) => Ok(End::Panic(text)),
            Self::Fatal(text) => Ok(End::Fatal(text)),
            Self::Limit(what, most) => Err(Error::Limit { what, most }),
        }
    }
}

impl Run {
    /// A program before its first step.
    ///
    /// # Errors
    /// If a setting makes no sense, or the variables of the program exceed the memory limit.
    pub fn new(program: Arc<Program>, settings: Settings) -> Result<Self, Invalid> {
        let refuse = |wrong: bool, name: &str, value: u32, allowed| {
            if wrong { Err(Invalid::new(name, value, allowed)) } else { Ok(()) }
        };
        let processors = settings.processors;
        refuse(!(1..=MOST_PROCESSORS).contains(&processors), "processors", processors, "from 1 to 256")?;
        let cores = settings.cores.unwrap_or(1);
        refuse(!(1..=MOST_PROCESSORS).contains(&cores), "cores", cores, "from 1 to 256, or None")?;
        refuse(settings.others > 10_000, "others", settings.others, "at most 10000")?;
        if !variables_fit(&program) {
            return Err(Invalid::new("program", "too large", "variables of at most 512 MiB"));
        }
        let mut machine = Machine::new(&program, Chance::Drawn(stream(settings.seed, 0)), settings.races);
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
            settings,
        };
        run.resize();
        run.processors[0].tick = run.settings.phase.into();
        run.place_woken(0);
        Ok(run)
    }

    /// Makes the main goroutine one of somebody outside, who knows what it does by a key.
    pub fn hand_out(&mut self, key: u64) {
        self.machine.hand_out(0, key);
    }

    /// Goes on until the program ends, a time has come, or so many steps were made. Now and then `watch` is asked whether
    /// to go on.
    ///
    /// # Errors
    /// If time stands still, or the program wants more than there is.
    pub fn go_on(
        &mut self,
        host: &mut dyn Host,
        until: Option<Time>,
        steps: Option<u64>,
        watch: &mut dyn FnMut() -> bool,
    ) -> Result<Pause, Error> {
        let (mut left, first, mut turns) = (steps, self.instants, 0_u64);
        // A cancellation that a goroutine has noticed is still known when its turn has ended.
        let mut goes_on = true;
        let mut watch = || {
            goes_on = goes_on && watch();
            goes_on
        };
        loop {
            if self.end.is_some() {
                return Ok(Pause::Ended);
            }
            if left == Some(0) {
                return Ok(Pause::Steps);
            }
            if let Some(processor) = self.whose_turn() {
                let stepwise = steps.is_some() || self.processors.len() > 1 || self.settings.costs.step > 0;
                let made = self.act(host, processor, stepwise, &mut watch)?;
                turns += 1;
                left = left.map(|it| it - u64::from(made != Made::Nothing));
                if (made == Made::Rounds || turns.is_multiple_of(TURNS)) && !watch() {
                    return Ok(Pause::Stopped);
                }
                continue;
            }
            match (self.next_event(), until) {
                (Some(time), Some(until)) if time > until => {
                    self.pass(until)?;
                    return Ok(Pause::Time);
                }
                (Some(time), _) => {
                    self.pass(time)?;
                    if until.is_none() && steps.is_none() && self.instants - first > MOST_INSTANTS {
                        return Err(Error::Endless { instants: MOST_INSTANTS, now: self.machine.now });
                    }
                    // Programs that never end may have little to do at each instant.
                    if self.instants.is_multiple_of(4_096) && !watch() {
                        return Ok(Pause::Stopped);
                    }
                }
                (None, _) => {
                    self.end =
                        Some(if self.machine.alive > 0 { End::Deadlock } else { End::DeadlockWithoutMain })
                }
            }
        }
    }

    /// Draws chance from another seed from now on.
    pub fn reseed(&mut self, seed: u64) {
        self.settings.seed = seed;
        self.machine.chance = Chance::Drawn(stream(seed, 0));
        self.rng = stream(seed, 1);
    }

    /// A run that goes on from a state found elsewhere, with nobody on a processor yet.
    pub(super) fn going_on_from(&self, mut machine: Machine, end: Option<End>) -> Self {
        let settings = &self.settings;
        machine.mode = Mode::Runs;
        machine.chance = Chance::Drawn(stream(settings.seed, 0));
        machine.line_up(&self.program);
        let kernel = self.kernel.as_ref().map(|_| {
            Kernel::new(settings.cores.unwrap_or(settings.processors), settings.others, settings.costs.thread)
        });
        let (processors, rounds) = (Vec::new(), settings.instant);
        let mut run =
            Self { machine, end, processors, kernel, rounds, rng: stream(settings.seed, 1), ..self.clone() };
        (run.threads, run.timeline, run.trail) = (0, Timeline::default(), Fingerprint::new(settings.seed));
        run.global.clear();
        run.network.clear();
        run.calls.clear();
        run.idle_threads.clear();
        run.resize();
        run.place_woken(0);
        run
    }

    // --- whose turn it is -----------------------------------------------------------------------------

    /// A processor that can do something now; of several, one by lot.
    fn whose_turn(&mut self) -> Option<u32> {
        if let ([processor], None) = (&self.processors[..], &self.kernel) {
            return match processor.state {
                State::Runs(_) => Some(0),
                State::Idle => self.finds_work(0).then_some(0),
                State::Works(..) | State::Calls(..) => None,
            };
        }
        self.give_cores();
        let able = |run: &Self, it: u32| {
            let on_core = run.kernel.as_ref().is_none_or(|kernel| kernel.runs(it, run.machine.now));
            on_core
                && match run.processors[it as usize].state {
                    State::Runs(_) => true,
                    State::Idle => run.finds_work(it),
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

    /// Whether an idle processor would find a goroutine to run.
    fn finds_work(&self, processor: u32) -> bool {
        let now = self.machine.now;
        !self.global.is_empty()
            || !self.network.is_empty()
            || self.machine.timers.first().is_some_and(|due| due <= now)
            || self.processors.iter().any(|it| it.next.is_some() || !it.queue.is_empty())
            || self.processors[processor as usize].next.is_some()
    }

    /// Those who have something to do get a core, if the operating system lets them.
    fn give_cores(&mut self) {
        let Some(mut kernel) = self.kernel.take() else { return };
        let now = self.machine.now;
        for it in 0..self.processors.len() as u32 {
            let wants = match self.processors[it as usize].state {
                State::Runs(_) | State::Works(..) => true,
                State::Idle => self.finds_work(it),
                State::Calls(..) => false,
            };
            let thread = self.processors[it as usize].thread;
            kernel.wants(it, wants, now, &mut self.timeline, thread);
        }
        let processors = &self.processors;
        kernel.dispatch(now, &mut self.timeline, |it| processors[it as usize].thread);
        self.kernel = Some(kernel);
    }

    // --- what a processor does ------------------------------------------------------------------------

    /// A processor picks somebody if it has nobody, and lets him go on.
    fn act(
        &mut self,
        host: &mut dyn Host,
        index: u32,
        stepwise: bool,
        watch: &mut dyn FnMut() -> bool,
    ) -> Result<Made, Error> {
        let at = index as usize;
        let me = match self.processors[at].state {
            State::Runs(me) => me,
            _ => match self.pick(index)? {
                // Others may make their steps before he makes his first one.
                Some(State::Runs(me)) if self.processors.len() == 1 => me,
                _ => return Ok(Made::Nothing), // or it is being switched, or computes
            },
        };
        let rounds = ROUNDS.min(self.rounds);
        let mut reach = Reach { steps: if stepwise { 1 } else { u32::MAX }, rounds };
        let stop = if stepwise {
            self.machine.go_on::<true>(&self.program, host, me, &mut reach, watch)
        } else {
            self.machine.go_on::<false>(&self.program, host, me, &mut reach, watch)
        };
        self.rounds -= rounds - reach.rounds;
        // On one processor nobody can tell whether somebody looked between two steps.
        let alone = self.processors.len() == 1 && self.settings.costs.step == 0;
        if !(alone && matches!(stop, Stop::Stepped | Stop::Tired)) {
            self.moments += 1;
            let number = self.machine.goroutines[me as usize].number;
            self.trail.write_u64(
                u64::from(number) << 16 ^ u64::from(index) << 8 ^ self.machine.now.rotate_left(32),
            );
        }
        self.place_woken(index);
        let tired = matches!(stop, Stop::Tired);
        self.stopped(index, me, stop)?;
        if self.machine.processors as usize != self.processors.len() {
            self.resize();
        }
        Ok(if tired { Made::Rounds } else { Made::Step })
    }

    /// Where a goroutine goes that does not go on.
    fn stopped(&mut self, index: u32, me: u32, stop: Stop) -> Result<(), Error> {
        let at = index as usize;
        match stop {
            Stop::Stepped if self.settings.costs.step > 0 => {
                self.processors[at].state = State::Works(me, self.settings.costs.step);
            }
            Stop::Stepped => {}
            Stop::Tired if self.rounds == 0 => return Err(self.livelock(me)),
            Stop::Tired => {}
            Stop::Waits => {
                let sleeps = matches!(self.machine.goroutines[me as usize].status, Status::Waits(it) if !it.needs_others());
                self.end_turn(index, me, if sleeps { Why::Sleeps } else { Why::Waits });
            }
            Stop::Yields => {
                self.end_turn(index, me, Why::Yielded);
                self.global.push_back(me);
                self.rounds = self.rounds.saturating_sub(1);
                if self.rounds == 0 {
                    return Err(self.livelock(me));
                }
            }
            Stop::HandsOver => {
                self.end_turn(index, me, Why::Yielded);
                self.enqueue(at, me);
            }
            Stop::Works(time) => self.processors[at].state = State::Works(me, time),
            Stop::Calls(time) => {
                self.end_turn(index, me, Why::Calls);
                let now = self.machine.now;
                self.machine.wait(me, Waits::SystemCall);
                self.processors[at].state = State::Calls(me, now);
                self.calls.insert((now.saturating_add(time), me), self.processors[at].thread);
            }
            Stop::Ends => {
                self.end_turn(index, me, Why::Ended);
                self.main_left |= self.machine.ends_program(me);
                self.machine.end(me);
            }
            Stop::Exits(status) => self.finish(index, me, End::Exit(status)),
            Stop::Dies(death) => self.finish(index, me, death.end()?),
            Stop::Outside => return Err(Error::Outside),
        }
        Ok(())
    }

    fn finish(&mut self, index: u32, me: u32, end: End) {
        self.end_turn(index, me, Why::Exited);
        if matches!(end, End::Exit(0)) && self.machine.goroutines[me as usize].number == 1 {
            self.machine.end(me);
        }
        self.end = Some(end);
    }

    /// The program wanted more than there is.
    pub(super) fn out_of_something(&mut self) -> Error {
        match self.machine.trouble.take() {
            Some(super::machine::Trouble::Limit(what, most)) => Error::Limit { what, most },
            _ => Error::Limit { what: "goroutines", most: 0 },
        }
    }

    #[cold]
    fn livelock(&self, me: u32) -> Error {
        let goroutine = &self.machine.goroutines[me as usize];
        let (function, line) = self.machine.place_of(&self.program, goroutine);
        Error::Livelock { goroutine: goroutine.number, function, line }
    }

    // --- queues ---------------------------------------------------------------------------------------

    /// Who was woken or is new takes the place `next`, one after another.
    #[inline]
    pub(super) fn place_woken(&mut self, index: u32) {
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

    /// Puts a goroutine at the end of a processor's queue. If that is full, half of it and the newcomer go to the global
    /// one.
    fn enqueue(&mut self, at: usize, goroutine: u32) {
        let queue = &mut self.processors[at].queue;
        if queue.len() < ROOM {
            queue.push_back(goroutine);
        } else {
            self.global.extend(queue.drain(..ROOM / 2));
            self.global.push_back(goroutine);
        }
    }

    /// Gives a processor a goroutine to run, if it finds one; what it does then.
    fn pick(&mut self, index: u32) -> Result<Option<State>, Error> {
        let at = index as usize;
        if self.processors.len() == 1 && !self.machine.timers.set.is_empty() {
            self.fire_one(index)?;
        }
        let processor = &mut self.processors[at];
        let mut inherits = false;
        let mut found = None;
        if processor.tick.is_multiple_of(FAIR) {
            found = self.global.pop_front();
        }
        if found.is_none() {
            found = processor.next.take();
            inherits = found.is_some();
        }
        let found = match found.or_else(|| processor.queue.pop_front()) {
            Some(it) => Some(it),
            None if self.settings.order == Order::Go => {
                // Who has just had his time goes behind those who wait elsewhere.
                let now = self.machine.now;
                let just = |it: &u32| now > 0 && self.machine.goroutines[*it as usize].since == now;
                let first = if self.global.front().is_some_and(just) { self.steal(at) } else { None };
                first
                    .or_else(|| self.share_of_global(at))
                    .or_else(|| self.network.pop_front())
                    .or_else(|| self.steal(at))
            }
            None => self.steal(at).or_else(|| self.share_of_global(at)).or_else(|| self.network.pop_front()),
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

    /// The first of the global queue, and a share of the others for the processor's own.
    fn share_of_global(&mut self, at: usize) -> Option<u32> {
        let first = self.global.pop_front()?;
        let all = self.global.len() + 1;
        let share = match self.processors.len() {
            1 => all, // a division would take longer than all the rest
            processors => all / processors + 1,
        };
        let share = share.min(all).min(ROOM / 2);
        let queue = &mut self.processors[at].queue;
        for _ in 1..share {
            queue.extend(self.global.pop_front());
        }
        Some(first)
    }

    /// Half of another processor's queue: one of them to run, the others for the own queue. Only who has looked three
    /// times in vain takes somebody's `next`.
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
        self.processors[at].looks += 1;
        None
    }

    /// As many processors as the program wants. Those that go leave their goroutines to the others.
    fn resize(&mut self) {
        let wanted = self.machine.processors as usize;
        while self.processors.len() < wanted {
            let thread = self.new_thread();
            self.processors.push(Processor { thread, ..Processor::default() });
        }
        while self.processors.len() > wanted {
            let gone = self.processors.pop().expect("there are more than one");
            for it in gone.queue.into_iter().rev().chain(gone.next) {
                self.global.push_front(it);
            }
            let (me, work) = match gone.state {
                State::Runs(me) => (me, 0),
                State::Works(me, left) => (me, left),
                State::Idle | State::Calls(..) => continue,
            };
            // It is the caller himself, or somebody whom the stop of the world has interrupted.
            self.machine.goroutines[me as usize].work = work;
            self.global.push_front(me);
        }
    }

    /// The goroutines that are on a processor.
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

/// Chance for what goroutines draw (0), and for whose step is next (1).
fn stream(seed: u64, of: u32) -> Rng {
    Rng::stream(seed, Purpose::Goroutines, of, 0)
}

/// What came of a processor's turn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Made {
    /// It found nobody, or has yet to switch.
    Nothing,
    Step,
    /// The goroutine has gone round for long.
    Rounds,
}
