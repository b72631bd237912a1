//! Masters whose log Raft keeps: one of them is the master as long as a majority is there.
use super::*;

fn elected(mutant: Option<Mutant>, servers: u32) -> Cluster {
    let config = Config { log: LogKind::Raft, mutant, ..config(2) };
    let mut cluster = Cluster::new(calm(0), config, servers, 2);
    cluster.run(10 * MS).unwrap();
    cluster.done(0, create("/a")).unwrap();
    cluster.done(0, append("/a", "one")).unwrap();
    cluster
}

/// Everything that each master knows of names, where all have caught up.
fn known(cluster: &Cluster) -> Vec<&distlab::protocols::gfs::Names> {
    let state = |id: &NodeId| match cluster.world.node(*id).state() {
        Some(Node::Master(master)) => &master.names,
        _ => panic!("it is down"),
    };
    cluster.masters.iter().map(state).collect()
}

#[test]
fn the_first_is_the_master_at_once_and_all_know_the_same() {
    let mut cluster = elected(None, 3);
    assert_eq!(cluster.leader(), Some(cluster.masters[0]));
    let log = |it: &NodeId| cluster.world.node(*it).disk().raft.as_ref().unwrap().log.clone();
    assert!(cluster.masters.iter().all(|it| log(it) == log(&cluster.masters[0])));
    let answered = cluster.world.history().ops().get(0).unwrap().answer.as_ref().unwrap().0;
    assert_eq!(answered, 14 * MS, "one round trip for the log, one for the answer");
    cluster.run(S).unwrap();
    let known = known(&cluster);
    assert!(known[0].file("/a").is_some() && known[0] == known[1] && known[0] == known[2]);
}

#[test]
fn another_one_goes_on_where_the_master_was_lost() {
    let mut cluster = elected(None, 3);
    for round in 0..3 {
        let node = cluster.leader().unwrap();
        cluster.apply(&Fault::crash(node)).unwrap();
        let text = format!("-{round}");
        cluster.done(1, append("/a", &text)).unwrap();
        assert_ne!(cluster.leader(), Some(node));
        cluster.apply(&Fault::Recover { node }).unwrap();
        cluster.run(2 * S).unwrap();
    }
    assert_eq!(bytes(&cluster.done(0, read("/a")).unwrap()), "one-0-1-2".into());
}

#[test]
fn without_a_majority_nothing_changes() {
    let mut cluster = elected(None, 3);
    let others: Vec<NodeId> = cluster.masters[1..].to_vec();
    others.iter().for_each(|node| cluster.apply(&Fault::crash(*node)).unwrap());
    let op = cluster.ask(0, create("/b"));
    cluster.run(20 * S).unwrap();
    assert!(cluster.world.op(op).unwrap().answer.is_none() && cluster.leader().is_none());
    cluster.apply(&Fault::Recover { node: others[0] }).unwrap();
    cluster.run(3 * S).unwrap();
    assert_eq!(cluster.world.op(op).unwrap().answer.as_ref().unwrap().1, Reply::Done);
}

#[test]
fn the_office_is_handed_over() {
    let mut cluster = elected(None, 3);
    let to = cluster.masters[2];
    let op = cluster.world.call(cluster.masters[0], Call::HandOver { to }).unwrap();
    cluster.run(100 * MS).unwrap();
    assert_eq!(cluster.world.op(op).unwrap().answer.as_ref().unwrap().1, Reply::Done);
    assert_eq!(cluster.leader(), Some(to));
    // To one that is down it cannot be: the master goes on.
    let lost = cluster.masters[1];
    cluster.apply(&Fault::crash(lost)).unwrap();
    let op = cluster.world.call(to, Call::HandOver { to: lost }).unwrap();
    cluster.run(S).unwrap();
    assert!(matches!(cluster.world.op(op).unwrap().answer.as_ref().unwrap().1, Reply::Refused { .. }));
    assert_eq!(cluster.leader(), Some(to));
    cluster.done(0, create("/b")).unwrap();
}

/// One is down while the others compact their log.
#[test]
fn one_that_was_away_for_long_is_sent_a_snapshot() {
    let mut cluster = elected(None, 3);
    let node = cluster.masters[2];
    cluster.apply(&Fault::crash(node)).unwrap();
    for number in 0..6_000 {
        cluster.ask(0, names(Verb::Mkdir { path: format!("/{number}").into() }));
        cluster.run(MS).unwrap();
    }
    let first = |cluster: &Cluster, node: NodeId| {
        cluster.world.node(node).disk().raft.as_ref().unwrap().log.first_index()
    };
    assert!(first(&cluster, cluster.masters[0]) > 1);
    cluster.apply(&Fault::Recover { node }).unwrap();
    cluster.run(5 * S).unwrap();
    assert!(first(&cluster, node) > 1, "it was sent no snapshot");
    let known = known(&cluster);
    assert!(known[0].names.len() == 6_001 && known[0] == known[2]);
    // Whoever comes up again begins with its own.
    cluster.apply(&Fault::crash(node)).unwrap();
    cluster.apply(&Fault::Recover { node }).unwrap();
    cluster.run(S).unwrap();
    let known = self::known(&cluster);
    assert!(known[0] == known[2]);
}

/// The master sleeps until there is another one, and then hears from a server that knows of none; whether it extends the lease of
/// that server, beside whoever leads the chunk next.
fn extends_after_sleep(mutant: Option<Mutant>) -> bool {
    let mut cluster = elected(mutant, 4);
    let (old, holder) = (cluster.leader().unwrap(), master(&cluster).leases[&0].holder);
    for to in cluster.masters.clone().into_iter().filter(|it| *it != old) {
        cluster.apply(&Fault::Cut { from: holder, to, oneway: false }).unwrap();
        cluster.apply(&Fault::Cut { from: old, to, oneway: false }).unwrap();
    }
    cluster.apply(&Fault::Pause { node: old }).unwrap();
    for _ in 0..25 {
        cluster.ask(0, append("/a", "a"));
        cluster.run(100 * MS).unwrap();
    }
    cluster.apply(&Fault::Resume { node: old }).unwrap();
    cluster.run(S).unwrap(); // every lease that the new master has inherited is over
    for _ in 0..10 {
        cluster.ask(1, append("/a", "b"));
        if let Err(why) = cluster.run(200 * MS) {
            assert!(why.starts_with("OnePrimary"), "{why}");
            return true;
        }
    }
    false
}

#[test]
fn a_former_master_extends_no_lease() {
    assert!(!extends_after_sleep(None));
    assert!(extends_after_sleep(Some(Mutant::FormerMaster)));
}
