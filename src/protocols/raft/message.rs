//! Raft's messages, timers, requests and responses.
use std::sync::Arc;

use distlab_components::store::{Answer, Op};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Bytes, Label, NodeId};

use super::config::ReadMode;
use super::log::{Command, Entries};

/// A Raft message. The network supplies the sender, which is the paper's `leaderId` or `candidateId`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// A candidate requests a vote.
    RequestVote {
        /// Candidate's term.
        term: u64,
        /// Index of candidate's last log entry.
        last_log_index: u64,
        /// Term of candidate's last log entry.
        last_log_term: u64,
    },
    /// Reply to `RequestVote` or `RequestVoteNow`.
    RequestVoteReply {
        /// The voter's term, for the candidate to update itself.
        term: u64,
        /// Whether the candidate has the vote.
        vote_granted: bool,
    },
    /// A leader replicates entries. Without entries, this is a heartbeat.
    AppendEntries {
        /// Leader's term.
        term: u64,
        /// Index of the entry immediately before the new ones.
        prev_log_index: u64,
        /// Term of that entry.
        prev_log_term: u64,
        /// Entries to store; none in a heartbeat.
        entries: Entries,
        /// The leader's commit index.
        leader_commit: u64,
        /// The leader's current heartbeat round. The reply echoes it.
        round: u32,
    },
    /// Reply to `AppendEntries`.
    AppendEntriesReply {
        /// The follower's term, for the leader to update itself.
        term: u64,
        /// Whether the follower had the entry before the new ones.
        success: bool,
        /// On success, the index up to which the logs now match. On rejection, the rejected `prev_log_index`.
        index: u64,
        /// On rejection, the last index at which the logs can match: the follower's last entry up to `index`
        /// whose term is at most `prev_log_term`.
        hint_index: u64,
        /// The term of that entry.
        hint_term: u64,
        /// The round of the request.
        round: u32,
    },
    /// A client submits a command.
    Request {
        /// The command, with its session identifier.
        command: Arc<Command>,
        /// Whether this is a retry, in which case the command may already be in the log.
        #[serde(default)]
        retry: bool,
    },
    /// A client requests a read that bypasses the log.
    Query {
        /// The index of the client's lane: a session that runs one operation at a time.
        lane: u32,
        /// The operation's sequence number in the lane.
        seq: u64,
        /// The way in which the read is served.
        mode: ReadMode,
        /// The read-only operation.
        op: Arc<Op>,
    },
    /// A server's response to a client.
    Response {
        /// The index of the client's lane: a session that runs one operation at a time.
        lane: u32,
        /// The operation's sequence number in the lane.
        seq: u64,
        /// The result or redirection.
        result: Response,
    },
    /// A server checks whether it would get a vote, before it increments its term.
    PreVote {
        /// The term that the sender would start.
        term: u64,
        /// Index of the sender's last log entry.
        last_log_index: u64,
        /// Term of the sender's last log entry.
        last_log_term: u64,
    },
    /// Reply to `PreVote`. Granting a pre-vote does not change the voter's state.
    PreVoteReply {
        /// The voter's term, for the pre-candidate to update itself.
        term: u64,
        /// The `term` of the request.
        asked: u64,
        /// Whether the server would get the vote.
        granted: bool,
    },
    /// A follower requests the index that it must apply before it serves a read.
    ReadIndex {
        /// The follower's id for the read.
        read: u64,
    },
    /// Reply to `ReadIndex`.
    ReadIndexReply {
        /// The follower's id for the read.
        read: u64,
        /// The read index, or `None` if the sender is not the leader.
        index: Option<u64>,
    },
    /// Leadership transfer: the receiver must start an election immediately.
    TimeoutNow {
        /// Leader's term.
        term: u64,
    },
    /// A `RequestVote` by the target of a leadership transfer. Voters handle it even if they have a live
    /// leader.
    RequestVoteNow {
        /// Candidate's term.
        term: u64,
        /// Index of candidate's last log entry.
        last_log_index: u64,
        /// Term of candidate's last log entry.
        last_log_term: u64,
    },
    /// A leader sends a chunk of a snapshot to a follower that needs compacted entries.
    InstallSnapshot {
        /// Leader's term.
        term: u64,
        /// Index of the last entry that the snapshot covers.
        last_included_index: u64,
        /// The next part of the serialized snapshot.
        chunk: Arc<Chunk>,
        /// The leader's current heartbeat round. The reply echoes it.
        round: u32,
    },
    /// Reply to `InstallSnapshot`.
    InstallSnapshotReply {
        /// The follower's term, for the leader to update itself.
        term: u64,
        /// Index of the last entry that the snapshot covers.
        last_included_index: u64,
        /// Number of bytes received, and so the offset of the next chunk. `u64::MAX` if the follower needs no
        /// more chunks.
        offset: u64,
        /// The round of the request.
        round: u32,
    },
    /// A client requests a read from any server that has applied `index` ([`ReadMode::Session`]).
    SessionQuery {
        /// The index of the client's lane: a session that runs one operation at a time.
        lane: u32,
        /// The operation's sequence number in the lane.
        seq: u64,
        /// The highest log index that the client has seen.
        index: u64,
        /// The read-only operation.
        op: Arc<Op>,
    },
}

/// A chunk of a serialized snapshot.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Chunk {
    /// Term of the last entry that the snapshot covers.
    pub last_included_term: u64,
    /// Byte offset of the chunk in the snapshot.
    pub offset: u64,
    /// The chunk's bytes. Empty in a probe for the follower's offset.
    pub data: Bytes,
    /// Whether this is the last chunk.
    pub done: bool,
}

/// The result of a client's request.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Response {
    /// The operation was executed with this result.
    Answer(Answer),
    /// The server is not the leader, or has lost leadership. The client should retry elsewhere.
    NotLeader {
        /// The server to try next, usually the current leader, if one is known.
        hint: Option<NodeId>,
    },
    /// Like `Answer`, with the log index. Sent by servers that have `tell_index`.
    Seen {
        /// The operation's result.
        answer: Answer,
        /// The index of the command's entry or, for a read, the applied index that it observed.
        index: u64,
    },
}

/// A timer of a server or client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// The election timeout of a follower or candidate.
    Election,
    /// The leader's next heartbeat is due.
    Heartbeat,
    /// The request of the client's lane (session) with this index has timed out.
    Retry(u32),
    /// The minimum election timeout has passed since the last message from the leader.
    Silence,
    /// The leader's periodic check that a quorum still responds (check-quorum) is due.
    Quorum,
    /// A leadership transfer has timed out.
    Transfer,
    /// A catch-up round of new servers has taken an election timeout.
    CatchUp,
    /// A follower's `ReadIndex` request has timed out.
    Forward,
    /// The next periodic snapshot is due.
    Compaction,
}

/// An external request to a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Call {
    /// To a client: executes an operation exactly once, retrying until a leader responds.
    Execute {
        /// The operation to apply to the state machine.
        op: Op,
    },
    /// To a server: replicates an operation, if the server is the leader.
    Propose {
        /// The operation to append to the log.
        op: Op,
    },
    /// To a server: replicates several operations at once. The response is that of the last.
    ProposeBatch {
        /// The operations to append to the log, in order.
        ops: Vec<Op>,
    },
    /// To a server: executes a read.
    Read {
        /// The read-only operation.
        op: Op,
        /// The way in which the read is served.
        mode: ReadMode,
    },
    /// To the leader: transfers leadership.
    Transfer {
        /// The server that should become leader.
        to: NodeId,
    },
    /// To a follower: forgets the current leader, so that the server grants votes and pre-votes immediately.
    ForgetLeader,
    /// To the leader: changes the cluster membership.
    ChangeMembership {
        /// The new voters.
        voters: Vec<NodeId>,
        /// The new learners, which receive the log but do not count toward quorums.
        #[serde(default)]
        learners: Vec<NodeId>,
        /// The kind of transition.
        #[serde(default)]
        way: Transition,
    },
    /// To the leader: leaves a joint configuration that was entered with [`Transition::Joint`].
    LeaveJoint,
    /// To a server: takes a snapshot now.
    Snapshot,
    /// To a server: discards the entries up to an index, which the snapshot must cover.
    Compact {
        /// The last index to discard.
        index: u64,
    },
}

/// The kind of transition from one configuration to another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Transition {
    /// Joint consensus. The joint configuration is left automatically once it is committed.
    #[default]
    Auto,
    /// Joint consensus. The joint configuration stays until [`Call::LeaveJoint`].
    Joint,
    /// A single-server change without a joint configuration. At most one voter may be added or removed.
    Simple,
}

/// The response to a [`Call`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// A client node's response: the operation was executed.
    Executed {
        /// The operation's result.
        answer: Answer,
    },
    /// A server's response: the operation is committed and applied, or the administrative call has succeeded.
    Done {
        /// The index of the entry or, for a read, the applied index that it observed.
        index: u64,
        /// The term of the entry or, for a read, the server's term.
        term: u64,
        /// The operation's result.
        answer: Answer,
    },
    /// The server is not the leader. The request had no effect.
    NotLeader {
        /// The server to try next, usually the current leader, if one is known.
        hint: Option<NodeId>,
    },
    /// The server has lost leadership and the outcome is unknown, usually because a new leader overwrote the
    /// entry on this server. The entry can still be committed if a server that has it is elected.
    Lost {
        /// The index of the entry.
        index: u64,
        /// The term of the entry.
        term: u64,
    },
    /// The request is invalid for this node or in its current state.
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
        assert!(size_of::<Msg>() <= 56, "{}", size_of::<Msg>());
    }
}
