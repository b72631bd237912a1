//! A test hook that checks whether a simulated cluster would behave the same with a process for each node.
//!
//! It is part of the bindings because the codec and all protocols are compiled here. A Rust test would compile
//! them again, and could not include Python nodes.
use std::collections::BTreeMap;

use distlab_live::codec::Codec;
use distlab_py_convert::fault;
use distlab_sim::{
    Backend, Choice, Cx, Effect, Fingerprint, Input, NodeId, OpId, PendingKind, Protocol, Reading, Storage,
    Time, World, label,
};
use pyo3::exceptions::PyAssertionError;
use pyo3::prelude::*;

use crate::actor::{Actor, Disk, Msg, Reply, Write};
use crate::context::in_env;
use crate::world::PyWorld;

/// The largest encoded size in bytes of each kind of value that was checked, such as `("write", "append")`.
type Sizes = BTreeMap<(&'static str, &'static str), usize>;

/// Runs a fork of `world` until `until_ns`, and checks a sample of the handler calls: the 1st, 2nd, 4th, 8th and so
/// on of each kind of input at each node. Also checks a restart of every node, before and after the run.
#[pyfunction]
pub fn audit_codec(world: &PyWorld, until_ns: Time) -> PyResult<Sizes> {
    let inner = world.inner()?;
    let sizes = in_env(&inner.env, || audit(inner.world.clone(), until_ns));
    fault::take().map_or(sizes.map_err(PyAssertionError::new_err), |fault| Err(fault.error))
}

fn audit(mut world: World<Actor>, until_ns: Time) -> Result<Sizes, String> {
    let (mut sizes, mut counts) = (Sizes::new(), BTreeMap::new());
    check_restarts(&world, &mut sizes)?;
    while let Some(next) = world.pending().into_iter().min_by_key(|it| it.at).filter(|it| it.at <= until_ns) {
        let op = OpId(world.history().len() as u64);
        let (kind, input) = match next.kind {
            PendingKind::Message(from, msg) => (label(msg), Some(Input::Message(from, msg.clone()))),
            PendingKind::Timer(timer) => (label(timer), Some(Input::Timer(timer.clone()))),
            PendingKind::Call(call) => (label(call), Some(Input::Call(op, call.clone()))),
            PendingKind::Notice(of) => ("down", Some(Input::Down(of, world.node(of).incarnation()))),
            PendingKind::Load => ("request", None), // known only after the event
            _ => ("other", None),
        };
        let count: &mut u64 = counts.entry((next.node, kind)).or_default();
        *count += 1;
        let sampled = next.node.filter(|_| count.is_power_of_two());
        let before = sampled.and_then(|id| Some(NodeCopy::of(&world, id, world.node(id).state()?, next.at)));
        world.deliver(next.id).map_err(|error| error.to_string())?;
        let Some(before) = before else { continue };
        let request = || world.history().get(op).filter(|it| it.node == before.id);
        if let Some(input) = input.or_else(|| Some(Input::Call(op, request()?.call.clone()))) {
            let name = world.node(before.id).name();
            check_handler(before, input, &mut sizes).map_err(|error| format!("{kind} at {name}: {error}"))?;
        }
    }
    check_restarts(&world, &mut sizes)?;
    Ok(sizes)
}

fn check_restarts(world: &World<Actor>, sizes: &mut Sizes) -> Result<(), String> {
    (0..).zip(world.nodes()).try_for_each(|(id, node)| {
        let mut before = NodeCopy::of(world, NodeId(id), node.spawned(), world.now());
        before.incarnation += 1;
        check_handler(before, Input::Start, sizes)
            .map_err(|error| format!("start of {}: {error}", node.name()))
    })
}

/// Runs a handler on a node and on a decoded copy, which shares no memory with it and has lost all skipped fields.
/// Both must do the same, and replaying the copy's logged writes must give the node's disk.
fn check_handler(mut node: NodeCopy, input: Input<Actor>, sizes: &mut Sizes) -> Result<(), String> {
    let mut copy_msg =
        |msg: &Msg| copy(msg, ("message", label(msg)), Actor::encode_msg, Actor::decode_msg, sizes);
    let decoded_input = match &input {
        Input::Message(from, msg) => Input::Message(*from, copy_msg(msg)?),
        Input::Call(op, call) => {
            Input::Call(*op, copy(call, ("call", ""), Actor::encode_call, Actor::decode_call, sizes)?)
        }
        input => input.clone(),
    };
    let state = copy(&node.state, ("state", ""), Actor::encode_node, Actor::decode_node, sizes)?;
    let mut replayed = copy(&node.disk, ("disk", ""), Actor::encode_disk, Actor::decode_disk, sizes)?;
    let mut decoded = NodeCopy { state, disk: replayed.clone(), logs_writes: true, ..node };
    let (expected, effects) = (node.handle(input), decoded.handle(decoded_input));
    if effects.messages != expected.messages
        || effects.replies != expected.replies
        || decoded.state != node.state
        || decoded.disk != node.disk
    {
        return Err("the decoded node behaves differently".into());
    }
    for (_, msg) in &effects.messages {
        copy(msg, ("message", label(msg)), Actor::encode_msg, Actor::decode_msg, sizes)?;
    }
    for reply in &effects.replies {
        copy(reply, ("reply", ""), Actor::encode_reply, Actor::decode_reply, sizes)?;
    }
    let mut log = Vec::new();
    for write in &effects.writes {
        let start = log.len();
        Actor::encode_write(write, &mut log)?;
        record(sizes, ("write", label(write)), log.len() - start);
    }
    let writes = Actor::decode_writes(&log)?;
    if writes != effects.writes {
        return Err("the decoded writes differ".into());
    }
    for write in writes {
        replayed.apply(write);
    }
    if replayed == node.disk { Ok(()) } else { Err("replaying the writes gives another disk".into()) }
}

/// Encodes and decodes `value`. The copy must be equal, and have the same hash, from which protocols derive digests
/// and signatures. A truncated or extended encoding must be refused.
fn copy<T: PartialEq + std::hash::Hash>(
    value: &T,
    kind: (&'static str, &'static str),
    encode: fn(&T, &mut Vec<u8>) -> Result<(), String>,
    decode: fn(&[u8]) -> Result<T, String>,
    sizes: &mut Sizes,
) -> Result<T, String> {
    let mut bytes = Vec::new();
    let decoded = encode(value, &mut bytes).and_then(|()| decode(&bytes));
    let decoded = decoded.map_err(|error| format!("{kind:?}: {error}"))?;
    if decoded != *value || Fingerprint::of(&decoded) != Fingerprint::of(value) {
        return Err(format!("{kind:?} differs after decoding"));
    }
    let (length, is_new) = (bytes.len(), !sizes.contains_key(&kind));
    record(sizes, kind, length);
    bytes.push(0);
    if is_new && [0, length / 2, length - 1, length + 1].iter().any(|end| decode(&bytes[..*end]).is_ok()) {
        return Err(format!("{kind:?} is accepted with a wrong length"));
    }
    Ok(decoded)
}

fn record(sizes: &mut Sizes, kind: (&'static str, &'static str), bytes: usize) {
    let largest = sizes.entry(kind).or_default();
    *largest = bytes.max(*largest);
}

/// A copy of a node, on which handlers run without affecting the world.
struct NodeCopy {
    id: NodeId,
    now: Reading,
    incarnation: u32,
    logs_writes: bool,
    state: Actor,
    disk: Disk,
}

impl NodeCopy {
    /// Copies a node with the given in-memory state, for an input at time `at`.
    fn of(world: &World<Actor>, id: NodeId, state: &Actor, at: Time) -> Self {
        let node = world.node(id);
        let (now, incarnation) = (node.clock().reading(at), node.incarnation());
        Self { id, now, incarnation, logs_writes: false, state: state.clone(), disk: node.disk().clone() }
    }

    fn handle(&mut self, input: Input<Actor>) -> Effects {
        let mut effects = Effects { now: self.now, incarnation: self.incarnation, ..Effects::default() };
        let cx = Cx::new(self.id, self.now, &mut self.disk, &mut effects);
        let cx = &mut if self.logs_writes { cx.logging_writes() } else { cx };
        match input {
            Input::Start => self.state.on_start(cx),
            Input::Message(from, msg) => self.state.on_message(cx, from, msg),
            Input::Timer(timer) => self.state.on_timer(cx, timer),
            Input::Call(op, call) => self.state.on_call(cx, op, call),
            Input::Down(node, incarnation) => self.state.on_down(cx, node, incarnation),
        }
        effects
    }
}

/// A backend that collects the effects that would leave a node's process.
#[derive(Default)]
struct Effects {
    now: Reading,
    incarnation: u32,
    choices: u64,
    messages: Vec<(NodeId, Msg)>,
    replies: Vec<Reply>,
    writes: Vec<Write>,
}

impl Backend<Actor> for Effects {
    fn emit(&mut self, effect: Effect<Actor>) {
        match effect {
            Effect::Send(to, msg, _) => self.messages.push((to, msg)),
            Effect::Reply(_, reply, _) => self.replies.push(reply),
            Effect::Wrote(write) => self.writes.push(write),
            _ => {}
        }
    }
    fn choose(&mut self, choice: Choice) -> u32 {
        self.choices += 1;
        let options = if let Choice::OneOf(options) = choice { options } else { 2 };
        Fingerprint::of(&(self.choices, self.now)) as u32 % options
    }
    fn monotonic(&self) -> Reading {
        self.now
    }
    fn durable(&self) -> bool {
        self.writes.is_empty()
    }
    fn boots(&self) -> u32 {
        self.incarnation
    }
    fn takes_remarks(&self) -> bool {
        false
    }
}
