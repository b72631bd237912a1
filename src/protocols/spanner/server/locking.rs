//! Locks: shared for what a transaction reads, alone for what it writes, the latter only when it commits.
//!
//! Who is younger waits for who is older, and gives way to him, unless it is prepared: others may have committed it by
//! then. An older one that waits for it has the coordinator asked, who aborts what still lacks votes: so nobody waits in
//! a circle.
use std::sync::Arc;

use distlab_components::commitment::Txn;
use distlab_components::locks::{Changes, Mode, Prevention};
use distlab_components::program::Reason;
use distlab_components::store::tablet::{Owner, Stamp};

use super::moving::Whose;
use super::office::{Member, Stage};
use super::{Group, Turn};
use crate::spanner::config::Mutant;
use crate::spanner::message::{Held, Msg, Share, Ticket};

impl Group {
    /// A transaction wants to read a key. It is answered when it has the lock.
    pub(super) fn on_lock(&mut self, turn: &mut Turn<'_, '_>, owner: Owner, step: u32, key: Arc<str>) {
        let (over, whose) = (self.tablet().outcome(owner.txn).is_some(), self.whose(turn, [&key]));
        let Some(office) = &mut self.office else { return };
        if office.leaving.is_some() {
            return; // its successor is asked again
        }
        match &whose {
            Whose::Ours => {}
            Whose::Unknown => return, // it is asked again
            Whose::Gone(to) => turn.cx.send_at_once(owner.txn.client, Msg::Moved(to.clone())),
        }
        if over || matches!(whose, Whose::Gone(_)) {
            let (txn, reason) = (owner.txn, Reason::Lost);
            return turn.cx.send_at_once(txn.client, Msg::Refused { txn, reason });
        }
        if !office.members.contains_key(&owner.txn) {
            let (ticket, stage) = (office.number(), Stage::Reading { wants: None });
            office.members.insert(owner.txn, Member { owner, ticket, quiet: 0, stage });
            turn.busy = true;
        }
        let Some(member) = office.members.get_mut(&owner.txn) else { return };
        member.quiet = 0;
        let Stage::Reading { wants } = &mut member.stage else { return };
        *wants = Some((step, key.clone()));
        if office.table.held(owner, &key).is_some() {
            return self.answer_lock(turn, owner.txn);
        }
        let changes = office.table.request(owner, &key, Mode::Shared, Prevention::WoundWait);
        self.changed(turn, changes);
    }

    /// A transaction has the lock that it wants: it is told what the key holds, once that is so for everybody.
    pub(super) fn answer_lock(&mut self, turn: &mut Turn<'_, '_>, txn: Txn) {
        let Some(office) = &self.office else { return };
        let Some(member) = office.members.get(&txn) else { return };
        let Stage::Reading { wants: Some((step, key)) } = &member.stage else { return };
        let version = self.tablet().get(key, Stamp::MAX);
        if !turn.has_passed(version.stamp) {
            return self.await_passed(turn, version.stamp, txn);
        }
        let ticket = Ticket { term: office.term, number: member.ticket };
        let held = Held { txn, step: *step, group: turn.group, ticket, value: version.value };
        turn.cx.send_at_once(txn.client, Msg::Held(Arc::new(held)));
    }

    /// Tells everybody what a change of the table means for him.
    pub(super) fn changed(&mut self, turn: &mut Turn<'_, '_>, changes: Changes<Owner>) {
        for owner in changes.killed {
            self.wounded(turn, owner.txn);
        }
        for (owner, key) in changes.granted {
            let stage =
                self.office.as_ref().and_then(|it| it.members.get(&owner.txn)).map(|member| &member.stage);
            match stage {
                Some(Stage::Reading { wants: Some((_, wanted)) }) if *wanted == key => {
                    self.answer_lock(turn, owner.txn);
                }
                Some(Stage::Committing { .. }) => self.lock_all(turn, owner.txn),
                _ => {}
            }
        }
    }

    /// An older transaction was in need of its locks, and has taken them all.
    fn wounded(&mut self, turn: &mut Turn<'_, '_>, txn: Txn) {
        let Some(office) = &mut self.office else { return };
        match office.members.get(&txn).map(|it| it.stage.clone()) {
            Some(Stage::Reading { .. }) => {
                office.members.remove(&txn);
                turn.cx.send_at_once(txn.client, Msg::Refused { txn, reason: Reason::Wounded });
            }
            Some(Stage::Committing { share, .. }) => self.decline(turn, txn, &share, Reason::Wounded),
            _ => {}
        }
    }

    /// A transaction is over here: its locks go to whoever waits for them.
    pub(super) fn release(&mut self, turn: &mut Turn<'_, '_>, txn: Txn) {
        let Some(office) = &mut self.office else { return };
        if let Some(member) = office.members.remove(&txn) {
            let changes = office.table.release(member.owner, Prevention::WoundWait);
            self.changed(turn, changes);
        }
    }

    /// Its client is still there; or asks for one that has lost its locks.
    pub(super) fn on_alive(&mut self, turn: &mut Turn<'_, '_>, txn: Txn) {
        let Some(office) = &mut self.office else { return };
        match office.members.get_mut(&txn) {
            Some(member) => member.quiet = 0,
            None => turn.cx.send_at_once(txn.client, Msg::Refused { txn, reason: Reason::Lost }),
        }
    }

    /// A client gives a transaction up. What is prepared waits for its coordinator.
    pub(super) fn on_release(&mut self, turn: &mut Turn<'_, '_>, txn: Txn) {
        let stage = self.office.as_ref().and_then(|it| it.members.get(&txn)).map(|it| &it.stage);
        if let Some(Stage::Reading { .. } | Stage::Committing { .. }) = stage {
            self.release(turn, txn);
        }
    }

    /// Whether a transaction still has all the locks that it was given for its reads: by this leader, in this term.
    pub(super) fn has_kept_locks(&self, turn: &Turn<'_, '_>, owner: Owner, share: &Share) -> bool {
        if turn.breaks(Mutant::IgnoreTerm) {
            return true;
        }
        let Some(Ticket { term, number }) = share.ticket else { return share.reads.is_empty() };
        let Some(office) = &self.office else { return false };
        office.term == term
            && office.members.get(&owner.txn).is_some_and(|it| it.ticket == number)
            && share.reads.iter().all(|key| office.table.held(owner, key).is_some())
    }
}
