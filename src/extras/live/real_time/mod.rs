//! Runs programs on the real clock.
//!
//! Each program is the child of a [`Keeper`], but its standard input and output are pipes to this process. A call of
//! [`Program::advance`] normally costs one `read`, and one `write` if there is input, for any number of messages.
use std::io::{self, ErrorKind, Read};
use std::os::fd::{AsRawFd, OwnedFd};
use std::sync::Arc;

use distlab_sim::Time;
use mio::unix::SourceFd;
use mio::unix::pipe::{Receiver, Sender};
use mio::{Interest, Registry, Token};
use nix::sys::signal::Signal;

use crate::keeper::{Event, Interpreter, Job, Keeper, Streams};
use crate::outbox::Outbox;
use crate::program::{Failure, Launch, Launcher, MAX_UNREAD_BYTES, Program};

/// The number of bytes that one call reads: the default capacity of a pipe.
const READ_BYTES: usize = 1 << 16;

/// The number of reads that empty the largest pipe, which holds 1 MB.
const FINAL_READS: usize = 16;

/// The minimum time in ns between two reads of the keeper's reports. A token does not say which descriptor is ready,
/// and reading them in every call would add a system call per message.
const REPORT_INTERVAL: Time = 20_000_000;

/// Starts programs that run freely on the real clock.
pub struct RealLauncher {
    python: Interpreter,
    registry: Arc<Registry>,
}

impl RealLauncher {
    /// Creates a launcher whose keepers run with the interpreter `python`. Each program registers its descriptors
    /// under `Token(launch.node)`. Advance it on that token, after sending to it, after continuing it, and at the time
    /// that it returns.
    pub fn new(python: Interpreter, registry: Registry) -> Self {
        Self { python, registry: Arc::new(registry) }
    }

    fn start(&self, launch: &Launch) -> io::Result<RealProgram> {
        let (input, stdin) = io::pipe()?;
        let (stdout, output) = io::pipe()?;
        let job = Job { command: &launch.command, folder: &launch.folder, log: &launch.log };
        let streams = Streams::Direct { input: input.into(), output: output.into() };
        let mut program = RealProgram {
            keeper: Keeper::local(&self.python, job, streams)?,
            stdin: OwnedFd::from(stdin).into(),
            stdout: OwnedFd::from(stdout).into(),
            registry: Arc::clone(&self.registry),
            token: Token(launch.node),
            unread: Outbox::default(),
            is_stdin_full: false,
            buffer: vec![0; READ_BYTES],
            reports_due: launch.now,
            pid: None,
            failure: None,
        };
        program.stdin.set_nonblocking(true)?;
        program.stdout.set_nonblocking(true)?;
        self.registry.register(&mut program.stdout, program.token, Interest::READABLE)?;
        let both = Interest::READABLE | Interest::WRITABLE;
        self.registry.register(&mut SourceFd(&program.keeper.as_raw_fd()), program.token, both)?;
        Ok(program)
    }
}

impl Launcher for RealLauncher {
    fn launch(&mut self, launch: &Launch) -> Result<Box<dyn Program>, Failure> {
        match self.start(launch) {
            Ok(program) => Ok(Box::new(program)),
            Err(error) if error.raw_os_error() == Some(nix::libc::EMFILE) => {
                Err(Failure::Start(format!("{error}; each node needs 3, and `ulimit -n` raises the limit")))
            }
            Err(error) => Err(Failure::Start(error.to_string())),
        }
    }
}

struct RealProgram {
    /// Dropped before the pipes, so that a killed program cannot react to the end of its input.
    keeper: Keeper,
    stdin: Sender,
    stdout: Receiver,
    registry: Arc<Registry>,
    token: Token,
    unread: Outbox,
    /// Whether `stdin` is registered. If it always were, the program's reads could wake the router.
    is_stdin_full: bool,
    buffer: Vec<u8>,
    /// The earliest time at which the keeper's reports are read again.
    reports_due: Time,
    pid: Option<u32>,
    failure: Option<Failure>,
}

impl RealProgram {
    fn write_input(&mut self) -> io::Result<()> {
        self.unread.flush(&mut self.stdin)?;
        let is_full = !self.unread.is_empty();
        match (std::mem::replace(&mut self.is_stdin_full, is_full), is_full) {
            (false, true) => self.registry.register(&mut self.stdin, self.token, Interest::WRITABLE),
            (true, false) => self.registry.deregister(&mut self.stdin),
            _ => Ok(()),
        }
    }

    /// Reads once, and returns `true` if more may be available. A short read has emptied the pipe, so the program's
    /// next write causes a new event.
    fn read_output(&mut self, output: &mut Vec<u8>) -> io::Result<bool> {
        match self.stdout.read(&mut self.buffer) {
            Ok(count) => {
                output.extend_from_slice(&self.buffer[..count]);
                Ok(count == READ_BYTES)
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(false),
            Err(error) if error.kind() == ErrorKind::Interrupted => Ok(true),
            Err(error) => Err(error),
        }
    }

    fn read_reports(&mut self) -> Result<(), Failure> {
        while let Some(event) = self.keeper.next_event().map_err(keeper_failure)? {
            match event {
                Event::Started(pid) => self.pid = Some(pid),
                Event::Line(_) | Event::Stopped => {}
                Event::Exited(status) => return Err(Failure::Exited(status)),
                Event::Signaled(signal) => return Err(Failure::Signaled(signal)),
                Event::Failed(reason) => return Err(Failure::Start(reason)),
            }
        }
        Ok(())
    }
}

impl Program for RealProgram {
    fn pid(&self) -> Option<u32> {
        self.pid
    }

    fn send(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        if self.unread.len() + bytes.len() > MAX_UNREAD_BYTES {
            return Err(Failure::Unread);
        }
        self.unread.push(bytes);
        Ok(())
    }

    fn advance(&mut self, now: Time, output: &mut Vec<u8>) -> Result<Option<Time>, Failure> {
        let reads_reports = self.pid.is_none() || now >= self.reports_due;
        if reads_reports && self.failure.is_none() {
            self.reports_due = now + REPORT_INTERVAL;
            self.failure = self.read_reports().err();
        }
        if let Some(failure) = self.failure.clone() {
            for _ in 0..FINAL_READS {
                self.read_output(output).map_err(pipe_failure)?;
            }
            return Err(failure);
        }
        self.write_input().map_err(pipe_failure)?;
        // Output waits for the report of the start, so that a program that has responded has a process id.
        if self.pid.is_some() && self.read_output(output).map_err(pipe_failure)? {
            return Ok(Some(now));
        }
        Ok((!reads_reports).then_some(self.reports_due))
    }

    fn set_paused(&mut self, paused: bool) -> Result<(), Failure> {
        self.keeper.signal(if paused { Signal::SIGSTOP } else { Signal::SIGCONT }).map_err(keeper_failure)
    }
}

impl Drop for RealProgram {
    fn drop(&mut self) {
        // Closing does not deregister a descriptor of which a fork has a copy. A fork shares the registry.
        if self.keeper.is_owned() {
            for descriptor in [self.keeper.as_raw_fd(), self.stdin.as_raw_fd(), self.stdout.as_raw_fd()] {
                let _ = self.registry.deregister(&mut SourceFd(&descriptor));
            }
        }
    }
}

fn keeper_failure(error: io::Error) -> Failure {
    Failure::Other(format!("lost its supervising process: {error}"))
}

fn pipe_failure(error: io::Error) -> Failure {
    Failure::Other(format!("cannot be reached through its pipes: {error}"))
}

#[cfg(test)]
mod tests;
