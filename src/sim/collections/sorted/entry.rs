//! The entry API of [`SortedMap`](super::SortedMap).
use super::runs::{At, Runs};

/// An occupied or vacant entry in a [`SortedMap`](super::SortedMap).
pub struct Entry<'a, K, V> {
    pub(super) entries: &'a mut Runs<(K, V)>,
    pub(super) at: At,
    /// The key, if the entry is vacant.
    pub(super) missing: Option<K>,
}

impl<'a, K, V> Entry<'a, K, V> {
    /// Inserts the result of `make` if the entry is vacant, and returns a mutable reference to the value.
    pub fn or_insert_with(self, make: impl FnOnce() -> V) -> &'a mut V {
        match self.missing {
            Some(key) => &mut self.entries.insert(self.at, (key, make())).1,
            None => &mut self.entries.get_mut(self.at).1,
        }
    }

    /// Inserts `value` if the entry is vacant, and returns a mutable reference to the value.
    pub fn or_insert(self, value: V) -> &'a mut V {
        self.or_insert_with(|| value)
    }

    /// Inserts the default value if the entry is vacant, and returns a mutable reference to the value.
    pub fn or_default(self) -> &'a mut V
    where
        V: Default,
    {
        self.or_insert_with(V::default)
    }

    /// Calls `change` on the value if the entry is occupied.
    pub fn and_modify(self, change: impl FnOnce(&mut V)) -> Self {
        if self.missing.is_none() {
            change(&mut self.entries.get_mut(self.at).1);
        }
        self
    }
}
