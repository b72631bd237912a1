//! What the nodes say, and what they can be asked.
use std::sync::Arc;

use distlab_components::commitment::Txn;
use distlab_components::locks::Mode;
use distlab_components::program::{Op, Reason};
use distlab_components::store::tablet::{End, Move, Owner, Stamp, Taken, Version, Writes};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Label, NodeId, Time, Value};

use super::rules::{Question, Said};
use crate::raft;
use crate::truetime;

/// Keys, shared by whoever needs them.
pub type Keys = Arc<[Arc<str>]>;

/// What shows that locks were given by this leader, and not lost since.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Ticket {
    /// The leader's term.
    pub term: u64,
    /// Its number for the transaction.
    pub number: u64,
}

impl Ticket {
    /// Why the locks are gone, at the leader of a term: its own only give way, to older transactions.
    pub(super) fn gone(self, term: u64) -> Reason {
        if self.term == term { Reason::Wounded } else { Reason::Lost }
    }
}

/// The part of a transaction that one group has to do with, when its client wants to commit.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Share {
    /// The group that decides.
    pub coordinator: u32,
    /// Who leads it, as far as the client knows.
    pub leader: Option<NodeId>,
    /// All groups that take part.
    pub groups: Arc<[u32]>,
    /// What it has read here.
    pub reads: Keys,
    /// What it writes here.
    pub writes: Arc<Writes>,
    /// Its locks on what it has read.
    pub ticket: Option<Ticket>,
}

/// A key that a transaction has read, and keeps others from writing.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Held {
    /// Which transaction.
    pub txn: Txn,
    /// Which of its reads.
    pub step: u32,
    /// The group.
    pub group: u32,
    /// What shows the lock later.
    pub ticket: Ticket,
    /// What the key holds.
    pub value: Value,
}

/// A read without locks.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Query {
    /// The client's number for it.
    pub number: u64,
    /// What to read.
    pub keys: Keys,
    /// When; none: at the group's last commit.
    pub at: Option<Stamp>,
    /// Whether any replica may answer, once its safe time has come.
    pub anywhere: bool,
}

/// The answer to it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Seen {
    /// The client's number for it.
    pub number: u64,
    /// The group.
    pub group: u32,
    /// When it was so.
    pub stamp: Stamp,
    /// What the keys held.
    pub values: Vec<Value>,
}

/// A message.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Msg {
    /// Between the replicas of a group.
    Raft {
        /// Raft's message.
        msg: raft::Msg,
        /// The group.
        group: u32,
    },
    /// To and from a time master.
    Time(truetime::Msg),
    /// Client to server: who leads which group? It wants to know of changes, too.
    Who,
    /// Server to client: it leads these groups, each in this term.
    Leads {
        /// Which.
        groups: Arc<[(u32, u64)]>,
    },
    /// Client to leader: a transaction reads a key, and nobody may write it meanwhile.
    Lock {
        /// The group.
        group: u32,
        /// Which transaction.
        owner: Owner,
        /// Which of its reads.
        step: u32,
        /// The key.
        key: Arc<str>,
    },
    /// Leader to client: it has the lock.
    Held(Arc<Held>),
    /// Leader to client: the transaction has no locks here, or no longer.
    Refused {
        /// Which transaction.
        txn: Txn,
        /// Why.
        reason: Reason,
    },
    /// Client to leader: the transaction is still under way.
    Alive {
        /// The group.
        group: u32,
        /// Which transaction.
        txn: Txn,
    },
    /// Client to leader: the transaction is over without a commit.
    Release {
        /// The group.
        group: u32,
        /// Which transaction.
        txn: Txn,
    },
    /// Client to every leader that takes part: the transaction is to commit.
    Commit {
        /// The group.
        group: u32,
        /// Which transaction.
        owner: Owner,
        /// Its part here.
        share: Arc<Share>,
    },
    /// Participant to coordinator: it is prepared, with this stamp, or cannot commit.
    Vote {
        /// The coordinator's group.
        group: u32,
        /// The participant's.
        of: u32,
        /// Which transaction.
        txn: Txn,
        /// The stamp, or why not.
        vote: Result<Stamp, Reason>,
    },
    /// Participant to coordinator: what has become of a transaction that is prepared here?
    Inquire {
        /// The coordinator's group.
        group: u32,
        /// The participant's.
        of: u32,
        /// Which transaction.
        txn: Txn,
        /// The stamp with which it is prepared.
        stamp: Stamp,
        /// Whether an older one waits for its locks.
        wanted: bool,
    },
    /// Coordinator to participant: how a transaction ended.
    Outcome {
        /// The participant's group.
        group: u32,
        /// Which transaction.
        txn: Txn,
        /// How.
        end: End,
    },
    /// Coordinator to client: how a transaction ended.
    Answer {
        /// Which transaction.
        txn: Txn,
        /// With which stamp, or why not.
        end: Result<Stamp, Reason>,
        /// How long it waited for the clock.
        waited: Time,
    },
    /// Client to server: what did keys hold?
    Query {
        /// The group.
        group: u32,
        /// The read.
        query: Arc<Query>,
    },
    /// Server to client: this.
    Seen(Arc<Seen>),
    /// Server to client: nobody knows any more.
    Gone {
        /// The client's number for the read.
        number: u64,
    },
    /// Server to client: keys belong to another group.
    Moved(Arc<Move>),
    /// Leader to leader of another group: keys belong there from now on.
    Adopt(Arc<Taken>),
    /// The answer: they are there.
    Adopted {
        /// The group that had them.
        group: u32,
        /// When it has given them away.
        at: Stamp,
    },
    /// Replica to leader: somebody wants to read at a time that is not safe yet.
    Behind {
        /// The group.
        group: u32,
        /// Which time.
        stamp: Stamp,
    },
}

/// A timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// Raft's, in a group.
    Raft(u32, raft::Timer),
    /// The clock's.
    Time(truetime::Timer),
    /// A time that somebody waits for in a group may have passed.
    Passed(u32),
    /// A leader promises that nothing earlier comes.
    Promise(u32),
    /// The first of a group's replicas runs for leader.
    First(u32),
    /// A server asks what has become of the transactions that it knows.
    Sweep,
    /// A client asks again for what has not been answered.
    Retry,
    /// A client may try a transaction again.
    Backoff(u64),
}

/// What a node can be asked.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Call {
    /// Of a client: to carry out a transaction.
    Run {
        /// Its operations, in order.
        ops: Vec<Op>,
    },
    /// Of a client: to read keys as they are now.
    Read {
        /// Which.
        keys: Vec<Arc<str>>,
    },
    /// Of a client: to read keys as they were.
    Snapshot {
        /// Which.
        keys: Vec<Arc<str>>,
        /// When.
        at: When,
    },
    /// Of a client: to begin a transaction that goes step by step.
    Begin,
    /// Of a client: to read a key in such a transaction.
    Get {
        /// Which transaction, as `Begin` was answered.
        txn: u64,
        /// The key.
        key: Arc<str>,
    },
    /// Of a client: to commit such a transaction.
    Commit {
        /// Which.
        txn: u64,
        /// All of its operations, in order.
        ops: Vec<Op>,
    },
    /// Of a client: to give such a transaction up.
    Rollback {
        /// Which.
        txn: u64,
    },
    /// Of a server that leads a group: to have another one lead it.
    HandOver {
        /// The group.
        group: u32,
        /// Who is to lead.
        to: NodeId,
    },
    /// Of a server that leads a group: to give the range that a key is in to another group; or, if that is the same, to have
    /// a range begin there.
    Move {
        /// The group.
        group: u32,
        /// The key.
        key: Arc<str>,
        /// Whose it is to be.
        to: u32,
    },
    /// Of a server: what it knows of a group. Nothing changes by that.
    Look {
        /// The group.
        group: u32,
        /// A key whose versions are of interest.
        #[serde(default)]
        key: Option<Arc<str>>,
    },
    /// Of a server: what the rules say of a made-up situation.
    Consider {
        /// Which.
        question: Question,
    },
}

/// What a server knows of a group.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Look {
    /// Up to when nothing more can come.
    pub safe: Stamp,
    /// Who has which lock, if it leads.
    pub locks: Vec<(Txn, Arc<str>, Mode)>,
    /// Who waits for whom, if it leads.
    pub waits: Vec<(Txn, Txn)>,
    /// What is prepared.
    pub prepared: Vec<InDoubt>,
    /// The versions of the key, oldest first.
    pub versions: Vec<Version>,
    /// The ranges that have left, come, or been cut.
    #[serde(default)]
    pub moves: Vec<Arc<Move>>,
}

/// A transaction that waits for its coordinator.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct InDoubt {
    /// Which.
    pub txn: Txn,
    /// The group that decides.
    pub coordinator: u32,
    /// Its stamp will be no less.
    pub stamp: Stamp,
    /// For how long it has waited.
    pub since: Time,
    /// The keys that it keeps locked.
    pub keys: Vec<Arc<str>>,
}

/// Which past.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum When {
    /// That of a time.
    Stamp(Stamp),
    /// So long ago, in nanoseconds.
    Ago(Time),
}

/// What the asker is told.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// All of the transaction took effect.
    Committed {
        /// When.
        stamp: Stamp,
        /// The groups that took part, in the order in which the transaction came to them.
        groups: Arc<[u32]>,
        /// The one that decided.
        coordinator: u32,
        /// How long it waited for the clock, in nanoseconds.
        waited: Time,
        /// What was read and written, as a history shows it.
        accesses: Value,
        /// How many attempts it took.
        attempts: u32,
    },
    /// Nothing of it took effect.
    Aborted {
        /// Why.
        reason: Reason,
        /// What was read and would have been written, as a history shows it.
        accesses: Value,
        /// How many attempts there were.
        attempts: u32,
    },
    /// What keys hold, or held.
    Values {
        /// When.
        stamp: Stamp,
        /// What, in the order of the keys.
        values: Vec<Value>,
    },
    /// A transaction that goes step by step has begun.
    Begun {
        /// Its number.
        txn: u64,
    },
    /// What a key holds for such a transaction.
    Got {
        /// What.
        value: Value,
    },
    /// It is done.
    Done,
    /// What a server knows of a group.
    Looked(Box<Look>),
    /// What the rules say.
    Considered {
        /// What.
        said: Said,
    },
    /// The question makes no sense here.
    Refused {
        /// Why.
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
