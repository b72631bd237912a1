//! Generates histories of list transactions from simulated stores of various isolation levels.
use distlab_sim::{Outcome, Value};

use crate::consistency::arbitrary::Rng;
use crate::consistency::history::{Access, Accesses, Builder, History, NULL};

/// The state that a simulated store shows to the reads of a transaction.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Store {
    /// All earlier commits.
    Serial,
    /// The commits up to one earlier point.
    Snapshot,
    /// For each read, the commits up to some point.
    Moments,
    /// Like `Moments`, but the points of successive reads do not decrease.
    Forward,
    /// For each key, the commits up to some point, which never decreases within a process.
    Keyed,
}

struct Txn {
    status: Outcome,
    took_effect: bool,
    accesses: Vec<(u64, Option<i64>)>,
}

/// Returns the elements that the first `moment` transactions appended to a key.
fn state(txns: &[Txn], moment: usize, key: u64) -> Vec<i64> {
    let effective = txns[..moment].iter().filter(|it| it.took_effect);
    let accesses = effective.flat_map(|it| &it.accesses);
    accesses.filter(|(of, _)| *of == key).filter_map(|(_, element)| *element).collect()
}

fn plan(rng: &mut Rng, count: u64, keys: u64, unknown: u64, has_roles: bool) -> Vec<Txn> {
    let mut element = 0;
    (0..count)
        .map(|_| {
            let unknown = rng.percent(unknown);
            let status = match unknown {
                true if rng.percent(50) => Outcome::Fail,
                true => Outcome::Info,
                false => Outcome::Ok,
            };
            let honest = rng.percent(if status == Outcome::Fail { 90 } else { 60 });
            let mut access = |rng: &mut Rng, key: u64, appends: bool| {
                element += 1;
                (key, (appends && rng.percent(98)).then_some(element))
            };
            let some = |rng: &mut Rng| rng.below(keys);
            let accesses = match rng.below(3) {
                0 if has_roles => (0..keys).map(|key| access(rng, key, false)).collect(),
                _ if has_roles => {
                    let (one, other) = (some(rng), some(rng));
                    let read = rng.percent(60).then(|| access(rng, one, false));
                    read.into_iter().chain([access(rng, other, true)]).collect()
                }
                _ => (0..1 + rng.below(4))
                    .map(|_| {
                        let (key, appends) = (some(rng), rng.percent(50));
                        access(rng, key, appends)
                    })
                    .collect(),
            };
            Txn { status, took_effect: !unknown || !honest, accesses }
        })
        .collect()
}

/// Generates a history of up to `max_count` transactions. Also returns the store's version order for each key.
pub(super) fn history(rng: &mut Rng, max_count: u64) -> (History, Vec<(u32, Vec<u32>)>) {
    // In some histories, each transaction is either read-only or appends exactly once.
    let has_roles = rng.percent(50);
    let keys = if has_roles { 2 } else { 1 + rng.below(3) };
    let unknown = if rng.percent(30) { 25 } else { 0 };
    let store = match rng.below(10) {
        0 => Store::Serial,
        1..4 => Store::Snapshot,
        4 => Store::Moments,
        5 => Store::Forward,
        _ => Store::Keyed,
    };
    let count = if has_roles { max_count } else { 3 + rng.below(max_count - 2) };
    let txns = plan(rng, count, keys, unknown, has_roles);
    let mut builder = Builder::default();
    let spread = 1 + rng.below(12) as i64;
    let mut free: Vec<i64> = vec![];
    let mut seen: Vec<[usize; 3]> = vec![];
    for (at, txn) in txns.iter().enumerate() {
        let invoked = 4 * at as i64 - rng.below(spread as u64) as i64;
        let completed = invoked + 1 + rng.below(spread as u64) as i64;
        let lane = free.iter().position(|until| *until <= invoked && rng.percent(80));
        let lane = lane.unwrap_or_else(|| {
            free.push(0);
            seen.push([0; 3]);
            free.len() - 1
        });
        free[lane] = if txn.status == Outcome::Info { i64::MAX } else { completed };
        let process = builder.process(&format!("p{lane}"));
        let accesses = run(rng, &mut builder, store, &txns, at, &mut seen[lane]);
        builder.push_txn(process, accesses, txn.status, invoked, Some(completed));
    }
    let orders = (0..keys)
        .map(|key| {
            let known = txns.iter().filter(|it| it.took_effect && it.status != Outcome::Fail);
            let accesses = known.flat_map(|it| &it.accesses).filter(|(of, _)| *of == key);
            let elements: Vec<i64> = accesses.filter_map(|(_, element)| *element).collect();
            let order = elements.into_iter().map(|it| builder.value(it.into())).collect();
            (builder.value(Value::from(&*format!("k{key}"))), order)
        })
        .collect();
    (builder.finish().expect("well formed"), orders)
}

/// Converts the lists of a history to registers. A read returns the last element of its list.
pub(super) fn as_registers(history: &History) -> History {
    let mut accesses = Accesses::default();
    for row in 0..history.len() {
        for (key, access) in history.accesses.of(row) {
            accesses.push(
                key,
                match access {
                    Access::Append(value) => Access::Write(value),
                    Access::ReadList(list) => {
                        Access::Read(history.accesses.list(list).last().copied().unwrap_or(NULL))
                    }
                    other => other,
                },
            );
        }
        accesses.end();
    }
    History { accesses, ..history.clone() }
}

fn run(
    rng: &mut Rng,
    builder: &mut Builder,
    store: Store,
    txns: &[Txn],
    at: usize,
    seen: &mut [usize; 3],
) -> Vec<(u32, Access)> {
    let some_moment = |rng: &mut Rng, from: usize| {
        // Usually a past or current point, and rarely a future one.
        match rng.below(40) {
            0..8 => at.max(from),
            8..39 => from.min(at) + rng.below((at + 1 - from.min(at)) as u64) as usize,
            _ => rng.below(txns.len() as u64 + 1) as usize,
        }
    };
    let mut moment = if store == Store::Snapshot { some_moment(rng, 0) } else { at };
    if store == Store::Keyed {
        seen.iter_mut().for_each(|seen| *seen = some_moment(rng, *seen).min(at));
    }
    let mut own: Vec<(u64, i64)> = vec![];
    let mut accesses = vec![];
    for (key, appended) in &txns[at].accesses {
        let number = builder.value(Value::from(&*format!("k{key}")));
        if let Some(element) = appended {
            own.push((*key, *element));
            accesses.push((number, Access::Append(builder.value((*element).into()))));
            continue;
        }
        match store {
            Store::Moments => moment = some_moment(rng, 0),
            Store::Forward => moment = some_moment(rng, moment.min(at)),
            Store::Keyed => moment = seen[*key as usize],
            Store::Serial | Store::Snapshot => {}
        }
        let mut list = state(txns, moment, *key);
        if moment <= at {
            list.extend(own.iter().filter(|(of, _)| of == key).map(|(_, element)| *element));
        }
        if rng.percent(3) {
            corrupt(rng, &mut list);
        }
        let list: Vec<u32> = list.into_iter().map(|it| builder.value(it.into())).collect();
        accesses.push((number, Access::ReadList(builder.list(list))));
    }
    accesses
}

fn corrupt(rng: &mut Rng, list: &mut Vec<i64>) {
    let at = rng.below(list.len() as u64) as usize;
    match rng.below(4) {
        0 if !list.is_empty() => drop(list.remove(at)),
        1 if !list.is_empty() => list.push(list[at]),
        2 if list.len() > 1 => list.swap(0, at),
        3 => list.push(77),
        _ => {}
    }
}

/// Generates transactions whose reads are all empty, so that all appends are unread.
pub(super) fn unread(rng: &mut Rng) -> History {
    let mut builder = Builder::default();
    let keys: Vec<u32> = ["x", "y", "z", "w"].iter().map(|key| builder.value(Value::from(*key))).collect();
    for at in 0..3 + rng.below(3) as i64 {
        let process = builder.process(&format!("p{at}"));
        let mut accesses = vec![];
        for (i, key) in keys.iter().enumerate() {
            if rng.percent(25) {
                accesses.push((*key, Access::ReadList(builder.list([]))));
            }
            if rng.percent(35) {
                accesses.push((*key, Access::Append(builder.value((4 * at + i as i64).into()))));
            }
        }
        let invoked = 2 * at - rng.below(8) as i64;
        builder.push_txn(process, accesses, Outcome::Ok, invoked, Some(2 * at + 1));
    }
    builder.finish().expect("well formed")
}

/// Generates a long serial history. If `spoiled` is set, the reads of every thousandth transaction lack their
/// last element.
pub(super) fn long(rng: &mut Rng, transactions: i64, spoiled: bool) -> History {
    let mut builder = Builder::default();
    let mut lists: Vec<Vec<u32>> = vec![vec![]; transactions as usize / 20 + 8];
    for at in 0..transactions {
        let process = builder.process(&format!("p{}", at % 10));
        let stale = spoiled && at % 1_000 == 999;
        let mut accesses = vec![];
        for _ in 0..3 {
            let cell = at as usize / 20 + rng.below(8) as usize;
            let key = builder.value(Value::from(&*format!("k{cell}")));
            let list = &mut lists[cell];
            if rng.percent(50) && !stale {
                list.push(builder.value((list.len() as i64).into()));
                accesses.push((key, Access::Append(list[list.len() - 1])));
            } else {
                let length = list.len().saturating_sub(usize::from(stale));
                accesses.push((key, Access::ReadList(builder.list(list[..length].iter().copied()))));
            }
        }
        builder.push_txn(process, accesses, Outcome::Ok, 10 * at, Some(10 * at + 95));
    }
    builder.finish().expect("well formed")
}
