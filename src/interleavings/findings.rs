//! The outcomes, races, deadlocks and leaks that a search has found, each with the shortest schedule for it.

use distlab_go::runtime::{AccessKind, Deadlock, End, Found, Host, Leak, Program, Race, State, Step};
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
    /// Cycles that another goroutine may still dissolve with an unlock; see [`Self::confirm_deadlocks`].
    suspected: SortedMap<Vec<WaitKey>, (Schedule, Deadlock)>,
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
    /// The leaked goroutines, which are blocked forever while the program exits or runs on.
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

fn cycle_key(deadlock: &Deadlock) -> Vec<WaitKey> {
    let mut key: Vec<_> =
        deadlock.members.iter().map(|it| (it.wants.clone(), it.function.clone(), it.line)).collect();
    key.sort();
    key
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
            keep_shortest(&mut self.suspected, cycle_key(&deadlock), schedule, deadlock);
        }
    }

    /// Records a terminal state and its leaked goroutines, and returns its outcome.
    pub fn end(&mut self, program: &Program, state: &State, schedule: &Schedule) -> Outcome {
        let outcome = Outcome::of(state);
        match &*outcome.ended {
            "exit" => self.leaked(program, state, state.leaks(program), schedule),
            "deadlock" | "hang" => state.goroutines().for_each(|it| self.stuck(program, state, it, schedule)),
            _ => {}
        }
        self.record_outcome(outcome, schedule)
    }

    /// Records goroutines that are blocked forever after `schedule`, which leads to `state`.
    pub fn leaked(&mut self, program: &Program, state: &State, leaks: Vec<Leak>, schedule: &Schedule) {
        for leak in leaks {
            self.stuck(program, state, leak.goroutine, schedule);
            let key = (leak.waits.clone(), leak.function.clone(), leak.line);
            keep_shortest(&mut self.leaks, key, schedule, leak);
        }
    }

    /// Records the cycle, if any, of a goroutine that is blocked forever.
    fn stuck(&mut self, program: &Program, state: &State, goroutine: u32, schedule: &Schedule) {
        if !self.suspected.is_empty()
            && let Some(deadlock) = state.deadlock_of(program, goroutine)
        {
            keep_shortest(&mut self.deadlocks, cycle_key(&deadlock), schedule, deadlock);
        }
    }

    /// Records the suspected cycles as deadlocks unless they can dissolve. This checks the shortest schedule
    /// for each; a cycle that lasts only after another schedule is found where the program stops or hangs.
    pub fn confirm_deadlocks(&mut self, program: &Program, start: &State, host: &mut dyn Host) {
        for (key, (schedule, deadlock)) in std::mem::take(&mut self.suspected) {
            if schedule.follow(program, start, host).is_ok_and(|it| it.confirms(program, host, &deadlock)) {
                keep_shortest(&mut self.deadlocks, key, &schedule, deadlock);
            }
        }
    }

    /// Records a livelock, in which the program runs on and can never end, and returns its outcome.
    pub fn spin(&mut self, state: &State, schedule: &Schedule) -> Outcome {
        self.record_outcome(
            Outcome { printed: state.output().to_owned(), ended: "livelock".to_owned() },
            schedule,
        )
    }

    /// Returns `true` if some outcome is a livelock.
    pub(super) fn has_livelock(&self) -> bool {
        self.outcomes.keys().any(|it| it.ended == "livelock")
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

    /// Converts the findings to lists with their schedules. Cycles that were not checked count as deadlocks.
    pub fn show(mut self) -> FindingLists {
        for (key, (schedule, deadlock)) in self.suspected {
            keep_shortest(&mut self.deadlocks, key, &schedule, deadlock);
        }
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
