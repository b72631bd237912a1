//! Liveness checking under weak fairness. A counterexample is a lasso: a path into a cycle.
//!
//! A behavior that never satisfies a property stays among the states where it is false, and eventually within
//! one strongly connected component of those states. The behavior is fair if it takes every fairness class of
//! actions that is enabled in all states of its cycle. If a whole component is unfair, so is each of its
//! cycles: a class that is enabled everywhere and taken nowhere in the component is also enabled everywhere
//! and taken nowhere on the cycle. So it is enough to examine whole components. A single state can be a
//! component too: the behavior stutters there, which is fair if no class is enabled. An action that leads
//! back to the same state does not count as a step (as in TLA+, where fairness refers to actions that change
//! the state).
use std::collections::VecDeque;

use crate::scc;

/// An outgoing transition of a state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Edge {
    pub(super) to: u32,
    /// Index of the action in the state's list of enabled actions.
    pub(super) ordinal: u32,
    /// The action's fairness class; `None` if fairness does not apply to it.
    pub(super) class: Option<u64>,
}

/// The sentinel `ordinal` of a self-loop that stands for a deferred fairness class: one that has no enabled
/// action but counts as enabled (see `Model::put_off`).
pub(super) const DEFERRED: u32 = u32::MAX;

/// The transitions between numbered states, as adjacency lists.
pub(super) struct Transitions {
    initial: usize,
    /// For each state: `true` if all its transitions are known.
    expanded: Vec<bool>,
    offsets: Vec<usize>,
    edges: Vec<Edge>,
}

/// A path from an initial state, followed by a cycle back to the path's last state. An empty cycle means that
/// the behavior stutters in that state.
#[derive(Debug)]
pub(super) struct Lasso {
    pub(super) start: u32,
    pub(super) path: Vec<Edge>,
    pub(super) cycle: Vec<Edge>,
}

const NO_STATE: u32 = u32::MAX;

/// The predecessor of a state, and the edge from it.
type Predecessor = (u32, Edge);

impl Transitions {
    /// Builds the adjacency lists. The first `initial` states are the initial ones, and `steps` must be
    /// sorted by source state.
    pub(super) fn new(initial: usize, expanded: Vec<bool>, steps: &[(u32, Edge)]) -> Self {
        let mut offsets = vec![0; expanded.len() + 1];
        for (from, _) in steps {
            offsets[*from as usize + 1] += 1;
        }
        for at in 1..offsets.len() {
            offsets[at] += offsets[at - 1];
        }
        Self { initial, expanded, offsets, edges: steps.iter().map(|(_, edge)| *edge).collect() }
    }

    pub(super) fn edges(&self, from: usize) -> &[Edge] {
        &self.edges[self.offsets[from]..self.offsets[from + 1]]
    }

    /// Returns the edges from `from` that are not self-loops.
    fn steps(&self, from: u32) -> impl Iterator<Item = Edge> {
        self.edges(from as usize).iter().copied().filter(move |edge| edge.to != from)
    }

    /// Returns the fairness classes enabled in `state`, sorted and without duplicates.
    fn enabled(&self, state: u32) -> Vec<u64> {
        let counts = |edge: &&Edge| edge.to != state || edge.ordinal == DEFERRED;
        let edges = self.edges(state as usize).iter().filter(counts);
        let mut classes: Vec<u64> = edges.filter_map(|edge| edge.class).collect();
        classes.sort_unstable();
        classes.dedup();
        classes
    }

    /// Returns a fair behavior that never reaches a state for which `held` is `true`, if there is one.
    pub(super) fn lasso(&self, held: &[bool]) -> Option<Lasso> {
        let without = |state: u32| self.expanded[state as usize] && !held[state as usize];
        let starts = (0..self.initial as u32).filter(|state| without(*state));
        let (order, via) = self.reachable(starts, without);
        let successors =
            |state| self.steps(state).map(|edge| edge.to).filter(|to| via[*to as usize].is_some());
        let component = scc::components(via.len(), successors).numbers();
        let fair = self.fair_components(&order, &component);
        let is_fair = |state: u32| fair.binary_search(&component[state as usize]).is_ok();

        let near = *order.iter().find(|state| is_fair(**state))?;
        let staying = order.iter().copied().find(|state| self.enabled(*state).is_empty());
        let stem = |state| self.path_to(state, &via);
        let stay = staying.map(|state| (stem(state), Vec::new()));
        let round = (staying != Some(near)).then(|| {
            let inside = |state: u32| {
                via[state as usize].is_some() && component[state as usize] == component[near as usize]
            };
            (stem(near), self.cycle(near, inside))
        });
        let length = |((_, path), cycle): &((u32, Vec<Edge>), Vec<Edge>)| path.len() + cycle.len();
        let ((start, path), cycle) = stay.into_iter().chain(round).min_by_key(length)?;
        Some(Lasso { start, path, cycle })
    }

    /// Searches breadth-first from `starts` through the states that are `inside`. Returns them in the order
    /// of discovery, and the predecessor of each.
    fn reachable(
        &self,
        starts: impl Iterator<Item = u32>,
        inside: impl Fn(u32) -> bool,
    ) -> (Vec<u32>, Vec<Option<Predecessor>>) {
        let mut via = vec![None; self.expanded.len()];
        let mut order: Vec<u32> = starts.collect();
        for start in &order {
            via[*start as usize] = Some((NO_STATE, Edge { to: *start, ordinal: 0, class: None }));
        }
        let mut next = 0;
        while next < order.len() {
            let from = order[next];
            next += 1;
            for edge in self.steps(from).filter(|edge| inside(edge.to)) {
                let reached = &mut via[edge.to as usize];
                if reached.is_none() {
                    *reached = Some((from, edge));
                    order.push(edge.to);
                }
            }
        }
        (order, via)
    }

    /// Returns the first state and the edges of the path to `state`.
    fn path_to(&self, state: u32, via: &[Option<Predecessor>]) -> (u32, Vec<Edge>) {
        let (mut at, mut path) = (state, Vec::new());
        while let Some((from, edge)) = via[at as usize].filter(|(from, _)| *from != NO_STATE) {
            path.push(edge);
            at = from;
        }
        path.reverse();
        (at, path)
    }

    /// Returns the sorted numbers of the components in which a cycle through all edges is fair.
    fn fair_components(&self, order: &[u32], component: &[u32]) -> Vec<u32> {
        let mut members: Vec<(u32, u32)> = order.iter().map(|it| (component[*it as usize], *it)).collect();
        members.sort_unstable();
        members
            .chunk_by(|a, b| a.0 == b.0)
            .filter(|members| {
                let mut enabled: Vec<u64> =
                    members.iter().flat_map(|(_, state)| self.enabled(*state)).collect();
                enabled.sort_unstable();
                let mut taken: Vec<u64> = members
                    .iter()
                    .flat_map(|(own, state)| {
                        let inside = |edge: &Edge| component[edge.to as usize] == *own;
                        self.steps(*state).filter(inside).filter_map(|edge| edge.class)
                    })
                    .collect();
                taken.sort_unstable();
                let everywhere = |run: &&[u64]| run.len() == members.len();
                enabled
                    .chunk_by(|a, b| a == b)
                    .filter(everywhere)
                    .all(|run| taken.binary_search(&run[0]).is_ok())
            })
            .map(|members| members[0].0)
            .collect()
    }

    /// Returns a fair cycle from `begin` within its fair component. While some class has been continuously
    /// enabled and not taken, the cycle is extended to the nearest edge that takes or disables such a class.
    /// It then returns to `begin`.
    fn cycle(&self, begin: u32, inside: impl Fn(u32) -> bool) -> Vec<Edge> {
        let mut pending = self.enabled(begin);
        let (mut at, mut cycle) = (begin, Vec::new());
        while !pending.is_empty() {
            let (order, via) = self.reachable([at].into_iter(), &inside);
            let meets = |edge: &Edge| {
                inside(edge.to)
                    && (edge.class.is_some_and(|class| pending.contains(&class)) || {
                        let enabled = self.enabled(edge.to);
                        pending.iter().any(|class| !enabled.contains(class))
                    })
            };
            let found = order.iter().find_map(|from| Some((*from, self.steps(*from).find(meets)?)));
            let (from, last) = found.expect("a fair component has such a step");
            let mut segment = self.path_to(from, &via).1;
            segment.push(last);
            for edge in segment {
                let enabled = self.enabled(edge.to);
                pending.retain(|class| edge.class != Some(*class) && enabled.contains(class));
                cycle.push(edge);
                at = edge.to;
            }
        }
        if at != begin || cycle.is_empty() {
            // No class is pending any more, so any path back to `begin` keeps the cycle fair.
            cycle.extend(self.shortest_path(at, begin, inside));
        }
        cycle
    }

    /// Returns a shortest non-empty path from `from` to `to`.
    fn shortest_path(&self, from: u32, to: u32, inside: impl Fn(u32) -> bool) -> Vec<Edge> {
        let mut queue: VecDeque<u32> = VecDeque::from([from]);
        let mut via: Vec<Option<Predecessor>> = vec![None; self.expanded.len()];
        while let Some(state) = queue.pop_front() {
            for edge in self.steps(state).filter(|edge| inside(edge.to)) {
                if edge.to == to {
                    let mut path = vec![edge];
                    let mut at = state;
                    while at != from {
                        let (before, edge) = via[at as usize].expect("a queued state has a predecessor");
                        path.push(edge);
                        at = before;
                    }
                    path.reverse();
                    return path;
                }
                if via[edge.to as usize].is_none() && edge.to != from {
                    via[edge.to as usize] = Some((state, edge));
                    queue.push_back(edge.to);
                }
            }
        }
        unreachable!("a component is strongly connected");
    }
}
