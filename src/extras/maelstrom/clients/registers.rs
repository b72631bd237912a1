//! The requests of the lin-kv workload.
//!
//! With `n` nodes, each group of `2n` clients shares a key. The first half of a group reads, and the second half
//! writes. Unlike in Maelstrom, the last group may be smaller; a client that is alone both reads and writes.
use distlab_sim::{Outcome, Rng};
use serde_json::{Value, json};

use crate::Record;

/// The number of processes after which a group moves to a new key. Each unknown outcome starts a process, and the
/// cost of checking a key is exponential in their number.
const MAX_PROCESSES: u32 = 20;

/// The number of distinct values. It is small so that a compare-and-set often succeeds.
const VALUES: u64 = 5;

struct Group {
    size: u32,
    key: u64,
    processes: u32,
}

pub(super) struct Registers {
    groups: Vec<Group>,
    group_size: u32,
    next_key: u64,
}

impl Registers {
    pub(super) fn new(client_count: u32, node_count: u32) -> Self {
        let group_size = 2 * node_count;
        let group = |index: u32| {
            let size = group_size.min(client_count - index * group_size);
            Group { size, key: index.into(), processes: size }
        };
        let count = client_count.div_ceil(group_size);
        Self { groups: (0..count).map(group).collect(), group_size, next_key: count.into() }
    }

    pub(super) fn request(&self, client: u32, rng: &mut Rng) -> Value {
        let Group { size, key, .. } = self.groups[(client / self.group_size) as usize];
        // Every request draws the same amount, so the choice of one client does not change later requests.
        let [coin, kind, from, to] = [2, 3, VALUES, VALUES].map(|bound| rng.below(bound));
        let reads = if size == 1 { coin == 0 } else { client % self.group_size < size / 2 };
        if reads {
            json!({"type": "read", "key": key})
        } else if kind == 0 {
            json!({"type": "write", "key": key, "value": to})
        } else {
            json!({"type": "cas", "key": key, "from": from, "to": to})
        }
    }

    pub(super) fn on_completion(&mut self, record: &Record) {
        let group = &mut self.groups[(record.client / self.group_size) as usize];
        if record.outcome != Outcome::Info || record.request["key"] != group.key {
            return;
        }
        group.processes += 1;
        if group.processes > MAX_PROCESSES {
            (group.key, group.processes) = (self.next_key, group.size);
            self.next_key += 1;
        }
    }
}
