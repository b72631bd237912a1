//! Checks histories with coarse timestamps, whose real-time order is not an interval order.
//!
//! Suppose processes `a` and `b` each complete an operation (`a1`, `b1`) and invoke the next (`a2`, `b2`) at
//! the same instant. Then `a1 < a2` and `b1 < b2`, but no other pair is ordered, and no set of intervals has
//! this order. An interval-based checker is therefore run twice. The first run uses an event order with extra
//! constraints, so a pass is conclusive. The second uses one with fewer constraints, so a failure is
//! conclusive. If neither is conclusive, a checker for the exact partial order decides, where one exists.
use super::budget::Budget;
use super::error::Error;
use super::history::History;
use super::verdict::{Verdict, Witness};

/// A function that checks a history within a budget.
pub type Checker<'a> = &'a mut dyn FnMut(&History, &Budget<'_>) -> Result<Verdict, Error>;

/// State limit of each checker in the first round, in addition to eight states per operation.
const INITIAL_STATES: u64 = 1_000;

/// Factor by which the state limit grows in each round.
const GROWTH: u64 = 16;

/// Checks a history with an interval-based checker and, if that is inconclusive, with an exact one. The two
/// alternate with growing state limits, because either may be much faster than the other.
///
/// # Errors
/// Propagates the errors of the checkers.
pub fn check(
    history: &History,
    budget: &Budget<'_>,
    intervals: Checker<'_>,
    exact_checker: Checker<'_>,
) -> Result<Verdict, Error> {
    if !history.is_coarse() {
        return intervals(history, budget);
    }
    let loosened = history.loosened();
    let (mut states, mut spent) = (INITIAL_STATES + 8 * history.len() as u64, 0);
    loop {
        let allowed = Budget { states: budget.states.min(states), ..*budget };
        for exact in [false, true] {
            let verdict = match exact {
                false => check_both_bounds(history, &loosened, &allowed, intervals)?,
                true => exact_checker(history, &allowed)?,
            };
            spent += verdict.states;
            let is_last = exact && allowed.states == budget.states || (budget.stop)();
            if verdict.ok.is_some() || is_last {
                return Ok(verdict.after(spent));
            }
        }
        states = states.saturating_mul(GROWTH);
    }
}

/// Checks a history with an interval-based checker only. The verdict is unknown if the times are too coarse
/// to decide.
///
/// # Errors
/// Propagates the errors of the checker.
pub fn check_by_intervals(
    history: &History,
    budget: &Budget<'_>,
    intervals: Checker<'_>,
) -> Result<Verdict, Error> {
    match history.is_coarse() {
        true => check_both_bounds(history, &history.loosened(), budget, intervals),
        false => intervals(history, budget),
    }
}

/// Checks the over-constrained `history` and the under-constrained `loosened`, and returns a conclusive
/// verdict if either gives one.
fn check_both_bounds(
    history: &History,
    loosened: &History,
    budget: &Budget<'_>,
    intervals: Checker<'_>,
) -> Result<Verdict, Error> {
    let strict = intervals(history, budget)?;
    if strict.ok == Some(true) {
        return Ok(strict);
    }
    let loose = intervals(loosened, budget)?;
    let states = strict.states + loose.states;
    let verdict = match &loose.witness {
        Some(Witness::Order(order)) if respects_sessions(history, order) => loose,
        Some(_) => Verdict::unknown(loose.model, "times too coarse to tell"),
        None => loose,
    };
    Ok(verdict.after(states))
}

/// Returns `true` if `order` respects the program order of every process.
fn respects_sessions(history: &History, order: &[u32]) -> bool {
    let mut latest = vec![0; history.names.processes.len()];
    order.iter().all(|row| {
        let invoked = history.invoked[*row as usize];
        let latest = &mut latest[history.process[*row as usize] as usize];
        std::mem::replace(latest, invoked) <= invoked
    })
}
