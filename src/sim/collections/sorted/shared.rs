//! A sorted map whose clones share their entries (copy on write), for large stores that are forked.
//!
//! With 100,000 entries, a clone and one write take under a hundredth of the time that they take with a [`SortedMap`].
use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};

use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use triomphe::Arc;

use super::SortedMap;
use crate::collections::chunked::make_mut;

/// The maximum number of entries in a chunk.
const CHUNK: usize = 128;

/// A map in chunks that clones share: the first write after a clone copies the list of chunks and one chunk.
///
/// It compares, hashes, prints and is saved like a [`SortedMap`].
#[derive(Clone)]
pub struct SharedMap<K, V> {
    /// The chunks in key order. No chunk is empty.
    chunks: Arc<Vec<Chunk<K, V>>>,
    len: usize,
}

#[derive(Clone)]
struct Chunk<K, V> {
    /// A lower bound of the keys in this chunk. All keys of earlier chunks are less than it. Unused in the
    /// first chunk.
    bound: K,
    entries: Arc<Vec<(K, V)>>,
}

impl<K, V> Default for SharedMap<K, V> {
    fn default() -> Self {
        Self { chunks: Arc::default(), len: 0 }
    }
}

impl<K, V> SharedMap<K, V> {
    /// Returns the number of entries.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Returns `true` if there are no entries.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Iterates over all entries in key order.
    pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.iter_from(|_| false)
    }

    /// Iterates in key order, skipping the keys for which `is_before` is true. Those must be a prefix of the
    /// keys.
    fn iter_from(&self, is_before: impl Fn(&K) -> bool) -> impl Iterator<Item = (&K, &V)> {
        let chunks = &self.chunks[self.chunk_after(&is_before)..];
        let skipped = chunks.first().map_or(0, |it| it.entries.partition_point(|it| is_before(&it.0)));
        chunks.iter().flat_map(|it| it.entries.iter()).skip(skipped).map(|(key, value)| (key, value))
    }

    /// Returns the index of the last chunk for whose `bound` the predicate `is_before` is true, or 0 if there
    /// is none.
    fn chunk_after(&self, is_before: impl Fn(&K) -> bool) -> usize {
        self.chunks.get(1..).map_or(0, |later| later.partition_point(|it| is_before(&it.bound)))
    }
}

impl<K: Ord, V> SharedMap<K, V> {
    /// Returns the index of the chunk for a key, and the index that the key has (`Ok`) or would have (`Err`)
    /// in that chunk.
    #[inline]
    fn search(&self, key: &K) -> (usize, Result<usize, usize>) {
        let chunk = self.chunk_after(|it| it <= key);
        (chunk, self.chunks.get(chunk).map_or(Err(0), |it| it.entries.binary_search_by(|it| it.0.cmp(key))))
    }

    /// Returns the value of a key.
    pub fn get(&self, key: &K) -> Option<&V> {
        let (chunk, index) = self.search(key);
        index.ok().map(|index| &self.chunks[chunk].entries[index].1)
    }
}

impl<K: Ord + Clone, V: Clone> SharedMap<K, V> {
    fn entries_mut(&mut self, chunk: usize) -> &mut Vec<(K, V)> {
        make_mut(&mut make_mut(&mut self.chunks)[chunk].entries)
    }

    /// Sets the value of a key, and returns the previous one.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.search(&key) {
            (chunk, Ok(index)) => Some(std::mem::replace(&mut self.entries_mut(chunk)[index].1, value)),
            (chunk, Err(index)) => {
                self.insert_at(chunk, index, (key, value));
                None
            }
        }
    }

    fn insert_at(&mut self, chunk: usize, index: usize, entry: (K, V)) {
        self.len += 1;
        if self.chunks.is_empty() {
            return make_mut(&mut self.chunks).push(Chunk::of(vec![entry]));
        }
        let is_last = chunk + 1 == self.chunks.len();
        let entries = self.entries_mut(chunk);
        if entries.len() < CHUNK {
            return entries.insert(index, entry);
        }
        // Keys that arrive in ascending order leave full chunks behind.
        let mut rest = entries.split_off(if is_last && index == CHUNK { CHUNK } else { CHUNK / 2 });
        match index.checked_sub(entries.len()) {
            Some(index) => rest.insert(index, entry),
            None => entries.insert(index, entry),
        }
        make_mut(&mut self.chunks).insert(chunk + 1, Chunk::of(rest));
    }

    /// Removes a key, and returns its value.
    pub fn remove(&mut self, key: &K) -> Option<V> {
        let (chunk, Ok(index)) = self.search(key) else { return None };
        self.len -= 1;
        let entries = self.entries_mut(chunk);
        let (_, value) = entries.remove(index);
        if entries.is_empty() {
            make_mut(&mut self.chunks).remove(chunk);
        }
        Some(value)
    }

    /// Builds a map from entries whose keys are strictly ascending.
    pub fn of_sorted(entries: impl IntoIterator<Item = (K, V)>) -> Self {
        let (mut entries, mut chunks, mut len) = (entries.into_iter(), Vec::new(), 0);
        loop {
            let mut chunk = Vec::with_capacity(entries.size_hint().1.map_or(CHUNK, |it| it.min(CHUNK)));
            chunk.extend(entries.by_ref().take(CHUNK));
            if chunk.is_empty() {
                return Self { chunks: Arc::new(chunks), len };
            }
            len += chunk.len();
            chunks.push(Chunk::of(chunk));
        }
    }

    /// Iterates over all entries cyclically: first those with keys greater than `key`, then the others.
    pub fn iter_after(&self, key: K) -> impl Iterator<Item = (&K, &V)> {
        self.iter_from(move |it| *it <= key).chain(self.iter()).take(self.len)
    }
}

impl<K: Clone, V> Chunk<K, V> {
    fn of(entries: Vec<(K, V)>) -> Self {
        Self { bound: entries[0].0.clone(), entries: Arc::new(entries) }
    }
}

impl<K: PartialEq, V: PartialEq> PartialEq for SharedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.len == other.len && self.iter().eq(other.iter())
    }
}
impl<K: Eq, V: Eq> Eq for SharedMap<K, V> {}
impl<K: Ord, V: Ord> PartialOrd for SharedMap<K, V> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
impl<K: Ord, V: Ord> Ord for SharedMap<K, V> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.iter().cmp(other.iter())
    }
}
impl<K: Hash, V: Hash> Hash for SharedMap<K, V> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_usize(self.len);
        self.iter().for_each(|it| it.hash(state));
    }
}
impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for SharedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

impl<K: Serialize, V: Serialize> Serialize for SharedMap<K, V> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.len))?;
        self.iter().try_for_each(|(key, value)| map.serialize_entry(key, value))?;
        map.end()
    }
}
impl<'de, K: Deserialize<'de> + Ord + Clone, V: Deserialize<'de> + Clone> Deserialize<'de>
    for SharedMap<K, V>
{
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        SortedMap::deserialize(deserializer).map(Self::of_sorted)
    }
}
