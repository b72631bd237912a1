//! Completes the transfers that an attempt has cut short: blocking writes, and reads that wait for a number of bytes
//! or messages.
use std::mem::offset_of;

use nix::errno::Errno;
use nix::libc::*;

use super::super::blocking::{Interrupted, Saved, would_block};
use super::super::buffers::Buffers;
use super::super::clock::NEVER;
use super::super::descriptors::{is_socket, position_and_flags};
use super::super::scheduler::Tracer;
use super::super::tracee::{Call, Result, TimeFormat::Timespec};

const VECTOR: u64 = offset_of!(msghdr, msg_iov) as u64;
const CONTROL: u64 = offset_of!(msghdr, msg_control) as u64;
const CONTROL_LENGTH: u64 = offset_of!(msghdr, msg_controllen) as u64;

/// Returns the `MSG_` flags of a call.
pub fn flags(call: &Call) -> i32 {
    match call.number() {
        SYS_sendto | SYS_recvfrom | SYS_sendmmsg | SYS_recvmmsg => call.arguments()[3] as i32,
        SYS_sendmsg | SYS_recvmsg => call.arguments()[2] as i32,
        _ => 0,
    }
}

fn is_blocking(call: &Call) -> Result<bool> {
    Ok(flags(call) & MSG_DONTWAIT == 0 && position_and_flags(call, 0)?.1 & O_NONBLOCK == 0)
}

/// Returns the address and the length of the buffer that follows `done` bytes.
fn next_part(call: &Call, done: u64) -> Result<[u64; 2]> {
    let (address, length) = Buffers::of(call)?.parts(done, u64::MAX).next().unwrap_or_default();
    Ok([address, length as u64])
}

impl Tracer {
    /// Handles a write to a pipe or a socket, which returns only after the last byte if it is blocking.
    pub fn try_write(&mut self, call: &Call, earlier: Option<Interrupted>) -> Result<()> {
        let (mut rest, done) = (*call, earlier.map_or(0, |earlier| earlier.written));
        if done > 0 {
            let ([address, length], flags) = (next_part(call, done)?, (flags(call) | MSG_NOSIGNAL) as u64);
            let number = if is_socket(call, 0) { SYS_sendto } else { SYS_write };
            rest = call.replaced(number, &[call.arguments()[0], address, length, flags, 0, 0]);
        }
        let result = self.attempt(&rest)?;
        let continues =
            result > 0 && done + (result as u64) < Buffers::of(call)?.length() && is_blocking(call)?;
        self.end_attempt(call, earlier, result, continues)
    }

    /// Handles a read of a pipe or a socket, which may wait for more bytes after the first.
    pub fn try_read(&mut self, call: &Call, earlier: Option<Interrupted>) -> Result<()> {
        let least = if flags(call) & MSG_WAITALL == 0 { self.low_water_mark(call) } else { u64::MAX };
        let has_header = call.number() == SYS_recvmsg;
        if least > 1 && self.defer_tcp_read(call, earlier, least)? {
            return Ok(());
        }
        if least <= 1 || flags(call) & MSG_PEEK != 0 || !is_blocking(call)? {
            let has_read = self.try_call(call, earlier)?;
            self.retry_blocked |= has_read;
            return if has_read && has_header { self.inspect_control(call).map(drop) } else { Ok(()) };
        }
        let ([descriptor, header, ..], done) =
            (call.arguments(), earlier.map_or(0, |earlier| earlier.written));
        let room = match earlier {
            Some(Interrupted { saved: Saved::ControlBytes(room), .. }) => room,
            _ if has_header => call.read_word(header.wrapping_add(CONTROL_LENGTH))?,
            _ => 0,
        };
        let [address, length] = next_part(call, done)?;
        let result = match done {
            0 => self.attempt(call)?,
            _ if has_header => self.receive_message_into(call, [address, length], room)?,
            _ => self.attempt(
                &call.replaced(SYS_recvfrom, &[descriptor, address, length, flags(call) as u64, 0, 0]),
            )?,
        };
        let has_descriptors = result > 0 && has_header && self.inspect_control(call)?;
        let continues = result > 0
            && !has_descriptors
            && done + (result as u64) < least.min(Buffers::of(call)?.length())
            && (done > 0 || self.is_stream(call)?);
        self.end_attempt(call, earlier, result, continues)?;
        self.save(call, Saved::ControlBytes(room))
    }

    /// Handles two reads of `least` bytes from TCP: a peek that must wait for more, and a partial read that must leave
    /// a reset to the next call. Returns `false` for any other.
    fn defer_tcp_read(&mut self, call: &Call, earlier: Option<Interrupted>, least: u64) -> Result<bool> {
        let (peeks, done) = (flags(call) & MSG_PEEK != 0, earlier.map_or(0, |earlier| earlier.written));
        if !(peeks || done > 0) || !is_blocking(call)? {
            return Ok(false);
        }
        // A `pollfd`, the length and the value of an option, and the number of unread bytes.
        let descriptor = call.arguments()[0];
        let fields = [descriptor as u32, POLLRDHUP as u32, 4, 0, 0];
        let start = self.write_argument(call, fields.map(u32::to_le_bytes).as_flattened())?;
        let query = [descriptor, SOL_SOCKET as u64, SO_PROTOCOL as u64, start + 12, start + 8];
        self.make_call(call, SYS_getsockopt, &query)?;
        let is_connection = call.read(start + 12)? == IPPROTO_TCP.to_le_bytes()
            && self.make_call(call, SYS_ioctl, &[descriptor, FIONREAD as _, start + 16]).is_ok();
        let has_ended = is_connection && matches!(self.make_call(call, SYS_poll, &[start, 1, 0]), Ok(1));
        let unread = u64::from(u32::from_le_bytes(call.read(start + 16)?));
        if has_ended && !peeks && unread == 0 {
            return call.finish(done as i64).map(|()| true);
        }
        self.enter_again(call)?;
        let waits = peeks && !has_ended && (1..least.min(Buffers::of(call)?.length())).contains(&unread);
        if waits {
            let count = self.attempt(call)?;
            let peeked = u64::try_from(count).map_err(|_| Errno::from_raw(-count as i32))?;
            self.block_on_socket(call, count, earlier, peeked)?;
        }
        Ok(waits)
    }

    /// Attempts `recvmsg` with another buffer, and with `room` bytes for ancillary data.
    fn receive_message_into(&mut self, call: &Call, buffer: [u64; 2], room: u64) -> Result<i64> {
        let header = call.arguments()[1];
        let original: [u8; size_of::<msghdr>()] = call.read(header)?;
        let vector = self.write_argument(call, buffer.map(u64::to_le_bytes).as_flattened())?;
        call.write(header + VECTOR, [vector, 1].map(u64::to_le_bytes).as_flattened())?;
        call.write(header + CONTROL_LENGTH, &room.to_le_bytes())?;
        let result = self.attempt(call)?;
        call.write(header, if result > 0 { &original[..CONTROL as usize] } else { &original })
            .map(|()| result)
    }

    /// Translates the sender's id in the ancillary data of `recvmsg`. Returns `true` if that holds descriptors.
    fn inspect_control(&self, call: &Call) -> Result<bool> {
        let (start, total) = call.read_pair(call.arguments()[1] + CONTROL)?;
        let (mut offset, header_bytes) = (0, size_of::<cmsghdr>() as u64);
        while offset + header_bytes < total {
            let (length, kind) = call.read_pair(start + offset)?;
            match (kind as i32, (kind >> 32) as i32) {
                (SOL_SOCKET, SCM_CREDENTIALS) => self.translate_id_at(call, start + offset + header_bytes)?,
                (SOL_SOCKET, SCM_RIGHTS) => return Ok(true), // they follow the credentials
                _ => {}
            }
            offset += length.clamp(header_bytes, total).next_multiple_of(8);
        }
        Ok(false)
    }

    fn is_stream(&mut self, call: &Call) -> Result<bool> {
        let length = self.write_argument(call, &4u32.to_le_bytes())?;
        let query = [call.arguments()[0], SOL_SOCKET as u64, SO_TYPE as u64, length + 4, length];
        self.make_call(call, SYS_getsockopt, &query)?;
        self.prepare_restart(call)?;
        Ok(call.read(length + 4)? == SOCK_STREAM.to_le_bytes())
    }

    /// Handles `sendmmsg` and `recvmmsg`, which count messages.
    pub fn try_messages(&mut self, call: &Call, earlier: Option<Interrupted>) -> Result<()> {
        let [descriptor, vector, count, _, timeout, _] = call.arguments();
        let (receives, done) = (call.number() == SYS_recvmmsg, earlier.map_or(0, |earlier| earlier.written));
        let end = match earlier {
            Some(Interrupted { saved: Saved::BatchEnd(end), .. }) => end,
            _ if receives && timeout != 0 => self.clock.after(call.read_time(timeout, Timespec)?),
            _ => NEVER,
        };
        let next = vector.wrapping_add(done * size_of::<mmsghdr>() as u64);
        let left = u64::from(count as u32).min(UIO_MAXIOV as u64).saturating_sub(done);
        // The kernel would store an interruption after the first message as an error of the socket.
        let changed = (flags(call) | if receives { MSG_WAITFORONE } else { 0 }) as u64;
        let result = self.attempt(&call.replaced(call.number(), &[descriptor, next, left, changed, 0]))?;
        let continues = (1..left as i64).contains(&result)
            && flags(call) & MSG_WAITFORONE == 0
            && self.clock.now < end
            && is_blocking(call)?
            && (receives || !self.is_stream(call)?); // on a stream, the last message may be incomplete
        self.end_attempt(call, earlier, result, continues)?;
        self.save(call, Saved::BatchEnd(end))
    }

    /// Adds the `result` of an attempt to the earlier ones, and blocks or completes the call.
    pub(super) fn end_attempt(
        &mut self,
        call: &Call,
        earlier: Option<Interrupted>,
        result: i64,
        continues: bool,
    ) -> Result<()> {
        let done = earlier.map_or(0, |earlier| earlier.written) + result.max(0) as u64;
        self.retry_blocked |= result >= 0;
        if result > 0 && !matches!(call.number(), SYS_write | SYS_sendto) {
            self.clock.record_progress(); // a runtime that spins also writes, to wake its own threads
        }
        if continues || would_block(result) {
            return self.block_on_socket(call, result, earlier, done);
        }
        if result == 0 || result == -i64::from(EAGAIN) {
            self.yield_after_poll(call.thread);
        }
        call.finish(if done > 0 { done as i64 } else { result })
    }
}
