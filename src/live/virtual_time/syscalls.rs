//! The table of system calls, and the emulation of those that report the time or describe the machine.
#![allow(non_upper_case_globals)] // libc's names of system calls, used as patterns

use nix::errno::Errno;
use nix::libc::*;
use nix::unistd::Pid;

use super::blocking::Timeout::{Milliseconds, Pointer};
use super::clock::{MILLISECOND, SECOND};
use super::scheduler::Tracer;
use super::tracee::TimeFormat::{Timespec, Timeval};
use super::tracee::{Call, Result};

/// Frequent calls that neither block, nor wake a thread, nor read a clock. They do not stop the program.
#[rustfmt::skip]
pub const UNTRACED: &[c_long] = &[
    SYS_brk, SYS_mmap, SYS_munmap, SYS_mremap, SYS_mprotect, SYS_madvise, SYS_fstat, SYS_lseek, SYS_getdents64,
    SYS_rt_sigaction, SYS_rt_sigprocmask, SYS_sigaltstack, SYS_set_robust_list, SYS_gettid,
];

/// The cores that a program sees. With only one, Go would delay goroutines while another reads standard input.
const CORE_MASK: u64 = 0b11;

/// The lowest virtual process id. It is above the kernel's limit, so it never names a real process.
const FIRST_VIRTUAL_PID: u64 = (1 << 22) + 1;

impl Tracer {
    /// Handles a thread at the entry of a system call.
    pub fn on_syscall(&mut self, call: &Call) -> Result<()> {
        if self.flush_timerfd(call)? {
            return Ok(());
        }
        let earlier = self.thread(call.thread)?.interrupted.take();
        let earlier = earlier.filter(|earlier| earlier.stack == call.registers.rsp);
        let [first, second, third, fourth, ..] = call.arguments();
        match call.number() {
            SYS_futex => self.futex(call),
            SYS_nanosleep => self.sleep(call, [CLOCK_MONOTONIC as u64, 0, first, second]),
            SYS_clock_nanosleep => self.sleep(call, [first, second, third, fourth]),
            SYS_alarm | SYS_getitimer | SYS_setitimer => self.timer_call(call),
            SYS_timerfd_create | SYS_timerfd_gettime | SYS_timerfd_settime => self.timer_call(call),

            SYS_read | SYS_readv | SYS_pread64 => self.read(call),
            SYS_write | SYS_writev => self.write(call, earlier),
            SYS_sendto => self.try_write(call, earlier),
            SYS_sendmsg | SYS_sendmmsg | SYS_recvfrom | SYS_recvmsg | SYS_recvmmsg => self.try_transfer(call),
            SYS_accept | SYS_accept4 | SYS_flock | SYS_wait4 | SYS_waitid | SYS_pause => {
                self.try_transfer(call)
            }
            SYS_semop | SYS_msgsnd | SYS_msgrcv => self.try_transfer(call),
            SYS_fcntl if matches!(second as i32, F_SETLKW | F_OFD_SETLKW) => self.try_transfer(call),
            SYS_close => self.close(call, first, first),
            SYS_dup2 | SYS_dup3 => self.close(call, second, second),
            SYS_close_range => self.close(call, first, second),

            SYS_poll => self.try_poll(call, Milliseconds(2), earlier),
            SYS_epoll_wait | SYS_epoll_pwait => self.try_poll(call, Milliseconds(3), earlier),
            SYS_ppoll | SYS_rt_sigtimedwait => self.try_poll(call, Pointer(2, Timespec), earlier),
            SYS_epoll_pwait2 => self.try_poll(call, Pointer(3, Timespec), earlier),
            SYS_select => self.try_poll(call, Pointer(4, Timeval), earlier),
            SYS_pselect6 => self.try_poll(call, Pointer(4, Timespec), earlier),

            SYS_kill | SYS_tkill | SYS_rt_sigqueueinfo | SYS_pidfd_send_signal => {
                self.send_signal(call, second)
            }
            SYS_tgkill | SYS_rt_tgsigqueueinfo => self.send_signal(call, third),
            SYS_rt_sigsuspend => {
                self.retry_blocked |= earlier.is_none(); // the signal may be pending already
                self.try_transfer(call)
            }
            SYS_getpgid | SYS_getsid | SYS_prlimit64 | SYS_pidfd_open => self.execute_with_real_pid(call),
            SYS_set_tid_address => self.thread(call.thread).map(|thread| thread.exit_futex = first),
            SYS_exit => self.exit_thread(call),

            // A killed node keeps the page cache, so flushing it would only cost real time.
            SYS_fsync | SYS_fdatasync | SYS_sync | SYS_syncfs | SYS_sync_file_range | SYS_msync => {
                call.finish(0)
            }
            // These would bypass the tracer. Runtimes fall back to older calls.
            SYS_clone3 | SYS_io_uring_setup | SYS_io_setup | SYS_rseq | SYS_futex_waitv
            | SYS_timer_create | SYS_sendfile | SYS_splice | SYS_vmsplice | SYS_tee | SYS_preadv2
            | SYS_pwritev2 => call.fail(Errno::ENOSYS),
            SYS_stat | SYS_lstat | SYS_newfstatat | SYS_statx | SYS_access | SYS_readlink => Ok(()),
            _ => self.query(call),
        }
    }

    /// Emulates a call that asks for the time, random bytes or a property of the machine.
    fn query(&mut self, call: &Call) -> Result<()> {
        let [first, second, third, ..] = call.arguments();
        let mut result = 0;
        match call.number() {
            SYS_clock_gettime => call.write_time(second, self.read_clock(call, first as i32)?, Timespec)?,
            SYS_gettimeofday => {
                call.write_time(first, self.read_clock(call, CLOCK_REALTIME)?, Timeval)?;
                call.write(second, &[0; 8])?; // UTC
            }
            SYS_time => {
                result = self.read_clock(call, CLOCK_REALTIME)? / SECOND;
                call.write(first, &result.to_le_bytes())?;
            }
            SYS_times => {
                let tick = 10 * MILLISECOND;
                result = self.read_clock(call, CLOCK_MONOTONIC)? / tick;
                call.write(first, [self.clock.used / tick, 0, 0, 0].map(u64::to_le_bytes).as_flattened())?;
            }
            SYS_getrusage => {
                call.write(second, &[0; size_of::<rusage>()])?;
                call.write_time(second, self.read_clock(call, CLOCK_PROCESS_CPUTIME_ID)?, Timeval)?;
            }
            SYS_getrandom => result = self.write_random(call, first, second)? as u64,
            SYS_getpid => result = self.virtual_pid(call.process),
            SYS_getppid => {
                let parent = Pid::from_raw(self.execute(call)? as i32);
                result = self.virtual_pid(parent);
            }
            SYS_getcpu => call.write(first, &[0; 4]).and_then(|()| call.write(second, &[0; 4]))?,
            SYS_sched_getaffinity if second < 8 => return call.fail(Errno::EINVAL),
            SYS_sched_getaffinity => {
                call.write(third, &CORE_MASK.to_le_bytes())?;
                result = 8;
            }
            SYS_sched_setaffinity => {}
            SYS_sched_yield => self.yield_after_poll(call.thread),
            _ => return self.pass_to_kernel(call),
        }
        call.finish(result as i64)
    }

    /// Lets the kernel execute `call` when its thread is resumed, and then tries all blocked calls again.
    pub fn pass_to_kernel(&mut self, call: &Call) -> Result<()> {
        self.thread(call.thread).map(|thread| thread.may_unblock = true)
    }

    /// Returns the seeded id of `process`. Programs use their id in random seeds and unique names.
    fn virtual_pid(&mut self, process: Pid) -> u64 {
        while !self.virtual_pids.contains_key(&process) {
            let candidate = FIRST_VIRTUAL_PID + self.rng.below(FIRST_VIRTUAL_PID);
            if self.virtual_pids.values().all(|&taken| taken != candidate) {
                self.virtual_pids.insert(process, candidate);
            }
        }
        self.virtual_pids[&process]
    }

    /// Executes a call whose first argument may be the virtual id of a process or, if negative, of its group.
    pub fn execute_with_real_pid(&mut self, call: &Call) -> Result<()> {
        let named = call.arguments()[0] as i32;
        let found = self.virtual_pids.iter().find(|&(_, &id)| id == u64::from(named.unsigned_abs()));
        let real = found.map_or(named, |(process, _)| process.as_raw() * named.signum());
        call.finish(self.execute(&call.with_argument(0, real as u64))?)
    }
}
