//! The limit on the messages that wait in a queue.

use super::MAX_QUEUED_BYTES;

/// Decides whether a queue has room. The largest message does not count, so that a message is never dropped for its
/// own size, or for that of a single message before it.
#[derive(Default)]
pub(crate) struct Backlog {
    /// An upper bound on the size of the largest message in the queue, in bytes.
    largest: usize,
}

impl Backlog {
    /// Returns `true` if a message of `len` bytes may join a queue that holds `queued` bytes.
    pub fn admits(&mut self, queued: usize, len: usize) -> bool {
        self.largest = self.largest.min(queued);
        let has_room = queued - self.largest <= MAX_QUEUED_BYTES;
        if has_room {
            self.largest = self.largest.max(len);
        }
        has_room
    }
}
