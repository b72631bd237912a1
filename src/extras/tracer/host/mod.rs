//! Runs commands as the programs of a simulated host, with its TCP stack, its syncs and its crashes.
//!
//! All commands of an incarnation share one tracer. The state of the host moves to that tracer's thread for each
//! turn, where it sees every system call first (`calls.rs`). It keeps four invariants beyond the tracer's:
//!
//! 1. No process has a socket that reaches beyond the host, or a System V object.
//! 2. Whenever a thread runs, the placeholder of each TCP socket is as ready as that socket.
//! 3. The disk learns of each change of a file or a name before the call makes it.
//! 4. A sync returns only after the simulated disk has acknowledged it.
mod calls;
mod disk;
mod events;
mod interfaces;
mod jobs;
mod placeholder;
mod polls;
mod query_sockets;
mod semaphores;
mod shared_memory;
mod socket_options;
mod sockets;
mod transfers;
mod unix_sockets;

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use distlab_disk::SharedDisk;
use distlab_protocols::sockets::{self as network, Stack};
use distlab_sim::{NodeId, Time};
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::unistd::Pid;

use super::affinity::PinnedCaller;
use super::command::{activity, name_of};
use super::descriptors::Identity;
use super::files::FileTimes;
use super::handle::Handle;
use super::paths::Mounts;
use super::scheduler::{State, Thread, Tracer};
use super::switches::Place;
use super::tracee::{Error, Result};
use crate::program::{Failure, Launch};
use events::Events;
pub use events::{Event, EventKind, Transcript};
pub use jobs::Request;

/// The limit of open files that this process asks for. It holds one for each socket of a command.
const OPEN_FILES: u64 = 65_536;

/// The state of the simulator at the start of a turn.
#[derive(Clone, Copy, Default)]
#[non_exhaustive]
pub struct Moment {
    /// The time since the start of the incarnation, on its own clock.
    pub now: Time,
    /// The time of the cluster.
    pub true_time: Time,
    /// The host's wall clock, since 1970.
    pub unix_time: Time,
    /// The number of the last sync that the disk has reported as complete.
    pub acknowledged: i64,
}

/// The state that a tracer needs to be a host.
pub(super) struct Host {
    name: String,
    ip: u32,
    /// The real folder that holds all of the host's files.
    root: PathBuf,
    moment: Moment,
    /// The host's stack during a turn, and otherwise an empty one.
    stack: Stack,
    disk: SharedDisk,
    events: Events,
    transcript: Transcript,
    running: Running,
}

/// The part of a host that ends with its processes.
#[derive(Default)]
struct Running {
    requests: Vec<(u32, Request)>,
    jobs: jobs::Jobs,
    sockets: BTreeMap<network::Handle, sockets::Socket>,
    /// The socket for which each placeholder stands.
    handles: BTreeMap<Identity, network::Handle>,
    /// The entries of `handles` that may have a pending error.
    failed_sockets: BTreeMap<Identity, network::Handle>,
    /// The UDP and netlink sockets, by their placeholders.
    query_sockets: BTreeMap<Identity, query_sockets::QuerySocket>,
    rendezvous: Option<placeholder::Rendezvous>,
    semaphores: semaphores::Semaphores,
    /// Whether a command watches files, which Python code may change between two turns.
    has_watches: bool,
    segments: Vec<shared_memory::Segment>,
    /// The numbers and the times of the syncs that the simulator has not taken yet.
    new_syncs: Vec<(i64, Time)>,
    /// The threads that wait for a sync, with its number, oldest first.
    syncing: VecDeque<(i64, Pid)>,
    /// The time at which a thread next has work to do.
    due: Option<Time>,
}

/// Returns the error for a problem of the real system, which the program must not see as its own.
fn fatal(action: &str) -> impl FnOnce(io::Error) -> Error {
    move |error| Error::Fatal(Failure::Other(format!("cannot continue, because {action} failed: {error}")))
}

impl Host {
    fn new(name: String, ip: u32, root: PathBuf, disk: SharedDisk) -> Box<Self> {
        let (moment, events, transcript, running) = Default::default();
        Box::new(Self {
            name,
            ip,
            root,
            moment,
            stack: Stack::new(NodeId(0), 0),
            disk,
            events,
            transcript,
            running,
        })
    }

    /// Converts a time of the incarnation to one of the cluster.
    fn true_time(&self, time: Time) -> Time {
        self.moment.true_time.saturating_add(time.saturating_sub(self.moment.now))
    }

    fn turn(&mut self, tracer: &mut Tracer) -> std::result::Result<Option<Time>, Failure> {
        let Moment { now, unix_time, acknowledged, .. } = self.moment;
        tracer.set_wall_clock(now, unix_time);
        tracer.grant = None;
        self.disk
            .lock()
            .new_inodes
            .iter_mut()
            .flat_map(std::mem::take)
            .for_each(|file| tracer.on_file_created(file));
        while let Some(&(_, thread)) = self.running.syncing.front().filter(|sync| sync.0 <= acknowledged) {
            self.running.syncing.pop_front();
            tracer.enqueue(thread);
        }
        tracer.retry_blocked |= self.running.has_watches;
        let next = tracer.advance_on(Some(self), now);
        self.running.has_watches = tracer.kernel.has_watches;
        for action in &tracer.notices.actions {
            self.report_once(tracer.clock.now, EventKind::Uncontrolled, action);
        }
        Ok(next?.into_iter().chain(tracer.next_jump_check()).min())
    }

    /// Passes on all that has happened since a thread last ran.
    pub(super) fn settle(&mut self, tracer: &mut Tracer) -> Result<()> {
        self.stack.set_program_time(tracer.clock.now);
        self.settle_jobs(tracer)?;
        if std::mem::take(&mut tracer.has_closed_descriptors) {
            self.running.jobs.drop_closed_outputs();
            self.running.semaphores.undo_ended(tracer);
            for handle in self.running.sockets.keys().copied().collect::<Vec<_>>() {
                self.close_if_unused(tracer, handle);
            }
        }
        self.announce_changes(tracer);
        Ok(())
    }
}

/// The commands of a host. Dropping it kills all their processes.
#[non_exhaustive]
pub struct Machine {
    tracer: Option<Handle>,
    /// `None` during a turn, and after a panic of the tracer.
    host: Option<Box<Host>>,
    mounts: Mounts,
    has_new_mounts: bool,
    file_times: FileTimes,
    cpu_limit: Duration,
    /// The process that created the machine.
    owner: Pid,
}

impl Drop for Machine {
    fn drop(&mut self) {
        self.leave_to_owner();
    }
}

impl Machine {
    /// Creates a machine that owns the folder `root`, in which the folders of `disk` are.
    pub fn new(name: String, ip: u32, root: PathBuf, disk: SharedDisk, cpu_limit: Duration) -> Self {
        if let Ok((soft, hard)) = getrlimit(Resource::RLIMIT_NOFILE) {
            let _ = setrlimit(Resource::RLIMIT_NOFILE, soft.max(OPEN_FILES.min(hard)), hard);
        }
        disk.lock().new_inodes.get_or_insert_default();
        let host = Some(Host::new(name, ip, root, disk));
        let (mounts, file_times) = Default::default();
        Self { tracer: None, host, mounts, has_new_mounts: false, file_times, cpu_limit, owner: Pid::this() }
    }

    fn host(&mut self) -> &mut Host {
        self.host.get_or_insert_with(|| Host::new(String::new(), 0, PathBuf::new(), SharedDisk::default()))
    }

    /// In a forked child, which lacks the tracer's thread, forgets the processes and files without ending them.
    fn leave_to_owner(&mut self) {
        if Pid::this() != self.owner {
            std::mem::forget((self.tracer.take(), self.host.take()));
        }
    }

    /// Sets the absolute paths that commands see, each with its real path.
    pub fn set_mounts(&mut self, mounts: Vec<(PathBuf, PathBuf)>) {
        (self.mounts, self.has_new_mounts) = (Mounts(mounts), true);
    }

    /// Queues a request about the command with the number `job`, for the next turn.
    pub fn request(&mut self, job: u32, request: Request) {
        self.host().running.requests.push((job, request));
    }

    /// Lets the commands run until all wait, if they have work to do. Returns the syncs that they have started,
    /// each with its number and its time. `is_cancelled` is called every 10 ms during a long computation.
    pub fn turn(
        &mut self,
        stack: &mut Stack,
        moment: Moment,
        is_cancelled: &mut dyn FnMut() -> bool,
    ) -> Vec<(i64, Time)> {
        let host = self.host();
        let Running { requests, syncing, due, .. } = &host.running;
        let has_work = stack.has_changed_marked()
            || host.running.has_watches
            || !requests.is_empty()
            || due.is_some_and(|due| due <= moment.now)
            || syncing.front().is_some_and(|sync| sync.0 <= moment.acknowledged);
        if !has_work {
            return Vec::new();
        }
        host.moment = moment;
        let program_time = stack.program_time();
        std::mem::swap(stack, &mut host.stack);
        let next = self.run(is_cancelled);
        std::mem::swap(stack, &mut self.host().stack);
        stack.set_program_time(program_time);
        match next {
            Ok(due) => self.host().running.due = due,
            Err(failure) => {
                self.host().running.sockets.keys().for_each(|&handle| stack.close(handle, true));
                self.stop();
                let text = match failure {
                    Failure::Unsupported(problem) | Failure::CpuLimit(problem) => problem,
                    other => other.to_string(),
                };
                self.host().report_once(moment.now, EventKind::Failure, &text);
            }
        }
        std::mem::take(&mut self.host().running.new_syncs)
    }

    fn run(&mut self, is_cancelled: &mut dyn FnMut() -> bool) -> std::result::Result<Option<Time>, Failure> {
        if Pid::this() != self.owner {
            return Err(Failure::Other("cannot continue in a forked process".into()));
        }
        if self.tracer.is_none() {
            let host = self.host();
            host.stack.take_changed_marked();
            let Some(launch) = host.running.requests.iter().find_map(|(_, request)| request.launch()) else {
                host.running.requests.clear();
                return Ok(None);
            };
            let (launch, file_times) = (Launch::clone(launch), self.file_times.clone());
            let create = move |watchdog| Tracer::for_host(&launch, file_times, watchdog);
            (self.tracer, self.has_new_mounts) = (Some(Handle::spawn(create, self.cpu_limit)?), true);
        }
        let (Some(handle), Some(mut host)) = (&self.tracer, self.host.take()) else { return Ok(None) };
        let caller = PinnedCaller::new();
        let (core, mounts) =
            (caller.core, std::mem::take(&mut self.has_new_mounts).then(|| self.mounts.clone()));
        let turn = move |tracer: &mut Tracer| {
            tracer.move_to(core);
            if let Some(mounts) = mounts {
                tracer.mounts = mounts;
            }
            (host.turn(tracer), host)
        };
        let (next, host) = handle.call(turn, is_cancelled)?;
        self.host = Some(host);
        next
    }

    /// Returns the time of the next turn or alert.
    pub fn deadline(&mut self) -> Option<Time> {
        let host = self.host();
        host.running.due.into_iter().chain(host.events.next_alert()).min()
    }

    /// Returns `true` if the owner must take the events at this moment.
    pub fn take_alert(&mut self, moment: Moment) -> bool {
        self.host().events.take_alert(moment)
    }

    /// Removes and returns the events up to a time of the cluster.
    pub fn take_events(&mut self, until: Time) -> Vec<Event> {
        self.host().events.take(until)
    }

    /// Returns the name of each thread, what it waits for, and its position. This does not affect the run.
    pub fn threads(&self) -> Vec<(String, String, Place)> {
        let list = |tracer: &mut Tracer| {
            let describe = |thread: &Thread| (name_of(thread), activity(thread), Place::of_thread(thread));
            tracer.threads.iter().filter(|thread| thread.state != State::Exited).map(describe).collect()
        };
        let handle = self.tracer.as_ref().filter(|_| Pid::this() == self.owner);
        handle.and_then(|handle| handle.call(list, &mut || false).ok()).unwrap_or_default()
    }

    /// Returns the writes to sockets.
    pub fn transcript(&mut self) -> &Transcript {
        &self.host().transcript
    }

    /// Kills and reaps all processes.
    pub fn stop(&mut self) {
        self.leave_to_owner();
        self.tracer = None;
        let host = self.host();
        host.running = Running::default();
        host.events.end_incarnation();
    }

    /// Drops the times of files, because they have been deleted.
    pub fn forget_files(&mut self) {
        self.file_times = FileTimes::default();
    }
}
