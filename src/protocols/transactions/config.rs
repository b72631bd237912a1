//! The configuration that all nodes share, and the mutants (deliberate bugs).
use std::collections::BTreeMap;
use std::sync::Arc;

use distlab_components::locks::{Prevention, Victim};
use distlab_components::serial::Policy;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Span, Time};

const MILLISECOND: Time = 1_000_000;

/// The configuration of a cluster. Only `servers`, `coordinator` and `control` are required.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The data servers (DB in the lecture notes). Each stores a shard of the keys.
    pub servers: Vec<NodeId>,
    /// The transaction coordinator (TC in the lecture notes).
    pub coordinator: NodeId,
    /// The concurrency control scheme.
    pub control: Control,
    /// Explicit servers for some keys. All other keys are placed by their hash.
    #[serde(default)]
    pub placement: BTreeMap<Arc<str>, NodeId>,
    /// The retransmission timeout, or `None` to never retransmit.
    #[serde(default = "retry")]
    pub retry: Option<Span>,
    /// The interval at which servers probe the clients of lock holders and query the outcomes of prepared
    /// transactions, or `None` to do neither.
    #[serde(default = "sweep")]
    pub sweep: Option<Span>,
    /// The number of times that the coordinator retransmits a prepare request before it aborts the
    /// transaction.
    #[serde(default = "patience")]
    pub patience: u32,
    /// The maximum number of attempts for each transaction, or `None` for no limit.
    #[serde(default = "attempts")]
    pub attempts: Option<u32>,
    /// The range of the delay before a client retries an aborted transaction. The maximum doubles with each
    /// further attempt.
    #[serde(default = "backoff")]
    pub backoff: Span,
    /// The maximum number of transactions that a client has in flight. Further transactions are queued.
    #[serde(default = "max_lanes")]
    pub max_lanes: u32,
    /// The deliberate bug that nodes have, if any. Mutants test the checkers.
    #[serde(default)]
    pub mutant: Option<Mutant>,
}

/// A concurrency control scheme.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Control {
    /// No isolation: each access takes effect immediately at its server.
    Nothing,
    /// Centralized OCC: the coordinator validates transactions with a dependency graph.
    Graph {
        /// The policy that selects the transactions to abort if the graph has a cycle.
        #[serde(default)]
        policy: Policy,
        /// The time in nanoseconds for which transactions are collected into one batch. With 0, each is
        /// validated alone.
        #[serde(default)]
        batch: Time,
    },
    /// Distributed OCC: each server validates its part of a transaction in timestamp order.
    Timestamp,
    /// Strict two-phase locking.
    Locking {
        /// The deadlock handling scheme.
        deadlock: Deadlock,
    },
}

/// A deadlock handling scheme.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Deadlock {
    /// Detection: the coordinator collects the wait-for graphs of all servers, and aborts one transaction in
    /// each cycle.
    Detect {
        /// The policy that selects the transaction to abort.
        #[serde(default)]
        victim: Victim,
    },
    /// Wound-wait: an older transaction aborts a younger one that blocks it.
    WoundWait,
    /// Wait-die: a younger transaction aborts instead of waiting for an older one.
    WaitDie,
    /// Lock timeout: a transaction aborts when it has waited too long for a lock.
    Timeout {
        /// The lock timeout.
        after: Span,
    },
}

impl Deadlock {
    /// Returns the prevention scheme that the lock tables must apply.
    pub fn prevention(self) -> Prevention {
        match self {
            Self::WoundWait => Prevention::WoundWait,
            Self::WaitDie => Prevention::WaitDie,
            Self::Detect { .. } | Self::Timeout { .. } => Prevention::Nothing,
        }
    }
}

impl Config {
    /// Iterates over the numbers of the servers, which identify their lock tables in a trace.
    pub(super) fn lock_tables(&self) -> impl Iterator<Item = u32> + Clone + '_ {
        self.servers.iter().map(|server| server.0)
    }

    /// Creates a configuration with the default options.
    pub fn new(servers: Vec<NodeId>, coordinator: NodeId, control: Control) -> Self {
        Self {
            servers,
            coordinator,
            control,
            placement: BTreeMap::new(),
            retry: retry(),
            sweep: sweep(),
            patience: patience(),
            attempts: attempts(),
            backoff: backoff(),
            max_lanes: max_lanes(),
            mutant: None,
        }
    }

    /// Returns the server that stores `key`. Panics if there are no servers.
    pub fn server_of(&self, key: &str) -> NodeId {
        self.placement.get(key).copied().unwrap_or_else(|| {
            // FNV-1a, which gives the same result on every platform.
            let hash = key
                .bytes()
                .fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193));
            self.servers[hash as usize % self.servers.len()]
        })
    }

    /// Returns the deadlock handling scheme, or `None` if the concurrency control uses no locks.
    pub fn deadlock(&self) -> Option<Deadlock> {
        match self.control {
            Control::Locking { deadlock } => Some(deadlock),
            _ => None,
        }
    }

    /// Returns the maximum number of times that a client doubles its backoff.
    ///
    /// Most schemes let one of the transactions in a conflict commit. Lock timeouts and `Policy::All` may
    /// abort them all, so a backlog livelocks unless the backoff grows until few transactions run at the same
    /// time.
    pub(super) fn max_doublings(&self) -> u32 {
        match self.control {
            Control::Locking { deadlock: Deadlock::Timeout { .. } } => 12,
            Control::Graph { policy: Policy::All, batch } if batch > 0 => 12,
            _ => 6,
        }
    }

    pub(super) fn breaks(&self, rule: Mutant) -> bool {
        self.mutant == Some(rule)
    }
}

fn retry() -> Option<Span> {
    Some(Span { min: 50 * MILLISECOND, max: 100 * MILLISECOND })
}
fn sweep() -> Option<Span> {
    Some(Span { min: 100 * MILLISECOND, max: 150 * MILLISECOND })
}
fn patience() -> u32 {
    10
}
fn attempts() -> Option<u32> {
    Some(1)
}
fn backoff() -> Span {
    Span { min: MILLISECOND, max: 10 * MILLISECOND }
}
fn max_lanes() -> u32 {
    1024
}

/// A deliberate bug. Each variant disables one rule, at the `breaks(..)` call next to that rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mutant {
    /// Centralized OCC does not check that the versions that were read are still current.
    SkipReadValidation,
    /// A batch is validated without its read sets, so its graph never has a cycle.
    SkipGraph,
    /// Timestamp validation ignores prepared transactions.
    SkipPending,
    /// Timestamp validation of a write ignores later transactions that have read the key.
    SkipReaders,
    /// Shared locks are released as soon as the value has been read.
    UnlockEarly,
    /// A transaction writes under a shared lock, without upgrading it.
    SkipUpgrade,
    /// A server votes yes for a transaction that it has aborted.
    IgnoreWound,
    /// After a lock timeout, a transaction continues without the lock.
    TimeoutWithoutAbort,
    /// A vote is sent before it is durable.
    VoteBeforeSync,
    /// The coordinator commits after the first yes vote.
    CommitOnFirstVote,
}
