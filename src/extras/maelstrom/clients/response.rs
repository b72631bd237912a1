//! Validates responses against Maelstrom's schemas, and derives the outcomes of operations.
use distlab_sim::Outcome;
use serde_json::Value;

use crate::Workload;

/// The error codes which guarantee that a request had no effect.
const DEFINITE_CODES: [i64; 9] = [1, 10, 11, 12, 14, 20, 21, 22, 30];

/// The maximum number of characters that an error message quotes from a value.
const MAX_QUOTED: usize = 200;

/// The reason why an operation did not succeed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    #[error("timeout")]
    Timeout,
    #[error("error {code}: {text}")]
    Error { code: i64, text: String },
    #[error("malformed response: {0}")]
    Malformed(String),
}

impl Failure {
    /// Returns `Fail` if the error is definite or `request` only reads, and otherwise `Info`.
    pub(super) fn outcome(&self, request: &Value) -> Outcome {
        let is_definite = matches!(self, Self::Error { code, .. } if DEFINITE_CODES.contains(code));
        let is_read = matches!(type_of(request), "read" | "poll" | "list_committed_offsets");
        if is_definite || is_read { Outcome::Fail } else { Outcome::Info }
    }

    fn bad_field(response: &Value, field: &str, expected: &str) -> Self {
        let found = response.get(field).map_or("missing".into(), |it| shortened(&it.to_string()));
        Self::Malformed(format!("`{field}` must be {expected}, but is {found}"))
    }
}

/// Returns the outcome of a request of any type, from the response's type and error code. `None` is a timeout.
pub fn outcome_of(request: &Value, response: Option<&Value>) -> Outcome {
    acknowledgment(request, response).map_or_else(|failure| failure.outcome(request), |_| Outcome::Ok)
}

/// Checks that `response` reports success, and has exactly the fields that `workload` prescribes.
pub(crate) fn validate(workload: Workload, request: &Value, response: Option<&Value>) -> Result<(), Failure> {
    let response = acknowledgment(request, response)?;
    let payload = payload(workload, type_of(request));
    if let Some((field, schema)) = payload
        && !response.get(field).is_some_and(|value| schema.accepts(value, request))
    {
        return Err(Failure::bad_field(response, field, schema.description()));
    }
    for (field, value) in response.as_object().into_iter().flatten() {
        match field.as_str() {
            "msg_id" if !value.is_i64() && !value.is_u64() => {
                return Err(Failure::bad_field(response, field, "an integer"));
            }
            "type" | "in_reply_to" | "msg_id" => {}
            _ if payload.is_some_and(|(name, _)| name == field) => {}
            _ => {
                let (kind, field) = (type_of(response), shortened(field));
                return Err(Failure::Malformed(format!("{kind} must not have the field {field:?}")));
            }
        }
    }
    Ok(())
}

/// Returns the response if its type is that of `request` followed by `_ok`.
fn acknowledgment<'a>(request: &Value, response: Option<&'a Value>) -> Result<&'a Value, Failure> {
    let response = response.ok_or(Failure::Timeout)?;
    if type_of(response).strip_suffix("_ok") == Some(type_of(request)) {
        return Ok(response);
    }
    Err(match (type_of(response), response["code"].as_i64()) {
        ("error", Some(code)) => {
            Failure::Error { code, text: shortened(response["text"].as_str().unwrap_or("(no text)")) }
        }
        ("error", None) => Failure::bad_field(response, "code", "an integer"),
        _ => Failure::bad_field(response, "type", &format!("\"{}_ok\" or \"error\"", type_of(request))),
    })
}

/// Returns the name and schema of the field that carries the result of a request, if it has a result.
fn payload(workload: Workload, request_type: &str) -> Option<(&'static str, Schema)> {
    Some(match (request_type, workload) {
        ("echo", _) => ("echo", Schema::Any),
        ("generate", _) => ("id", Schema::Any),
        ("read", Workload::Broadcast) => ("messages", Schema::List),
        ("read", Workload::GSet) => ("value", Schema::List),
        ("read", Workload::GCounter | Workload::PnCounter) => ("value", Schema::Integer),
        ("read", _) => ("value", Schema::Any),
        ("txn", Workload::TxnListAppend) => ("txn", Schema::Transaction(&Schema::List)),
        ("txn", _) => ("txn", Schema::Transaction(&Schema::Any)),
        ("send", _) => ("offset", Schema::Integer),
        ("poll", _) => ("msgs", Schema::Messages),
        ("list_committed_offsets", _) => ("offsets", Schema::Offsets),
        _ => return None,
    })
}

/// The allowed values of a field. Null counts as an empty list or map, because Go serializes them that way.
#[derive(Clone, Copy)]
enum Schema {
    Any,
    Integer,
    List,
    Offsets,
    Messages,
    /// The requested transaction, in which each read has a value of the given schema.
    Transaction(&'static Schema),
}

impl Schema {
    fn accepts(self, value: &Value, request: &Value) -> bool {
        match self {
            Self::Any => true,
            Self::Integer => value.is_i64(),
            Self::List => list(value).is_some(),
            Self::Offsets => is_map_of(value, Value::is_i64),
            Self::Messages => is_map_of(value, |log| {
                let is_pair = |pair| matches!(list(pair), Some([offset, _]) if offset.is_i64());
                list(log).is_some_and(|pairs| pairs.iter().all(is_pair))
            }),
            Self::Transaction(read) => {
                let completes = |(result, access): (&Value, &Value)| match list(result) {
                    Some([verb, key, value]) if access[0] == "r" => {
                        verb == "r" && *key == access[1] && read.accepts(value, request)
                    }
                    _ => result == access,
                };
                list(value).zip(list(&request["txn"])).is_some_and(|(results, accesses)| {
                    results.len() == accesses.len() && results.iter().zip(accesses).all(completes)
                })
            }
        }
    }

    fn description(self) -> &'static str {
        match self {
            Self::Any => "present",
            Self::Integer => "a signed 64-bit integer",
            Self::List => "a list",
            Self::Offsets => "a map from keys to integer offsets",
            Self::Messages => "a map from keys to lists of [offset, message] pairs",
            Self::Transaction(Self::List) => "the requested transaction with a list or null for each read",
            Self::Transaction(_) => "the requested transaction with a value for each read",
        }
    }
}

fn list(value: &Value) -> Option<&[Value]> {
    if value.is_null() { Some(&[]) } else { value.as_array().map(Vec::as_slice) }
}

fn is_map_of(value: &Value, accepts: fn(&Value) -> bool) -> bool {
    value.is_null() || value.as_object().is_some_and(|map| map.values().all(accepts))
}

fn type_of(body: &Value) -> &str {
    body["type"].as_str().unwrap_or_default()
}

fn shortened(text: &str) -> String {
    match text.char_indices().nth(MAX_QUOTED) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.into(),
    }
}
