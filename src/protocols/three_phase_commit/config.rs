//! Settings and mutants of three-phase commit.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Span, Time};

const MILLISECOND: Time = 1_000_000;

/// Settings shared by all coordinators and participants.
///
/// The protocol is safe only if a timeout implies a crash. A round trip, including disk writes, must take
/// less than `poll_timeout` and `ack_timeout`, and a live coordinator must send its next message within
/// `decision_timeout`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Config {
    /// Whether participants acknowledge the decision. If so, the coordinator retransmits it until all have.
    pub acks: bool,
    /// Whether the coordinator aborts if a pre-commit is not acknowledged, as in the lecture notes. Otherwise
    /// it commits: all have voted YES, and a silent participant has crashed.
    pub abort_on_missing_ack: bool,
    /// Time for which the coordinator waits for votes.
    pub vote_timeout: Span,
    /// Time for which a participant that has its operations waits for the vote request.
    pub prepare_timeout: Span,
    /// Time for which the coordinator waits for acknowledgements.
    pub ack_timeout: Span,
    /// Time for which an in-doubt participant waits before it polls the others.
    pub decision_timeout: Span,
    /// Time for which a node waits for the replies to a poll.
    pub poll_timeout: Span,
    /// Probability that a participant votes NO although it could commit, in parts per million.
    pub no_per_million: u32,
    /// A deliberate bug to enable, for testing the checkers.
    pub mutant: Option<Mutant>,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            acks: false,
            abort_on_missing_ack: false,
            vote_timeout: Span::exactly(100 * MILLISECOND),
            prepare_timeout: Span::exactly(300 * MILLISECOND),
            ack_timeout: Span::exactly(100 * MILLISECOND),
            decision_timeout: Span::exactly(300 * MILLISECOND),
            poll_timeout: Span::exactly(100 * MILLISECOND),
            no_per_million: 0,
            mutant: None,
        }
    }
}

/// A deliberate bug. Each is checked with `breaks(..)` next to the rule that it breaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mutant {
    /// A participant forgets its votes in a crash.
    ForgetVote,
    /// The coordinator forgets its decisions in a crash.
    ForgetDecision,
    /// A participant sends YES before the vote is durable.
    VoteBeforeSync,
    /// The coordinator counts missing votes as YES.
    CommitWithoutAllVotes,
    /// An in-doubt participant decides unilaterally on a timeout: it commits if it has the pre-commit, and
    /// otherwise aborts.
    ResolveAlone,
    /// The termination protocol commits without first sending the pre-commit to the other participants.
    SkipPrecommit,
    /// The termination protocol also counts participants that have recovered from a crash.
    CountRecovered,
    /// A participant that recovers in doubt decides unilaterally.
    RecoverAlone,
}
