//! A write is sent at 0, a server stops at some time, and the configuration service is told 10 delays later.
use super::*;

/// Who stops and when; when the write is answered and by whom; who serves then.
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

/// Active replicas are asked by clients, who learn of a lost one from the service.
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

/// Rule 4 of the notes' fail-over, seen from the other end: who is left out asks to join, and comes to have everything.
#[test]
fn whoever_returns_joins_and_has_everything() {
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
            assert_eq!(cluster.serving().last(), Some(&stops), "it is the last now");
        }
    }
}

/// A suspicion that would leave nobody is not acted on, and a wrong one costs nothing but the time to join again.
#[test]
fn a_wrong_suspicion_costs_an_epoch_and_no_write() {
    for scheme in [Scheme::PrimaryBackup, Scheme::Chain, Scheme::Active] {
        let mut cluster = Cluster::new(calm(0), config(scheme, 2), None, 1);
        cluster.suspect(0);
        let op = cluster.ask(0, push(1));
        cluster.until(1_000.0);
        assert!(cluster.answered(op).is_some(), "{scheme:?}\n{}", cluster.describe());
        assert_eq!(cluster.serving(), [1, 0], "it has joined again");
        cluster.crash(0).until(1_100.0);
        cluster.suspect(1);
        let op = cluster.ask(0, push(2));
        cluster.until(1_200.0);
        assert!(cluster.answered(op).is_some() && cluster.serving() == [1], "{}", cluster.describe());
    }
}
