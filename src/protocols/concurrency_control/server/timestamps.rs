//! Validation in the order of timestamps at a server (notes, Example 6.3).
use std::collections::BTreeSet;
use std::sync::Arc;

use distlab_components::program::Reason;
use distlab_sim::{Cx, SortedMap};

use super::Server;
use crate::concurrency_control::Node;
use crate::concurrency_control::config::Mutant;
use crate::concurrency_control::disk::{Disk, Prepared};
use crate::concurrency_control::message::{End, Serial, Share, TxnId};

/// Up to this many prepared transactions are scanned. Explorations stay below it: they take equal states for one, whatever
/// their disks hold, and so must not see an index of the disk.
const FEW: usize = 32;

/// The prepared transactions that read or write each key. It may also have some that are no longer prepared.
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

    /// Whether a transaction's part is as if all had run in the order of their timestamps.
    ///
    /// A server has one version of a key, so it says NO to some that could have committed: whoever has read,
    /// or would write, something older than what is there.
    pub(super) fn vote_in_order(
        &mut self,
        cx: &Cx<'_, Node>,
        serial: Serial,
        txn: TxnId,
        share: &Share,
    ) -> End {
        let disk = cx.disk();
        if disk.prepared.len() <= FEW / 2 {
            *self.by_key = None;
        } else if disk.prepared.len() > FEW {
            self.by_key.get_or_insert_with(|| ByKey::of(disk));
        }
        for (key, seen) in &share.reads {
            let overwritten = disk.item(key).version != *seen;
            // One that came before, and may yet write what should have been read.
            let pending = self.any_other(disk, txn, key, |it| {
                it.serial < serial && it.share.writes.iter().any(|(written, _)| written == key)
            });
            if overwritten || pending || *seen > serial {
                return Err(Reason::Timestamp);
            }
        }
        for (key, _) in &share.writes {
            let read_later = disk.read_at.get(key).is_some_and(|it| *it > serial);
            // One that comes after, and has read what this would have written.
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
