//! Messages and timers of three-phase commit.
use distlab_components::commitment::{Answers, Participants, Txn};
use distlab_data::{Deserialize, Serialize};

use crate::two_phase_commit as two_phase;

/// A message. The network supplies the sender.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// A message to or from a client, as in two-phase commit: `Work`, `Start` or `Result`.
    Client(two_phase::Msg),
    /// The coordinator requests a vote.
    CanCommit {
        /// The transaction.
        txn: Txn,
        /// All participants of the transaction.
        participants: Participants,
    },
    /// A participant votes.
    Vote {
        /// The transaction.
        txn: Txn,
        /// Whether the participant can commit.
        yes: bool,
        /// The values that the participant read.
        answers: Answers,
    },
    /// All participants have voted YES.
    PreCommit {
        /// The transaction.
        txn: Txn,
    },
    /// A participant acknowledges the pre-commit.
    PreAck {
        /// The transaction.
        txn: Txn,
    },
    /// The transaction commits.
    DoCommit {
        /// The transaction.
        txn: Txn,
    },
    /// The transaction is aborted.
    Abort {
        /// The transaction.
        txn: Txn,
    },
    /// A participant acknowledges the decision, whether commit or abort.
    HaveCommitted {
        /// The transaction.
        txn: Txn,
    },
    /// An in-doubt node requests the receiver's state for the transaction.
    Poll {
        /// The transaction.
        txn: Txn,
    },
    /// Reply to `Poll` from a participant that is also in doubt.
    State {
        /// The transaction.
        txn: Txn,
        /// The participant's state.
        standing: InDoubtState,
    },
}

/// The state of an in-doubt participant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename = "Standing")]
pub struct InDoubtState {
    /// Whether the participant has received the pre-commit.
    pub precommitted: bool,
    /// Whether the participant has crashed since it voted, so that others may have decided without it.
    pub recovered: bool,
}

/// A timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// A timer of a client.
    Client(two_phase::Timer),
    /// The coordinator waits for votes.
    Votes(Txn),
    /// The coordinator waits for acknowledgements of the pre-commit.
    PreAcks(Txn),
    /// The coordinator waits for acknowledgements of the decision.
    Acks(Txn),
    /// A participant waits for the vote request, or for the operations to vote on.
    Prepare(Txn),
    /// An in-doubt participant waits for the next message before it polls the others.
    Decision(Txn),
    /// An in-doubt node waits for the replies to its poll or pre-commit.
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
