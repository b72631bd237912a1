//! Executes system calls that can block, such as `read`, `epoll_wait` and `wait4`, without letting them block.
//!
//! The call runs with a `PTRACE_INTERRUPT` pending, which the kernel treats like a signal: the call completes if it
//! can, and otherwise returns a restart code at once. The thread stays stopped there. When it is resumed, the kernel
//! restarts the call, or runs a signal handler with the usual rules for `EINTR`.
use distlab_protocols::sockets::Handle;
use distlab_sim::Time;
use nix::errno::Errno;
use nix::libc;
use nix::sys::ptrace;
use nix::unistd::Pid;

use super::clock::{MILLISECOND, NEVER};
use super::descriptors::Identity;
use super::kernel::held_descriptor;
use super::scheduler::{State, Tracer};
use super::tracee::{Call, Result, TimeFormat};

// Results of system calls. The restart codes are internal to the kernel, and visible only to tracers.
const EINTR: i64 = -libc::EINTR as i64;
const EAGAIN: i64 = -libc::EAGAIN as i64;
pub const ERESTARTSYS: i64 = -512;
const ERESTARTNOHAND: i64 = -514;
const ERESTART_RESTARTBLOCK: i64 = -516;

/// The state of a call between two attempts.
#[derive(Clone, Copy)]
pub struct Interrupted {
    /// The stack pointer, which tells the restarted call from one in a signal handler.
    pub stack: u64,
    pub deadline: Time,
    /// The number of bytes that the call has transferred.
    pub written: u64,
    /// The descriptor whose object the call keeps open.
    pub descriptor: Option<u32>,
    pub saved: Saved,
}

/// The state that only some calls need between two attempts.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Saved {
    Nothing,
    /// The named pipe that the call opens.
    Fifo(Identity),
    /// The room for ancillary data that `recvmsg` had at first.
    ControlBytes(u64),
    /// The time from which on the next message ends `recvmmsg`.
    BatchEnd(Time),
    /// The process for whose lock of a file the call waits.
    LockOwner(Pid),
}

/// The form of a call's timeout, with the index of its argument.
#[derive(Clone, Copy)]
pub enum Timeout {
    Milliseconds(usize),
    Pointer(usize, TimeFormat),
}

pub fn would_block(result: i64) -> bool {
    matches!(result, EINTR | ERESTART_RESTARTBLOCK..=ERESTARTSYS)
}

impl Tracer {
    /// Like [`execute`](Self::execute), but interrupts the call if it would block.
    pub fn attempt(&mut self, call: &Call) -> Result<i64> {
        ptrace::interrupt(call.thread)?;
        self.execute(call)
    }

    /// Parks a thread whose attempt ended with `result`.
    pub fn block(&mut self, mut call: Call, result: i64, deadline: Time, written: u64) -> Result<()> {
        self.thread(call.thread)?.interrupted = Some(Interrupted {
            stack: call.registers.rsp,
            deadline,
            written,
            descriptor: held_descriptor(&call),
            saved: Saved::Nothing,
        });
        self.park(call.thread, State::Blocked, deadline);
        call.registers.rax = if result == ERESTARTSYS { result } else { ERESTARTNOHAND } as u64;
        call.store()
    }

    /// Parks a thread whose attempt would block, unless the timeout of its socket has expired.
    pub fn block_on_socket(
        &mut self,
        call: &Call,
        result: i64,
        earlier: Option<Interrupted>,
        written: u64,
    ) -> Result<()> {
        let deadline = match earlier {
            _ if result == ERESTARTSYS => NEVER, // with a timeout, the kernel returns EINTR
            Some(earlier) => earlier.deadline,
            None => self.socket_deadline(call),
        };
        match written {
            _ if deadline > self.clock.now => self.block(*call, result, deadline, written),
            0 => call.finish(EAGAIN),
            _ => call.finish(written as i64),
        }
    }

    /// Takes the state of the previous attempt, if `call` is a restarted one.
    pub fn earlier_attempt(&mut self, call: &Call) -> Result<Option<Interrupted>> {
        Ok(self.thread(call.thread)?.interrupted.take().filter(|earlier| earlier.stack == call.registers.rsp))
    }

    /// Keeps more state for the next attempt of `call`, if it has blocked.
    pub fn save(&mut self, call: &Call, saved: Saved) -> Result<()> {
        self.thread(call.thread)
            .map(|thread| thread.interrupted.iter_mut().for_each(|state| state.saved = saved))
    }

    /// Leaves a thread as after an attempt that would block, and returns the result of such an attempt.
    pub fn prepare_restart(&mut self, call: &Call) -> Result<i64> {
        self.enter_again(call)?;
        self.attempt(&call.replaced(libc::SYS_pause, &[]))?;
        Ok(if self.socket_deadline(call) == NEVER { ERESTARTSYS } else { EINTR })
    }

    /// Blocks an emulated call that has transferred `done` bytes, until its simulated socket changes.
    pub fn await_socket(
        &mut self,
        call: &Call,
        socket: Handle,
        earlier: Option<Interrupted>,
        done: u64,
    ) -> Result<()> {
        let result = self.prepare_restart(call)?;
        self.block_on_socket(call, result, earlier, done)?;
        self.thread(call.thread).map(|thread| thread.awaited_socket = Some(socket))
    }

    /// Attempts `changed` in place of `call`. Returns `true` if it succeeded.
    pub fn try_in_place(&mut self, call: &Call, changed: &Call) -> Result<bool> {
        let (earlier, result) = (self.earlier_attempt(call)?, self.attempt(changed)?);
        if would_block(result) {
            return self.block_on_socket(call, result, earlier, 0).map(|()| false);
        }
        self.retry_blocked |= result >= 0;
        call.finish(result).map(|()| result >= 0)
    }

    /// Handles a call that has no timeout among its arguments. Returns `true` if it succeeded.
    pub fn try_call(&mut self, call: &Call, earlier: Option<Interrupted>) -> Result<bool> {
        let result = self.attempt(call)?;
        if would_block(result) {
            self.block_on_socket(call, result, earlier, 0)?;
        } else if result == EAGAIN || result == 0 {
            self.yield_after_poll(call.thread);
        } else if result > 0 {
            self.clock.record_progress();
            if matches!(call.number(), libc::SYS_accept | libc::SYS_accept4) {
                self.inherit_timeouts(call, result);
            }
        }
        Ok(result >= 0)
    }

    /// Like [`try_call`](Self::try_call), for a call whose success can unblock other threads.
    pub fn try_transfer(&mut self, call: &Call, earlier: Option<Interrupted>) -> Result<()> {
        self.retry_blocked |= self.try_call(call, earlier)?;
        Ok(())
    }

    /// Handles `wait4` and `waitid`.
    pub fn try_wait(&mut self, call: &Call) -> Result<()> {
        if self.report_stop(call)? {
            return Ok(());
        }
        let result = self.attempt(&self.with_real_ids(call))?;
        if would_block(result) {
            return self.block(*call, result, NEVER, 0);
        }
        if result == 0 {
            self.yield_after_poll(call.thread);
        }
        self.retry_blocked |= result >= 0;
        self.finish_with_ids(call, result)
    }

    /// Handles a call with a timeout. The kernel sees no timeout before the virtual deadline, and zero after it.
    pub fn try_poll(&mut self, call: &Call, timeout: Timeout, earlier: Option<Interrupted>) -> Result<()> {
        let arguments = call.arguments();
        let deadline = match earlier {
            Some(earlier) => earlier.deadline,
            None => self.poll_deadline(call, timeout)?,
        };
        let is_due = deadline <= self.clock.now;
        let changed = match timeout {
            Timeout::Milliseconds(index) => call.with_argument(index, if is_due { 0 } else { u64::MAX }),
            Timeout::Pointer(index, format) if is_due => {
                call.write_time(call.scratch(16), 0, format)?;
                call.with_argument(index, call.scratch(16))
            }
            Timeout::Pointer(index, _) => call.with_argument(index, 0),
        };
        let result = if is_due { self.execute(&changed)? } else { self.attempt(&changed)? };
        if let Timeout::Pointer(index, format) = timeout
            && matches!(call.number(), libc::SYS_select | libc::SYS_pselect6 | libc::SYS_ppoll)
        {
            // Like the kernel, report the remaining time and tolerate read-only memory.
            let _ = call.write_time(arguments[index], self.clock.until(deadline), format);
        }
        if would_block(result) {
            // The call may have unmasked a signal that was already pending.
            let has_mask = match call.number() {
                libc::SYS_ppoll => arguments[3] != 0,
                libc::SYS_epoll_pwait | libc::SYS_epoll_pwait2 => arguments[4] != 0,
                libc::SYS_pselect6 => arguments[5] != 0 && call.read_word(arguments[5])? != 0,
                _ => false,
            };
            self.retry_blocked |= has_mask && earlier.is_none();
            return self.block(*call, result, deadline, 0);
        }
        if result <= 0 {
            self.yield_after_poll(call.thread);
        }
        match call.number() {
            libc::SYS_rt_sigtimedwait if result > 0 && arguments[1] != 0 => {
                self.translate_sender(call, arguments[1])?
            }
            libc::SYS_semtimedop if earlier.is_some() && result == -i64::from(libc::EINVAL) => {
                return call.fail(Errno::EIDRM); // the set was removed during the wait
            }
            libc::SYS_semtimedop | libc::SYS_mq_timedsend | libc::SYS_mq_timedreceive => {
                self.retry_blocked |= result >= 0
            }
            _ => {}
        }
        call.finish(result)
    }

    fn poll_deadline(&mut self, call: &Call, timeout: Timeout) -> Result<Time> {
        let arguments = call.arguments();
        let duration = match timeout {
            Timeout::Milliseconds(index) => {
                u64::try_from(arguments[index] as i32).map_or(NEVER, |count| count * MILLISECOND)
            }
            Timeout::Pointer(index, _) if arguments[index] == 0 => NEVER,
            Timeout::Pointer(index, format)
                if matches!(call.number(), libc::SYS_mq_timedsend | libc::SYS_mq_timedreceive) =>
            {
                call.read_time(arguments[index], format)?
                    .saturating_sub(self.clock.read(libc::CLOCK_REALTIME))
            }
            Timeout::Pointer(index, format) => call.read_time(arguments[index], format)?,
        };
        if duration == 0 { Ok(self.clock.now) } else { self.with_slack(call, self.clock.after(duration)) }
    }
}
