//! The state that all goroutines share. `interpret.rs` executes a goroutine; `run.rs` and `state.rs` choose
//! which one runs.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::SortedMap;
use distlab_sim::{Rng, Time};
use smallvec::SmallVec;

use super::budget::{MAX_WORDS, stack_words};
use super::counters::Counters;
use super::deadlock::{Deadlock, LockOrder};
use super::foreign::Handle;
use super::formatter::Addresses;
use super::goroutine::{Frame, Goroutine, Status, Waits};
use super::heap::{Heap, Object};
use super::instr::Reg;
use super::map_order::Iteration;
use super::native::Section;
use super::output::Output;
use super::precision::Precision;
use super::probe::Probe;
use super::program::Program;
use super::races::{Clock, Races};
use super::symbols::Symbols;
use super::timer::Timers;
use super::word::{NIL, Word};
use super::zone::Event;

/// Maximum number of live goroutines.
const MAX_GOROUTINES: u32 = 1 << 20;

pub(super) const NIL_POINTER: &str = "runtime error: invalid memory address or nil pointer dereference";

/// All goroutines and their shared state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Machine {
    pub(super) heap: Heap,
    pub(super) goroutines: Vec<Goroutine>,
    pub(super) vacant: Vec<u32>,
    /// Number of live goroutines.
    pub(super) alive: u32,
    /// The creation site of every goroutine ever started, indexed by its number minus 1.
    pub(super) births: Vec<CreationSite>,
    /// Goroutines that became runnable and that the scheduler has not queued yet, in order.
    pub(super) woken: Vec<u32>,
    /// Goroutines whose network wait has ended, and that the scheduler has not queued yet.
    pub(super) polled: Vec<u32>,
    pub(super) now: Time,
    pub(super) timers: Timers,
    /// For each atomically accessed address, the vector clock of the last atomic write.
    pub(super) atomics: SortedMap<Word, Clock>,
    pub(super) races: Races,
    pub(super) order: LockOrder,
    pub(super) deadlocks: Vec<Deadlock>,
    pub(super) output: Output,
    #[serde(default)]
    pub(super) addresses: Addresses,
    pub(super) chance: ChoiceSource,
    pub(super) mode: Mode,
    /// Number of processors (`GOMAXPROCS`).
    pub(super) processors: u32,
    /// Names of foreign goroutines and of the objects that they created. A function or allocation site index
    /// beyond the end of the program's own table refers to this list.
    pub(super) names: Vec<Arc<str>>,
    /// The objects that foreign goroutines created, by handle.
    pub(super) handles: SortedMap<Handle, Word>,
    /// The second result of the last instruction; see `Instr::Also`.
    pub(super) also: Word,
    /// Words to copy into the registers of the next function that is called.
    pub(super) handed: SmallVec<[Word; 4]>,
    /// The indivisible section of library code that the running goroutine is in, if any.
    #[serde(skip)]
    pub(super) section: Option<Section>,
    /// The random numbers and clock readings whose value is open. Only model checking has any.
    #[serde(skip)]
    pub(super) symbols: Symbols,
    /// The parts of a state that the search must tell apart. Only model checking has any.
    #[serde(skip)]
    pub(super) precision: Precision,
    /// The ranges over maps that are in progress. Only model checking has any.
    #[serde(skip)]
    pub(super) iterations: Vec<Iteration>,
    /// Whether the current step of model checking has a choice that it has not used yet.
    #[serde(skip)]
    pub(super) choosing: bool,
    /// The traces of the current window, while a run checks whether its goroutines only spin.
    #[serde(default)]
    pub(super) probe: Option<Box<Probe>>,
    /// The reason why the last instruction failed.
    #[serde(skip)]
    pub(super) trouble: Option<Failure>,
    /// The reason why the current step leaves out some behavior; see [`Self::omit`].
    #[serde(skip)]
    pub(super) omitted: Option<&'static str>,
    /// Set during a step of a search that ignores counters; see `counters.rs`.
    #[serde(skip)]
    pub(super) counters: Option<Box<Counters>>,
}

/// The creation site of a goroutine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreationSite {
    /// The number of the goroutine that started it; 0 if there is none.
    pub parent: u32,
    /// The index of its entry function.
    pub function: u32,
    /// The program-wide index of the instruction that started it.
    pub location: u32,
}

/// The way in which a machine is executed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Mode {
    /// A single run, with processors and time.
    Runs,
    /// Model checking: any runnable goroutine may take the next step. If `synchronous`, time advances only
    /// when no goroutine can run.
    Explores { synchronous: bool },
}

/// The source of nondeterministic choices, such as among ready `select` cases.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum ChoiceSource {
    /// A random number generator.
    Drawn(Rng),
    /// A choice fixed by the model checker.
    Given(u32),
}

/// The reason why an instruction failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Failure {
    /// A panic: the message of a runtime error and nil, or else its value of type `any`.
    Panic(Arc<str>, Word),
    /// A panic of a library function that is an instruction. Its value is this string.
    LibraryPanic(&'static str),
    /// A fatal error, which cannot be recovered from.
    Fatal(Arc<str>),
    /// The goroutine called `runtime.Goexit`.
    Goexit,
    /// The next deferred call is that of a nil function.
    NilDeferred,
    /// A resource limit was exceeded: the name of the resource, and the limit.
    Limit(&'static str, u64),
    /// The program needs something that is not modelled.
    Unsupported(Arc<str>),
}

/// Marks a failed instruction. The reason is stored in `Machine::trouble`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Failed;

/// The result of executing an instruction.
pub(super) type ExecResult<T = ()> = Result<T, Failed>;

/// The registers of the current function, followed by its argument area.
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

/// The goroutine and frame that execute an instruction.
#[derive(Clone, Copy)]
pub(super) struct Context<'a> {
    pub(super) program: &'a Program,
    /// The index of the goroutine.
    pub(super) me: u32,
    /// Stack index of the frame's first register.
    pub(super) base: u32,
    /// Number of the function's registers, which is also the offset of its argument area.
    pub(super) own: usize,
    /// The program-wide index of the instruction; in a library function, that of the program's own call.
    pub(super) location: u32,
    /// The call depth; 1 for the outermost frame.
    pub(super) depth: u32,
    /// Whether the function is a deferred call that runs because the stack is being unwound.
    pub(super) unwinds: bool,
}

impl Machine {
    /// Returns the initial state of a program, with zeroed global variables and the main goroutine.
    pub(super) fn new(program: &Program, chance: ChoiceSource, races: bool) -> Self {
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
            addresses: Addresses::default(),
            chance,
            mode: Mode::Runs,
            processors: 1,
            names: Vec::new(),
            handles: SortedMap::new(),
            also: NIL,
            handed: SmallVec::new(),
            section: None,
            symbols: Symbols::default(),
            precision: Precision::default(),
            choosing: false,
            probe: None,
            trouble: None,
            omitted: None,
            iterations: Vec::new(),
            counters: None,
        };
        // Global variable `n` is object `n + 1`, and the structs and locks nested in it come after all globals.
        machine.heap.reserve(program.globals.len());
        for (index, site) in program.globals.iter().enumerate() {
            machine.heap.release(index as u32 + 1);
            let global = machine.make(program, *site);
            machine.share(program, global);
        }
        machine.start(program, None, 0, &[]).expect("there is room for one goroutine");
        machine
    }

    // --- goroutines -----------------------------------------------------------------------------------

    /// Starts a goroutine that calls `function`, and returns its index. `by` is the context of the `go`
    /// statement, if any.
    pub(super) fn start(
        &mut self,
        program: &Program,
        by: Option<Context>,
        function: u32,
        arguments: &[Word],
    ) -> ExecResult<u32> {
        let clock = by.map_or_else(Clock::default, |it| self.goroutines[it.me as usize].clock.clone());
        self.start_after(program, (by, clock), function, arguments)
    }

    /// Like [`Self::start`], with the vector clock that the goroutine inherits.
    pub(super) fn start_after(
        &mut self,
        program: &Program,
        (by, mut clock): (Option<Context>, Clock),
        function: u32,
        arguments: &[Word],
    ) -> ExecResult<u32> {
        if self.alive >= MAX_GOROUTINES {
            return Err(self.fail(Failure::Limit("goroutines", MAX_GOROUTINES.into())));
        }
        let me = self.vacant.pop().unwrap_or(self.goroutines.len() as u32);
        if me as usize == self.goroutines.len() {
            self.goroutines.push(Goroutine::default());
        }
        self.alive += 1;
        let parent = by.map_or(0, |it| self.goroutines[it.me as usize].number);
        self.births.push(CreationSite { parent, function, location: by.map_or(0, |it| it.location) });
        let place = if self.races.on { self.races.enter(&mut clock) } else { None };
        if let Some(by) = by {
            self.tick(by.me);
            self.delay(Event::Step(self.births.len() as u32), by.me, 0);
        }
        let goroutine = &mut self.goroutines[me as usize];
        (goroutine.number, goroutine.status) = (self.births.len() as u32, Status::Ready);
        (goroutine.clock, goroutine.place, goroutine.doomed) = (clock, place, false);
        enter(program, &mut goroutine.stack, &mut goroutine.frames, Frame { function, ..Frame::default() });
        goroutine.stack[..arguments.len()].copy_from_slice(arguments);
        self.heap.spend(2 + program.functions[function as usize].size() + goroutine.clock.words());
        self.woken.push(me);
        Ok(me)
    }

    /// Removes a goroutine that has ended, and frees its slot.
    pub(super) fn end(&mut self, me: u32) {
        let goroutine = &mut self.goroutines[me as usize];
        if let Some(place) = goroutine.place {
            self.races.leave(place, &goroutine.clock);
        }
        goroutine.number = 0;
        goroutine.frames.clear();
        goroutine.deferred.clear();
        goroutine.earlier_panics.clear();
        goroutine.holds.clear();
        (goroutine.panic, goroutine.foreign) = (None, None);
        self.alive -= 1;
        self.vacant.push(me);
    }

    /// Increments the goroutine's own entry of its vector clock, so that its later accesses do not happen
    /// before copies of the clock that were taken earlier.
    #[inline]
    pub(super) fn tick(&mut self, me: u32) {
        let goroutine = &mut self.goroutines[me as usize];
        // Account for the memory of the copy of this clock that the caller has just stored.
        self.heap.spend(goroutine.clock.words());
        if let Some(place) = goroutine.place {
            goroutine.clock.tick(place);
        }
    }

    /// Makes a blocked goroutine runnable.
    #[inline]
    pub(super) fn wake(&mut self, it: u32) {
        let before = std::mem::replace(&mut self.goroutines[it as usize].status, Status::Ready);
        let queue = if before == Status::Waits(Waits::Network) { &mut self.polled } else { &mut self.woken };
        queue.push(it);
    }

    /// Blocks a goroutine.
    #[inline]
    pub(super) fn wait(&mut self, me: u32, what: Waits) {
        let goroutine = &mut self.goroutines[me as usize];
        (goroutine.status, goroutine.since) = (Status::Waits(what), self.now);
    }

    /// Returns the live goroutines with their indices.
    pub(super) fn live_goroutines(&self) -> impl Iterator<Item = (u32, &Goroutine)> {
        self.goroutines
            .iter()
            .enumerate()
            .filter(|(_, it)| it.is_alive())
            .map(|(index, it)| (index as u32, it))
    }

    // --- choices and failures -------------------------------------------------------------------------

    /// Returns a nondeterministic choice in `0..n`.
    pub(super) fn choose(&mut self, n: u64) -> u64 {
        match &mut self.chance {
            ChoiceSource::Drawn(rng) => rng.below(n),
            ChoiceSource::Given(choice) => u64::from(*choice) % n,
        }
    }

    #[cold]
    pub(super) fn fail(&mut self, why: Failure) -> Failed {
        self.trouble = Some(why);
        Failed
    }

    /// Fails the current instruction with a runtime panic.
    #[cold]
    pub(super) fn panic(&mut self, text: impl Into<Arc<str>>) -> Failed {
        self.fail(Failure::Panic(text.into(), NIL))
    }

    /// Fails the current instruction as `panic(text)` in Go's library does.
    #[cold]
    pub(super) fn library_panic(&mut self, text: &'static str) -> Failed {
        self.fail(Failure::LibraryPanic(text))
    }

    /// Stops the simulation with the error "`what` is not supported".
    #[cold]
    pub(super) fn unsupported(&mut self, what: impl Into<Arc<str>>) -> Failed {
        self.fail(Failure::Unsupported(what.into()))
    }

    #[cold]
    pub(super) fn nil_pointer(&mut self) -> Failed {
        self.panic(NIL_POINTER)
    }

    #[cold]
    pub(super) fn out_of_range(&mut self, index: Word, length: usize) -> Failed {
        // Go omits the length for a negative index.
        let of = if index < 0 { String::new() } else { format!(" with length {length}") };
        self.panic(format!("runtime error: index out of range [{index}]{of}"))
    }

    // --- garbage collection ---------------------------------------------------------------------------

    /// Collects garbage. Returns `false` if the remaining memory exceeds the limit.
    pub(super) fn collect(&mut self, program: &Program) -> bool {
        let mut roots: Vec<Word> =
            (1..=program.globals.len() as u32).map(|id| super::word::reference(id, 0)).collect();
        let mut visit = |word: Word| roots.push(word);
        for (_, goroutine) in self.live_goroutines() {
            goroutine.references(program, &mut visit);
            goroutine.lines.iter().copied().chain(goroutine.awaited()).for_each(&mut visit);
        }
        // In model checking, a timer whose channel has become unreachable is removed.
        self.timers.references(&mut |it| {
            if !self.explores() || !matches!(self.heap.get(it), Object::Channel(_)) {
                visit(it);
            }
        });
        self.handles.values().for_each(|it| visit(*it));
        self.heap.collect(program, roots);
        self.remove_unreachable_timers();
        self.addresses.forget_freed(&self.heap);
        self.atomics.retain(|at, _| !matches!(self.heap.get(*at), Object::Free));
        if !self.heap.needs_audit() {
            return self.heap.words() as u64 <= MAX_WORDS;
        }
        self.heap.audited();
        for ended in &self.vacant {
            let ended = &mut self.goroutines[*ended as usize];
            (ended.stack, ended.frames, ended.deferred, ended.clock) = Default::default();
        }
        self.measure() <= MAX_WORDS
    }
}

/// Pushes a frame, without writing its arguments. Returns the number of words by which the stack grew.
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
