//! Checks broadcast and grow-only sets for lost elements, and measures how fast elements become visible.
//!
//! The terms are those of Jepsen's `set-full` checker. An element is *known* once it has been acknowledged or
//! read. It is *lost* if a final read that began later lacks it; Jepsen considers only the very last read.
//! Otherwise it is *stable* if the last read contains it. Its *stable latency* is the time from when it became
//! known until the last read that lacks it began. The cost is linear in the total length of the reads.
use std::collections::BTreeSet;

use distlab_sim::Outcome;
use rustc_hash::FxHashMap;
use serde_json::{Value, json};

use super::report::{Report, count, excerpt, list};
use super::run::Run;
use crate::Workload;
use crate::history::elements_read;

/// An element that a client tried to add. Operations are given as indices of records.
#[derive(Default)]
struct Element {
    value: i64,
    add: usize,
    /// The first operation to complete that acknowledged or returned the element.
    known: Option<usize>,
    /// The last read that lacks the element.
    last_absent: Option<usize>,
    /// The last final read that lacks the element.
    last_final_absent: Option<usize>,
    /// The read in which the scan most recently found the element.
    found_in: Option<usize>,
}

pub(super) fn check(run: &Run<'_>) -> Report {
    let (kind, noun) = match run.options.workload {
        Workload::Broadcast => ("broadcast", "message"),
        _ => ("add", "element"),
    };
    let mut elements = vec![];
    for (add, record) in run.requests(kind) {
        let known = (record.outcome == Outcome::Ok).then_some(add);
        elements.extend(record.request[noun].as_i64().map(|value| Element {
            value,
            add,
            known,
            ..Element::default()
        }));
    }
    let mut report = Report::default();
    scan_reads(run, &mut elements, &mut report);

    let last_read = run.successes("read").last().map(|(index, ..)| index);
    let (mut lost, mut stale, mut never_read, mut latencies) = (vec![], vec![], vec![], vec![]);
    let mut example = None;
    for element in &elements {
        match (element.known, element.last_final_absent) {
            (Some(known), Some(read)) if run.records[known].events.1 < run.records[read].events.0 => {
                lost.push(element.value);
                example.get_or_insert([element.add, known, read]);
            }
            (Some(known), _) if element.last_absent != last_read => {
                let stable_at = element.last_absent.map_or(0, |read| run.records[read].invoked);
                let latency_ms =
                    stable_at.saturating_sub(run.records[known].completed.unwrap_or(0)) / 1_000_000;
                stale.extend((latency_ms > 0).then_some(element.value));
                latencies.push(latency_ms);
            }
            _ => never_read.push(element.value),
        }
    }
    if let Some([add, known, read]) = example {
        let text = format!(
            "Lost {} of {}: {}. The final read of {} lacks {}, which {} had {}:",
            lost.len(),
            count(elements.len(), noun),
            list(&lost),
            run.node(read),
            lost[0],
            run.node(known),
            if known == add { "acknowledged" } else { "returned" },
        );
        report.violations.push(run.finding(text, &[add, known, read]));
    }
    if elements.iter().all(|element| element.known.is_none()) {
        report.unknown = Some(format!("No {noun} was acknowledged or read, so there is nothing to check."));
    }
    report.summary = format!("Nothing was lost: the final reads contain {}.", count(latencies.len(), noun));
    report.figures["attempt-count"] = elements.len().into();
    report.figures["stable-count"] = latencies.len().into();
    report.figures["stable-latencies"] = quantiles(latencies);
    for (name, values) in [("lost", lost), ("stale", stale), ("never-read", never_read)] {
        report.figures[format!("{name}-count")] = values.len().into();
        report.figures[name] = values.into();
    }
    report
}

/// Fills in the observations of each element, and reports the elements that are repeated or were not added.
///
/// The scan goes from the last read to the first. It tests an element for absence only until a read lacks it,
/// so a read costs no more tests than the previous one has elements.
fn scan_reads(run: &Run<'_>, elements: &mut [Element], report: &mut Report) {
    let slots: FxHashMap<_, _> = elements.iter().enumerate().map(|(slot, it)| (it.value, slot)).collect();
    let mut in_all_reads: Vec<_> = (0..elements.len()).collect();
    let mut in_final_reads = in_all_reads.clone();
    let (mut unexpected, mut repeated, mut duplicated) = (None, None, BTreeSet::new());
    let reads: Vec<_> = run.successes("read").collect();
    for &(read, record, response) in reads.iter().rev() {
        for value in elements_read(run.options.workload, response) {
            let element = value.as_i64().and_then(|it| slots.get(&it)).map(|slot| &mut elements[*slot]);
            let Some(element) = element.filter(|it| run.records[it.add].events.0 < record.events.1) else {
                unexpected = Some((value, "which no client had added", [read, read]));
                continue;
            };
            if run.records[element.add].outcome == Outcome::Fail {
                unexpected = Some((value, "although the request to add it failed", [element.add, read]));
            }
            if element.found_in.replace(read) == Some(read) {
                repeated = Some((value, "repeated in one response", [read, read]));
                duplicated.insert(element.value);
            }
            if element.known.is_none_or(|known| record.events.1 < run.records[known].events.1) {
                element.known = Some(read);
            }
        }
        for slot in remove_absent(&mut in_all_reads, elements, read) {
            elements[slot].last_absent = Some(read);
        }
        if record.is_final {
            for slot in remove_absent(&mut in_final_reads, elements, read) {
                elements[slot].last_final_absent = Some(read);
            }
        }
    }
    for (value, problem, blamed) in [unexpected, repeated].into_iter().flatten() {
        report
            .tolerated
            .push(run.finding(format!("A read returned {}, {problem}:", excerpt(value)), &blamed));
    }
    report.figures = json!({"duplicated-count": duplicated.len(), "duplicated": duplicated});
}

/// Removes and returns the slots of the elements that are not in the read that was just scanned.
fn remove_absent(slots: &mut Vec<usize>, elements: &[Element], read: usize) -> Vec<usize> {
    slots.extract_if(.., |slot| elements[*slot].found_in != Some(read)).collect()
}

/// Returns the quantiles that Jepsen reports. The object is empty if there are no values.
fn quantiles(mut values: Vec<u64>) -> Value {
    values.sort_unstable();
    let quantile = |percent: usize| values.get(percent * values.len() / 100).or(values.last()).copied();
    let points = [("0", 0), ("0.5", 50), ("0.95", 95), ("0.99", 99), ("1", 100)];
    points.into_iter().filter_map(|(name, percent)| Some((name, quantile(percent)?))).collect()
}
