//! Selects the rows of a trace that a space-time diagram of a time window needs.

use distlab_py_convert::room;
use distlab_sim::{Row, RowKind, Trace};
use pyo3::prelude::*;
use rustc_hash::{FxHashMap, FxHashSet};

/// The number of rows between checks of the free memory.
const CHECKED_ROWS: usize = 1 << 16;

/// The start and the end of a window, in seconds.
pub type Window = (f64, f64);

/// Some rows of a trace.
pub struct Selection<'a> {
    pub rows: Vec<&'a Row>,
    /// The number of messages with each label, in the whole trace.
    pub sent: Vec<u64>,
}

/// Returns the rows in a window, and both ends of each message that is in flight during it.
///
/// A diagram also depends on the rest of the trace. So it adds all faults and outages, the last row, and the first
/// row with each kind, node and label.
pub fn select(trace: &Trace, (begin, end): Window) -> PyResult<Selection<'_>> {
    let seconds = |row: &Row| row.time as f64 / 1e9;
    let (mut kept, mut sent) = (Vec::new(), vec![0; trace.labels().len()]);
    let (mut in_flight, mut seen) = (FxHashMap::default(), FxHashSet::default());
    let last = trace.rows().len().saturating_sub(1);
    for (index, row) in trace.rows().enumerate() {
        let is_notable = seen.insert((row.kind as u8, row.node, row.label)) || index == last;
        match row.kind {
            RowKind::Send | RowKind::Duplicate => {
                sent[row.label as usize] += 1;
                kept.extend(in_flight.insert(row.id, ((index, row), is_notable)).map(|(other, _)| other));
            }
            RowKind::Deliver | RowKind::Drop => match in_flight.remove(&row.id) {
                Some((send, was_notable)) => {
                    if is_notable || was_notable || (seconds(send.1) <= end && seconds(row) >= begin) {
                        kept.extend([send, (index, row)]);
                    }
                }
                None => kept.push((index, row)),
            },
            RowKind::Start | RowKind::Crash | RowKind::Pause | RowKind::Resume | RowKind::Fault => {
                kept.push((index, row));
            }
            _ if is_notable || (begin..=end).contains(&seconds(row)) => kept.push((index, row)),
            _ => {}
        }
        if index % CHECKED_ROWS == 0 {
            let held = kept.len() + in_flight.len() + seen.len();
            room::require(2 * size_of::<Row>() * held, "reading the trace")?; // each collection may double
        }
    }
    kept.extend(in_flight.into_values().map(|(send, _)| send));
    kept.sort_unstable_by_key(|(index, _)| *index);
    Ok(Selection { rows: kept.into_iter().map(|(_, row)| row).collect(), sent })
}
