//! The durable state of servers, the coordinator and clients.
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use distlab_components::program::Version;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{NodeId, Storage};

use super::message::{End, Item, Serial, Share, TxnId};

/// A node's durable state. A client stores only its incarnation.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(default)]
pub struct Disk {
    /// The number of times that the node has started.
    pub incarnation: u32,
    /// On a server: the value and version of each key.
    pub items: BTreeMap<Arc<str>, Arc<Item>>,
    /// On a server with timestamp ordering: the timestamp of the latest committed transaction that read each
    /// key.
    pub read_at: BTreeMap<Arc<str>, Serial>,
    /// On a server: the transactions for which it has voted yes and whose outcome it has not received.
    pub prepared: BTreeMap<TxnId, Prepared>,
    /// On the coordinator: the commits that some server has not acknowledged yet.
    pub decided: BTreeMap<Serial, Arc<Decided>>,
    /// On the coordinator: the outcome of the latest transaction of each client session, keyed by client and
    /// lane.
    pub ended: BTreeMap<(NodeId, u32), Ended>,
    /// On the coordinator in centralized OCC: the current version of each key.
    pub versions: BTreeMap<Arc<str>, Version>,
}

/// A transaction for which a server has voted yes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Prepared {
    /// The commit round in which the server voted.
    pub serial: Serial,
    /// The transaction's reads and writes at this server.
    pub share: Arc<Share>,
}

/// The coordinator's commit record.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Decided {
    /// The committed transaction.
    pub txn: TxnId,
    /// The servers that must apply the transaction.
    pub servers: BTreeSet<NodeId>,
    /// The items to install in centralized OCC. Empty otherwise, because the prepare requests carried the
    /// writes.
    pub items: Vec<(Arc<str>, Arc<Item>)>,
}

/// The outcome of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Ended {
    /// The transaction that ended.
    pub txn: TxnId,
    /// Whether it committed, or why it was aborted.
    pub end: End,
}

/// A write to the disk. Each variant carries the new content of one entry, and `None` removes the entry.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs)] // each variant is named after the field of `Disk` that it changes
pub enum Write {
    Incarnation(u32),
    Item(Arc<str>, Option<Arc<Item>>),
    ReadAt(Arc<str>, Option<Serial>),
    Prepared(TxnId, Option<Prepared>),
    Decided(Serial, Option<Arc<Decided>>),
    Ended((NodeId, u32), Option<Ended>),
    Version(Arc<str>, Option<Version>),
    /// Several writes that are applied atomically.
    All(Vec<Write>),
}

impl Disk {
    /// Returns the value and version of `key`, or the default item if it was never written.
    pub fn item(&self, key: &str) -> Arc<Item> {
        self.items.get(key).cloned().unwrap_or_default()
    }
}

/// Sets or removes an entry, and returns the previous value.
fn set<K: Ord, V>(map: &mut BTreeMap<K, V>, key: K, value: Option<V>) -> Option<V> {
    match value {
        Some(value) => map.insert(key, value),
        None => map.remove(&key),
    }
}

impl Storage for Disk {
    type Write = Write;

    fn apply(&mut self, write: Write) -> Write {
        match write {
            Write::Incarnation(new) => Write::Incarnation(std::mem::replace(&mut self.incarnation, new)),
            Write::Item(key, it) => Write::Item(key.clone(), set(&mut self.items, key, it)),
            Write::ReadAt(key, it) => Write::ReadAt(key.clone(), set(&mut self.read_at, key, it)),
            Write::Prepared(txn, it) => Write::Prepared(txn, set(&mut self.prepared, txn, it)),
            Write::Decided(serial, it) => Write::Decided(serial, set(&mut self.decided, serial, it)),
            Write::Ended(lane, it) => Write::Ended(lane, set(&mut self.ended, lane, it)),
            Write::Version(key, it) => Write::Version(key.clone(), set(&mut self.versions, key, it)),
            Write::All(writes) => {
                let mut inverses: Vec<Write> = writes.into_iter().map(|write| self.apply(write)).collect();
                inverses.reverse();
                Write::All(inverses)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_write_is_undone_by_its_inverse() {
        let txn = TxnId { age: 1, client: NodeId(2), lane: 0, incarnation: 1, attempt: 1 };
        let prepared = |serial| Prepared { serial, share: Arc::default() };
        let item = |version| Arc::new(Item { value: 7.into(), version });
        let writes = vec![
            Write::Incarnation(3),
            Write::Item("x".into(), Some(item(1))),
            Write::Item("x".into(), Some(item(2))),
            Write::Prepared(txn, Some(prepared(1))),
            Write::Prepared(txn, Some(prepared(2))),
            Write::Prepared(txn, None),
            Write::ReadAt("x".into(), Some(4)),
            Write::Version("x".into(), Some(4)),
            Write::Ended((NodeId(2), 0), Some(Ended { txn, end: Ok(()) })),
        ];
        let mut disk = Disk::default();
        let mut undo: Vec<(Disk, Write)> = Vec::new();
        for write in writes.iter().cloned().chain([Write::All(writes.clone())]) {
            let before = disk.clone();
            let inverse = disk.apply(write);
            undo.push((before, inverse));
        }
        for (before, inverse) in undo.into_iter().rev() {
            disk.apply(inverse);
            assert_eq!(disk, before);
        }
    }
}
