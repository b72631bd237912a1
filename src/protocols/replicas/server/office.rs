//! A server's place in the configuration, and how it comes to another one.
//!
//! Servers heed each other only within one epoch, so everybody begins it with a message upwards that says how far its log
//! goes. What was on its way is refused, and sent again; what comes from an epoch that a server does not know yet waits until
//! it does ([`Server::put_off`]).
//!
//! Whoever takes a place knows those below it: how far each is, and up to where everybody has everything. That moves on as
//! they acknowledge ([`Office::settle`]), in a star by the slowest, in a chain by what the tail has said.
use super::*;
use crate::replicas::config::Replicate;
use crate::replicas::shape::Place;
use crate::replicas::state::Snapshot;

/// How far a server sends ahead of what is settled; less where every entry is a state.
const WINDOW: u64 = 4_096;
const WINDOW_OF_STATES: u64 = 64;

/// A server's place, as long as the configuration lasts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Office {
    /// The configuration.
    pub told: Arc<Told>,
    /// Where it stands among those who serve; none: it joins.
    pub at: Option<usize>,
    /// Who hands requests on to it.
    pub above: Option<NodeId>,
    /// To whom it hands them on.
    pub below: Vec<Link>,
    /// Up to which number everybody below has everything.
    pub settled: u64,
    /// Of a tail that has stepped down: up to where it has answered.
    pub retired: Option<u64>,
    /// Of one who joins: whether it waits for the state.
    pub blank: bool,
}

/// Somebody to whom a server hands requests on.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Link {
    /// Who.
    pub member: Member,
    /// Whether it only joins.
    pub joins: bool,
    /// Up to which number it was sent everything.
    pub sent: u64,
    /// Up to which number it has everything; none: it has not said yet.
    pub stored: Option<u64>,
    /// Up to which number it, and everybody below it, has everything.
    pub acked: u64,
    /// Of one who joins: what it needs before it can serve. Nothing after that is settled without it.
    pub goal: Option<u64>,
    /// What it had acknowledged when somebody last looked whether it comes along.
    seen: u64,
}

impl Office {
    /// The configuration's epoch.
    pub fn epoch(&self) -> u32 {
        self.told.config.epoch
    }

    /// Whether it is the first of those who serve.
    pub fn is_first(&self) -> bool {
        self.at == Some(0)
    }

    /// Whether it is the last of those who serve.
    pub fn is_last(&self) -> bool {
        self.at.is_some_and(|at| at + 1 == self.told.config.serving.len())
    }

    /// What it is called.
    pub fn role(&self, scheme: Scheme) -> &'static str {
        match scheme {
            _ if self.at.is_none() => "joining",
            Scheme::PrimaryBackup if self.is_first() => "primary",
            Scheme::PrimaryBackup => "backup",
            Scheme::Chain if self.told.config.serving.len() == 1 => "head and tail",
            Scheme::Chain if self.is_first() => "head",
            Scheme::Chain if self.is_last() => "tail",
            Scheme::Chain => "middle",
            Scheme::Active if self.is_first() => "sequencer",
            Scheme::Active => "replica",
        }
    }

    /// Up to which number everybody below has everything, as far as they have said; `last`: what it has itself.
    #[inline]
    pub(super) fn settle(&self, scheme: Scheme, last: u64) -> u64 {
        match (scheme, self.at) {
            (Scheme::PrimaryBackup, Some(0)) => {
                let counts = self.below.iter().filter(|it| !it.joins || it.goal.is_some());
                counts.map(|it| it.stored.max(it.goal).unwrap_or(0)).min().unwrap_or(last).min(last)
            }
            (Scheme::PrimaryBackup | Scheme::Active, _) => last,
            (Scheme::Chain, None) => self.settled,
            (Scheme::Chain, Some(_)) => match self.below.first() {
                Some(next) if !next.joins => next.acked.min(last),
                _ => self.retired.unwrap_or(last),
            },
        }
    }
}

impl Link {
    /// What is known of somebody below: how long its log is, if the service has asked it, or what it said before.
    fn new((member, joins): (Member, bool), length: Option<u64>, known: Option<&Self>, settled: u64) -> Self {
        let stored = length.or_else(|| known.and_then(|it| it.stored));
        let acked = known.map_or(settled, |it| it.acked);
        Self { member, joins, sent: stored.unwrap_or(0), stored, acked, goal: None, seen: acked }
    }

    /// Of one who joins: whether it has all that may be settled without it.
    pub(super) fn is_complete(&self) -> bool {
        self.joins && self.goal.is_some_and(|goal| self.stored >= Some(goal))
    }
}

impl Server {
    /// The service, or a server for it, says who belongs.
    pub(super) fn on_config(&mut self, cx: &mut Cx<'_, Node>, told: Arc<Told>) {
        let epoch = told.config.epoch;
        if epoch < cx.disk().own().promise {
            return;
        }
        if self.office.as_ref().map(Office::epoch) != Some(epoch) {
            self.take_office(cx, told);
        } else {
            self.acknowledge(cx); // somebody has waited for it to say something
        }
        if self.office.is_some() && self.is_governed() {
            self.tell_service(cx, configuration::Msg::Ready { epoch });
        }
    }

    /// Acts by a configuration from now on.
    pub(super) fn take_office(&mut self, cx: &mut Cx<'_, Node>, told: Arc<Told>) {
        let scheme = self.config.scheme;
        let member = Member { node: cx.id, incarnation: cx.disk().own().incarnation };
        let place = Place::of(member, scheme, &told.config);
        if place.is_none() && self.breaks(Mutant::NoFencing) {
            return;
        }
        let epoch = told.config.epoch;
        self.promise(cx, epoch);
        let Some(place) = place else { return self.leave_office(cx) };
        if place.at.is_some() {
            cx.disarm(Timer::Join);
        }
        let before = self.office.take();
        // Who has missed a configuration knows nothing for certain: others may have left and begun anew.
        let in_step = before.as_ref().filter(|it| it.epoch() + 1 == epoch);
        let follows = |it: &Office| it.at.is_none() && !it.blank && it.above == place.above;
        // Of a backup's log nobody knows yet whether all others have it; what a chain has settled stays so.
        let stays = |it: &&Office| scheme == Scheme::Chain || it.is_first();
        let settled = before.as_ref().filter(stays).map_or(0, |it| it.settled);
        let is_ordered = scheme != Scheme::Active || self.config.ordered;
        let below = place.below.iter().filter(|(_, joins)| *joins || is_ordered);
        let below = below.map(|&it| self.link(cx, &told, in_step, it, settled)).collect();
        let office = Office {
            at: place.at,
            above: place.above,
            below,
            settled,
            retired: None,
            blank: place.at.is_none() && !in_step.is_some_and(follows),
            told: told.clone(),
        };
        cx.note(office.role(scheme), epoch.into());
        let next = |it: &Office| it.below.first().filter(|it| !it.joins).map(|it| it.member);
        let rank = |it: &Office| (it.is_first(), it.is_last(), next(it));
        let moved = place.at.is_some() && before.as_ref().is_none_or(|it| rank(it) != rank(&office));
        if scheme == Scheme::Chain && moved {
            for client in told.clients.iter() {
                cx.send(*client, Msg::Service(configuration::Msg::Config(told.clone())));
            }
        }
        self.office = Some(office);
        (self.ahead, self.early) = (None, SortedMap::new());
        self.advance(cx);
        self.hand_on(cx);
        if before.is_some() || place.at.is_none() {
            self.acknowledge(cx); // a first configuration begins with empty logs
        }
        for (from, msg) in std::mem::take(&mut self.later) {
            self.on_message(cx, from, msg);
        }
        self.ask_others_anew(cx);
    }

    /// What it knows of somebody below it.
    fn link(
        &self,
        cx: &Cx<'_, Node>,
        told: &Told,
        before: Option<&Office>,
        (member, joins): (Member, bool),
        settled: u64,
    ) -> Link {
        let at = told.config.serving.iter().position(|it| *it == member);
        let mut length = at.and_then(|at| told.lengths.get(at).copied().flatten());
        if length.is_some() && self.breaks(Mutant::ForgetSent) {
            length = Some(cx.disk().own().log.last());
        }
        // One who joins may have been given another state since.
        let known = before.filter(|_| !joins).and_then(|it| it.below.iter().find(|it| it.member == member));
        Link::new((member, joins), length, known, settled)
    }

    /// It does not belong: another one has taken its place, or it was never there.
    fn leave_office(&mut self, cx: &mut Cx<'_, Node>) {
        if self.office.take().is_some() {
            cx.note("left out", 0);
            self.waiting.clear();
            self.later.clear();
            self.ask_to_join(cx);
        }
    }

    /// It is bound to an epoch that begins: it stands still until it knows who belongs to it.
    pub(super) fn on_seal(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, epoch: u32) {
        let Some(office) = &self.office else { return };
        if epoch >= cx.disk().own().promise && epoch > office.epoch() {
            self.promise(cx, epoch);
            let length = cx.disk().own().log.last();
            cx.send(from, Msg::Service(configuration::Msg::Sealed { epoch, length }));
        }
    }

    /// Obeys nobody of an earlier epoch any more.
    fn promise(&self, cx: &mut Cx<'_, Node>, epoch: u32) {
        if epoch > cx.disk().own().promise {
            cx.write(Write::Promise(epoch));
        }
    }

    /// Whether what servers say to each other in an epoch is for it now.
    #[inline]
    pub(super) fn heeds(&self, cx: &Cx<'_, Node>, epoch: u32) -> bool {
        let is_present = self.office.as_ref().is_some_and(|it| it.epoch() == epoch);
        is_present && cx.disk().own().promise == epoch || self.breaks(Mutant::NoFencing)
    }

    /// Keeps what is said in an epoch of which it does not know yet who belongs to it; earlier ones are over.
    pub(super) fn put_off(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, epoch: u32, msg: Msg) {
        let is_to_come = self.office.as_ref().is_some_and(|it| epoch > it.epoch());
        if !is_to_come || epoch < cx.disk().own().promise {
            return cx.remark("refused", epoch.into());
        }
        self.later.retain(|it| it.1.epoch() >= Some(epoch));
        if (self.later.len() as u64) < WINDOW && !self.later.contains(&(from, msg.clone())) {
            self.later.push((from, msg)); // who hears nothing will say it again
        }
    }

    /// How far it sends ahead of what is settled.
    pub(super) fn window(&self) -> u64 {
        if self.config.replicate == Replicate::State { WINDOW_OF_STATES } else { WINDOW }
    }

    /// Sends each downstream server the entries that it has not been sent yet.
    pub(super) fn hand_on(&mut self, cx: &mut Cx<'_, Node>) {
        let Some(office) = self.office.as_ref().filter(|it| !it.below.is_empty()) else { return };
        let last = cx.disk().own().log.last();
        for at in 0..office.below.len() {
            let lacks = |office: &Office| office.below[at].sent < last;
            if self.config.scheme == Scheme::Active || self.office.as_ref().is_some_and(lacks) {
                self.hand_on_to(cx, at);
            }
        }
        self.mind_others(cx);
    }

    fn hand_on_to(&mut self, cx: &mut Cx<'_, Node>, at: usize) {
        let window = self.window();
        let Some(office) = &mut self.office else { return };
        let (epoch, settled, scheme) = (office.epoch(), office.settled, self.config.scheme);
        let log = &cx.disk().own().log;
        let (last, begins) = (log.last(), log.before());
        let link = &mut office.below[at];
        if link.stored.is_none() {
            return; // it will say how far it is
        }
        if link.sent < begins {
            return self.hand_over_state(cx, at);
        }
        // Nobody who serves is ahead of another by more: so the logs of all reach back far enough for whoever leads next.
        let until = last.min(if link.joins { link.acked } else { settled } + window);
        while link.sent < until {
            let index = link.sent + 1;
            let Some(command) = cx.disk().own().log.get(index).cloned() else { break };
            let forward = Msg::Forward { epoch, index, command };
            // A primary's own disk may write at the same time: it answers only when that is done, too. Of a chain nobody
            // would wait for it.
            match scheme {
                Scheme::Chain => cx.send(link.member.node, forward),
                _ => cx.send_at_once(link.member.node, forward),
            }
            link.sent = index;
        }
        if scheme == Scheme::Active && !link.joins {
            // Nobody acknowledges: who misses something says so.
            (link.stored, link.acked) = (Some(link.sent), link.sent);
        }
    }

    /// Sends its copy of the state to one who joins, or has fallen so far behind that the log does not help.
    pub(super) fn hand_over_state(&mut self, cx: &mut Cx<'_, Node>, at: usize) {
        if !self.is_levelled() {
            return; // it will be asked again
        }
        let snapshot = Arc::new(Snapshot { index: self.applied, replica: self.replica.clone() });
        let Some(office) = &mut self.office else { return };
        let (epoch, link) = (office.epoch(), &mut office.below[at]);
        let node = link.member.node;
        cx.send(node, Msg::State { epoch, snapshot });
        link.sent = link.sent.max(self.applied);
        if self.breaks(Mutant::JoinAtOnce) {
            self.tell_service(cx, configuration::Msg::Complete { epoch, node });
        }
    }

    /// Whether everything that its copy has seen is settled: of a new primary's, others may not have all.
    pub(super) fn is_levelled(&self) -> bool {
        self.office.as_ref().is_some_and(|it| it.settled >= self.applied)
            || self.breaks(Mutant::AnswerUnlevelled)
    }

    /// Sees to it that what was not acknowledged is sent again, and what is missing asked for.
    #[inline]
    pub(super) fn mind_others(&mut self, cx: &mut Cx<'_, Node>) {
        if !self.resends {
            self.begin_to_mind(cx);
        }
    }

    fn begin_to_mind(&mut self, cx: &mut Cx<'_, Node>) {
        if self.lacks_something() {
            self.resends = true;
            let below = self.office.iter_mut().flat_map(|it| &mut it.below);
            below.for_each(|it| it.seen = it.acked);
            cx.arm(Timer::Resend, self.config.retry);
        }
    }

    fn lacks_something(&self) -> bool {
        let lacks = |it: &Link| it.joins || it.stored.is_none() || it.sent > it.acked;
        !self.early.is_empty() || self.office.as_ref().is_some_and(|it| it.below.iter().any(lacks))
    }

    /// Somebody has not answered for long.
    pub(super) fn resend(&mut self, cx: &mut Cx<'_, Node>) {
        self.resends = false;
        let Some(office) = &mut self.office else { return };
        for link in office.below.iter_mut().filter(|it| it.seen == it.acked) {
            if link.stored.is_none() || link.sent > link.acked {
                // Perhaps it does not know that it is below; if it does, it says how far it is.
                let told = office.told.clone();
                cx.send(link.member.node, Msg::Service(configuration::Msg::Config(told)));
            }
            link.sent = link.stored.unwrap_or(link.sent);
        }
        if !self.early.is_empty() {
            self.acknowledge(cx);
        }
        self.say_who_has_joined(cx);
        self.hand_on(cx);
    }
}
