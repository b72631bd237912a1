//! Hints: what owners have missed, kept in a store of its own and handed off when they can be reached again.
//!
//! ```text
//!  Store for others [keep_hint] --> HandOff [hand_off] --> Took [on_took]: it may go, and only now
//!                                     ^      '--no answer: the owner is passed over
//!                                     '--it is heard of again
//!  the owner is away for longer than hints are kept [give_up]: they go, and no more are taken
//! ```
use super::*;
use crate::dynamo::disk::Hint;
use crate::dynamo::ring::Ring;

impl Server {
    /// Keeps versions for owners who cannot be reached. Whether there is room.
    pub(super) fn keep_hint(&mut self, cx: &mut Cx<'_, Node>, packet: &Packet, owners: &[NodeId]) -> bool {
        self.keep_hint_within(cx, packet, owners, self.config.most_hints as usize)
    }

    /// Stores a hint, unless that would exceed `limit` keys. Returns `true` if it is stored.
    fn keep_hint_within(
        &mut self,
        cx: &mut Cx<'_, Node>,
        packet: &Packet,
        owners: &[NodeId],
        limit: usize,
    ) -> bool {
        let disk = cx.disk();
        let known = disk.hints.get(&packet.place);
        let is_full = known.is_none() && disk.hints.len() >= limit;
        let is_awaited = |it: &&NodeId| self.away.get(it) != Some(&true);
        let owners: Vec<NodeId> = owners.iter().filter(is_awaited).copied().collect();
        if is_full || self.has_left(cx.id) || owners.is_empty() {
            cx.note("hint refused", 0);
            return false;
        }
        let blank = || Hint {
            owners: Vec::new(),
            record: Record { turn: disk.turn, named: 0, siblings: Siblings::default() },
        };
        let mut hint = known.cloned().unwrap_or_else(blank);
        let own = disk.actor(cx.id, hint.record.turn);
        if let Some(record) = hint.record.with(&packet.siblings, own) {
            hint.record = record;
        }
        hint.owners.extend(&owners);
        hint.owners.sort_unstable();
        hint.owners.dedup();
        cx.write(Write::Hint(packet.place.clone(), Some(hint)));
        for owner in owners {
            self.expect_back(cx, owner);
        }
        self.hand_off_soon(cx);
        true
    }

    /// Hints for an owner are kept for so long.
    fn expect_back(&mut self, cx: &mut Cx<'_, Node>, owner: NodeId) {
        if !self.away.contains_key(&owner) {
            self.away.insert(owner, false);
            cx.arm(Timer::Window(owner), Span::exactly(self.config.window));
        }
    }

    /// It has come up, and finds hints on its disk.
    pub(super) fn mind_old_hints(&mut self, cx: &mut Cx<'_, Node>) {
        let hints = cx.disk().hints.clone();
        for owner in hints.values().flat_map(|it| &it.owners) {
            self.expect_back(cx, *owner);
        }
        self.hand_off_soon(cx);
    }

    /// How long it waits for an owner that should have taken hints.
    fn patience(&self) -> u64 {
        self.config.timeout.saturating_mul(2)
    }

    /// The time from one hand-off to the next, in which at least one hint is allowed.
    fn pause(&self) -> u64 {
        self.patience().max(1_000_000_000 / u64::from(self.config.hint_rate.max(1)))
    }

    /// Sees to it that hints are handed off.
    pub(super) fn hand_off_soon(&mut self, cx: &mut Cx<'_, Node>) {
        if self.handing.is_none() && !cx.disk().hints.is_empty() {
            self.handing = Some(SortedSet::new());
            cx.arm(Timer::HandOff, Span::exactly(self.pause()));
        }
    }

    /// Hands off to all owners that can be reached, as much as is allowed at a time. Those who were sent some the last time and
    /// have taken none are passed over.
    pub(super) fn hand_off(&mut self, cx: &mut Cx<'_, Node>) {
        for owner in self.handing.take().into_iter().flatten() {
            self.pass_over(cx, owner);
        }
        let hints = cx.disk().hints.clone();
        let rate = u128::from(self.config.hint_rate) * u128::from(self.pause()) / 1_000_000_000;
        let (mut left, mut sent) = (rate.max(1), SortedSet::new());
        for (place, hint) in hints.iter() {
            for owner in hint.owners.iter().filter(|it| !self.down.has(**it)) {
                if left == 0 {
                    break;
                }
                left -= 1;
                sent.insert(*owner);
                let packet = Packet { place: place.clone(), siblings: hint.record.siblings.clone() };
                cx.send(*owner, Msg::HandOff(Arc::new(packet)));
                if self.breaks(Mutant::DropHint) {
                    cx.write(Write::Hint(place.clone(), None));
                }
            }
        }
        if hints.is_empty() {
            for owner in std::mem::take(&mut self.away).into_keys() {
                cx.disarm(Timer::Window(owner));
            }
        }
        if !sent.is_empty() {
            self.handing = Some(sent);
            cx.arm(Timer::HandOff, Span::exactly(self.pause()));
        }
    }

    /// Another node brings what this one has missed. Whether it is kept.
    pub(super) fn take_over(&mut self, cx: &mut Cx<'_, Node>, packet: &Packet) -> bool {
        let view = self.view();
        let owners = |ring: &Ring| ring.owners(ring.part(packet.place.hash)).to_vec();
        let (now, next) = (owners(&view.ring), view.next.as_ref().map(|it| owners(&it.ring)));
        // Who will own it may have fetched all that there was before this came.
        let new = |it: &NodeId| *it != cx.id && !now.contains(it);
        let late: Vec<NodeId> = next.into_iter().flatten().filter(new).collect();
        // The limit does not apply: nodes with full stores would refuse each other's hints, and the change would never end.
        self.take_copy(cx, packet)
            && (late.is_empty() || self.keep_hint_within(cx, packet, &late, usize::MAX))
    }

    /// Stores a copy if this node owns the key, and otherwise a hint for the owners. Returns `false` if there is no room.
    pub(super) fn take_copy(&mut self, cx: &mut Cx<'_, Node>, packet: &Packet) -> bool {
        let (own, view) = (cx.id, self.view());
        let owns = |ring: &Ring| ring.is_owner(own, &packet.place);
        let will_own = view.next.as_ref().is_some_and(|it| owns(&it.ring));
        // A node that has not yet learned of its own membership trusts the sender.
        if owns(&view.ring) || will_own || !view.ring.has(own) && !self.has_left(own) {
            self.store(cx, packet);
            return true;
        }
        let owners = view.ring.owners(view.ring.part(packet.place.hash)).to_vec();
        self.keep_hint(cx, packet, &owners)
    }

    /// An owner has what it had missed.
    pub(super) fn on_took(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, packet: &Packet) {
        if let Some(handing) = &mut self.handing {
            handing.remove(&from);
        }
        let Some(hint) = cx.disk().hints.get(&packet.place) else { return };
        if packet.siblings.merged(&hint.record.siblings).is_some() {
            return; // more has come since
        }
        let mut hint = hint.clone();
        hint.owners.retain(|it| *it != from);
        self.keep_or_forget(cx, &packet.place, hint);
        self.hand_off_soon(cx);
    }

    /// Keeps a hint as long as somebody needs it.
    fn keep_or_forget(&self, cx: &mut Cx<'_, Node>, place: &Place, hint: Hint) {
        if !hint.owners.is_empty() {
            return cx.write(Write::Hint(place.clone(), Some(hint)));
        }
        cx.write(Write::Hint(place.clone(), None));
        let (disk, hint) = (cx.disk(), hint.record);
        match disk.record(place).map(|it| (it, disk.actor(cx.id, it.turn))) {
            None if hint.last(disk.actor(cx.id, hint.turn)) > 0 => self.forget(cx, hint.turn),
            // Writes that it named while it stood in for others are not in its own copy.
            Some((copy, own)) if hint.last(own) > copy.last(own) => {
                self.forget(cx, own.turn);
                self.rename(cx, place);
            }
            _ => {}
        }
    }

    /// An owner has been away for too long, unless it is back and only has not taken everything yet.
    pub(super) fn give_up(&mut self, cx: &mut Cx<'_, Node>, owner: NodeId) {
        let hints = cx.disk().hints.clone();
        let concerned = |(_, hint): &(&Place, &Hint)| hint.owners.contains(&owner);
        if !self.down.has(owner) {
            self.away.remove(&owner);
            if hints.iter().any(|it| concerned(&it)) {
                self.expect_back(cx, owner);
            }
            return;
        }
        self.away.insert(owner, true);
        let mut count = 0;
        for (place, hint) in hints.iter().filter(concerned) {
            let mut hint = hint.clone();
            hint.owners.retain(|it| *it != owner);
            self.keep_or_forget(cx, place, hint);
            count += 1;
        }
        if count > 0 {
            cx.note("hints dropped", count);
        } else {
            self.away.remove(&owner);
        }
    }

    /// Whether it may drop what an owner has missed: that has been away for too long, or owns the key no more.
    pub fn lets_go(&self, owner: NodeId, place: &Place) -> bool {
        let owns =
            self.view.as_ref().is_some_and(|it| it.ring.owners(it.ring.part(place.hash)).contains(&owner));
        !owns || self.away.get(&owner) == Some(&true)
    }

    /// Hints for those who own a key no more are for those who do. Nobody takes them from one who is lost.
    pub(super) fn readdress_hints(&mut self, cx: &mut Cx<'_, Node>) {
        let (ring, hints) = (self.view().ring.clone(), cx.disk().hints.clone());
        let is_lost = self.view().lost.contains(&cx.id);
        for (place, hint) in hints.iter() {
            let owners = ring.owners(ring.part(place.hash));
            let mut hint = hint.clone();
            if is_lost {
                hint.owners.clear();
            } else if hint.owners.iter().all(|it| owners.contains(it)) {
                continue;
            } else {
                if owners.contains(&cx.id) {
                    let siblings = hint.record.siblings.clone();
                    self.store(cx, &Packet { place: place.clone(), siblings });
                }
                hint.owners = owners.iter().copied().filter(|it| *it != cx.id).collect();
                hint.owners.sort_unstable();
            }
            self.keep_or_forget(cx, place, hint);
        }
    }
}
