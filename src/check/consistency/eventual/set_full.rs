//! Checks grow-only sets as `jepsen.checker/set-full` does: the only final read is the last one, even if adds go
//! on to the end.
//!
//! Lost and duplicate elements are violations; stale ones are only counted. Unlike in Jepsen, a read of an
//! element that cannot be in the set is a violation too.
use distlab_sim::{Outcome, Value};

use super::super::history::{Kind, number};
use super::super::transactions::Meter;
use super::super::{Budget, Error, Flaw, History, Model, Spec, Verdict, Witness};
use super::finals::is_read;
use super::replicated::{keys, of_key};
use super::set::{Element, Set, violation};

const ALGORITHM: &str = "timeline of each element (Jepsen's set-full)";

/// Checks a history of adds and reads. Each key is a separate set, and the `states` of the result are the number
/// of elements.
pub(crate) fn check(history: &History, budget: &Budget<'_>) -> Result<Verdict, Error> {
    let is_known = |kind: &Kind| matches!(*kind, Kind::ADD | Kind::BROADCAST | Kind::READ);
    if let Some(row) = history.kind.iter().position(|kind| !is_known(kind)) {
        return Err(Error::UnknownKind {
            row,
            what: history.describe(row),
            spec: "set-full".to_owned(),
            kind: history.names.kinds.name(history.kind[row]).clone(),
            allowed: "add (or broadcast), read".to_owned(),
        });
    }
    let (keys, mut meter) = (keys(history, &Spec::Set)?, Meter::new(budget));
    let (mut tally, mut loss, mut other) = (Tally::default(), None, None);
    for rows in (0..keys.len()).map(|key| keys.rows(key)) {
        let Ok(set) = Set::new(history, rows, last_read(history, rows).as_slice(), &mut meter) else {
            return Ok(Verdict::unknown(Model::SetFull, ALGORITHM));
        };
        set.elements.iter().for_each(|(value, element)| tally.add(history, value, element));
        loss = loss.or_else(|| first_loss(history, &set));
        other = other.or_else(|| set.duplicate()).or_else(|| set.unexpected_read());
    }
    let count = (tally.stable + tally.lost.len() + tally.never_read) as u64;
    let verdict = match loss.or(other) {
        Some(flaw) => {
            let reason = format!("{} {}", flaw.reason, tally.summary());
            Verdict::fails(Model::SetFull, ALGORITHM, Flaw { reason, ..flaw })
        }
        None => Verdict {
            remark: tally.summary(),
            vacuous: (tally.stable == 0).then(|| "no element was read after it had been added".to_owned()),
            ..Verdict::holds(Model::SetFull, ALGORITHM, Witness::Absence)
        },
    };
    Ok(verdict.after(count))
}

/// Returns the successful read among `rows` that was invoked last.
pub(super) fn last_read(history: &History, rows: &[u32]) -> Option<u32> {
    let has_result =
        |row: &u32| (history.kind[*row as usize], history.status[*row as usize]) == (Kind::READ, Outcome::Ok);
    rows.iter().copied().rfind(has_result)
}

/// Describes the first lost element of a set whose only final read is its last.
pub(super) fn first_loss(history: &History, set: &Set<'_>) -> Option<Flaw> {
    set.elements.iter().find_map(|(value, element)| {
        let read = element.lost_in?;
        let why = match element.known.filter(|_| !element.is_initial) {
            None => "is an initial element".to_owned(),
            Some(known) => {
                let verb = if is_read(history, known) { "read" } else { "added" };
                format!("{} had {verb} before", history.transaction_name(known))
            }
        };
        let (key, reader, value) =
            (of_key(history, read), history.transaction_name(read), number::format(value));
        let reason = format!("The last read{key}, by {reader}, lacks {value}, which {why}.");
        Some(violation(
            "lost element",
            reason,
            [Some(read), element.known, element.add, element.last_present],
        ))
    })
}

/// The outcomes of all elements.
#[derive(Default)]
struct Tally<'a> {
    stable: usize,
    stale: Vec<&'a Value>,
    lost: Vec<&'a Value>,
    never_read: usize,
    duplicated: Vec<&'a Value>,
}

impl<'a> Tally<'a> {
    fn add(&mut self, history: &History, value: &'a Value, element: &Element) {
        self.duplicated.extend(element.repeated_in.map(|_| value));
        if element.lost_in.is_some() {
            self.lost.push(value);
        } else if element.is_stable() {
            self.stable += 1;
            let stale_read = element.last_absent.filter(|read| element.is_known_before(history, *read));
            self.stale.extend(stale_read.map(|_| value));
        } else {
            self.never_read += 1;
        }
    }

    fn summary(&self) -> String {
        const MAX_LISTED: usize = 8;
        let list = |values: &[&Value], outcome: &str| {
            let listed: Vec<String> =
                values.iter().take(MAX_LISTED).map(|value| number::format(value)).collect();
            match values.len() {
                0 => format!("0 {outcome}"),
                count @ ..=MAX_LISTED => format!("{count} {outcome} ({})", listed.join(", ")),
                count => format!("{count} {outcome} ({}, ...)", listed.join(", ")),
            }
        };
        format!(
            "Elements: {} stable, of which {}; {}; {} never read; {}.",
            self.stable,
            list(&self.stale, "stale"),
            list(&self.lost, "lost"),
            self.never_read,
            list(&self.duplicated, "duplicated"),
        )
    }
}
