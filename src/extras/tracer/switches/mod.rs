//! Explores the schedules of a command: switches threads between system calls, and pauses them.
//!
//! When a process starts a thread, its code is patched in memory (`image.rs`, `binary.rs`). Each *site* (`sites.rs`)
//! gets a countdown that stops the thread now and then (`trampolines.rs`, `countdown.rs`, `stops.rs`). Sites are the
//! lock functions of libc, and the atomics, memory accesses and loops of the program's own code. Go is left alone.
//!
//! In the *default order*, a thread runs until it waits, polls or has used its time slice, and then the longest-ready
//! one runs. Each deviation is a [`Switch`] (`order.rs`, `frames.rs`), which comes from the seed (`strategy.rs`) or
//! from a given set. Nothing but its switches tells the two apart, so the set of all switches of a run repeats it.
mod binary;
mod countdown;
mod frames;
mod image;
mod order;
mod sites;
mod stops;
mod strategy;
mod trampolines;

use std::collections::{BTreeMap, BTreeSet};

use distlab_sim::Time;
use nix::libc;
use nix::sys::wait::WaitStatus;
use nix::unistd::Pid;

use super::passed;
use super::scheduler::Tracer;
use super::tracee::{Call, Result};
use binary::Module;
use countdown::Countdown;
pub use frames::Place;
use image::Image;
use sites::Site;
use strategy::Strategy;

/// The identity of a switch: hashes of its stop and of the thread that takes over (or 0), and its pause (or 0).
pub type SwitchId = (u64, u64, Time);

/// The options of a command's schedule.
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct Schedule {
    /// Whether threads also switch between system calls.
    pub yields: bool,
    /// The longest time for which a thread is held back, or 0 for no pauses.
    pub max_pause: Time,
    /// Whether work takes about ten times its real time while a thread sleeps.
    pub slows_work: bool,
    /// Whether to list all switches, and not only the pauses. This does not change the run.
    pub record: bool,
    /// The switches to make instead of those that the seed chooses. One whose stop is not reached is ignored.
    pub only: Option<BTreeSet<SwitchId>>,
}

/// The kind of a [`Switch`].
#[derive(Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum SwitchKind {
    /// The thread could have continued, but another ran.
    Preempt,
    /// The thread waited or ended, and another ran out of turn.
    Order,
    /// The thread was held back while the clock ran.
    Pause,
}

/// A deviation from the default order of threads.
#[derive(Clone)]
#[non_exhaustive]
pub struct Switch {
    /// Its identity, which keeps its meaning when other switches are removed.
    pub id: SwitchId,
    /// Its kind.
    pub kind: SwitchKind,
    /// Its virtual time.
    pub time: Time,
    /// The length of a pause, or 0.
    pub pause: Time,
    /// The virtual id of the thread that has stopped.
    pub thread: i32,
    /// The virtual id of the thread that ran instead, unless this is a pause.
    pub to: Option<i32>,
    /// The position of the thread that has stopped.
    pub place: Place,
}

#[derive(Clone, Copy, Default)]
enum Operation {
    Start,
    Call(i64),
    Site(Site),
    /// A signal, a spin, or the start of a program.
    #[default]
    Other,
}

#[derive(Clone, Copy, Default)]
struct Stop {
    operation: Operation,
    /// The number of the system call, or a hash of the site's address.
    location: u64,
    /// A hash of the thread's key, the location, and the number of the thread's visits there.
    point: u64,
    /// The deadline of the wait that began at the stop.
    waits_until: Option<Time>,
    /// Whether the site is a function of semaphores, of which Python makes its locks.
    is_at_semaphore: bool,
    /// Whether the stop is an access of Rust code that is known not to be atomic, or Python's own locking.
    is_minor: bool,
    /// For a lock of Python, the number of the thread's visits, and otherwise 0. All those locks have one location,
    /// but threads that run the same code reach the same line at the same visit.
    visit: u64,
}

#[derive(Default)]
struct ThreadRecord {
    /// A hash of its ancestry, which unlike its id does not depend on the schedule.
    key: u64,
    /// The number of threads that it has started, plus its parent's number at its own start.
    older: u64,
    stop: Stop,
    stops: u64,
    visits: BTreeMap<u64, u64>,
    may_pause: bool,
    countdown: Countdown,
    needs_sample: bool,
    /// The address that its next instruction updates, and the value that it has read there.
    update: Option<(u64, Vec<u8>)>,
}

impl ThreadRecord {
    fn new(seed: u64, key: u64, older: u64) -> Self {
        let stop = Stop { operation: Operation::Start, point: key, ..Stop::default() };
        Self { key, older, stop, countdown: Countdown::new(seed, key, older), ..Self::default() }
    }
}

fn hash<const N: usize>(words: [u64; N]) -> u64 {
    xxhash_rust::xxh3::xxh3_64(words.map(u64::to_le_bytes).as_flattened())
}

pub struct Explorer {
    seed: u64,
    options: Schedule,
    strategy: Strategy,
    threads: BTreeMap<Pid, ThreadRecord>,
    /// The code of each process that runs Go or has started a thread, and of its forks.
    images: BTreeMap<Pid, Image>,
    /// The thread that has just stopped, if another may take over.
    last: Option<Pid>,
    /// The thread that has taken over at a semaphore, until it has requested Python's interpreter lock.
    requester: Option<Pid>,
    /// The key of the thread that last started one.
    last_parent: u64,
    /// The work of the current thread since it took over.
    slice_used: Time,
    /// The time for which switches have waited for timeouts since all threads last waited.
    stalled: Time,
    /// The virtual time that was charged at sites.
    computed: Time,
    /// The part of that time during which a thread slept.
    pub computed_during_sleep: Time,
    /// The cost of all sites that were passed, which is of the order of their CPU time.
    pub work: Time,
    pub switches: Vec<Switch>,
    /// The kinds of schedules that no seed explores in this program.
    pub unexplored: BTreeSet<String>,
}

impl Explorer {
    pub fn new(seed: u64, options: Schedule, root: Pid) -> Self {
        Self {
            seed,
            strategy: Strategy::new(seed, options.max_pause),
            options,
            threads: BTreeMap::from([(root, ThreadRecord::new(seed, 1, 0))]),
            images: BTreeMap::new(),
            last: None,
            requester: None,
            last_parent: 0,
            slice_used: 0,
            stalled: 0,
            computed: 0,
            computed_during_sleep: 0,
            work: 0,
            switches: Vec::new(),
            unexplored: BTreeSet::new(),
        }
    }

    /// Returns the position of a thread, which may have just ended.
    pub fn place(&self, tracer: &Tracer, id: Pid) -> Place {
        let thread = tracer.threads.iter().find(|thread| thread.id == id);
        let Some(mut stop) = thread.and_then(|thread| Call::of(id, thread.process).ok()) else {
            return Place { operation: "its end".into(), frames: Vec::new() };
        };
        let operation = match self.threads.get(&id).map(|thread| thread.stop.operation).unwrap_or_default() {
            Operation::Start => return Place { operation: "its start".into(), frames: Vec::new() },
            Operation::Call(libc::SYS_futex) => "a wait or wake-up (futex)".into(),
            Operation::Call(libc::SYS_nanosleep | libc::SYS_clock_nanosleep) => "a sleep".into(),
            Operation::Call(libc::SYS_clone | libc::SYS_vfork) => "the start of a thread or process".into(),
            Operation::Call(libc::SYS_exit | libc::SYS_exit_group) => "its end".into(),
            Operation::Call(number) => format!("the system call {}", passed::name(number)),
            Operation::Site(site) => site.description().into(),
            Operation::Other => "an instruction".into(),
        };
        let Some(image) = self.images.get(&stop.process) else {
            return Place::of(stop, &Module::all(id), operation);
        };
        stop.registers.rip =
            image.moved(stop.registers.rip).map_or(stop.registers.rip, |moved| moved.address);
        Place::of(stop, &image.modules, operation)
    }
}

/// The steps of the scheduler that differ for a command with an explorer.
impl Tracer {
    fn explore<R>(&mut self, action: impl FnOnce(&mut Explorer, &mut Self) -> R) -> Option<R> {
        let mut explorer = self.explorer.take()?;
        let result = action(&mut explorer, self);
        self.explorer = Some(explorer);
        Some(result)
    }

    /// Returns the thread to run, and its process.
    pub fn next_thread(&mut self) -> Option<(Pid, Pid)> {
        self.explore(Explorer::next_thread).unwrap_or_else(|| {
            self.choices.next_thread(&self.threads).map(|thread| (thread.id, thread.process))
        })
    }

    /// Like [`resume`](Self::resume), but the thread may also stop at a site.
    pub fn resume_to_site(&mut self, id: Pid, process: Pid) -> Result<Option<WaitStatus>> {
        let resume = |explorer: &mut Explorer, tracer: &mut Self| {
            let status = explorer.resume(tracer, id, process)?;
            if let Some(WaitStatus::PtraceEvent(_, _, libc::PTRACE_EVENT_EXEC)) = status {
                explorer.images.remove(&process);
                explorer.images.extend(Image::of_go(process).map(|image| (process, image)));
                explorer.threads.entry(process).or_default().update = None;
            }
            Ok(status)
        };
        self.explore(resume).unwrap_or_else(|| self.resume(id, process))
    }

    /// Shows a stop to the explorer. Returns `true` if it was at a site, and needs nothing more.
    pub fn handle_site(&mut self, call: &Call, status: Option<WaitStatus>) -> Result<bool> {
        self.explore(|explorer, tracer| explorer.on_stop(tracer, call, status)).unwrap_or(Ok(false))
    }

    pub fn after_stop(&mut self, id: Pid, process: Pid) {
        self.explore(|explorer, tracer| explorer.after_stop(tracer, id, process));
    }

    /// Returns the virtual time without that charged at sites, so that an endless loop still reaches the CPU limit.
    pub fn time_without_computation(&self) -> Time {
        self.clock.now - self.explorer.as_ref().map_or(0, |explorer| explorer.computed)
    }
}
