//! Replication of the operation log with Raft. The Raft leader is the master, and a majority of the masters
//! is enough to make progress.
//!
//! ```text
//!  shadow --wins an election [sync_role]--> master
//!  master --sees a higher term, loses its majority, or transfers the leadership [sync_role]--> shadow
//! ```
//! The master applies a record as soon as it proposes it. It holds back responses until the record is
//! committed, and whenever its leader lease has expired (`Master::committed_index`). A deposed master rolls
//! back to the committed state. Shadows apply only committed records, and may lag slightly.
use distlab_components::store::{Machine, Op};
use distlab_sim::Effect;

use super::*;
use crate::gfs::config::Config;
use crate::gfs::message::Purpose;
use crate::raft;

/// The operation IDs of the two kinds of calls to Raft, by which their replies are recognized.
const PROPOSE: OpId = OpId(0);
const HAND_OVER: OpId = OpId(1);
/// Maximum number of requests that are queued while no master is known. Further ones are dropped, and the
/// clients retry them.
const MAX_QUEUED_REQUESTS: usize = 1_000;

/// The Raft node of a master, and the state that connects it to GFS.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RaftLog {
    raft: Box<raft::Node>,
    /// Index of the last entry that has been applied to the master's namespace.
    pub(super) known: u64,
    /// The pending call that requested a leadership transfer.
    handing: Option<OpId>,
    /// Client requests that arrived while no master was known.
    early: Vec<(NodeId, Msg)>,
}

impl RaftLog {
    pub fn new(config: &Config) -> Self {
        let server = raft::Server::new(config.raft());
        Self { raft: Box::new(raft::Node::Server(server)), known: 0, handing: None, early: Vec::new() }
    }

    fn server(&self) -> &raft::Server {
        match &*self.raft {
            raft::Node::Server(server) => server,
            raft::Node::Client(_) => unreachable!("a master's Raft node is always a server"),
        }
    }

    /// Returns `true` if this node is the Raft leader and is not transferring the leadership.
    fn leads(&self) -> bool {
        self.handing.is_none() && matches!(self.server().role, raft::Role::Leader(_))
    }

    /// Returns the last known leader.
    pub fn master(&self) -> Option<NodeId> {
        self.server().leader
    }

    /// Returns the commit index while this node holds the leader lease, and 0 if another leader may have been
    /// elected.
    pub fn committed(&self, cx: &Cx<'_, Node>) -> u64 {
        let (server, disk) = (self.server(), cx.disk().raft.as_deref());
        let until = disk.and_then(|it| server.lease_until(cx.id, it));
        if until.is_some_and(|until| cx.now() < until) { server.commit } else { 0 }
    }

    /// Returns an AppendEntries with all entries after the commit index, or `None` if this node is not the
    /// leader.
    pub fn uncommitted(&self, cx: &Cx<'_, Node>) -> Option<Msg> {
        let (server, disk) = (self.server(), cx.disk().raft.as_deref()?);
        let raft::Role::Leader(leader) = &server.role else { return None };
        Some(Msg::Raft(Box::new(raft::Msg::AppendEntries {
            term: disk.term,
            prev_log_index: server.commit,
            prev_log_term: disk.log.term_at(server.commit)?,
            entries: disk.log.slice(server.commit + 1, usize::MAX),
            leader_commit: server.commit,
            round: leader.round,
        })))
    }
}

impl Master {
    /// Starts Raft. On the first boot, all masters act as if they had elected the first one, so that the
    /// cluster has a master from the start.
    pub(super) fn join_raft(&mut self, cx: &mut Cx<'_, Node>) {
        let (me, is_new) = (cx.id, cx.boots() == 1);
        let first = self.config.masters.first().copied();
        if is_new && first != Some(me) {
            let noop = raft::Entry { term: 1, command: Arc::new(raft::Command::Noop) };
            cx.write(Write::Raft(raft::Write::Hard { term: 1, voted_for: first }));
            cx.write(Write::Raft(raft::Write::Splice { from: 1, entries: vec![noop].into() }));
        }
        self.lift(cx, Protocol::on_start);
        if is_new && first == Some(me) {
            self.lift(cx, |node, cx| node.on_message(cx, me, raft::Msg::TimeoutNow { term: 0 }));
            let vote = |_| raft::Msg::RequestVoteReply { term: 1, vote_granted: true };
            self.fake_responses(cx, vote);
            if !self.leads {
                // With fewer than two shadows, the candidate's own vote is needed. Deliver it now, because it
                // would otherwise count only after a disk sync.
                self.lift(cx, |node, cx| node.on_message(cx, me, vote(0)));
            }
            let (hint_index, hint_term) = (0, 0);
            self.fake_responses(cx, |round| raft::Msg::AppendEntriesReply {
                term: 1,
                success: true,
                index: 1,
                hint_index,
                hint_term,
                round,
            });
        }
    }

    /// Delivers a fabricated response from each other master for the leader's current round.
    fn fake_responses(&mut self, cx: &mut Cx<'_, Node>, msg: impl Fn(u32) -> raft::Msg) {
        let (me, config) = (cx.id, self.config.clone());
        let role = self.elected.as_ref().map(|it| &it.server().role);
        let round = if let Some(raft::Role::Leader(it)) = role { it.round } else { 0 };
        for other in config.masters.iter().filter(|it| **it != me) {
            self.lift(cx, |node, cx| node.on_message(cx, *other, msg(round)));
        }
    }

    /// Queues a client request that must wait for a master to be known, and returns `true` if it must wait. A
    /// shadow that is sufficiently up to date serves read lookups at once.
    pub(super) fn defers(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, msg: &Msg) -> bool {
        let me = cx.id;
        let Some(elected) = self.elected.as_mut().filter(|it| it.master().is_none_or(|it| it == me)) else {
            return false;
        };
        let waits = match msg {
            Msg::Lookup(it) => elected.known < it.logged.max(1) || it.purpose != Purpose::Read,
            Msg::Ask(_) => true,
            _ => false,
        };
        if waits && elected.early.len() < MAX_QUEUED_REQUESTS {
            cx.park(("early request", elected.early.len()));
            elected.early.push((from, msg.clone()));
        }
        waits
    }

    /// Serves or redirects the queued client requests, once a master is known.
    fn serve_queued(&mut self, cx: &mut Cx<'_, Node>) {
        let (me, leads) = (cx.id, self.leads);
        let is_known = |it: &&mut RaftLog| it.master().is_some_and(|master| leads || master != me);
        let Some(elected) = self.elected.as_mut().filter(is_known) else { return };
        for (position, (from, msg)) in std::mem::take(&mut elected.early).into_iter().enumerate() {
            self.handle(&mut cx.serving([("early request", position)], "election"), from, msg);
        }
    }

    /// Runs a handler of the Raft node, and then reacts to any change of its role.
    pub(super) fn lift(
        &mut self,
        cx: &mut Cx<'_, Node>,
        body: impl FnOnce(&mut raft::Node, &mut Cx<'_, raft::Node>),
    ) {
        let Some(RaftLog { raft, handing, .. }) = &mut self.elected else { return };
        let mut transferred = None;
        let wrap = |effect| match effect {
            Effect::Reply(op, reply, _) => {
                if op == HAND_OVER {
                    transferred = Some(matches!(reply, raft::Reply::Done { .. }));
                }
                None // proposals are tracked through the commit index instead
            }
            other => {
                Some(other.map(|msg| Msg::Raft(Box::new(msg)), Timer::Raft, |_| Reply::Done, Write::Raft))
            }
        };
        cx.lift_through(|disk| disk.raft.get_or_insert_default().as_mut(), wrap, |cx| body(raft, cx));
        if let Some(transferred) = transferred
            && let Some(op) = handing.take()
        {
            let refused = Reply::Refused { reason: Reason::Unavailable };
            cx.serving([op], "election").reply_at_once(op, if transferred { Reply::Done } else { refused });
            if !transferred && self.elected.as_ref().is_some_and(RaftLog::leads) {
                return self.start_new_term(cx);
            }
        }
        self.sync_role(cx);
    }

    /// Starts a new term after a failed leadership transfer. The target could still take over at any time in
    /// the old term, so the leader lease is no longer safe.
    fn start_new_term(&mut self, cx: &mut Cx<'_, Node>) {
        let (me, term) = (cx.id, cx.disk().raft.as_ref().map_or(0, |it| it.term) + 1);
        self.lift(cx, |node, cx| {
            node.on_message(cx, me, raft::Msg::PreVoteReply { term, asked: 0, granted: false });
            node.on_message(cx, me, raft::Msg::TimeoutNow { term });
        });
    }

    /// Makes the GFS role follow the Raft role, and applies newly committed entries.
    fn sync_role(&mut self, cx: &mut Cx<'_, Node>) {
        let Some(elected) = &self.elected else { return };
        let (leads, applied) = (elected.leads(), elected.server().applied);
        match (self.leads, leads) {
            (true, true) => self.send_held(cx),
            (true, false) => self.roll_back(cx),
            (false, false) => self.catch_up(cx, applied),
            (false, true) => {
                let last = cx.disk().last_of_log();
                self.catch_up(cx, last);
                self.become_master(cx);
                self.announce_master(cx);
                // The leader lease starts only when a heartbeat is acknowledged, so send one now.
                self.lift(cx, |node, cx| node.on_timer(cx, raft::Timer::Heartbeat));
            }
        }
        self.serve_queued(cx);
    }

    /// Applies the log entries up to index `last` to the namespace.
    fn catch_up(&mut self, cx: &Cx<'_, Node>, last: u64) {
        while let Some(elected) = self.elected.as_mut().filter(|it| it.known < last) {
            let log = cx.disk().raft.as_ref().map(|it| &it.log);
            let Some(entry) = log.and_then(|it| it.entry(elected.known + 1)) else {
                // The entry has been compacted into a snapshot.
                return self.restore(cx, last);
            };
            elected.known += 1;
            if let raft::Command::Apply { op: Op::Files(record), .. } = &*entry.command {
                self.apply_record(record);
            }
        }
    }

    /// Resets the namespace to Raft's state machine, and then applies the entries up to index `last`.
    fn restore(&mut self, cx: &Cx<'_, Node>, last: u64) {
        let Some(elected) = &mut self.elected else { return };
        let server = elected.server();
        let (applied, machine) = (server.applied, &server.replica.machine);
        self.names = if let Machine::Files(names) = machine { names.clone() } else { Names::default() };
        self.places = Chunked::default(); // rebuilt from heartbeats
        elected.known = applied;
        if applied < last {
            self.catch_up(cx, last);
        }
    }

    /// Becomes a shadow, and rolls back the uncommitted records, which may be lost.
    fn roll_back(&mut self, cx: &mut Cx<'_, Node>) {
        let applied = self.elected.as_ref().map_or(0, |it| it.server().applied);
        self.become_shadow(cx);
        self.restore(cx, applied);
    }

    /// Proposes a record to Raft.
    pub(super) fn propose(&mut self, cx: &mut Cx<'_, Node>, record: Record) {
        let call = raft::Call::Propose { op: Op::Files(Arc::new(record)) };
        if let Some(elected) = &mut self.elected {
            elected.known += 1;
        }
        self.lift(cx, |node, cx| node.on_call(cx, PROPOSE, call));
    }

    /// Transfers the leadership to `to`.
    pub(super) fn hand_over(&mut self, cx: &mut Cx<'_, Node>, op: OpId, to: NodeId) {
        let Some(elected) = &mut self.elected else { return };
        elected.handing = Some(op);
        self.sync_role(cx); // step down first, so that no new record is proposed
        self.lift(cx, |node, cx| node.on_call(cx, HAND_OVER, raft::Call::Transfer { to }));
    }
}
