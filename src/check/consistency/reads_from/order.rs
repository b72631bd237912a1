//! The causal order: the transitive closure of session order and the reads-from relation.
use std::cmp::Reverse;
use std::collections::BinaryHeap;

use super::super::{Edge, Flaw};
use super::build::group;
use super::points;
use super::run::{NONE, Run};

/// Returns the position of each operation, starting at 1, in a total order that extends the causal order and
/// stays close to time order. The error is a cycle, in which each operation precedes the next and the last
/// precedes the first.
///
/// Takes O(n log n).
pub(crate) fn causal(run: &Run<'_>) -> Result<Vec<u32>, Vec<u32>> {
    if let Some(position) = points::positions(run) {
        return Ok(position);
    }
    let mut heads: BinaryHeap<Reverse<(u32, u32)>> = BinaryHeap::new();
    let add = |heads: &mut BinaryHeap<_>, op: u32| heads.push(Reverse((run.position[op as usize], op)));
    (0..run.sessions()).for_each(|session| add(&mut heads, run.starts[session]));
    let mut waiting: Vec<Vec<u32>> = vec![Vec::new(); run.len()];
    let (mut position, mut count) = (vec![0; run.len()], 0);
    while let Some(Reverse((_, op))) = heads.pop() {
        if let Some(source) = run.source_of(op).filter(|source| position[*source as usize] == 0) {
            waiting[source as usize].push(op);
            continue;
        }
        count += 1;
        position[op as usize] = count;
        if op + 1 < run.starts[run.session[op as usize] as usize + 1] {
            add(&mut heads, op + 1);
        }
        std::mem::take(&mut waiting[op as usize]).into_iter().for_each(|read| add(&mut heads, read));
    }
    if count as usize == run.len() { Ok(position) } else { Err(cycle(run, &position)) }
}

/// Finds a cycle by following the unmet dependencies of the operations that have no position.
fn cycle(run: &Run<'_>, position: &[u32]) -> Vec<u32> {
    let stuck = |op: &u32| position[*op as usize] == 0;
    let mut op = (0..run.len() as u32).find(stuck).unwrap_or(0);
    let mut seen = vec![NONE; run.len()];
    let mut walk = Vec::new();
    while seen[op as usize] == NONE {
        seen[op as usize] = walk.len() as u32;
        walk.push(op);
        op = run.source_of(op).filter(stuck).unwrap_or_else(|| op.saturating_sub(1));
    }
    let mut cycle = walk.split_off(seen[op as usize] as usize);
    cycle.reverse();
    shorten(run, &cycle)
}

/// Builds the violation for a causal cycle.
pub(crate) fn cyclic(run: &Run<'_>, cycle: &[u32]) -> Flaw {
    let next = |i: usize| cycle[(i + 1) % cycle.len()];
    let edges: Vec<Edge> = (0..cycle.len()).map(|i| edge(run, cycle[i], next(i))).collect();
    let words: Vec<String> = cycle.iter().map(|op| run.describe(*op)).collect();
    Flaw {
        anomaly: "cyclic causality".to_owned(),
        reason: format!(
            "Each of these operations must come before the next one, and the last before the first: {}.",
            words.join("; ")
        ),
        culprits: cycle.iter().map(|op| run.rows[*op as usize]).collect(),
        cycle: edges,
        ..Flaw::default()
    }
}

/// Returns the causal edge between two operations, which is either reads-from or session order.
pub(crate) fn edge(run: &Run<'_>, from: u32, to: u32) -> Edge {
    let (kind, why) = if run.source_of(to) == Some(from) {
        ("wr", run.describe(to))
    } else {
        ("session", format!("{} runs them in this order", run.name(run.session[from as usize] as usize)))
    };
    Edge { from: run.rows[from as usize], to: run.rows[to as usize], kind: kind.to_owned(), why }
}

/// Sorts the nodes `0..count` topologically, preferring small nodes. The error is a cycle.
pub(crate) fn topological(count: usize, edges: &[(u32, u32)]) -> Result<Vec<u32>, Vec<u32>> {
    let tails: Vec<u32> = edges.iter().map(|edge| edge.0).collect();
    let (after, starts) = group(&tails, count);
    let mut in_degree = vec![0u32; count];
    edges.iter().for_each(|edge| in_degree[edge.1 as usize] += 1);
    let mut ready: BinaryHeap<Reverse<u32>> =
        (0..count as u32).filter(|it| in_degree[*it as usize] == 0).map(Reverse).collect();
    let mut sorted = Vec::with_capacity(count);
    while let Some(Reverse(next)) = ready.pop() {
        sorted.push(next);
        let range = starts[next as usize] as usize..starts[next as usize + 1] as usize;
        for edge in &after[range] {
            let after = edges[*edge as usize].1;
            in_degree[after as usize] -= 1;
            if in_degree[after as usize] == 0 {
                ready.push(Reverse(after));
            }
        }
    }
    if sorted.len() == count { Ok(sorted) } else { Err(stuck_cycle(edges, &in_degree)) }
}

/// Finds a cycle among the nodes that still have incoming edges.
fn stuck_cycle(edges: &[(u32, u32)], in_degree: &[u32]) -> Vec<u32> {
    let stuck = |it: u32| in_degree[it as usize] > 0;
    let mut before = vec![NONE; in_degree.len()];
    edges.iter().filter(|it| stuck(it.0)).for_each(|it| before[it.1 as usize] = it.0);
    let mut seen = vec![NONE; in_degree.len()];
    let mut walk: Vec<u32> = Vec::new();
    let mut at = (0..in_degree.len() as u32).find(|it| stuck(*it)).unwrap_or(0);
    while seen[at as usize] == NONE {
        seen[at as usize] = walk.len() as u32;
        walk.push(at);
        at = before[at as usize];
    }
    let mut cycle = walk.split_off(seen[at as usize] as usize);
    cycle.reverse();
    cycle
}

/// Shortens a cycle by removing the inner operations of each stretch within one session.
pub(crate) fn shorten(run: &Run<'_>, cycle: &[u32]) -> Vec<u32> {
    let count = cycle.len();
    let inner = |i: usize| {
        let (before, it, after) = (cycle[(i + count - 1) % count], cycle[i], cycle[(i + 1) % count]);
        let session = |op: u32| run.session[op as usize];
        before < it && it < after && session(before) == session(it) && session(it) == session(after)
    };
    (0..count).filter(|i| !inner(*i)).map(|i| cycle[i]).collect()
}
