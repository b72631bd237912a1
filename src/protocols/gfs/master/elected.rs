//! Masters that keep their log by Raft: a majority of them is enough, and whoever leads there is the master.
//!
//! ```text
//!  shadow --is elected [mind_office]--> master --another term, no majority, or hands over [mind_office]--> shadow
//! ```
//! A master does what it puts in the log at once, as if that were committed; nobody is told of it before it is, and while somebody
//! else could have been elected (`Master::shipped`). One that is deposed goes back to what was committed. Shadows follow, and may be
//! a little behind.
use distlab_components::store::{Machine, Op};
use distlab_sim::Effect;

use super::*;
use crate::gfs::config::Config;
use crate::gfs::message::Purpose;
use crate::raft;

/// What Raft is asked, by the numbers under which it answers.
const PROPOSE: OpId = OpId(0);
const HAND_OVER: OpId = OpId(1);
/// So many questions wait until there is a master; clients ask again anyway.
const MOST_EARLY: usize = 1_000;

/// A master's part in keeping the log.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Elected {
    raft: Box<raft::Node>,
    /// Up to which entry the log has led to what the master knows.
    pub(super) known: u64,
    /// Who wants it to hand its office over.
    handing: Option<OpId>,
    /// What clients have asked while nobody knew who the master is.
    early: Vec<(NodeId, Msg)>,
}

impl Elected {
    pub fn new(config: &Config) -> Self {
        let server = raft::Server::new(config.raft());
        Self { raft: Box::new(raft::Node::Server(server)), known: 0, handing: None, early: Vec::new() }
    }

    fn server(&self) -> &raft::Server {
        match &*self.raft {
            raft::Node::Server(server) => server,
            raft::Node::Client(_) => unreachable!("it was made a server"),
        }
    }

    /// Whether it leads, and wants to.
    fn leads(&self) -> bool {
        self.handing.is_none() && matches!(self.server().role, raft::Role::Leader(_))
    }

    /// Whom it takes for the master.
    pub fn master(&self) -> Option<NodeId> {
        self.server().leader
    }

    /// Up to which entry everything is on a majority of disks, if nobody else can have been elected yet; 0 if somebody can.
    pub fn committed(&self, cx: &Cx<'_, Node>) -> u64 {
        let (server, disk) = (self.server(), cx.disk().raft.as_deref());
        let until = disk.and_then(|it| server.lease_until(cx.id, it));
        if until.is_some_and(|until| cx.now() < until) { server.commit } else { 0 }
    }

    /// Returns an AppendEntries with all entries after the commit index; `None` if it is not the leader.
    pub fn uncommitted(&self, cx: &Cx<'_, Node>) -> Option<Msg> {
        let (server, disk) = (self.server(), cx.disk().raft.as_deref()?);
        let raft::Role::Leader(leader) = &server.role else { return None };
        Some(Msg::Raft(Box::new(raft::Msg::AppendEntries {
            term: disk.term,
            prev_log_index: server.commit,
            prev_log_term: disk.log.term_at(server.commit)?,
            entries: disk.log.run(server.commit + 1, usize::MAX),
            leader_commit: server.commit,
            round: leader.round,
        })))
    }
}

impl Master {
    /// It comes up. New masters begin as if all had voted for the first one, and heard from it: so there is one from the start.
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
            self.hear_all(cx, vote);
            if !self.leads {
                // With fewer than two shadows its own vote is needed, which would count only after a disk sync.
                self.lift(cx, |node, cx| node.on_message(cx, me, vote(0)));
            }
            let (hint_index, hint_term) = (0, 0);
            self.hear_all(cx, |round| raft::Msg::AppendEntriesReply {
                term: 1,
                success: true,
                index: 1,
                hint_index,
                hint_term,
                round,
            });
        }
    }

    /// Takes something for said by all other masters, in answer to the latest round of messages.
    fn hear_all(&mut self, cx: &mut Cx<'_, Node>, msg: impl Fn(u32) -> raft::Msg) {
        let (me, config) = (cx.id, self.config.clone());
        let role = self.elected.as_ref().map(|it| &it.server().role);
        let round = if let Some(raft::Role::Leader(it)) = role { it.round } else { 0 };
        for other in config.masters.iter().filter(|it| **it != me) {
            self.lift(cx, |node, cx| node.on_message(cx, *other, msg(round)));
        }
    }

    /// Whether a question has to wait until there is a master. Shadows that know anything tell readers what they know.
    pub(super) fn defers(&mut self, cx: &Cx<'_, Node>, from: NodeId, msg: &Msg) -> bool {
        let me = cx.id;
        let Some(elected) = self.elected.as_mut().filter(|it| it.master().is_none_or(|it| it == me)) else {
            return false;
        };
        let waits = match msg {
            Msg::Lookup(it) => elected.known < it.logged.max(1) || it.purpose != Purpose::Read,
            Msg::Ask(_) => true,
            _ => false,
        };
        if waits && elected.early.len() < MOST_EARLY {
            elected.early.push((from, msg.clone()));
        }
        waits
    }

    /// There is a master: what clients have asked meanwhile is answered, or they are told who it is.
    fn answer_early(&mut self, cx: &mut Cx<'_, Node>) {
        let (me, leads) = (cx.id, self.leads);
        let is_known = |it: &&mut Elected| it.master().is_some_and(|master| leads || master != me);
        let Some(elected) = self.elected.as_mut().filter(is_known) else { return };
        for (from, msg) in std::mem::take(&mut elected.early) {
            self.handle(cx, from, msg);
        }
    }

    /// Hands something to Raft, and sees what has become of the office.
    pub(super) fn lift(
        &mut self,
        cx: &mut Cx<'_, Node>,
        body: impl FnOnce(&mut raft::Node, &mut Cx<'_, raft::Node>),
    ) {
        let Some(Elected { raft, handing, .. }) = &mut self.elected else { return };
        let mut handed = None;
        let wrap = |effect| match effect {
            Effect::Reply(op, reply, _) => {
                if op == HAND_OVER {
                    handed = Some(matches!(reply, raft::Reply::Done { .. }));
                }
                None // of a record, how far the log is committed says enough
            }
            other => {
                Some(other.map(|msg| Msg::Raft(Box::new(msg)), Timer::Raft, |_| Reply::Done, Write::Raft))
            }
        };
        cx.lift_through(|disk| disk.raft.get_or_insert_default().as_mut(), wrap, |cx| body(raft, cx));
        if let Some(handed) = handed
            && let Some(op) = handing.take()
        {
            let refused = Reply::Refused { reason: Reason::Unavailable };
            cx.reply_at_once(op, if handed { Reply::Done } else { refused });
            if !handed && self.elected.as_ref().is_some_and(Elected::leads) {
                return self.run_again(cx);
            }
        }
        self.mind_office(cx);
    }

    /// Whoever has asked another one to take over may have a successor for the rest of its term; so it begins a new one.
    fn run_again(&mut self, cx: &mut Cx<'_, Node>) {
        let (me, term) = (cx.id, cx.disk().raft.as_ref().map_or(0, |it| it.term) + 1);
        self.lift(cx, |node, cx| {
            node.on_message(cx, me, raft::Msg::PreVoteReply { term, asked: 0, granted: false });
            node.on_message(cx, me, raft::Msg::TimeoutNow { term });
        });
    }

    /// Sees whether it is the master now, and what others have put in the log.
    fn mind_office(&mut self, cx: &mut Cx<'_, Node>) {
        let Some(elected) = &self.elected else { return };
        let (leads, applied) = (elected.leads(), elected.server().applied);
        match (self.leads, leads) {
            (true, true) => self.say_what_was_held(cx),
            (true, false) => self.go_back(cx),
            (false, false) => self.catch_up(cx, applied),
            (false, true) => {
                let last = cx.disk().last_of_log();
                self.catch_up(cx, last);
                self.take_over(cx);
                self.tell_of_office(cx);
                // Only an answered heartbeat shows that nobody else is elected.
                self.lift(cx, |node, cx| node.on_timer(cx, raft::Timer::Heartbeat));
            }
        }
        self.answer_early(cx);
    }

    /// Carries out what the log has up to an entry.
    fn catch_up(&mut self, cx: &Cx<'_, Node>, last: u64) {
        while let Some(elected) = self.elected.as_mut().filter(|it| it.known < last) {
            let log = cx.disk().raft.as_ref().map(|it| &it.log);
            let Some(entry) = log.and_then(|it| it.entry(elected.known + 1)) else {
                // A snapshot has taken its place.
                return self.restore(cx, last);
            };
            elected.known += 1;
            if let raft::Command::Apply { op: Op::Files(record), .. } = &*entry.command {
                self.follow(record);
            }
        }
    }

    /// Goes on from what is committed, and applied.
    fn restore(&mut self, cx: &Cx<'_, Node>, last: u64) {
        let Some(elected) = &mut self.elected else { return };
        let server = elected.server();
        let (applied, machine) = (server.applied, &server.replica.machine);
        self.names = if let Machine::Files(names) = machine { names.clone() } else { Names::default() };
        self.places = Chunked::default(); // servers will tell
        elected.known = applied;
        if applied < last {
            self.catch_up(cx, last);
        }
    }

    /// Somebody else is the master, or nobody: what was not committed may never be.
    fn go_back(&mut self, cx: &mut Cx<'_, Node>) {
        let applied = self.elected.as_ref().map_or(0, |it| it.server().applied);
        self.lay_down(cx);
        self.restore(cx, applied);
    }

    /// Puts a record in the log.
    pub(super) fn propose(&mut self, cx: &mut Cx<'_, Node>, record: Record) {
        let call = raft::Call::Propose { op: Op::Files(Arc::new(record)) };
        if let Some(elected) = &mut self.elected {
            elected.known += 1;
        }
        self.lift(cx, |node, cx| node.on_call(cx, PROPOSE, call));
    }

    /// Has another one be the master.
    pub(super) fn hand_over(&mut self, cx: &mut Cx<'_, Node>, op: OpId, to: NodeId) {
        let Some(elected) = &mut self.elected else { return };
        elected.handing = Some(op);
        self.mind_office(cx); // nothing new comes into the log meanwhile
        self.lift(cx, |node, cx| node.on_call(cx, HAND_OVER, raft::Call::Transfer { to }));
    }
}
