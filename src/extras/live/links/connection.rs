//! An authenticated connection: non-blocking reads and writes of frames, bounded in each turn of the event loop.

use std::io::{self, ErrorKind, Read, Write};

use mio::Token;
use mio::net::TcpStream;
use snow::TransportState;

use super::frames::{FrameReader, FrameWriter};

/// The most messages of one peer in one turn, so that it starves neither timers nor other peers.
pub(super) const MESSAGES_PER_TURN: usize = 256;
const READS_PER_TURN: usize = 4;

pub(super) struct Connection {
    pub token: Token,
    pub writer: FrameWriter,
    reader: FrameReader,
    stream: TcpStream,
    cipher: TransportState,
    // Readiness is edge-triggered, so each of these stays set until an operation would block.
    is_readable: bool,
    is_writable: bool,
    /// A write has failed. The peer's last messages are still delivered before the connection is closed.
    is_broken: bool,
}

impl Connection {
    pub fn new(token: Token, stream: TcpStream, cipher: TransportState) -> Self {
        let (reader, writer) = Default::default();
        Self { token, writer, reader, stream, cipher, is_readable: true, is_writable: true, is_broken: false }
    }

    pub fn on_ready(&mut self) {
        self.is_readable = true;
        self.is_writable = true;
    }

    /// Returns `true` if reading or writing can make progress without another readiness event.
    pub fn has_work(&self) -> bool {
        self.is_readable || self.can_write()
    }

    fn can_write(&self) -> bool {
        self.is_writable && !self.is_broken && self.writer.queued_bytes() > 0
    }

    /// Delivers one turn's share of messages. After an error the connection must be dropped.
    pub fn read(&mut self, scratch: &mut [u8], deliver: &mut dyn FnMut(&[u8])) -> io::Result<()> {
        let (mut messages, mut reads) = (0, 0);
        while self.is_readable && messages < MESSAGES_PER_TURN && reads < READS_PER_TURN {
            if self.reader.pop(&mut self.cipher, scratch, deliver)? {
                messages += 1;
                continue;
            }
            reads += 1;
            match self.stream.read(scratch) {
                Ok(0) => return Err(ErrorKind::UnexpectedEof.into()),
                Ok(count) => self.reader.push(&scratch[..count]),
                Err(error) if error.kind() == ErrorKind::WouldBlock && !self.is_broken => {
                    self.is_readable = false
                }
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Writes queued messages with at most one system call.
    pub fn write(&mut self, scratch: &mut [u8]) {
        if !self.can_write() {
            return;
        }
        match self.writer.encrypt(&mut self.cipher, scratch).and_then(|bytes| self.stream.write(bytes)) {
            Ok(count) => self.writer.consume(count),
            Err(error) if error.kind() == ErrorKind::WouldBlock => self.is_writable = false,
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(_) => {
                self.is_broken = true;
                self.is_readable = true;
            }
        }
    }
}
