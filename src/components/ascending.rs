//! A map whose keys are given out in ascending order, for what is under way: what began first mostly ends first.
//!
//! Entries lie side by side in their order, so that nothing is allocated for one that comes where another has gone.
//!
//! ```
//! use distlab_components::ascending::Ascending;
//!
//! let mut open: Ascending<u64, &str> = [(3, "c"), (1, "a")].into_iter().collect();
//! open.insert(4, "d");
//! assert_eq!((open.remove(&1), open.first()), (Some("a"), Some((&3, &"c"))));
//! ```
use std::cmp::Ordering;
use std::collections::VecDeque;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::SortedMap;
use serde::Serializer;

/// A map whose keys mostly come in ascending order. One that comes out of order costs a walk over those after it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
#[serde(from = "SortedMap<K, V>", bound(deserialize = "K: Ord + Deserialize<'de>, V: Deserialize<'de>"))]
pub struct Ascending<K, V>(VecDeque<(K, V)>);

impl<K, V> Default for Ascending<K, V> {
    fn default() -> Self {
        Self(VecDeque::new())
    }
}

impl<K: Ord, V> Ascending<K, V> {
    /// Where a key is, or would be.
    fn find(&self, key: &K) -> Result<usize, usize> {
        let Some((last, _)) = self.0.back() else { return Err(0) };
        match last.cmp(key) {
            Ordering::Less => Err(self.0.len()),
            Ordering::Equal => Ok(self.0.len() - 1),
            Ordering::Greater => self.0.binary_search_by(|(it, _)| it.cmp(key)),
        }
    }

    /// The value of a key.
    pub fn get(&self, key: &K) -> Option<&V> {
        self.find(key).ok().map(|at| &self.0[at].1)
    }
    /// The value of a key, to be changed.
    pub fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        self.find(key).ok().map(|at| &mut self.0[at].1)
    }
    /// Gives a key a value; returns the one that it had.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.find(&key) {
            Ok(at) => Some(std::mem::replace(&mut self.0[at].1, value)),
            Err(at) => {
                self.0.insert(at, (key, value));
                None
            }
        }
    }
    /// Takes a key out; returns its value.
    pub fn remove(&mut self, key: &K) -> Option<V> {
        let at = self.find(key).ok()?;
        self.0.remove(at).map(|(_, value)| value)
    }
    /// The entry with the lowest key.
    pub fn first(&self) -> Option<(&K, &V)> {
        self.0.front().map(|(key, value)| (key, value))
    }
    /// All entries, by key.
    pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.0.iter().map(|(key, value)| (key, value))
    }
    /// How many entries there are.
    pub fn len(&self) -> usize {
        self.0.len()
    }
    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl<K: Ord, V> FromIterator<(K, V)> for Ascending<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        SortedMap::from_iter(entries).into()
    }
}

impl<K, V> From<SortedMap<K, V>> for Ascending<K, V> {
    fn from(entries: SortedMap<K, V>) -> Self {
        Self(entries.into_iter().collect())
    }
}

/// As every other map.
impl<K: Serialize, V: Serialize> Serialize for Ascending<K, V> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(key, value)| (key, value)))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn is_what_any_map_is(script in prop::collection::vec((0_u8..3, 0_u8..20), 0..200)) {
            let (mut ascending, mut plain) = (Ascending::default(), BTreeMap::new());
            for (step, (what, key)) in script.into_iter().enumerate() {
                match what {
                    0 => prop_assert_eq!(ascending.remove(&key), plain.remove(&key)),
                    1 => prop_assert_eq!(ascending.insert(key, step), plain.insert(key, step)),
                    _ => prop_assert_eq!(ascending.get_mut(&key), plain.get_mut(&key)),
                }
                prop_assert!(ascending.iter().eq(&plain));
                prop_assert_eq!((ascending.first(), ascending.len()), (plain.first_key_value(), plain.len()));
                prop_assert_eq!(ascending.get(&key), plain.get(&key));
            }
            prop_assert_eq!(serde_json::to_string(&ascending).unwrap(), serde_json::to_string(&plain).unwrap());
            let saved = distlab_data::write(&plain).unwrap();
            prop_assert_eq!(distlab_data::write(&ascending).unwrap(), saved.clone());
            prop_assert_eq!(distlab_data::read::<Ascending<u8, usize>>(&saved).unwrap(), ascending);
        }
    }
}
