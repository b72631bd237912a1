//! The configuration that all nodes share, and the mutants (deliberate bugs).
use std::ops::Bound;
use std::sync::Arc;

use distlab_components::store::MachineKind;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, SortedMap, Span, Time};

use crate::raft;

const MILLISECOND: Time = 1_000_000;
const SECOND: Time = 1_000 * MILLISECOND;

/// The maximum clock drift that leader leases allow for, in parts per million.
const DRIFT_PPM: u32 = 200;

/// The configuration of a cluster. Only `groups` is required. Times are in nanoseconds.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The servers that replicate each group. The first is the initial leader.
    pub groups: Vec<Vec<NodeId>>,
    /// The first key of each range, mapped to the range's group. If empty, keys are placed by their hash.
    #[serde(default)]
    pub ranges: SortedMap<Arc<str>, u32>,
    /// The zone of each server.
    #[serde(default)]
    pub zones: Vec<(NodeId, u32)>,
    /// The duration of a leader lease, which is also the minimum election timeout.
    #[serde(default = "lease")]
    pub lease: Time,
    /// The interval between a leader's heartbeats.
    #[serde(default = "heartbeat")]
    pub heartbeat: Time,
    /// Whether nodes wait until a timestamp is guaranteed to have passed before they expose a commit.
    #[serde(default = "distlab_data::yes")]
    pub commit_wait: bool,
    /// The time for which overwritten versions are kept.
    #[serde(default = "keep")]
    pub keep: Time,
    /// The interval at which a leader advances the safe time (the paper's `MinNextTS`), or `None` to do so
    /// only on demand.
    #[serde(default = "promise")]
    pub promise: Option<Time>,
    /// A client's retransmission timeout, or `None` to never retransmit.
    #[serde(default = "retry")]
    pub retry: Option<Span>,
    /// The interval between sweeps, in which leaders check for stalled transactions; `None` to never check.
    #[serde(default = "sweep")]
    pub sweep: Option<Span>,
    /// The number of sweeps (see `sweep`) without a message from its client after which a transaction is
    /// aborted.
    #[serde(default = "patience")]
    pub patience: u32,
    /// The maximum number of attempts for each transaction, or `None` for no limit.
    #[serde(default)]
    pub attempts: Option<u32>,
    /// The range of the delay before a client retries an aborted transaction. The maximum doubles with each
    /// further attempt, up to 6 times.
    #[serde(default = "backoff")]
    pub backoff: Span,
    /// The deliberate bug that nodes have, if any. Mutants test the checkers.
    #[serde(default)]
    pub mutant: Option<Mutant>,
}

impl Config {
    /// Creates a configuration with the default options.
    pub fn new(groups: Vec<Vec<NodeId>>) -> Self {
        Self {
            groups,
            ranges: SortedMap::new(),
            zones: Vec::new(),
            lease: lease(),
            heartbeat: heartbeat(),
            commit_wait: true,
            keep: keep(),
            promise: promise(),
            retry: retry(),
            sweep: sweep(),
            patience: patience(),
            attempts: None,
            backoff: backoff(),
            mutant: None,
        }
    }

    /// Returns the group to which `key` initially belongs, if any.
    pub fn group_of(&self, key: &str) -> Option<u32> {
        if !self.ranges.is_empty() {
            let mut earlier = self.ranges.range::<str, _>((Bound::Unbounded, Bound::Included(key)));
            return earlier.next_back().map(|(_, group)| *group);
        }
        if self.groups.is_empty() {
            return None;
        }
        // FNV-1a, which gives the same result on every platform.
        let mix = |hash: u32, byte: u8| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
        Some(key.bytes().fold(0x811c_9dc5_u32, mix) % self.groups.len() as u32)
    }

    /// Returns the servers that replicate a group.
    pub fn replicas(&self, group: u32) -> &[NodeId] {
        self.groups.get(group as usize).map_or(&[], |it| it)
    }

    /// Returns the Raft configuration of a group.
    pub(super) fn raft(&self, group: u32) -> raft::Config {
        let election_timeout = Span { min: self.lease, max: self.lease.saturating_add(self.lease / 10) };
        raft::Config {
            election_timeout,
            heartbeat: self.heartbeat,
            machine: MachineKind::Tablet,
            sessions: false,
            prevote: true,
            leader_liveness: true,
            lease_drift_ppm: Some(DRIFT_PPM),
            ..raft::Config::new(self.replicas(group).to_vec())
        }
    }

    pub(super) fn breaks(&self, rule: Mutant) -> bool {
        self.mutant == Some(rule)
    }
}

fn lease() -> Time {
    10 * SECOND
}
fn heartbeat() -> Time {
    50 * MILLISECOND
}
fn keep() -> Time {
    3_600 * SECOND
}
fn promise() -> Option<Time> {
    Some(8 * SECOND)
}
fn retry() -> Option<Span> {
    Some(Span { min: 50 * MILLISECOND, max: 100 * MILLISECOND })
}
fn sweep() -> Option<Span> {
    Some(Span { min: 50 * MILLISECOND, max: 80 * MILLISECOND })
}
fn patience() -> u32 {
    20
}
fn backoff() -> Span {
    Span { min: MILLISECOND, max: 10 * MILLISECOND }
}

/// A deliberate bug. Each variant disables one rule, at the `breaks(..)` call next to that rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mutant {
    /// The coordinator ignores the prepare timestamps when it chooses the commit timestamp.
    IgnoreVotes,
    /// A participant keeps assigning timestamps below a commit timestamp that another group has chosen.
    KeepLast,
    /// A commit is acknowledged as soon as it is logged, without commit wait.
    AnswerEarly,
    /// A read returns a version whose timestamp may still be in the future.
    ShowEarly,
    /// The safe time advances past prepared transactions.
    UnsafeTime,
    /// A leader serves reads without a lease.
    IgnoreLease,
    /// A leader transfers leadership before its last timestamp has passed.
    LeaveEarly,
    /// A new leader does not restore the locks of prepared transactions.
    ForgetPrepared,
    /// A leader commits a transaction whose read locks were granted by an earlier leader.
    IgnoreTerm,
    /// An older transaction wounds a prepared one.
    WoundPrepared,
    /// The coordinator reports an abort without logging it.
    AbortUnwritten,
    /// If the log has two outcomes for a transaction, the leader reports the later one.
    LastOutcomeCounts,
}
