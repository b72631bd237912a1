//! A replicated state machine some of whose replicas may lie.
//!
//! Notes, section 2.4 (failures of the worst kind); Castro and Liskov, *Practical Byzantine Fault Tolerance* (1999).
//!
//! # Invariants
//! 1. *SameRequests*: no two replicas carry out different requests under one number.
//! 2. *OnlyAsked*: what they carry out was asked by a client.
//!
//! They hold as long as fewer than a third of the replicas lie, because:
//! - any two quorums share a replica that does not lie, and that agrees to one thing in a view     (1: `Replica::accept`)
//! - a new primary proves what may have been carried out, and begins with that                     (1: `what_is_left`)
//! - a replica that comes up again still knows what it has agreed to                               (1: `disk.rs`)
//! - clients sign                                                                                  (2: `Request::is_genuine`)
//!
//! # A request among n replicas
//! ```text
//!  client --Request--> primary --PrePrepare--> backups --Prepare--> all --Commit--> all --Reply--> client
//!             1                    n - 1               (n - 1)^2        n(n - 1)          n
//! ```
//! That is 2n^2 - n + 1 messages and 5 delays. A quorum is more than half of all replicas and those that may lie together: with
//! n = 3f + 1 that is 2f + 1, for other n it is more.
//!
//! # Deviations
//! - Signatures are modelled: see `proof.rs`.
//! - Before a replica asks for another primary, it says once more what it has said, for messages that got lost.
//! - A replica keeps what it has agreed to on its disk, so a crash is no lie. The paper has no disks.
//! - A checkpoint copies and hashes the whole state, where the paper has copy-on-write and incremental digests. To bound the
//!   cost per request, the interval between checkpoints grows with a large state: see `Config::interval`.
//! - Reads are requests like others.
mod client;
mod config;
mod disk;
mod invariants;
mod message;
mod missed;
mod proof;
mod replica;
mod views;

pub use client::Client;
pub use config::{Config, Faces, Mutant};
pub use disk::{Disk, Slot, View, Write};
use distlab_components::store::{MachineKind, Op};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, OpId, Operation, Outcome, Protocol, Request as Wanted, Status, by_role};
pub use invariants::{INVARIANTS, Monitor};
pub use message::{
    Call, Certificate, Missed, Msg, NewView, Proposal, Reply, Request, Stable, Timer, ViewChange, digest,
};
pub use proof::{Proof, Proofs, Said};
pub use replica::{Replica, Votes};

/// A node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(clippy::large_enum_variant)] // there are few nodes
pub enum Node {
    /// One that keeps a copy of the state.
    Server(Replica),
    /// One that asks them.
    Client(Client),
}

impl Protocol for Node {
    type Msg = Msg;
    type Timer = Timer;
    type Call = Call;
    type Reply = Reply;
    type Disk = Disk;
    type Monitor = Monitor;

    by_role!([on_start, on_message, on_timer](Server, Client));
    fn on_call(&mut self, cx: &mut Cx<'_, Self>, op: OpId, Call::Execute { op: what }: Call) {
        match self {
            Self::Client(client) => client.begin(cx, op, what),
            Self::Server(_) => cx.reply_at_once(op, Reply::Refused { reason: "not a client".into() }),
        }
    }

    fn status(&self, _: &Disk) -> Status {
        match self {
            Self::Server(replica) => replica.status(),
            Self::Client(client) => client.status(),
        }
    }
    fn calls_out(&self) -> bool {
        matches!(self, Self::Server(replica) if matches!(replica.config.machine, MachineKind::Custom(_)))
    }
    fn compose(&self, request: &Wanted) -> Option<Call> {
        match self {
            Self::Client(_) => Some(Call::Execute { op: Op::compose(request)? }),
            Self::Server(_) => None,
        }
    }
    fn describe(Call::Execute { op }: &Call, reply: Option<&Reply>) -> Operation {
        let answer = reply.and_then(|reply| match reply {
            Reply::Executed { answer } => Some(answer),
            Reply::Refused { .. } => None,
        });
        op.describe(answer)
    }
    fn outcome(reply: &Reply) -> Outcome {
        match reply {
            Reply::Executed { answer } => answer.outcome(),
            Reply::Refused { .. } => Outcome::Fail,
        }
    }
}
