//! The events to come: 16-byte keys in order, the events themselves in a slab beside them, so that sorting
//! never moves an event and a comparison is one of two integers.
use distlab_data::{Deserialize, Serialize};

use super::protocol::Time;

/// Bits of a key that tell where in the slab its event lies.
const PLACE_BITS: u32 = 24;
/// Bits that tell how many events were numbered before it.
const NUMBER_BITS: u32 = 40;

/// The most events that can wait at once.
pub const MOST_PENDING: usize = 1 << PLACE_BITS;
/// The most events that can ever be numbered in one world.
pub const MOST_NUMBERS: u64 = 1 << NUMBER_BITS;

/// Time (64 bits), number (40), place in the slab (24): ordered as one integer.
type Key = u128;

#[inline]
fn key(at: Time, number: u64, place: u32) -> Key {
    (Key::from(at) << 64) | (Key::from(number) << PLACE_BITS) | Key::from(place)
}

#[inline]
fn time_of(key: Key) -> Time {
    (key >> 64) as Time
}

#[inline]
fn number_of(key: Key) -> u64 {
    (key as u64) >> PLACE_BITS
}

#[inline]
fn place_of(key: Key) -> usize {
    (key as usize) & (MOST_PENDING - 1)
}

/// How many keys go straight from a bucket into the front.
const RUN: usize = 24;
/// So few keys are all in the front: that costs less than buckets do.
const FEW: usize = 512;
/// Among so many keys a place is found faster one by one than by halving.
const SOON: usize = 32;
/// How large the front may grow before its keys are spread over the buckets again.
const FRONT: usize = 1024;

/// A priority queue ordered by (time, number) and nothing else.
///
/// Keys that come next are in `front`, a short list; all others are in buckets, by the highest bit in which
/// they differ from `base` (a radix heap: Ahuja, Mehlhorn, Orlin, Tarjan 1990). When the front is empty the
/// lowest bucket is spread over the ones below it, until few enough keys are left to be the front. Keys are
/// only ever copied from array to array, so a hundred thousand waiting events stay fast where a heap would
/// miss the cache at every level. A few hundred are all in the front.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound(serialize = "T: Serialize + Clone", deserialize = "T: Deserialize<'de>"))]
#[serde(from = "Saved<T>", into = "Saved<T>")]
pub struct Queue<T> {
    /// Every key up to `limit`, in order; empty only if the queue is. Without a limit, all.
    front: Front,
    limit: Key,
    /// No key in the buckets is below it.
    base: Key,
    buckets: Vec<Vec<Key>>,
    /// Which buckets are not empty.
    filled: u128,
    slab: Vec<Option<T>>,
    free: Vec<u32>,
    numbers: u64,
    len: usize,
}

/// A queue as it is written down.
#[derive(Serialize, Deserialize)]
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

impl<T: Clone> From<Queue<T>> for Saved<T> {
    fn from(queue: Queue<T>) -> Self {
        let events =
            queue.in_order().into_iter().map(|(at, number, event)| (at, number, event.clone())).collect();
        Self { events, numbers: queue.numbers }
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
        }
    }
}

impl<T> Queue<T> {
    /// A number for something that is ordered with the events; never zero, never given twice.
    pub fn number(&mut self) -> u64 {
        let number = self.numbers;
        assert!(number < MOST_NUMBERS, "a world numbers at most {MOST_NUMBERS} events");
        self.numbers += 1;
        number
    }

    /// How many events wait.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Adds `event` at time `at`; returns its number.
    pub fn push(&mut self, at: Time, event: T) -> u64 {
        let number = self.number();
        self.push_numbered(at, number, event);
        number
    }

    /// Adds `event` under a number taken earlier.
    pub fn push_numbered(&mut self, at: Time, number: u64, event: T) {
        let place = match self.free.pop() {
            Some(place) => {
                self.slab[place as usize] = Some(event);
                place
            }
            None => {
                assert!(self.slab.len() < MOST_PENDING, "at most {MOST_PENDING} events can wait");
                self.slab.push(Some(event));
                (self.slab.len() - 1) as u32
            }
        };
        let key = key(at, number, place);
        self.len += 1;
        if key > self.limit {
            self.sort_in(key);
        } else {
            self.front.add(key);
            if self.front.keys().len() > FRONT {
                self.spread();
            }
        }
    }

    /// The time of the earliest event.
    pub fn next_at(&self) -> Option<Time> {
        self.front.keys().first().map(|&it| time_of(it))
    }

    /// Takes the earliest event, with its time and number.
    pub fn pop(&mut self) -> Option<(Time, u64, T)> {
        let &first = self.front.keys().first()?;
        self.front.drop_first();
        if self.front.keys().is_empty() {
            self.refill();
        }
        Some((time_of(first), number_of(first), self.take(first)))
    }

    /// Takes the event with a number, wherever it is in the order; costs a walk over all.
    pub fn remove(&mut self, number: u64) -> Option<(Time, T)> {
        let is_it = |key: &Key| number_of(*key) == number;
        if let Some(at) = self.front.keys().iter().position(is_it) {
            let key = self.front.keys()[at];
            self.front.remove(at);
            if self.front.keys().is_empty() {
                self.refill();
            }
            return Some((time_of(key), self.take(key)));
        }
        let found = |(which, bucket): (usize, &Vec<Key>)| Some((which, bucket.iter().position(is_it)?));
        let (which, at) = self.buckets.iter().enumerate().find_map(found)?;
        let key = self.buckets[which].swap_remove(at);
        if self.buckets[which].is_empty() {
            self.filled &= !(1 << which);
        }
        Some((time_of(key), self.take(key)))
    }

    /// The event with a number; costs a walk over all.
    pub fn get(&self, number: u64) -> Option<(Time, &T)> {
        let key = self.keys().find(|&it| number_of(it) == number)?;
        Some((time_of(key), self.event(key)))
    }

    /// The event with a number, to be changed; costs a walk over all.
    pub fn get_mut(&mut self, number: u64) -> Option<&mut T> {
        let key = self.keys().find(|&it| number_of(it) == number)?;
        self.slab[place_of(key)].as_mut()
    }

    /// Every event with its time and number, in order.
    pub fn in_order(&self) -> Vec<(Time, u64, &T)> {
        let mut keys: Vec<Key> = self.keys().collect();
        keys.sort_unstable();
        keys.into_iter().map(|it| (time_of(it), number_of(it), self.event(it))).collect()
    }

    fn keys(&self) -> impl Iterator<Item = Key> {
        self.front.keys().iter().chain(self.buckets.iter().flatten()).copied()
    }

    fn event(&self, key: Key) -> &T {
        self.slab[place_of(key)].as_ref().expect("a key's place is full")
    }

    fn take(&mut self, key: Key) -> T {
        let place = place_of(key);
        self.len -= 1;
        self.free.push(place as u32);
        self.slab[place].take().expect("a key's place is full")
    }

    fn sort_in(&mut self, key: Key) {
        debug_assert!(key > self.base);
        let which = 127 - (key ^ self.base).leading_zeros();
        self.buckets[which as usize].push(key);
        self.filled |= 1 << which;
    }

    /// Looks at events that come up soon, all at once, so that their cache misses overlap. An event may end in
    /// the cache line where the next one begins, so that one is looked at too.
    fn fetch(&self, keys: &[Key]) {
        let near = |&key: &Key| self.slab[place_of(key)..].iter().take(2).filter(|it| it.is_some()).count();
        std::hint::black_box(keys.iter().map(near).sum::<usize>());
    }

    /// Makes the lowest keys of the buckets the front, or all if they are few.
    fn refill(&mut self) {
        if self.len <= FEW {
            self.limit = Key::MAX;
            if std::mem::take(&mut self.filled) == 0 {
                return; // as after every event of a single message that goes to and fro
            }
            return self.front.extend(self.buckets.iter_mut().flat_map(|it| it.drain(..)));
        }
        while self.front.keys().len() < RUN && self.filled != 0 {
            let which = self.filled.trailing_zeros();
            let mut lowest = std::mem::take(&mut self.buckets[which as usize]);
            self.filled &= !(1 << which);
            if lowest.len() <= RUN {
                self.fetch(&lowest);
                self.limit = self.limit.max(*lowest.iter().max().expect("a filled bucket"));
                self.front.extend(lowest.drain(..));
                self.buckets[which as usize] = lowest;
                return;
            }
            // The least key goes ahead; as the new base it tells the others apart further down.
            let least = *lowest.iter().min().expect("a filled bucket");
            self.base = least;
            self.limit = least;
            self.front.add(least);
            lowest.drain(..).filter(|&key| key != least).for_each(|key| self.sort_in(key));
            self.buckets[which as usize] = lowest;
        }
    }

    /// The front has grown out of its size: spreads all keys over the buckets.
    #[cold]
    fn spread(&mut self) {
        let mut keys: Vec<Key> = self.keys().collect();
        self.front.clear();
        self.buckets.iter_mut().for_each(Vec::clear);
        self.filled = 0;
        let least = keys.iter().copied().min().expect("the front is not empty");
        (self.base, self.limit) = (least, least);
        self.front.add(least);
        keys.retain(|&key| key != least);
        keys.into_iter().for_each(|key| self.sort_in(key));
    }
}

/// Keys in order, the least first. What comes soon is put in near the beginning, and what comes late near the end: so little
/// has to be moved.
#[derive(Clone, Debug, Default)]
struct Front {
    keys: Vec<Key>,
    /// How many of them are gone.
    gone: usize,
}

impl Front {
    #[inline]
    fn keys(&self) -> &[Key] {
        &self.keys[self.gone..]
    }

    #[inline]
    fn add(&mut self, key: Key) {
        let keys = &self.keys[self.gone..];
        if keys.last().is_none_or(|last| *last < key) {
            if self.keys.len() == self.keys.capacity() && self.gone > self.keys.len() / 2 {
                self.close_up();
            }
            return self.keys.push(key);
        }
        if self.gone == 0 || keys.get(SOON).is_some_and(|it| *it < key) {
            return self.add_far(key);
        }
        // Messages are due before the timers that wait for them: the few keys before it move into the room of one that is gone.
        self.gone -= 1;
        let mut keys = &mut self.keys[self.gone..];
        // Four at a time, and the last three without a question: where a loop over them would end cannot be foreseen.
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
        let at = self.gone + keys.partition_point(|it| *it < key);
        if self.gone > 0 && at - self.gone < self.keys.len() - at {
            self.keys.copy_within(self.gone..at, self.gone - 1);
            self.gone -= 1;
            self.keys[at - 1] = key;
        } else {
            self.keys.insert(at, key);
        }
    }

    /// Adds keys that are not in order.
    fn extend(&mut self, keys: impl Iterator<Item = Key>) {
        self.close_up();
        self.keys.extend(keys);
        self.keys.sort_unstable();
    }

    fn close_up(&mut self) {
        self.keys.drain(..self.gone);
        self.gone = 0;
    }

    fn drop_first(&mut self) {
        self.gone += 1;
    }

    fn remove(&mut self, at: usize) {
        self.keys.remove(self.gone + at);
    }

    fn clear(&mut self) {
        self.keys.clear();
        self.gone = 0;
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
            let saved: Queue<Time> = postcard::from_bytes(&postcard::to_stdvec(&queue).unwrap()).unwrap();
            prop_assert_eq!(saved.in_order(), queue.in_order());
            let popped: Vec<(Time, u64)> = std::iter::from_fn(|| queue.pop()).map(|(at, number, _)| (at, number)).collect();
            prop_assert_eq!(popped, expected);
        }

        /// Against the obvious: a sorted set. Times come as they do in a world, never before the last one popped.
        #[test]
        fn agrees_with_a_sorted_set(script in prop::collection::vec((any::<bool>(), 0u32..30, 0u64..1 << 20), 1..3_000), burst in 0u64..10_000) {
            let (mut queue, mut plain, mut now) = (Queue::default(), std::collections::BTreeSet::new(), 0);
            for i in 0..burst { plain.insert((1 << 40, queue.push(1 << 40, i))); }
            for (push, shift, ahead) in script {
                if push {
                    let at = now + (ahead >> (shift % 20));
                    plain.insert((at, queue.push(at, 0)));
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
    fn a_front_that_grows_is_spread() {
        let mut queue = Queue::default();
        queue.push(1 << 50, 0);
        let mut expected: Vec<Time> = (0..20_000u64).map(|i| (i * 7_919) % 100_003).collect();
        for &at in &expected {
            queue.push(at, 1);
        }
        assert!(queue.front.keys().len() <= FRONT);
        expected.sort_unstable();
        let popped: Vec<Time> = std::iter::from_fn(|| queue.pop()).map(|it| it.0).collect();
        assert_eq!(popped[..20_000], expected);
    }
}
