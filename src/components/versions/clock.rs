//! Vector clocks with truncation, as in section 4.4 of the Dynamo paper.
use distlab_data::{Deserialize, Serialize};

use super::{Actor, Dot};

/// A vector clock: a write counter for each actor, sorted by actor.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Clock(Vec<Entry>);

/// One actor's entry in a clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Entry {
    /// The actor whose writes are counted.
    pub actor: Actor,
    /// The number of writes.
    pub count: u32,
    /// The logical time at which the entry was last raised. Truncation removes the entry with the lowest
    /// value.
    pub age: u32,
}

impl Clock {
    /// Returns the entries, sorted by actor.
    pub fn entries(&self) -> &[Entry] {
        &self.0
    }

    /// Returns `true` if this clock dominates or equals `other`.
    pub fn covers(&self, other: &Self) -> bool {
        other.0.iter().all(|it| self.0.iter().any(|own| own.actor == it.actor && own.count >= it.count))
    }

    pub(super) fn raise(&mut self, entry: Entry) {
        match self.0.binary_search_by_key(&entry.actor, |it| it.actor) {
            Ok(at) if self.0[at].count >= entry.count => self.0[at].age = self.0[at].age.max(entry.age),
            Ok(at) => self.0[at] = Entry { age: self.0[at].age.max(entry.age), ..entry },
            Err(at) => self.0.insert(at, entry),
        }
    }

    /// Returns the clock for the write `dot`, whose context had this clock. Drops the oldest entry if there
    /// are more than `limit`.
    pub(super) fn after(&self, dot: Dot, limit: Option<u32>) -> Self {
        let mut next = self.clone();
        let age = self.0.iter().map(|it| it.age).max().unwrap_or(0).saturating_add(1);
        next.raise(Entry { actor: dot.actor, count: dot.count, age });
        if limit.is_some_and(|limit| next.0.len() > limit.max(1) as usize) {
            let oldest = (0..next.0.len()).min_by_key(|at| (next.0[*at].age, next.0[*at].actor));
            oldest.map(|at| next.0.remove(at));
        }
        next
    }
}
