//! The Google File System: large files in chunks, each on several servers, and one master who knows where.
//!
//! Notes, section 2.11, definitions 11.1 to 11.11 and figures 2.55 to 2.59; Ghemawat, Gobioff and Leung, *The Google File System*
//! (2003).
//!
//! ```text
//!  read    client --Lookup--> master --Located--> client --Read--> closest replica --Data--> client      4 messages, 4 delays
//!  write   client --Push--> replica --> replica --> ..., each --Pushed--> client,
//!          client --Commit--> primary --Apply--> the others --Applied--> primary --Done--> client  4R messages, R + 5 delays
//! ```
//! What nodes do stands where they are: `Client`, `Server`, `Master`. Chunks, leases and locations are for everybody who
//! wants to keep data close to where it is worked on: a protocol that lifts a server or a client talks to this one.
//!
//! # Invariants
//! | | invariant | |
//! |---|---|---|
//! | 1 | `OnePrimary` | nobody leads a chunk while somebody else does |
//! | 2 | `SameOrder` | changes of a chunk have the same outcome on all replicas |
//! | 3 | `AcknowledgedEverywhere` | what a client was told of is on every replica of the latest version |
//! | 4 | `OffsetsOnce` | no two records have a byte in common |
//! | 5 | `VersionsGrow` | every lease has a later version than the one before |
//! | 6 | `StaleNotServed` | clients are sent to replicas of the latest version only |
//! | 7 | `LoggedBeforeAnswered` | what a client was told rests on records that the master and its shadows have on disk, or most of them |
//! | 8 | `SnapshotUnchanged` | a chunk that several files share does not change |
//!
//! They hold because:
//! - a lease counts from when it was asked for, less what clocks may differ         (1: `server/mod.rs`)
//! - a change that was overtaken changes only what no later one has changed         (2: `server/changes.rs`)
//! - whoever goes on without somebody has a new version, which that one cannot have (3, 5, 6: `master/leases.rs`)
//! - master and shadows answer from committed records only: all shadows have them,
//!   or, with Raft, a majority of masters that cannot have elected another one yet  (7: `master/log.rs`, `master/elected.rs`)
//! - before a snapshot leases end, and shared chunks are copied before a write      (8: `master/lookups.rs`)
//!
//! # Deviations from the paper
//! - A version counts only once everybody who has it has said so, so a lost answer cannot leave a replica that is believed to have
//!   what it lacks (`master/leases.rs`).
//! - While a chunk is cloned nobody writes to it. The paper does not say what happens then.
//! - A shadow that is promoted begins a new epoch, which servers obey from then on. In the paper a new master process is started
//!   from the log.
mod client;
mod config;
mod disk;
mod invariants;
mod master;
mod message;
mod server;

pub use client::{Client, Landed};
pub use config::{Ack, Config, LogKind, Mutant, Push};
pub use disk::{Disk, Journal, Mark, Marks, Replica, Shelf, Write};
use distlab_components::store::files as names;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Operation, Outcome, Protocol, Request, Status, Value, by_role};
pub use invariants::Monitor;
pub use master::{Lease, Master};
pub use message::*;
pub use names::{Change, File, Handle, Known, Name, Names, Reason, Record, Trashed, Verb};
pub use server::{Lead, Role, Server};

/// What a message weighs beside its data, in bytes.
const HEADER: u64 = 64;

/// A node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(clippy::large_enum_variant)] // there are few masters
pub enum Node {
    /// The master, or a shadow.
    Master(Master),
    /// A chunkserver.
    Server(Server),
    /// One that reads and writes files.
    Client(Client),
}

impl Protocol for Node {
    type Msg = Msg;
    type Timer = Timer;
    type Call = Call;
    type Reply = Reply;
    type Disk = Disk;
    type Monitor = Monitor;

    fn format(&self) -> Disk {
        match self {
            Self::Master(master) => master.format(),
            Self::Server(_) | Self::Client(_) => Disk::default(),
        }
    }
    by_role!([on_start, on_message, on_timer, on_call](Master, Server, Client));

    fn status(&self, disk: &Disk) -> Status {
        match self {
            Self::Master(master) => master.status(disk),
            Self::Server(server) => server.status(disk.replicas.len()),
            Self::Client(client) => client.status(),
        }
    }
    /// Of a workload's commands: `("read", path, offset, length)`, `("write", path, offset, text)`, `("append", path, text)`,
    /// `("stat", path)`, and what there is to do with names: `("snapshot", path, to)`, ...
    fn compose(&self, request: &Request) -> Option<Call> {
        let Self::Client(_) = self else { return None };
        let Value::List(words) = &request.value else { return None };
        let text = |at: usize| if let Value::Text(it) = words.get(at)? { Some(it.clone()) } else { None };
        let number =
            |at: usize| if let Value::Int(it) = words.get(at)? { u64::try_from(*it).ok() } else { None };
        let (verb, path) = (text(0)?, text(1)?);
        Some(match &*verb {
            "read" => Call::Read { path, offset: number(2)?, length: number(3)?, replica: None },
            "write" => Call::Write { path, offset: number(2)?, data: (&*text(3)?).into() },
            "append" => Call::Append { path, data: (&*text(2)?).into(), attempts: None },
            "stat" => Call::Stat { path },
            "create" => Call::Names(Verb::Create { path }),
            "mkdir" => Call::Names(Verb::Mkdir { path }),
            "list" => Call::Names(Verb::List { path }),
            "delete" => Call::Names(Verb::Delete { path }),
            "undelete" => Call::Names(Verb::Undelete { path }),
            "rename" => Call::Names(Verb::Rename { path, to: text(2)? }),
            "snapshot" => Call::Names(Verb::Snapshot { path, to: text(2)? }),
            _ => return None,
        })
    }
    fn describe(call: &Call, reply: Option<&Reply>) -> Operation {
        let (kind, key, argument) = match call {
            Call::Names(verb) => {
                let (path, to) = verb.names();
                (distlab_sim::label(verb), path, to.map_or(Value::Null, |it| it.clone().into()))
            }
            Call::Stat { path } => ("stat", path, Value::Null),
            Call::Read { path, offset, length, .. } => {
                ("read", path, [*offset, *length].map(whole).into_iter().collect())
            }
            Call::Write { path, offset, data } => {
                ("write", path, [*offset, data.len()].map(whole).into_iter().collect())
            }
            Call::Append { path, data, .. } => ("append", path, whole(data.len())),
            Call::Allocate { .. } => return Operation { kind: "install".into(), ..Operation::default() },
            _ => return Operation { kind: distlab_sim::label(call).into(), ..Operation::default() },
        };
        let result = match reply {
            Some(Reply::Written(it) | Reply::Offset(it)) => whole(*it),
            Some(Reply::Bytes { content, .. }) => whole(content.len()),
            Some(Reply::File { size, .. }) => whole(*size),
            _ => Value::Null,
        };
        let reads = matches!(call, Call::Stat { .. } | Call::Read { .. } | Call::Names(Verb::List { .. }));
        Operation { kind: kind.into(), key: key.clone().into(), argument, result, reads, stamp: None }
    }
    fn outcome(reply: &Reply) -> Outcome {
        match reply {
            Reply::Refused { .. } => Outcome::Fail,
            Reply::Unsure { .. } => Outcome::Info,
            _ => Outcome::Ok,
        }
    }
    fn weight(msg: &Msg) -> Option<u64> {
        let data = match msg {
            Msg::Push(it) => it.content.len(),
            Msg::Data(it) => it.content.as_ref().map_or(0, |it| it.len()),
            Msg::Copied(it) => it.content.as_ref().map_or(0, |it| it.len()),
            Msg::Beat(it) => 12 * it.held.len() as u64,
            Msg::Log(_) | Msg::Raft(_) => return None, // as it is written
            _ => 0,
        };
        Some(HEADER + data)
    }
}

/// A number as a value, as far as it is one.
fn whole(it: u64) -> Value {
    i64::try_from(it).unwrap_or(i64::MAX).into()
}
