//! Checks that each final read of a counter is the sum of all acknowledged and some indeterminate deltas.
use distlab_sim::Outcome;
use serde_json::{Value, json};

use super::report::{Report, count, list};
use super::run::Run;

pub(super) fn check(run: &Run<'_>) -> Report {
    let deltas = |outcome: Outcome| -> Vec<i64> {
        let adds = run.requests("add").filter(|(_, record)| record.outcome == outcome);
        adds.filter_map(|(_, record)| record.request["delta"].as_i64()).collect()
    };
    let (acknowledged, indeterminate) = (deltas(Outcome::Ok), deltas(Outcome::Info));
    let sum = acknowledged.iter().sum();
    let acceptable = subset_sums(sum, indeterminate.clone());
    let is_acceptable = |value: i64| acceptable.iter().any(|(low, high)| (*low..=*high).contains(&value));
    let final_reads = run.successes("read").filter(|(_, record, _)| record.is_final);
    let reads: Vec<_> = final_reads.map(|(index, _, response)| (index, &response["value"])).collect();
    let wrong: Vec<_> =
        reads.iter().filter(|(_, value)| !value.as_i64().is_some_and(is_acceptable)).collect();

    let mut expected = format!("the sum of {} is {sum}", count(acknowledged.len(), "acknowledged add"));
    if !indeterminate.is_empty() {
        let range =
            |(low, high): &(i64, i64)| if low == high { low.to_string() } else { format!("{low} to {high}") };
        let ranges = list(&acceptable.iter().map(range).collect::<Vec<_>>());
        let adds = count(indeterminate.len(), "add");
        expected += &format!(", and with {adds} of unknown outcome the counter can be {ranges}");
    }
    let errors = wrong.iter().map(|(index, value)| json!({"node": run.node(*index), "value": value}));
    let mut report = Report {
        summary: format!("Every final read is correct: {expected}."),
        figures: json!({
            "acceptable": acceptable,
            "final-reads": reads.iter().map(|(_, value)| value).collect::<Vec<_>>(),
            "errors": errors.collect::<Value>(),
        }),
        ..Report::default()
    };
    if !wrong.is_empty() {
        let reads = count(reads.len(), "final read");
        let text = format!("{} of {reads} returned a wrong value: {expected}.", wrong.len());
        report.violations.push(run.finding(text, &wrong.iter().map(|(index, _)| *index).collect::<Vec<_>>()));
    }
    if acknowledged.iter().all(|delta| *delta == 0) {
        report.unknown = Some("Nothing was added to the counter, so there is nothing to check.".into());
    }
    report
}

/// Returns the sums of `base` and each subset of `deltas`, as ascending, inclusive ranges.
fn subset_sums(base: i64, mut deltas: Vec<i64>) -> Vec<(i64, i64)> {
    // Small deltas close the gaps, so that there is soon only one range.
    deltas.sort_unstable_by_key(|delta| delta.unsigned_abs());
    let mut ranges = vec![(base, base)];
    for delta in deltas {
        let shifted: Vec<_> = ranges.iter().map(|(low, high)| (low + delta, high + delta)).collect();
        ranges.extend(shifted);
        ranges.sort_unstable();
        ranges.dedup_by(|next, previous| {
            let touches = next.0 <= previous.1 + 1;
            if touches {
                previous.1 = previous.1.max(next.1);
            }
            touches
        });
    }
    ranges
}
