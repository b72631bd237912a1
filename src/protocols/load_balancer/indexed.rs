//! A sorted map of requests that also finds a request by its id, for cancellations and audits.
use std::ops::Deref;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Ghost, SortedMap, SortedSet};

use super::server::ForwardId;

/// Up to this many requests are searched one by one.
const MAX_SCANNED: usize = 32;

/// The key of a request.
pub(super) type Slot = (u64, u64);

/// A request that waits or is in service.
pub(super) trait Held {
    fn priority(&self) -> i32;

    /// Returns the forward that has brought the request to a server.
    fn forward(&self) -> Option<ForwardId>;
}

/// A map that is compared and serialized without its index.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Indexed<T> {
    requests: SortedMap<Slot, T>,
    /// Empty until the first search of a large map, so that pools without searches do not pay for it.
    index: Ghost<SortedSet<(ForwardId, Slot)>>,
}

impl<T: Held> Indexed<T> {
    /// Inserts a request into a vacant slot.
    pub fn insert(&mut self, slot: Slot, request: T) {
        if !self.index.is_empty() {
            self.index.extend(request.forward().map(|forward| (forward, slot)));
        }
        self.requests.insert(slot, request);
    }

    pub fn remove(&mut self, slot: &Slot) -> Option<T> {
        self.requests.remove(slot).inspect(|request| self.unindex(*slot, request))
    }

    pub fn pop_first(&mut self) -> Option<(Slot, T)> {
        self.requests.pop_first().inspect(|(slot, request)| self.unindex(*slot, request))
    }

    pub fn pop_last(&mut self) -> Option<(Slot, T)> {
        self.requests.pop_last().inspect(|(slot, request)| self.unindex(*slot, request))
    }

    fn unindex(&mut self, slot: Slot, request: &T) {
        if let Some(forward) = request.forward().filter(|_| !self.index.is_empty()) {
            self.index.remove(&(forward, slot));
        }
    }

    /// Returns the slots of a forward in ascending order. Only a mutant has more than one.
    pub fn slots_of(&mut self, forward: ForwardId) -> Vec<Slot> {
        let all = self.requests.iter().filter_map(|(slot, request)| Some((request.forward()?, *slot)));
        if self.requests.len() <= MAX_SCANNED {
            return all.filter(|(other, _)| *other == forward).map(|(_, slot)| slot).collect();
        }
        if self.index.is_empty() {
            self.index.extend(all);
        }
        let found = self.index.range((forward, (0, 0))..=(forward, (u64::MAX, u64::MAX)));
        found.map(|(_, slot)| *slot).collect()
    }

    /// Returns `true` if the map has a forward. An audit asks for the oldest one, which is usually the first.
    pub fn holds(&mut self, forward: ForwardId) -> bool {
        self.requests.values().take(MAX_SCANNED).any(|request| request.forward() == Some(forward))
            || !self.slots_of(forward).is_empty()
    }
}

impl<T> Default for Indexed<T> {
    fn default() -> Self {
        Self { requests: SortedMap::new(), index: Ghost::default() }
    }
}

impl<T> Deref for Indexed<T> {
    type Target = SortedMap<Slot, T>;
    fn deref(&self) -> &Self::Target {
        &self.requests
    }
}

impl<T: Serialize> Serialize for Indexed<T> {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.requests.serialize(serializer)
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Indexed<T> {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Self { requests: SortedMap::deserialize(deserializer)?, index: Ghost::default() })
    }
}
