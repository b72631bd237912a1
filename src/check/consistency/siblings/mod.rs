//! Checks multi-value stores such as Dynamo, in which a read returns all siblings (concurrent values) of a
//! key and a write lists the siblings that it replaces.
//!
//! Source: DeCandia et al., *Dynamo* (2007), section 4.4. A read *covers* the writes that it returns and,
//! transitively, all writes that those replaced. Each key is thus a grow-only set of writes, and a model
//! specifies the writes that a read must cover:
//!
//! | model | a read must cover |
//! |---|---|
//! | read-your-writes | the earlier writes of its process |
//! | monotonic-reads | the writes that earlier reads of its process covered |
//! | monotonic-writes | for each write that its process has read, the earlier writes of that writer |
//! | writes-follow-reads | for each write that its process has read, the writes that the writer had read before |
//! | causal | every write that happened before it |
//! | eventual | if it is a final read, the successful writes that the final reads of the other processes cover |
//! | linearizable | every write that completed before it; the covered sets must also form a chain in real-time order |
//!
//! Writes are identified by their values, so coverage can be uncertain. A value that was written several
//! times may come from any of these writes. A write that does not list what it replaced is assumed to replace
//! all writes invoked before it. An empty read may have seen a delete, or no write yet. The checker therefore
//! tracks two sets for each read: the writes that it *possibly* covers, which must include the required ones,
//! and those that it *certainly* covers, which alone create requirements. This can miss a violation, but
//! never reports a false one.
//!
//! Memory: n writes to one key take n² bits, and so do n reads of it.
mod bits;
mod objects;
mod past;
#[cfg(test)]
mod tests;

use bits::Bits;
use distlab_sim::{Outcome, Value};
use objects::{Object, Objects};

use super::{Budget, Error, Flaw, History, Model, Verdict, Witness};

const ALGORITHM: &str = "multi-value register check";

/// The models that are defined for multi-value stores.
const MODELS: [Model; 7] = [
    Model::Linearizable,
    Model::Causal,
    Model::ReadYourWrites,
    Model::MonotonicReads,
    Model::MonotonicWrites,
    Model::WritesFollowReads,
    Model::Eventual,
];

/// Checks a history of `read`, `write` and `delete` operations on a multi-value store.
///
/// # Errors
/// Returns [`Error::UnknownKind`] for other operations, and [`Error::NotDefined`] for other models.
pub fn check(history: &History, model: Model, budget: &Budget<'_>) -> Result<Verdict, Error> {
    if !MODELS.contains(&model) {
        let names: Vec<_> = MODELS.iter().map(|it| it.name()).collect();
        return Err(Error::NotDefined {
            model,
            what: "stores that return siblings".to_owned(),
            hint: format!("use one of {}", names.join(", ")),
        });
    }
    let objects = match Objects::of(history, budget)? {
        None => return Ok(Verdict::unknown(model, ALGORITHM)),
        Some(Err(flaw)) => return Ok(Verdict::fails(model, ALGORITHM, *flaw)),
        Some(Ok(objects)) => objects,
    };
    let mut final_reads = 0;
    let found = match model {
        Model::Linearizable => linearizable(&objects, budget),
        Model::Eventual => Some(objects.all.iter().find_map(|it| eventual(history, it, &mut final_reads))),
        _ => past::check(&objects, model, budget),
    };
    let states = match model {
        Model::Eventual => final_reads,
        _ => objects.all.iter().map(|it| it.reads.len() as u64).sum(),
    };
    Ok(match found {
        None => Verdict::unknown(model, ALGORITHM),
        Some(None) => Verdict::holds(model, ALGORITHM, Witness::Absence),
        Some(Some(flaw)) => Verdict::fails(model, ALGORITHM, flaw),
    }
    .after(states))
}

/// Stale reads, as (row of the read, rows of the writes that it misses).
pub type Stale = Vec<(u32, Vec<u32>)>;

/// Returns the reads that miss writes which completed before the read was invoked. Returns `None` if the
/// budget runs out or a read returned a value that was never written.
///
/// # Errors
/// Returns [`Error::UnknownKind`] for operations other than `read`, `write` and `delete`.
pub fn stale(history: &History, budget: &Budget<'_>) -> Result<Option<Stale>, Error> {
    if history.is_coarse() {
        return stale(&history.loosened(), budget); // Count only writes that certainly completed first.
    }
    let Some(Ok(objects)) = Objects::of(history, budget)? else { return Ok(None) };
    let mut found = Vec::new();
    for object in &objects.all {
        for read in &object.reads {
            let begun = history.invoked[read.row as usize];
            let before = object.writes.iter().enumerate().filter(|(_, it)| it.is_completed(history, begun));
            let missed = before.filter(|(at, _)| !read.covers.has(*at)).map(|(_, it)| it.row);
            let missed: Vec<u32> = missed.collect();
            if !missed.is_empty() {
                found.push((read.row, missed));
            }
        }
        if (budget.stop)() {
            return Ok(None);
        }
    }
    found.sort_unstable();
    Ok(Some(found))
}

/// Builds the violation for a read that does not cover a required write. `why` says why the write is
/// required.
fn misses(history: &History, read: u32, write: u32, anomaly: &str, why: &str, more: &[u32]) -> Flaw {
    let describe = |row: u32| history.cite(row as usize);
    Flaw {
        anomaly: anomaly.to_owned(),
        reason: format!("{} misses {}, {why}.", describe(read), describe(write)),
        culprits: [read, write].into_iter().chain(more.iter().copied()).collect(),
        ..Flaw::default()
    }
}

/// Checks that the final reads of a key cover the same successful writes.
///
/// Indeterminate writes may take effect at any time and are ignored. A read is exempt if it covers an
/// indeterminate write that does not list what it replaced.
fn eventual(history: &History, object: &Object, final_reads: &mut u64) -> Option<Flaw> {
    let mut successful = Bits::none(object.writes.len());
    let mut opaque = successful.clone();
    let mut end = None;
    for (at, row) in object.writes.iter().map(|it| it.row as usize).enumerate() {
        if history.status[row] == Outcome::Ok {
            successful.add(at);
            end = end.max(Some(history.completed[row]));
        } else if !matches!(history.names.values.value(history.result[row]), Value::List(_)) {
            opaque.add(at);
        }
    }
    let mut last: Vec<&objects::Read> = Vec::new();
    for read in object.reads.iter().rev() {
        if !last.iter().any(|it| client(history, it.row) == client(history, read.row)) {
            last.push(read);
        }
    }
    let is_late = |row: &u32| end.is_none_or(|end| history.invoked[*row as usize] > end);
    last.retain(|it| is_late(&it.row) && it.covers.intersection(&opaque).count() == 0);
    let late: Vec<u32> = object.reads.iter().map(|read| read.row).filter(is_late).collect();
    let last_rows: Vec<u32> = last.iter().map(|read| read.row).collect();
    let kept = super::eventual::without_early_stops(history, &last_rows, &late, |row| client(history, row));
    last.retain(|read| kept.contains(&read.row));
    *final_reads += last.len() as u64;
    // Each write that some final read certainly covers must be possibly covered by every final read.
    let nothing = Bits::none(object.writes.len());
    let seen: Vec<Bits> =
        last.iter().map(|it| object.certainly_covers(it, &nothing).intersection(&successful)).collect();
    let misses = |it: &objects::Read| seen.iter().position(|other| !it.covers.contains(other));
    let (other, first) = last.iter().find_map(|it| Some((*it, last[misses(it)?])))?;
    let describe = |it: &objects::Read| history.cite(it.row as usize);
    Some(Flaw {
        anomaly: "no convergence".to_owned(),
        reason: format!(
            "After the last successful write to {}, the final reads of two clients differ: {} and {}.",
            history.show_object(other.row),
            describe(other),
            describe(first)
        ),
        culprits: vec![other.row, first.row],
        ..Flaw::default()
    })
}

/// Returns the client of an operation. The process `ann/1` is a concurrent request of the client `ann`.
fn client(history: &History, row: u32) -> &str {
    let name = &history.names.processes[history.process[row as usize] as usize];
    let is_number = |it: &str| !it.is_empty() && it.bytes().all(|it| it.is_ascii_digit());
    name.rsplit_once('/').filter(|it| is_number(it.1)).map_or(name, |it| it.0)
}

/// Checks that each key is linearizable as a grow-only set of writes. It suffices to check every pair of
/// operations. Returns `None` if the budget runs out.
fn linearizable(objects: &Objects<'_>, budget: &Budget<'_>) -> Option<Option<Flaw>> {
    let history = objects.history;
    for object in &objects.all {
        if (budget.stop)() {
            return None;
        }
        let found = object.reads.iter().find_map(|it| misses_completed(history, object, it));
        if let Some(flaw) = found.or_else(|| check_chain(history, object)) {
            return Some(Some(flaw));
        }
    }
    Some(None)
}

/// Checks that a read covers every write that completed before the invocation of the read, or of any write
/// that it covers.
fn misses_completed(history: &History, object: &Object, read: &objects::Read) -> Option<Flaw> {
    let certainly_covers = certainly_covers(history, object, read);
    let covered = object.writes.iter().enumerate().filter(|(at, _)| certainly_covers.has(*at));
    let latest = covered.max_by_key(|(_, it)| history.invoked[it.row as usize]).map(|(_, it)| it.row);
    let begun = history.invoked[read.row as usize];
    let since = latest.map_or(begun, |it| begun.max(history.invoked[it as usize]));
    let mut completed_writes =
        object.writes.iter().enumerate().filter(|(_, it)| it.is_completed(history, since));
    let missed = completed_writes.find(|(at, _)| !read.covers.has(*at))?.1;
    Some(if missed.is_completed(history, begun) {
        misses(
            history,
            read.row,
            missed.row,
            "stale read",
            "which completed before the read was invoked",
            &[],
        )
    } else {
        let later = latest.unwrap_or(read.row);
        let why = format!("which completed before {} was invoked", history.cite(later as usize));
        misses(history, read.row, missed.row, "write missing before a later one", &why, &[later])
    })
}

/// Returns the writes that a read certainly covers, assuming that it covers all writes that completed before
/// it.
fn certainly_covers(history: &History, object: &Object, read: &objects::Read) -> Bits {
    object.certainly_covers(read, &object.completed_writes(history, history.invoked[read.row as usize]))
}

/// Checks that the covered sets form a chain under inclusion, and that they do not shrink in real-time order.
/// Only reads whose coverage is certain are compared.
fn check_chain(history: &History, object: &Object) -> Option<Flaw> {
    let is_sure = |it: &&objects::Read| certainly_covers(history, object, it) == it.covers;
    let mut reads: Vec<&objects::Read> = object.reads.iter().filter(is_sure).collect();
    reads.sort_by_key(|it| it.covers.count());
    let flaw = |one: &objects::Read, other: &objects::Read, anomaly: &str, why: &str| {
        let missed = other.covers.first_without(&one.covers).map(|at| object.writes[at].row);
        missed.map(|write| misses(history, one.row, write, anomaly, why, &[other.row]))
    };
    for pair in reads.windows(2) {
        if !pair[1].covers.contains(&pair[0].covers) {
            let why = format!(
                "which {} has seen; each read misses a write that the other covers",
                history.cite(pair[0].row as usize)
            );
            return flaw(pair[1], pair[0], "reads in no order", &why);
        }
    }
    // Go from the largest sets to the smallest, tracking the read with a larger set that completed first. No
    // smaller read may be invoked after it.
    let mut earliest: Option<&objects::Read> = None;
    for group in reads.chunk_by(|a, b| a.covers.count() == b.covers.count()).rev() {
        if let Some(more) = earliest {
            let late = group
                .iter()
                .find(|it| history.completed[more.row as usize] < history.invoked[it.row as usize]);
            if let Some(late) = late {
                let why = format!("which {} had seen before", history.cite(more.row as usize));
                return flaw(late, more, "new, then old", &why);
            }
        }
        let first = group.iter().copied().chain(earliest);
        earliest = first.min_by_key(|it| history.completed[it.row as usize]);
    }
    None
}
