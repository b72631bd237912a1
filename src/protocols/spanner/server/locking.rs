//! Two-phase locking at a leader: shared locks for reads, and exclusive locks for writes, which are taken at
//! commit.
//!
//! Wound-wait prevents deadlocks: a younger transaction waits for an older one, and an older one aborts a
//! younger one. A prepared transaction cannot be wounded, because its coordinator may have committed it. If
//! an older transaction waits for it, the leader notifies that coordinator, which aborts it if votes are
//! still missing.
use std::sync::Arc;

use distlab_components::commitment::Txn;
use distlab_components::locks::{Changes, Mode, Prevention};
use distlab_components::program::Reason;
use distlab_components::store::tablet::{Owner, Stamp};

use super::leader::{Stage, TxnState};
use super::moving::Ownership;
use super::{Group, GroupCx};
use crate::spanner::config::Mutant;
use crate::spanner::message::{LockedRead, Msg, Share, Ticket};
use crate::transactions::lock_waits;

impl Group {
    /// Requests a shared lock for a read. The client gets its response when the lock is granted.
    pub(super) fn on_lock(&mut self, turn: &mut GroupCx<'_, '_>, owner: Owner, step: u32, key: Arc<str>) {
        let (over, ownership) = (self.tablet().outcome(owner.txn).is_some(), self.ownership(turn, [&key]));
        let Some(state) = &mut self.office else { return };
        if state.leaving.is_some() {
            return; // the client will retry at the next leader
        }
        match &ownership {
            Ownership::Ours => {}
            Ownership::Unknown => return, // the client will retry
            Ownership::Gone(to) => turn.cx.send_at_once(owner.txn.client, Msg::Moved(to.clone())),
        }
        if over || matches!(ownership, Ownership::Gone(_)) {
            let (txn, reason) = (owner.txn, Reason::Lost);
            return turn.cx.send_at_once(txn.client, Msg::Refused { txn, reason });
        }
        if !state.members.contains_key(&owner.txn) {
            let (ticket, stage) = (state.number(), Stage::Reading { wants: None });
            state.members.insert(owner.txn, TxnState { owner, ticket, quiet: 0, stage });
            turn.busy = true;
        }
        let Some(member) = state.members.get_mut(&owner.txn) else { return };
        member.quiet = 0;
        let Stage::Reading { wants } = &mut member.stage else { return };
        let is_repeated = wants.replace((step, key.clone())).is_some_and(|(earlier, _)| earlier == step);
        if !is_repeated {
            turn.park(owner.txn);
        }
        if state.table.held(owner, &key).is_some() {
            return self.answer_lock(turn, owner.txn);
        }
        let changes = state.table.request(owner, &key, Mode::Shared, Prevention::WoundWait);
        if !is_repeated && changes.granted.iter().all(|(granted, _)| *granted != owner) {
            let holders = lock_waits::holders(&state.table, &key).map(|holder| holder.txn);
            lock_waits::begin(turn.cx, owner.txn, turn.group, holders);
        }
        self.on_lock_changes(turn, changes);
    }

    /// Responds to a locking read whose lock is granted, once the timestamp of the key's latest version has
    /// passed.
    pub(super) fn answer_lock(&mut self, turn: &mut GroupCx<'_, '_>, txn: Txn) {
        let Some(state) = &self.office else { return };
        let Some(member) = state.members.get(&txn) else { return };
        let Stage::Reading { wants: Some((step, key)) } = &member.stage else { return };
        let version = self.tablet().get(key, Stamp::MAX);
        if !turn.has_passed(version.stamp) {
            return self.await_passed(turn, version.stamp, txn);
        }
        let ticket = Ticket { term: state.term, number: member.ticket };
        let held = LockedRead { txn, step: *step, group: turn.group, ticket, value: version.value };
        turn.cx.send_at_once(txn.client, Msg::Held(Arc::new(held)));
    }

    /// Aborts the transactions that were wounded, and resumes those that were granted a lock.
    pub(super) fn on_lock_changes(&mut self, turn: &mut GroupCx<'_, '_>, changes: Changes<Owner>) {
        for owner in changes.killed {
            turn.interrupt(owner.txn, "abort", |turn| self.on_wounded(turn, owner.txn));
        }
        for (owner, key) in changes.granted {
            lock_waits::end(turn.cx, owner.txn, turn.group);
            let stage =
                self.office.as_ref().and_then(|it| it.members.get(&owner.txn)).map(|member| &member.stage);
            match stage {
                Some(Stage::Reading { wants: Some((_, wanted)) }) if *wanted == key => {
                    turn.resume(owner.txn, "lock", |turn| self.answer_lock(turn, owner.txn));
                }
                Some(Stage::Committing { .. }) => {
                    turn.resume(owner.txn, "lock", |turn| self.lock_all(turn, owner.txn))
                }
                _ => {}
            }
        }
    }

    /// Aborts a transaction that has lost its locks to an older one.
    fn on_wounded(&mut self, turn: &mut GroupCx<'_, '_>, txn: Txn) {
        let Some(state) = &mut self.office else { return };
        match state.members.get(&txn).map(|it| it.stage.clone()) {
            Some(Stage::Reading { .. }) => {
                state.members.remove(&txn);
                turn.cx.send_at_once(txn.client, Msg::Refused { txn, reason: Reason::Wounded });
            }
            Some(Stage::Committing { share, .. }) => self.decline(turn, txn, &share, Reason::Wounded),
            _ => {}
        }
    }

    /// Ends a transaction at this leader, and grants its locks to the waiters.
    pub(super) fn release(&mut self, turn: &mut GroupCx<'_, '_>, txn: Txn) {
        let Some(state) = &mut self.office else { return };
        if let Some(member) = state.members.remove(&txn) {
            let changes = state.table.release(member.owner, Prevention::WoundWait);
            self.on_lock_changes(turn, changes);
        }
    }

    /// Handles a keepalive. Refuses it if the transaction has lost its locks.
    pub(super) fn on_alive(&mut self, turn: &mut GroupCx<'_, '_>, txn: Txn) {
        let Some(state) = &mut self.office else { return };
        match state.members.get_mut(&txn) {
            Some(member) => member.quiet = 0,
            None => turn.interrupt(txn, "abort", |turn| {
                turn.cx.send_at_once(txn.client, Msg::Refused { txn, reason: Reason::Lost })
            }),
        }
    }

    /// Handles a client's abort. A prepared transaction keeps waiting for its coordinator.
    pub(super) fn on_release(&mut self, turn: &mut GroupCx<'_, '_>, txn: Txn) {
        let stage = self.office.as_ref().and_then(|it| it.members.get(&txn)).map(|it| &it.stage);
        if let Some(Stage::Reading { .. } | Stage::Committing { .. }) = stage {
            self.release(turn, txn);
        }
    }

    /// Returns `true` if the transaction still holds all its read locks, and this leader granted them in the
    /// current term.
    pub(super) fn has_kept_locks(&self, turn: &GroupCx<'_, '_>, owner: Owner, share: &Share) -> bool {
        if turn.breaks(Mutant::IgnoreTerm) {
            return true;
        }
        let Some(Ticket { term, number }) = share.ticket else { return share.reads.is_empty() };
        let Some(state) = &self.office else { return false };
        state.term == term
            && state.members.get(&owner.txn).is_some_and(|it| it.ticket == number)
            && share.reads.iter().all(|key| state.table.held(owner, key).is_some())
    }
}
