//! Call rate of RPC through the whole simulator: client, network, server and reply cache.
use std::sync::Arc;

use distlab_protocols::AnyNode;
use distlab_protocols::rpc::{Config, Node, Semantics, Service, Transport};
use distlab_sim::workload::{Mix, Workload};
use distlab_sim::{Config as Setup, NodeId, Time, Value, World};
use divan::Bencher;
use divan::counter::ItemsCount;

const CALLS: u64 = 100_000;
const CLIENTS: u32 = 4;

fn main() {
    divan::main();
}

/// Returns a world with one server and `CLIENTS` closed-loop clients.
fn world(config: Config) -> World<AnyNode> {
    let config = Arc::new(config);
    let mut world = World::new(Setup::default());
    world.spawn("server", AnyNode::Rpc(Node::new(config.clone(), Some(Service::Arith)))).unwrap();
    let clients: Vec<NodeId> = (0..CLIENTS)
        .map(|it| world.spawn(&format!("c{it}"), AnyNode::Rpc(Node::new(config.clone(), None))).unwrap())
        .collect();
    let call = Value::from_iter(["ArithService.Multiply".into(), Value::Text(r#"{"A":7,"B":8}"#.into())]);
    let load = Workload {
        mix: Mix { command: 1.0, ..Mix::default() },
        commands: Arc::new([call]),
        limit: Some(CALLS),
        ..Workload::of(clients)
    };
    world.load(load, None).unwrap();
    world
}

fn run(world: &mut World<AnyNode>) {
    world.run_until(Time::MAX).unwrap();
    assert_eq!(world.metrics().replies, CALLS);
}

const SEMANTICS: [Semantics; 4] =
    [Semantics::Maybe, Semantics::AtLeastOnce, Semantics::AtMostOnce, Semantics::ExactlyOnce];

#[divan::bench(args = SEMANTICS, sample_count = 10)]
fn calls(bencher: Bencher, semantics: Semantics) {
    let new = || world(Config { semantics, ..Config::default() });
    bencher.counter(ItemsCount::new(CALLS)).with_inputs(new).bench_local_refs(run);
}

#[divan::bench(args = SEMANTICS, sample_count = 10)]
fn calls_over_connections(bencher: Bencher, semantics: Semantics) {
    let new = || world(Config { semantics, transport: Transport::Tcp, ..Config::default() });
    bencher.counter(ItemsCount::new(CALLS)).with_inputs(new).bench_local_refs(run);
}
