//! Constructs the view of one process by saturation: adds the orderings that its reads force, up to a fixed
//! point.
use super::super::Budget;
use super::super::reads_from::order;
use super::super::reads_from::past::{FLAG, Observer, Past, stamp};
use super::super::reads_from::{INITIAL, NONE, Run};

/// The result of constructing a view.
pub(super) enum View {
    /// An order of all writes and the process's own reads. Empty if no witness was requested.
    Possible(Vec<u32>),
    Impossible,
    OutOfBudget,
}

/// An ordering that a read forces in the view: `before` must precede `after`, which `read` returned.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Forced {
    pub after: u32,
    pub before: u32,
    pub read: u32,
}

/// The segment in which each operation was added to the past, and the forced predecessors of each write.
pub(super) struct Entries {
    /// For each operation, its segment: the index (from 1) of the process's own operation that brought it
    /// into the past, or 0 if it is not in the past.
    pub segment: Vec<u32>,
    /// The forced pairs, sorted.
    pub forced: Vec<Forced>,
    /// One bit per operation, set if it is the later write of a forced pair.
    bits: Vec<u64>,
}

impl Entries {
    pub fn new(count: usize) -> Self {
        Self { segment: vec![0; count], forced: vec![], bits: vec![0; count / 64 + 1] }
    }

    fn clear(&mut self) {
        self.forced.drain(..).for_each(|it| self.bits[it.after as usize / 64] = 0);
    }

    pub fn force(&mut self, new_pairs: &mut Vec<Forced>) {
        new_pairs.iter().for_each(|it| self.bits[it.after as usize / 64] |= 1 << (it.after % 64));
        self.forced.append(new_pairs);
        self.forced.sort_unstable();
        self.forced.dedup_by_key(|it| (it.after, it.before));
    }
}

impl Observer for Entries {
    fn on_add(&mut self, op: u32, segment: u32, stack: &mut Vec<(u32, u32)>) {
        self.segment[op as usize] = segment;
        if self.bits[op as usize / 64] >> (op % 64) & 1 == 1 {
            let first = self.forced.partition_point(|it| it.after < op);
            let segment_pairs = self.forced[first..].iter().take_while(|it| it.after == op);
            stack.extend(segment_pairs.map(|it| (it.before, op)));
        }
    }
}

/// Reusable state for constructing the view of one process after another.
pub(super) struct Saturation<'r> {
    run: &'r Run<'r>,
    position: &'r [u32],
    by_position: &'r [u32],
    past: Past<'r>,
    entries: Entries,
}

/// The result of one round over the reads of a process.
enum Round {
    Impossible,
    /// These new pairs enlarge some past, so another round is needed.
    Grow(Vec<Forced>),
    /// The fixed point is reached. The listed segments contain misordered pairs.
    FixedPoint(Vec<u32>),
    OutOfBudget,
}

impl<'r> Saturation<'r> {
    pub fn new(run: &'r Run<'r>, links: &'r [u32], position: &'r [u32], by_position: &'r [u32]) -> Self {
        Self {
            run,
            position,
            by_position,
            past: Past::new(run, links, position, None),
            entries: Entries::new(run.len()),
        }
    }

    /// Constructs the view of a session. Returns its order only if `wanted` is set.
    pub fn view(&mut self, session: usize, wanted: bool, budget: &Budget<'_>) -> View {
        self.entries.clear();
        let misordered = loop {
            self.entries.segment.fill(0);
            match self.round(session, budget) {
                Round::Impossible => return View::Impossible,
                Round::OutOfBudget => return View::OutOfBudget,
                Round::Grow(mut new_pairs) => self.entries.force(&mut new_pairs),
                Round::FixedPoint(misordered) => break misordered,
            }
        };
        let mut sorted = Vec::new();
        if !misordered.is_empty() {
            let pairs = self.pairs_within(session, &misordered);
            let mut rest = &pairs[..];
            let members = members(self.run, self.position, &self.entries, session, &misordered);
            for (segment, ops) in misordered.into_iter().zip(members) {
                let segment_pairs = take_segment(&self.entries, &mut rest, segment);
                match self.sort(&ops, segment_pairs) {
                    Some(order) => sorted.push((segment, order)),
                    None => return View::Impossible,
                }
            }
        }
        View::Possible(if wanted { self.order(session, &sorted) } else { vec![] })
    }

    fn round(&mut self, session: usize, budget: &Budget<'_>) -> Round {
        let run = self.run;
        let (mut new_pairs, mut misordered) = (Vec::new(), Vec::new());
        self.past.begin(session);
        for (op, segment) in run.of_session(session).zip(1..) {
            if op & 0xfff == 0 && (budget.stop)() {
                return Round::OutOfBudget;
            }
            self.past.step(op, run.source_of(op), segment, &mut self.entries);
            if self.past.from_the_future.is_some() {
                return Round::Impossible;
            }
            if !run.is_known_read(op) {
                continue;
            }
            let lasts = &self.past.last[run.slots_of(op)];
            let source = run.source[op as usize];
            if source == INITIAL {
                if lasts.iter().any(|last| *last > 0) {
                    return Round::Impossible;
                }
                continue;
            }
            let entered = self.entries.segment[source as usize];
            let floor = stamp(entered, self.position[source as usize]);
            if lasts.iter().all(|last| *last <= floor) {
                continue;
            }
            for last in lasts.iter().filter(|last| **last > floor) {
                let before = self.by_position[*last as u32 as usize - 1];
                if (last >> 32) as u32 > entered {
                    new_pairs.push(Forced { after: source, before, read: op });
                } else {
                    misordered.push(entered);
                }
            }
        }
        if !new_pairs.is_empty() {
            return Round::Grow(new_pairs);
        }
        misordered.sort_unstable();
        misordered.dedup();
        Round::FixedPoint(misordered)
    }

    /// Returns all forced pairs whose writes are both in one of `segments`, sorted by segment.
    fn pairs_within(&mut self, session: usize, segments: &[u32]) -> Vec<Forced> {
        let run = self.run;
        let mut pairs = Vec::new();
        self.past.begin(session);
        for (op, segment) in run.of_session(session).zip(1..) {
            self.past.step(op, run.source_of(op), segment, &mut self.entries);
            let Some(after) = run.source_of(op) else { continue };
            let entered = self.entries.segment[after as usize];
            if segments.binary_search(&entered).is_err() {
                continue;
            }
            let lasts = self.past.last[run.slots_of(op)].iter();
            let near = lasts.filter(|last| (**last >> 32) as u32 == entered);
            let writes =
                near.map(|last| self.by_position[*last as u32 as usize - 1]).filter(|it| *it != after);
            pairs.extend(writes.map(|before| Forced { after, before, read: op }));
        }
        pairs.sort_unstable_by_key(|it| (self.entries.segment[it.after as usize], *it));
        pairs.dedup_by_key(|it| (it.after, it.before));
        pairs
    }
}

impl Saturation<'_> {
    /// Sorts the operations of a segment to respect all forced pairs. Returns `None` if they form a cycle.
    fn sort(&self, ops: &[u32], pairs: &[Forced]) -> Option<Vec<u32>> {
        let edges = edges_within(self.run, self.past.links(), ops, pairs);
        let sorted = order::topological(ops.len(), &edges).ok()?;
        Some(sorted.into_iter().map(|index| ops[index as usize]).collect())
    }

    /// Returns all writes and the process's own reads, ordered by segment and then by position. Within the
    /// segments listed in `sorted`, the order given there is used instead.
    fn order(&self, session: usize, sorted: &[(u32, Vec<u32>)]) -> Vec<u32> {
        let own = self.run.of_session(session);
        let mut order: Vec<(u64, u32)> = Vec::new();
        for op in 0..self.run.len() as u32 {
            let segment = self.entries.segment[op as usize];
            let own_read = own.contains(&op) && !self.run.is_write(op);
            if !own_read && !self.run.is_write(op) {
                continue;
            }
            let entered = if segment == 0 { u32::MAX } else { segment };
            let position = if own_read { u32::MAX } else { self.position[op as usize] };
            order.push((stamp(entered, position), op));
        }
        order.sort_unstable();
        for (segment, ops) in sorted {
            let from = order.partition_point(|it| it.0 < stamp(*segment, 0));
            let view = ops.iter().filter(|op| self.run.is_write(**op) || own.contains(op));
            order[from..].iter_mut().zip(view).for_each(|(position, op)| position.1 = *op);
        }
        order.into_iter().map(|(_, op)| op).collect()
    }
}

/// Returns the operations of each of `segments`, which must be ascending. They are sorted by position, with
/// the process's own read last.
pub(super) fn members(
    run: &Run<'_>,
    position: &[u32],
    entries: &Entries,
    own: usize,
    segments: &[u32],
) -> Vec<Vec<u32>> {
    let mut index = vec![NONE; segments.last().map_or(0, |it| *it as usize) + 1];
    segments.iter().zip(0..).for_each(|(segment, at)| index[*segment as usize] = at);
    let mut members = vec![Vec::new(); segments.len()];
    for (op, segment) in entries.segment.iter().enumerate() {
        if let Some(at) = index.get(*segment as usize).filter(|at| **at != NONE) {
            members[*at as usize].push(op as u32);
        }
    }
    let last = |op: u32| run.session[op as usize] as usize == own && !run.is_write(op);
    for ops in &mut members {
        ops.sort_unstable_by_key(|op| (last(*op), position[*op as usize]));
    }
    members
}

/// Splits the pairs of `segment` off the front of `rest`, which is sorted by segment.
pub(super) fn take_segment<'p>(entries: &Entries, rest: &mut &'p [Forced], segment: u32) -> &'p [Forced] {
    let count = rest.partition_point(|it| entries.segment[it.after as usize] <= segment);
    let (segment_pairs, others) = rest.split_at(count);
    *rest = others;
    segment_pairs
}

/// Returns the ordering constraints among `ops`, as pairs of indices into `ops`: session order, the
/// dependencies in `links`, and the forced orders in `pairs`.
pub(super) fn edges_within(run: &Run<'_>, links: &[u32], ops: &[u32], pairs: &[Forced]) -> Vec<(u32, u32)> {
    let mut sorted: Vec<(u32, u32)> = ops.iter().copied().zip(0..).collect();
    sorted.sort_unstable();
    let find = |op: u32| sorted.binary_search_by_key(&op, |it| it.0).ok().map(|at| sorted[at].1);
    let mut edges = Vec::new();
    for (op, index) in &sorted {
        let first = run.starts[run.session[*op as usize] as usize] == *op;
        let previous = if first { None } else { find(op - 1) };
        let link = links[*op as usize];
        let linked = if link & FLAG != 0 && link != NONE { find(link & !FLAG) } else { None };
        edges.extend(previous.into_iter().chain(linked).map(|it| (it, *index)));
    }
    edges.extend(pairs.iter().filter_map(|it| Some((find(it.before)?, find(it.after)?))));
    edges
}
