//! Signals between the threads and processes of a program, and the emulation of `rdtsc`, which arrives as one.
use std::mem::offset_of;

use nix::errno::Errno;
use nix::libc::{self, signalfd_siginfo};
use nix::sys::ptrace;
use nix::sys::signal::Signal;
use nix::sys::wait::WaitStatus;
use nix::unistd::{Pid, getpgid};

use super::blocking::{ERESTARTSYS, Interrupted};
use super::buffers::Buffers;
use super::clock::NEVER;
use super::kernel::restore_stop_code;
use super::scheduler::{State, Thread, Tracer, URGENT};
use super::tracee::{Call, RESULT_REGISTER, Result, TimeFormat::Timespec};

const RDTSC: [u8; 2] = [0x0f, 0x31];
const RDTSCP: [u8; 3] = [0x0f, 0x01, 0xf9];

const IGNORED_BY_DEFAULT: u64 =
    bit(libc::SIGCHLD) | bit(libc::SIGCONT) | bit(libc::SIGURG) | bit(libc::SIGWINCH);

pub const fn bit(signal: i32) -> u64 {
    1 << (signal - 1)
}

/// Returns the sets of signals with these names in the status of `thread`.
pub fn signal_sets<const N: usize>(thread: Pid, names: [&str; N]) -> [u64; N] {
    let status = std::fs::read(format!("/proc/{thread}/status")).unwrap_or_default();
    let status = String::from_utf8_lossy(&status);
    let set = |name: &str| {
        u64::from_str_radix(status.lines().find_map(|line| line.strip_prefix(name))?.trim(), 16).ok()
    };
    names.map(|name| set(name).unwrap_or(0))
}

/// Returns the sets of pending signals that would interrupt `thread`: its own, and those of its process.
fn deliverable_signals(thread: Pid) -> (u64, u64) {
    let [own, shared, blocked, ignored, caught] =
        signal_sets(thread, ["SigPnd:", "ShdPnd:", "SigBlk:", "SigIgn:", "SigCgt:"]);
    let excluded = blocked | ignored | (IGNORED_BY_DEFAULT & !caught);
    (own & !excluded, shared & !excluded)
}

impl Tracer {
    /// Handles a thread that is about to receive `signal`.
    pub fn on_signal(&mut self, call: &Call, signal: Signal) -> Result<()> {
        if signal == Signal::SIGSEGV && self.emulate_rdtsc(*call)? {
            return Ok(());
        }
        let number = self.arrived_signal(call.thread)?.si_signo;
        if self.is_stopped_by(call.thread, number) {
            return self.stop_or_continue(&[call.process], number);
        }
        let thread = self.thread(call.thread)?;
        thread.signal = Some(signal);
        // A traced thread also stops at the signals that it ignores. Those end no call.
        let ended =
            thread.interrupted.take_if(|_| signal_sets(call.thread, ["SigCgt:"])[0] & bit(number) != 0);
        match ended.filter(|write| write.written > 0) {
            Some(write) => call.finish(write.written as i64),
            None => Ok(()),
        }
    }

    /// Takes a thread to the start of its handler for `signal`, if a process has sent that, and shows it the
    /// sender's virtual id. Returns the signal that remains to be delivered.
    pub fn enter_handler(&mut self, id: Pid, process: Pid, signal: Signal) -> Result<Option<Signal>> {
        let information = ptrace::getsiginfo(id)?;
        if Signal::try_from(information.si_signo).is_err() {
            return self.enter_real_time_handler(&Call::of(id, process)?, information).map(|()| None);
        }
        let has_sender = signal == Signal::SIGCHLD || information.si_code <= 0;
        if !has_sender || signal_sets(id, ["SigCgt:"])[0] & bit(signal as i32) == 0 {
            return Ok(Some(signal));
        }
        ptrace::step(id, signal)?;
        match self.wait_for(id)? {
            WaitStatus::Stopped(_, other) if other != Signal::SIGTRAP => Ok(Some(other)),
            _ => {
                let entry = Call::of(id, process)?;
                self.translate_sender(&entry, entry.arguments()[1]).map(|()| None)
            }
        }
    }

    /// Emulates a time-stamp counter of 1 GHz. Returns `false` if the thread is at another instruction.
    fn emulate_rdtsc(&mut self, mut call: Call) -> Result<bool> {
        match call.read(call.registers.rip) {
            Ok(RDTSCP) => {
                call.registers.rcx = 0; // the number of the core
                call.registers.rip += RDTSCP.len() as u64;
            }
            Ok(code) if code.starts_with(&RDTSC) => call.registers.rip += RDTSC.len() as u64,
            _ => return Ok(false),
        }
        let ticks = self.read_clock(libc::CLOCK_MONOTONIC);
        (call.registers.rdx, call.registers.rax) = (ticks >> 32, u64::from(ticks as u32));
        call.store().map(|()| true)
    }

    /// Returns the living processes that the first argument of a call such as `kill` names.
    pub fn signaled_processes(&self, call: &Call) -> Vec<Pid> {
        let is_meant = |thread: &&Thread| match self.ids.real_id(call.arguments()[0] as i32) {
            0 => getpgid(Some(thread.id)) == getpgid(Some(call.process)),
            id @ 1.. => thread.id.as_raw() == id,
            group => getpgid(Some(thread.id)) == Ok(Pid::from_raw(group.wrapping_neg())),
        };
        self.threads.iter().filter(is_meant).map(|thread| thread.process).collect()
    }

    /// Handles a call that sends `signal`.
    pub fn send_signal(&mut self, call: &Call, signal: u64) -> Result<()> {
        if call.number() == libc::SYS_kill && self.is_gone(call.arguments()[0] as i32) {
            return call.fail(Errno::ESRCH);
        }
        let target = Pid::from_raw(self.ids.real_id(call.arguments()[1] as i32));
        // Go preempts goroutines with it. That has no effect at a system call, so it waits until the thread spins.
        if (call.number(), signal as i32) == (libc::SYS_tgkill, libc::SIGURG)
            && let Ok(thread) = self.thread(target)
        {
            thread.signal_at_spin = Some(Signal::SIGURG);
            return call.finish(0);
        }
        if matches!(signal as i32, libc::SIGCONT..=libc::SIGTTOU)
            && call.number() != libc::SYS_pidfd_send_signal
        {
            let mut processes = self.signaled_processes(call);
            processes.retain(|&id| signal as i32 == libc::SIGCONT || self.is_stopped_by(id, signal as i32));
            self.stop_or_continue(&processes, signal as i32)?;
            self.confirm_stop_notices(call)?;
            // The other signals that stop a process stay pending in it, until `SIGCONT` discards them.
            if signal as i32 == libc::SIGSTOP && !processes.is_empty() {
                return call.finish(0);
            }
        }
        self.check_signals = true;
        self.execute_with_ids(call)?;
        if signal as i32 == libc::SIGKILL { self.reap_killed() } else { Ok(()) }
    }

    /// Handles a read of a signalfd.
    pub fn read_signalfd(&mut self, call: &Call, earlier: Option<Interrupted>) -> Result<()> {
        if !self.try_call(call, earlier)? {
            return Ok(());
        }
        let length = ptrace::read_user(call.thread, RESULT_REGISTER)? as u64;
        let buffers = Buffers::of(call)?;
        for start in (0..length).step_by(size_of::<signalfd_siginfo>()) {
            let field = |offset| buffers.parts(start + offset as u64, 4).next().unwrap_or_default().0;
            self.translate_id_at(call, field(offset_of!(signalfd_siginfo, ssi_pid)))?;
            if restore_stop_code(call, field(offset_of!(signalfd_siginfo, ssi_code)))? {
                let signal: [u8; 4] = call.read(field(offset_of!(signalfd_siginfo, ssi_int)))?;
                call.write(field(offset_of!(signalfd_siginfo, ssi_status)), &signal)?;
            }
            if call.read(field(offset_of!(signalfd_siginfo, ssi_code)))? == libc::SI_TIMER.to_le_bytes() {
                let overruns = field(offset_of!(signalfd_siginfo, ssi_overrun));
                self.on_timer_signal(call, field(offset_of!(signalfd_siginfo, ssi_tid)), overruns)?;
            }
        }
        Ok(())
    }

    /// Ends a wait for a futex so that a handler with `SA_RESTART` resumes it.
    fn interrupt_futex(&mut self, id: Pid, process: Pid) -> Result<()> {
        let mut wait = Call::of(id, process)?.replaced(libc::SYS_futex, &[]);
        self.attempt(&wait.replaced(libc::SYS_pause, &[]))?;
        wait.registers.rax = ERESTARTSYS as u64;
        wait.store()
    }

    /// Ends the emulated waits of threads that have a signal to handle.
    pub fn interrupt_waits(&mut self) {
        let mut served_processes = Vec::new();
        for id in self.threads.iter().map(|thread| thread.id).collect::<Vec<_>>() {
            let Ok(&mut Thread { process, state, deadline, is_stopped: false, .. }) = self.thread(id) else {
                continue;
            };
            let (own, shared) = deliverable_signals(id);
            if shared != 0 && state != State::Exited && !served_processes.contains(&process) {
                served_processes.push(process);
            } else if own == 0 {
                continue;
            }
            let remainder = match state {
                State::Sleeping(address) => Some(address),
                State::Futex(futex) if futex.is_lock => None,
                State::Futex(_) if deadline == NEVER => self.interrupt_futex(id, process).ok().and(None),
                State::Futex(_) => Some(0),
                State::Ready | State::Blocked | State::Reading => None,
                State::OnDisk | State::Vfork(_) | State::Exited => continue,
            };
            if let (Some(address), Ok(wait)) = (remainder, Call::of(id, process)) {
                let _ = wait.write_time(address, self.clock.until(deadline), Timespec);
                let _ = wait.fail(Errno::EINTR);
            }
            self.enqueue(id);
            if let Ok(thread) = self.thread(id) {
                thread.ticket = URGENT; // it runs first, so that no other thread takes the signal
            }
        }
    }
}
