//! Checks the histories that the real clients record against a correct server that loses messages.
use std::collections::BTreeMap;

use distlab_check::consistency::checker::{self, Objects};
use distlab_check::consistency::history::formats::jepsen;
use distlab_check::consistency::{Budget, Model, Spec, transactions};
use distlab_sim::Rng;
use serde_json::{Value, json};

use super::{MILLISECOND, Test, rng};
use crate::Options;
use crate::Workload::{self, *};
use crate::check::{log_results, sessions};
use crate::clients::{Clients, Event};
use crate::history::{describe, entries, items, to_edn, type_of};

const WORKLOADS: [Workload; 10] =
    [Echo, UniqueIds, Broadcast, GSet, GCounter, PnCounter, LinKv, TxnListAppend, TxnRwRegister, Kafka];

/// A server for all workloads, which keeps the list of the values written to each key.
#[derive(Default)]
struct Server(BTreeMap<String, Vec<Value>>);

impl Server {
    fn log(&mut self, key: &Value) -> &mut Vec<Value> {
        self.0.entry(key.to_string()).or_default()
    }

    fn execute(&mut self, workload: Workload, request: &Value) -> Value {
        let (kind, log) = (type_of(request), self.log(&request["key"]));
        let mut response = json!({"type": format!("{kind}_ok"), "in_reply_to": request["msg_id"]});
        let error = |code| json!({"type": "error", "code": code, "in_reply_to": request["msg_id"]});
        match (workload, kind) {
            (LinKv, "read" | "cas") if log.is_empty() => return error(20),
            (_, "cas") if log.last() != Some(&request["from"]) => return error(22),
            (LinKv, "read") => response["value"] = json!(log.last()),
            (Broadcast, "read") => response["messages"] = json!(log),
            (GSet, "read") => response["value"] = json!(log),
            (_, "read") => response["value"] = log.iter().filter_map(Value::as_i64).sum::<i64>().into(),
            (_, "echo") => response["echo"] = request["echo"].clone(),
            (_, "generate" | "send") => {
                response[if kind == "send" { "offset" } else { "id" }] = log.len().into();
                log.push(request["msg"].clone());
            }
            (_, "txn") => {
                response["txn"] = items(&request["txn"]).iter().map(|it| self.access(workload, it)).collect()
            }
            (_, "poll") => {
                response["msgs"] = Value::Null;
                for (key, offset) in entries(&request["offsets"]) {
                    let pairs =
                        self.log(&key.into()).iter().enumerate().skip(offset.as_u64().unwrap() as usize);
                    response["msgs"][key] = pairs.take(5).map(|pair| json!(pair)).collect();
                }
            }
            (_, "list_committed_offsets") => response["offsets"] = Value::Null,
            _ => log.extend(
                ["value", "to", "message", "element", "delta"].iter().find_map(|it| request.get(it).cloned()),
            ),
        }
        response
    }

    fn access(&mut self, workload: Workload, access: &Value) -> Value {
        let log = self.log(&access[1]);
        if access[0] == "r" {
            return json!([
                "r",
                access[1],
                if workload == TxnListAppend { json!(log) } else { json!(log.last()) }
            ]);
        }
        log.push(access[2].clone());
        access.clone()
    }
}

/// Runs a workload at 1,000 requests per second. Requests take up to 10 ms, and `loss_percent` of them time
/// out, half of those after taking effect.
fn simulate(workload: Workload, node_count: u32, duration_ms: u64, loss_percent: u64, rng: &mut Rng) -> Test {
    let (until, timeout, concurrency) = (duration_ms * MILLISECOND, 20 * MILLISECOND, 2 * node_count);
    let options = Options { workload, rate: 1000.0, concurrency, until, timeout, ..Options::default() };
    let nodes: Vec<_> = (0..node_count).map(|it| format!("n{it}")).collect();
    let (mut clients, mut server) = (Clients::new(&options, &nodes, rng.next_u64()), Server::default());
    let (mut in_flight, mut events) = (BTreeMap::<u64, Vec<usize>>::new(), vec![]);
    let end = until + 5 * timeout;
    for now in (0..).map(|tick| tick * MILLISECOND) {
        if now == end && workload.has_final_reads() {
            clients.begin_final_reads(now);
        } else if now > end && clients.is_idle() {
            break;
        }
        for index in in_flight.remove(&now).unwrap_or_default() {
            let record = &clients.records()[index];
            let is_lost = !record.is_final && rng.below(100) < loss_percent;
            let response = (!is_lost || rng.below(2) == 0).then(|| server.execute(workload, &record.request));
            if let Some(response) = response.filter(|_| !is_lost) {
                clients.on_response(now, record.client, response, &mut events);
            }
        }
        clients.advance(now, &mut events);
        for event in events.drain(..) {
            if let Event::Invoked(index) = event {
                in_flight.entry(now + (1 + rng.below(10)) * MILLISECOND).or_default().push(index);
            }
        }
    }
    Test { options, nodes, records: clients.records().to_vec() }
}

#[test]
fn correct_server_is_valid_despite_timeouts_also_after_a_round_trip_through_edn() {
    for workload in WORKLOADS {
        let test = simulate(workload, 3, 1000, if workload == Echo { 0 } else { 30 }, &mut rng(1));
        let results = test.results();
        assert_eq!([&results["valid"], &results["warnings"]], [&json!(true), &json!([])], "{results}");
        let text = to_edn(workload, &test.records);
        let again = log_results(&test.options, &text, true, true).unwrap();
        for field in ["valid", "reason", "warnings", "workload", "stats"] {
            assert_eq!(again[field], results[field], "{workload:?}");
        }
        let history = jepsen::read(&text, &jepsen::ReadOptions::default()).unwrap().history;
        assert_eq!(history.status, test.records.iter().map(|it| it.outcome).collect::<Vec<_>>());
        let model = match workload {
            Echo | UniqueIds | Kafka => continue,
            LinKv => Model::Linearizable,
            TxnListAppend | TxnRwRegister => Model::StrictSerializable,
            _ => Model::Eventual,
        };
        let mut objects = Objects::Spec(Spec::infer(&history));
        let verdict = checker::check(&history, model, &mut objects, &Budget::default()).unwrap();
        assert_eq!(verdict.ok, Some(true), "{workload:?}: {:?}", verdict.flaw);
    }
}

/// Replaces a random part of a value.
fn corrupt(value: &mut Value, rng: &mut Rng) {
    let mut parts: Vec<_> = match value {
        Value::Array(items) => items.iter_mut().collect(),
        Value::Object(fields) => fields.values_mut().collect(),
        _ => vec![],
    };
    if !parts.is_empty() && rng.below(6) > 0 {
        let index = rng.below(parts.len() as u64) as usize;
        return corrupt(parts[index], rng);
    }
    let junk =
        json!([null, 0, 1, 2, i64::MIN, u64::MAX, 1.5, 1e300, "\u{1b}\u{8}\"é", [], [[1]], {"a b": false}]);
    *value = junk[rng.below(items(&junk).len() as u64) as usize].clone();
}

#[test]
fn corrupt_responses_give_a_printable_verdict_and_readable_edn() {
    for (seed, workload) in (0..300).zip(WORKLOADS.into_iter().cycle()) {
        let rng = &mut rng(seed);
        let mut test = simulate(workload, 2, 60, 10, rng);
        for record in &mut test.records {
            if let Some(response) = record.response.as_mut().filter(|_| rng.below(3) == 0) {
                corrupt(response, rng);
                assert_eq!(
                    describe(Some(workload), &record.request, Some(response)).kind,
                    type_of(&record.request)
                );
            }
        }
        let results = test.results();
        assert_eq!(results["valid"] == false, results["blamed"] != json!([]), "seed {seed}: {results}");
        assert!(!results["reason"].as_str().unwrap().contains('\u{1b}'), "seed {seed}: {results}");
        let text = to_edn(workload, &test.records);
        match jepsen::read(&text, &jepsen::ReadOptions::default()) {
            Ok(read) => assert_eq!(read.history.len(), test.records.len(), "seed {seed}"),
            // Real clients do not record a response that lacks a read as a success.
            Err(error) => assert!(
                matches!(workload, TxnListAppend | TxnRwRegister)
                    && error.to_string().contains("must repeat"),
                "seed {seed}: {error}"
            ),
        }
        if let Ok(again) = log_results(&test.options, &text, true, true) {
            assert_eq!(again["stats"], results["stats"], "seed {seed}");
        }
    }
}

#[test]
fn merging_sessions_preserves_verdicts() {
    let models =
        [Model::StrictSerializable, Model::Serializable, Model::SnapshotIsolation, Model::CausalCerone];
    let mut violations = 0;
    for seed in 0..60 {
        let rng = &mut rng(seed);
        let mut test = simulate(TxnRwRegister, 2, 200, 50, rng);
        // Some transactions begin with a read of the previous value.
        for response in test.records.iter_mut().filter_map(|it| it.response.as_mut()) {
            let first = &mut response["txn"][0];
            if let Some(value) =
                first[2].as_u64().filter(|it| *it > 1 && first[0] == "r" && rng.below(8) == 0)
            {
                first[2] = (value - 1).into();
            }
        }
        let text = to_edn(TxnRwRegister, &test.records);
        let history = jepsen::read(&text, &jepsen::ReadOptions::default()).unwrap().history;
        for model in models {
            assert!(sessions::should_merge(&history, model), "seed {seed}");
            test.options.consistency_models = vec![model.name().into()];
            let expected = transactions::check(&history, model, &Budget::default()).unwrap().ok;
            assert_eq!(test.results()["valid"], json!(expected), "seed {seed}, {model}");
            violations += u32::from(expected == Some(false));
        }
    }
    assert!((24..216).contains(&violations), "{violations}");
}
