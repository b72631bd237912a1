//! Dynamo: a leaderless, eventually consistent key-value store that stays writable during failures.
//!
//! Sources: DeCandia et al., *Dynamo: Amazon's Highly Available Key-value Store* (2007), and the lecture
//! notes, section 2.12. Details that the paper leaves open follow Cassandra and Riak.
//!
//! ```text
//!  client --Ask--> coordinator --Store / Read--> the other owners       N owners: 2N messages, 4 delays
//!         <--Told--            <--Stored / Holds--                      (2 if one answer is enough)
//! ```
//! There is no master. Every node computes the N *owners* of a key, the first nodes of its preference list,
//! by consistent hashing (`ring`), and detects unreachable nodes by timeouts (`reach`). A write is
//! acknowledged when W nodes have stored it, and a read returns when R nodes have responded. Writes for
//! unreachable owners are stored on other nodes as hints (`hints`). Concurrent writes are kept as siblings
//! until a client merges them ([`versions`](distlab_components::versions)).
//!
//! # Invariants
//! | | invariant | meaning |
//! |---|---|---|
//! | 1 | `OnlyCoveredGo` | a replica drops a version only if it stores another version whose writer had seen it |
//! | 2 | `HintsKept` | a hint is dropped only if its owner has the data, or the hint window has expired |
//! | 3 | `TreesEqualStore` | the Merkle trees match the disk for every key that is not marked dirty |
//! | 4 | `NamesOnce` | no two writes to a key have the same dot |
//! | 5 | `AnsweredKept` | an acknowledged write is on W disks, and stays there when a node crashes |
//! | 6 | `TombstonesKept` | a tombstone is removed only if no member has an older version in a replica or hint |
//! | 7 | `RingsMeet` | every server writes to each ring that another server reads from |
//!
//! They hold because of these rules. Each names the invariant that it protects, and the code that enforces
//! it:
//! - A context lists exactly the versions that were read, and a write replaces only those (1:
//!   `components/versions`).
//! - A retried write is recognized by its request ID, whichever node accepted it (1: `components/versions`).
//! - An owner acknowledges the versions that it received, and a hint that has changed since is kept (2:
//!   `server/handoff.rs`).
//! - Every write to a replica marks its key dirty (3: `server/mod.rs`).
//! - A dot is durable on the node that issues it before it is sent to other nodes (4: `server/writes.rs`).
//! - A node that forgets which dots it has issued continues as a new actor (4: `server/mod.rs`).
//! - A node counts once toward a quorum, and acknowledges only durable writes (5: `server/writes.rs`).
//! - A tombstone is removed when all owners have it and no member has a hint for its key (6:
//!   `server/tombstones.rs`).
//! - A member takes the next step of a membership change only when all members have taken the previous one
//!   (7: `members.rs`).
//!
//! Invariant 1 does not hold with vector clocks or timestamps, which can lose updates.
//!
//! # States of a joining member
//! ```text
//!  outside --Change--> announced --all members know--> fetching --all have fetched--> serving reads
//!                                                                                          |
//!                                                  owner <--all read from the new ring-----'
//! ```
//! `members` explains how these steps keep the quorums of any two nodes intersecting.
//!
//! # Deviations from the paper
//! - Versions use dots instead of plain vector clocks, which lose updates of clients that write through the
//!   same node.
//! - Gossip spreads only membership, as in the paper. In the lecture notes it also spreads failures.
//! - Clients know the ring, but always send requests to a coordinator and never contact a quorum themselves.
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
mod sharded_map;
mod table;

pub use client::Client;
pub use config::{Config, Coordinator, Hints, Mutant, Quorum, Repair};
pub use disk::{Disk, Hint, Record, Refusals, Write};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{
    Access, NodeId, Operation, Outcome, Part, Protocol, Request, StateRecorder, Status, Value, by_role,
};
pub use invariants::Monitor;
pub use message::{
    Answer, Call, ClientRequest, MerkleNode, Msg, Packet, Reply, RequestKind, RequestOptions, Timer,
};
pub use ring::{Member, Plan, Ring, RingKey};
pub use server::Server;
pub use sharded_map::ShardedMap;
use smallvec::SmallVec;
pub use table::{Key, Table};

use crate::gossip;

/// A short list of nodes, usually no longer than the replication factor.
pub type Nodes = SmallVec<[NodeId; 4]>;

/// A Dynamo node: a server or a client.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(clippy::large_enum_variant)] // there are few nodes, and most are servers
pub enum Node {
    /// A node that stores replicas and coordinates requests.
    Server(Server),
    /// A node that sends requests to the servers.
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
    fn trace_state(&self, disk: &Disk, recorder: &mut StateRecorder<'_>) {
        if let Self::Server(server) = self {
            server.trace_state(disk, recorder);
        }
    }
    fn compose(&self, request: &Request) -> Option<Call> {
        let (Self::Client(_), true) = (self, request.others.is_empty()) else { return None };
        let (key, manner) =
            (request.key.clone(), RequestOptions { brief: true, ..RequestOptions::default() });
        let value = Some(request.value.clone());
        match request.kind {
            Access::Read => Some(Call::Get { key, manner }),
            Access::Update | Access::Insert => Some(Call::Put { key, value, context: None, manner }),
            Access::ReadModifyWrite => Some(Call::Update { key, value, manner }),
            Access::Delete => Some(Call::Put { key, value: None, context: None, manner }),
            Access::Scan | Access::Transfer | Access::Only(_) | Access::Cas | Access::Txn => None,
        }
    }
    /// Returns the last of the siblings that were read, since a caller expects one value.
    fn result(call: &Call, reply: &Reply) -> Value {
        let read = match (call, reply) {
            (_, Reply::Got { values, .. }) => values.last(),
            (Call::Update { .. }, Reply::Put { replaced, .. }) => replaced.last(),
            _ => None,
        };
        read.cloned().unwrap_or_default()
    }

    fn describe(call: &Call, reply: Option<&Reply>) -> Operation {
        let list = |values: &[Value]| values.iter().cloned().collect::<Value>();
        let (mut result, mut written) = (Value::Null, Value::Null);
        match reply {
            Some(Reply::Got { values, .. }) => result = list(values),
            Some(Reply::Put { replaced, value, .. }) => {
                (result, written) = (list(replaced), value.clone().unwrap_or_default());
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
            // The update found nothing to merge, so it only read.
            Call::Update { key, .. } if matches!(reply, Some(Reply::Got { .. })) => {
                of("read", key, Value::Null, result)
            }
            Call::Update { key, value, .. } => of("write", key, value.clone().unwrap_or(written), result),
            Call::Change { .. }
            | Call::Send { .. }
            | Call::Reap { .. }
            | Call::Compare { .. }
            | Call::Owners { .. } => {
                Operation { kind: distlab_sim::label(call).into(), ..Operation::default() }
            }
        }
    }
    fn weight(msg: &Msg) -> Option<u64> {
        msg.size_with_siblings()
    }
    fn outcome(reply: &Reply) -> Outcome {
        match reply {
            Reply::Got { .. } | Reply::Put { .. } | Reply::Owners { .. } | Reply::Done => Outcome::Ok,
            Reply::Unavailable { spread: true, .. } => Outcome::Info,
            Reply::Unavailable { .. } | Reply::Refused { .. } => Outcome::Fail,
        }
    }
}
