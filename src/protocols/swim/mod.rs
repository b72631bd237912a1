//! Who belongs to a group, and who of them is up: each asks one other at a time, and news travel on the back of that.
//!
//! Notes, section 2.4; Das, Gupta and Motivala, *SWIM: Scalable Weakly-consistent Infection-style Process Group Membership
//! Protocol* (2002); Dadgar, Phillips and Currey, *Lifeguard: Local Health Awareness for More Accurate Failure Detection*
//! (2017).
//!
//! # Invariants
//! 1. *NobodyAhead*: nobody knows of a later incarnation of a member than that itself.
//! 2. *KnowledgeGrows*: what a member knows of another one is replaced by what outranks it, and by nothing else.
//!
//! They hold because:
//! - only a member itself begins a new incarnation, and none is used twice, since its disk counts its lives
//!   (1: `on_start`, `defend`)
//! - knowledge is the greatest of (incarnation, standing) that was heard: any order of news gives the same  (2: `hear`)
//!
//! That crashes are noticed by all, and wrong suspicions taken back, is a matter of time.
//!
//! # What a member takes another one for
//! ```text
//!            no answer, directly or by helpers [end_probe]        nobody contradicts in time [on_suspicion]
//!   alive ----------------------------------------------> suspect --------------------------------> dead
//!    ^                                                       |                                       |
//!    '--------- it hears of that, and contradicts [defend] --'---------------------------------------'
//! ```
//! A period takes 2n messages among n members that are up; the question to one that is down, with k helpers, 1 + 2k.
//!
//! # Lifeguard
//! - A member that misses answers may be at fault itself: its periods and timeouts get longer, until answers come again.
//! - A suspicion is the shorter, the more others confirm it.
//! - Who is suspected hears of it from whoever asks it next.
//!
//! # Deviations
//! - Helpers do not say that they got no answer, either: so the death of another makes a member a little more patient.
//! - The dead are asked now and then. Otherwise the halves of a cut network would take each other for dead for ever.
//! - The first round of a member begins somewhere in the middle, so that rounds of different members do not go together.
mod config;
mod invariants;
mod message;
mod news;

use std::sync::Arc;

pub use config::{Config, Mutant, Targets};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Aside, Cx, NodeId, Protocol, SortedMap, SortedSet, Span, Status, Whole};
pub use invariants::{INVARIANTS, Monitor};
pub use message::{Incarnation, Msg, Rumour, Standing, Timer};
use smallvec::SmallVec;

/// A member. All but `config` is volatile; the disk says how often it has come up.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Node {
    /// How it is set up.
    pub config: Arc<Config>,
    /// Its own incarnation.
    #[serde(default)]
    pub incarnation: Incarnation,
    /// What it knows of the others.
    #[serde(default)]
    pub members: SortedMap<NodeId, Known>,
    /// Of these, who is not alive.
    #[serde(default)]
    unwell: SortedSet<NodeId>,
    /// Whom it has news about, and how often it has told them.
    #[serde(default)]
    news: SortedMap<NodeId, u32>,
    /// Whom it has still to ask in this round; the next one is the last.
    #[serde(default)]
    round: Vec<NodeId>,
    /// What it has asked last.
    #[serde(default)]
    probe: Probe,
    /// How many times longer than usual it waits, less one.
    #[serde(default)]
    misses: u32,
    /// How many periods have gone since it has asked one of the dead.
    #[serde(default)]
    left_alone: u32,
    /// Ghost state for the invariants: the entries of `members` that the last handler changed; `None` if that is not known.
    #[serde(skip)]
    changed: Aside<Option<SmallVec<[NodeId; 4]>>>,
}

/// What a member knows of another one.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Known {
    /// The latest incarnation that it has heard of.
    pub incarnation: Incarnation,
    /// What it takes it for.
    pub standing: Standing,
    /// Who suspects it, as far as it matters.
    #[serde(default)]
    pub accusers: Vec<NodeId>,
    /// How many confirmations are enough when its timer goes off.
    #[serde(default)]
    enough: u32,
}

/// A question to a member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Probe {
    /// Its number.
    number: u32,
    /// Whom it went to, until there is an answer.
    unanswered: Option<NodeId>,
}

impl Protocol for Node {
    type Msg = Msg;
    type Timer = Timer;
    type Call = ();
    type Reply = ();
    type Disk = Whole<u32>;
    type Monitor = Monitor;

    fn on_start(&mut self, cx: &mut Cx<'_, Self>) {
        let lives = if self.config.breaks(Mutant::ForgetLives) { 1 } else { cx.boots().max(cx.disk().0 + 1) };
        cx.write(lives);
        *self.changed = None;
        self.incarnation = Incarnation(lives, 0);
        let first = Known { incarnation: Incarnation::FIRST, ..Known::default() };
        let others = self.config.members.iter().filter(|it| **it != cx.id);
        self.members = others.map(|it| (*it, first.clone())).collect();
        if lives > 1 || !self.config.members.contains(&cx.id) {
            self.news.insert(cx.id, 0);
        }
        self.begin_round(cx);
        let begun = self.round.len() as u32;
        self.round.truncate(1 + cx.choose(begun) as usize);
        self.begin_period(cx);
    }

    fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Msg) {
        *self.changed = Some(SmallVec::new());
        for rumour in msg.news() {
            self.hear(cx, *rumour);
        }
        match msg {
            Msg::Ping { number, .. } => {
                let news = self.tell(cx.id, from);
                cx.send(from, Msg::Ack { number, news });
            }
            Msg::PingReq { number, target, .. } => {
                let news = self.tell(cx.id, target);
                cx.send(target, Msg::PingFor { asker: from, number, news });
            }
            Msg::PingFor { asker, number, .. } => {
                let news = self.tell(cx.id, from);
                cx.send(from, Msg::AckFor { asker, number, news });
            }
            Msg::AckFor { asker, number, .. } => {
                let news = self.tell(cx.id, asker);
                cx.send(asker, Msg::Ack { number, news });
            }
            Msg::Ack { number, .. } => {
                if number == self.probe.number && self.probe.unanswered.take().is_some() {
                    cx.disarm(Timer::Help);
                    self.misses = self.misses.saturating_sub(1);
                }
            }
        }
    }

    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, timer: Timer) {
        *self.changed = Some(SmallVec::new());
        match timer {
            Timer::Period => {
                self.end_probe(cx);
                self.begin_period(cx);
            }
            Timer::Help => self.ask_for_help(cx),
            Timer::Suspicion(node) => self.on_suspicion(cx, node),
        }
    }

    fn status(&self, _: &Whole<u32>) -> Status {
        let dead = self.count(Standing::Dead);
        let facts = [
            ("alive", self.members.len() - self.unwell.len()),
            ("suspected", self.unwell.len() - dead),
            ("dead", dead),
            ("misses", self.misses as usize),
        ];
        facts.into_iter().map(|(name, it)| (name, (it as i64).into())).collect()
    }
}

impl Node {
    /// A member before its first start.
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
            changed: Aside(None),
        }
    }

    fn count(&self, standing: Standing) -> usize {
        self.unwell.iter().filter(|it| self.is(**it, standing)).count()
    }

    fn is(&self, node: NodeId, standing: Standing) -> bool {
        self.members.get(&node).is_some_and(|it| it.standing == standing)
    }

    /// All whom it does not take for dead.
    fn others(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.members.iter().filter(|(_, it)| it.standing != Standing::Dead).map(|(node, _)| *node)
    }

    /// As long as usual, or longer while it misses answers.
    fn patiently(&self, time: u64) -> Span {
        Span::exactly(time.saturating_mul(u64::from(self.misses) + 1))
    }

    /// Asks the next one, and now and then one of the dead.
    fn begin_period(&mut self, cx: &mut Cx<'_, Self>) {
        cx.arm(Timer::Period, self.patiently(self.config.period));
        self.ask_the_dead(cx);
        let Some(target) = self.next_target(cx) else { return };
        self.probe = Probe { number: self.probe.number.wrapping_add(1), unanswered: Some(target) };
        let news = self.tell(cx.id, target);
        cx.send(target, Msg::Ping { number: self.probe.number, news });
        cx.arm(Timer::Help, self.patiently(self.config.timeout));
    }

    fn next_target(&mut self, cx: &mut Cx<'_, Self>) -> Option<NodeId> {
        if self.config.targets == Targets::Random {
            let at = cx.choose((self.members.len() - self.count(Standing::Dead)) as u32) as usize;
            return self.others().nth(at);
        }
        for _ in 0..2 {
            while let Some(next) = self.round.pop() {
                if self.unwell.is_empty() || !self.is(next, Standing::Dead) {
                    return Some(next);
                }
            }
            self.begin_round(cx);
        }
        None
    }

    /// Puts all others in a new order.
    fn begin_round(&mut self, cx: &mut Cx<'_, Self>) {
        self.round = self.others().collect();
        shuffle(cx, &mut self.round, usize::MAX);
    }

    fn ask_for_help(&mut self, cx: &mut Cx<'_, Self>) {
        let Some(target) = self.probe.unanswered else { return };
        let mut helpers: Vec<NodeId> = self.others().filter(|it| *it != target).collect();
        shuffle(cx, &mut helpers, self.config.helpers as usize);
        helpers.truncate(self.config.helpers as usize);
        for helper in helpers {
            let news = self.tell(cx.id, helper);
            cx.send(helper, Msg::PingReq { number: self.probe.number, target, news });
        }
    }

    /// Who has not answered by now is suspected.
    fn end_probe(&mut self, cx: &mut Cx<'_, Self>) {
        let Some(target) = self.probe.unanswered.take() else { return };
        cx.note("no answer", target.0.into());
        self.misses = (self.misses + 1).min(self.config.patience);
        let Some(known) = self.members.get(&target).filter(|it| it.standing != Standing::Dead) else {
            return;
        };
        let (incarnation, standing) = (known.incarnation, Standing::Suspect);
        self.hear(cx, Rumour { about: target, incarnation, standing, by: cx.id });
    }

    fn ask_the_dead(&mut self, cx: &mut Cx<'_, Self>) {
        if self.unwell.is_empty() || self.config.breaks(Mutant::LeaveTheDead) {
            return;
        }
        self.left_alone += 1;
        if self.left_alone < self.config.revive {
            return;
        }
        let dead: Vec<NodeId> =
            self.unwell.iter().copied().filter(|it| self.is(*it, Standing::Dead)).collect();
        if !dead.is_empty() {
            self.left_alone = 0;
            let one = dead[cx.choose(dead.len() as u32) as usize];
            let news = self.tell(cx.id, one);
            // No number is 0 as long as somebody waits for it: the answer is the news that come with it.
            cx.send(one, Msg::Ping { number: 0, news });
        }
    }
}

/// Puts so many of the items first, each in turn any of those that are left.
fn shuffle(cx: &mut Cx<'_, Node>, items: &mut [NodeId], most: usize) {
    for at in 0..items.len().saturating_sub(1).min(most) {
        let other = at + cx.choose((items.len() - at) as u32) as usize;
        items.swap(at, other);
    }
}
