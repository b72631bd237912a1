//! The event queue. It orders 16-byte keys and stores the events in a separate slab, so sorting never moves
//! an event and each comparison is a single integer comparison. The alarm of an inbox is a key without an event.
use std::mem::ManuallyDrop;

use distlab_data::{Deserialize, Serialize};
use prefetch_index::prefetch_index;
use serde::ser::{SerializeStruct, Serializer};

use crate::collections::headroom::headroom;
use crate::machine::backlog::NewTimes;
use crate::{NodeId, Time};

/// The number of key bits that hold the event's slab index, or an alarm's node and the bit [`ALARM`].
const SLOT_BITS: u32 = 25;
/// The number of key bits that hold the event's sequence number.
const NUMBER_BITS: u32 = 39;
const ALARM: u32 = 1 << (SLOT_BITS - 1);

/// The maximum number of pending events.
pub const MAX_PENDING: usize = ALARM as usize;
/// The exclusive upper bound of sequence numbers in one world.
pub const MAX_NUMBERS: u64 = 1 << NUMBER_BITS;

/// A position in the order of events: a time and a sequence number.
pub(crate) type Moment = (Time, u64);

/// The time, sequence number and slab index of an event, packed so that keys compare as integers.
type Key = u128;

#[inline]
fn key(at: Time, number: u64, slot: u32) -> Key {
    (Key::from(at) << 64) | (Key::from(number) << SLOT_BITS) | Key::from(slot)
}

#[inline]
fn time_of(key: Key) -> Time {
    (key >> 64) as Time
}

#[inline]
fn number_of(key: Key) -> u64 {
    (key as u64) >> SLOT_BITS
}

#[inline]
fn slot_of(key: Key) -> usize {
    (key as usize) & (MAX_PENDING - 1)
}

#[inline]
fn is_alarm(key: Key) -> bool {
    key as u32 & ALARM != 0
}

/// The earliest entry of a queue: an event or an alarm.
#[derive(Clone, Copy)]
pub(crate) struct First(Key);

impl First {
    #[inline(always)]
    pub(crate) fn at(self) -> Time {
        time_of(self.0)
    }

    #[inline(always)]
    pub(crate) fn moment(self) -> Moment {
        (time_of(self.0), number_of(self.0))
    }

    /// Returns the node whose alarm it is.
    #[inline(always)]
    pub(crate) fn alarm(self) -> Option<NodeId> {
        is_alarm(self.0).then(|| NodeId(slot_of(self.0) as u32))
    }
}

/// A bucket with at most this many keys is moved to `Queue::front`, the sorted list of the smallest keys,
/// without being split.
const SMALL_BUCKET: usize = 24;
/// A queue with at most this many keys keeps all of them in `Queue::front`, which is cheaper than using
/// buckets.
const SMALL_QUEUE: usize = 512;
/// A key whose position in the sorted front is at most this index is inserted by linear search, which is
/// faster there than binary search.
const LINEAR_SEARCH: usize = 32;
/// The maximum number of keys in `Queue::front`. Beyond it, the keys are redistributed over the buckets.
const MAX_FRONT: usize = 1024;

/// A priority queue of events, ordered by (time, sequence number).
///
/// The smallest keys are in `front`, a short sorted list. All others are in buckets, indexed by the highest
/// bit in which they differ from `base` (a radix heap: Ahuja, Mehlhorn, Orlin and Tarjan 1990). When the
/// front is empty, the lowest bucket is redistributed over lower buckets until one is small enough to become
/// the front. Keys are only copied sequentially between arrays, so the queue stays fast with a hundred
/// thousand events, where a binary heap would miss the cache at every level. A queue of a few hundred events
/// uses only the front.
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "Saved<T>")]
pub struct Queue<T> {
    /// All keys up to `limit`, sorted. Empty only if the whole queue is empty.
    front: Front,
    limit: Key,
    /// A lower bound of all keys in the buckets.
    base: Key,
    buckets: Vec<Vec<Key>>,
    /// A bitmap of the non-empty buckets.
    filled: u128,
    slab: Vec<Option<T>>,
    free: Vec<u32>,
    numbers: u64,
    /// The number of keys, including those of alarms.
    len: usize,
    /// The slab index at which [`find_slot`](Self::find_slot) starts. Setting it to the last result makes a repeated
    /// search take constant time.
    pub(crate) search_from: usize,
}

/// The serialized form of a [`Queue`].
#[derive(Deserialize)]
struct Saved<T> {
    events: Vec<(Time, u64, T)>,
    numbers: u64,
}

impl<T> From<Saved<T>> for Queue<T> {
    fn from(saved: Saved<T>) -> Self {
        let mut queue = Self { numbers: saved.numbers, ..Self::default() };
        for (at, number, event) in saved.events {
            queue.push_numbered(at, number, event);
        }
        queue
    }
}

/// Serializes like [`Saved`], without a copy of the events.
impl<T: Serialize> Serialize for Queue<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        struct Events<'a, T>(&'a Queue<T>);
        impl<T: Serialize> Serialize for Events<'_, T> {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.collect_seq(self.0.sorted())
            }
        }
        let mut saved = serializer.serialize_struct("Saved", 2)?;
        saved.serialize_field("events", &Events(self))?;
        saved.serialize_field("numbers", &self.numbers)?;
        saved.end()
    }
}

impl<T> Default for Queue<T> {
    fn default() -> Self {
        Self {
            front: Front::default(),
            limit: Key::MAX,
            base: 0,
            buckets: vec![Vec::new(); 128],
            filled: 0,
            slab: Vec::new(),
            free: Vec::new(),
            numbers: 1,
            len: 0,
            search_from: 0,
        }
    }
}

impl<T> Queue<T> {
    /// Allocates the next sequence number. Numbers are unique and start at 1.
    pub fn number(&mut self) -> u64 {
        let number = self.numbers;
        assert!(number < MAX_NUMBERS, "a world numbers at most {MAX_NUMBERS} events");
        self.numbers += 1;
        number
    }

    /// Returns the number of pending events.
    pub fn len(&self) -> usize {
        self.slab.len() - self.free.len()
    }

    /// Adds `event` at time `at`, and returns its sequence number.
    #[inline(always)]
    pub fn push(&mut self, at: Time, event: T) -> u64 {
        let event = ManuallyDrop::new(event); // as in `push_numbered`
        let number = self.number();
        self.push_numbered(at, number, ManuallyDrop::into_inner(event));
        number
    }

    /// Adds an alarm for the inbox of a node. It is not saved, and only [`first`](Self::first) returns it.
    #[inline(never)]
    pub(crate) fn push_alarm(&mut self, (at, number): Moment, node: NodeId) {
        assert!(node.0 < ALARM, "at most {ALARM} nodes have an inbox");
        self.len += 1;
        self.add_key(key(at, number, ALARM | node.0));
    }

    /// Removes the earliest entry, which must be an alarm.
    #[inline(always)]
    pub(crate) fn pop_alarm(&mut self) {
        self.drop_first();
        self.len -= 1;
    }

    /// Removes all alarms. Takes O(n) time, if there are any.
    pub(crate) fn remove_alarms(&mut self) {
        if self.len > self.len() {
            self.len = self.len();
            self.redistribute(self.events().collect());
        }
    }

    /// Adds `event` at time `at` with a sequence number that was allocated earlier.
    #[inline(always)] // the event is then built in its slot
    pub fn push_numbered(&mut self, at: Time, number: u64, event: T) {
        let event = ManuallyDrop::new(event); // to drop it after a panic, it would have to be built on the stack
        let slot = self.allocate(at, number);
        // The slot is vacant, so no code that drops an event is needed.
        std::mem::forget(self.slab[slot].replace(ManuallyDrop::into_inner(event)));
    }

    /// Adds a key, and returns the index of its vacant slot.
    #[inline(never)]
    fn allocate(&mut self, at: Time, number: u64) -> usize {
        let slot = self.free.pop().unwrap_or_else(|| self.add_slot());
        self.len += 1;
        self.add_key(key(at, number, slot));
        slot as usize
    }

    #[inline(always)]
    fn add_key(&mut self, key: Key) {
        if key > self.limit {
            self.push_to_bucket(key);
        } else {
            self.front.add(key);
            if self.front.keys().len() > MAX_FRONT {
                self.spill_front();
            }
        }
    }

    #[cold]
    fn add_slot(&mut self) -> u32 {
        assert!(self.slab.len() < MAX_PENDING, "at most {MAX_PENDING} events can be pending");
        self.slab.push(None);
        (self.slab.len() - 1) as u32
    }

    #[cold]
    fn spill_front(&mut self) {
        self.redistribute(self.keys().collect());
    }

    /// Returns the time of the earliest entry.
    pub fn next_at(&self) -> Option<Time> {
        self.first().map(First::at)
    }

    #[inline(always)]
    pub(crate) fn first(&self) -> Option<First> {
        self.front.keys.get(self.front.popped).copied().map(First)
    }

    /// Returns the event of the earliest entry, unless that is an alarm.
    #[inline(always)]
    pub(crate) fn event_of(&self, first: First) -> Option<&T> {
        (!is_alarm(first.0)).then(|| self.event(first.0))
    }

    /// Returns the earliest entry, unless it is an alarm.
    #[inline]
    pub(crate) fn peek(&self) -> Option<&T> {
        self.event_of(self.first()?)
    }

    /// Returns the slab index of any event for which `matches` is true. Takes O(n) time.
    pub(crate) fn find_slot(&self, matches: impl Fn(&T) -> bool) -> Option<usize> {
        let start = self.search_from.min(self.slab.len());
        (start..self.slab.len()).chain(0..start).find(|&slot| self.slab[slot].as_ref().is_some_and(&matches))
    }

    /// Removes the earliest entry, which must not be an alarm, and returns it with its time and sequence number.
    pub fn pop(&mut self) -> Option<(Time, u64, T)> {
        let first = self.first()?;
        Some((first.at(), number_of(first.0), self.pop_event(first)))
    }

    /// Removes the earliest entry, which must be an event, and returns that.
    #[inline(always)] // a call would copy the event once more
    pub(crate) fn pop_event(&mut self, first: First) -> T {
        self.drop_first();
        self.take(first.0)
    }

    #[inline(always)]
    fn drop_first(&mut self) {
        self.front.drop_first();
        if self.front.popped == self.front.keys.len() {
            self.refill();
        }
    }

    /// Removes the event with the given sequence number, and returns it with its time. Takes O(n) time.
    pub fn remove(&mut self, number: u64) -> Option<(Time, T)> {
        let matches = |key: &Key| number_of(*key) == number && !is_alarm(*key);
        if let Some(at) = self.front.keys().iter().position(matches) {
            let key = self.front.keys()[at];
            self.front.remove(at);
            if self.front.keys().is_empty() {
                self.refill();
            }
            return Some((time_of(key), self.take(key)));
        }
        let found = |(bucket_index, bucket): (usize, &Vec<Key>)| {
            Some((bucket_index, bucket.iter().position(matches)?))
        };
        let (bucket_index, at) = self.buckets.iter().enumerate().find_map(found)?;
        let key = self.buckets[bucket_index].swap_remove(at);
        if self.buckets[bucket_index].is_empty() {
            self.filled &= !(1 << bucket_index);
        }
        Some((time_of(key), self.take(key)))
    }

    /// Moves each event that has a new time and for which `applies` is true. Takes O(n) time.
    pub(crate) fn reschedule(&mut self, times: &NewTimes, applies: fn(&T) -> bool) {
        if times.is_empty() || self.len == 0 {
            return;
        }
        let moved = |old: Key| match times.get(&number_of(old)) {
            Some(&at) if !is_alarm(old) && applies(self.event(old)) => {
                key(at, number_of(old), slot_of(old) as u32)
            }
            _ => old,
        };
        self.redistribute(self.keys().map(moved).collect());
    }

    /// Returns the next sequence number, without allocating it.
    pub(crate) fn next_number(&self) -> u64 {
        self.numbers
    }

    /// Returns the event with the given sequence number, and its time. Takes O(n) time.
    pub fn get(&self, number: u64) -> Option<(Time, &T)> {
        let key = self.events().find(|&it| number_of(it) == number)?;
        Some((time_of(key), self.event(key)))
    }

    /// Returns a mutable reference to the event with the given sequence number. Takes O(n) time.
    pub fn get_mut(&mut self, number: u64) -> Option<&mut T> {
        let key = self.events().find(|&it| number_of(it) == number)?;
        self.slab[slot_of(key)].as_mut()
    }

    /// Returns all events in order, with their times and sequence numbers.
    pub fn in_order(&self) -> Vec<(Time, u64, &T)> {
        self.sorted().collect()
    }

    fn sorted(&self) -> impl Iterator<Item = (Time, u64, &T)> {
        let mut keys = Vec::with_capacity(self.len);
        keys.extend(self.events());
        keys.sort_unstable();
        keys.into_iter().map(|it| (time_of(it), number_of(it), self.event(it)))
    }

    /// Returns the [`headroom`] of the slab.
    pub(crate) fn headroom(&mut self) -> usize {
        let (len, capacity) = (self.len(), self.slab.capacity());
        headroom(len, capacity, &mut |more| {
            self.slab.try_reserve_exact((len + more).saturating_sub(self.slab.len())).is_ok()
        })
    }

    fn keys(&self) -> impl Iterator<Item = Key> {
        self.front.keys().iter().chain(self.buckets.iter().flatten()).copied()
    }

    /// Returns the keys that are not alarms.
    fn events(&self) -> impl Iterator<Item = Key> {
        self.keys().filter(|key| !is_alarm(*key))
    }

    fn event(&self, key: Key) -> &T {
        self.slab[slot_of(key)].as_ref().expect("the key's slab entry is occupied")
    }

    fn take(&mut self, key: Key) -> T {
        let slot = slot_of(key);
        self.len -= 1;
        self.free.push(slot as u32);
        self.slab[slot].take().expect("the key's slab entry is occupied")
    }

    fn push_to_bucket(&mut self, key: Key) {
        debug_assert!(key > self.base);
        let bucket_index = 127 - (key ^ self.base).leading_zeros();
        self.buckets[bucket_index as usize].push(key);
        self.filled |= 1 << bucket_index;
    }

    /// Prefetches the events that are due soon. An event may extend into the cache line in which the next slab
    /// entry starts, so that is fetched too.
    fn prefetch(&self, keys: &[Key]) {
        for &key in keys {
            prefetch_index(&self.slab, slot_of(key));
            prefetch_index(&self.slab, slot_of(key) + 1);
        }
    }

    /// Moves the smallest keys from the buckets to the front, or all keys if there are few.
    fn refill(&mut self) {
        if self.len <= SMALL_QUEUE {
            self.limit = Key::MAX;
            if std::mem::take(&mut self.filled) == 0 {
                return; // the common case when a single message bounces between two nodes
            }
            return self.front.extend(self.buckets.iter_mut().flat_map(|it| it.drain(..)));
        }
        while self.front.keys().len() < SMALL_BUCKET && self.filled != 0 {
            let bucket_index = self.filled.trailing_zeros();
            let mut lowest = std::mem::take(&mut self.buckets[bucket_index as usize]);
            self.filled &= !(1 << bucket_index);
            if lowest.len() <= SMALL_BUCKET {
                self.prefetch(&lowest);
                self.limit = self.limit.max(*lowest.iter().max().expect("the bucket is not empty"));
                self.front.extend(lowest.drain(..));
                self.buckets[bucket_index as usize] = lowest;
                return;
            }
            // Move the smallest key to the front. As the new base, it spreads the others over lower buckets.
            let least = *lowest.iter().min().expect("the bucket is not empty");
            self.base = least;
            self.limit = least;
            self.front.add(least);
            lowest.drain(..).filter(|&key| key != least).for_each(|key| self.push_to_bucket(key));
            self.buckets[bucket_index as usize] = lowest;
        }
    }

    /// Redistributes all `keys` over the buckets, after the front has grown too large or times have changed.
    #[cold]
    fn redistribute(&mut self, mut keys: Vec<Key>) {
        self.front.clear();
        self.buckets.iter_mut().for_each(Vec::clear);
        self.filled = 0;
        let Some(least) = keys.iter().copied().min() else {
            self.limit = Key::MAX;
            return;
        };
        (self.base, self.limit) = (least, least);
        self.front.add(least);
        keys.retain(|&key| key != least);
        keys.into_iter().for_each(|key| self.push_to_bucket(key));
    }
}

/// A sorted list of keys, smallest first. Insertions near either end move only a few keys.
#[derive(Clone, Debug, Default)]
struct Front {
    keys: Vec<Key>,
    /// The number of popped keys at the start of `keys`, whose slots can be reused.
    popped: usize,
}

impl Front {
    #[inline]
    fn keys(&self) -> &[Key] {
        &self.keys[self.popped..]
    }

    #[inline(always)] // a part of `allocate`
    fn add(&mut self, key: Key) {
        let keys = &self.keys[self.popped..];
        if keys.last().is_none_or(|last| *last < key) {
            if self.keys.len() == self.keys.capacity() && self.popped > self.keys.len() / 2 {
                self.compact();
            }
            return self.keys.push(key);
        }
        if self.popped > 0 && key < keys[0] {
            // A short hop, such as the one through an interface, usually ends before all other events.
            self.popped -= 1;
            self.keys[self.popped] = key;
            return;
        }
        if self.popped == 0 || keys.get(LINEAR_SEARCH).is_some_and(|it| *it < key) {
            return self.add_far(key);
        }
        // Messages are usually due before their timeouts, so shift the few smaller keys into a popped slot.
        self.popped -= 1;
        let mut keys = &mut self.keys[self.popped..];
        // Shift four keys at a time, and the last three without branches: a loop's exit would be
        // mispredicted.
        while let Some(eight) = keys.first_chunk_mut::<8>() {
            if eight[4] > key {
                let at = eight[1..4].iter().filter(|it| **it < key).count();
                let stay = [eight[at + 1], eight[at + 2], eight[at + 3]];
                eight.copy_within(1..4, 0);
                eight[at] = key;
                return eight[at + 1..at + 4].copy_from_slice(&stay);
            }
            eight.copy_within(1..5, 0);
            keys = &mut keys[4..];
        }
        let mut at = 0;
        while let Some(&next) = keys.get(at + 1).filter(|it| **it < key) {
            keys[at] = next;
            at += 1;
        }
        keys[at] = key;
    }

    #[inline(never)]
    fn add_far(&mut self, key: Key) {
        let keys = self.keys();
        let at = self.popped + keys.partition_point(|it| *it < key);
        if self.popped > 0 && at - self.popped < self.keys.len() - at {
            self.keys.copy_within(self.popped..at, self.popped - 1);
            self.popped -= 1;
            self.keys[at - 1] = key;
        } else {
            self.keys.insert(at, key);
        }
    }

    /// Adds keys in any order.
    fn extend(&mut self, keys: impl Iterator<Item = Key>) {
        self.compact();
        self.keys.extend(keys);
        self.keys.sort_unstable();
    }

    #[inline(never)]
    fn compact(&mut self) {
        self.keys.drain(..self.popped);
        self.popped = 0;
    }

    fn drop_first(&mut self) {
        self.popped += 1;
    }

    fn remove(&mut self, at: usize) {
        self.keys.remove(self.popped + at);
    }

    fn clear(&mut self) {
        self.keys.clear();
        self.popped = 0;
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn pops_in_order_of_time_then_number(times in prop::collection::vec(0u64..50, 0..200), removed in prop::collection::vec(any::<prop::sample::Index>(), 0..20)) {
            let mut queue = Queue::default();
            let mut expected: Vec<(Time, u64)> = times.iter().map(|&at| (at, queue.push(at, at))).collect();
            for index in removed {
                if expected.is_empty() { break }
                let (at, number) = expected.swap_remove(index.index(expected.len()));
                prop_assert_eq!(queue.remove(number), Some((at, at)));
                prop_assert_eq!(queue.remove(number), None);
            }
            expected.sort_unstable();
            let listed: Vec<(Time, u64)> = queue.in_order().into_iter().map(|(at, number, _)| (at, number)).collect();
            prop_assert_eq!(&listed, &expected);
            let saved: Queue<Time> = postcard::from_bytes(&postcard::to_vec(&queue).unwrap()).unwrap();
            prop_assert_eq!(saved.in_order(), queue.in_order());
            let popped: Vec<(Time, u64)> = std::iter::from_fn(|| queue.pop()).map(|(at, number, _)| (at, number)).collect();
            prop_assert_eq!(popped, expected);
        }

        /// Compares the queue with a `BTreeSet`. As in a world, no event is pushed before the time of the
        /// last pop.
        #[test]
        fn agrees_with_a_sorted_set(script in prop::collection::vec((any::<bool>(), 0u32..30, 0u64..1 << 20), 1..3_000), burst in 0u64..10_000) {
            let (mut queue, mut plain, mut now) = (Queue::default(), std::collections::BTreeSet::new(), 0);
            for i in 0..burst { plain.insert((1 << 40, queue.push(1 << 40, i))); }
            for (push, shift, ahead) in script {
                if push {
                    let at = now + (ahead >> (shift % 20));
                    plain.insert((at, queue.push(at, 0)));
                } else if shift == 29 && let Some(&(at, number)) = plain.first() {
                    queue.push_alarm((at, number - 1), NodeId(7));
                    queue.push_alarm((at + ahead, number), NodeId(8));
                    prop_assert!(queue.peek().is_none());
                    prop_assert_eq!(queue.first().and_then(First::alarm), Some(NodeId(7)));
                    queue.pop_alarm();
                    prop_assert_eq!(queue.in_order().len(), plain.len());
                    queue.remove_alarms();
                    prop_assert!(queue.peek().is_some());
                } else {
                    let popped = queue.pop().map(|(at, number, _)| (at, number));
                    prop_assert_eq!(popped, plain.pop_first());
                    now = popped.map_or(now, |(at, _)| at);
                }
                prop_assert_eq!(queue.next_at(), plain.first().map(|it| it.0));
                prop_assert_eq!(queue.len(), plain.len());
            }
        }
    }

    #[test]
    fn an_oversized_front_is_redistributed() {
        let mut queue = Queue::default();
        queue.push(1 << 50, 0);
        let mut expected: Vec<Time> = (0..20_000u64).map(|i| (i * 7_919) % 100_003).collect();
        for &at in &expected {
            queue.push(at, 1);
        }
        assert!(queue.front.keys().len() <= MAX_FRONT);
        expected.sort_unstable();
        let popped: Vec<Time> = std::iter::from_fn(|| queue.pop()).map(|it| it.0).collect();
        assert_eq!(popped[..20_000], expected);
    }
}
