//! Tests of Dynamo under faults: no write is lost, no overwritten value returns, and replicas converge.
mod fault_injection;
mod joining;
mod mutants;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use distlab_components::versions::{Siblings, Version};
use distlab_protocols::dynamo::members::Change;
use distlab_protocols::dynamo::{
    Call, Client, Config, Coordinator, Hints, Member, Node, Plan, Quorum, Repair, Reply, RequestOptions,
    Ring, RingKey, Server,
};
use distlab_sim::{self as sim, Error, Invariants, NodeId, OpId, Time, World};

pub const MS: Time = 1_000_000;

/// Returns a configuration for the servers `0..servers`, with intervals that suit a short run.
pub fn config(servers: u32) -> Config {
    let members = (0..servers).map(member).collect();
    let plan = Plan { members, n: 3, tokens: 4, even: false, partitions: Some(8), steps: Vec::new() };
    Config {
        ring: Arc::new(Ring::try_from(plan).unwrap()),
        quorum: Quorum { r: 2, w: 2, pr: 0, pw: 0, n: 0 },
        sloppy: true,
        hints: Hints::Substitute,
        window: 600_000 * MS,
        most_hints: 1_000,
        hint_rate: 10_000,
        versions: distlab_components::versions::Rule::Dotted,
        repair: Repair::After,
        compare: Some(200 * MS),
        leaves: 4,
        gossip: Some(50 * MS),
        timeout: 20 * MS,
        probe: Some(100 * MS),
        grace: None,
        coordinator: Coordinator::First,
        mutant: None,
    }
}

pub fn member(id: u32) -> Member {
    Member { node: NodeId(id), name: format!("n{id}").into(), rack: None }
}

/// A test cluster. Its nodes are the servers, then the clients.
pub struct Cluster {
    pub world: World<Node>,
    pub config: Arc<Config>,
    /// All servers, including those that have joined or left.
    pub servers: Vec<NodeId>,
    pub clients: Vec<NodeId>,
    /// The membership changes that were requested.
    pub changes: Vec<Change>,
}

impl Cluster {
    pub fn new(world: sim::Config, config: Config, clients: u32) -> Self {
        let (mut world, config) = (World::new(world), Arc::new(config));
        let count = config.ring.members().len() as u32;
        let servers = (0..count).map(|it| {
            let server = Server::new(config.clone());
            world.spawn(&format!("n{it}"), Node::Server(server)).unwrap()
        });
        let servers = servers.collect();
        let client = |it| world.spawn(&format!("c{it}"), Node::Client(Client::new(config.clone()))).unwrap();
        let clients = (0..clients).map(client).collect();
        world.watch(Invariants::All).unwrap();
        Self { world, config, servers, clients, changes: Vec::new() }
    }

    pub fn run(&mut self, time: Time) -> Result<(), Error> {
        self.world.run_until(self.world.now() + time).map(drop)
    }

    pub fn ask(&mut self, client: usize, call: Call) -> OpId {
        self.world.call(self.clients[client], call).unwrap()
    }

    pub fn server(&self, id: NodeId) -> Option<&Server> {
        match self.world.node(id).state() {
            Some(Node::Server(server)) => Some(server),
            _ => None,
        }
    }

    /// Requests a membership change. For a join, also spawns the new server.
    pub fn change(&mut self, member: Member, joins: bool) {
        if joins {
            let server = Node::Server(Server::new(self.config.clone()));
            assert_eq!(self.world.spawn(&member.name, server).unwrap(), member.node);
            self.servers.push(member.node);
        }
        self.changes.push(Change { member, joins, lost: false });
        self.spread();
    }

    /// Announces all membership changes to one server that is up.
    pub fn spread(&mut self) {
        let Some(asked) = self.servers.iter().copied().find(|it| self.server(*it).is_some()) else { return };
        for (number, change) in (1..).zip(self.changes.clone()) {
            self.world.call(asked, Call::Change { number, change }).unwrap();
        }
    }

    /// Returns the ring that all servers use, or `None` during a membership change.
    pub fn ring(&self) -> Option<Arc<Ring>> {
        let view = |id: &NodeId| self.server(*id)?.view.as_ref();
        let ring = &view(&self.servers[0])?.ring;
        let made = self.changes.len() as u32;
        let done = |id: &NodeId| view(id).is_some_and(|it| it.made == made && it.next.is_none());
        self.servers.iter().filter(|id| ring.has(**id)).all(done).then(|| ring.clone())
    }

    pub fn copy(&self, server: NodeId, place: &RingKey) -> Siblings {
        self.world.node(server).disk().record(place).map(|it| it.siblings.clone()).unwrap_or_default()
    }

    /// Returns all keys of which any server has a replica.
    pub fn places(&self) -> BTreeSet<RingKey> {
        let copies = |id: &NodeId| self.world.node(*id).disk().copies.between(0, u64::MAX);
        self.servers.iter().flat_map(copies).map(|(place, _)| place.clone()).collect()
    }

    /// Returns `true` if no request is in flight and the owners of each key have equal replicas.
    pub fn has_converged(&self) -> bool {
        let Some(ring) = self.ring() else { return false };
        // A membership call gets no reply if its server crashes.
        let answers = |op: &sim::Op<Node>| op.answer.is_some() || matches!(op.call, Call::Change { .. });
        let answered = self.world.history().ops().iter().all(answers);
        let idle = |id: &NodeId| {
            self.server(*id).is_some_and(|it| it.requests.is_empty())
                && self.world.node(*id).disk().hints.is_empty()
        };
        let alike = |place: &RingKey| {
            let owners = ring.owners(ring.part(place.hash));
            owners.iter().all(|it| self.copy(*it, place) == self.copy(owners[0], place))
        };
        answered && self.servers.iter().all(idle) && self.places().iter().all(alike)
    }

    /// Returns the versions of a key on all servers.
    pub fn held(&self, place: &RingKey) -> Vec<Arc<Version>> {
        self.servers.iter().flat_map(|it| self.copy(*it, place).versions().to_vec()).collect()
    }

    pub fn describe(&self) -> String {
        let status = |id: &NodeId| {
            let node = self.world.node(*id);
            format!("{id:?}: {:?}", node.state().map(|it| sim::Protocol::status(it, node.disk())))
        };
        self.servers.iter().chain(&self.clients).map(status).collect::<Vec<_>>().join("\n")
    }
}

pub fn get(key: &str) -> Call {
    Call::Get { key: key.into(), manner: RequestOptions::default() }
}

/// Returns the request ID and the causal history of an acknowledged write.
pub fn written(
    reply: &Reply,
) -> Option<(distlab_components::versions::Dot, &distlab_components::versions::DotSet)> {
    match reply {
        Reply::Put { request: Some(name), context: Some(context), .. } => Some((*name, &context.seen)),
        _ => None,
    }
}
