//! Checks the four session guarantees: read your writes, monotonic reads, monotonic writes and writes follow
//! reads.
//!
//! Source: Terry et al., *Session guarantees for weakly consistent replicated data* (1994), restated for
//! black-box histories. Each guarantee requires certain writes to be *visible* to a read r of a process p. It
//! is violated if r returns the initial value of a key with a visible write, or a write that is *older* than
//! a visible one. A write is older than any later write to the same key in the same session. The visible
//! writes are:
//! - Read your writes: the earlier writes of p. For this guarantee, a write w of another session is also
//!   older than p's own write w1 if, before w1, p had read w or a later write (to any key) of that session.
//! - Monotonic reads: the writes that earlier reads of p returned.
//! - Monotonic writes: the writes that precede, in their own session, a write that p has read, at r or
//!   earlier.
//! - Writes follow reads: for each write that p has read, at r or earlier, the writes that its session had
//!   read before it.
//!
//! Concurrent writes of different sessions are unordered, so a process may alternate between their values.
//! Plain causal consistency allows that too, and implies all four guarantees. PRAM implies the first three.
//!
//! The first three take O(n), plus O(log n) per read for read your writes, and O(writers of the key) per read
//! of an initial value. Writes follow reads takes O(n · processes) cheap steps.
use super::reads_from::{Finding, INITIAL, NONE, Run, check_run, for_each_session};
use super::{Budget, Error, History, Model, Verdict, Witness};

mod explain;
#[cfg(test)]
mod tests;

/// Checks a history of reads and writes against a session guarantee.
///
/// # Errors
/// Returns [`Error::UnknownKind`] for operations other than reads and writes, and [`Error::NotDefined`] for
/// other models.
pub fn check(history: &History, model: Model, budget: &Budget<'_>) -> Result<Verdict, Error> {
    let rule: Rule = match model {
        Model::ReadYourWrites => |it, op| it.read_your_writes(op),
        Model::MonotonicReads => |it, op| it.monotonic_reads(op),
        Model::MonotonicWrites => |it, op| it.monotonic_writes(op),
        Model::WritesFollowReads => |it, op| it.writes_follow_reads(op),
        _ => {
            return Err(Error::NotDefined {
                model,
                what: "the checker of session guarantees".to_owned(),
                hint:
                    "it supports read-your-writes, monotonic-reads, monotonic-writes and writes-follow-reads"
                        .to_owned(),
            });
        }
    };
    check_run(history, model, "visible writes of each session (Terry et al. 1994)", budget, |run| {
        check_guarantee(run, model, rule, budget)
    })
}

/// Updates the visible writes with the next operation of the process. Returns `true` if that operation is a
/// read that violates the guarantee.
type Rule = fn(&mut Visibility<'_>, u32) -> bool;

fn check_guarantee(run: &Run<'_>, model: Model, rule: Rule, budget: &Budget<'_>) -> Finding {
    let writes = Writes::of(run);
    let sessions: Vec<usize> = (0..run.sessions()).collect();
    let tools = || Visibility::new(run, &writes);
    let found = for_each_session(run, &sessions, tools, |visibility, session| {
        visibility.reset();
        for op in run.of_session(session) {
            if op & 0xfff == 0 && (budget.stop)() {
                return None;
            }
            if rule(visibility, op) {
                return Some(Some(op));
            }
        }
        Some(None)
    });
    let mut flaws = Vec::new();
    for session in found {
        flaws.extend(session?);
    }
    let first = flaws.into_iter().min_by_key(|read| run.position[*read as usize]);
    Some(match first {
        None => Ok(Witness::Absence),
        Some(read) => Err(Box::new(explain::explain(run, model, read))),
    })
}

/// A linked list of the writes in each slot (pair of key and session).
struct Writes {
    /// For each write, the next write of its session to the same key, or [`NONE`].
    next: Vec<u32>,
    /// The first write of each slot.
    first: Vec<u32>,
}

impl Writes {
    fn of(run: &Run<'_>) -> Self {
        let slots = run.slots.last().map_or(0, |it| *it as usize);
        let (mut next, mut first) = (vec![NONE; run.len()], vec![NONE; slots]);
        for op in (0..run.len()).rev().filter(|op| run.is_write(*op as u32)) {
            let slot = run.slot[op] as usize;
            next[op] = first[slot];
            first[slot] = op as u32;
        }
        Self { next, first }
    }
}

/// The writes that must be visible to one process.
struct Visibility<'r> {
    run: &'r Run<'r>,
    writes: &'r Writes,
    /// For each slot (pair of key and session), the index of its last visible write plus one, or 0 if there
    /// is none.
    slots: Vec<u32>,
    /// For each key, whether any write to it is visible, and the index of the process's own last write to it
    /// plus one (0 if there is none).
    keys: Vec<(bool, u32)>,
    /// For each session, the reads by which the process reached ever later writes of that session, as (index
    /// of the read, index of the write plus one) in ascending order.
    read: Vec<Vec<(u32, u32)>>,
    touched: Vec<u32>,
    read_from: Vec<u32>,
}

impl<'r> Visibility<'r> {
    fn new(run: &'r Run<'r>, writes: &'r Writes) -> Self {
        Self {
            run,
            writes,
            slots: vec![0; writes.first.len()],
            keys: vec![(false, 0); run.slots.len()],
            read: vec![Vec::new(); run.sessions()],
            touched: vec![],
            read_from: vec![],
        }
    }

    fn reset(&mut self) {
        for write in self.touched.drain(..) {
            self.slots[self.run.slot[write as usize] as usize] = 0;
            self.keys[self.run.key[write as usize] as usize] = (false, 0);
        }
        self.read_from.drain(..).for_each(|session| self.read[session as usize].clear());
    }

    fn make_visible(&mut self, write: u32) {
        let known = &mut self.slots[self.run.slot[write as usize] as usize];
        if *known <= write {
            *known = write + 1;
            self.keys[self.run.key[write as usize] as usize].0 = true;
            self.touched.push(write);
        }
    }

    /// Returns `true` if `read` returned the initial value or a write although a newer write is visible.
    fn is_stale(&self, read: u32) -> bool {
        match self.run.source_of(read) {
            Some(source) => self.slots[self.run.slot[source as usize] as usize] > source + 1,
            None => self.reads_initial(read) && self.keys[self.run.key[read as usize] as usize].0,
        }
    }

    fn reads_initial(&self, op: u32) -> bool {
        self.run.source[op as usize] == INITIAL
    }

    /// Records that `read` returned `source`. Returns one plus the index of the latest write of the source's
    /// session that the process had read before, or 0 if there is none.
    fn advance(&mut self, read: u32, source: u32) -> u32 {
        let session = self.run.session[source as usize];
        let reads = &mut self.read[session as usize];
        let before = reads.last().map_or(0, |it| it.1);
        if reads.is_empty() {
            self.read_from.push(session);
        }
        if source >= before {
            reads.push((read, source + 1));
        }
        before
    }

    fn read_your_writes(&mut self, op: u32) -> bool {
        let run = self.run;
        let key = run.key[op as usize] as usize;
        if run.is_write(op) {
            self.make_visible(op);
            self.keys[key].1 = op + 1;
            return false;
        }
        let Some(source) = run.source_of(op) else { return self.is_stale(op) };
        let own = self.keys[key].1;
        let reads = &self.read[run.session[source as usize] as usize];
        let earlier = reads.partition_point(|it| it.0 + 1 < own);
        let foreign = run.session[source as usize] != run.session[op as usize];
        let replaced = foreign && earlier > 0 && reads[earlier - 1].1 > source;
        let stale = self.is_stale(op);
        self.advance(op, source);
        stale || replaced
    }

    fn monotonic_reads(&mut self, op: u32) -> bool {
        let stale = self.is_stale(op);
        if let Some(source) = self.run.source_of(op) {
            self.make_visible(source);
        }
        stale
    }

    fn monotonic_writes(&mut self, op: u32) -> bool {
        let run = self.run;
        let until = |it: &Self, session: u32| it.read[session as usize].last().map_or(0, |it| it.1);
        if let Some(source) = run.source_of(op) {
            self.advance(op, source);
            let next = self.writes.next[source as usize];
            return next != NONE && next + 1 < until(self, run.session[source as usize]);
        }
        let mut firsts = self.writes.first[run.slots_of(op)].iter();
        self.reads_initial(op) && firsts.any(|first| *first + 1 < until(self, run.session[*first as usize]))
    }

    fn writes_follow_reads(&mut self, op: u32) -> bool {
        let run = self.run;
        if let Some(source) = run.source_of(op) {
            let session = run.session[source as usize] as usize;
            let from = self.advance(op, source).max(run.starts[session]);
            for other in from..source {
                if let Some(known) = run.source_of(other) {
                    self.make_visible(known);
                }
            }
        }
        self.is_stale(op)
    }
}
