//! A `hashbrown` table that iterates in key order, for a node's keys and its requests in flight.
//!
//! With sorted maps for both, a write to Dynamo takes 13 to 21 % longer (100 to 10,000 keys).
use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};

use distlab_sim::SortedMap;
use hashbrown::HashTable;
use hashbrown::hash_table::OccupiedEntry;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use smallvec::SmallVec;

use super::ring::RingKey;

/// A key of a [`Table`].
pub trait Key: Ord {
    /// Returns a hash of the key whose highest and lowest bits are evenly distributed.
    fn spot(&self) -> u64;
}

impl Key for u64 {
    #[inline]
    fn spot(&self) -> u64 {
        self.wrapping_mul(0x9e37_79b9_7f4a_7c15)
    }
}

impl Key for RingKey {
    #[inline]
    fn spot(&self) -> u64 {
        self.hash.rotate_left(32) // the hashes in one shard share their top bits
    }
}

/// A hash map that is iterated, compared, hashed, printed and serialized in key order, so its layout is never
/// observable.
#[derive(Clone)]
pub struct Table<K, V>(HashTable<(K, V)>);

impl<K, V> Default for Table<K, V> {
    fn default() -> Self {
        Self(HashTable::new())
    }
}

impl<K: Key, V> Table<K, V> {
    /// Returns a reference to the value of `key`.
    #[inline]
    pub fn get(&self, key: &K) -> Option<&V> {
        self.0.find(key.spot(), |it| it.0 == *key).map(|it| &it.1)
    }

    /// Returns a mutable reference to the value of `key`.
    #[inline]
    pub fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        self.0.find_mut(key.spot(), |it| it.0 == *key).map(|it| &mut it.1)
    }

    /// Returns the entry of `key`, for modification or removal.
    #[inline]
    pub(super) fn entry(&mut self, key: &K) -> Option<OccupiedEntry<'_, (K, V)>> {
        self.0.find_entry(key.spot(), |it| it.0 == *key).ok()
    }

    /// Inserts a key that must not be present yet.
    #[inline]
    pub fn add(&mut self, key: K, value: V) -> &mut V {
        &mut self.0.insert_unique(key.spot(), (key, value), |it| it.0.spot()).into_mut().1
    }

    /// Removes `key` and returns its value.
    pub fn remove(&mut self, key: &K) -> Option<V> {
        self.entry(key).map(|it| it.remove().0.1)
    }

    /// Iterates in key order over the entries whose keys satisfy `wanted`.
    pub fn select(&self, wanted: impl Fn(&K) -> bool) -> impl Iterator<Item = (&K, &V)> {
        let mut found: SmallVec<[&(K, V); 4]> = self.0.iter().filter(|it| wanted(&it.0)).collect();
        found.sort_unstable_by_key(|it| &it.0);
        found.into_iter().map(|(key, value)| (key, value))
    }

    /// Iterates over all entries in key order.
    #[inline(never)]
    pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.select(|_| true)
    }

    /// Returns `true` if any entry satisfies `predicate`.
    pub fn any(&self, predicate: impl Fn(&K, &V) -> bool) -> bool {
        self.0.iter().any(|(key, value)| predicate(key, value))
    }

    /// Returns the number of keys.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns `true` if the table has no keys.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl<K: Key, V: PartialEq> PartialEq for Table<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.len() == other.len() && !self.any(|key, value| other.get(key) != Some(value))
    }
}
impl<K: Key, V: Eq> Eq for Table<K, V> {}
impl<K: Key, V: Ord> PartialOrd for Table<K, V> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
impl<K: Key, V: Ord> Ord for Table<K, V> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.iter().cmp(other.iter())
    }
}
impl<K: Key + Hash, V: Hash> Hash for Table<K, V> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.len().hash(state);
        self.iter().for_each(|it| it.hash(state));
    }
}
impl<K: Key + fmt::Debug, V: fmt::Debug> fmt::Debug for Table<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}
impl<K: Key + Serialize, V: Serialize> Serialize for Table<K, V> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.iter())
    }
}
impl<'de, K: Key + Deserialize<'de>, V: Deserialize<'de>> Deserialize<'de> for Table<K, V> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut all = Self::default();
        for (key, value) in SortedMap::deserialize(deserializer)? {
            all.add(key, value);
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

    fn both(steps: &[(u64, Option<u8>)]) -> (Table<u64, u8>, BTreeMap<u64, u8>) {
        let (mut table, mut plain) = (Table::default(), BTreeMap::new());
        for (key, value) in steps {
            assert_eq!(table.remove(key), plain.remove(key));
            if let Some(value) = value {
                table.add(*key, *value);
                plain.insert(*key, *value);
            }
            assert_eq!(table.get(key), value.as_ref());
        }
        (table, plain)
    }

    proptest! {
        #[test]
        fn behaves_like_a_plain_map(steps in prop::collection::vec((0u64..40, prop::option::of(0u8..2)), 0..200), cut in 0usize..4) {
            let ((table, plain), (other, other_plain)) = (both(&steps), both(&steps[..steps.len().saturating_sub(cut)]));
            prop_assert_eq!((table == other, table.cmp(&other)), (plain == other_plain, plain.cmp(&other_plain)));
            prop_assert_eq!((format!("{table:?}"), Fingerprint::of(&table)), (format!("{plain:?}"), Fingerprint::of(&plain)));
            let saved = distlab_data::write(&plain).unwrap();
            prop_assert_eq!(&distlab_data::write(&table).unwrap(), &saved);
            prop_assert_eq!(distlab_data::read::<Table<u64, u8>>(&saved).unwrap(), table);
        }
    }
}
