//! Tests of distributed mutual exclusion: safety, liveness and message counts.

use distlab_protocols::mutual_exclusion::{Algorithm, Call, Config, Mutant, Node, Phase, Reply};
use distlab_sim::{
    self as sim, Distribution, Error, Fault, Invariants, Network, NodeId, OpId, Protocol as _, Purpose, Rng,
    Time, World,
};

use crate::shared::each_seed;

const MS: Time = 1_000_000;
const BOTH: [Algorithm; 2] = [Algorithm::Lamport, Algorithm::RicartAgrawala];

fn world(nodes: u32, fifo: bool, seed: u64, config: &Config) -> World<Node> {
    let latency = Distribution::Uniform { min: MS / 2, max: 5 * MS };
    let network = Network { latency, fifo, ..Network::default() };
    let mut world = World::new(sim::Config { seed, network, ..sim::Config::default() });
    let peers: Vec<NodeId> = (0..nodes).map(NodeId).collect();
    for id in 0..nodes {
        let config = Config { peers: peers.clone(), ..config.clone() };
        world.spawn(&format!("n{id}"), Node::new(config)).unwrap();
    }
    world.watch(Invariants::All).unwrap();
    world
}

fn with(algorithm: Algorithm, mutant: Option<Mutant>) -> Config {
    Config { algorithm, mutant, ..Config::default() }
}

fn is_answered(world: &World<Node>, op: OpId) -> bool {
    world.op(op).unwrap().answer.is_some()
}

#[test]
fn an_entry_takes_three_messages_per_peer_with_lamport_and_two_with_ricart_agrawala() {
    for (algorithm, each) in [(Algorithm::Lamport, 3), (Algorithm::RicartAgrawala, 2)] {
        for nodes in 1..8 {
            let mut world = world(nodes, true, 1, &with(algorithm, None));
            for entry in 1..=5 {
                let op = world.call(NodeId(entry % nodes), Call::Enter { hold: MS }).unwrap();
                world.run_until(u64::from(entry) * 100 * MS).unwrap();
                assert!(is_answered(&world, op));
                assert_eq!(
                    world.metrics().sent,
                    u64::from(each * (nodes - 1) * entry),
                    "{algorithm:?}, {nodes}"
                );
            }
        }
    }
}

#[test]
fn the_holder_keeps_the_lock_until_it_releases() {
    for algorithm in BOTH {
        let mut world = world(3, true, 1, &with(algorithm, None));
        let first = world.call(NodeId(0), Call::Acquire).unwrap();
        world.run_until(20 * MS).unwrap();
        let second = world.call(NodeId(1), Call::Acquire).unwrap();
        world.run_until(1_000 * MS).unwrap();
        assert!(is_answered(&world, first) && !is_answered(&world, second));
        let early = world.call(NodeId(2), Call::Release).unwrap();
        let release = world.call(NodeId(0), Call::Release).unwrap();
        world.run_until(1_100 * MS).unwrap();
        assert!(matches!(world.op(early).unwrap().reply(), Some(Reply::Refused { .. })));
        assert!(matches!(world.op(release).unwrap().reply(), Some(Reply::Released { .. })));
        assert!(is_answered(&world, second));
        assert!(matches!(world.node(NodeId(1)).state().unwrap().phase, Phase::Inside { .. }));
    }
}

/// Runs 30 random requests for the critical section, and returns how many of them completed.
fn random_run(seed: u64, fifo: bool, config: &Config) -> Result<usize, Error> {
    let mut rng = Rng::stream(seed, Purpose::Nemesis, 3, 0);
    let nodes = 2 + rng.below(4) as u32;
    let mut world = world(nodes, fifo, seed, config);
    let mut ops = Vec::new();
    for _ in 0..30 {
        let node = NodeId(rng.below(nodes.into()) as u32);
        ops.push(world.call(node, Call::Enter { hold: rng.below(3 * MS) }).unwrap());
        world.run_until(world.now() + rng.below(8 * MS))?;
    }
    world.run_until(world.now() + 2_000 * MS)?;
    Ok(ops.into_iter().filter(|op| is_answered(&world, *op)).count())
}

#[test]
fn all_requests_are_granted_without_overlap() {
    each_seed(1_000, |seed| {
        assert_eq!(random_run(seed, true, &with(Algorithm::Lamport, None)).unwrap(), 30);
        assert_eq!(
            random_run(seed, seed.is_multiple_of(2), &with(Algorithm::RicartAgrawala, None)).unwrap(),
            30
        );
    });
}

#[test]
fn lamports_algorithm_needs_fifo_channels() {
    let runs: Vec<_> =
        (0..300).map(|seed| random_run(seed, false, &with(Algorithm::Lamport, None))).collect();
    let broken = |name| {
        runs.iter().filter(|it| matches!(it, Err(Error::Invariant(it)) if it.invariant == name)).count()
    };
    assert!(
        broken("MutualExclusion") > 0,
        "mutual exclusion must fail when an acknowledgement overtakes a request"
    );
    let stuck = runs.iter().filter(|it| matches!(it, Ok(entries) if *entries < 30)).count();
    assert!(stuck > 0, "the nodes must deadlock when a release overtakes its request");
}

#[test]
fn every_mutant_violates_an_invariant() {
    use Algorithm::{Lamport, RicartAgrawala};
    for (algorithm, mutant) in [
        (Lamport, Mutant::EnterWithoutAcks),
        (Lamport, Mutant::IgnoreQueue),
        (RicartAgrawala, Mutant::AnswerInside),
        (RicartAgrawala, Mutant::IgnoreTies),
    ] {
        let broken = (0..200).any(|seed| random_run(seed, true, &with(algorithm, Some(mutant))).is_err());
        assert!(broken, "{algorithm:?}, {mutant:?}");
    }
}

/// Restarts node 1 while node 2 is in the critical section and node 0 waits. Node 1 has already granted both
/// requests, and now makes its own.
fn restarted(config: &Config) -> (World<Node>, OpId, Result<(), Error>) {
    let mut world = world(3, true, 1, config);
    let inside = world.call(NodeId(2), Call::Acquire).unwrap();
    world.run_until(50 * MS).unwrap();
    assert!(is_answered(&world, inside));
    world.call(NodeId(0), Call::Acquire).unwrap();
    world.run_until(100 * MS).unwrap();
    world.apply(&Fault::crash(NodeId(1))).unwrap();
    world.run_until(150 * MS).unwrap();
    world.apply(&Fault::Recover { node: NodeId(1) }).unwrap();
    let again = world.call(NodeId(1), Call::Acquire).unwrap();
    let waiting = world.run_until(500 * MS).map(drop);
    let released = waiting.and_then(|()| {
        world.call(NodeId(2), Call::Release).unwrap();
        world.run_until(1_000 * MS).map(drop)
    });
    (world, again, released)
}

#[test]
fn a_restarted_node_refuses_requests_because_it_has_forgotten_its_grants() {
    for algorithm in BOTH {
        let (world, again, result) = restarted(&with(algorithm, None));
        result.unwrap();
        assert!(matches!(world.op(again).unwrap().reply(), Some(Reply::Refused { .. })));
        let status = world.node(NodeId(1)).state().unwrap().status(&sim::Whole(true));
        assert_eq!(status[0].1, "forgotten".into());
        let (_, _, result) = restarted(&with(algorithm, Some(Mutant::ForgetRestart)));
        let broken = matches!(&result, Err(Error::Invariant(it)) if it.invariant == "MutualExclusion");
        assert!(broken, "{algorithm:?}: {result:?}");
    }
}

#[test]
fn a_crashed_node_blocks_all_requests() {
    for algorithm in BOTH {
        let mut world = world(3, true, 1, &with(algorithm, None));
        world.apply(&Fault::crash(NodeId(1))).unwrap();
        let blocked = world.call(NodeId(2), Call::Acquire).unwrap();
        world.run_until(1_000 * MS).unwrap();
        assert!(!is_answered(&world, blocked));
    }
}
