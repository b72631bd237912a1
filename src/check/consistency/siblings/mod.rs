//! Stores that return several values: each read returns all siblings of a key, and each write names those that it replaces.
//!
//! DeCandia et al., *Dynamo* (2007), section 4.4. A read *covers* what it returns, all that these writes replaced, what those
//! did, and so on. So a key is a set of writes that only grows, and a model says which writes a read must cover:
//!
//! | model | a read covers |
//! |---|---|
//! | read-your-writes | the earlier writes of its process |
//! | monotonic-reads | what earlier reads of its process covered |
//! | monotonic-writes | of each writer of what its process has read, the writes before that |
//! | writes-follow-reads | what that writer had read before |
//! | causal | every write that happened before |
//! | eventual | after the last write, what the last reads of all other processes cover, of writes that surely took effect |
//! | linearizable | every write that was answered before; and what reads cover forms a chain that keeps time |
//!
//! Writes are known by their values. Of a value that was written several times, nobody knows which write was read; of a write that
//! does not say what it replaced, it is taken that it replaced everything asked before it. A read that returns nothing may have
//! seen a delete, or nothing yet. So there is what a read can have covered, and what it surely has: the first must not be less
//! than what is required, and only the second requires anything. That can hide a mistake, and never makes one up.
//!
//! Cost: n writes to one key take n^2 bits, and so do n reads of it.
mod bits;
mod objects;
mod past;
#[cfg(test)]
mod tests;

use bits::Bits;
use distlab_sim::{Outcome, Value};
use objects::{Object, Objects};

use super::{Budget, Error, Flaw, History, Model, Verdict, Witness};

const ALGORITHM: &str = "what each read covers (siblings)";

/// The models that say something about such a store.
const MODELS: [Model; 7] = [
    Model::Linearizable,
    Model::Causal,
    Model::ReadYourWrites,
    Model::MonotonicReads,
    Model::MonotonicWrites,
    Model::WritesFollowReads,
    Model::Eventual,
];

/// Judges a history of `read`, `write` and `delete`.
///
/// # Errors
/// [`Error::UnknownKind`] for other operations, [`Error::NotDefined`] for other models.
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

/// Reads, each with the writes that it misses; by row.
pub type Stale = Vec<(u32, Vec<u32>)>;

/// Reads that miss writes which were answered before they began, each with those writes. None: the budget ran out.
///
/// # Errors
/// [`Error::UnknownKind`] for other operations than `read`, `write` and `delete`.
pub fn stale(history: &History, budget: &Budget<'_>) -> Result<Option<Stale>, Error> {
    if history.is_coarse() {
        return stale(&history.loosened(), budget); // only what was surely answered before
    }
    let Some(Ok(objects)) = Objects::of(history, budget)? else { return Ok(None) };
    let mut found = Vec::new();
    for object in &objects.all {
        for read in &object.reads {
            let begun = history.invoked[read.row as usize];
            let before = object.writes.iter().enumerate().filter(|(_, it)| it.is_answered(history, begun));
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

/// The flaw of a read that does not cover a write, which it had to for a reason.
fn misses(history: &History, read: u32, write: u32, anomaly: &str, why: &str, more: &[u32]) -> Flaw {
    let describe = |row: u32| history.describe(row as usize);
    Flaw {
        anomaly: anomaly.to_owned(),
        reason: format!("{} misses {}, {why}.", describe(read), describe(write)),
        culprits: [read, write].into_iter().chain(more.iter().copied()).collect(),
        ..Flaw::default()
    }
}

/// After the last write all last reads cover the same, but for writes of which nobody knows whether they took effect: these may
/// come at any time. Who has read one of them that does not say what it replaced may have read anything.
fn eventual(history: &History, object: &Object, final_reads: &mut u64) -> Option<Flaw> {
    let mut sure = Bits::none(object.writes.len());
    let mut vague = sure.clone();
    let mut end = None;
    for (at, row) in object.writes.iter().map(|it| it.row as usize).enumerate() {
        if history.status[row] == Outcome::Ok {
            sure.add(at);
            end = end.max(Some(history.completed[row]));
        } else if !matches!(history.names.values.value(history.result[row]), Value::List(_)) {
            vague.add(at);
        }
    }
    let mut last: Vec<&objects::Read> = Vec::new();
    for read in object.reads.iter().rev() {
        if !last.iter().any(|it| client(history, it.row) == client(history, read.row)) {
            last.push(read);
        }
    }
    last.retain(|it| end.is_none_or(|end| history.invoked[it.row as usize] > end));
    last.retain(|it| it.covers.common(&vague).count() == 0);
    *final_reads += last.len() as u64;
    // What somebody surely covers, all others must be able to.
    let nothing = Bits::none(object.writes.len());
    let seen: Vec<Bits> = last.iter().map(|it| object.surely(it, &nothing).common(&sure)).collect();
    let misses = |it: &objects::Read| seen.iter().position(|other| !it.covers.contains(other));
    let (other, first) = last.iter().find_map(|it| Some((*it, last[misses(it)?])))?;
    let describe = |it: &objects::Read| history.describe(it.row as usize);
    Some(Flaw {
        anomaly: "no convergence".to_owned(),
        reason: format!(
            "After the last write, {} and {} are the last reads of their clients, and they differ.",
            describe(other),
            describe(first)
        ),
        culprits: vec![other.row, first.row],
        ..Flaw::default()
    })
}

/// Who asked: `ann/1` is the client `ann`, too, who asked for something else at the same time.
fn client(history: &History, row: u32) -> &str {
    let name = &history.names.processes[history.process[row as usize] as usize];
    let is_number = |it: &str| !it.is_empty() && it.bytes().all(|it| it.is_ascii_digit());
    name.rsplit_once('/').filter(|it| is_number(it.1)).map_or(name, |it| it.0)
}

/// Whether every key could be one set that only grows, at points within the times of its operations. It can if that holds for
/// every two of them. None: the budget ran out.
fn linearizable(objects: &Objects<'_>, budget: &Budget<'_>) -> Option<Option<Flaw>> {
    let history = objects.history;
    for object in &objects.all {
        if (budget.stop)() {
            return None;
        }
        let found = object.reads.iter().find_map(|it| misses_answered(history, object, it));
        if let Some(flaw) = found.or_else(|| no_chain(history, object)) {
            return Some(Some(flaw));
        }
    }
    Some(None)
}

/// A read covers what was answered before it, and, of each write that it covers, what was answered before that was asked.
fn misses_answered(history: &History, object: &Object, read: &objects::Read) -> Option<Flaw> {
    let surely = surely(history, object, read);
    let covered = object.writes.iter().enumerate().filter(|(at, _)| surely.has(*at));
    let latest = covered.max_by_key(|(_, it)| history.invoked[it.row as usize]).map(|(_, it)| it.row);
    let begun = history.invoked[read.row as usize];
    let since = latest.map_or(begun, |it| begun.max(history.invoked[it as usize]));
    let mut answered = object.writes.iter().enumerate().filter(|(_, it)| it.is_answered(history, since));
    let missed = answered.find(|(at, _)| !read.covers.has(*at))?.1;
    Some(if missed.is_answered(history, begun) {
        misses(history, read.row, missed.row, "stale read", "which was answered before", &[])
    } else {
        let later = latest.unwrap_or(read.row);
        let why = format!("which was answered before {} was asked", history.describe(later as usize));
        misses(history, read.row, missed.row, "write missing before a later one", &why, &[later])
    })
}

/// What a read surely covers, if it covers all that was answered before it.
fn surely(history: &History, object: &Object, read: &objects::Read) -> Bits {
    object.surely(read, &object.answered(history, history.invoked[read.row as usize]))
}

/// Of two reads one covers all that the other does, and not the earlier one more. Those count that surely cover all they can.
fn no_chain(history: &History, object: &Object) -> Option<Flaw> {
    let is_sure = |it: &&objects::Read| surely(history, object, it) == it.covers;
    let mut reads: Vec<&objects::Read> = object.reads.iter().filter(is_sure).collect();
    reads.sort_by_key(|it| it.covers.count());
    let flaw = |one: &objects::Read, other: &objects::Read, anomaly: &str, why: &str| {
        let missed = other.covers.first_without(&one.covers).map(|at| object.writes[at].row);
        missed.map(|write| misses(history, one.row, write, anomaly, why, &[other.row]))
    };
    for pair in reads.windows(2) {
        if !pair[1].covers.contains(&pair[0].covers) {
            let why = format!(
                "which {} has read; each misses what the other has",
                history.describe(pair[0].row as usize)
            );
            return flaw(pair[1], pair[0], "reads in no order", &why);
        }
    }
    // From the largest on: who covers more and was over before another began is an earlier read that saw more.
    let mut earliest: Option<&objects::Read> = None;
    for group in reads.chunk_by(|a, b| a.covers.count() == b.covers.count()).rev() {
        if let Some(more) = earliest {
            let late = group
                .iter()
                .find(|it| history.completed[more.row as usize] < history.invoked[it.row as usize]);
            if let Some(late) = late {
                let why = format!("which {} had read before", history.describe(more.row as usize));
                return flaw(late, more, "new, then old", &why);
            }
        }
        let first = group.iter().copied().chain(earliest);
        earliest = first.min_by_key(|it| history.completed[it.row as usize]);
    }
    None
}
