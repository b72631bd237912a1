//! Tests of the checks of timestamps: known answers, and comparisons with direct definitions on random input.
use std::collections::BTreeMap;

use super::*;
use crate::consistency::arbitrary::Rng;
use crate::consistency::history::Builder;

/// The function (`r`, `w` or `a` for append), the key and the value of each access.
type Txn = Vec<(char, i64, Value)>;

fn list(items: &[i64]) -> Value {
    items.iter().map(|it| Value::Int(*it)).collect()
}

fn history(initial: Value, txns: &[Txn]) -> History {
    let mut builder = Builder::default();
    builder.initial(initial);
    for (row, txn) in txns.iter().enumerate() {
        let mut accesses = Vec::new();
        for (function, key, value) in txn.clone() {
            let access = match (function, value) {
                ('r', Value::List(items)) => {
                    let elements: Vec<u32> = items.iter().map(|it| builder.value(it.clone())).collect();
                    Access::ReadList(builder.list(elements))
                }
                ('r', value) => Access::Read(builder.value(value)),
                ('w', value) => Access::Write(builder.value(value)),
                (_, value) => Access::Append(builder.value(value)),
            };
            accesses.push((builder.value(key.into()), access));
        }
        let process = builder.process(&row.to_string());
        builder.push_txn(process, accesses, Outcome::Ok, 0, Some(1));
    }
    builder.finish().expect("one transaction for each process")
}

fn order(history: &History, timestamps: &[i64]) -> Option<Vec<usize>> {
    let timestamps: Vec<_> = timestamps.iter().copied().map(Some).collect();
    serial_order(history, &timestamps, &Budget::default()).expect("no limit")
}

#[test]
fn a_read_sees_the_writes_up_to_its_own_timestamp() {
    let history = history(Value::Null, &[vec![('r', 0, 1.into())], vec![('w', 0, 1.into())]]);
    assert_eq!(order(&history, &[6, 5]), Some(vec![1, 0]));
    assert_eq!(order(&history, &[5, 5]), Some(vec![1, 0]));
    assert_eq!(order(&history, &[4, 5]), None);
}

#[test]
fn only_committed_transactions_count_and_each_needs_a_timestamp() {
    let mut history = history(Value::Null, &[vec![('r', 0, Value::Null)], vec![('w', 0, 1.into())]]);
    assert_eq!(order(&history, &[6]), None);
    for status in [Outcome::Fail, Outcome::Info] {
        history.status[1] = status;
        assert_eq!(order(&history, &[6, 5]), Some(vec![0]));
        assert_eq!(order(&history, &[6]), Some(vec![0]));
    }
    history.kind[0] = Kind::READ;
    assert_eq!(order(&history, &[6, 5]), None);
}

#[test]
fn accesses_start_from_the_initial_value() {
    let is_valid = |initial: Value, txn: Txn| order(&history(initial, &[txn]), &[0]).is_some();
    assert!(is_valid(5.into(), vec![('r', 0, 5.into()), ('r', 0, Value::Null)]));
    assert!(!is_valid(1.into(), vec![('r', 0, true.into())]));
    assert!(!is_valid(5.into(), vec![('w', 0, 5.into()), ('r', 0, Value::Null)]));
    assert!(is_valid(list(&[1]), vec![('r', 0, Value::Null), ('a', 0, 2.into()), ('r', 0, list(&[1, 2]))]));
    assert!(!is_valid(list(&[1]), vec![('a', 0, 2.into()), ('r', 0, list(&[2]))]));
    assert!(is_valid(0.into(), vec![('a', 0, 2.into()), ('r', 0, list(&[2]))]));
    assert!(!is_valid(5.into(), vec![('a', 0, 2.into())]));
}

/// Executes a transaction on a map of values, and returns it with the results of its reads.
fn execute(store: &mut BTreeMap<i64, Value>, txn: &Txn) -> Txn {
    let mut executed = txn.clone();
    for (function, key, value) in &mut executed {
        let held = store.entry(*key).or_default();
        match (function, held.clone()) {
            ('r', found) => *value = found,
            ('w', _) => *held = value.clone(),
            (_, Value::List(items)) => *held = items.iter().chain([&*value]).cloned().collect(),
            _ => *held = [value.clone()].into_iter().collect(),
        }
    }
    executed
}

fn random_txn(rng: &mut Rng) -> Txn {
    // Key 0 holds integers, and key 1 holds lists.
    let access = |_| match (rng.below(6), rng.below(3) as i64) {
        (0, value) => ('w', 0, value.into()),
        (1, value) => ('w', 1, list(&[value])),
        (2, value) => ('a', 1, value.into()),
        (_, key) => ('r', key % 2, Value::Null),
    };
    (0..2).map(access).collect()
}

#[test]
fn random_histories_are_accepted_exactly_if_a_replay_gives_the_same_reads() {
    let mut accepted = 0;
    for seed in 0..2_000 {
        let (rng, store) = (&mut Rng::new(seed), &mut BTreeMap::new());
        let txns: Vec<Txn> = (0..6).map(|_| execute(store, &random_txn(rng))).collect();
        let timestamps: Vec<i64> = (0..6).map(|row| row + rng.below(3) as i64).collect();
        let mut rows: Vec<usize> = (0..6).collect();
        rows.sort_by_key(|row| (timestamps[*row], txns[*row].iter().all(|it| it.0 == 'r')));
        store.clear();
        let is_valid = rows.iter().all(|row| execute(store, &txns[*row]) == txns[*row]);
        assert_eq!(order(&history(Value::Null, &txns), &timestamps), is_valid.then_some(rows), "seed {seed}");
        accepted += usize::from(is_valid);
    }
    assert!((200..1_800).contains(&accepted), "{accepted} of 2,000 histories are accepted");
}

#[test]
fn misordered_commits_are_those_of_the_definition() {
    for seed in 0..200 {
        let rng = &mut Rng::new(seed);
        let commit = |_| {
            let [begin, lasts, timestamp] = [10, 3, 10].map(|limit| rng.below(limit) as i64);
            Commit { begin, end: begin + lasts, timestamp }
        };
        let commits: Vec<Commit> = (0..12).map(commit).collect();
        let mut expected: Vec<_> = (0..12).flat_map(|a| (0..12).map(move |b| (a, b))).collect();
        expected.retain(|&(a, b)| {
            commits[a].end < commits[b].begin && commits[a].timestamp >= commits[b].timestamp
        });
        assert_eq!(misordered(&commits, &Budget::default()), Ok(expected), "seed {seed}");
    }
}

#[test]
fn both_checks_keep_to_their_budget() {
    let stopped = Budget { stop: &|| true, ..Budget::default() };
    let history = history(Value::Null, &[vec![('w', 0, 1.into()); 5_000]]);
    assert_eq!(serial_order(&history, &[Some(0)], &stopped), Err(Exhausted));
    let commits: Vec<_> = (0..200).map(|time| Commit { begin: time, end: time, timestamp: 0 }).collect();
    assert_eq!(misordered(&commits, &stopped), Err(Exhausted));
    assert_eq!(misordered(&commits, &Budget { memory_bytes: 1_000, ..Budget::default() }), Err(Exhausted));
}
