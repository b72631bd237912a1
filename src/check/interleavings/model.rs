//! A Go program as a [`Model`].
use std::sync::{Mutex, MutexGuard, PoisonError};

use distlab_go::runtime::{Error, Found, Host, NoHost, Program, State, Step};

use super::findings::{FindingLists, Findings, Outcome};
use super::schedule::Schedule;
use crate::explore::{Model, Options, Progress, Property, Stopped};

/// Maximum number of distinct outcomes.
const MAX_OUTCOMES: usize = 1_000_000;

/// The model: a program, its initial state, and the findings so far.
struct Goroutines<'a> {
    program: &'a Program,
    start: State,
    /// Executes the goroutines that are written in another language, such as Python.
    host: Option<Mutex<&'a mut (dyn Host + Send + 'a)>>,
    /// Maximum number of preemptions in a schedule; `None` for no bound.
    interruptions: Option<u32>,
    found: Mutex<Findings>,
}

/// A program state, and the schedule that reached it.
#[derive(Clone)]
struct Reached {
    state: State,
    schedule: Schedule,
    /// The goroutine that took the last step, and the number of preemptions so far. Both are 0 unless
    /// preemptions are bounded.
    last: u32,
    interrupted: u32,
}

/// The result of exploring a program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explored {
    /// The outcomes, races, deadlocks and leaks that were found.
    pub shown: FindingLists,
    /// Number of distinct states.
    pub distinct: u64,
    /// Number of generated states, including duplicates.
    pub generated: u64,
    /// Length in states of the longest path by which a state was first reached.
    pub depth: u32,
    /// The reason for stopping early; `None` if every interleaving was tried.
    pub stopped: Option<Stopped>,
}

/// A runtime error that aborted the search.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The error that the Go runtime returned.
    pub error: Error,
    /// The schedule that leads to the error.
    pub steps: Vec<Step>,
}

/// Visits every state that `program` can reach from `start`, with at most `interruptions` preemptions if
/// given.
///
/// # Errors
/// Fails if a goroutine loops forever without reaching a scheduling point, or if a resource limit is
/// exceeded.
pub fn explore<'a>(
    program: &'a Program,
    start: State,
    host: Option<&'a mut (dyn Host + Send + 'a)>,
    options: &Options,
    interruptions: Option<u32>,
    watch: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Explored, Failure> {
    let model =
        Goroutines { program, start, host: host.map(Mutex::new), interruptions, found: Mutex::default() };
    match crate::explore::explore(&model, options, watch) {
        Ok(report) => Ok(Explored {
            shown: model.found.into_inner().unwrap_or_else(PoisonError::into_inner).show(),
            distinct: report.distinct,
            generated: report.generated,
            depth: report.depth,
            stopped: report.stopped,
        }),
        Err(failed) => Err(Failure { error: failed.error, steps: failed.actions }),
    }
}

impl Goroutines<'_> {
    fn found(&self) -> MutexGuard<'_, Findings> {
        self.found.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn go(&self, state: &mut State, step: Step) -> Result<Found, Error> {
        match &self.host {
            None => state.apply(self.program, &mut NoHost, step),
            Some(host) => {
                state.apply(self.program, *host.lock().unwrap_or_else(PoisonError::into_inner), step)
            }
        }
    }
}

/// Returns the number of the goroutine that takes `step`, or 0 for a timer.
fn goroutine(step: Step) -> u32 {
    if let Step::Go(number, _) = step { number } else { 0 }
}

impl Model for Goroutines<'_> {
    type State = Reached;
    type Action = Step;
    type Error = Error;

    fn initial(&self) -> Result<Vec<Reached>, Error> {
        Ok(vec![Reached {
            state: self.start.clone(),
            schedule: Schedule::default(),
            last: 0,
            interrupted: 0,
        }])
    }

    fn actions(&self, it: &Reached, actions: &mut Vec<Step>) -> Result<(), Error> {
        let mut steps = it.state.steps(self.program)?;
        if steps.is_empty() {
            let mut found = self.found();
            found.end(self.program, &it.state, &it.schedule);
            if found.outcomes() > MAX_OUTCOMES {
                return Err(Error::Limit { what: "outcomes", most: MAX_OUTCOMES as u64 });
            }
        } else if it.state.spins(self.program, &steps)? {
            self.found().spin(&it.state, &it.schedule);
        }
        if self.interruptions == Some(it.interrupted) && steps.iter().any(|step| goroutine(*step) == it.last)
        {
            steps.retain(|step| goroutine(*step) == it.last);
        }
        actions.extend(steps);
        Ok(())
    }

    fn next(&self, it: &Reached, step: &Step) -> Result<Option<Reached>, Error> {
        let mut state = it.state.clone();
        let found = self.go(&mut state, *step)?;
        let schedule = it.schedule.and(*step);
        if !found.races.is_empty() || !found.deadlocks.is_empty() {
            self.found().note(found, &schedule);
        }
        let (mut last, mut interrupted) = (0, 0);
        if self.interruptions.is_some() {
            last = goroutine(*step);
            let was_runnable = || {
                it.state
                    .steps(self.program)
                    .is_ok_and(|steps| steps.iter().any(|step| goroutine(*step) == it.last))
            };
            interrupted = it.interrupted + u32::from(it.last != 0 && last != it.last && was_runnable());
        }
        Ok(Some(Reached { state, schedule, last, interrupted }))
    }

    fn fingerprint(&self, it: &Reached, lane: u64) -> u64 {
        let extra = u64::from(it.last) << 32 | u64::from(it.interrupted);
        it.state.fingerprint(self.program, lane) ^ extra.wrapping_mul(0x9E37_79B9_7F4A_7C15)
    }

    fn kind(&self, step: &Step) -> u32 {
        goroutine(*step).min(1)
    }

    fn kind_name(&self, kind: u32) -> String {
        ["timer", "step"][kind as usize].to_owned()
    }

    fn properties(&self) -> &[Property] {
        &[]
    }

    fn holds(&self, _: usize, _: &Reached) -> Result<bool, Error> {
        Ok(true)
    }

    fn heap_bytes(&self, it: &Reached) -> usize {
        it.state.heap_bytes() + 48
    }
}

/// Returns the outcome of `state` if it is terminal.
pub(super) fn outcome_of(program: &Program, state: &State) -> Result<Option<Outcome>, Error> {
    Ok(state.steps(program)?.is_empty().then(|| Outcome::of(state)))
}
