//! Tests of Spanner: exact timings of worked examples, model checking, and fault injection over many seeds.
mod fault_injection;
mod model_checking;
mod mutants;
mod timing;

use std::sync::Arc;

use distlab_check::consistency::checker::{Objects, check_and_shrink};
use distlab_check::consistency::{Budget, History, Model, Spec};
use distlab_components::program::Op;
use distlab_components::store::Tablet;
use distlab_protocols::spanner::{Call, Client, Clock, Config, Node, ReadTimestamp, Reply, Server};
use distlab_sim::{
    self as sim, DiskModel, Distribution, Fault, Invariants, Network, NodeId, OpId, Reading, Time, World,
};

pub const MS: Time = 1_000_000;

/// Returns a world configuration with constant message and disk delays.
pub fn calm(seed: u64, delay: Time, disk: Time) -> sim::Config {
    let network = Network { latency: Distribution::Constant(delay), ..Network::default() };
    let disk = DiskModel { sync: Distribution::Constant(disk), ..DiskModel::default() };
    sim::Config { seed, network, disk, ..sim::Config::default() }
}

/// Places each group on its own servers.
pub fn apart(groups: u32, replicas: u32) -> Vec<Vec<NodeId>> {
    (0..groups).map(|group| (0..replicas).map(|it| NodeId(group * replicas + it)).collect()).collect()
}

/// Places all groups on the same servers, each with a different initial leader.
pub fn together(groups: u32, replicas: u32) -> Vec<Vec<NodeId>> {
    (0..groups).map(|group| (0..replicas).map(|it| NodeId((group + it) % replicas)).collect()).collect()
}

/// A test cluster. Its nodes are the servers, then the clients.
#[derive(Clone)]
pub struct Cluster {
    pub world: World<Node>,
    pub config: Arc<Config>,
    pub servers: Vec<NodeId>,
    pub clients: Vec<NodeId>,
}

impl Cluster {
    pub fn new(
        world: sim::Config,
        config: Config,
        epsilon: Time,
        clients: u32,
        ahead: impl Fn(NodeId) -> i64,
    ) -> Self {
        let (mut world, config) = (World::new(world), Arc::new(config));
        let count = config.groups.iter().flatten().map(|it| it.0 + 1).max().unwrap();
        let clock = || Clock::Bounded(epsilon);
        let server =
            |it| world.spawn(&format!("s{it}"), Node::Server(Server::new(config.clone(), clock()))).unwrap();
        let servers: Vec<NodeId> = (0..count).map(server).collect();
        let client =
            |it| world.spawn(&format!("c{it}"), Node::Client(Client::new(config.clone(), clock()))).unwrap();
        let clients: Vec<NodeId> = (0..clients).map(client).collect();
        for node in servers.iter().chain(&clients).copied() {
            world.apply(&Fault::ClockJump { node, by: ahead(node) }).unwrap();
        }
        world.watch(Invariants::All).unwrap();
        Self { world, config, servers, clients }
    }

    /// Runs the simulation for `ms` milliseconds.
    pub fn run(&mut self, ms: f64) -> &mut Self {
        let until = self.world.now() + (ms * MS as f64) as Time;
        self.world.run_until(until).unwrap_or_else(|error| panic!("{error}"));
        self
    }

    pub fn call(&mut self, client: usize, call: Call) -> OpId {
        self.world.call(self.clients[client], call).unwrap()
    }

    /// Makes a call, and runs until its reply arrives.
    pub fn ask(&mut self, client: usize, call: Call) -> Reply {
        let op = self.call(client, call);
        for _ in 0..200 {
            if let Some(reply) = self.reply(op) {
                return reply.clone();
            }
            self.run(100.0);
        }
        panic!("no answer: {}", self.describe());
    }

    pub fn reply(&self, op: OpId) -> Option<&Reply> {
        self.world.op(op).unwrap().reply()
    }

    /// Returns the latency of an operation in milliseconds.
    pub fn took(&self, op: OpId) -> f64 {
        let op = self.world.op(op).unwrap();
        let (at, _) = op.answer.as_ref().unwrap_or_else(|| panic!("not answered: {}", self.describe()));
        (*at - op.called_at) as f64 / MS as f64
    }

    pub fn server(&self, id: NodeId) -> Option<&Server> {
        match self.world.node(id).state() {
            Some(Node::Server(server)) => Some(server),
            _ => None,
        }
    }

    /// Returns the serving leader of a group. If there are several, returns the one with the highest term.
    pub fn leader(&self, group: u32) -> Option<NodeId> {
        let leader_state = |id: &NodeId| self.server(*id)?.groups.get(&group)?.office.as_ref();
        self.servers
            .iter()
            .filter(|id| leader_state(id).is_some())
            .max_by_key(|id| leader_state(id).unwrap().term)
            .copied()
    }

    pub fn tablet(&self, node: NodeId, group: u32) -> &Tablet {
        self.server(node).unwrap().groups[&group].tablet()
    }

    pub fn describe(&self) -> String {
        let all = self.servers.iter().chain(&self.clients);
        let status = |id: &NodeId| {
            let node = self.world.node(*id);
            format!("{id:?}: {:?}", node.state().map(|it| sim::Protocol::status(it, node.disk())))
        };
        let mut lines: Vec<String> = all.map(status).collect();
        if std::env::var_os("VERBOSE").is_some() {
            for id in &self.clients {
                if let Some(Node::Client(client)) = self.world.node(*id).state() {
                    let mut plain = client.clone();
                    plain.config = Config::new(Vec::new()).into();
                    lines.push(format!("{id:?}: {plain:?}"));
                }
            }
            let groups = self.servers.iter().filter_map(|id| Some((id, &self.server(*id)?.groups)));
            for (id, groups) in groups {
                lines.extend(groups.iter().map(|(group, it)| format!("{id:?}, {group}: {:?}", it.office)));
            }
        }
        lines.join("\n")
    }

    /// Checks the history against a consistency model. Snapshot reads are included only if `past` is set.
    pub fn check_history(&self, model: Model, past: bool) -> Result<(), String> {
        let present = |op: &sim::Op<Node>| match &op.call {
            Call::Run { .. } | Call::Read { .. } | Call::Commit { .. } => Some(op.clone()),
            Call::Snapshot { keys, .. } if past => {
                Some(sim::Op { call: Call::Read { keys: keys.clone() }, ..op.clone() })
            }
            _ => None,
        };
        let ops: sim::History<Node> = self.world.history().ops().iter().filter_map(present).collect();
        let history = History::of(&ops).unwrap();
        let verdict =
            check_and_shrink(&history, model, &mut Objects::Spec(Spec::Kv), &Budget::default()).unwrap();
        match verdict.flaw {
            Some(flaw) => {
                if std::env::var_os("VERBOSE").is_some() {
                    ops.ops().iter().for_each(|op| eprintln!("{op:?}"));
                }
                Err(format!("{model}: {}: {}\n{}", flaw.anomaly, flaw.reason, self.describe()))
            }
            None => Ok(()),
        }
    }
}

pub fn get(key: &str) -> Op {
    Op::Get { key: key.into() }
}
pub fn put(key: &str, value: i64) -> Op {
    Op::Put { key: key.into(), value: value.into() }
}
pub fn run(ops: &[Op]) -> Call {
    Call::Run { ops: ops.to_vec() }
}
pub fn read(keys: &[&str]) -> Call {
    Call::Read { keys: keys.iter().map(|it| (*it).into()).collect() }
}
pub fn read_at(keys: &[&str], at: Reading) -> Call {
    Call::Snapshot { keys: keys.iter().map(|it| (*it).into()).collect(), at: ReadTimestamp::Stamp(at) }
}

/// Returns a configuration with two groups, whose key ranges start at "A" and "B".
pub fn two_groups(replicas: u32) -> Config {
    let ranges = [("A".into(), 0), ("B".into(), 1)].into();
    Config { ranges, ..Config::new(apart(2, replicas)) }
}
