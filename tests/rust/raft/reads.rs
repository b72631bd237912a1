//! Reads that bypass the log: lease reads, follower reads and session reads.
use distlab_components::store::Answer;
use distlab_protocols::raft::{Chunk, Msg, Mutant, ReadMode};
use distlab_sim::Value;

use super::fault_runs::FaultRun;
use super::*;

fn read(cluster: &mut Cluster, server: NodeId, mode: ReadMode) -> OpId {
    cluster.world.call(server, Call::Read { op: Op::Get { key: "log".into() }, mode }).unwrap()
}

/// Returns the number of items that a completed read returned.
fn seen(cluster: &Cluster, op: OpId) -> Option<usize> {
    match cluster.reply(op)? {
        Reply::Done { answer: Answer::Value(Value::List(items)), .. } => Some(items.len()),
        Reply::Done { answer: Answer::Value(Value::Null), .. } => Some(0),
        other => panic!("{other:?}"),
    }
}

fn leased(seed: u64) -> Cluster {
    Cluster::with(3, sim::Config { seed, ..sim::Config::default() }, |_, config| {
        (config.leader_liveness, config.lease_drift_ppm) = (true, Some(10_000));
    })
}

/// A follower rejects a request from the leader's earlier term with the current term. Rounds restart in each
/// term, so the round of that request must not confirm the reads or the lease of this one.
#[test]
fn a_late_request_of_an_earlier_term_confirms_no_read() {
    let (term, round, entries) = (0, 1000, Vec::new().into());
    let chunk = Chunk { last_included_term: 0, offset: 0, data: [0u8].as_slice().into(), done: false };
    for late in [
        Msg::AppendEntries { term, prev_log_index: 0, prev_log_term: 0, entries, leader_commit: 0, round },
        Msg::InstallSnapshot { term, last_included_index: 1, chunk: chunk.into(), round },
    ] {
        let mut it = leased(1);
        let old = it.elect();
        it.propose(old, 1);
        it.run(SECOND);
        it.world.post(old, NodeId((old.0 + 1) % 3), late).unwrap();
        it.run(SECOND);
        it.apply(Fault::Isolate { node: old });
        it.run(SECOND);
        let new = it.leader().filter(|id| *id != old).unwrap();
        it.propose(new, 2);
        it.run(SECOND);
        let ops = [ReadMode::Lease, ReadMode::ReadIndex].map(|mode| read(&mut it, old, mode));
        it.run(SECOND);
        assert_eq!(ops.map(|op| seen(&it, op)), [None, None]);
    }
}

/// A partitioned leader serves lease reads until its lease expires, and no other leader is
/// elected before that. Its local reads become stale.
#[test]
fn a_lease_expires_before_a_new_leader_is_elected() {
    each_seed(20, |seed| {
        let mut it = leased(seed);
        let leader = it.elect();
        it.propose(leader, 1);
        it.run(SECOND);
        let sent = it.world.metrics().sent;
        let op = read(&mut it, leader, ReadMode::Lease);
        it.run(0);
        assert_eq!((seen(&it, op), it.world.metrics().sent), (Some(1), sent), "no message");
        it.apply(Fault::Isolate { node: leader });
        let (cut, mut last) = (it.world.now(), it.world.now());
        let other = |it: &Cluster| it.leader().filter(|id| *id != leader);
        while other(&it).is_none() {
            let op = read(&mut it, leader, ReadMode::Lease);
            it.run(MS);
            if it.reply(op).is_some() {
                last = it.world.now();
            }
        }
        assert!(last - cut < 150 * MS && last < it.world.now(), "{cut} {last} {}", it.world.now());
        let other = other(&it).unwrap();
        it.propose(other, 2);
        it.run(SECOND);
        let ops =
            [ReadMode::Lease, ReadMode::ReadIndex, ReadMode::Local].map(|mode| read(&mut it, leader, mode));
        it.run(SECOND);
        assert_eq!(ops.map(|op| seen(&it, op)), [None, None, Some(1)], "only local reads are stale");
    });
}

/// The leader's clock runs at half speed. A lease that accounts for the drift expires in time. One that does
/// not allows reads of values that a new leader has overwritten.
#[test]
fn a_lease_that_ignores_clock_drift_allows_stale_reads() {
    let stale = |mutant: Option<Mutant>, seed: u64| {
        let mut it = Cluster::with(3, sim::Config { seed, ..sim::Config::default() }, |_, config| {
            (config.leader_liveness, config.lease_drift_ppm, config.mutant) = (true, Some(500_000), mutant);
            config.heartbeat = 10 * MS;
        });
        let leader = it.elect();
        it.apply(Fault::ClockDrift { node: leader, ppb: -500_000_000 });
        it.run(SECOND);
        it.apply(Fault::Isolate { node: leader });
        let mut written = None;
        for _ in 0..400 {
            if let Some(other) = it.leader().filter(|id| *id != leader && written.is_none()) {
                written = Some(it.propose(other, 1));
            }
            let acknowledged = written.is_some_and(|op| it.reply(op).is_some());
            let op = read(&mut it, leader, ReadMode::Lease);
            it.run(MS);
            if acknowledged && it.reply(op).is_some() {
                return true;
            }
        }
        assert!(written.is_some_and(|op| it.reply(op).is_some()), "the others made progress");
        false
    };
    assert!((0..20).all(|seed| !stale(None, seed)));
    assert!((0..20).any(|seed| stale(Some(Mutant::LeaseWithoutBound), seed)));
}

/// The target of a transfer can be elected at any time despite leader stickiness, so the old leader must give
/// up its lease.
#[test]
fn a_leadership_transfer_ends_the_lease() {
    let mut it = leased(4);
    let leader = it.elect();
    it.run(SECOND);
    let to = NodeId((leader.0 + 1) % 3);
    it.world.call(leader, Call::Transfer { to }).unwrap();
    let dead = NodeId((leader.0 + 2) % 3);
    it.crash(dead);
    it.apply(Fault::Isolate { node: to });
    it.run(100 * MS);
    it.apply(Fault::Heal);
    it.run(20 * MS);
    let op = read(&mut it, leader, ReadMode::Lease);
    it.run(0);
    assert_eq!(it.reply(op), None, "the read needs a quorum round");
    it.run(SECOND);
    assert!(it.reply(op).is_some());
}

/// A new leader does not know the commit index until it has committed an entry of its term.
#[test]
fn reads_at_a_new_leader_wait_for_its_first_commit() {
    for mode in [ReadMode::ReadIndex, ReadMode::Lease, ReadMode::Follower] {
        let mut it = leased(7);
        let leader = it.elect();
        let server = it.server(leader).unwrap();
        assert_eq!(server.commit, 0);
        let op = read(&mut it, leader, mode);
        it.run(0);
        assert_eq!(it.reply(op), None);
        it.run(200 * MS);
        assert!(matches!(it.reply(op), Some(Reply::Done { index: 1, .. })), "{:?}", it.reply(op));
    }
}

/// A lagging follower serves a read once it has applied the leader's read index.
#[test]
fn a_follower_read_waits_for_the_read_index() {
    each_seed(20, |seed| {
        let mut it = Cluster::new(3, seed);
        let leader = it.elect();
        it.run(SECOND);
        let follower = NodeId((leader.0 + 1) % 3);
        it.propose(leader, 1);
        it.run(20 * MS); // committed, but the follower has not learned it
        let behind = it.server(follower).unwrap().applied < it.server(leader).unwrap().applied;
        let (local, op) =
            (read(&mut it, follower, ReadMode::Local), read(&mut it, follower, ReadMode::Follower));
        it.run(SECOND);
        assert_eq!((seen(&it, local), seen(&it, op)), (Some(usize::from(!behind)), Some(1)));
        // Without a leader there is no read index, and the read must not hang.
        it.crash(leader);
        let op = read(&mut it, follower, ReadMode::Follower);
        it.run(SECOND);
        assert!(matches!(it.reply(op), Some(Reply::NotLeader { .. })), "{:?}", it.reply(op));
    });
}

/// Lease reads and follower reads are linearizable under random faults.
#[test]
fn reads_are_linearizable_under_random_faults() {
    each_seed(100, |seed| {
        let read_mode = [ReadMode::Lease, ReadMode::Follower][seed as usize % 2];
        let fault_run = FaultRun { servers: 3, read_mode, extras: true, ..FaultRun::default() };
        fault_run.run_seed(seed).unwrap_or_else(|error| panic!("{error}"));
    });
}

/// Session reads at any server are monotonic.
#[test]
fn session_reads_are_monotonic() {
    each_seed(100, |seed| {
        let fault_run = FaultRun {
            read_mode: ReadMode::Session,
            extras: true,
            compaction: seed % 2 == 0,
            ..FaultRun::default()
        };
        fault_run.run_seed(seed).unwrap_or_else(|error| panic!("{error}"));
    });
}
