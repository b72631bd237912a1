//! Runs unmodified programs deterministically in virtual time, with ptrace and a seccomp filter.
//!
//! Each program has a tracer thread, because only the thread that attached may use ptrace. The caller of
//! [`Program::advance`] waits for that thread and serves as its watchdog. The tracer keeps three invariants:
//!
//! 1. At most one thread of the program and its descendants runs at a time, and none between calls of `advance`.
//! 2. No thread waits in the kernel. Sleeps and futexes are emulated. Any other call that would block is
//!    interrupted, and is restarted after each event that could let it complete.
//! 3. Clocks, random numbers and the order of threads depend only on the seed, the input and the program.
mod affinity;
mod blocking;
mod clock;
mod descriptors;
mod futex;
mod lifecycle;
mod scheduler;
mod signals;
mod start;
mod syscalls;
#[cfg(test)]
mod tests;
mod timers;
mod tracee;
mod vdso;
mod watchdog;

use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, Sender};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use distlab_sim::Time;

use crate::program::{Failure, Launch, Launcher, MAX_UNREAD_BYTES, Program};
use affinity::PinnedCaller;
use scheduler::Tracer;
use watchdog::Watchdog;

/// Starts programs whose clocks, random numbers and threads are controlled by a tracer.
pub struct VirtualLauncher {
    /// The CPU time that a thread may use between two system calls.
    cpu_limit: Duration,
}

impl VirtualLauncher {
    /// Returns a launcher, or the reason why this system does not allow tracing.
    pub fn new() -> Result<Self, String> {
        let probe = Launch {
            node: 0,
            command: vec![start::SHELL.into()],
            folder: "/".into(),
            log: "/dev/null".into(),
            now: 0,
            seed: 0,
            clock_offset: 0,
        };
        let mut launcher = Self { cpu_limit: Duration::from_secs(10) };
        launcher.launch(&probe).map_err(|failure| format!("a traced process {failure}"))?;
        Ok(launcher)
    }
}

impl Launcher for VirtualLauncher {
    fn launch(&mut self, launch: &Launch) -> Result<Box<dyn Program>, Failure> {
        let (requests, request_receiver) = mpsc::channel();
        let (response_sender, responses) = mpsc::channel();
        let (start_sender, started) = mpsc::channel();
        let watchdog = Arc::new(Watchdog::new(self.cpu_limit));
        let (launch, shared) = (launch.clone(), watchdog.clone());
        let trace = move || match Tracer::start(&launch, shared) {
            Ok(tracer) => {
                let _ = start_sender.send(Ok(tracer.root.as_raw() as u32));
                serve(tracer, &request_receiver, &response_sender);
            }
            Err(failure) => drop(start_sender.send(Err(failure))),
        };
        let thread = thread::Builder::new().name("distlab-tracer".into()).spawn(trace);
        let thread = thread.map_err(|error| Failure::Start(error.to_string()))?;
        Ok(Box::new(VirtualProgram {
            pid: started.recv().map_err(|_| tracer_lost())??,
            input: Vec::new(),
            unread_bytes: 0,
            failure: None,
            requests,
            responses,
            watchdog,
            thread: Some(thread),
        }))
    }
}

enum Request {
    Advance { now: Time, input: Vec<u8>, core: Option<usize> },
    Kill,
}

struct Response {
    deadline: Result<Option<Time>, Failure>,
    output: Vec<u8>,
    unread_bytes: usize,
}

/// Executes requests on the tracer thread until the program fails or is dropped.
fn serve(mut tracer: Tracer, requests: &Receiver<Request>, responses: &Sender<Response>) {
    let mut current_core = None;
    while let Ok(Request::Advance { now, input, core }) = requests.recv() {
        if let Some(core) = core
            && current_core.replace(core) != Some(core)
        {
            affinity::pin_with(tracer.threads.iter().map(|thread| thread.id), core);
        }
        tracer.streams.input.extend(&input);
        let deadline = tracer.advance(now);
        let failed = deadline.is_err();
        let output = std::mem::take(&mut tracer.streams.output);
        let response = Response { deadline, output, unread_bytes: tracer.streams.input.len() };
        if responses.send(response).is_err() || failed {
            return;
        }
    }
}

fn tracer_lost() -> Failure {
    Failure::Other("lost its tracer, which is a bug in distlab".into())
}

/// The handle of a tracer thread.
struct VirtualProgram {
    pid: u32,
    /// The input since the last `advance`.
    input: Vec<u8>,
    /// The amount of earlier input that the tracer still holds.
    unread_bytes: usize,
    failure: Option<Failure>,
    requests: Sender<Request>,
    responses: Receiver<Response>,
    watchdog: Arc<Watchdog>,
    thread: Option<JoinHandle<()>>,
}

impl Program for VirtualProgram {
    fn pid(&self) -> Option<u32> {
        Some(self.pid)
    }

    fn send(&mut self, bytes: &[u8]) -> Result<(), Failure> {
        if self.unread_bytes + self.input.len() + bytes.len() > MAX_UNREAD_BYTES {
            return Err(Failure::Unread);
        }
        self.input.extend_from_slice(bytes);
        Ok(())
    }

    fn advance(&mut self, now: Time, output: &mut Vec<u8>) -> Result<Option<Time>, Failure> {
        if let Some(failure) = &self.failure {
            return Err(failure.clone());
        }
        let caller = PinnedCaller::new();
        let request = Request::Advance { now, input: std::mem::take(&mut self.input), core: caller.core };
        self.requests.send(request).map_err(|_| tracer_lost())?;
        let response = self.watchdog.receive(&self.responses).ok_or_else(tracer_lost)?;
        output.extend_from_slice(&response.output);
        self.unread_bytes = response.unread_bytes;
        response.deadline.inspect_err(|failure| self.failure = Some(failure.clone()))
    }

    fn set_paused(&mut self, _paused: bool) -> Result<(), Failure> {
        Ok(()) // the program runs only during `advance`
    }
}

impl Drop for VirtualProgram {
    fn drop(&mut self) {
        let _ = self.requests.send(Request::Kill);
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}
