//! The operation mix of a workload, and the YCSB presets.
use distlab_data::{Deserialize, Serialize};

use crate::interface::operation::{Access, Verb};
use crate::invalid::Invalid;
use crate::random::rng::Rng;

/// The relative weights of the kinds of request in a workload.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Mix {
    /// Read one key.
    pub read: f64,
    /// Overwrite one key.
    pub update: f64,
    /// Write a new key.
    pub insert: f64,
    /// Read a range of keys.
    pub scan: f64,
    /// Read a key and overwrite it atomically.
    pub read_modify_write: f64,
    /// Transfer an amount from one key to another.
    pub transfer: f64,
    /// Append a value to a list.
    pub append: f64,
    /// Increment a counter.
    pub add: f64,
    /// Read a counter.
    pub count: f64,
    /// Acquire a lock.
    pub acquire: f64,
    /// Release a lock.
    pub release: f64,
    /// Read the holder of a lock.
    pub holder: f64,
    /// Add a value to the back of a queue.
    pub enqueue: f64,
    /// Remove the value at the front of a queue.
    pub dequeue: f64,
    /// Read the value at the front of a queue.
    pub peek: f64,
    /// Run the next of the workload's custom commands.
    pub command: f64,
    /// Compare-and-set one key. A request that has no recent value to expect is sent as a write.
    pub cas: f64,
    /// Delete keys.
    pub delete: f64,
    /// Run a transaction, in which each access reads or writes with equal probability.
    pub txn: f64,
}

/// The core workloads of the Yahoo! Cloud Serving Benchmark (Cooper et al. 2010, table 2).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Ycsb {
    /// Update heavy: a session store.
    A,
    /// Read mostly: tags on photos.
    B,
    /// Read only: a cache of profiles.
    C,
    /// Read latest: status updates.
    D,
    /// Short ranges: threaded conversations.
    E,
    /// Read-modify-write: a user database.
    F,
}

impl Ycsb {
    /// Returns the operation mix of this workload.
    pub fn mix(self) -> Mix {
        let none = Mix::default();
        match self {
            Self::A => Mix { read: 0.5, update: 0.5, ..none },
            Self::B => Mix { read: 0.95, update: 0.05, ..none },
            Self::C => Mix { read: 1.0, ..none },
            Self::D => Mix { read: 0.95, insert: 0.05, ..none },
            Self::E => Mix { scan: 0.95, insert: 0.05, ..none },
            Self::F => Mix { read: 0.5, read_modify_write: 0.5, ..none },
        }
    }
}

impl Mix {
    /// Returns a mix in which a request is a read with the given probability, and an update otherwise.
    pub fn reads(probability: f64) -> Self {
        Self { read: probability, update: 1.0 - probability, ..Self::default() }
    }

    /// Returns each kind that [`Kinds`] draws, with its name and weight, in declaration order.
    fn weights(&self) -> [(Access, &'static str, f64); 16] {
        [
            (Access::Read, "read", self.read),
            (Access::Update, "update", self.update),
            (Access::Insert, "insert", self.insert),
            (Access::Scan, "scan", self.scan),
            (Access::ReadModifyWrite, "read_modify_write", self.read_modify_write),
            (Access::Transfer, "transfer", self.transfer),
            (Access::Only(Verb::Append), "append", self.append),
            (Access::Only(Verb::Add), "add", self.add),
            (Access::Only(Verb::Count), "count", self.count),
            (Access::Only(Verb::Acquire), "acquire", self.acquire),
            (Access::Only(Verb::Release), "release", self.release),
            (Access::Only(Verb::Holder), "holder", self.holder),
            (Access::Only(Verb::Enqueue), "enqueue", self.enqueue),
            (Access::Only(Verb::Dequeue), "dequeue", self.dequeue),
            (Access::Only(Verb::Peek), "peek", self.peek),
            (Access::Only(Verb::Command), "command", self.command),
        ]
    }

    /// Like [`weights`](Self::weights), for the kinds that `kv.rs` draws.
    pub(super) fn store_weights(&self) -> [(Access, &'static str, f64); 3] {
        [
            (Access::Cas, "cas", self.cas),
            (Access::Delete, "delete", self.delete),
            (Access::Txn, "txn", self.txn),
        ]
    }

    fn total(&self) -> f64 {
        self.weights().iter().map(|(.., weight)| weight).sum()
    }

    /// Validates the weights. The error names the first invalid one.
    pub fn check(&self) -> Result<(), Invalid> {
        let mut total = 0.0;
        for (_, name, weight) in self.weights().into_iter().chain(self.store_weights()) {
            total += weight;
            if !(0.0..f64::INFINITY).contains(&weight) {
                return Err(Invalid::new(name, weight, "a finite number, 0 or more"));
            }
        }
        if total > 0.0 && total < f64::INFINITY {
            return Ok(());
        }
        Err(Invalid::new("weights", format_args!("{total} in all"), "a finite sum above 0"))
    }

    /// Returns a sampler for the kinds with a positive weight. The weights must have passed
    /// [`check`](Self::check).
    pub(super) fn kinds(&self) -> Kinds {
        let present = self.weights().into_iter().filter(|(.., weight)| *weight > 0.0);
        Kinds { weights: present.map(|(access, _, weight)| (access, weight)).collect(), total: self.total() }
    }
}

/// A sampler for the kinds of a [`Mix`] that have a positive weight.
#[derive(Clone, Debug)]
pub(super) struct Kinds {
    weights: Vec<(Access, f64)>,
    pub(super) total: f64,
}

impl Kinds {
    /// Draws a kind in proportion to its weight.
    pub(super) fn pick(&self, rng: &mut Rng) -> Access {
        let mut left = rng.unit() * self.total;
        let mut chosen = Access::Read;
        for &(access, weight) in &self.weights {
            chosen = access;
            if left < weight {
                break;
            }
            left -= weight;
        }
        chosen
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::rng::Purpose;
    use crate::workload::tests::check_frequencies;

    #[test]
    fn kinds_come_in_proportion_to_their_weights() {
        let mixes = [Ycsb::A, Ycsb::B, Ycsb::C, Ycsb::D, Ycsb::E, Ycsb::F].map(Ycsb::mix);
        let uneven = Mix {
            read: 3.0,
            update: 2.0,
            insert: 1.0,
            scan: 5.0,
            acquire: 1.5,
            transfer: 0.5,
            ..Mix::default()
        };
        for mix in mixes.into_iter().chain([uneven, Mix::reads(0.9), Mix::reads(0.0)]) {
            mix.check().unwrap();
            let (mut rng, kinds) = (Rng::stream(3, Purpose::Workload, 0, 0), mix.kinds());
            let mut seen = [0; 16];
            for _ in 0..50_000 {
                let access = kinds.pick(&mut rng);
                seen[mix.weights().iter().position(|(kind, ..)| *kind == access).unwrap()] += 1;
            }
            check_frequencies(&seen, &mix.weights().map(|(.., weight)| weight / mix.total()));
        }
    }

    #[test]
    fn errors_name_the_invalid_parameter() {
        let cases = [
            (Mix::reads(1.5), "update is -0.5; allowed: a finite number, 0 or more"),
            (Mix { scan: f64::NAN, ..Mix::default() }, "scan is NaN; allowed: a finite number, 0 or more"),
            (Mix::default(), "weights is 0 in all; allowed: a finite sum above 0"),
        ];
        for (mix, message) in cases {
            assert_eq!(mix.check().unwrap_err().to_string(), message);
        }
    }
}
