//! The dissemination component of SWIM: applies membership updates, and chooses the updates to piggyback.
use distlab_sim::{Cx, NodeId, Span};

use super::config::Mutant;
use super::message::{Incarnation, MemberStatus, MemberUpdate, Timer};
use super::{MemberEntry, Node};

/// Maximum number of updates in a message, not counting an update about its receiver.
const MAX_PIGGYBACKED: usize = 6;

impl Node {
    /// Applies a membership update, if it has higher precedence than the current entry.
    pub(super) fn apply_update(&mut self, cx: &mut Cx<'_, Self>, rumour: MemberUpdate) {
        let MemberUpdate { about, incarnation, standing, by } = rumour;
        if about == cx.id {
            return self.refute(cx, incarnation, standing);
        }
        self.changed.iter_mut().for_each(|it| it.push(about));
        let is_new = !self.members.contains_key(&about);
        let known = self.members.entry(about).or_default();
        let (received, before) = ((incarnation, standing), (known.incarnation, known.standing));
        if received == before && !is_new {
            return self.confirm(cx, about, by);
        }
        if received < before && !self.config.breaks(Mutant::BelieveTheLast) {
            return;
        }
        *known = MemberEntry { incarnation, standing, accusers: Vec::new(), enough: 0 };
        self.news.insert(about, 0);
        match standing {
            MemberStatus::Alive => {
                if self.unwell.remove(&about) {
                    cx.note("trusts", about.0.into());
                }
                cx.disarm(Timer::Suspicion(about));
            }
            MemberStatus::Suspect => {
                known.accusers.push(by);
                known.enough = self.config.max_confirmations() as u32;
                self.unwell.insert(about);
                cx.note("suspects", about.0.into());
                let soonest = self.config.suspicion.last().copied().unwrap_or(0);
                cx.arm(Timer::Suspicion(about), Span::exactly(soonest));
            }
            MemberStatus::Dead => self.mark_gone(cx, about, "declares dead"),
            MemberStatus::Left => self.mark_gone(cx, about, "learns of a leave"),
        }
    }

    fn mark_gone(&mut self, cx: &mut Cx<'_, Self>, node: NodeId, label: &'static str) {
        self.unwell.insert(node);
        cx.note(label, node.0.into());
        cx.disarm(Timer::Suspicion(node));
    }

    /// Records another member's confirmation of a suspicion. Declares the suspect dead if the shortened
    /// timeout has already passed.
    fn confirm(&mut self, cx: &mut Cx<'_, Self>, node: NodeId, by: NodeId) {
        let wanted = self.config.max_confirmations();
        let Some(known) = self.members.get_mut(&node) else { return };
        let counts = known.standing == MemberStatus::Suspect && known.accusers.len() <= wanted;
        if !counts || known.accusers.contains(&by) {
            return;
        }
        known.accusers.push(by);
        self.news.insert(node, 0);
        if known.accusers.len() as u32 > known.enough + 1 {
            self.declare_dead(cx, node);
        }
    }

    /// Handles the expiry of the timeout for `enough` confirmations. Declares the suspect dead if it has that
    /// many, or if the group is too small to provide all confirmations. Otherwise waits for the next longer
    /// timeout.
    pub(super) fn on_suspicion(&mut self, cx: &mut Cx<'_, Self>, node: NodeId) {
        // The suspect is one of the others, and cannot confirm.
        let is_small_group = self.others().nth(self.config.max_confirmations()).is_none();
        let Some(known) = self.members.get_mut(&node).filter(|it| it.standing == MemberStatus::Suspect)
        else {
            return;
        };
        if is_small_group || known.accusers.len() as u32 > known.enough {
            return self.declare_dead(cx, node);
        }
        known.enough -= 1;
        let timeout = |confirmed: u32| self.config.suspicion.get(confirmed as usize).copied().unwrap_or(0);
        let more = timeout(known.enough).saturating_sub(timeout(known.enough + 1));
        cx.arm(Timer::Suspicion(node), Span::exactly(more));
    }

    fn declare_dead(&mut self, cx: &mut Cx<'_, Self>, node: NodeId) {
        let Some(known) = self.members.get(&node) else { return };
        let (incarnation, standing) = (known.incarnation, MemberStatus::Dead);
        self.apply_update(cx, MemberUpdate { about: node, incarnation, standing, by: cx.id });
    }

    /// Handles an update about this member itself. A suspicion or a declaration of death is refuted with a
    /// higher incarnation.
    fn refute(&mut self, cx: &mut Cx<'_, Self>, claimed: Incarnation, standing: MemberStatus) {
        let own = self.incarnation;
        if standing == MemberStatus::Alive || claimed.0 > own.0 || self.left {
            return;
        }
        if claimed < own {
            // The update concerns an earlier incarnation, so some member has missed the current one.
            // Disseminate it again.
            self.news.insert(cx.id, 0);
            return;
        }
        if self.config.breaks(Mutant::NeverRefute) {
            return;
        }
        self.incarnation.1 = claimed.1.saturating_add(1);
        self.misses = (self.misses + 1).min(self.config.patience);
        self.news.insert(cx.id, 0);
        cx.note("refutes", self.incarnation.1.into());
    }

    /// Returns the updates to piggyback on a message: first the receiver's own entry if it is not listed as
    /// alive, then the updates sent least often. A member that has left sends only its leave.
    pub(super) fn piggyback(&mut self, id: NodeId, to: NodeId) -> Vec<MemberUpdate> {
        let mut updates = Vec::new();
        if self.left {
            updates.extend(self.rumour(id, id));
            return updates;
        }
        if self.unwell.contains(&to) {
            updates.extend(self.rumour(id, to));
        }
        if self.news.is_empty() {
            return updates;
        }
        let others = self.news.iter().filter(|it| *it.0 != to);
        let mut fresh: Vec<(u32, NodeId)> = others.map(|(about, times)| (*times, *about)).collect();
        if fresh.len() > MAX_PIGGYBACKED {
            fresh.select_nth_unstable(MAX_PIGGYBACKED);
            fresh.truncate(MAX_PIGGYBACKED);
        }
        fresh.sort_unstable();
        for (times, about) in fresh {
            updates.extend(self.rumour(id, about));
            if times + 1 < self.config.repeats {
                self.news.insert(about, times + 1);
            } else {
                self.news.remove(&about);
            }
        }
        updates
    }

    /// Returns the update that describes a member's current entry, or this member's own status.
    pub(super) fn rumour(&self, id: NodeId, about: NodeId) -> Option<MemberUpdate> {
        if about == id {
            return Some(MemberUpdate {
                about,
                incarnation: self.incarnation,
                standing: if self.left { MemberStatus::Left } else { MemberStatus::Alive },
                by: id,
            });
        }
        let MemberEntry { incarnation, standing, accusers, .. } = self.members.get(&about)?;
        let by = accusers.last().copied().unwrap_or(id);
        Some(MemberUpdate { about, incarnation: *incarnation, standing: *standing, by })
    }
}
