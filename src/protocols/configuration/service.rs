//! The service: what it knows, and what it makes of that.
//!
//! Whatever happens is only noted down; then [`consider`](Service::consider) looks at everything that is known and does what
//! follows from it. So it does not matter in which order things become known, or how often.
use std::collections::VecDeque;
use std::sync::Arc;

use distlab_components::configuration::{Configuration, Member, Register};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Cx, NodeId, OpId, Part, Protocol, SortedMap, SortedSet, Status};

use super::config::{Arbiter, Config, Mutant, Scheme};
use super::disk::{Disk, Write};
use super::keeper::{Keeper, Kept};
use super::message::{Call, Msg, Reply, Timer, Told};
use crate::detector::{self, Standing};
use crate::raft;

/// The service. All but `config` is volatile: a new one needs nothing else.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Service {
    /// How it is set up.
    pub config: Arc<Config>,
    /// What it knows of crashes.
    #[serde(default)]
    pub detector: detector::Node,
    /// Members that are bound to the epoch that has begun, and how long their logs are.
    #[serde(default)]
    sealed: SortedMap<NodeId, u64>,
    /// Who wants to belong.
    #[serde(default)]
    knocking: SortedMap<NodeId, Knock>,
    /// Who has not answered the present question, or heard of the present configuration.
    #[serde(default)]
    unheard: SortedSet<NodeId>,
    /// Whether it waits for them.
    #[serde(default)]
    waiting: bool,
    /// Whether clients are to be told as soon as the leader is ready.
    #[serde(default)]
    untold: bool,
    /// Its part in keeping what was decided, where several do.
    #[serde(default)]
    keeper: Option<Keeper>,
    /// Who waits for a test-and-set while something is being kept.
    #[serde(default)]
    tests: VecDeque<Test>,
    /// The test-and-set that is being kept, whether it won, and what there is then.
    #[serde(default)]
    tested: Option<(Test, bool, u32)>,
}

/// A test-and-set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Test {
    from: NodeId,
    value: u32,
    op: Option<OpId>,
}

/// A node that wants to belong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Knock {
    incarnation: u32,
    /// The life in which its disk was blank.
    since: u32,
}

/// What follows from what is known.
enum Next {
    /// These must say first how far they are.
    Ask(Vec<Member>),
    /// These serve from now on, and these join.
    Decide(Vec<Member>, Vec<Member>),
}

const DETECTOR: Part<Service, detector::Node> = Part {
    msg: Msg::Detector,
    timer: Timer::Detector,
    reply: |()| Reply::Noted,
    disk: |disk| &mut disk.nothing,
    write: |()| Write::Nothing,
};

impl Service {
    /// A service before its first start.
    pub fn new(config: Arc<Config>) -> Self {
        Self {
            config,
            detector: detector::Node::default(),
            sealed: SortedMap::new(),
            knocking: SortedMap::new(),
            unheard: SortedSet::new(),
            waiting: false,
            untold: false,
            keeper: None,
            tests: VecDeque::new(),
            tested: None,
        }
    }

    /// Whether it is this node that decides, and nothing is being kept.
    fn speaks(&self) -> bool {
        self.keeper.as_ref().is_none_or(Keeper::speaks)
    }

    /// Whether it is this node that decides. If not, another one answers what all are asked: this one must never do that again.
    fn leads(&self) -> bool {
        self.keeper.as_ref().is_none_or(Keeper::leads)
    }

    /// Hands something to Raft, where that keeps what was decided.
    fn ask_raft(
        &mut self,
        cx: &mut Cx<'_, Self>,
        body: impl FnOnce(&mut raft::Node, &mut Cx<'_, raft::Node>),
    ) {
        if let Some(keeper) = &mut self.keeper {
            let kept = keeper.step(cx, body);
            self.on_kept(cx, kept);
        }
    }

    /// Raft has answered.
    fn on_kept(&mut self, cx: &mut Cx<'_, Self>, kept: Option<Kept>) {
        let speaks = self.speaks();
        self.detector.mute = !speaks && self.keeper.is_some();
        if !self.leads() {
            self.tests.clear();
        }
        match kept {
            None => {}
            Some(Kept::Stored(register)) => self.stored(cx, register),
            Some(Kept::Known(register)) => {
                // Another one spoke before it, or nobody yet.
                let register = register.unwrap_or_else(|| cx.disk().register.clone());
                cx.write(Write::Register(register.into()));
                self.begin_to_speak(cx);
            }
        }
    }

    /// It has come up, or speaks from now on: whoever spoke before may not have said everything.
    fn begin_to_speak(&mut self, cx: &mut Cx<'_, Self>) {
        (self.tested, self.untold) = (None, self.config.scheme != Scheme::Chain);
        self.sealed.clear();
        self.unheard.clear();
        let register = &cx.disk().register;
        // This node may have missed a restart that another one has handled: a request to join from before it is obsolete.
        for member in register.decided.members().filter(|it| it.incarnation > 1) {
            self.detector.end(member.node, member.incarnation - 1);
        }
        let known = self.config.servers.iter().copied().chain(cx.disk().left_out.iter().map(|it| it.node));
        let known: SortedSet<NodeId> = known.chain(register.decided.members().map(|it| it.node)).collect();
        if register.epoch > 1 && !register.is_changing() {
            self.unheard = register.decided.members().map(|it| it.node).collect();
            let others = known.iter().filter(|node| !self.unheard.contains(node));
            // In whichever life they are.
            let others = others.map(|&node| Member { node, incarnation: 0 }).collect();
            self.leave_out(cx, others);
            self.announce(cx);
        }
        for node in known {
            cx.lift(&DETECTOR, |cx| self.detector.watch(cx, node));
        }
        self.wait(cx);
        self.consider(cx);
        self.test_next(cx);
    }

    /// Sees to who has waited longest for a test-and-set.
    fn test_next(&mut self, cx: &mut Cx<'_, Self>) {
        if self.speaks()
            && let Some(test) = self.tests.pop_front()
        {
            self.on_test_and_set(cx, test);
        }
    }

    // --- what becomes known ------------------------------------------------------------------------------

    fn on_join(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, knock: Knock) {
        let member = Member { node: from, incarnation: knock.incarnation };
        if self.detector.standing(member) == Standing::Over {
            return; // it comes late
        }
        let earlier = Member { node: from, incarnation: knock.incarnation.saturating_sub(1) };
        if earlier.incarnation > 0 && self.detector.standing(earlier) != Standing::Over {
            cx.note("told of a return", from.0.into());
        }
        self.detector.end(from, earlier.incarnation);
        self.detector.acquit(from);
        cx.lift(&DETECTOR, |cx| self.detector.watch(cx, from));
        self.unheard.remove(&from);
        self.leave_out(cx, cx.disk().left_out.iter().filter(|it| it.node != from).copied().collect());
        if self.speaks() && cx.disk().register.decided.members().any(|it| it == member) {
            return self.announce_to(cx, from); // it does not know yet
        }
        self.knocking.insert(from, knock);
        self.consider(cx);
    }

    fn on_sealed(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, epoch: u32, length: u64) {
        let register = &cx.disk().register;
        if register.is_changing() && register.epoch == epoch {
            self.unheard.remove(&from);
            self.sealed.insert(from, length);
            self.consider(cx);
        }
    }

    fn on_ready(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, epoch: u32) {
        let register = &cx.disk().register;
        if register.is_changing() || register.decided.epoch != epoch {
            return;
        }
        self.unheard.remove(&from);
        if register.decided.position(from) == Some(0) && std::mem::take(&mut self.untold) {
            self.tell_clients(cx);
        }
    }

    fn on_complete(&mut self, cx: &mut Cx<'_, Self>, epoch: u32, node: NodeId) {
        let register = &cx.disk().register;
        let Configuration { epoch: present, serving, joining } = &register.decided;
        let Some(at) = joining.iter().position(|it| it.node == node) else { return };
        if register.is_changing() || *present != epoch || !self.speaks() {
            return; // it will be said again
        }
        let (mut serving, mut joining) = (serving.clone(), joining.clone());
        serving.push(joining.remove(at));
        self.decide(cx, serving, joining);
    }

    /// A member wants to go on in place of whoever leads.
    fn on_test_and_set(&mut self, cx: &mut Cx<'_, Self>, test: Test) {
        if !self.speaks() {
            return self.tests.extend(self.leads().then_some(test));
        }
        let mut register = cx.disk().register.clone();
        let leader = register.decided.serving.first().copied();
        let is_another = |it: &Member| it.node != test.from;
        let (won, value) = match self.config.arbiter {
            Arbiter::Flag => register.flag.test_and_set(test.value),
            _ => register.test_and_set(test.from, test.value),
        };
        if won && self.config.arbiter == Arbiter::Flag {
            // The notes stop here: nobody is bound, asked or levelled.
            let others = register.decided.serving.iter().filter(|it| Some(**it) != leader && is_another(it));
            let first = Member { node: test.from, incarnation: 1 };
            let serving = [first].into_iter().chain(others.copied()).collect();
            register.decide(serving, Vec::new());
        } else if let Some(leader) =
            leader.filter(|it| register.epoch > cx.disk().register.epoch && is_another(it))
        {
            self.detector.accuse(leader.node);
        }
        self.tested = Some((test, won, value));
        self.store(cx, register);
    }

    fn on_who(&mut self, cx: &mut Cx<'_, Self>, from: NodeId) {
        if !cx.disk().clients.contains(&from) {
            let clients = cx.disk().clients.iter().copied().chain([from]).collect();
            cx.write(Write::Clients(clients));
        }
        if cx.disk().register.decided.epoch > 1 && self.speaks() {
            self.announce_to(cx, from);
        }
    }

    // --- what follows from it ----------------------------------------------------------------------------

    /// Does what is to be done as things are.
    fn consider(&mut self, cx: &mut Cx<'_, Self>) {
        if self.config.arbiter != Arbiter::Epoch || !self.speaks() {
            return;
        }
        match self.next(&cx.disk().register) {
            None => {}
            Some(Next::Decide(serving, joining)) => self.decide(cx, serving, joining),
            Some(Next::Ask(_)) if !cx.disk().register.is_changing() => {
                let mut register = cx.disk().register.clone();
                register.begin();
                return self.store(cx, register);
            }
            Some(Next::Ask(asked)) => {
                for member in asked {
                    if self.unheard.insert(member.node) {
                        cx.send(member.node, Msg::Seal { epoch: cx.disk().register.epoch });
                    }
                }
            }
        }
        self.wait(cx);
    }

    fn next(&mut self, register: &Register) -> Option<Next> {
        let Configuration { serving, joining, .. } = &register.decided;
        let standing = |it: &Member| self.detector.standing(*it);
        let bound = serving.iter().any(|it| standing(it) == Standing::Suspected { bound: true });
        if bound && self.config.mutant != Some(Mutant::LeaseIgnored) {
            return None; // whoever would be left out may still act
        }
        let mut left: Vec<Member> =
            serving.iter().filter(|it| standing(it) == Standing::Up).copied().collect();
        if left.is_empty() {
            if let Some(back) = self.returned(register) {
                return Some(Next::Decide(vec![back], Vec::new()));
            }
            // A suspicion that would leave nobody is not acted on.
            left = serving.iter().filter(|it| standing(it) != Standing::Over).copied().collect();
            left.iter().for_each(|it| self.detector.acquit(it.node));
            if left.is_empty() {
                return None;
            }
        }
        let asked = self.config.scheme.asks(serving, &left);
        if !asked.is_empty() {
            let is_sealed = |it: &&Member| register.is_changing() && self.sealed.contains_key(&it.node);
            let silent: Vec<Member> = asked.iter().filter(|it| !is_sealed(it)).copied().collect();
            let enough = self.config.mutant == Some(Mutant::FirstLeads) && silent.len() < asked.len();
            if !silent.is_empty() && !enough {
                return Some(Next::Ask(silent));
            }
            left = self.order(left);
        }
        let new = self.knocking.iter().map(|(&node, it)| Member { node, incarnation: it.incarnation });
        // A node that did not speak has not heard who was let in.
        let new = new.filter(|it| !left.contains(it) && !joining.contains(it));
        let joining = joining.iter().copied().chain(new);
        let joining: Vec<Member> = joining.filter(|it| self.detector.standing(*it) == Standing::Up).collect();
        let changes = register.is_changing() || left != *serving || joining != register.decided.joining;
        changes.then_some(Next::Decide(left, joining))
    }

    /// Nobody is left of those who served. The first of them that returns with its disk has everything, and goes on; who did
    /// not serve last, or has lost its disk, never does.
    fn returned(&self, register: &Register) -> Option<Member> {
        let mutant = self.config.mutant;
        let has_all = |(node, knock): &(&NodeId, &Knock)| {
            let now = Member { node: **node, incarnation: knock.incarnation };
            let served = register.decided.serving.iter().find(|it| it.node == **node);
            match served {
                _ if self.detector.standing(now) != Standing::Up => false,
                Some(served) => knock.since <= served.incarnation || mutant == Some(Mutant::BlankReturns),
                None => mutant == Some(Mutant::OutsiderReturns),
            }
        };
        let (&node, knock) = self.knocking.iter().find(has_all)?;
        Some(Member { node, incarnation: knock.incarnation })
    }

    /// Where a leader is needed, whoever has the longest log leads.
    fn order(&self, mut left: Vec<Member>) -> Vec<Member> {
        if self.config.scheme == Scheme::Chain {
            return left;
        }
        let length = |it: &Member| self.sealed.get(&it.node).copied();
        let first = match self.config.mutant {
            Some(Mutant::FirstLeads) => left.iter().position(|it| length(it).is_some()),
            _ => (0..left.len()).rev().max_by_key(|at| length(&left[*at])),
        };
        let first = left.remove(first.unwrap_or(0));
        left.insert(0, first);
        left
    }

    fn decide(&mut self, cx: &mut Cx<'_, Self>, serving: Vec<Member>, joining: Vec<Member>) {
        let mut register = cx.disk().register.clone();
        if !register.is_changing() {
            self.sealed.clear(); // nobody was asked
        }
        register.decide(serving, joining);
        self.store(cx, register);
    }

    /// Keeps what was decided, before anybody hears of it.
    fn store(&mut self, cx: &mut Cx<'_, Self>, register: Register) {
        match &mut self.keeper {
            None => self.stored(cx, register),
            Some(keeper) => {
                let kept = keeper.keep(cx, register);
                self.on_kept(cx, kept);
            }
        }
    }

    /// What was decided is kept: now it is said.
    fn stored(&mut self, cx: &mut Cx<'_, Self>, register: Register) {
        let (before, now) = (cx.disk().register.clone(), register.clone());
        cx.write(Write::Register(register.into()));
        if now.decided.epoch > before.decided.epoch {
            self.say_who_belongs(cx, &before.decided, &now.decided);
        } else if now.epoch > before.epoch {
            // What members said of earlier epochs does not count.
            cx.note("epoch", now.epoch.into());
            self.sealed.clear();
            self.unheard.clear();
        }
        if let Some((Test { from, op, .. }, won, value)) = self.tested.take() {
            cx.send(from, Msg::Tested { won, value, op });
        }
        self.consider(cx);
        self.test_next(cx);
    }

    fn say_who_belongs(&mut self, cx: &mut Cx<'_, Self>, before: &Configuration, now: &Configuration) {
        cx.note("configuration", now.epoch.into());
        self.knocking.retain(|node, _| now.members().all(|it| it.node != *node));
        let stays = |it: &Member| now.members().any(|other| other.node == it.node);
        let left_out = cx.disk().left_out.iter().copied().chain(before.members());
        let left_out = left_out.filter(|it| !stays(it) && self.detector.standing(*it) != Standing::Over);
        self.leave_out(cx, left_out.collect());
        self.unheard = now.members().map(|it| it.node).collect();
        let new_leader = before.serving.first() != now.serving.first();
        self.announce(cx);
        // Of a chain, the servers tell the clients.
        self.untold = (self.untold || new_leader) && self.config.scheme != Scheme::Chain;
        if self.config.arbiter == Arbiter::Flag || !new_leader && self.config.scheme == Scheme::Active {
            self.tell_clients(cx);
        }
        self.wait(cx);
    }

    /// These do not belong any more, and may not know it: if they live, they will ask to join.
    fn leave_out(&mut self, cx: &mut Cx<'_, Self>, left_out: SortedSet<Member>) {
        if self.config.lease.is_some() {
            left_out.iter().for_each(|it| self.detector.accuse(it.node)); // no new lease until they join
        }
        if left_out != cx.disk().left_out {
            cx.write(Write::LeftOut(left_out));
        }
    }

    /// Tells everybody who may not know who belongs.
    fn announce(&self, cx: &mut Cx<'_, Self>) {
        if self.config.arbiter == Arbiter::Flag {
            return; // servers look after themselves
        }
        let left_out = cx.disk().left_out.iter().map(|it| it.node);
        let all: Vec<NodeId> = self.unheard.iter().copied().chain(left_out).collect();
        all.into_iter().for_each(|node| self.announce_to(cx, node));
    }

    fn announce_to(&self, cx: &mut Cx<'_, Self>, node: NodeId) {
        cx.send(node, Msg::Config(self.told(cx)));
    }

    fn told(&self, cx: &Cx<'_, Self>) -> Arc<Told> {
        let disk = cx.disk();
        let config = disk.register.decided.clone();
        let lengths = config.serving.iter().map(|it| self.sealed.get(&it.node).copied()).collect();
        Arc::new(Told { config, lengths, clients: disk.clients.clone() })
    }

    fn tell_clients(&self, cx: &mut Cx<'_, Self>) {
        let told = self.told(cx);
        for client in told.clients.iter() {
            cx.send(*client, Msg::Config(told.clone()));
        }
    }

    /// Sees to it that those who have not answered are asked again.
    fn wait(&mut self, cx: &mut Cx<'_, Self>) {
        let all_know = self.unheard.is_empty() && cx.disk().left_out.is_empty();
        if self.config.arbiter == Arbiter::Flag {
            return;
        }
        if !all_know && !std::mem::replace(&mut self.waiting, true) {
            cx.arm(Timer::Resend, self.config.retry);
        }
    }

    fn resend(&mut self, cx: &mut Cx<'_, Self>) {
        self.waiting = false;
        if !self.speaks() {
            return;
        }
        let Register { decided, epoch, .. } = cx.disk().register.clone();
        let is_over = |it: &Member| self.detector.standing(*it) == Standing::Over;
        self.unheard.retain(|node| !decided.members().any(|it| it.node == *node && is_over(&it)));
        self.leave_out(cx, cx.disk().left_out.iter().filter(|it| !is_over(it)).copied().collect());
        if epoch == decided.epoch {
            self.announce(cx);
        } else {
            self.unheard.iter().for_each(|node| cx.send(*node, Msg::Seal { epoch }));
        }
        self.wait(cx);
    }
}

impl Protocol for Service {
    type Msg = Msg;
    type Timer = Timer;
    type Call = Call;
    type Reply = Reply;
    type Disk = Disk;
    type Monitor = ();

    fn format(&self) -> Disk {
        Disk { register: Register::new(self.config.servers.iter().copied()), ..Disk::default() }
    }

    fn on_start(&mut self, cx: &mut Cx<'_, Self>) {
        let config = self.config.clone();
        self.detector = detector::Node::new(config.detector, config.lease);
        if !config.peers.is_empty() {
            self.detector.overlap = Keeper::OVERLAP;
        }
        if config.arbiter != Arbiter::Epoch {
            return;
        }
        if config.peers.is_empty() {
            return self.begin_to_speak(cx);
        }
        let mut keeper = Keeper::new(config.peers.clone());
        let kept = keeper.step(cx, |node, cx| node.on_start(cx));
        self.keeper = Some(keeper);
        self.on_kept(cx, kept);
    }

    fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: Msg) {
        match msg {
            Msg::Join { incarnation, since } => self.on_join(cx, from, Knock { incarnation, since }),
            Msg::Sealed { epoch, length } => self.on_sealed(cx, from, epoch, length),
            Msg::Ready { epoch } => self.on_ready(cx, from, epoch),
            Msg::Complete { epoch, node } => self.on_complete(cx, epoch, node),
            Msg::TestAndSet { value, op } => self.on_test_and_set(cx, Test { from, value, op }),
            Msg::Who => self.on_who(cx, from),
            Msg::Detector(msg) => {
                cx.lift(&DETECTOR, |cx| self.detector.on_message(cx, from, msg));
                self.consider(cx);
            }
            Msg::Raft(msg) => self.ask_raft(cx, |node, cx| node.on_message(cx, from, *msg)),
            Msg::Seal { .. } | Msg::Config(_) | Msg::Tested { .. } => cx.note("answer to the service", 0),
        }
    }

    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, timer: Timer) {
        match timer {
            Timer::Resend => self.resend(cx),
            Timer::Raft(timer) => self.ask_raft(cx, |node, cx| node.on_timer(cx, timer)),
            Timer::Detector(timer) => {
                if let detector::Timer::Silence(node) = timer {
                    cx.note("suspected", node.0.into());
                }
                cx.lift(&DETECTOR, |cx| self.detector.on_timer(cx, timer));
                self.consider(cx);
            }
        }
    }

    fn on_call(&mut self, cx: &mut Cx<'_, Self>, op: OpId, call: Call) {
        let Call::Suspect { node } = call;
        cx.note("suspected", node.0.into());
        self.detector.accuse(node);
        self.consider(cx);
        cx.reply(op, Reply::Noted);
    }

    fn on_down(&mut self, cx: &mut Cx<'_, Self>, node: NodeId, incarnation: u32) {
        cx.note("told of a crash", node.0.into());
        cx.lift(&DETECTOR, |cx| self.detector.on_down(cx, node, incarnation));
        self.consider(cx);
    }

    fn watches(&self) -> bool {
        self.config.detector.tells_lives_apart() && self.config.arbiter == Arbiter::Epoch
    }

    fn status(&self, disk: &Disk) -> Status {
        let Configuration { epoch, serving, joining } = &disk.register.decided;
        let names = |members: &[Member]| members.iter().map(|it| i64::from(it.node.0).into()).collect();
        vec![
            ("role", "configuration".into()),
            ("epoch", i64::from(*epoch).into()),
            ("serving", names(serving)),
            ("joining", names(joining)),
        ]
    }
}
