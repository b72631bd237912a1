//! The visited set: a hash table that stores only the fingerprints of states.
//!
//! The table uses open addressing with buckets ("lines") of eight keys, aligned to CPU cache lines. A key's
//! bucket is its hash scaled to the table size, not a remainder, so keys are stored in hash order and the
//! table can grow by any factor in one pass. The highest bits of the hash select a shard. Shards grow
//! separately, which limits the extra memory for a resize, and threads can insert into different shards in
//! parallel.
use std::fmt::Debug;
use std::hint::black_box;
use std::sync::atomic::{AtomicBool, Ordering};

use super::model::Model;
use super::threads;

const SHARD_BITS: u32 = 6;
const SHARDS: usize = 1 << SHARD_BITS;
const LINE: usize = 8;
/// The load at which a shard grows, as the mean number of keys per bucket (`Line`).
const MAX_LOAD: usize = 7;

/// The fingerprint that identifies a state: a non-zero hash of 64 or 128 bits.
pub(super) trait Key: Copy + Eq + Debug + Send + Sync + 'static {
    /// The sentinel that marks an empty slot.
    const NONE: Self;

    fn of<M: Model>(model: &M, state: &M::State, symmetry: bool) -> Result<Self, M::Error>;

    /// Returns the 64 bits that select the key's shard and bucket.
    fn spread(self) -> u64;
}

fn lane<M: Model>(model: &M, state: &M::State, symmetry: bool, lane: u64) -> Result<u64, M::Error> {
    if symmetry { model.canonical(state, lane) } else { Ok(model.fingerprint(state, lane)) }
}

impl Key for u64 {
    const NONE: Self = 0;

    #[inline]
    fn of<M: Model>(model: &M, state: &M::State, symmetry: bool) -> Result<Self, M::Error> {
        Ok(lane(model, state, symmetry, 0)?.max(1))
    }
    #[inline]
    fn spread(self) -> u64 {
        self
    }
}

impl Key for u128 {
    const NONE: Self = 0;

    #[inline]
    fn of<M: Model>(model: &M, state: &M::State, symmetry: bool) -> Result<Self, M::Error> {
        let high = lane(model, state, symmetry, 1)?;
        Ok((u128::from(high) << 64 | u128::from(lane(model, state, symmetry, 0)?)).max(1))
    }
    #[inline]
    fn spread(self) -> u64 {
        self as u64
    }
}

#[derive(Clone, Copy)]
#[repr(align(64))]
struct Line<K>([K; LINE]);

struct Shard<K> {
    lines: Vec<Line<K>>,
    keys: usize,
}

impl<K: Key> Shard<K> {
    fn new(lines: usize) -> Self {
        Self { lines: vec![Line([K::NONE; LINE]); lines], keys: 0 }
    }

    #[inline]
    fn home(&self, key: K) -> usize {
        let share = u128::from(key.spread() << SHARD_BITS) * self.lines.len() as u128;
        (share >> 64) as usize
    }

    /// Prefetches the bucket of `key` into the CPU cache. The result only keeps the load from being optimized
    /// away.
    #[inline]
    fn prefetch(&self, key: K) -> u64 {
        self.lines[self.home(key)].0[0].spread()
    }

    #[inline]
    fn contains(&self, key: K) -> bool {
        let mut at = self.home(key);
        loop {
            let line = &self.lines[at].0;
            if line.iter().fold(false, |found, it| found | (*it == key)) {
                return true;
            }
            if line[LINE - 1] == K::NONE {
                return false;
            }
            at = if at + 1 == self.lines.len() { 0 } else { at + 1 };
        }
    }

    /// Inserts `key`, and returns `false` if it was already present.
    #[inline]
    fn insert(&mut self, key: K) -> bool {
        let mut at = self.home(key);
        loop {
            for it in &mut self.lines[at].0 {
                if *it == key {
                    return false;
                }
                if *it == K::NONE {
                    *it = key;
                    self.keys += 1;
                    if self.keys == self.lines.len() * MAX_LOAD {
                        self.grow();
                    }
                    return true;
                }
            }
            at = if at + 1 == self.lines.len() { 0 } else { at + 1 };
        }
    }

    #[cold]
    fn grow(&mut self) {
        let mut larger = Self::new(larger(self.lines.len()));
        for key in self.lines.iter().flat_map(|line| line.0) {
            if key != K::NONE {
                larger.insert_absent(key);
            }
        }
        larger.keys = self.keys;
        *self = larger;
    }

    /// Inserts a key that is known to be absent, without counting it.
    #[inline]
    fn insert_absent(&mut self, key: K) {
        let mut at = self.home(key);
        loop {
            if let Some(free) = self.lines[at].0.iter_mut().find(|it| **it == K::NONE) {
                *free = key;
                return;
            }
            at = if at + 1 == self.lines.len() { 0 } else { at + 1 };
        }
    }
}

/// Returns the number of buckets that a full shard of `lines` buckets grows to.
fn larger(lines: usize) -> usize {
    lines + lines / 3 + 1
}

/// A sharded set of state fingerprints.
pub(super) struct Visited<K> {
    shards: Vec<Shard<K>>,
}

impl<K: Key> Visited<K> {
    pub(super) fn new() -> Self {
        Self { shards: (0..SHARDS).map(|_| Shard::new(1)).collect() }
    }

    #[inline]
    fn shard(key: K) -> usize {
        (key.spread() >> (64 - SHARD_BITS)) as usize
    }

    #[inline]
    pub(super) fn contains(&self, key: K) -> bool {
        self.shards[Self::shard(key)].contains(key)
    }

    /// Inserts `key`, and returns `false` if it was already present.
    #[inline]
    pub(super) fn insert(&mut self, key: K) -> bool {
        self.shards[Self::shard(key)].insert(key)
    }

    /// Prefetches the buckets of `keys`, so that their cache misses overlap.
    #[inline]
    pub(super) fn prefetch(&self, keys: &[K]) {
        black_box(keys.iter().fold(0, |all, key| all ^ self.shards[Self::shard(*key)].prefetch(*key)));
    }

    /// Inserts the keys of `rows` in parallel, and sets the flag of each new key. Among equal keys, the first
    /// in row order is the new one: each shard is handled by one thread, which keeps that order.
    pub(super) fn insert_rows(&mut self, rows: &[(&[K], &[AtomicBool])], threads: usize) {
        let shards_per_thread = SHARDS.div_ceil(threads);
        threads::each(self.shards.chunks_mut(shards_per_thread).enumerate(), |(number, shards)| {
            let mut part = ShardRange {
                first: number * shards_per_thread,
                shards,
                queued: Vec::with_capacity(PREFETCH_BATCH),
            };
            for (keys, fresh) in rows {
                for (key, fresh) in keys.iter().zip(*fresh) {
                    part.insert(*key, fresh);
                }
            }
            part.insert_queued();
        });
    }
}

/// Number of keys that are prefetched together before they are inserted.
const PREFETCH_BATCH: usize = 128;

/// A range of shards owned by one thread, and the keys queued for insertion into them.
struct ShardRange<'a, K> {
    first: usize,
    shards: &'a mut [Shard<K>],
    queued: Vec<(usize, K, &'a AtomicBool)>,
}

impl<'a, K: Key> ShardRange<'a, K> {
    #[inline]
    fn insert(&mut self, key: K, fresh: &'a AtomicBool) {
        let shard = Visited::shard(key).wrapping_sub(self.first);
        if shard < self.shards.len() {
            self.queued.push((shard, key, fresh));
            if self.queued.len() == PREFETCH_BATCH {
                self.insert_queued();
            }
        }
    }

    fn insert_queued(&mut self) {
        let touched = self.queued.iter().map(|(shard, key, _)| self.shards[*shard].prefetch(*key));
        black_box(touched.fold(0, |all, it| all ^ it));
        for (shard, key, fresh) in self.queued.drain(..) {
            if self.shards[shard].insert(key) {
                fresh.store(true, Ordering::Relaxed);
            }
        }
    }
}

/// An estimate of the visited set's size, for the memory limit. It depends only on the number of keys, so
/// that a search which reaches the limit always stops at the same state.
#[derive(Clone)]
pub(super) struct TableSize {
    lines: usize,
    line_bytes: usize,
}

impl TableSize {
    pub(super) fn new<K>() -> Self {
        Self { lines: 1, line_bytes: size_of::<Line<K>>() }
    }

    /// Returns the size in bytes of a table with `keys` keys. `keys` must not decrease between calls.
    pub(super) fn bytes(&mut self, keys: u64) -> u64 {
        while keys >= (self.lines * MAX_LOAD * SHARDS) as u64 {
            self.lines = larger(self.lines);
        }
        (self.lines * self.line_bytes * SHARDS) as u64
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use distlab_sim::Fingerprint;

    use super::*;

    fn agrees_with_a_set<K: Key + Ord>(keys: impl Iterator<Item = K>) {
        let (mut table, mut set) = (Visited::new(), BTreeSet::new());
        let mut size = TableSize::new::<K>();
        for key in keys {
            assert_eq!(table.contains(key), set.contains(&key));
            assert_eq!(table.insert(key), set.insert(key));
            assert!(table.contains(key));
        }
        let lines: usize = table.shards.iter().map(|it| it.lines.len()).sum();
        let bytes = size.bytes(set.len() as u64) as usize;
        assert!(lines * size_of::<Line<K>>() < bytes * 3 / 2 + 100 * SHARDS, "{lines} {bytes}");
    }

    #[test]
    fn contains_exactly_the_inserted_keys() {
        for range in [3, 500, 30_000, 1 << 40] {
            let hash = |it: &u64| Fingerprint::of(&(Fingerprint::of(it) % range)).max(1);
            agrees_with_a_set((0..40_000).map(|it| hash(&it)));
            agrees_with_a_set(
                (0..40_000).map(|it| u128::from(hash(&it)) << 64 | u128::from(hash(&(it / 2)))),
            );
        }
    }

    #[test]
    fn works_with_poorly_distributed_hashes() {
        agrees_with_a_set((1..3_000u64).map(|it| it % 2_000 + 1));
        agrees_with_a_set((1..3_000).map(|it| u64::MAX - it));
    }

    #[test]
    fn parallel_insertion_marks_the_first_of_equal_keys() {
        for threads in [1, 2, 3, 64, 100] {
            let mut table = Visited::<u64>::new();
            table.insert(Fingerprint::of(&0u64));
            let rows: Vec<Vec<u64>> = (0..20)
                .map(|row| (row * 50..row * 50 + 100).map(|it: u64| Fingerprint::of(&it)).collect())
                .collect();
            let marks: Vec<Vec<AtomicBool>> =
                rows.iter().map(|row| row.iter().map(|_| AtomicBool::new(false)).collect()).collect();
            let pairs: Vec<(&[u64], &[AtomicBool])> =
                rows.iter().zip(&marks).map(|(keys, marks)| (&keys[..], &marks[..])).collect();
            table.insert_rows(&pairs, threads);
            for (row, marks) in marks.iter().enumerate() {
                for (at, mark) in marks.iter().enumerate() {
                    let first = if row == 0 { at > 0 } else { at >= 50 };
                    assert_eq!(mark.load(Ordering::Relaxed), first, "row {row} at {at}");
                }
            }
        }
    }
}
