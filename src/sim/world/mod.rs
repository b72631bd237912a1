//! The simulated world: all nodes, pending events and random streams in a single value.
//!
//! Time is virtual, in integer nanoseconds. Events are ordered only by (time, sequence number), so runs are
//! deterministic. Clone the world to fork a run, and serialize it to save a checkpoint.
mod clients;
mod control;
pub(crate) mod event_loop;
mod external;
mod faults;
mod joining;
mod migrations;
mod recording;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

pub use control::costs::Costs;
pub use control::manual::{Pending, PendingKind};
pub use control::restore::Restored;
pub use control::snapshot::{ArmedTimer, NodeSnapshot, WorldSnapshot};
pub use control::trials::{Plan, Trial, cancellable_trials, trials};
use distlab_data::{Deserialize, Serialize};
pub use event_loop::port::is_out_of_band;
pub use event_loop::service::Service;
pub use external::{Delivery, Handoff};
use faults::first_starts::{FirstStarts, Starting};
use faults::notices::Watchers;
pub use joining::parts::WorldPart;
pub use recording::activity::{Activity, TimerKind};
pub use recording::contents::Content;
use recording::invariants::Watch;
pub use recording::invariants::{Invariants, with_node_names};
pub use recording::resources::BusyTime;

use crate::collections::slab::Slab;
use crate::error::{Error, Violation};
use crate::faults::fault::Fault;
use crate::faults::in_force::InForce;
use crate::machine::disk::DiskModel;
use crate::machine::inbox::{Inboxes, Letter};
use crate::machine::node::Node;
use crate::network::links::{Links, ScriptedFate};
use crate::network::model::Network;
use crate::network::transfer::{Transfer, Transit};
use crate::random::distribution::Distribution;
use crate::recorders::fingerprint::Fingerprint;
use crate::recorders::history::{History, NO_LOAD, Op};
use crate::recorders::metrics::Metrics;
use crate::recorders::node_load::{NodeLoad, Recorder};
use crate::recorders::trace::{NO_NODE, Row, RowKind, Trace, TraceLevel};
use crate::workload::Generator;
use crate::world::event_loop::queue::{MAX_PENDING, Queue};
use crate::{Chunked, Payloads, SortedMap, SortedSet, States};
use crate::{Input, NodeId, OpId, Protocol, Storage, Time};

/// The configuration of a [`World`].
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Config {
    /// The seed from which all random streams are derived.
    pub seed: u64,
    /// The network model.
    pub network: Network,
    /// The disk model.
    pub disk: DiskModel,
    /// The service time of each message or request. A node handles its inputs one at a time. `None` means
    /// zero.
    pub service: Option<Distribution>,
    /// The amount of detail that the trace records.
    pub trace: TraceLevel,
    /// The resource limits.
    pub limits: Limits,
    /// Whether the world starts in manual mode, where the caller picks each event.
    pub manual: bool,
}

impl Config {
    /// Validates the parameters.
    ///
    /// # Errors
    /// Returns [`Error::Parameter`] for the first invalid parameter.
    pub fn check(&self) -> Result<(), Error> {
        self.network.check()?;
        self.disk.check()?;
        if let Some(service) = &self.service {
            service.check().map_err(|it| it.within("service"))?;
        }
        self.limits.check()
    }
}

/// Resource limits, which stop a runaway simulation and bound the size of the trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Limits {
    /// The maximum number of pending events.
    pub pending: u64,
    /// The maximum number of events handled at a single instant.
    pub instant: u64,
    /// The maximum number of effects of one handler call.
    pub effects: u64,
    /// The maximum number of rows that the trace keeps.
    pub trace_rows: u64,
}

impl Default for Limits {
    fn default() -> Self {
        Self { pending: 4_000_000, instant: 1_000_000, effects: 1_000_000, trace_rows: 4_000_000 }
    }
}

impl Limits {
    /// The upper bound for `pending` and `effects`. It leaves headroom below the capacity of the event queue.
    const MAX: u64 = MAX_PENDING as u64 / 4;

    fn check(&self) -> Result<(), Error> {
        let bounded = [("limits.pending", self.pending), ("limits.effects", self.effects)];
        match bounded.into_iter().find(|(_, limit)| !(1..=Self::MAX).contains(limit)) {
            Some((name, limit)) => Err(Error::parameter(name, limit, "an integer from 1 to 4,194,304")),
            None => Ok(()),
        }
    }
}

/// An entry of the event queue.
///
/// The large field of a variant directly follows a tag of eight bytes. All copies of it then have the same alignment,
/// which the CPU needs to forward stores to loads.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
#[repr(u64)]
pub(crate) enum Event<P: Protocol> {
    /// A message arrives over the network.
    Arrive {
        msg: P::Msg,
        from: NodeId,
        to: NodeId,
        /// The time from the message's first byte to its last.
        #[serde(default)]
        lasted: Time,
    },
    /// A message that is in no inbox reaches its next hop. `transit` is its index in `Core::transits`.
    Transit { msg: P::Msg, from: NodeId, to: NodeId, transit: u32 },
    /// A node's message to itself arrives.
    Loopback { msg: P::Msg, node: NodeId, incarnation: u32 },
    /// An input is due that a pause has delayed, or that manual mode has taken from the processor's queue.
    Served {
        input: Input<P>,
        node: NodeId,
        incarnation: u32,
        /// Whether the input counts towards the processor's queue. One that was held during a pause does not.
        #[serde(default)]
        in_processor: bool,
    },
    /// A timer may be due, unless it was postponed or cancelled.
    Timer { timer: P::Timer, node: NodeId },
    /// A disk sync completes. It is ignored if the node has lost power since, which `boot` detects.
    Sync { node: NodeId, boot: u32 },
    /// A node starts for the first time.
    Start { node: NodeId },
    /// A client request reaches its node.
    Call { node: NodeId, op: OpId },
    /// A scheduled fault is injected.
    Fault(Box<Fault>),
    /// A workload issues its next request.
    Next { load: u32, client: NodeId },
    /// A clock's drift takes the next step of its random walk, unless the walk numbered `turn` has been
    /// replaced.
    Wander { node: NodeId, turn: u32 },
    /// `node` is notified that incarnation `life` of the node `of` has crashed.
    Notice { node: NodeId, incarnation: u32, of: NodeId, life: u32 },
    /// A step of a schedule is due.
    Step(Box<crate::faults::schedule::Step<P::Call>>),
    /// An envelope passes between a host and its guest.
    Local { msg: P::Msg, from: NodeId, to: NodeId },
    /// The call between parts with this number times out.
    CallTimeout(u64),
}

/// The world's state other than the nodes. It is separate so that a handler's effects can change it while the
/// node is borrowed.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(crate) struct Core<P: Protocol> {
    now: Time,
    /// The id of the input being handled, or 0 if there is none.
    cause: u64,
    queue: Queue<Event<P>>,
    links: Links,
    disk_model: DiskModel,
    trace: Trace,
    metrics: Metrics,
    history: History<P>,
    loads: Vec<Generator>,
    limits: Limits,
    /// Whether the inverses of writes are collected for the invariant monitor.
    collecting: bool,
    #[serde(skip, default = "Vec::new")]
    collected: Vec<<P::Disk as Storage>::Write>,
    /// The operations that were completed since the last check, if the monitor reads responses.
    #[serde(skip)]
    completed: Option<Vec<(OpId, Option<P::Reply>)>>,
    /// Scripted results for the next nondeterministic choices of handlers.
    script: VecDeque<u32>,
    #[serde(default)]
    transits: Slab<Transit>,
    /// The time from the first to the last byte of the message being handled.
    #[serde(default)]
    lasted: Time,
    #[serde(default)]
    watchers: Watchers,
    /// Operations of closed-loop workloads that were pending when their node restarted. Their clients no
    /// longer wait for them.
    #[serde(default)]
    abandoned: SortedSet<OpId>,
    /// Number of consecutive requests that were refused at once, by closed-loop workload and client.
    #[serde(default)]
    refusals: SortedMap<(u32, NodeId), u32>,
    /// A cache: the index in the history below which all calls have a response, by node and kind.
    #[serde(skip)]
    first_unanswered: SortedMap<(NodeId, &'static str), usize>,
    #[serde(default)]
    node_load: Recorder,
    /// The kinds of timers and the faults, if the caller records them.
    #[serde(skip, default = "Option::default")]
    activity: Option<Box<Activity<P::Timer>>>,
    /// An index of the expired timers in `queue`. It is `None` after loading, until it is first needed.
    #[serde(skip, default = "Option::default")]
    expired: Option<event_loop::expired::ExpiredTimers<P>>,
    /// The schedule that is being executed.
    #[serde(default = "Option::default")]
    scheduled: Option<Box<control::scheduled::Scheduled<P>>>,
    /// The inputs that nodes have handled, if the caller collects them.
    #[serde(skip, default = "Option::default")]
    inputs: Option<Vec<(NodeId, u64, Input<P>)>>,
    #[serde(default = "Payloads::default")]
    payloads: Payloads<P::Msg>,
    #[serde(default)]
    states: States,
    #[serde(default = "Option::default")]
    joined: Option<Box<joining::parts::Joined<P>>>,
    /// The faults and repairs so far, or `None` if they were not recorded.
    #[serde(default)]
    fault_log: Option<Chunked<(Time, Fault)>>,
    /// The length of the shortest timer of a node whose disk has variations.
    #[serde(default)]
    shortest_timer: Option<Time>,
    #[serde(default)]
    crash_points: Option<Box<crate::CrashPoints>>,
    /// The values of steps, if the caller collects them.
    #[serde(skip, default = "Option::default")]
    contents: Option<Box<recording::contents::Contents<P>>>,
    /// Whether each node is free of the default costs, up to the last one that is.
    #[serde(default)]
    free: Vec<bool>,
    /// Whether each node has a limited interface although it is free, up to the last one that has.
    #[serde(default)]
    limited: Vec<bool>,
    /// By operation: its requests from a client node that have reached a server, if any.
    #[serde(default)]
    remote_calls: Chunked<Option<clients::remote_calls::RemoteCall>>,
    #[serde(default)]
    tcp: event_loop::tcp::Tcp,
    /// The first start in progress, if it is recorded or repeated.
    #[serde(skip, default = "Option::default")]
    starting: Option<Starting<P>>,
    #[serde(default = "Inboxes::default")]
    inboxes: Inboxes<P>,
    /// The time of the latest arrival that an inbox has admitted afterwards.
    #[serde(skip)]
    latest_arrival: Time,
    /// The digest of the message that is about to be handled, if it is known.
    #[serde(skip)]
    digest: Option<u64>,
}

/// A deterministic discrete-event simulation of nodes that run protocol `P`.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct World<P: Protocol> {
    seed: u64,
    manual: bool,
    service: Option<Distribution>,
    /// Overrides of `service` for specific nodes or kinds of input.
    #[serde(default)]
    services: Vec<Service>,
    core: Core<P>,
    nodes: Vec<Node<P>>,
    fingerprint: Fingerprint,
    watch: Option<Watch<P>>,
    violation: Option<Violation>,
    last_node: Option<NodeId>,
    /// The number of events handled since time last advanced.
    at_this_instant: u64,
    /// The faults that were aimed at a role, such as the leader, and are not yet repaired.
    #[serde(default = "Vec::new")]
    struck: Vec<faults::roles::RoleFault>,
    /// The events that the caller must execute, or `None` if no node is external.
    #[serde(skip, default = "Option::default")]
    handoffs: Option<VecDeque<Handoff<P>>>,
    /// The role and term that each running remote node has last reported.
    #[serde(skip)]
    remote_roles: BTreeMap<NodeId, Option<(Arc<str>, i64)>>,
    /// The record of the first starts, until the world runs.
    #[serde(skip, default = "Option::default")]
    first_starts: Option<Box<FirstStarts<P>>>,
    #[serde(default)]
    in_force: InForce,
}

impl<P: Protocol> World<P> {
    /// Creates a world without nodes.
    ///
    /// # Panics
    /// Panics if [`Config::check`] fails.
    pub fn new(config: Config) -> Self {
        config.check().expect("the configuration is valid");
        let Config { seed, network, disk, service, trace, limits, manual } = config;
        let core = Core {
            now: 0,
            cause: 0,
            queue: Queue::default(),
            links: Links::new(network, seed),
            disk_model: disk,
            trace: Trace::new(trace, usize::try_from(limits.trace_rows).unwrap_or(usize::MAX)),
            metrics: Metrics::default(),
            history: History::default(),
            loads: Vec::new(),
            limits,
            collecting: false,
            collected: Vec::new(),
            completed: None,
            script: VecDeque::new(),
            transits: Slab::default(),
            inboxes: Inboxes::default(),
            latest_arrival: 0,
            digest: None,
            tcp: Default::default(),
            lasted: 0,
            watchers: Watchers::default(),
            abandoned: SortedSet::new(),
            refusals: SortedMap::new(),
            first_unanswered: SortedMap::new(),
            node_load: Recorder::default(),
            activity: None,
            expired: Some(SortedMap::new()),
            scheduled: None,
            inputs: None,
            payloads: Payloads::default(),
            states: States::default(),
            joined: None,
            fault_log: Some(Chunked::new()),
            shortest_timer: None,
            crash_points: None,
            contents: None,
            starting: None,
            free: Vec::new(),
            limited: Vec::new(),
            remote_calls: Chunked::new(),
        };
        let mut world = Self {
            seed,
            manual,
            service,
            services: Vec::new(),
            core,
            nodes: Vec::new(),
            fingerprint: Fingerprint::new(seed),
            watch: None,
            violation: None,
            last_node: None,
            at_this_instant: 0,
            struck: Vec::new(),
            handoffs: None,
            remote_roles: BTreeMap::new(),
            first_starts: None,
            in_force: InForce::default(),
        };
        world.record_node_load();
        world
    }

    /// Adds a node and returns its id. Its start is scheduled for the current time.
    ///
    /// # Errors
    /// Returns [`Error::Parameter`] if the name is empty or taken.
    pub fn spawn(&mut self, name: &str, node: P) -> Result<NodeId, Error> {
        if name.is_empty() || self.find(name).is_some() {
            return Err(Error::parameter(
                "name",
                format!("{name:?}"),
                "a name that is not empty and not taken",
            ));
        }
        Ok(self.spawn_new(name, node))
    }

    /// Like [`spawn`](Self::spawn), but the caller guarantees that the name is unique. This skips a linear
    /// search, which is slow with thousands of nodes.
    pub fn spawn_new(&mut self, name: &str, node: P) -> NodeId {
        let id = NodeId(self.nodes.len() as u32);
        let mut node = Node::new(name.to_owned(), node, id, self.seed);
        node.machine.first_start = Some(self.core.queue.push(self.core.now, Event::Start { node: id }));
        self.nodes.push(node);
        self.cut_off_from_isolated(id, true);
        self.record_node_load();
        id
    }

    /// Submits a client request to `node` at the current time. The response, once there is one, is available
    /// from [`op`](Self::op).
    ///
    /// # Errors
    /// Returns [`Error::UnknownNode`] if a node does not exist.
    pub fn call(&mut self, node: NodeId, call: P::Call) -> Result<OpId, Error> {
        self.check_node(node)?;
        let id = self.core.invoke(Op::new(node, NO_LOAD, self.core.now, call));
        self.core.queue.push(self.core.now, Event::Call { node, op: id });
        Ok(id)
    }

    /// Injects a message from `from` to `to` that arrives at the current time, without network delay. Returns
    /// the id of its event.
    ///
    /// # Errors
    /// Returns [`Error::UnknownNode`] if a node does not exist.
    pub fn inject(&mut self, from: NodeId, to: NodeId, msg: P::Msg) -> Result<u64, Error> {
        self.check_node(from)?;
        self.check_node(to)?;
        self.core.record_payload(self.core.queue.next_number(), &msg);
        Ok(self.core.queue.push(self.core.now, Event::Arrive { from, to, msg, lasted: 0 }))
    }

    /// Sends a message over the network as if `from` had sent it.
    ///
    /// # Errors
    /// Returns [`Error::UnknownNode`] if a node does not exist.
    pub fn post(&mut self, from: NodeId, to: NodeId, msg: P::Msg) -> Result<(), Error> {
        self.check_node(from)?;
        self.check_node(to)?;
        let count = self.nodes.len() as u32;
        let left = Transfer::at(self.core.now);
        self.core.transmit::<false>(from, to, msg, left, &mut self.nodes[from.index()].machine, count);
        Ok(())
    }

    /// Returns the node that most recently handled an input.
    pub fn last_node(&self) -> Option<NodeId> {
        self.last_node
    }

    /// Returns the inputs that nodes have handled since the last call, each with its node and the id of its event.
    /// They are collected from the first call on.
    pub fn take_inputs(&mut self) -> Vec<(NodeId, u64, Input<P>)> {
        self.core.inputs.replace(Vec::new()).unwrap_or_default()
    }

    /// Returns the current simulated time.
    pub fn now(&self) -> Time {
        self.core.now
    }
    /// Returns the seed from which all random streams are derived.
    pub fn seed(&self) -> u64 {
        self.seed
    }
    /// Returns a hash of all inputs that nodes have handled so far. Equal fingerprints indicate identical
    /// runs.
    pub fn fingerprint(&self) -> u64 {
        use std::hash::Hasher;
        self.fingerprint.finish()
    }

    /// Returns a hash of all inputs of `nodes`, which may be listed in any order. Two runs have the same
    /// value if these nodes handled the same inputs at the same times, regardless of the other nodes.
    ///
    /// # Errors
    /// Returns [`Error::UnknownNode`] if a node does not exist.
    pub fn fingerprint_of(&self, nodes: &[NodeId]) -> Result<u64, Error> {
        nodes.iter().try_for_each(|&node| self.check_node(node))?;
        let own: SortedMap<_, _> = nodes.iter().map(|&node| (node, self.node(node).fingerprint)).collect();
        Ok(Fingerprint::of(&own))
    }

    /// Scripts the outcomes of the next messages from `from` to `to`, in order, overriding the network's
    /// random behavior. They are appended to any outcomes scripted earlier. A message sent over a cut link
    /// does not use up an outcome.
    ///
    /// # Errors
    /// Returns [`Error::UnknownNode`] if a node does not exist, and [`Error::Parameter`] if both are the same
    /// node.
    pub fn script_fates(&mut self, from: NodeId, to: NodeId, fates: Vec<ScriptedFate>) -> Result<(), Error> {
        self.check_node(from)?;
        self.check_node(to)?;
        if from == to {
            return Err(Error::parameter(
                "dst",
                &self.nodes[to.index()].name,
                "another node, different from `src`",
            ));
        }
        self.core.links.script_fates(from, to, fates);
        Ok(())
    }

    /// Returns all nodes, indexed by id.
    pub fn nodes(&self) -> &[Node<P>] {
        &self.nodes
    }
    /// Returns the node with the given id.
    ///
    /// # Panics
    /// Panics if there is no such node.
    pub fn node(&self, id: NodeId) -> &Node<P> {
        &self.nodes[id.index()]
    }
    /// Returns the id of the node with the given name.
    pub fn find(&self, name: &str) -> Option<NodeId> {
        self.nodes.iter().position(|it| it.name == name).map(|index| NodeId(index as u32))
    }
    /// Returns the operation with the given id.
    pub fn op(&self, id: OpId) -> Option<&Op<P>> {
        self.core.history.op(id)
    }
    /// Returns the history of all client operations so far.
    pub fn history(&self) -> &History<P> {
        &self.core.history
    }
    /// Returns the event counters.
    pub fn metrics(&self) -> &Metrics {
        &self.core.metrics
    }
    /// Returns the load of each node over time. It is recorded at every trace level.
    pub fn node_load(&self) -> NodeLoad {
        let has_service = self.service.is_some() || !self.services.is_empty();
        let has_sizes = self.core.links.network.needs_sizes();
        self.core.node_load.read(self.nodes.len(), self.core.now, has_service, has_sizes)
    }
    /// Records the load of all nodes from now on.
    fn record_node_load(&mut self) {
        self.core.node_load.cover(self.nodes.len(), self.core.now);
    }
    /// Returns the recorded trace.
    pub fn trace(&self) -> &Trace {
        &self.core.trace
    }
    /// Discards the rows recorded so far.
    pub fn clear_trace(&mut self) {
        self.core.trace.clear();
        (self.core.payloads, self.core.states) = Default::default();
    }
    /// Returns a copy as after [`clear_trace`](Self::clear_trace), without the time for copying a long trace.
    pub fn clone_without_trace(&mut self) -> Self
    where
        Self: Clone,
    {
        let (cleared, core) = (self.core.trace.cleared(), &mut self.core);
        let trace = std::mem::replace(&mut core.trace, cleared);
        let records = (trace, std::mem::take(&mut core.payloads), std::mem::take(&mut core.states));
        let copy = self.clone();
        (self.core.trace, self.core.payloads, self.core.states) = records;
        copy
    }
    /// Sets the amount of detail that the trace records from now on.
    pub fn set_trace(&mut self, level: TraceLevel) {
        self.core.trace.set_level(level, self.core.now);
    }
    /// Returns the number of pending events, including the inputs in inboxes. This may include entries of postponed
    /// or cancelled timers.
    #[inline]
    pub fn waiting(&self) -> usize {
        self.core.queue.len() + self.core.inboxes.letters.len()
    }
    /// Grows the large collections that are nearly full by a small step, as far as memory allows. Returns the number
    /// of rows, events and timers that can then be added before one of them doubles.
    #[doc(hidden)]
    pub fn reserve_headroom(&mut self) -> usize {
        let shared = self
            .core
            .trace
            .headroom()
            .min(self.core.queue.headroom())
            .min(self.core.inboxes.letters.headroom());
        self.nodes.iter_mut().map(|node| node.machine.timers.headroom()).fold(shared, usize::min)
    }
    /// Returns the bytes that a clone copies for the trace and the event queue. The states of nodes add to them.
    #[doc(hidden)]
    pub fn copied_bytes(&self) -> usize {
        let (rows, changes) = (self.core.trace.rows().len(), self.core.trace.timeline().changes().len());
        rows * size_of::<crate::Row>()
            + changes * size_of::<crate::Change>()
            + self.core.queue.len() * size_of::<Event<P>>()
            + self.core.inboxes.letters.len() * size_of::<Letter<P>>()
    }
    /// Returns all cut links as (from, to).
    pub fn cuts(&self) -> Vec<(NodeId, NodeId)> {
        self.core.links.cuts()
    }
    /// Returns `true` if the world is in manual mode.
    pub fn is_manual(&self) -> bool {
        self.manual
    }
    /// Enters or leaves manual mode.
    pub fn set_manual(&mut self, manual: bool) {
        self.manual = manual;
    }
    /// Returns the invariant violation that stopped the world, if there was one.
    pub fn violation(&self) -> Option<&Violation> {
        self.violation.as_ref()
    }

    /// Replaces all random streams with new ones derived from `seed`. Two forks with different seeds share
    /// their past and diverge from here on.
    pub fn reseed(&mut self, seed: u64) {
        self.seed = seed;
        self.core.links.reseed(seed);
        for (index, node) in self.nodes.iter_mut().enumerate() {
            node.reseed(NodeId(index as u32), seed);
        }
        for (index, load) in self.core.loads.iter_mut().enumerate() {
            load.reseed(seed, index as u32);
        }
    }

    fn check_node(&self, node: NodeId) -> Result<(), Error> {
        if node.index() < self.nodes.len() { Ok(()) } else { Err(Error::unknown(node, self.nodes.len())) }
    }
}

impl<P: Protocol> Event<P> {
    /// Returns the node that takes a step or sends a message in this event, unless it is a fault.
    #[inline(always)]
    fn node(&self) -> Option<NodeId> {
        match *self {
            Self::Arrive { to: node, .. }
            | Self::Transit { to: node, .. }
            | Self::Local { to: node, .. }
            | Self::Loopback { node, .. }
            | Self::Served { node, .. }
            | Self::Timer { node, .. }
            | Self::Sync { node, .. }
            | Self::Start { node }
            | Self::Call { node, .. }
            | Self::Next { client: node, .. }
            | Self::Notice { node, .. } => Some(node),
            Self::Fault(_) | Self::Wander { .. } | Self::Step(_) | Self::CallTimeout(_) => None,
        }
    }
}

impl<P: Protocol> Core<P> {
    #[inline(always)] // a call would copy the operation
    fn invoke(&mut self, op: Op<P>) -> OpId {
        self.metrics.calls += 1;
        let id = self.history.invoke(op);
        if const { P::ENVELOPES.is_some() } && self.joined.is_some() {
            self.invoke_in_part(id);
        }
        id
    }

    /// Moves the invocation of a queued operation to the present.
    fn set_invoked(&mut self, node: NodeId, op: OpId) {
        let now = self.now;
        self.history.set_invoked(op, now);
        if let Some(joined) = self.joined_mut() {
            let local = joined.local_op(op);
            joined.part_of_mut(node).history.set_invoked(local, now);
        }
    }

    /// Records a row if the trace level is `Full`. `label` is evaluated only in that case.
    fn record<'a>(
        &mut self,
        kind: RowKind,
        node: NodeId,
        peer: NodeId,
        id: u64,
        label: impl FnOnce() -> &'a str,
    ) {
        if self.trace.full() {
            self.row(kind, node, peer, id, label());
        }
    }

    /// Records a row if the trace level is at least `Summary`.
    fn summarize(&mut self, kind: RowKind, node: NodeId, id: u64, label: &str) {
        if self.trace.summary() {
            self.row(kind, node, NO_NODE, id, label);
        }
    }

    #[inline(never)]
    fn row(&mut self, kind: RowKind, node: NodeId, peer: NodeId, id: u64, label: &str) {
        let label = self.trace.number_of(label);
        let cause = self.trace.steps.cause_of(self.cause);
        let row = Row { time: self.now, id, cause, node, peer, label, kind };
        self.trace.push(row);
    }
}
