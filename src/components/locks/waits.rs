//! Deadlock detection: the wait-for graph of all servers, and the selection of victims.
use distlab_data::{Deserialize, Serialize};

use crate::graph::Digraph;

/// The policy that selects which transaction in a deadlock is aborted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Victim {
    /// The transaction that started last.
    #[default]
    Youngest,
    /// The transaction with the fewest locks, and among those the youngest.
    FewestLocks,
}

/// A wait-for graph.
///
/// ```
/// use distlab_components::locks::{Victim, WaitGraph};
/// let mut graph = WaitGraph::default();
/// graph.wait("a", "b");
/// graph.wait("b", "a");
/// graph.wait("c", "a");
/// assert_eq!(graph.victims(Victim::Youngest), ["b"]);
/// ```
#[derive(Clone, Debug)]
pub struct WaitGraph<T> {
    pairs: Vec<(T, T)>,
    locks: Vec<(T, u32)>,
}

impl<T> Default for WaitGraph<T> {
    fn default() -> Self {
        Self { pairs: Vec::new(), locks: Vec::new() }
    }
}

impl<T: Ord + Copy> WaitGraph<T> {
    /// Adds an edge: `waiter` waits for `blocker`.
    pub fn wait(&mut self, waiter: T, blocker: T) {
        self.pairs.push((waiter, blocker));
    }

    /// Adds `count` to the number of locks that `owner` holds.
    pub fn locks(&mut self, owner: T, count: u32) {
        self.locks.push((owner, count));
    }

    /// Returns a shortest cycle, if there is a deadlock.
    pub fn cycle(&self) -> Option<Vec<T>> {
        let (all, graph) = self.indexed()?;
        Some(graph.cycle()?.into_iter().map(|it| all[it]).collect())
    }

    /// Returns the owners to abort so that no deadlock remains. Picks one from a cycle at a time until none
    /// is left.
    pub fn victims(&self, victim: Victim) -> Vec<T> {
        let Some((all, mut graph)) = self.indexed() else { return Vec::new() };
        let mut locks = vec![0; all.len()];
        for (owner, count) in self.locks.iter().filter(|_| victim == Victim::FewestLocks) {
            if let Ok(at) = all.binary_search(owner) {
                locks[at] += count;
            }
        }
        let mut victims = Vec::new();
        while let Some(cycle) = graph.cycle() {
            let chosen = match victim {
                Victim::Youngest => cycle.into_iter().max(),
                Victim::FewestLocks => {
                    cycle.into_iter().min_by_key(|it| (locks[*it], std::cmp::Reverse(*it)))
                }
            }
            .expect("a cycle has members");
            graph = graph.only(|it| it != chosen);
            victims.push(all[chosen]);
        }
        victims
    }

    /// Returns the blockers sorted by age, and the wait-for graph over their indexes.
    ///
    /// Returns `None` if all edges point from older to younger owners or all point the other way, so that no
    /// cycle is possible.
    fn indexed(&self) -> Option<(Vec<T>, Digraph)> {
        if self.pairs.iter().all(|(a, b)| a > b) || self.pairs.iter().all(|(a, b)| a < b) {
            return None;
        }
        let mut all: Vec<T> = self.pairs.iter().map(|(_, blocker)| *blocker).collect();
        all.dedup(); // most duplicates are adjacent, so this shortens the sort
        all.sort_unstable();
        all.dedup();
        let mut graph = Digraph::new(all.len());
        for (waiter, blocker) in &self.pairs {
            if let Ok(from) = all.binary_search(waiter)
                && let Ok(to) = all.binary_search(blocker)
            {
                graph.add(from, to);
            }
        }
        Some((all, graph))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn graph(pairs: &[(u32, u32)]) -> WaitGraph<u32> {
        let mut graph = WaitGraph::default();
        pairs.iter().for_each(|(a, b)| graph.wait(*a, *b));
        graph
    }

    #[test]
    fn exactly_one_victim_is_chosen_per_cycle() {
        type Case = (&'static [(u32, u32)], &'static [u32]);
        let cases: [Case; 5] = [
            (&[], &[]),
            (&[(1, 2), (2, 3), (1, 3)], &[]),
            (&[(1, 2), (2, 1), (3, 1), (4, 3)], &[2]),
            (&[(1, 2), (2, 1), (3, 4), (4, 3)], &[2, 4]),
            (&[(1, 2), (2, 3), (3, 1), (3, 2)], &[3]),
        ];
        for (pairs, victims) in cases {
            assert_eq!(graph(pairs).victims(Victim::Youngest), victims, "{pairs:?}");
            assert_eq!(graph(pairs).cycle().is_some(), !victims.is_empty(), "{pairs:?}");
        }
    }

    #[test]
    fn fewest_locks_policy_breaks_ties_by_age() {
        let mut it = graph(&[(1, 2), (2, 3), (3, 1)]);
        for (owner, count) in [(1, 1), (2, 5), (3, 2)] {
            it.locks(owner, count);
        }
        assert_eq!(it.victims(Victim::FewestLocks), [1]);
        it.locks(1, 1);
        assert_eq!(it.victims(Victim::FewestLocks), [3]);
    }
}
