//! What is known of each key, in parts of the ring: a fork copies only the part that is written next.
use serde::de::Deserializer;
use serde::{Deserialize, Serialize, Serializer};
use triomphe::Arc;

use super::ring::Place;
use crate::sim::{Data, SortedMap, own};

/// Something about each key. Written down, it is one map.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Shelves<V> {
    /// Of each shelf a bit: whether there is anything on it.
    filled: [u64; 4],
    /// How many of them there are before each word of these.
    before: [u8; 4],
    /// Those on which there is, in order.
    shelves: Vec<Shelf<V>>,
}

/// All keys whose places begin alike.
type Shelf<V> = Arc<SortedMap<Place, V>>;

impl<V> Default for Shelves<V> {
    fn default() -> Self {
        Self { filled: [0; 4], before: [0; 4], shelves: Vec::new() }
    }
}

impl<V: Serialize> Serialize for Shelves<V> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.shelves.iter().flat_map(|it| it.iter()))
    }
}

impl<'de, V: Data> Deserialize<'de> for Shelves<V> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut all = Self::default();
        for (place, value) in SortedMap::<Place, V>::deserialize(deserializer)? {
            all.put(place, Some(value));
        }
        Ok(all)
    }
}

/// On which shelf a place is.
fn shelf(hash: u64) -> u8 {
    (hash >> 56) as u8
}

impl<V: Data> Shelves<V> {
    /// How many shelves before this one there is something on.
    #[inline]
    fn before(&self, shelf: u8) -> usize {
        let (word, bit) = (usize::from(shelf / 64), shelf % 64);
        usize::from(self.before[word]) + (self.filled[word] & ((1 << bit) - 1)).count_ones() as usize
    }

    /// Says of a shelf whether there is anything on it, which was not so until now.
    fn fill(&mut self, shelf: u8, is_filled: bool) {
        let word = usize::from(shelf / 64);
        self.filled[word] ^= 1 << (shelf % 64);
        for before in &mut self.before[word + 1..] {
            *before = if is_filled { *before + 1 } else { *before - 1 };
        }
    }

    /// Where the shelf of a place is, if there is anything on it.
    #[inline]
    fn find(&self, place: &Place) -> Option<usize> {
        let shelf = shelf(place.hash);
        let is_filled = self.filled[usize::from(shelf / 64)] >> (shelf % 64) & 1 == 1;
        is_filled.then(|| self.before(shelf))
    }

    /// What there is about a key.
    pub fn get(&self, place: &Place) -> Option<&V> {
        self.shelves[self.find(place)?].get(place)
    }

    /// What there is about a key, to be changed.
    pub fn get_mut(&mut self, place: &Place) -> Option<&mut V> {
        let at = self.find(place)?;
        own(&mut self.shelves[at]).get_mut(place)
    }

    /// Replaces what there is about a key; returns that.
    pub fn put(&mut self, place: Place, value: Option<V>) -> Option<V> {
        let Some(value) = value else {
            let at = self.find(&place)?;
            let before = own(&mut self.shelves[at]).remove(&place);
            if self.shelves[at].is_empty() {
                self.shelves.remove(at);
                self.fill(shelf(place.hash), false);
            }
            return before;
        };
        self.shelf_of(&place).insert(place, value)
    }

    /// What there is about a key, to be changed; if there is nothing, something new.
    pub fn get_or_put(&mut self, place: &Place, new: impl FnOnce() -> V) -> &mut V {
        let shelf = self.shelf_of(place);
        match shelf.position_by(|it| it.cmp(place)) {
            Some(at) => shelf.value_at_mut(at),
            None => shelf.entry(place.clone()).or_insert_with(new),
        }
    }

    /// The shelf of a place, on which something is about to be put.
    fn shelf_of(&mut self, place: &Place) -> &mut SortedMap<Place, V> {
        let at = self.find(place).unwrap_or_else(|| {
            let number = shelf(place.hash);
            let at = self.before(number);
            self.shelves.insert(at, Arc::default());
            self.fill(number, true);
            at
        });
        own(&mut self.shelves[at])
    }

    /// Everything between two places, both included.
    pub fn between(&self, first: u64, last: u64) -> impl Iterator<Item = (&Place, &V)> {
        let from = Place { hash: first, key: "".into() };
        let begin = self.before(shelf(first));
        let shelves = self.shelves[begin..].iter();
        shelves.flat_map(move |it| it.range(from.clone()..)).take_while(move |(it, _)| it.hash <= last)
    }

    /// How many keys there are.
    pub fn len(&self) -> usize {
        self.shelves.iter().map(|it| it.len()).sum()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.shelves.is_empty()
    }
}
