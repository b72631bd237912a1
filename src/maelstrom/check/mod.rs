//! Checks the history of a test, and computes its statistics.
//!
//! The checker of each workload adds its findings to a `Report`. A violation makes the test invalid. An
//! anomaly that Maelstrom accepts is only a warning, unless [`Options::strict`] is set. A history with nothing
//! to check, or a search that exceeds its budget, gives the verdict `"unknown"`.
use distlab_sim::Invalid;
use serde_json::{Value, json};

use self::report::Report;
use self::run::Run;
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
    let mut results = json!({});
    let mut total = Report::default();
    for (name, report) in [
        ("workload", workload(&run)),
        ("stats", statistics::outcomes(&run)),
        ("availability", statistics::availability(&run)),
    ] {
        results[name] = total.merge(report);
    }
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
    for record in run.records.iter().filter(|it| it.is_final && run::response(it).is_some()) {
        unread.get_mut(record.node as usize).and_then(Option::take);
    }
    let unread: Vec<_> = unread.into_iter().flatten().collect();
    if unread.len() == run.nodes.len() {
        report.unknown.get_or_insert("No final read succeeded, so lost updates cannot be detected.".into());
    } else if !unread.is_empty() {
        let names = report::list(&unread);
        report
            .warnings
            .push(format!("The final state of {names} was not checked: no final read succeeded there."));
    }
}
