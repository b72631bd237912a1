//! Kills a program whose running thread does not return to the tracer.
use std::sync::OnceLock;
use std::sync::atomic::{AtomicI32, AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::Response;
use crate::program::Failure;

const PERIOD: Duration = Duration::from_millis(100);

/// The unit of CPU times in `/proc`.
const TICK: Duration = Duration::from_millis(10);

/// The progress of a tracer, shared with the thread that waits for it.
#[derive(Default)]
pub struct Watchdog {
    limit: Duration,
    /// The id of the thread that was resumed last.
    running: AtomicI32,
    resumptions: AtomicU64,
    /// The reason why the watchdog killed that thread's process.
    pub failure: OnceLock<Failure>,
}

impl Watchdog {
    pub fn new(limit: Duration) -> Self {
        Self { limit, ..Self::default() }
    }

    /// Records that the tracer resumes `thread`.
    pub fn record(&self, thread: Pid) {
        self.running.store(thread.as_raw(), Relaxed);
        self.resumptions.fetch_add(1, Relaxed);
    }

    /// Waits for the tracer's response. Time in which the program waits for a core or a disk does not count.
    pub fn receive(&self, responses: &Receiver<Response>) -> Option<Response> {
        let (mut observed, mut cpu_before, mut blocked) = (None, Duration::ZERO, Duration::ZERO);
        loop {
            match responses.recv_timeout(PERIOD) {
                Err(RecvTimeoutError::Timeout) => {}
                result => return result.ok(),
            }
            let thread = Pid::from_raw(self.running.load(Relaxed));
            let progress = (thread, self.resumptions.load(Relaxed));
            let Some((is_sleeping, cpu)) = activity(thread) else { continue };
            if observed.replace(progress) != Some(progress) {
                (cpu_before, blocked) = (cpu, Duration::ZERO);
            } else if is_sleeping {
                blocked += PERIOD;
            }
            let seconds = self.limit.as_secs_f64();
            let problem = if cpu >= cpu_before + self.limit {
                format!("used {seconds} s of CPU time without a system call, so virtual time cannot advance")
            } else if blocked >= self.limit {
                format!("was blocked for {seconds} s in a system call that virtual time does not support")
            } else {
                continue;
            };
            let _ = self.failure.set(needs_real_clock(&problem));
            let _ = kill(thread, Signal::SIGKILL);
        }
    }
}

/// Returns the failure of a program that cannot run in virtual time.
pub fn needs_real_clock(problem: &str) -> Failure {
    Failure::Other(format!("{problem}; use the real clock (--clock real)"))
}

/// Returns whether `thread` sleeps in the kernel, and the CPU time that it has used.
fn activity(thread: Pid) -> Option<(bool, Duration)> {
    let stat = std::fs::read(format!("/proc/{thread}/task/{thread}/stat")).ok()?;
    let stat = String::from_utf8_lossy(&stat);
    let mut fields = stat.rsplit_once(')')?.1.split_whitespace();
    let is_sleeping = fields.next()? == "S";
    let ticks: u32 = fields.skip(10).take(2).filter_map(|field| field.parse::<u32>().ok()).sum();
    Some((is_sleeping, TICK * ticks))
}
