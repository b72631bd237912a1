//! The interface between a protocol and the engine that runs it.
//!
//! A protocol is a state machine that reacts to inputs. It reads no clock, draws no random numbers and owns
//! no socket or thread: all reads and side effects go through [`Cx`]. One implementation therefore runs
//! unchanged in the simulator, in the model checker and, with another [`Backend`](crate::Backend), on a real network.
use std::fmt::Debug;
use std::hash::Hash;
use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::context::Cx;
use super::ids::{NodeId, OpId, Reading, Time};
use super::joining::{self, CallResult, Envelopes};
use super::monitor::Monitor;
use super::operation::{Operation, Outcome, Request};
use super::storage::Storage;
use crate::faults::fault::Crash;
use crate::faults::lie;
use crate::recorders::timeline::RoleChanges;
use crate::values::json::Json;
use crate::values::value::Value;

/// The trait bound for all state, messages, timers and requests. Such values can be cloned (to fork a run),
/// compared and hashed (for model checking), serialized (to save and restore a run) and printed.
///
/// Floating-point numbers are neither `Ord` nor `Hash`, so protocol state cannot contain them and no result
/// depends on rounding.
pub trait Data: Clone + Debug + Ord + Hash + Serialize + DeserializeOwned + Send + Sync + 'static {}
impl<T: Clone + Debug + Ord + Hash + Serialize + DeserializeOwned + Send + Sync + 'static> Data for T {}

/// The behavior of one node in a protocol: a state machine with a handler for each kind of input.
///
/// A node is spawned with an initial value, and a restart resets it to that value. State that must survive a
/// crash belongs in [`Cx::disk`]. Clients are nodes too: they receive requests in [`on_call`](Self::on_call),
/// exchange messages with servers, and respond with [`Cx::reply`].
///
/// Only [`on_message`](Self::on_message) is required. Most protocols implement the first two groups of methods, and
/// [`status`](Self::status):
///
/// | purpose | methods |
/// |---|---|
/// | handlers | `on_start`, `on_message`, `on_timer`, `on_call` |
/// | workloads and histories | `compose`, `describe`, `outcome` |
/// | status, traces and plots | `status`, `traced_role`, `role_changes`, `time` |
/// | disks, crashes and edits | `format`, `watches`, `on_down`, `on_crash`, `on_kill`, `on_message_after_kill`, `response_while_paused`, `edited` |
/// | sizes and kinds of messages | `weight`, `entries`, `parent_kind`, `is_background_timer`, `is_background_message` |
/// | Byzantine faults | `changed`, `slight_lies`, `slight_lie`, `own_lie` |
/// | worlds that mix protocols | `accepts_message`, `accepts_call`, `calls_out` |
///
/// ```
/// use distlab_sim::{Cx, NodeId, Protocol, World, Config};
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
/// struct Echo { received: u32 }
///
/// impl Protocol for Echo {
///     type Msg = u32;
///     type Timer = ();
///     type Call = ();
///     type Reply = ();
///     type Disk = ();
///     type Monitor = ();
///     fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, remaining: u32) {
///         self.received += 1;
///         if remaining > 0 { cx.send(from, remaining - 1); }
///     }
/// }
///
/// let mut world = World::new(Config::default());
/// let [a, b] = ["a", "b"].map(|name| world.spawn(name, Echo { received: 0 }).unwrap());
/// world.inject(a, b, 9);
/// world.run_until(1_000_000_000).unwrap();
/// assert_eq!(world.node(b).state().unwrap().received + world.node(a).state().unwrap().received, 10);
/// ```
pub trait Protocol: Data {
    /// The messages that nodes exchange.
    type Msg: Data;
    /// Identifies a timer of a node. Each timer has at most one pending deadline.
    type Timer: Data;
    /// A request that the user or a workload submits to a node.
    type Call: Data;
    /// The response to a [`Call`](Self::Call).
    type Reply: Data;
    /// The persistent state, which survives crashes.
    type Disk: Storage;
    /// The monitor that checks the protocol's invariants, or `()` if there are none.
    type Monitor: Monitor<Self>;

    // -- Handlers. They are enough to run a protocol: all other methods have defaults.

    /// Called when the node starts, for the first time or after a crash.
    fn on_start(&mut self, _cx: &mut Cx<'_, Self>) {}
    /// Called when `msg` arrives from the node `from`.
    fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Self::Msg);
    /// Called when `timer` fires.
    fn on_timer(&mut self, _cx: &mut Cx<'_, Self>, _timer: Self::Timer) {}
    /// Called when a client request arrives. The node may respond with [`Cx::reply`], in this handler or a
    /// later one.
    fn on_call(&mut self, _cx: &mut Cx<'_, Self>, _op: OpId, _call: Self::Call) {}

    // -- Workloads and histories: needed for generated requests, statistics and consistency checks.

    /// Translates a workload's request into a call to this client node. Returns `None` if the node does not
    /// support the request.
    fn compose(&self, _request: &Request) -> Option<Self::Call> {
        None
    }
    /// Converts a call and its reply, if any, to the protocol-independent form that histories and checkers
    /// use.
    fn describe(call: &Self::Call, _reply: Option<&Self::Reply>) -> Operation {
        Operation { kind: crate::values::label::label(call).into(), ..Operation::default() }
    }
    /// Returns whether the operation took effect, according to `reply`.
    fn outcome(_reply: &Self::Reply) -> Outcome {
        Outcome::Ok
    }

    // -- Status, traces and plots.

    /// Returns a few named values that summarize the node, such as its role, term and progress. Must be
    /// cheap.
    fn status(&self, _disk: &Self::Disk) -> Status {
        Status::new()
    }
    /// Like [`status`](Self::status), but may leave out the fields that are not in `wanted`.
    #[doc(hidden)]
    fn status_fields(&self, disk: &Self::Disk, _wanted: &[&str]) -> Status {
        self.status(disk)
    }
    /// Returns the node's role and term for the trace's timeline: by default those in its status.
    fn traced_role(&self, disk: &Self::Disk) -> Option<(Arc<str>, i64)> {
        crate::recorders::timeline::role_in(self.status(disk))
    }
    /// Returns the inputs after which [`traced_role`](Self::traced_role) may differ.
    fn role_changes(&self) -> RoleChanges {
        RoleChanges::AtStart
    }
    /// Whether the trace uses `traced_message` and `trace_state`. Otherwise their recorders are not compiled.
    #[doc(hidden)]
    const TRACES_DETAILS: bool = false;
    /// Whether a long history is stored in compact blocks. [`History::ops`](crate::History::ops) then has to copy it.
    #[doc(hidden)]
    const PACKS_HISTORY: bool = false;
    /// Returns a cheap hash of a call if an equal one can take its place in a history, as it holds no ghost state.
    #[doc(hidden)]
    fn sharing_hash_of_call(_call: &Self::Call) -> Option<u64> {
        None
    }
    /// Like [`sharing_hash_of_call`](Self::sharing_hash_of_call), for a response.
    #[doc(hidden)]
    fn sharing_hash_of_reply(_reply: &Self::Reply) -> Option<u64> {
        None
    }
    /// Records the part of the state that plots show. It is called after every event, unless it has recorded
    /// nothing at the node's start. It must be cheap, and call no user-supplied code.
    #[doc(hidden)]
    fn trace_state(&self, _disk: &Self::Disk, _recorder: &mut crate::StateRecorder<'_>) {}
    /// Returns the copy of `msg` that a full trace keeps, or `None` if keeping it could call user-supplied code.
    #[doc(hidden)]
    fn traced_message(msg: &Self::Msg) -> Option<Self::Msg> {
        Some(msg.clone())
    }
    /// Returns the node's estimate of the current time when its hardware clock shows `reading`.
    fn time(&self, reading: Reading) -> TimeEstimate {
        TimeEstimate { time: reading, within: None }
    }

    // -- Disks, crashes and edits.

    /// Returns the initial disk contents of a new or wiped node.
    fn format(&self) -> Self::Disk {
        Self::Disk::default()
    }
    /// Returns `true` if the node may [watch](Cx::watch) other nodes. The model checker then tracks
    /// subscriptions and crash notices.
    fn watches(&self) -> bool {
        false
    }
    /// Called when a [watched](Cx::watch) node has crashed. `incarnation` is the incarnation that crashed,
    /// numbered as in [`Cx::boots`].
    fn on_down(&mut self, _cx: &mut Cx<'_, Self>, _node: NodeId, _incarnation: u32) {}
    /// Applies a crash to state that the node keeps outside the engine, such as real files. The disk already
    /// shows what has survived. `self` is the initial state if the node was down, and the limits of
    /// [`on_kill`](Self::on_kill) apply.
    fn on_crash(&self, _cx: &mut Cx<'_, Self>, _crash: Crash) {}
    /// Acts as the operating system when the node's process is killed without a power loss, for example by
    /// closing its connections. It may send messages, but must not write to the disk. Timers that it arms are
    /// ignored.
    fn on_kill(&self, _cx: &mut Cx<'_, Self>) {}
    /// Acts as the operating system when `msg` arrives for a killed process, for example by refusing a
    /// connection. `self` is the node's initial state, and the limits of [`on_kill`](Self::on_kill) apply.
    fn on_message_after_kill(&self, _cx: &mut Cx<'_, Self>, _from: NodeId, _msg: &Self::Msg) {}
    /// Returns the operating system's response to `msg` for a paused process, such as the acceptance of a
    /// connection. The process never gets a message that has such a response.
    fn response_while_paused(_msg: &Self::Msg) -> Option<Self::Msg> {
        None
    }
    /// Returns the milestone to which a message leads. A joined world logs it if the message has to wait.
    #[doc(hidden)]
    fn message_milestone(
        &self,
        _from: NodeId,
        _to: NodeId,
        _msg: &Self::Msg,
    ) -> Option<crate::joining::Milestone> {
        None
    }
    /// Like [`message_milestone`](Self::message_milestone), for each request that waits for a timer.
    #[doc(hidden)]
    fn timer_milestones(&self, _timer: &Self::Timer) -> Vec<crate::joining::Milestone> {
        Vec::new()
    }
    /// Called after [`World::edit`](crate::World::edit) has changed the state or the disk, so that the node
    /// can recompute derived state.
    fn edited(&mut self, _disk: &Self::Disk) {}

    // -- Sizes and kinds of messages, and background activity.

    /// Returns the size of `msg` on the network in bytes, or `None` to use its serialized size. Override this
    /// for messages that represent more data than they contain, or whose size is known without serializing
    /// them. A [background message](Self::is_background_message) of size 0 is *out of band*, like a
    /// datagram between threads of their own: it waits for no other message, and takes no service time.
    fn weight(_msg: &Self::Msg) -> Option<u64> {
        None
    }
    /// Returns the number of requests or log entries that `msg` carries as a batch. Each after the first adds a
    /// tenth to the [service time](crate::Service) of the message.
    fn entries(_msg: &Self::Msg) -> usize {
        1
    }
    /// Returns the kind of which the kind of `msg` is a special case. Faults and service times for that kind apply
    /// to `msg` too, so they keep their meaning when a kind is split.
    fn parent_kind(_msg: &Self::Msg) -> Option<&'static str> {
        None
    }
    /// For nodes that use TCP: returns the part that `msg` plays in its connection.
    #[doc(hidden)]
    fn segment(_msg: &Self::Msg) -> Option<crate::Segment> {
        None
    }
    /// For nodes that use TCP: returns the message that tells the sender of `msg` that its connection has broken. It
    /// comes from the receiver after a reset, and from the sender itself once TCP gives up.
    #[doc(hidden)]
    fn reset_of(_msg: &Self::Msg) -> Option<Self::Msg> {
        None
    }
    /// For nodes that use TCP: returns `true` if the node has aborted the connection of its own `msg`, which is then
    /// not sent again.
    #[doc(hidden)]
    fn has_aborted(&self, _msg: &Self::Msg) -> bool {
        false
    }
    /// Returns `true` if the node adds [`Cx::extra_work`] to its requests, so that a slowdown adds no time to its inputs.
    #[doc(hidden)]
    fn has_workers(&self) -> bool {
        false
    }
    /// Returns `true` if `timer` stands for processor time, which a slowdown may stretch.
    #[doc(hidden)]
    fn is_computation(_timer: &Self::Timer) -> bool {
        false
    }
    /// Returns `true` if `timer` drives background activity: endless work that no operation waits for, such as
    /// keep-alive probes on an idle connection. It fires as time passes, but a run without a deadline does not
    /// wait for it, and the model checker does not fire it.
    fn is_background_timer(&self, _timer: &Self::Timer) -> bool {
        false
    }
    /// Returns `true` if `msg` is background activity, so that a run without a deadline may end while it is
    /// in flight. Must be `true` for all messages that [background timers](Self::is_background_timer) cause.
    fn is_background_message(_msg: &Self::Msg) -> bool {
        false
    }

    // -- Byzantine faults. The defaults work for all plain data.

    /// Returns a copy of `msg` with the field at `path` set to `value`. Used to inject Byzantine faults.
    ///
    /// # Errors
    /// Returns a description of the problem if `path` names no field or `value` is not valid for it.
    fn changed(msg: &Self::Msg, path: &str, value: &Json) -> Result<Self::Msg, String> {
        lie::changed(msg, path, value)
    }
    /// Returns the messages that differ from `msg` in a single value. The model checker tries each of them as
    /// a Byzantine fault.
    fn slight_lies(msg: &Self::Msg) -> Vec<Self::Msg> {
        lie::slight(msg)
    }
    /// Returns a random message that differs from `msg` in a single value, or `None` if there is none.
    /// `below(n)` returns a random number in `0..n`.
    fn slight_lie(msg: &Self::Msg, below: &mut dyn FnMut(u64) -> u64) -> Option<Self::Msg> {
        lie::one_slight(msg, below)
    }
    /// Falsifies a message addressed to `to` with the user-supplied function registered as `number` (a
    /// Byzantine fault). Returns `None` if there is no such function.
    fn own_lie(_number: u64, _to: NodeId, _msg: &Self::Msg) -> Option<Self::Msg> {
        None
    }

    // -- Worlds that mix protocols, or run user-supplied code.

    /// Returns `true` if `msg` belongs to this node's protocol.
    fn accepts_message(&self, _msg: &Self::Msg) -> bool {
        true
    }
    /// Returns `true` if `call` is a request of this node's protocol.
    fn accepts_call(&self, _call: &Self::Call) -> bool {
        true
    }
    /// Returns `true` if the handlers call user-supplied code, such as Python functions, which may raise an
    /// exception.
    fn calls_out(&self) -> bool {
        false
    }
    /// Returns the present members of the group, if they can change and this node leads it. After a fault run, only
    /// they must converge: a server that has not joined, or was removed, gets no updates.
    fn led_members(&self) -> Option<Vec<NodeId>> {
        None
    }

    // -- Calls between the parts of a joined world.

    /// Set if worlds of this protocol can be [joined](joining).
    #[doc(hidden)]
    const ENVELOPES: Option<Envelopes<Self>> = None;
    /// Like [`compose`](Self::compose), for a request from another part.
    #[doc(hidden)]
    fn compose_list(&self, request: &Value) -> Option<Self::Call> {
        self.compose(&joining::parse_request(request)?)
    }
    /// Returns the value that a caller in another part gets for `reply`.
    #[doc(hidden)]
    fn result(call: &Self::Call, reply: &Self::Reply) -> Value {
        joining::result_of(Self::describe(call, Some(reply)), Self::outcome(reply))
    }
    /// Called when the result of a [call](Calls::call) to another part arrives.
    #[doc(hidden)]
    fn on_result(&mut self, _cx: &mut Cx<'_, Self>, _result: CallResult) {}
}

/// A node's estimate of the current time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimeEstimate {
    /// The estimated time, in nanoseconds.
    pub time: Reading,
    /// The error bound that the node claims, in nanoseconds, or `None` if it has no bound.
    pub within: Option<Time>,
}

/// Named values that summarize a node, in display order.
pub type Status = Vec<(&'static str, Value)>;

/// Implements the listed [`Protocol`] handlers for an enum of roles, by delegating each to the current
/// variant.
///
/// ```text
/// impl Protocol for Node {
///     by_role!([on_start, on_message, on_timer] (Server, Client));
/// ```
#[macro_export]
macro_rules! by_role {
    ([$($handler:ident),+] $roles:tt) => { $($crate::by_role!(@$handler $roles);)+ };
    (@on_start ($($Role:ident),+)) => {
        fn on_start(&mut self, cx: &mut $crate::Cx<'_, Self>) {
            match self { $(Self::$Role(it) => it.on_start(cx)),+ }
        }
    };
    (@on_message ($($Role:ident),+)) => {
        fn on_message(&mut self, cx: &mut $crate::Cx<'_, Self>, from: $crate::NodeId, msg: Self::Msg) {
            match self { $(Self::$Role(it) => it.on_message(cx, from, msg)),+ }
        }
    };
    (@on_timer ($($Role:ident),+)) => {
        fn on_timer(&mut self, cx: &mut $crate::Cx<'_, Self>, timer: Self::Timer) {
            match self { $(Self::$Role(it) => it.on_timer(cx, timer)),+ }
        }
    };
    (@on_call ($($Role:ident),+)) => {
        fn on_call(&mut self, cx: &mut $crate::Cx<'_, Self>, op: $crate::OpId, call: Self::Call) {
            match self { $(Self::$Role(it) => it.on_call(cx, op, call)),+ }
        }
    };
}
