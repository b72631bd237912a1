//! A copy-on-write map from keys to values: [`Table`]s, sharded by ring position. A write after a fork copies one shard.
//!
//! It is used instead of [`SharedMap`](distlab_sim::SharedMap) because hashing is faster than searching: with
//! sorted maps for keys and requests, a write to Dynamo takes 13 to 21 % longer.
use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};

use distlab_sim::{Data, SortedMap, make_mut};
use serde::de::Deserializer;
use serde::ser::SerializeMap;
use serde::{Deserialize, Serialize, Serializer};
use smallvec::SmallVec;
use triomphe::Arc;

use super::ring::RingKey;
use super::table::Table;

/// A map with up to this many keys uses a single shard.
const MAX_UNSHARDED: usize = 512;
/// The number of shards in a larger map. The top byte of a key's hash selects the shard.
const SHARDS: usize = 256;

/// A copy-on-write map from keys to values. It is compared, hashed, printed and serialized as one map in ring
/// order.
#[derive(Clone)]
pub struct ShardedMap<V> {
    shards: SmallVec<[Shard<V>; 1]>,
    /// The number of keys, which a trace reads after every input.
    len: usize,
}

type Shard<V> = Arc<Table<RingKey, V>>;

impl<V> Default for ShardedMap<V> {
    fn default() -> Self {
        Self { shards: SmallVec::new(), len: 0 }
    }
}

impl<V> ShardedMap<V> {
    /// Returns the index of the shard for `hash`. The index is out of range if the map has no shards.
    #[inline]
    fn shard(&self, hash: u64) -> usize {
        (hash >> 56) as usize & self.shards.len().wrapping_sub(1)
    }

    /// Returns a reference to the value of a key.
    #[inline]
    pub fn get(&self, place: &RingKey) -> Option<&V> {
        self.shards.get(self.shard(place.hash))?.get(place)
    }

    /// Iterates in ring order over the entries whose positions are in `first..=last`.
    pub fn between(&self, first: u64, last: u64) -> impl Iterator<Item = (&RingKey, &V)> {
        let shards = self.shards.get(self.shard(first)..=self.shard(last)).unwrap_or_default();
        shards.iter().flat_map(move |it| it.select(move |it| (first..=last).contains(&it.hash)))
    }

    fn all(&self) -> impl Iterator<Item = (&RingKey, &V)> {
        self.between(0, u64::MAX)
    }

    /// Returns the number of keys.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Returns `true` if the map has no keys.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }
}

impl<V: Data> ShardedMap<V> {
    /// Returns a mutable reference to the value of a key.
    #[inline]
    pub fn get_mut(&mut self, place: &RingKey) -> Option<&mut V> {
        let at = self.shard(place.hash);
        make_mut(self.shards.get_mut(at)?).get_mut(place)
    }

    /// Sets the value of a key, or removes the key if `value` is `None`. Returns the previous value.
    pub fn put(&mut self, place: RingKey, value: Option<V>) -> Option<V> {
        let at = self.shard(place.hash);
        let entry = self.shards.get_mut(at).and_then(|it| make_mut(it).entry(&place));
        match (entry, value) {
            (Some(entry), Some(value)) => Some(std::mem::replace(&mut entry.into_mut().1, value)),
            (Some(entry), None) => {
                self.len -= 1;
                Some(entry.remove().0.1)
            }
            (None, Some(value)) => {
                self.add(place, value);
                None
            }
            (None, None) => None,
        }
    }

    /// Inserts a key that must not be present yet.
    #[inline(never)]
    pub fn add(&mut self, place: RingKey, value: V) -> &mut V {
        match &mut self.shards[..] {
            [] => self.shards.push(Arc::default()),
            [only] if only.len() == MAX_UNSHARDED => {
                let all = only.clone();
                *self = Self { shards: SmallVec::from_elem(Arc::default(), SHARDS), len: 0 };
                for (place, value) in all.iter() {
                    self.add(place.clone(), value.clone());
                }
            }
            _ => {}
        }
        let at = self.shard(place.hash);
        self.len += 1;
        make_mut(&mut self.shards[at]).add(place, value)
    }
}

impl<V: PartialEq> PartialEq for ShardedMap<V> {
    fn eq(&self, other: &Self) -> bool {
        let differs = |place: &RingKey, value: &V| other.get(place) != Some(value);
        self.len() == other.len() && !self.shards.iter().any(|it| it.any(differs))
    }
}
impl<V: Eq> Eq for ShardedMap<V> {}
impl<V: Ord> PartialOrd for ShardedMap<V> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
impl<V: Ord> Ord for ShardedMap<V> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.all().cmp(other.all())
    }
}
impl<V: Hash> Hash for ShardedMap<V> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.len().hash(state);
        self.all().for_each(|it| it.hash(state));
    }
}
impl<V: fmt::Debug> fmt::Debug for ShardedMap<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.all()).finish()
    }
}

impl<V: Serialize> Serialize for ShardedMap<V> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.len()))?;
        self.all().try_for_each(|(place, value)| map.serialize_entry(place, value))?;
        map.end()
    }
}

impl<'de, V: Data> Deserialize<'de> for ShardedMap<V> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut all = Self::default();
        for (place, value) in SortedMap::<RingKey, V>::deserialize(deserializer)? {
            all.add(place, value);
        }
        Ok(all)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use distlab_sim::Fingerprint;
    use proptest::prelude::*;

    use super::*;

    fn place(number: usize) -> RingKey {
        RingKey::of(format!("k{number}").into())
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(100))]

        /// Covers maps with a single shard and maps with all shards.
        #[test]
        fn behaves_like_a_plain_map(
            first in prop::sample::select(vec![0, MAX_UNSHARDED - 20, 2 * MAX_UNSHARDED]),
            steps in prop::collection::vec((0..2 * MAX_UNSHARDED, prop::option::of(0u8..9)), 0..300),
            (low, high) in any::<(u64, u64)>(),
        ) {
            let (mut shards, mut plain) = (ShardedMap::default(), BTreeMap::new());
            for (number, value) in (0..first).map(|it| (it, Some(9))).chain(steps) {
                let (place, fork) = (place(number), shards.clone());
                let before = match value {
                    Some(value) => plain.insert(place.clone(), value),
                    None => plain.remove(&place),
                };
                prop_assert_eq!(shards.put(place.clone(), value), before);
                prop_assert_eq!((shards.get(&place), fork.get(&place)), (value.as_ref(), before.as_ref()));
                prop_assert!(number < first || (shards == fork) == (value == before));
            }
            prop_assert!(shards.between(low, high).eq(plain.iter().filter(|it| (low..=high).contains(&it.0.hash))));
            prop_assert_eq!((shards.len(), shards.is_empty()), (plain.len(), plain.is_empty()));
            let saved = distlab_data::write(&shards).unwrap();
            prop_assert_eq!(&saved, &distlab_data::write(&plain).unwrap());
            let again: ShardedMap<u8> = distlab_data::read(&saved).unwrap();
            prop_assert!(again == shards && again.cmp(&shards).is_eq());
            prop_assert_eq!(Fingerprint::of(&again), Fingerprint::of(&plain));
            prop_assert_eq!(Fingerprint::of(&shards), Fingerprint::of(&plain));
        }
    }
}
