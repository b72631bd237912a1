//! A copy-on-write list that is cheap to clone even when it is long.
use std::hash::{Hash, Hasher};

use distlab_data::{Deserialize, Serialize};
use serde::de::{SeqAccess, Visitor};
use serde::{Deserializer, Serializer};
use triomphe::Arc;

/// The number of items per allocation. A clone increments one reference count per chunk, and the first write
/// to a shared chunk copies up to this many items.
const CHUNK: usize = 256;

/// A list stored in chunks, all of which are full except the last. Clones share a chunk until one of them
/// modifies it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Chunked<T> {
    chunks: Vec<Arc<Vec<T>>>,
    len: usize,
}

impl<T: Hash> Hash for Chunked<T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.chunks.hash(state);
    }
}

impl<T> Default for Chunked<T> {
    fn default() -> Self {
        Self::new()
    }
}

impl<T> Chunked<T> {
    /// Creates an empty list.
    pub const fn new() -> Self {
        Self { chunks: Vec::new(), len: 0 }
    }
}

impl<T: Clone> Chunked<T> {
    /// Returns the number of items.
    pub fn len(&self) -> usize {
        self.len
    }
    /// Returns `true` if the list has no items.
    pub fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }
    /// Returns the item at `index`, or `None` if it is out of bounds.
    pub fn get(&self, index: usize) -> Option<&T> {
        self.chunks.get(index / CHUNK)?.get(index % CHUNK)
    }
    /// Returns the last item, or `None` if the list is empty.
    pub fn last(&self) -> Option<&T> {
        self.chunks.last()?.last()
    }
    /// Returns a mutable reference to the item at `index`. Copies its chunk first if that is shared.
    pub fn get_mut(&mut self, index: usize) -> Option<&mut T> {
        make_mut(self.chunks.get_mut(index / CHUNK)?).get_mut(index % CHUNK)
    }
    /// Appends `item` to the list.
    #[inline]
    pub fn push(&mut self, item: T) {
        self.len += 1;
        match self.chunks.last_mut().and_then(Arc::get_mut) {
            Some(tail) if tail.len() < CHUNK => tail.push(item),
            _ => self.push_slow(item),
        }
    }
    /// Appends `item` when the last chunk is missing, full or shared with a clone.
    #[cold]
    fn push_slow(&mut self, item: T) {
        match self.chunks.last_mut() {
            Some(tail) if tail.len() < CHUNK => Arc::make_mut(tail).push(item),
            _ => {
                // The first chunk starts small to keep short lists small. Later chunks are likely to fill up.
                let mut chunk = Vec::with_capacity(if self.chunks.is_empty() { 1 } else { CHUNK });
                chunk.push(item);
                self.chunks.push(Arc::new(chunk));
            }
        }
    }
    /// Keeps the first `len` items and drops the rest.
    pub fn truncate(&mut self, len: usize) {
        self.len = self.len.min(len);
        self.chunks.truncate(len.div_ceil(CHUNK));
        let Some((tail, full)) = self.chunks.split_last_mut() else { return };
        let keep = len - full.len() * CHUNK;
        if keep < tail.len() {
            Arc::make_mut(tail).truncate(keep);
        }
    }
    /// Returns a list of the items from `index` on. If `index` is at a chunk boundary, the two lists share
    /// their chunks.
    pub fn tail(&self, index: usize) -> Self {
        match self.chunks.get(index / CHUNK..).filter(|_| index.is_multiple_of(CHUNK)) {
            Some(chunks) => Self { chunks: chunks.to_vec(), len: self.len.saturating_sub(index) },
            None => self.iter_from(index).cloned().collect::<Vec<_>>().into(),
        }
    }
    /// Passes each item to `take`. Only those that a clone shares are cloned.
    pub(crate) fn consume(self, mut take: impl FnMut(T)) {
        for chunk in self.chunks {
            Arc::unwrap_or_clone(chunk).into_iter().for_each(&mut take);
        }
    }
    /// Iterates over all items.
    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.chunks.iter().flat_map(|chunk| chunk.iter())
    }
    /// Iterates over the items from `index` on.
    pub fn iter_from(&self, index: usize) -> impl Iterator<Item = &T> {
        self.chunks.iter().skip(index / CHUNK).flat_map(|chunk| chunk.iter()).skip(index % CHUNK)
    }
}

/// Returns a mutable reference to the value, cloning it first if it is shared. Like [`Arc::make_mut`], but
/// the case of a unique owner is inlined.
#[inline]
pub fn make_mut<T: Clone>(shared: &mut Arc<T>) -> &mut T {
    #[cold]
    fn copy<T: Clone>(shared: &mut Arc<T>) {
        Arc::make_mut(shared);
    }
    if !shared.is_unique() {
        copy(shared);
    }
    Arc::get_mut(shared).expect("the value is no longer shared")
}

impl<T: Clone> From<Vec<T>> for Chunked<T> {
    fn from(items: Vec<T>) -> Self {
        Self { chunks: items.chunks(CHUNK).map(|chunk| Arc::new(chunk.to_vec())).collect(), len: items.len() }
    }
}

impl<T: Clone + Serialize> Serialize for Chunked<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        // Pass the length up front, because formats that are not self-describing require it.
        use serde::ser::SerializeSeq;
        let mut list = serializer.serialize_seq(Some(self.len()))?;
        self.iter().try_for_each(|item| list.serialize_element(item))?;
        list.end()
    }
}

/// Reads the items straight into their chunks, since a copy would double the memory of a long list.
impl<'de, T: Clone + Deserialize<'de>> Deserialize<'de> for Chunked<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut list = Self::new();
        deserializer.deserialize_seq(EachItem(&mut |item| list.push(item)))?;
        Ok(list)
    }
}

/// A visitor of a sequence, which passes each item to a function.
pub(crate) struct EachItem<'a, T>(pub &'a mut dyn FnMut(T));

impl<'de, T: Deserialize<'de>> Visitor<'de> for EachItem<'_, T> {
    type Value = ();

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a sequence")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        while let Some(item) = items.next_element()? {
            (self.0)(item);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        /// After any sequence of operations, the list has the same items as a `Vec`, and lists with equal
        /// items are equal.
        #[test]
        fn behaves_like_a_vec(steps in prop::collection::vec((0u8..4, 0usize..700), 1..40)) {
            let (mut chunked, mut plain, mut copies) = (Chunked::default(), Vec::new(), Vec::new());
            for (step, number) in steps {
                match step {
                    0 => (0..number).for_each(|it| { chunked.push(it); plain.push(it); }),
                    1 => { chunked.truncate(number); plain.truncate(number); }
                    2 => copies.push((chunked.clone(), plain.clone())),
                    _ => if let Some(item) = chunked.get_mut(number) { *item += 1; plain[number] += 1; },
                }
                prop_assert_eq!(chunked.len(), plain.len());
                prop_assert_eq!(chunked.last(), plain.last());
                prop_assert_eq!(chunked.get(number), plain.get(number));
                prop_assert!(chunked.iter_from(number).eq(plain.iter().skip(number)));
                prop_assert_eq!(&chunked, &Chunked::from(plain.clone()));
                for from in [number, number / CHUNK * CHUNK] {
                    prop_assert_eq!(chunked.tail(from), Chunked::from(plain.get(from..).unwrap_or_default().to_vec()));
                }
            }
            for (chunked, plain) in copies {
                prop_assert!(chunked.iter_from(0).eq(&plain));
            }
        }
    }
}
