//! Compares liveness checking with a brute-force search through all subsets of states.
use super::agreement::check_path;
use super::graph::{GraphModel, Trace, explored, explored_in_batches};
use crate::explore::*;

/// Returns the fairness classes of the actions that are enabled in `state` and change it.
fn enabled(model: &GraphModel, state: u32) -> Vec<u64> {
    let changing = model.arrows[state as usize].iter().filter(|arrow| arrow.to.is_some_and(|to| to != state));
    changing.filter_map(|arrow| arrow.class).collect()
}

/// Returns the states reachable from `begin` through the states of `inside`. All three are bit sets.
fn reached(model: &GraphModel, begin: u32, inside: u32) -> u32 {
    let mut seen = begin;
    loop {
        let mut more = seen;
        for state in (0..32).filter(|state| seen >> state & 1 == 1) {
            for to in model.arrows[state as usize].iter().filter_map(|arrow| arrow.to) {
                more |= 1 << to & inside;
            }
        }
        if more == seen {
            return seen;
        }
        seen = more;
    }
}

/// Returns `true` if a fair behavior can cycle forever through exactly the states of `set`.
fn is_fair_cycle(model: &GraphModel, set: u32) -> bool {
    let members = || (0..32u32).filter(|state| set >> state & 1 == 1);
    let connected = members().all(|state| reached(model, 1 << state, set) == set);
    let arrows = || members().flat_map(|from| model.arrows[from as usize].iter().map(move |it| (from, it)));
    let taken = |class| {
        let inside = |to: u32| set >> to & 1 == 1;
        arrows().any(|(from, it)| it.class == Some(class) && it.to.is_some_and(|to| to != from && inside(to)))
    };
    connected
        && (0..4).all(|class| taken(class) || !members().all(|state| enabled(model, state).contains(&class)))
}

/// Returns `true` if some fair behavior never satisfies `property`, by trying all subsets of states.
fn avoidable(model: &GraphModel, property: usize) -> bool {
    let without = (0..model.arrows.len()).filter(|state| !model.holds[property][*state]);
    let without = without.fold(0u32, |set, state| set | 1 << state);
    let begin = model.initial.iter().fold(0u32, |set, state| set | 1 << state) & without;
    let seen = reached(model, begin, without);
    (1..1u32 << model.arrows.len()).any(|set| set & seen == set && is_fair_cycle(model, set))
}

/// Asserts that `trace` is a fair behavior that never satisfies its property.
fn check_lasso(model: &GraphModel, trace: &Trace<u32, super::graph::Edge>) {
    let property = trace.property.unwrap();
    check_path(model, &trace.states, &trace.actions);
    assert!(trace.states.iter().all(|state| !model.holds[property][*state as usize]));
    let begin = trace.lasso.expect("a liveness counterexample is a lasso");
    let round = &trace.states[begin..];
    match &trace.closing {
        None => assert_eq!(round.len(), 1),
        Some(closing) => {
            assert!(model.arrows[*trace.states.last().unwrap() as usize].contains(closing));
            assert_eq!(closing.to, Some(round[0]));
        }
    }
    let taken: Vec<_> =
        trace.actions[begin..].iter().chain(&trace.closing).filter_map(|it| it.class).collect();
    for class in 0..4 {
        let always = round.iter().all(|state| enabled(model, *state).contains(&class));
        assert!(!always || taken.contains(&class), "class {class} is always enabled but never taken");
    }
}

fn infallible_model(seed: u64, most: u64) -> GraphModel {
    let mut model = GraphModel::random(seed, most, &[Claim::Eventually, Claim::Always, Claim::Eventually]);
    (model.failing_states, model.failing_properties) = (vec![], vec![]);
    model.arrows.iter_mut().flatten().for_each(|arrow| arrow.fails = false);
    model.holds[1].fill(true);
    model
}

#[test]
fn liveness_check_agrees_with_brute_force() {
    let (mut fails, mut holds, mut rounds) = (0, 0, 0);
    for seed in 0..4_000 {
        let model = infallible_model(seed, 9);
        let strategy = if seed % 3 == 0 { Strategy::DepthFirst } else { Strategy::BreadthFirst };
        let result =
            explored(&model, &Options { strategy, graph: seed % 5 == 0, ..Options::default() }).unwrap();
        assert_eq!((result.stopped, result.outcomes[1]), (None, Outcome::Holds));
        for property in [0, 2] {
            let fails_here = matches!(result.outcomes[property], Outcome::Fails(Some(_)));
            assert_eq!(fails_here, avoidable(&model, property), "seed {seed} property {property} {model:#?}");
            fails += u32::from(fails_here);
            holds += u32::from(!fails_here);
        }
        for trace in &result.counterexamples {
            check_lasso(&model, trace);
            rounds += u32::from(trace.closing.is_some());
        }
    }
    assert!(fails > 1_000 && holds > 1_000 && rounds > 300, "{fails} {holds} {rounds}");
}

#[test]
fn lassos_are_independent_of_threads() {
    for seed in 0..300 {
        let model = infallible_model(seed, 60);
        let expected = explored(&model, &Options::default());
        for trace in &expected.as_ref().unwrap().counterexamples {
            check_lasso(&model, trace);
        }
        let result = explored_in_batches(&model, &Options { threads: 2, ..Options::default() }, (2, 2, 3));
        assert_eq!(result, expected, "seed {seed}");
    }
}

#[test]
fn liveness_results_of_a_limited_search_are_sound() {
    let (mut fails, mut unknown) = (0, 0);
    for seed in 0..2_000 {
        let model = infallible_model(seed, 9);
        let mut options = Options::default();
        match seed % 4 {
            0 => options.limits.states = Some(1 + seed % 7),
            1 => options.limits.depth = Some(1 + seed as u32 % 5),
            2 => (options.limits.depth, options.strategy) = (Some(1 + seed as u32 % 5), Strategy::DepthFirst),
            _ => (options.limits.states, options.strategy) = (Some(1 + seed % 7), Strategy::DepthFirst),
        }
        let result = explored(&model, &options).unwrap();
        for trace in &result.counterexamples {
            assert!(avoidable(&model, trace.property.unwrap()), "seed {seed}");
            check_lasso(&model, trace);
            fails += 1;
        }
        for property in [0, 2] {
            unknown += u32::from(result.outcomes[property] == Outcome::Unknown);
            let holds = result.outcomes[property] == Outcome::Holds;
            assert!(!holds || !avoidable(&model, property), "seed {seed}");
        }
    }
    assert!(fails > 100 && unknown > 100, "{fails} {unknown}");
}
