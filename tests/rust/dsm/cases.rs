//! Runs the worked examples in `tests/cases/dsm.json`, which the Python tests use too.
use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;

use super::*;
use distlab_protocols::dsm::Access;

const PAGE: u64 = 4_096;

fn cases() -> Json {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cases/dsm.json");
    serde_json::from_str(&std::fs::read_to_string(path).unwrap()).unwrap()
}

fn text(it: &Json) -> &str {
    it.as_str().unwrap()
}

/// Creates the shared memory that a case describes, and returns it with the names of its pages.
fn set_up(case: &Json, protocol: &str, machines: u64, mutant: Option<Mutant>) -> (Dsm, Vec<String>) {
    let (mut pages, mut variables, mut initial) = (Vec::new(), Vec::new(), Content::default());
    // `serde_json` does not preserve the order of keys, but all cases name their pages in alphabetical order.
    let listed: BTreeSet<&str> =
        case["variables"].as_object().unwrap().values().map(|it| text(&it[0])).collect();
    pages.extend(listed.into_iter().map(str::to_owned));
    for (name, place) in case["variables"].as_object().unwrap() {
        let page = pages.iter().position(|it| *it == text(&place[0])).unwrap() as u64;
        let at = page * PAGE + place[1].as_u64().unwrap() * 8;
        variables.push((name.as_str().into(), at));
        if let Some(value) = case["initial"][name].as_i64() {
            initial.write(at, &value.to_le_bytes()[..].into());
        }
    }
    initial.write(pages.len() as u64 * PAGE - 1, &(&[0_u8][..]).into());
    let kind: Kind = serde_json::from_value(protocol.into()).unwrap();
    let locks = case["locks"].as_array().into_iter().flatten().map(|it| text(it).into()).collect();
    let causal = case["causal"].as_bool().unwrap_or(true);
    let base = config(kind, machines as u32, 0, 0, 1);
    let config = Config { page_size: PAGE as u32, variables, locks, causal, mutant, retry: S, ..base };
    (Dsm::new(calm(1), config, initial), pages)
}

fn call(words: &[Json]) -> Call {
    let integer = |it: &Json| it.as_i64().unwrap_or_else(|| text(it).parse().unwrap());
    match text(&words[0]) {
        "lock" => lock(text(&words[1])),
        "unlock" => unlock(text(&words[1])),
        "read" => read(text(&words[1])),
        "write" => write(text(&words[1]), integer(&words[2])),
        "barrier" => Call::Barrier,
        other => panic!("{other}"),
    }
}

/// Runs a case. The error describes the first mismatch.
fn run_case(case: &Json, mutant: Option<Mutant>) -> Result<(), String> {
    let machines = case["machines"].as_u64().unwrap();
    let (mut dsm, pages) = set_up(case, text(&case["protocol"]), machines, mutant);
    let steps = case["steps"].as_array().unwrap();
    let mut arrivals = 0;
    for (number, step) in steps.iter().enumerate() {
        let words = step["do"].as_array().unwrap();
        let machine: u32 = text(&words[0])[1..].parse().unwrap();
        let before = dsm.counts();
        let op = dsm.invoke(machine, call(&words[1..]));
        if text(&words[1]) == "barrier" {
            arrivals += 1;
            if arrivals % machines != 0 {
                continue;
            }
        }
        let reply = dsm.wait(op, S)?.ok_or(format!("step {number}: no answer"))?;
        let expect = |what: &str, found: Json, expected: &Json| {
            if found == *expected {
                Ok(())
            } else {
                Err(format!("step {number} ({words:?}): {what} {found}, not {expected}"))
            }
        };
        match (reply, &step["ok"]) {
            (Reply::Refused { reason, detail }, _) => Err(format!("step {number}: {reason:?}, {detail}"))?,
            (_, Json::Null) => {}
            (Reply::Value(value), expected) => expect("value", value.into(), expected)?,
            (reply, _) => Err(format!("step {number}: {reply:?}"))?,
        }
        if !step["vector"].is_null() {
            expect("vector", dsm.node(machine).knows.vector.clone().into(), &step["vector"])?;
        }
        let messages = if step["messages"].is_null() { &0.into() } else { &step["messages"] };
        expect("messages", (dsm.counts()[0] - before[0]).into(), messages)?;
    }
    let [_, payload, diffs] = dsm.counts();
    let pages_at = |page: &String| {
        let at = pages.iter().position(|it| it == page).unwrap();
        (0..dsm.machines)
            .filter(|it| dsm.node(*it).memory.pages[at].access != Access::None)
            .collect::<Vec<_>>()
    };
    let version = |page: &String| {
        let at = pages.iter().position(|it| it == page).unwrap();
        (0..dsm.machines).map(|it| dsm.node(it).memory.pages[at].version).max().unwrap()
    };
    for (name, expected) in case.as_object().unwrap() {
        let found: Json = match name.as_str() {
            "diffs" => diffs.into(),
            "payload" => payload.into(),
            "versions" => pages.iter().map(|it| (it.clone(), Json::from(version(it)))).collect(),
            "pages_at" => {
                pages.iter().map(|it| (it.clone(), Json::from(format!("m{}", pages_at(it)[0])))).collect()
            }
            _ => continue,
        };
        if found != *expected {
            Err(format!("{name}: {found}, not {expected}"))?;
        }
    }
    Ok(())
}

#[test]
fn every_case_has_its_expected_results() {
    let cases = cases();
    let programs = cases["programs"].as_array().unwrap();
    let run = |case: &Json| run_case(case, None).err().map(|it| format!("{}: {it}", case["name"]));
    let wrong: Vec<String> = programs.iter().filter_map(run).collect();
    assert!(wrong.is_empty() && programs.len() > 10, "{}", wrong.join("\n"));
}

#[test]
fn each_mutant_fails_its_case() {
    let cases = cases();
    for (mutant, name, _) in MUTANTS {
        let programs = cases["programs"].as_array().unwrap();
        let case = programs.iter().find(|it| it["name"] == name).unwrap();
        assert!(run_case(case, Some(mutant)).is_err(), "{mutant:?} passes {name}");
    }
}

/// Collects in `found` the read results of all machines for every interleaving of their steps.
fn every_order(
    dsm: &Dsm,
    left: &[&[Json]],
    waiting: &[Option<OpId>],
    read: &[Vec<i64>],
    found: &mut BTreeSet<Vec<i64>>,
) {
    if left.iter().all(|it| it.is_empty()) {
        found.insert(read.concat());
        return;
    }
    for machine in 0..left.len() {
        let Some((step, rest)) = left[machine].split_first() else { continue };
        let (mut dsm, mut left, mut waiting, mut read) =
            (dsm.clone(), left.to_vec(), waiting.to_vec(), read.to_vec());
        let op = waiting[machine]
            .take()
            .unwrap_or_else(|| dsm.invoke(machine as u32, call(step.as_array().unwrap())));
        match dsm.wait(op, 10 * MS).unwrap() {
            // The machine is blocked on a lock, so another one must go first.
            None => continue,
            Some(Reply::Value(value)) => read[machine].push(value),
            Some(_) => {}
        }
        left[machine] = rest;
        every_order(&dsm, &left, &waiting, &read, found);
    }
}

#[test]
fn litmus_tests_have_exactly_the_allowed_outcomes() {
    let cases = cases();
    let mut tried = 0;
    for case in cases["litmus"].as_array().unwrap() {
        for (protocol, expected) in case["reads"].as_object().unwrap() {
            let programs: Vec<&[Json]> =
                case["machines"].as_array().unwrap().iter().map(|it| &it.as_array().unwrap()[..]).collect();
            let (dsm, _) = set_up(case, protocol, programs.len() as u64, None);
            let mut found = BTreeSet::new();
            let nothing = vec![Vec::new(); programs.len()];
            every_order(&dsm, &programs, &vec![None; programs.len()], &nothing, &mut found);
            let found: Json = found.into_iter().collect::<Vec<_>>().into();
            assert_eq!(found, *expected, "{} with {protocol}", case["name"]);
            tried += 1;
        }
    }
    assert!(tried > 10);
}

#[test]
fn pages_are_divided_as_evenly_as_they_can_be() {
    let parts = |count, machines| {
        let config = config(Kind::Swap, machines, 0, 0, 1);
        let mut parts: BTreeMap<u32, u32> = BTreeMap::new();
        (0..count).for_each(|it| *parts.entry(config.part(it, count).0).or_default() += 1);
        parts.into_values().collect::<Vec<_>>()
    };
    assert_eq!(
        (parts(3, 2), parts(7, 3), parts(2, 4), parts(8, 4)),
        (vec![2, 1], vec![3, 2, 2], vec![1, 1], vec![2; 4])
    );
}
