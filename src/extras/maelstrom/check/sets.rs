//! Reports the lost elements of broadcast and grow-only sets, and how fast elements become visible.
//!
//! [`Set`] decides which elements are lost or stable. The *stable latency* of an element is the time from when it
//! became known until the last read that lacks it began.
use distlab_check::consistency::eventual::{Element, Set, Unexpected};
use distlab_check::consistency::history::Kind;
use distlab_check::consistency::transactions::Meter;
use distlab_sim::Outcome;
use serde_json::Value;

use super::replicated::{self, Replicated};
use super::report::{Finding, Report, count, excerpt, list};
use super::run::{Run, response};
use crate::Workload;
use crate::history::{convert, elements_read};

pub(super) fn check(run: &Run<'_>) -> Report {
    replicated::check(run, noun(run), report)
}

/// Returns the name of the field that holds the element of an add.
fn noun(run: &Run<'_>) -> &'static str {
    if run.options.workload == Workload::Broadcast { "message" } else { "element" }
}

/// Returns an element as its client sent it.
fn sent<'a>(run: &Run<'a>, element: &Element) -> &'a Value {
    element.add.map_or(&Value::Null, |add| &run.records[add as usize].request[noun(run)])
}

fn report(
    run: &Run<'_>,
    Replicated { history, rows, finals }: &Replicated,
    meter: &mut Meter<'_>,
) -> Option<Report> {
    let (set, noun) = (Set::new(history, rows, finals, meter).ok()?, noun(run));
    let (mut lost, mut stale, mut never_read, mut duplicated) = (vec![], vec![], vec![], vec![]);
    let mut latencies = vec![];
    for element in set.elements.values() {
        let value = sent(run, element);
        duplicated.extend(element.repeated_in.map(|_| value));
        match element.known.map(|known| &run.records[known as usize]) {
            _ if element.lost_in.is_some() => lost.push(value),
            Some(known) if element.is_stable() => {
                let stable_at = element.last_absent.map_or(0, |read| run.records[read as usize].invoked);
                let latency_ms = stable_at.saturating_sub(known.completed.unwrap_or(0)) / 1_000_000;
                stale.extend((latency_ms > 0).then_some(value));
                latencies.push(latency_ms);
            }
            _ => never_read.push(value),
        }
    }
    let mut report = Report::default();
    report.violations.extend(set.elements.values().find_map(|element| {
        let [add, known, read] = [element.add?, element.known?, element.lost_in?].map(|row| row as usize);
        let text = format!(
            "Lost {} of {}: {}. The {} read, {}, lacks {}, which {} had {}:",
            lost.len(),
            count(set.elements.len(), noun),
            list(&lost),
            if finals.is_empty() { "last" } else { "final" },
            run.name_at_node(read),
            lost[0],
            run.name_at_node(known),
            if history.kind[known] == Kind::READ { "read" } else { "added" },
        );
        Some(run.finding(text, &[add, known, read]))
    }));
    report.tolerated.extend(set.unexpected.and_then(|unexpected| unexpected_read(run, &unexpected)));
    report.tolerated.extend(set.elements.values().find_map(|element| {
        let (read, value) = (element.repeated_in? as usize, excerpt(sent(run, element)));
        Some(run.finding(format!("A read returned {value}, repeated in one response:"), &[read]))
    }));
    if set.elements.values().all(|element| element.known.is_none()) {
        report.unknown = Some(format!("No {noun} was acknowledged or read, so there is nothing to check."));
    }
    report.summary = format!("Nothing was lost: the final reads contain {}.", count(latencies.len(), noun));
    report.figures["attempt-count"] = set.elements.len().into();
    report.figures["stable-count"] = latencies.len().into();
    report.figures["stable-latencies"] = quantiles(latencies);
    for (name, values) in
        [("lost", lost), ("stale", stale), ("never-read", never_read), ("duplicated", duplicated)]
    {
        report.figures[format!("{name}-count")] = values.len().into();
        report.figures[name] = values.into_iter().cloned().collect();
    }
    Some(report)
}

fn unexpected_read(run: &Run<'_>, unexpected: &Unexpected<'_>) -> Option<Finding> {
    let read = unexpected.read as usize;
    let returned = elements_read(run.options.workload, response(&run.records[read])?);
    let value = excerpt(returned.iter().find(|value| convert(value) == *unexpected.value)?);
    let (problem, blamed) = match unexpected.add.map(|add| add as usize) {
        Some(add) if run.records[add].outcome == Outcome::Fail => {
            ("although the request to add it failed", add)
        }
        _ => ("which no client had added", read),
    };
    Some(run.finding(format!("A read returned {value}, {problem}:"), &[blamed, read]))
}

/// Returns the quantiles that Jepsen reports. The object is empty if there are no values.
fn quantiles(mut values: Vec<u64>) -> Value {
    values.sort_unstable();
    let quantile = |percent: usize| values.get(percent * values.len() / 100).or(values.last()).copied();
    let points = [("0", 0), ("0.5", 50), ("0.95", 95), ("0.99", 99), ("1", 100)];
    points.into_iter().filter_map(|(name, percent)| Some((name, quantile(percent)?))).collect()
}
