//! Checks causal consistency and causal convergence (lecture notes 2.5.4).
//!
//! Source: Bouajjani, Enea, Guerraoui, Hamza, *On verifying causal consistency* (POPL 2017). The causal order
//! is the transitive closure of session order and the reads-from relation.
//! - A history is causally consistent (CC) if the causal order is acyclic, no read returns a value that was
//!   overwritten in its causal past (`WriteCORead`), and no read returns the initial value of a key that was
//!   written in its causal past (`WriteCOInitRead`).
//! - It is causally convergent (CCv) if, in addition, some total order of the writes extends the causal
//!   order, and each read returns the last write in its causal past. Equivalently, the union of the causal
//!   order and the conflict order is acyclic (`CyclicCF`). The conflict order puts a write `w1` before `w2`
//!   if a read returned `w2` although `w1` was in its causal past.
//!
//! Causal memory (CM) is checked by [`super::views`]. The initial value counts as written before all
//! operations. The check takes O(n log n) if the history is linearizable or nearly so (see
//! `reads_from/points.rs`), and at worst O(n · processes) cheap steps more (see `reads_from/past.rs`). It
//! uses O(n) memory.
use super::reads_from::hidden::{Order, Proof};
use super::reads_from::order::{self, edge};
use super::reads_from::past::causal_links;
use super::reads_from::points::NextWrites;
use super::reads_from::{Finding, INITIAL, Run, check_run};
use super::{Budget, Error, Flaw, History, Model, Verdict, Witness, views};

mod converge;
#[cfg(test)]
mod tests;

const PLAIN: &str = "bad patterns of causal consistency (Bouajjani et al. 2017)";
const CONVERGENT: &str = "bad patterns of causal convergence (Bouajjani et al. 2017)";

/// Checks a history of reads and writes against [`Model::Causal`], [`Model::CausalConvergence`] or
/// [`Model::CausalMemory`].
///
/// The witness for causal convergence is a total order of all operations that respects the causal order. Each
/// read returns the write to its key that comes last in this order among the writes in its causal past.
///
/// # Errors
/// Returns [`Error::UnknownKind`] for operations other than reads and writes, and [`Error::NotDefined`] for
/// other models.
pub fn check(history: &History, model: Model, budget: &Budget<'_>) -> Result<Verdict, Error> {
    match model {
        Model::Causal => check_run(history, model, PLAIN, budget, |run| check_plain(run, budget)),
        Model::CausalConvergence => {
            check_run(history, model, CONVERGENT, budget, |run| converge::converges(run, budget))
        }
        Model::CausalMemory => views::check(history, model, budget),
        _ => Err(Error::NotDefined {
            model,
            what: "the causal checker".to_owned(),
            hint: "it supports causal, causal-convergence and causal-memory".to_owned(),
        }),
    }
}

fn check_plain(run: &Run<'_>, budget: &Budget<'_>) -> Finding {
    let position = match order::causal(run) {
        Ok(position) => position,
        Err(cycle) => return Some(Err(Box::new(order::cyclic(run, &cycle)))),
    };
    let next_writes = NextWrites::of(run, &run.by_position(&position));
    if next_writes.explains_all(run, &position) {
        return Some(Ok(Witness::Absence));
    }
    let links = causal_links(run);
    let order = Order { run, links: &links, position: &position, pushes: None, next_writes: &next_writes };
    match order.hidden(|op| sources(run, op), budget)? {
        Ok(_) => Some(Ok(Witness::Absence)),
        Err(read) => Some(Err(Box::new(overwritten(&order, read)))),
    }
}

/// Returns the write that `op` reads from, as a slice of one element. The slice is empty unless `op` is a
/// read with a known source.
fn sources<'r>(run: &'r Run<'_>, op: u32) -> &'r [u32] {
    if run.is_known_read(op) { std::slice::from_ref(&run.source[op as usize]) } else { &[] }
}

/// Builds the violation for a read whose source was overwritten in its causal past.
fn overwritten(order: &Order<'_>, read: u32) -> Flaw {
    let run = order.run;
    let source = run.source[read as usize];
    let Some(Proof { over, to_read, to_over }) = order.prove(read, source) else { return Flaw::default() };
    let mut culprits = vec![read, over];
    culprits.extend(to_over.iter().chain(&to_read));
    let through = |path: &[u32]| {
        let words: Vec<String> = path.iter().map(|op| run.describe(*op)).collect();
        words.join("; ")
    };
    let (anomaly, reason) = if source == INITIAL {
        let reason = format!(
            "{} returns the initial value, but {} causally precedes it: {}; {}.",
            run.describe(read),
            run.describe(over),
            through(&to_read),
            run.describe(read)
        );
        ("stale read of the initial value", reason)
    } else {
        culprits.push(source);
        let reason = format!(
            "{} returns a value that was overwritten in its causal past: {} comes after {} (via {}) and \
             before the read (via {}).",
            run.describe(read),
            run.describe(over),
            run.describe(source),
            through(&to_over),
            through(&to_read),
        );
        ("stale read", reason)
    };
    let mut cycle: Vec<u32> = to_over;
    cycle.extend(&to_read);
    cycle.push(read);
    cycle.dedup();
    Flaw {
        anomaly: anomaly.to_owned(),
        reason,
        culprits: rows(run, &culprits),
        cycle: cycle.windows(2).map(|pair| edge(run, pair[0], pair[1])).collect(),
        ..Flaw::default()
    }
}

/// Returns the rows of `ops` without duplicates.
fn rows(run: &Run<'_>, ops: &[u32]) -> Vec<u32> {
    let mut rows: Vec<u32> = Vec::with_capacity(ops.len());
    for op in ops {
        let row = run.rows[*op as usize];
        if !rows.contains(&row) {
            rows.push(row);
        }
    }
    rows
}
