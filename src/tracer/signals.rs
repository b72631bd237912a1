//! Signals between the threads and processes of a program, and the emulation of `rdtsc`, which arrives as one.
use nix::errno::Errno;
use nix::libc;
use nix::sys::ptrace;
use nix::sys::signal::Signal;
use nix::sys::wait::WaitStatus;
use nix::unistd::{Pid, getpgid};

use super::scheduler::{State, Thread, Tracer, URGENT};
use super::tracee::{Call, Result, TimeFormat::Timespec};

const RDTSC: [u8; 2] = [0x0f, 0x31];
const RDTSCP: [u8; 3] = [0x0f, 0x01, 0xf9];

/// A signal that Linux never sends.
const STAND_IN: Signal = Signal::SIGSTKFLT;

const IGNORED_BY_DEFAULT: u64 =
    bit(libc::SIGCHLD) | bit(libc::SIGCONT) | bit(libc::SIGURG) | bit(libc::SIGWINCH);

const fn bit(signal: i32) -> u64 {
    1 << (signal - 1)
}

/// Returns the sets of signals with these names in the status of `thread`.
fn signal_sets<const N: usize>(thread: Pid, names: [&str; N]) -> [u64; N] {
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
        let thread = self.thread(call.thread)?;
        thread.signal = Some(signal);
        match thread.interrupted.take_if(|write| write.written > 0) {
            Some(write) => call.finish(write.written as i64),
            None => Ok(()),
        }
    }

    /// Takes a thread to the start of its handler for `signal`, if a process has sent that, and shows it the
    /// sender's virtual id. Returns the signal that remains to be delivered.
    pub fn enter_handler(&mut self, id: Pid, process: Pid, signal: Signal) -> Result<Option<Signal>> {
        let has_sender = signal == Signal::SIGCHLD || ptrace::getsiginfo(id)?.si_code <= 0;
        if !has_sender || signal_sets(id, ["SigCgt:"])[0] & bit(signal as i32) == 0 {
            return Ok(Some(signal));
        }
        ptrace::step(id, signal)?;
        match self.wait_for(id)? {
            WaitStatus::Stopped(_, other) if other != Signal::SIGTRAP => Ok(Some(other)),
            _ => {
                let entry = Call::of(id, process)?;
                if let Some(number) = self.thread(id)?.real_time_signal.take_if(|_| signal == STAND_IN) {
                    entry.write(entry.arguments()[1], &number.to_le_bytes())?;
                    entry.with_argument(0, number as u64).store()?;
                }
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
        let target = Pid::from_raw(self.ids.real_id(call.arguments()[1] as i32));
        // Go preempts goroutines with it. That has no effect at a system call, so it waits until the thread spins.
        if (call.number(), signal as i32) == (libc::SYS_tgkill, libc::SIGURG)
            && let Ok(thread) = self.thread(target)
        {
            thread.signal_at_spin = Some(Signal::SIGURG);
            return call.finish(0);
        }
        if matches!(signal as i32, libc::SIGSTOP | libc::SIGCONT)
            && call.number() != libc::SYS_pidfd_send_signal
        {
            let (processes, stops) = (self.signaled_processes(call), signal as i32 == libc::SIGSTOP);
            for thread in self.threads.iter_mut().filter(|thread| processes.contains(&thread.process)) {
                thread.is_stopped = stops;
            }
            if stops && !processes.is_empty() {
                return call.finish(0);
            }
        }
        self.check_signals = true;
        if call.number() == libc::SYS_tgkill && self.send_real_time_signal(call, target, signal as i32)? {
            return call.finish(0);
        }
        self.execute_with_ids(call)?;
        if signal as i32 == libc::SIGKILL { self.reap_killed() } else { Ok(()) }
    }

    /// Sends a real-time signal to a thread of the same process, as [`STAND_IN`] with a copy of its handler, because
    /// nix cannot pass one on. glibc cancels threads with them, and Java interrupts blocked calls. Returns `false`
    /// for any other signal.
    fn send_real_time_signal(&mut self, call: &Call, target: Pid, signal: i32) -> Result<bool> {
        if !(32..=64).contains(&signal)
            || !self.thread(target).is_ok_and(|thread| thread.process == call.process)
        {
            return Ok(false);
        }
        let [blocked, caught] = signal_sets(target, ["SigBlk:", "SigCgt:"]);
        if caught & bit(signal) == 0 || blocked & (bit(signal) | bit(STAND_IN as i32)) != 0 {
            return Ok(false);
        }
        let action = self.argument_buffer(call)?;
        self.make_call(call, libc::SYS_rt_sigaction, &[signal as u64, 0, action, 8])?;
        self.make_call(call, libc::SYS_rt_sigaction, &[STAND_IN as u64, action, 0, 8])?;
        self.thread(target)?.real_time_signal = Some(signal);
        let arguments = [call.process.as_raw() as u64, target.as_raw() as u64, STAND_IN as u64];
        self.make_call(call, libc::SYS_tgkill, &arguments).map(|_| true)
    }

    /// Ends the emulated waits of threads that have a signal to handle.
    pub fn interrupt_waits(&mut self) {
        let mut served_processes = Vec::new();
        for index in 0..self.threads.len() {
            let Thread { id, process, state, deadline, .. } = self.threads[index];
            let (own, shared) = deliverable_signals(id);
            if shared != 0 && state != State::Exited && !served_processes.contains(&process) {
                served_processes.push(process);
            } else if own == 0 {
                continue;
            }
            let remainder = match state {
                State::Sleeping(address) => Some(address),
                State::Futex(_) => Some(0),
                State::Ready | State::Blocked | State::Reading => None,
                State::OnDisk | State::Vfork(_) | State::Exited => continue,
            };
            if let (Some(address), Ok(wait)) = (remainder, Call::of(id, process)) {
                let _ = wait.write_time(address, self.clock.until(deadline), Timespec);
                let _ = wait.fail(Errno::EINTR);
            }
            self.enqueue(id);
            self.threads[index].ticket = URGENT; // it runs first, so that no other thread takes the signal
        }
    }
}
