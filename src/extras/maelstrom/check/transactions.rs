//! Checks transactions on lists and registers against isolation levels.
//!
//! The checkers of `distlab-check` reject two kinds of reads that Maelstrom accepts: reads of register values
//! that were never written, and below read atomic, reads that miss a write of their own transaction. These are
//! reported as tolerated anomalies and removed, so that they cannot mask a violation.
use std::collections::BTreeSet;
use std::error::Error;
use std::sync::LazyLock;

use distlab_check::consistency::checker::{self, Objects};
use distlab_check::consistency::history::{Access, Builder, Malformed, NULL};
use distlab_check::consistency::transactions::isolation::Isolation;
use distlab_check::consistency::{Budget, Flaw, History, Model, Spec};
use distlab_sim::{Invalid, Outcome};
use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::json;

use super::report::{Finding, Report, count, excerpt, list, reason_of};
use super::run::{MAX_LISTED, Run, interval, process_name, response};
use super::sessions;
use crate::history::{self, convert, items};
use crate::{Options, Workload};

/// The number of steps that the check of a model may take, in addition to [`STEPS_PER_ACCESS`].
const BASE_STEPS: u64 = 500_000_000;

/// The number of steps that the check of a model may take for each access.
const STEPS_PER_ACCESS: u64 = 10_000;

/// Returns the requested isolation levels.
pub(super) fn models(options: &Options) -> Result<BTreeSet<Model>, Invalid> {
    static ALLOWED: LazyLock<String> = LazyLock::new(|| {
        let names: Vec<_> =
            Model::ALL.into_iter().filter(|it| it.is_transactional()).map(Model::name).collect();
        format!("one or more of {}", names.join(", "))
    });
    let invalid = |value: &str| Invalid::new("consistency_models", value, ALLOWED.as_str());
    if options.consistency_models.is_empty() {
        return Err(invalid("[]"));
    }
    let parse = |name: &String| {
        Model::parse(name).filter(|it| it.is_transactional()).ok_or_else(|| invalid(&format!("{name:?}")))
    };
    options.consistency_models.iter().map(parse).collect()
}

pub(super) fn check(run: &Run<'_>) -> Report {
    let mut report = Report::default();
    if let Err(error) = check_levels(run, &mut report) {
        report.unknown = Some(format!("The transactions cannot be checked: {error}."));
    }
    report
}

fn check_levels(run: &Run<'_>, report: &mut Report) -> Result<(), Box<dyn Error>> {
    let (models, whole) = (models(run.options)?, build(run)?);
    report.tolerated.extend(altered_transaction(run));
    let (missed, unwritten) = suspect_reads(&whole);
    let requires_own_writes = |model: &Model| model.isolation() >= Isolation::ReadAtomic;
    if !models.iter().any(requires_own_writes) {
        report.tolerated.extend(explain_reads(
            run,
            &whole,
            &missed,
            "missed an earlier write of the same transaction",
        ));
    }
    let problem = "returned a value that no transaction wrote (a key without a value must be read as null)";
    report.tolerated.extend(explain_reads(run, &whole, &unwritten, problem));
    let (mut violated, mut anomalies) = (vec![], BTreeSet::new());
    for model in &models {
        let is_kept = |at| !unwritten.contains(&at) && (requires_own_writes(model) || !missed.contains(&at));
        match check_level(run, &select(&whole, &is_kept), *model) {
            Ok(None) => {}
            Ok(Some((anomaly, finding))) => {
                violated.push(model.name());
                anomalies.insert(anomaly);
                report.violations.push(finding);
            }
            Err(cause) => report.unknown = Some(format!("The check of {model} is inconclusive: {cause}.")),
        }
    }
    if !(0..whole.len()).any(|row| whole.observes(row)) {
        report.unknown = Some("No committed transaction read a key, so there is nothing to check.".into());
    }
    let names: Vec<_> = models.iter().map(|model| model.name()).collect();
    let committed = count(run.successes("txn").count(), "committed transaction");
    report.summary = format!("The history satisfies {} ({committed}).", list(&names));
    report.figures = json!({"models": names, "not": violated, "anomaly-types": anomalies});
    Ok(())
}

/// Returns the history of the transactions, with one row for each record.
fn build(run: &Run<'_>) -> Result<History, Malformed> {
    let has_lists = run.options.workload == Workload::TxnListAppend;
    let mut builder = Builder::default();
    for record in run.records {
        let mut accesses = vec![];
        for it in history::accesses(&record.request, response(record)) {
            let access = match (it.is_read(), has_lists) {
                (true, true) => {
                    let elements: Vec<_> =
                        items(it.value).iter().map(|it| builder.value(convert(it))).collect();
                    Access::ReadList(builder.list(elements))
                }
                (true, false) => Access::Read(builder.value(convert(it.value))),
                (false, true) => Access::Append(builder.value(convert(it.value))),
                (false, false) => Access::Write(builder.value(convert(it.value))),
            };
            // Keys and values are both small integers, which explanations must tell apart.
            accesses.push((builder.value(format!("key {}", it.key).as_str().into()), access));
        }
        let (process, (invoked, completed)) = (builder.process(&process_name(record)), interval(record));
        builder.push_txn(process, accesses, record.outcome, invoked, completed);
    }
    builder.finish()
}

/// Returns all transactions, with only the accesses whose indices satisfy `is_kept`.
fn select(history: &History, is_kept: &dyn Fn(usize) -> bool) -> History {
    history.select_accesses(&(0..history.len() as u32).collect::<Vec<_>>(), is_kept)
}

/// Finds the first response that differs from its request in more than the values of reads.
fn altered_transaction(run: &Run<'_>) -> Option<Finding> {
    let shape = |body| {
        history::Access::all(body).map(|it| (it.function, it.key, (!it.is_read()).then_some(it.value)))
    };
    let (index, ..) =
        run.successes("txn").find(|(_, record, body)| shape(&record.request).ne(shape(body)))?;
    Some(run.finding("A response does not repeat the accesses of its request in order:".into(), &[index]))
}

/// Returns the indices of the reads that miss a write of their own transaction, and of the other reads of
/// register values that were never written.
fn suspect_reads(history: &History) -> (BTreeSet<usize>, BTreeSet<usize>) {
    let accesses = &history.accesses;
    let all = (0..history.len()).flat_map(|row| accesses.of(row));
    let writes: FxHashSet<_> = all.filter(|(_, access)| matches!(access, Access::Write(_))).collect();
    let (mut missed, mut unwritten) = (BTreeSet::new(), BTreeSet::new());
    for row in 0..history.len() {
        let mut own_writes = FxHashMap::<u32, Vec<u32>>::default();
        for (at, (key, access)) in accesses.range(row).zip(accesses.of(row)) {
            let own = own_writes.entry(key).or_default();
            match access {
                Access::Write(value) | Access::Append(value) => own.push(value),
                Access::ReadList(list) if !accesses.list(list).ends_with(own) => missed.extend([at]),
                Access::Read(value) if own.last().is_some_and(|last| *last != value) => missed.extend([at]),
                Access::Read(value) if value != NULL && !writes.contains(&(key, Access::Write(value))) => {
                    unwritten.insert(at);
                }
                _ => {}
            }
        }
    }
    (missed, unwritten)
}

/// Describes the first of some reads, which are given as indices of accesses.
fn explain_reads(
    run: &Run<'_>,
    history: &History,
    reads: &BTreeSet<usize>,
    problem: &str,
) -> Option<Finding> {
    let (first, accesses) = (*reads.first()?, &history.accesses);
    let row = (0..history.len()).find(|row| accesses.range(*row).contains(&first))?;
    let read = excerpt(&history.describe_access(accesses.key[first], accesses.access[first]));
    Some(run.finding(format!("{} {problem}. The first is {read}:", count(reads.len(), "read")), &[row]))
}

/// Returns the name and the explanation of an anomaly that `model` forbids, if there is one.
fn check_level(
    run: &Run<'_>,
    history: &History,
    model: Model,
) -> Result<Option<(String, Finding)>, Box<dyn Error>> {
    let has_registers = run.options.workload == Workload::TxnRwRegister;
    let merges_sessions = has_registers && sessions::should_merge(history, model);
    let history = if merges_sessions { &sessions::merge(history, run.records)? } else { history };
    let states = BASE_STEPS + STEPS_PER_ACCESS * history.accesses.key.len() as u64;
    let (budget, mut objects) = (Budget { states, ..Budget::default() }, Objects::Spec(Spec::Kv));
    let verdict = checker::check(history, model, &mut objects, &budget)?;
    verdict.ok.ok_or("the search exceeded its budget; lower the rate, the concurrency or the time limit")?;
    let Some(mut flaw) = verdict.flaw else { return Ok(None) };
    // Shrinking only drops culprits, so it is not needed if all of them can be listed.
    if flaw.culprits.len() > MAX_LISTED {
        flaw = checker::check_and_shrink(history, model, &mut objects, &budget)?.flaw.unwrap_or(flaw);
    }
    if merges_sessions && flaw.culprits.iter().any(|row| run.records[*row as usize].outcome == Outcome::Info)
    {
        flaw.reason += " A transaction of unknown outcome counts as completed once its write has been read.";
    }
    flaw.reason = with_test_names(run, history, &flaw);
    let text = format!("The history violates {model} ({}).\n{}", flaw.anomaly, reason_of(&flaw));
    let blamed: Vec<_> = flaw.culprits.iter().map(|row| *row as usize).collect();
    Ok(Some((flaw.anomaly, run.finding(text, &blamed))))
}

/// Returns the reason of a violation with the names that the transactions have in the test. In `history` they
/// are named after their processes, which may be merged or may be the successors of clients that timed out.
fn with_test_names(run: &Run<'_>, history: &History, flaw: &Flaw) -> String {
    let names: FxHashMap<_, _> =
        flaw.culprits.iter().map(|row| (history.transaction_name(*row), run.name(*row as usize))).collect();
    let is_separator = |char: char| !char.is_alphanumeric() && !"#/".contains(char);
    let rename = |piece: &str| {
        let word = piece.trim_end_matches(is_separator);
        [names.get(word).map_or(word, String::as_str), &piece[word.len()..]].concat()
    };
    flaw.reason.split_inclusive(is_separator).map(rename).collect()
}
