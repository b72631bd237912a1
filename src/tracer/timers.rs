//! Sleeps, alarms and timerfds in virtual time.
//!
//! A timerfd is replaced by an eventfd, which behaves the same in reads and polls. The tracer adds expirations to it
//! by injecting a `write` before the next system call of the process.
use distlab_sim::Time;
use nix::errno::Errno;
use nix::libc;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::clock::{MICROSECOND, NEVER, SECOND};
use super::scheduler::{State, Tracer};
use super::tracee::TimeFormat::{self, Timespec, Timeval};
use super::tracee::{Call, Result};

/// A timeout up to this length, which is Linux's default timer slack, is a way to spin.
const SHORT_SLEEP: Time = 50 * MICROSECOND;

/// The durations of consecutive short sleeps. Go's monitor thread would otherwise sleep 50 times after each message.
const BACKOFF_MICROSECONDS: [Time; 5] = [50, 50, 200, 1000, 5000];

pub struct Timer {
    pub process: Pid,
    /// The number of the timerfd, or `None` for the timer that sends `SIGALRM`.
    pub descriptor: Option<i32>,
    pub deadline: Time,
    clock: i32,
    /// The period, or 0 for a timer that fires once.
    interval: Time,
    /// The expirations that have not been added to the eventfd.
    expirations: u64,
}

impl Timer {
    fn new(process: Pid, descriptor: Option<i32>, clock: i32) -> Self {
        Self { process, descriptor, deadline: NEVER, clock, interval: 0, expirations: 0 }
    }

    fn remaining(&self, now: Time) -> Time {
        if self.deadline == NEVER { 0 } else { self.deadline.saturating_sub(now) }
    }
}

impl Tracer {
    /// Returns the time at which a wait until `deadline` ends, which is later if the thread spins.
    pub fn with_slack(&mut self, call: &Call, deadline: Time) -> Result<Time> {
        let is_short = self.clock.until(deadline) <= SHORT_SLEEP;
        let thread = self.thread(call.thread)?;
        let earlier = std::mem::take(&mut thread.short_sleeps);
        if !is_short {
            return Ok(deadline.saturating_add(self.choices.timer_slack()));
        }
        thread.short_sleeps = (earlier + 1).min(BACKOFF_MICROSECONDS.len() - 1);
        Ok(self.clock.after(BACKOFF_MICROSECONDS[earlier] * MICROSECOND))
    }

    /// Handles a sleep, given the arguments of `clock_nanosleep`.
    pub fn sleep(&mut self, call: &Call, [clock, flags, request, remainder]: [u64; 4]) -> Result<()> {
        let time = call.read_time(request, Timespec)?;
        let (deadline, remainder) = match flags as i32 & libc::TIMER_ABSTIME {
            0 => (self.clock.after(time), remainder),
            _ => (self.clock.when(clock as i32, time), 0),
        };
        self.park_with_timeout(call, State::Sleeping(remainder), deadline)?;
        call.finish(0)
    }

    /// Parks a thread in an emulated wait. If the timeout has already expired, the wait is an empty poll.
    pub fn park_with_timeout(&mut self, call: &Call, state: State, deadline: Time) -> Result<()> {
        if deadline <= self.clock.now {
            self.yield_after_poll(call.thread);
        } else {
            let deadline = self.with_slack(call, deadline)?;
            self.park(call.thread, state, deadline);
        }
        Ok(())
    }

    pub fn fire_timers(&mut self) {
        let now = self.clock.now;
        for timer in self.timers.iter_mut().filter(|timer| timer.deadline <= now) {
            let count = (now - timer.deadline).checked_div(timer.interval).unwrap_or(0) + 1;
            timer.deadline = match timer.interval {
                0 => NEVER,
                interval => timer.deadline.saturating_add(interval.saturating_mul(count)),
            };
            if timer.descriptor.is_some() {
                timer.expirations += count;
                self.retry_blocked = true;
            } else {
                let _ = kill(timer.process, Signal::SIGALRM);
                self.check_signals = true;
            }
        }
    }

    /// Updates one expired timerfd of the calling process. Returns `true` if it did, and `call` will be repeated.
    pub fn flush_timerfd(&mut self, call: &Call) -> Result<bool> {
        let expired =
            self.timers.iter_mut().find(|timer| timer.process == call.process && timer.expirations > 0);
        let Some(Timer { descriptor: Some(descriptor), expirations, .. }) = expired else { return Ok(false) };
        call.write(call.scratch(8), &std::mem::take(expirations).to_le_bytes())?;
        let write = call.replaced(libc::SYS_write, &[*descriptor as u64, call.scratch(8), 8]);
        self.execute(&write)?;
        self.retry_blocked = true;
        call.rewind().map(|()| true)
    }

    /// Handles the calls that create, read and set timers.
    pub fn timer_call(&mut self, call: &Call) -> Result<()> {
        let [first, second, third, fourth, ..] = call.arguments();
        let descriptor = Some(first as i32);
        let mut result = 0;
        match call.number() {
            libc::SYS_timerfd_create => {
                result = self.execute(&call.replaced(libc::SYS_eventfd2, &[0, second]))?;
                if result >= 0 {
                    self.timers.push(Timer::new(call.process, Some(result as i32), first as i32));
                }
            }
            libc::SYS_timerfd_gettime => self.exchange_timer(call, descriptor, Timespec, [0, 0, second])?,
            libc::SYS_timerfd_settime => {
                self.exchange_timer(call, descriptor, Timespec, [second, third, fourth])?;
                self.attempt(&call.replaced(libc::SYS_read, &[first, call.scratch(8), 8]))?; // resets the count
            }
            libc::SYS_alarm => {
                let (now, seconds) = (self.clock.now, u64::from(first as u32));
                let deadline = if seconds == 0 { NEVER } else { self.clock.after(seconds * SECOND) };
                let index = self.timer_index(call, None)?;
                let timer = &mut self.timers[index];
                result = timer.remaining(now).div_ceil(SECOND) as i64;
                (timer.deadline, timer.interval) = (deadline, 0);
            }
            _ if first as i32 != libc::ITIMER_REAL => return call.fail(Errno::ENOSYS), // timers of CPU time
            libc::SYS_getitimer => self.exchange_timer(call, None, Timeval, [0, 0, second])?,
            _ => self.exchange_timer(call, None, Timeval, [0, second, third])?,
        }
        call.finish(result)
    }

    fn timer_index(&mut self, call: &Call, descriptor: Option<i32>) -> Result<usize> {
        match self
            .timers
            .iter()
            .position(|timer| (timer.process, timer.descriptor) == (call.process, descriptor))
        {
            Some(index) => Ok(index),
            None if descriptor.is_some() => Err(Errno::EINVAL.into()),
            None => {
                self.timers.push(Timer::new(call.process, None, libc::CLOCK_MONOTONIC));
                Ok(self.timers.len() - 1)
            }
        }
    }

    /// Loads a timer's setting from the address `new`, and stores the previous one at `old`. Either may be null.
    fn exchange_timer(
        &mut self,
        call: &Call,
        descriptor: Option<i32>,
        format: TimeFormat,
        [flags, new, old]: [u64; 3],
    ) -> Result<()> {
        let index = self.timer_index(call, descriptor)?;
        let timer = &mut self.timers[index];
        let (interval, remaining) = (timer.interval, timer.remaining(self.clock.now));
        if new != 0 {
            timer.interval = call.read_time(new, format)?;
            timer.deadline = match call.read_time(new + 16, format)? {
                0 => NEVER,
                value if flags as i32 & libc::TFD_TIMER_ABSTIME != 0 => self.clock.when(timer.clock, value),
                value => self.clock.after(value),
            };
        }
        if old != 0 {
            call.write_time(old, interval, format)?;
            call.write_time(old + 16, remaining, format)?;
        }
        Ok(())
    }
}
