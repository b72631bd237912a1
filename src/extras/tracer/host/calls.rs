//! The table of the system calls that a host handles in place of its tracer, and of those that it refuses.
#![allow(non_upper_case_globals)] // libc's names of system calls, used as patterns

use std::mem::offset_of;

use nix::errno::Errno;
use nix::libc::*;

use super::super::descriptors::{Kind, is_socket};
use super::super::passed;
use super::super::scheduler::Tracer;
use super::super::tracee::{Call, Result};
use super::interfaces::INTERFACE_REQUESTS;
use super::sockets::SIOCOUTQNSD;
use super::{EventKind, Host};

impl Host {
    /// Handles a thread at the entry of a system call.
    pub(in super::super) fn on_syscall(&mut self, tracer: &mut Tracer, call: &Call) -> Result<()> {
        self.stack.set_program_time(tracer.clock.now);
        tracer.mute_watches(call)?;
        let [first, second, third, ..] = call.arguments();
        match call.number() {
            SYS_socket if first as i32 != AF_UNIX => self.open_socket(tracer, call),
            SYS_poll | SYS_ppoll | SYS_epoll_wait | SYS_epoll_pwait | SYS_epoll_pwait2
                if !self.running.failed_sockets.is_empty() =>
            {
                self.poll_with_errors(tracer, call)
            }
            SYS_ioctl if INTERFACE_REQUESTS.contains(&(second as u32)) && second != SIOCOUTQNSD => {
                self.describe_interface(tracer, call)
            }
            SYS_read | SYS_readv | SYS_recvfrom | SYS_recvmsg | SYS_recvmmsg | SYS_write | SYS_writev
            | SYS_sendto | SYS_sendmsg | SYS_sendmmsg | SYS_sendfile | SYS_bind | SYS_listen | SYS_accept
            | SYS_accept4 | SYS_connect | SYS_shutdown | SYS_getsockname | SYS_getpeername
            | SYS_getsockopt | SYS_setsockopt | SYS_ioctl | SYS_fcntl | SYS_close | SYS_pwrite64
            | SYS_pwritev | SYS_ftruncate | SYS_fallocate => self.on_descriptor_call(tracer, call, 0),
            SYS_dup2 | SYS_dup3 => self.on_descriptor_call(tracer, call, 1),
            SYS_copy_file_range => self.on_descriptor_call(tracer, call, 2),
            SYS_close_range => {
                tracer.close(call, first, second)?;
                tracer.has_closed_descriptors = true;
                tracer.execute(call).map(drop)
            }

            SYS_open => self.open_file(tracer, call, second as i32),
            SYS_openat => self.open_file(tracer, call, third as i32),
            SYS_creat => self.open_file(tracer, call, O_WRONLY | O_CREAT | O_TRUNC),
            SYS_truncate => self.truncate(tracer, call),
            SYS_mmap => self.map_file(tracer, call),
            SYS_rename | SYS_renameat | SYS_renameat2 | SYS_unlink | SYS_unlinkat | SYS_mkdir
            | SYS_mkdirat | SYS_symlink | SYS_symlinkat | SYS_mknod | SYS_mknodat => {
                self.change_name(tracer, call)
            }
            SYS_rmdir | SYS_link | SYS_linkat => self.change_name(tracer, call),
            SYS_chmod | SYS_fchmodat | SYS_fchmodat2 | SYS_chown | SYS_lchown | SYS_fchownat
            | SYS_utimensat | SYS_setxattr | SYS_lsetxattr | SYS_removexattr | SYS_lremovexattr => {
                self.change_attributes(tracer, call)
            }
            SYS_statfs | SYS_fstatfs if self.disk.lock().is_full() => self.statfs_if_full(tracer, call),
            SYS_fsync | SYS_fdatasync | SYS_sync | SYS_syncfs | SYS_msync => self.sync(tracer, call),
            SYS_sync_file_range => call.finish(tracer.check_sync(call)?), // it makes nothing durable
            SYS_openat2 => call.fail(Errno::ENOSYS),
            SYS_splice => call.fail(Errno::EINVAL), // Go falls back to reads only after this error
            SYS_tee if self.is_output(tracer, call, 1) => call.fail(Errno::EINVAL),
            SYS_vmsplice if self.is_output(tracer, call, 0) => call.fail(Errno::EINVAL),
            _ => self.on_process_call(tracer, call),
        }
    }

    /// Handles a call that concerns neither sockets nor files.
    fn on_process_call(&mut self, tracer: &mut Tracer, call: &Call) -> Result<()> {
        let [first, second, ..] = call.arguments();
        match call.number() {
            SYS_shmget | SYS_shmat | SYS_shmdt | SYS_shmctl => self.on_segment_call(tracer, call),
            SYS_semget | SYS_semctl | SYS_semop | SYS_semtimedop => {
                self.running.semaphores.on_call(tracer, call)
            }
            SYS_msgget | SYS_msgctl | SYS_msgsnd | SYS_msgrcv | SYS_mq_open | SYS_mq_unlink => {
                self.refuse(tracer, "message queues of the kernel", Errno::ENOSYS)
            }
            number @ (SYS_clock_settime | SYS_settimeofday | SYS_sethostname | SYS_mount | SYS_reboot) => {
                self.refuse(tracer, &format!("the system call {}", passed::name(number)), Errno::EPERM)
            }

            SYS_kill | SYS_tkill | SYS_tgkill | SYS_rt_sigqueueinfo | SYS_rt_tgsigqueueinfo
                if tracer.signaled_processes(call).is_empty() =>
            {
                if tracer.names_zombie(first as i32) {
                    call.finish(0)
                } else {
                    call.fail(Errno::ESRCH)
                }
            }
            // The schedulers of Erlang yield all the time while one of them works.
            SYS_sched_yield if tracer.has_other_work(call.thread) => {
                tracer.yield_to_others(call.thread);
                call.finish(0)
            }
            SYS_uname => self.uname(tracer, call),
            // An unprivileged tracer could no longer read the process.
            SYS_prctl if (first as i32, second) == (PR_SET_DUMPABLE, 0) => call.finish(0),
            _ => tracer.on_syscall(call),
        }
    }

    /// Handles a call by the kind of the descriptor in argument `index`.
    fn on_descriptor_call(&mut self, tracer: &mut Tracer, call: &Call, index: usize) -> Result<()> {
        match (tracer.kind(call, index), call.number()) {
            (Kind::Channel(placeholder), _) if self.running.handles.contains_key(&placeholder) => {
                self.on_socket_call(tracer, call, self.running.handles[&placeholder])
            }
            (Kind::Channel(placeholder), _) if self.running.query_sockets.contains_key(&placeholder) => {
                self.on_query_call(tracer, call, placeholder)
            }
            (Kind::Channel(pipe), SYS_write | SYS_writev) if self.running.jobs.is_output(pipe) => {
                self.write_output(tracer, call, pipe)
            }
            (
                Kind::File(file),
                SYS_write | SYS_writev | SYS_pwrite64 | SYS_pwritev | SYS_ftruncate | SYS_fallocate
                | SYS_copy_file_range,
            ) if self.disk.lock().tracks(file) => self.change_file(tracer, call, index, file),
            (Kind::File(_), SYS_ioctl) if matches!(call.arguments()[1] as Ioctl, FICLONE | FICLONERANGE) => {
                call.fail(Errno::EOPNOTSUPP)
            }
            (_, SYS_bind | SYS_connect | SYS_sendto | SYS_sendmsg) => self.use_unix_address(tracer, call),
            (_, SYS_getsockname | SYS_getpeername) => self.return_unix_address(tracer, call),
            (Kind::Channel(pipe), SYS_sendfile)
                if !self.running.jobs.is_output(pipe) && !is_socket(call, 1) =>
            {
                tracer.on_syscall(call)
            }
            (_, SYS_sendfile) => self.copy_file(tracer, call),
            _ => tracer.on_syscall(call),
        }
    }

    /// Returns `true` if the descriptor in argument `index` is a standard output or error, whose pipe is never read.
    fn is_output(&self, tracer: &mut Tracer, call: &Call, index: usize) -> bool {
        matches!(tracer.kind(call, index), Kind::Channel(pipe) if self.running.jobs.is_output(pipe))
    }

    /// Fails a call that needs a feature that is not simulated, and reports that.
    pub(super) fn refuse(&mut self, tracer: &Tracer, feature: &str, errno: Errno) -> Result<()> {
        let text = format!("uses {feature}, which distlab does not simulate for commands");
        self.report_once(tracer.clock.now, EventKind::Refusal, &text);
        Err(errno.into())
    }

    /// Like [`refuse`](Self::refuse), for a feature that most programs can do without.
    pub(super) fn lack(&mut self, tracer: &Tracer, feature: &str, errno: Errno) -> Result<()> {
        let text = format!("asks for {feature}, which distlab does not simulate for commands");
        self.report_once(tracer.clock.now, EventKind::Absence, &text);
        Err(errno.into())
    }

    fn uname(&self, tracer: &mut Tracer, call: &Call) -> Result<()> {
        let mut name = [0; 65];
        name[..64].iter_mut().zip(self.name.bytes()).for_each(|(slot, byte)| *slot = byte);
        match tracer.execute(call)? {
            0 => call.write(call.arguments()[0] + offset_of!(utsname, nodename) as u64, &name),
            _ => Ok(()),
        }
    }
}
