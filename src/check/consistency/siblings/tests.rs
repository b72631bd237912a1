//! Differential tests of the multi-value checker against naive definitions, on random histories.
use crate::consistency::arbitrary::cases;
use distlab_sim::Value;

use super::super::arbitrary::Rng;
use super::super::history::{Builder, Kind};
use super::*;

/// The end time of an operation without a response.
const NEVER: i64 = i64::MAX;

/// The value that a delete writes. All other values are unique.
const NOTHING: i64 = 0;

/// An operation of a generated history.
#[derive(Clone, Debug)]
struct Op {
    process: u32,
    key: u32,
    /// The value of a write.
    wrote: Option<i64>,
    /// The values that a read returned, or that a write replaced.
    saw: Vec<i64>,
    /// If `saw` is empty, the deletes that the operation saw. A history does not record this.
    deletes_seen: Vec<usize>,
    begin: i64,
    end: i64,
}

fn history(ops: &[Op]) -> History {
    let mut builder = Builder::default();
    let value = |it: i64| if it == NOTHING { Value::Null } else { it.into() };
    for op in ops {
        let process = builder.process(&format!("p{}", op.process));
        let key = builder.value(Value::from(i64::from(op.key) - 100));
        let argument = builder.value(op.wrote.map_or(Value::Null, value));
        let saw = builder.value(op.saw.iter().map(|it| value(*it)).collect());
        let kind = match op.wrote {
            None => Kind::READ,
            Some(NOTHING) => Kind::DELETE,
            Some(_) => Kind::WRITE,
        };
        let status = if op.end == NEVER { Outcome::Info } else { Outcome::Ok };
        builder.push(process, kind, key, argument, saw, status, op.begin, Some(op.end));
    }
    builder.finish().expect("it is well formed")
}

/// Generates mostly plausible operations of a few processes. Some writes are deletes, and some get no
/// response, after which the client continues as a new process.
fn arbitrary(rng: &mut Rng) -> Vec<Op> {
    let (processes, keys) = (1 + rng.below(3), 1 + rng.below(2));
    let mut ends = vec![0; processes as usize];
    let mut names: Vec<u32> = (0..processes as u32).collect();
    let mut ops: Vec<Op> = Vec::new();
    for number in 0..2 + rng.below(6) {
        let (process, key) = (rng.below(processes) as usize, rng.below(keys) as u32);
        // Make all event times distinct.
        let moment = |it: i64| 16 * it + number as i64;
        let begin = ends[process] + 1 + rng.below(4) as i64;
        let end = begin + 1 + rng.below(5) as i64;
        ends[process] = end;
        let wrote = match rng.below(12) {
            0..6 => None,
            6 => Some(NOTHING),
            _ => Some(number as i64 + 1),
        };
        let is_completed = wrote.is_none() || rng.below(6) > 0;
        // A write replaces only writes that were invoked before it.
        let until = moment(if wrote.is_some() { begin } else { end });
        let written = ops.iter().filter(|it| it.key == key && it.begin < until).filter_map(|it| it.wrote);
        let saw = written.filter(|it| *it != NOTHING && rng.below(5) < 3).collect();
        let (begin, end) = (moment(begin), if is_completed { moment(end) } else { NEVER });
        ops.push(Op { process: names[process], key, wrote, saw, deletes_seen: vec![], begin, end });
        if !is_completed {
            names[process] += processes as u32;
        }
    }
    ops
}

/// Returns the indices of the writes that an operation saw.
fn sources(ops: &[Op], op: &Op) -> Vec<usize> {
    let until = if op.wrote.is_none() { op.end } else { op.begin };
    let saw = |it: i64| op.saw.contains(&it);
    let wrote =
        |at: &usize| ops[*at].key == op.key && ops[*at].begin < until && ops[*at].wrote.is_some_and(saw);
    (0..ops.len()).filter(wrote).chain(op.deletes_seen.iter().copied()).collect()
}

/// Returns the deletes that an operation may have seen, if it saw no value.
fn deletes(ops: &[Op], op: &Op) -> Vec<usize> {
    let until = if op.wrote.is_none() { op.end } else { op.begin };
    let can =
        |at: &usize| ops[*at].key == op.key && ops[*at].begin < until && ops[*at].wrote == Some(NOTHING);
    (0..ops.len()).filter(|_| op.saw.is_empty()).filter(can).collect()
}

/// Returns all possible executions: one for each choice of the deletes that the operations without values
/// saw.
fn explanations(ops: &[Op]) -> Vec<Vec<Op>> {
    let mut all = vec![ops.to_vec()];
    for at in 0..ops.len() {
        for delete in deletes(ops, &ops[at]) {
            let mut more = all.clone();
            more.iter_mut().for_each(|it| it[at].deletes_seen.push(delete));
            all.extend(more);
        }
    }
    all
}

/// Returns the indices of the writes that an operation covers: those that it saw, transitively, and itself if
/// it is a write.
fn covers(ops: &[Op], op: &Op) -> Vec<usize> {
    let own = (0..ops.len()).find(|at| std::ptr::eq(&ops[*at], op)).filter(|_| op.wrote.is_some());
    let mut all: Vec<usize> = own.into_iter().collect();
    let mut open = vec![op];
    while let Some(op) = open.pop() {
        for at in sources(ops, op) {
            if !all.contains(&at) {
                all.push(at);
                open.push(&ops[at]);
            }
        }
    }
    all.sort_unstable();
    all
}

/// Returns `true` if the operations on a key have an order that respects real time and in which each read
/// covers exactly the preceding writes.
fn in_some_order(ops: &[Op], key: u32) -> bool {
    fn search(ops: &[Op], left: &[usize], state: &[usize]) -> bool {
        left.is_empty()
            || left.iter().any(|at| {
                let op = &ops[*at];
                if left.iter().any(|other| ops[*other].end < op.begin) {
                    return false;
                }
                let rest: Vec<usize> = left.iter().copied().filter(|it| it != at).collect();
                let mut seen = covers(ops, op);
                if op.wrote.is_none() {
                    return seen == state && search(ops, &rest, state);
                }
                seen.retain(|it| it != at);
                let mut state = state.to_vec();
                let is_there = seen.iter().all(|it| state.contains(it));
                state.push(*at);
                state.sort_unstable();
                is_there && search(ops, &rest, &state)
            })
    }
    let all: Vec<usize> = (0..ops.len()).filter(|it| ops[*it].key == key).collect();
    search(ops, &all, &[])
}

/// Returns the happened-before relation: the transitive closure of program order and reads-from.
fn happened_before(ops: &[Op]) -> Vec<Vec<bool>> {
    let direct = |a: usize, b: usize| {
        ops[a].process == ops[b].process && ops[a].end < ops[b].begin || sources(ops, &ops[b]).contains(&a)
    };
    let all = 0..ops.len();
    let mut before: Vec<Vec<bool>> =
        all.clone().map(|a| all.clone().map(|b| direct(a, b)).collect()).collect();
    for via in 0..ops.len() {
        for a in 0..ops.len() {
            for b in 0..ops.len() {
                before[a][b] |= before[a][via] && before[via][b];
            }
        }
    }
    before
}

/// Implements the table in the module header. An indeterminate write never has to be covered.
fn definition(ops: &[Op], model: Model) -> bool {
    let reads = || ops.iter().enumerate().filter(|(_, it)| it.wrote.is_none());
    let earlier = |a: &Op, b: &Op| a.process == b.process && a.end < b.begin;
    let must = |read: usize, must: &dyn Fn(&Op) -> bool| {
        let covered = covers(ops, &ops[read]);
        let is_required =
            |it: &Op| it.key == ops[read].key && it.wrote.is_some() && it.end != NEVER && must(it);
        (0..ops.len()).filter(|at| is_required(&ops[*at])).all(|at| covered.contains(&at))
    };
    // The writes that the process of `read` has covered, up to and including that read.
    let covered_writes = |read: &Op| {
        let until =
            ops.iter().filter(|it| it.wrote.is_none() && (earlier(it, read) || std::ptr::eq(*it, read)));
        until.flat_map(|it| covers(ops, it)).map(|at| &ops[at]).collect::<Vec<_>>()
    };
    match model {
        Model::Linearizable => [0, 1].into_iter().all(|key| in_some_order(ops, key)),
        Model::ReadYourWrites => reads().all(|(i, read)| must(i, &|it| earlier(it, read))),
        Model::MonotonicReads => reads().all(|(_, read)| {
            let before = reads().filter(|(_, it)| earlier(it, read) && it.key == read.key);
            let known: Vec<usize> = before.flat_map(|(_, it)| covers(ops, it)).collect();
            known.iter().all(|it| covers(ops, read).contains(it))
        }),
        Model::MonotonicWrites => reads()
            .all(|(i, read)| must(i, &|it| covered_writes(read).iter().any(|writer| earlier(it, writer)))),
        Model::WritesFollowReads => reads().all(|(_, read)| {
            let had_read = |writer: &&Op| {
                reads().filter(|(_, it)| earlier(it, writer)).map(|it| it.1).collect::<Vec<_>>()
            };
            let known = covered_writes(read)
                .iter()
                .flat_map(had_read)
                .filter(|it| it.key == read.key)
                .collect::<Vec<_>>();
            known.iter().flat_map(|it| covers(ops, it)).all(|it| covers(ops, read).contains(&it))
        }),
        Model::Causal => {
            let before = happened_before(ops);
            let has_cycle = (0..ops.len()).any(|it| before[it][it]);
            let at = |op: &Op| ops.iter().position(|it| std::ptr::eq(it, op)).expect("it is one of them");
            !has_cycle && reads().all(|(i, _)| must(i, &|it| before[at(it)][i]))
        }
        _ => [0, 1].into_iter().all(|key| {
            let of = || ops.iter().filter(|it| it.key == key);
            let completed_writes = |it: &&Op| it.wrote.is_some() && it.end != NEVER;
            let end = of().filter(completed_writes).map(|it| it.end).max().unwrap_or(0);
            let last = |it: &&Op| {
                it.wrote.is_none() && !of().any(|other| other.wrote.is_none() && earlier(it, other))
            };
            let sure =
                |it: &Op| covers(ops, it).into_iter().filter(|at| ops[*at].end != NEVER).collect::<Vec<_>>();
            let late = |process| {
                of().filter(move |op| op.wrote.is_none() && op.begin > end && op.process == process)
            };
            let stopped_early = |read: &Op| {
                of().any(|other| {
                    let after = late(other.process).filter(|later| read.end < later.begin).count();
                    2 * after > late(other.process).count() && after > late(read.process).count()
                })
            };
            let mut finals = of().filter(last).filter(|it| it.begin > end && !stopped_early(it)).map(sure);
            finals.next().is_none_or(|first| finals.all(|it| it == first))
        }),
    }
}

#[test]
fn verdicts_agree_with_the_definitions() {
    let (mut held, mut missed_by) = ([0; MODELS.len()], [0; MODELS.len()]);
    let runs = cases(40_000);
    for seed in 0..runs {
        let mut ops = arbitrary(&mut Rng::new(seed));
        let history = history(&ops);
        let explanations = explanations(&ops);
        for (at, model) in MODELS.into_iter().enumerate() {
            let found = check(&history, model, &Budget::default()).expect("it is defined");
            let expected = explanations.iter().any(|it| definition(it, model));
            let hidden = explanations.len() > 1 && !expected && found.ok == Some(true);
            missed_by[at] += u64::from(hidden);
            let (flaw, explained) = (&found.flaw, explanations.len());
            assert!(hidden || found.ok == Some(expected), "{seed}, {model}, {explained}: {flaw:?}\n{ops:#?}");
            held[at] += u64::from(expected);
        }
        for at in 0..ops.len() {
            ops[at].deletes_seen = deletes(&ops, &ops[at]);
        }
        let missed = stale(&history, &Budget::default()).expect("defined").expect("the budget is unlimited");
        let misses = |read: &Op| {
            let completed_writes = |it: &Op| it.key == read.key && it.wrote.is_some() && it.end < read.begin;
            let covered = covers(&ops, read);
            (0..ops.len()).filter(|at| completed_writes(&ops[*at]) && !covered.contains(at)).count()
        };
        let expected: Vec<(u32, usize)> = (0..)
            .zip(&ops)
            .filter(|(_, it)| it.wrote.is_none())
            .map(|(row, it)| (row, misses(it)))
            .filter(|it| it.1 > 0)
            .collect();
        assert_eq!(missed.iter().map(|it| (it.0, it.1.len())).collect::<Vec<_>>(), expected, "seed {seed}");
    }
    assert!(held.iter().all(|it| *it > runs / 10 && *it < runs), "{held:?}");
    assert!(missed_by.iter().all(|it| *it < runs / 100), "{missed_by:?}");
}

#[test]
fn indeterminate_write_does_not_excuse_divergence() {
    let op = |process, wrote, saw: &[i64], begin, end| Op {
        process,
        key: 0,
        wrote,
        saw: saw.to_vec(),
        deletes_seen: vec![],
        begin,
        end,
    };
    let ops = [
        op(0, Some(1), &[], 0, 1),
        op(1, Some(2), &[], 2, 3),
        op(2, Some(3), &[1], 4, NEVER),
        op(3, None, &[3], 10, 11),
        op(4, None, &[2], 10, 11),
    ];
    let eventual = |ops: &[Op]| check(&history(ops), Model::Eventual, &Budget::default()).unwrap().ok;
    assert_eq!(eventual(&ops), Some(false), "one read misses 2, and the other misses 1");
    let more = op(4, None, &[1, 2], 12, 13);
    let same = op(3, None, &[2, 3], 12, 13);
    assert_eq!(eventual(&[&ops[..], &[more, same]].concat()), Some(true), "3 may still be in flight");
}

#[test]
fn a_delete_leaves_nothing_and_covers_what_it_replaced() {
    let mut builder = Builder::default();
    let ann = builder.process("ann");
    let key = builder.value("x".into());
    let mut row = |kind, argument: Value, saw: &[Value], begin| {
        let (argument, saw) = (builder.value(argument), builder.value(saw.iter().cloned().collect()));
        builder.push(ann, kind, key, argument, saw, Outcome::Ok, begin, Some(begin + 1));
    };
    row(Kind::WRITE, 1.into(), &[], 0);
    row(Kind::DELETE, Value::Null, &[1.into()], 2);
    row(Kind::READ, Value::Null, &[], 4);
    row(Kind::READ, Value::Null, &[1.into()], 6);
    let history = builder.finish().unwrap();
    assert_eq!(stale(&history, &Budget::default()), Ok(Some(vec![(3, vec![1])])), "the old value is back");
}

#[test]
fn unwritten_value_is_a_violation_and_unsupported_model_an_error() {
    let read = Op { process: 0, key: 0, wrote: None, saw: vec![], deletes_seen: vec![], begin: 0, end: 1 };
    let mut builder = Builder::default();
    let (ann, key, saw) =
        (builder.process("ann"), builder.value("x".into()), builder.value(Value::from_iter([7.into()])));
    builder.push(ann, Kind::READ, key, 0, saw, Outcome::Ok, 0, Some(1));
    let flaw = check(&builder.finish().unwrap(), Model::Eventual, &Budget::default()).unwrap().flaw;
    assert_eq!(flaw.unwrap().anomaly, "value out of nowhere");
    let refused = check(&history(&[read]), Model::Serializable, &Budget::default()).unwrap_err();
    assert!(refused.to_string().contains("eventual"), "{refused}");
}
