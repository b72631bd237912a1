//! The inputs of a handler and its effects, as data.
use distlab_data::{Deserialize, Serialize};

use super::ids::{Label, NodeId, OpId, Span, Time};
use super::protocol::Protocol;
use super::storage::Storage;

/// An input to a node. Each variant corresponds to a handler of [`Protocol`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum Input<P: Protocol> {
    /// The node starts or restarts.
    Start,
    /// A message arrives from the given node.
    Message(NodeId, P::Msg),
    /// A timer fires.
    Timer(P::Timer),
    /// A client request arrives.
    Call(OpId, P::Call),
    /// The given incarnation of a watched node has crashed.
    Down(NodeId, u32),
}

/// Determines when a message or reply leaves the node, relative to earlier disk writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Order {
    /// It is held back until all earlier writes are durable.
    AfterWrites,
    /// It is sent immediately. This is only safe if its content does not depend on those writes.
    AtOnce,
    /// Cut-through forwarding: the transfer starts at the first byte of the message being handled, and does
    /// not wait for the disk.
    AsItComes,
}

/// A task that takes simulated time. A machine executes such tasks one at a time, in FIFO order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Work {
    /// Reading or writing the given number of bytes on the disk.
    Disk(u64),
}

impl Work {
    /// Returns the task of reading or writing `bytes` bytes on the disk.
    pub const fn disk(bytes: u64) -> Self {
        Self::Disk(bytes)
    }
}

/// A side effect of a handler.
#[derive(Clone, Debug)]
pub enum Effect<P: Protocol> {
    /// Sends a message to a node.
    Send(NodeId, P::Msg, Order),
    /// Responds to a client operation.
    Reply(OpId, P::Reply, Order),
    /// Arms a timer, replacing its previous deadline.
    Arm(P::Timer, Span),
    /// Cancels a timer.
    Disarm(P::Timer),
    /// Arms a timer to fire when a task completes, replacing its previous deadline.
    Work(P::Timer, Work),
    /// Subscribes to the crashes of a node, with the given notification delay. `None` unsubscribes.
    Watch(NodeId, Option<Time>),
    /// Reports a disk write by giving its inverse. The simulator omits this effect when it needs no undo
    /// record. After [`Cx::logging_writes`](crate::Cx::logging_writes), it gives the write itself.
    Wrote(<P::Disk as Storage>::Write),
    /// Records a notable event with an associated number (see [`Cx::note`](crate::Cx::note)).
    Note(Label, u64),
    /// Records a routine event with an associated number, in full traces only (see [`Cx::remark`](crate::Cx::remark)).
    Remark(&'static str, u64),
}

impl<Q: Protocol> Effect<Q> {
    /// Converts an effect of a sub-protocol into an effect of the enclosing protocol, by wrapping its
    /// message, timer, reply or write.
    #[inline]
    pub fn map<P: Protocol>(
        self,
        msg: impl FnOnce(Q::Msg) -> P::Msg,
        timer: impl FnOnce(Q::Timer) -> P::Timer,
        reply: impl FnOnce(Q::Reply) -> P::Reply,
        write: impl FnOnce(<Q::Disk as Storage>::Write) -> <P::Disk as Storage>::Write,
    ) -> Effect<P> {
        match self {
            Self::Send(to, it, order) => Effect::Send(to, msg(it), order),
            Self::Reply(op, it, order) => Effect::Reply(op, reply(it), order),
            Self::Arm(it, span) => Effect::Arm(timer(it), span),
            Self::Disarm(it) => Effect::Disarm(timer(it)),
            Self::Work(it, work) => Effect::Work(timer(it), work),
            Self::Watch(node, after) => Effect::Watch(node, after),
            Self::Wrote(inverse) => Effect::Wrote(write(inverse)),
            Self::Note(label, number) => Effect::Note(label, number),
            Self::Remark(label, number) => Effect::Remark(label, number),
        }
    }
}

/// A nondeterministic choice. The simulator draws the result at random, and the model checker explores every
/// result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Choice {
    /// A uniform choice from `0..n`.
    OneOf(u32),
    /// 1 with the given probability in parts per million, and 0 otherwise.
    Chance(u32),
}
