//! Model checking of two transactions over two groups. Clocks are frozen and commit wait is off, so this
//! covers the rules for locking and two-phase commit, which do not depend on time.
use super::*;
use distlab_check::consistency::checker::check;
use distlab_check::explore::world::{Budget as Faults, Checker, Clocks, Setup, View, WorldModel};
use distlab_check::explore::{Limits, Model as _, Options, Property, explore};
use distlab_protocols::spanner::Mutant;
use std::convert::Infallible;

/// The property that the history is serializable.
struct Serializable([Property; 1]);

impl Checker<Node> for Serializable {
    type Error = Infallible;
    fn properties(&self) -> &[Property] {
        &self.0
    }
    fn holds(&self, _: usize, view: &View<'_, Node>) -> Result<bool, Infallible> {
        let history = History::of(&view.history().unwrap()).unwrap();
        let checked = check(&history, Model::Serializable, &mut Objects::Spec(Spec::Kv), &Budget::default());
        Ok(checked.unwrap().flaw.is_none())
    }
}

/// Explores the state space. Returns the first violated property, the number of states, and whether the
/// search was exhaustive.
fn explored(
    mutant: Option<Mutant>,
    crashes: u32,
    reads: bool,
    max_states: u64,
) -> (Option<String>, u64, bool) {
    let config = Config {
        commit_wait: false,
        retry: None,
        sweep: None,
        promise: None,
        attempts: Some(1),
        mutant,
        ..two_groups(1)
    };
    let mut cluster = Cluster::new(calm(0, MS, 0), config, MS, 3, |_| 0);
    cluster.run(100.0).ask(0, run(&[put("A", 1), put("B", 1)]));
    cluster.run(100.0);
    let calls = vec![
        (cluster.clients[0], vec![run(&[get("A"), put("B", 2)])]),
        (cluster.clients[1], vec![run(&[get("B"), put("A", 3)])]),
        (cluster.clients[2], if reads { vec![read(&["A", "B"])] } else { vec![] }),
    ];
    let budget = Faults {
        crashes: Some(crashes),
        recoveries: Some(crashes),
        timeouts: Some(crashes),
        ..Faults::default()
    };
    let crashable = Some(vec![cluster.servers[0]]);
    let setup = Setup { budget, calls, crashable, clock: Clocks::Frozen, history: true, ..Setup::default() };
    let checker = Serializable([Property::always("serializable")]);
    let worlds = WorldModel::new(&cluster.world, setup, checker).unwrap();
    let limits = Limits { states: Some(max_states), ..Limits::default() };
    let report = explore(&worlds, &Options { limits, ..Options::default() }, &mut |_| true)
        .unwrap_or_else(|failed| panic!("{}", failed.error));
    let broken =
        report.counterexamples.first().map(|it| worlds.properties()[it.property.unwrap()].name.clone());
    (broken, report.distinct, report.stopped.is_none())
}

#[test]
fn every_order_of_two_transactions_is_serializable() {
    let (broken, states, all) = explored(None, 0, false, 1_000_000);
    assert_eq!((broken, all), (None, true), "{states} states");
    assert!(states > 500, "{states}");
    println!("without faults: {states} states");
}

/// Adds a concurrent lock-free read of both keys at one timestamp.
#[test]
fn every_order_with_a_read_without_locks_is_serializable() {
    let (broken, states, all) = explored(None, 0, true, 300_000);
    assert_eq!((broken, all), (None, true), "{states} states");
    assert!(states > 5_000, "{states}");
}

#[test]
#[ignore = "slow: make test-all"]
fn every_order_with_a_leader_crash_is_serializable() {
    let (broken, states, all) = explored(None, 1, false, 150_000);
    assert_eq!((broken, all), (None, true), "{states} states");
    assert!(states > 5_000, "{states}");
}

#[test]
fn model_checking_catches_a_leader_that_forgets_prepared_transactions() {
    let (broken, states, _) = explored(Some(Mutant::ForgetPrepared), 1, false, 150_000);
    assert_eq!(broken.as_deref(), Some("PreparedLocked"), "{states} states");
}
