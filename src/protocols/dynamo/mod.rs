//! Dynamo: a key-value store that takes every write, and what that costs.
//!
//! Notes, section 2.12; DeCandia et al., *Dynamo: Amazon's Highly Available Key-value Store* (2007). Cassandra and Riak for what the
//! paper leaves open.
//!
//! ```text
//!  client --Ask--> coordinator --Store / Read--> the other owners       N owners: 2N messages, 4 delays
//!         <--Told--            <--Stored / Holds--                      (2 if one answer is enough)
//! ```
//! There is no master: every node finds out from the names of the members who owns a key (`ring`), and from silence whom it
//! cannot reach (`reach`). A write is answered when W nodes have it, a read when R have said what they have. Where owners
//! cannot be reached, others keep for them what they miss (`hints`). What was written without knowledge of each other stays
//! side by side until somebody merges it ([`versions`](distlab_components::versions)).
//!
//! # Invariants
//! | | invariant | |
//! |---|---|---|
//! | 1 | `OnlyCoveredGo` | a version goes from a copy only when another one is there whose writer had seen it |
//! | 2 | `HintsKept` | a hint goes only when its owner has what it says, or when it has been away for too long |
//! | 3 | `TreesEqualStore` | a tree says of every key what the disk says, unless the key is marked |
//! | 4 | `NamesOnce` | no two writes to a key have one name |
//! | 5 | `AnsweredKept` | what a client was told is written is on W disks, and stays there when a node crashes |
//! | 6 | `TombstonesKept` | a deletion is forgotten only when no member has a copy or a hint from before it |
//! | 7 | `RingsMeet` | from whatever ring one server reads, all others write to that |
//!
//! They hold because:
//! - a context says exactly what was seen, and a version replaces no more than that            (1: `machines/versions`)
//! - an owner says what it has taken, and a hint that has changed since stays                   (2: `server/handoff.rs`)
//! - every write to a copy marks its key                                                        (3: `server/mod.rs`)
//! - a name is on the disk of who gives it before others hear of it                            (4: `server/writes.rs`)
//! - a write that its client asks for again is known by its request, whoever has taken it        (1: `machines/versions`)
//! - a node that forgets which names it has given goes on under another                         (4: `server/mod.rs`)
//! - a node counts once, and acknowledges what is on its disk                                   (5: `server/writes.rs`)
//! - a tombstone is forgotten when all owners have it, and no member has a hint for its key     (6: `server/tombstones.rs`)
//! - a member goes one step further only when all have done the last one                        (7: `members.rs`)
//!
//! With vector clocks or timestamps the first does not hold: that is what they cost.
//!
//! # A member
//! ```text
//!  outside --Change--> fetches --all members know--> has a copy --all have theirs--> read from --all read from it--> owns
//! ```
//! How that goes without two views of the ring that have nothing to do with each other, `members` says.
//!
//! # Deviations from the paper
//! - Versions have dots, not vector clocks alone: the paper's clocks lose updates of clients that write through one node.
//! - Gossip is about members only, as in the paper; the notes also spread failures by it.
//! - A client knows the ring. It asks a coordinator, and never a quorum itself.
mod client;
pub mod config;
mod disk;
mod hints;
mod invariants;
pub mod members;
mod message;
pub mod reach;
pub mod ring;
mod server;
mod shelves;
mod table;

pub use client::Client;
pub use config::{Config, Coordinator, Hints, Mutant, Quorum, Repair};
pub use disk::{Disk, Hint, Record, Write};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Access, NodeId, Operation, Outcome, Part, Protocol, Request, Status, Value, by_role};
pub use invariants::Monitor;
pub use message::{Answer, Ask, Call, Manner, Msg, Packet, Reply, Spot, Timer, What};
pub use ring::{Member, Place, Plan, Ring};
pub use server::Server;
pub use shelves::Shelves;
use smallvec::SmallVec;
pub use table::{Key, Table};

use crate::gossip;

/// Some nodes: of a request, mostly no more than a key has owners.
pub type Nodes = SmallVec<[NodeId; 4]>;

/// A node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(clippy::large_enum_variant)] // there are few nodes, and nearly all are the large ones
pub enum Node {
    /// One that keeps copies.
    Server(Server),
    /// One that asks them.
    Client(Client),
}

const GOSSIP: Part<Node, gossip::Node<members::Topic, members::Fact>> = Part {
    msg: Msg::Gossip,
    timer: Timer::Gossip,
    reply: |()| Reply::Done,
    disk: |disk| &mut disk.nothing,
    write: |()| Write::Life(0, 0, 0),
};

impl Protocol for Node {
    type Msg = Msg;
    type Timer = Timer;
    type Call = Call;
    type Reply = Reply;
    type Disk = Disk;
    type Monitor = Monitor;

    by_role!([on_start, on_message, on_timer, on_call](Server, Client));

    fn status(&self, disk: &Disk) -> Status {
        match self {
            Self::Server(server) => server.status(disk),
            Self::Client(client) => client.status(),
        }
    }
    fn compose(&self, request: &Request) -> Option<Call> {
        let (Self::Client(_), true) = (self, request.others.is_empty()) else { return None };
        let (key, manner) = (request.key.clone(), Manner { brief: true, ..Manner::default() });
        let value = Some(request.value.clone());
        match request.kind {
            Access::Read => Some(Call::Get { key, manner }),
            Access::Update | Access::Insert => Some(Call::Put { key, value, context: None, manner }),
            Access::ReadModifyWrite => Some(Call::Update { key, value, manner }),
            Access::Scan | Access::Transfer | Access::Only(_) => None,
        }
    }
    fn describe(call: &Call, reply: Option<&Reply>) -> Operation {
        let list = |values: &[Value]| values.iter().cloned().collect::<Value>();
        let (mut result, mut made) = (Value::Null, Value::Null);
        match reply {
            Some(Reply::Got { values, .. }) => result = list(values),
            Some(Reply::Put { replaced, value, .. }) => {
                (result, made) = (list(replaced), value.clone().unwrap_or_default());
            }
            Some(Reply::Unavailable { replaced, .. }) if !matches!(call, Call::Get { .. }) => {
                result = list(replaced);
            }
            _ => {}
        }
        let of = |kind: &'static str, key: &std::sync::Arc<str>, argument: Value, result: Value| Operation {
            kind: kind.into(),
            key: key.clone().into(),
            argument,
            result,
            reads: kind == "read",
            stamp: None,
        };
        match call {
            Call::Get { key, .. } => of("read", key, Value::Null, result),
            Call::Put { key, value: Some(value), .. } => of("write", key, value.clone(), result),
            Call::Put { key, value: None, .. } => of("delete", key, Value::Null, result),
            // There was nothing to merge.
            Call::Update { key, .. } if matches!(reply, Some(Reply::Got { .. })) => {
                of("read", key, Value::Null, result)
            }
            Call::Update { key, value, .. } => of("write", key, value.clone().unwrap_or(made), result),
            Call::Change { .. }
            | Call::Send { .. }
            | Call::Reap { .. }
            | Call::Compare { .. }
            | Call::Owners { .. } => {
                Operation { kind: distlab_sim::label(call).into(), ..Operation::default() }
            }
        }
    }
    fn outcome(reply: &Reply) -> Outcome {
        match reply {
            Reply::Got { .. } | Reply::Put { .. } | Reply::Owners { .. } | Reply::Done => Outcome::Ok,
            Reply::Unavailable { spread: true, .. } => Outcome::Info,
            Reply::Unavailable { .. } | Reply::Refused { .. } => Outcome::Fail,
        }
    }
}
