//! Transactions on registers: who read from whom is known, the order of the versions is not.
//!
//! | file | what it does |
//! |---|---|
//! | `reads_from.rs` | finds who wrote what was read; flaws that need no order |
//! | `chains.rs` | what comes before what for sure: sessions, or who read from whom |
//! | `choices.rs` | tries out the sources of reads that several writes explain |
//! | `txns.rs` | the committed transactions as dense arrays |
//! | `weak.rs` | read committed to transactional causal: the least commit order |
//! | `events.rs` | the other levels as orders of events, and what follows from what |
//! | `saturate.rs` | everything that follows from what is known |
//! | `search.rs` | decides what is left open |
//! | `graph.rs`, `flaw.rs` | cycles, and what they say |
//!
//! The weak levels take time O(n^1.5) and O(n·k) for n accesses and k sessions. The others are NP-complete
//! for registers (Papadimitriou 1979; Biswas and Enea 2019), but saturation, which is polynomial, decides
//! most histories alone, and the search seldom meets more than a few contradictions.
use self::chains::Chains;
use self::events::{Events, Shape};
use self::reads_from::{FINAL, ReadsFrom, Stop};
use self::saturate::Saturation;
use self::search::Search;
use self::txns::Txns;
use self::weak::Saturated;
use super::isolation::{Isolation, keeps_sessions};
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
mod weak;

/// What came out for one choice of sources.
enum Judgement {
    /// The rows in a commit order.
    Holds(Vec<u32>),
    /// Also the rows that had to come after what their process did before for it to be a flaw, if that is known.
    Fails(Box<Flaw>, Option<Vec<u32>>),
}

/// How often to take back that a transaction comes after what its process did before, before all of that is.
const ROUNDS: usize = 32;

/// Whether transactions on registers are as isolated as a transactional model asks for.
///
/// # Errors
/// [`Error::BadOperation`] for an access that is not to a register.
pub fn check(history: &History, model: Model, budget: &Budget<'_>) -> Result<Verdict, Error> {
    let algorithm = algorithm(model);
    let mut meter = Meter::new(budget);
    let judged = match reads_from::resolve(history) {
        Err(Stop::Error(error)) => return Err(error),
        Err(Stop::Flaw(flaw)) => Ok(Judgement::Fails(flaw, None)),
        Ok(from) if keeps_sessions(model) => sourced(history, &from, model, Chains::Sessions, &mut meter),
        Ok(from) => without_sessions(history, &from, model, &mut meter),
    };
    let verdict = match judged {
        Ok(Judgement::Holds(order)) => Verdict::holds(model, algorithm, Witness::Order(order)),
        Ok(Judgement::Fails(flaw, _)) => Verdict::fails(model, algorithm, *flaw),
        Err(Exhausted) => Verdict::unknown(model, algorithm),
    };
    Ok(verdict.after(meter.spent()))
}

fn algorithm(model: Model) -> &'static str {
    match Isolation::of(model) {
        weak if weak < Isolation::Prefix => "least commit order (AWDIT, Moldrup-Pavlogiannis 2025)",
        _ => "saturation by vector clocks, search with backjumping",
    }
}

/// Judges a history by these chains, whatever the sources of its reads are.
fn sourced(
    history: &History,
    from: &ReadsFrom,
    model: Model,
    chains: Chains<'_>,
    meter: &mut Meter<'_>,
) -> Result<Judgement, Exhausted> {
    match from.choices.is_empty() {
        true => judge(history, from, model, chains, meter),
        false => choices::judge(history, from.clone(), model, chains, meter),
    }
}

/// Judges by a model that does not keep the order of sessions.
///
/// The strong levels are fast where there are few chains. So sessions are kept at first, which can only make a flaw
/// where there is none, never hide one. A flaw that needs them has these steps taken back, and so on; if that goes on
/// for long, only who read from whom is left.
fn without_sessions(
    history: &History,
    from: &ReadsFrom,
    model: Model,
    meter: &mut Meter<'_>,
) -> Result<Judgement, Exhausted> {
    if Isolation::of(model) < Isolation::Causal {
        return sourced(history, from, model, Chains::Alone, meter);
    }
    let mut loose = vec![false; history.len()];
    for _ in 0..ROUNDS {
        let (flaw, after) = match sourced(history, from, model, Chains::Loosened(&loose), meter)? {
            Judgement::Fails(flaw, after) => (flaw, after),
            holds @ Judgement::Holds(_) => return Ok(holds),
        };
        if after.as_ref().map_or_else(|| fails_alone(history, from, model, &flaw, meter), Vec::is_empty) {
            return Ok(Judgement::Fails(flaw, None));
        }
        let mut is_looser = false;
        for row in after.as_ref().unwrap_or(&flaw.culprits) {
            is_looser |= !std::mem::replace(&mut loose[*row as usize], true);
        }
        if !is_looser {
            break;
        }
    }
    sourced(history, from, model, Chains::Readers, meter)
}

/// Whether the culprits of a flaw are one without any sessions. Then the whole history is flawed, since what holds for
/// it holds for each part whose reads have their sources in it.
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
    matches!(sourced(&part, &from, model, Chains::Alone, meter), Ok(Judgement::Fails(..)))
}

/// Judges a history whose reads have these sources. Reads without one are ignored.
fn judge(
    history: &History,
    from: &ReadsFrom,
    model: Model,
    chains: Chains<'_>,
    meter: &mut Meter<'_>,
) -> Result<Judgement, Exhausted> {
    let txns = Txns::new(history, from, chains);
    if let Some(shape) = shape(model) {
        return strong_level(history, &txns, shape, model, meter);
    }
    let saturated = match Isolation::of(model) {
        Isolation::ReadCommitted => weak::read_committed(&txns),
        Isolation::MonotonicAtomicView => weak::monotonic(&txns),
        Isolation::ReadAtomic => weak::read_atomic(&txns),
        _ => {
            meter.afford(txns.len() as u64 * txns.sessions_len() as u64 * 4)?;
            weak::causal(&txns)
        }
    };
    weak_level(history, &txns, saturated, meter)
}

/// The events of the levels that need an order of the versions.
fn shape(model: Model) -> Option<Shape> {
    match Isolation::of(model) {
        Isolation::Prefix => Some(Shape::Prefix),
        Isolation::Snapshot => Some(Shape::Snapshot),
        Isolation::Serializable => Some(Shape::Whole),
        _ => None,
    }
}

/// The events of a level, and what is known of their order.
fn events_of<'a>(
    history: &History,
    txns: &'a Txns,
    shape: Shape,
    model: Model,
) -> (Events<'a>, Vec<graph::Edge>) {
    let mut events = Events::new(txns, shape);
    let mut known = events.known();
    if model == Model::StrictSerializable {
        events.add_real_time(history, &mut known);
    }
    (events, known)
}

fn weak_level(
    history: &History,
    txns: &Txns,
    saturated: Saturated,
    meter: &mut Meter<'_>,
) -> Result<Judgement, Exhausted> {
    meter.spend(saturated.edges.len() as u64)?;
    Ok(match saturated.order {
        Ok(order) => Judgement::Holds(order.into_iter().map(|txn| txns.row[txn as usize]).collect()),
        Err(cycle) => {
            let events = Events::new(txns, Shape::Whole);
            told(flaw::tell(history, &events, &saturated.edges, &cycle))
        }
    })
}

fn strong_level(
    history: &History,
    txns: &Txns,
    shape: Shape,
    model: Model,
    meter: &mut Meter<'_>,
) -> Result<Judgement, Exhausted> {
    let (events, known) = events_of(history, txns, shape, model);
    let saturation = Saturation::new(&events, known, meter)?;
    if let Err(cycle) = &saturation.order {
        return Ok(told(flaw::tell(history, &events, &saturation.edges, cycle)));
    }
    let hints = hints(history, &events);
    let mut search = Search::new(&events, saturation, &hints);
    let outcome = search.run(meter)?;
    meter.spend(outcome.states)?;
    if !outcome.found {
        return Ok(told((flaw::refuted(history, &events, model, &outcome), None)));
    }
    let links = graph::Links::new(events.len(), &search.edges);
    let graph = graph::Graph { chain: &events.chain, edges: &search.edges, links: &links };
    match graph.sort() {
        Ok(order) => Ok(Judgement::Holds(commits(&events, &order))),
        Err(cycle) => Ok(told(flaw::tell(history, &events, &search.edges, &cycle))),
    }
}

fn told((flaw, after): (Flaw, Option<Vec<u32>>)) -> Judgement {
    Judgement::Fails(Box::new(flaw), after)
}

/// The rows in the order of their commits.
fn commits(events: &Events<'_>, order: &[u32]) -> Vec<u32> {
    let commits = order.iter().filter_map(|event| {
        let txn = events.txn(*event)?;
        (events.shape.commit(txn) == *event).then(|| events.txns.row[txn as usize])
    });
    commits.collect()
}

/// Of each event, about when it happened.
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
