//! Tests how fast gossip spreads a join to all members.
use super::*;
use crate::shared::some_seeds;
use distlab_protocols::dynamo::members::Topic;
use distlab_sim::{Distribution, Network};
use std::cell::Cell;

/// According to Demers et al. (1987), push-pull gossip reaches 100 nodes in 6.5 rounds on average. A round
/// takes one second.
#[test]
fn a_join_is_known_to_100_nodes_after_six_rounds_and_a_half() {
    let (rounds, runs) = (Cell::new(0), Cell::new(0));
    let members = (0..100).map(member).collect();
    let plan = Plan { members, n: 3, tokens: 1, even: false, partitions: Some(8), steps: Vec::new() };
    let ring = Arc::new(Ring::try_from(plan).unwrap());
    some_seeds(40..=200, |seed| {
        let network = Network { latency: Distribution::Constant(MS), ..Network::default() };
        let world = sim::Config { seed, network, ..sim::Config::default() };
        let config = Config { ring: ring.clone(), gossip: Some(1_000 * MS), compare: None, ..config(3) };
        let mut cluster = Cluster::new(world, config, 0);
        cluster.run(500 * MS).unwrap(); // between two rounds
        cluster.change(member(100), true);
        let knows = |cluster: &Cluster, id: u32| {
            cluster.server(NodeId(id)).is_some_and(|it| it.gossip.facts.contains_key(&Topic::Change(1)))
        };
        while !(0..100).all(|id| knows(&cluster, id)) {
            cluster.run(1_000 * MS).unwrap();
            rounds.set(rounds.get() + 1);
        }
        runs.set(runs.get() + 1);
    });
    let mean = f64::from(rounds.get()) / f64::from(runs.get());
    assert!(runs.get() < 20 || (mean - 6.5).abs() < 0.5, "{mean}");
}
