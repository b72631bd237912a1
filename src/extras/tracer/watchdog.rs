//! Ends a program that keeps virtual time from advancing.
use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicI32, AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Duration;

use distlab_sim::Time;
use nix::sys::signal::{Signal, kill};
use nix::time::{ClockId, clock_getcpuclockid};
use nix::unistd::Pid;

use super::clock::{MILLISECOND, SECOND};
use super::tracee::Call;
use crate::program::Failure;

const PERIOD: Duration = Duration::from_millis(10);

/// The unit of CPU times in `/proc`.
const TICK: Duration = Duration::from_millis(10);

/// A busy program has its CPU time read once in this many stops.
const STOPS_PER_SAMPLE: u64 = 31;

/// A shorter wait does not end a busy period, because the threads of a runtime wait briefly for each other.
const LONG_WAIT: Time = 20 * MILLISECOND;

/// The progress of a tracer, shared with the thread that waits for it.
#[derive(Default)]
pub struct Watchdog {
    pub limit: Duration,
    /// The id of the thread that was resumed last.
    running: AtomicI32,
    resumptions: AtomicU64,
    /// The value of `resumptions` when that thread was last seen to run for long.
    suspect: AtomicU64,
    /// The reason why the program has ended, or why the watchdog has killed that thread's process.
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

    /// Returns `true` if the running thread has used much CPU time since it was resumed.
    pub fn suspects_spin(&self) -> bool {
        self.suspect.load(Relaxed) == self.resumptions.load(Relaxed)
    }

    /// Waits for the tracer's response. Time in which the program waits for a core or a disk does not count.
    pub fn receive<R>(
        &self,
        responses: &Receiver<R>,
        waker: Pid,
        is_cancelled: &mut dyn FnMut() -> bool,
    ) -> Option<R> {
        let mut next_probe = TICK;
        let (mut observed, mut cpu_before, mut blocked) = (None, None, Duration::ZERO);
        loop {
            match responses.recv_timeout(PERIOD) {
                Err(RecvTimeoutError::Timeout) => {}
                result => return result.ok(),
            }
            let thread = Pid::from_raw(self.running.load(Relaxed));
            let progress = (thread, self.resumptions.load(Relaxed));
            if observed.replace(progress) != Some(progress) {
                (cpu_before, blocked, next_probe) = (None, Duration::ZERO, TICK);
                continue;
            }
            let Some((is_sleeping, cpu)) = activity(thread) else { continue };
            let used = cpu.saturating_sub(*cpu_before.get_or_insert(cpu));
            if is_sleeping {
                blocked += PERIOD;
            } else if used >= next_probe {
                next_probe = (4 * used).min(used + self.limit / 8);
                self.suspect.store(progress.1, Relaxed);
                let _ = kill(waker, Signal::SIGWINCH);
            }
            let seconds = self.limit.as_secs_f64();
            let problem = if used >= self.limit {
                format!("used {seconds} s of CPU time without a system call, so virtual time cannot advance")
            } else if blocked >= self.limit {
                format!("was blocked for {seconds} s in a system call that virtual time does not support")
            } else if is_cancelled() {
                "was interrupted".into()
            } else {
                continue;
            };
            let failure = if used >= self.limit { Failure::CpuLimit } else { Failure::Unsupported };
            let _ = self.failure.set(failure(problem));
            let _ = kill(thread, Signal::SIGKILL);
        }
    }
}

/// Up to one second of virtual time without a long wait. Limiting its CPU time catches an endless
/// computation that makes occasional system calls, for example in a garbage collector.
#[derive(Default)]
pub struct BusyPeriod {
    start: Time,
    stops: u64,
    /// The CPU time of each process when it was last sampled.
    cpu_before: BTreeMap<Pid, Duration>,
    /// The CPU time of all processes in this period, including those that have ended.
    used: Duration,
}

impl BusyPeriod {
    /// Records that all threads wait, for `duration` unless input arrives.
    pub fn record_wait(&mut self, duration: Time) {
        if duration >= LONG_WAIT {
            self.stops = 0;
        }
    }

    /// Records a new process, all of whose CPU time counts.
    pub fn record_start(&mut self, process: Pid) {
        self.cpu_before.insert(process, Duration::ZERO);
    }

    /// Takes the last sample of a process that is about to exit.
    pub fn record_call(&mut self, call: &Call) {
        if call.number() == nix::libc::SYS_exit_group {
            self.sample(call.process);
        }
    }

    fn sample(&mut self, process: Pid) {
        if let Ok(cpu) = clock_getcpuclockid(process).and_then(ClockId::now).map(Duration::from) {
            self.used += cpu.saturating_sub(self.cpu_before.insert(process, cpu).unwrap_or(cpu));
        }
    }

    /// Counts a stop of `process`, and fails if the program has exceeded the watchdog's limit in this period.
    pub fn check(&mut self, process: Pid, now: Time, watchdog: &Watchdog) -> Result<(), Failure> {
        if self.stops == 0 || now - self.start >= SECOND {
            *self = Self { start: now, ..Self::default() };
        }
        self.stops += 1;
        if self.stops.is_multiple_of(STOPS_PER_SAMPLE) {
            self.sample(process);
        }
        if self.used >= watchdog.limit {
            let seconds = watchdog.limit.as_secs_f64();
            let problem = format!("used {seconds} s of CPU time within one second of virtual time");
            return Err(Failure::CpuLimit(problem));
        }
        Ok(())
    }
}

/// Returns the failure of a program that cannot run in virtual time.
pub fn needs_real_clock(problem: &str) -> Failure {
    Failure::Unsupported(problem.into())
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
