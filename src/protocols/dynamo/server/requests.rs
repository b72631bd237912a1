//! Requests: who coordinates them, and who is passed over because it does not answer.
//!
//! ```text
//!  Ask [on_ask] --a write to an owner that can reach all others--> copied [copy]
//!               --it is an owner, or among the first N that can be reached--> coordinated [coordinate]
//!               --another one is--> Pass --> Passed [on_passed] --> Told
//!  some do not answer [look_who_is_silent] --> they are passed over, and others asked in their place
//! ```
use std::borrow::Cow;

use distlab_components::answered::{Memory, Session};

use super::*;
use crate::dynamo::config::Hints;
use crate::dynamo::hints::stand_ins;
use crate::dynamo::message::{Answer, Ask};
use crate::dynamo::ring::Ring;
use crate::dynamo::server::copying::Copying;
use crate::dynamo::server::reads::Reading;
use crate::dynamo::server::writes::{Homes, Writing};

/// Something that a server does for a client.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Request {
    /// Who is told what comes of it.
    pub asker: Asker,
    /// What is wanted.
    pub ask: Arc<Ask>,
    /// How far it is.
    pub work: Work,
    /// Who has not answered yet.
    pub waits: Nodes,
}

/// Who is told what comes of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Asker {
    /// The client.
    Client,
    /// A member that has handed it on, by its number for it.
    Member(NodeId, u64),
}

impl Asker {
    /// Tells it what has come of a request.
    #[inline]
    pub(super) fn tell(self, cx: &mut Cx<'_, Node>, ask: &Ask, answer: Answer) {
        match self {
            Self::Client => {
                let Session { client, lane, seq } = ask.session;
                cx.send(client, Msg::Told { lane, seq, answer });
            }
            Self::Member(node, request) => cx.send(node, Msg::Passed { request, answer }),
        }
    }
}

/// How far a request is.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Work {
    /// Another member coordinates it.
    Pass,
    /// A write that it coordinates.
    Write(Box<Writing>),
    /// A read that it coordinates.
    Read(Box<Reading>),
    /// A write that it coordinates, as long as all is well.
    Copy(Copying),
}

impl Work {
    /// What is written, if anything is.
    pub fn packet(&self) -> Option<&Packet> {
        match self {
            Self::Write(it) => Some(&it.packet),
            Self::Copy(it) => Some(&it.packet),
            Self::Pass | Self::Read(_) => None,
        }
    }
}

/// Where a key belongs by a ring.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Home {
    /// The ring.
    #[serde(with = "distlab_data::shared")]
    pub ring: Arc<Ring>,
    /// The part.
    pub part: u32,
    /// How many owners count.
    pub n: u32,
}

impl Home {
    /// Where a place belongs, if so many owners take part; 0: all.
    pub fn of(ring: &Arc<Ring>, place: &Place, n: u32) -> Self {
        Self { ring: ring.clone(), part: ring.part(place.hash) as u32, n: taking_part(ring, n) }
    }

    /// Its owners.
    pub fn owners(&self) -> &[NodeId] {
        &self.ring.owners(self.part as usize)[..self.n as usize]
    }

    /// Its owners, and after them all others.
    pub fn order(&self) -> Vec<NodeId> {
        self.ring.order(self.part as usize)
    }

    /// Returns the prefix of [`order`](Self::order) that has a reachable stand-in for every owner, or all of it.
    fn candidates(&self, is_up: impl Fn(NodeId) -> bool) -> Vec<NodeId> {
        let mut order = self.ring.preference(self.part as usize);
        let mut found: Vec<NodeId> = order.by_ref().take(self.n as usize).collect();
        let mut wanted = self.n;
        while wanted > 0
            && let Some(node) = order.next()
        {
            found.push(node);
            wanted -= u32::from(is_up(node));
        }
        found
    }
}

/// How many owners take part in what asks for so many; 0: all.
fn taking_part(ring: &Ring, n: u32) -> u32 {
    let most = ring.n() as u32;
    if n == 0 { most } else { n.min(most) }
}

/// Whom a request is about to involve: who gets or has a copy, and who stands in for whom.
#[derive(Clone, Debug, Default)]
pub(super) struct Involved {
    pub copies: Nodes,
    pub stands: Vec<(NodeId, NodeId)>,
}

impl Involved {
    /// All of them, each once.
    pub fn all(&self) -> Cow<'_, [NodeId]> {
        if self.stands.is_empty() {
            return Cow::Borrowed(&self.copies);
        }
        let mut all = self.copies.to_vec();
        for (holder, _) in &self.stands {
            if !all.contains(holder) {
                all.push(*holder);
            }
        }
        Cow::Owned(all)
    }
}

impl Server {
    pub(super) fn on_ask(&mut self, cx: &mut Cx<'_, Node>, ask: Arc<Ask>) {
        let is_lost = self.view().lost.contains(&cx.id);
        if is_lost || ask.made < self.view().made {
            cx.send(ask.session.client, Msg::Members(self.gossip.facts.clone()));
        }
        if !is_lost {
            self.take(cx, Asker::Client, ask);
        }
    }

    /// Another member hands a request on.
    pub(super) fn on_pass(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, request: u64, ask: Arc<Ask>) {
        self.take(cx, Asker::Member(from, request), ask);
    }

    /// Takes a request, but no write twice.
    fn take(&mut self, cx: &mut Cx<'_, Node>, asker: Asker, ask: Arc<Ask>) {
        if ask.what.writes() {
            let mut is_new = false;
            self.taken.once(0, &ask.session, Memory::All, || is_new = true);
            if !is_new {
                return;
            }
            if let Some(home) = self.calm_home(cx.id, &ask) {
                return self.copy(cx, asker, ask, home);
            }
        }
        self.dispatch(cx, asker, ask);
    }

    /// Coordinates a request, or hands it on to one who should.
    fn dispatch(&mut self, cx: &mut Cx<'_, Node>, asker: Asker, ask: Arc<Ask>) {
        let own = cx.id;
        let n = ask.quorum.n;
        let owns = |ring: &Arc<Ring>| {
            ring.owners(ring.part(ask.place.hash))[..taking_part(ring, n) as usize].contains(&own)
        };
        if self.view().writes().any(owns) {
            return self.coordinate(cx, asker, ask);
        }
        let home = Home::of(self.view().reads(), &ask.place, n);
        let is_up = |node: &NodeId| *node == own || !self.down.has(*node) && !ask.skip.contains(node);
        let stands_in = self.config.sloppy && self.config.hints != Hints::Off && self.view().ring.has(own);
        let order = if stands_in { home.candidates(|it| is_up(&it)) } else { home.owners().to_vec() };
        let mut reachable = order.into_iter().filter(is_up).take(home.n as usize);
        let Some(first) = reachable.next() else {
            return self.answer(cx, asker, &ask, Answer::Unavailable { reached: 0, spread: false });
        };
        if first == own || reachable.any(|it| it == own) {
            return self.coordinate(cx, asker, ask);
        }
        self.count += 1;
        cx.send(first, Msg::Pass { request: self.count, ask: ask.clone() });
        let request = Request { asker, ask, work: Work::Pass, waits: Nodes::from_elem(first, 1) };
        self.keep(cx, self.count, request);
    }

    fn coordinate(&mut self, cx: &mut Cx<'_, Node>, asker: Asker, ask: Arc<Ask>) {
        if ask.what.writes() { self.write(cx, asker, ask) } else { self.read(cx, asker, ask) }
    }

    /// The one who coordinates it has an answer.
    pub(super) fn on_passed(&mut self, cx: &mut Cx<'_, Node>, request: u64, answer: Answer) {
        if let Some(it) = self.requests.remove(&request) {
            self.answer(cx, it.asker, &it.ask, answer);
            self.one_less(cx);
        }
    }

    /// A request is over: perhaps it was the last one by an old ring.
    pub(super) fn one_less(&mut self, cx: &mut Cx<'_, Node>) {
        if self.view().next.is_some() {
            self.come_to_know(cx);
        }
    }

    /// Tells whoever has asked.
    pub(super) fn answer(&self, cx: &mut Cx<'_, Node>, asker: Asker, ask: &Ask, mut answer: Answer) {
        if let Answer::Unavailable { spread, .. } = &mut answer {
            // Whoever was asked before may have done it, and be silent since; or this node, and has forgotten it.
            *spread |= self.unsure || !ask.skip.is_empty();
        }
        asker.tell(cx, ask, answer);
    }

    /// Where a write belongs.
    pub(super) fn homes(&self, ask: &Ask) -> Homes {
        let mut homes = Homes::new();
        for ring in self.view().writes() {
            homes.push(Home::of(ring, &ask.place, ask.quorum.n));
        }
        homes
    }

    /// Whom a request for a key involves, as far as this node can reach them. Whom the client cannot reach, it tries itself.
    pub(super) fn involved(&self, own: NodeId, homes: &[Home]) -> Involved {
        let is_up = |node: NodeId| node == own || !self.down.has(node);
        let mut found = Involved::default();
        for home in homes {
            let owners = home.owners();
            for owner in owners.iter().copied().filter(|it| is_up(*it)) {
                if homes.len() == 1 || !found.copies.contains(&owner) {
                    found.copies.push(owner);
                }
            }
            if !owners.iter().all(|it| is_up(*it)) {
                let order = home.candidates(is_up);
                found.stands.extend(stand_ins(self.config.hints, &order, owners.len(), own, is_up));
            }
        }
        found.stands.dedup();
        found
    }

    // -- waiting ----------------------------------------------------------------------------------------

    /// Keeps a request until everybody has answered, or has not for too long.
    pub(super) fn keep(&mut self, cx: &mut Cx<'_, Node>, number: u64, request: Request) {
        self.requests.add(number, request);
        if self.waits.is_none() {
            self.waits = Some(self.count);
            cx.arm(Timer::Wait, Span::exactly(self.config.timeout));
        }
    }

    /// Those who have not answered what was asked before the timer was set are passed over.
    pub(super) fn look_who_is_silent(&mut self, cx: &mut Cx<'_, Node>) {
        let Some(until) = self.waits.take() else { return };
        let late = || self.requests.select(|number| *number <= until);
        let silent: SortedSet<_> = late().flat_map(|it| &it.1.waits).copied().collect();
        let late: Vec<u64> = late().map(|it| *it.0).collect();
        silent.into_iter().for_each(|node| self.pass_over(cx, node));
        for number in late {
            let Some(mut request) = self.requests.remove(&number) else { continue };
            request.note_all();
            let silent = std::mem::take(&mut request.waits);
            match request.work {
                Work::Pass => {
                    Arc::make_mut(&mut request.ask).skip.extend(silent);
                    self.dispatch(cx, request.asker, request.ask);
                }
                Work::Write(_) | Work::Copy(_) => self.write_to_others(cx, number, request),
                Work::Read(_) => self.read_from_others(cx, number, request),
            }
        }
        if !self.requests.is_empty() && self.waits.is_none() {
            self.waits = Some(self.count);
            cx.arm(Timer::Wait, Span::exactly(self.config.timeout));
        }
        self.one_less(cx);
    }
}
