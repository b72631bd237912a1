//! Checks sequential consistency (Lamport 1979): some total order of all operations must be legal for the
//! objects and respect the program order of each process. Unlike linearizability, this cannot be checked one
//! object at a time.
//!
//! A linearizable history is sequentially consistent, and that is often quick to check. Otherwise, if written
//! values are unique, the orderings that the reads force are derived first (saturation); then a search
//! follows. An indeterminate operation is the last one of its process, and takes effect at any later point or
//! not at all.
mod explain;
mod saturate;
mod search;
mod sessions;
#[cfg(test)]
mod tests;

use std::cell::RefCell;

use self::saturate::{Saturated, saturate};
use self::search::{Found, Search};
use self::sessions::Sessions;
use super::budget::Budget;
use super::error::Error;
use super::history::History;
use super::linearizable::{self, explain::SEARCH_ENDED};
use super::model::Model;
use super::rounds::Rounds;
use super::spec::{Constraint, Custom, Machine, Object, Parts, Spec, Subject, custom_parts, parts};
use super::verdict::{Verdict, Witness};

const SEARCH: &str = "memoized search over the positions of the processes";
const SATURATION: &str = "saturation of forced orders";
const BOTH: &str = "saturation of forced orders, memoized search over the positions of the processes";

/// Checks whether a history is sequentially consistent with respect to a built-in specification.
///
/// The problem is NP-complete even for registers (Gibbons and Korach 1997). The search visits O(n^processes)
/// configurations in the worst case, and saturation takes O(n × processes) per round. A violation on a single
/// object is also a violation of the whole history, so a long search alternates with searches on the
/// individual objects. Returns an error if the specification does not support an operation or the initial
/// value.
pub fn check(history: &History, spec: &Spec, budget: &Budget) -> Result<Verdict, Error> {
    let mut verdict = decide(history, spec, budget)?;
    if let Some(flaw) = verdict.flaw.as_mut().filter(|flaw| flaw.reason.contains(SEARCH_ENDED)) {
        let short = Budget { states: budget.states.min(2 * verdict.states + 10_000), ..*budget };
        if let Some(found) = explain::first_wrong_read(history, &|part| decide(part, spec, &short).ok()?.ok) {
            *flaw = found;
        }
    }
    Ok(verdict)
}

/// Like [`check`], but does not locate a violation that only the search has found.
fn decide(history: &History, spec: &Spec, budget: &Budget) -> Result<Verdict, Error> {
    let quick = Budget { states: budget.states.min(8 * history.len() as u64 + 1_000), ..*budget };
    let linearizable = linearizable::by_intervals(history, spec, &quick)?;
    if linearizable.ok == Some(true) {
        return Ok(Verdict { model: Model::Sequential, ..linearizable });
    }
    let subject = Subject::new(history, spec, Constraint::Sessions)?;
    let parts = parts(&subject)?;
    let spent = linearizable.states;
    let object = |part| Ok(subject.object(parts.rows(part))?.boxed());
    search_order(history, Model::Sequential, &parts, &object, budget).map(|verdict| {
        let states = verdict.states + spent;
        verdict.after(states)
    })
}

/// Checks linearizability with respect to a built-in specification, for any real-time partial order.
///
/// The checkers that process the events of one object in sequence require an interval order; this one does
/// not. Its worst case is that of [`check`], but real-time order leaves few configurations to visit.
pub fn in_real_time(history: &History, spec: &Spec, budget: &Budget) -> Result<Verdict, Error> {
    // With `RealTime`, objects would prune by event positions, which are not reliable here.
    let subject = Subject::new(history, spec, Constraint::Sessions)?;
    let parts = parts(&subject)?;
    let object = |part| Ok(subject.object(parts.rows(part))?.boxed());
    search_order(history, Model::Linearizable, &parts, &object, budget)
}

/// Like [`in_real_time`], but with a user-defined specification.
pub fn machine_in_real_time(
    history: &History,
    machine: &mut dyn Machine,
    budget: &Budget,
) -> Result<Verdict, Error> {
    search_machine(history, Model::Linearizable, machine, budget)
}

/// Checks whether a history is sequentially consistent with respect to a user-defined specification. See
/// [`check`].
///
/// The machine has a separate state for each of its partitions, but all partitions are checked together.
pub fn check_machine(
    history: &History,
    machine: &mut dyn Machine,
    budget: &Budget,
) -> Result<Verdict, Error> {
    search_machine(history, Model::Sequential, machine, budget)
}

fn search_machine(
    history: &History,
    model: Model,
    machine: &mut dyn Machine,
    budget: &Budget,
) -> Result<Verdict, Error> {
    let broken = |row| Error::Specification { row: row as usize };
    let parts = custom_parts(history, machine).map_err(broken)?;
    let shared = RefCell::new(machine);
    let object = |part| Ok(Custom::new(&shared, history, parts.group(part), parts.rows(part)));
    search_order(history, model, &parts, &object, budget)
}

/// Searches for one total order of all operations. `model` is sequential consistency or linearizability.
fn search_order<O: Object>(
    history: &History,
    model: Model,
    parts: &Parts,
    object: &dyn Fn(usize) -> Result<O, Error>,
    budget: &Budget,
) -> Result<Verdict, Error> {
    let all: Vec<usize> = (0..parts.len()).collect();
    let mut whole = match Task::new(history, model, parts, &all, object, budget)? {
        Ok(task) => task,
        Err(verdict) => return Ok(*verdict),
    };
    let mut rounds = Rounds::new(all.iter().map(|part| (*part, parts.rows(*part).len())));
    let mut search = whole.search(history);
    let mut spent = 0;
    loop {
        // With a single object, a separate search on it would repeat the main search.
        let others = parts.len() > 1 && !rounds.waiting().is_empty();
        let states = if others { budget.states.min(rounds.allowance(history.len())) } else { budget.states };
        let found = search.run(&Budget { states, ..*budget });
        let visited = search.visited;
        if !(others && matches!(found, Found::Exhausted)) || (budget.stop)() {
            let verdict = conclude(history, model, found, whole.algorithm)?;
            return Ok(verdict.after(whole.steps + visited + spent));
        }
        if let Some(verdict) = run_round(history, model, parts, object, &mut rounds, &mut spent, budget)? {
            return Ok(verdict.after(whole.steps + visited + spent));
        }
    }
}

/// Runs one round of searches on the individual objects that are still undecided. Returns a verdict if one of
/// them has a violation.
fn run_round<O: Object>(
    history: &History,
    model: Model,
    parts: &Parts,
    object: &dyn Fn(usize) -> Result<O, Error>,
    rounds: &mut Rounds,
    spent: &mut u64,
    budget: &Budget,
) -> Result<Option<Verdict>, Error> {
    let mut unfinished = vec![false; parts.len()];
    for part in rounds.waiting() {
        let states = budget.states.min(rounds.allowance(parts.rows(*part).len()));
        let allowed = Budget { states, ..*budget };
        let mut alone = match Task::new(history, model, parts, &[*part], object, &allowed)? {
            Ok(task) => task,
            Err(verdict) => return Ok(Some(*verdict)),
        };
        let mut search = alone.search(history);
        let found = search.run(&allowed);
        *spent += search.visited;
        unfinished[*part] = matches!(found, Found::Exhausted) && states < budget.states;
        let verdict = conclude(history, model, found, alone.algorithm)?;
        if verdict.ok == Some(false) {
            return Ok(Some(verdict));
        }
    }
    rounds.next(|part| unfinished[part]);
    Ok(None)
}

/// The input of a search over a set of objects.
struct Task<O> {
    sessions: Sessions,
    clocks: Vec<u32>,
    objects: Vec<O>,
    algorithm: &'static str,
    steps: u64,
}

impl<O: Object> Task<O> {
    /// Prepares the search. The inner error is a verdict that was reached without searching.
    fn new(
        history: &History,
        model: Model,
        parts: &Parts,
        chosen: &[usize],
        object: &dyn Fn(usize) -> Result<O, Error>,
        budget: &Budget,
    ) -> Result<Result<Self, Box<Verdict>>, Error> {
        let mut objects = chosen.iter().map(|part| object(*part)).collect::<Result<Vec<O>, _>>()?;
        let rows: Vec<&[u32]> = chosen.iter().map(|part| parts.rows(*part)).collect();
        let sessions = Sessions::new(history, &rows, &objects);
        let mut initial = vec![];
        for (rows, object) in rows.iter().zip(&mut objects) {
            let row = rows[0] as usize;
            initial.push(object.initial().map_err(|_| Error::Specification { row })?);
        }
        let mut known = vec![];
        if model == Model::Linearizable {
            if sessions.clock_bytes() > budget.memory_bytes {
                return Ok(Err(Box::new(Verdict::unknown(model, SEARCH))));
            }
            known = sessions.real_time(history);
        }
        let (saturated, steps) = saturate(&sessions, &initial, &known, budget);
        let (clocks, algorithm) = match saturated {
            Saturated::Clocks(clocks) => (clocks, BOTH),
            Saturated::NotApplicable | Saturated::Exhausted => (known, SEARCH),
            Saturated::Cycle(cycle) => {
                let flaw = explain::cycle(history, &sessions, &cycle);
                return Ok(Err(Box::new(Verdict::fails(model, SATURATION, flaw).after(steps))));
            }
            Saturated::Unwritten(op) => {
                let flaw = linearizable::patterns::unwritten(history, sessions.ops[op as usize].row);
                return Ok(Err(Box::new(Verdict::fails(model, SATURATION, flaw).after(steps))));
            }
        };
        Ok(Ok(Self { sessions, clocks, objects, algorithm, steps }))
    }

    fn search(&mut self, history: &History) -> Search<'_, O> {
        Search::new(history, &self.sessions, &self.clocks, &mut self.objects)
    }
}

fn conclude(history: &History, model: Model, found: Found, algorithm: &str) -> Result<Verdict, Error> {
    Ok(match found {
        Found::Order(rows) => Verdict::holds(model, algorithm, Witness::Order(rows)),
        Found::Stuck(longest, blocked) => {
            Verdict::fails(model, algorithm, explain::stuck(history, model, &longest, &blocked))
        }
        Found::Exhausted => Verdict::unknown(model, algorithm),
        Found::SpecError(row) => return Err(Error::Specification { row: row as usize }),
    })
}
