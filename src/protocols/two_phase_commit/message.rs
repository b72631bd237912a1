//! Messages, timers, requests and responses of two-phase commit.
use std::sync::Arc;

use distlab_components::commitment::{Answers, Decision, Op, Part, Participants, Txn};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Label;

/// A message. The network supplies the sender.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// A client sends a participant its operations.
    Work {
        /// The transaction.
        txn: Txn,
        /// The participant's operations.
        ops: Arc<[Op]>,
    },
    /// A client asks the coordinator to commit a transaction. A retry requests the outcome.
    Start {
        /// The transaction.
        txn: Txn,
        /// The incarnation of the coordinator in which the transaction may begin.
        epoch: u32,
        /// All participants of the transaction.
        participants: Participants,
    },
    /// The coordinator requests a vote.
    Prepare {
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
    /// The transaction commits.
    Commit {
        /// The transaction.
        txn: Txn,
    },
    /// The transaction is aborted.
    Abort {
        /// The transaction.
        txn: Txn,
    },
    /// A participant acknowledges the decision.
    Ack {
        /// The transaction.
        txn: Txn,
    },
    /// An in-doubt participant requests the decision.
    Ask {
        /// The transaction.
        txn: Txn,
    },
    /// The coordinator sends the outcome to the client.
    Result {
        /// The transaction.
        txn: Txn,
        /// The outcome.
        decision: Decision,
        /// The values that the participants read.
        answers: Answers,
        /// The coordinator's incarnation.
        epoch: u32,
    },
}

/// A timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// The coordinator waits for votes.
    Votes(Txn),
    /// The coordinator waits for acknowledgements.
    Acks(Txn),
    /// A participant waits for the vote request, or for the operations to vote on.
    Prepare(Txn),
    /// A participant waits for the decision.
    Decision(Txn),
    /// A client waits for the result.
    Retry(Txn),
}

/// An external request to a client.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Call {
    /// Executes a transaction.
    Transact {
        /// The operations at each participant. No participant may appear twice.
        parts: Arc<[Part]>,
    },
}

/// The response to a [`Call`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// The transaction took effect.
    Committed {
        /// The transaction's identifier.
        txn: Txn,
        /// The values read, in the order of the parts and their operations.
        answers: Answers,
    },
    /// The transaction did not take effect, and never will.
    Aborted {
        /// The transaction's identifier.
        txn: Txn,
    },
    /// The request is invalid, or the node is not a client.
    Refused {
        /// The reason, as text.
        reason: Label,
    },
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_small() {
        assert!(size_of::<Msg>() <= 48, "{}", size_of::<Msg>());
    }
}
