//! Checks eager and lazy release consistency of reads and writes that are synchronized by locks (lecture notes
//! 2.5.3).
//!
//! Sources: Gharachorloo et al. 1990 (release consistency); Keleher, Cox and Zwaenepoel 1992 (lazy release
//! consistency). The critical sections of each lock are ordered by real time. The models differ in their
//! *happens-before* relation:
//! - Lazy: program order, and an edge from each release to the next acquire of the same lock.
//! - Eager: in addition, an edge from each release to every operation that was invoked after the release
//!   completed, because a release propagates its writes to all processes.
//!
//! A read may return the value of any write that was invoked before the read completed, unless that write is
//! *hidden*: another write to the key happens after it and before the read. The initial value counts as
//! written before all operations. So an unsynchronized read may return old, new and even unreleased values,
//! but no hidden one. The eager relation contains the lazy one, so release consistency implies lazy release
//! consistency. The results of reads add no edges, so written values need not be unique.
//!
//! Both models are violated if two processes hold a lock at the same time, or if a process acquires a lock
//! that it holds or releases one that it does not hold. A refused or indeterminate acquire is ignored. An
//! indeterminate release takes effect if the lock is acquired later.
//!
//! The check takes O(n · processes) cheap steps: see `reads_from/past.rs`.
use distlab_sim::Outcome;

use self::locks::{Sections, lock_flaw};
use super::history::Kind;
use super::reads_from::build::{number, out_of_thin_air, sources};
use super::reads_from::hidden::{Order, Proof};
use super::reads_from::past::{FLAG, Pushes};
use super::reads_from::points::NextWrites;
use super::reads_from::{INITIAL, NONE, Run, UNKNOWN};
use super::{Budget, Error, Flaw, History, Model, Verdict, Witness};

mod locks;
#[cfg(test)]
mod tests;

const LAZY: &str = "happens-before of locks (Keleher et al. 1992)";
const EAGER: &str = "happens-before of locks, pushed at each release (Gharachorloo et al. 1990)";

/// Checks a history of reads, writes, acquires and releases against [`Model::Release`] or
/// [`Model::LazyRelease`].
///
/// # Errors
/// Returns [`Error::UnknownKind`] for other operations, and [`Error::NotDefined`] for other models.
pub fn check(history: &History, model: Model, budget: &Budget<'_>) -> Result<Verdict, Error> {
    let algorithm = match model {
        Model::Release => EAGER,
        Model::LazyRelease => LAZY,
        _ => {
            return Err(Error::NotDefined {
                model,
                what: "the release consistency checker".to_owned(),
                hint: "it supports release and lazy-release".to_owned(),
            });
        }
    };
    let known =
        |row: &usize| matches!(history.kind[*row], Kind::READ | Kind::WRITE | Kind::ACQUIRE | Kind::RELEASE);
    if let Some(row) = (0..history.len()).find(|row| !known(row)) {
        return Err(Error::UnknownKind {
            row,
            what: history.describe(row),
            spec: model.to_string(),
            kind: history.names.kinds.name(history.kind[row]).clone(),
            allowed: "read, write, acquire and release".to_owned(),
        });
    }
    let mut run = number(history, |row| match history.status[row] {
        Outcome::Ok => !history.had_no_effect(row),
        Outcome::Info => matches!(history.kind[row], Kind::WRITE | Kind::RELEASE),
        Outcome::Fail => false,
    });
    let states = run.len() as u64;
    Ok(match find_violation(&mut run, model, budget) {
        Some(Ok(())) => Verdict::holds(model, algorithm, Witness::Absence),
        Some(Err(flaw)) => Verdict::fails(model, algorithm, flaw),
        None => Verdict::unknown(model, algorithm),
    }
    .after(states))
}

fn find_violation(run: &mut Run<'_>, model: Model, budget: &Budget<'_>) -> Option<Result<(), Flaw>> {
    let sections = match Sections::of(run) {
        Ok(sections) => sections,
        Err(error) => return Some(Err(lock_flaw(run, &error))),
    };
    let candidates = match Candidates::of(run) {
        Ok(candidates) => candidates,
        Err(flaw) => return Some(Err(*flaw)),
    };
    let mut links = run.slot.clone();
    for (release, acquire) in sections.transfers() {
        links[acquire as usize] = FLAG | release;
    }
    let pushes = (model == Model::Release).then(|| pushes(run));
    let next_writes = NextWrites::of(run, &run.by_position(&run.position));
    let (position, pushes) = (&run.position, pushes.as_ref());
    let order = Order { run, links: &links, position, pushes, next_writes: &next_writes };
    Some(match order.hidden(|op| candidates.of_read(op), budget)? {
        Ok(_) => Ok(()),
        Err(read) => Err(hidden(&order, read, candidates.of_read(read))),
    })
}

/// Returns the successful releases in order of completion. Under eager release consistency, that is when they
/// become visible to all processes.
fn pushes(run: &Run<'_>) -> Pushes {
    let row = |op: u32| run.rows[op as usize] as usize;
    let releases = (0..run.len() as u32).filter(|op| {
        run.history.kind[row(*op)] == Kind::RELEASE && run.history.status[row(*op)] == Outcome::Ok
    });
    let mut order: Vec<u32> = releases.collect();
    let completed = |op: &u32| run.history.completed[row(*op)];
    order.sort_unstable_by_key(completed);
    let before = |op: u32| order.partition_point(|it| completed(it) < run.history.invoked[row(op)]) as u32;
    let seen = (0..run.len() as u32).map(before).collect();
    Pushes { order, seen }
}

/// For each read, the writes of its value that were invoked before it completed.
struct Candidates {
    starts: Vec<u32>,
    writes: Vec<u32>,
}

impl Candidates {
    fn of(run: &mut Run<'_>) -> Result<Self, Box<Flaw>> {
        let ambiguities = match sources(run) {
            Ok(ambiguities) => ambiguities,
            Err(read) => return Err(Box::new(out_of_thin_air(run.history, run.rows[read as usize]))),
        };
        let mut lists = vec![NONE; run.len()];
        ambiguities.reads.iter().for_each(|read| lists[read.op as usize] = read.list);
        let mut candidates = Self { starts: vec![0], writes: vec![] };
        let mut early: Option<u32> = None;
        for (op, list) in lists.iter().copied().enumerate() {
            let begun = |write: &u32| *write == INITIAL || run.position[*write as usize] < run.position[op];
            let single = std::slice::from_ref(&run.source[op]);
            let writes = ambiguities.writes.get(list as usize).map_or(single, Vec::as_slice);
            if run.is_known_read(op as u32) || list != NONE {
                let count = candidates.writes.len();
                candidates.writes.extend(writes.iter().copied().filter(begun));
                if candidates.writes.len() == count {
                    early = early.into_iter().chain([op as u32]).min_by_key(|it| run.position[*it as usize]);
                }
            }
            candidates.starts.push(candidates.writes.len() as u32);
        }
        if let Some(read) = early {
            return Err(Box::new(from_the_future(run, read)));
        }
        run.source.iter_mut().filter(|source| **source != NONE).for_each(|source| *source = UNKNOWN);
        Ok(candidates)
    }

    fn of_read(&self, op: u32) -> &[u32] {
        &self.writes[self.starts[op as usize] as usize..self.starts[op as usize + 1] as usize]
    }
}

fn from_the_future(run: &Run<'_>, read: u32) -> Flaw {
    let history = run.history;
    let row = |op: u32| run.rows[op as usize] as usize;
    let writes = (0..run.len() as u32).filter(|op| {
        run.is_write(*op)
            && run.key[*op as usize] == run.key[read as usize]
            && history.argument[row(*op)] == history.result[row(read)]
    });
    let later = writes.min_by_key(|op| history.invoked[row(*op)]);
    let write = later.map_or_else(String::new, |op| format!(" ({})", run.describe(op)));
    Flaw {
        anomaly: "read from the future".to_owned(),
        reason: format!(
            "{} returns a value that was written only after it completed{write}.",
            run.describe(read)
        ),
        culprits: [Some(read), later].into_iter().flatten().map(|op| run.rows[op as usize]).collect(),
        ..Flaw::default()
    }
}

/// Builds the violation for a read whose candidate writes were all overwritten before it. The explanation
/// names the latest candidate.
fn hidden(order: &Order<'_>, read: u32, candidates: &[u32]) -> Flaw {
    let run = order.run;
    let position = |op: &u32| if *op == INITIAL { 0 } else { run.position[*op as usize] };
    let Some(candidate) = candidates.iter().copied().max_by_key(position) else { return Flaw::default() };
    let Some(Proof { over, to_read, to_over }) = order.prove(read, candidate) else { return Flaw::default() };
    let mut ops = vec![read, over];
    ops.extend((candidate != INITIAL).then_some(candidate));
    ops.extend(to_over.iter().chain(&to_read));
    complete_sections(run, &mut ops);
    let mut culprits: Vec<u32> = Vec::with_capacity(ops.len());
    for op in ops {
        if !culprits.contains(&run.rows[op as usize]) {
            culprits.push(run.rows[op as usize]);
        }
    }
    let words = |path: &[u32]| path.iter().map(|op| run.describe(*op)).collect::<Vec<_>>().join("; ");
    let what = match candidate {
        INITIAL => "the initial value".to_owned(),
        write => format!("the value of {}", run.describe(write)),
    };
    let after = if to_over.is_empty() { String::new() } else { format!(" (it follows {})", words(&to_over)) };
    Flaw {
        anomaly: "stale read".to_owned(),
        reason: format!(
            "{} returns {what}, but {} overwrote that{after} and happens before the read: {}.",
            run.describe(read),
            run.describe(over),
            words(&to_read)
        ),
        culprits,
        ..Flaw::default()
    }
}

/// Adds to `ops` the matching release of each acquire and the matching acquire of each release, so that their
/// critical sections are complete.
fn complete_sections(run: &Run<'_>, ops: &mut Vec<u32>) {
    let kind = |op: u32| run.history.kind[run.rows[op as usize] as usize];
    let mut others = Vec::new();
    for op in ops.iter().copied() {
        let session = run.of_session(run.session[op as usize] as usize);
        let same = |other: &u32| run.key[*other as usize] == run.key[op as usize];
        others.extend(match kind(op) {
            Kind::ACQUIRE => (op..session.end).filter(same).find(|it| kind(*it) == Kind::RELEASE),
            Kind::RELEASE => (session.start..op).rev().filter(same).find(|it| kind(*it) == Kind::ACQUIRE),
            _ => None,
        });
    }
    ops.extend(others);
}
