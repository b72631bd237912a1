//! Checks linearizability (Herlihy and Wing 1990): some total order of all operations must be legal for the
//! sequential specification and respect real-time order.
//!
//! Linearizability is local (compositional), so each independent partition of a history is checked
//! separately, with the best algorithm for it. Registers with unique written values are checked by the zone
//! algorithm of Gibbons and Korach (`zones.rs`), queues with unique elements by element order, and stacks
//! with unique elements by nesting. All other partitions use a search with just-in-time linearization
//! (`search.rs`).
#[cfg(test)]
mod cases;
mod elements;
pub(super) mod explain;
mod mask;
mod order;
pub(super) mod patterns;
mod queue;
mod search;
mod stack;
#[cfg(test)]
mod tests;
mod timeline;
mod zones;

use std::cell::RefCell;
use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering};

use distlab_sim::parallel::in_pool;
use rayon::prelude::*;

use self::elements::Analysis;
use self::explain::{Decide, Failed};
use self::mask::{Mask, Wide};
use self::search::{Found, Search};
use self::timeline::Timeline;
use self::zones::{Cell, Writers, ZoneResult};
use super::budget::Budget;
use super::coarse_times;
use super::error::Error;
use super::history::{History, Kind};
use super::model::Model;
use super::rounds::Rounds;
use super::sequential;
use super::spec::{Any, Constraint, Custom, Machine, Object, Parts, Spec, Subject, custom_parts, parts};
use super::verdict::{Flaw, Verdict, Witness};

const SEARCH: &str = "just-in-time search (Lowe 2017)";

const QUEUE: &str = "order of elements (Henzinger et al. 2013)";
const STACK: &str = "nesting of elements (after Lee and Mathur 2024)";
const ZONES: &str = "zones (Gibbons-Korach 1997)";

/// Number of chunks into which the partitions are divided for parallel checking.
const CHUNKS: usize = 16;

/// Minimum number of operations for which threads save more time than they cost.
const MIN_PARALLEL_OPS: usize = 2_000;

/// State limit of a short search, such as one that locates a violation, in addition to 32 states per operation.
const PREFIX_STATES: u64 = 100_000;

/// The result of checking one partition.
struct PartResult {
    found: PartOutcome,
    algorithm: &'static str,
    states: u64,
}

enum PartOutcome {
    /// A linearization, as (linearization point, row), with non-decreasing points. See [`order::merge`].
    Order(Vec<(u32, u32)>),
    Flaw(Box<Flaw>),
    Exhausted,
}

/// Checks whether a history is linearizable with respect to a built-in specification.
///
/// Uses [`by_intervals`] if the order of events is known. If timestamps are so coarse that several processes
/// complete and invoke operations at the same instant, a search over the program counters of the processes
/// may be needed to decide.
pub fn check(history: &History, spec: &Spec, budget: &Budget) -> Result<Verdict, Error> {
    let intervals = &mut |history: &History, budget: &Budget<'_>| by_intervals(history, spec, budget);
    let exactly =
        &mut |history: &History, budget: &Budget<'_>| sequential::in_real_time(history, spec, budget);
    coarse_times::check(history, budget, intervals, exactly)
}

/// Checks whether a history is linearizable with respect to a user-defined specification. See [`check`].
pub fn check_machine(
    history: &History,
    machine: &mut dyn Machine,
    budget: &Budget,
) -> Result<Verdict, Error> {
    let machine = RefCell::new(machine);
    let intervals = &mut |history: &History, budget: &Budget<'_>| {
        machine_by_intervals(history, &mut **machine.borrow_mut(), budget)
    };
    let exactly = &mut |history: &History, budget: &Budget<'_>| {
        sequential::machine_in_real_time(history, &mut **machine.borrow_mut(), budget)
    };
    coarse_times::check(history, budget, intervals, exactly)
}

/// Checks linearizability with respect to a built-in specification, treating the positions of events as the
/// exact real-time order.
///
/// Each independent partition is checked separately. Those that need no search come first. The others are
/// searched round-robin, smallest first, so that a violation is found quickly in any of them. The state limit
/// of the budget applies to each partition, and a partition that exceeds it does not hide a violation in
/// another.
///
/// Takes O(n log n) if written values (or queued elements) are unique. Otherwise the worst case is
/// exponential in the number of concurrent operations. Returns an error if the specification does not support
/// an operation or the initial value.
pub fn by_intervals(history: &History, spec: &Spec, budget: &Budget) -> Result<Verdict, Error> {
    let subject = Subject::new(history, spec, Constraint::RealTime)?;
    let parts = parts(&subject)?;
    let results = Progress { results: without_search(&subject, &parts), states: 0 };
    let many = history.len() >= MIN_PARALLEL_OPS;
    results.search(history, &parts, budget, &mut |rounds| {
        let failed = AtomicUsize::new(usize::MAX);
        let check_part = |position: usize| {
            // Partitions after a failed one are ignored, so the result does not depend on thread scheduling.
            if position > failed.load(Ordering::Relaxed) {
                return None;
            }
            let rows = parts.rows(rounds.waiting()[position]);
            let one = search_any(&subject, rows, &rounds.budget(budget, rows.len()));
            if !matches!(one, Ok(PartResult { found: PartOutcome::Order(_) | PartOutcome::Exhausted, .. })) {
                failed.fetch_min(position, Ordering::Relaxed);
            }
            Some(one)
        };
        let positions = rounds.waiting().len();
        let is_long = many || !rounds.is_first();
        if positions > 1 && is_long {
            in_pool(|| (0..positions).into_par_iter().with_max_len(1).map(check_part).collect())
        } else {
            (0..positions).map(check_part).collect()
        }
    })
}

/// Like [`by_intervals`], but with a user-defined specification.
fn machine_by_intervals(
    history: &History,
    machine: &mut dyn Machine,
    budget: &Budget,
) -> Result<Verdict, Error> {
    let broken = |row| Error::Specification { row: row as usize };
    let parts = custom_parts(history, machine).map_err(broken)?;
    let shared = RefCell::new(machine);
    let object = |part| Custom::new(&shared, history, parts.group(part), parts.rows(part));
    let mut objects: Vec<_> = (0..parts.len()).map(object).collect();
    let results = Progress { results: (0..parts.len()).map(|_| None).collect(), states: 0 };
    results.search(history, &parts, budget, &mut |rounds| {
        let mut found = vec![];
        for part in rounds.waiting() {
            let rows = parts.rows(*part);
            let one = search(history, None, rows, &mut objects[*part], &rounds.budget(budget, rows.len()));
            let ends =
                !matches!(one, Ok(PartResult { found: PartOutcome::Order(_) | PartOutcome::Exhausted, .. }));
            found.push(Some(one));
            if ends {
                break;
            }
        }
        found
    })
}

/// The results so far for each partition of a history.
struct Progress {
    results: Vec<Option<PartResult>>,
    states: u64,
}

/// The results of the searches of one round, in order, up to the first failure.
type RoundResults = Vec<Option<Result<PartResult, Error>>>;

impl Progress {
    /// Searches the undecided partitions in rounds until there is a verdict.
    fn search(
        mut self,
        history: &History,
        parts: &Parts,
        budget: &Budget,
        search: &mut dyn FnMut(&Rounds) -> RoundResults,
    ) -> Result<Verdict, Error> {
        self.states = self.results.iter().flatten().map(|it| it.states).sum();
        let unknown = (0..parts.len()).filter(|part| self.results[*part].is_none());
        let mut rounds = Rounds::new(unknown.map(|part| (part, parts.rows(part).len())));
        let is_flaw = |it: &&mut PartResult| matches!(it.found, PartOutcome::Flaw(_));
        if let Some(flawed) = self.results.iter_mut().flatten().find(is_flaw) {
            return Ok(flawed.take().into_verdict(self.states));
        }
        while !rounds.waiting().is_empty() {
            for (position, one) in search(&rounds).into_iter().enumerate() {
                let Some(one) = one else { break };
                let (one, part) = (one?, rounds.waiting()[position]);
                self.states += one.states;
                if let PartOutcome::Flaw(_) = one.found {
                    return Ok(one.into_verdict(self.states));
                }
                let is_paused = matches!(one.found, PartOutcome::Exhausted)
                    && one.states > rounds.budget(budget, parts.rows(part).len()).states
                    && one.states <= budget.states;
                if !is_paused {
                    self.results[part] = Some(one);
                }
            }
            rounds.next(|part| self.results[part].is_none());
            if (budget.stop)() {
                break;
            }
        }
        Ok(self.conclude(history))
    }

    /// Returns the verdict when no partition has a violation.
    fn conclude(self, history: &History) -> Verdict {
        let mut algorithms: Vec<&str> = vec![];
        let mut orders = vec![];
        let parts = self.results.len();
        for part in self.results.into_iter().flatten() {
            if !algorithms.contains(&part.algorithm) {
                algorithms.push(part.algorithm);
            }
            if let PartOutcome::Order(order) = part.found {
                orders.push(order);
            }
        }
        let algorithm = match &algorithms[..] {
            [] if parts == 0 => String::from("nothing to order"),
            [] => SEARCH.to_owned(),
            some => some.join(", "),
        };
        let verdict = if orders.len() == parts {
            Verdict::holds(Model::Linearizable, &algorithm, Witness::Order(order::merge(history, orders)))
        } else {
            Verdict::unknown(Model::Linearizable, &algorithm)
        };
        verdict.after(self.states)
    }
}

/// Checks the partitions that need no search, stopping at the first violation. The entries of all other
/// partitions are `None`.
fn without_search(subject: &Subject<'_>, parts: &Parts) -> Vec<Option<PartResult>> {
    let Subject { history, spec, .. } = *subject;
    let registers = matches!(spec, Spec::Register | Spec::CasRegister | Spec::Kv);
    let cells = if registers { zones::cells(history, parts) } else { vec![] };
    let failed = AtomicUsize::new(usize::MAX);
    let check_part = |chunk: Range<usize>| {
        let mut writers = None;
        let mut results = vec![];
        for part in chunk {
            if part > failed.load(Ordering::Relaxed) {
                results.push(None);
                continue;
            }
            let zoned = cells.get(parts.range(part)).filter(|it| !it.is_empty() && zones::apply(it));
            let one = match zoned {
                Some(cells) => by_zones(history, cells, &mut writers),
                None => by_elements(subject, parts.rows(part)),
            };
            if matches!(one, Some(PartResult { found: PartOutcome::Flaw(_), .. })) {
                failed.fetch_min(part, Ordering::Relaxed);
            }
            results.push(one);
        }
        results
    };
    if history.len() < MIN_PARALLEL_OPS || parts.len() < 2 {
        return check_part(0..parts.len());
    }
    let size = parts.len().div_ceil(CHUNKS);
    let chunks = (0..parts.len()).into_par_iter().step_by(size);
    in_pool(|| chunks.flat_map_iter(|start| check_part(start..parts.len().min(start + size))).collect())
}

impl PartResult {
    /// Moves the result out, leaving a placeholder.
    fn take(&mut self) -> Self {
        Self { found: std::mem::replace(&mut self.found, PartOutcome::Exhausted), ..*self }
    }

    /// Converts the result of a partition with a violation into the verdict on the whole history.
    fn into_verdict(self, states: u64) -> Verdict {
        let flaw = if let PartOutcome::Flaw(flaw) = self.found { *flaw } else { Flaw::default() };
        Verdict::fails(Model::Linearizable, self.algorithm, flaw).after(states)
    }
}

fn by_zones(history: &History, cells: &[Cell], writers: &mut Option<Writers>) -> Option<PartResult> {
    let writers = writers.get_or_insert_with(|| Writers::new(history.names.values.len()));
    let found = match zones::check(history, cells, writers) {
        ZoneResult::Order(order) => PartOutcome::Order(order),
        ZoneResult::Flaw(flaw) => PartOutcome::Flaw(flaw),
        ZoneResult::Repeated => return None,
    };
    Some(PartResult { found, algorithm: ZONES, states: cells.len() as u64 })
}

/// Checks a queue or a stack by its elements. Returns `None` unless it starts empty, its elements are unique,
/// and there are no peeks.
fn by_elements(subject: &Subject<'_>, rows: &[u32]) -> Option<PartResult> {
    let peeks = || rows.iter().any(|row| subject.history.kind[*row as usize] == Kind::PEEK);
    let (shown, algorithm) = match subject.spec {
        Spec::Queue | Spec::Stack if !subject.starts_empty() || peeks() => return None,
        Spec::Queue => (queue::check(subject.history, rows), QUEUE),
        Spec::Stack => (stack::check(subject.history, rows), STACK),
        _ => return None,
    };
    let found = match shown {
        Analysis::Order(order) => PartOutcome::Order(order),
        Analysis::Flaw(flaw) => PartOutcome::Flaw(flaw),
        Analysis::Undecided => return None,
    };
    Some(PartResult { found, algorithm, states: rows.len() as u64 })
}

/// Searches for a linearization of one partition, and explains its absence.
fn search_any(subject: &Subject<'_>, rows: &[u32], budget: &Budget) -> Result<PartResult, Error> {
    let history = subject.history;
    let decide = |prefix: &History| is_linearizable(subject, prefix, budget);
    let built_in = Some((subject.spec, &decide as Decide<'_>));
    match subject.object(rows)? {
        Any::Cells(mut cells) => {
            // The plain search explains a violation better. But a backlog of 50 requests with cas and delete can take
            // it minutes, and one that looks ahead less than a millisecond.
            let states = budget.states.min(PREFIX_STATES + 32 * rows.len() as u64);
            let is_limited = states < budget.states && cells.has_mostly_unique_writes();
            let limited = Budget { states, ..*budget };
            let plain =
                search(history, built_in, rows, &mut *cells, if is_limited { &limited } else { budget })?;
            if !is_limited || plain.states <= states {
                return Ok(plain);
            }
            cells.look_ahead(history, rows);
            let rest = Budget { states: budget.states - plain.states, ..*budget };
            let result = search(history, built_in, rows, &mut *cells, &rest)?;
            Ok(PartResult { states: plain.states + result.states, ..result })
        }
        Any::Other(mut object) => search(history, built_in, rows, &mut object, budget),
    }
}

/// Decides a prefix of a partition of `whole` with a short search. Returns `None` if that is inconclusive.
fn is_linearizable(whole: &Subject<'_>, prefix: &History, budget: &Budget) -> Option<bool> {
    let mut subject = Subject::new(prefix, whole.spec, Constraint::RealTime).ok()?;
    subject.deletes_return_value = whole.deletes_return_value;
    let parts = parts(&subject).ok()?;
    let budget = Budget { states: PREFIX_STATES + 32 * prefix.len() as u64, ..*budget };
    for rows in (0..parts.len()).map(|part| parts.rows(part)) {
        let mut object = subject.object(rows).ok()?;
        if let Any::Cells(cells) = &mut object {
            cells.look_ahead(prefix, rows);
        }
        match search(prefix, None, rows, &mut object.boxed(), &budget).ok()?.found {
            PartOutcome::Order(_) => {}
            PartOutcome::Flaw(_) => return Some(false),
            PartOutcome::Exhausted => return None,
        }
    }
    Some(true)
}

fn search(
    history: &History,
    built_in: Option<(&Spec, Decide<'_>)>,
    rows: &[u32],
    object: &mut impl Object,
    budget: &Budget,
) -> Result<PartResult, Error> {
    let line = Timeline::new(history, rows, object);
    match line.width {
        width if width <= u64::LIMIT => run::<_, u64>(history, built_in, rows, object, &line, budget),
        width if width <= u128::LIMIT => run::<_, u128>(history, built_in, rows, object, &line, budget),
        _ => run::<_, Wide>(history, built_in, rows, object, &line, budget),
    }
}

fn run<O: Object, M: Mask>(
    history: &History,
    built_in: Option<(&Spec, Decide<'_>)>,
    rows: &[u32],
    object: &mut O,
    line: &Timeline,
    budget: &Budget,
) -> Result<PartResult, Error> {
    let mut search = Search::<O, M>::new(object, line);
    let found = search.run(budget);
    let states = search.states;
    let found = match found {
        Found::Order(trail) => {
            let point = |(op, when): (u32, u32)| {
                let event = line.events[when as usize / 2];
                let row = rows[event as usize / 2] as usize;
                let column = if event.is_multiple_of(2) { &history.invoked } else { &history.completed };
                (2 * column[row] + when % 2, rows[op as usize])
            };
            PartOutcome::Order(trail.into_iter().map(point).collect())
        }
        Found::Stuck(mut stuck) => {
            let is_read = explain::is_read(history, rows[stuck.op as usize]);
            stuck.was_legal_earlier = is_read && search.was_legal_earlier(stuck.op);
            PartOutcome::Flaw(Box::new(
                Failed { history, built_in, rows, object: &*object, line }.explain(&stuck),
            ))
        }
        Found::Exhausted => PartOutcome::Exhausted,
        Found::SpecError(op) => return Err(Error::Specification { row: rows[op as usize] as usize }),
    };
    Ok(PartResult { found, algorithm: SEARCH, states })
}
