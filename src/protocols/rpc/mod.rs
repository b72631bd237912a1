//! Remote procedure calls with four delivery semantics: maybe, at least once, at most once and exactly once.
//!
//! Sources: Birrell and Nelson, *Implementing Remote Procedure Calls* (1984); Go's `net/rpc` and
//! `net/rpc/jsonrpc` for the wire format and error messages; gRPC's proposal A6 for hedging, retryable errors and
//! the retry budget; the lecture notes, sections 1.2.1 (definitions 2.2 to 2.8) and 1.4.2.
//!
//! | semantics | client retries | server caches | after a server restart |
//! |---|---|---|---|
//! | maybe | never | nothing | |
//! | at least once | until a reply arrives | nothing | a retry is executed again |
//! | at most once | a few times | replies, in memory | older requests are rejected |
//! | exactly once | until a reply arrives | replies, on disk, atomically with the effect | a retry gets the cached reply |
//!
//! # Invariants
//! 1. *RunsOnce*: if the server caches replies, no call is executed twice.
//! 2. *DoneHasRun*: a call that succeeded has been executed.
//! 3. *FailedHasNotRun*: a call that failed has had no effect, and never will.
//!
//! They hold because of these rules. Each names the invariant that it protects, and the code that enforces
//! it:
//! - A retransmitted request keeps its call number (1: `Node::send_request`).
//! - A re-executed method makes the same nested calls with the same numbers (1: `Node::number_of`).
//! - A reply stays cached until the client reports that all calls up to it have ended (1:
//!   `ClientRecord::remember`).
//! - A server that has lost its cache rejects requests addressed to an earlier incarnation (1:
//!   `Node::on_request`).
//! - An exactly-once server writes each reply atomically with the method's effect (1: `Node::finish`).
//! - A client reports success only after it has received a reply (2: `Node::fail`).
//! - The state changes of a method that raises an error are discarded (3: `Node::execute`).
//! - A failure is reported only if the call certainly had no effect (3: `Node::reply_kind`).
//! - A call that cannot connect fails only if none of its requests has left the client (3: `Node::fail`).
//! - A call that is retried after an error of its method gets a new number, and the old one stays failed (1, 3:
//!   `Node::retry_after_error`).
//! - Late duplicates of a failed request are not executed (3: `Node::on_request`).
//!
//! `caller.rs` has a state diagram of a call, and `server.rs` one of a request.
//!
//! # Deviations
//! - A server without a reply cache still records which calls have failed. Otherwise it could never guarantee
//!   that a call had no effect, because a duplicate of the request may always arrive later.
//! - The header that accompanies Go's wire format (the client's incarnation, the calls that have ended, the
//!   remaining deadline) does not count toward a message's size.
//! - Only clients send keep-alive probes, and a paused node answers none.
//! - The operating system of a killed process sends each FIN once, and answers every later segment with a RST. The
//!   model checker's crashes are all power losses.
//! - The error of a broken connection is the last part of Go's, without the operation and the addresses.
//! - A null result is a success. Go's client reports `invalid error <nil>` and shuts down.
//! - JSON does not tell whole floats from integers, and methods have no types to decode into, so they receive
//!   integers. Floats between 2^53 and 2^63 are written with their exact digits, where Go pads with zeros.
//! - Unlike in gRPC, hedged requests all go to one server and are not cancelled when one succeeds, hedging can be
//!   combined with timeouts and retries, and there is no server pushback.
mod caller;
mod codec;
mod config;
mod disk;
mod invariants;
mod message;
mod nested;
mod reply_cache;
mod retry;
mod server;
mod service;
mod shape;
#[cfg(test)]
mod tests;
mod transport;
mod works;

use std::sync::{Arc, OnceLock};

pub use caller::Caller;
use caller::{CallSpec, Originator};
pub use config::{Budget, Codec, Config, Mutant, Retry, Semantics, Transport};
pub use disk::{Disk, Write};
use distlab_components::json::Json;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{
    Access, Cx, Ghost, Label, NodeId, OpId, Operation, Outcome, Protocol, Request, StateRecorder, Status,
    Value, Verb,
};
pub use invariants::{INVARIANTS, Monitor};
pub use message::{Call, Kind, Msg, Packet, Reply, Timer};
pub use server::ServerState;
pub use service::Service;
pub use shape::Shape;

use crate::tcp::{self, ListenMode};

/// The kinds of work that a node [parks](Cx::park): a call by its original number, and a running method by its id.
const CALL: &str = "call";
const METHOD: &str = "method";

/// An RPC node. With a service it is a server, and otherwise a client. A server may also call other servers.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(from = "crate::migrations::rpc::SavedNode")]
pub struct Node {
    /// The configuration, which all nodes share.
    pub config: Arc<Config>,
    /// The initial state of its service; `None` for a client.
    pub service: Option<Service>,
    /// The client side: its outgoing calls.
    pub caller: Caller,
    /// The server side: the requests that it is executing.
    pub(crate) desk: ServerState,
    /// Its TCP connections.
    pub(crate) host: tcp::Host,
    /// Decodes the requests that it serves.
    #[serde(skip)]
    decoder: Ghost<codec::Decoder>,
    /// Cache of the first workload command and its parsed call. A workload repeats one command, and parsing
    /// it for each call costs `dl.Rpc.workload` 37 % more instructions.
    #[serde(skip)]
    command: Ghost<OnceLock<Arc<ParsedCommand>>>,
}

impl Node {
    /// Returns a node that has not started yet.
    pub fn new(config: Arc<Config>, service: Option<Service>) -> Self {
        Self { config, service, ..Self::default() }
    }

    /// Returns the session that qualifies the node's call numbers, normally its incarnation. An exactly-once
    /// server always uses session 0, because the nested calls of a method that is re-executed after a crash
    /// must keep their identity.
    pub fn session_of(&self, disk: &Disk) -> u32 {
        if self.service.is_some() && self.config.semantics == Semantics::ExactlyOnce { 0 } else { disk.life }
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
        Disk { service: self.service.clone(), ..Disk::default() }
    }

    fn on_start(&mut self, cx: &mut Cx<'_, Self>) {
        cx.write(Write::Life(cx.boots().max(cx.disk().life + 1)));
        self.host = tcp::Host::new(self.config.tcp.clone());
        if self.service.is_some() {
            self.host.listen(ListenMode::Always);
            self.start_service(cx);
        }
    }

    fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Msg) {
        self.caller.ended.clear();
        match msg {
            Msg::Request(packet) => self.on_request(cx, from, None, &packet),
            Msg::Reply(packet) => self.on_reply(cx, from, &packet),
            Msg::Cancel(packet) => self.on_cancel(cx, from, &packet),
            Msg::Segment(segment) => self.on_segment(cx, from, segment),
            Msg::Abandon(op) if from == cx.id => self.on_abandon(cx, op),
            Msg::Abandon(_) => {}
        }
    }

    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, timer: Timer) {
        self.caller.ended.clear();
        let (name, reason) = match timer {
            Timer::Again(call) => (Some((CALL, call)), self.retry_or("timeout")),
            Timer::Deadline(call) => (Some((CALL, call)), "timeout"),
            Timer::Hedge(call) => (Some((CALL, call)), "hedging delay"),
            Timer::Layers(call) => (Some((CALL, call)), "processor"),
            Timer::Work(work) => (Some((METHOD, work)), "processor"),
            Timer::Tcp(_) => (None, ""), // calls share a connection, and each segment names its own
        };
        let cx = &mut cx.serving(name, reason);
        match timer {
            Timer::Again(call) => self.on_again(cx, call),
            Timer::Deadline(call) => self.on_deadline(cx, call),
            Timer::Hedge(call) => self.on_hedge(cx, call),
            Timer::Layers(call) => self.on_layers(cx, call),
            Timer::Work(work) => self.run(cx, work),
            Timer::Tcp(timer) => self.on_tcp_timer(cx, timer),
        }
    }

    fn on_call(&mut self, cx: &mut Cx<'_, Self>, op: OpId, call: Call) {
        self.caller.ended.clear();
        let Call::Call { method, params, deadline, attempt, wants } = call;
        let first = self.caller.next;
        self.caller.next += 1;
        let session = self.session_of(cx.disk());
        cx.remark("call", message::Head { first, session, ..message::Head::default() }.name(cx.id));
        let spec = CallSpec { method: &method, params: &params, deadline, attempt, life: None, shape: wants };
        self.start_call(cx, Originator::Op(op), first, &spec);
    }

    fn on_kill(&self, cx: &mut Cx<'_, Self>) {
        cx.lift(&transport::TCP, |cx| self.host.on_kill(cx));
    }

    fn on_message_after_kill(&self, cx: &mut Cx<'_, Self>, from: NodeId, msg: &Msg) {
        if let Msg::Segment(segment) = msg {
            cx.lift(&transport::TCP, |cx| tcp::Host::on_segment_after_kill(cx, from, segment));
        }
    }

    /// Returns `true` for the keep-alive timer of a connection on which no call is in progress.
    fn is_background_timer(&self, timer: &Timer) -> bool {
        matches!(timer, Timer::Tcp(tcp::Timer::Silence(socket))
            if self.caller.open.values().all(|it| it.to != socket.peer))
    }

    /// Returns `true` for a pure ACK, such as a keep-alive probe or its response. A connection that is
    /// waiting for an ACK has a retransmission timer armed, which keeps the run from becoming idle.
    fn is_background_message(msg: &Msg) -> bool {
        matches!(msg, Msg::Segment((tcp::Kind::Ack, _)))
    }

    fn is_computation(timer: &Timer) -> bool {
        matches!(timer, Timer::Work(_) | Timer::Layers(_))
    }

    fn status(&self, disk: &Disk) -> Status {
        let count = |it: u64| i64::try_from(it).unwrap_or(i64::MAX).into();
        match &disk.service {
            Some(service) => vec![
                ("service", service.name().into()),
                ("executions", count(disk.runs)),
                ("running", count(self.desk.running() as u64)),
                ("life", count(disk.life.into())),
            ],
            None => vec![("open", count(self.caller.open.len() as u64)), ("sent", count(self.caller.sent))],
        }
    }

    fn trace_state(&self, disk: &Disk, recorder: &mut StateRecorder<'_>) {
        if disk.service.is_some() {
            recorder.record(&[(self.desk.running() > 0).into(), disk.runs as i64], None);
        }
    }

    fn calls_out(&self) -> bool {
        matches!(self.service, Some(Service::Custom { .. }))
    }

    /// Converts a workload command to a call. The command is the method's name followed by its arguments as
    /// JSON.
    fn compose(&self, request: &Request) -> Option<Call> {
        match (request.kind, &request.value) {
            (Access::Only(Verb::Command), Value::List(command)) => {
                let first = self.command.get_or_init(|| Arc::new((command.clone(), read_command(command))));
                if first.0 == *command { first.1.clone() } else { read_command(command) }
            }
            _ => None,
        }
    }

    fn describe(call: &Call, reply: Option<&Reply>) -> Operation {
        let Call::Call { method, params, .. } = call;
        let argument = match &params[..] {
            [] => Value::Null,
            [only] => to_value(only),
            several => several.iter().map(to_value).collect(),
        };
        let result = match reply {
            Some(Reply::Done { result, .. }) => to_value(result),
            _ => Value::Null,
        };
        Operation { kind: Label::Owned(method.to_string()), argument, result, ..Operation::default() }
    }

    /// Returns the size of the encoded message in bytes.
    fn weight(msg: &Msg) -> Option<u64> {
        match msg {
            Msg::Request(packet) | Msg::Reply(packet) | Msg::Cancel(packet) => {
                Some(packet.bytes.len() as u64)
            }
            Msg::Segment(segment) => tcp::Node::weight(segment),
            Msg::Abandon(_) => Some(0),
        }
    }
    fn outcome(reply: &Reply) -> Outcome {
        match reply {
            Reply::Done { .. } => Outcome::Ok,
            Reply::Failed { .. } => Outcome::Fail,
            Reply::Unknown { .. } => Outcome::Info,
        }
    }
}

/// A command of a workload, and its call if it is valid.
type ParsedCommand = (Arc<[Value]>, Option<Call>);

fn read_command(command: &[Value]) -> Option<Call> {
    let (Value::Text(method), params) = command.split_first()? else { return None };
    let param = |it: &Value| match it {
        Value::Text(it) => Json::from_text(it.as_bytes()).ok(),
        Value::Int(it) => Some(Json::Int(*it)),
        _ => None,
    };
    let params = params.iter().map(param).collect::<Option<_>>()?;
    Some(Call::Call { method: method.clone(), params, deadline: None, attempt: None, wants: None })
}

/// Converts JSON to a history value. An object becomes a list of pairs, and a float becomes text.
fn to_value(it: &Json) -> Value {
    match it {
        Json::Null => Value::Null,
        Json::Bool(it) => (*it).into(),
        Json::Int(it) => (*it).into(),
        Json::Float(_) => Value::Text(it.to_string().into()),
        Json::Text(it) => Value::Text(it.clone()),
        Json::List(items) => items.iter().map(to_value).collect(),
        Json::Map(entries) => {
            entries.iter().map(|(name, it)| Value::from_iter([name.clone().into(), to_value(it)])).collect()
        }
    }
}
