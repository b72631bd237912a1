//! Writes `history.edn` and `results.edn` in Maelstrom's layout.
//!
//! The writer of `distlab-check` has another layout: it has no keywords in values, and no
//! fields `:error`, `:final?` and `:offsets`. The last has the offsets that a poll requested.
use std::fmt::{self, Display, Formatter, Write};

use distlab_sim::Outcome;
use serde_json::Value;

use super::{Access, accesses, elements_read, entries, type_of};
use crate::{Record, Workload};

/// Returns a history as a Jepsen log, with one line for each invocation and each completion.
pub fn to_edn(workload: Workload, records: &[Record]) -> String {
    let mut events = Vec::with_capacity(2 * records.len());
    for record in records {
        events.push((record.events.0, record.invoked, None, record));
        events.extend(record.completed.map(|time| (record.events.1, time, Some(record.outcome), record)));
    }
    events.sort_by_key(|(position, ..)| *position);
    let mut out = String::new();
    for (index, (_, time, outcome, record)) in events.into_iter().enumerate() {
        let (stage, response) = match outcome {
            None => ("invoke", None),
            Some(Outcome::Ok) => ("ok", record.response.as_ref()),
            Some(Outcome::Fail) => ("fail", None),
            Some(Outcome::Info) => ("info", None),
        };
        let _ = write!(
            out,
            "{{:index {index}, :time {time}, :type :{stage}, :process {}, :f :{}, :value {}",
            record.process,
            type_of(&record.request),
            event_value(workload, &record.request, response),
        );
        if outcome.is_none() && type_of(&record.request) == "poll" {
            let _ = write!(out, ", :offsets {}", Edn(&record.request["offsets"]));
        }
        if let (Some(_), Some(error)) = (outcome, &record.error) {
            let _ = write!(out, ", :error {}", Edn(&error.as_str().into()));
        }
        out.push_str(if record.is_final { ", :final? true}\n" } else { "}\n" });
    }
    out
}

/// Returns the `:value` of an event. `response` is given only for a successful completion.
fn event_value(workload: Workload, request: &Value, response: Option<&Value>) -> String {
    let sent = |field: &str| Edn(&request[field]);
    let received = |field: &str| Edn(response.map_or(&Value::Null, |body| &body[field]));
    match (workload, type_of(request), response) {
        (_, "echo", Some(body)) => Edn(body).to_string(),
        (_, "echo", None) => sent("echo").to_string(),
        (_, "generate", _) => received("id").to_string(),
        (_, "broadcast", _) => sent("message").to_string(),
        (Workload::GSet, "add", _) => sent("element").to_string(),
        (_, "add", _) => sent("delta").to_string(),
        (Workload::LinKv, "read", _) => format!("[{} {}]", sent("key"), received("value")),
        (Workload::Broadcast | Workload::GSet, "read", Some(body)) => {
            Vector(elements_read(workload, body)).to_string()
        }
        (_, "write", _) => format!("[{} {}]", sent("key"), sent("value")),
        (_, "cas", _) => format!("[{} [{} {}]]", sent("key"), sent("from"), sent("to")),
        (_, "txn", Some(_)) => transaction(&accesses(request, response)),
        (_, "txn", None) => transaction(&Access::all(request).collect::<Vec<_>>()),
        (_, "send", Some(_)) => format!("[[:send {} [{} {}]]]", sent("key"), received("offset"), sent("msg")),
        (_, "send", None) => format!("[[:send {} {}]]", sent("key"), sent("msg")),
        (_, "poll", Some(body)) if body["msgs"].is_null() => "[[:poll {}]]".to_owned(),
        (_, "poll", Some(_)) => format!("[[:poll {}]]", received("msgs")),
        (_, "poll", None) => "[[:poll]]".to_owned(),
        (_, "commit_offsets", _) => sent("offsets").to_string(),
        (_, "list_committed_offsets", Some(_)) => received("offsets").to_string(),
        (_, "list_committed_offsets", None) => sent("keys").to_string(),
        _ => received("value").to_string(),
    }
}

fn transaction(accesses: &[Access<'_>]) -> String {
    let format = |it: &Access<'_>| format!("[:{} {} {}]", it.function, Edn(it.key), Edn(it.value));
    format!("[{}]", accesses.iter().map(format).collect::<Vec<_>>().join(" "))
}

/// Returns the results of a test as EDN. As in Jepsen, names are keywords, `valid` is `:valid?`, an unknown
/// verdict is `:unknown`, and quantiles are numbers.
pub fn json_to_edn(results: &Value) -> String {
    let mut out = String::new();
    write_results(&mut out, results, 0, false);
    out + "\n"
}

/// Writes maps with one entry per line. `column` is the position at which the value begins.
fn write_results(out: &mut String, value: &Value, column: usize, has_quantiles: bool) {
    if !value.is_object() {
        let _ = write!(out, "{}", Edn(value));
        return;
    }
    out.push('{');
    for (index, (name, value)) in entries(value).enumerate() {
        if index > 0 {
            let _ = write!(out, ",\n {:column$}", "");
        }
        let key = match name {
            "valid" => ":valid?".to_owned(),
            _ if has_quantiles && name.parse::<serde_json::Number>().is_ok() => name.to_owned(),
            _ => map_key(name),
        };
        let _ = write!(out, "{key} ");
        if name == "valid" && value == "unknown" {
            out.push_str(":unknown");
        } else {
            write_results(out, value, (column + key.len() + 2).min(MAX_INDENT), name.ends_with("latencies"));
        }
    }
    out.push('}');
}

/// The maximum number of spaces before an entry of the results.
const MAX_INDENT: usize = 80;

/// Returns a name as a keyword if it is a single word, and otherwise as a string.
fn map_key(name: &str) -> String {
    let is_word = name.starts_with(|it: char| it.is_ascii_alphabetic())
        && name.chars().all(|it| it.is_ascii_alphanumeric() || "-_?".contains(it));
    if is_word { format!(":{name}") } else { Value::from(name).to_string() }
}

/// Displays JSON as EDN, on one line.
struct Edn<'a>(&'a Value);

impl Display for Edn<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self.0 {
            Value::Null => f.write_str("nil"),
            Value::Array(items) => Vector(items).fmt(f),
            Value::Object(_) => {
                f.write_char('{')?;
                for (index, (name, value)) in entries(self.0).enumerate() {
                    write!(f, "{}{} {}", if index > 0 { ", " } else { "" }, map_key(name), Edn(value))?;
                }
                f.write_char('}')
            }
            scalar => scalar.fmt(f),
        }
    }
}

/// Displays values as an EDN vector.
struct Vector<'a>(&'a [Value]);

impl Display for Vector<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_char('[')?;
        for (index, item) in self.0.iter().enumerate() {
            f.write_str(if index > 0 { " " } else { "" })?;
            Edn(item).fmt(f)?;
        }
        f.write_char(']')
    }
}
