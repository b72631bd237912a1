//! The virtual clocks of a program, and the costs that make time pass while it spins.
use distlab_sim::Time;
use nix::libc;

pub const MICROSECOND: Time = 1_000;
pub const MILLISECOND: Time = 1_000_000;
pub const SECOND: Time = 1_000_000_000;

/// The deadline of a wait without a timeout.
pub const NEVER: Time = Time::MAX;

/// Deadlines from this time on, which is after 146 years, stand for "no timeout".
pub const HORIZON: Time = 1 << 62;

/// The wall clock at time 0: 2025-01-01 00:00:00 UTC.
pub const REALTIME_ORIGIN: Time = 1_735_689_600 * SECOND;
const MONOTONIC_ORIGIN: Time = 1000 * SECOND;

/// An empty poll is a sure sign of busy waiting, so its cost grows fast.
const MAX_POLL_COST: Time = 500 * MICROSECOND;
const POLLS_PER_DOUBLING: u64 = 32;

/// Programs that work also read the clock and make calls, so those costs grow slowly, and stay small.
const MAX_WORK_COST: Time = 16 * MICROSECOND;
const READINGS_PER_DOUBLING: u64 = 32_000;

/// A thread that reads the clock this often without another call may be waiting for another thread.
const READINGS_PER_SPIN: u64 = 32;

/// The number of consecutive system calls that take no time. Calls are free at first so that a run does not depend
/// on the state of caches, such as Python's compiled modules.
const FREE_CALLS: u64 = 50_000;
const CALLS_PER_DOUBLING: u64 = 200_000;

/// Returns the least cost, doubled `times` times. .NET calibrates a loop until it takes more than a microsecond.
fn doubled(times: u64) -> Time {
    (MICROSECOND + 1) << times.min(16)
}

/// Returns `true` if the clock with this POSIX id shows the date, and so can jump.
pub fn is_wall_clock(clock: i32) -> bool {
    matches!(
        clock,
        libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE | libc::CLOCK_REALTIME_ALARM | libc::CLOCK_TAI
    )
}

#[derive(Default)]
pub struct Clock {
    /// The program's time, which is slightly ahead of the world's after it was charged.
    pub now: Time,
    /// The sum of all charges, which serves as CPU time.
    pub used: Time,
    /// The number of inputs, outputs and wake-ups.
    pub progress: u64,
    /// The number of all system calls.
    pub total_calls: u64,
    offset: Time,
    /// The wall clock at time 0.
    wall_origin: Time,
    /// The number of empty polls since the last input, output or wake-up of a thread.
    polls: u64,
    /// The number of clock readings since the program last waited.
    readings: u64,
    /// The number of system calls since the program last waited.
    calls: u64,
    /// The number of clock readings since the last system call of another kind.
    streak: u64,
    /// The value of `streak` before the present call.
    streak_before_call: u64,
}

impl Clock {
    pub fn new(now: Time, offset: Time) -> Self {
        Self { now, offset, wall_origin: REALTIME_ORIGIN + offset, ..Self::default() }
    }

    /// Makes the wall clock read `unix_time` at `time`, and returns the nanoseconds by which it jumps ahead.
    pub fn set_wall_clock(&mut self, time: Time, unix_time: Time) -> i64 {
        let old = std::mem::replace(&mut self.wall_origin, unix_time.saturating_sub(time));
        self.wall_origin.wrapping_sub(old) as i64
    }

    /// Returns the value of the clock with the POSIX id `clock`.
    pub fn read(&self, clock: i32) -> Time {
        match clock {
            _ if is_wall_clock(clock) => self.now.saturating_add(self.wall_origin),
            ..0 | libc::CLOCK_PROCESS_CPUTIME_ID | libc::CLOCK_THREAD_CPUTIME_ID => self.used,
            _ => self.now.saturating_add(MONOTONIC_ORIGIN + self.offset),
        }
    }

    /// Returns the time after `duration`.
    pub fn after(&self, duration: Time) -> Time {
        self.now.saturating_add(duration)
    }

    /// Returns the time at which `clock` reaches `value`, or the present if it has.
    pub fn when(&self, clock: i32, value: Time) -> Time {
        self.after(value.saturating_sub(self.read(clock)))
    }

    /// Returns the time that remains until `deadline`.
    pub fn until(&self, deadline: Time) -> Time {
        deadline.saturating_sub(self.now)
    }

    /// Charges an empty poll.
    pub fn charge_poll(&mut self) {
        self.spend(doubled(self.polls / POLLS_PER_DOUBLING).min(MAX_POLL_COST));
        self.polls += 1;
    }

    /// Returns the present cost of a clock reading.
    pub fn reading_cost(&self) -> Time {
        doubled(self.readings / READINGS_PER_DOUBLING).min(MAX_WORK_COST)
    }

    /// Charges `count` clock readings at `cost` each.
    pub fn charge_readings(&mut self, count: u64, cost: Time) {
        self.readings += count;
        self.streak += count;
        self.spend(count * cost);
    }

    /// Charges the present call as a clock reading. Returns `true` if its thread seems to spin, and must yield:
    /// otherwise its readings would let time pass while the thread that it waits for is ready.
    pub fn charge_reading_call(&mut self) -> bool {
        self.charge_readings(1, self.reading_cost());
        let spins = self.streak_before_call >= READINGS_PER_SPIN;
        self.streak = if spins { 0 } else { self.streak_before_call + 1 };
        spins
    }

    /// Charges a system call of any kind.
    pub fn charge_call(&mut self) {
        self.calls += 1;
        self.total_calls += 1;
        self.streak_before_call = std::mem::take(&mut self.streak);
        if let Some(excess) = self.calls.checked_sub(FREE_CALLS) {
            self.spend(doubled(excess / CALLS_PER_DOUBLING).min(MAX_WORK_COST));
        }
    }

    /// Advances the time by `cost`, which counts as CPU time.
    pub fn spend(&mut self, cost: Time) {
        self.now = self.after(cost);
        self.used += cost;
    }

    /// Records input, output or a wake-up, after which polls are cheap again.
    pub fn record_progress(&mut self) {
        (self.polls, self.progress) = (0, self.progress + 1);
    }

    /// Records that all threads wait.
    pub fn record_idle(&mut self) {
        (self.polls, self.readings, self.calls) = (0, 0, 0);
    }
}
