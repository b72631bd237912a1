//! Configuration of the file system, and the deliberate bugs for mutation testing.
use distlab_components::store::MachineKind;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Span, Time};

use super::master::MAX_LOG_RECORDS;
use crate::raft::{self, Compaction};

/// Assumed bound on the drift of any clock, in parts per million.
const DRIFT_PPM: u32 = 10_000;

/// The configuration that all nodes of a file system share.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The master candidates. The first is the initial master, and the others are its shadows (read-only
    /// replicas).
    pub masters: Vec<NodeId>,
    /// Chunk size in bytes.
    pub chunk_size: u64,
    /// Maximum size of an appended record, in bytes.
    pub record_limit: u64,
    /// Number of bytes that one checksum covers.
    pub block_size: u64,
    /// Replication factor: the number of chunkservers that store each chunk.
    pub replicas: u32,
    /// Duration of a chunk lease, in nanoseconds.
    pub lease: Time,
    /// The point at which a mutation is acknowledged.
    #[serde(default)]
    pub ack: Ack,
    /// The path on which data reaches the replicas.
    #[serde(default)]
    pub push: Push,
    /// Heartbeat interval of the chunkservers, in nanoseconds.
    pub beat: Time,
    /// Timeout of a request without bulk data, after which it is retried.
    pub retry: Time,
    /// Time for which a client caches a chunk location.
    pub cache: Time,
    /// Time for which a deleted file can be restored.
    pub trash: Time,
    /// Maximum number of chunks that are re-replicated (cloned) at the same time.
    pub clones: u32,
    /// Bandwidth limit of each clone, in bytes per second.
    pub clone_rate: u64,
    /// The replication method of the master's operation log.
    #[serde(default)]
    pub log: LogKind,
    /// A deliberate bug, for mutation testing.
    #[serde(default)]
    pub mutant: Option<Mutant>,
}

/// The replication method of the master's operation log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LogKind {
    /// Log shipping to all shadows. Failover is manual, with [`Call::Promote`](super::Call::Promote).
    #[default]
    Shipped,
    /// Raft: a record needs a majority of the masters, and failover is automatic.
    Raft,
}

/// The point at which the primary acknowledges a mutation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Ack {
    /// The primary responds after all replicas have applied the mutation.
    #[default]
    All,
    /// The primary responds as soon as it has applied the mutation itself.
    Eager,
}

/// The path on which data reaches the replicas.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Push {
    /// A chain with cut-through forwarding: each server forwards bytes as they arrive.
    #[default]
    Pipeline,
    /// A chain with store-and-forward: each server forwards the data after it has received all of it.
    Chain,
    /// The client sends the data to each replica directly.
    Star,
}

/// A deliberate bug. Each variant disables one rule, at the call of `breaks(..)` next to that rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mutant {
    /// The version is not incremented when a lost replica is left out.
    SameVersion,
    /// A primary counts a lease extension from its arrival, even if the lease expired while the primary was
    /// paused.
    LateLease,
    /// Secondaries apply mutations of any version.
    AnyVersion,
    /// Each replica appends a record at its own end of the chunk, instead of the primary's offset.
    OwnOffsets,
    /// Secondaries apply mutations in arrival order instead of serial order.
    AsItComes,
    /// A new master re-replicates chunks before the chunkservers have reported their replicas.
    HastyClones,
    /// A delayed report of an old version makes the master treat a current replica as stale.
    LateReports,
    /// A snapshot does not revoke leases.
    SnapshotUnderLease,
    /// A partial block is overwritten without verifying its checksum first.
    UncheckedBlocks,
    /// The master responds before the log record is on its disk and at the shadows.
    AnswerFirst,
    /// A master extends leases even though it may have been replaced.
    FormerMaster,
}

impl Config {
    /// Returns the timeout for transferring `bytes` on a busy network: `retry` plus 1 µs per byte.
    pub fn transfer_timeout(&self, bytes: u64) -> Span {
        Span::exactly(self.retry.saturating_add(bytes.saturating_mul(1_000)))
    }

    /// Returns the lease duration as a primary counts it, which is 2 % shorter to allow for clock drift.
    pub fn term(&self) -> Time {
        self.lease - self.lease / 50
    }

    /// Returns the Raft configuration of the masters. The election timeout is between one and two times
    /// `retry`.
    pub(super) fn raft(&self) -> raft::Config {
        raft::Config {
            election_timeout: Span { min: self.retry, max: self.retry.saturating_mul(2) },
            heartbeat: (self.retry / 4).max(1),
            machine: MachineKind::Files,
            sessions: false,
            prevote: true,
            check_quorum: true,
            leader_liveness: true,
            lease_drift_ppm: Some(DRIFT_PPM),
            compaction: Compaction {
                entries: Some(MAX_LOG_RECORDS),
                keep: MAX_LOG_RECORDS / 4,
                ..Compaction::default()
            },
            ..raft::Config::new(self.masters.clone())
        }
    }

    /// Returns `true` if this deliberate bug is enabled.
    pub fn breaks(&self, mutant: Mutant) -> bool {
        self.mutant == Some(mutant)
    }
}
