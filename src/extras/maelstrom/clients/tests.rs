//! Tests of the clients against scripted servers.
use std::collections::BTreeMap;

use serde_json::json;

use super::*;
use crate::{Topology, Workload};

const MS: Time = 1_000_000;
const SECOND: Time = 1000 * MS;

fn names(count: usize) -> Vec<String> {
    (0..count).map(|it| format!("n{it}")).collect()
}

fn options(workload: Workload) -> Options {
    Options {
        workload,
        rate: 1000.0,
        concurrency: 6,
        start: SECOND,
        until: 3 * SECOND,
        timeout: 20 * MS,
        ..Options::default()
    }
}

/// Runs both phases on three nodes, with timers that fire 1 ms late. `server` returns the fields of its
/// immediate response, or `None` to drop the request.
fn run(options: &Options, seed: u64, server: &mut dyn FnMut(&Record) -> Option<Value>) -> Vec<Record> {
    let mut clients = Clients::new(options, &names(3), seed);
    let (mut now, mut events) = (0, Vec::new());
    for _phase in 0..2 {
        while let Some(deadline) = clients.next_deadline() {
            now = deadline.max(now) + MS;
            clients.advance(now, &mut events);
            while let Some(event) = events.pop() {
                let Event::Invoked(index) = event else { continue };
                let record = &clients.records()[index];
                let Some(mut body) = server(record) else { continue };
                if body["type"].is_null() {
                    body["type"] = format!("{}_ok", record.request["type"].as_str().unwrap()).into();
                }
                body["in_reply_to"] = record.request["msg_id"].clone();
                clients.on_response(now, record.client, body, &mut events);
            }
        }
        clients.begin_final_reads(now);
    }
    assert!(clients.is_idle());
    clients.records
}

fn refuse(_: &Record) -> Option<Value> {
    Some(json!({"type": "error", "code": 11}))
}

fn random_json(rng: &mut Rng, depth: u32) -> Value {
    match rng.below(if depth == 0 { 3 } else { 5 }) {
        0 => Value::Null,
        1 => [0, 1, -1, i64::MAX, i64::MIN][rng.below(5) as usize].into(),
        2 => "é".repeat(rng.below(300) as usize).into(),
        3 => (0..rng.below(4)).map(|_| random_json(rng, depth - 1)).collect(),
        _ => json!({"9": random_json(rng, depth - 1)}),
    }
}

#[test]
fn the_rate_holds_although_timers_are_late() {
    for (rate, expected) in [(0.0, 0..1), (100.0, 170..230), (3000.0, 5800..6200)] {
        let records = run(&Options { rate, concurrency: 1, ..options(Workload::Echo) }, 1, &mut refuse);
        assert!(expected.contains(&records.len()), "{} at rate {rate}", records.len());
        assert!(records.iter().all(|it| (SECOND..3 * SECOND).contains(&it.invoked)));
    }
}

#[test]
fn no_burst_follows_an_outage() {
    let options = Options { timeout: SECOND, ..options(Workload::Echo) };
    let records = run(&options, 1, &mut |it| refuse(it).filter(|_| it.invoked > 2 * SECOND));
    assert!((900..1100).contains(&records.len()), "{}", records.len());
}

#[test]
fn random_responses_give_well_formed_and_repeatable_histories() {
    use Workload::*;
    for workload in
        [Echo, UniqueIds, Broadcast, GSet, GCounter, PnCounter, LinKv, TxnListAppend, TxnRwRegister, Kafka]
    {
        let history = |seed| {
            let mut rng = Rng::stream(0, Purpose::Node, 0, 0);
            run(&options(workload), seed, &mut |_| {
                let fields = ["type", "echo", "value", "messages", "txn", "offset", "offsets", "msgs"];
                Some(json!({*fields.get(rng.below(9) as usize)?: random_json(&mut rng, 3)}))
            })
        };
        let records = history(1);
        assert!(records == history(1) && records != history(2));
        for client in 0..6 {
            let (mut process, mut last_event) = (u64::from(client), 0);
            let own: Vec<_> = records.iter().filter(|it| it.client == client).collect();
            for (index, record) in own.iter().enumerate() {
                assert_eq!((record.process, record.node), (process, client % 3));
                assert_eq!(record.request["msg_id"], index + 1);
                assert_eq!(record.error.is_none(), record.outcome == Outcome::Ok);
                assert!(last_event < record.events.0 && record.events.0 < record.events.1);
                last_event = record.events.1;
                process += 6 * u64::from(record.outcome == Outcome::Info);
            }
            assert_eq!(own.last().unwrap().is_final, workload.has_final_reads());
        }
    }
}

#[test]
fn stray_responses_are_dropped_and_a_busy_client_still_reads_last() {
    let mut clients = Clients::new(&Options { concurrency: 1, ..options(Workload::GCounter) }, &names(1), 1);
    let mut events = Vec::new();
    clients.advance(SECOND, &mut events);
    clients.begin_final_reads(SECOND);
    for (value, (client, id)) in [(0, 1), (0, 1), (7, 2), (0, 2), (0, 2)].into_iter().enumerate() {
        let body = json!({"type": "read_ok", "in_reply_to": id, "value": value});
        clients.on_response(2 * SECOND, client, body, &mut events);
    }
    assert_eq!(events, [Event::Invoked(0), Event::Completed(0), Event::Invoked(1), Event::Completed(1)]);
    let [first, last] = clients.records() else { panic!("expected two records") };
    assert_eq!(first.error.as_deref(), Some("timeout"));
    assert!(last.is_final && last.response.as_ref().unwrap()["value"] == 3 && clients.is_idle());
}

#[test]
fn elements_and_deltas_cover_their_ranges() {
    let values = |workload, field: &str| -> Vec<i64> {
        run(&options(workload), 1, &mut refuse).iter().filter_map(|it| it.request[field].as_i64()).collect()
    };
    for added in [values(Workload::Broadcast, "message"), values(Workload::GSet, "element")] {
        assert!((900..1100).contains(&added.len()) && added.iter().copied().eq(0..added.len() as i64));
    }
    assert_eq!(BTreeSet::from_iter(values(Workload::GCounter, "delta")), (0..5).collect());
    assert_eq!(BTreeSet::from_iter(values(Workload::PnCounter, "delta")), (-5..5).collect());
}

#[test]
fn a_register_belongs_to_one_group_and_at_most_twenty_processes() {
    let mut processes: BTreeMap<String, BTreeSet<u64>> = BTreeMap::new();
    for record in run(&Options { concurrency: 8, ..options(Workload::LinKv) }, 1, &mut |_| None) {
        assert_eq!(record.request["type"] == "read", [0, 1, 2, 6].contains(&record.client));
        processes.entry(record.request["key"].to_string()).or_default().insert(record.process);
    }
    assert_eq!(processes.values().map(BTreeSet::len).max(), Some(20));
    assert!(
        processes.values().all(|key| key.iter().all(|it| it % 8 < 6) || key.iter().all(|it| it % 8 >= 6))
    );
}

#[test]
fn transactions_write_consecutive_values_to_skewed_keys() {
    let writes_by_key = |max_writes_per_key| {
        let options = Options {
            key_count: 3,
            max_txn_length: 6,
            max_writes_per_key,
            ..options(Workload::TxnRwRegister)
        };
        let (mut writes, mut lengths) = (BTreeMap::new(), BTreeSet::new());
        for record in run(&options, 1, &mut refuse) {
            let txn = record.request["txn"].as_array().unwrap();
            lengths.insert(txn.len());
            for access in txn.iter().filter(|it| it[0] == "w") {
                let count = writes.entry(access[1].as_u64()).or_insert(0);
                *count += 1;
                assert_eq!(access[2], *count);
            }
        }
        assert_eq!(lengths, (1..=6).collect());
        writes.into_values().collect::<Vec<u32>>()
    };
    assert_eq!(writes_by_key(5).into_iter().max(), Some(5));
    let counts = writes_by_key(u32::MAX);
    assert!(
        counts.len() == 3 && counts.windows(2).all(|it| (17..23).contains(&(10 * it[1] / it[0]))),
        "{counts:?}"
    );
}

/// Runs Kafka on a server with sparse offsets, which returns one message per key and none of `lost_key`.
/// Returns the history and the number of messages that can be polled.
fn run_kafka(lost_key: &str) -> (Vec<Record>, usize) {
    let mut logs: BTreeMap<String, Vec<(u64, Value)>> = BTreeMap::new();
    let records = run(&options(Workload::Kafka), 1, &mut |Record { request, .. }| {
        Some(match request["type"].as_str()? {
            "send" => {
                let log = logs.entry(request["key"].as_str()?.into()).or_default();
                log.push((3 * log.len() as u64, request["msg"].clone()));
                json!({"offset": log.last()?.0})
            }
            "poll" => {
                let mut msgs = Value::Null;
                for (key, from) in request["offsets"].as_object()?.iter().filter(|it| it.0 != lost_key) {
                    let next = logs.get(key).into_iter().flatten().find(|it| Some(it.0) >= from.as_u64());
                    msgs[key] = json!(next.as_slice());
                }
                json!({"msgs": msgs})
            }
            "commit_offsets" => json!({}),
            _ => json!({"offsets": null}),
        })
    });
    logs.remove(lost_key);
    (records, logs.values().map(Vec::len).sum())
}

/// Returns the offset of each key's message in a response of [`run_kafka`].
fn polled(record: &Record) -> BTreeMap<&String, u64> {
    let logs = record.response.as_ref().unwrap()["msgs"].as_object().into_iter().flatten();
    logs.filter_map(|(key, log)| Some((key, log[0][0].as_u64()?))).collect()
}

#[test]
fn a_consumer_commits_each_poll_and_continues_after_it() {
    let (records, _) = run_kafka("");
    let own: Vec<_> = records.iter().filter(|it| it.client == 0 && !it.is_final).collect();
    let mut continued = 0;
    for window in own.windows(3).filter(|it| !polled(it[0]).is_empty()) {
        assert_eq!(window[1].request["type"], "commit_offsets");
        assert_eq!(window[1].request["offsets"], json!(polled(window[0])));
        if window[2].request["type"] == "poll" {
            assert!(
                polled(window[0]).iter().all(|(key, last)| window[2].request["offsets"][key] == last + 1)
            );
            continued += 1;
        }
    }
    assert!(continued > 10);
}

#[test]
fn final_polls_read_every_log_and_give_up_on_a_lost_one() {
    for (lost_key, end) in [("", 2 * SECOND..4 * SECOND), ("9", 12 * SECOND..14 * SECOND)] {
        let (records, stored) = run_kafka(lost_key);
        let received: usize = records.iter().filter(|it| it.is_final).map(|it| polled(it).len()).sum();
        assert!(stored > 800 && records.iter().all(|it| it.outcome == Outcome::Ok));
        assert_eq!(received, 6 * stored);
        assert!(end.contains(&records.last().unwrap().invoked));
    }
}

#[test]
fn responses_must_match_the_schema() {
    use Workload::*;
    for (workload, kind, fields, problem) in [
        (Broadcast, "read", r#"{"messages": null, "msg_id": 4}"#, None),
        (Broadcast, "read", r#"{"value": []}"#, Some("`messages` must be a list, but is missing")),
        (Broadcast, "broadcast", r#"{"message": 1}"#, Some("must not have the field \"message\"")),
        (GSet, "add", r#"{"msg_id": "4"}"#, Some("`msg_id`")),
        (GCounter, "read", r#"{"value": 1.5}"#, Some("but is 1.5")),
        (LinKv, "read", r#"{"value": null}"#, None),
        (Kafka, "poll", r#"{"msgs": {"a": null, "b": [[7, "x"]]}}"#, None),
        (Kafka, "poll", r#"{"msgs": {"a": [7, 1]}}"#, Some("pairs")),
        (Kafka, "list_committed_offsets", r#"{"offsets": {"a": null}}"#, Some("integer offsets")),
        (TxnRwRegister, "txn", r#"{"txn": [["r", 1, 5], ["w", 2, 3]]}"#, None),
        (TxnListAppend, "txn", r#"{"txn": [["r", 1, 5], ["w", 2, 3]]}"#, Some("a list or null")),
        (TxnRwRegister, "txn", r#"{"txn": [["r", 2, 5], ["w", 2, 3]]}"#, Some("requested")),
        (TxnRwRegister, "txn", r#"{"txn": [["r", 1, 5], ["w", 2, 4]]}"#, Some("requested")),
        (TxnRwRegister, "txn", r#"{"txn": [["r", 1, 5]]}"#, Some("requested")),
    ] {
        let request = json!({"type": kind, "txn": [["r", 1, null], ["w", 2, 3]]});
        let mut body: Value = fields.parse().unwrap();
        body["type"] = format!("{kind}_ok").into();
        match response::validate(workload, &request, Some(&body)) {
            Ok(()) => assert_eq!(problem, None, "{body}"),
            Err(failure) => assert!(problem.is_some_and(|it| failure.to_string().contains(it)), "{failure}"),
        }
    }
}

#[test]
fn only_reads_and_definite_errors_fail() {
    let error = |code: u32| Some(json!({"type": "error", "code": code}));
    for (kind, response, outcome) in [
        ("lock", Some(json!({"type": "lock_ok", "token": 1})), Outcome::Ok),
        ("lock", Some(json!({"type": "read_ok"})), Outcome::Info),
        ("write", error(30), Outcome::Fail),
        ("write", error(13), Outcome::Info),
        ("write", None, Outcome::Info),
        ("read", error(1000), Outcome::Fail),
        ("poll", None, Outcome::Fail),
    ] {
        assert_eq!(outcome_of(&json!({"type": kind}), response.as_ref()), outcome, "{kind} {response:?}");
    }
}

#[test]
fn topologies_are_symmetric_and_list_neighbors_in_maelstroms_order() {
    for (topology, neighbors_of_n1) in [
        (Topology::Grid, json!(["n4", "n2", "n0"])),
        (Topology::Line, json!(["n0", "n2"])),
        (Topology::Total, json!(["n0", "n2", "n3", "n4", "n5", "n6"])),
        (Topology::Tree2, json!(["n0", "n3", "n4"])),
        (Topology::Tree3, json!(["n0", "n4", "n5", "n6"])),
        (Topology::Tree4, json!(["n0", "n5", "n6"])),
    ] {
        let options = Options { topology, ..options(Workload::Broadcast) };
        let graph = |count| setup_request(&options, &names(count)).unwrap()["topology"].take();
        assert_eq!(graph(7)["n1"], neighbors_of_n1);
        for count in 1..27 {
            let graph: BTreeMap<String, Vec<String>> = serde_json::from_value(graph(count)).unwrap();
            assert!(graph.iter().all(|(node, peers)| peers.iter().all(|it| graph[it].contains(node))));
        }
    }
    assert_eq!(setup_request(&options(Workload::GSet), &names(3)), None);
}

#[test]
fn invalid_options_are_named() {
    let valid = || options(Workload::Kafka);
    assert!(valid().check(1).is_ok() && valid().check(0).is_err());
    for (name, options) in [
        ("rate", Options { rate: f64::NAN, ..valid() }),
        ("concurrency", Options { concurrency: 0, ..valid() }),
        ("key_count", Options { key_count: u32::MAX, ..valid() }),
        ("max_txn_length", Options { max_txn_length: 0, ..valid() }),
        ("max_writes_per_key", Options { max_writes_per_key: 0, ..valid() }),
        ("timeout", Options { timeout: 0, ..valid() }),
        ("until", Options { until: 0, ..valid() }),
        ("availability", Options { availability: Some(1.1), ..valid() }),
    ] {
        assert_eq!(options.check(3).unwrap_err().parameter, name);
    }
}
