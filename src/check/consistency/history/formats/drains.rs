//! Places the dequeues of a `:drain` in the order of events.
//!
//! A drain dequeues until the queue is empty: once for each element that it returned, and once more without a
//! result. The log does not say when each of these happened. If the queue has no other event during the drain,
//! any times will do, and they run one after the other. Otherwise each spans the whole drain.
use distlab_sim::Outcome;
use rustc_hash::FxHashMap;

use crate::consistency::history::{Kind, NULL};

/// The positions of an invocation and of its completion among the events of a log.
pub(super) type Interval = (i64, i64);

/// The events of each queue of a log.
#[derive(Default)]
pub(super) struct Queues {
    /// For each key, the position of each event, and whether it is an invocation.
    events: FxHashMap<u32, Vec<(i64, bool)>>,
    /// The enqueue of each (key, element), or `None` if there are several.
    enqueues: FxHashMap<(u32, u32), Option<Interval>>,
}

/// An operation on a queue. One without a completion ends at `i64::MAX`.
pub(super) struct QueueOp {
    pub kind: Kind,
    pub key: u32,
    pub argument: u32,
    pub status: Outcome,
    pub interval: Interval,
}

/// The intervals of the dequeues of one drain. The last is that of the dequeue that finds the queue empty.
pub(super) struct Placement {
    pub intervals: Vec<Interval>,
    /// Whether the intervals follow each other, so that one process can have them all.
    pub is_sequential: bool,
}

impl Queues {
    pub fn new(ops: impl Iterator<Item = QueueOp>) -> Self {
        let mut queues = Self::default();
        for QueueOp { kind, key, argument, status, interval } in ops.filter(|op| op.status != Outcome::Fail) {
            let end = if status == Outcome::Ok { interval.1 } else { i64::MAX };
            queues.events.entry(key).or_default().extend([(interval.0, true), (end, false)]);
            if kind == Kind::ENQUEUE {
                let enqueue = queues.enqueues.entry((key, argument));
                enqueue.and_modify(|only| *only = None).or_insert(Some((interval.0, end)));
            }
        }
        queues.events.values_mut().for_each(|events| events.sort_unstable());
        queues
    }

    /// Returns `true` if there are enqueues, and all of them name a key.
    pub fn are_keyed(&self) -> bool {
        !self.enqueues.is_empty() && self.enqueues.keys().all(|(key, _)| *key != NULL)
    }

    /// Places the dequeues of a successful drain. After each position of the log, there must be two free ones
    /// for each dequeue. `is_ordered` is whether `elements` are in the order in which they were dequeued.
    pub fn place(&self, key: u32, (begin, end): Interval, elements: &[u32], is_ordered: bool) -> Placement {
        let events = self.events.get(&key).map_or(&[][..], Vec::as_slice);
        let during = &events[events.partition_point(|event| event.0 < begin)..];
        let during = &during[..during.partition_point(|event| event.0 <= end)];
        let count = elements.len() + 1;
        if during.len() <= 2 && (is_ordered || elements.len() < 2) {
            let step = |index: i64| (begin + 2 * index, begin + 2 * index + 1);
            return Placement { intervals: (0..count as i64).map(step).collect(), is_sequential: true };
        }
        let mut intervals = vec![(begin, end); count];
        // No placement of such a pair is linearizable, so one that shows its order cannot cause a false violation.
        if let Some((first, second)) = self.reordered(key, elements).filter(|_| is_ordered) {
            let last_invocation = during.iter().rfind(|event| event.1).map_or(begin, |event| event.0);
            intervals[first].1 = last_invocation + 1;
            intervals[second] = (last_invocation + 2, end.max(last_invocation + 3));
        }
        Placement { intervals, is_sequential: false }
    }

    /// Returns the indices of two elements of which the second was enqueued entirely before the first.
    fn reordered(&self, key: u32, elements: &[u32]) -> Option<(usize, usize)> {
        let mut latest = (i64::MIN, 0);
        for (index, element) in elements.iter().enumerate() {
            let Some(&Some((invoked, completed))) = self.enqueues.get(&(key, *element)) else { continue };
            if completed < latest.0 {
                return Some((latest.1, index));
            }
            latest = latest.max((invoked, index));
        }
        None
    }
}
