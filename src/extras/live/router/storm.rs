//! Detects a message storm. In virtual time nodes are infinitely fast, so a storm would never end.
use std::collections::BTreeMap;

use distlab_sim::{NodeId, Time};
use serde_json::Value;
use xxhash_rust::xxh3::xxh3_64;

use super::process::shorten;

const WINDOW: Time = 1_000_000_000;
/// The number of messages of all nodes in one window, beyond which repetitions are counted.
const HIGH_RATE: u64 = 50_000;
/// The number of times that a node may then send the same body to the same node.
const MAX_REPETITIONS: u32 = 2_000;
/// The maximum number of messages in one window.
const MAX_RATE: u64 = 2_000_000;

/// The messages of the current second of virtual time.
#[derive(Default)]
pub(super) struct StormDetector {
    start: Time,
    count: u64,
    repetitions: BTreeMap<u64, u32>,
}

impl StormDetector {
    /// Counts a message. The error is the rest of a sentence that starts with the sender's name.
    pub fn count(&mut self, now: Time, from: NodeId, dest: &str, body: &str) -> Result<(), String> {
        if now - self.start >= WINDOW {
            *self = Self { start: now, ..Self::default() };
        }
        self.count += 1;
        if self.count <= HIGH_RATE {
            return Ok(());
        }
        let mut content: Value = serde_json::from_str(body).unwrap_or_default();
        content.as_object_mut().and_then(|fields| fields.remove("msg_id"));
        let times =
            self.repetitions.entry(xxh3_64(format!("{} {dest} {content}", from.0).as_bytes())).or_default();
        *times += 1;
        if *times <= MAX_REPETITIONS && self.count <= MAX_RATE {
            return Ok(());
        }
        Err(format!(
            "is part of a message storm: the nodes sent {} messages within one second, and it sent {} to {dest} at \
             least {times} times. A node must not forward a message that it has seen before, or answer a response",
            self.count,
            shorten(&content.to_string()),
        ))
    }
}
