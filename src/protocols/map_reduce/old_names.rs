//! Former names of public methods, which forward to the current ones.
use std::sync::Arc;

use distlab_sim::{Reading, Time};

use super::{Config, Holding, Job, LiveAttempt, MapEvent, MapEventLog, MapOutputId, Shuffle, StoredOutputs};

#[doc(hidden)]
impl Job {
    pub fn made(&self, map: u32) -> u64 {
        self.map_output_bytes(map)
    }

    pub fn made_for(&self, reduce: u32, maps: &[MapOutputId]) -> u64 {
        self.partition_bytes(reduce, maps)
    }

    pub fn fetched(&self, reduce: u32) -> (u64, u64) {
        self.reduce_input(reduce)
    }

    pub fn result(&self, reduce: u32) -> u64 {
        self.reduce_output_bytes(reduce)
    }
}

#[doc(hidden)]
impl Holding {
    pub fn hear(all: &mut [Self], news: MapEvent) {
        Self::apply(all, news);
    }
}

#[doc(hidden)]
impl Shuffle {
    pub fn hear(&mut self, news: &MapEventLog) {
        self.apply_events(news);
    }

    pub fn wait_no_more(&mut self, now: Reading, beat: u64) {
        self.expire_requests(now, beat);
    }

    pub fn take(
        &mut self,
        config: &Config,
        source: (usize, bool),
        from: u32,
        kept: &Arc<StoredOutputs>,
        bytes: u64,
    ) {
        self.on_pieces(config, source, from, kept, bytes);
    }

    pub fn begin_anew(&mut self) {
        self.reset();
    }
}

#[doc(hidden)]
impl LiveAttempt {
    pub fn takes(&self, now: Reading) -> Time {
        self.estimated_duration(now)
    }
}
