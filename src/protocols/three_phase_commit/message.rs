//! Messages and timers of three-phase commit.
use distlab_components::commitment::{Answers, Participants, Txn};
use distlab_data::{Deserialize, Serialize};

use crate::two_phase_commit as two_phase;

/// A message of three-phase commit. The network supplies the sender.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// A message to or from a client, as in two-phase commit: `Work`, `Start` or `Result`.
    Client(two_phase::Msg),
    /// The coordinator requests a vote.
    CanCommit {
        /// The transaction to vote on.
        txn: Txn,
        /// All participants of the transaction.
        participants: Participants,
    },
    /// A participant votes.
    Vote {
        /// The transaction that the vote is for.
        txn: Txn,
        /// Whether the participant can commit.
        yes: bool,
        /// The values that the participant read.
        answers: Answers,
    },
    /// All participants have voted YES.
    PreCommit {
        /// The transaction that is about to commit.
        txn: Txn,
    },
    /// A participant acknowledges the pre-commit.
    PreAck {
        /// The transaction whose pre-commit is acknowledged.
        txn: Txn,
    },
    /// The transaction commits.
    DoCommit {
        /// The transaction to commit.
        txn: Txn,
    },
    /// The transaction is aborted.
    Abort {
        /// The transaction to abort.
        txn: Txn,
    },
    /// A participant acknowledges the decision, whether commit or abort.
    HaveCommitted {
        /// The transaction whose decision is acknowledged.
        txn: Txn,
    },
    /// An in-doubt node requests the receiver's state for the transaction.
    Poll {
        /// The transaction whose outcome the sender needs.
        txn: Txn,
    },
    /// Reply to `Poll` from a participant that is also in doubt.
    State {
        /// The transaction named in the `Poll`.
        txn: Txn,
        /// Whether the participant has the pre-commit, and whether it has crashed since it voted.
        standing: InDoubtState,
    },
}

/// The state of an in-doubt participant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct InDoubtState {
    /// Whether the participant has received the pre-commit.
    pub precommitted: bool,
    /// Whether the participant has crashed since it voted, so that others may have decided without it.
    pub recovered: bool,
}

/// A timeout of a coordinator, a participant or a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// A timer of a client.
    Client(two_phase::Timer),
    /// The coordinator's timeout for the votes.
    Votes(Txn),
    /// The coordinator's timeout for acknowledgements of the pre-commit.
    PreAcks(Txn),
    /// The coordinator's timeout for acknowledgements of the decision, after which it retransmits.
    Acks(Txn),
    /// A participant's timeout for the vote request, or for the operations to vote on. It then aborts.
    Prepare(Txn),
    /// An in-doubt participant's timeout for the next message, after which it polls the others.
    Decision(Txn),
    /// An in-doubt node's timeout for the replies to its poll or pre-commit.
    Round(Txn),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_small() {
        assert!(size_of::<Msg>() <= 56, "{}", size_of::<Msg>());
    }
}
