//! The place of a key in a map, found once.
use super::runs::{At, Runs};

/// The place of a key in a [`SortedMap`](super::SortedMap), whether the key is there or not.
pub struct Entry<'a, K, V> {
    pub(super) entries: &'a mut Runs<(K, V)>,
    pub(super) at: At,
    /// The key, if it is not there.
    pub(super) missing: Option<K>,
}

impl<'a, K, V> Entry<'a, K, V> {
    /// The value that is there, or else one that is made now.
    pub fn or_insert_with(self, make: impl FnOnce() -> V) -> &'a mut V {
        match self.missing {
            Some(key) => &mut self.entries.insert(self.at, (key, make())).1,
            None => &mut self.entries.get_mut(self.at).1,
        }
    }

    /// The value that is there, or else this one.
    pub fn or_insert(self, value: V) -> &'a mut V {
        self.or_insert_with(|| value)
    }

    /// The value that is there, or else the default.
    pub fn or_default(self) -> &'a mut V
    where
        V: Default,
    {
        self.or_insert_with(V::default)
    }

    /// Changes the value, if there is one.
    pub fn and_modify(self, change: impl FnOnce(&mut V)) -> Self {
        if self.missing.is_none() {
            change(&mut self.entries.get_mut(self.at).1);
        }
        self
    }
}
