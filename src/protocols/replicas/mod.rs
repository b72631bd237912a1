//! What [primary-backup](crate::primary_backup), [chains](crate::chain) and [active replication](crate::active_replication)
//! have in common, which is nearly all: servers with copies of one state, clients, and a configuration service.
//!
//! Servers form a tree. A request is numbered at its top and handed on downwards; whoever has heard from all below it that they
//! have it (who has nobody below has) carries it out, and says so upwards. A star of depth one is a primary with its backups, a
//! path is a chain. What is left are the questions who answers, and what is to be done when somebody is lost: the latter is the
//! [configuration service's](crate::configuration), which lives in the same protocol as a part of it.
//!
//! # Invariants
//! | | invariant | |
//! |---|---|---|
//! | 1 | `OnePrimary` | at most one server is the first of an epoch, and one the last |
//! | 2 | `PrefixLogs` | of those who serve, every log is a prefix of the longest |
//! | 3 | `AcknowledgedKept` | what a client was answered is in the log of everybody who serves |
//! | 4 | `SentKept` | whoever hands on still has what those below it lack: Hist(i) = Hist(j) + Sent(i) for i above j |
//! | 5 | `CarriedOutOnce` | no copy of the state has seen a request twice |
//!
//! They hold because:
//! - who belongs is decided by the service alone, and everybody obeys the latest epoch it knows   (1, 2: `server/office.rs`)
//! - a new primary has the longest log of those who serve, and levels the others                  (2, 3: `server/office.rs`)
//! - a client is answered when all have its request, on disk                                      (3: `server/requests.rs`)
//! - one who joins serves only when nothing is settled without it, and it has all                 (3: `server/joining.rs`)
//! - answers are remembered beside the state, and handed over with it                             (5: `state.rs`)
//!
//! # A server
//! ```text
//!  start --first life--> serving <--------Config------- joining <--State-- blank <--Config-- outside
//!                          |   ^                           |                 |                ^  ^
//!                          |   '--all others are gone, and its disk has all--+----------------'  |
//!                          '--------------left out of a configuration, or a crash [leave_office]-'
//! ```
mod client;
mod config;
mod disk;
mod invariants;
mod message;
mod server;
mod shape;
mod state;

pub use client::Client;
pub use config::{Acks, Authority, Config, Mutant, Readers, Replicate};
pub use disk::{Disk, Kept, Log, Write};
use distlab_components::store::{MachineKind, Op};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, OpId, Operation, Outcome, Part, Protocol, Request, Status};
pub use invariants::Monitor;
pub use message::{Call, Msg, Reply, Timer};
pub use server::{Link, Office, Server, Waiting};
pub use state::{Command, Effect, Entry, Named, Replica, Snapshot};

use crate::configuration::{self, Service};
use crate::detector;

/// A node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(clippy::large_enum_variant)] // there are few nodes, and nearly all are the large ones
pub enum Node {
    /// One that keeps a copy of the state.
    Server(Server),
    /// One that asks them.
    Client(Client),
    /// One that says who belongs.
    Service(Service),
}

const SERVICE: Part<Node, Service> = Part {
    msg: Msg::Service,
    timer: Timer::Service,
    reply: Reply::Service,
    disk: Disk::service,
    write: Write::Service,
};

const DETECTOR: Part<Node, detector::Node> = Part {
    msg: |msg| Msg::Service(configuration::Msg::Detector(msg)),
    timer: Timer::Detector,
    reply: |()| Reply::Service(configuration::Reply::Noted),
    disk: Disk::nothing,
    write: |()| Write::Extend(Vec::new()),
};

fn tell_service(service: &mut Service, cx: &mut Cx<'_, Node>, from: NodeId, msg: Msg) {
    match msg {
        Msg::Service(msg) => cx.lift(&SERVICE, |cx| service.on_message(cx, from, msg)),
        _ => cx.note("request to the service", 0),
    }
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
            Self::Service(service) => Disk::Service(service.format()),
            Self::Server(_) | Self::Client(_) => Disk::default(),
        }
    }
    fn on_start(&mut self, cx: &mut Cx<'_, Self>) {
        match self {
            Self::Server(server) => server.on_start(cx),
            Self::Client(client) => client.on_start(cx),
            Self::Service(service) => cx.lift(&SERVICE, |cx| service.on_start(cx)),
        }
    }
    fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Msg) {
        match self {
            Self::Server(server) => server.on_message(cx, from, msg),
            Self::Client(client) => client.on_message(cx, from, msg),
            Self::Service(service) => tell_service(service, cx, from, msg),
        }
    }
    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, timer: Timer) {
        match (self, timer) {
            (Self::Server(server), timer) => server.on_timer(cx, timer),
            (Self::Client(client), timer) => client.on_timer(cx, timer),
            (Self::Service(service), Timer::Service(timer)) => {
                cx.lift(&SERVICE, |cx| service.on_timer(cx, timer));
            }
            (Self::Service(_), _) => {}
        }
    }
    fn on_call(&mut self, cx: &mut Cx<'_, Self>, op: OpId, call: Call) {
        match (self, call) {
            (Self::Server(server), call) => server.on_call(cx, op, call),
            (Self::Client(client), call) => client.on_call(cx, op, call),
            (Self::Service(service), Call::Service(call)) => {
                cx.lift(&SERVICE, |cx| service.on_call(cx, op, call));
            }
            (Self::Service(_), _) => cx.reply_at_once(op, Reply::Refused { reason: "not a client".into() }),
        }
    }
    fn on_down(&mut self, cx: &mut Cx<'_, Self>, node: NodeId, incarnation: u32) {
        match self {
            Self::Server(server) => server.on_down(cx, node, incarnation),
            Self::Client(_) => {}
            Self::Service(service) => cx.lift(&SERVICE, |cx| service.on_down(cx, node, incarnation)),
        }
    }

    fn watches(&self) -> bool {
        match self {
            Self::Server(server) => server.watches(),
            Self::Client(_) => false,
            Self::Service(service) => service.watches(),
        }
    }
    fn status(&self, disk: &Disk) -> Status {
        match (self, disk) {
            (Self::Server(server), _) => server.status(disk),
            (Self::Client(client), _) => client.status(),
            (Self::Service(service), Disk::Service(disk)) => service.status(disk),
            (Self::Service(_), Disk::Own(_)) => Status::new(),
        }
    }
    fn calls_out(&self) -> bool {
        matches!(self, Self::Server(server) if matches!(server.config.machine, MachineKind::Custom(_)))
    }
    fn compose(&self, request: &Request) -> Option<Call> {
        match self {
            Self::Client(_) => Some(Call::Execute { op: Op::compose(request)?, server: None }),
            Self::Server(_) | Self::Service(_) => None,
        }
    }
    fn describe(call: &Call, reply: Option<&Reply>) -> Operation {
        let answer = reply.and_then(|reply| match reply {
            Reply::Executed { answer, .. } => Some(answer),
            _ => None,
        });
        let other = |kind: &'static str| Operation { kind: kind.into(), ..Operation::default() };
        match call {
            Call::Execute { op, .. } => op.describe(answer),
            Call::TestAndSet { .. } => other("test_and_set"),
            Call::Service(configuration::Call::Suspect { .. }) => other("suspect"),
        }
    }
    fn outcome(reply: &Reply) -> Outcome {
        match reply {
            Reply::Executed { answer, .. } => answer.outcome(),
            Reply::Tested { won, .. } => {
                if *won {
                    Outcome::Ok
                } else {
                    Outcome::Fail
                }
            }
            Reply::Service(reply) => Service::outcome(reply),
            Reply::Refused { .. } => Outcome::Fail,
        }
    }
}
