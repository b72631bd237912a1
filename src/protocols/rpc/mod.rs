//! Remote procedure calls: one call, made visible, and four promises about repeated ones.
//!
//! Notes, sections 1.2.1 (definitions 2.2 to 2.8) and 1.4.2; Birrell and Nelson, *Implementing Remote Procedure Calls*
//! (1984); Go's `net/rpc` and `net/rpc/jsonrpc`, for how things are written and called.
//!
//! | semantics | the client repeats | the server remembers | after a restart |
//! |---|---|---|---|
//! | maybe | never | nothing | |
//! | at least once | until it is answered | nothing | it runs again |
//! | at most once | a few times | replies, in memory | it refuses older requests |
//! | exactly once | until it is answered | replies, on disk, in one write with the effect | it answers from there |
//!
//! # Invariants
//! 1. *RunsOnce*: where replies are remembered, no call is carried out twice.
//! 2. *DoneHasRun*: a call that was answered has been carried out.
//! 3. *FailedHasNotRun*: a call that failed has changed nothing, and never will.
//!
//! They hold because:
//! - a request that is sent again has the same number                                     (1: `Node::send_request`)
//! - a method that is run anew asks others by the same numbers, and the same               (1: `Node::number_of`)
//! - replies are kept until the client says that all calls up to there are over           (1: `Known::remember`)
//! - a server that has lost its replies refuses requests of an earlier life               (1: `Node::on_request`)
//! - one that must not lose them writes each together with what the method did            (1: `Node::finish`)
//! - a client takes a call for done when it has been answered, and never before           (2: `Node::fail`)
//! - a method that raises an error has changed nothing                                    (3: `Node::carry_out`)
//! - where that is not certain, nobody says so                                            (3: `Node::certain`)
//! - late copies of a request that has failed are not carried out                         (3: `Node::on_request`)
//!
//! The states of a call stand in `caller.rs`, those of a request in `server.rs`.
//!
//! # Deviations
//! - Where a server remembers nothing, it does remember which calls have failed: otherwise none could be said to have had
//!   no effect, since a copy of its request may always come late.
//! - What goes along with a message besides what Go writes (the client's life, which calls are over, how long it waits)
//!   takes no room.
//! - Over connections, a silent one is tried only while somebody waits for an answer.
mod asking;
mod caller;
mod codec;
mod config;
mod disk;
mod invariants;
mod lines;
mod memory;
mod message;
mod server;
mod service;
mod shape;
#[cfg(test)]
mod tests;

use std::sync::{Arc, OnceLock};

pub use caller::Caller;
use caller::{Asker, Wanted};
pub use config::{Budget, Codec, Config, Mutant, Retry, Semantics, Transport};
pub use disk::{Disk, Write};
use distlab_components::json::Json;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{
    Access, Aside, Cx, Label, NodeId, OpId, Operation, Outcome, Protocol, Request, Status, Value, Verb,
};
pub use invariants::{INVARIANTS, Monitor};
pub use message::{Call, Kind, Letter, Msg, Reply, Timer};
pub use server::Desk;
pub use service::Service;
pub use shape::Shape;

use crate::tcp::{self, Listens};

/// A node: a client, or with a service a server, which may be a client of others.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Node {
    /// How it is set up.
    pub config: Arc<Config>,
    /// What it offers at first.
    pub service: Option<Service>,
    /// What it asks.
    pub caller: Caller,
    /// What it is asked.
    desk: Desk,
    /// What carries that over connections.
    host: tcp::Host,
    /// Decodes the requests that it serves.
    #[serde(skip)]
    decoder: Aside<codec::Decoder>,
    /// Cache of the first command of a workload. A workload repeats one command, and parsing it for each call costs
    /// `dl.Rpc.workload` 37 % more instructions.
    #[serde(skip)]
    command: Aside<OnceLock<Arc<ParsedCommand>>>,
}

impl Node {
    /// A node before its first start.
    pub fn new(config: Arc<Config>, service: Option<Service>) -> Self {
        Self { config, service, ..Self::default() }
    }

    /// The life by which its calls are known: where methods may be run anew after a crash, their questions keep their
    /// numbers, and so it is always the same.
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
            self.host.listen(Listens::Always);
            self.open_service(cx);
        }
    }

    fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Msg) {
        self.caller.ended.clear();
        match msg {
            Msg::Request(letter) => self.on_request(cx, from, None, &letter),
            Msg::Reply(letter) => self.on_reply(cx, from, &letter),
            Msg::Cancel(letter) => self.on_cancel(cx, from, &letter),
            Msg::Segment(segment) => self.on_segment(cx, from, segment),
            Msg::Abandon(op) if from == cx.id => self.on_abandon(cx, op),
            Msg::Abandon(_) => {}
        }
    }

    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, timer: Timer) {
        self.caller.ended.clear();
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
        let wanted = Wanted { method: &method, params: &params, deadline, attempt, life: None, shape: wants };
        self.ask(cx, Asker::Op(op), first, &wanted);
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

    fn calls_out(&self) -> bool {
        matches!(self.service, Some(Service::Custom { .. }))
    }

    /// Of a workload's own command, its method and after that what it is given, as JSON.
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
            [only] => plain(only),
            several => several.iter().map(plain).collect(),
        };
        let result = match reply {
            Some(Reply::Done { result, .. }) => plain(result),
            _ => Value::Null,
        };
        Operation { kind: Label::Owned(method.to_string()), argument, result, ..Operation::default() }
    }

    /// What the codec has written.
    fn weight(msg: &Msg) -> Option<u64> {
        match msg {
            Msg::Request(letter) | Msg::Reply(letter) | Msg::Cancel(letter) => {
                Some(letter.bytes.len() as u64)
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

/// A value as histories have it: a map as its pairs, and a number with a fraction as text.
fn plain(it: &Json) -> Value {
    match it {
        Json::Null => Value::Null,
        Json::Bool(it) => (*it).into(),
        Json::Int(it) => (*it).into(),
        Json::Float(_) => Value::Text(it.to_string().into()),
        Json::Text(it) => Value::Text(it.clone()),
        Json::List(items) => items.iter().map(plain).collect(),
        Json::Map(entries) => {
            entries.iter().map(|(name, it)| Value::from_iter([name.clone().into(), plain(it)])).collect()
        }
    }
}
