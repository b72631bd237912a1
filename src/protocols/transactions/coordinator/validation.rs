//! Centralized OCC: the coordinator validates transactions and finds a serial order (lecture notes, Example
//! 6.1).
//!
//! The coordinator stores the current version of every key, and aborts a transaction that has read an older
//! one. The remaining transactions of a batch have all read the same state, and none has finished, so any
//! order that satisfies their dependencies is strictly serializable.
use std::collections::BTreeSet;
use std::sync::Arc;

use distlab_components::program::Reason;
use distlab_components::serial::{Footprint, validate};
use distlab_sim::{Cx, Span, Time};

use super::Coordinator;
use crate::transactions::Node;
use crate::transactions::config::{Control, Mutant};
use crate::transactions::disk::{Decided, Disk, Write};
use crate::transactions::message::{Body, Item, Timer, TxnId};

impl Coordinator {
    pub(super) fn gather(&mut self, cx: &mut Cx<'_, Node>, txn: TxnId, body: Arc<Body>, window: Time) {
        self.batch.push((txn, body));
        if window == 0 {
            self.validate_batch(cx);
        } else if self.batch.len() == 1 {
            cx.serving_nothing().arm(Timer::Batch, Span::exactly(window));
        }
    }

    pub(super) fn validate_batch(&mut self, cx: &mut Cx<'_, Node>) {
        let Control::Graph { policy, .. } = self.config.control else { return };
        let mut fresh = Vec::new();
        for (txn, body) in std::mem::take(&mut self.batch) {
            if self.is_stale(cx.disk(), &body) {
                self.finish(&mut cx.serving([("commit", txn)], "batch"), txn, Err(Reason::Stale), vec![]);
            } else {
                fresh.push((txn, body));
            }
        }
        let footprints: Vec<Footprint> =
            fresh.iter().map(|(_, body)| self.footprint(cx.disk(), body)).collect();
        let verdict = validate(&footprints, policy);
        for at in verdict.aborted {
            let txn = fresh[at].0;
            self.finish(&mut cx.serving([("commit", txn)], "batch"), txn, Err(Reason::Cycle), vec![]);
        }
        for at in verdict.order {
            let (txn, body) = &fresh[at];
            self.commit(&mut cx.serving([("commit", txn)], "batch"), *txn, body);
        }
    }

    /// Returns `true` if a key in the read set has been overwritten since it was read.
    fn is_stale(&self, disk: &Disk, body: &Body) -> bool {
        let old = |(key, seen): &(Arc<str>, u64)| disk.versions.get(key).copied().unwrap_or(0) != *seen;
        body.reads.iter().any(old) && !self.config.breaks(Mutant::SkipReadValidation)
    }

    /// Returns the read and write sets for validation. Each write is assumed to create the next version of
    /// its key.
    fn footprint(&self, disk: &Disk, body: &Body) -> Footprint {
        let next = |key: &Arc<str>| disk.versions.get(key).copied().unwrap_or(0) + 1;
        let reads = if self.config.breaks(Mutant::SkipGraph) { vec![] } else { body.reads.clone() };
        Footprint { reads, writes: body.writes.iter().map(|(key, _)| (key.clone(), next(key))).collect() }
    }

    fn commit(&mut self, cx: &mut Cx<'_, Node>, txn: TxnId, body: &Body) {
        let (mut writes, mut items, mut servers) = (Vec::new(), Vec::new(), BTreeSet::new());
        for (key, value) in &body.writes {
            let version = cx.disk().versions.get(key).copied().unwrap_or(0) + 1;
            writes.push(Write::Version(key.clone(), Some(version)));
            items.push((key.clone(), Arc::new(Item { value: value.clone(), version })));
            servers.insert(self.config.server_of(key));
        }
        if items.is_empty() {
            return self.finish(cx, txn, Ok(()), vec![]);
        }
        let serial = self.next_serial(cx.disk());
        writes.push(Write::Decided(serial, Some(Decided { txn, servers, items }.into())));
        self.finish(cx, txn, Ok(()), writes);
        self.send_commit(cx, serial);
    }
}
