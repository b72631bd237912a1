//! Converts requests and responses to the operations of a history, and to and from EDN.
use std::collections::{BTreeMap, VecDeque};

use distlab_check::consistency::history::number;
use distlab_sim::Operation;
use serde_json::Value;

pub use self::edn::{json_to_edn, to_edn};
pub(crate) use self::read::{Log, read};
use crate::Workload;

mod edn;
mod read;

/// The fields of a body that are neither arguments nor results.
pub(crate) const HEADER_FIELDS: [&str; 3] = ["type", "msg_id", "in_reply_to"];

/// Returns a request and its response as an operation for the consistency checkers and the plots.
///
/// `workload` is `None` for a single call, which may have any type. An error response gives no result.
pub fn describe(workload: Option<Workload>, request: &Value, response: Option<&Value>) -> Operation {
    let kind = type_of(request);
    let response = response.filter(|body| type_of(body) != "error");
    let argument = match (kind, request.get("from"), request.get("to")) {
        ("cas", Some(from), Some(to)) => [from, to].into_iter().map(convert).collect(),
        _ => payload(request, Some("key")),
    };
    let result = response.map(|response| match (kind, workload) {
        ("cas", _) => true.into(),
        ("txn", _) if request["txn"].is_array() => {
            let triple = |it: &Access<'_>| [it.function.into(), convert(it.key), convert(it.value)];
            accesses(request, Some(response))
                .iter()
                .map(|it| distlab_sim::Value::from_iter(triple(it)))
                .collect()
        }
        ("read", Some(workload @ (Workload::Broadcast | Workload::GSet))) => {
            elements_read(workload, response).iter().map(convert).collect()
        }
        _ => payload(response, None),
    });
    Operation {
        kind: kind.to_owned().into(),
        key: convert(&request["key"]),
        argument,
        result: result.unwrap_or_default(),
        reads: matches!(kind, "read" | "poll" | "list_committed_offsets"),
        stamp: None,
    }
}

/// Returns the fields of a body other than its header and `omitted`: null if there are none, the value of a
/// single field, or else a list of `[name, value]` pairs.
fn payload(body: &Value, omitted: Option<&str>) -> distlab_sim::Value {
    let is_payload = |name| !HEADER_FIELDS.contains(&name) && Some(name) != omitted;
    let fields: Vec<_> = entries(body).filter(|(name, _)| is_payload(*name)).collect();
    match fields[..] {
        [] => distlab_sim::Value::Null,
        [(_, value)] => convert(value),
        _ => fields.into_iter().map(convert_entry).collect(),
    }
}

/// Converts JSON to a value of a history. An object becomes a list of `[name, value]` pairs.
pub(crate) fn convert(value: &Value) -> distlab_sim::Value {
    match value {
        Value::Null => distlab_sim::Value::Null,
        Value::Bool(it) => (*it).into(),
        Value::Number(it) => it.as_i64().map_or_else(|| number::number(&it.to_string()), Into::into),
        Value::String(it) => it.as_str().into(),
        Value::Array(items) => items.iter().map(convert).collect(),
        Value::Object(_) => entries(value).map(convert_entry).collect(),
    }
}

fn convert_entry((name, value): (&str, &Value)) -> distlab_sim::Value {
    [name.into(), convert(value)].into_iter().collect()
}

/// Returns the `type` of a body, or `message` if it is not a string.
pub(crate) fn type_of(body: &Value) -> &str {
    body["type"].as_str().unwrap_or("message")
}

/// Returns the items of an array. Any other value, such as the null that Go sends for an empty list, has none.
pub(crate) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// Returns the entries of an object. Any other value has none.
pub(crate) fn entries(value: &Value) -> impl Iterator<Item = (&str, &Value)> {
    value.as_object().into_iter().flatten().map(|(name, value)| (name.as_str(), value))
}

/// Returns the elements in the response to a read of the workload `broadcast` or `g-set`.
pub(crate) fn elements_read(workload: Workload, response: &Value) -> &[Value] {
    items(&response[if workload == Workload::Broadcast { "messages" } else { "value" }])
}

/// One access of a transaction.
#[derive(Clone, Copy)]
pub(crate) struct Access<'a> {
    /// `r`, `w` or `append`.
    pub function: &'a str,
    pub key: &'a Value,
    pub value: &'a Value,
}

impl<'a> Access<'a> {
    /// Returns the accesses in the `txn` field of a body.
    pub fn all(body: &'a Value) -> impl Iterator<Item = Self> {
        let parse =
            |it: &'a Value| Self { function: it[0].as_str().unwrap_or(""), key: &it[1], value: &it[2] };
        items(&body["txn"]).iter().map(parse)
    }

    pub fn is_read(&self) -> bool {
        self.function == "r"
    }

    /// Returns the function, the key and the written value.
    fn without_result(self) -> (&'a str, &'a Value, Option<&'a Value>) {
        (self.function, self.key, (!self.is_read()).then_some(self.value))
    }
}

/// Returns the accesses that a transaction requested, with the values that its reads returned. Reads that the
/// response lacks are omitted. Writes are taken from the request, so that a node cannot hide or change them.
pub(crate) fn accesses<'a>(request: &'a Value, response: Option<&'a Value>) -> Vec<Access<'a>> {
    let mut reads = BTreeMap::<_, VecDeque<_>>::new();
    for read in response.into_iter().flat_map(Access::all).filter(Access::is_read) {
        reads.entry(convert(read.key)).or_default().push_back(read);
    }
    let complete =
        |it: Access<'a>| if it.is_read() { reads.get_mut(&convert(it.key))?.pop_front() } else { Some(it) };
    Access::all(request).filter_map(complete).collect()
}
