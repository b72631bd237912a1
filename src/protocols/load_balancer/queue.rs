//! The rules of the queues of servers and balancers: order by priority, and the dropping of requests under overload.
use std::collections::VecDeque;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Reading, SortedMap, Time};

use super::Context;

/// Inserts a request into a queue whose next request is at the front, or under LIFO at the back.
pub(super) fn insert<T>(queue: &mut VecDeque<T>, new: T, is_lifo: bool, priority: fn(&T) -> i32) {
    let own = priority(&new);
    let stays_before = |other: &T| if is_lifo { priority(other) <= own } else { priority(other) >= own };
    if queue.back().is_none_or(stays_before) {
        queue.push_back(new);
    } else {
        queue.insert(queue.partition_point(stays_before), new);
    }
}

/// Removes the request that would go last, if its priority is below `own`.
pub(super) fn evict<T>(
    queue: &mut VecDeque<T>,
    own: i32,
    is_lifo: bool,
    priority: fn(&T) -> i32,
) -> Option<T> {
    let last = if is_lifo { 0 } else { queue.len().checked_sub(1)? };
    if priority(queue.get(last)?) < own { queue.remove(last) } else { None }
}

/// The settings of active queue management.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Shedding {
    /// The target delay and the interval of CoDel, in nanoseconds.
    pub codel: Option<(Time, Time)>,
    /// The numbers of waiting requests between which random early drop goes from refusing no arrival to refusing all.
    pub red: Option<(u32, u32)>,
}

impl Shedding {
    /// Returns `true` if random early drop refuses a request that finds `waiting` others in the queue.
    pub(super) fn refuses(self, cx: &mut Context<'_>, waiting: usize) -> bool {
        let Some((low, high)) = self.red else { return false };
        let (above, range) = ((waiting as u64).saturating_sub(low.into()), high.saturating_sub(low).max(1));
        cx.chance((above * 1_000_000 / u64::from(range)).min(1_000_000) as u32)
    }

    /// Returns the time of a request's arrival, if CoDel needs it.
    pub(super) fn stamp(self, cx: &Context<'_>) -> Option<Reading> {
        self.codel.map(|_| cx.monotonic())
    }
}

/// The state of CoDel, in its form for servers (Maurer, *Fail at Scale*, 2015). Each priority has its own,
/// because the short waits of a high priority would hide the standing queue of a low one.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) struct Codel(SortedMap<i32, Waits>);

/// The recent waits of the requests of one priority.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Waits {
    /// The end of the current interval.
    until: Reading,
    /// The shortest wait in the current interval.
    least: Time,
    /// Whether every request of the previous interval has waited longer than the target.
    is_overloaded: bool,
}

impl Codel {
    /// Notes that a request leaves the queue. Returns `true` if it is dropped.
    pub fn drops(
        &mut self,
        cx: &Context<'_>,
        shedding: Shedding,
        arrived: Option<Reading>,
        priority: i32,
    ) -> bool {
        let (Some((target, interval)), Some(arrived)) = (shedding.codel, arrived) else { return false };
        let (now, waits) = (cx.monotonic(), self.0.entry(priority).or_default());
        let waited = Time::try_from(now.saturating_sub(arrived)).unwrap_or(0);
        if now >= waits.until {
            let is_overloaded = waits.least > target;
            *waits = Waits { until: now.saturating_add_unsigned(interval), least: waited, is_overloaded };
        }
        waits.least = waits.least.min(waited);
        waits.is_overloaded && waited > target.saturating_mul(2)
    }
}
