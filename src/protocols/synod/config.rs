//! The configuration, and the mutants (deliberate bugs).
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Span, Time};

/// The configuration, which all nodes share.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// All acceptors.
    pub acceptors: Vec<NodeId>,
    /// The quorum sizes of phase 1 and phase 2. They are safe if their sum exceeds the number of acceptors.
    pub quorums: (u32, u32),
    /// The time that a proposer waits for a quorum, in nanoseconds. It doubles with each failed ballot.
    pub timeout: Time,
    /// The random wait after a failed ballot, which also doubles. `None` retries at once.
    pub backoff: Option<Span>,
    /// The number of ballots after which a proposer gives up, or `None` for no limit.
    pub tries: Option<u32>,
    /// The deliberate bug, if any.
    pub mutant: Option<Mutant>,
}

impl Config {
    pub(super) fn breaks(&self, rule: Mutant) -> bool {
        self.mutant == Some(rule)
    }
}

/// A deliberate bug. Each variant disables one rule, at the `breaks(..)` call next to that rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Mutant {
    /// The proposer keeps its own value, although a promise reports a vote.
    KeepOwnValue,
    /// The proposer adopts the first vote that is reported, not the one with the highest ballot.
    AdoptFirstValue,
    /// The proposer takes a promise without a vote as a vote for null.
    AdoptNull,
    /// The proposer counts promises for an earlier ballot.
    CountStalePromises,
    /// The proposer counts a duplicated response as another acceptor.
    CountTwice,
    /// The proposer forgets its round in a crash.
    ReuseBallot,
    /// An acceptor accepts a ballot below its promise.
    AcceptBelowPromise,
    /// An acceptor forgets its promise in a crash.
    ForgetPromise,
    /// An acceptor accepts a higher ballot without raising its promise.
    AcceptWithoutPromise,
}
