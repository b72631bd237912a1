//! Checks that each `echo` request got a response with the same text.
use serde_json::{Value, json};

use super::report::{MAX_EXAMPLES, Report, count};
use super::run::{Run, response};
use crate::Record;

pub(super) fn check(run: &Run<'_>) -> Report {
    let is_echoed = |it: &Record| response(it).is_some_and(|body| body["echo"] == it.request["echo"]);
    let wrong: Vec<_> = run.requests("echo").filter(|(_, record)| !is_echoed(record)).collect();
    let error = |(_, it): &(usize, &Record)| json!({"expected": it.request["echo"], "received": it.response});
    let requests = count(run.records.len(), "request");
    let mut report = Report {
        summary: format!("Every echo matches its request ({requests})."),
        figures: json!({"errors": wrong.iter().take(MAX_EXAMPLES).map(error).collect::<Value>()}),
        ..Report::default()
    };
    if let Some((first, _)) = wrong.first() {
        let text = format!("The echo differs or is missing for {} of {requests}. The first:", wrong.len());
        report.violations.push(run.finding(text, &[*first]));
    }
    report
}
