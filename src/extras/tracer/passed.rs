//! The system calls that are not emulated: harmless ones, and the rest, which may keep a run from repeating.
use std::fs::File;
use std::io::Write;

use nix::libc::*;

/// Frequent calls that neither block, nor wake a thread, nor read a clock. They do not stop the program.
#[rustfmt::skip]
pub const UNTRACED: &[c_long] = &[
    SYS_brk, SYS_mmap, SYS_munmap, SYS_mremap, SYS_mprotect, SYS_madvise, SYS_lseek, SYS_getdents64,
    SYS_rt_sigaction, SYS_rt_sigprocmask, SYS_sigaltstack, SYS_set_robust_list,
];

/// Calls whose results depend only on the program, its files, its user and the machine's configuration.
#[rustfmt::skip]
pub const HARMLESS: &[c_long] = &[
    // processes and signals
    SYS_clone, SYS_fork, SYS_vfork, SYS_execve, SYS_execveat, SYS_exit_group, SYS_arch_prctl, SYS_prctl,
    SYS_personality, SYS_getrlimit, SYS_setrlimit, SYS_rt_sigreturn, SYS_rt_sigpending, SYS_restart_syscall,
    SYS_get_robust_list, SYS_sched_get_priority_min, SYS_sched_get_priority_max, SYS_uname, SYS_clock_getres,
    // users
    SYS_getuid, SYS_geteuid, SYS_getresuid, SYS_getgid, SYS_getegid, SYS_getresgid, SYS_getgroups,
    SYS_setuid, SYS_setreuid, SYS_setresuid, SYS_setgid, SYS_setregid, SYS_setresgid, SYS_setgroups,
    // memory
    SYS_mlock, SYS_mlock2, SYS_munlock, SYS_mlockall, SYS_munlockall, SYS_membarrier, SYS_memfd_create, SYS_mbind,
    SYS_get_mempolicy, SYS_set_mempolicy, SYS_pkey_alloc, SYS_pkey_free, SYS_pkey_mprotect, SYS_shmat, SYS_shmdt,
    // descriptors and sockets
    SYS_dup, SYS_fcntl, SYS_ioctl, SYS_pipe, SYS_pipe2, SYS_eventfd, SYS_eventfd2, SYS_epoll_create,
    SYS_epoll_create1, SYS_epoll_ctl, SYS_socket, SYS_socketpair, SYS_listen, SYS_shutdown, SYS_getsockname,
    SYS_getpeername, SYS_getsockopt, SYS_signalfd, SYS_signalfd4,
    // files
    SYS_chdir, SYS_fchdir, SYS_umask, SYS_getdents, SYS_truncate, SYS_fadvise64,
    SYS_readahead, SYS_chmod, SYS_fchmod, SYS_fchmodat, SYS_fchmodat2, SYS_chown, SYS_fchown, SYS_lchown,
    SYS_fchownat, SYS_getxattr, SYS_lgetxattr, SYS_fgetxattr, SYS_listxattr, SYS_llistxattr, SYS_flistxattr,
    SYS_setxattr, SYS_lsetxattr, SYS_fsetxattr, SYS_removexattr, SYS_lremovexattr, SYS_fremovexattr,
];

macro_rules! with_names {
    ($($call:ident)*) => { &[$(($call, stringify!($call))),*] };
}

/// The calls that reports name: those that can block, and the usual ones among those that are not controlled.
const NAMES: &[(c_long, &str)] = with_names![
    SYS_read SYS_readv SYS_write SYS_writev SYS_sendto SYS_sendmsg SYS_sendmmsg SYS_recvfrom SYS_recvmsg
    SYS_recvmmsg SYS_accept SYS_accept4 SYS_flock SYS_fcntl SYS_wait4 SYS_waitid SYS_pause SYS_semop SYS_msgsnd
    SYS_msgrcv SYS_poll SYS_ppoll SYS_select SYS_pselect6 SYS_epoll_wait SYS_epoll_pwait SYS_epoll_pwait2
    SYS_rt_sigsuspend SYS_rt_sigtimedwait SYS_open SYS_openat SYS_creat SYS_connect SYS_sendfile SYS_splice SYS_tee
    SYS_vmsplice
    SYS_adjtimex SYS_clock_adjtime SYS_clock_settime SYS_settimeofday SYS_utime SYS_utimes SYS_futimesat
    SYS_inotify_init SYS_inotify_init1 SYS_inotify_add_watch SYS_inotify_rm_watch SYS_fanotify_init
    SYS_shmget SYS_shmctl SYS_semget SYS_semctl SYS_semtimedop SYS_msgget SYS_msgctl SYS_mq_open
    SYS_mq_timedsend SYS_mq_timedreceive SYS_mincore SYS_perf_event_open SYS_ptrace SYS_bpf SYS_seccomp
    SYS_userfaultfd SYS_unshare SYS_setns SYS_mount SYS_chroot SYS_syslog SYS_keyctl SYS_openat2
    SYS_sethostname SYS_reboot
];

/// Returns the name of a system call, or else its number.
pub fn name(number: c_long) -> String {
    let known = NAMES.iter().find(|(known, _)| *known == number);
    known.map_or_else(|| format!("number {number}"), |(_, name)| name.trim_start_matches("SYS_").into())
}

/// The possible causes of a run that does not repeat. Each is written once to the program's log.
pub struct Notices {
    log: File,
    pub actions: Vec<String>,
}

impl Notices {
    pub fn new(log: File) -> Self {
        Self { log, actions: Vec::new() }
    }

    /// Reports something that the program does, given as the predicate of a sentence.
    pub fn add(&mut self, action: impl Into<String>) {
        let action = action.into();
        if !self.actions.contains(&action) {
            let _ = writeln!(self.log, "distlab: {}", sentence(&action));
            self.actions.push(action);
        }
    }

    pub fn texts(&self) -> Vec<String> {
        self.actions.iter().map(|action| sentence(action)).collect()
    }
}

fn sentence(action: &str) -> String {
    format!("the program {action}, so this run may not repeat")
}
