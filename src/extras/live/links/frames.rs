//! Packs messages into encrypted frames, and unpacks them.
//!
//! The plaintext is a stream of messages, each after its length (u32, little-endian). It is cut into frames
//! regardless of message boundaries. A frame is one Noise transport message after its length (u16, big-endian).

use std::io;

use snow::TransportState;

use super::handshake::TAG_BYTES;
use super::{Backlog, Dropped, MAX_MESSAGE_BYTES};

const FRAME_HEADER_BYTES: usize = 2;
const MESSAGE_HEADER_BYTES: usize = 4;
pub(super) const MAX_FRAME_BYTES: usize = 65_535;
const MAX_PLAINTEXT_BYTES: usize = MAX_FRAME_BYTES - FRAME_HEADER_BYTES - TAG_BYTES;
/// The ciphertext that is prepared for one write. The bound keeps a long queue from stalling the event loop.
const WRITE_BYTES: usize = 4 * MAX_FRAME_BYTES;

/// A FIFO queue of bytes that is always contiguous.
#[derive(Default)]
struct Buffer {
    bytes: Vec<u8>,
    consumed: usize,
}

impl Buffer {
    fn unread(&self) -> &[u8] {
        &self.bytes[self.consumed..]
    }

    fn push(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
    }

    fn consume(&mut self, count: usize) {
        self.consumed += count;
        if self.consumed >= self.unread().len() {
            self.bytes.drain(..self.consumed);
            self.bytes.shrink_to(4 * self.bytes.len().max(WRITE_BYTES));
            self.consumed = 0;
        }
    }
}

/// The sending half of a connection.
#[derive(Default)]
pub(super) struct FrameWriter {
    plaintext: Buffer,
    ciphertext: Buffer,
    backlog: Backlog,
}

impl FrameWriter {
    pub fn queued_bytes(&self) -> usize {
        self.plaintext.unread().len() + self.ciphertext.unread().len()
    }

    /// Queues a whole message, or nothing of it.
    pub fn push(&mut self, message: &[u8]) -> Result<(), Dropped> {
        let queued = self.queued_bytes();
        if !self.backlog.admits(queued, MESSAGE_HEADER_BYTES + message.len()) {
            return Err(Dropped::Overflow);
        }
        self.push_unbounded(message)
    }

    /// Like [`Self::push`], but ignores the backlog.
    pub fn push_unbounded(&mut self, message: &[u8]) -> Result<(), Dropped> {
        if message.len() > MAX_MESSAGE_BYTES {
            return Err(Dropped::Overflow);
        }
        self.plaintext.push(&(message.len() as u32).to_le_bytes());
        self.plaintext.push(message);
        Ok(())
    }

    /// Encrypts queued messages, and returns the next bytes to write. `scratch` has room for a frame.
    pub fn encrypt(&mut self, cipher: &mut TransportState, scratch: &mut [u8]) -> io::Result<&[u8]> {
        while !self.plaintext.unread().is_empty() && self.ciphertext.unread().len() < WRITE_BYTES {
            let count = self.plaintext.unread().len().min(MAX_PLAINTEXT_BYTES);
            let length = cipher.write_message(&self.plaintext.unread()[..count], scratch).map_err(invalid)?;
            self.plaintext.consume(count);
            self.ciphertext.push(&(length as u16).to_be_bytes());
            self.ciphertext.push(&scratch[..length]);
        }
        Ok(self.ciphertext.unread())
    }

    /// Discards the first `count` bytes that [`Self::encrypt`] returned.
    pub fn consume(&mut self, count: usize) {
        self.ciphertext.consume(count);
    }
}

/// The receiving half of a connection.
#[derive(Default)]
pub(super) struct FrameReader {
    ciphertext: Buffer,
    plaintext: Buffer,
}

impl FrameReader {
    /// Appends bytes from the socket.
    pub fn push(&mut self, bytes: &[u8]) {
        self.ciphertext.push(bytes);
    }

    /// Passes the next message to `deliver`, or returns `false` if it is incomplete. `scratch` has room for a frame.
    pub fn pop(
        &mut self,
        cipher: &mut TransportState,
        scratch: &mut [u8],
        deliver: &mut dyn FnMut(&[u8]),
    ) -> io::Result<bool> {
        loop {
            if let Some((header, rest)) = self.plaintext.unread().split_first_chunk() {
                let length = u32::from_le_bytes(*header) as usize;
                if length > MAX_MESSAGE_BYTES {
                    return Err(io::ErrorKind::InvalidData.into());
                }
                if let Some(message) = rest.get(..length) {
                    deliver(message);
                    self.plaintext.consume(MESSAGE_HEADER_BYTES + length);
                    return Ok(true);
                }
            }
            let Some((header, rest)) = self.ciphertext.unread().split_first_chunk() else { return Ok(false) };
            let Some(frame) = rest.get(..u16::from_be_bytes(*header).into()) else { return Ok(false) };
            let length = cipher.read_message(frame, scratch).map_err(invalid)?;
            self.plaintext.push(&scratch[..length]);
            self.ciphertext.consume(FRAME_HEADER_BYTES + frame.len());
        }
    }
}

fn invalid(_: snow::Error) -> io::Error {
    io::ErrorKind::InvalidData.into()
}
