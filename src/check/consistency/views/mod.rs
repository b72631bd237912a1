//! Checks PRAM and causal memory, in which each process needs a *view*: a legal order of all writes and its
//! own reads (lecture notes 2.5.4).
//!
//! Sources: Lipton and Sandberg 1988 (PRAM); Ahamad et al. 1995 (causal memory). The algorithm is the
//! saturation of Bouajjani, Enea, Guerraoui and Hamza (POPL 2017); PRAM is the case without causality between
//! processes.
//!
//! For each process, the past of a read contains its source and all predecessors of that write, in session
//! order for PRAM and in causal order for causal memory. Any other write to the same key in that past must
//! precede the source. This can add a write to the past of an earlier read, so the rule is applied until a
//! fixed point is reached. The process has a view if and only if there is then no cycle, and no read of an
//! initial value has a write to its key in its past.
//!
//! The *segment* of a write is the index of the process's operation that first brings the write into the
//! process's past. Sorting by (segment, time) orders nearly all writes correctly, and a segment with a
//! misordered pair is sorted topologically. Each round takes O(n · processes) cheap steps, and two or three
//! rounds are typical. A process whose reads fit into the heuristic order (see `reads_from/points.rs`) needs
//! no saturation, and all such processes together take O(n log n).
use self::explain::explain;
use self::saturate::{Saturation, View};
use super::reads_from::order;
use super::reads_from::past::causal_links;
use super::reads_from::points::{self, NextWrites};
use super::reads_from::{Finding, NONE, Run, check_run, for_each_session};
use super::{Budget, Error, History, Model, Verdict, Witness};

mod explain;
mod saturate;
#[cfg(test)]
mod tests;

const PRAM: &str = "saturation of each process's view (PRAM)";
const MEMORY: &str = "saturation of each process's view (causal memory, Bouajjani et al. 2017)";

/// Maximum total length of the views in a witness. Larger witnesses are omitted.
const WITNESS_ENTRIES: usize = 1 << 22;

/// Checks a history of reads and writes against [`Model::Pram`] or [`Model::CausalMemory`].
///
/// The witness has a view for each process that reads: an order of all writes and its own reads. It is
/// replaced by [`Witness::Absence`] if it would have more than about four million entries.
///
/// # Errors
/// Returns [`Error::UnknownKind`] for operations other than reads and writes, and [`Error::NotDefined`] for
/// other models.
pub fn check(history: &History, model: Model, budget: &Budget<'_>) -> Result<Verdict, Error> {
    match model {
        Model::Pram => check_run(history, model, PRAM, budget, |run| views(run, Base::Sessions, budget)),
        Model::CausalMemory => {
            check_run(history, model, MEMORY, budget, |run| views(run, Base::Causality, budget))
        }
        _ => Err(Error::NotDefined {
            model,
            what: "the PRAM and causal memory checker".to_owned(),
            hint: "it supports pram and causal-memory".to_owned(),
        }),
    }
}

/// The order that every view must respect.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Base {
    /// Session order, for PRAM.
    Sessions,
    /// Causal order, for causal memory.
    Causality,
}

fn views(run: &Run<'_>, base: Base, budget: &Budget<'_>) -> Finding {
    let (links, position) = match base {
        Base::Sessions => (run.slot.clone(), points::positions(run).unwrap_or_else(|| run.position.clone())),
        Base::Causality => match order::causal(run) {
            Ok(position) => (causal_links(run), position),
            Err(cycle) => return Some(Err(Box::new(order::cyclic(run, &cycle)))),
        },
    };
    let by_position = run.by_position(&position);
    let readers: Vec<usize> = (0..run.sessions()).filter(|session| reads(run, *session)).collect();
    let writes = run.slot.iter().filter(|slot| **slot != NONE).count();
    let wanted = readers.len().saturating_mul(writes) <= WITNESS_ENTRIES;
    let next_writes = NextWrites::of(run, &by_position);
    let tools = || Saturation::new(run, &links, &position, &by_position);
    let views: Vec<View> = for_each_session(run, &readers, tools, |saturation, session| {
        if !next_writes.explains(run, &position, session) {
            saturation.view(session, wanted, budget)
        } else if wanted {
            View::Possible(next_writes.view(run, &position, &by_position, session))
        } else {
            View::Possible(vec![])
        }
    });
    let mut orders = Vec::new();
    for (session, view) in readers.into_iter().zip(views) {
        match view {
            View::OutOfBudget => return None,
            View::Impossible => return Some(Err(Box::new(explain(run, &links, &position, session)))),
            View::Possible(order) => {
                let row = run.rows[run.starts[session] as usize] as usize;
                orders.push((run.history.process[row], order));
            }
        }
    }
    if !wanted {
        return Some(Ok(Witness::Absence));
    }
    let mut views: Vec<(u32, Vec<u32>)> = Vec::with_capacity(orders.len());
    let rows = |order: Vec<u32>| run.rows_of(order.into_iter());
    orders.into_iter().for_each(|(process, order)| views.push((process, rows(order))));
    Some(Ok(Witness::Views(views)))
}

fn reads(run: &Run<'_>, session: usize) -> bool {
    run.of_session(session).any(|op| run.is_known_read(op))
}
