//! Differential tests of the sequential consistency checker against a brute-force search over all orders.
use super::super::arbitrary::{Rng, Shape, registers};
use super::super::spec::naive;
use super::*;
use crate::consistency::arbitrary::cases;
use crate::consistency::history::Kind;

/// Asserts that the checker agrees with the brute-force search. Returns `true` if the history is sequentially
/// consistent.
fn agree(history: &History, spec: &Spec, seed: u64) -> bool {
    let before = |one: usize, other: usize| {
        history.process[one] == history.process[other] && history.invoked[one] < history.invoked[other]
    };
    let verdict = check(history, spec, &Budget::default()).expect("the history is valid");
    let subject = Subject::new(history, spec, Constraint::Sessions).expect("the initial value is valid");
    let parts = parts(&subject).expect("the history is valid");
    let object = |part| Ok(subject.object(parts.rows(part))?.boxed());
    let slow = search_order(history, Model::Sequential, &parts, &object, &Budget::default())
        .expect("the history is valid");
    naive::agree(history, spec, &before, &[verdict, slow], seed)
}

fn shape(rng: &mut Rng) -> Shape {
    Shape {
        processes: 2 + rng.below(3),
        operations: 3 + rng.below(4) as usize,
        keys: 1 + rng.below(2),
        values: rng.below(4),
        bad_reads: [0, 20, 50][rng.below(3) as usize],
        unknown: [0, 30][rng.below(2) as usize],
    }
}

#[test]
#[ignore = "slow: make test-all"]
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
fn every_specification_agrees_with_the_definition() {
    for (spec, kinds) in naive::catalogue() {
        let kinds: &[Kind] = kinds;
        let (mut held, runs) = (0, 1_000);
        for seed in 0..runs {
            let mut rng = Rng::new(seed);
            let shape = shape(&mut rng);
            let history = naive::random(&mut rng, &spec, kinds, shape);
            held += u64::from(agree(&history, &spec, seed));
        }
        assert!(held > runs / 5 && held < runs, "{spec:?}: {held} of {runs} hold");
    }
}
