//! Generates random histories for the tests of the checkers.
use distlab_sim::{Outcome, Value};
use rand_pcg::Pcg64Mcg;
use rand_pcg::rand_core::Rng as _;

use super::history::{Builder, History, Kind, NULL};

/// Returns the number of random cases of a test: `full` with `DISTLAB_TESTS=all`, and otherwise a fifth of that.
pub(crate) fn cases(full: u64) -> u64 {
    if std::env::var_os("DISTLAB_TESTS").is_some_and(|tier| tier == "all") { full } else { full / 5 }
}

/// Parameters of a random history.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Shape {
    pub processes: u64,
    pub operations: usize,
    pub keys: u64,
    /// Number of distinct values that are written to a key. If 0, every write has a unique value.
    pub values: u64,
    /// Percentage of reads that return a random value instead of the register's current value.
    pub bad_reads: u64,
    /// Approximate percentage of operations that end as `info` or `fail`. After `info`, the client continues
    /// as a new process.
    pub unknown: u64,
}

/// A seeded random number generator that gives the same sequence on every platform.
pub(crate) struct Rng(Pcg64Mcg);

impl Rng {
    pub(crate) fn new(seed: u64) -> Self {
        Self(Pcg64Mcg::new(u128::from(seed) << 1 | 1))
    }
    /// Returns a number in `0..n`, or 0 if `n` is 0.
    pub(crate) fn below(&mut self, n: u64) -> u64 {
        if n == 0 { 0 } else { (self.0.next_u64() >> 16) % n }
    }
    /// Returns `true` with a probability of `percent` / 100.
    pub(crate) fn percent(&mut self, percent: u64) -> bool {
        self.below(100) < percent
    }
}

struct Pending {
    process: u32,
    kind: Kind,
    key: u64,
    value: i64,
    invoked: i64,
    took_effect: Option<i64>,
}

/// Maximum length of histories that may get a non-null initial value and skewed clocks.
const SMALL: usize = 12;

/// Generates a history of reads and writes on registers. The registers are atomic if `shape.bad_reads` is 0.
///
/// Each step invokes, applies or completes one operation of one process. Events may have equal times. A small
/// history may have a non-null initial value, and its processes may have skewed clocks, so that only the
/// order within each session is reliable.
pub(crate) fn registers(rng: &mut Rng, shape: Shape) -> History {
    let mut builder = Builder::default();
    let is_small = shape.operations <= SMALL;
    let initial = if is_small && rng.percent(40) { rng.below(3) as i64 } else { -1 };
    if initial >= 0 {
        builder.initial(initial.into());
    }
    let max_skew = if is_small && rng.percent(25) { 12 } else { 0 };
    let skew: Vec<i64> = (0..shape.processes).map(|_| rng.below(max_skew) as i64).collect();
    let mut state = vec![0i64; shape.keys as usize];
    let mut open: Vec<Option<Pending>> = (0..shape.processes).map(|_| None).collect();
    let mut names = shape.processes;
    let mut lanes: Vec<u64> = (0..shape.processes).collect();
    let (mut clock, mut written, mut invoked) = (0, 0, 0);
    while invoked < shape.operations || open.iter().any(Option::is_some) {
        clock += i64::from(rng.percent(80));
        let lane = rng.below(shape.processes) as usize;
        match &mut open[lane] {
            None if invoked < shape.operations => {
                invoked += 1;
                let write = rng.percent(45);
                written += i64::from(write);
                let value = if shape.values == 0 { written } else { 1 + rng.below(shape.values) as i64 };
                open[lane] = Some(Pending {
                    process: builder.process(&format!("p{}", lanes[lane])),
                    kind: if write { Kind::WRITE } else { Kind::READ },
                    key: rng.below(shape.keys),
                    value,
                    invoked: clock,
                    took_effect: None,
                });
            }
            None => {}
            Some(op) if op.took_effect.is_none() => {
                let cell = &mut state[op.key as usize];
                let fails = rng.percent(shape.unknown / 2);
                if op.kind == Kind::WRITE && !fails {
                    *cell = op.value;
                }
                op.took_effect = Some(if fails { -1 } else { *cell });
            }
            Some(_) => {
                let mut op = open[lane].take().expect("the operation is pending");
                op.invoked += skew[lane];
                let range = if shape.values == 0 { written as u64 } else { shape.values };
                complete(&mut builder, rng, shape, op, clock + skew[lane], (range, initial));
                if builder.ends_in_info() {
                    lanes[lane] = names;
                    names += 1;
                }
            }
        }
    }
    builder.finish().expect("well formed")
}

fn complete(
    builder: &mut Builder,
    rng: &mut Rng,
    shape: Shape,
    op: Pending,
    clock: i64,
    (range, initial): (u64, i64),
) {
    let saw = op.took_effect.expect("it took effect or failed");
    let key = builder.value(Value::from(&*format!("k{}", op.key)));
    let failed = saw < 0;
    let unknown = failed || rng.percent(shape.unknown / 2);
    let is_bad_read = op.kind == Kind::READ && rng.percent(shape.bad_reads);
    let seen = if is_bad_read { rng.below(range + 1) as i64 } else { saw };
    let argument = if op.kind == Kind::WRITE { builder.value(op.value.into()) } else { NULL };
    // The initial value may be returned as null or as itself.
    let seen = if seen == 0 && rng.percent(50) { initial.max(0) } else { seen };
    let known_result = op.kind == Kind::READ && !unknown && (seen != 0 || initial == 0 && rng.percent(50));
    let result = if known_result { builder.value(seen.into()) } else { NULL };
    let status = match unknown {
        true if failed && rng.percent(50) => Outcome::Fail,
        true => Outcome::Info,
        false => Outcome::Ok,
    };
    let completed = (status != Outcome::Info).then_some(clock);
    builder.push(op.process, op.kind, key, argument, result, status, op.invoked, completed);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn histories_have_the_requested_length_and_all_statuses() {
        let shape = Shape { processes: 3, operations: 12, keys: 2, values: 2, bad_reads: 20, unknown: 40 };
        let mut seen = [0; 3];
        for seed in 0..200 {
            let history = registers(&mut Rng::new(seed), shape);
            assert_eq!(history.len(), 12);
            history.status.iter().for_each(|it| seen[*it as usize] += 1);
        }
        assert!(seen.iter().all(|count| *count > 50), "{seen:?}");
    }
}
