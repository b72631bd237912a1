//! Moves bytes between the memory of a program and its simulated sockets.
#![allow(non_upper_case_globals)] // libc's names of system calls, used as patterns

use std::fs::File;
use std::mem::offset_of;
use std::os::unix::fs::FileExt;

use distlab_protocols::sockets::{self as network, Handle, Route, events};
use nix::errno::Errno;
use nix::libc::*;

use super::super::blocking::Interrupted;
use super::super::buffers::Buffers;
use super::super::descriptors::{Kind, position_and_flags};
use super::super::kernel::flags;
use super::super::scheduler::Tracer;
use super::super::tracee::{Call, Result};
use super::Host;

/// The default size of a receive window. A write is copied in pieces of this size.
const WINDOW_BYTES: u64 = 256 << 10;

/// Gives the caller of `recvfrom` or `recvmsg` the address of the sender, and no ancillary data.
pub fn write_sender(call: &Call, sender: &[u8]) -> Result<()> {
    let header = call.arguments()[1];
    match call.number() {
        SYS_recvfrom => call.write_sized(4, sender),
        SYS_recvmsg => {
            let (name, length) = (call.read_word(header)?, header + offset_of!(msghdr, msg_namelen) as u64);
            call.with_argument(4, name).with_argument(5, length).write_sized(4, sender)?;
            call.write(header + offset_of!(msghdr, msg_controllen) as u64, &[0; 12]) // and the flags
        }
        _ => Ok(()),
    }
}

impl Host {
    /// Blocks or ends a call that has transferred `done` bytes, and whose socket is not ready for more.
    pub(super) fn wait(
        &mut self,
        tracer: &mut Tracer,
        call: &Call,
        handle: Handle,
        earlier: Option<Interrupted>,
        done: u64,
    ) -> Result<()> {
        if self.socket(handle)?.is_blocking && flags(call) & MSG_DONTWAIT == 0 {
            return tracer.await_socket(call, handle, earlier, done);
        }
        if done > 0 {
            return call.finish(done as i64);
        }
        tracer.yield_after_poll(call.thread);
        call.fail(Errno::EAGAIN)
    }

    pub(super) fn receive(
        &mut self,
        tracer: &mut Tracer,
        call: &Call,
        handle: Handle,
        earlier: Option<Interrupted>,
    ) -> Result<()> {
        let (buffers, flags) = (Buffers::of(call)?, flags(call));
        if flags & (MSG_OOB | MSG_ERRQUEUE) != 0 {
            return call.fail(if flags & MSG_OOB == 0 { Errno::EAGAIN } else { Errno::EINVAL });
        }
        write_sender(call, &[])?;
        let peeks = flags & MSG_PEEK != 0;
        let mut done = earlier.filter(|_| !peeks).map_or(0, |earlier| earlier.written);
        let least = match flags & MSG_WAITALL {
            0 => self.socket(handle)?.options.low_water_mark().min(buffers.length()),
            _ => buffers.length(),
        };
        while done < buffers.length() {
            if self.ends_before_error(handle, done)? && self.stack.unread(handle)? == 0 {
                break;
            }
            let bytes = match self.stack.receive(handle, (buffers.length() - done) as usize, true) {
                Err(network::Errno::WouldBlock) => return self.wait(tracer, call, handle, earlier, done),
                result => result?.0,
            };
            if bytes.is_empty() {
                tracer.yield_after_poll(call.thread);
                break;
            }
            if flags & MSG_TRUNC == 0
                && let Err(error) = buffers.write(call, done, &bytes)
            {
                return if done == 0 { Err(error) } else { call.finish(done as i64) };
            }
            if !peeks {
                self.stack.receive(handle, bytes.len(), false)?; // only now, because a bad buffer takes nothing
            }
            self.lower_readiness(tracer, call, handle)?;
            done += bytes.len() as u64;
            tracer.clock.record_progress();
            if done >= least || (peeks && self.stack.readiness(handle)? & events::READ_HANG_UP != 0) {
                break;
            }
            if peeks {
                return self.wait(tracer, call, handle, earlier, done);
            }
        }
        call.finish(done as i64)
    }

    /// Returns `true` if a call must return its `done` bytes, and leave a pending error to the next one.
    fn ends_before_error(&mut self, handle: Handle, done: u64) -> Result<bool> {
        Ok(done > 0 && self.stack.readiness(handle)? & events::ERROR != 0)
    }

    pub(super) fn send(
        &mut self,
        tracer: &mut Tracer,
        call: &Call,
        handle: Handle,
        earlier: Option<Interrupted>,
    ) -> Result<()> {
        if flags(call) & (MSG_OOB | MSG_FASTOPEN) != 0 {
            return self.refuse(tracer, "urgent data or TCP Fast Open", Errno::EOPNOTSUPP);
        }
        let (buffers, mut done) = (Buffers::of(call)?, earlier.map_or(0, |earlier| earlier.written));
        while !self.ends_before_error(handle, done)? {
            match self.send_bytes(tracer, call, handle, &buffers.read(call, done, WINDOW_BYTES)?)? {
                Some(count) => done += count,
                None => return self.wait(tracer, call, handle, earlier, done),
            }
            if done >= buffers.length() {
                break;
            }
        }
        call.finish(done as i64)
    }

    /// Writes to a socket. Returns the number of bytes that it has taken, or `None` if it is full.
    fn send_bytes(
        &mut self,
        tracer: &mut Tracer,
        call: &Call,
        handle: Handle,
        bytes: &[u8],
    ) -> Result<Option<u64>> {
        let route = Route {
            source: self.stack.local(handle)?,
            destination: self.stack.peer(handle).unwrap_or_default(),
        };
        let result = self.stack.send(handle, bytes, None);
        self.lower_readiness(tracer, call, handle)?;
        let count = match result {
            Err(network::Errno::WouldBlock) => return Ok(None),
            Err(network::Errno::BrokenPipe) if flags(call) & MSG_NOSIGNAL == 0 => {
                let target =
                    [call.process.as_raw(), call.thread.as_raw(), SIGPIPE].map(|number| number as u64);
                return tracer.make_call(call, SYS_tgkill, &target).and(Err(Errno::EPIPE.into()));
            }
            result => result?,
        };
        self.watch_for_loopback(tracer.clock.now, &bytes[..count]);
        self.transcript.add(self.true_time(tracer.clock.now), route, &bytes[..count]);
        tracer.clock.record_progress();
        Ok(Some(count as u64))
    }

    /// Handles `sendfile` to a socket.
    pub(super) fn send_file(
        &mut self,
        tracer: &mut Tracer,
        call: &Call,
        handle: Handle,
        earlier: Option<Interrupted>,
    ) -> Result<()> {
        let [_, source, offset, length, ..] = call.arguments();
        let Kind::File(_) = tracer.kind(call, 1) else { return call.fail(Errno::EINVAL) };
        let file = File::open(call.descriptor_path(1)).map_err(|_| Errno::EINVAL)?;
        let mut position = if offset == 0 { position_and_flags(call, 1)?.0 } else { call.read_word(offset)? };
        let mut done = earlier.map_or(0, |earlier| earlier.written);
        while done < length && !self.ends_before_error(handle, done)? {
            let mut bytes = vec![0; (length - done).min(WINDOW_BYTES) as usize];
            let available @ 1.. = file.read_at(&mut bytes, position).map_err(|_| Errno::EINVAL)? else {
                break;
            };
            let Some(count) = self.send_bytes(tracer, call, handle, &bytes[..available])? else {
                return self.wait(tracer, call, handle, earlier, done);
            };
            (position, done) = (position + count, done + count);
            call.write(offset, &position.to_le_bytes())?;
            if offset == 0 {
                tracer.make_call(call, SYS_lseek, &[source, position, SEEK_SET as u64])?;
            }
        }
        call.finish(done as i64)
    }
}
