//! Members come and go: what changes for this one, step by step. [`members`](crate::dynamo::members) says why so.
use super::*;
use crate::dynamo::disk::Hint;
use crate::dynamo::members::{self, STEPS, progress};
use crate::dynamo::ring::{Ring, Step};

/// What a node will own after a change, and does not have yet.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Fetching {
    number: u32,
    /// Who has not sent it yet.
    waits: SortedSet<NodeId>,
}

/// Whether a node owns something by one ring that it does not own by another.
fn gains(before: &Ring, after: &Ring, node: NodeId) -> bool {
    let ends = |ring: &Ring| (0..ring.len()).map(|it| ring.span(it).1).collect::<Vec<_>>();
    let owns = |ring: &Ring, hash| ring.owners(ring.part(hash)).contains(&node);
    ends(before).into_iter().chain(ends(after)).any(|it| owns(after, it) && !owns(before, it))
}

impl Server {
    /// Goes by what it knows of members, which may be news.
    pub(super) fn come_to_know(&mut self, cx: &mut Cx<'_, Node>) {
        self.wake();
        if cx.disk().facts != self.gossip.facts {
            cx.write(Write::Facts(self.gossip.facts.clone()));
        }
        let Some(mut view) = self.view.take() else { return };
        let before = (view.made, view.next.as_ref().map(|it| it.step >= 2));
        view.follow(&self.gossip.facts);
        while self.breaks(Mutant::HastyRing)
            && let Some(next) = view.next.take()
        {
            (view.ring, view.made) = (next.ring, view.made + 1);
            view.follow(&self.gossip.facts);
        }
        let now = (view.made, view.next.as_ref().map(|it| it.step >= 2));
        let is_lost = view.lost.contains(&cx.id);
        if is_lost {
            self.gossip.peers.clear(); // the other members ignore a lost node
        } else if now != before || self.gossip.peers.is_empty() {
            let members = view.writes().flat_map(|it| it.members()).map(|it| it.node);
            self.gossip.peers = members.filter(|it| *it != cx.id).collect();
            self.gossip.peers.sort();
            self.gossip.peers.dedup();
        }
        self.view = Some(view);
        if now != before {
            // Other rings count from now on.
            self.since = self.count;
            cx.note("ring", (2 * now.0 + u32::from(now.1 == Some(true))).into());
        }
        if now.0 != before.0 {
            self.give_away(cx);
        }
        self.go_on(cx);
    }

    /// Takes the next step of a change, if it may.
    fn go_on(&mut self, cx: &mut Cx<'_, Node>) {
        let view = self.view();
        let Some(next) = &view.next else { return };
        if !view.concerned().any(|it| it == cx.id) {
            return;
        }
        let (number, step) = (view.made + 1, next.step);
        let (there, mine) = progress(&self.gossip.facts, cx.id);
        let mine = if there == number { mine } else { 0 };
        let is_over = !self.requests.any(|number, _| *number <= self.since);
        // Nobody asks who has left what it keeps for others: it must not bring that back when it is deleted.
        let leaves = !next.change.joins && next.change.member.node == cx.id;
        let keeps = |it: &Hint| it.owners.iter().any(|owner| !view.lost.contains(owner));
        let has_nothing = !leaves || !cx.disk().hints.values().any(keeps);
        let may = match mine {
            0 => is_over,
            1 => step >= 1 && self.has_fetched(cx, number),
            2 => step >= 2 && is_over && has_nothing,
            _ => false,
        };
        if may {
            self.gossip.learn(Topic::Progress(cx.id), Fact::Progress(number, mine + 1));
            self.come_to_know(cx);
        }
    }

    /// Whether it is a member no more, or has taken the last step to that.
    pub(super) fn has_left(&self, own: NodeId) -> bool {
        let view = self.view();
        let is_about_to = |it: &members::Next| !it.change.joins && it.change.member.node == own;
        view.ring.plan().steps.contains(&Step::Leave(own))
            || view.next.as_ref().is_some_and(is_about_to)
                && progress(&self.gossip.facts, own) == (view.made + 1, STEPS)
    }

    /// Whether it has all that it will own; if not, it asks for it.
    fn has_fetched(&mut self, cx: &mut Cx<'_, Node>, number: u32) -> bool {
        if let (Some(view), Some(fetching)) = (&self.view, &mut self.fetching)
            && fetching.number == number
        {
            fetching.waits.retain(|it| !view.lost.contains(it));
            return fetching.waits.is_empty();
        }
        let view = self.view();
        let Some(next) = &view.next else { return true };
        let mut waits = SortedSet::new();
        if gains(&view.ring, &next.ring, cx.id) {
            waits = view.concerned().filter(|it| view.ring.has(*it) && *it != cx.id).collect();
        }
        let is_there = waits.is_empty();
        self.fetching = Some(Fetching { number, waits });
        self.fetch_again(cx);
        is_there
    }

    /// Asks those who have not sent what they have.
    pub(super) fn fetch_again(&mut self, cx: &mut Cx<'_, Node>) {
        let Some(Fetching { number, waits }) = &self.fetching else { return };
        waits.iter().for_each(|node| cx.send(*node, Msg::Fetch { number: *number }));
        if !waits.is_empty() {
            cx.arm(Timer::Fetch, Span::exactly(self.config.timeout.saturating_mul(10)));
        }
    }

    /// Another member will own some of what this one has.
    pub(super) fn on_fetch(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, number: u32) {
        let view = self.view();
        let Some(next) = view.next.as_ref().filter(|it| view.made + 1 == number && it.step >= 1) else {
            return; // it will ask again
        };
        let owns = |ring: &Ring, place: &Place| ring.owners(ring.part(place.hash)).contains(&from);
        let records = cx.disk().copies.between(0, u64::MAX);
        let wanted = records.filter(|(place, _)| owns(&next.ring, place) && !owns(&view.ring, place));
        let packet =
            |(place, it): (&Place, &Record)| Packet { place: place.clone(), siblings: it.siblings.clone() };
        let packets = Arc::new(wanted.map(packet).collect());
        cx.send(from, Msg::Contents { number, packets });
    }

    pub(super) fn on_contents(
        &mut self,
        cx: &mut Cx<'_, Node>,
        from: NodeId,
        number: u32,
        packets: &[Packet],
    ) {
        let waits = |it: &mut Fetching| it.number == number && it.waits.remove(&from);
        if self.fetching.as_mut().is_some_and(waits) {
            packets.iter().for_each(|it| self.store(cx, it));
            self.come_to_know(cx);
        }
    }

    /// A change is made: what others own now, it does not keep.
    fn give_away(&mut self, cx: &mut Cx<'_, Node>) {
        let (ring, lost) = (self.view().ring.clone(), self.view().lost.clone());
        self.down.0.retain(|it| ring.has(*it));
        let own = cx.id;
        let foreign = |place: &&Place| !ring.owners(ring.part(place.hash)).contains(&own);
        let copies = cx.disk().copies.between(0, u64::MAX).map(|it| it.0);
        let gone: Vec<Place> = copies.filter(foreign).cloned().collect();
        if !gone.is_empty() {
            for place in &gone {
                let owners = ring.owners(ring.part(place.hash)).iter().copied();
                let (missing, others): (Vec<NodeId>, Vec<NodeId>) = owners.partition(|it| lost.contains(it));
                if !missing.is_empty() {
                    // An owner that is lost will never have it: this may be one of few copies.
                    if others.is_empty() {
                        continue;
                    }
                    let siblings = held(cx.disk(), place);
                    self.keep_hint(cx, &Packet { place: place.clone(), siblings }, &others);
                }
                cx.write(Write::GiveAway(place.clone(), None));
            }
            self.forget(cx, cx.disk().turn);
            gone.iter().for_each(|place| self.rename(cx, place));
        }
        // Parts with fixed borders keep their trees.
        let fixed = ring.plan().partitions.is_some();
        self.trees.retain(|part, _| fixed && ring.owners(*part as usize).contains(&cx.id));
        self.readdress_hints(cx);
        self.hand_off_soon(cx);
    }
}
