//! Shared analysis for queues and stacks with unique elements: the intervals in which each element can be
//! inserted and removed, and the points at which the container can be empty.
use distlab_sim::Outcome;

use super::explain::with_process;
use crate::consistency::history::{History, Kind, NEVER, NULL};
use crate::consistency::verdict::Flaw;

pub const NONE: u32 = u32::MAX;

/// The result of checking one queue or stack by its elements.
pub enum Analysis {
    /// A linearization, as (point, row). See [`super::order::merge`].
    Order(Vec<(u32, u32)>),
    /// A violation that rules out every linearization.
    Flaw(Box<Flaw>),
    /// This method cannot decide, for example because elements repeat or a removal is indeterminate. A search
    /// is needed.
    Undecided,
}

/// The kinds of the operations that insert and remove an element.
#[derive(Clone, Copy)]
pub struct Operations {
    pub put: Kind,
    pub take: Kind,
}

/// An element with the bounds of its linearization points. A point is encoded as twice the position of an
/// event for the moment just before the event, plus one for the moment just after it.
#[derive(Clone, Copy)]
pub struct Element {
    /// The row of the insertion.
    pub put: u32,
    /// The row of the removal, or [`NONE`] if the element is never removed.
    pub take: u32,
    /// The earliest and latest linearization point of the insertion. `removal` has the same bounds for the
    /// removal.
    pub insertion: (u32, u32),
    pub removal: (u32, u32),
    /// Number of points before this element at which the container is observed empty.
    pub epoch: u32,
}

impl Operations {
    /// Returns `true` if the operation is a removal that found the container empty.
    pub fn sees_empty(self, history: &History, row: u32) -> bool {
        history.kind[row as usize] == self.take && history.result[row as usize] == NULL
    }
}

/// Returns the elements that a linearization must contain, with the bounds that their own operations imply.
pub fn elements(history: &History, rows: &[u32], ends: Operations) -> Result<Vec<Element>, Analysis> {
    let mut number = vec![NONE; history.names.values.len()];
    let mut elements: Vec<Element> = Vec::with_capacity(rows.len() / 2);
    for row in rows {
        let at = *row as usize;
        if history.kind[at] == ends.put {
            let slot = &mut number[history.argument[at] as usize];
            if history.argument[at] == NULL || *slot != NONE {
                return Err(Analysis::Undecided);
            }
            *slot = elements.len() as u32;
            let insertion = (2 * history.invoked[at] + 1, end(history, at));
            let removal = (NEVER - 1, NEVER);
            elements.push(Element { put: *row, take: NONE, insertion, removal, epoch: 0 });
        } else if history.status[at] != Outcome::Ok {
            return Err(Analysis::Undecided);
        }
    }
    for row in rows.iter().filter(|row| history.kind[**row as usize] == ends.take) {
        let at = *row as usize;
        if ends.sees_empty(history, *row) {
            continue;
        }
        let Some(element) = elements.get_mut(number[history.result[at] as usize] as usize) else {
            return Err(never_inserted(history, *row, ends));
        };
        let what = with_process(history, *row);
        let put = element.put;
        if element.take != NONE {
            let other = with_process(history, element.take);
            let reason = format!("{what} and {other} both removed an element that was inserted once.");
            return Err(flaw("taken twice", reason, vec![*row, element.take, put]));
        }
        if history.completed[at] < history.invoked[put as usize] {
            let reason = format!("{what} returned before {} began.", with_process(history, put));
            return Err(flaw("taken before it was put in", reason, vec![*row, put]));
        }
        element.take = *row;
        element.removal = (element.insertion.0.max(2 * history.invoked[at] + 1), end(history, at));
        element.insertion.1 = element.insertion.1.min(element.removal.1);
    }
    // An indeterminate insertion whose element is never removed can be treated as not having happened.
    elements.retain(|it| it.take != NONE || history.status[it.put as usize] == Outcome::Ok);
    Ok(elements)
}

/// Returns the latest linearization point of an operation.
fn end(history: &History, at: usize) -> u32 {
    if history.completed[at] == NEVER { NEVER } else { 2 * history.completed[at] }
}

fn flaw(anomaly: &str, reason: String, culprits: Vec<u32>) -> Analysis {
    Analysis::Flaw(Box::new(Flaw { anomaly: anomaly.to_owned(), reason, culprits, ..Flaw::default() }))
}

fn never_inserted(history: &History, row: u32, ends: Operations) -> Analysis {
    let (key, value) = (history.key[row as usize], history.result[row as usize]);
    let failed = |other: &usize| {
        (history.kind[*other], history.key[*other], history.argument[*other]) == (ends.put, key, value)
    };
    let what = with_process(history, row);
    match (0..history.len()).find(failed) {
        None => flaw(
            "taken from nowhere",
            format!("{what} returns an element that was never inserted{}.", history.type_hint(value)),
            vec![row],
        ),
        Some(other) => {
            let reason = format!(
                "{what} returns an element of which every insertion failed: {}.",
                with_process(history, other as u32)
            );
            flaw("taken from nowhere", reason, vec![row, other as u32])
        }
    }
}

/// Finds a linearization point for each row in `empty`, the removals that found the container empty. No
/// element may have to be present at that point. Returns (point, row) in ascending order, or a violation if a
/// removal has no such point.
pub fn cuts(history: &History, elements: &[Element], empty: &[u32]) -> Result<Vec<(u32, u32)>, Box<Flaw>> {
    let mut full: Vec<(u32, u32, u32)> = vec![];
    if !empty.is_empty() {
        let present = elements.iter().enumerate().filter(|(_, it)| it.insertion.1 < it.removal.0);
        full.extend(present.map(|(index, it)| (it.insertion.1, it.removal.0, index as u32)));
        full.sort_unstable();
    }
    let mut cuts = Vec::with_capacity(empty.len());
    // Sweep over the intervals in which some element must be present. `chain` holds the elements whose
    // overlapping intervals make up the current stretch.
    let mut next = 0;
    let mut until = 0;
    let mut chain: Vec<u32> = vec![];
    for row in empty {
        let at = *row as usize;
        let mut moment = 2 * history.invoked[at] + 1;
        loop {
            if until > moment {
                moment = until;
            }
            match full.get(next) {
                Some((from, to, index)) if *from < moment => {
                    if *from >= until {
                        chain.clear();
                    }
                    if *to > until {
                        until = *to;
                        chain.push(*index);
                    }
                    next += 1;
                }
                _ => break,
            }
        }
        if moment >= 2 * history.completed[at] {
            let start = 2 * history.invoked[at] + 1;
            return Err(Box::new(never_empty(history, *row, elements, &chain, start)));
        }
        cuts.push((moment, *row));
    }
    cuts.sort_unstable();
    Ok(cuts)
}

fn never_empty(history: &History, row: u32, elements: &[Element], chain: &[u32], start: u32) -> Flaw {
    let mut culprits = vec![row];
    let mut names = vec![];
    for element in chain.iter().map(|index| &elements[*index as usize]).filter(|it| it.removal.0 > start) {
        culprits.push(element.put);
        culprits.extend((element.take != NONE).then_some(element.take));
        names.push(history.show(history.argument[element.put as usize]));
    }
    Flaw {
        anomaly: String::from("not empty"),
        reason: format!(
            "{} returned no element, but at least one was present throughout the operation: {}.",
            with_process(history, row),
            names.join(", then ")
        ),
        culprits,
        ..Flaw::default()
    }
}
