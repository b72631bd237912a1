//! Tests of GFS: random fault runs, mutation tests, master failover, model checking and golden scripts.
mod deposed_masters;
mod fault_runs;
mod model_checking;
mod mutants;
mod raft_masters;
mod script;

use std::sync::Arc;

use distlab_components::content::Content;
use distlab_protocols::gfs::{
    Ack, Call, Client, Config, LogKind, Master, Mutant, Node, NodeLocation, Push, Reply, Server, Verb,
};
use distlab_sim::{
    self as sim, Distribution, Fault, Invariants, Network, NodeId, OpId, Protocol, Time, Value, World,
};

pub const MS: Time = 1_000_000;
pub const S: Time = 1_000 * MS;

/// Returns a configuration with small chunks and short leases.
pub fn config(shadows: u32) -> Config {
    Config {
        masters: (0..=shadows).map(NodeId).collect(),
        chunk_size: 64,
        record_limit: 16,
        block_size: 16,
        replicas: 3,
        lease: 3 * S,
        ack: Ack::All,
        push: Push::Pipeline,
        beat: 200 * MS,
        retry: 100 * MS,
        cache: 5 * S,
        trash: 3 * S,
        clones: 2,
        clone_rate: 1_000_000,
        log: LogKind::default(),
        mutant: None,
    }
}

/// Returns a world configuration in which every message takes 1 ms.
pub fn calm(seed: u64) -> sim::Config {
    let network = Network { latency: Distribution::Constant(MS), ..Network::default() };
    sim::Config { seed, network, ..sim::Config::default() }
}

/// A test cluster: a master with its shadow masters, chunkservers, and clients.
#[derive(Clone)]
pub struct Cluster {
    pub world: World<Node>,
    pub masters: Vec<NodeId>,
    pub servers: Vec<NodeId>,
    pub clients: Vec<NodeId>,
}

impl Cluster {
    pub fn new(world: sim::Config, config: Config, servers: u32, clients: u32) -> Self {
        let mut world = World::new(world);
        let masters = config.masters.clone();
        let config = Arc::new(config);
        let first = masters.len() as u32;
        let places: Vec<NodeLocation> =
            (first..first + servers).map(|id| NodeLocation { node: NodeId(id), rack: 0 }).collect();
        for id in &masters {
            let master = Master::new(config.clone(), places.clone());
            world.spawn(&format!("master{}", id.0), Node::Master(master)).unwrap();
        }
        let server = |it| world.spawn(&format!("c{it}"), Node::Server(Server::new(config.clone()))).unwrap();
        let servers = (0..servers).map(server).collect();
        let client =
            |it| world.spawn(&format!("user{it}"), Node::Client(Client::new(config.clone(), 0))).unwrap();
        let clients = (0..clients).map(client).collect();
        world.watch(Invariants::All).unwrap();
        Self { world, masters, servers, clients }
    }

    /// Returns the master of the latest epoch, if one is up.
    pub fn leader(&self) -> Option<NodeId> {
        let epoch = |id: &NodeId| self.world.node(*id).disk().epoch_of_log();
        let leads = |id: &NodeId| self.status_of(*id, "role") == Some("master".into());
        self.masters.iter().copied().filter(leads).max_by_key(epoch)
    }

    /// Runs the simulation for `time`.
    pub fn run(&mut self, time: Time) -> Result<(), String> {
        let until = self.world.now() + time;
        self.world.run_until(until).map(drop).map_err(|error| error.to_string())
    }

    pub fn invoke(&mut self, client: usize, call: Call) -> OpId {
        self.world.call(self.clients[client], call).unwrap()
    }

    /// Makes a call on a client, and runs until its reply arrives.
    pub fn execute(&mut self, client: usize, call: Call) -> Result<Reply, String> {
        let op = self.invoke(client, call);
        for _ in 0..1_000 {
            if let Some((_, reply)) = &self.world.op(op).unwrap().answer {
                return Ok(reply.clone());
            }
            self.run(100 * MS)?;
        }
        Err(format!("no reply after 100 s\n{}", self.describe()))
    }

    pub fn apply(&mut self, fault: &Fault) -> Result<(), String> {
        self.world.apply(fault).map_err(|error| error.to_string())
    }

    pub fn status_of(&self, node: NodeId, name: &str) -> Option<Value> {
        let node = self.world.node(node);
        let status = node.state()?.status(node.disk());
        status.into_iter().find(|it| it.0 == name).map(|it| it.1)
    }

    pub fn describe(&self) -> String {
        let facts = |id: &NodeId| {
            let node = self.world.node(*id);
            format!("\n{}: {:?}", node.name(), node.state().map(|it| it.status(node.disk())))
        };
        let nodes: String =
            self.masters.iter().chain(&self.servers).chain(&self.clients).map(facts).collect();
        nodes + &self.describe_under_replicated()
    }

    /// Returns, for each referenced chunk, the number of disks that have its latest version.
    pub fn replicas(&self) -> Vec<usize> {
        let names = &master(self).names;
        let needed = (0..names.chunks.len() as u64).map(|it| (it, names.chunk(it)));
        let has = |server: &NodeId, handle, version| {
            let replicas = &self.world.node(*server).disk().replicas;
            replicas.get(&handle).is_some_and(|it| it.version >= version)
        };
        let count = |(handle, version)| self.servers.iter().filter(|it| has(it, handle, version)).count();
        let needed = needed.filter(|(_, it)| it.version > 0 && it.is_needed());
        needed.map(|(handle, it)| count((handle, it.version))).collect()
    }

    /// Describes the under-replicated chunks and their replicas.
    fn describe_under_replicated(&self) -> String {
        let Some(Node::Master(master)) = self.leader().and_then(|it| self.world.node(it).state()) else {
            return String::new();
        };
        let mut lines = String::new();
        for handle in 0..master.names.chunks.len() as u64 {
            let (known, places) = (master.names.chunk(handle), master.places.get(handle as usize));
            if known.version > 0 && known.is_needed() && places.is_none_or(|it| it.len() < 3) {
                let kept = self.servers.iter().map(|it| self.world.node(*it).disk().replicas.get(&handle));
                let kept: Vec<_> =
                    kept.map(|it| it.map(|it| (it.version, it.size(), it.is_sound(0, 64, 16)))).collect();
                let lease = master.leases.get(&handle);
                lines += &format!("\nchunk {handle}: {known:?}, {places:?}, {lease:?}, {kept:?}");
            }
        }
        lines
    }
}

pub fn master(cluster: &Cluster) -> &Master {
    match cluster.leader().and_then(|it| cluster.world.node(it).state()) {
        Some(Node::Master(master)) => master,
        _ => panic!("no master is up"),
    }
}

pub fn names(verb: Verb) -> Call {
    Call::Names(verb)
}

pub fn create(path: &str) -> Call {
    names(Verb::Create { path: path.into() })
}

pub fn append(path: &str, text: &str) -> Call {
    Call::Append { path: path.into(), data: text.into(), attempts: None }
}

pub fn write(path: &str, offset: u64, text: &str) -> Call {
    Call::Write { path: path.into(), offset, data: text.into() }
}

pub fn read(path: &str) -> Call {
    Call::Read { path: path.into(), offset: 0, length: 1 << 20, replica: None }
}

pub fn bytes(reply: &Reply) -> Content {
    match reply {
        Reply::Bytes { content, .. } => content.clone(),
        other => panic!("{other:?}"),
    }
}
