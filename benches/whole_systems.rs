//! The simulator at scale: shared bandwidth, thousands of nodes and large payloads.
//!
//! The worlds use the union of all protocols, as the Python bindings do. The baseline is `bounce` in
//! `engine.rs`.
use distlab_components::content::Content;
use distlab_protocols::{AnyCall, AnyMsg, AnyNode, carrier, echo};
use distlab_sim::{Config, DiskModel, Distribution, Network, NodeId, Time, TraceLevel, World};
use divan::Bencher;
use divan::counter::ItemsCount;

const EVENTS: u64 = 200_000;
const MS: Time = 1_000_000;

fn main() {
    divan::main();
}

/// The parts of the network whose bandwidth is shared by all messages that pass through them.
#[derive(Clone, Copy, Debug)]
enum Shared {
    Nothing,
    Interfaces,
    InterfacesAndBackbone,
}

fn config(shared: Shared) -> Config {
    let rate = |has: bool, rate: u64| has.then_some(rate);
    let network = Network {
        interface: rate(!matches!(shared, Shared::Nothing), 12_500_000),
        backbone: rate(matches!(shared, Shared::InterfacesAndBackbone), 1_250_000_000),
        ..Network::default()
    };
    Config { trace: TraceLevel::Off, network, ..Config::default() }
}

fn run(world: &mut World<AnyNode>) {
    let mut events = 0;
    world.run_some(Time::MAX, EVENTS, &mut events).unwrap();
    assert_eq!(events, EVENTS);
}

/// Echoes messages as `engine.rs` does, but through shared bandwidth.
#[divan::bench(args = [Shared::Nothing, Shared::Interfaces, Shared::InterfacesAndBackbone])]
fn bounce(bencher: Bencher, shared: Shared) {
    let mut world = World::new(config(shared));
    let [a, b] = ["a", "b"].map(|name| world.spawn(name, AnyNode::Echo(echo::Node::default())).unwrap());
    for _ in 0..10 {
        world.inject(a, b, AnyMsg::Echo(echo::Msg::Ping(u32::MAX))).unwrap();
    }
    run(&mut world);
    bencher.counter(ItemsCount::new(EVENTS)).bench_local(|| run(&mut world));
}

/// Returns 1,800 nodes that each send ten heartbeats per second to a master. Every tenth node also pushes 64
/// MB to two others.
fn cluster() -> World<AnyNode> {
    let mut world = World::new(Config {
        disk: DiskModel { speed: Some(100_000_000), ..DiskModel::default() },
        ..config(Shared::InterfacesAndBackbone)
    });
    let master = world.spawn("master", AnyNode::Carrier(carrier::Node::default())).unwrap();
    for id in 1..=1_800 {
        let node = carrier::Node::beating(carrier::Beat { to: master, every: 100 * MS });
        world.spawn(&format!("n{id}"), AnyNode::Carrier(node)).unwrap();
    }
    for id in (1..1_800).step_by(10) {
        let content = Content::generated(id.into(), 64_000_000);
        let push = carrier::Call::Push { content, along: vec![NodeId(id + 1), NodeId(id + 2)], relay: true };
        world.call(NodeId(id), AnyCall::Carrier(push)).unwrap();
    }
    world.run_until(200 * MS).unwrap();
    world
}

#[divan::bench]
fn heartbeats_and_transfers_of_1_800(bencher: Bencher) {
    let mut world = cluster();
    bencher.counter(ItemsCount::new(EVENTS)).bench_local(|| run(&mut world));
}

#[divan::bench]
fn fork_of_1_800(bencher: Bencher) {
    let world = cluster();
    bencher.bench_local(|| world.clone());
}

/// Replicates 64 MiB of new data to three disks.
#[divan::bench]
fn replicate_64_mib(bencher: Bencher) {
    let bytes = || (0..64_u64 << 17).flat_map(u64::to_le_bytes).collect::<Vec<u8>>();
    bencher.with_inputs(bytes).bench_local_values(|bytes| {
        let network = Network { latency: Distribution::Constant(MS), ..Network::default() };
        let mut world = World::new(Config { network, ..config(Shared::Nothing) });
        for name in ["client", "a", "b", "c"] {
            world.spawn(name, AnyNode::Carrier(carrier::Node::default())).unwrap();
        }
        let along = (1..4).map(NodeId).collect();
        let push = carrier::Call::Push { content: Content::new(bytes), along, relay: true };
        let op = world.call(NodeId(0), AnyCall::Carrier(push)).unwrap();
        world.run_until(Time::MAX - 1).unwrap();
        assert!(world.op(op).unwrap().answer.is_some());
        world
    });
}
