//! The report equals that of the reference search, for any number of threads and any batch size.
use super::graph::{Edge, GraphModel, Rng, Summarized, Summary, explored, explored_in_batches};
use super::reference::reference;
use crate::explore::*;

const CLAIMS: [Claim; 4] = [Claim::Always, Claim::Sometimes, Claim::Always, Claim::Sometimes];

fn options(seed: u64) -> Options {
    let mut rng = Rng::new(seed ^ 0xAB);
    let limits = Limits {
        depth: rng.one_in(4).then(|| 1 + rng.below(6) as u32),
        states: rng.one_in(4).then(|| 1 + rng.below(20)),
        ..Limits::default()
    };
    Options {
        limits,
        wide: rng.one_in(2),
        deadlock: rng.one_in(3),
        all_counterexamples: rng.one_in(2),
        graph: rng.one_in(2),
        ..Options::default()
    }
}

fn model(seed: u64) -> GraphModel {
    let mut rng = Rng::new(seed ^ 0xCD);
    let count = rng.below(CLAIMS.len() as u64 + 1) as usize;
    GraphModel::random(seed, [4, 12, 60][rng.below(3) as usize], &CLAIMS[..count])
}

fn without_memory(result: Summarized<u32, Edge>) -> Summarized<u32, Edge> {
    result.map(|summary| Summary { memory_bytes: 0, ..summary })
}

#[test]
fn breadth_first_agrees_with_the_reference() {
    let (mut failed, mut stopped, mut refuted) = (0, 0, 0);
    for seed in 0..6_000 {
        let (model, options) = (model(seed), options(seed));
        let expected = reference(&model, &options);
        assert_eq!(
            without_memory(explored(&model, &options)),
            expected,
            "seed {seed} {options:?} {model:#?}"
        );
        match &expected {
            Err(_) => failed += 1,
            Ok(summary) => {
                stopped += usize::from(summary.stopped.is_some());
                refuted += summary.counterexamples.len();
            }
        }
    }
    // Check that the random models covered errors, limits and counterexamples.
    assert!(failed > 200 && stopped > 1_000 && refuted > 1_000, "{failed} {stopped} {refuted}");
}

#[test]
fn report_is_independent_of_threads_and_batch_size() {
    for seed in 0..600 {
        let (model, options) = (model(seed), options(seed));
        let expected = explored(&model, &options);
        for (threads, batch) in
            [(1, (1, 1, 1)), (1, (3, 1, 1)), (2, (1, 1, 1)), (2, (1, 3, 5)), (3, (2, 2, 8)), (3, (5, 1, 2))]
        {
            let result = explored_in_batches(&model, &Options { threads, ..options }, batch);
            assert_eq!(result, expected, "seed {seed} {threads} threads {batch:?} {options:?}");
        }
    }
}

#[test]
fn memory_limit_stops_at_the_same_state_for_all_batch_sizes() {
    let mut ended = 0;
    for seed in 0..300 {
        let model = GraphModel::random(seed, 300, &CLAIMS[..1]);
        let mut options = Options { graph: seed % 3 == 0, all_counterexamples: true, ..options(seed) };
        options.limits.memory_bytes = 8_192 + seed * 40;
        let expected = explored(&model, &options);
        let most = expected.as_ref().map_or(0, |summary| summary.memory_bytes);
        assert!(most <= options.limits.memory_bytes, "seed {seed}");
        ended += u32::from(expected.as_ref().is_ok_and(|it| it.stopped == Some(Stopped::Memory)));
        for (threads, batch) in [(1, (3, 1, 1)), (2, (1, 3, 5)), (3, (2, 2, 8))] {
            let result = explored_in_batches(&model, &Options { threads, ..options }, batch);
            assert_eq!(result, expected, "seed {seed} {threads} threads {batch:?}");
        }
    }
    assert!(ended > 50, "{ended}");
}

#[test]
fn depth_first_visits_the_same_states_as_breadth_first() {
    for seed in 0..3_000 {
        let (mut model, mut options) = (model(seed), options(seed));
        (model.failing_states, model.failing_properties) = (vec![], vec![]);
        model.arrows.iter_mut().flatten().for_each(|arrow| arrow.fails = false);
        options.limits.states = None;
        let broad = explored(&model, &options).unwrap();
        let deep = explored(&model, &Options { strategy: Strategy::DepthFirst, ..options }).unwrap();
        if broad.stopped == Some(Stopped::Counterexample) {
            assert_eq!(deep.stopped, broad.stopped, "seed {seed}");
        } else {
            assert_eq!(
                (deep.distinct, deep.terminal),
                (broad.distinct, broad.terminal),
                "seed {seed} {options:?}"
            );
            assert_eq!(deep.stopped, broad.stopped, "seed {seed} {options:?}");
            assert!(deep.depth >= broad.depth);
            let mut states = [deep.graph, broad.graph].map(|it| it.map(|(states, ..)| states));
            states.iter_mut().flatten().for_each(|states| states.sort_unstable());
            assert_eq!(states[0], states[1]);
            let failing = |outcomes: &[Outcome]| {
                outcomes.iter().map(|it| matches!(it, Outcome::Fails(Some(_)))).collect::<Vec<_>>()
            };
            assert_eq!(failing(&deep.outcomes), failing(&broad.outcomes), "seed {seed} {options:?}");
        }
        for trace in &deep.counterexamples {
            check_path(&model, &trace.states, &trace.actions);
            match trace.property {
                Some(property) => assert!(!model.holds[property][*trace.states.last().unwrap() as usize]),
                None => assert!(successors(&model, *trace.states.last().unwrap()).is_empty()),
            }
        }
    }
}

fn successors(model: &GraphModel, state: u32) -> Vec<u32> {
    model.arrows[state as usize].iter().filter_map(|arrow| arrow.to).collect()
}

pub fn check_path(model: &GraphModel, states: &[u32], actions: &[Edge]) {
    assert!(model.initial.contains(&states[0]));
    assert_eq!(states.len(), actions.len() + 1);
    for (step, action) in states.windows(2).zip(actions) {
        assert!(model.arrows[step[0] as usize].contains(action));
        assert_eq!(action.to, Some(step[1]));
    }
}

#[test]
fn walks_are_valid_and_independent_of_threads() {
    let (mut found, mut unfair) = (0, 0);
    for seed in 0..400 {
        let mut model = GraphModel::random(seed, 40, &[Claim::Always, Claim::Sometimes, Claim::Eventually]);
        model.holds[0].iter_mut().enumerate().for_each(|(state, holds)| *holds |= state % 5 != 0);
        let mut options = options(seed);
        options.graph = false;
        options.strategy = Strategy::Walks { count: 300, seed };
        let expected = explored(&model, &options);
        for threads in [2, 3] {
            assert_eq!(explored(&model, &Options { threads, ..options }), expected, "seed {seed}");
        }
        let Ok(summary) = expected else { continue };
        assert!(summary.stopped.is_some());
        for trace in &summary.counterexamples {
            check_path(&model, &trace.states, &trace.actions);
            let last = *trace.states.last().unwrap() as usize;
            match trace.property {
                None => assert!(successors(&model, last as u32).is_empty()),
                Some(0) => assert!(!model.holds[0][last]),
                Some(_) => {
                    unfair += 1;
                    assert!(trace.states.iter().all(|state| !model.holds[2][*state as usize]));
                    assert!(successors(&model, last as u32).is_empty());
                }
            }
            found += 1;
        }
        let limit = options.limits.depth.unwrap_or(100);
        assert!(summary.depth <= limit);
    }
    assert!(found > 100 && unfair > 50, "{found} {unfair}");
}

#[test]
fn walks_differ_by_seed() {
    let model = (0..)
        .map(|seed| GraphModel::random(seed, 60, &[]))
        .find(|it| it.arrows[it.initial[0] as usize].len() > 3)
        .unwrap();
    let coverage_of = |seed| {
        let strategy = Strategy::Walks { count: 5, seed };
        explored(&model, &Options { strategy, ..Options::default() }).map(|it| it.coverage)
    };
    assert_eq!(coverage_of(1), coverage_of(1));
    assert!((2..20).any(|seed| coverage_of(seed) != coverage_of(1)));
}
