//! Timerfds, POSIX timers, interval timers and alarms in virtual time.
//!
//! A timerfd is the reading end of a pipe, which holds a token while the timer has expirations. So the timer belongs
//! to an open file description, and the kernel follows that through `dup`, `fork`, `exec` and `SCM_RIGHTS`.
use std::fs::File;
use std::io::Write;
use std::os::fd::AsFd;

use distlab_sim::Time;
use nix::errno::Errno;
use nix::libc::*;
use nix::poll::PollFlags;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::super::blocking::Interrupted;
use super::super::buffers::Buffers;
use super::super::clock::{Clock, HORIZON, MICROSECOND, NEVER, SECOND, is_wall_clock};
use super::super::descriptors::{Identity, Kind, identity_of, poll_now};
use super::super::scheduler::Tracer;
use super::super::signals::{bit, signal_sets};
use super::super::timers::valid_clock;
use super::super::tracee::TimeFormat::{self, Timespec, Timeval};
use super::super::tracee::{Call, Result, required};

/// The name by which calls refer to a timer.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Name {
    Descriptor(Identity),
    Interval(Pid, Signal),
    Posix(Pid, i32),
}

/// The signal of a POSIX timer.
#[derive(Clone, Copy)]
struct Event {
    signal: i32,
    value: u64,
    thread: Option<Pid>,
}

pub struct Timer {
    /// The time at which the tracer must fire it, or `NEVER`.
    pub deadline: Time,
    /// Whether it was set to a time of the wall clock.
    pub follows_wall_clock: bool,
    name: Name,
    clock: i32,
    /// The next expiration, in CPU time for a clock of that, or `NEVER`.
    expiry: Time,
    /// The period, or 0 for a timer that fires once.
    interval: Time,
    /// The expirations that the program has not seen.
    expirations: u64,
    /// The expirations beyond the first for which the last signal stands.
    overruns: i32,
    /// The writing end of a timerfd.
    pipe: Option<File>,
    event: Option<Event>,
}

impl Timer {
    fn new(name: Name, clock: i32) -> Self {
        let (follows_wall_clock, interval, expirations, overruns, pipe, event) = Default::default();
        let (deadline, expiry) = (NEVER, NEVER);
        Self {
            deadline,
            follows_wall_clock,
            name,
            clock,
            expiry,
            interval,
            expirations,
            overruns,
            pipe,
            event,
        }
    }

    /// Moves the expiration, if it is a time of the wall clock, which has jumped ahead by `jump` nanoseconds.
    pub fn on_clock_jump(&mut self, jump: i64) {
        if self.follows_wall_clock && self.expiry < HORIZON {
            self.set_expiry(self.expiry.saturating_add_signed(-jump));
        }
    }

    /// Returns `true` if the timer ends with `process`.
    pub fn belongs_to(&self, process: Pid) -> bool {
        matches!(self.name, Name::Interval(owner, _) | Name::Posix(owner, _) if owner == process)
    }

    fn counts_cpu_time(&self) -> bool {
        matches!(self.clock, ..0 | CLOCK_PROCESS_CPUTIME_ID | CLOCK_THREAD_CPUTIME_ID)
    }

    fn now(&self, clock: &Clock) -> Time {
        if self.counts_cpu_time() { clock.used } else { clock.now }
    }

    fn remaining(&self, clock: &Clock) -> Time {
        if self.expiry == NEVER { 0 } else { self.expiry.saturating_sub(self.now(clock)).max(MICROSECOND) }
    }

    fn set_expiry(&mut self, expiry: Time) {
        let is_readable = self.pipe.is_some() && self.expirations > 0; // more expirations wake no thread
        (self.expiry, self.deadline) =
            (expiry, if is_readable || self.counts_cpu_time() { NEVER } else { expiry });
    }

    fn is_closed(&self) -> bool {
        self.pipe.as_ref().is_some_and(|pipe| poll_now(pipe.as_fd()).contains(PollFlags::POLLERR))
    }
}

impl Tracer {
    pub fn fire_timers(&mut self) {
        for index in 0..self.timers.len() {
            let timer = &mut self.timers[index];
            let Some(late) = timer.now(&self.clock).checked_sub(timer.expiry) else { continue };
            let count = late.checked_div(timer.interval).unwrap_or(0) + 1;
            timer.expirations += count;
            timer.set_expiry(match timer.interval {
                0 => NEVER,
                interval => timer.expiry.saturating_add(interval.saturating_mul(count)),
            });
            match (timer.name, timer.pipe.as_ref(), timer.event) {
                (_, Some(mut pipe), _) if timer.expirations == count && !timer.is_closed() => {
                    self.retry_blocked |= pipe.write(&[0; 8]).is_ok();
                }
                (Name::Interval(process, signal), ..) => self.check_signals |= kill(process, signal).is_ok(),
                (Name::Posix(process, id), _, Some(Event { signal, value, thread })) => {
                    let pending = || signal_sets(thread.unwrap_or(process), ["SigPnd:", "ShdPnd:"]);
                    let is_queued =
                        timer.expirations > count && pending().iter().any(|set| set & bit(signal) != 0);
                    timer.expirations = if is_queued { timer.expirations } else { count };
                    timer.overruns = (timer.expirations - 1).try_into().unwrap_or(i32::MAX);
                    let information = [signal, 0, SI_TIMER, 0, id, 0, value as i32, (value >> 32) as i32];
                    self.check_signals |=
                        !is_queued && self.queue_signal(process, thread, information).is_ok();
                }
                _ => {}
            }
        }
    }

    /// Records that a process has taken the signal of the timer whose id is at `id`, and writes its `overruns`.
    pub fn on_timer_signal(&mut self, call: &Call, id: u64, overruns: u64) -> Result<()> {
        let name = Name::Posix(call.process, i32::from_le_bytes(call.read(id)?));
        let Ok(index) = self.timer_index(name) else { return Ok(()) };
        self.timers[index].expirations = 0;
        call.write(overruns, &self.timers[index].overruns.to_le_bytes())
    }

    /// Drops the timers that end when a process executes a program or exits.
    pub fn release_timers(&mut self, process: Pid) {
        self.timers.retain(|timer| !matches!(timer.name, Name::Posix(owner, _) if owner == process));
        self.drop_closed_timers();
    }

    pub fn drop_closed_timers(&mut self) {
        self.timers.retain(|timer| !timer.is_closed());
    }

    pub fn is_timerfd(&self, pipe: Identity) -> bool {
        self.timer_index(Name::Descriptor(pipe)).is_ok()
    }

    fn timer_index(&self, name: Name) -> Result<usize> {
        Ok(self.timers.iter().position(|timer| timer.name == name).ok_or(Errno::EINVAL)?)
    }

    pub fn read_timerfd(&mut self, call: &Call, pipe: Identity, earlier: Option<Interrupted>) -> Result<()> {
        let buffers = Buffers::of(call)?;
        if buffers.length() < 8 {
            return call.fail(Errno::EINVAL);
        }
        self.fire_timers();
        if !self.try_call(call, earlier)? {
            return Ok(());
        }
        let index = self.timer_index(Name::Descriptor(pipe))?;
        let timer = &mut self.timers[index];
        let count = std::mem::take(&mut timer.expirations);
        timer.set_expiry(timer.expiry);
        buffers.write(call, 0, &count.to_le_bytes())
    }

    /// Handles the calls that read, set and delete timers.
    pub fn timer_call(&mut self, call: &Call) -> Result<()> {
        let [first, second, third, fourth, ..] = call.arguments();
        let index = self.named_timer(call)?;
        match call.number() {
            SYS_timerfd_settime if second as i32 & !(TFD_TIMER_ABSTIME | TFD_TIMER_CANCEL_ON_SET) != 0 => {
                return call.fail(Errno::EINVAL);
            }
            SYS_timer_settime if third == 0 => return call.fail(Errno::EINVAL),
            SYS_timerfd_settime | SYS_timer_settime => {
                self.exchange_timer(call, index, Timespec, [second, required(third)?, fourth])?;
            }
            SYS_timerfd_gettime | SYS_timer_gettime => {
                self.exchange_timer(call, index, Timespec, [0, 0, required(second)?])?;
            }
            SYS_getitimer => self.exchange_timer(call, index, Timeval, [0, 0, required(second)?])?,
            SYS_setitimer => {
                let new = if second == 0 { self.write_argument(call, &[0; 32])? } else { second };
                self.exchange_timer(call, index, Timeval, [0, new, third])?;
            }
            SYS_timer_getoverrun => return call.finish(self.timers[index].overruns.into()),
            SYS_timer_delete => drop(self.timers.remove(index)),
            _ => {
                let (timer, seconds) = (&mut self.timers[index], u64::from(first as u32));
                let left = timer.remaining(&self.clock);
                timer.interval = 0;
                timer.set_expiry(if seconds == 0 { NEVER } else { self.clock.after(seconds * SECOND) });
                return call.finish((left.saturating_add(SECOND / 2) / SECOND).max(left.min(1)) as i64);
            }
        }
        call.finish(0)
    }

    /// Returns the index of the timer to which a call refers.
    fn named_timer(&mut self, call: &Call) -> Result<usize> {
        let (signal, clock) = match (call.number(), call.arguments()[0] as i32) {
            (SYS_alarm, _) | (SYS_getitimer | SYS_setitimer, ITIMER_REAL) => {
                (Signal::SIGALRM, CLOCK_MONOTONIC)
            }
            (SYS_getitimer | SYS_setitimer, ITIMER_VIRTUAL) => (Signal::SIGVTALRM, CLOCK_PROCESS_CPUTIME_ID),
            (SYS_getitimer | SYS_setitimer, ITIMER_PROF) => (Signal::SIGPROF, CLOCK_PROCESS_CPUTIME_ID),
            (SYS_getitimer | SYS_setitimer, _) => return Err(Errno::EINVAL.into()),
            (SYS_timerfd_gettime | SYS_timerfd_settime, _) => {
                return match self.kind(call, 0) {
                    Kind::Timer(pipe) => self.timer_index(Name::Descriptor(pipe)),
                    _ if call.descriptor_path(0).exists() => Err(Errno::EINVAL.into()),
                    _ => Err(Errno::EBADF.into()),
                };
            }
            (_, id) => return self.timer_index(Name::Posix(call.process, id)),
        };
        let name = Name::Interval(call.process, signal);
        if self.timer_index(name).is_err() {
            self.timers.push(Timer::new(name, clock));
        }
        self.timer_index(name)
    }

    pub fn create_timerfd(&mut self, call: &Call) -> Result<()> {
        let [clock, flags, ..] = call.arguments().map(|argument| argument as i32);
        if !matches!(clock, CLOCK_REALTIME | CLOCK_MONOTONIC | CLOCK_BOOTTIME..=CLOCK_BOOTTIME_ALARM)
            || flags & !(TFD_NONBLOCK | TFD_CLOEXEC) != 0
        {
            return call.fail(Errno::EINVAL);
        }
        self.make_call(call, SYS_pipe2, &[call.scratch(8), flags as u64])?;
        let ends = call.read_word(call.scratch(8))?;
        let (reader, writer) = (u64::from(ends as u32), ends >> 32);
        let pipe = File::options().write(true).open(call.with_argument(0, writer).descriptor_path(0));
        self.make_call(call, SYS_close, &[writer])?;
        let Ok((file, pipe)) = pipe.and_then(|pipe| Ok((pipe.metadata()?, pipe))) else {
            return self.make_call(call, SYS_close, &[reader]).and(Err(Errno::ENFILE.into()));
        };
        self.descriptors.insert((call.process, reader as i32), Kind::Timer(identity_of(&file)));
        self.timers
            .push(Timer { pipe: Some(pipe), ..Timer::new(Name::Descriptor(identity_of(&file)), clock) });
        call.finish(reader as i64)
    }

    pub fn create_posix_timer(&mut self, call: &Call) -> Result<()> {
        let [clock, sigevent, result, ..] = call.arguments();
        let id = self.kernel.posix_timers;
        let mut event = Some(Event { signal: SIGALRM, value: id as u64, thread: None });
        if sigevent != 0 {
            let (value, numbers) = call.read_pair(sigevent)?;
            let thread = Pid::from_raw(self.ids.real_id(i32::from_le_bytes(call.read(sigevent + 16)?)));
            let is_own = self.thread(thread).is_ok_and(|thread| thread.process == call.process);
            event = match ((numbers >> 32) as i32, numbers as i32) {
                (SIGEV_NONE, _) => None,
                (SIGEV_SIGNAL | SIGEV_THREAD, signal @ 1..=64) => Some(Event { signal, value, thread: None }),
                (SIGEV_THREAD_ID, signal @ 1..=64) if is_own => {
                    Some(Event { signal, value, thread: Some(thread) })
                }
                _ => return call.fail(Errno::EINVAL),
            };
        }
        let timer = Timer { event, ..Timer::new(Name::Posix(call.process, id), valid_clock(clock)?) };
        call.write(required(result)?, &id.to_le_bytes())?;
        self.kernel.posix_timers += 1;
        self.timers.push(timer);
        call.finish(0)
    }

    /// Loads a timer's setting from the address `new`, and stores the previous one at `old`. Either may be null.
    fn exchange_timer(
        &mut self,
        call: &Call,
        index: usize,
        format: TimeFormat,
        [flags, new, old]: [u64; 3],
    ) -> Result<()> {
        let timer = &mut self.timers[index];
        let (old_interval, remaining) = (timer.interval, timer.remaining(&self.clock));
        if new != 0 {
            let (interval, value) = (call.read_time(new, format)?, call.read_time(new + 16, format)?);
            let is_absolute = flags as i32 & TIMER_ABSTIME != 0;
            let origin = if is_absolute { self.clock.read(timer.clock) } else { 0 };
            timer.follows_wall_clock = is_absolute && is_wall_clock(timer.clock);
            let expiry = timer.now(&self.clock).saturating_add(value).saturating_sub(origin);
            let has_token = timer.pipe.is_some() && std::mem::take(&mut timer.expirations) > 0;
            timer.interval = if value == 0 && timer.pipe.is_none() { 0 } else { interval };
            timer.set_expiry(if value == 0 { NEVER } else { expiry });
            if has_token {
                self.attempt(&call.replaced(SYS_read, &[call.arguments()[0], call.scratch(8), 8]))?;
            }
        }
        if old != 0 {
            call.write_time(old, old_interval, format)?;
            call.write_time(old + 16, remaining, format)?;
        }
        Ok(())
    }
}
