//! Follows the threads and processes of a program through `clone`, `exec` and exit.
use distlab_sim::Time;
use nix::errno::Errno;
use nix::libc;
use nix::sys::ptrace;
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;

use super::clock::{MICROSECOND, MILLISECOND, NEVER};
use super::futex::Futex;
use super::kernel::STAND_IN;
use super::scheduler::{State, Thread, Tracer};
use super::tracee::{Call, Error, Result};
use super::watchdog::needs_real_clock;
use crate::program::Failure;

/// The code segment of 64-bit programs.
const CODE_SEGMENT_64: u64 = 0x33;

/// The cost of a new process. It passes for all threads, so that either the parent or the child can run first.
const FORK_COST: Time = 100 * MICROSECOND;

/// Loading a program takes as long as a sync, plus this much for each whole MiB of its file, up to the maximum.
const LOAD_COST_PER_MIB: Time = MILLISECOND;
const MAX_LOAD_COST: Time = 16 * MILLISECOND;

impl Tracer {
    /// Waits for the next stop or death of any thread of the program, and returns it if it is a stop.
    fn next_event(&mut self) -> Result<Option<(Pid, WaitStatus)>> {
        // __WNOTHREAD leaves the children of all other threads of this process alone.
        let (id, status) = match waitpid(None, Some(WaitPidFlag::__WALL | WaitPidFlag::__WNOTHREAD)) {
            Ok(WaitStatus::Exited(id, status)) => (id, status),
            Ok(WaitStatus::Signaled(id, signal, _)) => (id, -(signal as i32)),
            Ok(status) if status.pid() == Some(self.waker.id()) => {
                self.on_wake();
                return Ok(None);
            }
            Ok(status) => return Ok(status.pid().map(|id| (id, status))),
            Err(Errno::EINTR) => return Ok(None),
            Err(errno) => return Err(errno.into()),
        };
        self.on_death(id, status).map(|()| None)
    }

    /// Handles a thread that has been reaped with a status, or a negated signal.
    pub fn on_death(&mut self, id: Pid, status: i32) -> Result<()> {
        self.forget(id);
        if self.root.is_none() {
            self.exits.insert(id, status);
        }
        match self.watchdog.failure.get() {
            Some(failure) => Err(Error::Fatal(failure.clone())),
            None if self.root != Some(id) => Ok(()),
            None if status < 0 => Err(Error::Fatal(Failure::Signaled(-status))),
            None => Err(Error::Fatal(Failure::Exited(status))),
        }
    }

    /// Waits for the next stop of a thread. Fails with `ESRCH` if it dies.
    pub fn wait_for(&mut self, id: Pid) -> Result<WaitStatus> {
        loop {
            let event = self.next_event();
            if matches!(event, Err(Error::Os(Errno::EINVAL))) {
                return Ok(WaitStatus::Stopped(id, STAND_IN)); // nix cannot decode a real-time signal
            }
            match event? {
                Some((stopped, status)) if stopped == id => return Ok(status),
                // A thread that executes a program takes over the id of its process.
                Some((_, status @ WaitStatus::PtraceEvent(_, _, libc::PTRACE_EVENT_EXEC))) => {
                    return Ok(status);
                }
                Some((stopped, _)) => self.unannounced.push(stopped),
                None => _ = self.thread(id)?,
            }
        }
    }

    /// Waits until a dying thread is gone. The main thread of a process is the last to go.
    pub fn reap(&mut self, id: Pid) -> Result<()> {
        while self.thread(id).is_ok() {
            self.next_event()?;
        }
        Ok(())
    }

    /// Waits until the victims of a `SIGKILL`, which have left their stops, are gone, so that no thread sees them die.
    pub fn reap_killed(&mut self) -> Result<()> {
        while let Some(victim) = self.threads.iter().find(|thread| ptrace::getevent(thread.id).is_err()) {
            self.reap(victim.process)?;
        }
        Ok(())
    }

    fn forget(&mut self, id: Pid) {
        self.unannounced.retain(|&other| other != id);
        let Some(index) = self.threads.iter().position(|thread| thread.id == id) else { return };
        if self.threads.remove(index).process == id {
            self.timers.retain(|timer| !timer.belongs_to(id));
            self.on_address_space_released(id);
            self.check_signals = true;
        }
        self.on_thread_gone(id);
    }

    fn on_address_space_released(&mut self, process: Pid) {
        self.forget_descriptors(process, 0..=i32::MAX);
        self.kernel.spares.retain(|spare| spare.0 != process);
        self.release_timers(process);
        self.wake_abandoned_locks();
        self.has_closed_descriptors = true;
        self.grant = None;
        self.retry_blocked = true;
        if let Some(parent) = self.threads.iter().find(|thread| thread.state == State::Vfork(process)) {
            self.enqueue(parent.id);
        }
    }

    /// Adds the thread or process that `call` has created.
    pub fn on_clone(&mut self, call: &Call, event: i32) -> Result<()> {
        let id = Pid::from_raw(ptrace::getevent(call.thread)? as i32);
        let [flags, _, _, exit_futex, ..] = call.arguments();
        let has = |flag: i32| call.number() == libc::SYS_clone && flags as i32 & flag != 0;
        let mut thread = Thread::new(id, if has(libc::CLONE_THREAD) { call.process } else { id });
        if has(libc::CLONE_CHILD_CLEARTID) {
            thread.exit_futex = exit_futex;
        }
        thread.vdso = self.thread(call.thread)?.vdso;
        let virtual_id = self.ids.assign(id);
        if thread.process == id {
            self.clock.spend(FORK_COST);
            self.busy.record_start(id);
            self.inherit_spares(call.process, id);
        }
        self.thread(call.thread)?.forked = (thread.process == id).then_some(virtual_id);
        self.threads.push(thread);
        self.enqueue(id);
        if event == libc::PTRACE_EVENT_VFORK {
            self.park(call.thread, State::Vfork(id), NEVER);
        }
        if self.unannounced.pop_if(|stopped| *stopped == id).is_some() {
            return Ok(());
        }
        match self.wait_for(id) {
            Ok(_) | Err(Error::Os(Errno::ESRCH)) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Prepares a newly loaded program for its first instruction.
    pub fn on_exec(&mut self, process: Pid) -> Result<()> {
        self.threads.retain(|thread| thread.process != process);
        self.threads.push(Thread::new(process, process));
        self.on_address_space_released(process);
        let call = Call::of(process, process)?;
        if call.registers.cs != CODE_SEGMENT_64 {
            return Err(Error::Fatal(needs_real_clock(
                "runs 32-bit code, which virtual time does not support",
            )));
        }
        self.execute(&call)?; // returns from execve
        let vdso = self.map_vdso(&call)?;
        self.prepare_stack(call, vdso)
    }

    /// Delays the first instruction of a program, so that time passes in a loop that restarts it.
    pub fn charge_exec(&mut self, process: Pid) {
        let size_mib = std::fs::metadata(format!("/proc/{process}/exe")).map_or(0, |file| file.len() >> 20);
        let duration = self.choices.sync_duration() + (size_mib * LOAD_COST_PER_MIB).min(MAX_LOAD_COST);
        self.park(process, State::OnDisk, self.clock.after(duration));
    }

    /// Handles the exit of a single thread, and wakes the thread that joins it.
    pub fn exit_thread(&mut self, call: &Call) -> Result<()> {
        let is_alive = |thread: &&Thread| thread.process == call.process && thread.state != State::Exited;
        if self.threads.iter().filter(is_alive).count() == 1 {
            return call.replaced(libc::SYS_exit_group, &[]).store();
        }
        let address = self.thread(call.thread)?.exit_futex;
        if call.thread == call.process {
            // The kernel would not report this exit before the others, so the thread stays stopped instead.
            call.write(address, &0u32.to_le_bytes())?;
            let _ = self.abandon_robust_locks(call); // like the kernel, tolerate a broken list
            self.park(call.thread, State::Exited, NEVER);
        } else {
            ptrace::cont(call.thread, None)?;
            self.reap(call.thread)?;
        }
        self.wake_futex(call.process, Futex::private(address), usize::MAX);
        Ok(())
    }
}

impl Drop for Tracer {
    fn drop(&mut self) {
        // These ids cannot have been reused, because they have not been reaped.
        for &id in self.threads.iter().map(|thread| &thread.id).chain(&self.unannounced) {
            let _ = kill(id, Signal::SIGKILL);
        }
        while !self.threads.is_empty() && !matches!(self.next_event(), Err(Error::Os(_))) {}
    }
}
