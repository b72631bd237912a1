//! Differential tests of the list checker against a brute-force reference.
mod examples;
mod generate;
mod reference;

use std::collections::BTreeMap;

use distlab_sim::Outcome;

use self::reference::{COUNT, Given, LEVELS, levels, satisfied};
use super::{check, check_with_versions};
use crate::consistency::arbitrary::Rng;
use crate::consistency::arbitrary::cases;
use crate::consistency::history::{Access, History};
use crate::consistency::{Budget, Flaw, Model, Verdict, Witness};

fn verdict_of(history: &History, model: Model, given: Option<&Given>) -> Verdict {
    let budget = Budget::default();
    match given {
        None => check(history, model, &budget),
        Some(orders) => check_with_versions(history, model, orders, &budget),
    }
    .expect("the history is valid")
}

/// Asserts that the witness contains every `ok` transaction exactly once, and that its order satisfies the
/// level.
fn assert_witness(history: &History, verdict: &Verdict, level: usize, given: Option<&Given>) {
    let Some(Witness::Order(order)) = &verdict.witness else { panic!("no order in {verdict:?}") };
    let mut sorted = order.clone();
    sorted.sort_unstable();
    sorted.dedup();
    assert_eq!(sorted.len(), order.len());
    for row in 0..history.len() as u32 {
        match history.status[row as usize] {
            Outcome::Ok => assert!(sorted.contains(&row)),
            Outcome::Fail => assert!(!sorted.contains(&row)),
            Outcome::Info => {}
        }
    }
    assert!(satisfied(history, order, given)[level], "{verdict:?}\n{}", show(history));
}

/// Asserts that the rows and accesses of a violation fail on their own. Returns `true` if they show the same
/// anomaly.
fn assert_flaw(history: &History, flaw: &Flaw, model: Model, given: Option<&Given>) -> bool {
    let mut rows = flaw.culprits.clone();
    rows.sort_unstable();
    assert!(!rows.is_empty() && !flaw.reason.is_empty() && flaw.counterexample.is_empty(), "{flaw:?}");
    let wanted = |access: usize| flaw.accesses.is_empty() || flaw.accesses.contains(&(access as u32));
    let part = history.select_accesses(&rows, wanted);
    let verdict = verdict_of(&part, model, given);
    let again = verdict.flaw.unwrap_or_else(|| panic!("{flaw:#?}\n{}\n{}", show(history), show(&part)));
    for (edge, next) in flaw.cycle.iter().zip(flaw.cycle.iter().cycle().skip(1)) {
        assert_eq!(edge.to, next.from);
    }
    again.anomaly == flaw.anomaly
}

fn show(history: &History) -> String {
    let line = |row| format!("{row} {:?} {}\n", history.invoked[row], history.describe(row));
    (0..history.len()).map(line).collect()
}

/// Compares the verdict at each level with the reference. Counts how often a level holds, and how often it is
/// the strongest that does.
fn compare(history: &History, given: Option<&Given>, seed: u64, counts: &mut Counts) {
    let expected = levels(history, given);
    for (level, model) in LEVELS.into_iter().enumerate() {
        let verdict = verdict_of(history, model, given);
        assert_eq!(verdict.ok, Some(expected[level]), "{seed}: {verdict:#?}\n{}", show(history));
        counts.held[level] += u64::from(expected[level]);
        match &verdict.flaw {
            None => assert_witness(history, &verdict, level, given),
            Some(flaw) => {
                counts.flaws += 1;
                counts.same += u64::from(assert_flaw(history, flaw, model, given));
            }
        }
    }
    for (level, model) in LEVELS.into_iter().enumerate() {
        let implied = |other: &usize| LEVELS[*other].implies().contains(&model);
        let stronger = (0..COUNT).filter(implied).all(|other| !expected[other]);
        counts.strongest[level] += u64::from(expected[level] && stronger);
    }
}

#[derive(Debug, Default)]
struct Counts {
    held: [u64; COUNT],
    strongest: [u64; COUNT],
    flaws: u64,
    same: u64,
}

impl Counts {
    /// Asserts that the sample is meaningful: each level often holds and often fails, and most levels are
    /// sometimes the strongest that holds.
    fn assert_coverage(&self, histories: u64) {
        println!("{self:?}");
        assert!(self.held.iter().all(|held| (histories / 5..histories * 39 / 40).contains(held)), "{self:?}");
        let often = self.strongest.iter().filter(|strongest| **strongest > histories / 5000);
        assert!(often.count() >= 12, "{self:?}");
        assert!(self.same * 100 > self.flaws * 97, "{self:?}");
    }
}

#[test]
fn every_level_agrees_with_its_definition() {
    let mut counts = Counts::default();
    for seed in 0..cases(25_000) {
        let (history, _) = generate::history(&mut Rng::new(seed), 4);
        compare(&history, None, seed, &mut counts);
    }
    counts.assert_coverage(cases(25_000));
}

#[test]
fn every_level_agrees_with_its_definition_on_five_transactions() {
    let mut counts = Counts::default();
    for seed in 40_000..45_000 {
        let (history, _) = generate::history(&mut Rng::new(seed), 5);
        compare(&history, None, seed, &mut counts);
    }
    counts.assert_coverage(5_000);
}

#[test]
fn lists_with_given_orders_agree_with_the_definitions() {
    let mut counts = Counts::default();
    for seed in 50_000..50_000 + cases(10_000) {
        let (history, orders) = generate::history(&mut Rng::new(seed), 4);
        compare(&history, Some(&orders), seed, &mut counts);
    }
    counts.assert_coverage(cases(10_000));
}

#[test]
fn registers_with_given_orders_agree_with_the_definitions() {
    let mut counts = Counts::default();
    for seed in 60_000..60_000 + cases(10_000) {
        let (history, orders) = generate::history(&mut Rng::new(seed), 4);
        let history = generate::as_registers(&history);
        // A value that its own transaction overwrote is not a version.
        let is_final = |key: u32, value: u32| {
            let writes = |row: usize| {
                history.accesses.of(row).filter(move |(of, it)| *of == key && matches!(it, Access::Write(_)))
            };
            (0..history.len()).any(|row| writes(row).last() == Some((key, Access::Write(value))))
        };
        let finals = |(key, order): &(u32, Vec<u32>)| {
            (*key, order.iter().copied().filter(|value| is_final(*key, *value)).collect())
        };
        let orders: Vec<(u32, Vec<u32>)> = orders.iter().map(finals).collect();
        compare(&history, Some(&orders), seed, &mut counts);
    }
    counts.assert_coverage(cases(10_000));
}

#[test]
fn unread_writes_are_ordered_if_possible() {
    let mut counts = Counts::default();
    for seed in 0..5_000 {
        compare(&generate::unread(&mut Rng::new(seed)), None, seed, &mut counts);
    }
    let [.., prefix, snapshot, serializable] = counts.held;
    assert!(prefix == 5_000 && snapshot < 4_500 && serializable < snapshot - 100, "{counts:?}");
    assert!(snapshot > 500, "{counts:?}");
}

/// Returns `true` if executing the transactions serially in `order` gives the lists that they read.
fn replays(history: &History, order: &[u32]) -> bool {
    let mut lists: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
    order.iter().flat_map(|row| history.accesses.of(*row as usize)).all(|(key, access)| {
        let list = lists.entry(key).or_default();
        match access {
            Access::Append(element) => list.push(element),
            Access::ReadList(read) => return history.accesses.list(read) == list.as_slice(),
            _ => {}
        }
        true
    })
}

#[test]
fn verdicts_do_not_depend_on_the_number_of_threads() {
    let pool = |threads| rayon::ThreadPoolBuilder::new().num_threads(threads).build().expect("threads");
    let (one, many) = (pool(1), pool(3));
    for spoiled in [false, true] {
        let history = generate::long(&mut Rng::new(7), 12_000, spoiled);
        for model in LEVELS {
            let verdict = one.install(|| verdict_of(&history, model, None));
            assert_eq!(verdict, many.install(|| verdict_of(&history, model, None)));
            if model == Model::StrictSerializable {
                assert_eq!(verdict.ok, Some(!spoiled));
            }
            if let (false, Some(Witness::Order(order))) = (spoiled, &verdict.witness) {
                assert!(order.len() == 12_000 && replays(&history, order));
            }
        }
    }
}
