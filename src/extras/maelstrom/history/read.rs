//! Reads the history of a workload from a log of distlab, Maelstrom or Jepsen.
//!
//! A log has less than the records that it was written from: it names no nodes, and the polls of Maelstrom and
//! Jepsen lack the offsets that they requested. Values that the checker of the workload could misread are
//! refused with their line.
use std::collections::{BTreeMap, BTreeSet};

use distlab_check::consistency::history::formats::edn::{Element, Form};
use distlab_check::consistency::history::formats::pairs::{self, Pair};
use distlab_check::consistency::history::formats::{Fault, ParseError};
use distlab_sim::Outcome;
use serde_json::{Value, json};

use super::{Access, items, type_of};
use crate::clients::validate;
use crate::{Record, Workload};

/// The largest delta of a counter, which keeps all sums within 64 bits.
const MAX_DELTA: u64 = 1 << 32;

/// The operations of a log.
pub(crate) struct Log {
    pub records: Vec<Record>,
    pub warnings: Vec<String>,
}

/// Parses a log. With `infers_final_read`, the last read of a log that marks no final reads counts as final.
pub(crate) fn read(workload: Workload, text: &str, infers_final_read: bool) -> Result<Log, ParseError> {
    let (mut pairs, doubts) = pairs::read(text)?;
    if workload == Workload::Kafka {
        pairs.retain(|pair| !matches!(function(pair), Some("crash" | "debug-topic-partitions")));
    }
    let mut warnings: Vec<String> = doubts.into_iter().map(|doubt| doubt.in_text(text).to_string()).collect();
    let processes = number_processes(&pairs);
    let (mut records, mut added) = (Vec::with_capacity(pairs.len()), BTreeSet::new());
    for (pair, process) in pairs.iter().zip(processes) {
        let record = record(workload, pair, process).map_err(|fault| fault.in_text(text))?;
        let element = ["message", "element", "msg"].iter().find_map(|name| record.request[name].as_i64());
        if let Some(element) = element
            && !added.insert((record.request["key"].as_str().map(str::to_owned), element))
        {
            let problem = format!("{element} is sent twice, but the values of this workload must be unique");
            return Err(Fault { at: first_event(pair).at, problem }.in_text(text));
        }
        records.push(record);
    }
    assign_clients(&mut records);
    if infers_final_read && workload.has_final_reads() && mark_last_read(workload, &mut records) {
        warnings.push("The log marks no read with `:final? true`, so its last read counts as final.".into());
    }
    Ok(Log { records, warnings })
}

fn first_event<'p, 'a>(pair: &'p Pair<'a>) -> &'p Form<'a> {
    pair.invocation.as_ref().or(pair.completion.as_ref()).expect("an operation has an event")
}

fn function<'p>(pair: &'p Pair<'_>) -> Option<&'p str> {
    field(first_event(pair), "f")?.word()
}

fn field<'f, 'a>(event: &'f Form<'a>, name: &str) -> Option<&'f Element<'a>> {
    let Element::Map(fields) = &event.what else { return None };
    fields.iter().find(|(key, _)| key.what.word() == Some(name)).map(|(_, value)| &value.what)
}

fn json_field(event: &Form<'_>, name: &str) -> Value {
    field(event, name).map_or(Value::Null, to_json)
}

/// Converts EDN to JSON. Integers beyond 64 bits become strings, so that they stay exact.
fn to_json(element: &Element<'_>) -> Value {
    match element {
        Element::Nil => Value::Null,
        Element::Bool(flag) => (*flag).into(),
        Element::Int(number) => (*number).into(),
        Element::Number(digits) => match digits.parse::<serde_json::Number>() {
            Ok(number) if number.is_u64() || digits.contains(['.', 'e']) => number.into(),
            _ => (&**digits).into(),
        },
        Element::Text(text) | Element::Keyword(text) => (&**text).into(),
        Element::List(forms) | Element::Set(forms) => forms.iter().map(|form| to_json(&form.what)).collect(),
        Element::Tuple(pair) => json!([to_json(&pair.0.what), to_json(&pair.1.what)]),
        Element::Map(fields) => {
            fields.iter().map(|(key, value)| (name(&to_json(&key.what)), to_json(&value.what))).collect()
        }
    }
}

/// Returns a key as a string. Jepsen's Kafka keys are integers, and Maelstrom's are strings.
fn name(key: &Value) -> String {
    key.as_str().map_or_else(|| key.to_string(), str::to_owned)
}

/// Returns the number of the process of each operation. Names, and operations without a process, get new numbers.
fn number_processes(pairs: &[Pair<'_>]) -> Vec<u64> {
    let number = |pair: &Pair<'_>| pair.process.as_ref()?.parse::<u32>().ok().map(u64::from);
    let mut unused = pairs.iter().filter_map(number).max().map_or(0, |highest| highest + 1)..;
    let mut named = BTreeMap::new();
    let mut processes = Vec::with_capacity(pairs.len());
    for pair in pairs {
        let mut fresh = || unused.next().unwrap_or_default();
        processes.push(number(pair).unwrap_or_else(|| match &pair.process {
            Some(name) => *named.entry(name).or_insert_with(fresh),
            None => fresh(),
        }));
    }
    processes
}

/// Restores the client of each process. Jepsen adds the number of clients to a process after an unknown outcome.
/// If no number explains the log, each process stays a client of its own.
fn assign_clients(records: &mut [Record]) {
    const MAX_CLIENTS: u64 = 1_000;
    let explains = |client_count: &u64| {
        let mut current = BTreeMap::new();
        records.iter().all(|record| {
            let client = record.process % client_count;
            let process = current.entry(client).or_insert(client);
            let is_current = *process == record.process;
            *process += if record.outcome == Outcome::Info { *client_count } else { 0 };
            is_current
        })
    };
    if let Some(client_count) = (1..=MAX_CLIENTS).find(explains) {
        records.iter_mut().for_each(|record| record.client = (record.process % client_count) as u32);
    }
}

/// Marks the last read as final, unless the log has marks or a counter may have changed since. Jepsen's
/// `set-full` also decides by the last read. Returns `true` if it did.
fn mark_last_read(workload: Workload, records: &mut [Record]) -> bool {
    let is_read = |record: &Record| type_of(&record.request) == "read";
    let last = records.iter().rposition(|record| is_read(record) && record.outcome == Outcome::Ok);
    let Some(last) = last.filter(|_| !records.iter().any(|record| record.is_final)) else { return false };
    let is_over = |add: &Record| add.events.0.max(add.events.1) < records[last].events.0;
    let is_counter = matches!(workload, Workload::GCounter | Workload::PnCounter);
    let is_final = !is_counter || records.iter().filter(|record| !is_read(record)).all(is_over);
    records[last].is_final = is_final;
    is_final
}

fn record(workload: Workload, pair: &Pair<'_>, process: u64) -> Result<Record, Fault> {
    let (first, completion) = (first_event(pair), pair.completion.as_ref());
    let at = |event: &Form<'_>| {
        let at = event.at;
        move |problem| Fault { at, problem }
    };
    let is_txn = matches!(workload, Workload::TxnListAppend | Workload::TxnRwRegister);
    let function = function(pair).or(is_txn.then_some("txn"));
    let function = function.ok_or_else(|| at(first)("the event has no :f".to_owned()))?;
    let mut request = request(workload, function, &json_field(first, "value")).map_err(at(first))?;
    let (mut response, mut error) = (None, None);
    match completion {
        Some(event) if pair.outcome == Outcome::Ok => {
            let value = json_field(event, "value");
            response = Some(success(workload, function, &request, value).map_err(at(event))?);
        }
        Some(event) => {
            error = Some(json_field(event, "error")).filter(|error| !error.is_null()).as_ref().map(name);
            response = error.as_deref().and_then(refusal);
        }
        None => {}
    }
    match type_of(&request) {
        "poll" if field(first, "offsets").is_some() => request["offsets"] = json_field(first, "offsets"),
        "assign" if json_field(first, "seek-to-beginning?") == true => request["seek"] = true.into(),
        _ => {}
    }
    let time = |time_ns: i64| u64::try_from(time_ns).unwrap_or(0);
    Ok(Record {
        client: process as u32,
        process,
        node: u32::MAX,
        request,
        response,
        outcome: pair.outcome,
        error,
        invoked: time(pair.times_ns.0),
        completed: completion.map(|_| time(pair.times_ns.1)),
        events: pair.positions,
        is_final: [Some(first), completion]
            .into_iter()
            .flatten()
            .any(|event| json_field(event, "final?") == true),
    })
}

/// Returns the response for an error that reveals the state of a register, as distlab or Maelstrom logs it.
fn refusal(error: &str) -> Option<Value> {
    let text = error.trim_start_matches(['[', '"', ':']);
    let codes = [(20, ["error 20:", "key-does-not-exist"]), (22, ["error 22:", "precondition-failed"])];
    let (code, _) =
        codes.into_iter().find(|(_, starts)| starts.iter().any(|start| text.starts_with(start)))?;
    Some(json!({"type": "error", "code": code}))
}

/// Returns the request that the `:f` and the `:value` of an event stand for, or what they must be.
fn request(workload: Workload, function: &str, value: &Value) -> Result<Value, String> {
    let expected = |form: &str| Err(format!("the :value of :{function} must be {form}"));
    let mut request = match (workload, function) {
        (Workload::Echo, "echo") => json!({"echo": value}),
        (Workload::UniqueIds, "generate") => json!({}),
        (Workload::Broadcast, "broadcast") if value.is_i64() => json!({"message": value}),
        (Workload::GSet, "add") if value.is_i64() => json!({"element": value}),
        (Workload::Broadcast, "broadcast") | (Workload::GSet, "add") => return expected("an integer"),
        (Workload::GCounter | Workload::PnCounter, "add") => match value.as_i64() {
            Some(delta) if delta.unsigned_abs() <= MAX_DELTA => json!({"delta": delta}),
            _ => return expected("an integer from -2^32 to 2^32"),
        },
        (Workload::Broadcast | Workload::GSet | Workload::GCounter | Workload::PnCounter, "read") => {
            json!({})
        }
        (Workload::LinKv, "read" | "write" | "cas") => match (function, items(value)) {
            ("read", [key, _]) => json!({"key": key}),
            ("write", [key, value]) => json!({"key": key, "value": value}),
            ("cas", [key, pair]) if items(pair).len() == 2 => {
                json!({"key": key, "from": pair[0], "to": pair[1]})
            }
            _ => return expected(if function == "cas" { "[key [from to]]" } else { "[key value]" }),
        },
        (Workload::TxnListAppend | Workload::TxnRwRegister, "txn") => {
            let write = if workload == Workload::TxnListAppend { "append" } else { "w" };
            let is_valid = |access: &Value| match items(access) {
                [verb, _, read] if verb == "r" => write == "w" || read.is_null() || read.is_array(),
                [verb, _, _] => verb == write,
                _ => false,
            };
            if !value.is_array() || !items(value).iter().all(is_valid) {
                let read = if write == "w" { "value" } else { "list" };
                return expected(&format!("a list of [:r key {read}] and [:{write} key value]"));
            }
            json!({"txn": value})
        }
        (Workload::Kafka, "send" | "poll" | "txn") => {
            return kafka_request(value).map_or_else(|| expected("[[:send key integer]] or [[:poll]]"), Ok);
        }
        (Workload::Kafka, "commit_offsets") => json!({"offsets": value}),
        (Workload::Kafka, "assign" | "subscribe" | "list_committed_offsets") => {
            json!({"keys": items(value).iter().map(name).collect::<Vec<_>>()})
        }
        _ => return Err(format!("the workload {} has no operation :{function:.40}", workload.name())),
    };
    request["type"] = function.into();
    Ok(request)
}

/// Parses a single send or poll. A completed send has `[offset message]` in place of the message.
fn kafka_request(value: &Value) -> Option<Value> {
    let [access] = items(value) else { return None };
    match items(access) {
        [verb] | [verb, _] if verb == "poll" => Some(json!({"type": "poll"})),
        [verb, key, sent] if verb == "send" => {
            let message = sent.as_i64().or_else(|| sent[1].as_i64())?;
            Some(json!({"type": "send", "key": name(key), "msg": message}))
        }
        _ => None,
    }
}

/// Returns the response that the `:value` of a successful completion stands for.
fn success(workload: Workload, function: &str, sent: &Value, value: Value) -> Result<Value, String> {
    let kind = type_of(sent);
    let repeats_request = match kind {
        "broadcast" | "add" | "write" | "cas" => !value.is_null(),
        "read" => workload == Workload::LinKv,
        _ => matches!(kind, "send" | "poll" | "txn"),
    };
    if repeats_request {
        let repeated = request(workload, function, &value)?;
        let shape = |body| Access::all(body).map(|access| access.without_result());
        let differs = if kind == "txn" { shape(&repeated).ne(shape(sent)) } else { repeated != *sent };
        if differs {
            return Err("the completion must repeat the keys and the written values of its invocation".into());
        }
    }
    let mut response = match (workload, kind) {
        (_, "echo") if value == sent["echo"] => json!({"echo": value}),
        (_, "echo") => json!({"echo": value.get("echo").unwrap_or(&value)}),
        (_, "generate") => json!({"id": value}),
        (Workload::Broadcast, "read") => json!({"messages": value}),
        (Workload::LinKv, "read") => json!({"value": value[1]}),
        (_, "read") => json!({"value": value}),
        (_, "txn") => json!({"txn": value}),
        (_, "send") => json!({"offset": value[0][2][0]}),
        (_, "poll") => json!({"msgs": value[0][1]}),
        (_, "list_committed_offsets") => json!({"offsets": value}),
        _ => json!({}),
    };
    response["type"] = format!("{kind}_ok").into();
    validate(workload, sent, Some(&response)).map_err(|failure| failure.to_string())?;
    Ok(response)
}
