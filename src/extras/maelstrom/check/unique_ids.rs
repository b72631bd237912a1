//! Checks that all generated ids differ.
use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::report::{MAX_EXAMPLES, Report, count, excerpt};
use super::run::Run;

pub(super) fn check(run: &Run<'_>) -> Report {
    let mut report = Report::default();
    // The key is the JSON text, in which the fields of objects are sorted.
    let mut by_id = BTreeMap::<String, Vec<usize>>::new();
    for (index, _, response) in run.successes("generate") {
        let indices = by_id.entry(response["id"].to_string()).or_default();
        if indices.is_empty() || !may_be_rounded(&response["id"]) {
            indices.push(index);
        } else {
            let text = "Some ids are numbers beyond 64 bits, which cannot be compared exactly. Send them as strings.";
            report.unknown = Some(text.into());
        }
    }
    let mut duplicated: Vec<_> = by_id.iter().filter(|(_, indices)| indices.len() > 1).collect();
    duplicated.sort_by_key(|(_, indices)| indices[1]);
    if let Some((id, indices)) = duplicated.first() {
        let (ids, id) = (count(duplicated.len(), "id"), excerpt(id));
        let text = format!("The nodes generated {ids} more than once. The first duplicate is {id}:");
        report.violations.push(run.finding(text, &indices[..2]));
    }
    if by_id.is_empty() {
        report.unknown = Some("No id was generated, so there is nothing to check.".into());
    }
    let examples = duplicated.iter().take(MAX_EXAMPLES).map(|(id, indices)| (id.as_str(), indices.len()));
    report.summary = format!("There is no duplicate among {}.", count(by_id.len(), "id"));
    report.figures = json!({
        "attempted-count": run.records.len(),
        "acknowledged-count": run.successes("generate").count(),
        "duplicated-count": duplicated.len(),
        "duplicated": examples.collect::<Value>(),
    });
    report
}

/// Returns `true` if an id contains a number beyond 64 bits, which the JSON parser rounds to floating point.
fn may_be_rounded(id: &Value) -> bool {
    match id {
        Value::Array(items) => items.iter().any(may_be_rounded),
        Value::Object(fields) => fields.values().any(may_be_rounded),
        _ => id.is_f64() && id.as_f64().is_some_and(|it| it.abs() >= i64::MAX as f64),
    }
}
