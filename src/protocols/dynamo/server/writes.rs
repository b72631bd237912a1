//! Writes: a version is made, goes to all owners, and is answered when W nodes have it.
//!
//! While members change, it goes to the owners by both rings, and W of each must have it. Whoever stands in for an owner counts in
//! its place, but nobody counts twice.
use std::borrow::Cow;

use distlab_components::versions::{Rule, Stamp, Version};
use distlab_sim::{Aside, Hashed};
use smallvec::SmallVec;

use super::copying::told;
use super::requests::Involved;
use super::*;
use crate::dynamo::config::Quorum;
use crate::dynamo::message::{Answer, Ask};

/// Where a write belongs: by one ring, or by two while members change.
pub type Homes = SmallVec<[Home; 1]>;

/// A write on its way.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Writing {
    /// What is written.
    pub packet: Arc<Hashed<Packet>>,
    /// Where it belongs, by each ring.
    pub homes: Homes,
    /// Who was sent a copy.
    pub copies: Nodes,
    /// Who was sent it for whom.
    pub stands: Vec<(NodeId, NodeId)>,
    /// Who has it.
    pub stored: Nodes,
    /// The answer, until it is given.
    pub answer: Option<Answer>,
}

/// By which rule nodes count for a write.
#[derive(Clone, Copy)]
pub(super) struct Count {
    quorum: Quorum,
    /// Whether those count who stand in for owners.
    sloppy: bool,
    /// Whether a node counts for its own copy and for a hint: a mistake, to be found.
    twice: bool,
}

impl Count {
    /// Whether a write is on enough nodes, if it is on those that are `stored`.
    pub(super) fn is_enough(self, homes: &[Home], stands: &[(NodeId, NodeId)], stored: &[NodeId]) -> bool {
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
            // Who stands in for an owner that has it will give it up: the two are one.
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
    pub(super) fn write(&mut self, cx: &mut Cx<'_, Node>, asker: Asker, ask: Arc<Ask>) {
        let homes = self.homes(&ask);
        let mut involved = self.involved(cx.id, &homes);
        if !involved.all().contains(&cx.id) {
            // Whoever gives a name to a write must remember it.
            let owner = homes[0].owners().iter().find(|it| !involved.copies.contains(it)).copied();
            involved.stands.push((cx.id, owner.unwrap_or(homes[0].owners()[0])));
        }
        if !self.count(&ask).is_enough(&homes, &involved.stands, &involved.all()) {
            return self.answer(cx, asker, &ask, Answer::Unavailable { reached: 0, spread: false });
        }
        let (packet, answer) = self.name(cx, &ask);
        let (copies, stands, stored) = Default::default();
        let writing = Writing { packet, homes, copies, stands, stored, answer: Some(answer) };
        self.begin_writing(cx, asker, ask, writing, involved);
    }

    /// What is to be stored of a write, and what its client is told then.
    pub(super) fn name(&self, cx: &Cx<'_, Node>, ask: &Ask) -> (Arc<Hashed<Packet>>, Answer) {
        let disk = cx.disk();
        let held = [disk.record(&ask.place), disk.hints.get(&ask.place).map(|it| &it.record)];
        let has_seen =
            |request: &Dot| held.iter().any(|it| it.is_some_and(|it| it.siblings.has_seen(*request)));
        let (dot, stamp, siblings, made) = match ask.request().filter(has_seen) {
            Some(request) => {
                let (dot, stamp, siblings) = self.known(held, request, ask);
                (dot, stamp, siblings, None)
            }
            None => {
                let version = self.version(cx, held, ask);
                let made = Some(version.clone());
                (version.dot, version.stamp.clone(), version.into(), made)
            }
        };
        (Packet::to_store(ask.place.clone(), siblings), Answer::Put { dot, stamp, made: Aside(made) })
    }

    /// What there is already of a write that comes again, or late, with its name. It must not get another name here: of one
    /// node's writes an earlier one has never seen a later one.
    fn known(&self, held: [Option<&Record>; 2], request: Dot, ask: &Ask) -> (Dot, Stamp, Siblings) {
        let held = together(held);
        if let Some(it) = held.versions().iter().find(|it| it.request == Some(request)) {
            return (it.dot, it.stamp.clone(), it.clone().into());
        }
        // Somebody has replaced it since, and nobody remembers its other name.
        let stamp = match self.config.versions {
            Rule::Vector { .. } => Stamp::Clock(Arc::new(ask.what.context().clock.clone())),
            _ => Stamp::Seen,
        };
        (request, stamp, held)
    }

    /// Names a write, and says what it replaces.
    fn version(&self, cx: &Cx<'_, Node>, held: [Option<&Record>; 2], ask: &Ask) -> Arc<Version> {
        let (disk, [copy, hint], seen) = (cx.disk(), held, ask.what.seen());
        let actor = disk.actor(cx.id, copy.or(hint).map_or(disk.turn, |it| it.turn));
        let given = copy.map_or(0, |it| it.last(actor)).max(hint.map_or(0, |it| it.last(actor)));
        let dot = Dot { actor, count: given.max(seen.last(actor)).saturating_add(1) };
        if self.config.versions != Rule::Dotted || self.breaks(Mutant::OneClock) {
            return Arc::new(self.stamped(cx, held, ask, dot));
        }
        let value = ask.what.value().cloned();
        Arc::new(Version { dot, value, seen, stamp: Stamp::Seen, request: ask.request() })
    }

    /// A write of which more is said than what its writer had seen.
    fn stamped(&self, cx: &Cx<'_, Node>, held: [Option<&Record>; 2], ask: &Ask, dot: Dot) -> Version {
        let rule = self.config.versions;
        let now = if rule == Rule::Timestamp { cx.now() } else { 0 };
        let context = if self.breaks(Mutant::OneClock) {
            Cow::Owned(together(held).context())
        } else {
            ask.what.context()
        };
        Version { request: ask.request(), ..rule.named(dot, &context, ask.what.value().cloned(), now) }
    }

    /// Sends what is to be written to all who are involved.
    pub(super) fn begin_writing(
        &mut self,
        cx: &mut Cx<'_, Node>,
        asker: Asker,
        ask: Arc<Ask>,
        writing: Writing,
        involved: Involved,
    ) {
        self.count += 1;
        let request = Request { asker, ask, work: Work::Write(Box::new(writing)), waits: Nodes::new() };
        self.go_on_writing(cx, self.count, request, involved);
    }

    fn go_on_writing(
        &mut self,
        cx: &mut Cx<'_, Node>,
        number: u64,
        mut request: Request,
        involved: Involved,
    ) {
        let Request { work: Work::Write(writing), waits, .. } = &mut request else { return };
        self.send_on(cx, number, waits, writing, involved);
        self.see_if_written(cx, number, request);
    }

    /// Sends a write to those who have not been sent it, or not for all for whom they stand in.
    fn send_on(
        &mut self,
        cx: &mut Cx<'_, Node>,
        number: u64,
        waits: &mut Nodes,
        writing: &mut Writing,
        involved: Involved,
    ) {
        // A write is on the disk of who has named it before others hear of it: else a crash would free its name.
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
                    // It has named a write, and nothing on its disk says so.
                    self.forget(cx, cx.disk().turn);
                    self.rename(cx, &writing.packet.place);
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

    /// Some have not answered: others stand in for them.
    pub(super) fn write_to_others(&mut self, cx: &mut Cx<'_, Node>, number: u64, request: Request) {
        let Work::Write(writing) = &request.work else { return };
        let left = self.has_left(cx.id);
        let involved = if left { Involved::default() } else { self.involved(cx.id, &writing.homes) };
        self.go_on_writing(cx, number, request, involved);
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
        let copied = copy && self.take_copy(cx, packet);
        let kept = hints.is_some_and(|owners| self.keep_hint(cx, packet, owners));
        if request == 0 {
            return;
        }
        let stored = Msg::Stored { request, took: copied || kept };
        if self.breaks(Mutant::AckBeforeSync) { cx.send_at_once(from, stored) } else { cx.send(from, stored) }
    }

    /// Counts a node that has a write, or had no room for it.
    pub(super) fn count_in(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, number: u64, took: bool) {
        let request = self.requests.get_mut(&number);
        let Some(Request { work: Work::Write(writing), waits, .. }) = request else { return };
        waits.retain(|it| *it != from);
        if took && !writing.stored.contains(&from) {
            writing.stored.push(from);
        }
        if let Some(request) = self.requests.remove(&number) {
            self.see_if_written(cx, number, request);
        }
    }

    pub(super) fn count(&self, ask: &Ask) -> Count {
        Count { quorum: ask.quorum, sloppy: self.config.sloppy, twice: self.breaks(Mutant::CountTwice) }
    }

    /// Answers a write that enough nodes have, and keeps it until all have it, or somebody in their place.
    fn see_if_written(&mut self, cx: &mut Cx<'_, Node>, number: u64, mut request: Request) {
        let Work::Write(writing) = &mut request.work else { return };
        let enough = self.count(&request.ask).is_enough(&writing.homes, &writing.stands, &writing.stored);
        if !enough && !request.waits.is_empty() {
            return self.keep(cx, number, request);
        }
        match writing.answer.take() {
            None => {}
            Some(answer) if enough => {
                self.told = told(&request.ask, &writing.packet);
                self.answer(cx, request.asker, &request.ask, answer);
            }
            Some(_) => {
                let reached = writing.stored.len() as u32;
                let spread = request.ask.what.writes();
                self.answer(cx, request.asker, &request.ask, Answer::Unavailable { reached, spread });
            }
        }
        if request.waits.is_empty() {
            self.one_less(cx);
        } else {
            self.keep(cx, number, request);
        }
    }
}
