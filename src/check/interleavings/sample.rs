//! Random schedules, for programs with too many interleavings to try them all.
//!
//! The uniform scheduler picks each enabled step with equal probability. The priority scheduler (PCT) runs
//! the goroutine with the highest priority as long as it can, and lowers that goroutine's priority at a few
//! random steps. This gives a guaranteed minimum probability of finding any bug that needs `d` ordering
//! constraints (Burckhardt, Kothari, Musuvathi and Nagarakatte 2010).

use distlab_go::runtime::{Error, Host, Program, State, Step};
use distlab_sim::{Fingerprint, SortedMap};

use super::findings::{FindingLists, Findings, Outcome};
use super::schedule::Schedule;

/// The random scheduler that picks each step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scheduler {
    /// Picks uniformly among the enabled steps.
    Plain,
    /// Probabilistic concurrency testing (PCT) with this bug depth `d`, which makes `d - 1` priority changes.
    Priorities(u32),
}

/// The result of sampling schedules.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sampled {
    /// The outcomes, races, deadlocks and leaks that were found.
    pub shown: FindingLists,
    /// Number of schedules that led to each outcome, in the order of `shown.outcomes`.
    pub counts: Vec<u64>,
    /// Number of schedules that were tried.
    pub orders: u64,
    /// Number of schedules that were abandoned at the length limit.
    pub unfinished: u64,
    /// Length of the longest schedule, in steps.
    pub longest: u64,
}

/// The random stream of one schedule, derived from the seed and the schedule's number.
struct Rng(u64, u64);

impl Rng {
    fn below(&mut self, n: usize) -> usize {
        self.1 += 1;
        ((u128::from(Fingerprint::of(&(self.0, self.1))) * n as u128) >> 64) as usize
    }
}

/// Runs `orders` random schedules of at most `length` steps each. `watch` is called with the number of each
/// schedule before it runs, and stops the sampling by returning `false`.
///
/// # Errors
/// Returns the runtime error and the schedule that leads to it.
#[allow(clippy::too_many_arguments)]
pub fn sample(
    program: &Program,
    start: &State,
    host: &mut dyn Host,
    scheduler: Scheduler,
    seed: u64,
    orders: u64,
    length: u64,
    watch: &mut dyn FnMut(u64) -> bool,
) -> Result<Sampled, (Error, Vec<Step>)> {
    let mut findings = Findings::default();
    let mut counts: SortedMap<Outcome, u64> = SortedMap::new();
    let (mut unfinished, mut longest, mut made) = (0, 0, 0);
    for number in 0..orders {
        if !watch(number) {
            break;
        }
        let rng = Rng(Fingerprint::of(&(seed, number)), 0);
        let mut walk = Walk {
            state: start.clone(),
            schedule: Schedule::default(),
            rng,
            priorities: SortedMap::new(),
            low: 0,
        };
        let ended = walk.go(program, host, scheduler, (longest, length), &mut findings);
        let ended = ended.map_err(|error| (error, walk.schedule.steps()))?;
        made += 1;
        longest = longest.max(walk.schedule.len().into());
        match ended {
            Some(outcome) => *counts.entry(outcome).or_default() += 1,
            None => unfinished += 1,
        }
    }
    Ok(Sampled {
        shown: findings.show(),
        counts: counts.into_values().collect(),
        orders: made,
        unfinished,
        longest,
    })
}

struct Walk {
    state: State,
    schedule: Schedule,
    rng: Rng,
    /// The priority of each goroutine. `low` is the lowest priority assigned by a priority change.
    priorities: SortedMap<u32, i64>,
    low: i64,
}

impl Walk {
    /// Runs the program to its end and returns the outcome, or `None` if it exceeds the length limit.
    fn go(
        &mut self,
        program: &Program,
        host: &mut dyn Host,
        scheduler: Scheduler,
        (known, length): (u64, u64),
        findings: &mut Findings,
    ) -> Result<Option<Outcome>, Error> {
        let changes: Vec<usize> = match scheduler {
            Scheduler::Plain => Vec::new(),
            Scheduler::Priorities(depth) => {
                (1..depth).map(|_| self.rng.below(known.max(20) as usize)).collect()
            }
        };
        for index in 0..length as usize {
            let steps = self.state.steps(program)?;
            if steps.is_empty() {
                return Ok(Some(findings.end(program, &self.state, &self.schedule)));
            }
            let step = match scheduler {
                Scheduler::Plain => steps[self.rng.below(steps.len())],
                Scheduler::Priorities(_) => self.highest(&steps, changes.contains(&index)),
            };
            let found = self.state.apply(program, host, step)?;
            self.schedule = self.schedule.and(step);
            findings.note(found, &self.schedule);
        }
        let steps = self.state.steps(program)?;
        Ok(if self.state.spins(program, &steps)? {
            Some(findings.spin(&self.state, &self.schedule))
        } else {
            None
        })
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
