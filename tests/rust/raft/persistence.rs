//! Persistence: slow disks, restarts, and disks that lose data.
use super::fault_runs::{FaultRun, final_list};
use super::*;
use distlab_sim::{DiskModel, Distribution};

fn on_slow_disks(servers: u32, seed: u64, sync: Time) -> Cluster {
    let disk = DiskModel { sync: Distribution::Constant(sync), fsync: true, ..DiskModel::default() };
    Cluster::with(servers, sim::Config { seed, disk, ..sim::Config::default() }, |_, _| {})
}

/// A commit waits neither for the leader's own disk nor for the slowest of three.
#[test]
fn a_commit_waits_for_the_fastest_majority() {
    let mut cluster = on_slow_disks(3, 3, MS);
    let leader = cluster.elect();
    cluster.run(100 * MS);
    cluster.apply(Fault::DiskSlow { node: leader, factor: 1.0, extra: SECOND });
    let op = cluster.propose(leader, 1);
    cluster.run(20 * MS);
    assert!(matches!(cluster.reply(op), Some(Reply::Done { .. })), "{:?}", cluster.reply(op));
    assert!(!cluster.world.node(leader).is_durable());
    // The leader loses its unsynced entry, but the cluster does not.
    cluster.crash(leader);
    assert!(cluster.disk(leader).log.last_index() < 2 || cluster.disk(leader).log.entry(2).is_none());
    cluster.recover(leader);
    cluster.converges();
    assert_eq!(final_list(&cluster), [1.into()]);
}

/// MIT 6.5840 lab tests `Persist1` to `Persist3`: the replicated list stays in order through any sequence of
/// crashes.
#[test]
fn agreement_goes_on_through_restarts() {
    each_seed(20, |seed| {
        let mut cluster = on_slow_disks(5, seed, MS);
        let client = cluster.client(|_| {});
        let mut rng = test_rng(seed);
        for value in 0..25 {
            let op = cluster.execute(client, value);
            let node = cluster.servers[rng.below(5) as usize];
            cluster.run(rng.below(20) * MS);
            cluster.apply(Fault::Crash { node, lose_unsynced: true, torn: true, corrupt: false });
            assert!(cluster.run_until(20 * SECOND, |it| it.reply(op).is_some()), "{}", cluster.describe());
            cluster.recover(node);
        }
        cluster.converges();
        assert_eq!(final_list(&cluster), (0..25).map(Into::into).collect::<Vec<sim::Value>>());
    });
}

/// A negative control: the fault runs find violations if servers skip fsync.
#[test]
fn fault_runs_break_servers_that_skip_fsync() {
    let fault_run = FaultRun { fsync: false, servers: 3, ..FaultRun::default() };
    let broken = (0..50).filter(|seed| fault_run.run_seed(*seed).is_err()).count();
    assert!(broken >= 5, "only {broken} of 50");
}

/// A server restarts with a blank disk. This is outside Raft's fault model, but happens in practice. The
/// leader detects it and sends the whole log again.
#[test]
fn a_wiped_follower_gets_the_whole_log_again() {
    each_seed(20, |seed| {
        let mut cluster = Cluster::new(5, seed);
        let leader = cluster.elect();
        for value in 0..30 {
            cluster.propose(leader, value);
        }
        cluster.run(SECOND);
        let node = *cluster.servers.iter().find(|id| **id != leader).unwrap();
        cluster.apply(Fault::Wipe { node });
        cluster.recover(node);
        cluster.run(200 * MS);
        assert_eq!(cluster.leader(), Some(leader));
        assert_eq!(cluster.disk(node).log, cluster.disk(leader).log);
    });
}

/// A crash corrupts the last entry on a disk. That server neither starts an election nor votes
/// for a log that may lack the entry, so a committed entry survives on the other servers.
#[test]
fn a_corrupted_entry_still_counts_in_elections() {
    each_seed(100, |seed| {
        let fault_run =
            FaultRun { corrupt: true, compaction: seed % 2 == 0, extras: true, ..FaultRun::default() };
        fault_run.run_seed(seed).unwrap_or_else(|error| panic!("{error}"));
    });
}

/// A corrupted last entry, step by step: n0 and n1 have the committed entry x, n1 loses it, and n0 is down.
/// n2 lacks x and is not elected.
#[test]
fn one_corrupted_disk_does_not_lose_a_committed_entry() {
    let mut it = Cluster::new(3, 1);
    let leader = it.elect();
    let others: Vec<NodeId> = it.servers.iter().copied().filter(|id| *id != leader).collect();
    it.apply(Fault::Isolate { node: others[1] });
    it.propose(leader, 1);
    it.run(100 * MS);
    assert_eq!(it.server(leader).unwrap().commit, 2);
    it.crash(leader);
    it.apply(Fault::Crash { node: others[0], lose_unsynced: true, torn: false, corrupt: true });
    assert_eq!(it.disk(others[0]).log.last_index(), 1);
    it.apply(Fault::Heal);
    it.recover(others[0]);
    it.run(10 * SECOND);
    assert_eq!(it.leader(), None, "neither the damaged server nor the one that never had it may lead");
    it.recover(leader);
    it.converges();
    assert_eq!(final_list(&it), [1.into()]);
}
