//! `sendfile`, `splice`, `tee` and `vmsplice`. They move nothing while a signal is pending, so they cannot be
//! attempted like other calls. Their descriptors are made non-blocking for a moment instead.
use nix::errno::Errno;
use nix::libc::*;

use super::super::blocking::Interrupted;
use super::super::descriptors::{Kind, is_socket, position_and_flags};
use super::super::scheduler::Tracer;
use super::super::tracee::{Call, Result};

impl Tracer {
    pub fn splice(&mut self, call: &Call, earlier: Option<Interrupted>) -> Result<()> {
        let (arguments, done) = (call.arguments(), earlier.map_or(0, |earlier| earlier.written));
        // The indices of the arguments.
        let (source, target, options) = match call.number() {
            SYS_sendfile => (1, 0, None),
            SYS_splice => (0, 2, Some(5)),
            SYS_tee => (0, 1, Some(3)),
            _ => (0, 0, Some(3)),
        };
        if matches!(self.kind(call, source), Kind::Random | Kind::Timer(_) | Kind::Signals) {
            return call.fail(Errno::EINVAL);
        }
        let mut blocks = options.is_none_or(|index| arguments[index] as u32 & SPLICE_F_NONBLOCK == 0);
        let mut blocking_ends = Vec::new();
        for index in [source, target] {
            let flags = position_and_flags(call, index)?.1;
            match self.kind(call, index) {
                Kind::File(_) => {}
                _ if flags & O_NONBLOCK != 0 => blocks = false,
                _ if options.is_none() || is_socket(call, index) => {
                    blocking_ends.push((arguments[index], flags))
                }
                _ => {}
            }
        }
        let changed = match options {
            Some(index) => call.with_argument(index, arguments[index] | u64::from(SPLICE_F_NONBLOCK)),
            None => call.with_argument(3, arguments[3].saturating_sub(done)),
        };
        self.set_flags(call, &blocking_ends, O_NONBLOCK)?;
        let mut result = self.enter_again(call).and_then(|()| self.execute(&changed))?;
        self.set_flags(call, &blocking_ends, 0)?;
        match self.kind(call, target) {
            Kind::Output if result > 0 => self.streams.collect_output(result as u64),
            Kind::File(file) if result > 0 => self.on_file_written(call, file),
            _ => {}
        }
        let is_partial = options.is_none() && result > 0 && done + (result as u64) < arguments[3];
        let continues = blocks && is_partial && is_socket(call, target);
        if continues {
            self.prepare_restart(call)?;
        } else if blocks && result == -i64::from(EAGAIN) {
            result = self.prepare_restart(call)?;
        }
        self.end_attempt(call, earlier, result, continues)
    }

    /// Gives each descriptor its flags, and the `added` ones.
    fn set_flags(&mut self, call: &Call, descriptors: &[(u64, i32)], added: i32) -> Result<()> {
        descriptors.iter().try_for_each(|&(descriptor, flags)| {
            self.make_call(call, SYS_fcntl, &[descriptor, F_SETFL as u64, (flags | added) as u64]).map(drop)
        })
    }
}
