//! Workload tests: transfers preserve the total balance, and contention causes aborts.
use distlab_check::consistency::Model;
use distlab_protocols::transactions::Control;
use distlab_sim::workload::{Keys, Mix, Workload};
use distlab_sim::{Outcome, Span, Value};

use super::{CONTROLS, Cluster, SECOND, get};
use crate::shared::each_seed;

/// Runs a workload of `limit` operations. Returns the cluster and the numbers of commits and aborts.
fn load(control: Control, mix: Mix, keys: Keys, limit: u64, seed: u64) -> (Cluster, u64, u64) {
    let mut cluster = Cluster::new(3, 8, control, seed);
    let width = Span::exactly(2);
    let clients = cluster.clients.clone();
    let workload = Workload { keys, mix, width, limit: Some(limit), first_value: 1, ..Workload::of(clients) };
    cluster.world.load(workload, None).unwrap();
    assert!(cluster.run_until(200 * SECOND, |it| it.world.history().answered() >= limit), "{control:?}");
    let ended = |how| cluster.world.history().ops().iter().filter(|op| op.outcome() == how).count() as u64;
    let (committed, aborted) = (ended(Outcome::Ok), ended(Outcome::Fail));
    (cluster, committed, aborted)
}

/// Each seed uses a different concurrency control scheme. `fault_injection.rs` tests that each is strictly
/// serializable under faults.
#[test]
fn transfers_preserve_the_total_balance() {
    let mix = Mix { transfer: 0.8, read: 0.2, ..Mix::default() };
    each_seed(45, |seed| {
        let control = CONTROLS[seed as usize % CONTROLS.len()];
        let (mut cluster, committed, _) = load(control, mix, Keys::Zipf { n: 10, exponent: 0.9 }, 300, seed);
        assert!(cluster.run_until(20 * SECOND, Cluster::is_idle));
        let balance = |key: u32| match cluster.value(&format!("k{key}")) {
            Value::Null => 0,
            Value::Int(it) => it,
            other => panic!("{other}"),
        };
        assert_eq!((0..10).map(balance).sum::<i64>(), 0, "{control:?}");
        assert!(committed > 30, "{control:?}: {committed}");
        cluster.run_one(0, vec![get("k0")]);
    });
}

#[test]
fn without_control_the_total_balance_changes() {
    let mix = Mix { transfer: 1.0, ..Mix::default() };
    let (cluster, ..) = load(Control::Nothing, mix, Keys::Zipf { n: 4, exponent: 0.9 }, 300, 1);
    let balance = |key: u32| match cluster.value(&format!("k{key}")) {
        Value::Int(it) => it,
        _ => 0,
    };
    assert_ne!((0..4).map(balance).sum::<i64>(), 0);
}

/// Each transaction reads two keys and writes both.
#[test]
fn trades_of_two_stocks_are_strictly_serializable() {
    let mix = Mix { read_modify_write: 0.7, read: 0.3, ..Mix::default() };
    for control in CONTROLS {
        let (cluster, committed, _) = load(control, mix, Keys::Zipf { n: 20, exponent: 0.9 }, 400, 2);
        let verdict = cluster.check_history(Model::StrictSerializable);
        assert_eq!(verdict.ok, Some(true), "{control:?}: {:?}", verdict.flaw);
        assert!(committed > 50);
    }
}

#[test]
fn more_skew_causes_more_aborts() {
    let mix = Mix { read_modify_write: 1.0, ..Mix::default() };
    for control in [CONTROLS[1], Control::Timestamp] {
        let rates: Vec<u64> = [0.0, 0.9, 2.0]
            .map(|exponent| load(control, mix, Keys::Zipf { n: 200, exponent }, 1_000, 4).2)
            .into();
        assert!(rates[0] < rates[1] && rates[1] < rates[2], "{control:?}: {rates:?}");
    }
}
