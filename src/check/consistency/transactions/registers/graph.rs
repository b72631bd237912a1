//! Directed graphs over events on chains: topological orders, short cycles and paths.
//!
//! A node is a transaction, its begin or its commit, or a real-time barrier. The nodes of a chain (a session)
//! are numbered consecutively in order, so the edges between neighbors on a chain are implicit.
use std::collections::VecDeque;

/// The reason for an edge. It also determines the meaning of the edge's `about` field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reason {
    /// The target reads from the source. `about` is the write.
    Wr,
    /// The source is visible to a reader of the target's write to the same key. `about` is that write.
    Hidden,
    /// Both write a key, and the opposite order is impossible. `about` is the target's write.
    Ordered,
    /// The source reads a version that the target overwrites. `about` is the write that it reads, or
    /// `INITIAL`.
    Rw,
    /// The source completed before the target was invoked.
    RealTime,
    /// A decision of the search. `about` is its decision level.
    Decided,
    /// The opposite of a refuted decision. `about` is the index of the refutation.
    Learned,
}

/// An ordering constraint between two nodes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Edge {
    pub from: u32,
    pub to: u32,
    pub why: Reason,
    pub about: u32,
    /// The premise from which this edge was inferred: the first node precedes the second. It is `(from, to)`
    /// for an edge that was not inferred.
    pub because: (u32, u32),
}

/// The sentinel edge index of a step that follows a chain, whose edges are not stored.
pub(super) const CHAIN: u32 = u32::MAX;

/// One step of a path, with the index of its edge or [`CHAIN`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Step {
    pub from: u32,
    pub to: u32,
    pub edge: u32,
}

/// The adjacency lists of the explicit edges.
pub(super) struct Links {
    starts: Vec<u32>,
    targets: Vec<(u32, u32)>,
}

impl Links {
    /// Groups edges by source, preserving their order.
    pub(super) fn new(nodes: usize, edges: &[Edge]) -> Self {
        let mut starts = vec![0; nodes + 2];
        for edge in edges {
            starts[edge.from as usize + 2] += 1;
        }
        for i in 0..nodes + 1 {
            starts[i + 1] += starts[i];
        }
        let mut targets = vec![(0, 0); edges.len()];
        for (i, edge) in edges.iter().enumerate() {
            let next = &mut starts[edge.from as usize + 1];
            targets[*next as usize] = (edge.to, i as u32);
            *next += 1;
        }
        starts.pop();
        Self { starts, targets }
    }

    /// Returns the outgoing edges of a node, as (target, edge index).
    pub(super) fn of(&self, node: u32) -> &[(u32, u32)] {
        &self.targets[self.starts[node as usize] as usize..self.starts[node as usize + 1] as usize]
    }
}

/// A graph that consists of chains and explicit edges.
#[derive(Clone, Copy)]
pub(super) struct Graph<'a> {
    pub chain: &'a [u32],
    pub edges: &'a [Edge],
    pub links: &'a Links,
}

impl Graph<'_> {
    fn next(&self, node: u32) -> Option<u32> {
        let chain = self.chain.get(node as usize + 1)?;
        (*chain == self.chain[node as usize]).then_some(node + 1)
    }

    /// Returns a topological order in O(nodes + edges), or a short cycle as the error.
    pub(super) fn sort(&self) -> Result<Vec<u32>, Vec<Step>> {
        let nodes = self.chain.len();
        let mut in_degree = vec![0u32; nodes];
        for edge in self.edges {
            in_degree[edge.to as usize] += 1;
        }
        for node in 0..nodes as u32 {
            if let Some(next) = self.next(node) {
                in_degree[next as usize] += 1;
            }
        }
        let mut order: Vec<u32> = Vec::with_capacity(nodes);
        order.extend((0..nodes as u32).filter(|node| in_degree[*node as usize] == 0));
        let mut done = 0;
        while let Some(node) = order.get(done) {
            done += 1;
            let node = *node;
            let targets = self.links.of(node).iter().map(|it| it.0).chain(self.next(node));
            for to in targets {
                in_degree[to as usize] -= 1;
                if in_degree[to as usize] == 0 {
                    order.push(to);
                }
            }
        }
        if order.len() == nodes { Ok(order) } else { Err(self.short_cycle(&in_degree)) }
    }

    /// Finds a short cycle among the nodes that still have unprocessed predecessors.
    fn short_cycle(&self, in_degree: &[u32]) -> Vec<Step> {
        const MAX_TRIES: usize = 100;
        let left = |node: u32| in_degree[node as usize] > 0;
        let mut before = vec![u32::MAX; in_degree.len()];
        for edge in self.edges.iter().filter(|it| left(it.from) && left(it.to)) {
            before[edge.to as usize] = edge.from;
        }
        for node in (0..in_degree.len() as u32).filter(|it| left(*it)) {
            if let Some(next) = self.next(node).filter(|it| left(*it)) {
                before[next as usize] = node;
            }
        }
        let mut passed = vec![false; in_degree.len()];
        let mut node = (0..in_degree.len() as u32).find(|it| left(*it)).unwrap_or(0);
        while !passed[node as usize] {
            passed[node as usize] = true;
            node = before[node as usize];
        }
        let mut best = self.path(node, node, u32::MAX).unwrap_or_default();
        let mut tries: Vec<u32> = best.iter().map(|step| step.from).collect();
        tries.truncate(MAX_TRIES);
        for start in tries {
            let other = self.path(start, start, u32::MAX).unwrap_or_default();
            if weight(&other) < weight(&best) {
                best = other;
            }
        }
        best
    }

    /// Returns a path with few explicit edges (steps along chains are free), using only edges with an index
    /// below `limit`. If `from` equals `to`, the path is a cycle. Takes O(nodes + edges).
    pub(super) fn path(&self, from: u32, to: u32, limit: u32) -> Option<Vec<Step>> {
        let mut reached_by: Vec<Option<Step>> = vec![None; self.chain.len()];
        let mut queue = VecDeque::from([from]);
        while let Some(node) = queue.pop_front() {
            let edges = self.links.of(node).iter().filter(|it| it.1 < limit).copied();
            for (next, edge) in self.next(node).map(|next| (next, CHAIN)).into_iter().chain(edges) {
                let reached = &mut reached_by[next as usize];
                if reached.is_some() || (next == from && next != to) {
                    continue;
                }
                *reached = Some(Step { from: node, to: next, edge });
                if next == to {
                    return Some(trace(&reached_by, from, to));
                }
                if edge == CHAIN { queue.push_front(next) } else { queue.push_back(next) }
            }
        }
        None
    }
}

fn weight(path: &[Step]) -> (usize, usize) {
    let edges = path.iter().filter(|it| it.edge != CHAIN).count();
    (if path.is_empty() { usize::MAX } else { edges }, path.len())
}

fn trace(reached_by: &[Option<Step>], from: u32, to: u32) -> Vec<Step> {
    let mut steps = vec![];
    let mut node = to;
    while let Some(step) = reached_by[node as usize] {
        steps.push(step);
        node = step.from;
        if node == from {
            break;
        }
    }
    steps.reverse();
    steps
}
