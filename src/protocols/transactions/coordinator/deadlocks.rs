//! Centralized deadlock detection: the coordinator merges the wait-for graphs of all servers.
//!
//! The reports date from different times, but a cycle is still a real deadlock: a waiting transaction
//! releases no locks, so if the last edge of a cycle holds, so do the others. The exception is a transaction
//! that was aborted in the meantime. It can cause a phantom deadlock and an unnecessary abort.
use std::collections::BTreeSet;
use std::sync::Arc;

use distlab_components::locks::WaitGraph;
use distlab_sim::{Cx, NodeId};

use super::Coordinator;
use crate::transactions::config::Deadlock;
use crate::transactions::message::{Msg, Report, TxnId};
use crate::transactions::{Node, lock_waits};

impl Coordinator {
    pub(super) fn on_waits(&mut self, cx: &mut Cx<'_, Node>, from: NodeId, report: Arc<Report>) {
        let Some(Deadlock::Detect { victim }) = self.config.deadlock() else { return };
        if self.reports.get(&from).is_some_and(|it| it.number >= report.number) {
            return; // not newer than the stored report
        }
        self.reports.insert(from, report);
        let mut graph = WaitGraph::default();
        for report in self.reports.values() {
            let doomed: Vec<TxnId> = self.doomed_in(report).collect();
            let is_active = |txn| doomed.binary_search(txn).is_err();
            let active = report.pairs.iter().filter(|(a, b)| is_active(a) && is_active(b));
            active.for_each(|(waiter, blocker)| graph.wait(*waiter, *blocker));
            report.locks.iter().for_each(|(owner, count)| graph.locks(*owner, *count));
        }
        for txn in graph.victims(victim) {
            self.doomed.insert(txn.session(), txn);
            lock_waits::interrupt(cx, txn, self.config.lock_tables(), "abort", |cx| {
                cx.note("deadlock", u64::from(txn.age));
                cx.send(txn.client, Msg::Doomed { txn });
            });
        }
    }

    fn is_doomed(&self, txn: TxnId) -> bool {
        self.doomed.get(&txn.session()).is_some_and(|it| it.lane_order() >= txn.lane_order())
    }

    /// Iterates in sorted order over the deadlock victims in a report. Its `locks` list every waiter and
    /// blocker.
    fn doomed_in<'a>(&'a self, report: &'a Report) -> impl Iterator<Item = TxnId> + 'a {
        report.locks.iter().map(|(it, _)| *it).filter(|it| self.is_doomed(*it))
    }

    /// Iterates over the victims that still appear in a report, and so may have missed their abort message.
    fn pending_victims(&self) -> impl Iterator<Item = TxnId> + '_ {
        self.reports.values().flat_map(|it| self.doomed_in(it))
    }

    pub(super) fn waits_for_doomed(&self) -> bool {
        !self.doomed.is_empty() && self.pending_victims().next().is_some()
    }

    pub(super) fn resend_aborts(&self, cx: &mut Cx<'_, Node>) {
        let pending_victims: BTreeSet<TxnId> = self.pending_victims().collect();
        for txn in pending_victims {
            lock_waits::interrupt(cx, txn, self.config.lock_tables(), "retry", |cx| {
                cx.send(txn.client, Msg::Doomed { txn })
            });
        }
    }
}
