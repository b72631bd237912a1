//! Tests what each node does on a timeout (the table in the lecture notes), and how long a participant
//! blocks.
use super::*;
use distlab_sim::{RowKind, Span};

/// Returns the time intervals in which a participant was in doubt (had voted YES without a decision), from
/// the trace's annotations.
fn in_doubt(cluster: &Cluster, node: NodeId) -> Vec<(Time, Time)> {
    let (mut since, mut found) = (None, Vec::new());
    let trace = cluster.world.trace();
    for row in trace.rows().filter(|row| row.kind == RowKind::Note && row.node == node) {
        match &*trace.labels()[row.label as usize] {
            "in doubt" => since = Some(row.time),
            "committed" | "aborted" => found.extend(since.take().map(|since| (since, row.time))),
            _ => {}
        }
    }
    found
}

/// A coordinator that times out waiting for a vote aborts.
#[test]
fn coordinator_without_votes_aborts() {
    let mut cluster = Cluster::new(3, Config::default());
    cluster.run(MS);
    let op = cluster.put(1);
    cluster.run(DELAY);
    cluster.crash(NodeId(3));
    cluster.run(SECOND);
    assert_eq!(cluster.committed(op), Some(false));
    assert_eq!(cluster.latency(op), Some(2 * DELAY + 100 * MS), "start, vote timeout, result");
    let abort = Some(Decision::Abort);
    assert_eq!(cluster.decisions(), [abort, abort, abort, None]);
}

/// A participant that receives no `Prepare` aborts unilaterally.
#[test]
fn participant_without_prepare_aborts() {
    let mut cluster = Cluster::new(2, Config::default());
    cluster.run(MS);
    cluster.crash(TC);
    let op = cluster.put(1);
    cluster.run(SECOND);
    let abort = Some(Decision::Abort);
    assert_eq!(cluster.decisions(), [None, abort, abort]);
    assert_eq!(cluster.noted("gave up"), 2);
    cluster.recover(TC);
    cluster.run(SECOND);
    assert_eq!(cluster.committed(op), Some(false), "they vote NO on a late Prepare");
}

/// A participant that voted NO has aborted, and does not request the decision.
#[test]
fn participant_that_voted_no_is_not_blocked() {
    let mut cluster = Cluster::new(2, Config::default());
    cluster.transact(|_| vec![Op::Refuse]);
    cluster.run(3 * DELAY);
    cluster.crash(TC);
    cluster.run(SECOND);
    assert_eq!(cluster.noted("blocked"), 0);
    assert_eq!(cluster.decisions()[1..], [Some(Decision::Abort); 2]);
}

/// A participant that voted YES blocks until the coordinator recovers, however long that takes.
#[test]
fn participant_that_voted_yes_is_blocked_as_long_as_the_coordinator_is_down() {
    let wait = 10 * MS;
    let config = Config { decision_timeout: Span::exactly(wait), ..Config::default() };
    let windows = [1, 2, 5, 10, 20, 50].map(|down| {
        let down = down * SECOND;
        let mut cluster = Cluster::new(3, config.clone());
        cluster.put(1);
        // The coordinator crashes while the votes are in flight, so it has no record of them.
        cluster.run(2 * DELAY + MS);
        cluster.crash(TC);
        cluster.run(down);
        assert!(cluster.noted("blocked") > 0);
        assert_eq!(cluster.decisions(), [None; 4]);
        cluster.recover(TC);
        cluster.run(SECOND);
        assert_eq!(
            cluster.decisions(),
            [Some(Decision::Commit); 4],
            "the recovered coordinator requests the votes again"
        );
        let [(from, until)] = in_doubt(&cluster, NodeId(1))[..] else { panic!("one interval") };
        until - from - down
    });
    // 1 ms in doubt before the crash, and three delays after the recovery: prepare, vote and commit.
    assert!(windows.iter().all(|it| *it == MS + 3 * DELAY), "{windows:?}");
}

/// If another participant knows the decision, cooperative termination does not wait for the coordinator.
#[test]
fn cooperation_unblocks_if_a_participant_knows_the_decision() {
    for (cooperative, blocked) in [(true, false), (false, true)] {
        let mut cluster = Cluster::new(3, Config { cooperative, ..Config::default() });
        cluster.put(1);
        cluster.apply(Fault::Cut { from: TC, to: NodeId(2), oneway: false });
        cluster.apply(Fault::Mend { from: TC, to: NodeId(2), oneway: false });
        cluster.run(3 * DELAY + MS); // decided; the commits are in flight
        cluster.apply(Fault::Cut { from: TC, to: NodeId(2), oneway: false });
        cluster.run(DELAY);
        cluster.crash(TC);
        cluster.run(SECOND);
        let want = if blocked { None } else { Some(Decision::Commit) };
        assert_eq!(cluster.disk(NodeId(2)).decision(cluster.txn(1)), want);
        assert_eq!(cluster.disk(NodeId(1)).decision(cluster.txn(1)), Some(Decision::Commit));
    }
}

/// A participant that has not voted can still abort, and does so when another one asks it for the decision.
#[test]
fn cooperation_aborts_if_a_participant_has_not_voted() {
    let mut cluster = Cluster::new(3, Config { cooperative: true, ..Config::default() });
    cluster.put(1);
    cluster.run(DELAY + MS); // the prepares are in flight
    cluster.apply(Fault::Cut { from: TC, to: NodeId(3), oneway: false });
    cluster.run(DELAY);
    cluster.crash(TC);
    cluster.run(SECOND);
    assert_eq!(cluster.decisions()[1..], [Some(Decision::Abort); 3]);
    cluster.apply(Fault::Heal);
    cluster.recover(TC);
    cluster.run(SECOND);
    assert_eq!(cluster.decisions(), [Some(Decision::Abort); 4]);
}

/// If all have voted YES and none knows the decision, cooperative termination blocks too.
#[test]
fn cooperation_blocks_if_all_are_in_doubt() {
    let mut cluster = Cluster::new(3, Config { cooperative: true, ..Config::default() });
    cluster.put(1);
    cluster.run(2 * DELAY + MS);
    cluster.crash(TC);
    cluster.run(10 * SECOND);
    assert_eq!(cluster.decisions(), [None; 4]);
    assert!(cluster.participants.iter().all(|id| cluster.disk(*id).in_doubt().count() == 1));
}
