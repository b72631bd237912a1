//! Passes the operations on a counter or a set to the checker of eventual consistency in `distlab-check`.
use distlab_check::consistency::history::{Builder, Kind, NULL};
use distlab_check::consistency::transactions::Meter;
use distlab_check::consistency::{Budget, History};

use super::report::Report;
use super::run::{Run, interval, process_name, response};
use crate::Workload;
use crate::history::{convert, elements_read, type_of};

/// The history of a test, with one row for each record.
pub(super) struct Replicated {
    pub history: History,
    /// All rows.
    pub rows: Vec<u32>,
    /// The final reads. A test that has not reached its final phase has none.
    pub finals: Vec<u32>,
}

/// A checker of a workload. It returns `None` if it exceeds the budget of the meter.
type Checker = fn(&Run<'_>, &Replicated, &mut Meter<'_>) -> Option<Report>;

/// Returns the successful reads that are marked as final, and began after all successful updates had completed.
fn final_reads(run: &Run<'_>) -> Vec<u32> {
    let updates = run.records.iter().filter(|record| type_of(&record.request) != "read");
    let end = updates.filter(|record| response(record).is_some()).map(|record| record.events.1).max();
    run.successes("read")
        .filter(|(_, record, _)| record.is_final && end.is_none_or(|end| end < record.events.0))
        .map(|(index, ..)| index as u32)
        .collect()
}

/// Runs `checker` on the history of a test, whose updates have their argument in `field`.
pub(super) fn check(run: &Run<'_>, field: &str, checker: Checker) -> Report {
    let unknown = |cause: String| Report {
        unknown: Some(format!("The history cannot be checked: {cause}.")),
        ..Report::default()
    };
    let mut builder = Builder::default();
    for record in run.records {
        let (kind, argument, result) =
            match (type_of(&record.request), response(record), run.options.workload) {
                ("read", None, _) => (Kind::READ, NULL, NULL),
                ("read", Some(body), workload @ (Workload::Broadcast | Workload::GSet)) => (
                    Kind::READ,
                    NULL,
                    builder.value(elements_read(workload, body).iter().map(convert).collect()),
                ),
                ("read", Some(body), _) => (Kind::READ, NULL, builder.value(convert(&body["value"]))),
                _ => (Kind::ADD, builder.value(convert(&record.request[field])), NULL),
            };
        let (process, (invoked, completed)) = (builder.process(&process_name(record)), interval(record));
        builder.push(process, kind, NULL, argument, result, record.outcome, invoked, completed);
    }
    let history = match builder.finish() {
        Ok(history) => history,
        Err(error) => return unknown(error.to_string()),
    };
    let rows: Vec<u32> = (0..history.len() as u32).collect();
    let finals = final_reads(run);
    let has_finals = !finals.is_empty();
    let early = run.successes("read").filter(|(_, record, _)| record.is_final).count() - finals.len();
    let mut report = checker(run, &Replicated { history, rows, finals }, &mut Meter::new(&Budget::default()))
        .unwrap_or_else(|| unknown("its amounts are too large, or too many are of unknown outcome".into()));
    if early > 0 {
        report.warnings.push(format!(
            "Of the reads that are marked as final, {early} began before the last update had completed. They are \
             checked as ordinary reads, which may lag."
        ));
    }
    if !has_finals {
        let reason = "No final read succeeded after the last update, so lost updates cannot be detected.";
        report.unknown.get_or_insert(reason.into());
    }
    report
}
