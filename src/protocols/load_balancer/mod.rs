//! Load balancing: clients send requests through balancers to a pool of servers, where they wait for a worker.
//!
//! Sources: the lecture notes, sections 1.1.3 and 2.9; Mitzenmacher, *The Power of Two Choices in Randomized Load
//! Balancing* (2001) and *How Useful Is Old Information?* (2000); Dean and Barroso, *The Tail at Scale* (2013);
//! Bronson et al., *Metastable Failures in Distributed Systems* (2021); Mirrokni, Thorup and Zadimoghaddam,
//! *Consistent Hashing with Bounded Loads* (2018); nginx for the smooth weighted order, and Finagle for peak EWMA.
//! A user's policy can get feedback and apply backpressure, as in Suresh et al., *C3* (2015).
//! A balancer with a `proxy` follows HAProxy or nginx instead of its own rules (`balancer/proxy`).
//!
//! ```text
//!   client --Request--> balancer --Forward--> server: waiting, then in service
//!   client <-Response-- balancer <-Finished--'
//! ```
//! A *request* is an operation of a client. It is sent in one or more *tries*. The balancer *forwards* a try to one
//! server for each answer that the request still lacks, `fanout` at first, and to its spares. It may *redispatch* a
//! failed forward to another server. In a system, a server then calls its backend (`server/backend.rs`), and the
//! messages carry requests and results in their field `body`. A mover reshards that backend (`resharding/`).
//!
//! # Invariants
//! 1. *ServedOnce*: without a retry or a redispatch, no request is served twice. One incarnation of a balancer
//!    accepts a try at most once, and one incarnation of a server accepts a forward at most once.
//! 2. *NoneLost*: a running server holds every forward that it has accepted, until it responds to it.
//! 3. *WithinCapacity*: a server holds at most `capacity` requests.
//! 4. *WithinWorkers*: a server without processor sharing serves at most `workers` requests at once, and no
//!    request waits while a worker is idle.
//! 5. *DoneWasServed*: a request that succeeded has been served by `fanout` distinct servers.
//!
//! They hold because of these rules:
//! - Senders number their messages, and receivers discard duplicates (1: `Seen::insert`).
//! - A forward that is refused, fails or is dropped gets a response too (2: `Server::respond`).
//! - Requests in service count toward the capacity (3: `Server::is_full`).
//! - Workers take waiting requests after each arrival and each departure (4: `Server::start_waiting`).
//! - A client counts answers by server, and later tries exclude those servers (5: `Client::on_response`).
//!
//! # Deviations
//! - Only a proxy opens connections, and only its messages are retransmitted. Its clients make no handshake, and a
//!   retransmission timeout does not grow with the round-trip time.
//! - A balancer finds the forwards that a crash or the network has lost with a periodic audit, which takes the place
//!   of TCP's keep-alive probes. A proxy sends none, as is the default of both programs. The operating system of a
//!   killed server refuses forwards at once.
//! - A server works for a client that has left, unless it drops expired requests. Only a balancer cancels a forward,
//!   when other servers have served its request.
//! - The servers of a tied request cancel each other's copies through the balancer, which takes two messages, not one.
//! - Random early drop uses the current length of the queue, not an average.
//! - If no server is available a try fails. Under the policy `Queue` without a `backlog`, it waits.
//! - Slow start raises a weight in ten equal steps.
//! - A client notices the crash of a balancer only by the lack of a response.
//! - A server that restarts forgets which forwards it has seen. So in a system, a duplicate can reach the backend.
mod balancer;
mod breaker;
mod cache;
mod chooser;
mod client;
mod config;
mod demand;
mod disk;
mod indexed;
mod invariants;
mod message;
#[doc(hidden)]
pub mod migrations;
mod placed;
mod plain;
mod queue;
mod resharding;
mod seen;
mod server;
mod stages;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use balancer::Balancer;
pub use balancer::routing::{PoolRouting, PoolServer};
use client::Client;
use config::{BackendConfig, Route};
pub use disk::Disk;
use distlab_components::store;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::joining::{CallResult, Milestone, parse_request, request_list, split_request};
use distlab_sim::{
    Cx, Json, Label, NodeId, OpId, Operation, Outcome, Protocol, Request, Segment, Status, Value,
};
pub use invariants::{INVARIANTS, Monitor};
pub use message::{Call, Failure, Msg, Reply, Timer};
use message::{Connection, Forward, OF_PROBE};
pub use plain::PlainPool;
use resharding::Mover;
use server::{ForwardId, Server};
use stages::Stage;

/// A node of a load-balanced service.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(clippy::large_enum_variant)] // most nodes are servers
pub enum Node {
    /// A client, which sends requests and retries them.
    Client(Box<Client>),
    /// A balancer, which chooses the servers of each try.
    Balancer(Box<Balancer>),
    /// A server, which queues requests and serves them.
    Server(Server),
    /// The node that moves keys between the groups of a sharded backend.
    Mover(Box<Mover>),
}

type Context<'a> = Cx<'a, Node>;

impl Protocol for Node {
    type Msg = Msg;
    type Timer = Timer;
    type Call = Call;
    type Reply = Reply;
    type Disk = Disk;
    type Monitor = Monitor;

    distlab_sim::by_role!([on_start, on_message, on_timer](Client, Balancer, Server, Mover));

    fn on_call(&mut self, cx: &mut Context<'_>, op: OpId, call: Call) {
        match self {
            Self::Client(it) => it.on_call(cx, op, call),
            Self::Balancer(it) => it.on_call(cx, op),
            Self::Server(it) => it.on_call(cx, op, &call),
            Self::Mover(mover) => mover.on_call(cx, op, call),
        }
    }

    fn on_kill(&self, cx: &mut Context<'_>) {
        if let Self::Server(it) = self {
            it.on_kill(cx);
        }
    }

    fn on_message_after_kill(&self, cx: &mut Context<'_>, from: NodeId, msg: &Msg) {
        let Self::Server(server) = self else { return };
        let (incarnation, id) = match *msg {
            Msg::Forward(Forward { incarnation, id, .. })
            | Msg::Cancel(Connection { incarnation, id, .. })
            | Msg::Withdraw(Connection { incarnation, id, .. })
            | Msg::Connect(Connection { incarnation, id, .. }) => (incarnation, id),
            Msg::ProbeConnect(round) => (OF_PROBE, round),
            Msg::Probe(round) if server.config.refuses_probes => (OF_PROBE, round),
            _ => return,
        };
        cx.send(from, Msg::Finished { incarnation, id, failure: Some(Failure::Refused), body: Value::Null });
    }

    fn changed(msg: &Msg, path: &str, value: &Json) -> Result<Msg, String> {
        let (path, value) = migrations::migrate_lie(path, value);
        msg.changed(path, &value)
    }

    fn response_while_paused(msg: &Msg) -> Option<Msg> {
        match *msg {
            Msg::Connect(connection) => Some(Msg::Connected(connection)),
            Msg::ProbeConnect(round) => Some(Msg::ProbeConnected(round)),
            _ => None,
        }
    }

    fn message_milestone(&self, from: NodeId, to: NodeId, msg: &Msg) -> Option<Milestone> {
        let forward = |balancer, incarnation, id| ForwardId { balancer, incarnation, id };
        Some(match (self, msg) {
            (_, Msg::Request(request)) => Stage::Queued.of_try(request.op, request.attempt),
            (_, &Msg::Connect(Connection { id, op, incarnation })) => {
                Stage::Connected.of_forward(op, forward(from, incarnation, id))
            }
            (_, &Msg::Connected(Connection { id, op, incarnation })) => {
                Stage::Forwarded.of_forward(op, forward(to, incarnation, id))
            }
            (_, &Msg::Forward(Forward { id, op, incarnation, .. })) => {
                Stage::Enqueued.of_forward(op, forward(from, incarnation, id))
            }
            (Self::Balancer(balancer), &Msg::Finished { incarnation, id, .. }) if incarnation != OF_PROBE => {
                Stage::Finished.of_forward(balancer.request_of(from, id)?, forward(to, incarnation, id))
            }
            (Self::Balancer(balancer), Msg::Feedback(feedback)) => {
                let op = balancer.request_of(from, feedback.id)?;
                Stage::Finished.of_forward(op, forward(to, feedback.incarnation, feedback.id))
            }
            (_, &Msg::Response { op, attempt, server, .. }) => {
                Stage::Answered.of_response(op, attempt, server)
            }
            _ => return None,
        })
    }

    fn timer_milestones(&self, timer: &Timer) -> Vec<Milestone> {
        if let Self::Server(server) = self { server.work_ended_by(*timer) } else { Vec::new() }
    }

    fn segment(msg: &Msg) -> Option<Segment> {
        Some(match msg {
            Msg::Connect(_) => Segment::Connect,
            // HAProxy completes the handshake of a check only with its request, so a plain check never does.
            Msg::Connected(_) | Msg::ProbeConnect(_) | Msg::ProbeConnected(_) => Segment::Handshake,
            Msg::Probe(_) => Segment::FirstData,
            Msg::Finished { .. } | Msg::Response { .. } | Msg::Alive(_) => Segment::LastData,
            Msg::Audit { .. } | Msg::Holding { .. } => Segment::KeepAlive,
            _ => Segment::Data,
        })
    }

    fn reset_of(msg: &Msg) -> Option<Msg> {
        let (incarnation, id) = match *msg {
            Msg::Forward(Forward { incarnation, id, .. }) => (incarnation, id),
            Msg::Probe(round) => (OF_PROBE, round),
            _ => return None,
        };
        Some(Msg::Finished { incarnation, id, failure: Some(Failure::Reset), body: Value::Null })
    }

    fn has_aborted(&self, msg: &Msg) -> bool {
        matches!(self, Self::Balancer(balancer) if balancer.has_aborted(msg))
    }

    /// Returns `true`, because messages carry incarnation numbers, which the model checker must then track.
    fn watches(&self) -> bool {
        true
    }

    fn has_workers(&self) -> bool {
        matches!(self, Self::Server(_))
    }

    fn is_background_timer(&self, timer: &Timer) -> bool {
        match (self, timer) {
            (Self::Balancer(it), Timer::Audit) => !it.needs_audit(),
            (Self::Client(client), Timer::Audit) => !client.needs_audit(),
            (Self::Client(it), Timer::Configure(op)) => it.is_overdue(*op),
            (Self::Server(server), Timer::Work(_) | Timer::Share | Timer::Again(_)) => {
                server.holds_only_probes()
            }
            (_, Timer::Report | Timer::Probe | Timer::Readmit(_) | Timer::Warm(_) | Timer::Breaker) => true,
            _ => false,
        }
    }

    fn is_background_message(msg: &Msg) -> bool {
        matches!(
            msg,
            Msg::Report(_)
                | Msg::Probe(_)
                | Msg::Alive(_)
                | Msg::Finished { incarnation: OF_PROBE, .. }
                | Msg::ProbeConnect(_)
                | Msg::ProbeConnected(_)
                | Msg::Audit { .. }
                | Msg::Holding { .. }
        )
    }

    fn parent_kind(msg: &Msg) -> Option<&'static str> {
        match msg {
            Msg::Cancel(_) | Msg::Withdraw(_) => Some("forward"),
            Msg::Feedback(_) => Some("finished"),
            _ => None,
        }
    }

    fn status(&self, disk: &Disk) -> Status {
        match self {
            Self::Client(it) => it.status(),
            Self::Balancer(it) => it.status(),
            Self::Server(it) => it.status(disk),
            Self::Mover(mover) => mover.status(),
        }
    }

    fn calls_out(&self) -> bool {
        match self {
            Self::Balancer(balancer) => balancer.calls_out(),
            Self::Server(server) => {
                matches!(
                    server.config.backend,
                    Some(BackendConfig { route: Route::Logic(_) | Route::CustomShards(..), .. })
                )
            }
            Self::Client(_) | Self::Mover(_) => false,
        }
    }

    fn on_result(&mut self, cx: &mut Context<'_>, result: CallResult) {
        match self {
            Self::Server(server) => server.on_result(cx, result),
            Self::Mover(mover) => mover.on_result(cx, &result),
            Self::Client(_) | Self::Balancer(_) => {}
        }
    }

    fn compose_list(&self, request: &Value) -> Option<Call> {
        let key = match split_request(request)?.1 {
            Value::Null => None,
            Value::Text(key) => Some(key.clone()),
            key => Some(key.to_string().into()),
        };
        let body = request.clone();
        matches!(self, Self::Client(_)).then_some(Call::Request { key, demand: None, body })
    }

    fn result(_call: &Call, reply: &Reply) -> Value {
        reply.result()
    }

    fn compose(&self, request: &Request) -> Option<Call> {
        let Self::Client(client) = self else { return None };
        if request.kind.needs_store() {
            let list = Value::List(request_list(request, request.key.clone().into()));
            return self.compose_list(&list).filter(|_| client.config.is_joined);
        }
        let key = request.has_key.then(|| request.key.clone());
        let body = if client.config.is_joined {
            Value::List(request_list(request, key.clone().into()))
        } else {
            Value::Null
        };
        Some(Call::Request { key, demand: request.demand.map(Arc::new), body })
    }

    fn describe(call: &Call, reply: Option<&Reply>) -> Operation {
        let (kind, key, argument) = match call {
            Call::Request { key, body: Value::Null, .. } => ("request", key.clone().into(), Value::Null),
            Call::Request { body, .. } => {
                return describe_body(body, reply.map(Reply::result).unwrap_or_default());
            }
            Call::SetCache(keys) => ("set_cache", Value::Null, count(keys.len())),
            Call::Configure(it) => ("configure", it.name.clone().into(), i64::from(it.weight).into()),
            Call::SetErrors(it) => ("set_errors", Value::Null, i64::from(*it).into()),
            Call::Reshard(change) => ("reshard", Value::Null, i64::from(change.to.epoch()).into()),
        };
        let result = match reply {
            Some(Reply::Done { tries, .. }) => i64::from(*tries).into(),
            Some(Reply::Resharded { keys }) => (*keys).into(),
            _ => Value::Null,
        };
        Operation { kind: kind.into(), key, argument, result, ..Operation::default() }
    }

    fn outcome(reply: &Reply) -> Outcome {
        match reply {
            Reply::Done { .. } | Reply::Configured | Reply::Resharded { .. } => Outcome::Ok,
            Reply::Failed { .. } | Reply::Unsupported => Outcome::Fail,
            Reply::Unknown { .. } => Outcome::Info,
        }
    }
}

/// Describes a request that a pool has passed on, in the terms of a store's history.
fn describe_body(request: &Value, result: Value) -> Operation {
    let (kind, key, arguments) = split_request(request).unwrap_or(("request", request, &[]));
    // Reads and writes need no parsing.
    let known = ["read", "write"].into_iter().find(|known| *known == kind);
    if known.is_none()
        && let Some(op) = parse_request(request).as_ref().and_then(store::Op::compose)
    {
        return Operation { result, ..op.describe(None) };
    }
    let argument = if arguments.len() > 1 {
        arguments.iter().cloned().collect()
    } else {
        arguments.first().cloned().into()
    };
    let kind = known.map_or_else(|| Label::Owned(kind.into()), Label::Borrowed);
    Operation { kind, key: key.clone(), argument, result, ..Operation::default() }
}

/// Converts a count to a value of a status.
fn count(it: usize) -> Value {
    i64::try_from(it).unwrap_or(i64::MAX).into()
}
