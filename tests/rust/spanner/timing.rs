//! Tests that timings match the paper and the lecture notes to the millisecond.
use super::*;
use distlab_protocols::spanner::Msg;
use distlab_sim::{PendingKind, Value};

fn stamp_of(reply: &Reply) -> Reading {
    match reply {
        Reply::Committed { stamp, .. } | Reply::Values { stamp, .. } => *stamp,
        other => panic!("{other:?}"),
    }
}

fn values(reply: &Reply) -> Vec<Value> {
    match reply {
        Reply::Values { values, .. } => values.clone(),
        other => panic!("{other:?}"),
    }
}

/// Runs until a group's leader has released the locks on a key, and returns the time since `from` in
/// milliseconds.
fn unlocked(cluster: &mut Cluster, group: u32, key: &str, from: Time) -> f64 {
    loop {
        let leader = cluster.leader(group).unwrap();
        let office = cluster.server(leader).unwrap().groups[&group].office.as_ref().unwrap();
        if office.table.exclusive_holder(key).is_none() && cluster.world.now() >= from + 6 * MS {
            return (cluster.world.now() - from) as f64 / MS as f64;
        }
        assert!(cluster.world.now() < from + 50 * MS);
        cluster.run(0.5);
    }
}

/// Figure 2.68 of the lecture notes: the reads finish at 4 ms, B is unlocked at 10, the client gets its
/// response at 11, and A is unlocked at 13.
#[test]
fn a_two_group_commit_matches_the_timeline_of_the_figure() {
    let mut cluster = Cluster::new(calm(1, MS, 0), two_groups(3), MS, 1, |_| 0);
    cluster.run(100.0).ask(0, run(&[put("A", 2), put("B", 5)]));
    cluster.run(100.0);
    let from = cluster.world.now();
    let add = |key: &str, by| Op::Add { key: key.into(), by };
    let op = cluster.call(0, run(&[get("A"), get("B"), add("A", 1), put("B", 15)]));
    let mut other = cluster.clone();
    assert_eq!(unlocked(&mut cluster, 1, "B", from), 10.0);
    assert_eq!(unlocked(&mut other, 0, "A", from), 13.0);
    assert_eq!(other.took(op), 11.0);
    assert_eq!(values(&other.ask(0, read(&["A", "B"]))), [3.into(), 15.into()]);
}

/// With message delay d and disk delay f, a commit takes 2 d + max(2 d + f, 2 epsilon) in one group, and 2
/// d + max(5 d + 2 f, 2 epsilon) across groups.
#[test]
fn commit_latencies_match_the_formulas() {
    let us = |it: f64| (it * 1_000.0) as Time * 1_000;
    for (groups, replicas, delay, disk, epsilon, wait) in [
        (1, 3, 0.5, 0.0, 4.0, true),
        (1, 3, 5.0, 1.0, 4.0, true),
        (2, 3, 5.0, 1.0, 4.0, true),
        (10, 3, 5.0, 1.0, 4.0, true),
        (1, 1, 0.5, 8.4, 6.7, false),
        (1, 1, 0.5, 8.4, 6.7, true),
        (1, 5, 0.5, 8.4, 6.7, true),
        (3, 3, 0.5, 0.0, 6.0, true),
        (3, 5, 2.0, 3.0, 1.0, false),
    ] {
        let ranges = (0..groups).map(|it| (format!("k{it:02}").as_str().into(), it)).collect();
        let config = Config { ranges, commit_wait: wait, ..Config::new(apart(groups, replicas)) };
        let mut cluster = Cluster::new(calm(3, us(delay), us(disk)), config, us(epsilon), 1, |_| 0);
        cluster.run(1_000.0);
        let op =
            cluster.call(0, run(&(0..groups).map(|it| put(&format!("k{it:02}"), 1)).collect::<Vec<_>>()));
        cluster.run(1_000.0);
        let rounds = if replicas == 1 { 0.0 } else { 2.0 * delay };
        let log = match groups {
            1 => rounds + disk,
            _ => 2.0 * rounds + delay + 2.0 * disk,
        };
        let expected = 2.0 * delay + log.max(if wait { 2.0 * epsilon } else { 0.0 });
        let took = cluster.took(op);
        assert!((took - expected).abs() < 0.001, "{groups} groups of {replicas}: {took} ms, not {expected}");
    }
}

/// Example 13.1 with intervals: a commit at [100, 105] gets timestamp 105 and completes after 5 ms. A read at
/// [108, 126] gets timestamp 126 and does not wait, because 105 has passed and the leader reserves 126.
#[test]
fn a_read_after_commit_wait_sees_the_commit_without_waiting() {
    let config = Config::new(vec![vec![NodeId(0)], vec![NodeId(1)]]);
    let config = Config { ranges: [("x".into(), 0), ("y".into(), 1)].into(), ..config };
    let mut cluster = Cluster::new(calm(0, 0, 0), config, 5 * MS / 2, 1, |_| 0);
    cluster.run(102.5);
    let write = cluster.call(0, run(&[put("x", 1)]));
    cluster.run(14.5);
    assert_eq!(stamp_of(cluster.reply(write).unwrap()), 105 * MS as i64);
    assert!((cluster.took(write) - 5.0).abs() < 0.001);
    // The reader has a larger clock uncertainty than the writer.
    let reader = Node::Client(Client::new(cluster.config.clone(), Clock::Bounded(9 * MS)));
    let id = cluster.world.spawn("reader", reader).unwrap();
    cluster.clients.push(id);
    let look = cluster.call(1, read(&["x", "y"]));
    cluster.run(1.0);
    let reply = cluster.reply(look).unwrap();
    assert_eq!((stamp_of(reply), values(reply)), (126 * MS as i64, vec![1.into(), Value::Null]));
    assert_eq!(cluster.took(look), 0.0);
}

/// Example 13.1 without intervals: a read of x and y at 25 waits until the write at 20 has arrived, and sees
/// both of its values.
#[test]
fn a_snapshot_read_waits_for_the_safe_time() {
    let config = Config { heartbeat: 20 * MS, ..Config::new(apart(1, 3)) };
    let mut cluster = Cluster::new(calm(0, MS, 0), config, MS, 2, |_| 0);
    cluster.run(100.0).ask(0, run(&[put("x", 1), put("y", 1)]));
    let write = cluster.call(0, run(&[put("x", 2), put("y", 2)]));
    cluster.run(1.5);
    let at = cluster.world.now() as i64 + MS as i64;
    let look = cluster.call(1, read_at(&["x", "y"], at)); // a timestamp in the future
    cluster.run(30.0);
    assert!(stamp_of(cluster.reply(write).unwrap()) <= at);
    assert_eq!(values(cluster.reply(look).unwrap()), [2.into(), 2.into()]);
    assert!(cluster.took(look) > 2.0, "the read must wait");
}

/// A follower serves a read at or before its safe time without contacting the leader.
#[test]
fn an_idle_group_serves_snapshot_reads_without_its_leader() {
    let mut cluster = Cluster::new(calm(0, MS, 0), Config::new(apart(1, 3)), MS, 1, |_| 0);
    cluster.run(100.0).ask(0, run(&[put("x", 1)]));
    cluster.run(20_000.0);
    let (leader, now) = (cluster.leader(0).unwrap(), cluster.world.now() as i64);
    let safe = cluster.tablet(leader, 0).safe_time();
    assert!(now - safe <= 8_100 * MS as i64, "{safe} at {now}");
    for node in cluster.servers.clone() {
        cluster.world.apply(&Fault::Isolate { node }).unwrap();
        assert_eq!(cluster.tablet(node, 0).safe_time(), safe, "all replicas have the same safe time");
    }
}

/// A wounded transaction is retried with its original age, so it eventually becomes the oldest.
#[test]
fn every_attempt_is_as_old_as_the_first() {
    let mut cluster = Cluster::new(calm(0, MS, 0), Config::new(apart(1, 3)), MS, 2, |_| 0);
    let Reply::Begun { txn } = cluster.run(100.0).ask(0, Call::Begin) else { panic!() };
    let young = cluster.call(1, run(&[get("x"), get("y"), put("x", 1)]));
    cluster.run(2.5).call(0, Call::Commit { txn, ops: vec![put("x", 2)] });
    let mut ages = std::collections::BTreeMap::new();
    while cluster.reply(young).is_none() {
        for it in cluster.world.pending() {
            if let PendingKind::Message(_, Msg::Lock { owner, .. }) = it.kind {
                ages.insert(owner.txn, owner.age);
            }
        }
        cluster.run(0.5);
    }
    let ages: Vec<Reading> = ages.into_values().collect();
    assert!(ages.len() > 1 && ages.iter().all(|it| *it == ages[0]), "{ages:?}");
}

#[test]
fn an_interactive_transaction_holds_its_locks_until_it_ends() {
    let mut cluster = Cluster::new(calm(0, MS, 0), two_groups(3), MS, 2, |_| 0);
    cluster.run(100.0).ask(0, run(&[put("A", 2), put("B", 5)]));
    let Reply::Begun { txn } = cluster.ask(0, Call::Begin) else { panic!() };
    assert_eq!(cluster.ask(0, Call::Get { txn, key: "A".into() }), Reply::Got { value: 2.into() });
    let other = cluster.call(1, run(&[put("A", 9)]));
    cluster.run(3_000.0);
    assert_eq!(cluster.reply(other), None, "the younger transaction waits while the lock holder is up");
    assert_eq!(cluster.ask(0, Call::Get { txn, key: "B".into() }), Reply::Got { value: 5.into() });
    let ops = vec![get("A"), get("B"), put("A", 3), put("B", 15)];
    assert!(matches!(cluster.ask(0, Call::Commit { txn, ops }), Reply::Committed { attempts: 1, .. }));
    cluster.run(100.0);
    assert!(matches!(cluster.reply(other), Some(Reply::Committed { .. })));
    assert_eq!(values(&cluster.ask(1, read(&["A", "B"]))), [9.into(), 15.into()]);
    assert!(matches!(cluster.ask(0, Call::Get { txn, key: "A".into() }), Reply::Refused { .. }));
    cluster.check_history(Model::StrictSerializable, true).unwrap();
}

/// With clock errors beyond their bound, a read misses a write if and only if e - f > x. Here e and f are the
/// errors of the leader and the reader, and x is the time since the commit request arrived.
#[test]
fn a_wrong_clock_makes_reads_stale_as_long_as_it_is_ahead() {
    let misses = |leader: i64, reader: i64, after: f64, wait: bool| {
        let config = Config { commit_wait: wait, ..two_groups(3) };
        let ahead = move |id: NodeId| match id.0 {
            0..6 => leader * MS as i64,
            6 => 0,
            _ => reader * MS as i64,
        };
        let mut cluster = Cluster::new(calm(0, MS / 1_000, 0), config, 4 * MS, 2, ahead);
        cluster.run(500.0);
        cluster.call(0, run(&[put("A", 1)]));
        cluster.run(after + 0.001);
        let look = cluster.call(1, read(&["A", "B"]));
        cluster.run(200.0);
        let seen = values(cluster.reply(look).unwrap());
        assert_eq!(cluster.check_history(Model::StrictSerializable, true).is_err(), seen[0] == Value::Null);
        seen[0] == Value::Null
    };
    assert!(!misses(4, -4, 8.001, true));
    assert!(misses(20, 0, 10.0, true) && !misses(20, 0, 21.0, true));
    assert!(misses(0, -30, 12.0, true));
    assert!(!misses(-50, 0, 9.0, true));
    assert!(misses(4, -4, 3.0, false));
}
