//! Spanner: transactions over groups of replicas, in the order of real time.
//!
//! Notes, section 2.13; Corbett et al., *Spanner: Google's Globally-Distributed Database* (2012).
//!
//! Keys belong to groups. Each group is a Raft, lifted once on each of its servers; its log drives a
//! [`Tablet`](distlab_components::store::Tablet). A transaction locks what it reads at the leaders, and commits in one group or
//! by two-phase commit over several, with a stamp that everybody's clock has passed when it is answered. So whoever reads at
//! a time reads what was true then, without locks, at any replica.
//!
//! # Invariants
//! 1. *StampsRise*: the stamps that a group's leaders give rise along its log.
//! 2. *ExternalConsistency*: a commit that begins after another one has ended has the larger stamp.
//! 3. *ReadsStand*: nobody reads at a time what later gains a version of that time or before.
//! 4. *PreparedLocked*: who is prepared has all its locks, whoever leads.
//! 5. *DecidedOnce*: a transaction ends in the same way everywhere.
//!
//! And Raft's, in each group. They hold because:
//! - a stamp is above all that its leader has given or written, and all that it is prepared for     (1, 2: `rules.rs`)
//! - a commit is answered, and its locks go, when it is in the log and its stamp has passed         (2: `server/committing.rs`)
//! - a replica shows nothing whose stamp has not passed, nor at a time that is not safe             (2, 3: `server/reading.rs`)
//! - a leader promises times only within its lease, and leaves when its last stamp has passed       (1, 3: `server/reading.rs`)
//! - a new leader serves when it knows all that is committed, and has locked what is prepared       (4: `server/office.rs`)
//! - read locks count only in the term in which they were given                                    (`server/locking.rs`)
//! - what is prepared gives way to nobody                                                          (4: `server/locking.rs`)
//! - who asks about a transaction that nobody decides has its abort written first                  (5: `server/committing.rs`)
//! - a range of keys goes to another group when nobody has a lock in it, and stamps go on rising    (2, 3: `server/moving.rs`)
//!
//! The states of a transaction stand in `server/office.rs` and `client/transacting.rs`.
//!
//! # Deviations
//! - A client that has no answer sends its commit message again: its coordinator takes that for a question, if it has decided.
//! - Read-only transactions ask leaders, and only reads of the past go to the nearest replica.
//! - An older transaction that waits for one that is prepared has its coordinator asked, who aborts it if votes are missing:
//!   the paper leaves open what ends such a circle.
//! - A range of keys moves with all its versions at once, by records in the logs of both groups; the paper copies most of it
//!   beforehand.
//! - The first replica of each group runs for leader as soon as all are up: nobody can have a lease yet.
mod client;
mod clock;
mod config;
mod disk;
mod invariants;
mod message;
mod rules;
mod server;

pub use client::{Client, Leader, Work};
pub use clock::Clock;
pub use config::{Config, Mutant};
pub use disk::{Disk, Write};
use distlab_components::program::Op;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{
    Access, Believed, Cx, NodeId, OpId, Operation, Outcome, Part, Protocol, Reading, Request, Status, Value,
};
pub use invariants::Monitor;
pub use message::{Call, Held, InDoubt, Keys, Look, Msg, Query, Reply, Seen, Share, Ticket, Timer, When};
pub use rules::{Asked, LockStep, Question, Said, asked, commit_stamp};
pub use server::{Group, Member, Office, Server, Shown, Stage, Votes};

use crate::truetime;

/// A node of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(clippy::large_enum_variant)] // there are few nodes
pub enum Node {
    /// One that has replicas of groups.
    Server(Server),
    /// One that runs transactions.
    Client(Client),
    /// A time master.
    Master(truetime::Node),
}

const MASTER: Part<Node, truetime::Node> = Part {
    msg: Msg::Time,
    timer: Timer::Time,
    reply: |_| Reply::Done,
    disk: |disk| &mut disk.nothing,
    write: |()| Write::Incarnation(0), // it writes nothing
};

impl Protocol for Node {
    type Msg = Msg;
    type Timer = Timer;
    type Call = Call;
    type Reply = Reply;
    type Disk = Disk;
    type Monitor = Monitor;

    fn on_start(&mut self, cx: &mut Cx<'_, Self>) {
        match self {
            Self::Server(server) => server.on_start(cx),
            Self::Client(client) => client.on_start(cx),
            Self::Master(master) => cx.lift(&MASTER, |cx| master.on_start(cx)),
        }
    }
    fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Msg) {
        match (self, msg) {
            (Self::Server(server), msg) => server.on_message(cx, from, msg),
            (Self::Client(client), msg) => client.on_message(cx, from, msg),
            (Self::Master(master), Msg::Time(msg)) => cx.lift(&MASTER, |cx| master.on_message(cx, from, msg)),
            (Self::Master(_), _) => cx.note("request to a time master", 0),
        }
    }
    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, timer: Timer) {
        match (self, timer) {
            (Self::Server(server), timer) => server.on_timer(cx, timer),
            (Self::Client(client), timer) => client.on_timer(cx, timer),
            (Self::Master(master), Timer::Time(timer)) => cx.lift(&MASTER, |cx| master.on_timer(cx, timer)),
            (Self::Master(_), _) => {}
        }
    }
    fn on_call(&mut self, cx: &mut Cx<'_, Self>, op: OpId, call: Call) {
        match self {
            Self::Server(server) => server.on_call(cx, op, call),
            Self::Client(client) => client.on_call(cx, op, call),
            Self::Master(_) => cx.reply_at_once(op, Reply::Refused { reason: "a time master".into() }),
        }
    }
    fn status(&self, _: &Disk) -> Status {
        match self {
            Self::Server(server) => server.status(),
            Self::Client(client) => client.status(),
            Self::Master(master) => master.status(&()),
        }
    }
    fn time(&self, reading: Reading) -> Believed {
        let now = match self {
            Self::Server(server) => server.clock.now(reading),
            Self::Client(client) => client.clock.now(reading),
            Self::Master(master) => master.now(reading),
        };
        match now {
            Some(now) => Believed {
                time: now.earliest().saturating_add_unsigned(now.commit_wait() / 2),
                within: Some(now.epsilon()),
            },
            None => Believed { time: reading, within: None },
        }
    }
    fn compose(&self, request: &Request) -> Option<Call> {
        let Self::Client(_) = self else { return None };
        if request.kind == Access::Read {
            let keys = [&request.key].into_iter().chain(request.others.iter()).cloned().collect();
            return Some(Call::Read { keys });
        }
        Some(Call::Run { ops: Op::compose(request)? })
    }
    fn describe(call: &Call, reply: Option<&Reply>) -> Operation {
        let (kind, argument) = match call {
            Call::Run { ops } | Call::Commit { ops, .. } => ("txn", ops.iter().map(Op::planned).collect()),
            Call::Read { keys } => ("txn", seen(keys, &[])),
            Call::Snapshot { keys, .. } => ("snapshot", seen(keys, &[])),
            Call::Begin => ("begin", Value::Null),
            Call::Get { key, .. } => ("get", key.clone().into()),
            Call::Rollback { .. } => ("rollback", Value::Null),
            Call::HandOver { .. } => ("hand_over", Value::Null),
            Call::Move { key, .. } => ("move", key.clone().into()),
            Call::Look { .. } => ("look", Value::Null),
            Call::Consider { .. } => ("consider", Value::Null),
        };
        let result = match (call, reply) {
            (_, Some(Reply::Committed { accesses, .. } | Reply::Aborted { accesses, .. })) => {
                accesses.clone()
            }
            (Call::Read { keys } | Call::Snapshot { keys, .. }, Some(Reply::Values { values, .. })) => {
                seen(keys, values)
            }
            _ => Value::Null,
        };
        let stamp = match reply {
            Some(Reply::Committed { stamp, .. } | Reply::Values { stamp, .. }) => Some(*stamp),
            _ => None,
        };
        Operation { kind: kind.into(), argument, result, stamp, ..Operation::default() }
    }
    fn outcome(reply: &Reply) -> Outcome {
        match reply {
            Reply::Aborted { .. } | Reply::Refused { .. } => Outcome::Fail,
            _ => Outcome::Ok,
        }
    }
}

/// What was read, as a history shows it.
fn seen(keys: &[std::sync::Arc<str>], values: &[Value]) -> Value {
    let value = |at: usize| values.get(at).cloned().unwrap_or_default();
    let one = |(at, key): (usize, &std::sync::Arc<str>)| {
        [Value::from("r"), key.clone().into(), value(at)].into_iter().collect()
    };
    keys.iter().enumerate().map(one).collect()
}
