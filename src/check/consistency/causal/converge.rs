//! Checks causal convergence by constructing one total order of conflicting writes.
//!
//! Sorting the operations by time puts nearly all conflicting writes in a valid order. If a read returned a
//! write although a later write was in its causal past, that pair must be reversed. Any cycle lies within the
//! segments of the order that such pairs span, so only these segments are sorted again.
use std::collections::BTreeMap;

use distlab_sim::parallel::in_pool;
use rayon::prelude::*;

use super::super::reads_from::hidden::Order;
use super::super::reads_from::local_search::LocalSearch;
use super::super::reads_from::order::{self, edge};
use super::super::reads_from::past::{Past, Reasons, causal_links};
use super::super::reads_from::points::NextWrites;
use super::super::reads_from::{Finding, NONE, Run, for_each_session};
use super::super::{Budget, Edge, Flaw, Witness};
use super::{overwritten, rows, sources};

/// An edge of the conflict order: `read` had both writes in its causal past and returned `after`, so `before`
/// must precede `after`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Conflict {
    before: u32,
    after: u32,
    read: u32,
}

/// Checks whether `run`, a history of reads and writes with a fixed reads-from relation, is causally
/// convergent. Returns `None` if the budget runs out.
pub(super) fn converges(run: &Run<'_>, budget: &Budget<'_>) -> Finding {
    let position = match order::causal(run) {
        Ok(position) => position,
        Err(cycle) => return Some(Err(Box::new(order::cyclic(run, &cycle)))),
    };
    let mut sorted = run.by_position(&position);
    let next_writes = NextWrites::of(run, &sorted);
    if next_writes.explains_all(run, &position) {
        return Some(Ok(Witness::Order(run.rows_of(sorted.into_iter()))));
    }
    let links = causal_links(run);
    let order = Order { run, links: &links, position: &position, pushes: None, next_writes: &next_writes };
    let overwrites = match order.hidden(|op| sources(run, op), budget)? {
        Ok(overwrites) => overwrites,
        Err(read) => return Some(Err(Box::new(overwritten(&order, read)))),
    };
    if !overwrites.is_empty() {
        let backward =
            overwrites.iter().map(|overwrite| (position[overwrite.hidden as usize], overwrite.over));
        let segments = Segments::of(run.len(), backward.collect());
        let conflicts = conflicts(&order, &sorted, &segments, budget)?;
        if let Err(cycle) = segments.sort(run, &position, &mut sorted, &conflicts) {
            return Some(Err(Box::new(cyclic(&order, &cycle, &conflicts))));
        }
    }
    Some(Ok(Witness::Order(run.rows_of(sorted.into_iter()))))
}

/// Disjoint segments of the order, as inclusive ranges of positions.
struct Segments {
    ranges: Vec<(u32, u32)>,
    /// For each position, the index of its segment, or [`NONE`].
    of: Vec<u32>,
}

impl Segments {
    /// Merges overlapping `spans` into segments.
    fn of(count: usize, mut spans: Vec<(u32, u32)>) -> Self {
        spans.sort_unstable();
        let mut ranges: Vec<(u32, u32)> = Vec::new();
        for (from, to) in spans {
            match ranges.last_mut() {
                Some(last) if from <= last.1 => last.1 = last.1.max(to),
                _ => ranges.push((from, to)),
            }
        }
        let mut of = vec![NONE; count + 1];
        for (index, (from, to)) in ranges.iter().enumerate() {
            of[*from as usize..=*to as usize].fill(index as u32);
        }
        Self { ranges, of }
    }

    /// Returns the write that `read` reads from and the segment of that write, if it is in one.
    fn of_source(&self, run: &Run<'_>, position: &[u32], read: u32) -> Option<(u32, u32)> {
        let source = run.source_of(read)?;
        let segment = self.of[position[source as usize] as usize];
        (segment != NONE).then_some((source, segment))
    }

    /// Sorts each segment topologically by causal and conflict edges, staying as close to the current order
    /// as possible. Returns a cycle as the error.
    fn sort(
        &self,
        run: &Run<'_>,
        position: &[u32],
        sorted: &mut [u32],
        conflicts: &[Conflict],
    ) -> Result<(), Vec<u32>> {
        let mut rest = conflicts.iter().peekable();
        for (number, (from, to)) in self.ranges.iter().enumerate() {
            let segment = &mut sorted[*from as usize - 1..*to as usize];
            let index = |op: u32| {
                let position = position[op as usize];
                (*from..=*to).contains(&position).then(|| position - from)
            };
            let mut edges: Vec<(u32, u32)> = Vec::new();
            for (op, at) in segment.iter().zip(0..) {
                let first = run.starts[run.session[*op as usize] as usize] == *op;
                let previous = (!first).then(|| op - 1);
                let before = previous.into_iter().chain(run.source_of(*op)).filter_map(index);
                edges.extend(before.map(|before| (before, at)));
            }
            let in_segment =
                |conflict: &&Conflict| self.of[position[conflict.after as usize] as usize] == number as u32;
            while let Some(conflict) = rest.next_if(in_segment) {
                edges.extend(index(conflict.before).zip(index(conflict.after)));
            }
            let ops =
                |numbers: Vec<u32>| numbers.into_iter().map(|it| segment[it as usize]).collect::<Vec<_>>();
            let reordered = order::topological(segment.len(), &edges).map(ops).map_err(ops)?;
            segment.copy_from_slice(&reordered);
        }
        Ok(())
    }
}

/// Returns the conflict edges within segments, sorted by segment, or `None` if the budget runs out.
fn conflicts(
    order: &Order<'_>,
    by_position: &[u32],
    segments: &Segments,
    budget: &Budget<'_>,
) -> Option<Vec<Conflict>> {
    let (run, position) = (order.run, order.position);
    let within = |op: u32| segments.of_source(run, position, op).is_some();
    let concerned = |session: &usize| run.of_session(*session).any(within);
    let sessions: Vec<usize> = (0..run.sessions()).filter(concerned).collect();
    let tools =
        || (Past::new(run, order.links, position, None), LocalSearch::new(run, order.links, position));
    let found = for_each_session(run, &sessions, tools, |tools, session| {
        near_conflicts(order, &mut tools.1, session, segments)
            .or_else(|| conflicts_of(order, &mut tools.0, session, by_position, segments, budget))
    });
    let mut all = Vec::new();
    for session in found {
        all.extend(session?);
        if all.len() as u64 * size_of::<Conflict>() as u64 > budget.memory_bytes {
            return None;
        }
    }
    let segment = |it: &Conflict| segments.of[position[it.after as usize] as usize];
    in_pool(|| all.par_sort_unstable_by_key(|it| (segment(it), *it)));
    all.dedup_by_key(|it| (it.before, it.after));
    Some(all)
}

/// Computes the conflict edges of a session like [`conflicts_of`], but with a local search from each read.
/// Returns `None` if the searches exceed their step limit.
fn near_conflicts(
    order: &Order<'_>,
    near: &mut LocalSearch<'_>,
    session: usize,
    segments: &Segments,
) -> Option<Vec<Conflict>> {
    let run = order.run;
    let mut found = Vec::new();
    near.left = run.len() / 2;
    for read in run.of_session(session) {
        let Some((after, segment)) = segments.of_source(run, order.position, read) else { continue };
        let (from, to) = segments.ranges[segment as usize];
        let cheap = near.each(read, from - 1, |op| {
            let same = run.is_write(op) && run.key[op as usize] == run.key[read as usize];
            if same && op != after && order.position[op as usize] <= to {
                found.push(Conflict { before: op, after, read });
            }
        });
        if !cheap {
            return None;
        }
    }
    found.sort_unstable();
    found.dedup_by_key(|it| (it.before, it.after));
    Some(found)
}

fn conflicts_of(
    order: &Order<'_>,
    past: &mut Past<'_>,
    session: usize,
    by_position: &[u32],
    segments: &Segments,
    budget: &Budget<'_>,
) -> Option<Vec<Conflict>> {
    let run = order.run;
    let mut found = Vec::new();
    past.begin(session);
    for op in run.of_session(session) {
        if op & 0xfff == 0 && (budget.stop)() {
            return None;
        }
        past.step(op, run.source_of(op), 0, &mut ());
        let Some((after, segment)) = segments.of_source(run, order.position, op) else { continue };
        let lasts = past.last[run.slots_of(op)].iter().filter(|last| **last > 0);
        let near = lasts.filter(|last| segments.of[**last as usize] == segment);
        let writes = near.map(|last| by_position[*last as usize - 1]).filter(|it| *it != after);
        found.extend(writes.map(|before| Conflict { before, after, read: op }));
    }
    found.sort_unstable();
    found.dedup_by_key(|it| (it.before, it.after));
    Some(found)
}

/// Builds the violation for a cycle of causal and conflict edges.
fn cyclic(order: &Order<'_>, cycle: &[u32], conflicts: &[Conflict]) -> Flaw {
    let run = order.run;
    let known: BTreeMap<(u32, u32), u32> =
        conflicts.iter().map(|it| ((it.before, it.after), it.read)).collect();
    let causal = |a: u32, b: u32| {
        run.source_of(b) == Some(a) || (run.session[a as usize] == run.session[b as usize] && a < b)
    };
    let cycle = order::shorten(run, cycle);
    let mut culprits = cycle.clone();
    let mut edges: Vec<Edge> = Vec::new();
    let mut steps: Vec<String> = Vec::new();
    for (i, from) in cycle.iter().copied().enumerate() {
        let to = cycle[(i + 1) % cycle.len()];
        if causal(from, to) {
            edges.push(edge(run, from, to));
            steps.push(format!("{} comes before {}", run.describe(from), run.describe(to)));
            continue;
        }
        let read = known.get(&(from, to)).copied().unwrap_or(to);
        culprits.push(read);
        culprits.extend(path(order, from, read));
        let why = format!("{} returned the latter with the former in its causal past", run.describe(read));
        steps.push(format!("{} must come before {}, because {why}", run.describe(from), run.describe(to)));
        let (from, to) = (run.rows[from as usize], run.rows[to as usize]);
        edges.push(Edge { from, to, kind: "ww".to_owned(), why });
    }
    Flaw {
        anomaly: "conflicting orders of writes".to_owned(),
        reason: format!("No single order of the writes explains all reads: {}.", steps.join("; ")),
        culprits: rows(run, &culprits),
        cycle: edges,
        ..Flaw::default()
    }
}

/// Returns a causal path from `write` to `read`.
fn path(order: &Order<'_>, write: u32, read: u32) -> Vec<u32> {
    let run = order.run;
    let session = run.session[read as usize] as usize;
    let mut past = Past::new(run, order.links, order.position, None);
    let mut reasons = Reasons::new(run);
    past.begin(session);
    for op in run.starts[session]..=read {
        past.step(op, run.source_of(op), 0, &mut reasons);
    }
    reasons.chain(run, write, read)
}
