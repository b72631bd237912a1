//! A heuristic total order of all operations, which explains most reads without further work.
//!
//! The heuristic is the linearizability test of Gibbons and Korach (*Testing shared memories*, 1997). The
//! zone of a write lies between the earliest completion and the latest invocation among the write and its
//! reads. If the zone runs forward in time, the write is placed at its start. If it runs backward, all these
//! operations are pending throughout it, so the write is placed anywhere in it outside the forward zones. In
//! a linearizable history, every read then returns the latest write, and the check is complete. In other
//! histories, most reads do.
use distlab_sim::parallel;

use super::super::history::NEVER;
use super::build::group;
use super::run::{INITIAL, NONE, Run};

/// Returns the position of each operation in the heuristic order, starting at 1. The order respects sessions,
/// and each read follows its source. Returns `None` if a read completed before its source was invoked. Takes
/// O(n log n).
pub(crate) fn positions(run: &Run<'_>) -> Option<Vec<u32>> {
    let zones = Zones::of(run)?;
    let points = zones.points(run);
    let moment = |op: usize| -> (u32, u64) {
        if run.is_write(op as u32) {
            return points[op];
        }
        let invoked = run.history.invoked[run.rows[op] as usize];
        match run.source_of(op as u32).map(|source| points[source as usize]) {
            Some((point, rank)) if point >= invoked => (point, rank | 1),
            _ => (invoked, 1),
        }
    };
    let mut keys: Vec<(u32, u64, u32)> = Vec::with_capacity(run.len());
    keys.extend((0..run.len()).map(|op| {
        let (point, rank) = moment(op);
        (point, rank, op as u32)
    }));
    if keys.len() < 1 << 13 {
        keys.sort_unstable()
    } else {
        parallel::sort(&mut keys)
    }
    let mut position = vec![0; run.len()];
    keys.iter().zip(1..).for_each(|((_, _, op), at)| position[*op as usize] = at);
    Some(position)
}

/// The zone of each write: the earliest completion and the latest invocation among the write and its reads.
struct Zones {
    first_end: Vec<u32>,
    last_begin: Vec<u32>,
}

impl Zones {
    fn of(run: &Run<'_>) -> Option<Self> {
        let column = |column: &[u32]| run.rows.iter().map(|row| column[*row as usize]).collect::<Vec<_>>();
        let (invoked, completed) = (column(&run.history.invoked), column(&run.history.completed));
        let (mut first_end, mut last_begin) = (completed.clone(), invoked.clone());
        for op in 0..run.len() {
            if let Some(source) = run.source_of(op as u32) {
                if invoked[source as usize] > completed[op] {
                    return None;
                }
                let end = &mut first_end[source as usize];
                *end = completed[op].min(*end);
                let begin = &mut last_begin[source as usize];
                *begin = invoked[op].max(*begin);
            }
        }
        Some(Self { first_end, last_begin })
    }

    /// Returns for each write its linearization point, and an even rank that breaks ties at the same point.
    fn points(&self, run: &Run<'_>) -> Vec<(u32, u64)> {
        let mut points = vec![(0, 0); run.len()];
        let (order, starts) = group(&run.key, run.slots.len() - 1);
        let mut forward: Vec<(u32, u32)> = Vec::new();
        for key in starts.windows(2) {
            let ops = &order[key[0] as usize..key[1] as usize];
            let writes = ops.iter().map(|op| *op as usize).filter(|op| run.is_write(*op as u32));
            forward.clear();
            let zones = writes.clone().map(|op| (self.first_end[op], self.last_begin[op]));
            forward.extend(zones.filter(|(end, begin)| end < begin));
            forward.sort_unstable();
            for op in writes {
                points[op] = self.point(op, &forward);
            }
        }
        points
    }

    fn point(&self, op: usize, forward: &[(u32, u32)]) -> (u32, u64) {
        let (end, begin) = (self.first_end[op], self.last_begin[op]);
        if end < begin || end == NEVER {
            return (end, 0);
        }
        let around = forward.partition_point(|zone| zone.0 < begin).checked_sub(1).map(|it| forward[it]);
        match around {
            Some((_, after)) if begin < after && after < end => (after, 2 * (u64::from(begin) + 1)),
            _ => (begin, 0),
        }
    }
}

/// The order of the writes to each key within a total order of all operations.
pub(crate) struct NextWrites {
    /// For each write, the position of the next write to its key, or [`NONE`].
    next: Vec<u32>,
    /// For each key, the position of its first write.
    first: Vec<u32>,
}

impl NextWrites {
    /// Builds the table from the operations in total order.
    pub fn of(run: &Run<'_>, by_position: &[u32]) -> Self {
        let mut next = vec![NONE; run.len()];
        let mut first = vec![NONE; run.slots.len()];
        for (index, op) in by_position.iter().enumerate().rev() {
            if !run.is_write(*op) {
                continue;
            }
            let first = &mut first[run.key[*op as usize] as usize];
            next[*op as usize] = *first;
            *first = index as u32 + 1;
        }
        Self { next, first }
    }

    /// Returns the position of the first write to the key of `read` after `source`, or [`NONE`].
    pub fn after(&self, run: &Run<'_>, read: u32, source: u32) -> u32 {
        if source == INITIAL {
            self.first[run.key[read as usize] as usize]
        } else {
            self.next[source as usize]
        }
    }

    /// Returns `true` if every read returns the latest write before it in the total order.
    pub fn explains_all(&self, run: &Run<'_>, position: &[u32]) -> bool {
        (0..run.len() as u32)
            .filter(|op| run.is_known_read(*op))
            .all(|read| position[read as usize] < self.after(run, read, run.source[read as usize]))
    }

    /// Returns `true` if the reads of a session can be legally inserted into the order of the writes, each as
    /// early as session order allows.
    pub fn explains(&self, run: &Run<'_>, position: &[u32], session: usize) -> bool {
        let mut now = 0;
        run.of_session(session).all(|op| {
            if run.is_write(op) {
                let early = now >= position[op as usize];
                now = position[op as usize].max(now);
                return !early;
            } else if run.is_known_read(op) {
                let source = run.source[op as usize];
                let write = if source == INITIAL { 0 } else { position[source as usize] };
                now = write.max(now);
                return now < self.after(run, op, source);
            }
            true
        })
    }

    /// Returns the view of a session: all writes in order, with its reads inserted as in
    /// [`NextWrites::explains`].
    pub fn view(&self, run: &Run<'_>, position: &[u32], by_position: &[u32], session: usize) -> Vec<u32> {
        let mut now = 0;
        let mut reads: Vec<(u32, u32)> = Vec::new();
        for op in run.of_session(session) {
            let from = if run.is_write(op) { Some(op) } else { run.source_of(op) };
            now = from.map_or(0, |write| position[write as usize]).max(now);
            reads.extend((!run.is_write(op)).then_some((now, op)));
        }
        let writes = by_position.iter().copied().filter(|op| run.is_write(*op));
        let mut view: Vec<(u32, u32)> = writes.map(|op| (position[op as usize], op)).chain(reads).collect();
        view.sort_by_key(|it| it.0);
        view.into_iter().map(|(_, op)| op).collect()
    }
}
