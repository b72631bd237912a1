//! Ballots, messages, calls and the persistent state.
use std::mem::replace;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Storage, Value};

/// A proposal number. Rounds start at 1, and the proposer breaks ties, so no two proposers share a ballot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Ballot {
    pub round: u64,
    pub proposer: NodeId,
}

/// A value that is proposed in a ballot.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Proposal {
    pub ballot: Ballot,
    pub value: Value,
}

/// A message between a proposer and an acceptor.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// Phase 1a: requests a promise to accept no lower ballot.
    Prepare { ballot: Ballot },
    /// Phase 1b: gives that promise, and reports the acceptor's latest vote.
    Promise { ballot: Ballot, accepted: Option<Box<Proposal>> },
    /// Phase 2a: requests a vote.
    Accept(Proposal),
    /// Phase 2b: the vote.
    Accepted { ballot: Ballot },
    /// Refuses either request, because of the higher ballot `promised`.
    Reject { ballot: Ballot, promised: Ballot },
}

/// The proposer's only timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// Ends a ballot that has no quorum, or the backoff after it.
    Retry,
}

/// A request to a proposer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Call {
    Propose { value: Value },
}

/// The response to a [`Call`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// The chosen value, which may be that of another proposer.
    Chosen {
        value: Value,
    },
    /// All tries have failed. The value may still be chosen.
    GaveUp,
    NotAProposer,
}

/// The persistent state of either role.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Disk {
    /// The highest ballot that an acceptor has promised.
    pub promised: Ballot,
    /// The proposals that an acceptor has accepted. The protocol reads only the last; the earlier ones show an
    /// observer which value is chosen.
    pub votes: Vec<Proposal>,
    /// The highest round that a proposer has used.
    pub round: u64,
}

/// A change to one field of the [`Disk`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Write {
    Promise(Ballot),
    /// Appends a vote, or removes the last one.
    Vote(Option<Proposal>),
    Round(u64),
}

impl Storage for Disk {
    type Write = Write;

    fn apply(&mut self, write: Write) -> Write {
        match write {
            Write::Promise(ballot) => Write::Promise(replace(&mut self.promised, ballot)),
            Write::Vote(Some(proposal)) => {
                self.votes.push(proposal);
                Write::Vote(None)
            }
            Write::Vote(None) => Write::Vote(self.votes.pop()),
            Write::Round(round) => Write::Round(replace(&mut self.round, round)),
        }
    }
}
