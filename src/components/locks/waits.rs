//! Who waits for whom on all servers together, and who has to die so that the others go on.
use distlab_data::{Deserialize, Serialize};

use crate::graph::Digraph;

/// Which member of a deadlock dies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Victim {
    /// The one that came last.
    #[default]
    Youngest,
    /// The one with the fewest locks; of several the youngest.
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
    /// One waits for another.
    pub fn wait(&mut self, waiter: T, blocker: T) {
        self.pairs.push((waiter, blocker));
    }

    /// Somebody has so many locks more.
    pub fn locks(&mut self, owner: T, count: u32) {
        self.locks.push((owner, count));
    }

    /// A shortest cycle of those who wait for each other, if there is one.
    pub fn cycle(&self) -> Option<Vec<T>> {
        let (all, graph) = self.numbered()?;
        Some(graph.cycle()?.into_iter().map(|it| all[it]).collect())
    }

    /// Who has to die so that no deadlock is left: one of each cycle, as long as there is one.
    pub fn victims(&self, victim: Victim) -> Vec<T> {
        let Some((all, mut graph)) = self.numbered() else { return Vec::new() };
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

    /// Those who are waited for, by seniority, and who waits for whom of them, by their places. None: only the older wait for the
    /// younger, or the younger for the older, so that there can be no cycle.
    fn numbered(&self) -> Option<(Vec<T>, Digraph)> {
        if self.pairs.iter().all(|(a, b)| a > b) || self.pairs.iter().all(|(a, b)| a < b) {
            return None;
        }
        let mut all: Vec<T> = self.pairs.iter().map(|(_, blocker)| *blocker).collect();
        all.dedup(); // most come one after the other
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
    fn one_of_each_cycle_dies_and_nobody_else() {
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
    fn who_has_the_fewest_locks_dies_and_of_several_the_youngest() {
        let mut it = graph(&[(1, 2), (2, 3), (3, 1)]);
        for (owner, count) in [(1, 1), (2, 5), (3, 2)] {
            it.locks(owner, count);
        }
        assert_eq!(it.victims(Victim::FewestLocks), [1]);
        it.locks(1, 1);
        assert_eq!(it.victims(Victim::FewestLocks), [3]);
    }
}
