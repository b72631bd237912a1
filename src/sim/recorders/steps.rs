//! The handler calls of a full trace, from which the cause of every row and event can be derived.
//!
//! A row names only the event that was being executed. That is not its cause if the input waited for the processor or
//! a resume, or if the output waited for the disk, and no row says which handler armed a timer. A step closes these
//! gaps: it names its original input, and has the ranges of the rows and of the event ids that it created.
use std::collections::VecDeque;

use distlab_data::{Deserialize, Serialize};

use crate::{NodeId, SortedMap, Time};

/// The trigger of a [`TracedStep`], which defines the meaning of its `input`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Trigger {
    /// The node starts.
    Start,
    /// A message is handled; `input` is its id.
    Message,
    /// A timer fires; `input` is the id that it got when it was last armed.
    Timer,
    /// A request is handled; `input` is its operation.
    Call,
    /// A crash notice is handled; `input` is its id.
    Notice,
    /// The disk releases one message or response; `input` is the number of the step that produced it.
    Release,
}

/// One call of a handler, or one output that has waited for the disk.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TracedStep {
    /// The world time.
    pub time: Time,
    /// The node.
    pub node: NodeId,
    /// The trigger.
    pub trigger: Trigger,
    /// The input, or [`Steps::UNKNOWN`].
    pub input: u64,
    /// The kind of a node's message to itself, which has no rows, as an index into the trace's labels.
    pub own_message: Option<u32>,
    /// The number of its first row, counting evicted ones.
    pub first_row: u64,
    /// The number of its rows.
    pub rows: u32,
    /// The id of the first message or timer that it created.
    pub first_event: u64,
    /// The number of those ids.
    pub events: u32,
    /// Whether it has added an entry to the log of states.
    pub changes_state: bool,
    /// Whether it has added a role to the timeline.
    pub changes_role: bool,
}

/// A FIFO queue of a node whose entries have origins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Waiting {
    /// The inputs of a paused node. An origin is the id of an event.
    Resume,
    /// The outputs that wait for writes. An origin is the number of a step.
    Disk,
}

/// The latest steps, and the origins of the inputs and outputs that are waiting.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Steps {
    steps: VecDeque<TracedStep>,
    evicted: u64,
    /// The original id of each input that was queued again, by its new id.
    requeued: SortedMap<u64, u64>,
    /// The origins of the newest entries of each queue.
    waiting: SortedMap<(NodeId, Waiting), VecDeque<u64>>,
}

impl Steps {
    /// The input of a step whose origin precedes the full trace.
    pub const UNKNOWN: u64 = u64::MAX;

    /// Returns the steps that begin at or between two rows, and the number of the first.
    pub fn between(&self, first_row: u64, last_row: u64) -> (u64, impl Iterator<Item = &TracedStep> + Clone) {
        let start = self.steps.partition_point(|step| step.first_row < first_row);
        let end = self.steps.partition_point(|step| step.first_row <= last_row);
        (self.evicted + start as u64, self.steps.range(start..end.max(start)))
    }

    /// Appends a step, and evicts the oldest above `capacity`.
    pub(crate) fn push(&mut self, step: TracedStep, capacity: usize) {
        if self.steps.len() >= capacity.max(1) {
            self.steps.pop_front();
            self.evicted += 1;
        }
        self.steps.push_back(step);
    }

    pub(crate) fn last_mut(&mut self) -> Option<&mut TracedStep> {
        self.steps.back_mut()
    }

    pub(crate) fn get_mut(&mut self, number: u64) -> Option<&mut TracedStep> {
        self.steps.get_mut(number.checked_sub(self.evicted)? as usize)
    }

    /// Returns the number of the latest step.
    pub(crate) fn latest(&self) -> u64 {
        (self.evicted + self.steps.len() as u64).wrapping_sub(1)
    }

    /// Records that the input with the id `origin` now waits as the event `id`.
    pub(crate) fn requeue(&mut self, origin: u64, id: u64) {
        self.requeued.insert(id, origin);
    }

    /// Returns the original id of the input that the event `id` carries, and forgets that event.
    pub(crate) fn take_origin(&mut self, id: u64) -> u64 {
        if self.requeued.is_empty() { id } else { self.requeued.remove(&id).unwrap_or(id) }
    }

    /// Records the origin of a new entry of a queue that had `len` entries.
    pub(crate) fn enqueue(&mut self, queue: (NodeId, Waiting), len: usize, origin: u64) {
        let origins = self.waiting.entry(queue).or_default();
        if origins.len() > len {
            origins.clear(); // a crash or an edit has removed entries
        }
        origins.push_back(origin);
    }

    /// Returns the origin of the oldest entry of a queue that had `len` entries.
    pub(crate) fn dequeue(&mut self, queue: (NodeId, Waiting), len: usize) -> u64 {
        let origins = self.waiting.get_mut(&queue).filter(|origins| origins.len() == len);
        origins.and_then(VecDeque::pop_front).unwrap_or(Self::UNKNOWN)
    }

    /// Forgets the origins in all queues, because entries will come and go unrecorded.
    pub(crate) fn forget_waiting(&mut self) {
        (self.requeued, self.waiting) = Default::default();
    }
}
