//! The server: hosts replicas of several groups, each with its own Raft instance and, on the leader,
//! transaction state.
//!
//! Each input for a group is handled in one *turn*, whose context is a [`GroupCx`]. Replies from Raft are
//! queued and processed before the turn ends, so that handlers never call each other recursively.
mod committing;
mod leader;
mod locking;
mod moving;
mod reading;

use std::collections::BTreeMap;
use std::collections::VecDeque;
use std::sync::Arc;

use distlab_components::clocks::Interval;
use distlab_components::commitment::Txn;
use distlab_components::locks::Mode;
use distlab_components::store::tablet::{Owner, Prepared, Stamp};
use distlab_components::store::{Machine, Tablet};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{
    Cx, Effect, Ghost, NodeId, OpId, Protocol, SortedMap, Span, Status, Time, Value, WorkName,
};
pub use leader::{LeaderState, Stage, TxnState, Votes};

use super::Node;
use super::clock::Clock;
use super::config::{Config, Mutant};
use super::disk::{Disk, Write};
use super::message::{Call, InDoubt, Keys, Msg, Query, ReplicaState, Reply, Timer};
use crate::raft;

/// A Spanner server. All fields except `config` and `clock` are volatile and have defaults.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Server {
    /// The cluster's configuration.
    pub config: Arc<Config>,
    /// The server's TrueTime source.
    pub clock: Clock,
    /// The server's replicas, by group.
    #[serde(default)]
    pub groups: SortedMap<u32, Group>,
    /// The clients that have subscribed to leader changes, sorted.
    #[serde(default)]
    curious: Vec<NodeId>,
    /// Whether [`Timer::Sweep`] is armed.
    #[serde(default)]
    sweeping: bool,
}

/// A replica of a group.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Group {
    /// The Raft instance that replicates the group's log.
    pub raft: Box<raft::Node>,
    /// The leader state, or `None` unless this replica is the leader and ready to serve.
    pub office: Option<Box<LeaderState>>,
    /// The reads that cannot be served yet, each with its client.
    pub waiting: Vec<(NodeId, Arc<Query>)>,
    /// The most recently served batch of reads. Only the invariant monitor uses it.
    pub shown: Arc<[ServedRead]>,
    /// The timestamp for which [`Timer::Passed`] is armed, if any.
    alarm: Option<Stamp>,
    /// Ghost state for traces: the reason why each read in `waiting` waits, by its client and number.
    #[serde(skip)]
    reasons: Ghost<BTreeMap<(NodeId, u64), &'static str>>,
}

/// A read that a replica has served.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ServedRead {
    /// The keys that were read.
    pub keys: Keys,
    /// The timestamp at which they were read.
    pub at: Stamp,
}

/// The context for handling one input to a group.
struct GroupCx<'t, 'c> {
    cx: &'t mut Cx<'c, Node>,
    config: &'t Config,
    clock: &'t Clock,
    subscribers: &'t [NodeId],
    group: u32,
    /// The replies from Raft that have not been processed yet.
    replies: VecDeque<(OpId, raft::Reply)>,
    /// Whether there is pending work that needs the sweep timer.
    busy: bool,
    /// Whether something happened that may unblock a waiting read.
    progressed: bool,
}

/// If at most this many reads are waiting, they are retried after every input to the group. If there are
/// more, they are retried only after an input that may have unblocked one.
const MAX_POLLED_READS: usize = 16;

impl GroupCx<'_, '_> {
    /// Returns `TT.now()`, if the clock is usable.
    fn now(&self) -> Option<Interval> {
        self.clock.now(self.cx.now())
    }

    /// Returns `TT.after(stamp)`. It is always `true` without commit wait, and for the timestamp 0 of
    /// unwritten keys.
    fn has_passed(&self, stamp: Stamp) -> bool {
        stamp <= 0 || !self.config.commit_wait || self.now().is_some_and(|now| now.after(stamp))
    }

    fn breaks(&self, rule: Mutant) -> bool {
        self.config.breaks(rule)
    }

    /// Runs `body` in a scope of [`Cx::serving`].
    #[inline(always)]
    fn serving<W: WorkName>(
        &mut self,
        work: impl IntoIterator<Item = W>,
        reason: &str,
        body: impl FnOnce(&mut GroupCx<'_, '_>),
    ) {
        let cx = &mut self.cx.serving(work, reason);
        let mut inner = GroupCx { cx, replies: std::mem::take(&mut self.replies), ..*self };
        body(&mut inner);
        (self.replies, self.busy, self.progressed) = (inner.replies, inner.busy, inner.progressed);
    }

    /// Runs `body` as background work.
    fn serving_nothing(&mut self, body: impl FnOnce(&mut GroupCx<'_, '_>)) {
        self.serving::<OpId>([], "", body);
    }

    /// Marks the start of a transaction's wait in this group.
    fn park(&mut self, txn: Txn) {
        self.cx.park(("member", (txn, self.group)));
    }

    /// Runs `body` for a transaction that was [parked](Self::park).
    fn resume(&mut self, txn: Txn, reason: &str, body: impl FnOnce(&mut GroupCx<'_, '_>)) {
        self.serving([("member", (txn, self.group))], reason, body);
    }

    /// Does for a group what [`interrupt`](crate::transactions::lock_waits::interrupt) does for a node.
    fn interrupt(&mut self, txn: Txn, reason: &str, body: impl FnOnce(&mut GroupCx<'_, '_>)) {
        let groups = self.config.groups.len() as u32;
        let names = |kind: &'static str| (0..groups).map(move |group| (kind, (txn, group)));
        self.serving(names("holders"), "holder", |turn| {
            turn.serving(names("lock"), "lock", |turn| turn.serving([("txn", txn)], reason, body));
        });
    }
}

impl Server {
    /// Creates a server that has not started yet.
    pub fn new(config: Arc<Config>, clock: Clock) -> Self {
        Self { config, clock, groups: SortedMap::new(), curious: Vec::new(), sweeping: false }
    }

    pub(super) fn on_start(&mut self, cx: &mut Cx<'_, Node>) {
        self.clock.on_start(cx);
        let own = |(_, replicas): &(u32, &Vec<NodeId>)| replicas.contains(&cx.id);
        let own: Vec<u32> = (0..).zip(&self.config.groups).filter(own).map(|(group, _)| group).collect();
        for group in own {
            self.groups.insert(group, Group::new(self.config.raft(group)));
            self.turn(cx, group, Group::start);
        }
    }

    pub(super) fn on_message(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, msg: Msg) {
        if matches!(msg, Msg::Lock { .. } | Msg::Commit { .. } | Msg::Query { .. }) {
            cx.count_request();
        }
        if let Msg::Time(msg) = msg {
            return self.clock.on_message(cx, from, msg);
        }
        if self.clock.is_wrong() {
            return; // an evicted server goes silent, so that other replicas take over
        }
        match msg {
            Msg::Raft { group, msg } => {
                self.turn(cx, group, |it, turn| it.lift(turn, |node, cx| node.on_message(cx, from, msg)));
            }
            Msg::Who => self.on_subscribe(cx, from),
            Msg::Lock { group, owner, step, key } => {
                self.turn(cx, group, |it, turn| it.on_lock(turn, owner, step, key));
            }
            Msg::Alive { group, txn } => self.turn(cx, group, |it, turn| it.on_alive(turn, txn)),
            Msg::Release { group, txn } => self.turn(cx, group, |it, turn| it.on_release(turn, txn)),
            Msg::Commit { group, owner, share } => {
                self.turn(cx, group, |it, turn| it.on_commit(turn, owner, share));
            }
            Msg::Vote { group, of, txn, vote } => {
                self.turn(cx, group, |it, turn| it.on_vote(turn, (of, from), txn, vote));
            }
            Msg::Inquire { group, of, txn, stamp, wanted } => {
                self.turn(cx, group, |it, turn| it.on_inquire(turn, (of, from), txn, stamp, wanted));
            }
            Msg::Outcome { group, txn, end } => {
                self.turn(cx, group, |it, turn| it.on_outcome(turn, txn, end));
            }
            Msg::Query { group, query } => self.turn(cx, group, |it, turn| it.on_query(turn, from, query)),
            Msg::Behind { group, stamp } => self.turn(cx, group, |it, turn| it.on_behind(turn, stamp)),
            Msg::Adopt(taken) => self.turn(cx, taken.what.to, |it, turn| it.on_adopt(turn, from, taken)),
            Msg::Adopted { group, at } => self.turn(cx, group, |it, turn| it.on_adopted(turn, at)),
            Msg::Time(_) => {}
            Msg::Leads { .. } | Msg::Held(_) | Msg::Refused { .. } => cx.note("answer to a server", 0),
            Msg::Answer { .. } | Msg::Seen(_) | Msg::Gone { .. } | Msg::Moved(_) => {
                cx.note("answer to a server", 0)
            }
        }
    }

    pub(super) fn on_timer(&mut self, cx: &mut Cx<'_, Node>, timer: Timer) {
        if let Timer::Time(timer) = timer {
            return self.clock.on_timer(cx, timer);
        }
        if self.clock.is_wrong() {
            return;
        }
        match timer {
            Timer::Raft(group, timer) => {
                self.turn(cx, group, |it, turn| it.lift(turn, |node, cx| node.on_timer(cx, timer)));
            }
            Timer::Passed(group) => self.turn(cx, group, Group::on_passed),
            Timer::Promise(group) => self.turn(cx, group, Group::on_promise),
            Timer::First(group) => self.turn(cx, group, Group::start_first_election),
            Timer::Sweep => self.sweep(cx),
            Timer::Time(_) | Timer::Retry | Timer::Backoff(_) => {}
        }
    }

    pub(super) fn on_call(&mut self, cx: &mut Cx<'_, Node>, op: OpId, call: Call) {
        match call {
            Call::HandOver { group, to } if self.groups.contains_key(&group) => {
                self.turn(cx, group, |it, turn| it.hand_over(turn, op, to));
            }
            Call::Look { group, key } if self.groups.contains_key(&group) => {
                let now = self.clock.now(cx.now()).map_or(0, |now| now.latest());
                let look = self.groups[&group].inspect(now, key.as_deref());
                cx.reply_at_once(op, Reply::Looked(look.into()));
            }
            Call::Move { group, key, to } if self.groups.contains_key(&group) => {
                self.turn(cx, group, |it, turn| it.start_move(turn, op, &key, to));
            }
            Call::HandOver { .. } | Call::Look { .. } | Call::Move { .. } => {
                cx.reply_at_once(op, Reply::Refused { reason: "it has no replica of the group".into() });
            }
            Call::Consider { question } => {
                cx.reply_at_once(op, Reply::Considered { said: question.answer() })
            }
            _ => cx.reply_at_once(op, Reply::Refused { reason: "not a client".into() }),
        }
    }

    pub(super) fn status(&self) -> Status {
        let count = |it: usize| (it as i64).into();
        let states = || self.groups.values().filter_map(|it| it.office.as_ref());
        let led = self.groups.iter().filter_map(|(group, it)| Some((*group, it.office.as_ref()?.term)));
        let pair = |(group, term): (u32, u64)| [i64::from(group).into(), (term as i64).into()];
        let leads: Vec<Value> = led.map(|it| pair(it).into_iter().collect()).collect();
        let prepared = self.groups.values().filter(|it| it.office.is_some());
        let prepared = prepared.map(|it| it.tablet().prepared().len()).sum();
        vec![
            ("role", if leads.is_empty() { "follower" } else { "leader" }.into()),
            ("groups", count(self.groups.len())),
            ("leads", leads.into_iter().collect()),
            ("transactions", count(states().map(|it| it.members.len()).sum())),
            ("prepared", count(prepared)),
            ("reads", count(self.groups.values().map(|it| it.waiting.len()).sum())),
        ]
    }

    /// Runs `body` on this server's replica of `group`, if it has one, and then processes the consequences.
    fn turn(
        &mut self,
        cx: &mut Cx<'_, Node>,
        group: u32,
        body: impl FnOnce(&mut Group, &mut GroupCx<'_, '_>),
    ) {
        let Some(it) = self.groups.get_mut(&group) else { return };
        let (config, clock, subscribers) = (&*self.config, &self.clock, &self.curious[..]);
        let replies = VecDeque::new();
        let mut turn =
            GroupCx { cx, config, clock, subscribers, group, replies, busy: false, progressed: false };
        let applied = it.server().applied;
        if let Some(state) = &mut it.office {
            state.table.track();
        }
        body(it, &mut turn);
        turn.progressed |= it.server().applied != applied;
        it.settle(&mut turn);
        let busy = turn.busy;
        if let Some(sweep) = self.config.sweep.filter(|_| busy && !self.sweeping) {
            self.sweeping = true;
            cx.serving_nothing().arm(Timer::Sweep, sweep);
        }
    }

    /// Subscribes a client to leader changes, and sends it the groups that this server leads now.
    fn on_subscribe(&mut self, cx: &mut Cx<'_, Node>, from: NodeId) {
        if let Err(at) = self.curious.binary_search(&from) {
            self.curious.insert(at, from);
        }
        let led = |(group, it): (&u32, &Group)| Some((*group, it.office.as_ref()?.term));
        let groups: Arc<[_]> = self.groups.iter().filter_map(led).collect();
        if !groups.is_empty() {
            cx.send_at_once(from, Msg::Leads { groups });
        }
    }

    /// Checks for stalled transactions in all groups that this server leads.
    fn sweep(&mut self, cx: &mut Cx<'_, Node>) {
        self.sweeping = false;
        let led: Vec<u32> =
            self.groups.iter().filter(|(_, it)| it.office.is_some()).map(|(group, _)| *group).collect();
        for group in led {
            self.turn(cx, group, Group::sweep);
        }
    }
}

impl Group {
    fn new(config: raft::Config) -> Self {
        let raft = Box::new(raft::Node::Server(raft::Server::new(config)));
        Self {
            raft,
            office: None,
            waiting: Vec::new(),
            shown: Arc::new([]),
            alarm: None,
            reasons: Ghost::default(),
        }
    }

    /// Returns the replica's Raft server.
    pub fn server(&self) -> &raft::Server {
        match &*self.raft {
            raft::Node::Server(server) => server,
            raft::Node::Client(_) => unreachable!("a group's Raft node is always a server"),
        }
    }

    /// Returns the replica's state machine.
    pub fn tablet(&self) -> &Tablet {
        match &self.server().replica.machine {
            Machine::Tablet(tablet) => tablet,
            _ => unreachable!("a group's state machine is always a tablet"),
        }
    }

    /// Returns the replica's state for [`Call::Look`]. `now` is `TT.now().latest`.
    fn inspect(&self, now: Stamp, key: Option<&str>) -> ReplicaState {
        let tablet = self.tablet();
        let in_doubt = |it: &Arc<Prepared>| InDoubt {
            txn: it.owner.txn,
            coordinator: it.coordinator,
            stamp: it.stamp,
            since: Time::try_from(now.saturating_sub(it.stamp)).unwrap_or(0),
            keys: it.reads.iter().chain(it.writes.iter().map(|(key, _)| key)).cloned().collect(),
        };
        let table = self.office.as_ref().map(|it| &it.table);
        let each = |(key, holders): (&Arc<str>, &SortedMap<Owner, Mode>)| {
            holders.iter().map(|(owner, mode)| (owner.txn, key.clone(), *mode)).collect::<Vec<_>>()
        };
        ReplicaState {
            safe: tablet.safe_time(),
            locks: table.into_iter().flat_map(|it| it.holders().flat_map(each)).collect(),
            waits: table.into_iter().flat_map(|it| it.waits()).map(|(a, b)| (a.txn, b.txn)).collect(),
            prepared: tablet.prepared().values().map(in_doubt).collect(),
            versions: key.map_or(Vec::new(), |key| tablet.versions(key).to_vec()),
            moves: tablet.moves().to_vec(),
        }
    }

    fn start(&mut self, turn: &mut GroupCx<'_, '_>) {
        self.lift(turn, Protocol::on_start);
        let disk = turn.cx.disk().groups.get(&turn.group);
        let is_new = disk.is_none_or(|disk| disk.term == 0);
        if is_new && turn.config.replicas(turn.group).first() == Some(&turn.cx.id) {
            turn.cx.arm(Timer::First(turn.group), Span::exactly(1)); // after all nodes have started
        }
    }

    /// Starts the group's first election without a timeout. No lease can exist, because the group has never
    /// had a leader.
    fn start_first_election(&mut self, turn: &mut GroupCx<'_, '_>) {
        let me = turn.cx.id;
        self.lift(turn, |node, cx| node.on_message(cx, me, raft::Msg::TimeoutNow { term: 0 }));
    }

    /// Runs `body` on the embedded Raft instance, and queues its replies in `turn`.
    fn lift(
        &mut self,
        turn: &mut GroupCx<'_, '_>,
        body: impl FnOnce(&mut raft::Node, &mut Cx<'_, raft::Node>),
    ) {
        let (group, led) = (turn.group, matches!(self.server().role, raft::Role::Leader(_)));
        let (node, replies) = (&mut *self.raft, &mut turn.replies);
        let wrap = |effect| match effect {
            Effect::Reply(op, reply, _) => {
                replies.push_back((op, reply));
                None
            }
            // Randomize the first heartbeat, so that the groups on one server do not all send theirs at once.
            Effect::Arm(raft::Timer::Heartbeat, span) if !led => {
                let timer = Timer::Raft(group, raft::Timer::Heartbeat);
                Some(Effect::Arm(timer, Span { min: 0, max: span.max }))
            }
            other => Some(other.map(
                |msg| Msg::Raft { group, msg },
                |timer| Timer::Raft(group, timer),
                |_| Reply::Done,
                |write| Write::Raft(group, write),
            )),
        };
        turn.cx.lift_through(
            |disk: &mut Disk| disk.groups.entry(group).or_default(),
            wrap,
            |cx| body(node, cx),
        );
    }

    /// Finishes handling an input: processes Raft's replies, leader changes, range moves and waiting reads,
    /// until no reply is left.
    fn settle(&mut self, turn: &mut GroupCx<'_, '_>) {
        loop {
            while let Some((op, reply)) = turn.replies.pop_front() {
                turn.progressed = true;
                self.on_reply(turn, op, reply);
            }
            self.update_leadership(turn);
            self.propose_move_if_free(turn);
            if !self.waiting.is_empty() && (turn.progressed || self.waiting.len() <= MAX_POLLED_READS) {
                self.serve(turn);
            }
            if turn.replies.is_empty() {
                return;
            }
        }
    }

    /// Arms the timer for when `stamp` is guaranteed to have passed, unless it is armed for an earlier
    /// timestamp.
    fn wake_at(&mut self, turn: &mut GroupCx<'_, '_>, stamp: Stamp) {
        if self.alarm.is_some_and(|alarm| alarm <= stamp) {
            return;
        }
        // An unsynchronized clock cannot compute the delay, so check again after a heartbeat interval.
        let wait = turn.now().map_or(turn.config.heartbeat, |now| turn.clock.until(stamp, now));
        self.alarm = Some(stamp);
        turn.cx.serving_nothing().arm(Timer::Passed(turn.group), Span::exactly(wait));
    }
}
