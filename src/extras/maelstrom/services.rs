//! The key-value stores and the timestamp oracle that nodes can call.
//!
//! Keys and values are arbitrary JSON. As in Maelstrom, a missing field of a request counts as null. Unlike in
//! Maelstrom 0.2.4, the replicas of `lww-kv` converge, and its `cas` supports `create_if_not_exists`.
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use distlab_sim::{Purpose, Rng, Span};
use serde_json::{Value, json};

/// The names under which nodes address the services.
pub const NAMES: [&str; 4] = ["lin-kv", "seq-kv", "lww-kv", "lin-tso"];

const NOT_SUPPORTED: u32 = 10;
const MALFORMED_REQUEST: u32 = 12;
const KEY_DOES_NOT_EXIST: u32 = 20;
const PRECONDITION_FAILED: u32 = 22;

/// The maximum number of versions by which a response of `seq-kv` is stale.
const MAX_STALENESS: usize = 31;

/// The state of all services. The stores are indexed by the serialized key.
pub struct Services {
    linearizable: BTreeMap<String, Value>,
    sequential: Sequential,
    replicas: [Replica; 2],
    next_timestamp: u64,
    rng: Rng,
}

impl Services {
    /// Creates empty services, whose random choices depend only on `seed`.
    pub fn new(seed: u64) -> Self {
        Self {
            linearizable: BTreeMap::new(),
            sequential: Sequential::default(),
            replicas: Default::default(),
            next_timestamp: 0,
            rng: Rng::stream(seed, Purpose::Workload, 1, 0),
        }
    }

    /// Executes a request at the service `NAMES[service]`, and returns the body of the response.
    pub fn handle(&mut self, service: usize, sender: &str, body: &Value) -> Value {
        let key = body["key"].to_string();
        let mut response = match (NAMES[service], body["type"].as_str()) {
            (_, None) => error(MALFORMED_REQUEST, "`type` must be a string"),
            ("lin-tso", Some("ts")) => {
                self.next_timestamp += 1;
                json!({"type": "ts_ok", "ts": self.next_timestamp - 1})
            }
            ("lin-tso", _) => unsupported(body, "ts"),
            ("seq-kv", _) => self.sequential.handle(sender, key, body, &mut self.rng),
            ("lww-kv", _) => {
                let [source, target, server] = [(); 3].map(|()| self.rng.below(2) as usize);
                if let Ok([source, target]) = self.replicas.get_disjoint_mut([source, target]) {
                    source.merge_into(target);
                }
                self.replicas[server].handle(key, body)
            }
            _ => {
                let (response, written) = execute(body, self.linearizable.get(&key));
                if let Some(value) = written {
                    self.linearizable.insert(key, value.clone());
                }
                response
            }
        };
        response["in_reply_to"] = body["msg_id"].clone();
        response
    }
}

/// Evaluates a request on the current value of its key. Returns the response, and the value to store if any.
fn execute<'a>(body: &'a Value, current: Option<&Value>) -> (Value, Option<&'a Value>) {
    let creates = !matches!(body["create_if_not_exists"], Value::Null | Value::Bool(false));
    match (body["type"].as_str().unwrap_or_default(), current) {
        ("read", Some(value)) => (json!({"type": "read_ok", "value": value}), None),
        ("write", _) => (json!({"type": "write_ok"}), Some(&body["value"])),
        ("cas", Some(value)) if *value != body["from"] => {
            (error(PRECONDITION_FAILED, &format!("current value {value} is not {}", body["from"])), None)
        }
        ("cas", _) if current.is_some() || creates => (json!({"type": "cas_ok"}), Some(&body["to"])),
        ("read" | "cas", _) => (error(KEY_DOES_NOT_EXIST, "key does not exist"), None),
        _ => (unsupported(body, "read, write or cas"), None),
    }
}

fn unsupported(body: &Value, allowed: &str) -> Value {
    error(NOT_SUPPORTED, &format!("`type` must be {allowed}, but is {}", body["type"]))
}

fn error(code: u32, text: &str) -> Value {
    json!({"type": "error", "code": code, "text": text})
}

/// A sequentially consistent store. A request executes on a random version that is no older than its sender's
/// last. If it would change that version, it executes on the newest one instead.
#[derive(Default)]
struct Sequential {
    newest: BTreeMap<String, Value>,
    version: u64,
    /// The key and its previous value for each of the latest versions, oldest first.
    undo_log: VecDeque<(String, Option<Value>)>,
    /// The version that each sender last observed.
    observed: BTreeMap<String, u64>,
}

impl Sequential {
    fn handle(&mut self, sender: &str, key: String, body: &Value, rng: &mut Rng) -> Value {
        let observed = self.observed.entry(sender.into()).or_default();
        let oldest = self.version - self.undo_log.len() as u64;
        *observed = rng.within(Span { min: oldest.max(*observed), max: self.version });
        let next_write = self.undo_log.range((*observed - oldest) as usize..).find(|(it, _)| *it == key);
        let value = next_write.map_or(self.newest.get(&key), |(_, previous)| previous.as_ref());
        let (response, written) = execute(body, value);
        if written.is_none() || written == value {
            return response;
        }

        let (response, written) = execute(body, self.newest.get(&key));
        let previous = match written {
            Some(value) => self.newest.insert(key.clone(), value.clone()),
            None => self.newest.get(&key).cloned(),
        };
        if self.undo_log.len() == MAX_STALENESS {
            self.undo_log.pop_front();
        }
        self.undo_log.push_back((key, previous));
        self.version += 1;
        *observed = self.version;
        response
    }
}

/// One of the two replicas of the last-write-wins store.
#[derive(Default)]
struct Replica {
    /// The Lamport timestamp of the next write.
    clock: u64,
    /// The timestamp and value of each key.
    entries: BTreeMap<String, (u64, Value)>,
    /// The keys that were written since the last merge into the other replica.
    unmerged: BTreeSet<String>,
}

impl Replica {
    fn handle(&mut self, key: String, body: &Value) -> Value {
        let (response, written) = execute(body, self.entries.get(&key).map(|(_, value)| value));
        if let Some(value) = written {
            self.entries.insert(key.clone(), (self.clock, value.clone()));
            self.unmerged.insert(key);
            self.clock += 1;
        }
        response
    }

    /// Copies each entry to `target`, unless it has a later one.
    fn merge_into(&mut self, target: &mut Self) {
        target.clock = target.clock.max(self.clock);
        for key in std::mem::take(&mut self.unmerged) {
            let entry = &self.entries[&key];
            if target.entries.get(&key).is_none_or(|(timestamp, _)| *timestamp <= entry.0) {
                target.entries.insert(key, entry.clone());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn call(services: &mut Services, name: &str, body: Value) -> Value {
        services.handle(NAMES.iter().position(|it| *it == name).unwrap(), "n0", &body)
    }

    #[test]
    fn a_single_sender_sees_a_register() {
        for name in ["lin-kv", "seq-kv"] {
            let mut services = Services::new(1);
            for (request, field, expected) in [
                (r#"{"type": "read", "key": 1, "msg_id": 7}"#, "in_reply_to", json!(7)),
                (r#"{"type": "cas", "key": 1, "from": 0, "to": 2}"#, "code", json!(20)),
                (
                    r#"{"type": "cas", "key": 1, "to": 2, "create_if_not_exists": true}"#,
                    "type",
                    json!("cas_ok"),
                ),
                (r#"{"type": "cas", "key": 1, "to": 3, "create_if_not_exists": true}"#, "code", json!(22)),
                (r#"{"type": "cas", "key": 1, "from": 2, "to": [4]}"#, "type", json!("cas_ok")),
                (r#"{"type": "read", "key": 1}"#, "value", json!([4])),
                (r#"{"type": "read", "key": "1"}"#, "code", json!(20)),
                (r#"{"type": "ts"}"#, "code", json!(10)),
                ("[]", "code", json!(12)),
            ] {
                assert_eq!(call(&mut services, name, request.parse().unwrap())[field], expected, "{request}");
            }
        }
    }

    #[test]
    fn timestamps_count_from_zero() {
        let mut services = Services::new(1);
        for expected in 0..3 {
            assert_eq!(call(&mut services, "lin-tso", json!({"type": "read"}))["code"], 10);
            assert_eq!(call(&mut services, "lin-tso", json!({"type": "ts"}))["ts"], expected);
        }
    }

    #[test]
    fn the_undo_log_agrees_with_a_copy_of_every_version() {
        let mut rng = Rng::stream(1, Purpose::Node, 0, 0);
        let mut store = Sequential::default();
        let mut versions: Vec<[Option<Value>; 3]> = vec![Default::default()];
        let mut observed = [0; 60];
        for step in 0..5000 {
            let [sender, kind, key, from, to] = [60, 3, 3, 3, 3].map(|it| rng.below(it) as usize);
            let kind = ["read", "write", "cas"][kind];
            let body = json!({"type": kind, "from": from, "to": to, "value": to});
            let apply = |mut state: [Option<Value>; 3]| {
                let (response, written) = execute(&body, state[key].as_ref());
                state[key] = written.cloned().or(state[key].take());
                (response, state)
            };
            let max = versions.len() as u64 - 1;
            observed[sender] =
                rng.clone().within(Span { min: max.saturating_sub(31).max(observed[sender]), max });
            let (mut expected, mut state) = apply(versions[observed[sender] as usize].clone());
            if state != versions[observed[sender] as usize] {
                (expected, state) = apply(versions[max as usize].clone());
                versions.push(state);
                observed[sender] = max + 1;
            }
            assert_eq!(
                store.handle(&sender.to_string(), key.to_string(), &body, &mut rng),
                expected,
                "step {step}"
            );
        }
    }

    #[test]
    fn last_write_wins_replicas_differ_and_then_converge() {
        let (mut services, mut divergent) = (Services::new(1), 0);
        for round in 0..50 {
            for value in 0..3 {
                call(&mut services, "lww-kv", json!({"type": "write", "key": 0, "value": [round, value]}));
            }
            let reads: Vec<_> =
                (0..80).map(|_| call(&mut services, "lww-kv", json!({"type": "read", "key": 0}))).collect();
            assert!(reads[60..].iter().all(|it| *it == reads[60] && it["value"][0] == round));
            divergent += usize::from(reads[0] != reads[60]);
        }
        assert!(divergent > 5);
    }
}
