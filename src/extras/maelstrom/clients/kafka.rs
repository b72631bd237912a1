//! The producers and consumers of the Kafka workload.
//!
//! A client polls the keys that are assigned to it, and commits the offsets that it receives. An assignment lists
//! the committed offsets but, as in Maelstrom 0.2.4, a newly assigned key is polled from offset 0. In the final
//! phase, each client scans all logs.
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use distlab_sim::{Outcome, Rng, Time};
use serde_json::{Value, json};

use super::keys::Keys;
use crate::{Options, Record};

/// The mean number of requests per new assignment.
const REQUESTS_PER_ASSIGNMENT: u64 = 64;
/// The number of keys that an assignment draws, with replacement.
const KEYS_PER_ASSIGNMENT: usize = 4;
/// The maximum number of keys in a final poll. A node that fetches them one by one must still answer in time.
const SCAN_BATCH: usize = 16;
/// The time after which a scan is abandoned if it has not reached the end of any further log.
const SCAN_TIMEOUT: Time = 10_000_000_000;
/// The delay after a final poll that made no progress.
const SCAN_RETRY: Time = 100_000_000;

type Offsets = BTreeMap<String, i64>;

pub(super) struct Kafka {
    keys: Keys,
    /// The highest acknowledged offset of each key that was sent to, or -1 if there is none.
    acknowledged: Offsets,
    /// For each client, the next offset to poll of each assigned key.
    assignments: Vec<Offsets>,
    /// The scans of the final phase, by client.
    scans: BTreeMap<u32, Scan>,
}

impl Kafka {
    pub(super) fn new(options: &Options) -> Self {
        Self {
            keys: Keys::new(options),
            acknowledged: Offsets::new(),
            assignments: vec![Offsets::new(); options.concurrency as usize],
            scans: BTreeMap::new(),
        }
    }

    pub(super) fn request(&mut self, client: u32, rng: &mut Rng) -> Value {
        // These are drawn even if unused, so that the state of one client does not change later requests.
        let candidates = [(); KEYS_PER_ASSIGNMENT].map(|()| self.keys.read(rng));
        let reassigns = rng.below(REQUESTS_PER_ASSIGNMENT) == 0;
        if !reassigns && rng.below(2) == 0 {
            let (key, msg) = self.keys.write(rng);
            self.acknowledged.entry(key.to_string()).or_insert(-1);
            return json!({"type": "send", "key": key.to_string(), "msg": msg});
        }
        let assignment = &self.assignments[client as usize];
        if reassigns || assignment.is_empty() {
            let keys: BTreeSet<String> = candidates.iter().map(u64::to_string).collect();
            return json!({"type": "list_committed_offsets", "keys": keys});
        }
        json!({"type": "poll", "offsets": assignment})
    }

    /// Starts the final scan of `client`, and returns its first poll.
    pub(super) fn begin_scan(&mut self, now: Time, client: u32) -> Value {
        let remaining = self.acknowledged.keys().map(|key| (key.clone(), 0)).collect();
        let scan = Scan { remaining, batch: SCAN_BATCH, deadline: now.saturating_add(SCAN_TIMEOUT) };
        self.scans.entry(client).or_insert(scan).poll()
    }

    /// Processes a completed operation, and returns the commit or the final poll that follows it, with its time.
    pub(super) fn on_completion(&mut self, now: Time, record: &Record) -> Option<(Time, Value)> {
        let response = record.response.as_ref().filter(|_| record.outcome == Outcome::Ok);
        if record.is_final {
            let scan = self.scans.get_mut(&record.client)?;
            let at = scan.advance(now, response, &self.acknowledged)?;
            return Some((at, scan.poll()));
        }
        let (request, response) = (&record.request, response?);
        let assignment = &mut self.assignments[record.client as usize];
        match request["type"].as_str()? {
            "send" => {
                let highest = self.acknowledged.get_mut(request["key"].as_str()?)?;
                *highest = response["offset"].as_i64()?.max(*highest);
                None
            }
            "list_committed_offsets" => {
                let keys = request["keys"].as_array()?.iter().filter_map(Value::as_str);
                *assignment =
                    keys.map(|key| (key.into(), assignment.get(key).copied().unwrap_or(0))).collect();
                None
            }
            "poll" => {
                let mut received = Offsets::new();
                for (key, next) in assignment {
                    if let Some(highest) = highest_offset(response, key) {
                        *next = highest.saturating_add(1).max(*next);
                        received.insert(key.clone(), highest);
                    }
                }
                (!received.is_empty()).then(|| (now, json!({"type": "commit_offsets", "offsets": received})))
            }
            _ => None,
        }
    }
}

/// One client's read of all logs from offset 0.
struct Scan {
    /// The unfinished keys with their next offsets. A poll requests the first `batch` of them.
    remaining: VecDeque<(String, i64)>,
    batch: usize,
    deadline: Time,
}

impl Scan {
    fn poll(&self) -> Value {
        let offsets: Offsets = self.remaining.iter().take(self.batch).cloned().collect();
        json!({"type": "poll", "offsets": offsets})
    }

    /// Processes the response to a poll, or its failure. Returns the time of the next poll, unless the scan ends.
    ///
    /// A key is finished when a poll beyond its acknowledged offsets is empty. Stopping at the last acknowledged
    /// offset would miss failed sends at the end of the log.
    fn advance(&mut self, now: Time, response: Option<&Value>, acknowledged: &Offsets) -> Option<Time> {
        let polled: Vec<_> = self.remaining.drain(..self.batch.min(self.remaining.len())).collect();
        let mut at = now.saturating_add(SCAN_RETRY);
        for (key, next) in polled {
            match response.map(|it| highest_offset(it, &key).map_or(next, |last| last.saturating_add(1))) {
                Some(end) if end > next => {
                    self.remaining.push_front((key, end));
                    at = now;
                }
                Some(_) if next > acknowledged[&key] => {
                    self.deadline = now.saturating_add(SCAN_TIMEOUT);
                    at = now;
                }
                _ => self.remaining.push_back((key, next)),
            }
        }
        if response.is_none() {
            self.batch = 1; // the batch may be too slow, or fail because of a single key
        }
        (!self.remaining.is_empty() && at < self.deadline).then_some(at)
    }
}

/// Returns the highest offset of `key` in the response to a poll.
fn highest_offset(response: &Value, key: &str) -> Option<i64> {
    response["msgs"][key].as_array()?.iter().filter_map(|pair| pair[0].as_i64()).max()
}
