//! Compares the checkers with slow, obvious versions on random histories.
use distlab_sim::{Outcome, Rng};
use serde_json::{Value, json};

use super::{MILLISECOND, Test, rng};
use crate::history::{items, type_of};
use crate::{Record, Workload};

const SEEDS: u64 = 500;

fn random_ending(rng: &mut Rng) -> &'static str {
    ["", "", " -> timeout", " -> error 11"][rng.below(4) as usize]
}

/// Gives each operation its own client, and delays its completion past up to two later invocations.
fn overlap(test: &mut Test, rng: &mut Rng) {
    for (index, record) in (0..).zip(&mut test.records) {
        (record.client, record.process) = (index as u32, index);
        record.events = (100 * index + 1, 100 * (index + rng.below(3)) + 2 + index);
        (record.invoked, record.completed) =
            (record.events.0 * MILLISECOND, Some(record.events.1 * MILLISECOND));
    }
}

/// Runs `compare`, which returns whether its history is valid, and requires that both verdicts are common.
fn for_each_seed(compare: fn(u64, &mut Rng) -> bool) {
    let valid = (0..SEEDS).filter(|seed| compare(*seed, &mut rng(*seed))).count() as u64;
    assert!((SEEDS / 10..SEEDS * 9 / 10).contains(&valid), "{valid} are valid");
}

#[test]
fn lost_elements_and_stable_latencies_match_their_definitions() {
    for_each_seed(|seed, rng| {
        let (mut test, mut added) = (Test::parse(Workload::GSet, ""), 0);
        for step in 0..14 {
            if step < 12 && rng.below(2) == 0 {
                test.push(&format!("add {added}{}", random_ending(rng)));
                added += 1;
            } else {
                let (prefix, odds) = if step < 12 { ("", 2) } else { ("final ", 12) };
                let elements: Value = (0..added).filter(|_| rng.below(odds) > 0).collect();
                test.push(&format!("{prefix}read -> {elements}"));
            }
        }
        overlap(&mut test, rng);
        let (reads, adds): (Vec<_>, Vec<_>) =
            test.records.iter().partition(|it| it.request["type"] == "read");
        let last_add = adds.iter().filter(|add| add.outcome == Outcome::Ok).map(|add| add.events.1).max();
        let (mut lost, mut latencies) = (vec![], vec![]);
        for add in adds {
            let element = &add.request["element"];
            let has = |read: &&Record| items(&read.response.as_ref().unwrap()["value"]).contains(element);
            let (mut present, absent): (Vec<_>, Vec<_>) = reads.iter().copied().partition(has);
            present.extend((add.outcome == Outcome::Ok).then_some(add));
            let Some(known) = present.iter().map(|it| it.events.1).min() else { continue };
            if absent.iter().any(|read| read.is_final && read.events.0 > known.max(last_add.unwrap_or(0))) {
                lost.push(element);
            } else if reads.last().is_some_and(has) {
                latencies.push(absent.last().map_or(0, |read| read.events.0.saturating_sub(known)));
            }
        }
        latencies.sort_unstable();
        let found = &test.results()["workload"];
        assert_eq!(found["lost"], json!(lost), "seed {seed}");
        for (name, index) in [("0", 0), ("0.5", latencies.len() / 2), ("1", latencies.len().max(1) - 1)] {
            assert_eq!(found["stable-latencies"][name], json!(latencies.get(index)), "seed {seed}");
        }
        lost.is_empty()
    });
}

#[test]
fn counter_accepts_exactly_the_subset_sums() {
    for_each_seed(|seed, rng| {
        let (mut test, mut sums) = (Test::parse(Workload::PnCounter, "add 1"), vec![1]);
        for _ in 0..rng.below(7) {
            let delta = rng.below(10) as i64 - 5;
            test.push(&format!("add {delta} -> timeout"));
            sums = sums.iter().flat_map(|sum| [*sum, sum + delta]).collect();
        }
        let read = rng.below(15) as i64 - 7;
        test.push(&format!("final read -> {read}"));
        assert_eq!(test.results()["valid"], sums.contains(&read), "seed {seed}");
        sums.contains(&read)
    });
}

/// Tries all orders of the `remaining` operations on a register that holds `state`.
fn is_linearizable(remaining: &[&Record], state: &Value, is_strict: bool) -> bool {
    let completed = remaining.iter().filter(|it| it.outcome != Outcome::Info);
    let Some(deadline) = completed.map(|it| it.events.1).min() else { return true };
    remaining.iter().filter(|it| it.events.0 < deadline).any(|next| {
        let (request, response) = (&next.request, next.response.as_ref().unwrap_or(&Value::Null));
        let (is_legal, state) = match (response["code"].as_i64(), type_of(request)) {
            (Some(20), _) if is_strict => (state.is_null(), state),
            (Some(22), _) if is_strict => (*state != request["from"], state),
            (Some(_), _) => (true, state),
            (None, "read") => (*state == response["value"], state),
            (None, "write") => (true, &request["value"]),
            (None, _) => (*state == request["from"], &request["to"]),
        };
        let rest: Vec<_> = remaining.iter().copied().filter(|it| it.events != next.events).collect();
        is_legal && is_linearizable(&rest, state, is_strict)
    })
}

#[test]
fn register_verdicts_match_exhaustive_search() {
    for_each_seed(|seed, rng| {
        let mut test = Test::parse(Workload::LinKv, "");
        for _ in 0..6 {
            let (a, b, ending) = (rng.below(2), rng.below(2), random_ending(rng));
            test.push(&match rng.below(7) {
                0 => format!("read 0 -> {a}"),
                1 => "read 0 -> error 20".into(),
                2 => format!("cas 0 {a} {b}{ending}"),
                3 => format!("cas 0 {a} {b} -> error {}", 20 + 2 * rng.below(2)),
                _ => format!("write 0 {a}{ending}"),
            });
        }
        overlap(&mut test, rng);
        test.options.strict = seed % 2 == 0;
        let expected = is_linearizable(&Vec::from_iter(&test.records), &Value::Null, test.options.strict);
        assert_eq!(test.results()["workload"]["valid"] != false, expected, "seed {seed}");
        expected
    });
}
