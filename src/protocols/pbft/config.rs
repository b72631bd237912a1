//! What replicas and clients are told when they are set up, and the ways to set them up wrong on purpose.
use distlab_components::store::MachineKind;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Span, Time};

/// Up to this size of the state, in words of 8 bytes, checkpoints are exactly [`Config::checkpoint`] requests apart.
const SMALL_STATE: u64 = 4_096;

/// The most words of a larger state that a checkpoint hashes for each request since the last one.
const WORDS_PER_REQUEST: u64 = 200;

/// How a cluster is set up.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// All replicas; each is the primary of every view whose number, taken by how many there are, is its place.
    pub replicas: Vec<NodeId>,
    /// How many of them may lie.
    pub faulty: u32,
    /// How many must say the same before it counts.
    pub quorum: u32,
    /// The state machine that is replicated.
    #[serde(default)]
    pub machine: MachineKind,
    /// How long a replica waits for a request to be carried out before it wants another primary.
    pub timeout: Time,
    /// How long a client waits for answers before it asks all replicas.
    pub retry: Span,
    /// After how many requests replicas compare their states, and forget what led there: more if the state is large.
    pub checkpoint: u64,
    /// Whether the first primary lies to the others, and how.
    #[serde(default)]
    pub two_faced: Option<Faces>,
    /// The rule that all break: for testing the tests.
    #[serde(default)]
    pub mutant: Option<Mutant>,
}

/// To whom a two-faced primary proposes the second of two requests, while the others get the first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Faces {
    /// To anybody: drawn by chance, and each way in turn when explored.
    Any,
    /// To these.
    Second(Vec<NodeId>),
}

impl Config {
    pub(super) fn breaks(&self, rule: Mutant) -> bool {
        self.mutant == Some(rule)
    }

    /// Who leads a view.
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

/// A rule to break. Each names the one line that guards it, by `breaks(..)` next to the rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mutant {
    /// A new primary begins without what may have been carried out under the old one.
    ForgetPrepared,
    /// Backups take for a client's request whatever the primary says is one.
    TrustPrimary,
    /// A client believes whoever answers first.
    FirstAnswer,
    /// A request that comes twice is carried out twice.
    NoDedup,
    /// A replica that comes up again has forgotten what it had agreed to.
    ForgetVotes,
}
