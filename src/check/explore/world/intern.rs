//! Concurrent interning: each distinct value is stored once, and looked up by its id without a lock.
//!
//! Ids depend on thread scheduling, so no observable result may depend on them. Use the content hashes
//! instead.
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{OnceLock, PoisonError, RwLock};

use hashbrown::HashTable;

use super::hash::{Digest, spread};

/// The first segment holds `2^FIRST_BITS` values, and each further segment twice as many as the previous one.
const FIRST_BITS: u32 = 8;
const SEGMENTS: usize = (32 - FIRST_BITS) as usize;
/// Number of separately locked shards of a table.
const SHARDS: usize = 64;

/// Append-only storage whose values never move, indexed by id.
pub(super) struct Arena<T> {
    segments: [OnceLock<Box<[OnceLock<T>]>>; SEGMENTS],
    next: AtomicU32,
}

impl<T> Default for Arena<T> {
    fn default() -> Self {
        Self { segments: [const { OnceLock::new() }; SEGMENTS], next: AtomicU32::new(0) }
    }
}

fn locate(id: u32) -> (usize, usize) {
    let shifted = id + (1 << FIRST_BITS);
    let segment = shifted.ilog2() - FIRST_BITS;
    (segment as usize, (shifted - (1 << (segment + FIRST_BITS))) as usize)
}

impl<T> Arena<T> {
    /// Stores `value` and returns its id.
    pub fn push(&self, value: T) -> u32 {
        let id = self.next.fetch_add(1, Ordering::Relaxed);
        assert!(id < u32::MAX - (1 << FIRST_BITS), "too many distinct values");
        let (segment, at) = locate(id);
        let size = 1_usize << (segment as u32 + FIRST_BITS);
        let slots = self.segments[segment].get_or_init(|| (0..size).map(|_| OnceLock::new()).collect());
        assert!(slots[at].set(value).is_ok(), "each id is assigned once");
        id
    }

    /// Returns the value with the given id.
    pub fn get(&self, id: u32) -> &T {
        let (segment, at) = locate(id);
        let slots = self.segments[segment].get().expect("the id was assigned by `push`");
        slots[at].get().expect("the id was assigned by `push`")
    }

    /// Returns the number of values.
    pub fn len(&self) -> u32 {
        self.next.load(Ordering::Relaxed)
    }
}

/// A value with the hash of its content.
pub(super) struct Interned<T> {
    pub hash: Digest,
    pub value: T,
    /// The value's hash under each permutation of symmetric nodes, computed on first use.
    pub renamed: OnceLock<Box<[Digest]>>,
}

/// A set of distinct values, each with an id.
pub(super) struct Interner<T> {
    items: Arena<Interned<T>>,
    shards: Vec<RwLock<HashTable<u32>>>,
}

impl<T> Default for Interner<T> {
    fn default() -> Self {
        let shards = (0..SHARDS).map(|_| RwLock::default()).collect();
        Self { items: Arena::default(), shards }
    }
}

impl<T: Eq> Interner<T> {
    /// Returns the id of `value`, storing it if it is new.
    pub fn intern(&self, hash: Digest, value: T) -> u32 {
        let shard = &self.shards[hash[0] as usize % SHARDS];
        let same = |id: &u32| {
            let known = self.items.get(*id);
            known.hash == hash && known.value == value
        };
        // Only a panic poisons a lock. It ends the search and leaves the table consistent.
        let known = shard.read().unwrap_or_else(PoisonError::into_inner).find(hash[1], same).copied();
        if let Some(id) = known {
            return id;
        }
        let mut table = shard.write().unwrap_or_else(PoisonError::into_inner);
        if let Some(id) = table.find(hash[1], same) {
            return *id;
        }
        let id = self.items.push(Interned { hash, value, renamed: OnceLock::new() });
        table.insert_unique(hash[1], id, |id| self.items.get(*id).hash[1]);
        id
    }

    /// Returns the value with the given id, and its hash.
    pub fn get(&self, id: u32) -> &Interned<T> {
        self.items.get(id)
    }

    /// Returns the number of distinct values.
    pub fn len(&self) -> u32 {
        self.items.len()
    }
}

/// The two parts of a key, and the cached value.
type Entry = (u32, u64, u32);

/// A concurrent cache from pairs of integers to ids.
pub(super) struct Memo {
    shards: Vec<RwLock<HashTable<Entry>>>,
}

impl Default for Memo {
    fn default() -> Self {
        Self { shards: (0..SHARDS).map(|_| RwLock::default()).collect() }
    }
}

/// Hashes a key, to select its shard and its slot.
fn mixed(key: (u32, u64)) -> u64 {
    spread(u64::from(key.0) ^ spread(key.1))
}

impl Memo {
    pub fn get(&self, key: (u32, u64)) -> Option<u32> {
        let hash = mixed(key);
        let shard = self.shards[hash as usize % SHARDS].read().unwrap_or_else(PoisonError::into_inner);
        shard.find(hash, |it| (it.0, it.1) == key).map(|it| it.2)
    }

    /// Stores `value` unless another thread has already stored one for `key`, and returns the stored value.
    pub fn insert(&self, key: (u32, u64), value: u32) -> u32 {
        let hash = mixed(key);
        let mut shard = self.shards[hash as usize % SHARDS].write().unwrap_or_else(PoisonError::into_inner);
        let entry = shard.entry(hash, |it| (it.0, it.1) == key, |it| mixed((it.0, it.1)));
        entry.or_insert((key.0, key.1, value)).get().2
    }
}

#[cfg(test)]
mod tests {
    use super::super::hash::digest;
    use super::*;

    #[test]
    fn equal_values_get_the_same_id() {
        let interner = Interner::default();
        let ids: Vec<u32> = (0..3_000_u64).map(|it| interner.intern(digest(&it), it)).collect();
        for (it, id) in (0..3_000).zip(&ids) {
            assert_eq!(interner.intern(digest(&it), it), *id);
            assert_eq!(interner.get(*id).value, it);
        }
        assert_eq!(interner.len(), 3_000);
    }

    #[test]
    fn memo_keeps_the_first_value() {
        let memo = Memo::default();
        for it in 0..500 {
            assert_eq!(memo.get((it, 7)), None);
            assert_eq!(memo.insert((it, 7), 2 * it), 2 * it);
            assert_eq!(memo.insert((it, 7), 0), 2 * it);
        }
        assert!((0..500).all(|it| memo.get((it, 7)) == Some(2 * it) && memo.get((it, 8)).is_none()));
    }

    #[test]
    fn threads_agree_on_ids() {
        let interner: Interner<u64> = Interner::default();
        let all = || (0..2_000_u64).map(|it| interner.intern(digest(&it), it)).collect::<Vec<_>>();
        let (one, other) = rayon::join(all, all);
        assert_eq!(one, other);
        assert_eq!(interner.len(), 2_000);
    }

    #[test]
    fn colliding_values_get_different_ids() {
        let interner = Interner::default();
        let ids = ["a", "b", "a"].map(|it| interner.intern([7, 7], it));
        assert_eq!((ids[0] == ids[2], ids[0] == ids[1]), (true, false));
    }
}
