//! Tests of invalid options, cancellation, the memory limit and panics.
use crate::explore::specs::TwoPhase;
use crate::explore::*;

fn error_message(options: Options) -> String {
    options.check().expect_err("the options are invalid").to_string()
}

#[test]
fn invalid_option_is_named() {
    let valid = Options::default();
    let with = |limits| Options { limits, ..valid };
    let limits = Limits::default();
    let walks = |count| Options { strategy: Strategy::Walks { count, seed: 0 }, ..valid };
    assert_eq!(error_message(Options { threads: 0, ..valid }), "threads is 0; allowed: from 1 to 1024");
    assert_eq!(
        error_message(Options { threads: 5_000, ..valid }),
        "threads is 5000; allowed: from 1 to 1024"
    );
    let at_least = "at least 1, or no limit";
    let depth = Limits { depth: Some(0), ..limits };
    assert_eq!(error_message(with(depth)), format!("limits.depth is 0; allowed: {at_least}"));
    let states = Limits { states: Some(0), ..limits };
    assert_eq!(error_message(with(states)), format!("limits.states is 0; allowed: {at_least}"));
    let memory = Limits { memory_bytes: 0, ..limits };
    assert_eq!(error_message(with(memory)), "limits.memory_bytes is 0; allowed: at least 1");
    assert_eq!(error_message(walks(0)), "strategy.count is 0; allowed: at least 1");
    let graph = error_message(Options { graph: true, ..walks(1) });
    assert_eq!(graph, "graph is true; allowed: false for random walks, which store no states");
    assert_eq!(valid.check(), Ok(()));
    assert_eq!(walks(1).check(), Ok(()));
}

#[test]
fn progress_callback_cancels_the_search() {
    let endless = Strategy::Walks { count: u64::MAX, seed: 0 };
    for (strategy, threads) in [
        (Strategy::BreadthFirst, 1),
        (Strategy::BreadthFirst, 2),
        (Strategy::DepthFirst, 1),
        (endless, 1),
        (endless, 2),
    ] {
        let (mut calls, mut latest) = (0, Progress::default());
        let me = std::thread::current().id();
        let report =
            explore(&TwoPhase::new(9), &Options { strategy, threads, ..Options::default() }, &mut |it| {
                assert_eq!(std::thread::current().id(), me);
                assert!(it.generated >= latest.generated);
                (latest, calls) = (*it, calls + 1);
                calls < 3
            });
        let report = report.ok().unwrap();
        assert_eq!((calls, report.stopped), (3, Some(Stopped::Cancelled)), "{strategy:?}");
        assert!(report.generated < 100_000_000);
        assert_eq!(report.properties[0].1, Outcome::Unknown);
    }
}

#[test]
fn stays_within_its_memory() {
    for (strategy, threads) in
        [(Strategy::BreadthFirst, 1), (Strategy::BreadthFirst, 2), (Strategy::DepthFirst, 1)]
    {
        for graph in [false, true] {
            let limits = Limits { memory_bytes: 1 << 20, ..Limits::default() };
            let options = Options { strategy, threads, limits, graph, ..Options::default() };
            let report = explore(&TwoPhase::new(8), &options, &mut |_| true).ok().unwrap();
            assert_eq!(report.stopped, Some(Stopped::Memory));
            assert!(report.memory_bytes <= 1 << 20);
            // The search used most of the memory that it was given.
            let bytes = if graph { 1_500 } else { 30 };
            assert!(report.distinct > (1 << 20) / bytes, "{} {strategy:?} {graph}", report.distinct);
        }
    }
}

#[test]
fn a_panic_in_the_model_propagates() {
    struct Panics;
    impl Model for Panics {
        type State = u8;
        type Action = u8;
        type Error = ();
        fn initial(&self) -> Result<Vec<u8>, ()> {
            Ok((0..200).collect())
        }
        fn actions(&self, _: &u8, _: &mut Vec<u8>) -> Result<(), ()> {
            panic!("no actions today")
        }
        fn next(&self, _: &u8, _: &u8) -> Result<Option<u8>, ()> {
            Ok(None)
        }
        fn fingerprint(&self, state: &u8, lane: u64) -> u64 {
            distlab_sim::Fingerprint::of(&(lane, state))
        }
        fn kind(&self, _: &u8) -> u32 {
            0
        }
        fn kind_name(&self, _: u32) -> String {
            String::new()
        }
        fn properties(&self) -> &[Property] {
            &[]
        }
        fn holds(&self, _: usize, _: &u8) -> Result<bool, ()> {
            Ok(true)
        }
    }
    for threads in [1, 2] {
        let options = Options { threads, ..Options::default() };
        let result = std::panic::catch_unwind(|| explore(&Panics, &options, &mut |_| true).is_ok());
        let message = *result.unwrap_err().downcast::<&str>().unwrap();
        assert_eq!(message, "no actions today");
    }
}
