//! One random schedule, with the checks for hangs and leaks along it.

use distlab_go::runtime::{End, Error, Future, Host, Program, State, Step};
use distlab_sim::{Fingerprint, SortedMap};

use super::findings::{Findings, Outcome};
use super::sample::Scheduler;
use super::schedule::Schedule;
use distlab_check::explore::Rng;

/// Number of steps after which a walk is first checked for a hang. The interval then grows by a factor of 4.
const FIRST_CHECK: u64 = 256;
/// Maximum number of states that one check for a hang searches.
const MAX_CHECKED_STATES: u64 = 2_000;
/// Number of steps for which the other goroutines continue when `main` is about to exit.
pub(super) const STEPS_AT_EXIT: usize = 200;

/// The parameters of a walk.
#[derive(Clone, Copy)]
pub(super) struct WalkPlan {
    pub(super) scheduler: Scheduler,
    /// Maximum number of steps.
    pub(super) length: u64,
    /// Number of steps of the longest earlier walk, and of the longest one that ended.
    pub(super) longest: u64,
    pub(super) longest_finished: u64,
}

/// A random schedule and the state that it has reached.
pub(super) struct Walk<'a> {
    program: &'a Program,
    pub(super) state: State,
    pub(super) schedule: Schedule,
    /// The result of the last check for a hang.
    pub(super) future: Future,
    rng: Rng,
    /// The priority of each goroutine. `low` is the lowest priority assigned by a priority change.
    priorities: SortedMap<u32, i64>,
    low: i64,
}

impl<'a> Walk<'a> {
    /// Returns a walk that continues from `state`, to which `schedule` leads. `stream` selects its choices.
    pub(super) fn new(program: &'a Program, state: State, schedule: Schedule, stream: (u64, u64)) -> Self {
        let rng = Rng { seed: Fingerprint::of(&stream), drawn: 0 };
        Self {
            program,
            state,
            schedule,
            future: Future::default(),
            rng,
            priorities: SortedMap::new(),
            low: 0,
        }
    }

    /// Runs the program until it ends or hangs and returns the outcome, or `None` at the length limit.
    pub(super) fn go(
        &mut self,
        host: &mut dyn Host,
        plan: WalkPlan,
        findings: &mut Findings,
    ) -> Result<Option<Outcome>, Error> {
        let program = self.program;
        let changes: Vec<usize> = match plan.scheduler {
            Scheduler::Plain => Vec::new(),
            Scheduler::Priorities(depth) => {
                (1..depth).map(|_| self.rng.below(plan.longest.max(20) as usize)).collect()
            }
        };
        let mut check = FIRST_CHECK.max(2 * plan.longest_finished);
        for index in 0..=plan.length {
            let steps = self.state.steps(program)?;
            if steps.is_empty() {
                return Ok(Some(findings.end(program, &self.state, &self.schedule)));
            }
            if (index == check || index == plan.length) && !program.is_foreign() {
                check *= 4;
                let budget = index.clamp(FIRST_CHECK, MAX_CHECKED_STATES) as usize;
                self.future = self.state.look_ahead(program, host, budget);
                if self.future.hangs() {
                    self.record_leaks(findings);
                    return Ok(Some(findings.spin(&self.state, &self.schedule)));
                }
            }
            if index == plan.length {
                break;
            }
            let step = match plan.scheduler {
                Scheduler::Plain => steps[self.rng.below(steps.len())],
                Scheduler::Priorities(_) => self.highest(&steps, changes.contains(&(index as usize))),
            };
            let step = self.state.randomized(program, step, self.rng.below(u32::MAX as usize) as u32);
            if self.state.is_exit(program, step) && self.state.goroutines().count() > 1 {
                // The exit is taken anyway, so an error in this detour is not one of this schedule.
                let _ = self.delay_exit(host, step, findings);
            }
            self.take(host, step, findings)?;
        }
        self.record_leaks(findings);
        Ok(None)
    }

    fn take(&mut self, host: &mut dyn Host, step: Step, findings: &mut Findings) -> Result<(), Error> {
        let found = self.state.apply(self.program, host, step)?;
        self.schedule = self.schedule.and(step);
        findings.note(found, &self.schedule);
        Ok(())
    }

    fn record_leaks(&self, findings: &mut Findings) {
        let leaks = self.state.leaks_given(self.program, &self.future);
        findings.leaked(self.program, &self.state, leaks, &self.schedule);
    }

    /// Records the races and leaks of a schedule in which the other goroutines go on before `exit` is taken.
    fn delay_exit(&mut self, host: &mut dyn Host, exit: Step, findings: &mut Findings) -> Result<(), Error> {
        let program = self.program;
        let mut detour =
            Self::new(program, self.state.clone(), self.schedule.clone(), (self.rng.seed, self.rng.drawn));
        for _ in 0..STEPS_AT_EXIT {
            let mut steps = detour.state.steps(program)?;
            steps.retain(|it| *it != exit);
            if steps.is_empty() {
                break;
            }
            let step = steps[detour.rng.below(steps.len())];
            detour.take(host, step, findings)?;
        }
        if detour.state.end.is_none() {
            detour.take(host, exit, findings)?;
        }
        if detour.state.end == Some(End::Exit(0)) {
            let leaks = detour.state.leaks_after_exit(program, host, STEPS_AT_EXIT);
            findings.leaked(program, &detour.state, leaks, &detour.schedule);
        }
        Ok(())
    }

    fn highest(&mut self, steps: &[Step], changes: bool) -> Step {
        for step in steps {
            let priority = self.rng.below(1 << 30) as i64;
            self.priorities.entry(goroutine(*step)).or_insert(priority);
        }
        let first = steps
            .iter()
            .map(|it| goroutine(*it))
            .max_by_key(|it| self.priorities[it])
            .expect("there is a step");
        if changes {
            self.low -= 1;
            self.priorities.insert(first, self.low);
            return self.highest(steps, false);
        }
        let own: Vec<Step> = steps.iter().copied().filter(|it| goroutine(*it) == first).collect();
        own[self.rng.below(own.len())]
    }
}

/// Returns the number of the goroutine that takes `step`, or 0 for timers, which share one priority.
fn goroutine(step: Step) -> u32 {
    match step {
        Step::Go(number, _) => number,
        Step::Timer(_) => 0,
    }
}
