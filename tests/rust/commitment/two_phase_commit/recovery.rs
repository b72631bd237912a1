//! Crashes at every point of a transaction: afterwards all nodes agree, and the writes are applied exactly if
//! it committed.
use super::*;

/// Crashes and recovers each node in turn, at each multiple of half a message delay, with and without
/// acknowledgements and presumed abort.
#[test]
fn one_crash_at_any_moment_leaves_agreement() {
    let mut ends = std::collections::BTreeSet::new();
    for (acks, presumed_abort, cooperative) in
        [(false, false, false), (true, false, false), (true, true, false), (false, true, true)]
    {
        let config = Config { acks, presumed_abort, cooperative, ..Config::default() };
        for victim in 0..=3 {
            for half in 0..14 {
                for sync in [0, 3 * MS] {
                    let disk = sim::DiskModel {
                        sync: Distribution::Constant(sync),
                        fsync: true,
                        ..sim::DiskModel::default()
                    };
                    let world = sim::Config { disk, ..calm(half) };
                    let mut cluster = Cluster::within(world, 3, config.clone(), |_| {});
                    let op = cluster.put(1);
                    cluster.run(half * DELAY / 2 + MS);
                    cluster.crash(NodeId(victim));
                    cluster.run(SECOND);
                    cluster.recover(NodeId(victim));
                    cluster.run(5 * SECOND);
                    let committed = cluster.committed(op).expect("the client has a result");
                    ends.insert((victim, committed));
                    let settled = cluster.participants.iter().all(|id| {
                        let disk = cluster.disk(*id);
                        disk.open.is_empty() && disk.values.contains_key("x") == committed
                    });
                    let ledgers: Vec<_> = cluster.world.nodes().iter().map(|it| it.disk()).collect();
                    assert!(settled, "victim {victim}, half delay {half}, {config:?}: {ledgers:#?}");
                }
            }
        }
    }
    assert!((0..=3).all(|victim| ends.contains(&(victim, true)) && ends.contains(&(victim, false))));
}

/// A participant that recovers in doubt reacquires its locks and requests the decision immediately.
#[test]
fn participant_in_doubt_recovers_with_its_locks() {
    let mut cluster = Cluster::new(2, Config::default());
    cluster.put(1);
    cluster.run(2 * DELAY + MS);
    cluster.crash(TC);
    cluster.crash(NodeId(1));
    cluster.run(SECOND);
    cluster.recover(NodeId(1));
    let Some(Node::Participant(participant)) = cluster.world.node(NodeId(1)).state() else {
        panic!("the participant is down")
    };
    assert_eq!(participant.locks.iter().map(|(key, _)| &**key).collect::<Vec<_>>(), ["x"]);
    cluster.recover(TC);
    cluster.run(SECOND);
    assert_eq!(cluster.decisions(), [Some(Decision::Commit); 3]);
}

/// With presumed abort, the coordinator has no record of undecided transactions, and replies Abort to
/// requests about them.
#[test]
fn presumed_abort_needs_no_record() {
    let mut cluster = Cluster::new(3, Config { presumed_abort: true, ..Config::default() });
    cluster.put(1);
    cluster.run(2 * DELAY + MS);
    assert!(cluster.disk(TC).open.is_empty() && cluster.disk(TC).settled.is_empty());
    cluster.crash(TC);
    cluster.run(SECOND);
    cluster.recover(TC);
    cluster.run(SECOND);
    assert_eq!(cluster.decisions()[1..], [Some(Decision::Abort); 3]);
    assert_eq!(cluster.noted("no record"), 3);
    assert!(cluster.disk(TC).settled.is_empty());
}

/// A `Start` that is retried after the coordinator has lost a presumed abort in a crash must not restart the
/// transaction.
#[test]
fn a_retried_start_does_not_revive_a_presumed_abort() {
    let mut cluster = Cluster::new(2, Config { presumed_abort: true, ..Config::default() });
    // Only the client's messages arrive, until the coordinator has aborted, responded and crashed.
    for id in cluster.participants.clone() {
        cluster.apply(Fault::Cut { from: TC, to: id, oneway: false });
    }
    let op = cluster.put(1);
    cluster.run(150 * MS);
    assert_eq!(cluster.committed(op), Some(false));
    cluster.crash(TC);
    cluster.recover(TC);
    cluster.apply(Fault::Heal);
    let (txn, participants) = (cluster.txn(1), cluster.participants.iter().copied().collect());
    let start = distlab_protocols::two_phase_commit::Msg::Start { txn, epoch: 1, participants };
    cluster.world.inject(cluster.client, TC, start).unwrap();
    cluster.run(SECOND);
    assert_eq!(cluster.decisions()[1..], [Some(Decision::Abort); 2]);
    assert!(cluster.disk(TC).settled.is_empty());
}

/// A client does not reuse transaction identifiers after a crash.
#[test]
fn transaction_ids_are_not_reused() {
    let mut cluster = Cluster::new(1, Config::default());
    for incarnation in 1..=3 {
        cluster.put(1);
        cluster.run(SECOND);
        assert_eq!(
            cluster.disk(TC).decision(Txn::new(cluster.client, incarnation, 1)),
            Some(Decision::Commit)
        );
        cluster.crash(cluster.client);
        cluster.recover(cluster.client);
    }
    assert_eq!(cluster.disk(TC).settled.len(), 3);
}
