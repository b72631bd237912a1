//! Generates the request bodies of each workload.
use distlab_sim::{Rng, Time};
use serde_json::{Value, json};

use super::kafka::Kafka;
use super::keys::Keys;
use super::registers::Registers;
use crate::{Options, Record, Workload};

/// The largest delta that is added to a counter.
const MAX_DELTA: i64 = 4;

enum Kind {
    Echo,
    UniqueIds,
    Set { add: &'static str, field: &'static str, added: u64 },
    Counter { min_delta: i64 },
    Registers(Registers),
    Transactions { write: &'static str, max_length: u64, keys: Keys },
    Kafka(Kafka),
}

/// The source of a workload's requests. They have no `msg_id` yet.
pub(super) struct Generator {
    kind: Kind,
    rng: Rng,
}

impl Generator {
    pub(super) fn new(options: &Options, node_count: u32, rng: Rng) -> Self {
        let transactions = |write| Kind::Transactions {
            write,
            max_length: options.max_txn_length.into(),
            keys: Keys::new(options),
        };
        let kind = match options.workload {
            Workload::Echo => Kind::Echo,
            Workload::UniqueIds => Kind::UniqueIds,
            Workload::Broadcast => Kind::Set { add: "broadcast", field: "message", added: 0 },
            Workload::GSet => Kind::Set { add: "add", field: "element", added: 0 },
            Workload::GCounter => Kind::Counter { min_delta: 0 },
            Workload::PnCounter => Kind::Counter { min_delta: -5 },
            Workload::LinKv => Kind::Registers(Registers::new(options.concurrency, node_count)),
            Workload::TxnListAppend => transactions("append"),
            Workload::TxnRwRegister => transactions("w"),
            Workload::Kafka => Kind::Kafka(Kafka::new(options)),
        };
        Self { kind, rng }
    }

    /// Returns the request for an arrival at `client`.
    pub(super) fn request(&mut self, client: u32) -> Value {
        let rng = &mut self.rng;
        match &mut self.kind {
            Kind::Echo => json!({"type": "echo", "echo": format!("Please echo {}", rng.below(128))}),
            Kind::UniqueIds => json!({"type": "generate"}),
            Kind::Set { .. } | Kind::Counter { .. } if rng.below(2) == 0 => json!({"type": "read"}),
            Kind::Set { add, field, added } => {
                *added += 1;
                json!({"type": add, *field: *added - 1})
            }
            Kind::Counter { min_delta } => {
                let delta = *min_delta + rng.below(MAX_DELTA.abs_diff(*min_delta) + 1) as i64;
                json!({"type": "add", "delta": delta})
            }
            Kind::Registers(registers) => registers.request(client, rng),
            Kind::Transactions { write, max_length, keys } => {
                let txn: Value = (0..=rng.below(*max_length)).map(|_| access(write, keys, rng)).collect();
                json!({"type": "txn", "txn": txn})
            }
            Kind::Kafka(kafka) => kafka.request(client, rng),
        }
    }

    /// Returns the first request of `client` in the final phase.
    pub(super) fn final_read(&mut self, now: Time, client: u32) -> Value {
        match &mut self.kind {
            Kind::Kafka(kafka) => kafka.begin_scan(now, client),
            _ => json!({"type": "read"}),
        }
    }

    /// Processes a completed operation. Returns the time and body of the same client's follow-up request, if any.
    pub(super) fn on_completion(&mut self, now: Time, record: &Record) -> Option<(Time, Value)> {
        match &mut self.kind {
            Kind::Kafka(kafka) => kafka.on_completion(now, record),
            Kind::Registers(registers) => {
                registers.on_completion(record);
                None
            }
            _ => None,
        }
    }
}

/// Returns a random read or write of a transaction.
fn access(write: &str, keys: &mut Keys, rng: &mut Rng) -> Value {
    if rng.below(2) == 0 {
        return json!(["r", keys.read(rng), null]);
    }
    let (key, value) = keys.write(rng);
    json!([write, key, value])
}
