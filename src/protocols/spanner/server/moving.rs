//! Ranges of keys that go from group to group.
//!
//! ```text
//!  nothing --asked [give]--> going --nobody has a lock there [give_if_free]--> Give is logged --.
//!                                                                                               v
//!  the old group: nothing <--Given is logged-- [on_adopted] <--Adopted--.            sends all versions
//!  the new group:                       Take is logged [on_adopt] ------'<--Adopt, again and again [hand_on]--'
//! ```
//! The stamp of the first record is above all that the old group has said of these keys, and the new group gives higher ones:
//! so real time goes on. Between the two records the keys are nobody's, and whoever wants them asks again. A leader that is
//! lost is replaced by one that finds in its log how far it has come.
use std::sync::Arc;

use distlab_components::commitment::Txn;
use distlab_components::program::Reason;
use distlab_components::store::tablet::{Move, Owner, Record, Stamp, Taken};
use distlab_sim::{NodeId, OpId, SortedSet};

use super::committing::to_leader;
use super::office::{Giving, Member, Proposal, Stage};
use super::{Group, Turn};
use crate::spanner::message::{Msg, Reply, Share};

/// Whose a key is.
#[derive(Clone, Debug)]
pub(super) enum Whose {
    /// This group's.
    Ours,
    /// Nobody knows here, or not for long.
    Unknown,
    /// Another one's, since this.
    Gone(Arc<Move>),
}

impl Group {
    /// Whose some keys are: of the first one that is not this group's.
    pub(super) fn whose<'k>(
        &self,
        turn: &Turn<'_, '_>,
        keys: impl IntoIterator<Item = &'k Arc<str>>,
    ) -> Whose {
        if turn.config.ranges.is_empty() {
            return Whose::Ours; // where keys are spread by their names, they stay
        }
        let going = self.office.as_ref().and_then(|it| it.giving.as_ref()).filter(|it| !it.is_cut());
        for key in keys {
            match self.tablet().moves().iter().rfind(|it| it.has(key)) {
                Some(it) if it.to != turn.group => return Whose::Gone(it.clone()),
                None if turn.config.group_of(key) != Some(turn.group) => return Whose::Unknown,
                _ if going.is_some_and(|it| it.what.has(key)) => return Whose::Unknown,
                _ => {}
            }
        }
        Whose::Ours
    }

    /// Whose the keys of a transaction are.
    pub(super) fn whose_share(&self, turn: &Turn<'_, '_>, share: &Share) -> Whose {
        self.whose(turn, share.reads.iter().chain(share.writes.iter().map(|(key, _)| key)))
    }

    /// Asked to give the range that a key is in to another group; or, if that is this one, to have a range begin there.
    pub(super) fn give(&mut self, turn: &mut Turn<'_, '_>, op: OpId, key: &Arc<str>, to: u32) {
        let refuse = |reason: &'static str| Reply::Refused { reason: reason.into() };
        let whose = self.whose(turn, [key]);
        let edges = |it: &Arc<Move>| [Some(it.first.clone()), it.end.clone()];
        let moved = self.tablet().moves().iter().flat_map(edges).flatten();
        let edges: SortedSet<Arc<str>> = turn.config.ranges.keys().cloned().chain(moved).collect();
        let reason = match &self.office {
            _ if turn.config.ranges.is_empty() => Some("keys are spread by their names: there are no ranges"),
            _ if to as usize >= turn.config.groups.len() => Some("there is no such group"),
            None => Some("it does not lead the group"),
            Some(office) if office.leaving.is_some() => Some("it is handing its office over"),
            Some(office) if office.giving.is_some() => Some("another range is on its way"),
            _ if !matches!(whose, Whose::Ours) => Some("the key belongs to another group"),
            _ => None,
        };
        if let Some(reason) = reason {
            return turn.cx.reply_at_once(op, refuse(reason));
        }
        let first =
            edges.range(..=key.clone()).next_back().filter(|_| to != turn.group).unwrap_or(key).clone();
        let end = edges.iter().find(|it| ***it > **key).cloned();
        let what = Arc::new(Move { stamp: 0, first, end, from: turn.group, to });
        if let Some(office) = &mut self.office {
            office.giving = Some(Giving { what: what.clone(), op });
        }
        if to != turn.group {
            self.clear(turn, &what);
        }
        self.give_if_free(turn);
    }

    /// Aborts the transactions that have to do with a range, but for those that are prepared or decided.
    fn clear(&mut self, turn: &mut Turn<'_, '_>, what: &Move) {
        let Some(office) = &self.office else { return };
        let holders: SortedSet<Owner> = office
            .table
            .holders()
            .filter(|(key, _)| what.has(key))
            .flat_map(|(_, it)| it.keys().copied())
            .collect();
        let touches = |it: &Member| {
            holders.contains(&it.owner)
                || match &it.stage {
                    Stage::Reading { wants: Some((_, key)) } => what.has(key),
                    Stage::Committing { share, .. } => {
                        share.reads.iter().any(|key| what.has(key))
                            || share.writes.iter().any(|(key, _)| what.has(key))
                    }
                    _ => false,
                }
        };
        let open: Vec<Txn> =
            office.members.iter().filter(|(_, it)| touches(it)).map(|(txn, _)| *txn).collect();
        for txn in open {
            let stage = self.office.as_ref().and_then(|it| Some(it.members.get(&txn)?.stage.clone()));
            match stage {
                Some(Stage::Reading { .. }) => {
                    self.release(turn, txn);
                    turn.cx.send_at_once(txn.client, Msg::Refused { txn, reason: Reason::Lost });
                }
                Some(Stage::Committing { share, .. }) => self.decline(turn, txn, &share, Reason::Lost),
                _ => {}
            }
        }
    }

    /// Has it written that a range belongs to another group, once nobody has a lock there.
    pub(super) fn give_if_free(&mut self, turn: &mut Turn<'_, '_>) {
        // Who hands its office over gives no stamps any more.
        let Some(office) = self.office.as_ref().filter(|it| it.leaving.is_none()) else { return };
        let Some(giving) = office.giving.as_ref().filter(|it| it.what.stamp == 0) else { return };
        if !giving.is_cut() && office.table.holders().any(|(key, _)| giving.what.has(key)) {
            return;
        }
        let Some(now) = turn.now() else { return };
        let Some(office) = &mut self.office else { return };
        let Some(giving) = &mut office.giving else { return };
        let stamp = now.latest().max(office.last.saturating_add(1));
        office.last = stamp;
        giving.what = Arc::new(Move { stamp, ..(*giving.what).clone() });
        let what = giving.what.clone();
        self.propose(turn, Record::Give(what), Proposal::Give);
    }

    /// That is in the log.
    pub(super) fn gave(&mut self, turn: &mut Turn<'_, '_>) {
        let cut = self.office.as_ref().and_then(|it| it.giving.as_ref()).filter(|it| it.is_cut());
        match cut.map(|it| it.what.stamp) {
            Some(at) => self.has_given(turn, at),
            None => self.hand_on(turn),
        }
    }

    /// Sends what has left to its new group, until that has it.
    pub(super) fn hand_on(&mut self, turn: &mut Turn<'_, '_>) {
        let leaving: Vec<Arc<Move>> = self.tablet().leaving().cloned().collect();
        for what in leaving {
            turn.busy = true;
            let taken = Arc::new(self.tablet().taken(&what));
            to_leader(turn, what.to, None, || Msg::Adopt(taken.clone()));
        }
    }

    /// Keys come from another group.
    pub(super) fn on_adopt(&mut self, turn: &mut Turn<'_, '_>, from: NodeId, taken: Arc<Taken>) {
        let Some(now) = turn.now() else { return };
        let known = self.tablet().has_taken(&taken.what);
        let Some(office) = self.office.as_mut().filter(|it| it.leaving.is_none()) else { return };
        let (group, at) = (taken.what.from, taken.what.stamp);
        if known {
            return turn.cx.send_at_once(from, Msg::Adopted { group, at });
        }
        let what = Proposal::Take { from, group, at };
        let is_same =
            |it: &Proposal| matches!(it, Proposal::Take { group: g, at: a, .. } if (*g, *a) == (group, at));
        if office.proposals.values().any(is_same) {
            return;
        }
        let stamp = now.latest().max(office.last.saturating_add(1)).max(at.saturating_add(1));
        office.last = stamp;
        self.propose(turn, Record::Take { stamp, taken }, what);
    }

    /// Another group has what this one has given to it.
    pub(super) fn on_adopted(&mut self, turn: &mut Turn<'_, '_>, at: Stamp) {
        let leaves = self.tablet().leaving().any(|it| it.stamp == at);
        let Some(office) = &self.office else { return };
        if leaves && !office.proposals.values().any(|it| *it == Proposal::Given(at)) {
            self.propose(turn, Record::Given { at }, Proposal::Given(at));
        }
    }

    /// Whoever wanted a range to go is told that it has.
    pub(super) fn has_given(&mut self, turn: &mut Turn<'_, '_>, at: Stamp) {
        let Some(office) = &mut self.office else { return };
        if let Some(giving) = office.giving.take_if(|it| it.what.stamp == at) {
            turn.cx.reply_at_once(giving.op, Reply::Done);
        }
    }
}
