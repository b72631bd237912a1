//! Explains the anomalies of lists that violate read committed and all stronger levels.
use std::ops::Range;

use super::evidence::{Evidence, show_list};
use super::group::list;
use super::infer::Cell;
use crate::consistency::Flaw;
use crate::consistency::history::Access;

/// Reports an element that was never appended, or only by an aborted transaction (G1a).
pub(super) fn never_appended(cell: &Cell<'_>, reader: Option<u32>, element: u32) -> Flaw {
    let (key, shown) = (cell.history.show(cell.key), cell.history.show(element));
    let mut evidence = Evidence::default();
    let reads = read(cell, &mut evidence, reader);
    let appends = |access: &&u32| cell.history.accesses.access[**access as usize] == Access::Append(element);
    let aborted = cell.members.iter().find(appends);
    let (anomaly, reason) = match aborted {
        Some(access) => {
            let row = cell.rows[*access as usize];
            evidence.access(row, *access);
            let who = cell.history.transaction_name(row);
            (
                "G1a",
                format!("{reads}, but {who}, which appends {shown} to {key}, was aborted (aborted read)."),
            )
        }
        None => (
            "thin-air read",
            format!("{reads}, but {shown} was never appended to {key}{}.", cell.history.type_hint(element)),
        ),
    };
    appenders(cell, &mut evidence, reader);
    evidence.into_flaw(anomaly, reason)
}

/// Reports an element that occurs twice in one list.
pub(super) fn duplicate(cell: &Cell<'_>, reader: Option<u32>, element: u32) -> Flaw {
    let mut evidence = Evidence::default();
    let reads = read(cell, &mut evidence, reader);
    let shown = cell.history.show(element);
    appenders(cell, &mut evidence, reader);
    evidence.into_flaw(
        "duplicate elements",
        format!("{reads}, in which {shown} occurs twice, although it was appended once."),
    )
}

/// Reports an append of one transaction that interrupts the appends of another (G0 or G1b).
pub(super) fn torn(cell: &Cell<'_>, previous: usize, at: usize) -> Flaw {
    let (one, other) = (cell.appends[previous], cell.appends[at]);
    let next = cell.appends[previous + 1];
    let (history, key) = (cell.history, cell.history.show(cell.key));
    let show = |element: u32| history.show(element);
    let mut evidence = Evidence::default();
    let reads = read(cell, &mut evidence, cell.longest_access);
    evidence.writes(history, one.row, cell.key);
    evidence.writes(history, other.row, cell.key);
    appenders(cell, &mut evidence, cell.longest_access);
    let between = format!(
        "{reads}, in which {}'s {} is followed by {}'s {}",
        history.transaction_name(one.row),
        show(one.element),
        history.transaction_name(other.row),
        show(other.element)
    );
    if cell.longest.contains(&next.element) {
        let reason = format!(
            "{between} and only later {}'s {}: each has overwritten the other (dirty write).",
            history.transaction_name(one.row),
            show(next.element)
        );
        evidence.into_flaw("G0", reason)
    } else {
        let reason = format!(
            "{between}, but not {}, which {} also appends to {key}: an intermediate state was seen (intermediate \
             read).",
            show(next.element),
            history.transaction_name(one.row)
        );
        evidence.into_flaw("G1b", reason)
    }
}

/// Reports an append that is out of order with the other appends of its transaction.
pub(super) fn reversed(cell: &Cell<'_>, at: usize) -> Flaw {
    let append = cell.appends[at];
    let mut evidence = Evidence::default();
    let reads = read(cell, &mut evidence, cell.longest_access);
    evidence.writes(cell.history, append.row, cell.key);
    appenders(cell, &mut evidence, cell.longest_access);
    let reason = format!(
        "{reads}, in which {} is out of order among the elements that {} appends to {}.",
        cell.history.show(append.element),
        cell.history.transaction_name(append.row),
        cell.history.show(cell.key)
    );
    evidence.into_flaw("incompatible order", reason)
}

/// Reports a list that is not a prefix of the longest one.
pub(super) fn incompatible(cell: &Cell<'_>, access: u32, list: &[u32]) -> Flaw {
    if let Some(unknown) = list.iter().find(|element| cell.append_of(**element).is_none()) {
        return never_appended(cell, Some(access), *unknown);
    }
    let mut sorted = list.to_vec();
    sorted.sort_unstable();
    if let Some(pair) = sorted.windows(2).find(|pair| pair[0] == pair[1]) {
        return duplicate(cell, Some(access), pair[0]);
    }
    let mut evidence = Evidence::default();
    let reads = read(cell, &mut evidence, Some(access));
    let other = match cell.longest_access {
        Some(_) => read(cell, &mut evidence, cell.longest_access),
        None => format!("the known order is {}", show_list(cell.history, cell.longest)),
    };
    appenders(cell, &mut evidence, Some(access));
    appenders(cell, &mut evidence, cell.longest_access);
    let at = list.iter().zip(cell.longest).take_while(|(one, other)| one == other).count();
    let known = cell.longest.get(at).and_then(|element| cell.append_of(*element));
    if let (None, Some(known)) = (cell.longest_access, known) {
        evidence.writes(cell.history, cell.appends[known].row, cell.key);
    }
    let differ = match (list.get(at), cell.longest.get(at)) {
        (Some(one), Some(other)) => format!(
            ": at index {at}, one has {} and the other {}",
            cell.history.show(*one),
            cell.history.show(*other)
        ),
        _ => String::new(),
    };
    evidence.into_flaw(
        "incompatible order",
        format!("{reads}, but {other}{differ}. Neither is a prefix of the other."),
    )
}

/// Reports a read that does not end with the earlier appends of its own transaction.
pub(super) fn internal(cell: &Cell<'_>, access: u32, list: &[u32], own: Range<usize>) -> Flaw {
    let row = cell.rows[access as usize];
    let elements: Vec<u32> = cell.appends[own].iter().map(|it| it.element).collect();
    let mut evidence = Evidence::default();
    evidence.writes(cell.history, row, cell.key);
    evidence.access(row, access);
    appenders(cell, &mut evidence, Some(access));
    let (key, elements) = (cell.history.show(cell.key), show_list(cell.history, &elements));
    let list = show_list(cell.history, list);
    let who = cell.history.transaction_name(row);
    evidence.into_flaw(
        "internal",
        format!(
            "{who} has appended {elements} to {key}, but then reads {key} = {list}, which does not end with them."
        ),
    )
}

/// Reports a read that contains an element which its own transaction appends only later.
pub(super) fn own_future(cell: &Cell<'_>, access: u32, later: usize) -> Flaw {
    let mut evidence = Evidence::default();
    let reads = read(cell, &mut evidence, Some(access));
    evidence.writes(cell.history, cell.rows[access as usize], cell.key);
    appenders(cell, &mut evidence, Some(access));
    let element = cell.history.show(cell.appends[later].element);
    evidence.into_flaw("internal", format!("{reads}, but it appends {element} only after that read."))
}

/// Reports a list that ends in the middle of the appends of a transaction (G1b).
pub(super) fn intermediate(cell: &Cell<'_>, access: u32, last: u32) -> Flaw {
    let mut evidence = Evidence::default();
    let reads = read(cell, &mut evidence, Some(access));
    let writer = cell.append_of(last).map_or(0, |at| cell.appends[at].row);
    evidence.writes(cell.history, writer, cell.key);
    appenders(cell, &mut evidence, Some(access));
    let (key, last) = (cell.history.show(cell.key), cell.history.show(last));
    let who = cell.history.transaction_name(writer);
    evidence.into_flaw(
        "G1b",
        format!(
            "{reads}, but {last} is not the last element that {who} appends to {key} (intermediate read)."
        ),
    )
}

/// Adds the read to the evidence and returns a description of it. Without a reader, describes the given
/// version order.
fn read(cell: &Cell<'_>, evidence: &mut Evidence, reader: Option<u32>) -> String {
    let key = cell.history.show(cell.key);
    let Some(access) = reader else {
        return format!("the known order of {key} is {}", show_list(cell.history, cell.longest));
    };
    let row = cell.rows[access as usize];
    evidence.access(row, access);
    format!(
        "{} reads {key} = {}",
        cell.history.transaction_name(row),
        show_list(cell.history, list(cell.history, access).unwrap_or_default())
    )
}

/// Adds the appends of all elements of a list to the evidence, since the list could not be explained without
/// them.
fn appenders(cell: &Cell<'_>, evidence: &mut Evidence, reader: Option<u32>) {
    let list = reader.and_then(|access| list(cell.history, access)).unwrap_or_default();
    for at in list.iter().filter_map(|element| cell.append_of(*element)) {
        evidence.writes(cell.history, cell.appends[at].row, cell.key);
    }
}
