//! Writes: the coordinator creates a version, sends it to all owners, and acknowledges it when W nodes have
//! stored it.
//!
//! During a membership change the version goes to the owners in both rings, and needs a quorum in each. In a
//! sloppy quorum a substitute counts in place of an owner, but no node counts twice.
use std::borrow::Cow;

use distlab_components::versions::{Rule, Stamp, Version};
use distlab_sim::{Ghost, Hashed};
use smallvec::SmallVec;

use super::fast_writes::acknowledged;
use super::requests::Involved;
use super::*;
use crate::dynamo::config::Quorum;
use crate::dynamo::message::{Answer, ClientRequest};

/// The placements of a key: one, or two during a membership change.
pub type Placements = SmallVec<[Placement; 1]>;

/// A write that the server coordinates.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct PendingWrite {
    /// The key and the versions to store.
    pub packet: Arc<Hashed<Packet>>,
    /// The placement of the key on each ring.
    pub homes: Placements,
    /// The owners to which the write was sent.
    pub copies: Nodes,
    /// The hints that were sent, as pairs of a substitute and the owner that it replaces.
    pub stands: Vec<(NodeId, NodeId)>,
    /// The nodes that have stored the write.
    pub stored: Nodes,
    /// The response for the client, or `None` once it has been sent.
    pub answer: Option<Answer>,
}

/// The rule that decides whether a set of nodes is a write quorum.
#[derive(Clone, Copy)]
pub(super) struct QuorumRule {
    quorum: Quorum,
    /// Whether substitutes count toward W.
    sloppy: bool,
    /// Whether a node with both a replica and a hint counts twice. Only a mutant sets this.
    twice: bool,
}

impl QuorumRule {
    /// Returns `true` if the nodes in `stored` form a write quorum on every ring.
    pub(super) fn is_enough(
        self,
        homes: &[Placement],
        stands: &[(NodeId, NodeId)],
        stored: &[NodeId],
    ) -> bool {
        let Self { quorum, sloppy, twice } = self;
        if stored.len() < quorum.w as usize && !twice {
            return false;
        }
        homes.iter().all(|home| {
            let owners = home.owners();
            let owns = |node: &&NodeId| owners.contains(node);
            let primaries = stored.iter().filter(owns).count();
            if stands.is_empty() {
                return primaries >= quorum.w.max(quorum.pw) as usize;
            }
            // A substitute does not count if its owner has the write too, because it will drop its hint.
            let missing = |owner: &NodeId| owners.contains(owner) && !stored.contains(owner);
            let stands = |node: &&NodeId| {
                sloppy && stands.iter().any(|(holder, owner)| holder == *node && missing(owner))
            };
            let all = stored.iter().filter(|it| owns(it) || stands(it)).count();
            let again = if twice { stored.iter().filter(|it| owns(it) && stands(it)).count() } else { 0 };
            all + again >= quorum.w as usize && primaries >= quorum.pw as usize
        })
    }
}

impl Server {
    /// Coordinates a write.
    pub(super) fn write(&mut self, cx: &mut Cx<'_, Node>, asker: Requester, ask: Arc<ClientRequest>) {
        let homes = self.homes(&ask);
        let mut involved = self.involved(cx.id, &homes);
        if !involved.all().contains(&cx.id) {
            // The node that issues a dot must store it, so the coordinator keeps a hint.
            let owner = homes[0].owners().iter().find(|it| !involved.copies.contains(it)).copied();
            involved.stands.push((cx.id, owner.unwrap_or(homes[0].owners()[0])));
        }
        if !self.quorum_rule(&ask).is_enough(&homes, &involved.stands, &involved.all()) {
            return self.answer(cx, asker, &ask, Answer::Unavailable { reached: 0, spread: false });
        }
        let (packet, answer) = self.prepare_write(cx, &ask);
        let (copies, stands, stored) = Default::default();
        let writing = PendingWrite { packet, homes, copies, stands, stored, answer: Some(answer) };
        self.start_write(cx, asker, ask, writing, involved);
    }

    /// Assigns a dot (a write ID) to a write, unless it already has one. Returns the versions to store and
    /// the response for the client.
    pub(super) fn prepare_write(
        &self,
        cx: &Cx<'_, Node>,
        ask: &ClientRequest,
    ) -> (Arc<Hashed<Packet>>, Answer) {
        let disk = cx.disk();
        let held = [disk.record(&ask.place), disk.hints.get(&ask.place).map(|it| &it.record)];
        let has_seen =
            |request: &Dot| held.iter().any(|it| it.is_some_and(|it| it.siblings.has_seen(*request)));
        let (dot, stamp, siblings, made) = match ask.request().filter(has_seen) {
            Some(request) => {
                let (dot, stamp, siblings) = self.existing_version(held, request, ask);
                (dot, stamp, siblings, None)
            }
            None => {
                let version = self.version(cx, held, ask);
                let made = Some(version.clone());
                (version.dot, version.stamp.clone(), version.into(), made)
            }
        };
        (Packet::to_store(ask.place.clone(), siblings), Answer::Put { dot, stamp, made: Ghost(made) })
    }

    /// Returns the existing dot, stamp and versions for a duplicate or late write. It must not get a second
    /// dot on this node, because a version must never have seen a write with a higher count from the same
    /// node.
    fn existing_version(
        &self,
        held: [Option<&Record>; 2],
        request: Dot,
        ask: &ClientRequest,
    ) -> (Dot, Stamp, Siblings) {
        let held = merge_records(held);
        if let Some(it) = held.versions().iter().find(|it| it.request == Some(request)) {
            return (it.dot, it.stamp.clone(), it.clone().into());
        }
        // The write has been superseded since, and its dot is no longer known.
        let stamp = match self.config.versions {
            Rule::Vector { .. } => Stamp::Clock(Arc::new(ask.what.context().clock.clone())),
            _ => Stamp::Seen,
        };
        (request, stamp, held)
    }

    /// Creates the version for a new write, with the next dot of this node.
    fn version(&self, cx: &Cx<'_, Node>, held: [Option<&Record>; 2], ask: &ClientRequest) -> Arc<Version> {
        let (disk, [copy, hint], seen) = (cx.disk(), held, ask.what.seen());
        let actor = disk.actor(cx.id, copy.or(hint).map_or(disk.turn, |it| it.turn));
        let issued = copy.map_or(0, |it| it.last(actor)).max(hint.map_or(0, |it| it.last(actor)));
        let dot = Dot { actor, count: issued.max(seen.last(actor)).saturating_add(1) };
        if self.config.versions != Rule::Dotted || self.breaks(Mutant::OneClock) {
            return Arc::new(self.stamped(cx, held, ask, dot));
        }
        let value = ask.what.value().cloned();
        Arc::new(Version::new(dot, value, seen, Stamp::Seen, ask.request()))
    }

    /// Creates a version with a vector clock or a timestamp, or with the wrong context of
    /// [`Mutant::OneClock`].
    fn stamped(
        &self,
        cx: &Cx<'_, Node>,
        held: [Option<&Record>; 2],
        ask: &ClientRequest,
        dot: Dot,
    ) -> Version {
        let rule = self.config.versions;
        let now = if rule == Rule::Timestamp { cx.now() } else { 0 };
        let context = if self.breaks(Mutant::OneClock) {
            Cow::Owned(merge_records(held).context())
        } else {
            ask.what.context()
        };
        rule.named(dot, &context, ask.what.value().cloned(), now).with_request(ask.request())
    }

    /// Registers a write request, and sends it to all involved nodes.
    pub(super) fn start_write(
        &mut self,
        cx: &mut Cx<'_, Node>,
        asker: Requester,
        ask: Arc<ClientRequest>,
        writing: PendingWrite,
        involved: Involved,
    ) {
        self.count += 1;
        let request = Request { asker, ask, work: Work::Write(Box::new(writing)), waits: Nodes::new() };
        self.continue_write(cx, self.count, request, involved);
    }

    fn continue_write(
        &mut self,
        cx: &mut Cx<'_, Node>,
        number: u64,
        mut request: Request,
        involved: Involved,
    ) {
        let Request { work: Work::Write(writing), waits, .. } = &mut request else { return };
        self.send_write(cx, number, waits, writing, involved);
        self.advance_write(cx, number, request);
    }

    /// Sends the write to each involved node that has not been sent it yet, or that substitutes for
    /// additional owners.
    fn send_write(
        &mut self,
        cx: &mut Cx<'_, Node>,
        number: u64,
        waits: &mut Nodes,
        writing: &mut PendingWrite,
        involved: Involved,
    ) {
        // Store locally first: the dot must be durable before it is sent, or it could be reissued after a
        // crash.
        let (all, own) = (involved.all(), cx.id);
        for &node in all.iter().filter(|it| **it == own).chain(all.iter().filter(|it| **it != own)) {
            let copy = involved.copies.contains(&node);
            let owners: Vec<NodeId> =
                involved.stands.iter().filter(|it| it.0 == node).map(|it| it.1).collect();
            let known = |owner: &NodeId| writing.stands.contains(&(node, *owner));
            if (!copy || writing.copies.contains(&node)) && owners.iter().all(known) {
                continue;
            }
            if node == cx.id {
                if copy {
                    self.store(cx, &writing.packet);
                }
                let took = owners.is_empty() || self.keep_hint(cx, &writing.packet, &owners);
                if !(copy || took) {
                    // The node has issued a dot that is not recorded on its disk.
                    self.advance_epoch(cx, cx.disk().turn);
                    self.move_to_current_epoch(cx, &writing.packet.place);
                } else if !writing.stored.contains(&node) {
                    writing.stored.push(node);
                }
            } else {
                let hints = (!owners.is_empty()).then(|| owners.clone().into());
                cx.send(node, Msg::Store { request: number, packet: writing.packet.clone(), copy, hints });
                if !waits.contains(&node) {
                    waits.push(node);
                }
            }
            if copy && !writing.copies.contains(&node) {
                writing.copies.push(node);
            }
            writing.stands.extend(owners.into_iter().map(|owner| (node, owner)));
        }
    }

    /// Continues a write after a timeout, by sending it to substitutes.
    pub(super) fn write_to_others(&mut self, cx: &mut Cx<'_, Node>, number: u64, request: Request) {
        let Work::Write(writing) = &request.work else { return };
        let left = self.has_left(cx.id);
        let involved = if left { Involved::default() } else { self.involved(cx.id, &writing.homes) };
        self.continue_write(cx, number, request, involved);
    }

    pub(super) fn on_store(
        &mut self,
        cx: &mut Cx<'_, Node>,
        from: NodeId,
        request: u64,
        packet: &Packet,
        copy: bool,
        hints: Option<&[NodeId]>,
    ) {
        let copied = copy && self.accept_replica(cx, packet);
        let kept = hints.is_some_and(|owners| self.keep_hint(cx, packet, owners));
        if request == 0 {
            return;
        }
        let stored = Msg::Stored { request, took: copied || kept };
        if self.breaks(Mutant::AckBeforeSync) { cx.send_at_once(from, stored) } else { cx.send(from, stored) }
    }

    /// Records a node's acknowledgement or refusal of a write on the general path.
    pub(super) fn record_ack(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, number: u64, took: bool) {
        let request = self.requests.get_mut(&number);
        let Some(Request { work: Work::Write(writing), waits, .. }) = request else { return };
        waits.retain(|it| *it != from);
        if took && !writing.stored.contains(&from) {
            writing.stored.push(from);
        }
        if let Some(request) = self.requests.remove(&number) {
            self.advance_write(cx, number, request);
        }
    }

    pub(super) fn quorum_rule(&self, ask: &ClientRequest) -> QuorumRule {
        QuorumRule { quorum: ask.quorum, sloppy: self.config.sloppy, twice: self.breaks(Mutant::CountTwice) }
    }

    /// Responds to the client once the quorum is reached or cannot be reached. Keeps the request while
    /// responses are pending.
    fn advance_write(&mut self, cx: &mut Cx<'_, Node>, number: u64, mut request: Request) {
        let Work::Write(writing) = &mut request.work else { return };
        let enough =
            self.quorum_rule(&request.ask).is_enough(&writing.homes, &writing.stands, &writing.stored);
        if !enough && !request.waits.is_empty() {
            return self.await_responses(cx, number, request);
        }
        match writing.answer.take() {
            None => {}
            Some(answer) if enough => {
                self.told = acknowledged(&request.ask, &writing.packet);
                self.answer(cx, request.asker, &request.ask, answer);
            }
            Some(_) => {
                let reached = writing.stored.len() as u32;
                let spread = request.ask.what.writes();
                self.answer(cx, request.asker, &request.ask, Answer::Unavailable { reached, spread });
            }
        }
        if request.waits.is_empty() {
            self.on_request_finished(cx);
        } else {
            self.await_responses(cx, number, request);
        }
    }
}
