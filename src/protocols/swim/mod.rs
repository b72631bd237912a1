//! SWIM group membership and failure detection: each member probes one other member per period, and
//! membership updates are piggybacked on the probes.
//!
//! Follows Das, Gupta and Motivala, *SWIM: Scalable Weakly-consistent Infection-style Process Group
//! Membership Protocol* (2002); Dadgar, Phillips and Currey, *Lifeguard: Local Health Awareness for More
//! Accurate Failure Detection* (2017); and the lecture notes, section 2.4. Joining and leaving follow
//! HashiCorp's memberlist; see `membership.rs`.
//!
//! # Invariants
//! 1. *NobodyAhead*: no member stores a higher incarnation for another member than that member's own.
//! 2. *KnowledgeGrows*: an entry of the member list is replaced only by an update with higher precedence.
//!
//! These rules maintain them:
//! - Only a member itself increments its incarnation. No incarnation is reused, because the number of starts
//!   is on disk (1: `on_start`, `refute`).
//! - An entry is the maximum `(incarnation, standing)` received, so the order of updates does not matter (2:
//!   `apply_update`).
//!
//! That all members eventually detect each crash, and retract each false suspicion, are liveness properties
//! and not invariants.
//!
//! # Status of a member
//! ```text
//!  alive           --no ack, direct or indirect [end_probe]--> suspect
//!  suspect         --no refutation in time [on_suspicion]--> dead
//!  suspect or dead --the member refutes with a higher incarnation [refute]--> alive
//!  any             --the member announces that it leaves [leave]--> left
//!  left            --the member joins again, or restarts [rejoin, on_start]--> alive
//! ```
//! With n members up, a period takes 2n messages. Probing a crashed member with k helpers takes 1 + 2k.
//!
//! # Lifeguard
//! - Local health: a member that misses acks may itself be at fault, so it lengthens its periods and timeouts
//!   until acks arrive again.
//! - Dynamic suspicion timeout: the timeout shrinks as more members confirm the suspicion. As in memberlist,
//!   the shortest timeout applies if the group is too small to provide all confirmations.
//! - Buddy system: every message to a suspected member tells it of the suspicion.
//!
//! # Deviations
//! - Helpers send no negative acknowledgments. So the crash of another member also lengthens the prober's
//!   timeouts a little.
//! - Dead members are probed occasionally. Otherwise the two sides of a healed partition would consider each
//!   other dead forever.
//! - A member's first round starts at a random position, so that the rounds of different members are not
//!   synchronized.
//! - Unlike in memberlist, the periodic exchange of member lists starts only once a member has joined or left,
//!   so a fixed group sends only the messages of the paper. The lists travel as ordinary messages, not over TCP.
//! - Entries of members that are dead or have left are never removed.
//! - The suspicion timeouts and the number of times that an update is piggybacked are configured, and do not
//!   grow when members join.
mod config;
mod invariants;
mod membership;
mod message;
mod updates;

use std::sync::Arc;

pub use config::{Config, Mutant, Targets};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{
    Cx, Ghost, NodeId, OpId, Protocol, RoleChanges, SortedMap, SortedSet, Span, Status, Whole,
};
pub use invariants::{INVARIANTS, Monitor};
pub use message::{Call, Incarnation, MemberStatus, MemberUpdate, Msg, Timer};
use smallvec::SmallVec;

/// A member. All fields except `config` are volatile; the disk stores the number of starts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Node {
    /// The static configuration.
    pub config: Arc<Config>,
    /// This member's own incarnation.
    #[serde(default)]
    pub incarnation: Incarnation,
    /// The member list: an entry for each other member.
    #[serde(default)]
    pub members: SortedMap<NodeId, MemberEntry>,
    /// The members that are suspect or dead, or have left.
    #[serde(default)]
    unwell: SortedSet<NodeId>,
    /// The updates to disseminate: for each member, the number of times that its entry has been piggybacked.
    #[serde(default)]
    news: SortedMap<NodeId, u32>,
    /// The members that remain to be probed in this round. The next one is at the end.
    #[serde(default)]
    round: Vec<NodeId>,
    /// The latest probe.
    #[serde(default)]
    probe: Probe,
    /// Lifeguard's local health multiplier. Periods and timeouts are multiplied by this value plus 1.
    #[serde(default)]
    misses: u32,
    /// Number of periods since a dead member was last probed, counting only periods in which some member was
    /// not alive.
    #[serde(default)]
    left_alone: u32,
    /// Whether this member has joined or restarted, and has not received a member list since.
    #[serde(default)]
    joining: bool,
    /// Whether this member has left the group.
    #[serde(default)]
    left: bool,
    /// Ghost state for the invariants: the entries of `members` that the last handler may have changed, or
    /// `None` if any may have.
    #[serde(skip)]
    changed: Ghost<Option<SmallVec<[NodeId; 4]>>>,
}

/// An entry of the member list.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct MemberEntry {
    /// The highest incarnation received for the member.
    pub incarnation: Incarnation,
    /// The member's status in that incarnation.
    pub standing: MemberStatus,
    /// The members that suspect it, up to the number at which the suspicion timeout is shortest.
    #[serde(default)]
    pub accusers: Vec<NodeId>,
    /// Number of confirmations needed to declare the member dead when the suspicion timer next fires.
    #[serde(default)]
    enough: u32,
}

/// A probe of one member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Probe {
    /// Sequence number of the probe.
    number: u32,
    /// The probed member, or `None` once its ack has arrived.
    unanswered: Option<NodeId>,
}

impl Protocol for Node {
    type Msg = Msg;
    type Timer = Timer;
    type Call = Call;
    type Reply = ();
    type Disk = Whole<u32>;
    type Monitor = Monitor;

    fn on_start(&mut self, cx: &mut Cx<'_, Self>) {
        let lives = if self.config.breaks(Mutant::ForgetLives) { 1 } else { cx.boots().max(cx.disk().0 + 1) };
        cx.write(lives);
        *self.changed = None;
        self.incarnation = Incarnation(lives, 0);
        let first = MemberEntry { incarnation: Incarnation::FIRST, ..MemberEntry::default() };
        let others = self.config.members.iter().filter(|it| **it != cx.id);
        self.members = others.map(|it| (*it, first.clone())).collect();
        if lives > 1 || !self.config.members.contains(&cx.id) {
            self.news.insert(cx.id, 0);
            self.joining = true;
        }
        self.begin_round(cx);
        let begun = self.round.len() as u32;
        self.round.truncate(1 + cx.choose(begun) as usize);
        self.begin_period(cx);
    }

    fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Msg) {
        *self.changed = Some(SmallVec::new());
        for rumour in msg.news() {
            self.apply_update(cx, *rumour);
        }
        match msg {
            Msg::Ping { number, .. } => {
                let news = self.piggyback(cx.id, from);
                cx.send(from, Msg::Ack { number, news });
                if !self.members.contains_key(&from) && !self.left {
                    self.push_pull(cx, from);
                }
            }
            Msg::PingReq { number, target, .. } => {
                let news = self.piggyback(cx.id, target);
                cx.send(target, Msg::PingFor { asker: from, number, news });
            }
            Msg::PingFor { asker, number, .. } => {
                let news = self.piggyback(cx.id, from);
                cx.send(from, Msg::AckFor { asker, number, news });
            }
            Msg::AckFor { asker, number, .. } => {
                let news = self.piggyback(cx.id, asker);
                cx.send(asker, Msg::Ack { number, news });
            }
            Msg::Ack { number, .. } => {
                if number == self.probe.number && self.probe.unanswered.take().is_some() {
                    cx.disarm(Timer::Help);
                    self.misses = self.misses.saturating_sub(1);
                }
            }
            Msg::PushPull { members } => self.on_push_pull(cx, from, members),
            Msg::PushPullReply { members } => {
                self.merge(cx, members);
                self.joining = false;
            }
            Msg::Leave { .. } => {}
        }
    }

    fn on_call(&mut self, cx: &mut Cx<'_, Self>, op: OpId, call: Call) {
        *self.changed = Some(SmallVec::new());
        match call {
            Call::Leave if !self.left => self.leave(cx),
            Call::Rejoin if self.left => self.rejoin(cx),
            Call::Leave | Call::Rejoin => {}
        }
        cx.reply(op, ());
    }

    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, timer: Timer) {
        *self.changed = Some(SmallVec::new());
        match timer {
            Timer::Period => {
                self.end_probe(cx);
                self.begin_period(cx);
            }
            Timer::Help => self.probe_indirectly(cx),
            Timer::Suspicion(node) => self.on_suspicion(cx, node),
        }
    }

    fn status(&self, _: &Whole<u32>) -> Status {
        if self.left {
            return vec![("role", "left".into())];
        }
        let (dead, left) = (self.count(MemberStatus::Dead), self.count(MemberStatus::Left));
        let facts = [
            ("alive", self.members.len() - self.unwell.len()),
            ("suspected", self.unwell.len() - dead - left),
            ("dead", dead),
            ("left", left),
            ("misses", self.misses as usize),
        ];
        facts.into_iter().map(|(name, it)| (name, (it as i64).into())).collect()
    }
    fn role_changes(&self) -> RoleChanges {
        RoleChanges::WithNotes
    }
}

impl Node {
    /// Creates a member that has not started yet.
    pub fn new(config: Config) -> Self {
        Self {
            config: config.into(),
            incarnation: Incarnation::default(),
            members: SortedMap::new(),
            unwell: SortedSet::new(),
            news: SortedMap::new(),
            round: Vec::new(),
            probe: Probe::default(),
            misses: 0,
            left_alone: 0,
            joining: false,
            left: false,
            changed: Ghost(None),
        }
    }

    fn count(&self, standing: MemberStatus) -> usize {
        self.unwell.iter().filter(|it| self.is(**it, standing)).count()
    }

    fn is(&self, node: NodeId, standing: MemberStatus) -> bool {
        self.members.get(&node).is_some_and(|it| it.standing == standing)
    }

    fn is_gone(&self, node: NodeId) -> bool {
        self.members.get(&node).is_some_and(|it| it.standing.is_gone())
    }

    /// Iterates over the other members that are considered alive.
    fn alive(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.members.iter().filter(|(_, it)| it.standing == MemberStatus::Alive).map(|(node, _)| *node)
    }

    /// Iterates over the other members that are considered alive or suspect.
    fn others(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.members.iter().filter(|(_, it)| !it.standing.is_gone()).map(|(node, _)| *node)
    }

    /// Scales a duration by the local health multiplier.
    fn scaled(&self, time: u64) -> Span {
        Span::exactly(time.saturating_mul(u64::from(self.misses) + 1))
    }

    /// Starts a protocol period: probes the next member, and occasionally a dead one.
    fn begin_period(&mut self, cx: &mut Cx<'_, Self>) {
        cx.arm(Timer::Period, self.scaled(self.config.period));
        self.probe_dead_member(cx);
        self.push_pull_if_due(cx);
        let Some(target) = self.next_target(cx) else { return };
        self.probe = Probe { number: self.probe.number.wrapping_add(1), unanswered: Some(target) };
        let news = self.piggyback(cx.id, target);
        cx.send(target, Msg::Ping { number: self.probe.number, news });
        cx.arm(Timer::Help, self.scaled(self.config.timeout));
    }

    fn next_target(&mut self, cx: &mut Cx<'_, Self>) -> Option<NodeId> {
        if self.config.targets == Targets::Random {
            let gone = self.unwell.iter().filter(|it| self.is_gone(**it)).count();
            let at = cx.choose((self.members.len() - gone) as u32) as usize;
            return self.others().nth(at);
        }
        for _ in 0..2 {
            while let Some(next) = self.round.pop() {
                if self.unwell.is_empty() || !self.is_gone(next) {
                    return Some(next);
                }
            }
            self.begin_round(cx);
        }
        None
    }

    /// Starts a round with all members that are alive or suspect, in a new random order.
    fn begin_round(&mut self, cx: &mut Cx<'_, Self>) {
        self.round = self.others().collect();
        shuffle(cx, &mut self.round, usize::MAX);
    }

    fn probe_indirectly(&mut self, cx: &mut Cx<'_, Self>) {
        let Some(target) = self.probe.unanswered else { return };
        let mut helpers: Vec<NodeId> = self.alive().filter(|it| *it != target).collect();
        shuffle(cx, &mut helpers, self.config.helpers as usize);
        helpers.truncate(self.config.helpers as usize);
        for helper in helpers {
            let news = self.piggyback(cx.id, helper);
            cx.send(helper, Msg::PingReq { number: self.probe.number, target, news });
        }
    }

    /// Ends the probe of this period, and suspects its target if no ack has arrived.
    fn end_probe(&mut self, cx: &mut Cx<'_, Self>) {
        let Some(target) = self.probe.unanswered.take() else { return };
        cx.note("no answer", target.0.into());
        self.misses = (self.misses + 1).min(self.config.patience);
        let Some(known) = self.members.get(&target).filter(|it| !it.standing.is_gone()) else {
            return;
        };
        let (incarnation, standing) = (known.incarnation, MemberStatus::Suspect);
        self.apply_update(cx, MemberUpdate { about: target, incarnation, standing, by: cx.id });
    }

    fn probe_dead_member(&mut self, cx: &mut Cx<'_, Self>) {
        if self.unwell.is_empty() || self.config.breaks(Mutant::LeaveTheDead) {
            return;
        }
        self.left_alone += 1;
        if self.left_alone < self.config.revive {
            return;
        }
        let dead: Vec<NodeId> =
            self.unwell.iter().copied().filter(|it| self.is(*it, MemberStatus::Dead)).collect();
        if !dead.is_empty() {
            self.left_alone = 0;
            let one = dead[cx.choose(dead.len() as u32) as usize];
            let news = self.piggyback(cx.id, one);
            // Real probes are numbered from 1, so this ack is ignored. Only its piggybacked updates matter.
            cx.send(one, Msg::Ping { number: 0, news });
        }
    }
}

/// Partial Fisher-Yates shuffle: moves a random sample of `count` items to the front.
fn shuffle(cx: &mut Cx<'_, Node>, items: &mut [NodeId], count: usize) {
    for at in 0..items.len().saturating_sub(1).min(count) {
        let other = at + cx.choose((items.len() - at) as u32) as usize;
        items.swap(at, other);
    }
}
