//! Checks eventual consistency of counters and sets, as Maelstrom does for g-counter, pn-counter, g-set and
//! broadcast.
//!
//! A *final read* is the last operation of its process on a key, if it is a successful read that was invoked
//! after all successful updates of the key had completed. Other reads may lag.
//!
//! - A final read of a counter returns the sum of all successful updates and of some subset of the
//!   indeterminate ones.
//! - No read of a set returns an element that was never added.
//! - A final read of a set contains every element that was added successfully, and every element of an
//!   indeterminate add that a read had returned before the final read began.
//! - If an element was also removed, the result depends on how the set resolves conflicts (add-wins,
//!   remove-wins), so the final reads only have to agree on it. They need not if one of its updates is
//!   indeterminate.
//!
//! A `contains` is a read of one element. It is final if only `contains` of other elements follow it in its
//! process. Linearizability implies all these conditions.
use distlab_sim::{Outcome, Value};
use indexmap::{IndexMap, IndexSet};
use rustc_hash::FxBuildHasher;

use super::super::history::{Kind, number};
use super::super::spec::{Constraint, Parts, Subject, amount, parts};
use super::super::transactions::{Exhausted, Meter};
use super::super::{Budget, Error, Flaw, History, Model, Spec, Verdict, Witness};
use super::ALGORITHM;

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

/// The reason why a check ends early.
enum Stop {
    Error(Error),
    Flaw(Box<Flaw>),
    Exhausted,
}

impl From<Exhausted> for Stop {
    fn from(_: Exhausted) -> Self {
        Self::Exhausted
    }
}

fn violation(anomaly: &str, reason: String, culprits: Vec<u32>) -> Stop {
    Stop::Flaw(Box::new(Flaw { anomaly: anomaly.to_owned(), reason, culprits, ..Flaw::default() }))
}

/// Checks a history of counters or sets. The `states` of the verdict are the number of final reads.
pub(crate) fn check(history: &History, spec: &Spec, budget: &Budget<'_>) -> Result<Verdict, Error> {
    let subject = Subject::new(history, spec, Constraint::RealTime)?;
    parts(&subject)?; // Rejects operations that the specification does not have.
    let keys = Parts::of_groups(history, history.key.iter().copied().zip(0..).collect());
    let (mut meter, mut compared) = (Meter::new(budget), 0);
    for rows in (0..keys.len()).map(|key| keys.rows(key)) {
        let finals = final_reads(history, rows);
        compared += finals.len() as u64;
        let result = match spec {
            Spec::Counter => check_counter(history, rows, &finals, &mut meter),
            _ => check_set(&subject, rows, &finals, &mut meter),
        };
        let verdict = match result {
            Ok(()) => continue,
            Err(Stop::Error(error)) => return Err(error),
            Err(Stop::Flaw(flaw)) => Verdict::fails(Model::Eventual, ALGORITHM, *flaw),
            Err(Stop::Exhausted) => Verdict::unknown(Model::Eventual, ALGORITHM),
        };
        return Ok(verdict.after(compared));
    }
    Ok(Verdict::holds(Model::Eventual, ALGORITHM, Witness::Absence).after(compared))
}

fn is_read(history: &History, row: u32) -> bool {
    matches!(history.kind[row as usize], Kind::READ | Kind::CONTAINS)
}

/// Returns the updates among `rows` that have the given status.
fn updates(history: &History, rows: &[u32], status: Outcome) -> Vec<u32> {
    rows.iter()
        .copied()
        .filter(|row| !is_read(history, *row) && history.status[*row as usize] == status)
        .collect()
}

/// Returns the final reads among the `rows` of one key. Both are in order of invocation.
fn final_reads(history: &History, rows: &[u32]) -> Vec<u32> {
    let completed = |row: &u32| history.instant(history.completed[*row as usize]);
    let mut last = updates(history, rows, Outcome::Ok);
    let end = last.iter().map(completed).max();
    last.retain(|row| Some(completed(row)) == end);
    // Pairs (process, element) of the later operations. The element is `None` except for `contains`.
    let mut later: IndexSet<(u32, Option<u32>), FxBuildHasher> = IndexSet::default();
    let mut finals = Vec::new();
    for row in rows.iter().rev() {
        let (at, process) = (*row as usize, history.process[*row as usize]);
        let element = (history.kind[at] == Kind::CONTAINS).then_some(history.argument[at]);
        let is_last = !later.contains(&(process, None)) && later.insert((process, element));
        let succeeded = is_read(history, *row) && history.status[at] == Outcome::Ok;
        if is_last && succeeded && last.iter().all(|update| history.precedes(*update as usize, at)) {
            finals.push(*row);
        }
    }
    finals.reverse();
    finals
}

/// Returns the subject of a sentence about a final read.
fn final_read(history: &History, row: u32) -> String {
    let process = &history.names.processes[history.process[row as usize] as usize];
    match history.names.values.value(history.key[row as usize]) {
        Value::Null => format!("the final read by {process}"),
        key => format!("the final read of {} by {process}", number::format(key)),
    }
}

fn check_counter(history: &History, rows: &[u32], finals: &[u32], meter: &mut Meter<'_>) -> Result<(), Stop> {
    let count = |value: u32| number::as_integer(history.names.values.value(value));
    let initial = count(history.initial).unwrap_or(0);
    let (mut sum, mut magnitude, mut uncertain) = (initial, initial.saturating_abs(), Vec::new());
    for row in [Outcome::Ok, Outcome::Info].into_iter().flat_map(|status| updates(history, rows, status)) {
        let (at, by) = (row as usize, amount(history, row).map_err(Stop::Error)?);
        magnitude = magnitude.saturating_add(by.saturating_abs());
        if magnitude == i128::MAX {
            let problem = "the sum of all amounts must fit into 128 bits".to_owned();
            return Err(Stop::Error(Error::BadOperation { row: at, what: history.describe(at), problem }));
        }
        let by = if history.kind[at] == Kind::DECREMENT { -by } else { by };
        match history.status[at] {
            Outcome::Ok => sum += by,
            _ => uncertain.push(by),
        }
    }
    let returned = |row: u32| count(history.result[row as usize]).unwrap_or(initial);
    if finals.iter().all(|row| returned(*row) == sum) {
        return Ok(());
    }
    let sums = possible_sums(sum, &uncertain, meter)?;
    let is_possible =
        |it: i128| sums.get(sums.partition_point(|range| range.1 < it)).is_some_and(|range| range.0 <= it);
    let Some(row) = finals.iter().copied().find(|row| !is_possible(returned(*row))) else { return Ok(()) };
    let others = match uncertain.len() {
        0 => String::new(),
        count => format!(", and no subset of the indeterminate updates ({count}) explains the difference"),
    };
    let (read, returned) = (final_read(history, row), returned(row));
    let reason =
        format!("After the last update, {read} returns {returned}, but the count must be {sum}{others}.");
    Err(violation("no convergence", reason, vec![row]))
}

/// Returns the sums of `base` and any subset of `amounts`, as disjoint inclusive ranges in ascending order.
///
/// Small amounts give few ranges. In general the problem is NP-complete (subset sum), and the budget limits it.
fn possible_sums(
    base: i128,
    amounts: &[i128],
    meter: &mut Meter<'_>,
) -> Result<Vec<(i128, i128)>, Exhausted> {
    let mut ranges = vec![(base, base)];
    for by in amounts {
        meter.spend(ranges.len() as u64)?;
        meter.afford(4 * size_of_val(ranges.as_slice()) as u64)?;
        let shifted: Vec<_> = ranges.iter().map(|(first, last)| (first + by, last + by)).collect();
        ranges.extend(shifted);
        ranges.sort(); // Merges the two sorted halves in linear time.
        ranges.dedup_by(|next, kept| {
            let touches = next.0 <= kept.1 + 1;
            kept.1 = if touches { kept.1.max(next.1) } else { kept.1 };
            touches
        });
    }
    Ok(ranges)
}

/// The updates and reads of one element of a set.
#[derive(Default)]
struct Element {
    is_initial: bool,
    /// The row of a successful add.
    added: Option<u32>,
    /// Whether the element is in the initial set, or has an add that did not fail.
    may_be_present: bool,
    may_be_removed: bool,
    has_indeterminate_update: bool,
    /// The row of the earliest-completing read that returned the element.
    seen: Option<u32>,
    /// The row of the first final read that covers the element, and whether that read found it.
    first_final: Option<(u32, bool)>,
}

type Elements<'a> = IndexMap<&'a Value, Element, FxBuildHasher>;

/// Returns the elements that a successful read or `contains` found.
fn found(history: &History, row: u32) -> &[Value] {
    let (at, values) = (row as usize, &history.names.values);
    match (history.kind[at], values.value(history.result[at])) {
        (Kind::CONTAINS, Value::Bool(true)) => std::slice::from_ref(values.value(history.argument[at])),
        (Kind::READ, Value::List(items)) => items,
        _ => &[],
    }
}

/// Collects the elements of one set, and checks that every element that was read may have been added.
fn elements<'a>(subject: &Subject<'a>, rows: &[u32], meter: &mut Meter<'_>) -> Result<Elements<'a>, Stop> {
    let history = subject.history;
    let initial = |item| (item, Element { is_initial: true, may_be_present: true, ..Element::default() });
    let mut elements: Elements<'a> = subject.initial_items().iter().map(initial).collect();
    for row in [Outcome::Ok, Outcome::Info].into_iter().flat_map(|status| updates(history, rows, status)) {
        let at = row as usize;
        let element = elements.entry(history.names.values.value(history.argument[at])).or_default();
        let (removes, succeeded) = (history.kind[at] == Kind::REMOVE, history.status[at] == Outcome::Ok);
        element.may_be_removed |= removes;
        element.may_be_present |= !removes;
        element.has_indeterminate_update |= !succeeded;
        element.added = element.added.or((succeeded && !removes).then_some(row));
    }
    for row in rows.iter().copied().filter(|row| history.status[*row as usize] == Outcome::Ok) {
        meter.spend(found(history, row).len() as u64)?;
        for item in found(history, row) {
            let Some(element) = elements.get_mut(item).filter(|it| it.may_be_present) else {
                return Err(never_added(history, rows, row, item));
            };
            element.seen =
                element.seen.into_iter().chain([row]).min_by_key(|it| history.completed[*it as usize]);
        }
    }
    Ok(elements)
}

fn never_added(history: &History, rows: &[u32], read: u32, item: &Value) -> Stop {
    let values = &history.names.values;
    let adds_it = |row: &u32| {
        history.kind[*row as usize] != Kind::REMOVE && values.value(history.argument[*row as usize]) == item
    };
    let process = &history.names.processes[history.process[read as usize] as usize];
    let reads = format!("{process} reads the element {}", number::format(item));
    match updates(history, rows, Outcome::Fail).into_iter().find(adds_it) {
        Some(add) => {
            violation("aborted read", format!("{reads}, but every add of it failed."), vec![read, add])
        }
        None => {
            let reason = format!("{reads}, which was never added{}.", history.type_hint_of(item));
            violation("thin-air read", reason, vec![read])
        }
    }
}

fn check_set(subject: &Subject<'_>, rows: &[u32], finals: &[u32], meter: &mut Meter<'_>) -> Result<(), Stop> {
    let history = subject.history;
    let mut elements = elements(subject, rows, meter)?;
    for row in finals.iter().copied() {
        let present: IndexSet<&Value, FxBuildHasher> = found(history, row).iter().collect();
        let tested = match history.kind[row as usize] {
            Kind::READ => 0..elements.len(),
            _ => {
                let item = history.names.values.value(history.argument[row as usize]);
                elements.get_index_of(item).map_or(0..0, |index| index..index + 1)
            }
        };
        meter.spend(tested.len() as u64)?;
        for (item, element) in &mut elements[tested] {
            element.check_final(history, item, row, present.contains(*item))?;
        }
    }
    Ok(())
}

impl Element {
    /// Checks the result of the final read `row` for this element, whose value is `item`.
    fn check_final(
        &mut self,
        history: &History,
        item: &Value,
        row: u32,
        is_present: bool,
    ) -> Result<(), Stop> {
        let (first, was_present) = *self.first_final.get_or_insert((row, is_present));
        if self.may_be_removed {
            if is_present == was_present || self.has_indeterminate_update {
                return Ok(());
            }
            let (with, without) = if is_present { (row, first) } else { (first, row) };
            let (has, lacks, item) =
                (final_read(history, with), final_read(history, without), number::format(item));
            let reason = format!("After the last update, {has} finds {item}, but {lacks} does not.");
            return Err(violation("no convergence", reason, vec![without, with]));
        }
        if is_present {
            return Ok(());
        }
        let process = |row: u32| &history.names.processes[history.process[row as usize] as usize];
        let seen = self.seen.filter(|read| history.precedes(*read as usize, row as usize));
        let why = match (self.added, seen) {
            (Some(add), _) => format!("{} added", process(add)),
            _ if self.is_initial => "is an initial element".to_owned(),
            (None, Some(read)) => format!("{} had read before", process(read)),
            (None, None) => return Ok(()),
        };
        let (read, item) = (final_read(history, row), number::format(item));
        let culprits = [Some(row), self.added.or(seen)].into_iter().flatten().collect();
        Err(violation(
            "lost element",
            format!("After the last update, {read} lacks {item}, which {why}."),
            culprits,
        ))
    }
}
