//! The table of system calls, and the emulation of those that report the time or describe the machine.
#![allow(non_upper_case_globals)] // libc's names of system calls, used as patterns

use nix::errno::Errno;
use nix::libc::*;

use super::blocking::Timeout::{Milliseconds, Pointer};
use super::clock::{MILLISECOND, SECOND};
use super::passed::{self, HARMLESS};
use super::scheduler::Tracer;
use super::timers::valid_clock;
use super::tracee::TimeFormat::{Timespec, Timeval};
use super::tracee::{Call, Error, Result, required};
use super::watchdog::needs_real_clock;

/// The calls that need nothing but a translation of the ids in their arguments or results.
#[rustfmt::skip]
const WITH_IDS: &[c_long] = &[
    SYS_getppid, SYS_getpgid, SYS_getpgrp, SYS_setpgid, SYS_getsid, SYS_setsid, SYS_prlimit64, SYS_pidfd_open,
    SYS_getpriority, SYS_setpriority, SYS_sched_getparam, SYS_sched_setparam, SYS_sched_getscheduler,
    SYS_sched_setscheduler, SYS_sched_getattr, SYS_sched_setattr, SYS_sched_rr_get_interval, SYS_ioprio_get,
    SYS_ioprio_set, SYS_process_vm_readv, SYS_process_vm_writev,
];

// The calls of Linux 6.7 that libc does not name.
const SYS_futex_wake: c_long = 454;
const SYS_futex_wait: c_long = 455;
const SYS_futex_requeue: c_long = 456;

/// The calls that would bypass the tracer. They fail as on a kernel without them, so programs use older ones.
#[rustfmt::skip]
const UNAVAILABLE: &[c_long] = &[
    SYS_clone3, SYS_io_uring_setup, SYS_io_setup, SYS_rseq, SYS_futex_waitv, SYS_futex_wake, SYS_futex_wait,
    SYS_futex_requeue, SYS_preadv2, SYS_pwritev2,
];

/// The cores that a program sees. With only one, Go would delay goroutines while another reads standard input.
const CORE_MASK: u64 = 0b11;

/// The memory that `sysinfo` reports. Half of it is free.
const MEMORY_BYTES: u64 = 16 << 30;

impl Tracer {
    /// Handles a thread at the entry of a system call.
    pub fn on_syscall(&mut self, call: &Call) -> Result<()> {
        let earlier = self.earlier_attempt(call)?;
        let [first, second, third, fourth, ..] = call.arguments();
        match call.number() {
            SYS_futex => self.futex(call),
            SYS_nanosleep => self.sleep(call, [CLOCK_MONOTONIC as u64, 0, first, second]),
            SYS_clock_nanosleep => self.sleep(call, [first, second, third, fourth]),
            SYS_alarm | SYS_getitimer | SYS_setitimer => self.timer_call(call),
            SYS_timer_create => self.create_posix_timer(call),
            SYS_timer_gettime | SYS_timer_settime | SYS_timer_getoverrun | SYS_timer_delete => {
                self.timer_call(call)
            }
            SYS_timerfd_create => self.create_timerfd(call),
            SYS_timerfd_gettime | SYS_timerfd_settime => self.timer_call(call),

            SYS_read | SYS_readv | SYS_pread64 | SYS_preadv => self.read(call, earlier),
            SYS_write | SYS_writev => self.write(call, earlier),
            SYS_sendto | SYS_sendmsg => self.try_write(call, earlier),
            SYS_recvfrom | SYS_recvmsg => self.try_read(call, earlier),
            SYS_sendmmsg | SYS_recvmmsg => self.try_messages(call, earlier),
            SYS_sendfile | SYS_splice | SYS_tee | SYS_vmsplice => self.splice(call, earlier),
            SYS_accept | SYS_accept4 | SYS_flock | SYS_pause => self.try_transfer(call, earlier),
            SYS_wait4 | SYS_waitid => self.try_wait(call),
            SYS_bind | SYS_connect => self.use_address(call, earlier),
            SYS_setsockopt => self.set_socket_option(call),
            SYS_semop | SYS_msgsnd | SYS_msgrcv => self.try_transfer(call, earlier),
            SYS_fcntl if second as i32 == F_OFD_SETLKW => self.try_transfer(call, earlier),
            SYS_close => self.close(call, first, first),
            SYS_dup2 | SYS_dup3 => self.close(call, second, second),
            SYS_close_range => self.close(call, first, second),

            SYS_poll => self.try_poll(call, Milliseconds(2), earlier),
            SYS_epoll_wait | SYS_epoll_pwait => self.try_poll(call, Milliseconds(3), earlier),
            SYS_ppoll | SYS_rt_sigtimedwait => self.try_poll(call, Pointer(2, Timespec), earlier),
            SYS_epoll_pwait2 | SYS_semtimedop => self.try_poll(call, Pointer(3, Timespec), earlier),
            SYS_select => self.try_poll(call, Pointer(4, Timeval), earlier),
            SYS_pselect6 | SYS_mq_timedsend | SYS_mq_timedreceive => {
                self.try_poll(call, Pointer(4, Timespec), earlier)
            }

            SYS_kill | SYS_tkill | SYS_rt_sigqueueinfo | SYS_pidfd_send_signal => {
                self.send_signal(call, second)
            }
            SYS_tgkill | SYS_rt_tgsigqueueinfo => self.send_signal(call, third),
            SYS_rt_sigsuspend => {
                self.retry_blocked |= earlier.is_none(); // the signal may be pending already
                self.try_transfer(call, earlier)
            }
            number if WITH_IDS.contains(&number) => self.execute_with_ids(call),
            SYS_capget | SYS_capset => self.execute_with_id_at(call, first.wrapping_add(4)),
            SYS_getsockopt if (second as i32, third as i32) == (SOL_SOCKET, SO_PEERCRED) => {
                self.execute_with_id_at(call, fourth)
            }
            SYS_set_tid_address => {
                self.thread(call.thread)?.exit_futex = first;
                self.trap_cpuid(call) // before this call, glibc executes the instruction hundreds of times
            }
            SYS_clone if first as i32 & CLONE_UNTRACED != 0 => Err(Error::Fatal(needs_real_clock(
                "starts a process that cannot be traced, as LeakSanitizer does without LSAN_OPTIONS=detect_leaks=0",
            ))),
            SYS_exit => self.exit_thread(call),

            number if UNAVAILABLE.contains(&number) => call.fail(Errno::ENOSYS),
            _ => self.on_file_call(call),
        }
    }

    /// Handles a call on a file or a name. Other calls go on to [`query`](Self::query).
    fn on_file_call(&mut self, call: &Call) -> Result<()> {
        let [_, second, third, fourth, ..] = call.arguments();
        // Resolving a path, or searching its parents for a file, takes one such call for each folder. Their
        // number must not change the schedule.
        self.choices.may_preempt = match call.number() {
            SYS_lstat | SYS_readlink | SYS_readlinkat => false,
            SYS_newfstatat => fourth as i32 & AT_SYMLINK_NOFOLLOW == 0,
            SYS_statx => third as i32 & AT_SYMLINK_NOFOLLOW == 0,
            SYS_open => second as i32 & O_ACCMODE != O_RDONLY,
            SYS_openat => third as i32 & O_ACCMODE != O_RDONLY,
            _ => true,
        };
        match call.number() {
            SYS_open => self.open(call, 0, second as i32),
            SYS_openat => self.open(call, 1, third as i32),
            SYS_creat => self.open(call, 0, O_CREAT | O_TRUNC),
            SYS_access | SYS_faccessat | SYS_faccessat2 => self.pass_with_real_paths(call),
            SYS_getdents64 => self.list_folder(call),
            SYS_fcntl if matches!(second as i32, F_GETLK | F_OFD_GETLK) => {
                self.execute_with_id_at(call, third.wrapping_add(std::mem::offset_of!(flock, l_pid) as u64))
            }
            SYS_fcntl if second as i32 == F_SETLKW => self.lock_file(call),
            SYS_getcwd => self.return_path(call, 0),
            SYS_readlink => self.return_path(call, 1),
            SYS_readlinkat => self.return_path(call, 2),
            SYS_fstat => self.stat(call, None, 1),
            SYS_stat | SYS_lstat => self.stat(call, Some(0), 1),
            SYS_newfstatat => self.stat(call, Some(1), 2),
            SYS_statx => self.stat(call, Some(1), 4),
            SYS_statfs | SYS_fstatfs => self.statfs(call),
            SYS_utimensat => self.set_times(call),
            SYS_pwrite64 | SYS_pwritev | SYS_ftruncate | SYS_fallocate => self.change_file(call, 0),
            SYS_copy_file_range => self.change_file(call, 2),
            SYS_rename | SYS_renameat | SYS_renameat2 | SYS_unlink | SYS_unlinkat | SYS_mkdir
            | SYS_mkdirat | SYS_rmdir | SYS_link | SYS_linkat | SYS_symlink | SYS_symlinkat | SYS_mknod
            | SYS_mknodat => self.on_name_changed(call).and_then(|()| self.pass_with_real_paths(call)),
            SYS_fsync | SYS_fdatasync | SYS_sync | SYS_syncfs | SYS_sync_file_range | SYS_msync => {
                self.sync(call)
            }
            _ => self.query(call),
        }
    }

    /// Emulates a call that asks for the time, random bytes or a property of the machine.
    fn query(&mut self, call: &Call) -> Result<()> {
        let [first, second, third, ..] = call.arguments();
        let mut result = 0;
        match call.number() {
            SYS_clock_gettime => {
                call.write_time(required(second)?, self.read_clock(valid_clock(first)?), Timespec)?
            }
            SYS_clock_getres if (first as i32) < 0 => call.write_time(second, 1, Timespec)?, // it holds a virtual id
            SYS_gettimeofday => {
                call.write_time(first, self.read_clock(CLOCK_REALTIME), Timeval)?;
                call.write(second, &[0; 8])?; // UTC
            }
            SYS_time => {
                result = self.read_clock(CLOCK_REALTIME) / SECOND;
                call.write(first, &result.to_le_bytes())?;
            }
            SYS_times => {
                let tick = 10 * MILLISECOND;
                result = self.read_clock(CLOCK_MONOTONIC) / tick;
                call.write(first, [self.clock.used / tick, 0, 0, 0].map(u64::to_le_bytes).as_flattened())?;
            }
            SYS_getrusage if !(-1..=1).contains(&(first as i32)) => return call.fail(Errno::EINVAL),
            SYS_getrusage => {
                call.write(second, &[0; size_of::<rusage>()])?;
                call.write_time(second, self.read_clock(CLOCK_PROCESS_CPUTIME_ID), Timeval)?;
            }
            SYS_getrandom => result = self.write_random(call, first, second)? as u64,
            SYS_getpid => result = self.ids.virtual_id(call.process) as u64,
            SYS_gettid => result = self.ids.virtual_id(call.thread) as u64,
            SYS_sysinfo => {
                // The uptime, three loads, six sizes, the number of processes, two more sizes, and their unit.
                let uptime = self.read_clock(CLOCK_MONOTONIC) / SECOND;
                let fields = [uptime, 0, 0, 0, MEMORY_BYTES, MEMORY_BYTES / 2, 0, 0, 0, 0, 1, 0, 0, 1];
                call.write(first, fields.map(u64::to_le_bytes).as_flattened())?;
            }
            SYS_getcpu => call.write(first, &[0; 4]).and_then(|()| call.write(second, &[0; 4]))?,
            SYS_sched_getaffinity if second < 8 => return call.fail(Errno::EINVAL),
            SYS_sched_getaffinity => {
                call.write(third, &CORE_MASK.to_le_bytes())?;
                result = 8;
            }
            SYS_sched_setaffinity => {}
            SYS_sched_yield => self.yield_after_poll(call.thread),
            number => {
                if !HARMLESS.contains(&number) {
                    self.notices.add(format!(
                        "makes the system call {}, which is not controlled",
                        passed::name(number)
                    ));
                }
                return self.pass_to_kernel(call).and_then(|()| self.pass_with_real_paths(call));
            }
        }
        call.finish(result as i64)
    }

    /// Lets the kernel execute `call` when its thread is resumed, and then tries all blocked calls again.
    pub fn pass_to_kernel(&mut self, call: &Call) -> Result<()> {
        self.thread(call.thread).map(|thread| thread.may_unblock = true)
    }
}
