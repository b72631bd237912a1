//! Preempts a thread that spins on memory, at a point that does not depend on when the spin was noticed.
//!
//! Spin locks, and Go's garbage collector, wait for another thread without a system call. When a thread has run for
//! long, the tracer single-steps it. If its registers and its stack go through a cycle, it is stopped at the least
//! state of that cycle. Any other thread continues as if nothing had happened.
use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};

use nix::libc::{self, user_regs_struct};
use nix::sys::ptrace::{self, Options};
use nix::sys::signal::Signal;
use nix::sys::wait::WaitStatus;
use nix::unistd::Pid;

use super::clock::HORIZON;
use super::cpuid::emulate_cpuid;
use super::scheduler::{State, Tracer};
use super::start::SHELL;
use super::tracee::{Call, Result};

/// The number of instructions in the longest cycle that is recognized.
const MAX_CYCLE: usize = 1000;

/// An idle child of the tracer thread. A signal to it ends that thread's `waitpid`, and the program sees nothing.
pub struct Waker(Child);

impl Waker {
    pub fn new() -> io::Result<Self> {
        let mut shell = Command::new(SHELL);
        shell.args(["-c", "read -r _"]).process_group(0).current_dir("/");
        shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn().map(Self)
    }

    pub fn attach(&self) -> Result<()> {
        Ok(ptrace::seize(self.id(), Options::PTRACE_O_EXITKILL)?)
    }

    pub fn id(&self) -> Pid {
        Pid::from_raw(self.0.id() as i32)
    }
}

impl Drop for Waker {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// The result of single-stepping a thread.
enum Probe {
    Spins,
    Computes,
    /// The thread has reached a stop of its own.
    Stopped(WaitStatus),
}

pub fn general_registers(call: &Call) -> [u64; 17] {
    let user_regs_struct { rip, rsp, rbp, rax, rbx, rcx, rdx, rsi, rdi, .. } = call.registers;
    let user_regs_struct { r8, r9, r10, r11, r12, r13, r14, r15, .. } = call.registers;
    [rip, rsp, rbp, rax, rbx, rcx, rdx, rsi, rdi, r8, r9, r10, r11, r12, r13, r14, r15]
}

/// Returns the other places in which a loop may count: the floating-point registers and the top of the stack.
fn other_state(call: &Call) -> Result<impl PartialEq + use<>> {
    let mut stack = [0; 1024];
    let _ = call.read_some(call.scratch(0), &mut stack);
    #[cfg(target_env = "gnu")]
    return Ok((stack, ptrace::getregset::<ptrace::regset::NT_PRFPREG>(call.thread)?.xmm_space));
    #[cfg(not(target_env = "gnu"))] // nix cannot read these registers there
    Ok(stack)
}

impl Tracer {
    /// Runs a thread until its next stop, which it returns, or until it spins.
    pub fn resume(&mut self, id: Pid, process: Pid) -> Result<Option<WaitStatus>> {
        let thread = self.thread(id)?;
        let mut signal = thread.signal.take();
        let mut may_spin = std::mem::take(&mut thread.spins) && signal.is_none();
        if let Some(pending) = signal {
            signal = self.enter_handler(id, process, pending)?;
        }
        loop {
            if may_spin && self.can_end_spin(id) {
                match self.probe(&Call::of(id, process)?)? {
                    Probe::Spins => return Ok(None),
                    Probe::Stopped(WaitStatus::PtraceEvent(_, _, libc::PTRACE_EVENT_STOP))
                    | Probe::Computes => {}
                    Probe::Stopped(status) => return Ok(Some(status)),
                }
            }
            ptrace::cont(id, signal.take())?;
            self.interruptible = Some(id);
            let status = self.wait_for(id);
            may_spin = self.interruptible.take().is_none();
            match status? {
                WaitStatus::PtraceEvent(_, _, libc::PTRACE_EVENT_STOP) => {}
                status if emulate_cpuid(status, process)? => {}
                status => return Ok(Some(status)),
            }
        }
    }

    /// Handles the watchdog's signal to the waker: interrupts the thread that it has seen, if that still runs.
    pub fn on_wake(&mut self) {
        let _ = ptrace::cont(self.waker.id(), None);
        let is_running = |id: &mut Pid| self.watchdog.suspects_spin() && ptrace::getevent(*id).is_err();
        if let Some(id) = self.interruptible.take_if(is_running) {
            let _ = ptrace::interrupt(id);
        }
    }

    /// Returns `true` if anything could happen while thread `id` is stopped.
    pub fn can_end_spin(&self, id: Pid) -> bool {
        let mut others = self.threads.iter().filter(|thread| thread.id != id);
        others
            .any(|thread| matches!(thread.state, State::Ready | State::Reading) || thread.deadline < HORIZON)
            || self.timers.iter().any(|timer| timer.deadline < HORIZON)
    }

    /// Executes one instruction in the thread of `call`. Returns the stop that it has reached instead, if any.
    pub fn single_step(&mut self, call: &Call) -> Result<Option<WaitStatus>> {
        ptrace::step(call.thread, None)?;
        Ok(match self.wait_for(call.thread)? {
            WaitStatus::Stopped(id, Signal::SIGTRAP)
                if ptrace::getsiginfo(id)?.si_code != libc::SI_KERNEL =>
            {
                None
            }
            status if emulate_cpuid(status, call.process)? => None,
            status => Some(status),
        })
    }

    fn probe(&mut self, start: &Call) -> Result<Probe> {
        let (mut cycle, rest) = (vec![general_registers(start)], other_state(start)?);
        let mut end = None; // the number of steps that confirm the cycle and then reach its least state
        for steps in 1.. {
            if let Some(status) = self.single_step(start)? {
                return Ok(Probe::Stopped(status));
            }
            let call = Call::of(start.thread, start.process)?;
            let state = general_registers(&call);
            match end {
                Some(_) if state != cycle[steps % cycle.len()] => break,
                Some(end) if steps == end => return Ok(Probe::Spins),
                Some(_) => {}
                None if state == cycle[0] && other_state(&call)? == rest => {
                    end = (0..steps).min_by_key(|&index| cycle[index]).map(|least| 2 * steps + least);
                }
                None if steps == MAX_CYCLE => break,
                None => cycle.push(state),
            }
        }
        Ok(Probe::Computes)
    }
}
