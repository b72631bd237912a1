//! GFS at the scale of the clusters in its paper, and the sort benchmark of the MapReduce paper.
//!
//! The worlds use the union of all protocols, as the Python bindings do.
use std::sync::Arc;

use distlab_components::content::Content;
use distlab_protocols::{AnyCall, AnyNode, gfs, mapreduce};
use distlab_sim::{Config, DiskModel, Distribution, Fault, Network, NodeId, Time, TraceLevel, World};
use divan::Bencher;

const MS: Time = 1_000_000;
const S: Time = 1_000 * MS;
const MIB: u64 = 1 << 20;

fn main() {
    divan::main();
}

fn files(chunk_size: u64, beat: Time, clones: u32) -> gfs::Config {
    gfs::Config {
        masters: vec![NodeId(0)],
        chunk_size,
        record_limit: chunk_size / 4,
        block_size: 64 << 10,
        replicas: 3,
        lease: 60 * S,
        ack: gfs::Ack::All,
        push: gfs::Push::Pipeline,
        beat,
        retry: S,
        cache: 60 * S,
        trash: 3 * 86_400 * S,
        clones,
        clone_rate: 6_250_000,
        log: gfs::LogKind::default(),
        mutant: None,
    }
}

fn world(network: Network, speed: Option<u64>) -> World<AnyNode> {
    let disk = DiskModel { speed, ..DiskModel::default() };
    let network = Network { count_kinds: true, ..network };
    World::new(Config { disk, network, trace: TraceLevel::Off, ..Config::default() })
}

fn master(config: &Arc<gfs::Config>, count: u32) -> gfs::Node {
    let places = (1..=count).map(|it| gfs::NodeLocation { node: NodeId(it), rack: u32::MAX }).collect();
    gfs::Node::Master(gfs::Master::new(config.clone(), places))
}

fn install(count: u32, bytes: u64) -> gfs::Call {
    let servers = (1..=count).map(NodeId).collect();
    gfs::Call::Install { files: vec![("/in".into(), Content::generated(1, bytes))], servers }
}

/// Returns a cluster of 227 chunkservers that stores `chunks` chunks with three replicas each.
fn populated(chunks: u64, chunk_size: u64, clones: u32) -> World<AnyNode> {
    const SERVERS: u32 = 227;
    let mut world = world(Network::default(), None);
    let config = Arc::new(files(chunk_size, 2 * S, clones));
    world.spawn_new("master", AnyNode::Gfs(master(&config, SERVERS)));
    for id in 0..SERVERS {
        world.spawn_new(&format!("c{id}"), AnyNode::Gfs(gfs::Node::Server(gfs::Server::new(config.clone()))));
    }
    world.run_until(0).unwrap();
    world.call(NodeId(0), AnyCall::Gfs(install(SERVERS, chunks * chunk_size))).unwrap();
    world.run_until(10 * MS).unwrap();
    world
}

/// Installs 1.5 million chunks.
#[divan::bench(sample_count = 5, sample_size = 1)]
fn install_many() -> World<AnyNode> {
    populated(1_500_000, 64 * MIB, 90)
}

/// Re-replicates the 15,000 chunks of a crashed chunkserver.
#[divan::bench(sample_count = 5, sample_size = 1)]
fn clone_15_000(bencher: Bencher) {
    let lost = || {
        let mut world = populated(15_000 * 227 / 3, 40_000_000, 91);
        world.run_until(10 * S).unwrap();
        world
            .apply(&Fault::Crash { node: NodeId(1), lose_unsynced: true, torn: false, corrupt: false })
            .unwrap();
        while under_replicated(&world) == 0 {
            let next = world.now() + S;
            world.run_until(next).unwrap();
        }
        world
    };
    bencher.with_inputs(lost).bench_local_values(|mut world| {
        while under_replicated(&world) > 0 {
            let next = world.now() + 10 * S;
            world.run_until(next).unwrap();
        }
        world
    });
}

/// Returns the number of under-replicated chunks.
fn under_replicated(world: &World<AnyNode>) -> i64 {
    use distlab_sim::{Protocol as _, Value};
    let master = world.node(NodeId(0));
    let status = master.state().map(|it| it.status(master.disk())).unwrap_or_default();
    let found = status.iter().find(|it| it.0 == "lacking").map(|it| &it.1);
    if let Some(Value::Int(count)) = found { *count } else { 0 }
}

/// Sorts ten billion records on 1,700 machines, with both numbers scaled by `share` / 1,000.
#[divan::bench(sample_count = 1, sample_size = 1, args = [10, 100, 1_000])]
fn sort_of_2004(bencher: Bencher, share: u32) {
    bencher.with_inputs(|| sort(share)).bench_local_values(|(mut world, op)| {
        while world.op(op).unwrap().answer.is_none() {
            let next = world.now() + S;
            world.run_until(next).unwrap();
        }
        world
    });
}

fn sort(share: u32) -> (World<AnyNode>, distlab_sim::OpId) {
    let of = |all: u32| all * share / 1_000;
    let machines = of(1_700);
    let coordinator = NodeId(machines + 1);
    let network = Network {
        latency: Distribution::Constant(400_000),
        backbone: Some(5_500_000 * u64::from(share)),
        ..Network::default()
    };
    let mut world = world(network, Some(18 * MIB));
    let config = Arc::new(files(64 * MIB, 5 * S, machines * 2 / 5));
    let client = || gfs::Node::Client(gfs::Client::new(config.clone(), u32::MAX));
    let costs = mapreduce::Costs {
        startup: 52 * S,
        sort: Some(54 * MIB / 10),
        write: Some(27 * MIB / 10),
        ..mapreduce::Costs::default()
    };
    let own = Arc::new(mapreduce::Config {
        coordinator,
        first: NodeId(1),
        count: machines,
        beat: 5 * S,
        slots: (2, 1),
        costs,
        checkpoint: None,
        beat_bytes: None,
        mutant: None,
    });
    let spawn = |world: &mut World<AnyNode>, name: &str, node| {
        world.spawn_new(name, AnyNode::MapReduce(node));
    };
    spawn(&mut world, "master", mapreduce::Node::Files(master(&config, machines)));
    for id in 0..machines {
        let server = gfs::Node::Server(gfs::Server::new(config.clone()));
        let machine = mapreduce::Machine::new(own.clone(), server, client());
        spawn(&mut world, &format!("m{id}"), mapreduce::Node::Machine(machine));
    }
    let node = mapreduce::Coordinator::new(own, vec![u32::MAX; machines as usize], client());
    spawn(&mut world, "coordinator", mapreduce::Node::Coordinator(node));
    for place in 0..5 {
        let node = NodeId(1 + (2 * place + 1) * machines / 10);
        world.apply(&Fault::DiskSlow { node, factor: 14.4, extra: 0 }).unwrap();
    }
    world.run_until(0).unwrap();
    let (maps, reduces, split) = (of(15_000), of(4_000), 64 * MIB);
    let call = mapreduce::Call::Files(install(machines, u64::from(maps) * split));
    world.call(NodeId(0), AnyCall::MapReduce(call)).unwrap();
    let piece = split * 9 / 8 / u64::from(reduces);
    let job = mapreduce::Job {
        input: mapreduce::Input::Parts { path: "/in".into(), count: maps, bytes: split },
        pieces: mapreduce::Pieces::Even(piece),
        reduces,
        output: mapreduce::Output::Bytes(piece * u64::from(maps)),
        backups: 30,
        exact: false,
        after: None,
        fails: Vec::new(),
        delays: Vec::new(),
    };
    world.run_until(10 * MS).unwrap();
    let op = world.call(coordinator, AnyCall::MapReduce(mapreduce::Call::Submit(Arc::new(job)))).unwrap();
    (world, op)
}
