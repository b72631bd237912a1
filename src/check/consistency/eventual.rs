//! Checks eventual consistency: after the last write, all processes read the same value (lecture notes 2.5.4).
//!
//! A history is finite, so "eventually" is evaluated at its end. A *final read* is the last read of a key by
//! a process, if it was invoked after the last write to that key completed, and the process did not stop
//! early while another one went on reading (see `finals.rs`). All final reads of a key must return the same value,
//! and every value that is read must have been written.
//!
//! An indeterminate (`info`) write never completes. If a read may have returned its value, its key is not
//! checked; otherwise the write is ignored. In a linearizable history all reads that begin after the last
//! write agree, so linearizability implies this model. The check takes O(n log n), for matching reads with
//! writes.
//!
//! This file checks registers; `replicated` checks counters and sets, and `set_full` is Jepsen's variant for sets.
use std::cmp::Reverse;

use distlab_sim::Outcome;

pub use self::counter::Counter;
use self::finals::final_reads;
pub(super) use self::finals::without_early_stops;
pub use self::set::{Element, Set, Unexpected};
use super::history::NULL;
use super::reads_from::build::group;
use super::reads_from::{INITIAL, NONE, Reads, Run};
use super::{Budget, Error, Flaw, History, Model, Verdict, Witness};

mod counter;
mod finals;
pub(super) mod replicated;
mod set;
pub(super) mod set_full;
#[cfg(test)]
mod tests;

const ALGORITHM: &str = "final reads after the last write";

/// Checks a history of reads and writes against [`Model::Eventual`]. The `states` of the verdict are the
/// number of final reads that were compared.
///
/// # Errors
/// Returns [`Error::UnknownKind`] for operations other than reads and writes.
pub fn check(history: &History, _budget: &Budget<'_>) -> Result<Verdict, Error> {
    let reads = match Reads::of(history, Model::Eventual)? {
        Ok(reads) => reads,
        Err(flaw) => return Ok(Verdict::fails(Model::Eventual, ALGORITHM, flaw)),
    };
    let run = &reads.run;
    let skipped = keys_with_indeterminate_reads(&reads);
    let (order, starts) = group(&run.key, run.slots.len() - 1);
    let mut compared = 0;
    for (_, range) in starts.windows(2).enumerate().filter(|(key, _)| !skipped[*key]) {
        let finals = final_register_reads(run, &order[range[0] as usize..range[1] as usize]);
        compared += finals.len() as u64;
        let value = |read: &u32| value_of(run, *read);
        let differs = finals.iter().find(|read| value(read) != value(&finals[0]));
        if let Some(other) = differs {
            let flaw = disagreement(run, finals[0], *other);
            return Ok(Verdict::fails(Model::Eventual, ALGORITHM, flaw).after(compared));
        }
    }
    Ok(Verdict::holds(Model::Eventual, ALGORITHM, Witness::Absence).after(compared))
}

/// Returns for each key whether a read may have returned the value of an indeterminate write.
fn keys_with_indeterminate_reads(reads: &Reads<'_>) -> Vec<bool> {
    let run = &reads.run;
    let mut skipped = vec![false; run.slots.len()];
    let is_indeterminate = |op: u32| run.history.status[run.rows[op as usize] as usize] != Outcome::Ok;
    let known = (0..run.len() as u32).filter_map(|read| run.source_of(read));
    let maybe = reads.ambiguities.writes.iter().flatten().copied().filter(|it| *it != INITIAL);
    for write in known.chain(maybe).filter(|write| is_indeterminate(*write)) {
        skipped[run.key[write as usize] as usize] = true;
    }
    skipped
}

/// Returns the last read of each session that did not stop early, if it was invoked after the last successful
/// write completed. `ops` are the operations on one key, grouped by session.
fn final_register_reads(run: &Run<'_>, ops: &[u32]) -> Vec<u32> {
    let history = run.history;
    let row = |op: u32| run.rows[op as usize] as usize;
    let completed = |op: &u32| history.instant(history.completed[row(*op)]);
    let sure = || ops.iter().filter(|op| run.is_write(**op) && history.status[row(**op)] == Outcome::Ok);
    let end = sure().map(completed).max();
    let last: Vec<u32> = sure().filter(|op| Some(completed(op)) == end).copied().collect();
    let is_final = |read: u32| last.iter().all(|write| history.precedes(row(*write), row(read)));
    let mut latest = NONE;
    let mut finals = Vec::new();
    for op in ops.iter().rev().filter(|op| !run.is_write(**op)) {
        let session = run.session[*op as usize];
        if session != latest {
            latest = session;
            finals.extend(is_final(*op).then_some(*op));
        }
    }
    finals.reverse();
    let late = ops.iter().copied().filter(|op| !run.is_write(*op) && is_final(*op));
    let late: Vec<u32> = late.map(|op| run.rows[op as usize]).collect();
    let last_rows: Vec<u32> = finals.iter().map(|op| run.rows[*op as usize]).collect();
    let kept = without_early_stops(history, &last_rows, &late, |row| history.process[row as usize]);
    finals.retain(|op| kept.contains(&run.rows[*op as usize]));
    finals
}

/// Returns the result of a read, with the initial value normalized to null.
fn value_of(run: &Run<'_>, read: u32) -> u32 {
    let value = run.history.result[run.rows[read as usize] as usize];
    if run.history.is_initial(value) { NULL } else { value }
}

fn disagreement(run: &Run<'_>, one: u32, other: u32) -> Flaw {
    let mut culprits = vec![run.rows[other as usize], run.rows[one as usize]];
    let history = run.history;
    culprits.sort_by_key(|row| Reverse(history.completed[*row as usize]));
    for read in [other, one] {
        let same = |write: &u32| {
            let row = run.rows[*write as usize] as usize;
            run.is_write(*write)
                && run.key[*write as usize] == run.key[read as usize]
                && history.argument[row] == history.result[run.rows[read as usize] as usize]
        };
        culprits.extend((0..run.len() as u32).find(same).map(|write| run.rows[write as usize]));
    }
    Flaw {
        anomaly: "no convergence".to_owned(),
        reason: format!(
            "After the last successful write to {}, the final reads of two processes differ: {} and {}.",
            history.show_object(run.rows[one as usize]),
            run.describe(one),
            run.describe(other)
        ),
        culprits,
        ..Flaw::default()
    }
}
