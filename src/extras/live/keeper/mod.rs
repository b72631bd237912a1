//! Starts processes that cannot outlive their owner.
//!
//! A process that receives `SIGKILL` cannot clean up, so each child has a second process as its parent: the keeper.
//! `python/distlab/_support/_keeper.py` implements it and describes the protocol; this module is its client. With one keeper
//! per child, every orphan that a keeper adopts is known to belong to that child.
use std::ffi::OsString;
use std::io::{self, ErrorKind, Read};
use std::net::Shutdown;
use std::os::fd::{AsRawFd, OwnedFd, RawFd};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{self, Child, Command};
use std::time::Duration;

use distlab_maelstrom::wire::Lines;
use nix::fcntl::{FcntlArg, FdFlag, fcntl};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;

use crate::outbox::Outbox;

/// The time that a keeper has to clean up before it is killed.
const EXIT_TIMEOUT: Duration = Duration::from_secs(10);

/// Waits until its parent, whose id is the argument, has ended, and shuts down the socket on its standard input.
const WATCHER: &str = "import _socket, contextlib, os, sys, time
while os.getppid() == int(sys.argv[1]): time.sleep(0.2)
with contextlib.suppress(OSError): _socket.socket(fileno=0).shutdown(_socket.SHUT_WR)";

/// The Python that runs keepers on this host.
#[derive(Clone, Debug)]
pub struct Interpreter {
    /// The path of the executable.
    pub path: PathBuf,
    /// The path of `_keeper.py`.
    pub keeper_script: PathBuf,
}

/// The child that a keeper starts. Paths refer to the keeper's host.
#[derive(Clone, Copy, Debug)]
pub struct Job<'a> {
    /// The absolute path of the program, and its arguments. An empty path stands for the keeper's interpreter.
    pub command: &'a [OsString],
    /// The working directory.
    pub folder: &'a Path,
    /// The file to which standard error is appended.
    pub log: &'a Path,
}

/// The connection of the child's standard input and output.
#[derive(Debug)]
pub enum Streams {
    /// The keeper relays them: see [`Keeper::send_input`] and [`Event::Line`].
    Relayed,
    /// The child uses these descriptors itself.
    Direct {
        /// The child's standard input.
        input: OwnedFd,
        /// The child's standard output.
        output: OwnedFd,
    },
}

/// A report of the keeper. The end of the child is reported after its descendants have been killed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// The child runs with this process id, which is also the id of its process group.
    Started(u32),
    /// A relayed child printed this line, given without the newline.
    Line(Vec<u8>),
    /// A signal has stopped the child.
    Stopped,
    /// The child exited with this status.
    Exited(i32),
    /// The child was ended by this signal.
    Signaled(i32),
    /// The program could not be executed, for this reason.
    Failed(String),
}

/// A keeper with its child. Dropping it kills the child and its descendants, and waits until they have been reaped.
/// No other operation blocks.
pub struct Keeper {
    process: Child,
    /// The keeper's standard input and output. Unlike a pipe, a socket can be shut down while a fork has a copy.
    control: UnixStream,
    commands: Outbox,
    reports: Lines,
    /// The relayed output of the child.
    output: Lines,
    /// The id of the process that started the keeper.
    owner: u32,
    is_local: bool,
    /// The process that [`Self::watch_owner`] has started.
    watcher: Option<Child>,
    /// The id of the child, from its start to its end.
    child: Option<u32>,
    /// The final event, until the output before it has been returned.
    end: Option<Event>,
    has_ended: bool,
}

impl Keeper {
    /// Starts `job` on this host, under a keeper that the interpreter `python` runs.
    pub fn local(python: &Interpreter, job: Job<'_>, streams: Streams) -> io::Result<Self> {
        let mut command = Command::new(&python.path);
        command.args(["-I", "-S"]).arg(&python.keeper_script).arg(process::id().to_string());
        let mut keeper = match streams {
            Streams::Relayed => Self::spawn(command, job, "relay")?,
            Streams::Direct { input, output } => {
                let (input, output) = (inheritable(&input)?, inheritable(&output)?);
                Self::spawn(command, job, &format!("{},{}", input.as_raw_fd(), output.as_raw_fd()))?
            }
        };
        keeper.is_local = true;
        Ok(keeper)
    }

    /// Starts `job` with relayed streams, under the keeper that `command` runs, for example
    /// `ssh HOST python3 -P -m distlab._support._keeper`.
    pub fn remote(command: Command, job: Job<'_>) -> io::Result<Self> {
        Self::spawn(command, job, "relay")
    }

    /// Starts a local process that ends a remote keeper's input when the owner ends. Without it, a fork of the
    /// owner, such as a worker of `multiprocessing`, keeps the input open and the child alive.
    pub fn watch_owner(mut self, python: &Path) -> io::Result<Self> {
        let mut command = Command::new(python);
        command.args(["-I", "-S", "-c", WATCHER]).arg(self.owner.to_string());
        command.stdin(OwnedFd::from(self.control.try_clone()?)).process_group(0);
        self.watcher = Some(command.spawn()?);
        Ok(self)
    }

    fn spawn(mut command: Command, job: Job<'_>, streams: &str) -> io::Result<Self> {
        if job.command.is_empty() {
            return Err(io::Error::new(ErrorKind::InvalidInput, "the command is empty"));
        }
        let (control, peer) = UnixStream::pair()?;
        control.set_read_timeout(Some(EXIT_TIMEOUT))?;
        control.set_nonblocking(true)?;
        let peer = OwnedFd::from(peer);
        // In its own process group, the keeper survives a signal to the owner's group.
        command.stdin(peer.try_clone()?).stdout(peer).process_group(0);
        let process = command.spawn().map_err(|error| {
            io::Error::new(error.kind(), format!("{}: {error}", command.get_program().display()))
        })?;
        drop(command); // closes our copies of the keeper's end
        let mut keeper = Self {
            process,
            control,
            commands: Outbox::default(),
            reports: Lines::default(),
            output: Lines::default(),
            owner: process::id(),
            is_local: false,
            watcher: None,
            child: None,
            end: None,
            has_ended: false,
        };
        let mut words =
            vec![to_hex(job.folder.as_os_str().as_bytes()), to_hex(job.log.as_os_str().as_bytes())];
        words.extend(job.command.iter().map(|word| to_hex(word.as_bytes())));
        keeper.send(&format!("start {streams} {}\n", words.join(" ")))?;
        Ok(keeper)
    }

    /// Queues `bytes` for the standard input of a relayed child.
    pub fn send_input(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.send(&format!("input {}\n", to_hex(bytes)))
    }

    /// Requests a signal to the child and its descendants. The child need not have started yet.
    pub fn signal(&mut self, signal: Signal) -> io::Result<()> {
        self.send(&format!("signal {signal}\n"))
    }

    fn send(&mut self, line: &str) -> io::Result<()> {
        self.commands.push(line.as_bytes());
        self.commands.flush(&mut self.control)
    }

    /// Returns `false` in a fork of the process that started the keeper, where dropping it has no effect.
    pub fn is_owned(&self) -> bool {
        self.owner == process::id()
    }

    /// Sends queued commands, and returns the next event if there is one. Call it until it returns `None` whenever
    /// the keeper's descriptor becomes readable or writable.
    pub fn next_event(&mut self) -> io::Result<Option<Event>> {
        self.commands.flush(&mut self.control)?;
        loop {
            if let Some(line) = self.output.next_line().map_err(io::Error::other)? {
                return Ok(Some(Event::Line(line.to_vec())));
            }
            if self.has_ended {
                return Ok(self.end.take());
            }
            if let Some(line) = self.reports.next_line().map_err(io::Error::other)? {
                let report = parse_report(line).ok_or_else(|| {
                    io::Error::other(format!("unexpected output: {:.200}", String::from_utf8_lossy(line)))
                })?;
                if let Some(event) = self.apply(report) {
                    return Ok(Some(event));
                }
            } else if !self.receive()? {
                return Ok(None);
            }
        }
    }

    /// Records a report, and returns its event unless that has to wait for the child's output.
    fn apply(&mut self, report: Report) -> Option<Event> {
        match report {
            Report::Started(pid) => {
                self.child = Some(pid);
                return Some(Event::Started(pid));
            }
            Report::Stopped => return Some(Event::Stopped),
            Report::Output(bytes) => self.output.push(&bytes),
            Report::End(event) => {
                if !self.output.rest().is_empty() {
                    self.output.push(b"\n");
                }
                (self.child, self.end, self.has_ended) = (None, Some(event), true);
            }
        }
        None
    }

    /// Reads from the keeper once. Returns `false` if nothing is available.
    fn receive(&mut self) -> io::Result<bool> {
        let mut buffer = [0; 4096];
        match self.control.read(&mut buffer) {
            Ok(0) => return Err(io::Error::new(ErrorKind::UnexpectedEof, "it ended unexpectedly")),
            Ok(count) => self.reports.push(&buffer[..count]),
            Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(false),
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
        Ok(true)
    }
}

impl AsRawFd for Keeper {
    fn as_raw_fd(&self) -> RawFd {
        self.control.as_raw_fd()
    }
}

impl Drop for Keeper {
    fn drop(&mut self) {
        if !self.is_owned() {
            return;
        }
        // Errors here mean that the keeper or the child has already ended.
        let _ = self.control.shutdown(Shutdown::Write);
        let _ = self.control.set_nonblocking(false);
        while let Ok(Some(_)) = self.next_event() {}
        if let Some(child) = self.child.filter(|_| self.is_local) {
            // There was no final report, so the keeper itself may have been killed.
            let _ = killpg(Pid::from_raw(child.cast_signed()), Signal::SIGKILL);
        }
        if !self.has_ended {
            let _ = io::copy(&mut self.control, &mut io::sink());
        }
        for process in self.watcher.iter_mut().chain([&mut self.process]) {
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}

/// Returns a copy of `descriptor` that survives `exec`. Its number is never that of a standard stream.
fn inheritable(descriptor: &OwnedFd) -> io::Result<OwnedFd> {
    let copy = descriptor.try_clone()?;
    fcntl(&copy, FcntlArg::F_SETFD(FdFlag::empty()))?;
    Ok(copy)
}

/// A line of the keeper's standard output.
enum Report {
    Started(u32),
    Output(Vec<u8>),
    Stopped,
    End(Event),
}

fn parse_report(line: &[u8]) -> Option<Report> {
    let line = str::from_utf8(line).ok()?;
    Some(match line.split_once(' ').unwrap_or((line, "")) {
        ("started", pid) => Report::Started(pid.parse().ok()?),
        ("output", bytes) => Report::Output(from_hex(bytes)?),
        ("stopped", "") => Report::Stopped,
        ("exited", status) => Report::End(Event::Exited(status.parse().ok()?)),
        ("killed", signal) => Report::End(Event::Signaled(signal.parse().ok()?)),
        ("failed", text) => Report::End(Event::Failed(String::from_utf8(from_hex(text)?).ok()?)),
        _ => return None,
    })
}

pub(crate) fn to_hex(bytes: &[u8]) -> String {
    let digit = |value: u8| char::from(b"0123456789abcdef"[usize::from(value)]);
    bytes.iter().flat_map(|byte| [digit(byte >> 4), digit(byte & 15)]).collect()
}

pub(crate) fn from_hex(text: &str) -> Option<Vec<u8>> {
    (0..text.len()).step_by(2).map(|at| u8::from_str_radix(text.get(at..at + 2)?, 16).ok()).collect()
}

#[cfg(test)]
pub(crate) mod tests;
