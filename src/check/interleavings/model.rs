//! A program as something that can be explored.
use std::sync::{Mutex, MutexGuard, PoisonError};

use distlab_go::runtime::{Error, Found, Host, Nobody, Program, State, Step};

use super::findings::{Findings, Outcome, Shown};
use super::way::Way;
use crate::explore::{Model, Options, Progress, Property, Stopped};

/// The most outcomes that are told apart.
const MOST_OUTCOMES: usize = 1_000_000;

/// A program, where it begins, and what was found on the way.
struct Goroutines<'a> {
    program: &'a Program,
    start: State,
    /// Whoever knows what goroutines do that are written outside.
    host: Option<Mutex<&'a mut (dyn Host + Send + 'a)>>,
    /// How often a goroutine may be interrupted that could go on.
    interruptions: Option<u32>,
    found: Mutex<Findings>,
}

/// A state, and how it was reached.
#[derive(Clone)]
struct Reached {
    state: State,
    way: Way,
    /// Who made the last step, and how often somebody was interrupted; told only if that matters.
    last: u32,
    interrupted: u32,
}

/// All that an exploration has found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explored {
    /// What the program can do.
    pub shown: Shown,
    /// Distinct states.
    pub distinct: u64,
    /// States generated, known ones too.
    pub generated: u64,
    /// The length of the longest of the shortest ways to a state, in states.
    pub depth: u32,
    /// Why it ended early; none: every order was tried.
    pub stopped: Option<Stopped>,
}

/// An exploration that could not go on, and the steps that lead there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// What went wrong.
    pub error: Error,
    /// The steps.
    pub steps: Vec<Step>,
}

/// Visits every state that a program can come to from `start`.
///
/// # Errors
/// If the program cannot go on somewhere: a goroutine goes round for ever without a step, or there is not enough of
/// something.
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
            None => state.go(self.program, &mut Nobody, step),
            Some(host) => state.go(self.program, *host.lock().unwrap_or_else(PoisonError::into_inner), step),
        }
    }
}

/// Whose step it is; 0: a timer's.
fn who(step: Step) -> u32 {
    if let Step::Go(number, _) = step { number } else { 0 }
}

impl Model for Goroutines<'_> {
    type State = Reached;
    type Action = Step;
    type Error = Error;

    fn initial(&self) -> Result<Vec<Reached>, Error> {
        Ok(vec![Reached { state: self.start.clone(), way: Way::default(), last: 0, interrupted: 0 }])
    }

    fn actions(&self, it: &Reached, actions: &mut Vec<Step>) -> Result<(), Error> {
        let mut steps = it.state.steps(self.program)?;
        if steps.is_empty() {
            let mut found = self.found();
            found.end(self.program, &it.state, &it.way);
            if found.outcomes() > MOST_OUTCOMES {
                return Err(Error::Limit { what: "outcomes", most: MOST_OUTCOMES as u64 });
            }
        } else if it.state.spins(self.program, &steps)? {
            self.found().spin(&it.state, &it.way);
        }
        if self.interruptions == Some(it.interrupted) && steps.iter().any(|step| who(*step) == it.last) {
            steps.retain(|step| who(*step) == it.last);
        }
        actions.extend(steps);
        Ok(())
    }

    fn next(&self, it: &Reached, step: &Step) -> Result<Option<Reached>, Error> {
        let mut state = it.state.clone();
        let found = self.go(&mut state, *step)?;
        let way = it.way.and(*step);
        if !found.races.is_empty() || !found.deadlocks.is_empty() {
            self.found().note(found, &way);
        }
        let (mut last, mut interrupted) = (0, 0);
        if self.interruptions.is_some() {
            last = who(*step);
            let could = || {
                it.state.steps(self.program).is_ok_and(|them| them.iter().any(|step| who(*step) == it.last))
            };
            interrupted = it.interrupted + u32::from(it.last != 0 && last != it.last && could());
        }
        Ok(Some(Reached { state, way, last, interrupted }))
    }

    fn fingerprint(&self, it: &Reached, lane: u64) -> u64 {
        let extra = u64::from(it.last) << 32 | u64::from(it.interrupted);
        it.state.fingerprint(self.program, lane) ^ extra.wrapping_mul(0x9E37_79B9_7F4A_7C15)
    }

    fn kind(&self, step: &Step) -> u32 {
        who(*step).min(1)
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

/// The outcome of a state, if it has one.
pub(super) fn outcome_of(program: &Program, state: &State) -> Result<Option<Outcome>, Error> {
    Ok(state.steps(program)?.is_empty().then(|| Outcome::of(state)))
}
