//! Values in the order of their keys. A key that was written lately is found again without a search.
use std::fmt;
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::sorted::{Hint, Position};
use distlab_sim::{Aside, SortedMap, Value};
use serde::Serializer;

use super::key::{Key, Wanted};

/// So few keys are searched as fast as they are looked up, and explorations copy them by the million.
const FEW: usize = 16;
/// How many hints there are where there are more keys.
const HINTS: usize = 1024;

/// It compares, hashes, prints and is saved as its map.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
#[serde(from = "SortedMap<Key, Value>")]
pub(super) struct Table {
    map: SortedMap<Key, Value>,
    /// By their hashes, where keys were when they were written last. Another key may be there by now.
    hints: Aside<Vec<Hint>>,
}

impl Table {
    /// Where a key is, if its hint is right.
    #[inline(always)]
    fn hinted(&self, key: Wanted<'_>) -> Option<Position> {
        // Of few keys, the first is as good a guess as any.
        let at = self.hints.get(key.hash() as usize % HINTS).copied().unwrap_or_default().into();
        self.map.key_at(at).is_some_and(|it| key.compare(it).is_eq()).then_some(at)
    }

    #[inline(never)]
    fn search(&self, key: Wanted<'_>) -> Option<Position> {
        self.map.position_by(|it| key.compare(it))
    }

    pub fn get(&self, key: &str) -> Option<&Value> {
        let key = Wanted::new(key);
        Some(self.map.value_at(self.hinted(key).or_else(|| self.search(key))?))
    }

    /// Makes a key hold a value; returns what it held.
    #[inline(always)]
    pub fn insert(&mut self, key: &Arc<str>, value: Value) -> Option<Value> {
        match self.hinted(Wanted::new(key)) {
            Some(at) => Some(std::mem::replace(self.map.value_at_mut(at), value)),
            None => self.insert_and_hint(key, value),
        }
    }

    #[inline(never)]
    fn insert_and_hint(&mut self, key: &Arc<str>, value: Value) -> Option<Value> {
        let wanted = Wanted::new(key);
        let Some(at) = self.search(wanted) else { return self.map.insert(key.clone().into(), value) };
        if self.map.len() > FEW {
            self.hints.resize(HINTS, Hint::default());
            self.hints[wanted.hash() as usize % HINTS] = at.into();
        }
        Some(std::mem::replace(self.map.value_at_mut(at), value))
    }

    pub fn remove(&mut self, key: &Arc<str>) -> Option<Value> {
        self.map.remove(&Key::from(key.clone()))
    }

    /// All from a key on.
    pub fn starting_at(&self, key: &Arc<str>) -> impl Iterator<Item = (&Arc<str>, &Value)> {
        self.map.range(Key::from(key.clone())..).map(|(key, value)| (&key.text, value))
    }
}

impl From<SortedMap<Key, Value>> for Table {
    fn from(map: SortedMap<Key, Value>) -> Self {
        Self { map, hints: Aside::default() }
    }
}

impl fmt::Debug for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.map.fmt(f)
    }
}

impl Serialize for Table {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.map.serialize(serializer)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        /// Keys come and go, so that hints lead to others.
        #[test]
        fn holds_what_a_plain_map_would(steps in prop::collection::vec((0u8..4, 0i64..200), 0..2_000)) {
            let (mut table, mut plain) = (Table::default(), BTreeMap::new());
            for (value, (step, key)) in (0..).map(Value::Int).zip(steps) {
                let key: Arc<str> = format!("{}{key}", if key % 2 == 0 { "k" } else { "a longer key " }).into();
                match step {
                    0 => prop_assert_eq!(table.remove(&key), plain.remove(&key)),
                    1 => prop_assert_eq!(table.get(&key), plain.get(&key)),
                    _ => prop_assert_eq!(table.insert(&key, value.clone()), plain.insert(key, value)),
                }
            }
            prop_assert!(table.starting_at(&Arc::default()).eq(&plain));
        }
    }
}
