//! How a file system is set up, and the ways to set it up wrong on purpose.
use distlab_components::store::MachineKind;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Span, Time};

use super::master::MOST_RECORDS;
use crate::raft::{self, Compaction};

/// How wrong the speed of any clock is at most, in millionths.
const DRIFT_PPM: u32 = 10_000;

/// How all nodes of a file system are set up.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// Those who can be master; the first one is, to begin with, and the others are its shadows.
    pub masters: Vec<NodeId>,
    /// How many bytes a chunk has.
    pub chunk_size: u64,
    /// How many bytes a record can have that is appended.
    pub record_limit: u64,
    /// How many bytes have a checksum of their own.
    pub block_size: u64,
    /// How many servers keep each chunk.
    pub replicas: u32,
    /// How long a lease is.
    pub lease: Time,
    /// When a client is answered.
    #[serde(default)]
    pub ack: Ack,
    /// How data gets to the replicas.
    #[serde(default)]
    pub push: Push,
    /// From one heartbeat to the next.
    pub beat: Time,
    /// How long anybody waits for an answer to something short before asking again.
    pub retry: Time,
    /// How long a client believes where a chunk is.
    pub cache: Time,
    /// How long a deleted file can be had back.
    pub trash: Time,
    /// How many chunks are cloned at a time.
    pub clones: u32,
    /// How many bytes a second each clone may take.
    pub clone_rate: u64,
    /// Who keeps the master's log.
    #[serde(default)]
    pub log: LogKind,
    /// The rule that is broken: for testing the tests.
    #[serde(default)]
    pub mutant: Option<Mutant>,
}

/// Who keeps the master's log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LogKind {
    /// The master, which ships it to all shadows; one of them becomes the master when somebody says so.
    #[default]
    Shipped,
    /// Raft: a majority of the masters is enough, and elects the one that is it.
    Raft,
}

/// When a client is answered that writes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Ack {
    /// When all replicas have it.
    #[default]
    All,
    /// When the primary has it.
    Eager,
}

/// How data gets to the replicas.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Push {
    /// Each hands it on as it comes.
    #[default]
    Pipeline,
    /// Each hands it on when it has all.
    Chain,
    /// The client sends it to each.
    Star,
}

/// A rule to break. Each names the one line that guards it, by `breaks(..)` next to the rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mutant {
    /// Whoever goes on without a lost replica keeps the version.
    SameVersion,
    /// A lease counts from when it is heard of, and lasts for whoever has slept.
    LateLease,
    /// Secondaries obey whoever has had a lease.
    AnyVersion,
    /// Every replica puts a record at its own end.
    OwnOffsets,
    /// Secondaries carry out what comes last, last.
    AsItComes,
    /// A master that has just started clones what nobody has reported yet.
    HastyClones,
    /// A report of an old version makes a replica stale, however old the report is.
    LateReports,
    /// Snapshots are taken while somebody may write.
    SnapshotUnderLease,
    /// Part of a block is overwritten without a look at the rest.
    UncheckedBlocks,
    /// Clients are answered before the log is on disk and with the shadows.
    AnswerFirst,
    /// A master goes on to extend leases when others may have elected another one.
    FormerMaster,
}

impl Config {
    /// How long anybody waits for so many bytes, in a network that is busy.
    pub fn patience(&self, bytes: u64) -> Span {
        Span::exactly(self.retry.saturating_add(bytes.saturating_mul(1_000)))
    }

    /// How long a server believes in a lease that it asks for now: clocks may differ in speed by a fiftieth.
    pub fn term(&self) -> Time {
        self.lease - self.lease / 50
    }

    /// How masters keep their log by Raft: who is silent for as long as one waits for an answer may have a successor.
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
                entries: Some(MOST_RECORDS),
                keep: MOST_RECORDS / 4,
                ..Compaction::default()
            },
            ..raft::Config::new(self.masters.clone())
        }
    }

    /// Whether a rule is broken.
    pub fn breaks(&self, mutant: Mutant) -> bool {
        self.mutant == Some(mutant)
    }
}
