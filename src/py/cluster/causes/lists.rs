//! Collections that check the free memory before they grow, since they can hold all steps of a long trace.
use std::hash::Hash;
use std::ops::{Deref, Index, IndexMut, Range};

use distlab_py_convert::errors::class::OutOfMemory;
use distlab_py_convert::room;
use indexmap::IndexSet;
use pyo3::prelude::*;
use rustc_hash::{FxBuildHasher, FxHashMap};

/// A list with 32-bit indices.
pub struct List<T>(Vec<T>);

impl<T> List<T> {
    /// Appends an item, and returns its index.
    #[inline]
    pub fn push(&mut self, item: T) -> PyResult<u32> {
        if self.0.len() == self.0.capacity() {
            self.grow()?;
        }
        self.0.push(item);
        Ok(self.end() - 1)
    }

    #[cold]
    fn grow(&mut self) -> PyResult<()> {
        let capacity = (2 * self.0.len()).max(4);
        if u32::try_from(capacity).is_err() {
            return Err(OutOfMemory::new_err("memory: the period has too many steps; choose a shorter one"));
        }
        room::charge(capacity.saturating_mul(size_of::<T>()))?;
        self.0.reserve_exact(capacity - self.0.len());
        Ok(())
    }

    /// Returns the index of the next item.
    pub fn end(&self) -> u32 {
        self.0.len() as u32
    }

    pub fn slice(&self, range: &Range<u32>) -> &[T] {
        &self.0[range.start as usize..range.end as usize]
    }

    pub fn into_vec(self) -> Vec<T> {
        self.0
    }
}

impl<T> Default for List<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T> Deref for List<T> {
    type Target = [T];
    fn deref(&self) -> &[T] {
        &self.0
    }
}

impl<T> Index<u32> for List<T> {
    type Output = T;
    fn index(&self, index: u32) -> &T {
        &self.0[index as usize]
    }
}

impl<T> IndexMut<u32> for List<T> {
    fn index_mut(&mut self, index: u32) -> &mut T {
        &mut self.0[index as usize]
    }
}

/// A hash table. It cannot be iterated, so its order has no effect.
pub struct Table<K, V>(FxHashMap<K, V>);

impl<K: Hash + Eq, V: Copy> Table<K, V> {
    pub fn get(&self, key: K) -> Option<V> {
        self.0.get(&key).copied()
    }

    pub fn insert(&mut self, key: K, value: V) -> PyResult<()> {
        if self.0.len() == self.0.capacity() {
            // The table doubles, and an eighth of it stays empty.
            room::charge(self.0.len().saturating_mul(3 * size_of::<(K, V)>()))?;
            self.0.reserve(1);
        }
        self.0.insert(key, value);
        Ok(())
    }
}

impl<K, V> Default for Table<K, V> {
    fn default() -> Self {
        Self(FxHashMap::default())
    }
}

/// The index of a string in [`Texts`].
pub type Text = u32;

/// Distinct strings, numbered in the order of their first occurrence.
#[derive(Default)]
pub struct Texts(IndexSet<Box<str>, FxBuildHasher>);

impl Texts {
    /// Returns the number of a string, which is added if it is new.
    pub fn add(&mut self, text: &str) -> PyResult<Text> {
        if let Some(known) = self.find(text) {
            return Ok(known);
        }
        let growth = if self.0.len() == self.0.capacity() { self.0.len() } else { 0 };
        room::charge(text.len() + (1 + 2 * growth) * room::OBJECT_BYTES)?;
        Ok(self.0.insert_full(text.into()).0 as Text)
    }

    pub fn find(&self, text: &str) -> Option<Text> {
        self.0.get_index_of(text).map(|index| index as Text)
    }

    pub fn get(&self, text: Text) -> &str {
        self.0.get_index(text as usize).map_or("", |text| text)
    }
}
