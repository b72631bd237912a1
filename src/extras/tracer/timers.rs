//! Sleeps and timeouts in virtual time.
use distlab_sim::Time;
use nix::errno::Errno;
use nix::libc;

use super::clock::{HORIZON, MICROSECOND, SECOND, is_wall_clock};
use super::scheduler::{State, Tracer};
use super::tracee::TimeFormat::Timespec;
use super::tracee::{Call, Result};

/// A timeout up to this length, which is Linux's default timer slack, is a way to spin.
const SHORT_SLEEP: Time = 50 * MICROSECOND;

/// The durations of consecutive short sleeps. Go's monitor thread would otherwise sleep 50 times after each message.
const BACKOFF_MICROSECONDS: [Time; 5] = [50, 50, 200, 1000, 5000];

/// A wait for the wall clock looks for a jump each second, or after this fraction of its rest if that is longer.
const JUMP_CHECKS: Time = 4096;

/// Returns the id of a clock, or `EINVAL` if there is no such clock.
pub fn valid_clock(argument: u64) -> Result<i32> {
    match argument as i32 {
        clock @ (..=libc::CLOCK_BOOTTIME_ALARM | libc::CLOCK_TAI) => Ok(clock),
        _ => Err(Errno::EINVAL.into()),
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
        let (clock, time) = (valid_clock(clock)?, call.read_time(request, Timespec)?);
        match flags as i32 & libc::TIMER_ABSTIME {
            0 => self.park_with_timeout(call, State::Sleeping(remainder), self.clock.after(time))?,
            _ => self.park_until(call, State::Sleeping(0), clock, self.clock.when(clock, time))?,
        }
        call.finish(0)
    }

    /// Like [`park_with_timeout`](Self::park_with_timeout), for a deadline that was given as a value of `clock`.
    pub fn park_until(&mut self, call: &Call, state: State, clock: i32, deadline: Time) -> Result<()> {
        self.park_with_timeout(call, state, deadline)?;
        let thread = self.thread(call.thread)?;
        thread.follows_wall_clock = is_wall_clock(clock) && thread.deadline < HORIZON;
        Ok(())
    }

    /// Makes the wall clock read `unix_time` at `time`, and moves the deadlines that are times of that clock.
    pub fn set_wall_clock(&mut self, time: Time, unix_time: Time) {
        let jump = self.clock.set_wall_clock(time, unix_time);
        for thread in self.threads.iter_mut().filter(|thread| thread.follows_wall_clock) {
            thread.deadline = thread.deadline.saturating_add_signed(-jump);
        }
        self.timers.iter_mut().for_each(|timer| timer.on_clock_jump(jump));
    }

    /// Returns the time at which to look for a jump, if a deadline depends on the wall clock. A jump is no input of a node.
    pub fn next_jump_check(&self) -> Option<Time> {
        let waits =
            self.threads.iter().filter(|thread| thread.follows_wall_clock).map(|thread| thread.deadline);
        let timers = self.timers.iter().filter(|timer| timer.follows_wall_clock).map(|timer| timer.deadline);
        let earliest = waits.chain(timers).min().filter(|&deadline| deadline < HORIZON)?;
        Some(self.clock.after((self.clock.until(earliest) / JUMP_CHECKS).max(SECOND)))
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
}
