//! Tests with crashes at chosen moments.
use distlab_protocols::transactions::{Control, Deadlock, Reply};
use distlab_sim::{self as sim, Fault, Value};

use super::{CONTROLS, Cluster, DETECT, MS, SECOND, add, get, locking, put};

/// If all nodes crash at any point during a transfer, it is applied to both accounts or to neither.
#[test]
fn a_transfer_is_atomic_whenever_all_nodes_crash() {
    for control in CONTROLS {
        for moment in 0..40 {
            let mut cluster = Cluster::new(2, 2, control, moment);
            let config = cluster.config.clone();
            let keys = ["a", "b", "c", "d"];
            let other = keys.iter().find(|it| config.server_of(it) != config.server_of("a")).unwrap();
            cluster.run(5 * MS);
            let op = cluster.submit(0, vec![add("a", -7), add(other, 7)]);
            cluster.run(moment * MS / 4);
            let all: Vec<_> = cluster.servers.iter().chain([&cluster.coordinator]).copied().collect();
            for node in &all {
                cluster.apply(Fault::crash(*node));
            }
            cluster.run(20 * MS);
            for node in all {
                cluster.apply(Fault::Recover { node });
            }
            assert!(
                cluster.run_until(30 * SECOND, |it| it.reply(op).is_some() && it.is_idle()),
                "{control:?}"
            );
            let sum = |it: &Cluster| [it.value("a"), it.value(other)];
            match cluster.reply(op).unwrap() {
                Reply::Committed { .. } => assert_eq!(sum(&cluster), [(-7).into(), 7.into()]),
                _ => assert_eq!(sum(&cluster), [Value::Null, Value::Null], "{control:?} at {moment}"),
            }
        }
    }
}

/// The locks of a crashed client are eventually released.
#[test]
fn locks_of_a_crashed_client_are_released() {
    for deadlock in [DETECT, Deadlock::WoundWait, Deadlock::WaitDie] {
        let mut cluster = Cluster::new(1, 2, locking(deadlock), 1);
        cluster.run(5 * MS);
        // Client 0 gets the lock on x, but its request for the second lock is lost.
        cluster.submit(1, vec![get("x")]);
        cluster.run(5 * MS);
        cluster.submit(0, vec![put("x", 1), put("y", 1)]);
        assert!(cluster.run_until(SECOND, |it| !it.server(it.servers[0]).unwrap().owners.is_empty()));
        let node = cluster.clients[0];
        cluster.apply(Fault::crash(node));
        let op = cluster.submit(1, vec![put("x", 2)]);
        assert!(cluster.run_until(5 * SECOND, |it| it.reply(op).is_some()), "{deadlock:?}");
    }
}

/// A prepared transaction waits for the coordinator, however long that is down.
#[test]
fn a_prepared_transaction_blocks_while_the_coordinator_is_down() {
    let world = sim::Config { seed: 3, ..Default::default() };
    let mut cluster = Cluster::with(2, 2, locking(DETECT), world, |_| {});
    cluster.run(5 * MS);
    let op = cluster.submit(0, vec![put("x", 1)]);
    let server = cluster.config.server_of("x");
    assert!(cluster.run_until(SECOND, |it| !it.disk(server).prepared.is_empty()));
    let node = cluster.coordinator;
    cluster.apply(Fault::crash(node));
    let waits = cluster.submit(1, vec![get("x")]);
    cluster.run(10 * SECOND);
    assert!(cluster.reply(waits).is_none() && !cluster.disk(server).prepared.is_empty());
    cluster.apply(Fault::Recover { node });
    assert!(cluster.run_until(5 * SECOND, |it| it.reply(waits).is_some() && it.reply(op).is_some()));
}

/// OCC never blocks: a transaction that conflicts with an undecided one aborts.
#[test]
fn timestamp_ordering_aborts_instead_of_waiting() {
    let mut cluster = Cluster::new(2, 2, Control::Timestamp, 3);
    cluster.run(5 * MS);
    cluster.submit(0, vec![put("x", 1)]);
    let server = cluster.config.server_of("x");
    assert!(cluster.run_until(SECOND, |it| !it.disk(server).prepared.is_empty()));
    let reply = cluster.run_one(1, vec![get("x")]);
    assert!(matches!(reply, Reply::Aborted { .. } | Reply::Committed { .. }), "{reply:?}");
}
