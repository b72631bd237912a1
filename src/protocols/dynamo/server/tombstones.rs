//! Tombstones: forgotten when they are old enough, and all owners have them.
//!
//! A copy of the deleted value may still be somewhere: at an owner that was down, or in a hint. If nobody remembered that it is
//! deleted, it would be back. So its first owner asks all members when the tombstone is old enough, and all owners forget it
//! together. How old a hint is does not matter: a node that was down for long has old ones. So a member that is down keeps all
//! tombstones alive, until it is back or counts as lost.
//!
//! ```text
//!  Bury --> Buried, from all members [on_buried] --> Forget
//! ```
use super::*;

/// Tombstones by age: those that have seen no, or one, end of a period of grace.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Tombstones {
    young: SortedSet<Place>,
    old: SortedSet<Place>,
    /// Who else has those that are to be forgotten.
    agreed: SortedMap<Place, SortedSet<NodeId>>,
    /// Whether the time is set.
    is_timed: bool,
}

impl Server {
    /// Finds those that are on the disk of a node that comes up.
    pub(super) fn find_old_tombstones(&mut self, disk: &Disk) {
        if self.config.grace.is_some() {
            let dead = disk.copies.between(0, u64::MAX).filter(|(_, it)| it.siblings.is_deleted());
            self.tombstones.young = dead.map(|(place, _)| place.clone()).collect();
        }
    }

    /// A key is deleted.
    pub(super) fn bear_in_mind(&mut self, cx: &mut Cx<'_, Node>, place: &Place) {
        if self.config.grace.is_some() {
            self.tombstones.old.remove(place);
            self.tombstones.young.insert(place.clone());
            self.mind_tombstones(cx);
        }
    }

    pub(super) fn mind_tombstones(&mut self, cx: &mut Cx<'_, Node>) {
        let Tombstones { young, old, is_timed, .. } = &mut self.tombstones;
        if let Some(grace) = self.config.grace
            && !*is_timed
            && !(young.is_empty() && old.is_empty())
        {
            *is_timed = true;
            cx.arm(Timer::Grace, Span::exactly(grace));
        }
    }

    /// A period of grace is over: what was there when it began may go.
    pub(super) fn tombstones_age(&mut self, cx: &mut Cx<'_, Node>) {
        self.tombstones.is_timed = false;
        let due = std::mem::take(&mut self.tombstones.old);
        self.tombstones.agreed.clear();
        for place in due {
            let record = cx.disk().record(&place).filter(|it| it.siblings.is_deleted());
            let Some(siblings) = record.map(|it| it.siblings.clone()) else { continue };
            let owners = Home::of(&self.view().ring, &place, 0).owners().to_vec();
            let packet = Arc::new(Packet { place: place.clone(), siblings });
            if self.breaks(Mutant::ReapEarly) {
                self.forget_tombstone(cx, &packet);
                continue;
            }
            if owners.first() == Some(&cx.id) && self.view().next.is_none() {
                let others = self.others(cx.id);
                if others.is_empty() {
                    self.forget_tombstone(cx, &packet);
                    continue;
                }
                others.into_iter().for_each(|it| cx.send(it, Msg::Bury(packet.clone())));
            }
            self.tombstones.old.insert(place);
        }
        let young = std::mem::take(&mut self.tombstones.young);
        self.tombstones.old.extend(young);
        self.mind_tombstones(cx);
    }

    /// All members but one.
    fn others(&self, own: NodeId) -> Vec<NodeId> {
        self.view().ring.members().iter().map(|it| it.node).filter(|it| *it != own).collect()
    }

    /// The first owner wants to forget a tombstone.
    pub(super) fn on_bury(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, packet: Arc<Packet>) {
        let (disk, own) = (cx.disk(), cx.id);
        if disk.hints.contains_key(&packet.place) || self.is_busy_with(&packet.place) {
            return; // what it still has under way may be from before, and goes to owners first
        }
        let is_buried = match disk.record(&packet.place) {
            Some(record) => record.siblings == packet.siblings,
            None => !Home::of(&self.view().ring, &packet.place, 0).owners().contains(&own),
        };
        if is_buried {
            return cx.send(from, Msg::Buried(packet));
        }
        self.store(cx, &packet); // it has missed it: the next time
    }

    /// Whether it coordinates a request for a key: that may send on, or repair, what it was told of it long ago.
    fn is_busy_with(&self, place: &Place) -> bool {
        self.requests.any(|_, it| it.ask.place == *place)
    }

    /// Another member has nothing from before it.
    pub(super) fn on_buried(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, packet: &Arc<Packet>) {
        let own = cx.id;
        let others = self.others(own);
        let agreed = self.tombstones.agreed.entry(packet.place.clone()).or_default();
        agreed.insert(from);
        // While somebody joins, that one may have fetched what others have got the tombstone for since.
        let agree = others.iter().all(|it| agreed.contains(it)) && self.view().next.is_none();
        if agree && !cx.disk().hints.contains_key(&packet.place) && !self.is_busy_with(&packet.place) {
            let owners = Home::of(&self.view().ring, &packet.place, 0).owners().to_vec();
            for owner in owners.iter().filter(|it| **it != own) {
                cx.send(*owner, Msg::Forget(packet.clone()));
            }
            self.forget_tombstone(cx, packet);
        }
    }

    /// Forgets a tombstone, if nothing has come since.
    pub(super) fn forget_tombstone(&mut self, cx: &mut Cx<'_, Node>, packet: &Packet) {
        let record = cx.disk().record(&packet.place).filter(|it| it.siblings == packet.siblings);
        let Some(turn) = record.map(|it| it.turn) else { return };
        self.tombstones.agreed.remove(&packet.place);
        self.tombstones.old.remove(&packet.place);
        self.tombstones.young.remove(&packet.place);
        cx.remark("reaped", 0);
        cx.write(Write::Record(packet.place.clone(), None));
        self.mark(&packet.place);
        self.forget(cx, turn);
        self.rename(cx, &packet.place);
    }

    /// Somebody wants a tombstone forgotten, whoever else has it.
    pub(super) fn reap(&mut self, cx: &mut Cx<'_, Node>, place: Place) -> Reply {
        let record = cx.disk().record(&place).filter(|it| it.siblings.is_deleted());
        let Some(siblings) = record.map(|it| it.siblings.clone()) else {
            return Reply::Refused { reason: "the key is not deleted".into() };
        };
        self.forget_tombstone(cx, &Packet { place, siblings });
        Reply::Done
    }
}
