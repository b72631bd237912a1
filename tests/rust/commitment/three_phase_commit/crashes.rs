//! Crashes at every point of a transaction: all nodes agree, and no live participant blocks.
use super::*;
use distlab_protocols::three_phase_commit::Mutant;

/// A duration that is long enough for all timeouts to fire.
const SETTLED: Time = 3 * SECOND;

/// The test crashes the coordinator at each multiple of half a message delay, with its last broadcast
/// reaching each subset of the participants. A second node crashes in the same way at any later time, and
/// possibly a third. The survivors decide, and recovered nodes agree.
#[test]
fn survivors_are_never_blocked_and_all_agree() {
    let mut ends = std::collections::BTreeSet::new();
    for half in 0..14 {
        for reached in 0..8u32 {
            for second in 1..=3 {
                for wait in [0, DELAY, 290 * MS, 310 * MS, 395 * MS, 405 * MS, 420 * MS] {
                    let ended = crash_twice(half, reached, NodeId(second), wait);
                    ends.insert((half, ended));
                }
            }
        }
    }
    let at = |want: bool| ends.iter().filter(|(_, committed)| *committed == want).count();
    assert!(at(true) > 3 && at(false) > 3, "{ends:?}");
}

/// Runs one schedule of crashes, and returns whether the transaction committed.
fn crash_twice(half: u64, reached: u32, second: NodeId, wait: Time) -> bool {
    let context = format!("half delay {half}, reached {reached:#b}, then {second:?} after {} ms", wait / MS);
    let subset: Vec<NodeId> = (1..=3).filter(|i| reached >> (i - 1) & 1 == 1).map(NodeId).collect();
    let mut cluster = Cluster::new(3, Config::default());
    let op = cluster.put(1);
    let run =
        |cluster: &mut Cluster, time| cluster.try_run(time).unwrap_or_else(|why| panic!("{context}: {why}"));
    run(&mut cluster, half * DELAY / 2 + MS);
    cluster.crash_sending(TC, &subset);
    run(&mut cluster, wait);
    cluster.crash_sending(second, &subset);
    run(&mut cluster, SETTLED);
    for id in cluster.participants.clone().iter().filter(|id| **id != second) {
        assert_eq!(cluster.disk(*id).in_doubt().count(), 0, "{context}: {id:?} is blocked");
    }
    cluster.recover(second);
    run(&mut cluster, SETTLED);
    cluster.recover(TC);
    run(&mut cluster, SETTLED);
    let committed = cluster.committed(op).unwrap_or_else(|| panic!("{context}: the client has no result"));
    for id in &cluster.participants {
        let disk = cluster.disk(*id);
        assert!(disk.open.is_empty(), "{context}: {id:?} {disk:?}");
        assert_eq!(disk.values.contains_key("x"), committed, "{context}: {id:?}");
    }
    committed
}

/// If no participant has the pre-commit, no node can have committed, so they abort.
#[test]
fn participants_that_all_wait_abort() {
    let mut cluster = Cluster::new(3, Config::default());
    cluster.put(1);
    cluster.run(3 * DELAY - MS); // the votes are in flight
    cluster.crash(TC);
    cluster.run(SETTLED);
    assert_eq!(cluster.decisions()[1..], [Some(Decision::Abort); 3]);
}

/// If one participant has the pre-commit, it is passed on and all commit.
#[test]
fn one_pre_commit_is_enough_to_commit() {
    let mut cluster = Cluster::new(3, Config::default());
    cluster.put(1);
    cluster.run(3 * DELAY + MS); // the pre-commits are in flight
    cluster.crash_sending(TC, &[NodeId(3)]);
    cluster.run(SETTLED);
    assert_eq!(cluster.decisions()[1..], [Some(Decision::Commit); 3]);
    assert!(cluster.noted("precommitted") == 3);
}

/// The only participant with the pre-commit crashes along with the coordinator, so the others abort. After
/// its recovery it must not commit.
#[test]
fn a_recovered_participant_polls_and_does_not_decide() {
    let mut cluster = Cluster::new(3, Config::default());
    cluster.put(1);
    cluster.run(3 * DELAY + MS);
    cluster.crash_sending(TC, &[NodeId(3)]);
    cluster.run(DELAY);
    cluster.crash(NodeId(3));
    cluster.run(SETTLED);
    assert_eq!(cluster.decisions()[1..], [Some(Decision::Abort), Some(Decision::Abort), None]);
    // It cannot learn the outcome while the others are down.
    [1, 2].into_iter().for_each(|id| cluster.crash(NodeId(id)));
    cluster.recover(NodeId(3));
    cluster.run(SETTLED);
    assert_eq!(cluster.decisions()[3], None);
    cluster.recover(NodeId(1));
    cluster.run(SETTLED);
    assert_eq!(cluster.decisions()[3], Some(Decision::Abort));
}

/// All participants crash in doubt. They can decide only once all of them have recovered.
#[test]
fn after_a_total_failure_all_are_needed() {
    for (when, want) in [(3 * DELAY - MS, Decision::Abort), (4 * DELAY + MS, Decision::Commit)] {
        let mut cluster = Cluster::new(3, Config::default());
        cluster.put(1);
        cluster.run(when);
        (0..=3).for_each(|id| cluster.crash(NodeId(id)));
        cluster.run(SECOND);
        [1, 2].into_iter().for_each(|id| cluster.recover(NodeId(id)));
        cluster.run(SETTLED);
        assert_eq!(cluster.decisions(), [None; 4]);
        cluster.recover(NodeId(3));
        cluster.run(SETTLED);
        assert_eq!(cluster.decisions()[1..], [Some(want); 3]);
        cluster.recover(TC);
        cluster.run(SETTLED);
        assert_eq!(cluster.decisions(), [Some(want); 4]);
    }
}

/// All have voted YES. A participant that does not acknowledge has crashed, and learns the decision when it
/// recovers.
#[test]
fn a_missing_acknowledgement_does_not_stop_the_commit() {
    let mut cluster = Cluster::new(3, Config::default());
    let op = cluster.put(1);
    cluster.run(3 * DELAY + MS);
    cluster.crash(NodeId(2));
    cluster.run(SECOND);
    assert_eq!((cluster.committed(op), cluster.noted("missing ack")), (Some(true), 1));
    cluster.recover(NodeId(2));
    cluster.run(SECOND);
    assert_eq!(cluster.decisions(), [Some(Decision::Commit); 4]);
}

/// The backup coordinator must pass on the pre-commit before it commits. Otherwise it may commit and crash,
/// along with the only other participant that had the pre-commit.
#[test]
fn skipping_the_pre_commit_violates_agreement() {
    for (mutant, splits) in [(Some(Mutant::SkipPrecommit), true), (None, false)] {
        let mut cluster = Cluster::new(3, Config { mutant, ..Config::default() });
        cluster.put(1);
        cluster.run(3 * DELAY + MS);
        cluster.crash_sending(TC, &[NodeId(3)]);
        while cluster.noted("resolve") == 0 {
            cluster.run(MS);
        }
        cluster.crash_sending(NodeId(1), &[]);
        cluster.crash_sending(NodeId(3), &[]);
        let end = cluster.try_run(SETTLED);
        assert_eq!(end.is_err_and(|why| why.contains("Agreement")), splits);
    }
}
