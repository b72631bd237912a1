//! Model checking of small clusters: every interleaving within a fault budget.
use super::*;
use distlab_check::explore::world::{Budget, Setup, WorldModel};
use distlab_check::explore::{Limits, Model, Options, Outcome, explore};

/// Returns the first invariant that any interleaving violates, and the number of states.
fn model_check(config: Config, budget: Budget, max_states: u64) -> (Option<String>, u64) {
    let mut cluster = Cluster::new(calm(0), config, None, 1);
    cluster.until(5.0); // all nodes have started, and the client has subscribed
    let calls = vec![(cluster.clients[0], vec![Call::Execute { op: push(1), server: None }])];
    let worlds = WorldModel::new(&cluster.world, Setup { budget, calls, ..Setup::default() }, ()).unwrap();
    let limits = Limits { states: Some(max_states), ..Limits::default() };
    let report = explore(&worlds, &Options { limits, ..Options::default() }, &mut |_| true)
        .unwrap_or_else(|failed| panic!("{}", failed.error));
    let broken =
        report.counterexamples.first().map(|it| worlds.properties()[it.property.unwrap()].name.clone());
    assert!(
        broken.is_some() || report.stopped.is_none(),
        "{:?} after {} states",
        report.stopped,
        report.distinct
    );
    assert!(broken.is_some() || report.properties.iter().all(|(_, outcome)| *outcome == Outcome::Holds));
    (broken, report.distinct)
}

fn crashes(crashes: u32) -> Budget {
    Budget { crashes: Some(crashes), recoveries: Some(0), timeouts: Some(0), ..Budget::default() }
}

#[test]
fn one_crash_in_any_order_loses_nothing() {
    for scheme in [Scheme::PrimaryBackup, Scheme::Chain, Scheme::Active] {
        let (broken, states) = model_check(config(scheme, 2), crashes(1), 1_000_000);
        assert_eq!(broken, None, "{scheme:?}");
        assert!(states > 100, "{scheme:?}: {states}");
    }
}

#[test]
fn without_an_arbiter_a_cut_makes_two_primaries() {
    let alone = Config {
        arbiter: Arbiter::Nobody,
        service: Vec::new(),
        detector: Detector::Timeout { every: 10 * MS, timeout: 50 * MS },
        ..config(Scheme::PrimaryBackup, 2)
    };
    let budget = Budget { partitions: Some(1), ..Budget::default() };
    assert_eq!(model_check(alone, budget, 100_000).0.as_deref(), Some("OnePrimary"));
}
