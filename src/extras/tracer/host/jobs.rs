//! Starts the commands of a host, and serves their standard streams.
use std::collections::{BTreeMap, VecDeque};
use std::io::{self, PipeReader, PipeWriter, Read, Write};
use std::os::fd::AsFd;

use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::poll::PollFlags;
use nix::sys::signal::{Signal, killpg};
use nix::sys::stat::{Mode, fchmod, fstat};
use nix::unistd::Pid;

use super::super::clock::SECOND;
use super::super::descriptors::{Identity, feed, poll_now, written_bytes};
use super::super::scheduler::Tracer;
use super::super::start::{SCRIPT, shell, start_problem};
use super::super::tracee::{Call, Error, Result};
use super::{EventKind, Host, fatal};
use crate::program::{Failure, Launch};

/// The virtual time in which one byte of output is written, in nanoseconds. It bounds the output of one turn.
const OUTPUT_BYTE_NS: u64 = 1;

/// The most lines that the commands of a host may write in one second. More is a sign of an endless loop.
const MAX_LINES_PER_SECOND: usize = 1_000_000;

/// Settings that would otherwise be the owner's. Daemons close every descriptor up to the limit.
const DEFAULTS: &str = "{ umask 022; ulimit -Sn 1024; ulimit -Hn 65536; } 2>/dev/null";

/// A request of the owner about one command.
#[non_exhaustive]
pub enum Request {
    /// Starts a command whose output is only logged.
    Start(Launch),
    /// Starts a command whose standard output raises an alert.
    StartInteractive(Launch),
    /// Appends to its standard input.
    Input(Vec<u8>),
    /// Ends its standard input.
    EndInput,
    /// Kills its process group.
    Kill,
}

impl Request {
    pub(super) fn launch(&self) -> Option<&Launch> {
        match self {
            Self::Start(launch) | Self::StartInteractive(launch) => Some(launch),
            _ => None,
        }
    }
}

/// A command whose first process is running.
struct Job {
    process: Pid,
    stdin: Option<PipeWriter>,
    /// The input that is not in the pipe yet.
    input: VecDeque<u8>,
    has_more_input: bool,
}

/// A standard output or error. Its pipe stays empty, because writes to it are emulated.
struct Output {
    job: u32,
    kind: EventKind,
    raises_alert: bool,
    pipe: PipeReader,
}

#[derive(Default)]
pub struct Jobs {
    running: BTreeMap<u32, Job>,
    /// A daemon may use these after the end of its job.
    outputs: BTreeMap<Identity, Output>,
    /// The second of the last output, and the number of lines in it.
    recent_lines: (u64, usize),
}

impl Jobs {
    fn count_lines(&mut self, second: u64, output: &[u8]) -> Result<()> {
        let earlier = if self.recent_lines.0 == second { self.recent_lines.1 } else { 0 };
        self.recent_lines = (second, earlier + output.iter().filter(|&&byte| byte == b'\n').count());
        if self.recent_lines.1 > MAX_LINES_PER_SECOND {
            let problem =
                format!("printed more than {MAX_LINES_PER_SECOND} lines within one simulated second");
            return Err(Error::Fatal(Failure::Other(problem)));
        }
        Ok(())
    }

    pub fn is_output(&self, pipe: Identity) -> bool {
        self.outputs.contains_key(&pipe)
    }

    pub fn drop_closed_outputs(&mut self) {
        self.outputs.retain(|_, output| !poll_now(output.pipe.as_fd()).contains(PollFlags::POLLHUP));
    }

    /// Starts the shell of a command, which then waits for a line on the returned pipe.
    fn spawn(&mut self, job: u32, launch: &Launch, is_interactive: bool) -> io::Result<(Pid, PipeWriter)> {
        let [input, mut output, errors] = [io::pipe()?, io::pipe()?, io::pipe()?];
        for (pipe, _) in [&input, &output, &errors] {
            fchmod(pipe, Mode::from_bits_truncate(0o666))?; // a server that has left root may open /dev/stderr
        }
        fcntl(&input.1, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        let script = format!("{DEFAULTS}; {SCRIPT}");
        let child = shell(launch, &script).stdin(input.0).stdout(output.1).stderr(errors.1).spawn()?;
        output.0.read_exact(&mut [0])?;
        for (pipe, kind) in [(output.0, EventKind::Stdout), (errors.0, EventKind::Stderr)] {
            let (status, raises_alert) = (fstat(&pipe)?, is_interactive && kind == EventKind::Stdout);
            self.outputs.insert((status.st_dev, status.st_ino), Output { job, kind, raises_alert, pipe });
        }
        Ok((Pid::from_raw(child.id() as i32), input.1))
    }
}

impl Host {
    /// Executes the owner's requests, delivers input, and reports exits.
    pub(super) fn settle_jobs(&mut self, tracer: &mut Tracer) -> Result<()> {
        for (number, request) in std::mem::take(&mut self.running.requests) {
            match (&request, self.running.jobs.running.get_mut(&number)) {
                (Request::Start(launch), _) => self.start(tracer, number, launch, false)?,
                (Request::StartInteractive(launch), _) => self.start(tracer, number, launch, true)?,
                (Request::Input(bytes), Some(job)) => job.input.extend(bytes),
                (Request::EndInput, Some(job)) => job.has_more_input = false,
                (Request::Kill, Some(job)) if tracer.thread(job.process).is_ok() => {
                    let _ = killpg(job.process, Signal::SIGKILL);
                    tracer.reap_killed()?;
                }
                _ => {}
            }
        }
        for job in self.running.jobs.running.values_mut() {
            let has_fed = job.stdin.as_mut().is_some_and(|pipe| feed(&mut job.input, pipe));
            let has_ended = job.stdin.take_if(|_| !job.has_more_input && job.input.is_empty()).is_some();
            tracer.retry_blocked |= has_fed || has_ended;
        }
        let exits = std::mem::take(&mut tracer.exits);
        let running = self.running.jobs.running.iter();
        let ended: Vec<_> =
            running.filter_map(|(number, job)| Some((*number, exits.get(&job.process)?))).collect();
        for (number, status) in ended {
            self.running.jobs.running.remove(&number);
            self.report(tracer.clock.now, number, EventKind::Exit, status.to_string().into());
        }
        Ok(())
    }

    fn start(&mut self, tracer: &mut Tracer, job: u32, launch: &Launch, is_interactive: bool) -> Result<()> {
        let problem = match self.running.jobs.spawn(job, launch, is_interactive) {
            Ok((process, mut stdin)) => {
                let adopted = tracer.attach(process).and_then(|()| {
                    stdin.write_all(b"\n").map_err(fatal("starting a command"))?;
                    tracer.prepare(process)
                });
                let Err(error) = adopted else {
                    let (stdin, input) = (Some(stdin), VecDeque::new());
                    self.running
                        .jobs
                        .running
                        .insert(job, Job { process, stdin, input, has_more_input: true });
                    return Ok(());
                };
                let status = tracer.exits.remove(&process).ok_or(error)?;
                start_problem(Error::Fatal(Failure::Exited(status))).map_err(Error::Fatal)?
            }
            Err(error) => error.to_string(),
        };
        self.report(tracer.clock.now, job, EventKind::NotStarted, problem.into());
        Ok(())
    }

    /// Handles a write to a standard output or error.
    pub(super) fn write_output(&mut self, tracer: &mut Tracer, call: &Call, pipe: Identity) -> Result<()> {
        let Output { job, kind, raises_alert, .. } = self.running.jobs.outputs[&pipe];
        let bytes = written_bytes(call)?;
        self.running.jobs.count_lines(tracer.clock.now / SECOND, &bytes)?;
        let length = bytes.len() as u64;
        let add = if raises_alert { Self::report } else { Self::record };
        add(self, tracer.clock.now, job, kind, bytes);
        tracer.clock.record_progress();
        // Rounding keeps the time from depending on the length of a line.
        tracer.clock.spend(length.next_multiple_of(4096) * OUTPUT_BYTE_NS);
        call.finish(length as i64)
    }
}
