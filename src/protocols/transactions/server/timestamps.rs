//! Timestamp-order validation at a server (lecture notes, Example 6.3).
use std::collections::BTreeSet;
use std::sync::Arc;

use distlab_components::program::Reason;
use distlab_sim::{Cx, SortedMap};

use super::Server;
use crate::transactions::Node;
use crate::transactions::config::Mutant;
use crate::transactions::disk::{Disk, Prepared};
use crate::transactions::message::{End, Serial, Share, TxnId};

/// Up to this many prepared transactions are scanned without an index. Model checking must stay below this
/// limit: it merges equal node states regardless of their disks, so a state must not carry an index of the
/// disk.
const MAX_SCANNED: usize = 32;

/// An index of the prepared transactions that read or write each key. It may include some that are no longer
/// prepared.
#[derive(Clone, Debug, Default)]
pub(super) struct ByKey(SortedMap<Arc<str>, BTreeSet<TxnId>>);

impl ByKey {
    fn of(disk: &Disk) -> Self {
        let mut index = Self::default();
        disk.prepared.iter().for_each(|(txn, it)| index.add(*txn, &it.share));
        index
    }

    pub(super) fn add(&mut self, txn: TxnId, share: &Share) {
        for key in keys(share) {
            self.0.entry(key.clone()).or_default().insert(txn);
        }
    }

    pub(super) fn remove(&mut self, txn: TxnId, share: &Share) {
        for key in keys(share) {
            if self.0.get_mut(key).is_some_and(|it| it.remove(&txn) && it.is_empty()) {
                self.0.remove(key);
            }
        }
    }
}

fn keys(share: &Share) -> impl Iterator<Item = &Arc<str>> {
    share.reads.iter().map(|(key, _)| key).chain(share.writes.iter().map(|(key, _)| key))
}

impl Server {
    /// Returns `true` if `test` holds for a prepared transaction other than `txn`. It may skip those that do not use `key`.
    fn any_other(&self, disk: &Disk, txn: TxnId, key: &Arc<str>, test: impl Fn(&Prepared) -> bool) -> bool {
        let holds = |other: &TxnId| *other != txn && disk.prepared.get(other).is_some_and(&test);
        match &*self.by_key {
            _ if self.config.breaks(Mutant::SkipPending) => false,
            Some(index) => index.0.get(key).is_some_and(|it| it.iter().any(holds)),
            None => disk.prepared.iter().any(|(other, it)| *other != txn && test(it)),
        }
    }

    /// Votes yes if the transaction's reads and writes are consistent with a serial execution in timestamp
    /// order.
    ///
    /// The server keeps only one version of each key, so it also rejects some serializable transactions:
    /// those that have read an overwritten version, or would write a version older than the stored one.
    pub(super) fn vote_in_order(
        &mut self,
        cx: &Cx<'_, Node>,
        serial: Serial,
        txn: TxnId,
        share: &Share,
    ) -> End {
        let disk = cx.disk();
        if disk.prepared.len() <= MAX_SCANNED / 2 {
            *self.by_key = None;
        } else if disk.prepared.len() > MAX_SCANNED {
            self.by_key.get_or_insert_with(|| ByKey::of(disk));
        }
        for (key, seen) in &share.reads {
            let overwritten = disk.item(key).version != *seen;
            // An earlier prepared transaction may still write a value that this one should have read.
            let pending = self.any_other(disk, txn, key, |it| {
                it.serial < serial && it.share.writes.iter().any(|(written, _)| written == key)
            });
            if overwritten || pending || *seen > serial {
                return Err(Reason::Timestamp);
            }
        }
        for (key, _) in &share.writes {
            let read_later = disk.read_at.get(key).is_some_and(|it| *it > serial);
            // A later prepared transaction should have read the value that this one writes.
            let pending = self.any_other(disk, txn, key, |it| {
                it.serial > serial && it.share.reads.iter().any(|(read, _)| read == key)
            });
            let readers = (read_later || pending) && !self.config.breaks(Mutant::SkipReaders);
            if readers || disk.item(key).version > serial {
                return Err(Reason::Timestamp);
            }
        }
        Ok(())
    }
}
