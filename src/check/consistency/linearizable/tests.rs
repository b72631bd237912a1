//! Differential tests of the linearizability checkers against a brute-force search over all orders.
use super::super::arbitrary::{Rng, Shape, registers};
use super::super::spec::naive;
use super::*;
use crate::consistency::arbitrary::cases;

/// Asserts that the checker agrees with the brute-force search. Returns `true` if the history is
/// linearizable.
fn agree(history: &History, spec: &Spec, seed: u64) -> bool {
    let before = |one: usize, other: usize| history.precedes(one, other);
    let verdict = check(history, spec, &Budget::default()).expect("the history is valid");
    naive::agree(history, spec, &before, &[verdict], seed)
}

fn shape(rng: &mut Rng) -> Shape {
    Shape {
        processes: 2 + rng.below(3),
        operations: 3 + rng.below(4) as usize + usize::from(rng.percent(10)),
        keys: 1 + rng.below(2),
        values: rng.below(4),
        bad_reads: [0, 10, 30][rng.below(3) as usize],
        unknown: [0, 30][rng.below(2) as usize],
    }
}

fn against_all_orders(spec: &Spec, kinds: &[Kind], runs: u64) {
    let mut held = 0;
    for seed in 0..runs {
        let mut rng = Rng::new(seed);
        let shape = shape(&mut rng);
        let history = naive::random(&mut rng, spec, kinds, shape);
        held += u64::from(agree(&history, spec, seed));
    }
    assert!(held > runs / 5 && held < runs * 49 / 50, "{spec:?}: {held} of {runs} hold");
}

#[test]
fn registers_agree_with_the_definition() {
    let mut held = 0;
    for seed in 0..cases(50_000) {
        let mut rng = Rng::new(seed);
        let shape = shape(&mut rng);
        let history = registers(&mut rng, shape);
        held += u64::from(agree(&history, &Spec::Register, seed));
    }
    assert!((cases(10_000)..cases(45_000)).contains(&held), "{held}");
}

#[test]
#[ignore = "slow: make test-all"]
fn operations_that_touch_are_concurrent() {
    let (mut held, mut exact, mut coarse) = (0, 0, 0);
    for seed in 0..30_000 {
        let mut rng = Rng::new(seed);
        let shape = Shape { processes: 2 + rng.below(2), ..shape(&mut rng) };
        let history = registers(&mut rng, shape).coarser(2 + rng.below(5) as u32);
        held += u64::from(agree(&history, &Spec::Register, seed));
        coarse += u32::from(history.is_coarse());
        let quick =
            by_intervals(&history, &Spec::Register, &Budget::default()).expect("the history is valid");
        let verdict = check(&history, &Spec::Register, &Budget::default()).expect("the history is valid");
        exact += u32::from(quick.ok != verdict.ok);
        let slow = sequential::in_real_time(&history, &Spec::Register, &Budget::default());
        assert_eq!(slow.expect("the history is valid").ok, verdict.ok, "seed {seed}: {history:?}");
    }
    assert!((10_000..29_000).contains(&held), "{held}");
    assert!(coarse > 2_000 && exact > 10, "{coarse} {exact}");
}

fn assert_unique_elements_need_no_search(spec: &Spec, kinds: [Kind; 3], algorithm: &str, min_count: u64) {
    let (mut held, mut quick, runs) = (0, 0, 15_000);
    for seed in 0..runs {
        let mut rng = Rng::new(seed);
        let shape = Shape { values: 0, keys: 1, ..shape(&mut rng) };
        let history = naive::random(&mut rng, spec, &kinds[..2 + seed as usize % 2], shape);
        held += u64::from(agree(&history, spec, seed));
        let verdict = check(&history, spec, &Budget::default()).expect("the history is valid");
        quick += u64::from(verdict.algorithm == algorithm);
    }
    assert!(held > runs / 5 && held < runs * 9 / 10, "{held}");
    assert!(quick > min_count, "{quick}");
}

#[test]
fn queues_of_different_elements_need_no_search() {
    assert_unique_elements_need_no_search(
        &Spec::Queue,
        [Kind::ENQUEUE, Kind::DEQUEUE, Kind::DEQUEUE],
        QUEUE,
        8_000,
    );
}

#[test]
fn stacks_of_different_elements_need_no_search() {
    assert_unique_elements_need_no_search(&Spec::Stack, [Kind::PUSH, Kind::POP, Kind::PUSH], STACK, 8_000);
}

#[test]
#[ignore = "slow: make test-all"]
fn every_specification_agrees_with_the_definition() {
    for (spec, kinds) in naive::catalogue() {
        against_all_orders(&spec, kinds, 3_000);
    }
}
