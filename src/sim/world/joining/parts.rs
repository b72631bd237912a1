//! The parts of a joined world.
//!
//! Each part numbers its nodes and operations from 0, so its protocol runs as it does in a world of its own. The engine
//! translates these *local* ids where a handler begins and where its effects leave. The world's own history has only the
//! operations of outside clients.
//!
//! A *guest* is a client of one part that runs on the machine of its *host*, a node of another part. It uses the host's
//! links, and the host's faults hit it too.
use distlab_data::{Deserialize, Serialize};

use super::calls::OpenCall;
use crate::interface::joining::{CallContext, Origin, PartId};
use crate::world::{Core, Service, World};
use crate::{
    Chunked, DiskModel, Distribution, Error, Fault, History, Log, Metrics, NodeId, Op, OpId, Protocol,
    SortedMap, Time,
};

/// A group of nodes with its own history, invariants, disks and service times.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
#[non_exhaustive]
pub struct WorldPart<P: Protocol> {
    /// The name, which precedes the names of its nodes and roles.
    pub name: String,
    /// The nodes' ids in the world, by their local ids.
    pub nodes: Vec<NodeId>,
    /// The operations that the part has received, with local ids of nodes.
    pub history: History<P>,
    /// The source of each of those operations.
    pub origins: Chunked<Origin>,
    pub(crate) disk: DiskModel,
    pub(crate) services: Vec<Service>,
    /// For a part without clients: the nodes that take calls over the network, in turn.
    pub(crate) entries: Vec<NodeId>,
    /// Number of such calls so far.
    pub(crate) turn: usize,
    /// The time after which the outcome of a call to the part is unknown, in nanoseconds.
    pub(super) timeout: Option<Time>,
    #[serde(default)]
    pub(crate) metrics: Option<Metrics>,
    /// The [milestones](super::request_log) of its requests, unless they were not recorded.
    #[serde(default)]
    pub(super) request_log: Option<Log>,
}

impl<P: Protocol> WorldPart<P> {
    /// Returns the counters of the part's nodes and guests, or `None` if they were not recorded.
    pub fn metrics(&self) -> Option<&Metrics> {
        self.metrics.as_ref()
    }
}

/// The place of a node among the parts.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Member {
    pub part: PartId,
    pub local: NodeId,
    /// The node's guests, by their parts.
    pub guests: SortedMap<PartId, NodeId>,
}

/// The state that only a joined world has.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(crate) struct Joined<P: Protocol> {
    pub parts: Vec<WorldPart<P>>,
    /// By the nodes' ids in the world.
    pub members: Vec<Member>,
    /// The local id of each operation of the world's history.
    pub local_ops: Chunked<OpId>,
    /// The calls whose callers wait, by their numbers.
    pub open: SortedMap<u64, OpenCall>,
    /// Number of calls so far.
    pub calls: u64,
    /// The time at which the latest pause of each node has begun to hold each of its inputs.
    #[serde(default)]
    pub held_since: SortedMap<NodeId, Vec<Time>>,
    #[serde(skip)]
    pub handling: Handling,
}

/// The state of the handler that is running.
#[derive(Clone, Debug, Default)]
pub(crate) struct Handling {
    /// The operation that its input belongs to.
    pub op: Option<OpId>,
    /// The context of its input, if that is a call.
    pub received: Option<Box<CallContext>>,
    /// The context of its next call.
    pub sent: Option<Box<CallContext>>,
}

impl<P: Protocol> Joined<P> {
    pub fn part_of(&self, node: NodeId) -> &WorldPart<P> {
        &self.parts[self.members[node.index()].part as usize]
    }

    pub fn part_of_mut(&mut self, node: NodeId) -> &mut WorldPart<P> {
        &mut self.parts[self.members[node.index()].part as usize]
    }

    /// Returns the id in the world of the node that `node` knows as `local`.
    pub fn peer(&self, node: NodeId, local: NodeId) -> NodeId {
        self.part_of(node).nodes.get(local.index()).copied().unwrap_or(crate::NO_NODE)
    }

    pub fn local_op(&self, op: OpId) -> OpId {
        *self.local_ops.get(op.0 as usize).expect("each operation is in the history of its part")
    }

    /// Adds an operation to the history of its node's part, and returns its local id.
    #[inline(always)] // a call would copy the operation
    pub fn invoke(&mut self, op: Op<P>, origin: Origin) -> OpId {
        let node = self.members[op.node.index()].local;
        let part = self.part_of_mut(op.node);
        part.origins.push(origin);
        if let Some(metrics) = &mut part.metrics {
            metrics.calls += 1;
        }
        part.history.invoke(Op { node, ..op })
    }
}

impl<P: Protocol> Core<P> {
    /// Returns the state of a joined world. The code behind this test is not compiled for other protocols.
    #[inline(always)]
    pub(crate) fn joined(&self) -> Option<&Joined<P>> {
        if const { P::ENVELOPES.is_some() } { self.joined.as_deref() } else { None }
    }

    #[inline(always)]
    pub(crate) fn joined_mut(&mut self) -> Option<&mut Joined<P>> {
        if const { P::ENVELOPES.is_some() } { self.joined.as_deref_mut() } else { None }
    }

    /// Updates the counters of the world, and those of the part of `node` if there is one.
    #[inline(always)]
    pub(crate) fn count(&mut self, node: NodeId, update: impl Fn(&mut Metrics)) {
        update(&mut self.metrics);
        if let Some(joined) = self.joined_mut()
            && let Some(metrics) = &mut joined.part_of_mut(node).metrics
        {
            update(metrics);
        }
    }

    /// Adds an operation of the world's history to that of its part.
    #[inline(never)]
    pub(crate) fn invoke_in_part(&mut self, id: OpId) {
        let (Some(joined), Some(op)) = (&mut self.joined, self.history.get(id)) else { return };
        let local = joined.invoke(op.to_op(), Origin::Outside(id));
        joined.local_ops.push(local);
    }

    #[inline]
    pub(crate) fn disk_of(&self, node: NodeId) -> &DiskModel {
        static INSTANT: DiskModel = DiskModel { sync: Distribution::Constant(0), fsync: true, speed: None };
        if self.is_free(node) {
            return &INSTANT;
        }
        self.joined().map_or(&self.disk_model, |joined| &joined.part_of(node).disk)
    }
}

/// All of these panic if a part or a node does not exist.
#[doc(hidden)]
impl<P: Protocol> World<P> {
    /// Divides a world without nodes into parts. All nodes must then come from [`spawn_in`](Self::spawn_in).
    pub fn divide(&mut self, names: Vec<String>) {
        assert!(P::ENVELOPES.is_some() && self.nodes.is_empty(), "the world can be joined");
        let part = |name| {
            let (nodes, history, origins, disk, services, entries) = Default::default();
            let metrics = Some(Metrics::default());
            WorldPart {
                name,
                nodes,
                history,
                origins,
                disk,
                services,
                entries,
                turn: 0,
                timeout: None,
                metrics,
                request_log: Some(Log::default()),
            }
        };
        let (members, local_ops, open, held_since, handling) = Default::default();
        let parts = names.into_iter().map(part).collect();
        self.core.joined =
            Some(Box::new(Joined { parts, members, local_ops, open, calls: 0, held_since, handling }));
    }

    /// Returns the parts; none unless the world is joined.
    pub fn parts(&self) -> &[WorldPart<P>] {
        self.core.joined().map_or(&[], |joined| &joined.parts)
    }

    /// Returns the part of a node, if the world is joined.
    pub fn part_of(&self, node: NodeId) -> Option<PartId> {
        Some(self.core.joined()?.members[node.index()].part)
    }

    /// Returns the host of a guest, and any other node itself.
    pub fn host_of(&self, node: NodeId) -> NodeId {
        self.core.links.host(node)
    }

    /// Splits a name such as `db.leader` into the nodes of its part, and the rest. Any other name is about all nodes.
    pub fn scope<'a>(&self, name: &'a str) -> (Vec<NodeId>, &'a str) {
        let within = |part: &WorldPart<P>| {
            let rest = name.strip_prefix(&part.name)?.strip_prefix('.')?;
            Some((part.nodes.clone(), rest))
        };
        let all = || ((0..self.nodes.len() as u32).map(NodeId).collect(), name);
        self.parts().iter().find_map(within).unwrap_or_else(all)
    }

    fn joined_state(&mut self) -> &mut Joined<P> {
        self.core.joined_mut().expect("the world is joined")
    }

    /// Sets the disks and the default service time of a part.
    pub fn equip(&mut self, part: PartId, disk: DiskModel, service: Option<Distribution>) {
        let part = &mut self.joined_state().parts[part as usize];
        part.disk = disk;
        part.services = service.map(|takes| Service { node: None, kind: None, takes }).into_iter().collect();
    }

    /// Sets the timeout of calls to a part, and the nodes that take those of callers without a guest.
    pub fn set_entries(&mut self, part: PartId, entries: Vec<NodeId>, timeout: Time) {
        let part = &mut self.joined_state().parts[part as usize];
        (part.entries, part.timeout) = (entries, Some(timeout));
    }

    /// Like [`spawn_new`](Self::spawn_new), for a node of a part.
    pub fn spawn_in(&mut self, part: PartId, name: &str, node: P) -> NodeId {
        let id = self.spawn_new(name, node);
        let Joined { parts, members, .. } = self.joined_state();
        let nodes = &mut parts[part as usize].nodes;
        members.push(Member { part, local: NodeId(nodes.len() as u32), guests: SortedMap::new() });
        nodes.push(id);
        id
    }

    /// Makes a client the guest through which `host` calls the client's part.
    pub fn add_guest(&mut self, host: NodeId, guest: NodeId) {
        let members = &mut self.joined_state().members;
        let part = members[guest.index()].part;
        members[host.index()].guests.insert(part, guest);
        self.cut_off_from_isolated(guest, false); // it has no links of its own
        self.core.links.set_host(guest, host);
    }

    /// Puts a node at one of the sites of the network.
    pub fn set_site(&mut self, node: NodeId, site: u32) {
        let places = self.core.links.network.places.as_mut().expect("the network has places");
        assert!((site as usize) < places.between.len(), "the site exists");
        places.of.resize(places.of.len().max(self.nodes.len()), site);
        places.of[node.index()] = site;
    }
}

impl<P: Protocol> World<P> {
    /// Applies a fault of a machine to its guests, and forgets the calls that a crash ends.
    pub(crate) fn share_fault(&mut self, host: NodeId, fault: &Fault) -> Result<(), Error> {
        let Some(joined) = self.core.joined_mut() else { return Ok(()) };
        match fault {
            Fault::Crash { .. } | Fault::Wipe { .. } => joined.forget_calls_of(host),
            Fault::Recover { .. }
            | Fault::Pause { .. }
            | Fault::Resume { .. }
            | Fault::Omit { .. }
            | Fault::ClockJump { .. }
            | Fault::ClockDrift { .. }
            | Fault::ClockWander { .. }
            | Fault::ClockFreeze { .. }
            | Fault::ClockThaw { .. } => {}
            _ => return Ok(()),
        }
        let guests = joined.members[host.index()].guests.clone();
        guests.into_values().try_for_each(|guest| self.execute_fault(guest, fault))
    }

    /// Refuses a guest as the target of a fault.
    pub(crate) fn check_target(&self, node: NodeId) -> Result<(), Error> {
        self.check_node(node)?;
        if self.host_of(node) == node {
            return Ok(());
        }
        let allowed =
            "a machine: this client runs on the node that its name ends with, and shares that node's faults";
        Err(Error::parameter("node", self.node(node).name(), allowed))
    }
}
