//! Model checking of a small file system.
use super::*;
use distlab_check::explore::world::{Budget, Clocks, Setup, WorldModel};
use distlab_check::explore::{Limits, Model, Options, explore};

/// Returns the first invariant that is violated in some order of events, if any, and the number of states
/// visited.
fn explored(mutant: Option<Mutant>, budget: Budget, calls: &[Call]) -> (Option<String>, u64) {
    let config = Config { replicas: 2, mutant, ..config(0) };
    let mut cluster = Cluster::new(calm(0), config, 2, 2);
    cluster.run(5 * MS).unwrap();
    cluster.execute(0, create("/a")).unwrap();
    cluster.execute(0, append("/a", "first")).unwrap();
    cluster.execute(1, append("/a", "second")).unwrap();
    let calls =
        cluster.clients.iter().zip(calls).map(|(client, call)| (*client, vec![call.clone()])).collect();
    let setup = Setup { budget, calls, clock: Clocks::Frozen, ..Setup::default() };
    let worlds = WorldModel::new(&cluster.world, setup, ()).unwrap();
    let limits = Limits { states: Some(300_000), ..Limits::default() };
    let report = explore(&worlds, &Options { limits, ..Options::default() }, &mut |_| true)
        .unwrap_or_else(|failed| panic!("{}", failed.error));
    let broken =
        report.counterexamples.first().map(|it| worlds.properties()[it.property.unwrap()].name.clone());
    assert!(broken.is_some() || report.stopped.is_none(), "{:?} after {}", report.stopped, report.distinct);
    (broken, report.distinct)
}

#[test]
fn overlapping_writes_have_one_outcome_in_any_order_of_messages() {
    let budget = Budget { timeouts: Some(0), ..Budget::default() };
    let calls = [write("/a", 0, "AAAA"), write("/a", 2, "BBBB")];
    let (broken, states) = explored(None, budget, &calls);
    assert_eq!(broken, None);
    assert!(states > 500, "{states}");
    assert_eq!(explored(Some(Mutant::AsItComes), budget, &calls).0.as_deref(), Some("SameOrder"));
}
