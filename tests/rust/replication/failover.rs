//! Failover timing: a write is sent at time 0, a server crashes, and the configuration service is notified 10
//! delays later.
use super::*;

/// A test case: the server that crashes, the crash time, the expected response time (both in ms), the server
/// that responds, and the servers that serve afterwards.
type Row = (u32, f64, f64, u32, &'static [u32]);

fn check(scheme: Scheme, rows: &[Row]) {
    for &(stops, at, answered, by, serving) in rows {
        let mut cluster = Cluster::new(calm(0), config(scheme, 3), None, 1);
        let op = cluster.ask(0, push(5));
        cluster.until(at).crash(stops).until(60.0);
        let row = format!("{scheme:?}: {stops} stops at {at}");
        assert_eq!(cluster.answered(op), Some((answered, by)), "{row}\n{}", cluster.describe());
        assert_eq!((cluster.serving(), cluster.configuration().epoch), (serving.to_vec(), 2), "{row}");
        for id in serving {
            assert_eq!(list(&cluster, NodeId(*id)), [5.into()], "{row}");
        }
    }
}

#[test]
fn a_write_survives_the_loss_of_a_primary_or_backup() {
    check(
        Scheme::PrimaryBackup,
        &[
            (0, 0.5, 19.5, 1, &[1, 2]),
            (0, 1.5, 18.5, 1, &[1, 2]),
            (0, 2.5, 19.5, 1, &[1, 2]),
            (0, 3.5, 4.0, 0, &[1, 2]),
            (1, 0.5, 12.5, 0, &[0, 2]),
            (1, 1.5, 13.5, 0, &[0, 2]),
            (1, 2.5, 4.0, 0, &[0, 2]),
        ],
    );
}

#[test]
fn a_write_survives_the_loss_of_any_server_of_a_chain() {
    check(
        Scheme::Chain,
        &[
            (0, 0.5, 15.5, 2, &[1, 2]),
            (0, 1.5, 4.0, 2, &[1, 2]),
            (1, 0.5, 15.5, 2, &[0, 2]),
            (1, 1.5, 16.5, 2, &[0, 2]),
            (1, 2.5, 4.0, 2, &[0, 2]),
            (2, 1.5, 13.5, 1, &[0, 1]),
            (2, 2.5, 14.5, 1, &[0, 1]),
            (2, 3.5, 4.0, 2, &[0, 1]),
        ],
    );
}

/// With active replication the client sends to every server, and learns of a crash from the service.
#[test]
fn a_write_survives_the_loss_of_an_active_replica() {
    for stops in 0..3 {
        for at in [0.5, 1.5, 2.5] {
            let mut cluster = Cluster::new(calm(0), config(Scheme::Active, 3), None, 1);
            let op = cluster.ask(0, push(5));
            cluster.until(at).crash(stops).until(60.0);
            assert!(cluster.answered(op).is_some(), "{stops} {at}\n{}", cluster.describe());
            assert!(cluster.serving().iter().all(|id| list(&cluster, NodeId(*id)) == [5.into()]));
        }
    }
}

/// Rule 4 of the failover procedure in the lecture notes: a removed server asks to rejoin after its recovery,
/// and catches up.
#[test]
fn a_recovered_server_rejoins_and_catches_up() {
    for scheme in [Scheme::PrimaryBackup, Scheme::Chain, Scheme::Active] {
        for stops in 0..3 {
            let mut cluster = Cluster::new(calm(0), config(scheme, 3), None, 1);
            cluster.ask(0, push(1));
            cluster.until(10.0).crash(stops).until(50.0);
            let op = cluster.ask(0, push(2));
            cluster.until(80.0).recover(stops).until(300.0);
            assert!(cluster.answered(op).is_some());
            assert!(cluster.agreed(), "{scheme:?} {stops}\n{}", cluster.describe());
            assert_eq!(list(&cluster, NodeId(stops)), [1.into(), 2.into()]);
            assert_eq!(cluster.serving().last(), Some(&stops), "the rejoined server is last");
        }
    }
}

/// A suspicion that would remove all servers is ignored. A false suspicion costs only the time to rejoin.
#[test]
fn a_wrong_suspicion_costs_an_epoch_and_no_write() {
    for scheme in [Scheme::PrimaryBackup, Scheme::Chain, Scheme::Active] {
        let mut cluster = Cluster::new(calm(0), config(scheme, 2), None, 1);
        cluster.suspect(0);
        let op = cluster.ask(0, push(1));
        cluster.until(1_000.0);
        assert!(cluster.answered(op).is_some(), "{scheme:?}\n{}", cluster.describe());
        assert_eq!(cluster.serving(), [1, 0], "the suspected server has rejoined");
        cluster.crash(0).until(1_100.0);
        cluster.suspect(1);
        let op = cluster.ask(0, push(2));
        cluster.until(1_200.0);
        assert!(cluster.answered(op).is_some() && cluster.serving() == [1], "{}", cluster.describe());
    }
}
