//! Configuration of a PBFT cluster, and the deliberate bugs for mutation testing.
use distlab_components::store::MachineKind;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Span, Time};

/// Up to this size of the state, in words of 8 bytes, checkpoints are exactly [`Config::checkpoint`] requests apart.
const SMALL_STATE: u64 = 4_096;

/// For a larger state, the maximum number of words that a checkpoint hashes per request since the previous
/// checkpoint.
const WORDS_PER_REQUEST: u64 = 200;

/// The configuration that all replicas and clients share.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// All replicas. The primary of view v is the one at index v mod n.
    pub replicas: Vec<NodeId>,
    /// The parameter f: the number of Byzantine replicas to tolerate.
    pub faulty: u32,
    /// Number of matching votes that a certificate needs.
    pub quorum: u32,
    /// The state machine that is replicated.
    #[serde(default)]
    pub machine: MachineKind,
    /// Time for which a replica waits for a request to be executed before it starts a view change.
    pub timeout: Time,
    /// Time for which a client waits for replies before it sends its request to all replicas.
    pub retry: Span,
    /// Checkpoint interval in requests. The actual interval is longer if the state is large.
    pub checkpoint: u64,
    /// If set, the first primary is Byzantine and equivocates in this way.
    #[serde(default)]
    pub two_faced: Option<Equivocation>,
    /// A deliberate bug in all nodes, for mutation testing.
    #[serde(default)]
    pub mutant: Option<Mutant>,
}

/// The backups to which an equivocating primary proposes the second of two requests. The others get the
/// first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Equivocation {
    /// A random subset. The model checker tries every subset.
    Any,
    /// Exactly the listed backups.
    Second(Vec<NodeId>),
}

impl Config {
    pub(super) fn breaks(&self, rule: Mutant) -> bool {
        self.mutant == Some(rule)
    }

    /// Returns the primary of a view.
    pub fn primary(&self, view: u32) -> Option<NodeId> {
        let at = view.checked_rem(self.replicas.len() as u32)?;
        self.replicas.get(at as usize).copied()
    }

    /// Returns the number of requests between checkpoints, for a state of `words` machine words.
    ///
    /// A checkpoint copies and hashes the whole state. The interval doubles as the state grows, so that the cost per request
    /// stays bounded. Replicas agree on it, because they have the same state at each checkpoint.
    pub(super) fn interval(&self, words: u64) -> u64 {
        let least = self.checkpoint.max(1);
        match words {
            ..=SMALL_STATE => least,
            _ => least
                .saturating_mul(words.div_ceil(least.saturating_mul(WORDS_PER_REQUEST)).next_power_of_two()),
        }
    }
}

/// A deliberate bug, for mutation testing. Each variant disables one rule of the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mutant {
    /// A new view ignores the requests that were prepared in earlier views.
    ForgetPrepared,
    /// Backups do not verify the client's signature in a pre-prepare.
    TrustPrimary,
    /// A client accepts the first reply.
    FirstAnswer,
    /// A duplicated request is executed twice.
    NoDedup,
    /// A replica discards its persisted votes when it restarts.
    ForgetVotes,
    /// With the read-only optimization, a client accepts f + 1 matching replies to a read.
    ReadFromFew,
}
