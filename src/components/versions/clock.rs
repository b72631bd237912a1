//! Vector clocks, as the paper has them.
use distlab_data::{Deserialize, Serialize};

use super::{Actor, Dot};

/// A vector clock: of each actor, how many writes there were. Sorted by actor.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Clock(Vec<Entry>);

/// One actor's entry in a clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Entry {
    /// Whose.
    pub actor: Actor,
    /// How many writes.
    pub count: u32,
    /// How long the history was when it was last raised: the oldest entry goes first where a clock is cut short.
    pub age: u32,
}

impl Clock {
    /// The entries, by actor.
    pub fn entries(&self) -> &[Entry] {
        &self.0
    }

    /// Whether no entry is behind that of another clock.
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

    /// The clock of a write by somebody who had this one.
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
