//! Configuration of a distributed shared memory, and the deliberate bugs for mutation testing.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Time};

/// The configuration that all machines share. The machines must be the first nodes of their world.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// Number of machines.
    pub machines: u32,
    /// The coherence protocol.
    pub protocol: Kind,
    /// The initial distribution of pages.
    pub start: Start,
    /// Page size in bytes; a multiple of 8.
    pub page_size: u32,
    /// The named variables, each with the address of its 8 bytes.
    #[serde(default)]
    pub variables: Vec<(Arc<str>, u64)>,
    /// The names of the locks. Lock i is managed by machine i mod n.
    #[serde(default)]
    pub locks: Vec<Arc<str>>,
    /// Whether a lock carries all write notices that its last holder had seen. Otherwise it carries only the
    /// writes made under that lock.
    #[serde(default = "distlab_data::yes")]
    pub causal: bool,
    /// The processing costs of received messages.
    #[serde(default)]
    pub costs: Costs,
    /// Initial retransmission timeout, which doubles with each attempt. 0 disables retransmission.
    #[serde(default)]
    pub retry: Time,
    /// Size of one machine's stored diffs, in bytes, above which the next barrier collects garbage.
    #[serde(default = "default_limit")]
    pub collect_above: u64,
    /// Maximum number of bytes of remote changes that are recorded to replay an external (such as Python)
    /// program. Beyond that, the program cannot be cloned or saved.
    #[serde(default = "default_limit")]
    pub replay_limit: u64,
    /// A deliberate bug, for mutation testing.
    #[serde(default)]
    pub mutant: Option<Mutant>,
}

const fn default_limit() -> u64 {
    1 << 28
}

/// The coherence protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// Page migration: each page has a single copy, which moves to the machine that accesses it.
    Swap,
    /// IVY: a page has either many readers or one writer, and a write invalidates the other copies.
    Ivy,
    /// One writer at a time; readers fetch a diff against their old copy.
    SingleWriter,
    /// TreadMarks: multiple writers and lazy release consistency. An acquire brings write notices, and diffs
    /// are fetched on access.
    Treadmarks,
    /// Multiple writers and eager release consistency: a release sends diffs to all copies.
    Eager,
}

impl Kind {
    /// Returns `true` if several machines may write to a page at the same time.
    pub const fn has_many_writers(self) -> bool {
        matches!(self, Self::Treadmarks | Self::Eager)
    }
}

/// The initial distribution of pages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Start {
    /// Every machine has a readable copy of every page.
    Everywhere,
    /// Each machine has one contiguous block of pages.
    Divided,
    /// Machine 0 has all pages.
    First,
}

/// The CPU time that a machine needs to process a received message. Messages are processed one at a time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Costs {
    /// Time to process a lock grant from another machine.
    pub lock: Time,
    /// Time for the barrier manager to process one arrival.
    pub client: Time,
    /// Time per byte of page data, in picoseconds.
    pub byte_ps: u64,
}

/// A deliberate bug. Each variant disables one rule, at the call of `breaks(..)` next to that rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mutant {
    /// Acquiring a lock does not end the current interval.
    OpenAcquire,
    /// A lock carries only the write notices of its last holder's own intervals.
    OnlyLastHolder,
    /// A page is invalidated without first making a diff of the local writes.
    NoOwnDiff,
    /// A diff is attributed to the interval in which it is made, instead of the interval of its twin.
    LateTag,
    /// A response to a diff request includes newer diffs that were not requested.
    Unasked,
    /// Diffs are applied in arrival order instead of happens-before order.
    ArrivalOrder,
}

impl Config {
    /// Returns `true` if this deliberate bug is enabled.
    pub fn breaks(&self, mutant: Mutant) -> bool {
        self.mutant == Some(mutant)
    }

    /// Iterates over all machines except `than`.
    pub fn others(&self, than: NodeId) -> impl Iterator<Item = NodeId> + Clone + use<> {
        (0..self.machines).map(NodeId).filter(move |it| *it != than)
    }

    /// Returns the manager of a lock.
    pub fn manager(&self, lock: u32) -> NodeId {
        NodeId(lock % self.machines)
    }

    /// Returns the machine that gets page `index` when `count` pages are divided into contiguous blocks. If
    /// the division leaves a remainder, the first machines get one more page.
    pub fn part(&self, index: u32, count: u32) -> NodeId {
        let (each, more) = (count / self.machines, count % self.machines);
        let long = more * (each + 1);
        NodeId(if index < long { index / (each + 1) } else { more + (index - long) / each.max(1) })
    }
}
