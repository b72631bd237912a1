//! Checks eventual consistency of counters and sets, as Maelstrom does for g-counter, pn-counter, g-set and
//! broadcast. The tests of those workloads use the same [`Counter`] and [`Set`], but mark their
//! [final reads](super::finals).
//!
//! - A final read of a counter returns the sum of all successful updates and of some subset of the
//!   indeterminate ones.
//! - No read of a set returns an element twice, or before it was added.
//! - A final read of a set contains every element that was added successfully, and every element of an
//!   indeterminate add that a read had returned before the final read began.
//! - No element vanishes for good from the reads of a process.
//! - If an element was also removed, the result depends on how the set resolves conflicts (add-wins,
//!   remove-wins), so the final reads only have to agree on it. They need not if one of its updates is
//!   indeterminate.
//!
//! Linearizability implies all these conditions.
use distlab_sim::{Outcome, Value};

use super::super::history::{Kind, number};
use super::super::spec::{Constraint, Parts, Subject, parts};
use super::super::transactions::{Exhausted, Meter};
use super::super::{Budget, Error, Flaw, History, Model, Spec, Verdict, Witness};
use super::set::{Element, Set, violation};
use super::{ALGORITHM, Counter, final_reads, set_full};

const COUNTER_KINDS: [Kind; 4] = [Kind::READ, Kind::ADD, Kind::INCREMENT, Kind::DECREMENT];
const SET_KINDS: [Kind; 5] = [Kind::READ, Kind::ADD, Kind::BROADCAST, Kind::REMOVE, Kind::CONTAINS];

/// Returns `true` if the operations of a history are those of counters or of sets.
pub(crate) fn applies(history: &History) -> bool {
    let kinds: &[Kind] = match Spec::infer(history) {
        Spec::Counter => &COUNTER_KINDS,
        Spec::Set => &SET_KINDS,
        _ => return false,
    };
    history.kind.iter().all(|kind| kinds.contains(kind))
}

/// Returns the counter or set specification to check a history with, or `None` if its objects are registers.
pub(crate) fn spec_of(history: &History, spec: &Spec) -> Option<Spec> {
    let only = |kinds: &[Kind]| history.kind.iter().all(|kind| kinds.contains(kind));
    match spec {
        Spec::Counter | Spec::Set => Some(spec.clone()),
        // Keys that are only incremented and read are counters.
        Spec::Kv if only(&COUNTER_KINDS) && !only(&[Kind::READ]) => Some(Spec::Counter),
        _ => None,
    }
}

/// Returns the rows of each key, or an error if `spec` does not allow an operation or the initial value.
pub(super) fn keys(history: &History, spec: &Spec) -> Result<Parts, Error> {
    parts(&Subject::new(history, spec, Constraint::RealTime)?)?;
    Ok(Parts::of_groups(history, history.key.iter().copied().zip(0..).collect()))
}

/// Checks a history of counters or sets. The `states` of the verdict are the number of final reads.
pub(crate) fn check(history: &History, spec: &Spec, budget: &Budget<'_>) -> Result<Verdict, Error> {
    let keys = keys(history, spec)?;
    let (mut meter, mut compared) = (Meter::new(budget), 0);
    for rows in (0..keys.len()).map(|key| keys.rows(key)) {
        let finals = final_reads(history, rows);
        compared += finals.len() as u64;
        let result = match spec {
            Spec::Counter => check_counter(history, &Counter::new(history, rows)?, &finals, &mut meter),
            _ => check_set_with(history, rows, &finals, &mut meter),
        };
        let verdict = match result {
            Ok(None) => continue,
            Ok(Some(flaw)) => Verdict::fails(Model::Eventual, ALGORITHM, flaw),
            Err(Exhausted) => Verdict::unknown(Model::Eventual, ALGORITHM),
        };
        return Ok(verdict.after(compared));
    }
    Ok(Verdict::holds(Model::Eventual, ALGORITHM, Witness::Absence).after(compared))
}

/// Qualifies a `pass` of [`check`]. It is vacuous if nothing was added. It becomes unknown if a set has no final
/// read and its last read lacks a known element, which may be lost or may only lag.
pub(crate) fn qualify(
    history: &History,
    spec: &Spec,
    budget: &Budget<'_>,
    pass: Verdict,
) -> Result<Verdict, Error> {
    let Some(spec) = spec_of(history, spec) else { return Ok(pass) };
    let (keys, mut meter, mut has_effect) = (keys(history, &spec)?, Meter::new(budget), false);
    for rows in (0..keys.len()).map(|key| keys.rows(key)) {
        if spec == Spec::Counter {
            has_effect |= Counter::new(history, rows)?.is_changed;
            continue;
        }
        let has_finals = !final_reads(history, rows).is_empty();
        let is_acknowledged = |row: &u32| {
            let at = *row as usize;
            history.status[at] == Outcome::Ok && matches!(history.kind[at], Kind::ADD | Kind::BROADCAST)
        };
        if has_finals && rows.iter().any(is_acknowledged) {
            has_effect = true;
            continue;
        }
        let unknown = |remark| Verdict { ok: None, witness: None, remark, ..pass.clone() };
        let Ok(set) = Set::new(history, rows, set_full::last_read(history, rows).as_slice(), &mut meter)
        else {
            return Ok(unknown(String::new()));
        };
        if let Some(Flaw { reason, .. }) = set_full::first_loss(history, &set).filter(|_| !has_finals) {
            let doubt =
                "There is no final read after the last update, so the element may be lost or may only lag";
            return Ok(unknown(format!("{reason} {doubt}. The model set-full counts it as lost.")));
        }
        has_effect |= set.elements.values().any(|element| element.is_initial || element.known.is_some());
    }
    let vacuous = (pass.states > 0 && !has_effect)
        .then(|| format!("nothing is known to have been added to the {}", spec.name()));
    Ok(Verdict { vacuous, ..pass })
}

/// Returns ` of KEY` for an operation that has a key, and otherwise an empty string.
pub(super) fn of_key(history: &History, row: u32) -> String {
    match history.names.values.value(history.key[row as usize]) {
        Value::Null => String::new(),
        key => format!(" of {}", number::format(key)),
    }
}

/// Returns the subject of a sentence about a final read.
fn final_read(history: &History, row: u32) -> String {
    format!("the final read{} by {}", of_key(history, row), history.transaction_name(row))
}

fn check_counter(
    history: &History,
    counter: &Counter,
    finals: &[u32],
    meter: &mut Meter<'_>,
) -> Result<Option<Flaw>, Exhausted> {
    let Some(row) = counter.wrong_reads(history, finals, meter)?.first().copied() else { return Ok(None) };
    let others = match counter.indeterminate.len() {
        0 => String::new(),
        count => format!(", and no subset of the indeterminate updates ({count}) explains the difference"),
    };
    let (read, returned, sum) =
        (final_read(history, row), history.show(history.result[row as usize]), counter.sum);
    let reason =
        format!("After the last update, {read} returns {returned}, but the count must be {sum}{others}.");
    Ok(Some(violation("no convergence", reason, [Some(row)])))
}

/// Checks a set with its final reads, and then for elements that vanish from a process that has none.
fn check_set_with(
    history: &History,
    rows: &[u32],
    finals: &[u32],
    meter: &mut Meter<'_>,
) -> Result<Option<Flaw>, Exhausted> {
    match check_set(history, &Set::new(history, rows, finals, meter)?) {
        None if !finals.is_empty() => check_set_with(history, rows, &[], meter),
        flaw => Ok(flaw),
    }
}

fn check_set(history: &History, set: &Set<'_>) -> Option<Flaw> {
    let of_element = |(value, element): (&&Value, &Element)| {
        loss(history, value, element).or_else(|| disagreement(history, value, element))
    };
    set.unexpected_read().or_else(|| set.elements.iter().find_map(of_element)).or_else(|| set.duplicate())
}

fn loss(history: &History, value: &Value, element: &Element) -> Option<Flaw> {
    let (read, value) = (element.lost_in?, number::format(value));
    if let Some(earlier) = element.vanished_after {
        let [witness, last] = [earlier, read].map(|row| history.transaction_name(row));
        let reason = format!(
            "The element {value} vanished: {witness} had read it, but the last read{} by the same process, \
             {last}, lacks it, and no later read returns it.",
            of_key(history, read)
        );
        return Some(violation("lost element", reason, [Some(read), Some(earlier), element.add]));
    }
    let why = match (element.acknowledged, element.known) {
        (Some(add), _) => format!("{} added", history.transaction_name(add)),
        (None, Some(known)) if !element.is_initial => {
            format!("{} had read before", history.transaction_name(known))
        }
        _ => "is an initial element".to_owned(),
    };
    let reason = format!("After the last update, {} lacks {value}, which {why}.", final_read(history, read));
    Some(violation("lost element", reason, [Some(read), element.acknowledged.or(element.known)]))
}

/// Checks that the final reads agree on an element that was removed.
fn disagreement(history: &History, value: &Value, element: &Element) -> Option<Flaw> {
    if !element.may_be_removed || element.has_indeterminate_update {
        return None;
    }
    let (with, without) = (element.final_present?, element.final_absent?);
    let (has, lacks, value) =
        (final_read(history, with), final_read(history, without), number::format(value));
    let reason = format!("After the last update, {has} finds {value}, but {lacks} does not.");
    Some(violation("no convergence", reason, [Some(without), Some(with)]))
}
