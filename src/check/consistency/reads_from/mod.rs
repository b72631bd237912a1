//! The reads-from relation, on which the checkers for histories of plain reads and writes are built.
//!
//! A [`Run`] is a history without the operations that no model constrains (failed operations and reads
//! without a response). Its operations are numbered session by session, so that session order is numeric
//! order. If a value was written once, the write that a read returned is known. If it was written several
//! times, [`check_run`] tries all candidates depth first.
use distlab_sim::parallel::in_pool;
use rayon::prelude::*;

use self::build::Ambiguities;
pub(crate) use self::build::Reads;
pub(crate) use self::run::{INITIAL, NONE, Run, UNKNOWN};
use super::{Budget, Error, Flaw, History, Model, Verdict, Witness};

pub(crate) mod build;
pub(crate) mod hidden;
pub(crate) mod local_search;
pub(crate) mod order;
pub(crate) mod past;
pub(crate) mod points;
mod run;
#[cfg(test)]
pub(crate) mod testing;

/// The result of checking a `Run`: a witness or a violation, or `None` if the budget ran out.
pub(crate) type Finding = Option<Result<Witness, Box<Flaw>>>;

/// Checks a history of reads and writes with `check`, a checker that needs the reads-from relation.
///
/// If every value that is read was written at most once to its key, this takes O(n log n) plus one call of
/// `check`. Otherwise `check` also receives runs in which some reads have the source [`UNKNOWN`]. It must
/// ignore those reads, and must be monotonic: resolving a read never removes a violation. The number of calls
/// can be exponential in the number of ambiguous reads.
pub(crate) fn check_run(
    history: &History,
    model: Model,
    algorithm: &str,
    budget: &Budget<'_>,
    check: impl Fn(&Run<'_>) -> Finding,
) -> Result<Verdict, Error> {
    let Reads { mut run, ambiguities } = match Reads::of(history, model)? {
        Ok(reads) => reads,
        Err(flaw) => return Ok(Verdict::fails(model, algorithm, flaw).after(1)),
    };
    let mut search = Search { ambiguities: &ambiguities, budget, check: &check, model, algorithm, states: 0 };
    Ok(search.run(&mut run))
}

/// Calls `task` for each of `sessions`, in parallel if the run is long. `tools` creates the scratch state of
/// a worker. Returns the results in the order of `sessions`.
pub(crate) fn for_each_session<S, T: Send>(
    run: &Run<'_>,
    sessions: &[usize],
    tools: impl Fn() -> S + Sync + Send,
    task: impl Fn(&mut S, usize) -> T + Sync + Send,
) -> Vec<T> {
    if run.len() < 1 << 13 {
        let mut tools = tools();
        return sessions.iter().map(|session| task(&mut tools, *session)).collect();
    }
    in_pool(|| sessions.par_iter().map_init(tools, |tools, session| task(tools, *session)).collect())
}

struct Search<'a, C> {
    ambiguities: &'a Ambiguities,
    budget: &'a Budget<'a>,
    check: &'a C,
    model: Model,
    algorithm: &'a str,
    states: u64,
}

impl<C: Fn(&Run<'_>) -> Finding> Search<'_, C> {
    fn run(&mut self, run: &mut Run<'_>) -> Verdict {
        let known = self.check_once(run);
        let Some(Ok(witness)) = known else { return self.verdict(known) };
        if self.ambiguities.reads.is_empty() {
            return self.verdict(Some(Ok(witness)));
        }
        let guesses: Vec<Vec<u32>> =
            self.ambiguities.reads.iter().map(|read| self.ambiguities.guesses(run, *read)).collect();
        for (read, guesses) in self.ambiguities.reads.iter().zip(&guesses) {
            run.source[read.op as usize] = guesses[0];
        }
        let likely = self.check_once(run);
        if !matches!(likely, Some(Err(_))) {
            return self.verdict(likely);
        }
        for read in &self.ambiguities.reads {
            run.source[read.op as usize] = UNKNOWN;
        }
        let finding = self.descend(run, &guesses);
        self.verdict(finding)
    }

    /// Assigns sources to the ambiguous reads depth first, in time order. Backtracks as soon as a partial
    /// assignment has a violation.
    fn descend(&mut self, run: &mut Run<'_>, guesses: &[Vec<u32>]) -> Finding {
        let reads = &self.ambiguities.reads;
        let mut tried = vec![0];
        let mut first_flaw: Option<Box<Flaw>> = None;
        let mut culprits: Vec<u32> = Vec::new();
        while let Some(next) = tried.last_mut() {
            let depth_index = *next;
            *next += 1;
            let depth = tried.len() - 1;
            let op = reads[depth].op as usize;
            let Some(guess) = guesses[depth].get(depth_index) else {
                run.source[op] = UNKNOWN;
                culprits.push(run.rows[op]);
                tried.pop();
                continue;
            };
            run.source[op] = *guess;
            match self.check_once(run)? {
                Ok(witness) if tried.len() == reads.len() => return Some(Ok(witness)),
                Ok(_) => tried.push(0),
                Err(flaw) => {
                    culprits.extend(&flaw.culprits);
                    first_flaw.get_or_insert(flaw);
                }
            }
        }
        let mut flaw = first_flaw?;
        culprits.extend(&flaw.culprits);
        culprits.sort_unstable();
        culprits.dedup();
        culprits.retain(|row| !flaw.culprits.contains(row));
        flaw.culprits.extend(culprits);
        flaw.reason = format!(
            "Some reads have more than one possible source, and every way to match reads with writes \
             violates the model. For example: {}",
            flaw.reason
        );
        Some(Err(flaw))
    }

    fn check_once(&mut self, run: &Run<'_>) -> Finding {
        if self.states >= self.budget.states || (self.states > 0 && (self.budget.stop)()) {
            return None;
        }
        self.states += 1;
        (self.check)(run)
    }

    fn verdict(&self, finding: Finding) -> Verdict {
        match finding {
            Some(Ok(witness)) => Verdict::holds(self.model, self.algorithm, witness),
            Some(Err(flaw)) => Verdict::fails(self.model, self.algorithm, *flaw),
            None => Verdict::unknown(self.model, self.algorithm),
        }
        .after(self.states)
    }
}
