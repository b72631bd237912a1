//! Runs one command in virtual time, without a world. It has no input, and one stream of output and errors.
use std::time::{Duration, Instant};

use distlab_sim::Time;
use nix::sched::sched_getcpu;
use nix::sys::signal::{Signal, kill};

use super::affinity::PinnedCaller;
use super::clock::{HORIZON, SECOND};
use super::files::FileTimes;
use super::handle::Handle;
use super::passed;
use super::scheduler::{MAX_OUTPUT_BYTES, State, Thread, Tracer};
use super::start::Mode;
use super::supervision::Supervision;
use super::switches::{Explorer, Place, Schedule, Switch};
use super::tracee::Call;
use crate::program::{Failure, Launch};

/// The real time after which [`TracedCommand::advance`] returns. It has no effect on the run.
const SLICE: Duration = Duration::from_millis(100);

/// The real time for which the kernel may delay a packet on loopback.
const PACKET_DELAY: Duration = Duration::from_millis(250);

/// The state of a command after a part of its run.
#[non_exhaustive]
pub struct Progress {
    /// The time at which it next has work, `None` in a deadlock, or the reason why it has ended.
    pub next: Result<Option<Time>, Failure>,
    /// Its virtual time.
    pub now: Time,
    /// The number of its system calls so far.
    pub calls: u64,
    /// An estimate of its CPU time between system calls so far, which follows from counts.
    pub computed: Time,
    /// The virtual time so far for which threads have worked while another slept.
    pub computed_during_sleep: Time,
    /// Its new output.
    pub output: Vec<u8>,
    /// All reasons so far why the run may not repeat.
    pub notices: Vec<String>,
    /// Its new switches and pauses, if they are recorded.
    pub switches: Vec<Switch>,
    /// The kinds of schedules that no seed explores in the programs so far.
    pub unexplored: Vec<String>,
}

/// A command under a tracer. Dropping it kills all its processes.
pub struct TracedCommand {
    handle: Handle,
    next: Time,
}

impl TracedCommand {
    /// Starts a command, which may use `cpu_limit` of CPU time within one virtual second. `schedule` has the options
    /// for the order of threads.
    pub fn start(launch: &Launch, cpu_limit: Duration, schedule: Schedule) -> Result<Self, Failure> {
        let _pinned = PinnedCaller::new(); // the tracer and the program inherit the core
        let handle = Handle::start(launch, Mode::Command, FileTimes::default(), cpu_limit)?;
        let explorer = handle.root.map(|root| Box::new(Explorer::new(launch.seed, schedule, root)));
        handle.post(|tracer| tracer.explorer = explorer);
        Ok(Self { handle, next: 0 })
    }

    /// Runs for a short real time, and not beyond the virtual time `limit`. Kills the command if `is_cancelled`
    /// returns `true` meanwhile.
    pub fn advance(
        &mut self,
        limit: Time,
        is_cancelled: &mut dyn FnMut() -> bool,
    ) -> Result<Progress, Failure> {
        let (mut next, core) = (Ok(Some(self.next)), sched_getcpu().ok());
        let run = move |tracer: &mut Tracer| {
            let (began, mut output) = (Instant::now(), Vec::new());
            tracer.move_to(core);
            while let Ok(Some(time)) = next
                && time <= limit
                && began.elapsed() < SLICE
                && output.len() < MAX_OUTPUT_BYTES
            {
                next = tracer.advance(time);
                if next == Ok(None) && !tracer.internet_sockets.is_empty() {
                    next = tracer.await_packets();
                }
                output.append(&mut tracer.streams.output);
            }
            let (switches, unexplored) = tracer.explorer.as_mut().map_or_else(Default::default, |explorer| {
                (std::mem::take(&mut explorer.switches), explorer.unexplored.iter().cloned().collect())
            });
            Progress {
                next,
                now: tracer.clock.now,
                calls: tracer.clock.total_calls,
                computed: tracer.explorer.as_ref().map_or(0, |explorer| explorer.work),
                computed_during_sleep: tracer
                    .explorer
                    .as_ref()
                    .map_or(0, |explorer| explorer.computed_during_sleep),
                output,
                notices: tracer.notices.texts(),
                switches,
                unexplored,
            }
        };
        let progress = self.handle.call(run, is_cancelled)?;
        self.next = progress.next.clone().ok().flatten().unwrap_or(progress.now);
        Ok(progress)
    }

    /// Returns a line for each thread, with what it waits for.
    pub fn threads(&mut self) -> Result<Vec<String>, Failure> {
        let list = |tracer: &mut Tracer| {
            let Tracer { threads, ids, .. } = tracer;
            let line = |thread: &Thread| {
                let [id, process] = [thread.id, thread.process].map(|real| ids.virtual_id(real));
                format!("thread {id} of process {process} ({}) {}", name_of(thread), activity(thread))
            };
            threads.iter().map(line).collect()
        };
        self.handle.call(list, &mut || false)
    }

    /// Makes the tracer consult a supervisor from now on.
    pub fn supervise(&mut self, supervision: Supervision) -> Result<(), Failure> {
        self.handle.post(|tracer| tracer.supervision = Some(Box::new(supervision)));
        Ok(())
    }

    /// Returns the position of each thread, in the order of [`threads`](Self::threads).
    pub fn places(&mut self) -> Result<Vec<Place>, Failure> {
        let list = |tracer: &mut Tracer| {
            let place = |thread: &Thread| Some(tracer.explorer.as_ref()?.place(tracer, thread.id));
            tracer.threads.iter().filter_map(place).collect()
        };
        self.handle.call(list, &mut || false)
    }

    /// Sends a signal to the first process, such as one that makes its runtime print all stacks.
    pub fn signal(&mut self, number: i32) -> Result<(), Failure> {
        let send = move |tracer: &mut Tracer| {
            let _ = tracer.root.map(|root| kill(root, Signal::try_from(number).ok()));
            tracer.check_signals = true;
            tracer.clock.now
        };
        self.handle.call(send, &mut || false).map(|now| self.next = now)
    }
}

impl Tracer {
    /// Tries all blocked calls again after a real time. Returns `None` if that has changed nothing.
    fn await_packets(&mut self) -> Result<Option<Time>, Failure> {
        std::thread::sleep(PACKET_DELAY);
        let progress = self.clock.progress;
        self.retry_blocked = true;
        let next = self.advance(self.clock.now)?;
        Ok(next.or((self.clock.progress > progress).then_some(self.clock.now)))
    }
}

pub fn name_of(thread: &Thread) -> String {
    let name = std::fs::read(format!("/proc/{}/comm", thread.id)).unwrap_or_default();
    String::from_utf8_lossy(name.trim_ascii_end()).into()
}

/// Returns the predicate of a sentence that says what a thread waits for.
pub fn activity(thread: &Thread) -> String {
    let text = match thread.state {
        _ if thread.is_stopped => return "was stopped by SIGSTOP".into(),
        _ if thread.spins => return "spins without a system call".into(),
        State::Ready if thread.deadline < HORIZON => "is paused".into(),
        State::Ready => "runs".into(),
        State::Sleeping(_) => "sleeps".into(),
        State::OnDisk => "waits for the disk".into(),
        State::Futex(futex) => {
            format!("waits for a lock, a condition or a thread (futex {:#x})", futex.address)
        }
        State::Blocked | State::Reading => {
            let number = Call::of(thread.id, thread.process).map_or(-1, |call| call.number());
            format!("waits in the system call {}", passed::name(number))
        }
        State::Vfork(_) => "waits for a child to start".into(),
        State::Exited => "has exited".into(),
    };
    match thread.deadline {
        HORIZON.. => text,
        deadline => format!("{text} until {:.3} s", deadline as f64 / SECOND as f64),
    }
}
