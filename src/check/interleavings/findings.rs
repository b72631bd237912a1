//! The outcomes, races, deadlocks and leaks that a search has found, each with the shortest schedule for it.

use distlab_go::runtime::{AccessKind, Deadlock, End, Found, Leak, Program, Race, State, Step};
use distlab_sim::SortedMap;

use super::schedule::Schedule;

/// The output of a program and the way in which it terminated.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Outcome {
    /// The text that the program printed.
    pub printed: String,
    /// `exit`, `deadlock`, `livelock`, or the message with which Go terminates the program.
    pub ended: String,
}

impl Outcome {
    /// Returns the outcome of a terminal state.
    pub fn of(state: &State) -> Self {
        let ended = match &state.end {
            None if state.polls_network() => "hang".to_owned(),
            Some(End::Hang) => "hang".to_owned(),
            None | Some(End::Deadlock | End::DeadlockWithoutMain) => "deadlock".to_owned(),
            Some(End::Exit(0)) => "exit".to_owned(),
            Some(end) => end.message(),
        };
        Self { printed: state.output().to_owned(), ended }
    }
}

/// Identifies a data race independently of the schedule: the variable, and the kind, function and line of
/// both accesses.
type RaceKey = (String, [(AccessKind, String, u32); 2]);

/// Identifies a blocked goroutine: the object that it waits for, its function and its line.
type WaitKey = (String, String, u32);

/// Collects the findings of a search, without duplicates.
#[derive(Clone, Debug, Default)]
pub struct Findings {
    outcomes: SortedMap<Outcome, Schedule>,
    races: SortedMap<RaceKey, (Schedule, Race)>,
    deadlocks: SortedMap<Vec<WaitKey>, (Schedule, Deadlock)>,
    leaks: SortedMap<WaitKey, (Schedule, Leak)>,
}

/// The findings as lists, each with the schedule that leads to it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FindingLists {
    /// The possible outcomes of the program.
    pub outcomes: Vec<(Outcome, Vec<Step>)>,
    /// The data races.
    pub races: Vec<(Race, Vec<Step>)>,
    /// The cycles of goroutines that wait for each other's locks.
    pub deadlocks: Vec<(Deadlock, Vec<Step>)>,
    /// The leaked goroutines, which are still blocked when the program exits.
    pub leaks: Vec<(Leak, Vec<Step>)>,
}

/// Stores a finding, unless it is already known with a preferable schedule.
fn keep_shortest<K: Ord, V>(
    findings: &mut SortedMap<K, (Schedule, V)>,
    key: K,
    schedule: &Schedule,
    value: V,
) {
    if findings.get(&key).is_none_or(|known| schedule.is_before(&known.0)) {
        findings.insert(key, (schedule.clone(), value));
    }
}

impl Findings {
    /// Records the races and deadlocks that the last step of `schedule` revealed.
    pub fn note(&mut self, found: Found, schedule: &Schedule) {
        for race in found.races {
            let mut sides = [&race.first, &race.second].map(|it| (it.manner, it.function.clone(), it.line));
            sides.sort();
            keep_shortest(&mut self.races, (race.variable.clone(), sides), schedule, race);
        }
        for deadlock in found.deadlocks {
            let mut key: Vec<_> =
                deadlock.members.iter().map(|it| (it.wants.clone(), it.function.clone(), it.line)).collect();
            key.sort();
            keep_shortest(&mut self.deadlocks, key, schedule, deadlock);
        }
    }

    /// Records a terminal state and its leaked goroutines, and returns its outcome.
    pub fn end(&mut self, program: &Program, state: &State, schedule: &Schedule) -> Outcome {
        let outcome = Outcome::of(state);
        if outcome.ended == "exit" {
            for leak in state.leaks(program) {
                keep_shortest(
                    &mut self.leaks,
                    (leak.waits.clone(), leak.function.clone(), leak.line),
                    schedule,
                    leak,
                );
            }
        }
        self.record_outcome(outcome, schedule)
    }

    /// Records a livelock, in which goroutines loop forever without changing the state, and returns its
    /// outcome.
    pub fn spin(&mut self, state: &State, schedule: &Schedule) -> Outcome {
        self.record_outcome(
            Outcome { printed: state.output().to_owned(), ended: "livelock".to_owned() },
            schedule,
        )
    }

    fn record_outcome(&mut self, outcome: Outcome, schedule: &Schedule) -> Outcome {
        if self.outcomes.get(&outcome).is_none_or(|known| schedule.is_before(known)) {
            self.outcomes.insert(outcome.clone(), schedule.clone());
        }
        outcome
    }

    /// Returns the number of distinct outcomes so far.
    pub fn outcomes(&self) -> usize {
        self.outcomes.len()
    }

    /// Returns `true` if `outcome` has been found.
    pub fn has(&self, outcome: &Outcome) -> bool {
        self.outcomes.contains_key(outcome)
    }

    /// Converts the findings to lists with their schedules.
    pub fn show(self) -> FindingLists {
        fn list<K, V>(findings: SortedMap<K, (Schedule, V)>) -> Vec<(V, Vec<Step>)> {
            findings.into_values().map(|(schedule, it)| (it, schedule.steps())).collect()
        }
        FindingLists {
            outcomes: self.outcomes.into_iter().map(|(it, schedule)| (it, schedule.steps())).collect(),
            races: list(self.races),
            deadlocks: list(self.deadlocks),
            leaks: list(self.leaks),
        }
    }
}
