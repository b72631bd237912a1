//! Sequential consistency (Lamport 1979): one order of all operations that is right for the objects and keeps
//! the order of each process. Unlike linearizability, this cannot be judged object by object.
//!
//! What is linearizable is sequentially consistent, which is often quick to see. Otherwise, where written values
//! differ, it is found out first what must come before what; then comes a search. Operations of which nobody
//! knows whether they took effect are the last of their processes; they happen as late as that, or not at all.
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
use super::linearizable;
use super::model::Model;
use super::spec::{Custom, Keeps, Machine, Object, Parts, Spec, Subject, custom_parts, parts};
use super::turns::Turns;
use super::verdict::{Verdict, Witness};

const SEARCH: &str = "memoized search over the positions of the processes";
const SATURATION: &str = "saturation of forced orders";
const BOTH: &str = "saturation of forced orders, memoized search over the positions of the processes";

/// Whether a history is sequentially consistent with a built-in specification.
///
/// NP-complete even for registers (Gibbons and Korach 1997): at worst exponential in the number of processes,
/// O(n^processes) configurations. Saturation takes O(n x processes) a round. What is not sequentially consistent on
/// one object alone is not so as a whole; so if the search takes long, it takes turns with searches of each
/// object. Fails if the specification does not have an operation, or cannot begin as the history says.
pub fn check(history: &History, spec: &Spec, budget: &Budget) -> Result<Verdict, Error> {
    let quick = Budget { states: budget.states.min(8 * history.len() as u64 + 1_000), ..*budget };
    let linearizable = linearizable::by_intervals(history, spec, &quick)?;
    if linearizable.ok == Some(true) {
        return Ok(Verdict { model: Model::Sequential, ..linearizable });
    }
    let subject = Subject::new(history, spec, Keeps::Sessions)?;
    let parts = parts(&subject)?;
    let spent = linearizable.states;
    let object = |part| Ok(subject.object(parts.rows(part))?.boxed());
    judge(history, Model::Sequential, &parts, &object, budget).map(|verdict| {
        let states = verdict.states + spent;
        verdict.after(states)
    })
}

/// Whether a history is linearizable with a built-in specification, whatever the real-time order of its operations.
///
/// Judges that go through the events of one object need that to be an order of intervals. It costs as much as
/// [`check`], but real time leaves few positions open.
pub fn in_real_time(history: &History, spec: &Spec, budget: &Budget) -> Result<Verdict, Error> {
    // Objects would rule out by places what comes too early or too late.
    let subject = Subject::new(history, spec, Keeps::Sessions)?;
    let parts = parts(&subject)?;
    let object = |part| Ok(subject.object(parts.rows(part))?.boxed());
    judge(history, Model::Linearizable, &parts, &object, budget)
}

/// The same with a user's own specification.
pub fn machine_in_real_time(
    history: &History,
    machine: &mut dyn Machine,
    budget: &Budget,
) -> Result<Verdict, Error> {
    judge_machine(history, Model::Linearizable, machine, budget)
}

/// Whether a history is sequentially consistent with a user's own specification. See [`check`].
///
/// The machine is asked for one group at a time, though the groups are judged together.
pub fn check_machine(
    history: &History,
    machine: &mut dyn Machine,
    budget: &Budget,
) -> Result<Verdict, Error> {
    judge_machine(history, Model::Sequential, machine, budget)
}

fn judge_machine(
    history: &History,
    model: Model,
    machine: &mut dyn Machine,
    budget: &Budget,
) -> Result<Verdict, Error> {
    let broken = |row| Error::Specification { row: row as usize };
    let parts = custom_parts(history, machine).map_err(broken)?;
    let shared = RefCell::new(machine);
    let object = |part| Ok(Custom::new(&shared, history, parts.group(part), parts.rows(part)));
    judge(history, model, &parts, &object, budget)
}

/// Judges by one of the two models that ask for one order of all operations.
fn judge<O: Object>(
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
    let mut turns = Turns::new(all.iter().map(|part| (*part, parts.rows(*part).len())));
    let mut search = whole.search(history);
    let mut spent = 0;
    loop {
        // A single object alone is the whole.
        let others = parts.len() > 1 && !turns.waiting().is_empty();
        let states = if others { budget.states.min(turns.allowance(history.len())) } else { budget.states };
        let found = search.run(&Budget { states, ..*budget });
        let looked_at = search.looked_at;
        if !(others && matches!(found, Found::Exhausted)) || (budget.stop)() {
            let verdict = conclude(history, model, found, whole.algorithm)?;
            return Ok(verdict.after(whole.steps + looked_at + spent));
        }
        if let Some(verdict) = take_turn(history, model, parts, object, &mut turns, &mut spent, budget)? {
            return Ok(verdict.after(whole.steps + looked_at + spent));
        }
    }
}

/// Has each object judged alone that still waits; a verdict if one of them fails.
fn take_turn<O: Object>(
    history: &History,
    model: Model,
    parts: &Parts,
    object: &dyn Fn(usize) -> Result<O, Error>,
    turns: &mut Turns,
    spent: &mut u64,
    budget: &Budget,
) -> Result<Option<Verdict>, Error> {
    let mut unfinished = vec![false; parts.len()];
    for part in turns.waiting() {
        let states = budget.states.min(turns.allowance(parts.rows(*part).len()));
        let allowed = Budget { states, ..*budget };
        let mut alone = match Task::new(history, model, parts, &[*part], object, &allowed)? {
            Ok(task) => task,
            Err(verdict) => return Ok(Some(*verdict)),
        };
        let mut search = alone.search(history);
        let found = search.run(&allowed);
        *spent += search.looked_at;
        unfinished[*part] = matches!(found, Found::Exhausted) && states < budget.states;
        let verdict = conclude(history, model, found, alone.algorithm)?;
        if verdict.ok == Some(false) {
            return Ok(Some(verdict));
        }
    }
    turns.next(|part| unfinished[part]);
    Ok(None)
}

/// Some objects that are judged together.
struct Task<O> {
    sessions: Sessions,
    clocks: Vec<u32>,
    objects: Vec<O>,
    algorithm: &'static str,
    steps: u64,
}

impl<O: Object> Task<O> {
    /// What there is to search, or the verdict if that can be told without a search.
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
            Saturated::Nowhere(op) => {
                let flaw = explain::nowhere(history, sessions.ops[op as usize].row);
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
        Found::Broken(row) => return Err(Error::Specification { row: row as usize }),
    })
}
