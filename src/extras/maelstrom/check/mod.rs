//! Checks the history of a test, and computes its statistics.
//!
//! The checker of each workload adds its findings to a `Report`. A violation makes the test invalid. So does
//! an anomaly that Maelstrom accepts, unless [`Options::strict`] is off; then it is a warning. A history with nothing
//! to check, or a search that exceeds its budget, gives the verdict `"unknown"`.
use distlab_check::consistency::history::formats::ParseError;
use distlab_sim::Invalid;
use serde_json::{Value, json};

use self::report::Report;
use self::run::Run;
use crate::history::{self, Log, type_of};
use crate::{Options, Record, Workload};

mod counters;
mod echo;
mod kafka;
mod lin_kv;
mod replicated;
mod report;
mod run;
mod sessions;
mod sets;
mod statistics;
#[cfg(test)]
mod tests;
mod transactions;
mod unique_ids;

/// Validates the names in [`Options::consistency_models`].
///
/// # Errors
/// Returns [`Invalid`] if there are none, or one of them is not an isolation level.
pub fn check_models(options: &Options) -> Result<(), Invalid> {
    transactions::models(options).map(drop)
}

/// Checks a history, and returns a JSON object with these fields:
///
/// - `valid`: `true`, `false` or `"unknown"`.
/// - `reason`: the explanation of that verdict, in one or more lines.
/// - `warnings`: a list of texts.
/// - `blamed`: the indices of the records that show the violations, in ascending order.
/// - `workload`, `stats`, `availability`: the verdict and the figures of each checker, with Maelstrom's names.
pub fn results(options: &Options, nodes: &[String], records: &[Record]) -> Value {
    let run = Run { options, nodes, records };
    combine(&run, statistics::outcomes(&run))
}

/// Checks the history in a log of distlab, Maelstrom or Jepsen. Returns the fields of [`results`], and:
///
/// - `has-times`: whether the log has times.
/// - `operations`: for each, `[process, request, response, status, invoked, completed]`. The status is 0 for ok,
///   1 for fail and 2 for info. The last two are nanoseconds, or else positions among the events.
///
/// `is_whole_test` is whether the log is known to be that of a test. Only then is a type of request that never
/// succeeded a violation. Otherwise the verdict is unknown, unless [`Options::partial`] is set.
/// `marks_final_reads` is whether its writer is known to mark them.
///
/// # Errors
/// Returns an error with the line if the text is not a log of the workload.
pub fn log_results(
    options: &Options,
    text: &str,
    is_whole_test: bool,
    marks_final_reads: bool,
) -> Result<Value, ParseError> {
    let Log { records, warnings } = history::read(options.workload, text, !marks_final_reads)?;
    let run = Run { options, nodes: &[], records: &records };
    let mut outcomes = statistics::outcomes(&run);
    outcomes.warnings.extend(warnings);
    if !is_whole_test {
        let missing =
            std::mem::take(&mut outcomes.violations).into_iter().next().filter(|_| !options.partial);
        outcomes.unknown = missing
            .map(|finding| format!("{}\nIf the log is only a part of a test, pass --partial.", finding.text));
    }
    let (mut results, has_times) = (combine(&run, outcomes), run.has_times());
    let row = |record: &Record| {
        let (invoked, completed) = if has_times {
            (record.invoked, record.completed)
        } else {
            (record.events.0, record.completed.map(|_| record.events.1))
        };
        let (process, request) = (run::process_name(record), run::body(&record.request));
        json!([process, request, run::result(record), record.outcome as u8, invoked, completed])
    };
    results["has-times"] = has_times.into();
    results["operations"] = records.iter().map(row).collect();
    Ok(results)
}

/// Returns the number of operations as Maelstrom counts them, for which a commit is part of its poll.
pub fn operation_count(records: &[Record]) -> usize {
    records.iter().filter(|record| type_of(&record.request) != "commit_offsets").count()
}

/// Checks the workload and the availability, and returns the results with those of the `outcomes`.
fn combine(run: &Run<'_>, outcomes: Report) -> Value {
    let mut results = json!({});
    let mut total = Report::default();
    for (name, report) in
        [("workload", workload(run)), ("stats", outcomes), ("availability", statistics::availability(run))]
    {
        results[name] = total.merge(report);
    }
    results["workload"]["name"] = run.options.workload.name().into();
    results["valid"] = total.valid();
    results["reason"] = total.reason().into();
    results["blamed"] = total.blamed().into();
    results["warnings"] = total.warnings.into();
    results
}

fn workload(run: &Run<'_>) -> Report {
    let mut report = match run.options.workload {
        Workload::Echo => echo::check(run),
        Workload::UniqueIds => unique_ids::check(run),
        Workload::Broadcast | Workload::GSet => sets::check(run),
        Workload::GCounter | Workload::PnCounter => counters::check(run),
        Workload::LinKv => lin_kv::check(run),
        Workload::TxnListAppend | Workload::TxnRwRegister => transactions::check(run),
        Workload::Kafka => kafka::check(run),
    };
    if run.records.is_empty() {
        report.unknown = Some("No request was made, so there is nothing to check.".into());
    } else if run.options.workload.has_final_reads() {
        check_final_reads(run, &mut report);
    }
    report.classify_tolerated(run.options.strict);
    report
}

/// Reports the nodes whose final state was not observed.
fn check_final_reads(run: &Run<'_>, report: &mut Report) {
    let mut unread: Vec<_> = run.nodes.iter().map(Some).collect();
    let mut has_final_read = false;
    for record in run.records.iter().filter(|it| it.is_final && run::response(it).is_some()) {
        unread.get_mut(record.node as usize).and_then(Option::take);
        has_final_read = true;
    }
    let unread: Vec<_> = unread.into_iter().flatten().collect();
    // The logs of Maelstrom and Jepsen do not mark final polls, and the Kafka checker needs no marks there.
    let needs_final_read = run.options.workload != Workload::Kafka || !run.nodes.is_empty();
    if needs_final_read && !has_final_read {
        report.unknown.get_or_insert("No final read succeeded, so lost updates cannot be detected.".into());
    } else if !unread.is_empty() && !run.options.allow_idle_nodes {
        report.unknown.get_or_insert(format!(
            "The final state of {} was not checked: no final read succeeded there. If the nodes need longer, raise \
             --recovery. If some refuse requests by design, pass --allow-idle-nodes.",
            report::list(&unread)
        ));
    }
}
