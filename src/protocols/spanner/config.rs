//! What all nodes are told when they are set up, and the ways to set them up wrong on purpose.
use std::ops::Bound;
use std::sync::Arc;

use distlab_components::store::MachineKind;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, SortedMap, Span, Time};

use crate::raft;

const MILLISECOND: Time = 1_000_000;
const SECOND: Time = 1_000 * MILLISECOND;

/// How far clocks drift apart at most, in millionths: what leases allow for.
const DRIFT_PPM: u32 = 200;

/// How a cluster is set up. Only the groups must be given.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The servers that have a replica of each group. The first leads at the beginning.
    pub groups: Vec<Vec<NodeId>>,
    /// Where ranges of keys begin, and whose each is; none: keys are spread by a hash of their names.
    #[serde(default)]
    pub ranges: SortedMap<Arc<str>, u32>,
    /// The zone of each server.
    #[serde(default)]
    pub zones: Vec<(NodeId, u32)>,
    /// How long a leader is sure of its office after each round: the shortest election timeout.
    #[serde(default = "lease")]
    pub lease: Time,
    /// How often a leader is heard.
    #[serde(default = "heartbeat")]
    pub heartbeat: Time,
    /// Whether anybody waits until a stamp has passed for certain.
    #[serde(default = "yes")]
    pub commit_wait: bool,
    /// How long versions are kept that others have replaced.
    #[serde(default = "keep")]
    pub keep: Time,
    /// How often a leader promises that nothing earlier comes; none: only when it is asked to.
    #[serde(default = "promise")]
    pub promise: Option<Time>,
    /// How long a client waits for an answer before it asks again; none: it never does.
    #[serde(default = "retry")]
    pub retry: Option<Span>,
    /// How often leaders ask what has become of transactions; none: never.
    #[serde(default = "sweep")]
    pub sweep: Option<Span>,
    /// After how many of these a client that is silent is taken for dead.
    #[serde(default = "patience")]
    pub patience: u32,
    /// How often a client tries a transaction that is aborted; none: for ever.
    #[serde(default)]
    pub attempts: Option<u32>,
    /// How long it waits before it tries again.
    #[serde(default = "backoff")]
    pub backoff: Span,
    /// The rule that is broken: for testing the tests.
    #[serde(default)]
    pub mutant: Option<Mutant>,
}

impl Config {
    /// The usual setting.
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

    /// The group that a key belongs to, if there is one.
    pub fn group_of(&self, key: &str) -> Option<u32> {
        if let Some((_, group)) =
            self.ranges.range::<str, _>((Bound::Unbounded, Bound::Included(key))).next_back()
        {
            return Some(*group);
        }
        if !self.ranges.is_empty() || self.groups.is_empty() {
            return None;
        }
        // Fowler, Noll and Vo's hash (FNV-1a): the same on every machine.
        let mix = |hash: u32, byte: u8| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
        Some(key.bytes().fold(0x811c_9dc5_u32, mix) % self.groups.len() as u32)
    }

    /// The servers that have a replica of a group.
    pub fn replicas(&self, group: u32) -> &[NodeId] {
        self.groups.get(group as usize).map_or(&[], |it| it)
    }

    /// How Raft is set up in a group.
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
fn yes() -> bool {
    true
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

/// A rule to break. Each names the one line that guards it, by `breaks(..)` next to the rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mutant {
    /// A coordinator stamps a commit without a look at the stamps of those who are prepared.
    IgnoreVotes,
    /// Who writes another group's outcome goes on with stamps below it.
    KeepLast,
    /// A commit is answered as soon as it is in the log.
    AnswerEarly,
    /// A read is given a version whose time may not have come everywhere.
    ShowEarly,
    /// Safe time passes what is prepared.
    UnsafeTime,
    /// A leader answers reads without a lease.
    IgnoreLease,
    /// A leader hands its office over while a stamp that it gave is still to come.
    LeaveEarly,
    /// A new leader has forgotten the locks of what is prepared.
    ForgetPrepared,
    /// A leader lets a transaction commit whose locks another leader gave.
    IgnoreTerm,
    /// The locks of what is prepared go to whoever is older.
    WoundPrepared,
    /// A coordinator says that a transaction is aborted before that is in the log.
    AbortUnwritten,
    /// Of two outcomes in the log a leader tells the one that it wrote last.
    LastOutcomeCounts,
}
