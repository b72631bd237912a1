//! Two transactions over two groups in every order of events, with clocks that stand still and nobody who waits for them: rules
//! 6 to 9, which need no time.
use super::*;
use distlab::check::consistency::judge::judge;
use distlab::check::explore::world::{Budget as Faults, Clocks, Judge, Setup, View, Worlds};
use distlab::check::explore::{Limits, Model as _, Options, Property, explore};
use distlab::protocols::spanner::Mutant;
use std::convert::Infallible;

/// That what clients saw is serializable.
struct Serializable([Property; 1]);

impl Judge<Node> for Serializable {
    type Error = Infallible;
    fn properties(&self) -> &[Property] {
        &self.0
    }
    fn holds(&self, _: usize, view: &View<'_, Node>) -> Result<bool, Infallible> {
        let history = History::of(&view.history().unwrap()).unwrap();
        let judged = judge(&history, Model::Serializable, &mut Objects::Spec(Spec::Kv), &Budget::default());
        Ok(judged.unwrap().flaw.is_none())
    }
}

/// The first property that some order breaks, how many states there are, and whether those are all.
fn explored(mutant: Option<Mutant>, crashes: u32, reads: bool, most: u64) -> (Option<String>, u64, bool) {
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
    let judge = Serializable([Property::always("serializable")]);
    let worlds = Worlds::new(&cluster.world, setup, judge).unwrap();
    let limits = Limits { states: Some(most), ..Limits::default() };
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

/// Somebody reads both keys without locks, at one time, meanwhile.
#[test]
fn every_order_with_a_read_without_locks_is_serializable() {
    let (broken, states, all) = explored(None, 0, true, 300_000);
    assert_eq!((broken, all), (None, true), "{states} states");
    assert!(states > 5_000, "{states}");
}

#[test]
#[ignore = "slow: make test-all"]
fn a_new_leader_makes_no_difference() {
    let (broken, states, all) = explored(None, 1, false, 150_000);
    assert_eq!((broken, all), (None, true), "{states} states");
    assert!(states > 5_000, "{states}");
}

#[test]
fn every_order_finds_a_leader_that_forgets_what_is_prepared() {
    let (broken, states, _) = explored(Some(Mutant::ForgetPrepared), 1, false, 150_000);
    assert_eq!(broken.as_deref(), Some("PreparedLocked"), "{states} states");
}
