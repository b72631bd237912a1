//! Tests of masters that have been replaced in a failover, possibly without noticing it.
use super::*;

/// Returns a configuration for each kind of failover: promotion and Raft.
fn failover_configs() -> [Config; 2] {
    [config(2), Config { log: LogKind::Raft, ..config(2) }]
}

/// Crashes the master permanently, and lets another one take over.
fn replace_master(cluster: &mut Cluster) {
    let shadow = cluster.masters[1];
    cluster.apply(&Fault::crash(cluster.masters[0])).unwrap();
    if cluster.world.node(shadow).disk().raft.is_none() {
        cluster.world.call(shadow, Call::Promote).unwrap();
    }
    cluster.run(20 * S).unwrap();
}

/// A server is down long enough for its chunks to be re-replicated, so that surplus replicas are deleted when
/// it returns.
#[test]
fn a_new_master_does_not_count_replicas_that_the_old_one_deleted() {
    for config in failover_configs() {
        let mut cluster = Cluster::new(calm(0), config, 6, 1);
        cluster.run(10 * MS).unwrap();
        let files = vec![("/a".into(), Content::generated(1, 64 * 30))];
        let call = Call::Install { files, servers: cluster.servers.clone() };
        cluster.world.call(cluster.masters[0], call).unwrap();
        let node = cluster.servers[0];
        cluster.run(S).unwrap();
        cluster.apply(&Fault::crash(node)).unwrap();
        cluster.run(30 * S).unwrap();
        cluster.apply(&Fault::Recover { node }).unwrap();
        cluster.run(30 * S).unwrap();
        replace_master(&mut cluster);
        cluster.apply(&Fault::crash(cluster.servers[1])).unwrap();
        cluster.run(60 * S).unwrap();
        let lost = cluster.servers.remove(1);
        assert_eq!(cluster.replicas(), vec![3; 30], "without {lost:?}");
    }
}

/// Isolates the master, a chunk's primary and a client from the other nodes, and promotes a shadow master.
/// Returns `true` if the chunk then has two primaries.
fn has_two_primaries(mutant: Option<Mutant>) -> bool {
    (0..8).any(|wait| {
        let mut cluster = Cluster::new(calm(0), Config { mutant, ..config(1) }, 5, 2);
        cluster.run(10 * MS).unwrap();
        cluster.execute(0, create("/a")).unwrap();
        cluster.execute(1, append("/a", "one")).unwrap();
        let (old, holder) = (cluster.masters[0], master(&cluster).leases[&0].holder);
        for _ in 0..2 * wait {
            cluster.invoke(1, write("/a", 0, "b"));
            cluster.run(100 * MS).unwrap();
        }
        let others = cluster.servers.iter().copied().filter(|it| *it != holder);
        for to in others.chain([cluster.masters[1], cluster.clients[0]]).collect::<Vec<_>>() {
            cluster.apply(&Fault::Cut { from: old, to, oneway: false }).unwrap();
        }
        let shadow = cluster.masters[1];
        cluster.apply(&Fault::Cut { from: shadow, to: holder, oneway: false }).unwrap();
        cluster.world.call(shadow, Call::Promote).unwrap();
        (0..50).any(|round| {
            cluster.invoke(1, write("/a", 0, "b"));
            if round >= 35 {
                cluster.invoke(0, write("/a", 0, "a"));
            }
            cluster.run(100 * MS).is_err_and(|why| {
                assert!(why.starts_with("OnePrimary"), "{why}");
                true
            })
        })
    })
}

#[test]
fn a_master_whose_shadow_is_silent_extends_no_lease() {
    assert!(!has_two_primaries(None));
    assert!(has_two_primaries(Some(Mutant::FormerMaster)));
}

/// A paused master resumes, and tells a server that has not learned of the failover to clone a chunk that
/// clients are writing.
#[test]
fn a_clone_ordered_by_a_deposed_master_lacks_no_record() {
    let config = Config { log: LogKind::Raft, ..config(2) };
    let mut cluster = Cluster::new(calm(0), config, 5, 2);
    cluster.run(10 * MS).unwrap();
    cluster.execute(0, create("/a")).unwrap();
    cluster.execute(0, append("/a", "one")).unwrap();
    let old = cluster.masters[0];
    let holders = master(&cluster).places.get(0).unwrap().to_vec();
    let spare = *cluster.servers.iter().find(|it| !holders.contains(it)).unwrap();
    cluster.run(5 * S).unwrap(); // the lease expires
    for to in [cluster.masters[1], cluster.masters[2]] {
        cluster.apply(&Fault::Cut { from: spare, to, oneway: false }).unwrap();
        cluster.apply(&Fault::Cut { from: old, to, oneway: false }).unwrap();
    }
    cluster.apply(&Fault::Cut { from: old, to: holders[2], oneway: false }).unwrap();
    cluster.apply(&Fault::Pause { node: old }).unwrap();
    for _ in 0..25 {
        cluster.invoke(1, append("/a", "+"));
        cluster.run(100 * MS).unwrap();
    }
    cluster.apply(&Fault::Resume { node: old }).unwrap();
    for _ in 0..25 {
        cluster.invoke(1, append("/a", "+"));
        cluster.run(100 * MS).unwrap();
    }
    cluster.apply(&Fault::Heal).unwrap();
    cluster.run(20 * S).unwrap();
    let whole = bytes(&cluster.execute(0, read("/a")).unwrap());
    for server in &cluster.servers {
        if let Some(replica) = cluster.world.node(*server).disk().replicas.get(&0) {
            assert_eq!(replica.data, whole, "{server:?}");
        }
    }
}
