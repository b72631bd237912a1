//! Channel state: a buffer, and wait queues of blocked senders and receivers.
//!
//! A send to a blocked receiver hands the value over directly and does not block; so does a receive from a
//! blocked sender. Vector clocks travel with the values. As in Go's memory model, the k-th receive happens
//! before the (k + capacity)-th send completes.
use std::collections::VecDeque;

use distlab_data::{Deserialize, Serialize};

use super::program::Kind;
use super::races::{Clock, Shadow};
use super::word::Word;

/// Sentinel stack index: the result is discarded instead of stored.
pub(super) const DISCARDED: u32 = u32::MAX;

/// The runtime state of a Go channel (`hchan` in Go's runtime).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Channel {
    pub(super) site: u32,
    /// Whether the elements are plain values, references or tagged Python values.
    pub(super) kind: Kind,
    pub(super) capacity: u32,
    pub(super) buffer: VecDeque<Word>,
    pub(super) closed: bool,
    /// Whether this is a timer's channel. Such a channel buffers one value, although `len` and `cap` report
    /// 0.
    pub(super) timer: bool,
    /// Whether it belongs to a timer of Go before 1.23, which treats it as an ordinary buffered channel.
    #[serde(default)]
    pub(super) keeps_stale: bool,
    pub(super) receivers: VecDeque<Waiter>,
    pub(super) senders: VecDeque<Waiter>,
    /// Race detector state. A send counts as a read and a close as a write, so a race between the two is
    /// detected.
    pub(super) shadow: Shadow,
    /// The sender's vector clock for each buffered value.
    pub(super) sent: VecDeque<Clock>,
    /// Number of buffer slots that have never been used.
    pub(super) unused: u32,
    /// For each buffer slot that was used and is free again, the vector clock of the receiver that emptied
    /// it.
    pub(super) taken: VecDeque<Clock>,
    /// The vector clock of the goroutine that closed the channel.
    pub(super) closing: Clock,
}

/// A goroutine in a channel's wait queue (`sudog` in Go's runtime).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Waiter {
    pub(super) goroutine: u32,
    /// The value to send; nil for a receiver.
    pub(super) value: Word,
    /// Stack index for the received value. `ok` is the stack index for the comma-ok result.
    pub(super) to: u32,
    pub(super) ok: u32,
    /// In a `select`: the stack index at which `case`, the index of this waiter's case, is stored if that
    /// case is chosen. `DISCARDED` outside a `select`.
    pub(super) chosen: u32,
    pub(super) case: u32,
}

impl Channel {
    pub(super) fn new(site: u32, kind: Kind, capacity: u32) -> Self {
        Self {
            site,
            kind,
            capacity,
            buffer: VecDeque::new(),
            closed: false,
            timer: false,
            keeps_stale: false,
            receivers: VecDeque::new(),
            senders: VecDeque::new(),
            shadow: Shadow::default(),
            sent: VecDeque::new(),
            unused: capacity,
            taken: VecDeque::new(),
            closing: Clock::default(),
        }
    }

    /// Returns `true` if a send would not block. A send on a closed channel panics at once.
    pub(super) fn can_send(&self) -> bool {
        self.closed || !self.receivers.is_empty() || self.buffer.len() < self.capacity as usize
    }

    /// Returns `true` if a receive would not block.
    pub(super) fn can_receive(&self) -> bool {
        self.closed || !self.senders.is_empty() || !self.buffer.is_empty()
    }

    /// Removes a goroutine from both wait queues.
    pub(super) fn dequeue(&mut self, goroutine: u32) {
        for queue in [&mut self.receivers, &mut self.senders] {
            queue.retain(|it| it.goroutine != goroutine);
        }
    }

    /// Records a send into the buffer, and joins the sender's clock `mine` with the clock of the receiver
    /// that freed the slot.
    pub(super) fn sync_send(&mut self, mine: &mut Clock) {
        if self.unused > 0 {
            self.unused -= 1;
        } else if let Some(taken) = self.taken.pop_front() {
            mine.join(&taken);
        }
        self.sent.push_back(mine.clone());
    }

    /// Records a receive from the buffer, and joins the receiver's clock `mine` with the sender's.
    pub(super) fn sync_receive(&mut self, mine: &mut Clock) {
        if let Some(sent) = self.sent.pop_front() {
            mine.join(&sent);
        }
        self.taken.push_back(mine.clone());
    }
}
