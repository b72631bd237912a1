//! The state of a traced program, and the scheduler that runs its threads one at a time.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use distlab_protocols::sockets::Handle;
use distlab_sim::{Rng, Time};
use nix::errno::Errno;
use nix::libc;
use nix::sys::ptrace;
use nix::sys::signal::Signal;
use nix::sys::wait::WaitStatus;
use nix::unistd::Pid;

use super::blocking::Interrupted;
use super::choices::Choices;
use super::clock::{Clock, HORIZON, MICROSECOND, NEVER};
use super::descriptors::{Identity, Kind, Streams};
use super::files::{FileTimes, Inodes};
use super::futex::Futex;
use super::host::Host;
use super::ids::Ids;
use super::kernel::{KernelState, Timer};
use super::passed::Notices;
use super::paths::Mounts;
use super::sockets::Timeouts;
use super::spinning::Waker;
use super::supervision::Supervision;
use super::switches::Explorer;
use super::tracee::{Call, Error, RESULT_REGISTER, Result};
use super::vdso::Grant;
use super::watchdog::{BusyPeriod, Watchdog, needs_real_clock};
use crate::program::Failure;

/// A program is suspended when its time is ahead of the world's by more than this.
const MAX_LEAD: Time = 500 * MICROSECOND;

/// The time before a program's first instruction. It keeps the start-up, which can take long, out of the operation
/// that launches the program, whose caller may hold a lock such as Python's GIL.
pub const START_DELAY: Time = 2 * MAX_LEAD;

/// A wait that ends within this time of the world's is completed at once, which saves a return to the router.
const LOOKAHEAD: Time = 150 * MICROSECOND;

/// A program is suspended when it has written this much, so that the router can check the output.
pub const MAX_OUTPUT_BYTES: usize = 1 << 20;

/// The ticket of a thread that must run next.
pub const URGENT: u64 = 0;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum State {
    Ready,
    /// In a sleep, which stores its remaining time at this address if a signal ends it.
    Sleeping(u64),
    Futex(Futex),
    /// In a call on a file, which no signal interrupts.
    OnDisk,
    /// In a call that would block in the kernel, and that must be tried again.
    Blocked,
    /// At the entry of a blocking read of standard input, which is empty.
    Reading,
    /// In `vfork`, until this child executes a program or exits.
    Vfork(Pid),
    /// A main thread that has exited before the other threads of its process.
    Exited,
}

pub struct Thread {
    pub id: Pid,
    pub process: Pid,
    pub state: State,
    /// The end of the wait or of a ready thread's pause, or `NEVER`.
    pub deadline: Time,
    /// Whether the deadline is a time of the wall clock, and so moves when that jumps.
    pub follows_wall_clock: bool,
    /// The position in the queue of ready threads or of a futex. The lowest is first.
    pub ticket: u64,
    /// Whether its process is between a `SIGSTOP` and a `SIGCONT`.
    pub is_stopped: bool,
    /// Whether its last call found nothing to do.
    pub has_yielded: bool,
    /// Whether the thread was preempted while it spun on memory.
    pub spins: bool,
    /// The signal to deliver when the thread next spins.
    pub signal_at_spin: Option<Signal>,
    /// The virtual id of the child that the thread's `fork` is about to return.
    pub forked: Option<i32>,
    /// The number of consecutive sleeps that were short enough to count as spinning.
    pub short_sleeps: usize,
    /// The signal to deliver when the thread is resumed.
    pub signal: Option<Signal>,
    /// The address of the futex that is cleared and woken when the thread exits, or 0.
    pub exit_futex: u64,
    pub interrupted: Option<Interrupted>,
    /// The simulated socket without whose change the thread's blocked call cannot complete.
    pub awaited_socket: Option<Handle>,
    /// The pending signals that the tracer has taken and sent again, as they first were.
    pub resent_signals: Vec<libc::siginfo_t>,
    /// Whether the thread is about to execute a call that could unblock others.
    pub may_unblock: bool,
    /// Whether the thread is at the entry of a read of standard input.
    pub is_reading: bool,
    /// The address of the replacement for the vDSO.
    pub vdso: Option<u64>,
}

impl Thread {
    pub fn new(id: Pid, process: Pid) -> Self {
        Self {
            id,
            process,
            state: State::Ready,
            deadline: NEVER,
            follows_wall_clock: false,
            ticket: URGENT,
            is_stopped: false,
            has_yielded: false,
            spins: false,
            signal_at_spin: None,
            forked: None,
            short_sleeps: 0,
            signal: None,
            exit_futex: 0,
            interrupted: None,
            awaited_socket: None,
            resent_signals: Vec::new(),
            may_unblock: false,
            is_reading: false,
            vdso: None,
        }
    }

    /// Returns `true` if the thread is in a wait that the kernel has not attempted.
    pub fn waits_at_entry(&self) -> bool {
        matches!(self.state, State::Sleeping(_) | State::Futex(_) | State::Reading)
    }

    pub fn can_run(&self) -> bool {
        self.state == State::Ready && !self.is_stopped && self.deadline == NEVER
    }
}

/// A program with all its descendants. It must stay on the thread that started it.
pub struct Tracer {
    /// The process with which the program ends. A host has none.
    pub root: Option<Pid>,
    /// For a host: the status, or the negated signal, of each thread that has just ended.
    pub exits: BTreeMap<Pid, i32>,
    /// Whether descriptors have been closed in bulk, as by an exit.
    pub has_closed_descriptors: bool,
    /// Whether the kernel has executed a call at the present stop.
    pub has_executed: bool,
    pub mounts: Mounts,
    pub supervision: Option<Box<Supervision>>,
    /// The virtual inode numbers, which only a host has.
    pub inodes: Option<Inodes>,
    /// The threads in order of creation. No decision may depend on the order of their ids.
    pub threads: Vec<Thread>,
    /// New threads whose first stop arrived before their parent's event.
    pub unannounced: Vec<Pid>,
    pub ids: Ids,
    pub choices: Choices,
    /// The scheduler of `distlab run`, which replaces the order of `choices`.
    pub explorer: Option<Box<Explorer>>,
    pub file_times: FileTimes,
    pub socket_timeouts: BTreeMap<Identity, Timeouts>,
    /// The Internet sockets that were bound or connected.
    pub internet_sockets: BTreeSet<Identity>,
    pub notices: Notices,
    pub waker: Waker,
    /// The thread that is running its own code, and has not been interrupted.
    pub interruptible: Option<Pid>,
    /// The core to which all threads are pinned.
    pub core: Option<usize>,
    /// A cache of the kinds of descriptors, by process and number.
    pub descriptors: BTreeMap<(Pid, i32), Kind>,
    pub timers: Vec<Timer>,
    pub kernel: KernelState,
    pub streams: Streams,
    pub clock: Clock,
    pub grant: Option<Grant>,
    pub rng: Rng,
    pub last_ticket: u64,
    /// Whether a blocked call might now complete.
    pub retry_blocked: bool,
    /// Whether a waiting thread might have a pending signal.
    pub check_signals: bool,
    pub busy: BusyPeriod,
    pub watchdog: Arc<Watchdog>,
}

impl Tracer {
    /// Runs threads until all wait or the program is ahead of `now`. Returns the time at which to continue.
    pub fn advance(&mut self, now: Time) -> std::result::Result<Option<Time>, Failure> {
        self.advance_on(None, now)
    }

    /// Like [`advance`](Self::advance), with a host that sees each system call first.
    pub fn advance_on(
        &mut self,
        host: Option<&mut Host>,
        now: Time,
    ) -> std::result::Result<Option<Time>, Failure> {
        self.clock.now = self.clock.now.max(now);
        let result = self.run(host, now).map_err(|error| match error {
            Error::Fatal(failure) => failure,
            Error::Os(errno) => needs_real_clock(&format!("could not be traced ({errno})")),
        });
        result.map_err(|failure| self.watchdog.failure.get_or_init(|| failure).clone())
    }

    fn run(&mut self, mut host: Option<&mut Host>, now: Time) -> Result<Option<Time>> {
        while self.clock.now - now <= MAX_LEAD && self.streams.output.len() < MAX_OUTPUT_BYTES {
            match &mut host {
                Some(host) => host.settle(self)?,
                None => self.deliver_input(),
            }
            self.fire_timers();
            self.wake_due_threads();
            let Some((id, process)) = self.next_thread() else {
                if self.threads.iter().all(|thread| thread.state != State::OnDisk) {
                    self.clock.record_idle();
                    self.choices.writes = 0;
                }
                let waits = self.threads.iter().map(|thread| thread.deadline);
                let earliest = waits.chain(self.timers.iter().map(|timer| timer.deadline)).min();
                self.busy.record_wait(self.clock.until(earliest.unwrap_or(NEVER)));
                match earliest.filter(|&deadline| deadline < HORIZON) {
                    Some(deadline) if deadline - now <= LOOKAHEAD => self.clock.now = deadline,
                    deadline => return Ok(deadline),
                }
                continue;
            };
            self.busy
                .check(process, self.time_without_computation(), &self.watchdog)
                .map_err(Error::Fatal)?;
            match self.step(host.as_deref_mut(), id, process) {
                Err(Error::Os(Errno::ESRCH)) => self.reap(process)?,
                result => result?,
            }
            self.after_stop(id, process);
        }
        Ok(Some(self.clock.now.max(now + 1)))
    }

    fn wake_due_threads(&mut self) {
        self.send_stop_notices();
        if std::mem::take(&mut self.check_signals) || (self.retry_blocked && self.may_miss_sigio()) {
            self.interrupt_waits();
            self.retry_blocked = true;
        }
        let retry = std::mem::take(&mut self.retry_blocked);
        for index in 0..self.threads.len() {
            let Thread { id, state, deadline, awaited_socket, .. } = self.threads[index];
            if deadline <= self.clock.now || (retry && state == State::Blocked && awaited_socket.is_none()) {
                self.enqueue(id);
            }
        }
    }

    /// Runs a thread until its next stop, and handles that.
    fn step(&mut self, host: Option<&mut Host>, id: Pid, process: Pid) -> Result<()> {
        self.watchdog.record(id);
        let is_reading = std::mem::take(&mut self.thread(id)?.is_reading);
        if is_reading && !self.streams.is_readable() {
            // A signal has woken the thread, or another one has taken the input. The kernel handles both.
            self.try_call(&Call::of(id, process)?, None)?;
            self.thread(id)?.state = State::Ready;
        }
        self.grant_readings(id, process)?;
        let thread = self.thread(id)?;
        thread.ticket = thread.ticket.max(URGENT + 1);
        thread.has_yielded = false;
        let forked = thread.forked.take();
        self.retry_blocked |= std::mem::take(&mut thread.may_unblock);
        if let Some(child) = forked {
            let fork = Call::of(id, process)?;
            self.execute(&fork).and_then(|_| fork.finish(child.into()))?;
        }
        let status = self.resume_to_site(id, process)?;
        if is_reading && self.streams.is_readable() {
            self.announce_input();
        }
        if let Some(WaitStatus::PtraceEvent(_, _, libc::PTRACE_EVENT_EXEC)) = status {
            return self.on_exec(process).map(|()| self.charge_exec(process));
        }
        let call = Call::of(id, process)?;
        self.charge_readings(&call)?;
        if self.handle_site(&call, status)? {
            return Ok(());
        }
        let Some(status) = status else {
            let thread = self.thread(id)?;
            (thread.spins, thread.signal) = (true, thread.signal_at_spin.take());
            return self.park_with_timeout(&call, State::Blocked, self.clock.after(1));
        };
        self.clock.charge_call();
        self.busy.record_call(&call);
        match status {
            WaitStatus::PtraceEvent(_, _, libc::PTRACE_EVENT_SECCOMP) => match self.on_entry(host, &call) {
                Err(Error::Os(errno)) if errno != Errno::ESRCH => call.fail(errno),
                result => result,
            },
            WaitStatus::PtraceEvent(_, _, event) => self.on_clone(&call, event),
            WaitStatus::Stopped(_, signal) => self.on_signal(&call, signal),
            _ => Ok(()),
        }
    }

    fn on_entry(&mut self, host: Option<&mut Host>, call: &Call) -> Result<()> {
        self.has_executed = false;
        let changed = self.with_spare(call);
        let effective = changed.as_ref().unwrap_or(call);
        let result = match host {
            _ if self.intercept(effective)? => Ok(()),
            Some(host) => host.on_syscall(self, effective),
            None => self.on_supervised_call(effective),
        };
        self.kernel.muted_watches.clear();
        if changed.is_some() && result.is_ok() {
            return Call::of(call.thread, call.process)?.with_argument(0, call.arguments()[0]).store();
        }
        result
    }

    pub fn thread(&mut self, id: Pid) -> Result<&mut Thread> {
        self.threads.iter_mut().find(|thread| thread.id == id).ok_or(Error::Os(Errno::ESRCH))
    }

    /// Makes a thread wait in `state`, at most until `deadline`.
    pub fn park(&mut self, id: Pid, state: State, deadline: Time) {
        self.choices.current.take_if(|current| *current == id);
        self.last_ticket += 1;
        let ticket = self.last_ticket;
        if let Ok(thread) = self.thread(id) {
            (thread.state, thread.deadline, thread.ticket) = (state, deadline, ticket);
            (thread.awaited_socket, thread.follows_wall_clock) = (None, false);
        }
    }

    /// Moves a thread to the end of the ready queue.
    pub fn enqueue(&mut self, id: Pid) {
        self.park(id, State::Ready, NEVER);
    }

    /// Charges a call that found nothing to do, and lets the other threads run.
    pub fn yield_after_poll(&mut self, id: Pid) {
        self.clock.charge_poll();
        self.yield_to_others(id);
    }

    pub fn yield_to_others(&mut self, id: Pid) {
        self.enqueue(id);
        if let Ok(thread) = self.thread(id) {
            thread.has_yielded = true;
        }
    }

    /// Returns `true` if a thread other than `id` can run, and is not polling.
    pub fn has_other_work(&self, id: Pid) -> bool {
        self.threads.iter().any(|thread| thread.id != id && thread.can_run() && !thread.has_yielded)
    }

    /// Charges a reading of `clock`, and returns its value.
    pub fn read_clock(&mut self, clock: i32) -> Time {
        if let (true, Some(id)) = (self.clock.charge_reading_call(), self.choices.current) {
            self.yield_to_others(id);
        }
        self.clock.read(clock)
    }

    /// Executes `call` in place of the one that its thread is entering, and returns the result. The caller must
    /// restore the registers.
    pub fn execute(&mut self, call: &Call) -> Result<i64> {
        self.has_executed = true;
        self.kernel.muted_watches.clear();
        call.store()?;
        ptrace::syscall(call.thread, None)?;
        self.wait_for(call.thread)?;
        Ok(ptrace::read_user(call.thread, RESULT_REGISTER)?)
    }

    /// Like [`execute`](Self::execute), but possible several times at one stop, and an error is returned as one.
    pub fn make_call(&mut self, call: &Call, number: i64, arguments: &[u64]) -> Result<u64> {
        self.enter_again(call)?;
        let result = self.execute(&call.replaced(number, arguments))?;
        u64::try_from(result).map_err(|_| Errno::from_raw(-result as i32).into())
    }

    /// Takes the thread of `call` back to the entry of a system call, if it has left that.
    pub fn enter_again(&mut self, call: &Call) -> Result<()> {
        if !std::mem::take(&mut self.has_executed) {
            return Ok(());
        }
        call.rewind()?;
        let mut postponed = Vec::new();
        loop {
            ptrace::cont(call.thread, None)?;
            match self.wait_for(call.thread)? {
                WaitStatus::PtraceEvent(_, _, libc::PTRACE_EVENT_SECCOMP) => break,
                WaitStatus::Stopped(..) => postponed.push(self.arrived_signal(call.thread)?),
                _ => {}
            }
        }
        self.check_signals |= !postponed.is_empty();
        postponed.into_iter().try_for_each(|information| self.resend(call, information))
    }
}
