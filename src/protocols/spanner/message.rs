//! Spanner's messages, timers, calls and replies.
use std::sync::Arc;

use distlab_components::commitment::Txn;
use distlab_components::locks::Mode;
use distlab_components::program::{Op, Reason};
use distlab_components::store::tablet::{End, Move, Owner, Stamp, Taken, Version, Writes};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Label, NodeId, Time, Value};

use super::rules::{RuleInput, RuleOutput};
use crate::raft;
use crate::truetime;

/// A shared list of keys.
pub type Keys = Arc<[Arc<str>]>;

/// A token for a transaction's read locks. It is valid only while the leader that issued it still holds those
/// locks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Ticket {
    /// The term of the leader that granted the locks.
    pub term: u64,
    /// The leader's number for this set of locks.
    pub number: u64,
}

impl Ticket {
    /// Returns why the locks were lost: `Wounded` if the leader's `term` is unchanged, and `Lost` after a
    /// leader change.
    pub(super) fn loss_reason(self, term: u64) -> Reason {
        if self.term == term { Reason::Wounded } else { Reason::Lost }
    }
}

/// The part of a commit request that concerns one group.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Share {
    /// The coordinator's group.
    pub coordinator: u32,
    /// The leader of the coordinator's group, if the client knows it.
    pub leader: Option<NodeId>,
    /// All participating groups.
    pub groups: Arc<[u32]>,
    /// The keys that the transaction has read in this group.
    pub reads: Keys,
    /// The transaction's writes in this group.
    pub writes: Arc<Writes>,
    /// The token for its read locks in this group, if it has any.
    pub ticket: Option<Ticket>,
}

/// The response to a locking read: the value, and the token for the lock.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct LockedRead {
    /// The reading transaction.
    pub txn: Txn,
    /// The sequence number of the read within the attempt.
    pub step: u32,
    /// The key's group.
    pub group: u32,
    /// The token that the client presents at commit.
    pub ticket: Ticket,
    /// The key's latest value.
    pub value: Value,
}

/// A lock-free read request for one group.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Query {
    /// The client's ID for the read.
    pub number: u64,
    /// The keys to read.
    pub keys: Keys,
    /// The read timestamp, or `None` for the group's last commit.
    pub at: Option<Stamp>,
    /// Whether any replica may serve the read, once its safe time has reached the timestamp.
    pub anywhere: bool,
}

/// The response to a [`Query`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct QueryResponse {
    /// The client's ID for the read.
    pub number: u64,
    /// The responding group.
    pub group: u32,
    /// The timestamp at which the keys were read.
    pub stamp: Stamp,
    /// The values, in the order of the keys.
    pub values: Vec<Value>,
}

/// A message between Spanner nodes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// A Raft message between the replicas of a group.
    Raft {
        /// The wrapped message.
        msg: raft::Msg,
        /// The group whose Raft instance receives it.
        group: u32,
    },
    /// A TrueTime message to or from a time master.
    Time(truetime::Msg),
    /// Client to server: a query for the groups that the server leads, and a subscription to later changes.
    Who,
    /// Server to client: the groups that the server leads.
    Leads {
        /// Pairs of a group and the leader's term.
        groups: Arc<[(u32, u64)]>,
    },
    /// Client to leader: a request to read a key under a shared lock.
    Lock {
        /// The key's group.
        group: u32,
        /// The reading transaction and its age.
        owner: Owner,
        /// The sequence number of the read within the attempt.
        step: u32,
        /// The key to lock and read.
        key: Arc<str>,
    },
    /// Leader to client: the lock is granted.
    Held(Arc<LockedRead>),
    /// Leader to client: the transaction holds no locks in this group and must abort.
    Refused {
        /// The transaction that must abort.
        txn: Txn,
        /// The reason for the abort.
        reason: Reason,
    },
    /// Client to leader: a keepalive for a running transaction.
    Alive {
        /// The receiving group.
        group: u32,
        /// The running transaction.
        txn: Txn,
    },
    /// Client to leader: the transaction has aborted, so its locks can be released.
    Release {
        /// The receiving group.
        group: u32,
        /// The aborted transaction.
        txn: Txn,
    },
    /// Client to the leader of every participating group: a request to commit.
    Commit {
        /// The receiving group.
        group: u32,
        /// The transaction to commit and its age.
        owner: Owner,
        /// The transaction's reads and writes in this group.
        share: Arc<Share>,
    },
    /// Participant to coordinator: a vote in two-phase commit.
    Vote {
        /// The coordinator's group.
        group: u32,
        /// The participant's group.
        of: u32,
        /// The transaction that is voted on.
        txn: Txn,
        /// The prepare timestamp, or the reason for voting no.
        vote: Result<Stamp, Reason>,
    },
    /// Participant to coordinator: a query for the outcome of a prepared transaction. It also repeats the yes
    /// vote.
    Inquire {
        /// The coordinator's group.
        group: u32,
        /// The participant's group.
        of: u32,
        /// The prepared transaction.
        txn: Txn,
        /// The prepare timestamp.
        stamp: Stamp,
        /// Whether an older transaction or a range move is waiting for its locks.
        wanted: bool,
    },
    /// Coordinator to participant: the outcome of a transaction.
    Outcome {
        /// The participant's group.
        group: u32,
        /// The decided transaction.
        txn: Txn,
        /// The commit timestamp, or an abort.
        end: End,
    },
    /// Coordinator to client: the outcome of a transaction.
    Answer {
        /// The decided transaction.
        txn: Txn,
        /// The commit timestamp, or the reason for the abort.
        end: Result<Stamp, Reason>,
        /// The duration of the commit wait, in nanoseconds.
        waited: Time,
    },
    /// Client to server: a lock-free read.
    Query {
        /// The keys' group.
        group: u32,
        /// The keys and the timestamp.
        query: Arc<Query>,
    },
    /// Server to client: the result of a lock-free read.
    Seen(Arc<QueryResponse>),
    /// Server to client: the read's timestamp is so old that its versions were garbage collected.
    Gone {
        /// The client's ID for the read.
        number: u64,
    },
    /// Server to client: a key range has moved to another group.
    Moved(Arc<Move>),
    /// Leader to the leader of another group: a key range with all its versions, which that group now owns.
    Adopt(Arc<Taken>),
    /// The acknowledgement of [`Msg::Adopt`], sent once the range is logged.
    Adopted {
        /// The group that gave up the range.
        group: u32,
        /// The timestamp of the move.
        at: Stamp,
    },
    /// Replica to leader: a request to advance the safe time, because a read is waiting.
    Behind {
        /// The replica's group.
        group: u32,
        /// The timestamp of the waiting read.
        stamp: Stamp,
    },
}

/// A timer of a server, a client or a time master.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// A Raft timer in the given group.
    Raft(u32, raft::Timer),
    /// A TrueTime timer.
    Time(truetime::Timer),
    /// The timestamp that this group's replica is waiting for should have passed.
    Passed(u32),
    /// The group's leader advances the safe time.
    Promise(u32),
    /// The group's first replica starts the initial election.
    First(u32),
    /// The server checks for stalled transactions.
    Sweep,
    /// The client retransmits unanswered requests, and sends keepalives.
    Retry,
    /// The backoff before the transaction attempt with this sequence number has ended.
    Backoff(u64),
}

/// An operation that the user invokes on a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Call {
    /// On a client: runs a read-write transaction.
    Run {
        /// The transaction's operations, in order.
        ops: Vec<Op>,
    },
    /// On a client: runs a read-only transaction at the current time.
    Read {
        /// The keys to read.
        keys: Vec<Arc<str>>,
    },
    /// On a client: runs a snapshot read at a given timestamp.
    Snapshot {
        /// The keys to read.
        keys: Vec<Arc<str>>,
        /// The timestamp of the snapshot.
        at: ReadTimestamp,
    },
    /// On a client: begins an interactive transaction, which the user drives call by call.
    Begin,
    /// On a client: reads a key in an interactive transaction.
    Get {
        /// The transaction's number, from [`Reply::Begun`].
        txn: u64,
        /// The key to lock and read.
        key: Arc<str>,
    },
    /// On a client: commits an interactive transaction.
    Commit {
        /// The transaction's number, from [`Reply::Begun`].
        txn: u64,
        /// All of the transaction's operations in order, including the earlier reads.
        ops: Vec<Op>,
    },
    /// On a client: aborts an interactive transaction.
    Rollback {
        /// The transaction's number, from [`Reply::Begun`].
        txn: u64,
    },
    /// On a group's leader: transfers leadership to another replica.
    HandOver {
        /// The group whose leader changes.
        group: u32,
        /// The new leader.
        to: NodeId,
    },
    /// On a group's leader: moves the range that contains `key` to group `to`. If `to` is the same group,
    /// splits the range at `key` instead.
    Move {
        /// The group that owns the range.
        group: u32,
        /// A key in the range.
        key: Arc<str>,
        /// The destination group.
        to: u32,
    },
    /// On a server: returns the state of its replica of a group, without side effects.
    Look {
        /// The group to inspect.
        group: u32,
        /// A key whose versions to include.
        #[serde(default)]
        key: Option<Arc<str>>,
    },
    /// On a server: evaluates one of the protocol's rules on hypothetical input.
    Consider {
        /// The rule and its input.
        question: RuleInput,
    },
}

/// The state of a replica, as returned by [`Call::Look`].
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ReplicaState {
    /// The safe time: no further write can get a timestamp at or below it.
    pub safe: Stamp,
    /// The granted locks. Empty on a follower.
    pub locks: Vec<(Txn, Arc<str>, Mode)>,
    /// The (waiter, blocker) pairs. Empty on a follower.
    pub waits: Vec<(Txn, Txn)>,
    /// The prepared transactions.
    pub prepared: Vec<InDoubt>,
    /// The versions of the requested key, oldest first.
    pub versions: Vec<Version>,
    /// The moves and splits of key ranges that involved this group.
    #[serde(default)]
    pub moves: Vec<Arc<Move>>,
}

/// A prepared transaction that is waiting for the coordinator's decision.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct InDoubt {
    /// The transaction's ID.
    pub txn: Txn,
    /// The coordinator's group.
    pub coordinator: u32,
    /// The prepare timestamp, a lower bound for the commit timestamp.
    pub stamp: Stamp,
    /// The time since the prepare timestamp, in nanoseconds.
    pub since: Time,
    /// The keys that the transaction has locked.
    pub keys: Vec<Arc<str>>,
}

/// The timestamp of a snapshot read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReadTimestamp {
    /// An absolute timestamp.
    Stamp(Stamp),
    /// This many nanoseconds before the client's `TT.now().latest`.
    Ago(Time),
}

/// The result of a [`Call`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// The transaction committed.
    Committed {
        /// The commit timestamp.
        stamp: Stamp,
        /// The participating groups, in the order in which the transaction first accessed them.
        groups: Arc<[u32]>,
        /// The coordinator's group.
        coordinator: u32,
        /// The duration of the commit wait, in nanoseconds.
        waited: Time,
        /// The transaction's reads and writes, in the format of a history.
        accesses: Value,
        /// The number of attempts, including the successful one.
        attempts: u32,
    },
    /// The transaction aborted and had no effect.
    Aborted {
        /// The reason for the last abort.
        reason: Reason,
        /// The reads and the intended writes of the last attempt, in the format of a history.
        accesses: Value,
        /// The number of attempts.
        attempts: u32,
    },
    /// The result of a read-only transaction or a snapshot read.
    Values {
        /// The timestamp at which the keys were read.
        stamp: Stamp,
        /// The values, in the order of the keys.
        values: Vec<Value>,
    },
    /// An interactive transaction has begun.
    Begun {
        /// The number that identifies the transaction in later calls.
        txn: u64,
    },
    /// The result of a read in an interactive transaction.
    Got {
        /// The key's value.
        value: Value,
    },
    /// The call has completed.
    Done,
    /// The result of [`Call::Look`].
    Looked(Box<ReplicaState>),
    /// The result of [`Call::Consider`].
    Considered {
        /// The rule's result.
        said: RuleOutput,
    },
    /// The call is invalid or could not be executed.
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
        assert!(size_of::<Msg>() <= 64, "{}", size_of::<Msg>());
    }
}
