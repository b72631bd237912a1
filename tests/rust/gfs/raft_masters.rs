//! Masters replicated with Raft: there is a master as long as a majority is up.
use super::*;

fn raft_cluster(mutant: Option<Mutant>, servers: u32) -> Cluster {
    let config = Config { log: LogKind::Raft, mutant, ..config(2) };
    let mut cluster = Cluster::new(calm(0), config, servers, 2);
    cluster.run(10 * MS).unwrap();
    cluster.execute(0, create("/a")).unwrap();
    cluster.execute(0, append("/a", "one")).unwrap();
    cluster
}

/// Returns the namespace of each master.
fn namespaces(cluster: &Cluster) -> Vec<&distlab_protocols::gfs::Names> {
    let state = |id: &NodeId| match cluster.world.node(*id).state() {
        Some(Node::Master(master)) => &master.names,
        _ => panic!("the master is down"),
    };
    cluster.masters.iter().map(state).collect()
}

#[test]
fn the_first_master_leads_from_the_start_and_replicates_its_namespace() {
    let mut cluster = raft_cluster(None, 3);
    assert_eq!(cluster.leader(), Some(cluster.masters[0]));
    let log = |it: &NodeId| cluster.world.node(*it).disk().raft.as_ref().unwrap().log.clone();
    assert!(cluster.masters.iter().all(|it| log(it) == log(&cluster.masters[0])));
    let answered = cluster.world.history().ops().get(0).unwrap().answer.as_ref().unwrap().0;
    assert_eq!(answered, 14 * MS, "one round trip for the log, one for the client");
    cluster.run(S).unwrap();
    let namespaces = namespaces(&cluster);
    assert!(
        namespaces[0].file("/a").is_some()
            && namespaces[0] == namespaces[1]
            && namespaces[0] == namespaces[2]
    );
}

#[test]
fn a_new_master_takes_over_after_a_crash() {
    let mut cluster = raft_cluster(None, 3);
    for round in 0..3 {
        let node = cluster.leader().unwrap();
        cluster.apply(&Fault::crash(node)).unwrap();
        let text = format!("-{round}");
        cluster.execute(1, append("/a", &text)).unwrap();
        assert_ne!(cluster.leader(), Some(node));
        cluster.apply(&Fault::Recover { node }).unwrap();
        cluster.run(2 * S).unwrap();
    }
    assert_eq!(bytes(&cluster.execute(0, read("/a")).unwrap()), "one-0-1-2".into());
}

#[test]
fn without_a_majority_nothing_changes() {
    let mut cluster = raft_cluster(None, 3);
    let others: Vec<NodeId> = cluster.masters[1..].to_vec();
    others.iter().for_each(|node| cluster.apply(&Fault::crash(*node)).unwrap());
    let op = cluster.invoke(0, create("/b"));
    cluster.run(20 * S).unwrap();
    assert!(cluster.world.op(op).unwrap().answer.is_none() && cluster.leader().is_none());
    cluster.apply(&Fault::Recover { node: others[0] }).unwrap();
    cluster.run(3 * S).unwrap();
    assert_eq!(cluster.world.op(op).unwrap().answer.as_ref().unwrap().1, Reply::Done);
}

#[test]
fn leadership_can_be_transferred() {
    let mut cluster = raft_cluster(None, 3);
    let to = cluster.masters[2];
    let op = cluster.world.call(cluster.masters[0], Call::HandOver { to }).unwrap();
    cluster.run(100 * MS).unwrap();
    assert_eq!(cluster.world.op(op).unwrap().answer.as_ref().unwrap().1, Reply::Done);
    assert_eq!(cluster.leader(), Some(to));
    // A transfer to a crashed node fails, and the master keeps its role.
    let lost = cluster.masters[1];
    cluster.apply(&Fault::crash(lost)).unwrap();
    let op = cluster.world.call(to, Call::HandOver { to: lost }).unwrap();
    cluster.run(S).unwrap();
    assert!(matches!(cluster.world.op(op).unwrap().answer.as_ref().unwrap().1, Reply::Refused { .. }));
    assert_eq!(cluster.leader(), Some(to));
    cluster.execute(0, create("/b")).unwrap();
}

/// One master is down while the others compact their logs.
#[test]
fn a_lagging_master_receives_a_snapshot() {
    let mut cluster = raft_cluster(None, 3);
    let node = cluster.masters[2];
    cluster.apply(&Fault::crash(node)).unwrap();
    for number in 0..6_000 {
        cluster.invoke(0, names(Verb::Mkdir { path: format!("/{number}").into() }));
        cluster.run(MS).unwrap();
    }
    let first = |cluster: &Cluster, node: NodeId| {
        cluster.world.node(node).disk().raft.as_ref().unwrap().log.first_index()
    };
    assert!(first(&cluster, cluster.masters[0]) > 1);
    cluster.apply(&Fault::Recover { node }).unwrap();
    cluster.run(5 * S).unwrap();
    assert!(first(&cluster, node) > 1, "the master received no snapshot");
    let namespaces = namespaces(&cluster);
    assert!(namespaces[0].names.len() == 6_001 && namespaces[0] == namespaces[2]);
    // A restarted master starts from its own snapshot.
    cluster.apply(&Fault::crash(node)).unwrap();
    cluster.apply(&Fault::Recover { node }).unwrap();
    cluster.run(S).unwrap();
    let namespaces = self::namespaces(&cluster);
    assert!(namespaces[0] == namespaces[2]);
}

/// Pauses the master until it has been replaced, and then lets it receive heartbeats from a primary that has
/// not learned of the failover. Returns `true` if that leads to two primaries.
fn extends_after_pause(mutant: Option<Mutant>) -> bool {
    let mut cluster = raft_cluster(mutant, 4);
    let (old, holder) = (cluster.leader().unwrap(), master(&cluster).leases[&0].holder);
    for to in cluster.masters.clone().into_iter().filter(|it| *it != old) {
        cluster.apply(&Fault::Cut { from: holder, to, oneway: false }).unwrap();
        cluster.apply(&Fault::Cut { from: old, to, oneway: false }).unwrap();
    }
    cluster.apply(&Fault::Pause { node: old }).unwrap();
    for _ in 0..25 {
        cluster.invoke(0, append("/a", "a"));
        cluster.run(100 * MS).unwrap();
    }
    cluster.apply(&Fault::Resume { node: old }).unwrap();
    cluster.run(S).unwrap(); // all leases that the new master inherited have expired
    for _ in 0..10 {
        cluster.invoke(1, append("/a", "b"));
        if let Err(why) = cluster.run(200 * MS) {
            assert!(why.starts_with("OnePrimary"), "{why}");
            return true;
        }
    }
    false
}

#[test]
fn a_former_master_extends_no_lease() {
    assert!(!extends_after_pause(None));
    assert!(extends_after_pause(Some(Mutant::FormerMaster)));
}
