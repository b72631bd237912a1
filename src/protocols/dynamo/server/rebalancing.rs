//! A server's steps in a membership change, including the transfer of data.
//! [`members`](crate::dynamo::members) describes the protocol.
use super::*;
use crate::dynamo::disk::Hint;
use crate::dynamo::members::{self, STEPS, progress};
use crate::dynamo::ring::{Ring, Step};

/// The transfer of the data that a node will own after a membership change.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Fetching {
    number: u32,
    /// The members that have not sent their data yet.
    waits: SortedSet<NodeId>,
}

/// Returns `true` if `node` owns a range in `after` that it does not own in `before`.
fn gains(before: &Ring, after: &Ring, node: NodeId) -> bool {
    let ends = |ring: &Ring| (0..ring.len()).map(|it| ring.span(it).1).collect::<Vec<_>>();
    let owns = |ring: &Ring, hash| ring.owners(ring.part(hash)).contains(&node);
    ends(before).into_iter().chain(ends(after)).any(|it| owns(after, it) && !owns(before, it))
}

impl Server {
    /// Persists the gossiped membership information, updates the view, and takes any step that has become
    /// possible.
    pub(super) fn update_membership(&mut self, cx: &mut Cx<'_, Node>) {
        let cx = &mut cx.serving_nothing();
        self.ensure_view();
        if cx.disk().facts != self.gossip.facts {
            cx.write(Write::Facts(self.gossip.facts.clone()));
        }
        let Some(mut view) = self.view.take() else { return };
        let before = (view.made, view.next.as_ref().map(|it| it.step >= 2));
        view.update(&self.gossip.facts);
        while self.breaks(Mutant::HastyRing)
            && let Some(next) = view.next.take()
        {
            (view.ring, view.made) = (next.ring, view.made + 1);
            view.update(&self.gossip.facts);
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
            // Requests from now on use the new rings.
            self.since = self.count;
            cx.note("ring", (2 * now.0 + u32::from(now.1 == Some(true))).into());
        }
        if now.0 != before.0 {
            self.drop_unowned_keys(cx);
        }
        self.take_next_step(cx);
    }

    /// Takes the next step of the current membership change, if its conditions hold.
    fn take_next_step(&mut self, cx: &mut Cx<'_, Node>) {
        let view = self.view();
        let Some(next) = &view.next else { return };
        if !view.participants().any(|it| it == cx.id) {
            return;
        }
        let (number, step) = (view.made + 1, next.step);
        let (reached, own_step) = progress(&self.gossip.facts, cx.id);
        let own_step = if reached == number { own_step } else { 0 };
        let is_drained = !self.requests.any(|number, _| *number <= self.since);
        // A leaving node must first hand off its hints. Tombstone removal no longer consults it, so its hints
        // could resurrect deleted values.
        let leaves = !next.change.joins && next.change.member.node == cx.id;
        let keeps = |it: &Hint| it.owners.iter().any(|owner| !view.lost.contains(owner));
        let has_no_hints = !leaves || !cx.disk().hints.values().any(keeps);
        let is_ready = match own_step {
            0 => is_drained,
            1 => step >= 1 && self.has_fetched(cx, number),
            2 => step >= 2 && is_drained && has_no_hints,
            _ => false,
        };
        if is_ready {
            self.gossip.learn(Topic::Progress(cx.id), Fact::Progress(number, own_step + 1));
            self.update_membership(cx);
        }
    }

    /// Returns `true` if the node has left the ring, or has taken the last step of leaving.
    pub(super) fn has_left(&self, own: NodeId) -> bool {
        let view = self.view();
        let is_leaving = |it: &members::Next| !it.change.joins && it.change.member.node == own;
        view.ring.plan().steps.contains(&Step::Leave(own))
            || view.next.as_ref().is_some_and(is_leaving)
                && progress(&self.gossip.facts, own) == (view.made + 1, STEPS)
    }

    /// Returns `true` if the node has all data that it will own after change `number`. Starts the transfer on
    /// the first call.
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
            waits = view.participants().filter(|it| view.ring.has(*it) && *it != cx.id).collect();
        }
        let is_complete = waits.is_empty();
        self.fetching = Some(Fetching { number, waits });
        self.send_fetches(cx);
        is_complete
    }

    /// Sends a fetch request to each member that has not sent its data yet.
    pub(super) fn send_fetches(&mut self, cx: &mut Cx<'_, Node>) {
        let Some(Fetching { number, waits }) = &self.fetching else { return };
        waits.iter().for_each(|node| cx.send(*node, Msg::Fetch { number: *number }));
        if !waits.is_empty() {
            cx.arm(Timer::Fetch, Span::exactly(self.config.timeout.saturating_mul(10)));
        }
    }

    /// Sends `from` the replicas that it gains in membership change `number`.
    pub(super) fn on_fetch(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, number: u32) {
        let view = self.view();
        let Some(next) = view.next.as_ref().filter(|it| view.made + 1 == number && it.step >= 1) else {
            return; // the sender will retry
        };
        let owns = |ring: &Ring, place: &RingKey| ring.owners(ring.part(place.hash)).contains(&from);
        let records = cx.disk().copies.between(0, u64::MAX);
        let wanted = records.filter(|(place, _)| owns(&next.ring, place) && !owns(&view.ring, place));
        let packet =
            |(place, it): (&RingKey, &Record)| Packet { place: place.clone(), siblings: it.siblings.clone() };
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
            self.update_membership(cx);
        }
    }

    /// Drops the replicas that the node no longer owns after a completed membership change.
    fn drop_unowned_keys(&mut self, cx: &mut Cx<'_, Node>) {
        let (ring, lost) = (self.view().ring.clone(), self.view().lost.clone());
        self.down.0.retain(|it| ring.has(*it));
        let own = cx.id;
        let foreign = |place: &&RingKey| !ring.owners(ring.part(place.hash)).contains(&own);
        let copies = cx.disk().copies.between(0, u64::MAX).map(|it| it.0);
        let gone: Vec<RingKey> = copies.filter(foreign).cloned().collect();
        if !gone.is_empty() {
            for place in &gone {
                let owners = ring.owners(ring.part(place.hash)).iter().copied();
                let (missing, others): (Vec<NodeId>, Vec<NodeId>) = owners.partition(|it| lost.contains(it));
                if !missing.is_empty() {
                    // A lost owner will never receive the key, so pass this copy to the other owners.
                    if others.is_empty() {
                        continue;
                    }
                    let siblings = held(cx.disk(), place);
                    self.keep_hint(cx, &Packet { place: place.clone(), siblings }, &others);
                }
                cx.write(Write::GiveAway(place.clone(), None));
            }
            self.advance_epoch(cx, cx.disk().turn);
            gone.iter().for_each(|place| self.move_to_current_epoch(cx, place));
        }
        // Fixed partitions keep their bounds, so their Merkle trees stay valid.
        let fixed = ring.plan().partitions.is_some();
        self.trees.retain(|part, _| fixed && ring.owners(*part as usize).contains(&cx.id));
        self.readdress_hints(cx);
        self.schedule_handoff(cx);
    }
}
