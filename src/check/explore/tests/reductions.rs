//! Tests that symmetry and partial-order reduction miss no violation, on models of identical, mostly
//! independent parts.
use std::hash::Hash;

use distlab_sim::Fingerprint;

use super::graph::{Rng, explored, explored_in_batches};
use crate::explore::*;

/// A transition of one state machine: its next local state and, if it accesses the shared variable, the value
/// that it requires and the value that it writes.
type Move = (u8, Option<(u8, u8)>);

/// A model of several copies ("parts") of one small state machine, which share one integer variable.
#[derive(Debug)]
struct Parts {
    /// The initial local state of each part.
    initial: Vec<u8>,
    /// The transitions from each local state.
    steps: Vec<Vec<Move>>,
    properties: Vec<Property>,
    /// For each property and each value of the shared variable: whether the property holds.
    holds: Vec<[bool; 3]>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Whole {
    parts: Vec<u8>,
    number: u8,
}

impl Parts {
    fn random(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let states = 2 + rng.below(3);
        let initial = (0..2 + rng.below(2)).map(|_| rng.below(states) as u8).collect();
        let mut step = |_: u64| {
            let shared = rng.one_in(3).then(|| (rng.below(3) as u8, rng.below(3) as u8));
            (rng.below(states) as u8, shared)
        };
        let steps = (0..states).map(|state| (0..(seed / 3 + state) % 3).map(&mut step).collect()).collect();
        let claims = [Property::always("always"), Property::sometimes("sometimes")];
        Self {
            initial,
            steps,
            holds: vec![[true, !rng.one_in(2), false], [false, rng.one_in(2), true]],
            properties: claims.to_vec(),
        }
    }

    /// Returns `true` if the local state `part` has transitions and none of them accesses the shared
    /// variable.
    fn is_local(&self, part: u8) -> bool {
        let steps = &self.steps[part as usize];
        !steps.is_empty() && steps.iter().all(|(_, shared)| shared.is_none())
    }
}

impl Model for Parts {
    type State = Whole;
    type Action = (usize, usize);
    type Error = &'static str;

    fn initial(&self) -> Result<Vec<Whole>, Self::Error> {
        Ok(vec![Whole { parts: self.initial.clone(), number: 0 }])
    }
    fn actions(&self, state: &Whole, actions: &mut Vec<(usize, usize)>) -> Result<(), Self::Error> {
        for (index, part) in state.parts.iter().enumerate() {
            let steps = self.steps[*part as usize].iter().enumerate();
            let may = |shared: &Option<(u8, u8)>| shared.is_none_or(|(before, _)| before == state.number);
            actions.extend(steps.filter(|(_, (_, shared))| may(shared)).map(|(which, _)| (index, which)));
        }
        Ok(())
    }
    fn next(&self, state: &Whole, &(index, which): &(usize, usize)) -> Result<Option<Whole>, Self::Error> {
        let mut next = state.clone();
        let (to, shared) = self.steps[state.parts[index] as usize][which];
        next.parts[index] = to;
        if let Some((_, after)) = shared {
            next.number = after;
        }
        Ok(Some(next))
    }
    fn fingerprint(&self, state: &Whole, lane: u64) -> u64 {
        Fingerprint::of(&(lane, state))
    }
    fn canonical(&self, state: &Whole, lane: u64) -> Result<u64, Self::Error> {
        let mut state = state.clone();
        state.parts.sort_unstable();
        Ok(self.fingerprint(&state, lane))
    }
    fn kind(&self, action: &(usize, usize)) -> u32 {
        action.1 as u32
    }
    fn kind_name(&self, kind: u32) -> String {
        kind.to_string()
    }
    fn reduce(&self, state: &Whole, actions: &mut Vec<(usize, usize)>) -> Result<bool, Self::Error> {
        let Some(index) = state.parts.iter().position(|part| self.is_local(*part)) else { return Ok(false) };
        actions.retain(|action| action.0 == index);
        Ok(true)
    }
    fn properties(&self) -> &[Property] {
        &self.properties
    }
    fn holds(&self, property: usize, state: &Whole) -> Result<bool, Self::Error> {
        Ok(self.holds[property][state.number as usize])
    }
}

#[test]
fn symmetry_and_reduction_miss_nothing() {
    let (mut fewer, mut refuted, mut cyclic) = ([0, 0], 0, 0);
    for seed in 0..1_500 {
        let model = Parts::random(seed);
        let strategy = if seed % 4 == 0 { Strategy::DepthFirst } else { Strategy::BreadthFirst };
        let options = Options { strategy, deadlock: true, all_counterexamples: true, ..Options::default() };
        let full = explored(&model, &options).unwrap();
        let verdict = |result: &super::graph::Summary<_, _>| {
            let deadlock = result.counterexamples.iter().any(|it| it.property.is_none());
            let fails = |it: &Outcome| matches!(it, Outcome::Fails(_));
            (deadlock, result.outcomes.iter().map(fails).collect::<Vec<bool>>())
        };
        refuted += full.counterexamples.len();
        for (symmetry, reduction) in [(true, false), (false, true), (true, true)] {
            let options = Options { symmetry, reduction, ..options };
            let result = explored(&model, &options).unwrap();
            let case = format!("seed {seed} symmetry {symmetry} reduction {reduction} {model:#?}");
            assert_eq!(verdict(&result), verdict(&full), "{case}");
            assert!(result.distinct <= full.distinct, "{case}");
            fewer[usize::from(reduction)] += u32::from(result.distinct < full.distinct);
            cyclic += u32::from(reduction && result.generated > result.distinct);
            for trace in &result.counterexamples {
                for (step, action) in trace.states.windows(2).zip(&trace.actions) {
                    assert_eq!(model.next(&step[0], action).unwrap().as_ref(), Some(&step[1]), "{case}");
                }
            }
            let by = explored_in_batches(&model, &Options { threads: 2, ..options }, (1, 2, 3)).unwrap();
            assert_eq!(by, result, "{case}");
        }
    }
    assert!(
        fewer[0] > 300 && fewer[1] > 300 && refuted > 500 && cyclic > 300,
        "{fewer:?} {refuted} {cyclic}"
    );
}

#[test]
fn reduction_does_not_postpone_an_action_forever_on_a_cycle() {
    // The first part cycles forever. Without the cycle proviso, the reduction would only ever schedule that
    // part.
    let model = Parts {
        initial: vec![0, 2],
        steps: vec![vec![(1, None)], vec![(0, None)], vec![(3, Some((0, 2)))], vec![]],
        holds: vec![[true, true, false]],
        properties: vec![Property::always("never two")],
    };
    for strategy in [Strategy::BreadthFirst, Strategy::DepthFirst] {
        let result = explored(&model, &Options { strategy, reduction: true, ..Options::default() }).unwrap();
        assert_eq!(result.outcomes, [Outcome::Fails(Some(0))]);
    }
}

#[test]
fn reductions_are_disabled_for_graphs_and_liveness() {
    let mut model = Parts::random(5);
    let options = Options { reduction: true, symmetry: true, ..Options::default() };
    let report = explore(&model, &Options { graph: true, ..options }, &mut |_| true).ok().unwrap();
    assert_eq!((report.reduction, report.symmetry), (false, true));
    model.properties[1] = Property::eventually("at last");
    let report = explore(&model, &options, &mut |_| true).ok().unwrap();
    assert_eq!((report.reduction, report.symmetry), (false, false));
}
