//! Finds the reads of registers that a sub-history leaves without one of their possible sources.
//!
//! If a value is written several times, removing one of its writes can make a correct read look stale. For
//! linearizability, a write may be removed without the read only if another remaining write lies between the
//! two in real time. A linearization of the whole history then also is one of the sub-history.
use distlab_sim::{Outcome, Value};
use indexmap::IndexMap;
use rustc_hash::FxBuildHasher;

use super::super::history::{History, Kind, NEVER, NULL};
use super::cut::{Cell, first, observed_by_operation, second};

/// A pseudo-value that every write produces. A refused compare-and-set depends on it.
const ANY: u32 = u32::MAX - 1;

/// For each key or cell, pairs of a position and the maximum of a second position over all pairs up to it.
type Maxima<K> = IndexMap<K, Vec<(u32, u32)>, FxBuildHasher>;

/// Returns the operations among `rows`, which are ascending, that may have read from a write outside of them.
/// Takes O(n log n).
pub(super) fn dangling(history: &History, writes: &[(u32, Cell)], rows: &[u32]) -> Vec<u32> {
    let (mut kept, mut removed) = (Maxima::<u32>::default(), Maxima::<Cell>::default());
    for row in rows.iter().map(|row| *row as usize) {
        for cell in needed(history, row) {
            removed.entry(cell).or_default();
        }
    }
    let span = |row: usize| (history.instant(history.invoked[row]), history.instant(history.completed[row]));
    for (row, (key, value)) in writes.iter().copied() {
        let (invoked, completed) = span(row as usize);
        if rows.binary_search(&row).is_ok() {
            kept.entry(key).or_default().push((completed, invoked));
            continue;
        }
        for cell in [(key, value), (key, ANY)] {
            if let Some(pairs) = removed.get_mut(&cell) {
                pairs.push((invoked, completed));
            }
        }
    }
    for pairs in kept.values_mut().chain(removed.values_mut()) {
        pairs.sort_unstable();
        (1..pairs.len()).for_each(|at| pairs[at].1 = pairs[at].1.max(pairs[at - 1].1));
    }
    let latest_before = |pairs: Option<&Vec<(u32, u32)>>, end: u32| {
        pairs.and_then(|pairs| pairs[..pairs.partition_point(|pair| pair.0 < end)].last()).map(|pair| pair.1)
    };
    let last_response = rows.iter().map(|row| span(*row as usize).1).filter(|end| *end != NEVER).max();
    let is_dangling = |row: &u32| {
        let (invoked, completed) = span(*row as usize);
        needed(history, *row as usize).into_iter().any(|cell| {
            let source = latest_before(removed.get(&cell), completed.min(last_response.unwrap_or(0)) + 1);
            source.is_some() && source >= latest_before(kept.get(&cell.0), invoked)
        })
    };
    rows.iter().copied().filter(is_dangling).collect()
}

/// Returns the row and the cell of each write to a register that may have taken effect.
pub(super) fn writes(history: &History) -> Vec<(u32, Cell)> {
    let write = |row: usize| {
        let value = match history.kind[row] {
            Kind::WRITE | Kind::SWAP => history.argument[row],
            Kind::CAS => second(history, history.argument[row]).unwrap_or(NULL),
            Kind::DELETE => NULL,
            _ => return None,
        };
        Some((row as u32, cell(history, history.key[row], value)))
    };
    (0..history.len()).filter(|row| !history.had_no_effect(*row)).filter_map(write).collect()
}

/// Returns the cells of which an operation needs a write, including those of the initial value.
fn needed(history: &History, row: usize) -> Vec<Cell> {
    let (key, result) = (history.key[row], history.names.values.value(history.result[row]));
    match (history.kind[row], history.status[row]) {
        (Kind::CAS, Outcome::Ok | Outcome::Fail) if *result == Value::Bool(false) => vec![(key, ANY)],
        (Kind::DELETE, Outcome::Ok) if matches!(result, Value::Bool(_)) => vec![(key, ANY)],
        // An indeterminate compare-and-set, too, takes effect only if it finds the expected value.
        (Kind::CAS, Outcome::Ok | Outcome::Info) => {
            vec![cell(history, key, first(history, history.argument[row]).unwrap_or(NULL))]
        }
        _ => observed_by_operation(history, row)
            .into_iter()
            .map(|(key, value)| cell(history, key, value))
            .collect(),
    }
}

fn cell(history: &History, key: u32, value: u32) -> Cell {
    (key, if history.is_initial(value) { NULL } else { value })
}
