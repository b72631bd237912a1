//! The parts of Linux that need more than a repeated attempt of one call. `tests/python/extras/kernel` compares them with
//! the real kernel.
#![allow(non_upper_case_globals)] // libc's names of system calls, used as patterns

mod fifos;
mod file_locks;
mod held_descriptors;
mod proc;
mod real_time_signals;
mod splice;
mod stops;
mod timers;
mod transfers;
mod watches;

use std::collections::BTreeSet;

use nix::libc::*;
use nix::unistd::Pid;

use super::descriptors::Kind;
use super::scheduler::Tracer;
use super::tracee::{Call, Result};
pub use held_descriptors::held_descriptor;
pub use real_time_signals::STAND_IN;
pub use stops::restore_stop_code;
pub use timers::Timer;
pub use transfers::flags;

// Constants that libc does not name.
const F_SETOWN_EX: i32 = 15;
const F_GETOWN_EX: i32 = 16;
const F_OWNER_PGRP: i32 = 2;
const FIOSETOWN: i32 = 0x8901;
const SIOCSPGRP: i32 = 0x8902;
const SIOCGPGRP: i32 = 0x8904;

#[derive(Default)]
pub struct KernelState {
    /// Whether a process has used inotify. Only then can an access to a file end a wait.
    pub has_watches: bool,
    /// The numbers of the inotify descriptors that have watched reads, in any process.
    read_watchers: BTreeSet<i32>,
    pub muted_watches: Vec<watches::MutedWatch>,
    /// The threads, processes and negated groups that own a descriptor, and so can get `SIGIO`.
    owners: BTreeSet<i32>,
    /// The duplicates of closed descriptors, by process and number.
    pub spares: BTreeSet<(Pid, u32)>,
    stop_notices: Vec<stops::Notice>,
    /// The processes whose calls of `getdents64` stop, because they have opened a list of ids in `/proc`.
    listing_processes: BTreeSet<Pid>,
    /// The processes with a stop or a `SIGCONT` that their parent has not waited for.
    unreported_stops: Vec<(Pid, i32)>,
    /// The number of POSIX timers so far, which is the id of the next.
    posix_timers: i32,
}

/// Returns the index and the value of the flags of `open` or `openat`.
fn open_flags(call: &Call) -> (usize, i32) {
    let index = if call.number() == SYS_open { 1 } else { 2 };
    (index, call.arguments()[index] as i32)
}

impl Tracer {
    /// Sees a call before the host does. Returns `true` if it has handled the call.
    pub fn intercept(&mut self, call: &Call) -> Result<bool> {
        if self.close_unused_spare(call)? {
            return Ok(true);
        }
        self.confirm_stop_notices(call)?;
        if self.kernel.has_watches && self.accesses_file(call) {
            self.pass_to_kernel(call)?;
        }
        let [first, second, third, ..] = call.arguments();
        match call.number() {
            SYS_close | SYS_close_range | SYS_dup2 | SYS_dup3 => return self.before_close(call),
            SYS_fcntl | SYS_ioctl => return self.on_owner_call(call, second as i32),
            SYS_open | SYS_openat => return Ok(self.open_in_proc(call)? || self.open_fifo(call)?),
            SYS_creat => return self.open_fifo(call),
            SYS_truncate => self.set_time(call, self.clock.read(CLOCK_REALTIME), 0)?,
            SYS_inotify_add_watch => {
                self.kernel.has_watches = true;
                self.kernel
                    .read_watchers
                    .extend((third as u32 & watches::READ_EVENTS != 0).then_some(first as i32));
            }
            _ => {}
        }
        Ok(false)
    }

    /// Handles the commands that set or get the receiver of `SIGIO`. Returns `false` for any other.
    fn on_owner_call(&mut self, call: &Call, command: i32) -> Result<bool> {
        let address = call.arguments()[2];
        let owner = match (call.number(), command) {
            (SYS_fcntl, F_SETOWN) => Some(address as i32),
            (SYS_fcntl, F_SETOWN_EX) => {
                let word = call.read_word(address)?;
                let id = (word >> 32) as i32;
                Some(if word as i32 == F_OWNER_PGRP { id.wrapping_neg() } else { id })
            }
            (SYS_ioctl, FIOSETOWN | SIOCSPGRP) => Some(i32::from_le_bytes(call.read(address)?)),
            _ => None,
        };
        self.kernel.owners.extend(owner.map(|id| self.ids.real_id(id)));
        match (call.number(), command) {
            (SYS_fcntl, F_SETOWN | F_GETOWN) => self.execute_with_ids(call)?,
            (SYS_fcntl, F_SETOWN_EX | F_GETOWN_EX) => {
                self.execute_with_id_at(call, address.wrapping_add(4))?
            }
            (SYS_ioctl, FIOSETOWN..=SIOCGPGRP) => self.execute_with_id_at(call, address)?,
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// Returns `true` if a thread that can get `SIGIO` is in a wait that a transfer would not end.
    pub fn may_miss_sigio(&self) -> bool {
        self.kernel.owners.iter().any(|&owner| {
            self.threads.iter().any(|thread| {
                (owner < 0 || [thread.id, thread.process].contains(&Pid::from_raw(owner)))
                    && (thread.waits_at_entry() || thread.awaited_socket.is_some())
            })
        })
    }

    /// Returns `true` for the calls that cause events of inotify, and would otherwise wake no thread.
    fn accesses_file(&mut self, call: &Call) -> bool {
        match call.number() {
            SYS_read | SYS_readv | SYS_pread64 | SYS_preadv | SYS_write | SYS_writev | SYS_sendfile => {
                matches!(self.kind(call, 0), Kind::File(_))
            }
            SYS_pwrite64 | SYS_pwritev | SYS_truncate | SYS_ftruncate | SYS_fallocate | SYS_utimensat
            | SYS_copy_file_range => true,
            _ => false,
        }
    }

    /// Releases what a thread or process has held until its end.
    pub fn on_thread_gone(&mut self, id: Pid) {
        self.kernel.listing_processes.remove(&id);
        self.kernel.owners.remove(&id.as_raw());
        self.kernel.unreported_stops.retain(|stop| stop.0 != id);
        self.kernel.stop_notices.retain(|notice| notice.parent != id);
        self.wake_abandoned_locks();
    }
}
