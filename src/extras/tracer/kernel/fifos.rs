//! Opens named pipes. A reader and a writer never wait in the kernel together, so the later one opens for both.
use std::os::unix::fs::FileTypeExt;

use nix::libc::*;

use super::super::blocking::{Saved, would_block};
use super::super::clock::NEVER;
use super::super::descriptors::{Identity, identity_of};
use super::super::paths::last_path;
use super::super::scheduler::{Thread, Tracer};
use super::super::tracee::{Call, Result};
use super::open_flags;

/// Returns `creat` as a call of `open`, and any other call as it is.
fn as_open(call: &Call) -> Call {
    let ([path, mode, ..], flags) = (call.arguments(), (O_WRONLY | O_CREAT | O_TRUNC) as u64);
    if call.number() == SYS_creat { call.replaced(SYS_open, &[path, flags, mode]) } else { *call }
}

fn access_mode(call: &Call) -> i32 {
    open_flags(&as_open(call)).1 & O_ACCMODE
}

impl Tracer {
    /// Handles a call that opens a named pipe. Returns `false` for any other file.
    pub(super) fn open_fifo(&mut self, call: &Call) -> Result<bool> {
        if open_flags(&as_open(call)).1 & (O_DIRECTORY | O_EXCL | O_PATH) != 0 {
            return Ok(false);
        }
        let real = self.with_real_paths(call)?.unwrap_or(*call);
        let fifo = match last_path(&real).metadata() {
            Ok(file) if file.file_type().is_fifo() => identity_of(&file),
            _ => return Ok(false),
        };
        self.earlier_attempt(call)?;
        let mut openers = self.waiting_openers(fifo);
        if openers.iter().all(|other| access_mode(other) == access_mode(call)) {
            let result = self.attempt(&real)?;
            if would_block(result) {
                self.block(*call, result, NEVER, 0)?;
                return self.save(call, Saved::Fifo(fifo)).map(|()| true);
            }
            call.finish(result)?;
        } else {
            openers.push(*call);
            openers.sort_by_key(|opener| access_mode(opener) == O_WRONLY); // a writer needs a reader
            for opener in &openers {
                self.has_executed = opener.thread != call.thread;
                self.open_without_waiting(opener)?;
            }
        }
        self.retry_blocked = true;
        Ok(true)
    }

    fn waiting_openers(&self, fifo: Identity) -> Vec<Call> {
        let waits = |thread: &&Thread| {
            thread.signal.is_none()
                && !thread.is_stopped
                && thread.interrupted.is_some_and(|call| call.saved == Saved::Fifo(fifo))
        };
        self.threads.iter().filter(waits).flat_map(|thread| Call::of(thread.id, thread.process)).collect()
    }

    fn open_without_waiting(&mut self, call: &Call) -> Result<()> {
        self.enter_again(call)?;
        let real = as_open(&self.with_real_paths(call)?.unwrap_or(*call));
        let (index, flags) = open_flags(&real);
        let result = self.execute(&real.with_argument(index, (flags | O_NONBLOCK) as u64))?;
        if result >= 0 {
            self.make_call(call, SYS_fcntl, &[result as u64, F_SETFL as u64, flags as u64])?;
        }
        self.thread(call.thread)?.interrupted = None;
        self.enqueue(call.thread);
        call.finish(result)
    }
}
