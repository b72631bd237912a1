//! Channels: a buffer, and two lines of goroutines of which one is always empty.
//!
//! A send to somebody who waits hands over the value and goes on; so does a receive from somebody who waits. What both
//! knew goes with it: the k-th receive comes before the (k + capacity)-th send is done, as Go's memory model has it.
use std::collections::VecDeque;

use distlab_data::{Deserialize, Serialize};

use super::program::Kind;
use super::races::{Clock, Shadow};
use super::word::Word;

/// In place of a register's place on the stack: nobody wants it.
pub(super) const UNWANTED: u32 = u32::MAX;

/// A channel.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Channel {
    pub(super) site: u32,
    /// What its values are as words.
    pub(super) kind: Kind,
    pub(super) capacity: u32,
    pub(super) buffer: VecDeque<Word>,
    pub(super) closed: bool,
    /// Whether a timer sends into it; then it holds one value, though Go says it holds none.
    pub(super) timer: bool,
    pub(super) receivers: VecDeque<Waiter>,
    pub(super) senders: VecDeque<Waiter>,
    /// Sending reads it and closing writes it, so that a race of the two is seen.
    pub(super) shadow: Shadow,
    /// Of each value in the buffer, what its sender knew.
    pub(super) sent: VecDeque<Clock>,
    /// How many places in the buffer were never used.
    pub(super) unused: u32,
    /// Of each other free place, what knew who took its value.
    pub(super) taken: VecDeque<Clock>,
    /// What knew who closed it.
    pub(super) closing: Clock,
}

/// A goroutine in line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Waiter {
    pub(super) goroutine: u32,
    /// What it sends.
    pub(super) value: Word,
    /// Where on its stack goes what it receives, and whether it did.
    pub(super) to: u32,
    pub(super) ok: u32,
    /// If it waits for several: where goes which one it was, and the number of this one.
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
            receivers: VecDeque::new(),
            senders: VecDeque::new(),
            shadow: Shadow::default(),
            sent: VecDeque::new(),
            unused: capacity,
            taken: VecDeque::new(),
            closing: Clock::default(),
        }
    }

    /// Whether a send would not wait; into a closed one it fails at once.
    pub(super) fn can_send(&self) -> bool {
        self.closed || !self.receivers.is_empty() || self.buffer.len() < self.capacity as usize
    }

    /// Whether a receive would not wait.
    pub(super) fn can_receive(&self) -> bool {
        self.closed || !self.senders.is_empty() || !self.buffer.is_empty()
    }

    /// Takes a goroutine out of both lines.
    pub(super) fn forget(&mut self, goroutine: u32) {
        for line in [&mut self.receivers, &mut self.senders] {
            line.retain(|it| it.goroutine != goroutine);
        }
    }

    /// The clock of `mine`, who puts a value into the buffer, meets that of who emptied the place.
    pub(super) fn note_sent(&mut self, mine: &mut Clock) {
        if self.unused > 0 {
            self.unused -= 1;
        } else if let Some(taken) = self.taken.pop_front() {
            mine.join(&taken);
        }
        self.sent.push_back(mine.clone());
    }

    /// The clock of `mine`, who takes a value from the buffer, meets that of its sender.
    pub(super) fn note_taken(&mut self, mine: &mut Clock) {
        if let Some(sent) = self.sent.pop_front() {
            mine.join(&sent);
        }
        self.taken.push_back(mine.clone());
    }
}
