//! Small random graphs as models, and a comparable summary of a report.
use std::hash::Hasher;

use distlab_sim::Fingerprint;

use crate::explore::*;

/// A seeded random number generator.
pub struct Rng(u64, u64);

impl Rng {
    pub fn new(seed: u64) -> Self {
        Self(seed, 0)
    }
    pub fn below(&mut self, n: u64) -> u64 {
        self.1 += 1;
        Fingerprint::of(&(self.0, self.1)) % n
    }
    pub fn one_in(&mut self, n: u64) -> bool {
        self.below(n) == 0
    }
}

/// An action: its index in its state, its kind, its fairness class and its successor.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Edge {
    pub number: u32,
    pub kind: u32,
    pub class: Option<u64>,
    pub to: Option<u32>,
    pub fails: bool,
}

/// A model given as an explicit graph, with a table of the states in which each property holds.
#[derive(Clone, Debug)]
pub struct GraphModel {
    pub initial: Vec<u32>,
    pub arrows: Vec<Vec<Edge>>,
    pub properties: Vec<Property>,
    pub holds: Vec<Vec<bool>>,
    /// States in which listing the actions fails.
    pub failing_states: Vec<u32>,
    /// The `(property, state)` pairs for which evaluating the property fails.
    pub failing_properties: Vec<(usize, u32)>,
}

impl GraphModel {
    /// Generates a random model with up to `max_states` states.
    pub fn random(seed: u64, max_states: u64, claims: &[Claim]) -> Self {
        let mut rng = Rng::new(seed);
        let states = 1 + rng.below(max_states);
        let degree = 1 + rng.below(3);
        let faulty = rng.one_in(4);
        let initial = (0..1 + rng.below(3)).map(|_| rng.below(states) as u32).collect();
        let arrow = |rng: &mut Rng, number| Edge {
            number,
            kind: rng.below(4) as u32,
            class: (!rng.one_in(4)).then(|| rng.below(3)),
            to: (!rng.one_in(6)).then(|| rng.below(states) as u32),
            fails: faulty && rng.one_in(40),
        };
        let arrows = (0..states)
            .map(|_| (0..rng.below(2 * degree + 1)).map(|it| arrow(&mut rng, it as u32)).collect())
            .collect();
        let name = |(number, claim): (usize, &Claim)| Property { name: number.to_string(), claim: *claim };
        let rare = [1, 2, 8, 30][rng.below(4) as usize];
        let mut holds = |claim: &Claim| {
            (0..states).map(|_| (*claim == Claim::Always) != rng.one_in(rare + 1)).collect::<Vec<bool>>()
        };
        let holds = claims.iter().map(&mut holds).collect();
        let mut some = |n| if faulty { (0..rng.below(n)).collect::<Vec<u64>>() } else { vec![] };
        let (failing_states, failing_properties) = (some(2), some(3));
        Self {
            initial,
            arrows,
            properties: claims.iter().enumerate().map(name).collect(),
            holds,
            failing_states: failing_states.iter().map(|_| rng.below(states) as u32).collect(),
            failing_properties: failing_properties
                .iter()
                .map(|_| (rng.below(1 + claims.len() as u64) as usize, rng.below(states) as u32))
                .collect(),
        }
    }
}

impl Model for GraphModel {
    type State = u32;
    type Action = Edge;
    type Error = &'static str;

    fn initial(&self) -> Result<Vec<u32>, Self::Error> {
        Ok(self.initial.clone())
    }
    fn actions(&self, state: &u32, actions: &mut Vec<Edge>) -> Result<(), Self::Error> {
        if self.failing_states.contains(state) {
            return Err("broken");
        }
        actions.extend_from_slice(&self.arrows[*state as usize]);
        Ok(())
    }
    fn next(&self, _: &u32, action: &Edge) -> Result<Option<u32>, Self::Error> {
        if action.fails { Err("fails") } else { Ok(action.to) }
    }
    fn fingerprint(&self, state: &u32, lane: u64) -> u64 {
        let mut hasher = Fingerprint::new(lane);
        hasher.write_u32(*state);
        hasher.finish()
    }
    fn kind(&self, action: &Edge) -> u32 {
        action.kind
    }
    fn kind_name(&self, kind: u32) -> String {
        format!("kind {kind}")
    }
    fn fairness(&self, _: &u32, action: &Edge) -> Option<u64> {
        action.class
    }
    fn properties(&self) -> &[Property] {
        &self.properties
    }
    fn holds(&self, property: usize, state: &u32) -> Result<bool, Self::Error> {
        if self.failing_properties.contains(&(property, *state)) {
            return Err("unclear");
        }
        Ok(self.holds[property][*state as usize])
    }
    fn heap_bytes(&self, state: &u32) -> usize {
        *state as usize * 10
    }
}

/// A counterexample in comparable form.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Trace<S, A> {
    pub property: Option<usize>,
    pub states: Vec<S>,
    pub actions: Vec<A>,
    pub lasso: Option<usize>,
    pub closing: Option<A>,
}

/// A state graph in comparable form: its states, the number of initial states, and its edges.
type Shown<S, A> = (Vec<S>, usize, Vec<(u32, u32, A)>);

/// The contents of a report in comparable form.
#[derive(Clone, Debug, PartialEq)]
pub struct Summary<S, A> {
    pub distinct: u64,
    pub generated: u64,
    pub depth: u32,
    pub levels: Vec<Level>,
    pub terminal: u64,
    pub coverage: Vec<(String, u64, u64)>,
    pub stopped: Option<Stopped>,
    pub outcomes: Vec<Outcome>,
    pub counterexamples: Vec<Trace<S, A>>,
    pub graph: Option<Shown<S, A>>,
    pub memory_bytes: u64,
}

/// A report's summary, or an error with the path to it.
pub type Summarized<S, A> = Result<Summary<S, A>, (&'static str, Vec<S>, Vec<A>)>;

pub fn summarize<M: Model<Error = &'static str>>(
    result: Result<Report<M>, Failed<M>>,
) -> Summarized<M::State, M::Action> {
    match result {
        Err(failed) => Err((failed.error, failed.states, failed.actions)),
        Ok(report) => Ok(Summary {
            distinct: report.distinct,
            generated: report.generated,
            depth: report.depth,
            levels: report.levels,
            terminal: report.terminal,
            coverage: report.coverage,
            stopped: report.stopped,
            outcomes: report.properties.iter().map(|(_, outcome)| *outcome).collect(),
            counterexamples: report
                .counterexamples
                .into_iter()
                .map(|it| Trace {
                    property: it.property,
                    states: it.states,
                    actions: it.actions,
                    lasso: it.lasso,
                    closing: it.closing,
                })
                .collect(),
            graph: report.graph.map(|graph| (graph.states, graph.initial, graph.edges)),
            memory_bytes: report.memory_bytes,
        }),
    }
}

pub fn explored<M: Model<Error = &'static str>>(
    model: &M,
    options: &Options,
) -> Summarized<M::State, M::Action> {
    summarize(explore(model, options, &mut |_| true))
}

/// Searches with the given batch sizes, which the tests set far below the defaults.
pub fn explored_in_batches<M: Model<Error = &'static str>>(
    model: &M,
    options: &Options,
    (block_len, blocks, chunks_per_thread): (usize, usize, usize),
) -> Summarized<M::State, M::Action> {
    summarize(explore_in_batches(
        model,
        options,
        breadth::Batch { block_len, blocks, chunks_per_thread },
        &mut |_| true,
    ))
}
