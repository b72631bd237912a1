//! Finds reads of values that were overwritten in the reader's causal past.
//!
//! A write w is *hidden* from a read if the read's past contains another write to the same key that has w in
//! its own past. Only the last such write of each session needs to be considered.
//!
//! A read is cleared at once if no other write to its key lies between it and its source in a total order
//! that extends the causal order. The remaining reads are examined by a local search while that is cheap, and
//! otherwise by two passes over the history per process. The first pass collects pairs of writes in which one
//! may hide the other. The second, run for the process of the later write, decides each pair.
use distlab_sim::parallel;

use super::super::Budget;
use super::for_each_session;
use super::local_search::LocalSearch;
use super::past::{Past, Pushes, Reasons};
use super::points::NextWrites;
use super::run::{INITIAL, NONE, Run};

/// The happens-before relation of the operations in `run`, with a total order that extends it.
#[derive(Clone, Copy)]
pub(crate) struct Order<'r> {
    pub run: &'r Run<'r>,
    /// For each operation, its dependency besides session order, encoded as described in [`super::past`].
    pub links: &'r [u32],
    /// The position of each operation in a total order that respects sessions and links.
    pub position: &'r [u32],
    pub pushes: Option<&'r Pushes>,
    /// For each write, the next write to its key in that total order.
    pub next_writes: &'r NextWrites,
}

/// The scratch state of one worker.
type Scratch<'r> = (Past<'r>, LocalSearch<'r>);

/// A possible overwrite: `read` may have read from `hidden`, and another write to the key in its past, at
/// position `over`, may hide that write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct PossibleOverwrite {
    pub over: u32,
    pub hidden: u32,
    pub read: u32,
}

/// Evidence that a write is hidden from a read.
pub(crate) struct Proof {
    /// The overwriting write.
    pub over: u32,
    /// A causal path from `over` to the read.
    pub to_read: Vec<u32>,
    /// A causal path from the hidden write to `over`. Empty if the initial value is hidden.
    pub to_over: Vec<u32>,
}

impl<'r> Order<'r> {
    /// Searches for a read whose candidate writes are all hidden, and returns the earliest one as the error.
    /// If there is none, returns the possible overwrites that were examined. Returns `None` if the budget
    /// runs out.
    ///
    /// Takes O(n · processes) steps in the worst case.
    pub fn hidden<'c, C>(
        &self,
        candidates: C,
        budget: &Budget<'_>,
    ) -> Option<Result<Vec<PossibleOverwrite>, u32>>
    where
        C: Fn(u32) -> &'c [u32] + Sync,
    {
        let open = |op: u32| !candidates(op).is_empty() && !self.settled(op, candidates(op));
        let reads = |session: &usize| self.run.of_session(*session).any(open);
        let readers: Vec<usize> = (0..self.run.sessions()).filter(reads).collect();
        let scanned = for_each_session(
            self.run,
            &readers,
            || self.tools(),
            |tools, session| {
                self.scan_near(&mut tools.1, session, &candidates)
                    .map(Some)
                    .unwrap_or_else(|| self.scan(&mut tools.0, session, &candidates, budget))
            },
        );
        let position = |read: &u32| self.run.position[*read as usize];
        let mut overwrites = Vec::new();
        let mut flaw: Option<u32> = None;
        for session in scanned {
            let (found, violated) = session?;
            flaw = flaw.into_iter().chain(violated).min_by_key(position);
            overwrites.extend(found);
            if overwrites.len() as u64 * size_of::<PossibleOverwrite>() as u64 > budget.memory_bytes {
                return None;
            }
        }
        if let Some(read) = flaw {
            return Some(Err(read));
        }
        parallel::sort(&mut overwrites);
        let confirmed = self.decide(&overwrites, budget)?;
        if confirmed.contains(&true) {
            let all = overwrites
                .iter()
                .zip(&confirmed)
                .map(|(overwrite, confirmed)| (overwrite.read, overwrite.hidden, *confirmed))
                .collect();
            if let Some(read) = without_candidate(all).into_iter().min_by_key(position) {
                return Some(Err(read));
            }
        }
        Some(Ok(overwrites))
    }

    fn past(&self) -> Past<'r> {
        Past::new(self.run, self.links, self.position, self.pushes)
    }

    fn tools(&self) -> Scratch<'r> {
        (self.past(), LocalSearch::new(self.run, self.links, self.position))
    }

    /// Returns `true` if, for some candidate, no write to the key lies between it and the read in the total
    /// order.
    fn settled(&self, read: u32, candidates: &[u32]) -> bool {
        let position = self.position[read as usize];
        candidates.iter().any(|write| position < self.next_writes.after(self.run, read, *write))
    }

    /// Computes the same result as [`Order::scan`] with a local search from each read: the possible
    /// overwrites of the session, and its first read whose candidates are all hidden. Returns `None` if the
    /// local search does not apply or exceeds its step limit.
    fn scan_near<'c, C>(
        &self,
        near: &mut LocalSearch<'_>,
        session: usize,
        candidates: &C,
    ) -> Option<(Vec<PossibleOverwrite>, Option<u32>)>
    where
        C: Fn(u32) -> &'c [u32],
    {
        let mut overwrites = Vec::new();
        if self.pushes.is_some() {
            return None;
        }
        near.left = self.run.len() / 2;
        for read in self.run.of_session(session) {
            let writes = candidates(read);
            if !writes.is_empty()
                && !self.settled(read, writes)
                && !self.allows_near(near, read, writes, &mut overwrites)?
            {
                return Some((overwrites, Some(read)));
            }
        }
        Some((overwrites, None))
    }

    /// Computes the same result as [`Order::allows`] with a local search. Returns `None` if the search
    /// exceeds its limit.
    fn allows_near(
        &self,
        near: &mut LocalSearch<'_>,
        read: u32,
        candidates: &[u32],
        overwrites: &mut Vec<PossibleOverwrite>,
    ) -> Option<bool> {
        let run = self.run;
        let start = overwrites.len();
        for write in candidates.iter().copied() {
            let first = self.next_writes.after(run, read, write);
            let slot = if write == INITIAL { NONE } else { run.slot[write as usize] };
            let (mut safe, mut hidden, before) = (true, false, overwrites.len());
            let cheap = near.each(read, first - 1, |op| {
                if run.is_write(op) && run.key[op as usize] == run.key[read as usize] {
                    safe = false;
                    hidden |= slot == NONE || run.slot[op as usize] == slot;
                    overwrites.push(PossibleOverwrite {
                        over: self.position[op as usize],
                        hidden: write,
                        read,
                    });
                }
            });
            if !cheap {
                return None;
            }
            if safe {
                overwrites.truncate(start);
                return Some(true);
            }
            if hidden {
                overwrites.truncate(before);
            }
        }
        Some(overwrites.len() > start)
    }

    /// Computes the same result as [`Order::decide_in`] with a local search for each pair: the indices of the
    /// confirmed overwrites. Returns `None` if the local search does not apply or exceeds its step limit.
    fn decide_near(&self, near: &mut LocalSearch<'_>, group: &[(u32, u32, usize)]) -> Option<Vec<usize>> {
        let mut confirmed = Vec::new();
        if self.pushes.is_some() {
            return None;
        }
        near.left = self.run.len() / 2;
        for (over, hidden, index) in group {
            let mut found = false;
            if !near.each(*over, self.position[*hidden as usize] - 1, |op| found |= op == *hidden) {
                return None;
            }
            confirmed.extend(found.then_some(*index));
        }
        Some(confirmed)
    }

    fn scan<'c, C>(
        &self,
        past: &mut Past<'_>,
        session: usize,
        candidates: &C,
        budget: &Budget<'_>,
    ) -> Option<(Vec<PossibleOverwrite>, Option<u32>)>
    where
        C: Fn(u32) -> &'c [u32],
    {
        let mut overwrites = Vec::new();
        let ops = self.run.of_session(session);
        past.begin(session);
        for op in ops {
            if op & 0xfff == 0 && (budget.stop)() {
                return None;
            }
            past.step(op, self.run.source_of(op), 0, &mut ());
            if !self.allows(past, op, candidates(op), &mut overwrites) {
                return Some((overwrites, Some(op)));
            }
        }
        Some((overwrites, None))
    }

    /// Returns `false` if every candidate is certainly hidden from the read. Otherwise adds to `overwrites` the
    /// possible overwrites that remain to be decided.
    fn allows(
        &self,
        past: &Past<'_>,
        read: u32,
        candidates: &[u32],
        overwrites: &mut Vec<PossibleOverwrite>,
    ) -> bool {
        let start = overwrites.len();
        let slots = self.run.slots_of(read);
        for write in candidates {
            let floor = if *write == INITIAL { 0 } else { u64::from(self.position[*write as usize]) };
            if past.last[slots.clone()].iter().all(|last| *last <= floor) {
                overwrites.truncate(start);
                return true;
            }
            if *write == INITIAL || past.last[self.run.slot[*write as usize] as usize] > floor {
                continue;
            }
            let later = past.last[slots.clone()].iter().filter(|last| **last > floor);
            overwrites.extend(later.map(|last| PossibleOverwrite {
                over: *last as u32,
                hidden: *write,
                read,
            }));
        }
        candidates.is_empty() || overwrites.len() > start
    }

    /// Returns for each possible overwrite whether the `hidden` write is in the past of the other write.
    /// `overwrites` must be sorted.
    fn decide(&self, overwrites: &[PossibleOverwrite], budget: &Budget<'_>) -> Option<Vec<bool>> {
        let order = if overwrites.is_empty() { vec![] } else { self.run.by_position(self.position) };
        let session =
            |overwrite: &PossibleOverwrite| self.run.session[order[overwrite.over as usize - 1] as usize];
        let mut groups: Vec<Vec<(u32, u32, usize)>> = vec![Vec::new(); self.run.sessions()];
        for (index, overwrite) in overwrites.iter().enumerate() {
            groups[session(overwrite) as usize].push((
                order[overwrite.over as usize - 1],
                overwrite.hidden,
                index,
            ));
        }
        let concerned: Vec<usize> = (0..groups.len()).filter(|it| !groups[*it].is_empty()).collect();
        let decided = for_each_session(
            self.run,
            &concerned,
            || self.tools(),
            |tools, session| {
                let group = &groups[session];
                self.decide_near(&mut tools.1, group)
                    .or_else(|| self.decide_in(&mut tools.0, session, group, budget))
            },
        );
        let mut confirmed = vec![false; overwrites.len()];
        for group in decided {
            group?.into_iter().for_each(|index| confirmed[index] = true);
        }
        Some(confirmed)
    }

    fn decide_in(
        &self,
        past: &mut Past<'_>,
        session: usize,
        group: &[(u32, u32, usize)],
        budget: &Budget<'_>,
    ) -> Option<Vec<usize>> {
        let mut confirmed = Vec::new();
        let mut rest = group.iter().peekable();
        past.begin(session);
        for op in self.run.of_session(session) {
            if rest.peek().is_none() {
                break;
            }
            if op & 0xfff == 0 && (budget.stop)() {
                return None;
            }
            past.step(op, self.run.source_of(op), 0, &mut ());
            while let Some((_, hidden, index)) = rest.next_if(|it| it.0 == op) {
                if *hidden < past.frontier[self.run.session[*hidden as usize] as usize] {
                    confirmed.push(*index);
                }
            }
        }
        Some(confirmed)
    }

    /// Returns evidence that `candidate` is hidden from `read`, or `None` if it is not. Takes O(n · writers
    /// of the key).
    pub fn prove(&self, read: u32, candidate: u32) -> Option<Proof> {
        let (past, reasons) = self.past_of(read);
        let order = self.run.by_position(self.position);
        let floor = if candidate == INITIAL { 0 } else { u64::from(self.position[candidate as usize]) };
        for last in &past.last[self.run.slots_of(read)] {
            if *last <= floor {
                continue;
            }
            let over = order[*last as usize - 1];
            let to_read = reasons.chain(self.run, over, read);
            if candidate == INITIAL {
                return Some(Proof { over, to_read, to_over: vec![] });
            }
            let (past, reasons) = self.past_of(over);
            if candidate < past.frontier[self.run.session[candidate as usize] as usize] {
                return Some(Proof { over, to_read, to_over: reasons.chain(self.run, candidate, over) });
            }
        }
        None
    }

    fn past_of(&self, op: u32) -> (Past<'r>, Reasons) {
        let (mut past, mut reasons) = (self.past(), Reasons::new(self.run));
        let session = self.run.session[op as usize] as usize;
        past.begin(session);
        for own in self.run.starts[session]..=op {
            past.step(own, self.run.source_of(own), 0, &mut reasons);
        }
        (past, reasons)
    }
}

/// Returns the reads whose candidates are all hidden. The input is (read, candidate, is hidden).
fn without_candidate(mut all: Vec<(u32, u32, bool)>) -> Vec<u32> {
    all.sort_unstable();
    let hidden = |candidate: &[(u32, u32, bool)]| candidate.iter().any(|it| it.2);
    all.chunk_by(|a, b| a.0 == b.0)
        .filter(|read| read.chunk_by(|a, b| a.1 == b.1).all(hidden))
        .map(|read| read[0].0)
        .collect()
}
