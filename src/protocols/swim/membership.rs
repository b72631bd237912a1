//! Joining and leaving the group, and the exchange of whole member lists (push-pull), as in memberlist.
//!
//! An update is piggybacked only a few times, so a member that is absent meanwhile never receives it. Members
//! therefore exchange their lists: after joining or restarting, when an unknown member pings them, and
//! periodically once the group has changed.
use distlab_sim::{Cx, NodeId};

use super::message::{MemberStatus, MemberUpdate, Msg, Timer};
use super::{Node, shuffle};

/// Number of protocol periods between two push-pull exchanges that a member starts, in a group of up to 32
/// members.
const PUSH_PULL_PERIODS: u32 = 30;

impl Node {
    /// Starts a push-pull exchange of member lists with a random member, if one is due in this period.
    pub(super) fn push_pull_if_due(&mut self, cx: &mut Cx<'_, Self>) {
        if !self.joining && !self.is_periodic_exchange_due(cx.id) {
            return;
        }
        let alive: Vec<NodeId> = self.alive().collect();
        let partners = if alive.is_empty() { self.others().collect() } else { alive };
        if let Some(partner) = partners.get(cx.choose(partners.len() as u32) as usize) {
            self.push_pull(cx, *partner);
        }
    }

    fn is_periodic_exchange_due(&self, id: NodeId) -> bool {
        // Lists grow with the group, so each doubling beyond 32 members adds one interval.
        let scale = (self.members.len() / 16).max(1).ilog2() + 1;
        // Adding the ID spreads the exchanges of different members over the interval.
        self.probe.number.wrapping_add(id.0).is_multiple_of(PUSH_PULL_PERIODS * scale)
            && (self.members.len() >= self.config.members.len() || self.count(MemberStatus::Left) > 0)
    }

    /// Sends the member list to `to`, and requests its list in return.
    pub(super) fn push_pull(&self, cx: &mut Cx<'_, Self>, to: NodeId) {
        cx.send(to, Msg::PushPull { members: self.member_list(cx.id) });
    }

    pub(super) fn on_push_pull(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, members: Vec<MemberUpdate>) {
        if self.left {
            // This member's list is no longer kept current, so the sender must ask another.
            let news = self.piggyback(cx.id, from);
            return cx.send(from, Msg::Leave { news });
        }
        self.merge(cx, members);
        cx.send(from, Msg::PushPullReply { members: self.member_list(cx.id) });
    }

    fn member_list(&self, id: NodeId) -> Vec<MemberUpdate> {
        self.members.keys().chain([&id]).filter_map(|it| self.rumour(id, *it)).collect()
    }

    /// Merges another member's list into this member's.
    pub(super) fn merge(&mut self, cx: &mut Cx<'_, Self>, members: Vec<MemberUpdate>) {
        for mut update in members {
            // The list may come from the other side of a healed partition, so a member that it lists as dead
            // is only suspected, and can refute. A joining member has no information of its own, and accepts
            // the list as it is.
            if update.standing == MemberStatus::Dead
                && !self.joining
                && self.members.contains_key(&update.about)
            {
                update.standing = MemberStatus::Suspect;
            }
            self.apply_update(cx, update);
        }
    }

    /// Leaves the group: stops probing, and notifies a few members, which disseminate the update. Probes are
    /// still acknowledged, so that no member suspects this one before the update reaches it.
    pub(super) fn leave(&mut self, cx: &mut Cx<'_, Self>) {
        (self.left, self.probe.unanswered) = (true, None);
        cx.note("leaves", 0);
        cx.disarm(Timer::Period);
        cx.disarm(Timer::Help);
        let mut receivers: Vec<NodeId> = self.others().collect();
        shuffle(cx, &mut receivers, self.config.repeats as usize);
        receivers.truncate(self.config.repeats as usize);
        for to in receivers {
            let news = self.piggyback(cx.id, to);
            cx.send(to, Msg::Leave { news });
        }
    }

    /// Joins the group again, with an incarnation that overrides the leave.
    pub(super) fn rejoin(&mut self, cx: &mut Cx<'_, Self>) {
        (self.left, self.joining) = (false, true);
        cx.note("rejoins", 0);
        self.incarnation.1 = self.incarnation.1.saturating_add(1);
        self.news.insert(cx.id, 0);
        self.begin_period(cx);
    }
}
