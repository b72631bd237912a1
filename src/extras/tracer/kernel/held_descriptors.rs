//! Keeps the object of a blocked call open when another thread closes its descriptor, as the kernel does.
//!
//! The call continues on a *spare* duplicate. The first new call of the process after its end closes that.
use std::ops::RangeInclusive;

use nix::errno::Errno;
use nix::libc::*;
use nix::unistd::Pid;

use super::super::descriptors::Kind;
use super::super::scheduler::Tracer;
use super::super::tracee::{Call, Result};

/// The lowest number of a spare: above most of a program's, and below the usual limit.
const FIRST_SPARE: u64 = 900;

/// Returns the descriptor whose object a call holds while it is blocked.
pub fn held_descriptor(call: &Call) -> Option<u32> {
    match call.number() {
        SYS_read | SYS_readv | SYS_recvfrom | SYS_recvmsg | SYS_recvmmsg | SYS_write | SYS_writev
        | SYS_sendto | SYS_sendmsg | SYS_sendmmsg | SYS_sendfile | SYS_accept | SYS_accept4 | SYS_connect
        | SYS_epoll_wait | SYS_epoll_pwait | SYS_epoll_pwait2 | SYS_flock | SYS_mq_timedsend
        | SYS_mq_timedreceive | SYS_splice | SYS_tee | SYS_vmsplice => Some(call.arguments()[0] as u32),
        _ => None,
    }
}

impl Tracer {
    fn held_descriptors(&mut self, process: Pid) -> impl Iterator<Item = &mut u32> {
        let threads = self.threads.iter_mut().filter(move |thread| thread.process == process);
        threads.filter_map(|thread| thread.interrupted.as_mut()?.descriptor.as_mut())
    }

    fn spares(&self, process: Pid, numbers: RangeInclusive<u32>) -> Vec<u32> {
        let spares = self.kernel.spares.iter().filter(|spare| spare.0 == process);
        spares.map(|spare| spare.1).filter(|number| numbers.contains(number)).collect()
    }

    /// Prepares for a call that closes descriptors. Returns `true` if it has handled the call.
    pub(super) fn before_close(&mut self, call: &Call) -> Result<bool> {
        let [first, second, flags, ..] = call.arguments().map(|argument| argument as u32);
        let closed = match call.number() {
            SYS_close if self.kernel.spares.contains(&(call.process, first)) => {
                return Err(Errno::EBADF.into());
            }
            SYS_close => first..=first,
            SYS_close_range if flags != 0 => return Ok(false),
            SYS_close_range => first..=second,
            _ => second..=second,
        };
        let held = self.held_descriptors(call.process).map(|number| *number);
        for number in held.filter(|number| closed.contains(number)).collect::<Vec<_>>() {
            self.move_to_spare(call, number);
        }
        let spares = self.spares(call.process, closed);
        if spares.is_empty() || call.number() != SYS_close_range {
            return self.enter_again(call).map(|()| false);
        }
        let mut start = u64::from(first);
        for end in spares.into_iter().map(u64::from).chain([u64::from(second) + 1]) {
            if start < end {
                self.make_call(call, SYS_close_range, &[start, end - 1, 0])?;
            }
            start = end + 1;
        }
        self.has_closed_descriptors = true;
        self.close(call, first.into(), second.into())?;
        call.finish(0).map(|()| true)
    }

    fn move_to_spare(&mut self, call: &Call, number: u32) {
        self.kernel.spares.remove(&(call.process, number));
        if matches!(self.kind(&call.with_argument(0, number.into()), 0), Kind::Input) {
            return; // its reads are not attempted
        }
        let duplicate =
            |least| self.make_call(call, SYS_fcntl, &[number.into(), F_DUPFD_CLOEXEC as u64, least]).ok();
        if let Some(spare) = [FIRST_SPARE, 0].into_iter().find_map(duplicate) {
            self.kernel.spares.insert((call.process, spare as u32));
            self.held_descriptors(call.process)
                .filter(|held| **held == number)
                .for_each(|held| *held = spare as u32);
        }
    }

    /// Returns a restarted call with its spare in place of its descriptor, if it has one.
    pub fn with_spare(&mut self, call: &Call) -> Option<Call> {
        self.kernel.spares.first()?;
        let earlier = self.thread(call.thread).ok()?.interrupted?;
        let spare = earlier.descriptor.filter(|_| earlier.stack == call.registers.rsp)?;
        (held_descriptor(call)? != spare).then(|| call.with_argument(0, spare.into()))
    }

    /// Closes a spare that no call holds. Returns `true` if there was one, and `call` starts again.
    pub(super) fn close_unused_spare(&mut self, call: &Call) -> Result<bool> {
        for spare in self.spares(call.process, 0..=u32::MAX) {
            if self.thread(call.thread)?.interrupted.is_none()
                && self.held_descriptors(call.process).all(|held| *held != spare)
            {
                self.kernel.spares.remove(&(call.process, spare));
                self.execute(&call.replaced(SYS_close, &[spare.into()]))?;
                self.forget_descriptors(call.process, spare as i32..=spare as i32);
                (self.has_closed_descriptors, self.retry_blocked) = (true, true);
                return call.rewind().map(|()| true);
            }
        }
        Ok(false)
    }

    /// Records the spares of a new process, which no call holds there.
    pub fn inherit_spares(&mut self, parent: Pid, child: Pid) {
        let spares = self.spares(parent, 0..=u32::MAX);
        self.kernel.spares.extend(spares.into_iter().map(|spare| (child, spare)));
    }
}
