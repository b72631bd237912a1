//! Table-driven tests of a single server's replies, taken from the paper and from other implementations.
use distlab_components::membership::Membership;
use distlab_components::store::{Answer, Op};
use distlab_sim::{Bytes, PendingKind, World};

use super::*;
use crate::raft::log::{Command, Entries};
use crate::raft::message::Chunk;
use crate::raft::snapshot::Snapshot;

/// A world in manual mode. Node 0 is the server under test; the other voters never receive a message.
struct Harness {
    world: World<Node>,
}

const SUBJECT: NodeId = NodeId(0);
const LEADER: NodeId = NodeId(1);

impl Harness {
    fn of(voters: u32) -> Self {
        Self::with(voters, |_| {})
    }

    fn with(voters: u32, change: impl Fn(&mut Config)) -> Self {
        let mut world = World::new(distlab_sim::Config { manual: true, ..distlab_sim::Config::default() });
        let mut config = Config::new((0..voters).map(NodeId).collect());
        change(&mut config);
        for id in 0..voters {
            world.spawn(&format!("n{id}"), Node::Server(Server::new(config.clone()))).unwrap();
        }
        world.settle(100).unwrap();
        Self { world }
    }

    /// Sets the log, term, vote and commit index of the server under test.
    fn with_state(mut self, terms: &[u64], term: u64, voted_for: Option<u32>, commit: u64) -> Self {
        let change = |node: &mut Node, disk: &mut Disk| {
            disk.log.splice(1, &entries(terms));
            (disk.term, disk.voted_for) = (term, voted_for.map(NodeId));
            let Node::Server(server) = node else { unreachable!() };
            server.commit = commit;
        };
        self.world.edit(SUBJECT, change).unwrap();
        self
    }

    /// Delivers `msg` to the server under test, and returns the messages that it sends.
    fn send(&mut self, from: NodeId, msg: Msg) -> Vec<(NodeId, Msg)> {
        let id = self.world.inject(from, SUBJECT, msg).unwrap();
        self.world.deliver(id).unwrap();
        self.drain()
    }

    /// Removes and returns all messages in flight.
    fn drain(&mut self) -> Vec<(NodeId, Msg)> {
        let pending = self.world.pending();
        let messages = pending.iter().filter_map(|it| match it.kind {
            PendingKind::Message(_, msg) => Some((it.id, it.node.unwrap(), msg.clone())),
            _ => None,
        });
        let waiting: Vec<_> = messages.collect();
        waiting.iter().for_each(|(id, ..)| self.world.discard(*id).unwrap());
        waiting.into_iter().map(|(_, to, msg)| (to, msg)).collect()
    }

    /// Makes a call on the server under test, and returns the messages that it sends.
    fn call(&mut self, call: Call) -> Vec<(NodeId, Msg)> {
        self.world.call(SUBJECT, call).unwrap();
        let call_id =
            self.world.pending().iter().find(|it| matches!(it.kind, PendingKind::Call(_))).unwrap().id;
        self.world.deliver(call_id).unwrap();
        self.drain()
    }

    fn campaign(&mut self) -> Vec<(NodeId, Msg)> {
        self.world.fire(SUBJECT, &Timer::Election).unwrap();
        self.drain()
    }

    /// Elects the server under test in the next term, and returns the messages that it sends as leader.
    fn elect(&mut self) -> Vec<(NodeId, Msg)> {
        self.campaign();
        let term = self.disk().term;
        let voters = self.server().config.voters.clone();
        let grant = Msg::RequestVoteReply { term, vote_granted: true };
        voters[1..].iter().flat_map(|voter| self.send(*voter, grant.clone())).collect()
    }

    fn server(&self) -> &Server {
        let Some(Node::Server(server)) = self.world.node(SUBJECT).state() else {
            panic!("the server is down")
        };
        server
    }
    fn disk(&self) -> &Disk {
        self.world.node(SUBJECT).disk()
    }
    fn terms(&self) -> Vec<u64> {
        self.disk().log.iter_from(1).map(|entry| entry.term).collect()
    }
    fn role(&self) -> &'static str {
        match self.server().role {
            Role::Follower => "follower",
            Role::Candidate => "candidate",
            Role::Leader(_) => "leader",
            Role::PreCandidate => "pre_candidate",
        }
    }
    /// Returns the armed timers of the server under test, with their deadlines.
    fn timers(&self) -> Vec<(Timer, distlab_sim::Time)> {
        self.world.node(SUBJECT).timers().map(|(timer, at)| (*timer, at)).collect()
    }
}

fn entries(terms: &[u64]) -> Vec<Entry> {
    terms.iter().map(|term| Entry { term: *term, command: Command::Noop.into() }).collect()
}

/// Builds an AppendEntries whose entries have `terms` and follow `prev`, given as (term, index).
fn append(term: u64, prev: (u64, u64), terms: &[u64], leader_commit: u64) -> Msg {
    let (prev_log_term, prev_log_index) = prev;
    let entries = Entries::from(entries(terms));
    Msg::AppendEntries { term, prev_log_index, prev_log_term, entries, leader_commit, round: 0 }
}

fn request_vote(term: u64, last: (u64, u64)) -> Msg {
    Msg::RequestVote { term, last_log_term: last.0, last_log_index: last.1 }
}

fn ack(term: u64, index: u64) -> Msg {
    Msg::AppendEntriesReply { term, success: true, index, hint_index: 0, hint_term: 0, round: 0 }
}

fn granted(sent: &[(NodeId, Msg)]) -> bool {
    match sent {
        [(_, Msg::RequestVoteReply { vote_granted, .. })] => *vote_granted,
        other => panic!("no vote: {other:?}"),
    }
}

/// Every outcome of an election leaves the term at 1. The tests of `quorum` cover the vote arithmetic.
#[test]
fn an_election_is_won_lost_or_undecided_by_majority() {
    for (voters, votes, want) in [
        (1, &[][..], "leader"),
        (3, &[true], "leader"),
        (3, &[false, false], "follower"),
        (3, &[], "candidate"),
        (5, &[true, true], "leader"),
        (5, &[true], "candidate"),
        (5, &[false, false], "candidate"),
        (5, &[true, false, false, false], "follower"),
    ] {
        let mut it = Harness::of(voters);
        it.campaign();
        for (voter, vote) in (1..).zip(votes) {
            it.send(NodeId(voter), Msg::RequestVoteReply { term: 1, vote_granted: *vote });
        }
        assert_eq!((it.role(), it.disk().term), (want, 1), "{voters} {votes:?}");
    }
}

#[test]
fn a_server_votes_once_a_term() {
    for (voted_for, candidate, want) in [
        (None, 1, true),
        (None, 2, true),
        (Some(1), 1, true),
        (Some(2), 2, true),
        (Some(1), 2, false),
        (Some(2), 1, false),
    ] {
        let mut it = Harness::of(3).with_state(&[], 1, voted_for, 0);
        assert_eq!(
            granted(&it.send(NodeId(candidate), request_vote(1, (0, 0)))),
            want,
            "{voted_for:?} {candidate}"
        );
    }
}

/// Compares the (term, index) of the candidate's last entry with the voter's log.
#[test]
fn a_voter_requires_a_log_at_least_as_up_to_date() {
    for (log, last, want) in [
        (&[1][..], (1, 1), true),
        (&[1], (1, 2), true),
        (&[1], (2, 1), true),
        (&[1], (2, 2), true),
        (&[1, 1], (1, 1), false),
        (&[1, 1], (2, 1), true),
        (&[1, 1], (2, 2), true),
        (&[2], (1, 1), false),
        (&[2], (1, 2), false),
        (&[2, 2], (1, 1), false),
        (&[2, 2], (2, 1), false),
    ] {
        let mut it = Harness::of(3).with_state(log, 2, None, 0);
        assert_eq!(granted(&it.send(LEADER, request_vote(3, last))), want, "{log:?} {last:?}");
    }
}

/// A candidate steps down for a leader of its own term.
#[test]
fn candidate_follows_a_leader_of_its_own_term() {
    let mut it = Harness::of(3);
    it.campaign();
    it.send(LEADER, append(1, (0, 0), &[1], 0));
    assert_eq!((it.role(), it.disk().term, it.server().leader), ("follower", 1, Some(LEADER)));
    assert_eq!(it.terms(), [1]);
    it.send(NodeId(2), Msg::RequestVoteReply { term: 1, vote_granted: true });
    assert_eq!(it.role(), "follower", "a late vote changes nothing");
}

#[test]
fn a_stale_term_is_rejected_and_changes_nothing() {
    let stale = [
        request_vote(1, (9, 9)),
        append(1, (0, 0), &[1], 1),
        Msg::RequestVoteReply { term: 1, vote_granted: true },
        ack(1, 2),
    ];
    for role in ["follower", "candidate", "leader"] {
        for msg in &stale {
            let mut it = Harness::of(3).with_state(&[1, 1], 2, None, 0);
            match role {
                "follower" => {}
                "candidate" => drop(it.campaign()),
                _ => drop(it.elect()),
            }
            let before = (it.server().clone(), it.disk().clone(), it.timers());
            let sent = it.send(NodeId(2), msg.clone());
            assert_eq!((it.server().clone(), it.disk().clone(), it.timers()), before, "{role} {msg:?}");
            let current = it.disk().term;
            match (&sent[..], msg) {
                ([], Msg::RequestVoteReply { .. } | Msg::AppendEntriesReply { .. }) => {}
                ([(_, Msg::RequestVoteReply { term, vote_granted: false })], _) => assert_eq!(*term, current),
                ([(_, Msg::AppendEntriesReply { term, success: false, .. })], _) => {
                    assert_eq!(*term, current)
                }
                other => panic!("{role}: {other:?}"),
            }
        }
    }
}

#[test]
fn a_later_term_makes_a_follower_without_vote_or_leader() {
    let later = [
        Msg::RequestVoteReply { term: 9, vote_granted: false },
        ack(9, 0),
        request_vote(9, (0, 0)), // rejected: the candidate's log is behind
    ];
    for msg in later {
        for role in ["candidate", "leader"] {
            let mut it = Harness::of(3).with_state(&[1], 1, None, 0);
            if role == "candidate" {
                drop(it.campaign())
            } else {
                drop(it.elect())
            }
            it.send(LEADER, msg.clone());
            assert_eq!((it.role(), it.disk().term, it.disk().voted_for), ("follower", 9, None), "{msg:?}");
            assert_eq!(it.server().leader, None);
            assert_eq!(it.timers().iter().map(|it| it.0).collect::<Vec<_>>(), [Timer::Election]);
        }
    }
}

#[test]
fn a_vote_counts_once_for_each_voter() {
    let mut it = Harness::of(5);
    it.campaign();
    for _ in 0..3 {
        it.send(LEADER, Msg::RequestVoteReply { term: 1, vote_granted: true });
    }
    it.send(SUBJECT, Msg::RequestVoteReply { term: 1, vote_granted: true });
    assert_eq!(it.role(), "candidate");
    it.send(NodeId(4), Msg::RequestVoteReply { term: 1, vote_granted: true });
    assert_eq!(it.role(), "leader");
}

#[test]
fn follower_accepts_a_matching_predecessor_and_otherwise_sends_a_hint() {
    for (prev, want) in
        [((0, 0), Ok(0)), ((1, 1), Ok(1)), ((2, 2), Ok(2)), ((1, 2), Err((1, 1))), ((3, 3), Err((2, 2)))]
    {
        let mut it = Harness::of(3).with_state(&[1, 2], 2, None, 1);
        let sent = it.send(LEADER, append(2, prev, &[], 1));
        let [(LEADER, Msg::AppendEntriesReply { success, index, hint_index, hint_term, .. })] = sent[..]
        else {
            panic!("{sent:?}")
        };
        assert_eq!(if success { Ok(index) } else { Err((hint_index, hint_term)) }, want, "{prev:?}");
    }
}

/// A follower truncates its log only at a conflict. The third case is a delayed message, which must not
/// truncate it.
#[test]
fn follower_overwrites_conflicting_entries() {
    for (prev, terms, want) in [
        ((2, 2), &[3][..], &[1, 2, 3][..]),
        ((1, 1), &[3, 4], &[1, 3, 4]),
        ((0, 0), &[1], &[1, 2]),
        ((0, 0), &[3], &[3]),
    ] {
        let mut it = Harness::of(3).with_state(&[1, 2], 2, None, 0);
        it.send(LEADER, append(4, prev, terms, 0));
        assert_eq!(it.terms(), want, "{prev:?} {terms:?}");
    }
}

/// The commit index becomes min(leader's commit, index of the last new entry), and does not change if the
/// logs conflict.
#[test]
fn follower_commits_only_matched_entries() {
    for (prev, terms, leader_commit, want) in [
        ((3, 2), &[][..], 3, 0),
        ((1, 3), &[], 3, 0),
        ((1, 1), &[], 1, 1),
        ((0, 0), &[2], 1, 1),
        ((2, 2), &[2, 2], 3, 3),
        ((2, 2), &[2], 4, 3),
        ((1, 1), &[2], 4, 2),
        ((1, 1), &[], 3, 1),
        ((1, 1), &[2], 3, 2),
        ((2, 2), &[], 3, 2),
        ((2, 2), &[], 4, 2),
    ] {
        let mut it = Harness::of(3).with_state(&[1, 2], 2, None, 0);
        it.send(LEADER, append(2, prev, terms, leader_commit));
        assert_eq!(it.server().commit, want, "{prev:?} {terms:?} {leader_commit}");
        assert_eq!(it.server().applied, want);
    }
}

/// Entries of earlier terms are committed only through an entry of the current term.
#[test]
fn leader_counts_only_entries_of_its_own_term() {
    for (acked, want) in [(1, 0), (2, 0), (3, 3)] {
        let mut it = Harness::of(3).with_state(&[1, 2], 2, None, 0);
        it.elect();
        it.send(LEADER, ack(3, acked));
        assert_eq!(it.server().commit, want, "{acked}");
    }
}

#[test]
fn a_commit_includes_all_preceding_entries() {
    for prior in [&[][..], &[2], &[1, 2], &[1]] {
        let mut it = Harness::of(3).with_state(prior, 2, None, 0);
        it.elect();
        let last = prior.len() as u64 + 1;
        it.send(LEADER, ack(3, last));
        assert_eq!((it.server().commit, it.server().applied), (last, last), "{prior:?}");
    }
}

/// Replication pauses at the in-flight limit, and the reply to a heartbeat resumes it.
#[test]
fn a_silent_follower_gets_no_more_than_its_window() {
    let mut it = Harness::with(3, |config| config.max_inflight = 3);
    it.elect();
    it.send(LEADER, ack(1, 1));
    it.send(NodeId(2), ack(1, 1));
    let op = || Call::Propose { op: distlab_components::store::Op::Get { key: "x".into() } };
    let mut sent = Vec::new();
    for _ in 0..6 {
        sent.extend(it.call(op()));
    }
    let to = |id: NodeId| sent.iter().filter(|(to, _)| *to == id).count();
    assert_eq!((to(LEADER), to(NodeId(2))), (3, 3));
    it.world.fire(SUBJECT, &Timer::Heartbeat).unwrap();
    let beats = it.drain();
    assert!(
        matches!(&beats[..], [(_, Msg::AppendEntries { entries, prev_log_index: 4, .. }), _] if entries.is_empty())
    );
    // The follower missed two of three messages: it has entry 2, and rejects a heartbeat that assumes entry
    // 4.
    let rejection =
        Msg::AppendEntriesReply { term: 1, success: false, index: 4, hint_index: 2, hint_term: 1, round: 0 };
    let resumed = it.send(LEADER, rejection);
    let [(LEADER, Msg::AppendEntries { prev_log_index: 2, entries, .. })] = &resumed[..] else {
        panic!("{resumed:?}")
    };
    assert_eq!(entries.len(), 5, "all missing entries are sent in one message");
}

#[test]
fn a_heartbeat_commits_nothing_beyond_a_short_log() {
    let mut it = Harness::of(3).with_state(&[1], 1, None, 0);
    it.send(LEADER, append(1, (1, 5), &[], 5));
    assert_eq!(it.server().commit, 0);
    it.send(LEADER, append(1, (1, 1), &[], u64::MAX));
    assert_eq!(it.server().commit, 1);
}

#[test]
fn batches_out_of_order_lose_nothing() {
    let mut it = Harness::of(3);
    it.send(LEADER, append(1, (0, 0), &[1, 1, 1], 2));
    it.send(LEADER, append(1, (0, 0), &[1], 1));
    it.send(LEADER, append(1, (1, 1), &[1], 0));
    assert_eq!((it.terms(), it.server().commit), (vec![1, 1, 1], 2));
}

/// The leader ignores acknowledgements of an earlier term, and those of an index beyond its log.
#[test]
fn replies_of_another_term_or_beyond_the_log_are_ignored() {
    let mut it = Harness::of(3).with_state(&[1, 1], 1, None, 0);
    it.elect();
    for msg in [ack(1, 2), ack(2, 99)] {
        it.send(LEADER, msg);
    }
    let Role::Leader(leader) = &it.server().role else { panic!("the server is not the leader") };
    assert_eq!(leader.peers[1].match_index, 0);
}

#[test]
fn a_non_voter_never_starts_an_election() {
    let mut it = Harness::with(1, |config| config.voters = vec![NodeId(7)]);
    assert_eq!(it.timers(), []);
    assert_eq!(it.campaign(), []);
    assert_eq!(it.disk().term, 0);
}

/// Builds a snapshot up to `index` with five voters, in which the key "sum" has the value `sum`.
fn snapshot(index: u64, term: u64, sum: i64) -> Snapshot {
    let mut replica = Replica::default();
    replica.machine.apply(&Op::Put { key: "sum".into(), value: sum.into() });
    let membership = Membership::of((0..5).map(NodeId)).into();
    let members = Some(ConfigEntry { index: 1, membership });
    Snapshot { last_included_index: index, last_included_term: term, members, replica }
}

/// Builds the InstallSnapshot of `term` that carries the bytes `range` of a snapshot.
fn chunk_msg(term: u64, it: &Snapshot, range: std::ops::Range<usize>) -> Msg {
    let bytes = it.encode();
    let range = range.start..range.end.min(bytes.len());
    let (offset, done) = (range.start as u64, range.end == bytes.len());
    let data = Bytes::from(&bytes[range]);
    let chunk = Chunk { last_included_term: it.last_included_term, offset, data, done };
    Msg::InstallSnapshot { term, last_included_index: it.last_included_index, chunk: chunk.into(), round: 0 }
}

const ALL: usize = usize::MAX;

/// Returns the offset in a follower's reply to a chunk: the next byte that it needs, or `u64::MAX` if it
/// needs none.
fn reply_offset(sent: &[(NodeId, Msg)]) -> u64 {
    match sent {
        [(LEADER, Msg::InstallSnapshotReply { offset, .. })] => *offset,
        other => panic!("expected an InstallSnapshotReply: {other:?}"),
    }
}

/// Tests rules 6 to 8 of 3.15 in the lecture notes. Entries after the snapshot are kept only if the log has
/// the snapshot's last entry. The state and the configuration are replaced by the snapshot's.
#[test]
fn follower_installs_a_snapshot_and_keeps_a_matching_suffix() {
    for (log, index, term, want) in [
        (&[1, 1, 1, 1, 1][..], 3, 1, &[1, 1][..]), // matching entry: the suffix is kept
        (&[1, 1, 1], 3, 1, &[]),
        (&[1, 1, 2, 2], 3, 3, &[]), // conflicting entry
        (&[1, 1], 3, 3, &[]),       // the log is too short
        (&[], 3, 3, &[]),
    ] {
        let mut it = Harness::of(3).with_state(log, 3, None, 0);
        let sent = it.send(LEADER, chunk_msg(3, &snapshot(index, term, 7), 0..ALL));
        assert_eq!(reply_offset(&sent), u64::MAX, "{log:?}");
        assert_eq!(it.terms(), want, "{log:?}");
        assert_eq!((it.disk().log.first_index(), it.disk().log.term_at(3)), (4, Some(term)));
        let server = it.server();
        assert_eq!((server.commit, server.applied), (3, 3));
        let read = Op::Get { key: "sum".into() };
        assert_eq!(server.replica.machine.query(&read), Answer::Value(7.into()));
        assert_eq!(server.membership().voters.len(), 5);
    }
}

/// A follower accepts only the next chunk of a snapshot. It ignores duplicates, gaps, earlier terms and
/// obsolete snapshots, and starts over for a newer snapshot.
#[test]
fn follower_assembles_chunks_in_order() {
    let (old, new) = (snapshot(3, 1, 7), snapshot(5, 1, 8));
    let mut it = Harness::of(3).with_state(&[], 2, None, 0);
    let mut send = |msg: Msg| it.send(LEADER, msg);
    assert_eq!(reply_offset(&send(chunk_msg(2, &old, 4..8))), 0, "the beginning is missing");
    assert_eq!(reply_offset(&send(chunk_msg(2, &old, 0..4))), 4);
    assert_eq!(reply_offset(&send(chunk_msg(2, &old, 0..4))), 4, "a duplicate");
    assert_eq!(reply_offset(&send(chunk_msg(2, &old, 9..12))), 4, "a gap");
    assert_eq!(reply_offset(&send(chunk_msg(2, &old, 4..4))), 4, "an empty probe");
    assert_eq!(reply_offset(&send(chunk_msg(1, &old, 4..8))), 0, "a leader of an earlier term is refused");
    assert_eq!(reply_offset(&send(chunk_msg(2, &new, 0..4))), 4, "a newer snapshot restarts the transfer");
    assert_eq!(send(chunk_msg(2, &old, 4..8)), [], "the older snapshot is abandoned");
    assert_eq!(reply_offset(&send(chunk_msg(2, &new, 4..ALL))), u64::MAX);
    assert_eq!(
        reply_offset(&send(chunk_msg(2, &old, 0..ALL))),
        u64::MAX,
        "older than the installed snapshot"
    );
    assert_eq!(it.server().applied, 5);
}

/// A new leader may send an older snapshot than the one whose transfer was in progress.
#[test]
fn follower_accepts_an_older_snapshot_from_a_new_leader() {
    let (old, new) = (snapshot(3, 1, 7), snapshot(5, 1, 8));
    let mut it = Harness::of(3).with_state(&[], 2, None, 0);
    assert_eq!(reply_offset(&it.send(LEADER, chunk_msg(2, &new, 0..4))), 4);
    assert_eq!(reply_offset(&it.send(LEADER, chunk_msg(3, &old, 0..ALL))), u64::MAX);
    assert_eq!(it.server().applied, 3);
}

/// Each chunk restarts the follower's election timer.
#[test]
fn every_chunk_is_a_heartbeat() {
    let mut it = Harness::of(3).with_state(&[], 2, None, 0);
    let deadline = |it: &Harness| it.timers().iter().find(|it| it.0 == Timer::Election).unwrap().1;
    let mut earlier = deadline(&it);
    for from in 0..3 {
        it.send(LEADER, chunk_msg(2, &snapshot(3, 1, 7), from..from + 1));
        assert_ne!(deadline(&it), earlier, "the timeout is drawn again");
        earlier = deadline(&it);
    }
}

/// The follower skips entries that its snapshot covers.
#[test]
fn follower_skips_entries_covered_by_its_snapshot() {
    for (prev, terms, has, want) in [
        ((1, 1), &[1, 1][..], 3, &[][..]),
        ((1, 2), &[1, 1, 1], 5, &[1, 1]),
        ((1, 1), &[], 3, &[]),
        ((1, 3), &[1], 4, &[1]),
    ] {
        let mut it = Harness::of(3);
        it.send(LEADER, chunk_msg(1, &snapshot(3, 1, 7), 0..ALL));
        let sent = it.send(LEADER, append(1, prev, terms, 9));
        let [(LEADER, Msg::AppendEntriesReply { success: true, index, .. })] = sent[..] else {
            panic!("{sent:?}")
        };
        assert_eq!((index, it.server().commit), (has, has), "{prev:?} {terms:?}");
        assert_eq!(it.terms(), want);
    }
}

/// A voter with a fully compacted log still compares the term and index of its last entry.
#[test]
fn a_voter_compares_its_last_compacted_entry() {
    for (last, want) in [((2, 2), false), ((2, 3), true), ((1, 9), false), ((3, 1), true)] {
        let mut it = Harness::of(3);
        it.send(LEADER, chunk_msg(2, &snapshot(3, 2, 7), 0..ALL));
        assert_eq!(granted(&it.send(NodeId(2), request_vote(5, last))), want, "{last:?}");
    }
}

/// After a restart, the applied index is exactly the snapshot's, so that no entry is applied
/// twice.
#[test]
fn a_restart_begins_at_the_snapshot() {
    let mut it = Harness::of(3);
    it.send(LEADER, chunk_msg(1, &snapshot(3, 1, 7), 0..ALL));
    it.send(LEADER, append(1, (1, 3), &[1, 1], 5));
    assert_eq!((it.server().commit, it.server().applied), (5, 5));
    it.world.apply(&distlab_sim::Fault::crash(SUBJECT)).unwrap();
    it.world.apply(&distlab_sim::Fault::Recover { node: SUBJECT }).unwrap();
    it.world.settle(100).unwrap();
    assert_eq!((it.server().commit, it.server().applied), (3, 3));
    assert_eq!(it.server().membership().voters.len(), 5);
    assert_eq!(it.terms(), [1, 1]);
}
