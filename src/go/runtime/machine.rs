//! What goroutines share. How one of them goes on stands in `interpret.rs`; who goes on is somebody else's business.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::SortedMap;
use distlab_sim::{Rng, Time};
use smallvec::SmallVec;

use super::budget::{MOST_WORDS, stack_words};
use super::deadlock::{Deadlock, LockOrder};
use super::foreign::Handle;
use super::goroutine::{Frame, Goroutine, Status, Waits};
use super::heap::Heap;
use super::instr::Reg;
use super::output::Output;
use super::program::Program;
use super::races::{Clock, Races};
use super::timer::Timers;
use super::word::{NIL, Word};

/// The most goroutines at a time.
const MOST_GOROUTINES: u32 = 1 << 20;

/// Goroutines and what they share.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Machine {
    pub(super) heap: Heap,
    pub(super) goroutines: Vec<Goroutine>,
    pub(super) vacant: Vec<u32>,
    /// How many goroutines there are.
    pub(super) alive: u32,
    /// Of each goroutine that there was, where it started.
    pub(super) births: Vec<Birth>,
    /// Who can go on since somebody last looked, in order.
    pub(super) woken: Vec<u32>,
    /// Those for which something has come from the network.
    pub(super) polled: Vec<u32>,
    pub(super) now: Time,
    pub(super) timers: Timers,
    /// Of what is accessed indivisibly, what knew who did so last.
    pub(super) atomics: SortedMap<Word, Clock>,
    pub(super) races: Races,
    pub(super) order: LockOrder,
    pub(super) deadlocks: Vec<Deadlock>,
    pub(super) output: Output,
    pub(super) chance: Chance,
    pub(super) mode: Mode,
    /// `GOMAXPROCS`.
    pub(super) processors: u32,
    /// Names of what was not made by the program's own text: they are numbered on from its sites.
    pub(super) names: Vec<Arc<str>>,
    /// What was made outside, by its handle.
    pub(super) handles: SortedMap<Handle, Word>,
    /// What else the last instruction found out.
    pub(super) also: Word,
    /// What goes into the registers of the function that is called next.
    pub(super) handed: SmallVec<[Word; 4]>,
    /// Why the last instruction failed.
    #[serde(skip)]
    pub(super) trouble: Option<Trouble>,
}

/// Where a goroutine started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Birth {
    /// The number of who started it; 0: nobody.
    pub parent: u32,
    /// What it runs.
    pub function: u32,
    /// The instruction that started it.
    pub location: u32,
}

/// What a machine is used for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Mode {
    /// One run, with processors and time.
    Runs,
    /// All runs: whoever can make a step may be next. Whether sleeps are longer than any work.
    Explores { synchronous: bool },
}

/// Where it is decided what the program leaves open.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum Chance {
    /// By lot.
    Drawn(Rng),
    /// By who explores.
    Given(u32),
}

/// Why something cannot be done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Trouble {
    /// A panic with a text, or with a value, which is an `any`.
    Panic(Arc<str>, Word),
    /// What no program survives.
    Fatal(Arc<str>),
    /// The goroutine ends.
    Leaves,
    /// The machine has no more of something.
    Limit(&'static str, u64),
}

/// It cannot be done; somebody has kept the reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Failed;

/// Whether something could be done.
pub(super) type Done<T = ()> = Result<T, Failed>;

/// The registers of a function that runs, and what lies behind them.
pub(super) struct Registers<'a>(pub(super) &'a mut [Word]);

impl std::ops::Index<Reg> for Registers<'_> {
    type Output = Word;
    #[inline]
    fn index(&self, it: Reg) -> &Word {
        &self.0[usize::from(it)]
    }
}

impl std::ops::IndexMut<Reg> for Registers<'_> {
    #[inline]
    fn index_mut(&mut self, it: Reg) -> &mut Word {
        &mut self.0[usize::from(it)]
    }
}

/// Who makes an instruction, and where.
#[derive(Clone, Copy)]
pub(super) struct Here<'a> {
    pub(super) program: &'a Program,
    /// The index of the goroutine.
    pub(super) me: u32,
    /// Where its registers begin on its stack.
    pub(super) base: u32,
    /// How many are its own.
    pub(super) own: usize,
    /// The number of the instruction.
    pub(super) location: u32,
    /// How many functions have been called that have not returned, this one included.
    pub(super) depth: u32,
    /// Whether the function was deferred and runs because of a panic.
    pub(super) unwinds: bool,
}

impl Machine {
    /// The machine before the program begins: global variables are there, and the main goroutine.
    pub(super) fn new(program: &Program, chance: Chance, races: bool) -> Self {
        let mut machine = Self {
            heap: Heap::default(),
            goroutines: Vec::new(),
            vacant: Vec::new(),
            alive: 0,
            births: Vec::new(),
            woken: Vec::new(),
            polled: Vec::new(),
            now: 0,
            timers: Timers::default(),
            atomics: SortedMap::new(),
            races: Races::new(races),
            order: LockOrder::default(),
            deadlocks: Vec::new(),
            output: Output::default(),
            chance,
            mode: Mode::Runs,
            processors: 1,
            names: Vec::new(),
            handles: SortedMap::new(),
            also: NIL,
            handed: SmallVec::new(),
            trouble: None,
        };
        for site in &program.globals {
            let global = machine.make(program, *site);
            machine.share(program, global);
        }
        machine.start(program, None, 0, &[]).expect("there is room for one goroutine");
        machine
    }

    // --- goroutines -----------------------------------------------------------------------------------

    /// Starts a goroutine that runs a function.
    pub(super) fn start(
        &mut self,
        program: &Program,
        by: Option<Here>,
        function: u32,
        arguments: &[Word],
    ) -> Done<u32> {
        if self.alive >= MOST_GOROUTINES {
            return Err(self.fail(Trouble::Limit("goroutines", MOST_GOROUTINES.into())));
        }
        let me = self.vacant.pop().unwrap_or(self.goroutines.len() as u32);
        if me as usize == self.goroutines.len() {
            self.goroutines.push(Goroutine::default());
        }
        self.alive += 1;
        let starter = by.map(|it| &self.goroutines[it.me as usize]);
        let mut clock = starter.map_or_else(Clock::default, |it| it.clock.clone());
        let parent = starter.map_or(0, |it| it.number);
        self.births.push(Birth { parent, function, location: by.map_or(0, |it| it.location) });
        let place = if self.races.on { self.races.enter(&mut clock) } else { None };
        if let Some(by) = by {
            self.tick(by.me);
        }
        let goroutine = &mut self.goroutines[me as usize];
        (goroutine.number, goroutine.status) = (self.births.len() as u32, Status::Ready);
        (goroutine.clock, goroutine.place) = (clock, place);
        enter(program, &mut goroutine.stack, &mut goroutine.frames, Frame { function, ..Frame::default() });
        goroutine.stack[..arguments.len()].copy_from_slice(arguments);
        self.heap.spend(2 + program.functions[function as usize].size() + goroutine.clock.words());
        self.woken.push(me);
        Ok(me)
    }

    /// A goroutine is no more.
    pub(super) fn end(&mut self, me: u32) {
        let goroutine = &mut self.goroutines[me as usize];
        if let Some(place) = goroutine.place {
            self.races.leave(place, &goroutine.clock);
        }
        goroutine.number = 0;
        goroutine.frames.clear();
        goroutine.deferred.clear();
        goroutine.holds.clear();
        (goroutine.panic, goroutine.leaves, goroutine.foreign) = (None, false, None);
        self.alive -= 1;
        self.vacant.push(me);
    }

    /// What a goroutine does from now on is new to those who have heard of it before.
    #[inline]
    pub(super) fn tick(&mut self, me: u32) {
        let goroutine = &mut self.goroutines[me as usize];
        // Every caller has just stored a copy of the clock.
        self.heap.spend(goroutine.clock.words());
        if let Some(place) = goroutine.place {
            goroutine.clock.tick(place);
        }
    }

    /// Lets a goroutine go on that waited.
    #[inline]
    pub(super) fn wake(&mut self, it: u32) {
        let before = std::mem::replace(&mut self.goroutines[it as usize].status, Status::Ready);
        let line = if before == Status::Waits(Waits::Network) { &mut self.polled } else { &mut self.woken };
        line.push(it);
    }

    /// Lets a goroutine wait.
    #[inline]
    pub(super) fn wait(&mut self, me: u32, what: Waits) {
        let goroutine = &mut self.goroutines[me as usize];
        (goroutine.status, goroutine.since) = (Status::Waits(what), self.now);
    }

    /// The goroutines that there are, by their index.
    pub(super) fn living(&self) -> impl Iterator<Item = (u32, &Goroutine)> {
        self.goroutines.iter().enumerate().filter(|(_, it)| it.lives()).map(|(index, it)| (index as u32, it))
    }

    // --- chance and trouble ---------------------------------------------------------------------------

    /// One of `0..n`.
    pub(super) fn choose(&mut self, n: u64) -> u64 {
        match &mut self.chance {
            Chance::Drawn(rng) => rng.below(n),
            Chance::Given(choice) => u64::from(*choice) % n,
        }
    }

    #[cold]
    pub(super) fn fail(&mut self, why: Trouble) -> Failed {
        self.trouble = Some(why);
        Failed
    }

    /// A panic of Go's runtime.
    #[cold]
    pub(super) fn panic(&mut self, text: impl Into<Arc<str>>) -> Failed {
        self.fail(Trouble::Panic(text.into(), NIL))
    }

    #[cold]
    pub(super) fn nil_pointer(&mut self) -> Failed {
        self.panic("runtime error: invalid memory address or nil pointer dereference")
    }

    #[cold]
    pub(super) fn out_of_range(&mut self, index: Word, length: usize) -> Failed {
        // Go names no length for an index below 0.
        let of = if index < 0 { String::new() } else { format!(" with length {length}") };
        self.panic(format!("runtime error: index out of range [{index}]{of}"))
    }

    // --- memory that is not needed any more -----------------------------------------------------------

    /// Forgets what nobody can reach. False: too much is left.
    pub(super) fn collect(&mut self, program: &Program) -> bool {
        let mut roots: Vec<Word> =
            (1..=program.globals.len() as u32).map(|id| super::word::reference(id, 0)).collect();
        let mut tell = |word: Word| roots.push(word);
        for (_, goroutine) in self.living() {
            goroutine.references(program, &mut tell);
        }
        self.timers.references(&mut tell);
        self.handles.values().for_each(|it| tell(*it));
        self.atomics.keys().for_each(|at| tell(*at));
        self.heap.collect(program, roots);
        if !self.heap.needs_audit() {
            return self.heap.words() as u64 <= MOST_WORDS;
        }
        self.heap.audited();
        for ended in &self.vacant {
            let ended = &mut self.goroutines[*ended as usize];
            (ended.stack, ended.frames, ended.deferred, ended.clock) = Default::default();
        }
        self.measure() <= MOST_WORDS
    }
}

/// Puts a function on a stack, without its arguments. Returns the words by which the stack grew.
#[inline]
pub(super) fn enter(
    program: &Program,
    stack: &mut Vec<Word>,
    frames: &mut Vec<Frame>,
    frame: Frame,
) -> usize {
    let before = stack_words(stack, frames);
    let function = &program.functions[frame.function as usize];
    let base = frame.base as usize;
    if stack.len() < base + function.size() {
        stack.resize(base + function.size(), NIL);
    }
    stack[base + function.words()..base + function.registers.len()].fill(NIL);
    frames.push(frame);
    stack_words(stack, frames) - before
}
