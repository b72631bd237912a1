//! Strict two-phase locking at a server: a transaction acquires locks one by one, and releases them all when
//! it ends.
use std::sync::Arc;

use distlab_components::locks::{Changes, Mode, Prevention};
use distlab_components::program::Reason;
use distlab_sim::Cx;

use super::Server;
use crate::transactions::config::{Deadlock, Mutant};
use crate::transactions::message::{End, Msg, Report, Share, TxnId};
use crate::transactions::{Node, lock_waits};

impl Server {
    /// Requests a lock for a transaction. The client gets its response when the lock is granted.
    pub(super) fn lock(
        &mut self,
        cx: &mut Cx<'_, Node>,
        txn: TxnId,
        step: u32,
        key: &Arc<str>,
        exclusive: bool,
    ) {
        if self.is_over(txn) {
            return cx.send(txn.client, Msg::Refused { txn, reason: Reason::Lost });
        }
        *self.owners.entry(txn).or_default() = 0;
        let mode = if exclusive { Mode::Exclusive } else { Mode::Shared };
        if self.table.held(txn, key).is_some_and(|held| held >= mode) {
            return self.answer(cx, txn, step, key);
        }
        let is_repeated = self.waiting.insert(txn, (step, key.clone())).is_some();
        let changes = self.table.request(txn, key, mode, self.prevention());
        let is_granted = changes.granted.iter().any(|(owner, _)| *owner == txn);
        if !is_granted && !is_repeated {
            lock_waits::begin(cx, txn, cx.id.0, lock_waits::holders(&self.table, key));
        }
        self.notify_lock_changes(cx, changes, is_granted.then_some(txn));
    }

    /// Votes yes if the transaction still holds all locks that it was granted, and then protects it from
    /// being aborted by wound-wait.
    pub(super) fn vote_locked(
        &mut self,
        cx: &Cx<'_, Node>,
        txn: TxnId,
        share: &Share,
        prepared: bool,
    ) -> End {
        if self.config.breaks(Mutant::IgnoreWound) {
            return Ok(());
        }
        if !prepared && (share.epoch != cx.disk().incarnation || !self.owners.contains_key(&txn)) {
            return Err(Reason::Lost);
        }
        self.table.pin(txn);
        Ok(())
    }

    /// Restores the locks of prepared transactions after a restart. All other locks are lost.
    pub(super) fn restore_locks(&mut self, cx: &Cx<'_, Node>) {
        for (txn, prepared) in &cx.disk().prepared {
            let share = &prepared.share;
            share.reads.iter().for_each(|(key, _)| self.table.restore(*txn, key, Mode::Shared));
            share.writes.iter().for_each(|(key, _)| self.table.restore(*txn, key, Mode::Exclusive));
            self.table.pin(*txn);
            self.owners.insert(*txn, 0);
        }
    }

    /// Ends a transaction at this server, and grants its locks to the waiters.
    pub(super) fn drop_owner(&mut self, cx: &mut Cx<'_, Node>, txn: TxnId) {
        if self.config.deadlock().is_none() {
            return;
        }
        self.forget(txn);
        let changes = self.table.release(txn, self.prevention());
        self.notify_lock_changes(cx, changes, None);
    }

    fn forget(&mut self, txn: TxnId) {
        self.owners.remove(&txn);
        self.waiting.remove(&txn);
        if !self.is_over(txn) {
            self.over.insert(txn.session(), txn);
        }
    }

    /// Returns `true` if this attempt, or a later one of the same client session, has finished at this
    /// server.
    fn is_over(&self, txn: TxnId) -> bool {
        self.over.get(&txn.session()).is_some_and(|it| it.lane_order() >= txn.lane_order())
    }

    /// Notifies the clients whose transactions were aborted or were granted locks, and reports the new
    /// wait-for graph. The transaction `at_once` has got its lock without waiting.
    fn notify_lock_changes(
        &mut self,
        cx: &mut Cx<'_, Node>,
        changes: Changes<TxnId>,
        at_once: Option<TxnId>,
    ) {
        let wound = self.prevention() == Prevention::WoundWait;
        for txn in changes.killed {
            self.forget(txn);
            let reason = if wound { Reason::Wounded } else { Reason::Died };
            lock_waits::interrupt(cx, txn, self.config.lock_tables(), "abort", |cx| {
                cx.send(txn.client, Msg::Refused { txn, reason })
            });
        }
        for (txn, key) in changes.granted {
            if self.waiting.get(&txn).is_some_and(|(_, wanted)| *wanted == key) {
                let (step, key) = self.waiting.remove(&txn).expect("the entry was just found");
                if at_once == Some(txn) {
                    self.answer(cx, txn, step, &key);
                } else {
                    let table = cx.id.0;
                    self.answer(&mut cx.serving([("lock", (txn, table))], "lock"), txn, step, &key);
                    lock_waits::end(cx, txn, table);
                }
                if self.config.breaks(Mutant::UnlockEarly) {
                    let changes = self.table.release_shared(txn, &key, self.prevention());
                    self.notify_lock_changes(cx, changes, None);
                }
            }
        }
        self.report(cx, false);
    }

    fn prevention(&self) -> Prevention {
        self.config.deadlock().map_or(Prevention::Nothing, Deadlock::prevention)
    }

    pub(super) fn report_again(&mut self, cx: &mut Cx<'_, Node>) {
        self.report(cx, true);
    }

    /// Sends the wait-for graph to the coordinator if it has changed. With `again`, also resends an unchanged
    /// graph that has edges.
    fn report(&mut self, cx: &mut Cx<'_, Node>, again: bool) {
        let Some(Deadlock::Detect { .. }) = self.config.deadlock() else { return };
        if !again && self.table.recent().is_some_and(|it| !it.contended) {
            return;
        }
        let mut pairs: Vec<_> = self.table.edges().collect();
        pairs.sort_unstable();
        pairs.dedup();
        let changed = pairs != self.reported.pairs;
        if !(changed || again && !pairs.is_empty()) {
            return;
        }
        let mut ends: Vec<TxnId> = pairs.iter().map(|(_, blocker)| *blocker).collect();
        ends.dedup();
        ends.extend(pairs.iter().map(|(waiter, _)| *waiter));
        ends.sort();
        ends.dedup();
        let locks = ends.into_iter().map(|it| (it, self.table.count(it) as u32)).collect();
        let epoch = cx.disk().incarnation;
        let count =
            if self.reported.number.0 == epoch { self.reported.number.1 + u32::from(changed) } else { 1 };
        self.reported = Arc::new(Report { number: (epoch, count), pairs, locks });
        cx.serving_nothing().send(self.config.coordinator, Msg::Waits { report: self.reported.clone() });
    }
}
