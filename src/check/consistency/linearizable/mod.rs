//! Linearizability (Herlihy and Wing 1990): one order of all operations that is right for the object and keeps
//! what was over before something else began.
//!
//! Each independent part of a history is judged on its own (locality), by the best that is known for it:
//! registers whose written values differ by their zones, queues whose elements differ by the order of these,
//! stacks whose elements differ by how these nest, everything else by just-in-time search.
#[cfg(test)]
mod cases;
mod elements;
pub(super) mod explain;
mod mask;
mod order;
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

use rayon::prelude::*;

use self::elements::Shown;
use self::mask::{Mask, Wide};
use self::search::{Found, Search};
use self::timeline::Timeline;
use self::zones::{Cell, Writers, Zoned};
use super::budget::Budget;
use super::error::Error;
use super::history::{History, Kind};
use super::model::Model;
use super::sequential;
use super::spec::{Any, Custom, Keeps, Machine, Object, Parts, Spec, Subject, custom_parts, parts};
use super::touching;
use super::turns::Turns;
use super::verdict::{Flaw, Verdict, Witness};

const SEARCH: &str = "just-in-time search (Lowe 2017)";

const QUEUE: &str = "order of elements (Henzinger et al. 2013)";
const STACK: &str = "nesting of elements (after Lee and Mathur 2024)";
const ZONES: &str = "zones (Gibbons-Korach 1997)";

/// How many pieces the work of all parts is cut into.
const CHUNKS: usize = 16;

/// Below this many operations, threads cost more than they save.
const WORTH_THREADS: usize = 2_000;

/// What became of one part.
struct Judged {
    found: Part,
    algorithm: &'static str,
    states: u64,
}

enum Part {
    /// An order, as (point, row); points are those of [`order::merge`] and do not descend.
    Order(Vec<(u32, u32)>),
    Flaw(Box<Flaw>),
    Exhausted,
}

/// Whether a history is linearizable with a built-in specification, as [`by_intervals`] finds out where the order of
/// events is known. Where it is not, and several processes touch, a search over the positions of the processes may
/// have to decide.
pub fn check(history: &History, spec: &Spec, budget: &Budget) -> Result<Verdict, Error> {
    let intervals = &mut |history: &History, budget: &Budget<'_>| by_intervals(history, spec, budget);
    let exactly =
        &mut |history: &History, budget: &Budget<'_>| sequential::in_real_time(history, spec, budget);
    touching::judge(history, budget, intervals, exactly)
}

/// Whether a history is linearizable with a user's own specification. See [`check`].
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
    touching::judge(history, budget, intervals, exactly)
}

/// Whether a history is linearizable with a built-in specification, if its places say what came before what.
///
/// Each independent part is judged on its own: first those that need no search, then the others in turns,
/// the small ones first, so that a fault is found soon wherever it lies. The budget's states are meant for each part;
/// one that runs out hides no fault of another part. Takes O(n log n) where written values (or queued elements)
/// differ, otherwise as long as the search takes: at worst exponential in the number of operations that are open at
/// a time. Fails if the specification does not have an operation, or cannot begin as the history says.
pub fn by_intervals(history: &History, spec: &Spec, budget: &Budget) -> Result<Verdict, Error> {
    let subject = Subject::new(history, spec, Keeps::RealTime)?;
    let parts = parts(&subject)?;
    let judged = Trial { judged: without_search(&subject, &parts), states: 0 };
    let many = history.len() >= WORTH_THREADS;
    judged.search(history, &parts, budget, &mut |turns| {
        let failed = AtomicUsize::new(usize::MAX);
        let judge = |place: usize| {
            // What comes after one that failed does not matter, so what is found does not depend on how threads run.
            if place > failed.load(Ordering::Relaxed) {
                return None;
            }
            let rows = parts.rows(turns.waiting()[place]);
            let one = search_any(&subject, rows, &turns.budget(budget, rows.len()));
            if !matches!(one, Ok(Judged { found: Part::Order(_) | Part::Exhausted, .. })) {
                failed.fetch_min(place, Ordering::Relaxed);
            }
            Some(one)
        };
        let places = turns.waiting().len();
        let is_long = many || !turns.is_first();
        if places > 1 && is_long {
            (0..places).into_par_iter().with_max_len(1).map(judge).collect()
        } else {
            (0..places).map(judge).collect()
        }
    })
}

/// The same with a user's own specification.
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
    let judged = Trial { judged: (0..parts.len()).map(|_| None).collect(), states: 0 };
    judged.search(history, &parts, budget, &mut |turns| {
        let mut found = vec![];
        for part in turns.waiting() {
            let rows = parts.rows(*part);
            let one = search(history, rows, &mut objects[*part], &turns.budget(budget, rows.len()));
            let ends = !matches!(one, Ok(Judged { found: Part::Order(_) | Part::Exhausted, .. }));
            found.push(Some(one));
            if ends {
                break;
            }
        }
        found
    })
}

/// What is known so far of each part of a history.
struct Trial {
    judged: Vec<Option<Judged>>,
    states: u64,
}

/// What became of the searches of one turn, in their order, up to the first that failed.
type Turn = Vec<Option<Result<Judged, Error>>>;

impl Trial {
    /// Has all parts searched of which nothing is known yet, until there is a verdict.
    fn search(
        mut self,
        history: &History,
        parts: &Parts,
        budget: &Budget,
        search: &mut dyn FnMut(&Turns) -> Turn,
    ) -> Result<Verdict, Error> {
        self.states = self.judged.iter().flatten().map(|it| it.states).sum();
        let unknown = (0..parts.len()).filter(|part| self.judged[*part].is_none());
        let mut turns = Turns::new(unknown.map(|part| (part, parts.rows(part).len())));
        let is_flaw = |it: &&mut Judged| matches!(it.found, Part::Flaw(_));
        if let Some(flawed) = self.judged.iter_mut().flatten().find(is_flaw) {
            return Ok(flawed.take().into_verdict(self.states));
        }
        while !turns.waiting().is_empty() {
            for (place, one) in search(&turns).into_iter().enumerate() {
                let Some(one) = one else { break };
                let (one, part) = (one?, turns.waiting()[place]);
                self.states += one.states;
                if let Part::Flaw(_) = one.found {
                    return Ok(one.into_verdict(self.states));
                }
                let is_paused = matches!(one.found, Part::Exhausted)
                    && one.states > turns.budget(budget, parts.rows(part).len()).states
                    && one.states <= budget.states;
                if !is_paused {
                    self.judged[part] = Some(one);
                }
            }
            turns.next(|part| self.judged[part].is_none());
            if (budget.stop)() {
                break;
            }
        }
        Ok(self.conclude(history))
    }

    /// The verdict if no part has a flaw.
    fn conclude(self, history: &History) -> Verdict {
        let mut algorithms: Vec<&str> = vec![];
        let mut orders = vec![];
        let parts = self.judged.len();
        for part in self.judged.into_iter().flatten() {
            if !algorithms.contains(&part.algorithm) {
                algorithms.push(part.algorithm);
            }
            if let Part::Order(order) = part.found {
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

/// The parts that can be judged without a search, up to the first that has a flaw; none for the others.
fn without_search(subject: &Subject<'_>, parts: &Parts) -> Vec<Option<Judged>> {
    let Subject { history, spec, .. } = *subject;
    let registers = matches!(spec, Spec::Register | Spec::CasRegister | Spec::Kv);
    let cells = if registers { zones::cells(history, parts) } else { vec![] };
    let failed = AtomicUsize::new(usize::MAX);
    let judge = |chunk: Range<usize>| {
        let mut writers = None;
        let mut judged = vec![];
        for part in chunk {
            if part > failed.load(Ordering::Relaxed) {
                judged.push(None);
                continue;
            }
            let zoned = cells.get(parts.range(part)).filter(|it| !it.is_empty() && zones::apply(it));
            let one = match zoned {
                Some(cells) => by_zones(history, cells, &mut writers),
                None => by_elements(subject, parts.rows(part)),
            };
            if matches!(one, Some(Judged { found: Part::Flaw(_), .. })) {
                failed.fetch_min(part, Ordering::Relaxed);
            }
            judged.push(one);
        }
        judged
    };
    if history.len() < WORTH_THREADS || parts.len() < 2 {
        return judge(0..parts.len());
    }
    let size = parts.len().div_ceil(CHUNKS);
    let chunks = (0..parts.len()).into_par_iter().step_by(size);
    chunks.flat_map_iter(|start| judge(start..parts.len().min(start + size))).collect()
}

impl Judged {
    /// It, leaving an empty one behind.
    fn take(&mut self) -> Self {
        Self { found: std::mem::replace(&mut self.found, Part::Exhausted), ..*self }
    }

    /// The verdict on a history with a part that has a flaw.
    fn into_verdict(self, states: u64) -> Verdict {
        let flaw = if let Part::Flaw(flaw) = self.found { *flaw } else { Flaw::default() };
        Verdict::fails(Model::Linearizable, self.algorithm, flaw).after(states)
    }
}

fn by_zones(history: &History, cells: &[Cell], writers: &mut Option<Writers>) -> Option<Judged> {
    let writers = writers.get_or_insert_with(|| Writers::new(history.names.values.len()));
    let found = match zones::judge(history, cells, writers) {
        Zoned::Order(order) => Part::Order(order),
        Zoned::Flaw(flaw) => Part::Flaw(flaw),
        Zoned::Repeated => return None,
    };
    Some(Judged { found, algorithm: ZONES, states: cells.len() as u64 })
}

/// Judges a queue or a stack that is empty at first by its elements, if these differ and nobody only looks at them.
fn by_elements(subject: &Subject<'_>, rows: &[u32]) -> Option<Judged> {
    let peeks = || rows.iter().any(|row| subject.history.kind[*row as usize] == Kind::PEEK);
    let (shown, algorithm) = match subject.spec {
        Spec::Queue | Spec::Stack if !subject.begins_empty() || peeks() => return None,
        Spec::Queue => (queue::judge(subject.history, rows), QUEUE),
        Spec::Stack => (stack::judge(subject.history, rows), STACK),
        _ => return None,
    };
    let found = match shown {
        Shown::Order(order) => Part::Order(order),
        Shown::Flaw(flaw) => Part::Flaw(flaw),
        Shown::Unclear => return None,
    };
    Some(Judged { found, algorithm, states: rows.len() as u64 })
}

fn search_any(subject: &Subject<'_>, rows: &[u32], budget: &Budget) -> Result<Judged, Error> {
    let history = subject.history;
    match subject.object(rows)? {
        Any::Cells(mut cells) => search(history, rows, &mut *cells, budget),
        Any::Other(mut object) => search(history, rows, &mut object, budget),
    }
}

fn search(
    history: &History,
    rows: &[u32],
    object: &mut impl Object,
    budget: &Budget,
) -> Result<Judged, Error> {
    let line = Timeline::new(history, rows, object);
    match line.width {
        width if width <= u64::LIMIT => run::<_, u64>(history, rows, object, &line, budget),
        width if width <= u128::LIMIT => run::<_, u128>(history, rows, object, &line, budget),
        _ => run::<_, Wide>(history, rows, object, &line, budget),
    }
}

fn run<O: Object, M: Mask>(
    history: &History,
    rows: &[u32],
    object: &mut O,
    line: &Timeline,
    budget: &Budget,
) -> Result<Judged, Error> {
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
            Part::Order(trail.into_iter().map(point).collect())
        }
        Found::Stuck(stuck) => Part::Flaw(Box::new(explain::stuck(history, rows, object, line, &stuck))),
        Found::Exhausted => Part::Exhausted,
        Found::Broken(op) => return Err(Error::Specification { row: rows[op as usize] as usize }),
    };
    Ok(Judged { found, algorithm: SEARCH, states })
}
