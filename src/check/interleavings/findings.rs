//! What was found on the way, each with the shortest way to it.

use distlab_go::runtime::{Deadlock, End, Found, Leak, Manner, Program, Race, State, Step};
use distlab_sim::SortedMap;

use super::way::Way;

/// What a program has printed, and how it has ended.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Outcome {
    /// What it has printed.
    pub printed: String,
    /// `exit`, `deadlock`, `livelock`, or what Go prints at the end.
    pub ended: String,
}

impl Outcome {
    /// Of a state in which nothing more can happen.
    pub fn of(state: &State) -> Self {
        let ended = match &state.end {
            None | Some(End::Deadlock | End::DeadlockWithoutMain) => "deadlock".to_owned(),
            Some(End::Exit(0)) => "exit".to_owned(),
            Some(end) => end.message(),
        };
        Self { printed: state.output().to_owned(), ended }
    }
}

/// Something that is wrong with a program, by what is the same in all orders in which it shows.
type Places = (String, [(Manner, String, u32); 2]);

/// What somebody waits for, in which function and line.
type Place = (String, String, u32);

/// All that was found.
#[derive(Clone, Debug, Default)]
pub struct Findings {
    outcomes: SortedMap<Outcome, Way>,
    races: SortedMap<Places, (Way, Race)>,
    deadlocks: SortedMap<Vec<Place>, (Way, Deadlock)>,
    leaks: SortedMap<Place, (Way, Leak)>,
}

/// The same as lists, with the steps that lead to each.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Shown {
    /// What the program can print, and how it can end.
    pub outcomes: Vec<(Outcome, Vec<Step>)>,
    /// Its races.
    pub races: Vec<(Race, Vec<Step>)>,
    /// Goroutines that can come to wait for each other's locks.
    pub deadlocks: Vec<(Deadlock, Vec<Step>)>,
    /// Goroutines that can be left waiting for ever.
    pub leaks: Vec<(Leak, Vec<Step>)>,
}

/// Keeps the better way to something.
fn keep<K: Ord, V>(them: &mut SortedMap<K, (Way, V)>, key: K, way: &Way, value: V) {
    if them.get(&key).is_none_or(|known| way.is_before(&known.0)) {
        them.insert(key, (way.clone(), value));
    }
}

impl Findings {
    /// What a step has shown.
    pub fn note(&mut self, found: Found, way: &Way) {
        for race in found.races {
            let mut sides = [&race.first, &race.second].map(|it| (it.manner, it.function.clone(), it.line));
            sides.sort();
            keep(&mut self.races, (race.variable.clone(), sides), way, race);
        }
        for deadlock in found.deadlocks {
            let mut key: Vec<_> =
                deadlock.members.iter().map(|it| (it.wants.clone(), it.function.clone(), it.line)).collect();
            key.sort();
            keep(&mut self.deadlocks, key, way, deadlock);
        }
    }

    /// A state in which nothing more can happen; what came of it.
    pub fn end(&mut self, program: &Program, state: &State, way: &Way) -> Outcome {
        let outcome = Outcome::of(state);
        if outcome.ended == "exit" {
            for leak in state.leaks(program) {
                keep(&mut self.leaks, (leak.waits.clone(), leak.function.clone(), leak.line), way, leak);
            }
        }
        self.come_to(outcome, way)
    }

    /// A state in which goroutines go round for ever, and nothing changes any more.
    pub fn spin(&mut self, state: &State, way: &Way) -> Outcome {
        self.come_to(Outcome { printed: state.output().to_owned(), ended: "livelock".to_owned() }, way)
    }

    fn come_to(&mut self, outcome: Outcome, way: &Way) -> Outcome {
        if self.outcomes.get(&outcome).is_none_or(|known| way.is_before(known)) {
            self.outcomes.insert(outcome.clone(), way.clone());
        }
        outcome
    }

    /// How many outcomes there are so far.
    pub fn outcomes(&self) -> usize {
        self.outcomes.len()
    }

    /// Whether there is this outcome.
    pub fn has(&self, outcome: &Outcome) -> bool {
        self.outcomes.contains_key(outcome)
    }

    /// Everything with its steps.
    pub fn show(self) -> Shown {
        fn list<K, V>(them: SortedMap<K, (Way, V)>) -> Vec<(V, Vec<Step>)> {
            them.into_values().map(|(way, it)| (it, way.steps())).collect()
        }
        Shown {
            outcomes: self.outcomes.into_iter().map(|(it, way)| (it, way.steps())).collect(),
            races: list(self.races),
            deadlocks: list(self.deadlocks),
            leaks: list(self.leaks),
        }
    }
}
