//! Tests of the register checker against the definitions, on random and on well-known histories.
use distlab_sim::Outcome;

use super::check;
use crate::consistency::arbitrary::Rng;
use crate::consistency::history::{Access, Builder, History};
use crate::consistency::{Budget, Model, Verdict, Witness};

mod brute;
mod known;
mod random;
mod replay;

/// Returns the isolation levels that have a reads-from relation, strongest first.
fn levels() -> impl Iterator<Item = Model> {
    Model::hierarchy().filter(|model| model.is_transactional() && *model != Model::ReadUncommitted)
}

fn verdict_of(history: &History, model: Model) -> Verdict {
    check(history, model, &Budget::default()).expect("only registers")
}

fn show(history: &History) -> String {
    (0..history.len())
        .map(|row| {
            let (from, to) = (history.invoked[row], history.completed[row]);
            format!("T{row} {} @[{from},{to}]\n", history.describe(row))
        })
        .collect()
}

/// Compares the checker with the brute-force reference at every level. Returns the number of levels that
/// hold.
fn compare(history: &History) -> usize {
    let mut held: Vec<Model> = vec![];
    for model in levels() {
        let verdict = verdict_of(history, model);
        let expected = held.iter().any(|it| it.implies().contains(&model)) || brute::holds(history, model);
        assert_eq!(verdict.ok, Some(expected), "{model}:\n{}{verdict:#?}", show(history));
        match (&verdict.witness, &verdict.flaw) {
            (Some(Witness::Order(order)), None) => {
                assert!(brute::is_legal_order(history, model, order), "{model} {order:?}\n{}", show(history));
            }
            (None, Some(flaw)) => {
                assert!(!flaw.culprits.is_empty() && !flaw.anomaly.is_empty(), "{flaw:?}");
                if !flaw.accesses.is_empty() {
                    let rows = &flaw.culprits;
                    let part = history.select_accesses(rows, |index| flaw.accesses.contains(&(index as u32)));
                    assert_eq!(
                        verdict_of(&part, model).ok,
                        Some(false),
                        "{model}: {flaw:#?}\n{}",
                        show(history)
                    );
                }
            }
            other => panic!("{other:?}"),
        }
        held.extend(expected.then_some(model));
    }
    held.len()
}

fn compare_many(seeds: std::ops::Range<u64>, shape: random::Shape) {
    let mut held = [0; 17];
    let count = seeds.end - seeds.start;
    for seed in seeds {
        let history = random::history(&mut Rng::new(seed), shape);
        held[compare(&history)] += 1;
        if seed % 8 == 0 {
            compare(&history.coarser(3));
        }
    }
    assert!(held[16] > count / 20 && held[0] > count / 50, "{held:?}");
}

const SMALL: random::Shape =
    random::Shape { sessions: 3, txns: 4, keys: 2, accesses: 3, values: 0, bad_reads: 0, unknown: 0 };

#[test]
fn distinct_values_agree_with_the_definitions() {
    compare_many(0..12_000, random::Shape { bad_reads: 2, unknown: 10, ..SMALL });
    compare_many(0..1_500, random::Shape { txns: 5, bad_reads: 1, ..SMALL });
}

#[test]
fn crowded_keys_agree_with_the_definitions() {
    compare_many(0..6_000, random::Shape { sessions: 4, keys: 2, accesses: 4, bad_reads: 3, ..SMALL });
    compare_many(0..1_500, random::Shape { sessions: 5, txns: 5, keys: 3, accesses: 4, ..SMALL });
}

#[test]
fn values_written_twice_agree_with_the_definitions() {
    compare_many(0..10_000, random::Shape { values: 2, bad_reads: 5, unknown: 10, ..SMALL });
}

/// Compares the checker with the operational model in `replay`. Returns the numbers of checks that pass, fail
/// with a cycle, and are refuted only by the search.
fn compare_larger(histories: impl Iterator<Item = History>, models: &[Model]) -> [u64; 3] {
    let mut outcomes = [0; 3];
    for history in histories {
        for model in models.iter().copied() {
            let verdict = verdict_of(&history, model);
            let anomaly = verdict.flaw.as_ref().map(|it| it.anomaly.as_str());
            if anomaly.is_some_and(|it| ["internal", "G1a", "G1b", "thin-air read"].contains(&it)) {
                continue;
            }
            let expected = replay::holds(&history, model);
            assert_eq!(verdict.ok, Some(expected), "{model}:\n{}{verdict:#?}", show(&history));
            match (&verdict.witness, &verdict.flaw) {
                (Some(Witness::Order(order)), _) => {
                    let legal = brute::is_legal_order(&history, model, order);
                    assert!(legal, "{model} {order:?}\n{}", show(&history));
                    outcomes[0] += 1;
                }
                (_, Some(flaw)) => {
                    let part = history.select(&flaw.culprits);
                    let refuted = flaw.cycle.is_empty();
                    assert!(
                        !refuted || verdict_of(&part, model).ok == Some(false),
                        "{flaw:#?}\n{}",
                        show(&history)
                    );
                    outcomes[1 + usize::from(refuted)] += 1;
                }
                _ => unreachable!("the budget is unlimited"),
            }
        }
    }
    outcomes
}

const STRONG: [Model; 6] = [
    Model::StrongSessionPrefix,
    Model::StrongSessionSnapshotIsolation,
    Model::StrongSessionSerializable,
    Model::Prefix,
    Model::SnapshotIsolation,
    Model::Serializable,
];

#[test]
fn larger_histories_agree_with_a_replay() {
    let shape = random::Shape { sessions: 5, txns: 9, keys: 3, accesses: 3, bad_reads: 0, ..SMALL };
    let histories = (0..500).map(|seed| random::history(&mut Rng::new(seed), shape));
    let outcomes = compare_larger(histories, &STRONG);
    assert!(outcomes[0] > 100 && outcomes[1] > 100, "{outcomes:?}");
}

#[test]
fn hard_choices_agree_with_a_replay() {
    let choices = |seed, txns, keys| random::choices(&mut Rng::new(seed), txns, keys);
    let few = (0..500).map(|seed| choices(seed, 7, 8 + seed % 8));
    let outcomes = compare_larger(few, &STRONG);
    assert!(outcomes[0] > 100 && outcomes[1] > 100, "{outcomes:?}");
}

#[test]
fn formulas_are_satisfiable_if_and_only_if_their_histories_hold() {
    let mut outcomes = [0; 3];
    for seed in 0..1500 {
        let variables = 2 + seed % 5;
        let clauses = (2 * variables + seed % 4) as usize;
        let (formula, history) = random::formula(&mut Rng::new(seed), variables, clauses);
        let satisfied = |values: u64| {
            formula.iter().all(|clause| clause.iter().any(|it| (values >> it.0 & 1 == 1) == it.1))
        };
        let expected = (0..1 << variables).any(satisfied);
        for model in STRONG {
            let verdict = verdict_of(&history, model);
            assert_eq!(verdict.ok, Some(expected), "{model} {formula:?}\n{}{verdict:#?}", show(&history));
            if let Some(Witness::Order(order)) = &verdict.witness {
                assert!(brute::is_legal_order(&history, model, order), "{model}\n{}", show(&history));
            }
            let searched = verdict.flaw.as_ref().is_some_and(|it| it.cycle.is_empty());
            if let Some(flaw) = verdict.flaw.filter(|_| searched) {
                let part = history.select(&flaw.culprits);
                assert_eq!(verdict_of(&part, model).ok, Some(false), "{flaw:?} {formula:?}");
            }
            outcomes[if expected { 0 } else { 1 + usize::from(searched) }] += 1;
        }
    }
    assert!(outcomes[0] > 500 && outcomes[2] > 200, "{outcomes:?}");
}
