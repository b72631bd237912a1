//! Checks transactions on registers, where the reads-from relation is known but the version order is not.
//!
//! | file | contents |
//! |---|---|
//! | `reads_from.rs` | matches reads with writes, and finds anomalies that need no order |
//! | `chains.rs` | partitions transactions into totally ordered chains, by session or by reads-from |
//! | `choices.rs` | searches over the sources of reads that match several writes |
//! | `txns.rs` | stores the committed transactions as dense arrays |
//! | `weak.rs` | checks read committed to transactional causal by the minimal commit order |
//! | `visible.rs` | adds the search for the levels from cursor stability to consistent view |
//! | `events.rs` | models the other levels as orders of events, with inference rules |
//! | `saturate.rs` | applies the inference rules up to a fixed point |
//! | `search.rs` | decides the orderings that saturation leaves open |
//! | `graph.rs`, `flaw.rs` | find and explain cycles |
//!
//! The weak levels take O(n^1.5) or O(n·k) for n accesses and k sessions. The others are NP-complete for
//! registers (Papadimitriou 1979; Biswas and Enea 2019). However, saturation is polynomial and decides most
//! histories on its own, and the search rarely encounters more than a few conflicts.
use self::chains::Chains;
use self::events::{Events, Shape};
use self::reads_from::{FINAL, ReadsFrom, Stop};
use self::saturate::Saturation;
use self::search::Search;
use self::txns::Txns;
use self::weak::Saturated;
use super::isolation::Isolation;
use super::{Exhausted, Meter};
use crate::consistency::history::{History, NEVER};
use crate::consistency::{Budget, Error, Flaw, Model, Verdict, Witness};

mod chains;
mod choices;
mod events;
mod flaw;
mod graph;
mod reads_from;
mod saturate;
mod search;
#[cfg(test)]
mod tests;
mod txns;
mod visible;
mod weak;

/// The result of a check with one choice of the reads-from relation.
enum CheckResult {
    /// A valid commit order, as rows.
    Holds(Vec<u32>),
    /// A violation and, if known, the rows whose session edge (from the previous transaction of the process)
    /// it depends on.
    Fails(Box<Flaw>, Option<Vec<u32>>),
}

/// Maximum number of rounds of removing individual session edges, before all of them are dropped.
const MAX_ROUNDS: usize = 32;

/// Checks transactions on registers against an isolation level.
///
/// # Errors
/// Returns [`Error::BadOperation`] for an access to a list.
pub fn check(history: &History, model: Model, budget: &Budget<'_>) -> Result<Verdict, Error> {
    if model.isolation() == Isolation::ReadUncommitted {
        return super::lists::check(history, model, budget); // Dirty reads have no reads-from relation.
    }
    let algorithm = algorithm(model);
    let mut meter = Meter::new(budget);
    let result = match reads_from::resolve(history) {
        Err(Stop::Error(error)) => return Err(error),
        Err(Stop::Flaw(flaw)) => Ok(CheckResult::Fails(flaw, None)),
        Ok(from) if model.keeps_sessions() => {
            check_any_sources(history, &from, model, Chains::Sessions, &mut meter)
        }
        Ok(from) => without_sessions(history, &from, model, &mut meter),
    };
    let verdict = match result {
        Ok(CheckResult::Holds(order)) => Verdict::holds(model, algorithm, Witness::Order(order)),
        Ok(CheckResult::Fails(flaw, _)) => Verdict::fails(model, algorithm, *flaw),
        Err(Exhausted) => Verdict::unknown(model, algorithm),
    };
    Ok(verdict.after(meter.spent()))
}

fn algorithm(model: Model) -> &'static str {
    match model.isolation() {
        _ if model.visibility().is_some() => "sweep through a commit order, search with backjumping",
        weak if weak < Isolation::Prefix => "least commit order (AWDIT, Moldrup-Pavlogiannis 2025)",
        _ => "saturation by vector clocks, search with backjumping",
    }
}

/// Checks a history whose transactions are partitioned into totally ordered `chains`, such as sessions. If
/// some reads match several writes, searches over their sources.
fn check_any_sources(
    history: &History,
    from: &ReadsFrom,
    model: Model,
    chains: Chains<'_>,
    meter: &mut Meter<'_>,
) -> Result<CheckResult, Exhausted> {
    match from.choices.is_empty() {
        true => check_fixed_sources(history, from, model, chains, meter),
        false => choices::check(history, from.clone(), model, chains, meter),
    }
}

/// Checks a model that does not require session order.
///
/// Vector clocks have one entry per chain (a totally ordered group of transactions), so the strong levels are
/// fast when there are few chains. The check therefore starts with the sessions as chains. That can create a
/// false violation, but cannot hide a real one. The session edges that a violation depends on are removed,
/// and the check is repeated. After [`MAX_ROUNDS`] rounds, it falls back to chains of reads-from edges.
fn without_sessions(
    history: &History,
    from: &ReadsFrom,
    model: Model,
    meter: &mut Meter<'_>,
) -> Result<CheckResult, Exhausted> {
    if model.isolation() < Isolation::Causal {
        return check_any_sources(history, from, model, Chains::Alone, meter);
    }
    let mut loose = vec![false; history.len()];
    for _ in 0..MAX_ROUNDS {
        let (flaw, after) = match check_any_sources(history, from, model, Chains::Loosened(&loose), meter)? {
            CheckResult::Fails(flaw, after) => (flaw, after),
            holds @ CheckResult::Holds(_) => return Ok(holds),
        };
        // A cycle through a session edge explains nothing at this level, even if its transactions fail
        // without it.
        let mut is_real = || {
            flaw.cycle.iter().all(|edge| edge.kind != "session")
                && fails_alone(history, from, model, &flaw, meter)
        };
        if after.as_ref().map_or_else(&mut is_real, Vec::is_empty) {
            return Ok(CheckResult::Fails(flaw, None));
        }
        let mut is_looser = false;
        for row in after.as_ref().unwrap_or(&flaw.culprits) {
            is_looser |= !std::mem::replace(&mut loose[*row as usize], true);
        }
        if !is_looser {
            break;
        }
    }
    check_any_sources(history, from, model, Chains::Readers, meter)
}

/// Returns `true` if the culprits of a violation also fail without session order. The whole history then
/// fails too, because a level that holds for it also holds for each sub-history that contains the sources of
/// its reads.
fn fails_alone(
    history: &History,
    from: &ReadsFrom,
    model: Model,
    flaw: &Flaw,
    meter: &mut Meter<'_>,
) -> bool {
    let mut rows = flaw.culprits.clone();
    rows.sort_unstable();
    let is_inside = |access: usize| match from.source[access] {
        write if write < FINAL => rows.binary_search(&from.row[write as usize]).is_ok(),
        _ => true,
    };
    let part = history.select_accesses(&rows, is_inside);
    let Ok(from) = reads_from::resolve(&part) else { return false };
    matches!(check_any_sources(&part, &from, model, Chains::Alone, meter), Ok(CheckResult::Fails(..)))
}

/// Checks a history with a fixed reads-from relation. Reads without a source are ignored.
fn check_fixed_sources(
    history: &History,
    from: &ReadsFrom,
    model: Model,
    chains: Chains<'_>,
    meter: &mut Meter<'_>,
) -> Result<CheckResult, Exhausted> {
    let txns = Txns::new(history, from, chains);
    if let Some(shape) = shape(model) {
        return strong_level(history, &txns, shape, model, meter);
    }
    if model.keeps_real_time() {
        return in_real_time(history, &txns, meter);
    }
    let saturated = match model.isolation() {
        Isolation::ReadCommitted => weak::read_committed(&txns),
        Isolation::MonotonicAtomicView => weak::monotonic(&txns),
        Isolation::ReadAtomic => weak::read_atomic(&txns),
        _ => {
            meter.afford(txns.len() as u64 * txns.sessions_len() as u64 * 4)?;
            weak::causal(&txns)
        }
    };
    match (weak_level(history, &txns, saturated, meter)?, model.visibility()) {
        (CheckResult::Holds(_), Some(visibility)) => visible::check(history, &txns, visibility, meter),
        (result, _) => Ok(result),
    }
}

/// Checks read committed with real-time order: the `wr`, session and real-time edges must form no cycle.
fn in_real_time(history: &History, txns: &Txns, meter: &mut Meter<'_>) -> Result<CheckResult, Exhausted> {
    let (mut events, mut edges) = (Events::new(txns, Shape::Whole), weak::reads_from(txns));
    events.add_real_time(history, &mut edges);
    meter.spend(edges.len() as u64)?;
    Ok(sorted(history, &events, &edges))
}

/// Returns the commit order that `edges` allow, or explains one of their cycles.
fn sorted(history: &History, events: &Events<'_>, edges: &[graph::Edge]) -> CheckResult {
    let links = graph::Links::new(events.len(), edges);
    match (graph::Graph { chain: &events.chain, edges, links: &links }).sort() {
        Ok(order) => CheckResult::Holds(commits(events, &order)),
        Err(cycle) => failure(flaw::explain_cycle(history, events, edges, &cycle)),
    }
}

/// Returns the event layout of a level that needs a version order, or `None` for the weak levels.
fn shape(model: Model) -> Option<Shape> {
    match model.isolation() {
        Isolation::Prefix => Some(Shape::Prefix),
        Isolation::Snapshot => Some(Shape::Snapshot),
        Isolation::Serializable => Some(Shape::Whole),
        _ => None,
    }
}

/// Returns the events of a level, and the edges that are known from the start.
fn events_of<'a>(
    history: &History,
    txns: &'a Txns,
    shape: Shape,
    model: Model,
) -> (Events<'a>, Vec<graph::Edge>) {
    let mut events = Events::new(txns, shape);
    let mut known = events.known();
    if model.keeps_real_time() {
        events.add_real_time(history, &mut known);
    }
    (events, known)
}

fn weak_level(
    history: &History,
    txns: &Txns,
    saturated: Saturated,
    meter: &mut Meter<'_>,
) -> Result<CheckResult, Exhausted> {
    meter.spend(saturated.edges.len() as u64)?;
    Ok(match saturated.order {
        Ok(order) => CheckResult::Holds(order.into_iter().map(|txn| txns.row[txn as usize]).collect()),
        Err(cycle) => {
            let events = Events::new(txns, Shape::Whole);
            failure(flaw::explain_cycle(history, &events, &saturated.edges, &cycle))
        }
    })
}

fn strong_level(
    history: &History,
    txns: &Txns,
    shape: Shape,
    model: Model,
    meter: &mut Meter<'_>,
) -> Result<CheckResult, Exhausted> {
    let (events, known) = events_of(history, txns, shape, model);
    let saturation = Saturation::new(&events, known, meter)?;
    if let Err(cycle) = &saturation.order {
        return Ok(failure(flaw::explain_cycle(history, &events, &saturation.edges, cycle)));
    }
    let hints = hints(history, &events);
    let mut search = Search::new(&events, saturation, &hints);
    let outcome = search.run(meter)?;
    meter.spend(outcome.states)?;
    if !outcome.found {
        return Ok(failure((flaw::refuted(history, &events, model, &outcome), None)));
    }
    Ok(sorted(history, &events, &search.edges))
}

fn failure((flaw, after): (Flaw, Option<Vec<u32>>)) -> CheckResult {
    CheckResult::Fails(Box::new(flaw), after)
}

/// Returns the rows of the transactions in the order of their commit events.
fn commits(events: &Events<'_>, order: &[u32]) -> Vec<u32> {
    let commits = order.iter().filter_map(|event| {
        let txn = events.txn(*event)?;
        (events.shape.commit(txn) == *event).then(|| events.txns.row[txn as usize])
    });
    commits.collect()
}

/// Returns an approximate time for each event, which guides the search.
fn hints(history: &History, events: &Events<'_>) -> Vec<u32> {
    let all = (0..events.len() as u32).map_while(|event| {
        let txn = events.txn(event)?;
        let row = events.txns.row[txn as usize] as usize;
        let invoked = history.invoked[row];
        let completed = if history.completed[row] == NEVER { invoked } else { history.completed[row] };
        Some(match events.shape {
            Shape::Whole => invoked / 2 + completed / 2,
            _ if event == events.shape.begin(txn) => invoked,
            _ => completed,
        })
    });
    all.collect()
}
