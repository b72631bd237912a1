//! Sends and delivers the signals that nix cannot express: real-time signals, and signals with a value.
//!
//! The tracer sends them through its waker. It delivers a real-time signal as [`STAND_IN`], with a copy of the
//! handler, and corrects the handler's arguments and mask before its first instruction.
use std::mem::offset_of;

use nix::errno::Errno;
use nix::libc::*;
use nix::sys::ptrace::{self, AddressType};
use nix::sys::signal::Signal;
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;

use super::super::scheduler::Tracer;
use super::super::signals::{bit, signal_sets};
use super::super::tracee::{Call, Error, RESULT_REGISTER, Result, SYSCALL_INSTRUCTION};
use super::super::watchdog::needs_real_clock;

/// A signal that Linux never sends.
pub const STAND_IN: Signal = Signal::SIGSTKFLT;

/// The `si_code` of a signal that the tracer has taken and sent again. Linux does not use it.
const RESENT: i32 = -100;

fn wait_for_only(id: Pid) -> nix::Result<WaitStatus> {
    loop {
        match waitpid(id, Some(WaitPidFlag::__WALL)) {
            Err(Errno::EINTR) => {}
            status => return status,
        }
    }
}

impl Tracer {
    /// Sends a signal to a process or to one of its threads. `information` is the start of its `siginfo_t`.
    pub fn queue_signal(&mut self, process: Pid, thread: Option<Pid>, information: [i32; 8]) -> Result<()> {
        let id = self.waker.id();
        ptrace::interrupt(id)?;
        self.next_stop(id)?;
        ptrace::setoptions(id, ptrace::Options::PTRACE_O_EXITKILL | ptrace::Options::PTRACE_O_TRACESYSGOOD)?;
        let waker = Call::of(id, id)?;
        let address = waker.scratch(size_of::<siginfo_t>());
        waker.write(address, &[0; size_of::<siginfo_t>()])?;
        waker.write(address, information.map(i32::to_le_bytes).as_flattened())?;
        let (process, signal) = (process.as_raw() as u64, information[0] as u64);
        match thread.map(|thread| thread.as_raw() as u64) {
            Some(thread) => {
                self.call_between(&waker, SYS_rt_tgsigqueueinfo, &[process, thread, signal, address])
            }
            None => self.call_between(&waker, SYS_rt_sigqueueinfo, &[process, signal, address]),
        }?;
        ptrace::interrupt(id)?; // after such a stop, the kernel restarts the waker's own call
        ptrace::cont(id, None)?;
        self.next_stop(id)?;
        Ok(ptrace::cont(id, None)?)
    }

    fn next_stop(&mut self, id: Pid) -> Result<WaitStatus> {
        if id == self.waker.id() { Ok(wait_for_only(id)?) } else { self.wait_for(id) }
    }

    /// Executes a call in a thread that is not at the entry of one. Returns its result, and the signals that
    /// this has suppressed.
    fn call_between(
        &mut self,
        stopped: &Call,
        number: i64,
        arguments: &[u64],
    ) -> Result<(i64, Vec<siginfo_t>)> {
        let (id, mut call) = (stopped.thread, stopped.replaced(number, arguments));
        call.registers.rip &= !7; // the word must not cross the end of a mapping
        let code = call.registers.rip as AddressType;
        let original = ptrace::read(id, code)?;
        ptrace::write(id, code, u16::from_le_bytes(SYSCALL_INSTRUCTION).into())?;
        call.finish(number)?;
        let (mut suppressed, mut stops) = (Vec::new(), 0);
        while stops < 2 {
            ptrace::syscall(id, None)?;
            match self.next_stop(id)? {
                WaitStatus::PtraceSyscall(_) => stops += 1,
                WaitStatus::Stopped(..) => suppressed.push(self.arrived_signal(id)?),
                _ => {}
            }
        }
        ptrace::write(id, code, original)?;
        let result = ptrace::read_user(id, RESULT_REGISTER)?;
        stopped.store().map(|()| (result, suppressed))
    }

    /// Returns the signal at which a thread has stopped. One that was sent again gets its first sender and value back.
    pub fn arrived_signal(&mut self, id: Pid) -> Result<siginfo_t> {
        let mut information = ptrace::getsiginfo(id)?;
        if let (RESENT, Ok(thread)) = (information.si_code, self.thread(id))
            && let Some(index) =
                thread.resent_signals.iter().position(|sent| sent.si_signo == information.si_signo)
        {
            information = thread.resent_signals.remove(index);
            ptrace::setsiginfo(id, &information)?;
        }
        Ok(information)
    }

    /// Makes a signal pending again that the thread of `stopped` has not received.
    pub fn resend(&mut self, stopped: &Call, information: siginfo_t) -> Result<()> {
        self.thread(stopped.thread)?.resent_signals.push(information);
        self.queue_signal(
            stopped.process,
            Some(stopped.thread),
            [information.si_signo, 0, RESENT, 0, 0, 0, 0, 0],
        )
    }

    /// Sets the mask of a stopped thread, and returns the old one. Pending signals stay pending if it blocks them.
    fn exchange_mask(&mut self, stopped: &Call, mask: u64) -> Result<u64> {
        let new = self.write_argument(stopped, &mask.to_le_bytes())?;
        for information in
            self.call_between(stopped, SYS_rt_sigprocmask, &[SIG_SETMASK as u64, new, new + 8, 8])?.1
        {
            self.resend(stopped, information)?;
        }
        stopped.read_word(new + 8)
    }

    fn raise(&mut self, stopped: &Call, thread: Pid, signal: i32) -> Result<()> {
        self.call_between(stopped, SYS_tkill, &[thread.as_raw() as u64, signal as u64]).map(drop)
    }

    /// Sets the handler, flags, restorer and mask of a signal if they are given, and returns the old ones.
    fn exchange_action(&mut self, stopped: &Call, signal: i32, action: Option<[u64; 4]>) -> Result<[u64; 4]> {
        let buffer =
            self.write_argument(stopped, action.unwrap_or_default().map(u64::to_le_bytes).as_flattened())?;
        self.call_between(
            stopped,
            SYS_rt_sigaction,
            &[signal as u64, action.map_or(0, |_| buffer), buffer, 8],
        )?;
        let ((handler, flags), (restorer, mask)) =
            (stopped.read_pair(buffer)?, stopped.read_pair(buffer + 16)?);
        Ok([handler, flags, restorer, mask])
    }

    /// Ends a process with a real-time signal, which a new, untraced thread takes before its first instruction.
    fn kill_with(&mut self, stopped: &Call, signal: i32) -> Result<()> {
        self.exchange_mask(stopped, !bit(signal))?;
        let flags = (CLONE_THREAD | CLONE_SIGHAND | CLONE_VM) as u64;
        let (taker @ 1.., _) = self.call_between(stopped, SYS_clone, &[flags, 0])? else {
            return Err(Error::Fatal(needs_real_clock(
                "is killed by a real-time signal at its limit of threads",
            )));
        };
        let taker = Pid::from_raw(taker as i32);
        if self.unannounced.pop_if(|id| *id == taker).is_none() {
            wait_for_only(taker)?;
        }
        self.raise(stopped, taker, signal)?;
        ptrace::detach(taker, None)?;
        // The main thread is the oldest, and the last to go.
        while let Some(victim) = self.threads.iter().rfind(|thread| thread.process == stopped.process) {
            let _ = wait_for_only(victim.id); // nix cannot decode the status
            self.on_death(victim.id, -signal)?;
        }
        Err(Errno::ESRCH.into())
    }

    /// Takes a thread that has stopped at a real-time signal to the start of its handler.
    pub fn enter_real_time_handler(&mut self, stopped: &Call, mut information: siginfo_t) -> Result<()> {
        let (id, stand_in) = (stopped.thread, STAND_IN as i32);
        let signal = std::mem::replace(&mut information.si_signo, stand_in);
        match signal_sets(id, ["SigIgn:", "SigCgt:"]).map(|set| set & bit(signal) != 0) {
            [true, _] => return Ok(()),
            [_, true] => {}
            _ => return self.kill_with(stopped, signal),
        }
        let old_mask = self.exchange_mask(stopped, u64::MAX)?;
        let [handler, flags, restorer, mask] = self.exchange_action(stopped, signal, None)?;
        let copy = [handler, flags | SA_SIGINFO as u64, restorer, mask];
        let displaced = self.exchange_action(stopped, stand_in, Some(copy))?;
        self.raise(stopped, id, stand_in)?;
        self.exchange_mask(stopped, !bit(stand_in))?;
        ptrace::cont(id, None)?;
        self.wait_for(id)?;
        ptrace::setsiginfo(id, &information)?;
        ptrace::step(id, STAND_IN)?;
        self.wait_for(id)?;

        let entry = Call::of(id, stopped.process)?.with_argument(0, signal as u64);
        let [_, shown, context, ..] = entry.arguments();
        entry.write(shown, &signal.to_le_bytes())?;
        entry.write(context + offset_of!(ucontext_t, uc_sigmask) as u64, &old_mask.to_le_bytes())?;
        self.exchange_action(&entry, stand_in, Some(displaced))?;
        if flags as i32 & SA_RESETHAND != 0 {
            self.exchange_action(&entry, signal, Some([SIG_DFL as u64, flags, restorer, mask]))?;
        }
        let deferred = if flags as i32 & SA_NODEFER == 0 { bit(signal) } else { 0 };
        self.exchange_mask(&entry, old_mask | mask | deferred)?;
        self.translate_sender(&entry, shown)
    }
}
