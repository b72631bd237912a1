//! Reports whether each final read of a counter is the sum of all acknowledged and some indeterminate deltas.
use distlab_check::consistency::eventual::Counter;
use distlab_check::consistency::transactions::Meter;
use serde_json::{Value, json};

use super::replicated::{self, Replicated};
use super::report::{Report, count, list};
use super::run::{Run, response};

pub(super) fn check(run: &Run<'_>) -> Report {
    replicated::check(run, "delta", report)
}

fn report(
    run: &Run<'_>,
    Replicated { history, rows, finals }: &Replicated,
    meter: &mut Meter<'_>,
) -> Option<Report> {
    let counter = Counter::new(history, rows).ok()?;
    let narrow = |(low, high): (i128, i128)| i64::try_from(low).ok().zip(i64::try_from(high).ok());
    let acceptable: Vec<_> =
        counter.acceptable(meter).ok()?.into_iter().map(narrow).collect::<Option<_>>()?;
    let wrong: Vec<_> =
        counter.wrong_reads(history, finals, meter).ok()?.iter().map(|row| *row as usize).collect();
    let value = |index: usize| response(&run.records[index]).map(|body| &body["value"]);

    let acknowledged = count(run.successes("add").count(), "acknowledged add");
    let mut expected = format!("the sum of {acknowledged} is {}", counter.sum);
    if !counter.indeterminate.is_empty() {
        let range =
            |(low, high): &(i64, i64)| if low == high { low.to_string() } else { format!("{low} to {high}") };
        let ranges = list(&acceptable.iter().map(range).collect::<Vec<_>>());
        let adds = count(counter.indeterminate.len(), "add");
        expected += &format!(", and with {adds} of unknown outcome the counter can be {ranges}");
    }
    let errors = wrong.iter().map(|index| json!({"node": run.node(*index), "value": value(*index)}));
    let mut report = Report {
        summary: format!("Every final read is correct: {expected}."),
        figures: json!({
            "acceptable": acceptable,
            "final-reads": finals.iter().map(|row| value(*row as usize)).collect::<Vec<_>>(),
            "errors": errors.collect::<Value>(),
        }),
        ..Report::default()
    };
    if !wrong.is_empty() {
        let reads = count(finals.len(), "final read");
        let text = format!("{} of {reads} returned a wrong value: {expected}.", wrong.len());
        report.violations.push(run.finding(text, &wrong));
    }
    if !counter.is_changed {
        report.unknown = Some("Nothing was added to the counter, so there is nothing to check.".into());
    }
    Some(report)
}
