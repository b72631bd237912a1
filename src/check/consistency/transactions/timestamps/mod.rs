//! Checks transactions that have commit timestamps: serializability in timestamp order, and external consistency.
use std::collections::BTreeSet;

use distlab_sim::{Outcome, Value};
use rustc_hash::FxHashMap;

use super::{Exhausted, Meter};
use crate::consistency::Budget;
use crate::consistency::history::{Access, History, Kind, NULL};

#[cfg(test)]
mod tests;

/// Returns the rows of the committed transactions in timestamp order, if that order is a valid serial execution.
///
/// `timestamps` has an entry for each row. The result is `None` if a read does not return the last write, or
/// if a successful operation is not a transaction or has no timestamp. That proves nothing, since another
/// order may be valid.
///
/// Takes O(n log n), while a search for an order can take exponential time if written values repeat.
pub fn serial_order(
    history: &History,
    timestamps: &[Option<i64>],
    budget: &Budget<'_>,
) -> Result<Option<Vec<usize>>, Exhausted> {
    let mut order = Vec::new();
    for row in (0..history.len()).filter(|row| history.status[*row] == Outcome::Ok) {
        let (Kind::TXN, Some(Some(timestamp))) = (history.kind[row], timestamps.get(row)) else {
            return Ok(None);
        };
        // A read-only transaction sees the writes that have its own timestamp.
        let writes =
            history.accesses.of(row).any(|(_, it)| matches!(it, Access::Write(_) | Access::Append(_)));
        order.push((*timestamp, !writes, row));
    }
    order.sort_unstable();
    let mut meter = Meter::new(budget);
    let mut registers = FxHashMap::<u32, Register>::default();
    for (key, access) in order.iter().flat_map(|(.., row)| history.accesses.of(*row)) {
        let elements =
            if let Access::ReadList(list) = access { history.accesses.list(list).len() } else { 0 };
        meter.spend(elements as u64 + 1)?;
        if !registers.entry(key).or_default().apply(history, access) {
            return Ok(None);
        }
    }
    Ok(Some(order.into_iter().map(|(.., row)| row).collect()))
}

/// The state of one key. Values are indices into the value table of the history.
#[derive(Default)]
struct Register {
    /// The last value that was written; `None` for the initial value.
    written: Option<u32>,
    /// The elements that were appended after that write.
    appended: Vec<u32>,
}

impl Register {
    /// Executes an access. Returns `false` if it is impossible in this state.
    fn apply(&mut self, history: &History, access: Access) -> bool {
        let values = &history.names.values;
        let base = self.written.unwrap_or(history.initial);
        // A read of null stands for the initial value. A history records it as the empty list if the key holds lists.
        let reads_as_null = self.appended.is_empty() && self.written.is_none_or(|it| it == NULL);
        match access {
            Access::ReadUnknown => true,
            Access::Read(NULL) => reads_as_null,
            Access::Read(value) => value == base && self.appended.is_empty(),
            Access::ReadList(list) => {
                let read = history.accesses.list(list);
                let Some(start) = read.strip_suffix(&self.appended[..]) else { return false };
                let matches_base = match values.value(base) {
                    Value::List(items) => items.iter().eq(start.iter().map(|it| values.value(*it))),
                    _ => start.is_empty() && !self.appended.is_empty(),
                };
                matches_base || (read.is_empty() && reads_as_null)
            }
            Access::Write(value) => {
                *self = Self { written: Some(value), appended: Vec::new() };
                true
            }
            Access::Append(element) => {
                self.appended.push(element);
                match values.value(base) {
                    Value::List(_) | Value::Null | Value::Bool(false) | Value::Int(0) => true,
                    Value::Text(text) => text.is_empty(),
                    Value::Bool(true) | Value::Int(_) => false,
                }
            }
        }
    }
}

/// The real-time interval and the timestamp of a commit. Only the order of the numbers matters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Commit {
    /// The real time at which the commit began.
    pub begin: i64,
    /// The real time at which it ended.
    pub end: i64,
    /// The commit timestamp.
    pub timestamp: i64,
}

/// Returns the violations of external consistency (Corbett et al. 2012) as pairs of indices, in ascending order.
///
/// In each pair the first commit ended before the second began, but its timestamp is not smaller. Takes
/// O((n + pairs) log n).
pub fn misordered(commits: &[Commit], budget: &Budget<'_>) -> Result<Vec<(usize, usize)>, Exhausted> {
    // At equal times a begin sorts before an end: such commits are concurrent.
    let events =
        commits.iter().enumerate().flat_map(|(index, it)| [(it.begin, false, index), (it.end, true, index)]);
    let mut events: Vec<_> = events.collect();
    events.sort_unstable();
    let mut meter = Meter::new(budget);
    let (mut ended, mut pairs) = (BTreeSet::new(), Vec::new());
    for (_, is_end, index) in events {
        let (timestamp, known_pairs) = (commits[index].timestamp, pairs.len());
        if is_end {
            ended.insert((timestamp, index));
        } else {
            pairs.extend(ended.range((timestamp, 0)..).map(|(_, earlier)| (*earlier, index)));
        }
        meter.spend((pairs.len() - known_pairs) as u64 + 1)?;
        meter.afford(size_of_val(&pairs[..]) as u64)?;
    }
    pairs.sort_unstable();
    Ok(pairs)
}
