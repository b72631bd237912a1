//! Starts the processes of one node on its host, and follows them through their keepers.
use std::collections::VecDeque;
use std::ffi::OsString;
use std::io;
use std::net::SocketAddr;
use std::os::fd::AsRawFd;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use distlab_data::Deserialize;
use mio::unix::SourceFd;
use mio::{Interest, Registry, Token};
use nix::sys::signal::Signal;

use crate::cluster::control::{self, Announcement, Boot, Cleanup, Failure, Task, VERSION};
use crate::keeper::{Event, Interpreter, Job, Keeper, Streams};
use crate::storage;

/// The token of all keepers, which are rarely ready.
pub(super) const KEEPERS: Token = Token(0);

/// The longest time that a process may take to start listening, or to clean a folder.
const TIMEOUT: Duration = Duration::from_secs(120);

/// The place where a node runs.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Placement {
    /// The node's folder on its host.
    pub folder: String,
    /// The address on which it listens.
    pub ip: String,
    /// The command that starts Python on its host, or `None` for the owner's host.
    #[serde(default)]
    pub host_command: Option<Vec<String>>,
    /// Whether a folder on another host is removed when the cluster closes.
    #[serde(default)]
    pub temporary: bool,
    /// The arguments with which Python runs the node's program.
    pub arguments: Vec<String>,
    /// Whether the data of earlier runs is erased before the first start.
    #[serde(default)]
    pub wiped: bool,
}

/// A running process.
pub(super) struct Process {
    keeper: Keeper,
    /// Whether it runs the node, and not a cleanup.
    is_node: bool,
    began: Instant,
    failure: Option<Failure>,
    pub pid: Option<u32>,
    pub address: Option<SocketAddr>,
    pub is_stopped: bool,
}

/// An event of a node's process.
pub(super) enum Change {
    Listening(SocketAddr),
    /// The process was reaped or could not start. There is no failure if it was killed from outside.
    Ended(Option<Failure>),
}

/// The tasks of one node. They run one at a time, because they share its folder.
pub(super) struct Supervisor {
    pub placement: Placement,
    current: Option<Process>,
    waiting: VecDeque<Task>,
}

impl Supervisor {
    pub fn new(placement: Placement) -> Self {
        Self { placement, current: None, waiting: VecDeque::new() }
    }

    /// Returns the process that runs the node.
    pub fn node(&self) -> Option<&Process> {
        self.current.as_ref().filter(|it| it.is_node)
    }

    /// Returns `true` while a cleanup is unfinished, or the node is about to listen.
    pub fn is_busy(&self) -> bool {
        !self.waiting.is_empty() || self.current.as_ref().is_some_and(|it| it.address.is_none())
    }

    pub fn start(&mut self, boot: Boot) {
        self.waiting.push_back(Task::Run(boot.into()));
    }

    /// Kills the node, and waits until it has been reaped.
    pub fn kill(&mut self) {
        self.waiting.retain(|it| !matches!(it, Task::Run(_)));
        self.current.take_if(|it| it.is_node);
    }

    pub fn signal(&mut self, signal: Signal) {
        if let Some(process) = self.current.as_mut().filter(|it| it.is_node) {
            process.is_stopped = false;
            let _ = process.keeper.signal(signal); // `poll` reports a keeper that has ended
        }
    }

    /// Changes the folder: at once on this host, and before the next start on another.
    pub fn clean(&mut self, cleanup: Cleanup) -> Result<(), String> {
        if self.placement.host_command.is_none() {
            return cleanup.execute(self.placement.folder.as_ref());
        }
        self.waiting.push_back(Task::Clean(self.placement.folder.clone(), cleanup));
        Ok(())
    }

    /// Starts the next task if none is running, and returns the next event.
    pub fn poll(&mut self, python: &Interpreter, registry: &Registry) -> Option<Change> {
        let change = self.try_poll(python, registry).unwrap_or_else(|error| {
            let command = self.placement.host_command.as_ref().map(|it| format!(" (started by {it:?})"));
            Some(Change::Ended(Some(
                format!("its process{} failed: {error}", command.unwrap_or_default()).into(),
            )))
        });
        if matches!(change, Some(Change::Ended(_))) {
            self.current = None;
            self.waiting.clear();
        }
        change
    }

    fn try_poll(&mut self, python: &Interpreter, registry: &Registry) -> io::Result<Option<Change>> {
        loop {
            let Some(process) = &mut self.current else {
                let Some(task) = self.waiting.pop_front() else { return Ok(None) };
                self.current = Some(self.spawn(&task, python, registry)?);
                continue;
            };
            match process.keeper.next_event()? {
                None if process.address.is_none() && process.began.elapsed() > TIMEOUT => {
                    return Err(io::Error::other(format!("it has not started within {TIMEOUT:?}")));
                }
                None => return Ok(None),
                Some(Event::Started(pid)) => process.pid = Some(pid),
                Some(Event::Stopped) => process.is_stopped = true,
                Some(Event::Line(line)) => match control::from_line(&String::from_utf8_lossy(&line)) {
                    Some(Announcement::Listening(address)) => {
                        process.address = Some(address.parse().map_err(io::Error::other)?);
                        return Ok(process.address.map(Change::Listening));
                    }
                    Some(Announcement::Failed(failure)) => process.failure = Some(failure),
                    None => {} // output of the interpreter's start
                },
                Some(Event::Exited(0)) if !process.is_node => self.current = None,
                Some(_) if process.failure.is_some() => {
                    return Ok(Some(Change::Ended(process.failure.take())));
                }
                Some(Event::Signaled(signal)) if process.is_node && !is_program_error(signal) => {
                    return Ok(Some(Change::Ended(None)));
                }
                Some(Event::Signaled(signal)) => return Err(io::Error::other(format!("signal {signal}"))),
                Some(Event::Exited(status)) => {
                    return Err(io::Error::other(format!("exit status {status}; {}", self.describe_log())));
                }
                Some(Event::Failed(reason)) => return Err(io::Error::other(reason)),
            }
        }
    }

    /// Names the node's `stderr` file, and quotes its end, because a temporary folder is about to be removed.
    fn describe_log(&self) -> String {
        let path = format!("{}/stderr", self.placement.folder);
        let text = std::fs::read_to_string(&path).unwrap_or_default();
        text.lines().last().map_or(format!("see {path}"), |line| format!("{path} ends with: {line:.500}"))
    }

    fn spawn(&self, task: &Task, python: &Interpreter, registry: &Registry) -> io::Result<Process> {
        let mut words = vec![OsString::new()];
        words.extend(self.placement.arguments.iter().map(OsString::from));
        let here = Path::new(".");
        let mut keeper = if let Some(host_command) = &self.placement.host_command {
            let (program, arguments) = host_command.split_first().ok_or(io::ErrorKind::InvalidInput)?;
            let mut command = Command::new(program);
            // Every version knows this name, so a host with another version can report the mismatch.
            command.args(arguments).args(["-P", "-m", "distlab._support._keeper"]);
            Keeper::remote(command, Job { command: &words, folder: here, log: "/dev/null".as_ref() })?
                .watch_owner(&python.path)?
        } else {
            let folder = Path::new(&self.placement.folder);
            storage::create_folder(folder).map_err(io::Error::other)?;
            words[0] = python.path.clone().into();
            Keeper::local(
                python,
                Job { command: &words, folder: here, log: &folder.join("stderr") },
                Streams::Relayed,
            )?
        };
        registry.register(
            &mut SourceFd(&keeper.as_raw_fd()),
            KEEPERS,
            Interest::READABLE | Interest::WRITABLE,
        )?;
        keeper.send_input(format!("{VERSION}\n{}\n", control::to_line(task)).as_bytes())?;
        let (is_node, began) = (matches!(task, Task::Run(_)), Instant::now());
        Ok(Process { keeper, is_node, began, failure: None, pid: None, address: None, is_stopped: false })
    }
}

/// Returns `true` for the signals that a defect raises, as opposed to those that a user sends.
fn is_program_error(signal: i32) -> bool {
    use Signal::{SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV};
    matches!(signal.try_into(), Ok(SIGABRT | SIGBUS | SIGFPE | SIGILL | SIGSEGV))
}
