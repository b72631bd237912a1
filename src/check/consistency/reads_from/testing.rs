//! Test support for the weak models: a notation for small histories, and brute-force implementations of the
//! definitions.
use distlab_sim::Outcome;

use super::super::arbitrary::{Rng, Shape, registers};
use super::super::history::{Builder, History, Kind};

/// Parses a history whose sessions are separated by `|` and operations by spaces.
///
/// `wx1` is a write and `rx1` a read (0 is the initial value). `Lm` acquires a lock and `Um` releases it.
/// `@3-5` gives the interval; by default the n-th operations of all sessions overlap, and complete before the
/// next ones begin. `@3-` never completes, and a final `!` marks a failure.
pub(crate) fn history(text: &str) -> History {
    let mut builder = Builder::default();
    builder.initial(0.into());
    for (number, session) in text.split('|').enumerate() {
        let process = builder.process(&format!("C{}", number + 1));
        for (i, word) in session.split_whitespace().enumerate() {
            let failed = word.ends_with('!');
            let word = word.trim_end_matches('!');
            let (what, times) = word.split_once('@').unwrap_or((word, ""));
            let (from, to) = times.split_once('-').unwrap_or(("", "late"));
            let begin = from.parse().unwrap_or(10 * i as i64);
            let end = if to == "late" { Some(10 * i as i64 + 8) } else { to.parse().ok() };
            let key = builder.value((&what[1..2]).into());
            let value = what[2..].parse::<i64>().map_or(0, |it| builder.value(it.into()));
            let (kind, argument, result) = match &what[..1] {
                "w" => (Kind::WRITE, value, 0),
                "r" => (Kind::READ, 0, value),
                "L" => (Kind::ACQUIRE, 0, 0),
                _ => (Kind::RELEASE, 0, 0),
            };
            let status = if failed { Outcome::Fail } else { Outcome::Ok };
            builder.push(process, kind, key, argument, result, status, begin, end);
        }
    }
    builder.finish().expect("well formed")
}

/// Returns random parameters for a small history: unique or repeated values, correct or incorrect reads, and
/// known or indeterminate outcomes.
pub(crate) fn shape(rng: &mut Rng) -> Shape {
    Shape {
        processes: 2 + rng.below(2),
        operations: 3 + rng.below(4) as usize + 2 * usize::from(rng.percent(5)),
        keys: 1 + rng.below(2),
        values: if rng.percent(70) { 0 } else { 1 + rng.below(3) },
        bad_reads: [0, 20, 40, 60][rng.below(4) as usize],
        unknown: if rng.percent(50) { 0 } else { 20 },
    }
}

/// Generates a small history. Half are runs of an atomic register with some incorrect reads. In the other
/// half, each read returns any value that is ever written to its key.
pub(crate) fn arbitrary(rng: &mut Rng) -> History {
    if rng.percent(50) {
        let shape = shape(rng);
        return registers(rng, shape);
    }
    let (sessions, keys, count) = (2 + rng.below(2), 1 + rng.below(3), 4 + rng.below(5));
    let repeats = rng.percent(10);
    let mut words = vec![Vec::new(); sessions as usize];
    let mut written = vec![vec![0]; keys as usize];
    let writes = 2 + rng.below(3);
    let kinds: Vec<(u64, u64)> = (0..count).map(|i| (rng.below(keys), u64::from(i < writes))).collect();
    for (i, (key, _)) in kinds.iter().enumerate().filter(|(_, kind)| kind.1 == 1) {
        let value = if repeats { 1 + rng.below(2) } else { i as u64 + 1 };
        written[*key as usize].push(value);
    }
    let mut next = vec![1; keys as usize];
    let mut order: Vec<usize> = (0..count as usize).collect();
    (1..order.len()).for_each(|i| order.swap(i, rng.below(i as u64 + 1) as usize));
    for (key, write) in order.into_iter().map(|i| kinds[i]) {
        let (values, name) = (&written[key as usize], ["x", "y", "z"][key as usize]);
        let word = if write == 1 {
            next[key as usize] += 1;
            format!("w{name}{}", values[next[key as usize] - 1])
        } else {
            format!("r{name}{}", values[rng.below(values.len() as u64) as usize])
        };
        words[rng.below(sessions) as usize].push(word);
    }
    let sessions: Vec<String> = words.iter().map(|session| session.join(" ")).collect();
    history(&sessions.join("|"))
}

/// An operation of a small history.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Op {
    pub row: u32,
    pub process: u32,
    pub key: u32,
    pub value: u32,
    pub write: bool,
    pub sure: bool,
    pub invoked: u32,
    pub completed: u32,
}

/// A small history with one choice of the reads-from relation.
#[derive(Clone, Debug)]
pub(crate) struct Small {
    pub ops: Vec<Op>,
    /// For each operation, the write that it reads from, or `None` for writes and for reads of the initial
    /// value.
    pub source: Vec<Option<usize>>,
}

impl Small {
    /// Returns one copy of the history for each possible reads-from relation.
    pub fn all(history: &History) -> Vec<Self> {
        let value = |value: u32| if history.is_initial(value) { 0 } else { value };
        let mut ops: Vec<Op> = (0..history.len())
            .filter(|row| match history.status[*row] {
                Outcome::Ok => true,
                Outcome::Info => history.kind[*row] == Kind::WRITE,
                Outcome::Fail => false,
            })
            .map(|row| Op {
                row: row as u32,
                process: history.process[row],
                key: history.key[row],
                value: value(if history.kind[row] == Kind::WRITE {
                    history.argument[row]
                } else {
                    history.result[row]
                }),
                write: history.kind[row] == Kind::WRITE,
                sure: history.status[row] == Outcome::Ok,
                invoked: history.invoked[row],
                completed: history.completed[row],
            })
            .collect();
        ops.sort_by_key(|op| op.invoked);
        let mut all = vec![Self { source: vec![None; ops.len()], ops: ops.clone() }];
        for (i, op) in ops.iter().enumerate().filter(|(_, op)| !op.write) {
            let writes = (0..ops.len()).filter(|w| ops[*w].write && ops[*w].key == op.key);
            let mut choices: Vec<Option<usize>> =
                writes.filter(|w| ops[*w].value == op.value).map(Some).collect();
            choices.extend((op.value == 0).then_some(None));
            let with = |small: &Self, choice: &Option<usize>| {
                let mut small = small.clone();
                small.source[i] = *choice;
                small
            };
            all = all.iter().flat_map(|small| choices.iter().map(move |it| with(small, it))).collect();
        }
        all
    }

    /// Returns the transitive closure of session order and reads-from, or `None` if it is cyclic.
    pub fn causality(&self) -> Option<Vec<Vec<bool>>> {
        let n = self.ops.len();
        let mut before = vec![vec![false; n]; n];
        for (b, op) in self.ops.iter().enumerate() {
            for (a, other) in self.ops.iter().enumerate() {
                before[a][b] = a < b && other.process == op.process || self.source[b] == Some(a);
            }
        }
        close(&mut before);
        (0..n).all(|i| !before[i][i]).then_some(before)
    }

    /// Returns `true` if the operations selected by `within` have a total order that respects `before` and in
    /// which each read selected by `count` returns the latest write.
    pub fn serializes(
        &self,
        before: &[Vec<bool>],
        within: &dyn Fn(usize) -> bool,
        count: &dyn Fn(usize) -> bool,
    ) -> bool {
        let ops: Vec<usize> = (0..self.ops.len()).filter(|op| within(*op)).collect();
        self.extend(before, &ops, count, &mut Vec::new())
    }

    fn extend(
        &self,
        before: &[Vec<bool>],
        ops: &[usize],
        count: &dyn Fn(usize) -> bool,
        done: &mut Vec<usize>,
    ) -> bool {
        if done.len() == ops.len() {
            return true;
        }
        for op in ops {
            let ready = !done.contains(op) && ops.iter().all(|it| !before[*it][*op] || done.contains(it));
            let key = self.ops[*op].key;
            let latest = done.iter().rev().find(|it| self.ops[**it].write && self.ops[**it].key == key);
            let right = self.ops[*op].write || !count(*op) || latest.copied() == self.source[*op];
            if ready && right {
                done.push(*op);
                if self.extend(before, ops, count, done) {
                    return true;
                }
                done.pop();
            }
        }
        false
    }
}

/// Replaces a relation by its transitive closure.
pub(crate) fn close(before: &mut [Vec<bool>]) {
    for via in 0..before.len() {
        let onward = before[via].clone();
        for row in before.iter_mut().filter(|row| row[via]) {
            row.iter_mut().zip(&onward).for_each(|(it, onward)| *it |= onward);
        }
    }
}

/// Checks plain causal consistency: each read is legal in some order of its causal past.
pub(crate) fn causal(small: &Small) -> bool {
    let Some(before) = small.causality() else { return false };
    (0..small.ops.len())
        .filter(|read| !small.ops[*read].write)
        .all(|read| small.serializes(&before, &|op| op == read || before[op][read], &|op| op == read))
}

/// Checks causal memory: each process has an order of its causal past in which all its reads are legal.
pub(crate) fn memory(small: &Small) -> bool {
    let Some(before) = small.causality() else { return false };
    (0..small.ops.len()).all(|last| {
        let own = |op: usize| small.ops[op].process == small.ops[last].process;
        small.serializes(&before, &|op| op == last || before[op][last], &own)
    })
}

/// Checks causal convergence: in some total order of all writes, each read returns the last write of its
/// causal past.
pub(crate) fn convergence(small: &Small) -> bool {
    let Some(before) = small.causality() else { return false };
    let writes: Vec<usize> = (0..small.ops.len()).filter(|op| small.ops[*op].write).collect();
    some_order(&before, &writes, &mut Vec::new(), &|order| {
        (0..small.ops.len()).filter(|op| !small.ops[*op].write).all(|read| {
            let seen = |w: &&usize| before[**w][read] && small.ops[**w].key == small.ops[read].key;
            order.iter().rev().find(seen).copied() == small.source[read]
        })
    })
}

fn some_order(
    before: &[Vec<bool>],
    ops: &[usize],
    done: &mut Vec<usize>,
    good: &dyn Fn(&[usize]) -> bool,
) -> bool {
    if done.len() == ops.len() {
        return good(done);
    }
    ops.iter().any(|op| {
        let ready = !done.contains(op) && ops.iter().all(|it| !before[*it][*op] || done.contains(it));
        if !ready {
            return false;
        }
        done.push(*op);
        let found = some_order(before, ops, done, good);
        done.pop();
        found
    })
}

/// Checks PRAM: each process has a legal order of all writes and its own reads that respects session order.
pub(crate) fn pram(small: &Small) -> bool {
    let n = small.ops.len();
    let ops = &small.ops;
    let before: Vec<Vec<bool>> =
        (0..n).map(|a| (0..n).map(|b| a < b && ops[a].process == ops[b].process).collect()).collect();
    ops.iter().all(|it| {
        let own = |op: usize| ops[op].process == it.process;
        small.serializes(&before, &|op| own(op) || ops[op].write, &own)
    })
}

/// Checks sequential consistency.
pub(crate) fn sequential(small: &Small) -> bool {
    let Some(before) = small.causality() else { return false };
    small.serializes(&before, &|_| true, &|_| true)
}
