//! Follows each thread of a command from stop to stop, and handles the traps of switch points.
use distlab_sim::Time;
use nix::libc;
use nix::sys::ptrace;
use nix::sys::wait::WaitStatus;
use nix::unistd::Pid;

use super::super::clock::{MICROSECOND, MILLISECOND, SECOND};
use super::super::scheduler::{State, Tracer};
use super::super::tracee::{Call, Result, write_memory};
use super::countdown::{Countdown, updated_memory};
use super::image::Image;
use super::sites::Site;
use super::trampolines::{COUNTERS, Moved, read_counters, write_counters};
use super::{Explorer, Operation, Stop, ThreadRecord, hash};

/// The work after which a thread goes to the end of the queue. A system call counts as a microsecond.
const TIME_SLICE: Time = 500 * MICROSECOND;

/// A sample of a thread's speed ends after this many instructions or sites.
const SAMPLE_INSTRUCTIONS: u64 = 2000;
const SAMPLE_SITES: u64 = 12;

/// A timeout that is further away is taken for a watchdog, for which a thread's speed does not matter.
const NEAR_FUTURE: Time = 30 * SECOND;

/// Slowed work takes about ten times its real time, so that a stress test of fixed length is cheap.
/// Otherwise it is faster by this factor, so that it misses no timeout that it meets on a real core.
const SPEEDUP: Time = 16;

/// Sites make a tight loop ten times slower. Hot ones are removed once the work exceeds the CPU limit divided by this.
const CPU_LIMIT_DIVISOR: u32 = 32;

impl Explorer {
    /// Runs a thread like [`Tracer::resume`], with its own counters.
    pub(super) fn resume(
        &mut self,
        tracer: &mut Tracer,
        id: Pid,
        process: Pid,
    ) -> Result<Option<WaitStatus>> {
        let thread = self.threads.entry(id).or_default();
        if let Operation::Site(_) = std::mem::take(&mut thread.stop).operation {
            tracer.thread(id)?.spins = false; // the countdown finds it again
        }
        let Some(image) = self.images.get(&process).filter(|image| image.has_counters) else {
            return tracer.resume(id, process);
        };
        write_counters(id, thread.countdown.remaining)?;
        if tracer.thread(id)?.signal.is_some() {
            image.before_signal(Call::of(id, process)?)?;
        }
        if let Some((address, value)) = thread.update.take() {
            let _ = write_memory(id, address, &value);
        }
        if std::mem::take(&mut thread.needs_sample)
            && let Some(status) = sample(tracer, &Call::of(id, process)?, &mut thread.countdown)?
        {
            return Ok(Some(status));
        }
        tracer.resume(id, process)
    }

    /// Looks at a stop before the tracer does. Returns `true` if it was at a site, and needs nothing more.
    pub(super) fn on_stop(
        &mut self,
        tracer: &mut Tracer,
        call: &Call,
        status: Option<WaitStatus>,
    ) -> Result<bool> {
        let image = self.images.get(&call.process).filter(|image| image.has_counters);
        let thread = self.threads.entry(call.thread).or_default();
        if let Some(image) = image {
            let trap;
            (thread.countdown.remaining, trap) = read_counters(call)?;
            if let Some(stop) = trap
                && let Some(Moved { site: Some(site), address, .. }) = image.moved(stop.registers.rip)
                && !matches!(status, Some(WaitStatus::Stopped(..)))
            {
                return self.on_site(tracer, stop, site, address).map(|()| true);
            }
        }
        let Some(WaitStatus::PtraceEvent(_, _, event)) = status else { return Ok(false) };
        (thread.stop.operation, thread.stop.location) =
            (Operation::Call(call.number()), call.number() as u64);
        thread.stop.is_minor = call.number() == libc::SYS_futex && image.is_some_and(Image::is_python);
        let starts_thread =
            call.number() == libc::SYS_clone && call.arguments()[0] as i32 & libc::CLONE_THREAD != 0;
        match (call.number(), image) {
            _ if event != libc::PTRACE_EVENT_SECCOMP => self.on_clone(tracer, call, starts_thread)?,
            (libc::SYS_rt_sigreturn, Some(image)) => _ = image.after_signal(call),
            (libc::SYS_exit_group, Some(image)) => self.unexplored.extend(image.late_libraries(call.thread)),
            _ if starts_thread => {
                let image = self.images.entry(call.process).or_default();
                self.unexplored.extend(image.update(tracer, call, self.options.yields)?);
                if image.is_go() {
                    self.strategy.use_random_order();
                }
            }
            _ => {}
        }
        Ok(false)
    }

    fn on_clone(&mut self, tracer: &Tracer, call: &Call, is_thread: bool) -> Result<()> {
        if self.threads.len() > 2 * tracer.threads.len() {
            self.threads.retain(|id, _| tracer.threads.iter().any(|thread| thread.id == *id));
            self.images.retain(|id, _| self.threads.contains_key(id));
        }
        let id = Pid::from_raw(ptrace::getevent(call.thread)? as i32);
        let parent = self.threads.entry(call.thread).or_default();
        parent.older += 1;
        parent.countdown = Countdown::new(self.seed, parent.key, parent.older); // a new test may begin here
        self.last_parent = parent.key;
        let mut child = ThreadRecord::new(self.seed, hash([parent.key, parent.older]), parent.older);
        let image = self.images.get(&call.process);
        child.may_pause = !image.is_some_and(|image| image.is_go());
        self.threads.insert(id, child);
        match image.filter(|_| !is_thread).cloned() {
            Some(image) => self.images.insert(id, image),
            None => self.images.remove(&id),
        };
        Ok(())
    }

    fn on_site(&mut self, tracer: &mut Tracer, call: Call, site: Site, address: u64) -> Result<()> {
        call.store()?;
        let (id, image, counter) =
            (call.thread, &self.images[&call.process], usize::from(site.synchronizes()));
        let thread = self.threads.entry(id).or_default();
        // A lock function has many callers, which are different locations.
        let caller = if site == Site::Lock { call.read_word(call.registers.rsp)? } else { 0 };
        // So has an atomic operation that is not inlined. The main thread's stack depends on the environment.
        let has_known_atomics = image.has_known_atomics(call.registers.rip);
        let depth = if has_known_atomics && id != call.process { call.registers.rsp & 0xfff } else { 0 };
        thread.stop = Stop {
            is_minor: (has_known_atomics && !site.synchronizes())
                || (site == Site::Lock && image.is_interpreter_lock(call.registers.rdi)),
            operation: Operation::Site(site),
            location: hash([address, caller].map(|address| image.file_address(address))) ^ depth,
            is_at_semaphore: site == Site::Lock && image.is_semaphore(address),
            ..Stop::default()
        };
        thread.update = if site == Site::Update { updated_memory(&call) } else { None };
        let cost = thread.countdown.restart(counter);
        let is_near = |deadline| tracer.clock.until(deadline) < NEAR_FUTURE;
        let waiting = || tracer.threads.iter().filter(|other| is_near(other.deadline));
        let has_timeout =
            waiting().next().is_some() || tracer.timers.iter().any(|timer| is_near(timer.deadline));
        let has_sleeper =
            waiting().any(|other| matches!(other.state, State::Sleeping(_) | State::Ready | State::OnDisk));
        let has_long_sleep =
            has_sleeper && waiting().all(|other| tracer.clock.until(other.deadline) > SECOND);
        let duration = if has_sleeper && self.options.slows_work { cost } else { cost.div_ceil(SPEEDUP) };
        tracer.clock.spend(duration);
        self.computed += duration;
        self.computed_during_sleep += if has_sleeper { duration } else { 0 };
        self.work += cost;
        self.slice_used += cost;
        if image.language.is_some() || !thread.countdown.is_busy(counter) {
            return Ok(());
        }
        // A loop that only counts in memory may wait for a long sleep. Otherwise it may have a deadline to meet.
        let operand = if has_long_sleep { None } else { updated_memory(&call) };
        if !thread.countdown.is_spinning(&call, &operand.unwrap_or_default().1) {
            thread.needs_sample = thread.countdown.needs_sample(counter) && has_timeout;
            if !has_timeout
                && thread.countdown.is_at_longest_interval(counter)
                && u128::from(self.work) > (tracer.watchdog.limit / CPU_LIMIT_DIVISOR).as_nanos()
                && image.remove_site(&call)
            {
                self.unexplored
                    .insert("switches in the hot loops of a long computation (--cpu-limit)".into());
            }
            return Ok(());
        }
        tracer.yield_to_others(id);
        if thread.countdown.is_at_longest_interval(counter)
            && (has_long_sleep || thread.countdown.has_spun_long())
            && !tracer.has_other_work(id)
            && tracer.can_end_spin(id)
        {
            tracer.thread(id)?.spins = true;
            tracer.park_with_timeout(&call, State::Blocked, tracer.clock.after(1))?;
        }
        Ok(())
    }

    /// Gives a stop that the tracer has handled its identity, and ends the thread's time slice if that is used up.
    pub(super) fn after_stop(&mut self, tracer: &mut Tracer, id: Pid, process: Pid) {
        let record = self.threads.entry(id).or_default();
        let thread = tracer.threads.iter().find(|thread| thread.id == id);
        let waiting = thread.filter(|thread| !matches!(thread.state, State::Ready | State::OnDisk));
        let is_running = thread.is_some_and(|thread| thread.can_run()) && tracer.choices.current == Some(id);
        // The number of these stops varies with paths and caches, so they must not count.
        if (is_running && !tracer.choices.may_preempt) || (tracer.threads.len() == 1 && waiting.is_none()) {
            record.may_pause = false;
            return;
        }
        let visits = record.visits.entry(record.stop.location).or_default();
        *visits += 1;
        record.stop.point = hash([record.key, record.stop.location, *visits]);
        if record.stop.is_at_semaphore && self.images.get(&process).is_some_and(Image::is_python) {
            record.stop.visit = *visits;
        }
        record.stop.waits_until = waiting
            .map(|thread| thread.deadline)
            .filter(|&deadline| tracer.clock.until(deadline) > MILLISECOND / 2);
        record.may_pause = !self.images.get(&process).is_some_and(|image| image.is_go());
        self.last = Some(id);
        if !matches!(record.stop.operation, Operation::Site(_)) {
            self.slice_used += MICROSECOND;
        }
        let is_slice_over = is_running && self.slice_used >= TIME_SLICE;
        record.stops += 1;
        // Threads that wake each other would otherwise starve all those of a lower priority.
        let has_run_long = record.stops.is_multiple_of(TIME_SLICE / MICROSECOND);
        if is_slice_over || has_run_long || thread.is_some_and(|thread| thread.has_yielded) {
            self.strategy.demote(record.key);
        }
        if is_slice_over {
            tracer.enqueue(id);
        }
    }
}

/// Single-steps a thread to count its instructions per site. Returns the stop that has ended this early, if any.
fn sample(tracer: &mut Tracer, start: &Call, countdown: &mut Countdown) -> Result<Option<WaitStatus>> {
    let (mut instructions, mut sites, mut stop) = (0, 0, None);
    while instructions < SAMPLE_INSTRUCTIONS && sites < SAMPLE_SITES && stop.is_none() {
        stop = tracer.single_step(start)?;
        if stop
            .take_if(|stop| matches!(stop, WaitStatus::PtraceEvent(_, _, libc::PTRACE_EVENT_STOP)))
            .is_none()
        {
            let (first, second) = start.read_pair(COUNTERS)?;
            sites = countdown.remaining[0]
                .abs_diff(first)
                .saturating_add(countdown.remaining[1].abs_diff(second));
            instructions += 1;
        }
    }
    // A call that outlasts the sample is probably several times as long.
    let is_cut_short = instructions == SAMPLE_INSTRUCTIONS && sites < SAMPLE_SITES / 3;
    countdown.record_sample(if is_cut_short { 4 * instructions } else { instructions }, sites);
    Ok(stop)
}
