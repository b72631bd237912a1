//! Settings and mutants of two-phase commit.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Span, Time};

const MILLISECOND: Time = 1_000_000;

/// Settings shared by all coordinators and participants.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Config {
    /// Presumed abort: the coordinator logs only commits, and treats a transaction without a record as
    /// aborted.
    pub presumed_abort: bool,
    /// Whether participants acknowledge the decision. If so, the coordinator retransmits it until all have.
    pub acks: bool,
    /// Cooperative termination: an in-doubt participant also asks the other participants for the decision.
    pub cooperative: bool,
    /// Time for which the coordinator waits for votes.
    pub vote_timeout: Span,
    /// Time for which a participant that has its operations waits for the vote request.
    pub prepare_timeout: Span,
    /// Interval at which an in-doubt participant requests the decision.
    pub decision_timeout: Span,
    /// Time for which the coordinator waits for acknowledgements before it retransmits the decision.
    pub ack_timeout: Span,
    /// Probability that a participant votes NO although it could commit, in parts per million.
    pub no_per_million: u32,
    /// A deliberate bug to enable, for testing the checkers.
    pub mutant: Option<Mutant>,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            presumed_abort: false,
            acks: false,
            cooperative: false,
            vote_timeout: Span::exactly(100 * MILLISECOND),
            prepare_timeout: Span::exactly(200 * MILLISECOND),
            decision_timeout: Span::exactly(100 * MILLISECOND),
            ack_timeout: Span::exactly(100 * MILLISECOND),
            no_per_million: 0,
            mutant: None,
        }
    }
}

/// Settings of a client. Only `coordinator` is required.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClientConfig {
    /// The coordinator of the client's transactions.
    pub coordinator: NodeId,
    /// The participants that store the keys of workloads.
    #[serde(default)]
    pub participants: Vec<NodeId>,
    /// Number of participants in each transaction of a workload.
    #[serde(default = "width")]
    pub width: u32,
    /// Timeout after which the client requests the outcome again. With `None` it waits indefinitely.
    #[serde(default = "retry")]
    pub retry: Option<Span>,
}

impl ClientConfig {
    /// Returns the default settings for a client of `coordinator`.
    pub fn new(coordinator: NodeId, participants: Vec<NodeId>) -> Self {
        Self { coordinator, participants, width: width(), retry: retry() }
    }
}

fn width() -> u32 {
    2
}
fn retry() -> Option<Span> {
    Some(Span::exactly(500 * MILLISECOND))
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
    /// The coordinator sends its decision before it is durable.
    DecideBeforeSync,
    /// A participant that voted YES aborts on a timeout.
    AbortAfterYes,
    /// A participant that has aborted unilaterally votes YES on a late `Prepare`.
    VoteAfterAbort,
    /// The coordinator counts missing votes as YES.
    CommitWithoutAllVotes,
    /// An in-doubt participant replies Abort when another participant requests the decision.
    GuessAbort,
    /// A participant releases its locks as soon as it has voted.
    UnlockEarly,
    /// A participant does not reacquire the locks of in-doubt transactions after a crash.
    ForgetLocks,
}
