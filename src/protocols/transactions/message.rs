//! The messages, timers, calls and replies of the transactional store.
use std::sync::Arc;

use distlab_components::program::{KeyAccess, Op, Reason, Version};
use distlab_components::serial::{Footprint, Policy, Verdict};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Label, NodeId, Value};

/// The ID of one attempt of a transaction. IDs are ordered by age, and retries keep the age of the first
/// attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TxnId {
    /// A Lamport timestamp, greater than all ages that the client had seen when the transaction began.
    /// Smaller means older.
    pub age: u32,
    /// The client that runs the transaction.
    pub client: NodeId,
    /// The index of the client's lane: a session that runs one transaction at a time.
    pub lane: u32,
    /// The client's incarnation.
    pub incarnation: u32,
    /// The number of the attempt, from 1.
    pub attempt: u32,
}

impl TxnId {
    /// Returns a key that orders the attempts of one client session (lane) by start time.
    pub fn lane_order(&self) -> (u32, u32, u32) {
        (self.incarnation, self.age, self.attempt)
    }

    /// Returns the ID of the client session that runs the transaction: the client and its lane index.
    pub fn session(&self) -> (NodeId, u32) {
        (self.client, self.lane)
    }
}

/// The ID of a commit round, which is unique and increases over time. With timestamp ordering it is the
/// transaction's timestamp.
pub type Serial = u64;

/// The stored value of a key, with its version.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Item {
    /// The key's current value.
    pub value: Value,
    /// The version number, or 0 if the key was never written.
    pub version: Version,
}

/// The read and write sets of a transaction, as submitted for commit.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Body {
    /// The read set: each key with the version that was read.
    pub reads: Vec<(Arc<str>, Version)>,
    /// The write set: each key with its new value.
    pub writes: Vec<(Arc<str>, Value)>,
    /// The servers that the transaction accessed, each with its incarnation at that time.
    pub epochs: Vec<(NodeId, u32)>,
}

/// The part of a transaction that concerns one server.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Share {
    /// The keys that were read from this server, with their versions.
    pub reads: Vec<(Arc<str>, Version)>,
    /// The keys to write on this server, with their new values.
    pub writes: Vec<(Arc<str>, Value)>,
    /// The server's incarnation when it granted the locks.
    pub epoch: u32,
}

/// The outcome of a transaction: `Ok` for a commit, or the reason for the abort.
pub type End = Result<(), Reason>;

/// One server's part of the wait-for graph.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Report {
    /// The server's incarnation and a sequence number. The coordinator keeps the report with the highest
    /// pair.
    pub number: (u32, u32),
    /// The edges of the wait-for graph as (waiter, blocker), from `LockTable::edges`.
    pub pairs: Vec<(TxnId, TxnId)>,
    /// The number of locks that each transaction in `pairs` holds on this server.
    pub locks: Vec<(TxnId, u32)>,
}

/// A message between clients, servers and the coordinator.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// Client to server: a request to read, lock or write a key.
    Access {
        /// The requesting transaction.
        txn: TxnId,
        /// The sequence number of the access within the attempt.
        step: u32,
        /// The key to access.
        key: Arc<str>,
        /// The kind of access.
        need: KeyAccess,
    },
    /// Server to client: the response to an access, sent once any required lock is granted.
    Answer {
        /// The requesting transaction.
        txn: TxnId,
        /// The sequence number of the access within the attempt.
        step: u32,
        /// The server's incarnation.
        epoch: u32,
        /// The highest transaction age that the server has seen.
        clock: u32,
        /// The key's value and version.
        item: Arc<Item>,
    },
    /// Server to client: the server has aborted the transaction, which holds no locks there.
    Refused {
        /// The aborted transaction.
        txn: TxnId,
        /// The reason for the abort.
        reason: Reason,
    },
    /// Coordinator to client: the transaction was chosen as a deadlock victim and must abort.
    Doomed {
        /// The deadlock victim.
        txn: TxnId,
    },
    /// Client to server: the transaction has aborted, so its locks can be released.
    Release {
        /// The aborted transaction.
        txn: TxnId,
    },
    /// Server to client: a check whether the transaction is still running.
    Probe {
        /// The transaction that holds or waits for locks.
        txn: TxnId,
    },
    /// Client to server: the response to a probe if the transaction is still running.
    Alive {
        /// The running transaction.
        txn: TxnId,
    },
    /// Client to coordinator: a request to commit a transaction.
    Commit {
        /// The transaction to commit.
        txn: TxnId,
        /// The transaction's read and write sets.
        body: Arc<Body>,
    },
    /// Coordinator to client: the outcome of a transaction.
    Outcome {
        /// The transaction that ended.
        txn: TxnId,
        /// Whether it committed, or why it was aborted.
        end: End,
    },
    /// Coordinator to server: a request to vote on a transaction (phase 1 of two-phase commit).
    Prepare {
        /// The commit round.
        serial: Serial,
        /// The transaction to vote on.
        txn: TxnId,
        /// The transaction's reads and writes at this server.
        share: Arc<Share>,
    },
    /// Server to coordinator: the response to a prepare request.
    Vote {
        /// The commit round.
        serial: Serial,
        /// `Ok` for yes, or the reason for voting no.
        vote: End,
    },
    /// Coordinator to server: the decision on a transaction (phase 2 of two-phase commit).
    Decide {
        /// The commit round.
        serial: Serial,
        /// The decided transaction.
        txn: TxnId,
        /// `true` to commit, `false` to abort.
        commit: bool,
    },
    /// Coordinator to server, in centralized OCC: the writes of a committed transaction.
    Install {
        /// The commit round.
        serial: Serial,
        /// The new items. The server ignores an item if it already has that version or a newer one.
        items: Arc<[(Arc<str>, Arc<Item>)]>,
    },
    /// Server to coordinator: the acknowledgement that a commit has been applied.
    Done {
        /// The commit round.
        serial: Serial,
    },
    /// Server to coordinator: a query for the outcome of a prepared transaction.
    Inquire {
        /// The commit round.
        serial: Serial,
        /// The prepared transaction.
        txn: TxnId,
    },
    /// Server to coordinator: the server's current wait-for graph.
    Waits {
        /// The edges and lock counts.
        report: Arc<Report>,
    },
}

/// A timer of a client, a server or the coordinator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// The client retransmits the pending request of the lane (session) with this index.
    Retry(u32),
    /// The lock timeout of the client's lane (session) with this index has expired.
    Patience(u32),
    /// The backoff of the client's lane (session) with this index has ended, so the next attempt starts.
    Backoff(u32),
    /// The coordinator retransmits its unacknowledged messages.
    Resend,
    /// The coordinator validates the current batch.
    Batch,
    /// The server probes lock holders, and queries the outcomes of prepared transactions.
    Sweep,
}

/// An operation that the user invokes on a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Call {
    /// Runs a transaction. Only clients accept this call.
    Run {
        /// The transaction's operations, in order.
        ops: Vec<Op>,
    },
    /// Validates a batch of transactions without committing them. Only the coordinator accepts this call.
    Validate {
        /// The read and write sets of each transaction.
        batch: Vec<Footprint>,
        /// The policy that selects the transactions to abort if the graph has a cycle.
        policy: Policy,
    },
}

/// The result of a [`Call`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// The transaction committed.
    Committed {
        /// The transaction's reads and writes, in the format of a history.
        accesses: Value,
        /// The number of attempts, including the successful one.
        attempts: u32,
    },
    /// The transaction aborted and had no effect. With [`Control::Nothing`](super::Control::Nothing), its
    /// earlier writes remain.
    Aborted {
        /// The reason for the last abort.
        reason: Reason,
        /// The reads and the intended writes of the last attempt, in the format of a history.
        accesses: Value,
        /// The number of attempts.
        attempts: u32,
    },
    /// The result of [`Call::Validate`].
    Validated {
        /// The serial order and the transactions to abort.
        verdict: Verdict,
    },
    /// The call is not valid for this node.
    Refused {
        /// The reason for the refusal.
        reason: Label,
    },
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_small() {
        assert!(size_of::<Msg>() <= 56, "{}", size_of::<Msg>());
    }
}
