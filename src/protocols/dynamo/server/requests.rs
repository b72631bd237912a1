//! Request routing and timeouts: chooses the coordinator, and replaces nodes that do not respond.
//!
//! ```text
//!  Ask [on_request] --a write at an owner that can reach all nodes--> fast path [write_fast]
//!                   --this node is an owner, or among the first N reachable nodes--> [coordinate]
//!                   --otherwise--> Pass --> Passed [on_forwarded_response] --> Told
//!  timeout [on_timeout] --> the silent nodes are marked unreachable, and substitutes are contacted
//! ```
use std::borrow::Cow;

use distlab_components::answered::Memory;

use super::*;
use crate::dynamo::config::Hints;
use crate::dynamo::hints::hint_holders;
use crate::dynamo::message::{Answer, ClientRequest};
use crate::dynamo::ring::Ring;
use crate::dynamo::server::fast_writes::FastWrite;
use crate::dynamo::server::reads::PendingRead;
use crate::dynamo::server::writes::{PendingWrite, Placements};

/// A client request in progress on a server.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Request {
    /// The node that receives the response.
    pub asker: Requester,
    /// The client's request.
    pub ask: Arc<ClientRequest>,
    /// The server's role in the request, and its progress.
    pub work: Work,
    /// The nodes that have not responded yet.
    pub waits: Nodes,
}

/// The node that receives the response to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Requester {
    /// The client.
    Client,
    /// The member that forwarded the request, and its number for the request.
    Member(NodeId, u64),
}

impl Requester {
    /// Sends the response to this requester.
    #[inline]
    pub(super) fn respond(self, cx: &mut Cx<'_, Node>, ask: &ClientRequest, answer: Answer) {
        match self {
            Self::Client => {
                let Session { client, lane, seq } = ask.session;
                cx.send(client, Msg::Told { lane, seq, answer });
            }
            Self::Member(node, request) => cx.send(node, Msg::Passed { request, answer }),
        }
    }
}

/// A server's role in a request, with the state for that role.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Work {
    /// The server has forwarded the request to another member.
    Pass,
    /// The server coordinates a write.
    Write(Box<PendingWrite>),
    /// The server coordinates a read.
    Read(Box<PendingRead>),
    /// The server coordinates a write on the fast path.
    Copy(FastWrite),
}

impl Work {
    /// Returns the versions that are being written, if any.
    pub fn packet(&self) -> Option<&Packet> {
        match self {
            Self::Write(it) => Some(&it.packet),
            Self::Copy(it) => Some(&it.packet),
            Self::Pass | Self::Read(_) => None,
        }
    }
}

/// The placement of a key on one ring.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Placement {
    /// The ring.
    #[serde(with = "distlab_data::shared")]
    pub ring: Arc<Ring>,
    /// The key's partition.
    pub part: u32,
    /// The number of owners that take part in the request.
    pub n: u32,
}

impl Placement {
    /// Returns the placement of a key with at most `n` owners, or with all owners if `n` is 0.
    pub fn of(ring: &Arc<Ring>, place: &RingKey, n: u32) -> Self {
        Self { ring: ring.clone(), part: ring.part(place.hash) as u32, n: owner_count(ring, n) }
    }

    /// Returns the owners that take part.
    pub fn owners(&self) -> &[NodeId] {
        &self.ring.owners(self.part as usize)[..self.n as usize]
    }

    /// Returns the preference list: the owners, followed by all other members.
    pub fn order(&self) -> Vec<NodeId> {
        self.ring.order(self.part as usize)
    }

    /// Returns the shortest prefix of [`order`](Self::order) that has a reachable substitute for every owner,
    /// or else the whole list.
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

/// Returns the number of owners that take part in a request for `n` owners, where 0 means all.
fn owner_count(ring: &Ring, n: u32) -> u32 {
    let max = ring.n() as u32;
    if n == 0 { max } else { n.min(max) }
}

/// The nodes that a request contacts: the reachable owners, and pairs of a substitute and the owner that it
/// replaces.
#[derive(Clone, Debug, Default)]
pub(super) struct Involved {
    pub copies: Nodes,
    pub stands: Vec<(NodeId, NodeId)>,
}

impl Involved {
    /// Returns the owners and substitutes, without duplicates.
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
    pub(super) fn on_request(&mut self, cx: &mut Cx<'_, Node>, ask: Arc<ClientRequest>) {
        let is_lost = self.view().lost.contains(&cx.id);
        if is_lost || ask.made < self.view().made {
            cx.send(ask.session.client, Msg::Members(self.gossip.facts.clone()));
        }
        if !is_lost {
            self.accept(cx, Requester::Client, ask);
        }
    }

    /// Handles a request that another member has forwarded.
    pub(super) fn on_forwarded(
        &mut self,
        cx: &mut Cx<'_, Node>,
        from: NodeId,
        request: u64,
        ask: Arc<ClientRequest>,
    ) {
        self.accept(cx, Requester::Member(from, request), ask);
    }

    /// Starts a request, unless it is a duplicate of a write.
    fn accept(&mut self, cx: &mut Cx<'_, Node>, asker: Requester, ask: Arc<ClientRequest>) {
        if ask.what.writes() {
            let mut is_new = false;
            self.taken.once(0, &ask.session, Memory::All, || is_new = true);
            if !is_new {
                return;
            }
            if let Some(home) = self.fast_path_placement(cx.id, &ask) {
                return self.write_fast(cx, asker, ask, home);
            }
        }
        self.dispatch(cx, asker, ask);
    }

    /// Coordinates a request, or forwards it to the first reachable node of the preference list.
    fn dispatch(&mut self, cx: &mut Cx<'_, Node>, asker: Requester, ask: Arc<ClientRequest>) {
        let own = cx.id;
        let n = ask.quorum.n;
        let owns = |ring: &Arc<Ring>| {
            ring.owners(ring.part(ask.place.hash))[..owner_count(ring, n) as usize].contains(&own)
        };
        if self.view().writes().any(owns) {
            return self.coordinate(cx, asker, ask);
        }
        let home = Placement::of(self.view().reads(), &ask.place, n);
        let is_up = |node: &NodeId| *node == own || !self.down.has(*node) && !ask.skip.contains(node);
        let may_substitute =
            self.config.sloppy && self.config.hints != Hints::Off && self.view().ring.has(own);
        let order = if may_substitute { home.candidates(|it| is_up(&it)) } else { home.owners().to_vec() };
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
        self.await_responses(cx, self.count, request);
    }

    fn coordinate(&mut self, cx: &mut Cx<'_, Node>, asker: Requester, ask: Arc<ClientRequest>) {
        if ask.what.writes() { self.write(cx, asker, ask) } else { self.read(cx, asker, ask) }
    }

    /// Relays the coordinator's response to a forwarded request.
    pub(super) fn on_forwarded_response(&mut self, cx: &mut Cx<'_, Node>, request: u64, answer: Answer) {
        if let Some(it) = self.requests.remove(&request) {
            self.answer(cx, it.asker, &it.ask, answer);
            self.on_request_finished(cx);
        }
    }

    /// Resumes a membership change, which may have been waiting for the request that has just finished.
    pub(super) fn on_request_finished(&mut self, cx: &mut Cx<'_, Node>) {
        if self.view().next.is_some() {
            self.update_membership(cx);
        }
    }

    /// Sends the response to the requester.
    pub(super) fn answer(
        &self,
        cx: &mut Cx<'_, Node>,
        asker: Requester,
        ask: &ClientRequest,
        mut answer: Answer,
    ) {
        if let Answer::Unavailable { spread, .. } = &mut answer {
            // The write may have been executed by a node that timed out earlier, or by this node before a
            // crash.
            *spread |= self.unsure || !ask.skip.is_empty();
            let Session { client, lane, seq } = ask.session;
            let is_latest = || cx.disk().refused.get(&(client, lane)).is_none_or(|refused| *refused < seq);
            if !*spread && ask.what.writes() && is_latest() {
                cx.write(Write::Refusal((client, lane), Some(seq)));
            }
        }
        asker.respond(cx, ask, answer);
    }

    /// Returns the placement of the key on each ring that receives writes.
    pub(super) fn homes(&self, ask: &ClientRequest) -> Placements {
        let mut homes = Placements::new();
        for ring in self.view().writes() {
            homes.push(Placement::of(ring, &ask.place, ask.quorum.n));
        }
        homes
    }

    /// Returns the owners and substitutes to contact, according to this node's own failure detector. Nodes
    /// that only the client could not reach are included.
    pub(super) fn involved(&self, own: NodeId, homes: &[Placement]) -> Involved {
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
                found.stands.extend(hint_holders(self.config.hints, &order, owners.len(), own, is_up));
            }
        }
        found.stands.dedup();
        found
    }

    // -- timeouts ---------------------------------------------------------------------------------------

    /// Stores a request until all nodes have responded or timed out.
    pub(super) fn await_responses(&mut self, cx: &mut Cx<'_, Node>, number: u64, request: Request) {
        self.requests.add(number, request);
        cx.park(("request", number));
        if self.waits.is_none() {
            self.waits = Some(self.count);
            cx.serving_nothing().arm(Timer::Wait, Span::exactly(self.config.timeout)); // all requests share it
        }
    }

    /// Times out the requests that began before the timer was armed: marks their silent nodes unreachable,
    /// and contacts others.
    pub(super) fn on_timeout(&mut self, cx: &mut Cx<'_, Node>) {
        let Some(until) = self.waits.take() else { return };
        let late = || self.requests.select(|number| *number <= until);
        let silent: SortedSet<_> = late().flat_map(|it| &it.1.waits).copied().collect();
        let late: Vec<u64> = late().map(|it| *it.0).collect();
        silent.into_iter().for_each(|node| self.mark_unreachable(cx, node));
        for number in late {
            let Some(mut request) = self.requests.remove(&number) else { continue };
            let cx = &mut cx.serving([("request", number)], "retry");
            request.leave_fast_path();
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
        self.on_request_finished(cx);
    }
}
