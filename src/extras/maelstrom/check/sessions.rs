//! Merges the sessions of register transactions, so that timeouts do not slow down their check.
//!
//! Each timeout starts a new process, and the checkers of the strong isolation levels keep vector clocks with
//! one entry per process. Transactions that do not overlap can share a process if the model ignores session
//! order, or if it requires real-time order, which implies session order. With 4,400 transactions, of
//! which 40 % time out, this makes the check of strict serializability about 100 times faster.
use std::cmp::Reverse;
use std::collections::BinaryHeap;

use distlab_check::consistency::history::{Access, Builder, Malformed};
use distlab_check::consistency::transactions::isolation::Isolation;
use distlab_check::consistency::{History, Model};
use distlab_sim::Outcome;
use rustc_hash::FxHashMap;

use super::run::interval;
use crate::Record;

/// The number of indeterminate transactions up to which explanations keep the original processes.
const MAX_UNMERGED: usize = 16;

/// Returns `true` if [`merge`] preserves the verdict on a history and makes its check faster.
pub(super) fn should_merge(history: &History, model: Model) -> bool {
    model.isolation() >= Isolation::Causal
        && (model.keeps_real_time() || !model.keeps_sessions())
        && history.status.iter().filter(|it| **it == Outcome::Info).count() > MAX_UNMERGED
}

/// Returns the transactions of `history`, which has one row for each record, in few processes.
///
/// Each client is one process. An indeterminate transaction whose write was read counts as committed, and as
/// completed with its first reader. Such transactions share the processes `late0`, `late1` and so on.
pub(super) fn merge(history: &History, records: &[Record]) -> Result<History, Malformed> {
    let mut first_reads = FxHashMap::default();
    for (row, record) in records.iter().enumerate() {
        for (key, access) in history.accesses.of(row) {
            if let (Access::Read(value), (_, Some(completed))) = (access, interval(record)) {
                let first = first_reads.entry((key, Access::Write(value))).or_insert(completed);
                *first = completed.min(*first);
            }
        }
    }
    let mut builder = Builder::default();
    *builder.values() = history.names.values.clone();
    // The shared processes, as (end of the last transaction, number).
    let mut shared = BinaryHeap::<(Reverse<i64>, usize)>::new();
    for (row, record) in records.iter().enumerate() {
        let (invoked, completed) = interval(record);
        let first_read = history.accesses.of(row).filter_map(|write| first_reads.get(&write)).min();
        let (name, outcome, completed) = match (record.outcome, first_read) {
            (Outcome::Info, Some(&read)) if read > invoked => {
                let is_free = shared.peek().is_some_and(|(Reverse(end), _)| *end < invoked);
                let free = if is_free { shared.pop() } else { None };
                let number = free.map_or(shared.len(), |(_, number)| number);
                shared.push((Reverse(read), number));
                (format!("late{number}"), Outcome::Ok, Some(read))
            }
            (Outcome::Info, _) => (format!("c{}/{}", record.client, record.process), Outcome::Info, None),
            (outcome, _) => (format!("c{}", record.client), outcome, completed),
        };
        let process = builder.process(&name);
        builder.push_txn(process, history.accesses.of(row), outcome, invoked, completed);
    }
    builder.finish()
}
