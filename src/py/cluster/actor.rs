//! The node type of worlds created from Python: a built-in node, a node written in Python, a snapshot recorder
//! that wraps either, a host that runs unchanged Python programs, a placeholder for a program in another
//! process, or a client of Python nodes.
//!
//! Built-in and Python nodes can exchange messages. A Python node receives and sends built-in messages as
//! nested dicts, such as `{"raft": {"request_vote": {...}}}`.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_live::router;
use distlab_protocols::snapshot::{self, Snapshot};
use distlab_protocols::sockets::Packet;
use distlab_protocols::{
    AnyDisk, AnyMonitor, AnyMsg, AnyNode, AnyTimer, AnyWrite, CompactCall, CompactReply, Embedder,
};
use distlab_py_convert::bridge::{from_python, to_python};
use distlab_py_convert::errors::class::HandlerError;
use distlab_py_convert::fault;
use distlab_py_convert::plain::Plain;
use distlab_sim::joining::{CallResult, Envelope, Envelopes, Milestone};
use distlab_sim::{
    Broken, Cx, Effect, Fingerprint, Json, Monitor, NodeId, NodeView, OpId, Operation, Outcome, Part,
    Protocol, Reading, Request, RoleChanges, StateRecorder, Status, Step, StepKind, Storage, TimeEstimate,
    Value, View, Whole, lie, serialized_size,
};
use pyo3::prelude::*;
use serde::Serializer;

use super::client::{self, Client, Exchange};
use super::context::{HandlerEnv, with_env};
use super::disk::{LogWrite, PyDisk, PyWrite};
use super::host::HostNode;
use super::lying;
use super::memory::Memory;
use super::node::{Answer, PyNode};

/// Defines an enum with one variant for built-in protocols and one for Python nodes, plus optional extra
/// variants.
macro_rules! either {
    ($(#[$meta:meta])* $Name:ident { $($(#[$own:meta])* $Own:ident,)* } $builtin:ty, $python:ty $(, $recorder:ty, $Host:ident($host:ty))? $(; $External:ident $(($external:ty))? $(, $Joined:ident($joined:ty))?)? $(=> $Client:ident($client:ty))?) => {
        $(#[$meta])*
        #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        #[allow(clippy::large_enum_variant)] // nearly all values are of the larger variant
        pub enum $Name {
            $($(#[$own])* $Own,)*
            /// Belongs to a built-in protocol.
            #[serde(rename = "ours")]
            Builtin($builtin),
            /// Belongs to a node written in Python.
            #[serde(rename = "theirs")]
            Python($python),
            $(/// Belongs to the snapshot recorder that wraps a node.
            Snapshot(Box<$recorder>),
            /// Belongs to a host.
            $Host($host),)?
            $(/// Belongs to a program in another process.
            $External $(($external))?,
            $(/// Belongs to a call between the parts of a joined world.
            $Joined($joined),)?)?
            $(/// Belongs to a client of Python nodes.
            $Client($client),)?
        }
    };
}

either! { /** A node. */ Actor {} AnyNode, PyNode, Snapshot<Actor>, Host(HostNode); External => Client(Client) }
either! { /** A message. */ Msg {} AnyMsg, Plain, snapshot::Msg<Actor>, Packet(Packet); External(router::Line), Envelope(Envelope) => Exchange(Exchange) }
either! { /** A timer. */ Timer {} AnyTimer, Plain }
either! { /** A client request. */ Call {} CompactCall, Plain; External(router::Request) }
either! { /** A response. */ Reply { /** The request does not belong to the node's protocol. */ Foreign, } CompactReply, Answer; External(router::Response) }

/// A disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
#[serde(from = "SavedDisk")]
#[allow(clippy::large_enum_variant)] // nearly all values are of the larger variant
pub enum Disk {
    /// Not yet initialized.
    #[default]
    Blank,
    /// Belongs to a built-in protocol.
    Builtin(AnyDisk),
    /// Belongs to a node written in Python, or to a host.
    Python(PyDisk),
}

/// The serialized form of a [`Disk`]. An empty log takes no bytes, since the size of a disk is part of the size of a
/// snapshot's messages.
#[derive(Deserialize)]
#[serde(rename = "Disk", rename_all = "snake_case")]
#[allow(clippy::large_enum_variant)] // as for `Disk`
enum SavedDisk {
    Blank,
    #[serde(rename = "ours")]
    Builtin(AnyDisk),
    #[serde(rename = "theirs")]
    Python(Whole<Plain>),
    WithLog(PyDisk),
}

impl From<SavedDisk> for Disk {
    fn from(saved: SavedDisk) -> Self {
        match saved {
            SavedDisk::Blank => Self::Blank,
            SavedDisk::Builtin(disk) => Self::Builtin(disk),
            SavedDisk::Python(Whole(value)) => Self::Python(PyDisk { value, ..PyDisk::default() }),
            SavedDisk::WithLog(disk) => Self::Python(disk),
        }
    }
}

/// Writes the variants of [`SavedDisk`], without a copy of the disk.
impl Serialize for Disk {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Blank => serializer.serialize_unit_variant("Disk", 0, "blank"),
            Self::Builtin(disk) => serializer.serialize_newtype_variant("Disk", 1, "ours", disk),
            Self::Python(disk) if disk.log.is_empty() => {
                serializer.serialize_newtype_variant("Disk", 2, "theirs", &Whole(disk.value.clone()))
            }
            Self::Python(disk) => serializer.serialize_newtype_variant("Disk", 3, "with_log", disk),
        }
    }
}

/// A write to a disk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(clippy::large_enum_variant)] // nearly all values are of the larger variant
pub enum Write {
    /// Belongs to a built-in protocol.
    #[serde(rename = "ours")]
    Builtin(AnyWrite),
    /// Replaces the value on the disk of a Python node or a host.
    #[serde(rename = "theirs")]
    Python(Plain),
    /// Changes the log of a Python node.
    Log(LogWrite),
}

impl From<PyWrite> for Write {
    fn from(write: PyWrite) -> Self {
        match write {
            PyWrite::Value(value) => Self::Python(value),
            PyWrite::Log(write) => Self::Log(write),
        }
    }
}

const _: () =
    assert!(size_of::<distlab_sim::Op<Actor>>() <= 136, "a run keeps every operation: box a large variant");

/// Wraps an effect of a built-in node as an effect of an [`Actor`]. As in `AnyNode`, this is a plain function
/// and not a `Part` with function pointers.
#[inline]
fn builtin(effect: Effect<AnyNode>) -> Option<Effect<Actor>> {
    Some(effect.map(Msg::Builtin, Timer::Builtin, |reply| Reply::Builtin(reply.into()), Write::Builtin))
}

impl Embedder for Actor {
    fn disk(disk: &mut Disk) -> &mut AnyDisk {
        disk.builtin()
    }
    fn msg(msg: AnyMsg) -> Msg {
        Msg::Builtin(msg)
    }
    fn timer(timer: AnyTimer) -> Timer {
        Timer::Builtin(timer)
    }
    fn reply(reply: CompactReply) -> Reply {
        Reply::Builtin(reply)
    }
    fn write(write: AnyWrite) -> Write {
        Write::Builtin(write)
    }
}

/// Returns the message of a built-in protocol that `msg` is or carries.
fn builtin_message(msg: &Msg) -> Option<&<AnyNode as Protocol>::Msg> {
    match msg {
        Msg::Builtin(msg) => Some(msg),
        Msg::Python(_) | Msg::Packet(_) | Msg::External(_) | Msg::Envelope(_) | Msg::Exchange(_) => None,
        Msg::Snapshot(msg) => msg.application().and_then(builtin_message),
    }
}

#[inline(always)] // the engine would not inline a closure
fn envelope(msg: &Msg) -> Option<&Envelope> {
    if let Msg::Envelope(envelope) = msg { Some(envelope) } else { None }
}

/// Maps the messages, timers, replies and writes of a Python node to those of an `Actor`.
pub const PYTHON: Part<Actor, PyNode> = Part {
    msg: Msg::Python,
    timer: Timer::Python,
    reply: Reply::Python,
    disk: Disk::python,
    write: Write::from,
};

/// Maps the snapshot recorder's messages, timers, replies and writes to those of an `Actor`. Plain
/// application messages are unwrapped, so they look the same as without snapshots.
const SNAPSHOT: Part<Actor, Snapshot<Actor>> = Part {
    msg: Msg::from,
    timer: |timer| timer,
    reply: |reply| reply,
    disk: |disk| disk,
    write: |write| write,
};

impl From<snapshot::Msg<Actor>> for Msg {
    fn from(msg: snapshot::Msg<Actor>) -> Self {
        match msg {
            snapshot::Msg::App(msg) => msg,
            msg => Self::Snapshot(Box::new(msg)),
        }
    }
}

impl From<Msg> for snapshot::Msg<Actor> {
    fn from(msg: Msg) -> Self {
        match msg {
            Msg::Snapshot(msg) => *msg,
            msg => Self::App(msg),
        }
    }
}

impl Actor {
    /// Returns the node that runs the protocol, without any snapshot recorder around it.
    pub fn core(&self) -> &Self {
        match self {
            Self::Snapshot(it) => it.inner.core(),
            node => node,
        }
    }

    /// Returns the Python object of a node written in Python, or of a host.
    pub fn python(&self) -> Option<&PyNode> {
        match self.core() {
            Self::Python(node) => Some(node),
            Self::Host(host) => Some(&host.node),
            _ => None,
        }
    }

    /// Like [`core`](Self::core), but returns a mutable reference.
    pub fn core_mut(&mut self) -> &mut Self {
        match self {
            Self::Snapshot(it) => it.inner.core_mut(),
            node => node,
        }
    }

    /// Like [`core`](Self::core), but consumes the actor.
    pub fn into_core(self) -> Self {
        match self {
            Self::Snapshot(it) => it.inner.into_core(),
            node => node,
        }
    }
}

impl Disk {
    fn builtin(&mut self) -> &mut AnyDisk {
        if matches!(self, Self::Blank) {
            *self = Self::Builtin(AnyDisk::default());
        }
        match self {
            Self::Builtin(disk) => disk,
            _ => unreachable!("a disk belongs to its node's protocol"),
        }
    }
    /// Returns the disk of a Python node or a host.
    pub fn python(&mut self) -> &mut PyDisk {
        if matches!(self, Self::Blank) {
            *self = Self::Python(PyDisk::default());
        }
        match self {
            Self::Python(disk) => disk,
            _ => unreachable!("a disk belongs to its node's protocol"),
        }
    }
}

impl Storage for Disk {
    type Write = Write;
    fn apply(&mut self, write: Write) -> Write {
        match write {
            Write::Builtin(write) => Write::Builtin(self.builtin().apply(write)),
            Write::Python(write) => Write::Python(self.python().write_value(write)),
            Write::Log(write) => Write::Log(self.python().write_log(write)),
        }
    }
    fn corrupt(&mut self) -> Vec<Write> {
        match self {
            Self::Blank | Self::Python(_) => Vec::new(),
            Self::Builtin(disk) => disk.corrupt().into_iter().map(Write::Builtin).collect(),
        }
    }
    fn torn(write: &Write, below: &mut dyn FnMut(u32) -> u32) -> Option<Write> {
        match write {
            Write::Builtin(write) => AnyDisk::torn(write, below).map(Write::Builtin),
            Write::Python(_) | Write::Log(_) => None,
        }
    }
}

/// The handlers for all but the inputs of built-in nodes in their own form.
impl Actor {
    #[inline(never)]
    fn on_other_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Msg) {
        match (self, msg) {
            (Self::Snapshot(node), msg) => {
                let msg = match msg.into() {
                    // A node that was added after the last snapshot has no recorder. Its messages are white, but
                    // were in flight in no snapshot.
                    snapshot::Msg::App(msg) if from.index() >= node.peers().len() => {
                        snapshot::Msg::Red((msg, u64::MAX, Arc::from([])))
                    }
                    msg => msg,
                };
                cx.lift(&SNAPSHOT, |cx| node.on_message(cx, from, msg));
            }
            (Self::Host(host), msg) => host.on_message(cx, msg),
            (Self::Python(node), Msg::Exchange(exchange)) => client::serve(node, cx, from, exchange),
            (_, Msg::Packet(_) | Msg::External(_) | Msg::Envelope(_))
            | (Self::External, _)
            | (Self::Builtin(_), Msg::Exchange(_)) => cx.note("foreign message", 0),
            // A node without a recorder receives only the application's messages.
            (node, Msg::Snapshot(msg)) => match *msg {
                snapshot::Msg::App(msg) | snapshot::Msg::Red((msg, ..)) => node.on_message(cx, from, msg),
                _ => cx.note("foreign message", 0),
            },
            (Self::Client(client), msg) => client.on_message(cx, from, msg),
            (Self::Builtin(node), Msg::Builtin(msg)) => node.on_message_in(cx, from, msg),
            (Self::Python(node), Msg::Python(msg)) => cx.lift(&PYTHON, |cx| node.on_message(cx, from, msg)),
            (Self::Builtin(node), Msg::Python(msg)) => {
                let msg =
                    convert_message(|py, env| from_python(&msg.decode(py)?, Some(&env.names), "message"));
                if let Some(msg) = msg {
                    node.on_message_in(cx, from, msg);
                }
            }
            (Self::Python(node), Msg::Builtin(msg)) => {
                let msg = convert_message(|py, env| {
                    Plain::encode(&to_python(py, Some(&env.names), &msg)?, "message")
                });
                if let Some(msg) = msg {
                    cx.lift(&PYTHON, |cx| node.on_message(cx, from, msg));
                }
            }
        }
    }

    #[inline(never)]
    fn on_other_timer(&mut self, cx: &mut Cx<'_, Self>, timer: Timer) {
        match (self, timer) {
            (Self::Snapshot(node), timer) => cx.lift(&SNAPSHOT, |cx| node.on_timer(cx, timer)),
            (Self::Python(node), Timer::Python(timer)) => cx.lift(&PYTHON, |cx| node.on_timer(cx, timer)),
            (Self::Host(host), _) => host.on_timer(cx),
            (Self::Client(client), timer) => client.on_timer(cx, &timer),
            _ => cx.note("foreign timer", 0),
        }
    }
}

impl Protocol for Actor {
    type Msg = Msg;
    type Timer = Timer;
    type Call = Call;
    type Reply = Reply;
    type Disk = Disk;
    type Monitor = ActorMonitor;
    const TRACES_DETAILS: bool = true;
    const PACKS_HISTORY: bool = true;
    const ENVELOPES: Option<Envelopes<Self>> =
        Some(Envelopes { seal: Msg::Envelope, open: envelope, respond: client::response });

    fn format(&self) -> Disk {
        match self {
            Self::Builtin(node) => Disk::Builtin(node.format()),
            Self::Python(node) => Disk::Python(node.format()),
            Self::Snapshot(node) => node.format(),
            Self::Host(host) => Disk::Python(host.node.format()),
            Self::External | Self::Client(_) => Disk::Blank,
        }
    }
    fn led_members(&self) -> Option<Vec<NodeId>> {
        let Self::Builtin(node) = self.core() else { return None };
        node.led_members()
    }
    fn calls_out(&self) -> bool {
        match self.core() {
            Self::Python(_) | Self::Host(_) => true,
            Self::Builtin(node) => node.calls_out(),
            Self::Snapshot(_) => false, // `core` never returns a recorder
            Self::External | Self::Client(_) => false,
        }
    }
    fn accepts_message(&self, msg: &Msg) -> bool {
        match (self.core(), msg) {
            (Self::Builtin(node), Msg::Builtin(msg)) => node.accepts_message(msg),
            (Self::Builtin(_), Msg::Python(_) | Msg::Packet(_) | Msg::External(_) | Msg::Exchange(_))
            | (Self::Python(_), Msg::Builtin(_))
            | (_, Msg::Envelope(_)) => false,
            (_, Msg::Snapshot(msg)) => msg.application().is_none_or(|msg| self.accepts_message(msg)),
            _ => true,
        }
    }
    fn accepts_call(&self, call: &Call) -> bool {
        match (self.core(), call) {
            (Self::Builtin(node), Call::Builtin(call)) => node.accepts_compact(call),
            (Self::Python(_) | Self::Host(_) | Self::Client(_), Call::Python(_)) => true,
            _ => false,
        }
    }
    fn on_start(&mut self, cx: &mut Cx<'_, Self>) {
        match self {
            Self::Builtin(node) => cx.lift_through(Disk::builtin, builtin, |cx| node.on_start(cx)),
            Self::Python(node) => cx.lift(&PYTHON, |cx| node.on_start(cx)),
            Self::Snapshot(node) => cx.lift(&SNAPSHOT, |cx| node.on_start(cx)),
            Self::Host(host) => host.on_start(cx),
            Self::External | Self::Client(_) => {}
        }
    }
    #[inline(always)] // a call would copy the message
    fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Msg) {
        let Self::Builtin(node) = self else { return self.on_other_message(cx, from, msg) };
        match msg {
            Msg::Builtin(msg) => node.on_message_in(cx, from, msg),
            msg => self.on_other_message(cx, from, msg),
        }
    }
    #[inline(always)]
    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, timer: Timer) {
        if let Self::Builtin(node) = self
            && let Timer::Builtin(timer) = timer
        {
            return node.on_timer_in(cx, timer);
        }
        self.on_other_timer(cx, timer);
    }
    fn on_call(&mut self, cx: &mut Cx<'_, Self>, op: OpId, call: Call) {
        match (self, call) {
            (Self::Snapshot(node), call) => cx.lift(&SNAPSHOT, |cx| node.on_call(cx, op, call)),
            (Self::Builtin(node), Call::Builtin(call)) => node.on_call_in(cx, op, call),
            (Self::Python(node), Call::Python(call)) => cx.lift(&PYTHON, |cx| node.on_call(cx, op, call)),
            (Self::Host(host), Call::Python(call)) => host.on_call(cx, op, call),
            (Self::Client(client), Call::Python(call)) => client.on_call(cx, op, call),
            _ => cx.reply(op, Reply::Foreign),
        }
    }
    fn on_down(&mut self, cx: &mut Cx<'_, Self>, of: NodeId, incarnation: u32) {
        match self {
            Self::Builtin(node) => {
                cx.lift_through(Disk::builtin, builtin, |cx| node.on_down(cx, of, incarnation))
            }
            Self::Python(node) => cx.lift(&PYTHON, |cx| node.on_down(cx, of, incarnation)),
            Self::Snapshot(node) => cx.lift(&SNAPSHOT, |cx| node.on_down(cx, of, incarnation)),
            Self::Host(_) | Self::External | Self::Client(_) => {} // they watch no node
        }
    }
    fn on_kill(&self, cx: &mut Cx<'_, Self>) {
        match self.core() {
            Self::Builtin(node) => cx.lift_through(Disk::builtin, builtin, |cx| node.on_kill(cx)),
            Self::Host(host) => host.on_kill(cx),
            _ => {}
        }
    }
    fn on_crash(&self, cx: &mut Cx<'_, Self>, crash: distlab_sim::Crash) {
        match self.core() {
            Self::Builtin(node) => cx.lift_through(Disk::builtin, builtin, |cx| node.on_crash(cx, crash)),
            Self::Host(host) => host.on_crash(cx, crash),
            _ => {}
        }
    }
    fn on_message_after_kill(&self, cx: &mut Cx<'_, Self>, from: NodeId, msg: &Msg) {
        if let (Self::Builtin(node), Some(msg)) = (self.core(), builtin_message(msg)) {
            cx.lift_through(Disk::builtin, builtin, |cx| node.on_message_after_kill(cx, from, msg));
        } else if let Msg::Packet(packet) = msg {
            HostNode::on_packet_after_kill(cx, from, packet);
        }
    }
    fn response_while_paused(msg: &Msg) -> Option<Msg> {
        builtin_message(msg).and_then(AnyNode::response_while_paused).map(Msg::Builtin)
    }
    fn segment(msg: &Msg) -> Option<distlab_sim::Segment> {
        builtin_message(msg).and_then(AnyNode::segment)
    }
    fn reset_of(msg: &Msg) -> Option<Msg> {
        builtin_message(msg).and_then(AnyNode::reset_of).map(Msg::Builtin)
    }
    fn has_aborted(&self, msg: &Msg) -> bool {
        matches!((self.core(), builtin_message(msg)), (Self::Builtin(node), Some(msg)) if node.has_aborted(msg))
    }
    fn is_background_timer(&self, timer: &Timer) -> bool {
        matches!((self.core(), timer), (Self::Builtin(node), Timer::Builtin(timer)) if node.is_background_timer(timer))
    }
    fn message_milestone(&self, from: NodeId, to: NodeId, msg: &Msg) -> Option<Milestone> {
        let Self::Builtin(node) = self.core() else { return None };
        node.message_milestone(from, to, builtin_message(msg)?)
    }
    fn timer_milestones(&self, timer: &Timer) -> Vec<Milestone> {
        let (Self::Builtin(node), Timer::Builtin(timer)) = (self.core(), timer) else { return Vec::new() };
        node.timer_milestones(timer)
    }
    fn is_background_message(msg: &Msg) -> bool {
        builtin_message(msg).is_some_and(AnyNode::is_background_message)
    }
    fn has_workers(&self) -> bool {
        matches!(self.core(), Self::Builtin(node) if node.has_workers())
    }
    fn is_computation(timer: &Timer) -> bool {
        matches!(timer, Timer::Builtin(timer) if AnyNode::is_computation(timer))
    }
    fn entries(msg: &Msg) -> usize {
        builtin_message(msg).map_or(1, AnyNode::entries)
    }
    fn parent_kind(msg: &Msg) -> Option<&'static str> {
        match msg {
            Msg::Exchange(Exchange::Call { request, .. }) => Some(request.kind()),
            _ => builtin_message(msg).and_then(AnyNode::parent_kind),
        }
    }
    fn watches(&self) -> bool {
        match self {
            Self::Builtin(node) => node.watches(),
            Self::Python(node) => node.watches(),
            Self::Snapshot(node) => node.watches(),
            Self::Host(_) | Self::External | Self::Client(_) => false,
        }
    }
    fn edited(&mut self, disk: &Disk) {
        match (self, disk) {
            (Self::Snapshot(node), disk) => node.edited(disk),
            (Self::Builtin(node), Disk::Builtin(disk)) => node.edited(disk),
            _ => {}
        }
    }
    fn status(&self, disk: &Disk) -> Status {
        match (self, disk) {
            (Self::Snapshot(node), disk) => node.status(disk),
            (Self::Builtin(node), Disk::Builtin(disk)) => node.status(disk),
            (Self::Python(node), Disk::Python(disk)) => node.status(disk),
            (Self::Host(host), Disk::Python(disk)) => host.node.status(disk),
            (Self::Client(client), _) => client.status(),
            _ => Status::new(),
        }
    }
    fn status_fields(&self, disk: &Disk, wanted: &[&str]) -> Status {
        match (self, disk) {
            (Self::Python(node), Disk::Python(disk)) => node.status_fields(disk, wanted),
            _ => self.status(disk),
        }
    }
    #[inline(always)] // a build for size would call it after each event
    fn trace_state(&self, disk: &Disk, recorder: &mut StateRecorder<'_>) {
        let node = if let Self::Snapshot(_) = self { self.core() } else { self };
        if let (Self::Builtin(node), Disk::Builtin(disk)) = (node, disk) {
            node.trace_state(disk, recorder);
        }
    }
    fn traced_message(msg: &Msg) -> Option<Msg> {
        match msg {
            Msg::Builtin(msg) => AnyNode::traced_message(msg).map(Msg::Builtin),
            Msg::Python(_) | Msg::Envelope(_) | Msg::Exchange(_) => Some(msg.clone()),
            Msg::Snapshot(control) => Snapshot::<Self>::traced_message(control).map(Msg::from),
            Msg::Packet(_) | Msg::External(_) => None,
        }
    }
    fn traced_role(&self, disk: &Disk) -> Option<(Arc<str>, i64)> {
        match (self.core(), disk) {
            (Self::Builtin(node), Disk::Builtin(disk)) => node.traced_role(disk),
            (Self::Python(node), Disk::Python(disk)) => node.traced_role(disk),
            (Self::Host(host), Disk::Python(disk)) if host.has_status() => host.node.traced_role(disk),
            _ => None,
        }
    }
    #[inline(always)] // it runs after each event
    fn role_changes(&self) -> RoleChanges {
        match self {
            Self::Builtin(node) => node.role_changes(),
            Self::Python(node) => node.role_changes(),
            Self::Snapshot(node) => role_changes_of(node),
            Self::Host(_) => RoleChanges::Anytime,
            Self::External | Self::Client(_) => RoleChanges::AtStart,
        }
    }
    fn time(&self, reading: Reading) -> TimeEstimate {
        match self {
            Self::Builtin(node) => node.time(reading),
            Self::Python(node) => node.time(reading),
            Self::Snapshot(node) => node.time(reading),
            Self::Host(host) => host.node.time(reading),
            Self::External | Self::Client(_) => TimeEstimate { time: reading, within: None },
        }
    }
    fn compose(&self, request: &Request) -> Option<Call> {
        match self {
            Self::Builtin(node) => node.compose(request).map(|call| Call::Builtin(call.into())),
            Self::Python(node) => node.compose(request).map(Call::Python),
            Self::Snapshot(node) => node.compose(request),
            Self::Host(host) => host.node.compose(request).map(Call::Python),
            Self::Client(_) => Some(Call::Python(super::requests::call(request))),
            Self::External => None,
        }
    }
    fn compose_list(&self, request: &Value) -> Option<Call> {
        match self {
            Self::Builtin(node) => Some(Call::Builtin(node.compose_list(request)?.into())),
            node => node.python()?.compose_list(request).map(Call::Python),
        }
    }
    fn result(call: &Call, reply: &Reply) -> Value {
        match (call, reply) {
            (Call::Builtin(call), Reply::Builtin(reply)) => call.result(reply),
            (Call::Python(call), Reply::Python(reply)) => PyNode::result(call, reply),
            _ => Value::Null,
        }
    }
    fn on_result(&mut self, cx: &mut Cx<'_, Self>, result: CallResult) {
        match self {
            Self::Builtin(node) => node.on_result_in(cx, result),
            Self::Python(node) => cx.lift(&PYTHON, |cx| node.on_result(cx, result)),
            Self::Snapshot(_) | Self::Host(_) | Self::External | Self::Client(_) => {} // they are in no joined world
        }
    }
    fn describe(call: &Call, reply: Option<&Reply>) -> Operation {
        match (call, reply) {
            (Call::Builtin(call), Some(Reply::Builtin(reply))) => call.describe(Some(reply)),
            (Call::Builtin(call), _) => call.describe(None),
            (Call::Python(call), Some(Reply::Python(reply))) => PyNode::describe(call, Some(reply)),
            (Call::Python(call), _) => PyNode::describe(call, None),
            (Call::External(call), Some(Reply::External(reply))) => call.describe(Some(reply)),
            (Call::External(call), _) => call.describe(None),
        }
    }
    fn changed(msg: &Msg, path: &str, value: &Json) -> Result<Msg, String> {
        match msg {
            Msg::Builtin(msg) => AnyNode::changed(msg, path, value).map(Msg::Builtin),
            Msg::Python(msg) => lying::changed(msg, path, value).map(Msg::Python),
            Msg::Snapshot(msg) => Snapshot::<Self>::changed(msg, path, value).map(Msg::from),
            Msg::Packet(_) | Msg::External(_) | Msg::Envelope(_) => lie::changed(msg, path, value),
            Msg::Exchange(_) => Err("the messages of clients have no fields to set".into()),
        }
    }
    fn slight_lies(msg: &Msg) -> Vec<Msg> {
        match msg {
            Msg::Builtin(msg) => AnyNode::slight_lies(msg).into_iter().map(Msg::Builtin).collect(),
            Msg::Python(msg) => lying::slight(msg).into_iter().map(Msg::Python).collect(),
            Msg::Snapshot(msg) => Snapshot::<Self>::slight_lies(msg).into_iter().map(Msg::from).collect(),
            Msg::Packet(_) | Msg::External(_) | Msg::Envelope(_) => lie::slight(msg),
            Msg::Exchange(_) => Vec::new(),
        }
    }
    fn slight_lie(msg: &Msg, below: &mut dyn FnMut(u64) -> u64) -> Option<Msg> {
        match msg {
            Msg::Builtin(msg) => AnyNode::slight_lie(msg, below).map(Msg::Builtin),
            Msg::Python(_) => {
                let mut all = Self::slight_lies(msg);
                (!all.is_empty()).then(|| all.swap_remove(below(all.len() as u64) as usize))
            }
            Msg::Snapshot(msg) => Snapshot::<Self>::slight_lie(msg, below).map(Msg::from),
            Msg::Packet(_) | Msg::External(_) | Msg::Envelope(_) => lie::one_slight(msg, below),
            Msg::Exchange(_) => None,
        }
    }
    fn own_lie(number: u64, to: NodeId, msg: &Msg) -> Option<Msg> {
        match msg {
            Msg::Snapshot(msg) => Snapshot::<Self>::own_lie(number, to, msg).map(Msg::from),
            Msg::Exchange(_) => None, // the function knows only the messages of its own protocol
            _ => lying::apply_function(number, to, msg),
        }
    }
    fn weight(msg: &Msg) -> Option<u64> {
        match msg {
            Msg::Builtin(msg) => AnyNode::weight(msg),
            Msg::Python(msg) => PyNode::weight(msg),
            // With a weight, the states of Python nodes are hashed without the names of their classes.
            Msg::Snapshot(control) => {
                Snapshot::<Self>::weight(control).or_else(|| Some(serialized_size::<Self>(msg)))
            }
            Msg::Envelope(_) => None,
            Msg::Exchange(exchange) => exchange.weight(),
            Msg::Packet(packet) => Some(packet.size()),
            Msg::External(line) => Some(line.text.len() as u64),
        }
    }
    #[inline(always)]
    fn sharing_hash_of_call(call: &Call) -> Option<u64> {
        match call {
            Call::Builtin(call) => call.sharing_hash(),
            Call::Python(call) => Some(Fingerprint::of(call)),
            Call::External(_) => None,
        }
    }
    #[inline]
    fn sharing_hash_of_reply(reply: &Reply) -> Option<u64> {
        match reply {
            Reply::Builtin(reply) => reply.sharing_hash(),
            Reply::Python(reply) => Some(Fingerprint::of(reply)),
            Reply::Foreign | Reply::External(_) => None,
        }
    }
    fn outcome(reply: &Reply) -> Outcome {
        match reply {
            Reply::Builtin(reply) => reply.outcome(),
            Reply::Python(reply) => PyNode::outcome(reply),
            Reply::External(reply) => reply.info,
            Reply::Foreign => Outcome::Fail,
        }
    }
}

/// Ends the recursion of [`Actor::role_changes`], which could otherwise not be inlined.
#[inline(never)]
fn role_changes_of(recorder: &Snapshot<Actor>) -> RoleChanges {
    recorder.role_changes()
}

/// Converts a message between a built-in node and a Python node. A conversion error stops the run.
fn convert_message<R>(convert: impl FnOnce(Python<'_>, &HandlerEnv) -> PyResult<R>) -> Option<R> {
    let missing =
        || Err(HandlerError::new_err("built-in and Python nodes can communicate only in a Cluster"));
    let converted = Python::attach(|py| with_env(|it| convert(py, it)).unwrap_or_else(missing));
    converted.map_err(|error| fault::store(None, error)).ok()
}

/// Checks the invariants of the built-in protocols, which see no Python node, and the properties with memory.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ActorMonitor {
    builtin: BuiltinMonitor,
    /// These hold functions, so the Python package saves them.
    pub memories: Vec<Memory>,
    /// In the model checker, if a crash could interrupt the latest handler: its node, the number of its writes, and the
    /// memories from before it.
    interruptible: Option<(NodeId, usize, Vec<Memory>)>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct BuiltinMonitor(AnyMonitor);

impl Serialize for ActorMonitor {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.builtin.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for ActorMonitor {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Self { builtin: BuiltinMonitor::deserialize(deserializer)?, ..Self::default() })
    }
}

impl ActorMonitor {
    /// Returns the property, the check and the description of each violation that the memories hold.
    pub fn violations(&self) -> Vec<(String, String, String)> {
        self.memories.iter().flat_map(Memory::violations).collect()
    }

    /// Compares the entries of logs that the latest steps have skipped. With `each_step`, later steps skip none.
    pub fn compare_logs(&mut self, view: &View<'_, Actor>, each_step: bool) {
        for memory in &mut self.memories {
            memory.is_exact |= each_step;
            with_env(|env| memory.compare_logs(view, env));
        }
    }
}

impl Monitor<Actor> for ActorMonitor {
    const INVARIANTS: &'static [&'static str] = AnyMonitor::INVARIANTS;

    fn is_read_by_properties(&self) -> bool {
        !self.memories.is_empty()
    }

    fn reads_responses(&self) -> bool {
        self.memories.iter().any(Memory::reads_replies)
    }

    fn expects_atomic_handlers(&self) -> bool {
        self.memories.iter().any(Memory::expects_atomic_handlers)
    }

    fn forget_states(&mut self, earlier: Self) {
        for (memory, earlier) in self.memories.iter_mut().zip(earlier.memories) {
            if memory.expects_atomic_handlers() {
                memory.allow(earlier);
            }
        }
    }

    fn doubt_next_step(&mut self) -> bool {
        self.memories.iter_mut().map(Memory::doubt_next_step).max() == Some(true)
    }

    /// A crash that undoes more than the latest step equals an earlier crash, which the search visits too. So the
    /// properties that remember states are not checked after it.
    fn before_step(&mut self, node: NodeId, kind: StepKind, writes: usize) {
        match (self.interruptible.take(), kind) {
            _ if writes == 0 => {}
            (_, StepKind::Handler) => self.interruptible = Some((node, writes, self.memories.clone())),
            (Some((latest, written, memories)), _) if latest == node && writes <= written => {
                self.forget_states(Self { memories, ..Self::default() });
            }
            _ => self.memories.retain(|memory| !memory.expects_atomic_handlers()),
        }
    }

    fn check_responses(&mut self, view: &View<'_, Actor>, node: NodeId, completed: &[(&Call, &Reply)]) {
        for memory in self.memories.iter_mut().filter(|memory| memory.reads_replies() && !fault::is_pending())
        {
            with_env(|env| memory.check(view, env, node, false, completed));
        }
    }

    fn check(&mut self, view: &View<'_, Actor>, step: &Step<'_, Actor>, report: &mut Vec<Broken>) {
        if !self.memories.is_empty() && !fault::is_pending() {
            let mut has_writes = false;
            (step.writes)(&mut |_| has_writes = true);
            with_env(|env| {
                for memory in self.memories.iter_mut().filter(|memory| !memory.reads_replies()) {
                    memory.check(view, env, step.node, step.kind == StepKind::Crash && has_writes, &[]);
                }
            });
        }
        if !self.memories.is_empty() && with_env(|env| !env.parts.is_empty()) == Some(true) {
            return; // each part has its own monitor for the built-in invariants
        }
        let get = |id| {
            let NodeView { state, disk, incarnation, reading } = (view.get)(id)?;
            let Disk::Builtin(disk) = disk else { return None };
            let state = state.and_then(|node| match node.core() {
                Actor::Builtin(node) => Some(node),
                _ => None,
            });
            Some(NodeView { state, disk, incarnation, reading })
        };
        let writes = |visit: &mut dyn FnMut(&AnyWrite)| {
            (step.writes)(&mut |write| {
                if let Write::Builtin(write) = write {
                    visit(write);
                }
            });
        };
        let step = Step { node: step.node, kind: step.kind, writes: &writes };
        self.builtin.0.check(&View { len: view.len, now: view.now, get: &get }, &step, report);
    }
}
