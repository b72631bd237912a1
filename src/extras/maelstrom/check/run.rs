//! The input of the checkers, and the formatting of its operations for messages.
use distlab_sim::{Outcome, Time};
use serde_json::Value;

use super::report::{Finding, excerpt};
use crate::history::{HEADER_FIELDS, entries, type_of};
use crate::{Options, Record};

/// The maximum number of operations that are listed below an explanation.
pub(super) const MAX_LISTED: usize = 12;

/// A finished test.
pub(super) struct Run<'a> {
    pub options: &'a Options,
    /// The names of the nodes. A history that was read from a log has none.
    pub nodes: &'a [String],
    pub records: &'a [Record],
}

impl<'a> Run<'a> {
    /// Returns the operations with a type of request, as (index, record).
    pub fn requests(&self, kind: &'a str) -> impl Iterator<Item = (usize, &'a Record)> {
        self.records.iter().enumerate().filter(move |(_, record)| type_of(&record.request) == kind)
    }

    /// Returns the successful operations with a type of request, as (index, record, response).
    pub fn successes(&self, kind: &'a str) -> impl Iterator<Item = (usize, &'a Record, &'a Value)> {
        self.requests(kind).filter_map(|(index, record)| Some((index, record, response(record)?)))
    }

    /// Returns the name of the node to which a request was sent.
    pub fn node(&self, index: usize) -> &'a str {
        self.nodes.get(self.records[index].node as usize).map_or("a node", String::as_str)
    }

    /// Returns `false` for the history of a log without times.
    pub fn has_times(&self) -> bool {
        !self.nodes.is_empty() || self.records.iter().any(|record| record.completed > Some(0))
    }

    /// Returns the name of an operation in explanations and reports: its client and its index, as in `c1#34`.
    pub fn name(&self, index: usize) -> String {
        format!("c{}#{index}", self.records[index].client)
    }

    /// Returns the [name](Self::name) of an operation, with its node if that is known: `c1#34 at n2`.
    pub fn name_at_node(&self, index: usize) -> String {
        if self.nodes.is_empty() {
            self.name(index)
        } else {
            format!("{} at {}", self.name(index), self.node(index))
        }
    }

    /// Returns a finding that lists the first [`MAX_LISTED`] operations of `blamed`, in order of invocation.
    pub fn finding(&self, mut text: String, blamed: &[usize]) -> Finding {
        let mut listed: Vec<_> = blamed.iter().copied().take(MAX_LISTED).collect();
        listed.sort_unstable();
        listed.dedup();
        let has_times = self.has_times();
        for index in listed {
            text +=
                &format!("\n  {}, {}", self.name_at_node(index), operation(&self.records[index], has_times));
        }
        if blamed.len() > MAX_LISTED {
            text += &format!("\n  and {} more", blamed.len() - MAX_LISTED);
        }
        Finding { text, blamed: blamed.to_vec() }
    }
}

/// Returns the response of a successful operation.
pub(super) fn response(record: &Record) -> Option<&Value> {
    record.response.as_ref().filter(|_| record.outcome == Outcome::Ok)
}

/// Returns the name of the client, followed by the number of its process if that differs: `c1`, `c1/7`.
pub(super) fn process_name(record: &Record) -> String {
    let Record { client, process, .. } = *record;
    if process == u64::from(client) { format!("c{client}") } else { format!("c{client}/{process}") }
}

/// Returns the logical times of the invocation and the completion.
pub(super) fn interval(record: &Record) -> (i64, Option<i64>) {
    (record.events.0 as i64, record.completed.map(|_| record.events.1 as i64))
}

/// Returns the value of a signed or unsigned JSON integer.
pub(super) fn integer(value: &Value) -> Option<i128> {
    value.as_i64().map(i128::from).or_else(|| value.as_u64().map(i128::from))
}

/// Formats an operation: `1.2000 s to 1.2031 s: read key=0 -> read_ok value=3`.
fn operation(record: &Record, has_times: bool) -> String {
    let moment = |time: Time, event: u64| {
        if has_times { format!("{:.4} s", time as f64 / 1e9) } else { format!("event {event}") }
    };
    let end = record.completed.map_or_else(|| "the end".to_owned(), |time| moment(time, record.events.1));
    let (begin, result) = (moment(record.invoked, record.events.0), result(record));
    let remark = if record.outcome == Outcome::Info { " (may have taken effect)" } else { "" };
    format!("{begin} to {end}: {} -> {result}{remark}", body(&record.request))
}

/// Formats the response of an operation, or its error.
pub(super) fn result(record: &Record) -> String {
    let missing = if record.outcome == Outcome::Fail { "failed" } else { "no response" };
    response(record).map_or_else(|| excerpt(&record.error.as_deref().unwrap_or(missing)), body)
}

/// Formats a request or a response without its header.
pub(super) fn body(body: &Value) -> String {
    let mut fields: Vec<_> = entries(body).filter(|(name, _)| !HEADER_FIELDS.contains(name)).collect();
    fields.sort_by_key(|(name, _)| *name != "key");
    let mut text = type_of(body).to_owned();
    text.extend(fields.iter().map(|(name, value)| format!(" {name}={value}")));
    excerpt(&text)
}
