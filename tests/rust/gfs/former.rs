//! Masters that are not it any more, and do not know: what they have done, and what they go on doing.
use super::*;

/// How masters change.
fn ways() -> [Config; 2] {
    [config(2), Config { log: LogKind::Raft, ..config(2) }]
}

/// The master is lost for good, and another one takes over.
fn replace_master(cluster: &mut Cluster) {
    let shadow = cluster.masters[1];
    cluster.apply(&Fault::crash(cluster.masters[0])).unwrap();
    if cluster.world.node(shadow).disk().raft.is_none() {
        cluster.world.call(shadow, Call::Promote).unwrap();
    }
    cluster.run(20 * S).unwrap();
}

/// A server was away: what it had was cloned, and is too much when it comes back.
#[test]
fn what_a_former_master_had_deleted_is_not_counted() {
    for config in ways() {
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

/// The master is cut off together with a primary and a client, while a shadow is promoted. Whether that primary leads on, beside
/// whoever is next.
fn leads_on(mutant: Option<Mutant>) -> bool {
    (0..8).any(|wait| {
        let mut cluster = Cluster::new(calm(0), Config { mutant, ..config(1) }, 5, 2);
        cluster.run(10 * MS).unwrap();
        cluster.done(0, create("/a")).unwrap();
        cluster.done(1, append("/a", "one")).unwrap();
        let (old, holder) = (cluster.masters[0], master(&cluster).leases[&0].holder);
        for _ in 0..2 * wait {
            cluster.ask(1, write("/a", 0, "b"));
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
            cluster.ask(1, write("/a", 0, "b"));
            if round >= 35 {
                cluster.ask(0, write("/a", 0, "a"));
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
    assert!(!leads_on(None));
    assert!(leads_on(Some(Mutant::FormerMaster)));
}

/// The master sleeps, and then has a server that knows of no other one copy what clients write to.
#[test]
fn what_a_former_master_has_cloned_lacks_no_record() {
    let config = Config { log: LogKind::Raft, ..config(2) };
    let mut cluster = Cluster::new(calm(0), config, 5, 2);
    cluster.run(10 * MS).unwrap();
    cluster.done(0, create("/a")).unwrap();
    cluster.done(0, append("/a", "one")).unwrap();
    let old = cluster.masters[0];
    let holders = master(&cluster).places.get(0).unwrap().to_vec();
    let spare = *cluster.servers.iter().find(|it| !holders.contains(it)).unwrap();
    cluster.run(5 * S).unwrap(); // the lease is over
    for to in [cluster.masters[1], cluster.masters[2]] {
        cluster.apply(&Fault::Cut { from: spare, to, oneway: false }).unwrap();
        cluster.apply(&Fault::Cut { from: old, to, oneway: false }).unwrap();
    }
    cluster.apply(&Fault::Cut { from: old, to: holders[2], oneway: false }).unwrap();
    cluster.apply(&Fault::Pause { node: old }).unwrap();
    for _ in 0..25 {
        cluster.ask(1, append("/a", "+"));
        cluster.run(100 * MS).unwrap();
    }
    cluster.apply(&Fault::Resume { node: old }).unwrap();
    for _ in 0..25 {
        cluster.ask(1, append("/a", "+"));
        cluster.run(100 * MS).unwrap();
    }
    cluster.apply(&Fault::Heal).unwrap();
    cluster.run(20 * S).unwrap();
    let whole = bytes(&cluster.done(0, read("/a")).unwrap());
    for server in &cluster.servers {
        if let Some(replica) = cluster.world.node(*server).disk().replicas.get(&0) {
            assert_eq!(replica.data, whole, "{server:?}");
        }
    }
}
