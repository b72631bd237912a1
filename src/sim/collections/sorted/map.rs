//! [`SortedMap`] and its trait implementations.
use std::borrow::Borrow;
use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::marker::PhantomData;
use std::ops::{Bound, Index, RangeBounds};

use serde::de::{MapAccess, Visitor};
use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::runs::{At, Runs};
use super::{Entry, IntoIter, Iter, IterMut, Keys};

/// A map sorted by key. See [the module documentation](super).
#[derive(Clone)]
pub struct SortedMap<K, V>(pub(super) Runs<(K, V)>);

/// The position of an entry. It is valid until the next insertion or removal.
#[derive(Clone, Copy, Debug, Default)]
pub struct Position(At);

/// A [`Position`] compressed to 32 bits, to try first when looking up a key. In very large maps the
/// compression is lossy.
#[derive(Clone, Copy, Debug, Default)]
pub struct Hint(u32);

/// The number of low bits of a `Hint` that hold the index within a chunk (run). The other bits hold the index
/// of the chunk.
const INDEX_BITS: u32 = 9;

impl From<Position> for Hint {
    fn from(Position(at): Position) -> Self {
        Self((at.run << INDEX_BITS | at.index) as u32)
    }
}

impl From<Hint> for Position {
    #[inline]
    fn from(Hint(hint): Hint) -> Self {
        Self(At { run: (hint >> INDEX_BITS) as usize, index: (hint % (1 << INDEX_BITS)) as usize })
    }
}

impl<K, V> SortedMap<K, V> {
    /// Creates an empty map without allocating.
    pub const fn new() -> Self {
        Self(Runs::new())
    }
    /// Returns the number of entries.
    pub fn len(&self) -> usize {
        self.0.len()
    }
    /// Returns `true` if the map has no entries.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
    /// Removes all entries.
    pub fn clear(&mut self) {
        *self = Self::new();
    }
    /// Iterates over the entries in key order.
    pub fn iter(&self) -> Iter<'_, K, V> {
        Iter(self.0.iter())
    }
    /// Iterates over the entries in key order, with mutable references to the values.
    pub fn iter_mut(&mut self) -> IterMut<'_, K, V> {
        IterMut(self.0.iter_mut())
    }
    /// Iterates over the keys in order.
    pub fn keys(&self) -> Keys<'_, K, V> {
        Keys(self.0.iter())
    }
    /// Iterates over the values in key order.
    pub fn values(&self) -> impl DoubleEndedIterator<Item = &V> + Clone {
        self.iter().map(|it| it.1)
    }
    /// Iterates over mutable references to the values in key order.
    pub fn values_mut(&mut self) -> impl DoubleEndedIterator<Item = &mut V> {
        self.iter_mut().map(|it| it.1)
    }
    /// Consumes the map and iterates over its keys in order.
    pub fn into_keys(self) -> impl DoubleEndedIterator<Item = K> {
        self.into_iter().map(|it| it.0)
    }
    /// Consumes the map and iterates over its values in key order.
    pub fn into_values(self) -> impl DoubleEndedIterator<Item = V> {
        self.into_iter().map(|it| it.1)
    }
    /// Returns the entry with the smallest key.
    pub fn first_key_value(&self) -> Option<(&K, &V)> {
        self.0.runs()[0].first().map(|(key, value)| (key, value))
    }
    /// An alias of [`first_key_value`](Self::first_key_value).
    #[doc(hidden)]
    pub fn first(&self) -> Option<(&K, &V)> {
        self.first_key_value()
    }
    /// Returns the entry with the largest key.
    pub fn last_key_value(&self) -> Option<(&K, &V)> {
        self.0.runs().last()?.last().map(|(key, value)| (key, value))
    }
    /// Removes and returns the entry with the smallest key.
    pub fn pop_first(&mut self) -> Option<(K, V)> {
        self.0.first().map(|at| self.0.remove(at))
    }
    /// Removes and returns the entry with the smallest key, if `is_due` returns `true` for that key.
    pub fn pop_first_if(&mut self, is_due: impl FnOnce(&K) -> bool) -> Option<(K, V)> {
        self.0.first().filter(|at| is_due(&self.0.get(*at).0)).map(|at| self.0.remove(at))
    }
    /// Removes and returns the entry with the largest key.
    pub fn pop_last(&mut self) -> Option<(K, V)> {
        self.0.last().map(|at| self.0.remove(at))
    }
    /// Finds a key by binary search, and returns its position. `compare` returns the ordering of its argument
    /// relative to the target.
    pub fn position_by(&self, compare: impl Fn(&K) -> Ordering) -> Option<Position> {
        self.0.search(|it| compare(&it.0)).ok().map(|(at, _)| Position(at))
    }
    /// Returns the value at `position`.
    ///
    /// # Panics
    /// May panic if entries were inserted or removed after `position` was obtained.
    pub fn value_at(&self, position: Position) -> &V {
        &self.0.get(position.0).1
    }
    /// Like [`value_at`](Self::value_at), but returns a mutable reference.
    pub fn value_at_mut(&mut self, position: Position) -> &mut V {
        &mut self.0.get_mut(position.0).1
    }
    /// Like [`value_at`](Self::value_at), but removes the entry.
    #[doc(hidden)]
    pub fn remove_at(&mut self, position: Position) -> V {
        self.0.remove(position.0).1
    }
    /// Keeps only the entries for which `keep` returns `true`. Visits the entries in key order.
    pub fn retain(&mut self, mut keep: impl FnMut(&K, &mut V) -> bool) {
        self.0.retain(|it| keep(&it.0, &mut it.1));
    }
}

impl<K: Ord, V> SortedMap<K, V> {
    #[inline]
    fn search<Q: Ord + ?Sized>(&self, key: &Q) -> Result<(At, &(K, V)), At>
    where
        K: Borrow<Q>,
    {
        self.0.search(|it| it.0.borrow().cmp(key))
    }
    /// Returns the value of `key`.
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.get_key_value(key).map(|it| it.1)
    }
    /// Returns the stored key that equals `key`, and its value.
    pub fn get_key_value<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(&K, &V)>
    where
        K: Borrow<Q>,
    {
        self.search(key).ok().map(|(_, it)| (&it.0, &it.1))
    }
    /// Returns a mutable reference to the value of `key`.
    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let (at, _) = self.search(key).ok()?;
        Some(&mut self.0.get_mut(at).1)
    }
    /// Like [`get_mut`](Self::get_mut), for a key that is usually the largest.
    #[doc(hidden)]
    pub fn get_recent_mut(&mut self, key: &K) -> Option<&mut V> {
        match self.0.last().filter(|at| self.0.get(*at).0 == *key) {
            Some(at) => Some(&mut self.0.get_mut(at).1),
            None => self.get_mut(key),
        }
    }
    /// Returns `true` if the map contains `key`.
    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.search(key).is_ok()
    }
    /// Removes `key`, and returns its value if it was present.
    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let (at, _) = self.search(key).ok()?;
        Some(self.0.remove(at).1)
    }
    /// Removes all entries with keys greater than or equal to `key`, and returns them as a new map.
    pub fn split_off<Q: Ord + ?Sized>(&mut self, key: &Q) -> Self
    where
        K: Borrow<Q>,
    {
        let at = self.before(key);
        Self(self.0.split_off(at))
    }

    /// Returns the entry of `key`, for in-place insertion or modification.
    pub fn entry(&mut self, key: K) -> Entry<'_, K, V> {
        let (at, missing) = match self.search(&key) {
            Ok((at, _)) => (at, None),
            Err(at) => (at, Some(key)),
        };
        Entry { entries: &mut self.0, at, missing }
    }

    /// Sets the value of `key`, and returns the previous value if there was one.
    #[inline(never)]
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        // Keys often arrive in ascending order: sequence numbers, or maps being deserialized or collected.
        let is_last = self.last_key_value().is_none_or(|(last, _)| *last < key);
        if is_last
            && let Runs::One(run) = &mut self.0
            && run.len() < Runs::<(K, V)>::MAX_RUN_LEN
        {
            run.push((key, value));
            return None;
        }
        match if is_last { Err(self.0.end()) } else { self.search(&key) } {
            Ok((at, _)) => Some(std::mem::replace(&mut self.0.get_mut(at).1, value)),
            Err(at) => {
                self.0.insert(at, (key, value));
                None
            }
        }
    }
    /// Inserts `value`, or removes the entry if it is `None`. Returns the previous value, which undoes the change.
    #[doc(hidden)]
    pub fn set(&mut self, key: K, value: Option<V>) -> Option<V> {
        match value {
            Some(value) => self.insert(key, value),
            None => self.remove(&key),
        }
    }

    /// Iterates over the entries whose keys are in `range`. An inverted range is empty.
    pub fn range<Q: Ord + ?Sized, R: RangeBounds<Q>>(&self, range: R) -> Iter<'_, K, V>
    where
        K: Borrow<Q>,
    {
        let (from, to) = self.bounds(range.start_bound(), range.end_bound());
        Iter(self.0.between(from, to))
    }
    /// Like [`range`](Self::range), but with mutable references to the values.
    pub fn range_mut<Q: Ord + ?Sized, R: RangeBounds<Q>>(&mut self, range: R) -> IterMut<'_, K, V>
    where
        K: Borrow<Q>,
    {
        let (from, to) = self.bounds(range.start_bound(), range.end_bound());
        IterMut(self.0.between_mut(from, to))
    }

    fn bounds<Q: Ord + ?Sized>(&self, from: Bound<&Q>, to: Bound<&Q>) -> (At, At)
    where
        K: Borrow<Q>,
    {
        let from = match from {
            Bound::Included(key) => self.before(key),
            Bound::Excluded(key) => self.after(key),
            Bound::Unbounded => At::default(),
        };
        let to = match to {
            Bound::Included(key) => self.after(key),
            Bound::Excluded(key) => self.before(key),
            Bound::Unbounded => self.0.end(),
        };
        (from, to.max(from))
    }
    fn before<Q: Ord + ?Sized>(&self, key: &Q) -> At
    where
        K: Borrow<Q>,
    {
        self.search(key).map_or_else(|at| at, |(at, _)| at)
    }
    fn after<Q: Ord + ?Sized>(&self, key: &Q) -> At
    where
        K: Borrow<Q>,
    {
        self.search(key).map_or_else(|at| at, |(at, _)| at.next())
    }
}

impl<K, V> Default for SortedMap<K, V> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K: Ord + Borrow<Q>, Q: Ord + ?Sized, V> Index<&Q> for SortedMap<K, V> {
    type Output = V;
    fn index(&self, key: &Q) -> &V {
        self.get(key).expect("the key is in the map")
    }
}

impl<K: Ord, V> Extend<(K, V)> for SortedMap<K, V> {
    fn extend<I: IntoIterator<Item = (K, V)>>(&mut self, entries: I) {
        for (key, value) in entries {
            self.insert(key, value);
        }
    }
}
impl<K: Ord, V> FromIterator<(K, V)> for SortedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = Self::new();
        map.extend(entries);
        map
    }
}
impl<K: Ord, V, const N: usize> From<[(K, V); N]> for SortedMap<K, V> {
    fn from(entries: [(K, V); N]) -> Self {
        entries.into_iter().collect()
    }
}

impl<K, V> IntoIterator for SortedMap<K, V> {
    type Item = (K, V);
    type IntoIter = IntoIter<K, V>;
    fn into_iter(self) -> IntoIter<K, V> {
        IntoIter(self.0.into_items())
    }
}
impl<'a, K, V> IntoIterator for &'a SortedMap<K, V> {
    type Item = (&'a K, &'a V);
    type IntoIter = Iter<'a, K, V>;
    fn into_iter(self) -> Iter<'a, K, V> {
        self.iter()
    }
}
impl<'a, K, V> IntoIterator for &'a mut SortedMap<K, V> {
    type Item = (&'a K, &'a mut V);
    type IntoIter = IterMut<'a, K, V>;
    fn into_iter(self) -> IterMut<'a, K, V> {
        self.iter_mut()
    }
}

// Equality, ordering and hashing do not depend on how the entries are split into chunks.
impl<K: PartialEq, V: PartialEq> PartialEq for SortedMap<K, V> {
    #[inline(never)]
    fn eq(&self, other: &Self) -> bool {
        let mut others = other.iter();
        self.len() == other.len() && self.iter().all(|it| Some(it) == others.next())
    }
}
impl<K: Eq, V: Eq> Eq for SortedMap<K, V> {}
impl<K: PartialOrd, V: PartialOrd> PartialOrd for SortedMap<K, V> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        self.iter().partial_cmp(other.iter())
    }
}
impl<K: Ord, V: Ord> Ord for SortedMap<K, V> {
    #[inline(never)]
    fn cmp(&self, other: &Self) -> Ordering {
        self.iter().cmp(other.iter())
    }
}
impl<K: Hash, V: Hash> Hash for SortedMap<K, V> {
    #[inline(never)]
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_usize(self.len());
        for run in self.0.runs() {
            for entry in run {
                entry.hash(state);
            }
        }
    }
}

impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for SortedMap<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

impl<K: Serialize, V: Serialize> Serialize for SortedMap<K, V> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.len()))?;
        for (key, value) in self {
            map.serialize_entry(key, value)?;
        }
        map.end()
    }
}

impl<'de, K: Deserialize<'de> + Ord, V: Deserialize<'de>> Deserialize<'de> for SortedMap<K, V> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Entries(PhantomData))
    }
}

struct Entries<K, V>(PhantomData<(K, V)>);

impl<'de, K: Deserialize<'de> + Ord, V: Deserialize<'de>> Visitor<'de> for Entries<K, V> {
    type Value = SortedMap<K, V>;
    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map")
    }
    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Self::Value, A::Error> {
        let mut map = SortedMap::new();
        while let Some((key, value)) = entries.next_entry()? {
            map.insert(key, value);
        }
        Ok(map)
    }
}
