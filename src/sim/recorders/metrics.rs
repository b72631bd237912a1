//! Counters of a run.
use std::collections::BTreeMap;

use distlab_data::{Deserialize, Serialize};
use indexmap::IndexMap;
use indexmap::map::MutableKeys;
use rustc_hash::FxBuildHasher;
use serde::Serializer;

use crate::Label;
use crate::interface::ghost::Ghost;

/// The event counters of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Metrics {
    /// Inputs that nodes have handled.
    pub events: u64,
    /// Messages that nodes have sent over the network.
    pub sent: u64,
    /// Messages that have reached a node that was up.
    pub delivered: u64,
    /// Messages lost by the network, cut short by a power loss of their sender, or discarded in manual mode.
    pub lost: u64,
    /// Messages dropped by a cut link or a partition.
    pub cut: u64,
    /// Messages dropped because their checksum was wrong.
    pub corrupt: u64,
    /// Messages dropped by omission faults.
    pub omitted: u64,
    /// Messages that the network duplicated.
    pub duplicated: u64,
    /// Messages and requests addressed to a node that was down or does not exist.
    pub unheard: u64,
    /// Bytes sent. Counted only if the network has a bandwidth limit or sets `count_bytes`.
    pub bytes: u64,
    /// Timers that fired.
    pub timers: u64,
    /// Client operations invoked.
    pub calls: u64,
    /// Client operations that got a response.
    pub replies: u64,
    /// Writes to stable storage.
    pub writes: u64,
    /// Syncs completed.
    pub syncs: u64,
    /// Messages falsified by Byzantine nodes, including spoofed senders, or replaced in manual mode.
    #[serde(default)]
    pub lied: u64,
    /// The number of occurrences of each [note](crate::Cx::note).
    pub notes: BTreeMap<Label, u64>,
    /// The number of messages sent, by kind. Counted only if the network sets `count_kinds`.
    #[serde(default)]
    pub kinds: Kinds,
}

impl Metrics {
    /// Returns a number that grows whenever a message arrives, also if a fault then drops it.
    pub(crate) fn arrivals(&self) -> u64 {
        self.delivered + self.cut + self.omitted + self.unheard
    }

    /// Adds all counts of `other`.
    pub(crate) fn add(&mut self, other: &Self) {
        self.events += other.events;
        self.sent += other.sent;
        self.delivered += other.delivered;
        self.lost += other.lost;
        self.cut += other.cut;
        self.corrupt += other.corrupt;
        self.omitted += other.omitted;
        self.duplicated += other.duplicated;
        self.unheard += other.unheard;
        self.bytes += other.bytes;
        self.timers += other.timers;
        self.calls += other.calls;
        self.replies += other.replies;
        self.writes += other.writes;
        self.syncs += other.syncs;
        self.lied += other.lied;
        for (note, count) in &other.notes {
            *self.notes.entry(note.clone()).or_default() += count;
        }
        for (kind, count) in &other.kinds.counts {
            *self.kinds.counts.entry(kind.clone()).or_default() += count;
        }
    }
}

/// Message counts by kind, in order of first occurrence. Optimized for few kinds and frequent increments.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "BTreeMap<Label, u64>")]
pub struct Kinds {
    counts: IndexMap<Label, u64, FxBuildHasher>,
    /// A cache from the hashed address of a kind's name to its last known index in `counts`.
    hints: Ghost<[[u8; 16]; 16]>,
}

impl Kinds {
    /// Increments the count of `kind`.
    #[inline]
    pub fn count(&mut self, kind: &'static str) {
        let hint = (kind.as_ptr().addr() as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 56;
        match self.counts.get_index_mut(usize::from(self.hints.as_flattened()[hint as usize])) {
            Some((known, count)) if std::ptr::eq::<str>(&**known, kind) => *count += 1,
            _ => self.hints.as_flattened_mut()[hint as usize] = self.count_by_text(kind) as u8,
        }
    }

    /// Increments the count of `kind`, looked up by its name, and returns its index.
    #[inline(never)]
    fn count_by_text(&mut self, kind: &'static str) -> usize {
        let Some((at, known, count)) = self.counts.get_full_mut2(kind) else {
            return self.counts.insert_full(kind.into(), 1).0;
        };
        (*known, *count) = (kind.into(), *count + 1); // a hint matches only a name with this address
        at
    }
}

impl From<BTreeMap<Label, u64>> for Kinds {
    fn from(counts: BTreeMap<Label, u64>) -> Self {
        Self { counts: counts.into_iter().collect(), hints: Ghost::default() }
    }
}

impl Serialize for Kinds {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(&self.counts)
    }
}
