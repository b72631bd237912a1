//! Counts the outcomes of requests, and checks that enough of them succeeded.
use std::collections::BTreeMap;

use distlab_sim::Outcome;
use serde_json::{Value, json};

use super::report::{Report, count};
use super::run::Run;
use crate::history::type_of;

/// The number of unsuccessful requests that an explanation lists.
const EXAMPLES: usize = 3;

/// Counts the outcomes, and checks that each type of request succeeded at least once.
pub(super) fn outcomes(run: &Run<'_>) -> Report {
    let mut by_type = BTreeMap::<_, Vec<_>>::new();
    for (index, record) in run.records.iter().enumerate() {
        by_type.entry(type_of(&record.request)).or_default().push(index);
    }
    let all: Vec<_> = (0..run.records.len()).collect();
    let mut report = Report { figures: counts(run, &all), ..Report::default() };
    report.figures["by-f"] = json!({});
    for (kind, indices) in by_type {
        let figures = counts(run, &indices);
        if figures["valid"] == false {
            let mut text = format!("No {kind} request succeeded, in {}.", count(indices.len(), "attempt"));
            let is_refusal = |body: &Value| body["code"] == 20 || body["code"] == 22;
            if indices.iter().all(|it| run.records[*it].response.as_ref().is_some_and(is_refusal)) {
                text += " In a short test this can happen by chance: increase the rate or the time limit.";
            }
            report.violations.push(run.finding(text, &indices[..indices.len().min(EXAMPLES)]));
        }
        report.figures["by-f"][kind] = figures;
    }
    report
}

fn counts(run: &Run<'_>, indices: &[usize]) -> Value {
    let [ok, fail, info] = [Outcome::Ok, Outcome::Fail, Outcome::Info]
        .map(|outcome| indices.iter().filter(|it| run.records[**it].outcome == outcome).count());
    json!({"valid": ok > 0, "count": indices.len(), "ok-count": ok, "fail-count": fail, "info-count": info})
}

/// Checks the share of successful requests. As in Maelstrom, it is 1 if there are no requests.
pub(super) fn availability(run: &Run<'_>) -> Report {
    let total = run.records.len();
    let unsuccessful: Vec<_> = (0..total).filter(|it| run.records[*it].outcome != Outcome::Ok).collect();
    let ok = total - unsuccessful.len();
    let fraction = if total == 0 { 1.0 } else { ok as f64 / total as f64 };
    let mut report = Report { figures: json!({"ok-fraction": fraction}), ..Report::default() };
    if let Some(required) = run.options.availability.filter(|required| fraction < *required) {
        let required = if required < 1.0 { required.to_string() } else { "total".to_owned() };
        let requests = count(total, "request");
        let text = format!("Only {ok} of {requests} succeeded, but the required availability is {required}.");
        report.violations.push(run.finding(text, &unsuccessful[..unsuccessful.len().min(EXAMPLES)]));
    }
    report
}
