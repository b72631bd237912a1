//! Cases that violate agreement: the lecture notes' rule for a missing acknowledgement, and network
//! partitions.
use super::fault_runs::FaultRun;
use super::*;

/// In the lecture notes, the coordinator aborts on a missing acknowledgement. The participants that have the
/// pre-commit then commit among themselves.
#[test]
fn aborting_on_a_missing_acknowledgement_violates_agreement() {
    for (abort_on_missing_ack, splits) in [(true, true), (false, false)] {
        let mut cluster = Cluster::new(3, Config { abort_on_missing_ack, ..Config::default() });
        cluster.put(1);
        cluster.run(3 * DELAY + MS); // the pre-commits are in flight
        cluster.crash(NodeId(3));
        cluster.run(100 * MS); // the coordinator decides, and crashes before the decision arrives
        assert!(cluster.disk(TC).decision(cluster.txn()).is_some());
        cluster.crash_sending(TC, &[]);
        let end = cluster.try_run(3 * SECOND);
        assert_eq!(end.is_err_and(|why| why.contains("Agreement")), splits);
    }
}

/// Each side of a partition assumes that the other has crashed.
#[test]
fn a_partition_violates_agreement() {
    let mut cluster = Cluster::new(3, Config::default());
    cluster.put(1);
    cluster.run(3 * DELAY + MS); // the pre-commits are in flight
    let groups = vec![vec![TC, NodeId(1), cluster.client], vec![NodeId(2), NodeId(3)]];
    cluster.apply(Fault::Partition { groups });
    let why =
        cluster.try_run(3 * SECOND).expect_err("one side has the pre-commit and commits, the other aborts");
    assert!(why.contains("Agreement"), "{why}");
}

/// Random fault runs with partitions find the violation too.
#[test]
fn fault_runs_with_partitions_find_a_violation() {
    let fault_run = FaultRun { partitions: true, ..FaultRun::default() };
    let found =
        (0..200).find_map(|seed| fault_run.run_seed(seed).err().filter(|why| why.contains("Agreement")));
    assert!(found.is_some());
}
