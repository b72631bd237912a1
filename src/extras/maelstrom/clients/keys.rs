//! The rotating pool of keys that transactions and Kafka's logs use.
use distlab_sim::Rng;

use crate::Options;

/// A fixed number of live keys, each twice as likely as the one before it.
pub(super) struct Keys {
    /// Each live key with the number of its writes.
    live: Vec<(u64, u32)>,
    next_key: u64,
    max_writes: u32,
}

impl Keys {
    pub(super) fn new(options: &Options) -> Self {
        let count = options.key_count.into();
        Self {
            live: (0..count).map(|key| (key, 0)).collect(),
            next_key: count,
            max_writes: options.max_writes_per_key,
        }
    }

    /// Returns a key to read.
    pub(super) fn read(&self, rng: &mut Rng) -> u64 {
        self.live[self.random_slot(rng)].0
    }

    /// Returns a key and its next value, counting from 1. A full key is replaced only when another write selects
    /// it, so that its last value can be read.
    pub(super) fn write(&mut self, rng: &mut Rng) -> (u64, u32) {
        let slot = self.random_slot(rng);
        let (key, writes) = &mut self.live[slot];
        if *writes == self.max_writes {
            (*key, *writes) = (self.next_key, 0);
            self.next_key += 1;
        }
        *writes += 1;
        (*key, *writes)
    }

    fn random_slot(&self, rng: &mut Rng) -> usize {
        // The number of trailing zeros is geometric, and its remainder keeps the ratio of 2 between neighbors.
        self.live.len() - 1 - rng.next_u64().trailing_zeros() as usize % self.live.len()
    }
}
