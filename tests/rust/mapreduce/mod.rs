//! Tests of MapReduce: random fault runs, mutation tests, and the re-execution of tasks.
mod fault_runs;
mod mutants;
mod re_execution;

use std::sync::Arc;

use distlab_components::content::Content;
use distlab_protocols::gfs::{self, Ack, NodeLocation, Push};
use distlab_protocols::mapreduce::{
    AttemptStatus, Call, Config, Coordinator, Costs, DRAFTS, Input, Job, JobState, Kind, Machine, Mutant,
    Node, Output, Pieces, Reply, Split, Summary,
};
use distlab_sim::{
    self as sim, Distribution, Fault, Invariants, Network, NodeId, OpId, Protocol as _, Time, World,
};

pub const MS: Time = 1_000_000;
pub const S: Time = 1_000 * MS;

const MASTER: NodeId = NodeId(0);
const COORDINATOR: NodeId = NodeId(1);
const FIRST: u32 = 2;

/// Returns a world configuration in which messages take 0.5 to 3 ms.
pub fn calm(seed: u64) -> sim::Config {
    let latency = Distribution::Uniform { min: MS / 2, max: 3 * MS };
    sim::Config { seed, network: Network { latency, ..Network::default() }, ..sim::Config::default() }
}

pub fn config(machines: u32) -> Config {
    Config {
        coordinator: COORDINATOR,
        first: NodeId(FIRST),
        count: machines,
        beat: 200 * MS,
        slots: (1, 1),
        costs: Costs { launch: 50 * MS, record: 10 * MS, ..Costs::default() },
        checkpoint: None,
        beat_bytes: None,
        mutant: None,
    }
}

/// A GFS master, a coordinator, and worker machines.
#[derive(Clone)]
pub struct Cluster {
    pub world: World<Node>,
    pub machines: Vec<NodeId>,
}

impl Cluster {
    pub fn new(world: sim::Config, config: Config) -> Self {
        let files = Arc::new(gfs::Config {
            masters: vec![MASTER],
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
            trash: 300 * S,
            clones: 2,
            clone_rate: 1_000_000,
            log: gfs::LogKind::default(),
            mutant: None,
        });
        let mut world = World::new(world);
        let machines: Vec<NodeId> = (FIRST..FIRST + config.count).map(NodeId).collect();
        let places = machines.iter().map(|node| NodeLocation { node: *node, rack: node.0 % 2 }).collect();
        let client = || gfs::Node::Client(gfs::Client::new(files.clone(), 0));
        let server = || gfs::Node::Server(gfs::Server::new(files.clone()));
        let master = gfs::Node::Master(gfs::Master::new(files.clone(), places));
        world.spawn("master", Node::Files(master)).unwrap();
        let config = Arc::new(config);
        let racks = machines.iter().map(|node| node.0 % 2).collect();
        let coordinator = Coordinator::new(config.clone(), racks, client());
        world.spawn("coordinator", Node::Coordinator(coordinator)).unwrap();
        for node in &machines {
            let machine = Machine::new(config.clone(), server(), client());
            world.spawn(&format!("m{}", node.0), Node::Machine(machine)).unwrap();
        }
        world.watch(Invariants::All).unwrap();
        Self { world, machines }
    }

    pub fn run(&mut self, time: Time) -> Result<(), String> {
        let until = self.world.now() + time;
        self.world.run_until(until).map(drop).map_err(|error| error.to_string())
    }

    /// Installs input files on the machines.
    pub fn install(&mut self, files: Vec<(Arc<str>, Content)>) {
        let call = Call::Files(gfs::Call::Install { files, servers: self.machines.clone() });
        self.world.call(MASTER, call).unwrap();
        self.run(10 * MS).unwrap();
    }

    pub fn submit(&mut self, job: &Job) -> OpId {
        self.world.call(COORDINATOR, Call::Submit(Arc::new(job.clone()))).unwrap()
    }

    /// Runs until a job has ended, and returns its summary or its failure.
    pub fn finish(&mut self, op: OpId) -> Result<Arc<Summary>, String> {
        for _ in 0..20_000 {
            match &self.world.op(op).unwrap().answer {
                Some((_, Reply::Finished(summary))) => return Ok(summary.clone()),
                Some((_, reply)) => return Err(format!("{reply:?}")),
                None => self.run(50 * MS)?,
            }
        }
        Err(format!("the job has not ended after 1,000 s\n{}", self.describe()))
    }

    /// Returns the coordinator's state of an active job.
    pub fn job_state(&self, op: OpId) -> Option<&JobState> {
        let Some(Node::Coordinator(it)) = self.world.node(COORDINATOR).state() else { return None };
        it.state.jobs.get(&(op.0 as u32))
    }

    /// Returns the contents of a file, read directly from the disks.
    pub fn file(&self, path: &str) -> Option<Content> {
        let Some(Node::Files(gfs::Node::Master(master))) = self.world.node(MASTER).state() else {
            return None;
        };
        let mut all = Content::default();
        for handle in master.names.file(path)?.chunks.iter() {
            let disks = self.machines.iter().map(|it| &self.world.node(*it).disk().files.replicas);
            let latest = disks.filter_map(|it| it.get(handle)).max_by_key(|it| it.version)?;
            all = all.then(&latest.data);
        }
        Some(all)
    }

    /// Returns the paths of leftover temporary files and their directories.
    pub fn drafts(&self) -> Vec<Arc<str>> {
        self.names(DRAFTS)
    }

    /// Returns the paths that contain `part`.
    pub fn names(&self, part: &str) -> Vec<Arc<str>> {
        let Some(Node::Files(gfs::Node::Master(master))) = self.world.node(MASTER).state() else {
            return Vec::new();
        };
        master.names.names.keys().filter(|it| it.contains(part)).cloned().collect()
    }

    pub fn describe(&self) -> String {
        let fact = |node: &sim::Node<Node>| node.state().map(|it| it.status(node.disk()));
        self.world.nodes().iter().map(|it| format!("{}: {:?}\n", it.name(), fact(it))).collect()
    }
}

/// Returns `chunks` input files of one chunk each, and a job with one map task per file.
pub fn job(chunks: u32, reduces: u32) -> (Vec<(Arc<str>, Content)>, Job) {
    let path = |file: u32| -> Arc<str> { format!("/in/{file}").into() };
    let text = |file: u32| Content::from(&*format!("{file:03}|").repeat(16));
    let split = |file| Split {
        path: Some(path(file)),
        offset: 0,
        bytes: 64,
        records: 3,
        sum: Some(text(file).digest()),
    };
    let sizes = |map: u32| (0..reduces).map(|it| (u64::from(10 + map + it), 1)).collect();
    let content = |reduce: u32| Content::from(&*format!("result {reduce};").repeat(reduce as usize * 9));
    let job = Job {
        input: Input::Splits((0..chunks).map(split).collect()),
        pieces: Pieces::Table((0..chunks).map(sizes).collect()),
        reduces,
        output: Output::Files { folder: "/out".into(), contents: (0..reduces).map(content).collect() },
        backups: 0,
        exact: false,
        after: None,
        fails: Vec::new(),
        delays: Vec::new(),
    };
    ((0..chunks).map(|file| (path(file), text(file))).collect(), job)
}

/// Creates a cluster, installs the input, and submits the job.
pub fn start_job(
    world: sim::Config,
    config: Config,
    files: (Vec<(Arc<str>, Content)>, Job),
) -> (Cluster, OpId) {
    let mut cluster = Cluster::new(world, config);
    cluster.run(10 * MS).unwrap();
    cluster.install(files.0);
    let op = cluster.submit(&files.1);
    (cluster, op)
}

/// Counts the attempts of map or reduce tasks (`kind`) that ended with one of the statuses in `how`.
pub fn ended(summary: &Summary, kind: Kind, how: &[AttemptStatus]) -> usize {
    summary.attempts.iter().filter(|it| it.kind == kind && how.contains(&it.how)).count()
}
