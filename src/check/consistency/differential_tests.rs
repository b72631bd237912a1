//! Differential tests of the linearizability and sequential consistency checkers against a brute-force
//! search, for every built-in specification. Also tests that a hard object does not hide a violation in
//! another object.
use std::cell::Cell;

use distlab_sim::{Outcome, Value};
use indexmap::IndexSet;
use rustc_hash::FxBuildHasher;

use super::arbitrary::{Rng, Shape, cases};
use super::history::{Builder, Kind, NULL};
use super::spec::{SpecError, naive};
use super::*;

const MODELS: [Model; 2] = [Model::Linearizable, Model::Sequential];

/// A user-defined specification that wraps the naive reference implementation, with no optimizations.
struct ReferenceMachine<'a> {
    history: &'a History,
    spec: &'a Spec,
    states: IndexSet<naive::State, FxBuildHasher>,
    steps: Cell<u64>,
}

impl Machine for ReferenceMachine<'_> {
    fn initial(&mut self, _: u32) -> Result<u32, SpecError> {
        Ok(self.states.insert_full(naive::State::new()).0 as u32)
    }
    fn step(&mut self, state: u32, row: u32) -> Result<Option<u32>, SpecError> {
        self.steps.set(self.steps.get() + 1);
        let next = naive::apply(self.history, self.spec, &self.states[state as usize], row as usize);
        Ok(next.map(|next| self.states.insert_full(next).0 as u32))
    }
    fn show(&self, state: u32) -> String {
        format!("{:?}", self.states[state as usize])
    }
}

fn before(model: Model, history: &History) -> impl Fn(usize, usize) -> bool + '_ {
    move |one, other| match model {
        Model::Linearizable => history.precedes(one, other),
        _ => history.process[one] == history.process[other] && history.invoked[one] < history.invoked[other],
    }
}

#[test]
fn every_specification_agrees_with_its_definition_at_every_model() {
    let runs = cases(1_500).max(600);
    for (number, (spec, kinds)) in naive::catalogue().into_iter().enumerate() {
        let mut held = [0; MODELS.len()];
        for seed in 0..runs {
            let mut rng = Rng::new(1_000_000 * (number as u64 + 1) + seed);
            let shape = Shape {
                processes: 2 + rng.below(3),
                operations: 3 + rng.below(4) as usize,
                keys: 1 + rng.below(2),
                values: rng.below(4),
                bad_reads: [0, 10, 30][rng.below(3) as usize],
                unknown: [0, 30][rng.below(2) as usize],
            };
            let mut history = naive::random(&mut rng, &spec, kinds, shape);
            if seed % 3 == 0 {
                history = history.coarser(2 + rng.below(4) as u32);
            }
            for (at, model) in MODELS.into_iter().enumerate() {
                let want = naive::exists_order(&history, &spec, &before(model, &history));
                held[at] += u64::from(want);
                let ok = |objects: &mut checker::Objects| {
                    checker::check(&history, model, objects, &Budget::default())
                        .expect("the history is valid")
                        .ok
                };
                let context =
                    |how: &str| format!("{number}: {spec:?}, seed {seed}, {model}, {how}: {history:?}");
                assert_eq!(
                    ok(&mut checker::Objects::Spec(spec.clone())),
                    Some(want),
                    "{}",
                    context("built in")
                );
                // Failed operations are not passed to a user-defined specification, although their results
                // may constrain the state. The verdicts could therefore differ.
                if history.status.contains(&Outcome::Fail) {
                    continue;
                }
                let (states, steps) = (IndexSet::default(), Cell::new(0));
                let mut own = ReferenceMachine { history: &history, spec: &spec, states, steps };
                assert_eq!(
                    ok(&mut checker::Objects::Own(&mut own)),
                    Some(want),
                    "{}",
                    context("user-defined")
                );
            }
        }
        assert!(
            held.iter().all(|held| *held > runs / 6 && *held < runs),
            "{spec:?}: {held:?} of {runs} hold"
        );
        assert!(held[0] < held[1], "{spec:?}: no history is sequential without being linearizable");
    }
}

/// Returns a history of two counters. Both are read incorrectly, but only one of the violations is cheap to
/// find.
fn hard_and_easy() -> History {
    let mut builder = Builder::default();
    let [hard, easy] = ["a", "b"].map(|key| builder.value(key.into()));
    for client in 0..18 {
        let process = builder.process(&format!("c{client}"));
        let by = builder.value(Value::Int(1 << client));
        builder.push(process, Kind::ADD, hard, by, NULL, Outcome::Ok, 0, Some(100 + client));
    }
    let reader = builder.process("reader");
    let wrong = builder.value(Value::Int(1 << 30));
    builder.push(reader, Kind::READ, hard, NULL, wrong, Outcome::Ok, 50, Some(90));
    let other = builder.process("other");
    let one = builder.value(Value::Int(1));
    builder.push(other, Kind::ADD, easy, one, NULL, Outcome::Ok, 200, Some(201));
    builder.push(other, Kind::READ, easy, NULL, wrong, Outcome::Ok, 202, Some(203));
    builder.finish().expect("well formed")
}

#[test]
fn violation_in_one_object_is_found_however_hard_the_others_are() {
    let history = hard_and_easy();
    for model in MODELS {
        for states in [u64::MAX, 300] {
            let budget = Budget { states, ..Budget::default() };
            let verdict =
                checker::check(&history, model, &mut checker::Objects::Spec(Spec::Counter), &budget);
            let verdict = verdict.expect("the history is valid");
            assert_eq!(verdict.ok, Some(false), "{model}: {verdict:?}");
            assert!(verdict.states < 10_000, "{model}: {} states", verdict.states);
            let flaw = verdict.flaw.expect("it fails");
            assert!(flaw.culprits.contains(&20), "{model}: {flaw:?}");
        }
    }
}
