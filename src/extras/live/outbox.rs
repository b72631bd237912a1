//! A queue of bytes for a non-blocking stream.
use std::collections::VecDeque;
use std::io::{self, ErrorKind, Write};

/// The capacity in bytes that an empty queue keeps.
const IDLE_CAPACITY: usize = 1 << 16;

/// Bytes that a stream has not accepted yet.
#[derive(Debug, Default)]
pub(crate) struct Outbox(VecDeque<u8>);

impl Outbox {
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn push(&mut self, bytes: &[u8]) {
        self.0.extend(bytes);
    }

    /// Writes until the queue is empty or the stream is full. Discards the queue if the reader has closed the
    /// stream, because its exit status says more than the write error.
    pub(crate) fn flush(&mut self, stream: &mut dyn Write) -> io::Result<()> {
        while !self.is_empty() {
            match stream.write(self.0.as_slices().0) {
                Ok(0) => return Err(ErrorKind::WriteZero.into()),
                Ok(count) => drop(self.0.drain(..count)),
                Err(error) => match error.kind() {
                    ErrorKind::WouldBlock => return Ok(()),
                    ErrorKind::Interrupted => {}
                    ErrorKind::BrokenPipe | ErrorKind::ConnectionReset | ErrorKind::NotConnected => {
                        self.0.clear()
                    }
                    _ => return Err(error),
                },
            }
        }
        self.0.shrink_to(IDLE_CAPACITY);
        Ok(())
    }
}
