//! The rules of the queues of servers and balancers: order by priority, and the dropping of requests under overload.
use std::cmp::Ordering;
use std::hash::{Hash, Hasher};

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Reading, SortedMap, Time};

use super::Context;
use super::indexed::{Held, Indexed, Slot};
use super::server::ForwardId;

/// A queue whose next request is the first, or under LIFO the last. It is compared and serialized as that sequence.
#[derive(Clone, Debug)]
pub(super) struct Queue<T> {
    /// The requests by the rank of their priority, and the number of their arrival.
    requests: Indexed<T>,
    arrivals: u64,
    /// Whether the ranks are those of LIFO. `None` after loading, when all ranks are 0.
    is_lifo: Option<bool>,
}

impl<T: Held> Queue<T> {
    pub fn len(&self) -> usize {
        self.requests.len()
    }

    pub fn is_empty(&self) -> bool {
        self.requests.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.requests.values()
    }

    /// Inserts a request after the others of its priority.
    pub fn insert(&mut self, request: T, is_lifo: bool) {
        if self.is_lifo.replace(is_lifo) != Some(is_lifo) {
            let mut unranked = std::mem::take(&mut self.requests);
            while let Some((_, earlier)) = unranked.pop_first() {
                self.insert(earlier, is_lifo);
            }
        }
        let rank = request.priority().abs_diff(if is_lifo { i32::MIN } else { i32::MAX });
        self.push(rank.into(), request);
    }

    fn push(&mut self, rank: u64, request: T) {
        self.arrivals += 1;
        self.requests.insert((rank, self.arrivals), request);
    }

    /// Removes the next request.
    pub fn pop(&mut self, is_lifo: bool) -> Option<(Slot, T)> {
        if is_lifo { self.requests.pop_last() } else { self.requests.pop_first() }
    }

    /// Undoes the last [`pop`](Self::pop).
    pub fn put_back(&mut self, slot: Slot, request: T) {
        self.requests.insert(slot, request);
    }

    /// Removes the request that would go last, if its priority is below `own`.
    pub fn evict(&mut self, own: i32, is_lifo: bool) -> Option<T> {
        let (&slot, last) =
            if is_lifo { self.requests.first_key_value() } else { self.requests.last_key_value() }?;
        if last.priority() < own { self.requests.remove(&slot) } else { None }
    }

    pub fn holds(&mut self, forward: ForwardId) -> bool {
        self.requests.holds(forward)
    }

    pub fn remove(&mut self, forward: ForwardId) -> Option<T> {
        let slot = self.requests.slots_of(forward).pop()?;
        self.requests.remove(&slot)
    }
}

impl<T> Default for Queue<T> {
    fn default() -> Self {
        Self { requests: Indexed::default(), arrivals: 0, is_lifo: None }
    }
}
impl<T: Ord> PartialEq for Queue<T> {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}
impl<T: Ord> Eq for Queue<T> {}
impl<T: Ord> PartialOrd for Queue<T> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
impl<T: Ord> Ord for Queue<T> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.requests.values().cmp(other.requests.values())
    }
}
impl<T: Hash> Hash for Queue<T> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.requests.len().hash(hasher);
        self.requests.values().for_each(|request| request.hash(hasher));
    }
}
impl<T: Serialize> Serialize for Queue<T> {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.requests.values().collect::<Vec<_>>().serialize(serializer)
    }
}
impl<'de, T: Held + Deserialize<'de>> Deserialize<'de> for Queue<T> {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut queue = Self::default();
        Vec::deserialize(deserializer)?.into_iter().for_each(|request| queue.push(0, request));
        Ok(queue)
    }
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
