//! File systems that break one rule each: the test of the tests.
use super::storm::Storm;
use super::*;
use distlab::protocols::gfs::{Beat, Ended, Msg};
use distlab::sim::{DiskModel, Pending, PendingKind};

#[test]
fn storms_find_who_breaks_a_rule() {
    let usual = Storm::default();
    let writes = Storm { writes: true, ..usual };
    let broken = |mutant, storm: Storm| Storm { mutant: Some(mutant), ..storm };
    let storms = [
        (broken(Mutant::SameVersion, usual), "VersionsGrow"),
        (broken(Mutant::SameVersion, usual), "OnePrimary"),
        (broken(Mutant::AnyVersion, writes), "SameOrder"),
        (broken(Mutant::OwnOffsets, usual), "SameOrder"),
        (broken(Mutant::AsItComes, writes), "SameOrder"),
        (broken(Mutant::SnapshotUnderLease, writes), "SnapshotUnchanged"),
        (broken(Mutant::UncheckedBlocks, Storm { damage: true, ..usual }), "AcknowledgedEverywhere"),
        (Storm { ack: Ack::Eager, ..usual }, "AcknowledgedEverywhere"),
    ];
    let caught = |storm: &Storm, rule: &str| {
        (0..300).any(|seed| storm.play(seed).err().is_some_and(|why| why.starts_with(rule)))
    };
    let missed: Vec<_> = storms.iter().filter(|(storm, rule)| !caught(storm, rule)).collect();
    assert!(missed.is_empty(), "not caught: {missed:?}");
}

/// A master comes back; how many chunks are cloned though nobody was lost.
fn clones_after_a_restart(mutant: Option<Mutant>) -> u64 {
    let mut cluster = Cluster::new(calm(0), Config { mutant, ..config(0) }, 5, 1);
    cluster.run(10 * MS).unwrap();
    let files = vec![("/a".into(), Content::generated(1, 64 * 12))]; // nobody has ever led these chunks
    let call = Call::Install { files, servers: cluster.servers.clone() };
    let node = cluster.masters[0];
    cluster.world.call(node, call).unwrap();
    cluster.run(5 * S).unwrap();
    cluster.apply(&Fault::crash(node)).unwrap();
    cluster.apply(&Fault::Recover { node }).unwrap();
    cluster.run(20 * S).unwrap();
    cluster.world.metrics().notes.get("cloned").copied().unwrap_or(0)
}

#[test]
fn a_master_that_has_just_started_misses_nothing() {
    assert_eq!(clones_after_a_restart(None), 0);
    assert!(clones_after_a_restart(Some(Mutant::HastyClones)) > 0);
}

/// The master comes back and does not hear from the primary, which clients reach: what they append must be in all replicas.
#[test]
fn a_chunk_that_may_still_have_a_primary_is_not_cloned() {
    let mut cluster = Cluster::new(calm(0), config(0), 4, 1);
    cluster.run(10 * MS).unwrap();
    cluster.done(0, create("/a")).unwrap();
    cluster.done(0, append("/a", "one")).unwrap();
    let (node, holder) = (cluster.masters[0], master(&cluster).leases[&0].holder);
    cluster.apply(&Fault::crash(node)).unwrap();
    cluster.apply(&Fault::Cut { from: holder, to: node, oneway: false }).unwrap();
    cluster.apply(&Fault::Recover { node }).unwrap();
    for _ in 0..60 {
        cluster.ask(0, append("/a", "+"));
        cluster.run(100 * MS).unwrap();
    }
}

/// A heartbeat is late, and tells of the version before the last; how many replicas the master counts then.
fn counted_after_a_late_report(mutant: Option<Mutant>) -> usize {
    let mut cluster = Cluster::new(calm(0), Config { mutant, ..config(0) }, 5, 1);
    cluster.run(10 * MS).unwrap();
    cluster.done(0, create("/a")).unwrap();
    cluster.done(0, append("/a", "one")).unwrap();
    cluster.run(10 * S).unwrap();
    cluster.done(0, append("/a", "two")).unwrap();
    let (handle, holder) = (0, master(&cluster).places.get(0).unwrap()[0]);
    assert!(master(&cluster).names.chunk(handle).version > 1);
    let beat = Beat {
        number: 1_000,
        boot: 1,
        epoch: 1,
        whole: false,
        count: 1,
        held: vec![(handle, 1)],
        leads: vec![],
        copying: vec![],
        bad: vec![],
    };
    cluster.world.inject(holder, cluster.masters[0], Msg::Beat(Arc::new(beat))).unwrap();
    cluster.run(1).unwrap();
    master(&cluster).places.get(0).unwrap().len()
}

#[test]
fn a_late_report_makes_no_replica_stale() {
    assert_eq!(counted_after_a_late_report(None), 3);
    assert_eq!(counted_after_a_late_report(Some(Mutant::LateReports)), 2);
}

/// The primary sleeps while it is told that its lease lasts longer, and until that is over, too; whether it leads on then, beside
/// whoever has taken over.
fn leads_after_sleep(mutant: Option<Mutant>) -> bool {
    let mut cluster = Cluster::new(calm(0), Config { mutant, ..config(0) }, 3, 2);
    cluster.run(10 * MS).unwrap();
    cluster.done(0, create("/a")).unwrap();
    cluster.done(0, append("/a", "a")).unwrap();
    let longer = |it: &Pending<'_, Node>| matches!(it.kind, PendingKind::Message(_, Msg::Orders(orders)) if !orders.extended.is_empty());
    while !cluster.world.pending().iter().any(longer) {
        cluster.run(MS / 2).unwrap();
    }
    let node = master(&cluster).leases[&0].holder;
    cluster.apply(&Fault::Pause { node }).unwrap();
    for _ in 0..20 {
        cluster.ask(1, append("/a", "b"));
        cluster.run(400 * MS).unwrap();
    }
    cluster.apply(&Fault::Resume { node }).unwrap();
    cluster.run(S).is_err_and(|why| why.starts_with("OnePrimary"))
}

#[test]
fn nobody_leads_on_after_a_long_sleep() {
    assert!(!leads_after_sleep(None));
    assert!(leads_after_sleep(Some(Mutant::LateLease)));
}

/// The master crashes as soon as a client has its answer; whether it has forgotten then what it has said.
fn forgets_what_it_has_said(mutant: Option<Mutant>) -> bool {
    let disk = DiskModel { sync: Distribution::Constant(20 * MS), ..DiskModel::default() };
    let mut cluster = Cluster::new(sim::Config { disk, ..calm(0) }, Config { mutant, ..config(0) }, 3, 1);
    cluster.run(S).unwrap();
    let op = cluster.ask(0, create("/a"));
    while cluster.world.op(op).unwrap().answer.is_none() {
        cluster.run(MS / 2).unwrap();
    }
    let node = cluster.masters[0];
    let after = cluster.apply(&Fault::crash(node)).and_then(|()| cluster.run(S));
    after.is_err_and(|why| why.starts_with("LoggedBeforeAnswered"))
}

#[test]
fn a_master_answers_when_its_log_is_on_disk() {
    assert!(!forgets_what_it_has_said(None));
    assert!(forgets_what_it_has_said(Some(Mutant::AnswerFirst)));
}

#[test]
fn a_master_that_has_lost_its_disk_has_its_log_from_a_shadow() {
    let mut cluster = Cluster::new(calm(0), config(1), 5, 1);
    cluster.run(10 * MS).unwrap();
    cluster.done(0, create("/a")).unwrap();
    cluster.done(0, append("/a", "text")).unwrap();
    let node = cluster.masters[0];
    cluster.apply(&Fault::Wipe { node }).unwrap();
    cluster.apply(&Fault::Recover { node }).unwrap();
    cluster.run(20 * S).unwrap();
    assert_eq!(bytes(&cluster.done(0, read("/a")).unwrap()), "text".into());
}

#[test]
fn what_is_appended_to_a_file_that_was_made_anew_is_in_the_new_one() {
    let mut cluster = Cluster::new(calm(0), config(0), 5, 2);
    cluster.run(10 * MS).unwrap();
    cluster.done(0, create("/a")).unwrap();
    cluster.done(0, append("/a", "one")).unwrap();
    cluster.done(1, names(Verb::Delete { path: "/a".into() })).unwrap();
    cluster.done(1, create("/a")).unwrap();
    cluster.done(0, append("/a", "two")).unwrap();
    assert_eq!(bytes(&cluster.done(1, read("/a")).unwrap()), "two".into());
}

/// A chunk that lacks replicas for good is no loss when its file is gone.
#[test]
fn nobody_misses_what_is_needed_no_more() {
    let mut cluster = Cluster::new(calm(0), config(0), 3, 1);
    cluster.run(10 * MS).unwrap();
    cluster.done(0, create("/a")).unwrap();
    cluster.done(0, append("/a", "one")).unwrap();
    cluster.apply(&Fault::crash(cluster.servers[0])).unwrap();
    cluster.run(3 * S).unwrap();
    let lacking = |cluster: &Cluster| cluster.fact(cluster.masters[0], "lacking");
    assert_eq!(lacking(&cluster), Some(Value::Int(1)));
    cluster.done(0, names(Verb::Delete { path: "/a".into() })).unwrap();
    cluster.run(10 * S).unwrap();
    assert_eq!(lacking(&cluster), Some(Value::Int(0)));
}

/// Whoever installs files has the messages delivered at once.
#[test]
fn files_are_installed_without_waiting_for_a_disk() {
    let disk = DiskModel { sync: Distribution::Constant(20 * MS), ..DiskModel::default() };
    let mut cluster = Cluster::new(sim::Config { disk, ..calm(0) }, config(0), 3, 1);
    cluster.run(S).unwrap();
    let call = Call::Install { files: vec![("/a".into(), "text".into())], servers: cluster.servers.clone() };
    cluster.world.call(cluster.masters[0], call).unwrap();
    cluster.run(MS / 2).unwrap();
    let pending = cluster.world.pending();
    let stock = pending.iter().filter(|it| matches!(it.kind, PendingKind::Message(_, Msg::Stock(_))));
    assert_eq!(stock.count(), 3);
}

#[test]
fn a_server_that_has_lost_its_disk_gets_its_share_again() {
    let mut cluster = Cluster::new(calm(0), config(0), 9, 1);
    cluster.run(10 * MS).unwrap();
    let files = vec![("/a".into(), Content::generated(1, 64 * 150))];
    let call = Call::Install { files, servers: cluster.servers.clone() };
    cluster.world.call(cluster.masters[0], call).unwrap();
    let node = cluster.servers[3];
    cluster.run(S).unwrap();
    cluster.apply(&Fault::Wipe { node }).unwrap();
    cluster.run(60 * S).unwrap();
    cluster.apply(&Fault::Recover { node }).unwrap();
    cluster.run(60 * S).unwrap();
    let has = |node: &NodeId| cluster.world.node(*node).disk().replicas.len();
    assert!(has(&node) >= 50 * 2 / 3, "{:?}", cluster.servers.iter().map(has).collect::<Vec<_>>());
    assert_eq!(cluster.servers.iter().map(has).sum::<usize>(), 450);
}

/// Another chunk has been begun behind one that has room.
#[test]
fn records_go_to_the_last_chunk_whatever_a_client_knows() {
    let mut cluster = Cluster::new(calm(0), config(0), 5, 2);
    cluster.run(10 * MS).unwrap();
    cluster.done(0, create("/a")).unwrap();
    for (client, offset) in [(0, 0), (1, 0), (0, 64), (1, 3)] {
        cluster.done(client, write("/a", offset, "text")).unwrap();
    }
    for (client, at) in [(1, 68), (0, 72), (1, 76)] {
        assert_eq!(cluster.done(client, append("/a", "more")), Ok(Reply::Offset(at)));
    }
}

/// A client is told that its record is where another one is.
#[test]
fn two_records_in_one_place_are_noticed() {
    let mut cluster = Cluster::new(calm(0), config(0), 3, 1);
    cluster.run(10 * MS).unwrap();
    cluster.done(0, create("/a")).unwrap();
    cluster.done(0, append("/a", "one")).unwrap();
    cluster.ask(0, append("/a", "two"));
    let answer = loop {
        let pending = cluster.world.pending();
        let done = pending.iter().find_map(|it| match it.kind {
            PendingKind::Message(from, Msg::Done { tag, .. }) => Some((from, *tag)),
            _ => None,
        });
        if let Some(done) = done {
            break done;
        }
        cluster.run(MS / 2).unwrap();
    };
    let (from, tag) = answer;
    cluster.world.inject(from, cluster.clients[0], Msg::Done { tag, ended: Ended::At(0) }).unwrap();
    assert!(cluster.run(S).is_err_and(|why| why.starts_with("OffsetsOnce")));
}

/// A server with an old replica says that it has the latest version, and the master sends clients there.
#[test]
fn clients_who_are_sent_to_a_stale_replica_are_noticed() {
    let mut cluster = Cluster::new(calm(0), config(0), 3, 2);
    cluster.run(10 * MS).unwrap();
    cluster.done(0, create("/a")).unwrap();
    cluster.done(0, append("/a", "one")).unwrap();
    let stale = cluster.servers[0];
    cluster.apply(&Fault::Isolate { node: stale }).unwrap();
    cluster.run(10 * S).unwrap();
    cluster.done(0, append("/a", "two")).unwrap();
    let version = master(&cluster).names.chunk(0).version;
    let beat = Beat {
        number: 1_000,
        boot: 1,
        epoch: 1,
        whole: true,
        count: 1,
        held: vec![(0, version)],
        leads: vec![],
        copying: vec![],
        bad: vec![],
    };
    cluster.apply(&Fault::Heal).unwrap();
    cluster.world.inject(stale, cluster.masters[0], Msg::Beat(Arc::new(beat))).unwrap();
    cluster.ask(1, read("/a"));
    assert!(cluster.run(S).is_err_and(|why| why.starts_with("StaleNotServed")));
}
