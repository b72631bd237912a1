//! Defines the final reads of a key, on which eventual consistency is judged.
//!
//! A *final read* is the last operation of its process on a key, if it is a successful read that was invoked
//! after all successful updates of the key had completed, and its process did not stop early. Other reads may
//! lag.
//!
//! A process *stopped early* if another one went on reading: of that one's reads since the last update, most
//! came after this read, and they outnumber all reads of this process since the last update. So in a final phase
//! in which every process reads equally often, no process stops early, whatever their order.
use std::hash::Hash;

use distlab_sim::Outcome;
use indexmap::{IndexMap, IndexSet};
use rustc_hash::FxBuildHasher;

use super::super::History;
use super::super::history::Kind;

pub(super) fn is_read(history: &History, row: u32) -> bool {
    matches!(history.kind[row as usize], Kind::READ | Kind::CONTAINS)
}

/// Returns the final reads among the `rows` of one counter or set. Both are in order of invocation.
///
/// A `contains` is a read of one element. It counts as the last operation of its process if only `contains` of
/// other elements follow it.
pub(super) fn final_reads(history: &History, rows: &[u32]) -> Vec<u32> {
    let succeeded = rows.iter().copied().filter(|row| history.status[*row as usize] == Outcome::Ok);
    let (mut late, mut last_updates): (Vec<u32>, Vec<u32>) =
        succeeded.partition(|row| is_read(history, *row));
    let completed = |row: &u32| history.instant(history.completed[*row as usize]);
    let end = last_updates.iter().map(completed).max();
    last_updates.retain(|row| Some(completed(row)) == end);
    let is_late =
        |read: &u32| last_updates.iter().all(|update| history.precedes(*update as usize, *read as usize));
    late.retain(|read| history.kind[*read as usize] == Kind::READ && is_late(read));
    // Pairs (process, element) of the later operations. The element is `None` except for `contains`.
    let mut later: IndexSet<(u32, Option<u32>), FxBuildHasher> = IndexSet::default();
    let mut finals = Vec::new();
    for row in rows.iter().rev() {
        let (at, process) = (*row as usize, history.process[*row as usize]);
        let element = (history.kind[at] == Kind::CONTAINS).then_some(history.argument[at]);
        let is_last = !later.contains(&(process, None)) && later.insert((process, element));
        if is_last && is_read(history, *row) && history.status[at] == Outcome::Ok && is_late(row) {
            finals.push(*row);
        }
    }
    finals.reverse();
    without_early_stops(history, &finals, &late, |row| history.process[row as usize])
}

/// Returns the `last` reads of the clients that did not stop early. `late` has all successful reads since the
/// last update, those of each client in order of invocation. Takes O(late + last · clients · log late).
pub(crate) fn without_early_stops<Client: Hash + Eq>(
    history: &History,
    last: &[u32],
    late: &[u32],
    client: impl Fn(u32) -> Client,
) -> Vec<u32> {
    let mut by_client: IndexMap<Client, Vec<u32>, FxBuildHasher> =
        last.iter().map(|read| (client(*read), vec![])).collect();
    for read in late {
        by_client.entry(client(*read)).and_modify(|reads| reads.push(*read));
    }
    by_client.retain(|_, reads| reads.len() > 1);
    let stopped_early = |read: u32| {
        let own = by_client.get(&client(read)).map_or(1, Vec::len);
        by_client.values().any(|reads| {
            let before = reads.partition_point(|other| !history.precedes(read as usize, *other as usize));
            reads.len() - before > before.max(own)
        })
    };
    last.iter().copied().filter(|read| !stopped_early(*read)).collect()
}
