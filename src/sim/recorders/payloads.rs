//! The contents of the latest messages of a full trace, for diagrams.
use std::collections::VecDeque;
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};

/// The maximum total size of the kept messages, and the maximum size of one, in bytes.
const MAX_BYTES: u64 = 32 << 20;
const MAX_MESSAGE_BYTES: u64 = MAX_BYTES / 8;
/// The estimated memory of a message in addition to its serialized size, in bytes.
const OVERHEAD_BYTES: u64 = 128;
/// The size at which a block is complete, in bytes.
const BLOCK_BYTES: u64 = 32 << 10;

/// Consecutive messages by ascending id, and their total size in bytes.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Block<M> {
    messages: Vec<(u64, M)>,
    bytes: u64,
}

/// Sent messages by the ids of their trace rows. The oldest are evicted, and clones share the complete blocks.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Payloads<M> {
    blocks: VecDeque<Arc<Block<M>>>,
    open: Block<M>,
    /// The total size of `blocks` in bytes, and their number of messages.
    bytes: u64,
    count: u64,
    last_evicted: Option<u64>,
}

impl<M> Default for Payloads<M> {
    fn default() -> Self {
        let open = Block { messages: Vec::new(), bytes: 0 };
        Self { blocks: VecDeque::new(), open, bytes: 0, count: 0, last_evicted: None }
    }
}

impl<M> Payloads<M> {
    /// Returns the message with this id, if it is kept.
    pub fn get(&self, id: u64) -> Option<&M> {
        let index = self.blocks.partition_point(|block| block.messages.last().is_none_or(|last| last.0 < id));
        let messages = self.blocks.get(index).map_or(&self.open.messages, |block| &block.messages);
        messages.iter().find(|entry| entry.0 == id).map(|entry| &entry.1)
    }

    /// Returns the id of the newest message that was evicted.
    pub fn last_evicted(&self) -> Option<u64> {
        self.last_evicted
    }

    /// Appends a message of `size` bytes, unless it is too large. Only the last `max_rows` can still have a row.
    pub(crate) fn push(&mut self, id: u64, msg: M, size: u64, max_rows: u64) {
        if size > MAX_MESSAGE_BYTES {
            return;
        }
        self.open.messages.push((id, msg));
        self.open.bytes += size + OVERHEAD_BYTES;
        if self.open.bytes < BLOCK_BYTES {
            return;
        }
        self.bytes += self.open.bytes;
        self.count += self.open.messages.len() as u64;
        let next = Block { messages: Vec::with_capacity(self.open.messages.len() + 8), bytes: 0 };
        self.blocks.push_back(Arc::new(std::mem::replace(&mut self.open, next)));
        while let Some(oldest) = self.blocks.front()
            && (self.bytes > MAX_BYTES || self.count - oldest.messages.len() as u64 >= max_rows)
        {
            self.bytes -= oldest.bytes;
            self.count -= oldest.messages.len() as u64;
            self.last_evicted = oldest.messages.last().map(|last| last.0);
            self.blocks.pop_front();
        }
    }
}
