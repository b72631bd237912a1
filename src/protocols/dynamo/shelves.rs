//! A copy-on-write map from keys to values: [`Table`]s, sharded by ring position. A write after a fork copies one shard.
//!
//! It is no [`SharedMap`](distlab_sim::SharedMap) because hashing is faster than searching: with sorted maps for keys
//! and requests, a write to Dynamo takes 13 to 21 % longer.
use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};

use distlab_sim::{Data, SortedMap, own};
use serde::de::Deserializer;
use serde::ser::SerializeMap;
use serde::{Deserialize, Serialize, Serializer};
use smallvec::SmallVec;
use triomphe::Arc;

use super::ring::Place;
use super::table::Table;

/// So many keys are all on one shelf.
const FEW: usize = 512;
/// More are on so many, by the first byte of their places.
const SHELVES: usize = 256;

/// Something about each key. It compares, hashes, prints and is saved as one map, in the order of places.
#[derive(Clone)]
pub struct Shelves<V>(SmallVec<[Shelf<V>; 1]>);

type Shelf<V> = Arc<Table<Place, V>>;

impl<V> Default for Shelves<V> {
    fn default() -> Self {
        Self(SmallVec::new())
    }
}

impl<V> Shelves<V> {
    /// On which shelf a place is, if there are any.
    #[inline]
    fn shelf(&self, hash: u64) -> usize {
        (hash >> 56) as usize & self.0.len().wrapping_sub(1)
    }

    /// What there is about a key.
    #[inline]
    pub fn get(&self, place: &Place) -> Option<&V> {
        self.0.get(self.shelf(place.hash))?.get(place)
    }

    /// Everything between two places, both included, in their order.
    pub fn between(&self, first: u64, last: u64) -> impl Iterator<Item = (&Place, &V)> {
        let shelves = self.0.get(self.shelf(first)..=self.shelf(last)).unwrap_or_default();
        shelves.iter().flat_map(move |it| it.select(move |it| (first..=last).contains(&it.hash)))
    }

    fn all(&self) -> impl Iterator<Item = (&Place, &V)> {
        self.between(0, u64::MAX)
    }

    /// How many keys there are.
    pub fn len(&self) -> usize {
        self.0.iter().map(|it| it.len()).sum()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.0.iter().all(|it| it.is_empty())
    }
}

impl<V: Data> Shelves<V> {
    /// What there is about a key, to be changed.
    #[inline]
    pub fn get_mut(&mut self, place: &Place) -> Option<&mut V> {
        let at = self.shelf(place.hash);
        own(self.0.get_mut(at)?).get_mut(place)
    }

    /// Replaces what there is about a key; returns that.
    pub fn put(&mut self, place: Place, value: Option<V>) -> Option<V> {
        let at = self.shelf(place.hash);
        let there = self.0.get_mut(at).and_then(|it| own(it).entry(&place));
        match (there, value) {
            (Some(there), Some(value)) => Some(std::mem::replace(&mut there.into_mut().1, value)),
            (Some(there), None) => Some(there.remove().0.1),
            (None, Some(value)) => {
                self.add(place, value);
                None
            }
            (None, None) => None,
        }
    }

    /// Adds a key that is not there.
    #[inline(never)]
    pub fn add(&mut self, place: Place, value: V) -> &mut V {
        match &mut self.0[..] {
            [] => self.0.push(Arc::default()),
            [only] if only.len() == FEW => {
                let all = only.clone();
                self.0 = SmallVec::from_elem(Arc::default(), SHELVES);
                for (place, value) in all.iter() {
                    self.add(place.clone(), value.clone());
                }
            }
            _ => {}
        }
        let at = self.shelf(place.hash);
        own(&mut self.0[at]).add(place, value)
    }
}

impl<V: PartialEq> PartialEq for Shelves<V> {
    fn eq(&self, other: &Self) -> bool {
        let differs = |place: &Place, value: &V| other.get(place) != Some(value);
        self.len() == other.len() && !self.0.iter().any(|it| it.any(differs))
    }
}
impl<V: Eq> Eq for Shelves<V> {}
impl<V: Ord> PartialOrd for Shelves<V> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
impl<V: Ord> Ord for Shelves<V> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.all().cmp(other.all())
    }
}
impl<V: Hash> Hash for Shelves<V> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.len().hash(state);
        self.all().for_each(|it| it.hash(state));
    }
}
impl<V: fmt::Debug> fmt::Debug for Shelves<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.all()).finish()
    }
}

impl<V: Serialize> Serialize for Shelves<V> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.len()))?;
        self.all().try_for_each(|(place, value)| map.serialize_entry(place, value))?;
        map.end()
    }
}

impl<'de, V: Data> Deserialize<'de> for Shelves<V> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut all = Self::default();
        for (place, value) in SortedMap::<Place, V>::deserialize(deserializer)? {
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

    fn place(number: usize) -> Place {
        Place::of(format!("k{number}").into())
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(100))]

        /// With few keys, and with so many that they are spread over all shelves.
        #[test]
        fn hold_what_a_plain_map_would(
            first in prop::sample::select(vec![0, FEW - 20, 2 * FEW]),
            steps in prop::collection::vec((0..2 * FEW, prop::option::of(0u8..9)), 0..300),
            (low, high) in any::<(u64, u64)>(),
        ) {
            let (mut shelves, mut plain) = (Shelves::default(), BTreeMap::new());
            for (number, value) in (0..first).map(|it| (it, Some(9))).chain(steps) {
                let (place, fork) = (place(number), shelves.clone());
                let before = match value {
                    Some(value) => plain.insert(place.clone(), value),
                    None => plain.remove(&place),
                };
                prop_assert_eq!(shelves.put(place.clone(), value), before);
                prop_assert_eq!((shelves.get(&place), fork.get(&place)), (value.as_ref(), before.as_ref()));
                prop_assert!(number < first || (shelves == fork) == (value == before));
            }
            prop_assert!(shelves.between(low, high).eq(plain.iter().filter(|it| (low..=high).contains(&it.0.hash))));
            prop_assert_eq!((shelves.len(), shelves.is_empty()), (plain.len(), plain.is_empty()));
            let saved = distlab_data::write(&shelves).unwrap();
            prop_assert_eq!(&saved, &distlab_data::write(&plain).unwrap());
            let again: Shelves<u8> = distlab_data::read(&saved).unwrap();
            prop_assert!(again == shelves && again.cmp(&shelves).is_eq());
            prop_assert_eq!(Fingerprint::of(&again), Fingerprint::of(&plain));
            prop_assert_eq!(Fingerprint::of(&shelves), Fingerprint::of(&plain));
        }
    }
}
