//! Checks that each key of a key-value store is a linearizable register.
//!
//! Counterexamples are not shrunk. The workload writes the same few values many times, so removing a write
//! can make a correct read look stale.
use std::collections::BTreeMap;

use distlab_check::consistency::history::Builder;
use distlab_check::consistency::{Budget, Flaw, Spec, linearizable};
use distlab_sim::{Operation, Outcome, Value};
use serde_json::json;

use super::report::{Finding, Report, count, reason_of};
use super::run::{Run, interval, response};
use crate::history::{convert, describe, type_of};
use crate::{Record, Workload};

/// The number of states that a search may visit for each operation.
const STATES_PER_OPERATION: u64 = 500;

/// The number of additional states that the searches of all keys share. Each may use half of the remainder.
const SHARED_STATES: u64 = 20_000_000;

/// The responses that count as observations of a register.
#[derive(Clone, Copy, PartialEq)]
enum Observations {
    /// As in Maelstrom: successful operations, except reads of null.
    Successes,
    /// Also reads of null, error 20 (the key does not exist) and error 22 (the key has another value).
    All,
}

pub(super) fn check(run: &Run<'_>) -> Report {
    let mut by_key = BTreeMap::<_, Vec<_>>::new();
    for (index, record) in run.records.iter().enumerate() {
        by_key.entry(convert(&record.request["key"])).or_default().push(index);
    }
    let (mut report, mut failures) = (Report::default(), vec![]);
    let mut search = Search { run, shared_states: SHARED_STATES };
    for indices in by_key.values() {
        let key = &run.records[indices[0]].request["key"];
        let inconclusive = |cause| format!("The check of key {key} is inconclusive: {cause}.");
        match search.violation(indices, Observations::Successes) {
            Ok(Some(finding)) => {
                report.violations.extend(failures.is_empty().then_some(finding));
                failures.push(key);
            }
            Ok(None) => {}
            Err(cause) => report.unknown = Some(inconclusive(cause)),
        }
    }
    if failures.is_empty() {
        let mut inconclusive = None;
        for indices in by_key.values() {
            match search.violation(indices, Observations::All) {
                Ok(Some(finding)) => {
                    failures.extend(run.options.strict.then(|| &run.records[indices[0]].request["key"]));
                    report.tolerated.extend(report.tolerated.is_empty().then_some(finding));
                }
                Ok(None) => {}
                Err(cause) => {
                    inconclusive = Some(format!("The check of errors 20 and 22 is inconclusive: {cause}."))
                }
            }
        }
        if run.options.strict {
            report.unknown = report.unknown.or(inconclusive);
        } else {
            report.warnings.extend(inconclusive);
        }
    }
    if run.successes("read").all(|(.., body)| body["value"].is_null())
        && run.successes("cas").next().is_none()
    {
        report.unknown = Some("No read or cas observed a value, so there is nothing to check.".into());
    }
    let (operations, keys) = (count(run.records.len(), "operation"), count(by_key.len(), "key"));
    report.summary = if run.options.strict {
        format!("The history is linearizable ({operations} on {keys}).")
    } else {
        format!(
            "The history passes Maelstrom's check, which ignores errors and null ({operations} on {keys})."
        )
    };
    report.figures = json!({"key-count": by_key.len(), "failures": failures});
    report
}

struct Search<'a> {
    run: &'a Run<'a>,
    /// The remainder of [`SHARED_STATES`].
    shared_states: u64,
}

impl Search<'_> {
    /// Checks the records of one key. An error gives the reason why the check is inconclusive.
    fn violation(
        &mut self,
        indices: &[usize],
        observations: Observations,
    ) -> Result<Option<Finding>, String> {
        let (mut builder, mut rows) = (Builder::default(), vec![]);
        for &index in indices {
            let record = &self.run.records[index];
            let Some((operation, outcome)) = operation(record, observations) else { continue };
            // With a process of its own, an operation has the same name in the reason as in the whole test.
            let (process, kind) = (builder.process(&self.run.name(index)), builder.kind(&operation.kind));
            let key = Value::from(&*format!("key {}", operation.key));
            let [key, argument, result] =
                [key, operation.argument, operation.result].map(|it| builder.value(it));
            let (invoked, completed) = interval(record);
            builder.push(process, kind, key, argument, result, outcome, invoked, completed);
            rows.push(index);
        }
        let history = builder.finish().map_err(|error| error.to_string())?;
        let own_states = STATES_PER_OPERATION * rows.len() as u64;
        let budget = Budget {
            states: own_states + self.shared_states / 2,
            memory_bytes: 1 << 30,
            ..Budget::default()
        };
        let verdict = linearizable::check(&history, &Spec::Kv, &budget).map_err(|error| error.to_string())?;
        self.shared_states = self.shared_states.saturating_sub(verdict.states.saturating_sub(own_states));
        verdict
            .ok
            .ok_or("too many operations overlap or timed out; lower the rate or the number of nodes")?;
        Ok(verdict.flaw.map(|flaw| self.explain(&flaw, &rows, observations)))
    }

    /// Lists the operations around a violation. `rows` has the index of the record of each row.
    fn explain(&self, flaw: &Flaw, rows: &[usize], observations: Observations) -> Finding {
        let records = self.run.records;
        let mut blamed: Vec<_> = flaw.culprits.iter().map(|row| rows[*row as usize]).collect();
        if let Some(&culprit) = blamed.first() {
            // The previous read shows which of the earlier and pending writes had taken effect.
            let is_earlier_read =
                |it: &Record| type_of(&it.request) == "read" && it.events.1 < records[culprit].events.0;
            let previous = rows.iter().rfind(|it| is_earlier_read(&records[**it]));
            if let Some(previous) = previous.filter(|it| !blamed.contains(it)) {
                blamed.insert(1, *previous);
            }
            // Only the first operations are listed, and those that timed out explain the least.
            blamed[1..].sort_by_key(|it| records[*it].outcome == Outcome::Info);
        }
        let condition = match observations {
            Observations::Successes => "",
            Observations::All => {
                " if null and error 20 mean that the key is absent, and error 22 that it differs"
            }
        };
        self.run.finding(format!("The history is not linearizable{condition}.\n{}", reason_of(flaw)), &blamed)
    }
}

/// Returns the operation to check for a record, or `None` if it neither changes nor observes the register.
fn operation(record: &Record, observations: Observations) -> Option<(Operation, Outcome)> {
    let operation = describe(Some(Workload::LinKv), &record.request, response(record));
    let code = record.response.as_ref().and_then(|body| body["code"].as_i64());
    let observation = match (record.outcome, &*operation.kind, code) {
        (Outcome::Ok, "read", _) if operation.result == Value::Null => operation,
        (Outcome::Fail, "read" | "cas", Some(20)) => {
            Operation { kind: "read".into(), argument: Value::Null, ..operation }
        }
        (Outcome::Fail, "cas", Some(22)) => Operation { result: false.into(), ..operation },
        (Outcome::Fail, ..) | (Outcome::Info, "read", _) => return None,
        (outcome, ..) => return Some((operation, outcome)),
    };
    (observations == Observations::All).then_some((observation, Outcome::Ok))
}
