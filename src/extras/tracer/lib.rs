//! Runs unmodified programs deterministically in virtual time, with ptrace and a seccomp filter.
//!
//! Each program has a tracer thread, because only the thread that attached may use ptrace. The caller of
//! [`Program::advance`] waits for that thread and serves as its watchdog. The tracer keeps three invariants:
//!
//! 1. At most one thread of the program and its descendants runs at a time, and none between calls of `advance`.
//! 2. No thread waits in the kernel. Sleeps and futexes are emulated. Any other call that would block is
//!    interrupted, and is restarted after each event that could let it complete.
//! 3. Clocks, random numbers, ids and the order of threads depend only on the seed, the input and the program.
//!
//! `choices.rs` makes the seeded choices, and `syscalls.rs` and `passed.rs` list every system call. `spinning.rs`
//! preempts a thread that spins on memory: real time decides when that is noticed, but never where the thread stops.
//! `command.rs` serves `distlab run`, whose threads `switches/` schedules, and `host/` the commands of hosts. On other
//! platforms this crate is empty.
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::disallowed_types)] // for the wall clock
mod affinity;
mod blocking;
mod buffers;
mod choices;
mod clock;
mod command;
mod cpuid;
mod descriptors;
mod files;
mod futex;
mod handle;
mod host;
mod ids;
mod initial_stack;
mod kernel;
mod lifecycle;
mod passed;
mod paths;
mod scheduler;
mod signals;
mod sockets;
mod spinning;
mod start;
mod supervision;
mod switches;
mod syscalls;
#[cfg(test)]
mod tests;
mod timers;
mod tracee;
mod vdso;
mod watchdog;

use std::time::Duration;

use distlab_live::program::{self, Failure, Launch, Launcher, MAX_UNREAD_BYTES, Program};
use distlab_sim::Time;

use affinity::PinnedCaller;
pub use command::{Progress, TracedCommand};
use files::FileTimes;
use handle::Handle;
pub use host::{Event, EventKind, Machine, Moment, Request, Transcript};
use scheduler::Tracer;
use start::Mode;
pub use supervision::{Access, Supervision, Supervisor};
pub use switches::{Place, Schedule, Switch, SwitchId, SwitchKind};

/// Starts programs whose clocks, random numbers and threads are controlled by a tracer.
pub struct VirtualLauncher {
    /// The CPU time that a thread may use between two system calls.
    cpu_limit: Duration,
    file_times: FileTimes,
}

impl VirtualLauncher {
    /// Returns a launcher, or the reason why this system does not allow tracing.
    pub fn new() -> Result<Self, String> {
        let probe = Launch::new(vec![start::SHELL.into()], "/".into());
        let mut launcher = Self { cpu_limit: Duration::from_secs(10), file_times: FileTimes::default() };
        launcher.launch(&probe).map_err(|failure| format!("a traced process {failure}"))?;
        Ok(launcher)
    }
}

impl Launcher for VirtualLauncher {
    fn launch(&mut self, launch: &Launch) -> Result<Box<dyn Program>, Failure> {
        let handle = Handle::start(launch, Mode::Node, self.file_times.clone(), self.cpu_limit)?;
        Ok(Box::new(VirtualProgram { handle, input: Vec::new(), unread_bytes: 0 }))
    }
}

/// A node's program under a tracer.
struct VirtualProgram {
    handle: Handle,
    /// The input since the last `advance`.
    input: Vec<u8>,
    /// The amount of earlier input that the tracer still holds.
    unread_bytes: usize,
}

impl Program for VirtualProgram {
    fn pid(&self) -> Option<u32> {
        self.handle.root.map(|root| root.as_raw() as u32)
    }

    fn send(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        if self.unread_bytes + self.input.len() + bytes.len() > MAX_UNREAD_BYTES {
            return Err(Failure::Unread);
        }
        self.input.extend_from_slice(bytes);
        Ok(())
    }

    fn advance(&mut self, now: Time, output: &mut Vec<u8>) -> Result<Option<Time>, Failure> {
        let caller = PinnedCaller::new();
        let (input, core) = (std::mem::take(&mut self.input), caller.core);
        let run = move |tracer: &mut Tracer| {
            tracer.move_to(core);
            tracer.streams.input.extend(&input);
            (tracer.advance(now), std::mem::take(&mut tracer.streams.output), tracer.streams.input.len())
        };
        let (deadline, new_output, unread_bytes) = self.handle.call(run, &mut || false)?;
        output.extend_from_slice(&new_output);
        self.unread_bytes = unread_bytes;
        deadline
    }

    fn set_paused(&mut self, _paused: bool) -> Result<(), Failure> {
        Ok(()) // the program runs only during `advance`
    }
}
