//! Property tests of the merge laws, on the states and deltas of random executions.
use distlab_components::versions::{Actor, Dot};
use distlab_sim::{Access, NodeId, Purpose, Request, Rng};

use super::types::State;
use super::{Config, Kind, Mutant, workload};

fn joined(a: &State, b: &State, config: &Config) -> State {
    let mut a = a.clone();
    a.merge(b, config);
    a
}

/// Returns the laws that fail in one execution with three replicas.
fn broken_laws(config: &Config, seed: u64) -> Vec<&'static str> {
    let mut rng = Rng::stream(seed, Purpose::Node, 0, 0);
    let mut below = |n: usize| rng.below(n as u64) as usize;
    let join = |a: &State, b: &State| joined(a, b, config);
    let mut replicas = vec![State::new(config.kind); 3];
    let (mut pool, mut broken) = (replicas.clone(), Vec::new());
    for count in 1..30 {
        let (node, time) = (NodeId(below(3) as u32), below(4) as i64);
        let before = join(&replicas[node.index()], &pool[below(pool.len())]);
        let (key, value) = (["x", "y", "z"][below(3)].into(), (below(1000) as i64).into());
        let request = Request { kind: Access::Update, key, value, count: 0, ..Request::default() };
        let call = workload::compose(&request, config.kind, &before).unwrap();
        let effect = before.prepare(call, node, || time, config).unwrap();
        let dot = Dot { actor: Actor::new(node), count };
        let (delta, mut after) = (before.delta(dot, effect.clone(), config), before.clone());
        after.apply(dot, effect, config);
        let [a, b, c] = [(); 3].map(|()| &pool[below(pool.len())]);
        let laws = [
            ("commutative", join(a, b) == join(b, a)),
            ("associative", join(&join(a, b), c) == join(a, &join(b, c))),
            ("idempotent", join(a, a) == *a),
            ("inflationary", join(&before, &after) == after),
            ("delta", join(&before, &delta) == after),
        ];
        broken.extend(laws.iter().filter(|it| !it.1).map(|it| it.0));
        pool.extend([delta, after.clone()]);
        replicas[node.index()] = after;
    }
    broken
}

#[test]
fn every_type_obeys_the_merge_laws() {
    use Kind::*;
    for kind in [GCounter, PnCounter, LwwRegister, MvRegister, TwoPhaseSet, OrSet, Rga] {
        for seed in 0..20 {
            let broken = broken_laws(&Config { kind, ..Config::default() }, seed);
            assert!(broken.is_empty(), "{kind:?}, seed {seed}: {broken:?}");
        }
    }
}

#[test]
fn each_faulty_merge_breaks_a_law() {
    for (kind, mutant, law) in [
        (Kind::GCounter, Mutant::MergeBySum, "idempotent"),
        (Kind::OrSet, Mutant::MergeByUnion, "inflationary"),
        (Kind::LwwRegister, Mutant::IgnoreTies, "commutative"),
        (Kind::TwoPhaseSet, Mutant::DropTombstones, "commutative"),
    ] {
        let config = Config { kind, mutant: Some(mutant), ..Config::default() };
        assert!((0..20).any(|seed| broken_laws(&config, seed).contains(&law)), "{mutant:?}");
    }
}
