//! The running methods of a server.
use std::fmt;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{SortedMap, SortedSet};
use serde::Serializer;

use super::disk::Key;
use super::server::Work;

/// The running methods by id. It is compared, hashed, printed and serialized as that map.
#[derive(Clone, Default, Deserialize)]
#[serde(from = "SortedMap<u64, Work>")]
pub(super) struct Works {
    by_id: SortedMap<u64, Work>,
    /// The call and the id of each method. Every request looks for its call, and each client may have a method running.
    calls: SortedSet<(Key, u64)>,
}

impl Works {
    pub fn len(&self) -> usize {
        self.by_id.len()
    }

    pub fn get(&self, id: &u64) -> Option<&Work> {
        self.by_id.get(id)
    }

    /// Returns a method, whose key must stay the same.
    pub fn get_mut(&mut self, id: &u64) -> Option<&mut Work> {
        self.by_id.get_mut(id)
    }

    /// Returns the id of the earliest method that runs for a call.
    pub fn find(&self, key: Key) -> Option<u64> {
        self.calls.range((key, 0)..).next().filter(|(call, _)| *call == key).map(|(_, id)| *id)
    }

    /// Adds a method under an id that is not in use.
    pub fn insert(&mut self, id: u64, work: Work) {
        self.calls.insert((work.key, id));
        self.by_id.insert(id, work);
    }

    pub fn remove(&mut self, id: &u64) -> Option<Work> {
        let work = self.by_id.remove(id)?;
        self.calls.remove(&(work.key, *id));
        Some(work)
    }
}

impl From<SortedMap<u64, Work>> for Works {
    fn from(by_id: SortedMap<u64, Work>) -> Self {
        Self { calls: by_id.iter().map(|(id, work)| (work.key, *id)).collect(), by_id }
    }
}

distlab_sim::impl_by_key!([Eq, Ord, Hash], Works, |works| &works.by_id);

impl fmt::Debug for Works {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.by_id.fmt(f)
    }
}

impl Serialize for Works {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.by_id.serialize(serializer)
    }
}
