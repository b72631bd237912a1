//! Counters of a run.
use std::collections::BTreeMap;

use distlab_data::{Deserialize, Serialize};
use serde::Serializer;

use super::aside::Aside;
use super::protocol::Label;

/// What a run has counted so far.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Metrics {
    /// Inputs that nodes have handled.
    pub events: u64,
    /// Messages that nodes have sent over the network.
    pub sent: u64,
    /// Messages that have reached a node that was up.
    pub delivered: u64,
    /// Messages lost by the network.
    pub lost: u64,
    /// Messages lost to a cut or partition.
    pub cut: u64,
    /// Messages dropped because their checksum was wrong.
    pub corrupt: u64,
    /// Messages dropped by a node that fails by omission.
    pub omitted: u64,
    /// Messages that arrived twice.
    pub duplicated: u64,
    /// Messages and calls that found their node down, or addressed to no node at all.
    pub unheard: u64,
    /// Bytes sent; counted when the network has a bandwidth, or counts bytes.
    pub bytes: u64,
    /// Timers that went off.
    pub timers: u64,
    /// Operations asked.
    pub calls: u64,
    /// Operations answered.
    pub replies: u64,
    /// Writes to stable storage.
    pub writes: u64,
    /// Syncs completed.
    pub syncs: u64,
    /// Messages in whose place a node said something else.
    #[serde(default)]
    pub lied: u64,
    /// How often each thing was noted.
    pub notes: BTreeMap<Label, u64>,
    /// How many messages of each kind were sent; counted when the network counts kinds.
    #[serde(default)]
    pub kinds: Kinds,
}

/// How many there are of each kind, in the order in which the first of each came: few kinds, and each counted often.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "BTreeMap<Label, u64>")]
pub struct Kinds {
    counts: Vec<(Label, u64)>,
    /// By where its name lies in memory, which of them a kind was last time.
    hints: Aside<[[u8; 16]; 16]>,
}

impl Kinds {
    /// One more.
    #[inline]
    pub fn count(&mut self, kind: &'static str) {
        let hint = (kind.as_ptr().addr() as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 56;
        match self.counts.get_mut(usize::from(self.hints.as_flattened()[hint as usize])) {
            Some((known, count)) if std::ptr::eq::<str>(&**known, kind) => *count += 1,
            _ => self.hints.as_flattened_mut()[hint as usize] = self.count_by_text(kind) as u8,
        }
    }

    /// Returns which of them it is.
    #[inline(never)]
    fn count_by_text(&mut self, kind: &'static str) -> usize {
        let at = self.counts.iter().position(|(known, _)| *known == kind).unwrap_or_else(|| {
            self.counts.push((kind.into(), 0));
            self.counts.len() - 1
        });
        self.counts[at] = (kind.into(), self.counts[at].1 + 1);
        at
    }

    /// How many there were of a kind.
    pub fn of(&self, kind: &str) -> u64 {
        self.counts.iter().find(|(known, _)| *known == kind).map_or(0, |(_, count)| *count)
    }
}

impl From<BTreeMap<Label, u64>> for Kinds {
    fn from(counts: BTreeMap<Label, u64>) -> Self {
        Self { counts: counts.into_iter().collect(), hints: Aside::default() }
    }
}

impl Serialize for Kinds {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.counts.iter().map(|(kind, count)| (kind, count)))
    }
}
