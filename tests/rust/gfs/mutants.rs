//! Mutation tests, which check that each deliberate bug is detected, and scenarios for individual rules.
use super::fault_runs::FaultRun;
use super::*;
use distlab_protocols::gfs::{Beat, Ended, Msg};
use distlab_sim::{DiskModel, Pending, PendingKind};

#[test]
fn random_fault_runs_detect_each_mutant() {
    let usual = FaultRun::default();
    let writes = FaultRun { writes: true, ..usual };
    let broken = |mutant, fault_run: FaultRun| FaultRun { mutant: Some(mutant), ..fault_run };
    let runs = [
        (broken(Mutant::SameVersion, usual), "VersionsGrow"),
        (broken(Mutant::SameVersion, usual), "OnePrimary"),
        (broken(Mutant::AnyVersion, writes), "SameOrder"),
        (broken(Mutant::OwnOffsets, usual), "SameOrder"),
        (broken(Mutant::AsItComes, writes), "SameOrder"),
        (broken(Mutant::SnapshotUnderLease, writes), "SnapshotUnchanged"),
        (broken(Mutant::UncheckedBlocks, FaultRun { damage: true, ..usual }), "AcknowledgedEverywhere"),
        (FaultRun { ack: Ack::Eager, ..usual }, "AcknowledgedEverywhere"),
    ];
    let caught = |fault_run: &FaultRun, rule: &str| {
        (0..300).any(|seed| fault_run.play(seed).err().is_some_and(|why| why.starts_with(rule)))
    };
    let missed: Vec<_> = runs.iter().filter(|(fault_run, rule)| !caught(fault_run, rule)).collect();
    assert!(missed.is_empty(), "not caught: {missed:?}");
}

/// Restarts the master, and returns the number of chunks that are cloned although no server has failed.
fn clones_after_a_restart(mutant: Option<Mutant>) -> u64 {
    let mut cluster = Cluster::new(calm(0), Config { mutant, ..config(0) }, 5, 1);
    cluster.run(10 * MS).unwrap();
    let files = vec![("/a".into(), Content::generated(1, 64 * 12))]; // these chunks have never had a lease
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
fn a_restarted_master_waits_for_reports_before_cloning() {
    assert_eq!(clones_after_a_restart(None), 0);
    assert!(clones_after_a_restart(Some(Mutant::HastyClones)) > 0);
}

/// A restarted master cannot reach the primary, but clients can. Their appends must end up in all replicas.
#[test]
fn a_chunk_that_may_still_have_a_primary_is_not_cloned() {
    let mut cluster = Cluster::new(calm(0), config(0), 4, 1);
    cluster.run(10 * MS).unwrap();
    cluster.execute(0, create("/a")).unwrap();
    cluster.execute(0, append("/a", "one")).unwrap();
    let (node, holder) = (cluster.masters[0], master(&cluster).leases[&0].holder);
    cluster.apply(&Fault::crash(node)).unwrap();
    cluster.apply(&Fault::Cut { from: holder, to: node, oneway: false }).unwrap();
    cluster.apply(&Fault::Recover { node }).unwrap();
    for _ in 0..60 {
        cluster.invoke(0, append("/a", "+"));
        cluster.run(100 * MS).unwrap();
    }
}

/// Delivers a delayed heartbeat with an old version, and returns the number of replicas that the master then
/// counts.
fn counted_after_a_late_report(mutant: Option<Mutant>) -> usize {
    let mut cluster = Cluster::new(calm(0), Config { mutant, ..config(0) }, 5, 1);
    cluster.run(10 * MS).unwrap();
    cluster.execute(0, create("/a")).unwrap();
    cluster.execute(0, append("/a", "one")).unwrap();
    cluster.run(10 * S).unwrap();
    cluster.execute(0, append("/a", "two")).unwrap();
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

/// Pauses the primary while a lease extension is in flight, until the extension has expired too. Returns
/// `true` if that leads to two primaries.
fn is_primary_after_pause(mutant: Option<Mutant>) -> bool {
    let mut cluster = Cluster::new(calm(0), Config { mutant, ..config(0) }, 3, 2);
    cluster.run(10 * MS).unwrap();
    cluster.execute(0, create("/a")).unwrap();
    cluster.execute(0, append("/a", "a")).unwrap();
    let is_extension = |it: &Pending<'_, Node>| matches!(it.kind, PendingKind::Message(_, Msg::Orders(orders)) if !orders.extended.is_empty());
    while !cluster.world.pending().iter().any(is_extension) {
        cluster.run(MS / 2).unwrap();
    }
    let node = master(&cluster).leases[&0].holder;
    cluster.apply(&Fault::Pause { node }).unwrap();
    for _ in 0..20 {
        cluster.invoke(1, append("/a", "b"));
        cluster.run(400 * MS).unwrap();
    }
    cluster.apply(&Fault::Resume { node }).unwrap();
    cluster.run(S).is_err_and(|why| why.starts_with("OnePrimary"))
}

#[test]
fn a_paused_primary_loses_its_lease() {
    assert!(!is_primary_after_pause(None));
    assert!(is_primary_after_pause(Some(Mutant::LateLease)));
}

/// Crashes the master right after a client has received its response. Returns `true` if the acknowledged
/// record is lost.
fn loses_acknowledged_record(mutant: Option<Mutant>) -> bool {
    let disk = DiskModel { sync: Distribution::Constant(20 * MS), ..DiskModel::default() };
    let mut cluster = Cluster::new(sim::Config { disk, ..calm(0) }, Config { mutant, ..config(0) }, 3, 1);
    cluster.run(S).unwrap();
    let op = cluster.invoke(0, create("/a"));
    while cluster.world.op(op).unwrap().answer.is_none() {
        cluster.run(MS / 2).unwrap();
    }
    let node = cluster.masters[0];
    let after = cluster.apply(&Fault::crash(node)).and_then(|()| cluster.run(S));
    after.is_err_and(|why| why.starts_with("LoggedBeforeAnswered"))
}

#[test]
fn a_master_responds_only_after_its_log_is_durable() {
    assert!(!loses_acknowledged_record(None));
    assert!(loses_acknowledged_record(Some(Mutant::AnswerFirst)));
}

#[test]
fn a_wiped_master_restores_its_log_from_a_shadow() {
    let mut cluster = Cluster::new(calm(0), config(1), 5, 1);
    cluster.run(10 * MS).unwrap();
    cluster.execute(0, create("/a")).unwrap();
    cluster.execute(0, append("/a", "text")).unwrap();
    let node = cluster.masters[0];
    cluster.apply(&Fault::Wipe { node }).unwrap();
    cluster.apply(&Fault::Recover { node }).unwrap();
    cluster.run(20 * S).unwrap();
    assert_eq!(bytes(&cluster.execute(0, read("/a")).unwrap()), "text".into());
}

#[test]
fn an_append_after_recreation_goes_to_the_new_file() {
    let mut cluster = Cluster::new(calm(0), config(0), 5, 2);
    cluster.run(10 * MS).unwrap();
    cluster.execute(0, create("/a")).unwrap();
    cluster.execute(0, append("/a", "one")).unwrap();
    cluster.execute(1, names(Verb::Delete { path: "/a".into() })).unwrap();
    cluster.execute(1, create("/a")).unwrap();
    cluster.execute(0, append("/a", "two")).unwrap();
    assert_eq!(bytes(&cluster.execute(1, read("/a")).unwrap()), "two".into());
}

/// An under-replicated chunk leaves the re-replication queue when its file is purged.
#[test]
fn chunks_of_purged_files_are_not_re_replicated() {
    let mut cluster = Cluster::new(calm(0), config(0), 3, 1);
    cluster.run(10 * MS).unwrap();
    cluster.execute(0, create("/a")).unwrap();
    cluster.execute(0, append("/a", "one")).unwrap();
    cluster.apply(&Fault::crash(cluster.servers[0])).unwrap();
    cluster.run(3 * S).unwrap();
    let lacking = |cluster: &Cluster| cluster.status_of(cluster.masters[0], "lacking");
    assert_eq!(lacking(&cluster), Some(Value::Int(1)));
    cluster.execute(0, names(Verb::Delete { path: "/a".into() })).unwrap();
    cluster.run(10 * S).unwrap();
    assert_eq!(lacking(&cluster), Some(Value::Int(0)));
}

/// The replicas of installed files are sent without waiting for the log to be durable.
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
fn rebalancing_refills_a_wiped_server() {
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

/// The file gets a second chunk while the first one still has room.
#[test]
fn appends_go_to_the_last_chunk_despite_stale_caches() {
    let mut cluster = Cluster::new(calm(0), config(0), 5, 2);
    cluster.run(10 * MS).unwrap();
    cluster.execute(0, create("/a")).unwrap();
    for (client, offset) in [(0, 0), (1, 0), (0, 64), (1, 3)] {
        cluster.execute(client, write("/a", offset, "text")).unwrap();
    }
    for (client, at) in [(1, 68), (0, 72), (1, 76)] {
        assert_eq!(cluster.execute(client, append("/a", "more")), Ok(Reply::Offset(at)));
    }
}

/// A forged response acknowledges a record at the offset of another one.
#[test]
fn overlapping_records_violate_an_invariant() {
    let mut cluster = Cluster::new(calm(0), config(0), 3, 1);
    cluster.run(10 * MS).unwrap();
    cluster.execute(0, create("/a")).unwrap();
    cluster.execute(0, append("/a", "one")).unwrap();
    cluster.invoke(0, append("/a", "two"));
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

/// A forged heartbeat reports a stale replica as current, and the master directs a client to it.
#[test]
fn serving_a_stale_replica_violates_an_invariant() {
    let mut cluster = Cluster::new(calm(0), config(0), 3, 2);
    cluster.run(10 * MS).unwrap();
    cluster.execute(0, create("/a")).unwrap();
    cluster.execute(0, append("/a", "one")).unwrap();
    let stale = cluster.servers[0];
    cluster.apply(&Fault::Isolate { node: stale }).unwrap();
    cluster.run(10 * S).unwrap();
    cluster.execute(0, append("/a", "two")).unwrap();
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
    cluster.invoke(1, read("/a"));
    assert!(cluster.run(S).is_err_and(|why| why.starts_with("StaleNotServed")));
}
