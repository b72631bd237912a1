//! Detects deadlocks of POSIX file locks. The kernel cannot, because no process ever waits there.
use std::iter::successors;
use std::mem::offset_of;

use nix::errno::Errno;
use nix::libc::*;
use nix::unistd::Pid;

use super::super::blocking::{Interrupted, Saved, would_block};
use super::super::clock::NEVER;
use super::super::scheduler::{State, Tracer};
use super::super::tracee::{Call, Result};

impl Tracer {
    /// Handles `F_SETLKW`.
    pub fn lock_file(&mut self, call: &Call) -> Result<()> {
        let ([descriptor, _, lock, ..], result) = (call.arguments(), self.attempt(call)?);
        if !would_block(result) {
            return self.end_attempt(call, None, result, false);
        }
        let query = self.write_argument(call, &call.read::<{ size_of::<flock>() }>(lock)?)?;
        self.make_call(call, SYS_fcntl, &[descriptor, F_GETLK as u64, query])?;
        let owner = Pid::from_raw(i32::from_le_bytes(call.read(query + offset_of!(flock, l_pid) as u64)?));
        let owners = successors(Some(owner), |&process| self.awaited_owner(process));
        // Before a retry, the other waiters may name owners that have released their locks.
        if !self.retry_blocked && owners.take(self.threads.len()).any(|owner| owner == call.process) {
            return call.fail(Errno::EDEADLK);
        }
        self.prepare_restart(call)?;
        self.block(*call, result, NEVER, 0).and_then(|()| self.save(call, Saved::LockOwner(owner)))
    }

    fn awaited_owner(&self, process: Pid) -> Option<Pid> {
        self.threads.iter().filter(|thread| thread.process == process).find_map(|thread| {
            match (thread.state, thread.interrupted) {
                (State::Blocked, Some(Interrupted { saved: Saved::LockOwner(owner), .. })) => Some(owner),
                _ => None,
            }
        })
    }
}
