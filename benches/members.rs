//! SWIM's message rate, and the write rates of Dynamo and Raft.
//!
//! The worlds use the union of all protocols and the default network of the Python bindings.
use std::sync::Arc;

use distlab_components::versions::Rule;
use distlab_protocols::dynamo::{self, Coordinator, Hints, Member, Plan, Repair, Ring};
use distlab_protocols::swim::{self, Targets};
use distlab_protocols::{AnyNode, raft};
use distlab_sim::workload::{Mix, Workload};
use distlab_sim::{self as sim, Network, NodeId, Time, TraceLevel, World};
use divan::Bencher;
use divan::counter::ItemsCount;

const SECOND: Time = 1_000_000_000;
const MS: Time = 1_000_000;
/// Number of servers of a store.
const SERVERS: u32 = 3;
const CLIENTS: u32 = 16;
const WRITES: u64 = 20_000;

fn main() {
    divan::main();
}

fn world() -> World<AnyNode> {
    let network = Network { count_kinds: true, ..Network::default() };
    World::new(sim::Config { seed: 3, trace: TraceLevel::Off, network, ..sim::Config::default() })
}

/// Runs 50 members for 2,000 protocol periods, which is 200,000 messages.
#[divan::bench]
fn swim_messages(bencher: Bencher) {
    let members: Vec<NodeId> = (0..50).map(NodeId).collect();
    let config = swim::Config {
        members: members.clone(),
        period: SECOND,
        timeout: SECOND / 3,
        helpers: 3,
        targets: Targets::RoundRobin,
        suspicion: vec![51 * SECOND, 30 * SECOND, 17 * SECOND, 8 * SECOND],
        repeats: 8,
        patience: 8,
        revive: 10,
        mutant: None,
    };
    let mut world = world();
    for id in members {
        world.spawn(&format!("n{}", id.0), AnyNode::Swim(swim::Node::new(config.clone()))).unwrap();
    }
    world.run_until(100 * SECOND).unwrap();
    bencher.counter(ItemsCount::new(200_000_u64)).bench_local(|| {
        let before = world.metrics().sent;
        world.run_until(world.now() + 2_000 * SECOND).unwrap();
        assert_eq!(world.metrics().sent - before, 200_000);
    });
}

/// Runs a closed-loop workload until `WRITES` writes have completed.
fn write(bencher: Bencher, spawn: fn(&mut World<AnyNode>) -> Vec<NodeId>) {
    let store = || {
        let mut world = world();
        let clients = spawn(&mut world);
        world.run_until(2 * SECOND).unwrap();
        let mix = Mix::reads(0.0);
        world.load(Workload { mix, limit: Some(WRITES), ..Workload::of(clients) }, None).unwrap();
        world
    };
    bencher.counter(ItemsCount::new(WRITES)).with_inputs(store).bench_local_refs(|world| {
        while world.metrics().replies < WRITES {
            world.run_until(world.now() + SECOND).unwrap();
        }
    });
}

fn clients(world: &mut World<AnyNode>, node: impl Fn() -> AnyNode) -> Vec<NodeId> {
    (0..CLIENTS).map(|id| world.spawn(&format!("c{id}"), node()).unwrap()).collect()
}

#[divan::bench]
fn dynamo_writes(bencher: Bencher) {
    write(bencher, |world| {
        let member = |id| Member { node: NodeId(id), name: format!("n{id}").into(), rack: None };
        let members = (0..SERVERS).map(member).collect();
        let plan = Plan { members, n: 3, tokens: 64, even: false, partitions: Some(256), steps: Vec::new() };
        let config = Arc::new(dynamo::Config {
            ring: Arc::new(Ring::try_from(plan).unwrap()),
            quorum: dynamo::Quorum { r: 2, w: 2, pr: 0, pw: 0, n: 0 },
            sloppy: true,
            hints: Hints::Substitute,
            window: 3 * 3_600 * SECOND,
            most_hints: 1_000_000,
            hint_rate: 10_000,
            versions: Rule::Dotted,
            repair: Repair::After,
            compare: Some(60 * SECOND),
            leaves: 64,
            gossip: Some(SECOND),
            timeout: 50 * MS,
            probe: Some(SECOND),
            grace: Some(10 * 86_400 * SECOND),
            coordinator: Coordinator::First,
            mutant: None,
        });
        for id in 0..SERVERS {
            let server = dynamo::Server::new(config.clone());
            world.spawn(&format!("n{id}"), AnyNode::Dynamo(dynamo::Node::Server(server))).unwrap();
        }
        clients(world, || AnyNode::Dynamo(dynamo::Node::Client(dynamo::Client::new(config.clone()))))
    });
}

#[divan::bench]
fn raft_writes(bencher: Bencher) {
    write(bencher, |world| {
        let voters: Vec<NodeId> = (0..SERVERS).map(NodeId).collect();
        for id in 0..SERVERS {
            let server = raft::Server::new(raft::Config::new(voters.clone()));
            world.spawn(&format!("n{id}"), AnyNode::Raft(raft::Node::Server(server))).unwrap();
        }
        let config = raft::ClientConfig::new(voters);
        clients(world, || AnyNode::Raft(raft::Node::Client(raft::Client::new(config.clone()))))
    });
}
