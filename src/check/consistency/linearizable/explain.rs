//! Explains why no linearization exists.
use distlab_sim::{Outcome, Value};

use super::search::DeadEnd;
use super::timeline::Timeline;
use crate::consistency::history::{History, Kind, NULL, number};
use crate::consistency::spec::Object;
use crate::consistency::verdict::Flaw;

/// Maximum number of preceding updates, and of following reads, that are listed as culprits.
const MAX_CULPRITS: usize = 6;

/// Maximum number of characters of a state to show.
const MAX_STATE_CHARS: usize = 60;

/// Builds the violation for a search that found no linearization.
pub fn stuck(
    history: &History,
    rows: &[u32],
    object: &impl Object,
    line: &Timeline,
    stuck: &DeadEnd,
) -> Flaw {
    let row = rows[stuck.op as usize];
    let what = with_process(history, row);
    if let Some(flaw) = unwritten_value(history, row) {
        return flaw;
    }
    if let Some(reader) = stuck.reader {
        return overwritten(history, rows, line, stuck, rows[reader as usize]);
    }
    let others = stuck.open.iter().filter(|op| **op != stuck.op).map(|op| rows[*op as usize]);
    let open: Vec<u32> = others.collect();
    let mut states: Vec<String> = vec![];
    for state in &stuck.states {
        let text = truncate(object.show_for(history, *state, stuck.op));
        if !states.contains(&text) {
            states.push(text);
        }
    }
    let object_name = match history.key[row as usize] {
        _ if history.kind[row as usize] == Kind::SCAN => String::from("the map"),
        NULL => String::from("the object"),
        key => history.show(key),
    };
    let mut reason = if line.observes[stuck.op as usize] {
        format!("{what} cannot be explained: before it returned, {object_name} can only have been ")
    } else {
        format!(
            "{what} has no valid linearization point: before it returned, {object_name} can only have been "
        )
    };
    reason += &states.join(" or ");
    let around: Vec<_> = open
        .iter()
        .filter(|row| !matches!(history.kind[**row as usize], Kind::READ | Kind::SCAN))
        .take(4)
        .collect();
    if !around.is_empty() {
        let around: Vec<_> = around.into_iter().map(|row| with_process(history, *row)).collect();
        reason += &format!(", with {} still pending", around.join(" and "));
    }
    reason.push('.');
    let mut culprits = vec![row];
    culprits.extend(&open);
    culprits.extend(last_changes(rows, line, stuck.event));
    if !line.observes[stuck.op as usize] {
        culprits.extend(next_reads(rows, line, stuck.event));
    }
    let mut seen = vec![];
    culprits.retain(|row| {
        !seen.contains(row) && {
            seen.push(*row);
            true
        }
    });
    let reads = matches!(history.kind[row as usize], Kind::READ | Kind::CONTAINS | Kind::SCAN);
    let anomaly = if reads { "stale read" } else { "not linearizable" };
    Flaw { anomaly: anomaly.to_owned(), reason, culprits, ..Flaw::default() }
}

/// Builds the violation for a read whose value had already been overwritten.
fn overwritten(history: &History, rows: &[u32], line: &Timeline, stuck: &DeadEnd, reader: u32) -> Flaw {
    if let Some(flaw) = unwritten_value(history, reader) {
        return flaw;
    }
    let row = rows[stuck.op as usize];
    let (what, write) = (with_process(history, reader), with_process(history, row));
    let mut culprits = vec![reader, row];
    let others = stuck.open.iter().map(|op| rows[*op as usize]).chain(last_changes(rows, line, stuck.event));
    for other in others {
        if !culprits.contains(&other) {
            culprits.push(other);
        }
    }
    Flaw {
        anomaly: String::from("stale read"),
        reason: format!("{what} cannot be explained: {write} had already overwritten the value."),
        culprits,
        ..Flaw::default()
    }
}

/// Formats an operation with its process: `read(x) -> 0 by C2`.
pub fn with_process(history: &History, row: u32) -> String {
    let process = &history.names.processes[history.process[row as usize] as usize];
    format!("{} by {process}", history.describe_short(row as usize))
}

/// Returns the rows of the last updates that completed before `event`, latest first.
fn last_changes(rows: &[u32], line: &Timeline, event: usize) -> Vec<u32> {
    let returned = line.events[..event].iter().rev().filter(|it| *it % 2 == 1).map(|it| it / 2);
    let changes = returned.filter(|op| !line.observes[*op as usize]);
    changes.take(MAX_CULPRITS).map(|op| rows[op as usize]).collect()
}

/// Returns the rows of the first reads that complete at or after `event`, earliest first.
fn next_reads(rows: &[u32], line: &Timeline, event: usize) -> Vec<u32> {
    let returned = line.events[event..].iter().filter(|it| *it % 2 == 1).map(|it| it / 2);
    let reads = returned.filter(|op| line.observes[*op as usize]);
    reads.take(MAX_CULPRITS).map(|op| rows[op as usize]).collect()
}

/// Truncates a long text to its end, which is the part in which states usually differ.
fn truncate(text: String) -> String {
    let length = text.chars().count();
    if length <= MAX_STATE_CHARS {
        return text;
    }
    let end: String = text.chars().skip(length - MAX_STATE_CHARS).collect();
    format!("…{end}")
}

/// Builds the violation for a read or scan that returned a value that was never written. Applies only to keys
/// whose values come from plain writes.
fn unwritten_value(history: &History, row: u32) -> Option<Flaw> {
    let at = row as usize;
    let values = &history.names.values;
    match (history.kind[at], values.value(history.result[at])) {
        (Kind::READ, _) => {
            let (key, value) = (history.key[at], history.result[at]);
            let failed = has_no_origin(history, row, key, Some(value))?;
            Some(unwritten(history, row, failed))
        }
        (Kind::SCAN, Value::List(pairs)) => pairs.iter().find_map(|pair| {
            let Value::List(pair) = pair else { return None };
            let [key, value] = &**pair else { return None };
            let failed = match values.number(key) {
                Some(key) => has_no_origin(history, row, key, values.number(value))?,
                None => None,
            };
            let from_key = format!(" from {}", number::format(key));
            Some(unwritten_flaw(history, row, value, &from_key, failed))
        }),
        _ => None,
    }
}

/// Returns `Some` if no operation can have written `value` to `key`, with the row of a failed write of that
/// value if there is one. `value` is `None` if it is not interned in the history.
fn has_no_origin(history: &History, row: u32, key: u32, value: Option<u32>) -> Option<Option<u32>> {
    if value.is_some_and(|value| history.is_initial(value)) {
        return None;
    }
    let mut failed = None;
    let row = row as usize;
    for other in (0..history.len()).filter(|other| history.key[*other] == key && *other != row) {
        match (history.kind[other], history.status[other]) {
            (Kind::READ | Kind::DELETE | Kind::SCAN, _) => {}
            (Kind::WRITE, _) if Some(history.argument[other]) != value => {}
            (Kind::WRITE, Outcome::Fail) => failed = failed.or(Some(other as u32)),
            _ => return None,
        }
    }
    Some(failed)
}

/// Builds the violation for a read of a value that was never written, or only by the `failed` write.
pub fn unwritten(history: &History, row: u32, failed: Option<u32>) -> Flaw {
    let at = row as usize;
    let from_key = match history.key[at] {
        NULL => String::new(),
        key => format!(" from {}", history.show(key)),
    };
    unwritten_flaw(history, row, history.names.values.value(history.result[at]), &from_key, failed)
}

fn unwritten_flaw(history: &History, row: u32, value: &Value, from_key: &str, failed: Option<u32>) -> Flaw {
    let process = &history.names.processes[history.process[row as usize] as usize];
    let (anomaly, why) = match failed {
        None => ("read from nowhere", format!("which was never written{}", history.type_hint_of(value))),
        Some(write) => {
            let write = history.describe_short(write as usize);
            (
                "aborted read",
                format!("which was written only by the failed {}", write.trim_end_matches(" failed")),
            )
        }
    };
    Flaw {
        anomaly: anomaly.to_owned(),
        reason: format!("{process} reads {}{from_key}, {why}.", number::format(value)),
        culprits: [Some(row), failed].into_iter().flatten().collect(),
        ..Flaw::default()
    }
}
