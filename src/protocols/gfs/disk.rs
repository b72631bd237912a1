//! Persistent state: the operation log of a master, and the replicas of a chunkserver.
use std::sync::Arc;

use distlab_components::content::Content;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Chunked, NodeId, SharedMap, SortedMap, Storage};

use super::message::ClientWrite;
use super::names::{Handle, Names, Record};
use crate::raft;

/// The replicas of a chunkserver, by chunk handle.
pub type ReplicaMap = SharedMap<Handle, Replica>;

/// The disk of a node. A master uses `journal` or `raft`; a chunkserver uses `epoch` and `replicas`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Disk {
    /// The highest epoch that a chunkserver has seen, and the master of that epoch.
    pub epoch: (u32, NodeId),
    /// The master's operation log, with log shipping.
    pub journal: Journal,
    /// The replicas of a chunkserver.
    pub replicas: ReplicaMap,
    /// The persistent Raft state, if Raft replicates the operation log.
    #[serde(default)]
    pub raft: Option<Box<raft::Disk>>,
}

/// The master's operation log: a checkpoint and the records after it.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Journal {
    /// The current master epoch, which increases at each failover.
    pub epoch: u32,
    /// The node that is master in that epoch.
    pub master: NodeId,
    /// The in-sync shadows, which must have a record before it is committed.
    pub shadows: Vec<NodeId>,
    /// Number of records that the checkpoint replaces.
    pub before: u64,
    /// The namespace after the first `before` records.
    pub checkpoint: Arc<Names>,
    /// The records after the checkpoint.
    pub records: Chunked<Record>,
}

impl Journal {
    /// Returns the index of the last record.
    pub fn last(&self) -> u64 {
        self.before + self.records.len() as u64
    }

    /// Rebuilds the namespace by replaying the records on the checkpoint.
    pub fn names(&self) -> Names {
        let mut names = (*self.checkpoint).clone();
        self.records.iter().for_each(|it| names.apply(it));
        names
    }
}

/// One chunkserver's copy of a chunk.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Replica {
    /// The chunk version of this replica.
    pub version: u32,
    /// The stored bytes.
    pub data: Content,
    /// Metadata about the bytes, or `None` if the replica consists only of appended records and is not
    /// corrupted.
    pub marks: Option<Arc<Marks>>,
}

/// Metadata of a replica: the origin of each byte range, and the checksums of corrupted blocks.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Marks {
    /// The written ranges, in ascending order. All other bytes are padding or holes.
    pub written: Vec<Mark>,
    /// The original checksum of each corrupted block, by block index. All other blocks match their checksums.
    pub sums: SortedMap<u64, u64>,
}

/// A byte range that comes from one write, or from consecutive record appends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Mark {
    /// Offset of the first byte.
    pub from: u64,
    /// End offset, exclusive.
    pub to: u64,
    /// The write that produced the range, or `None` for appended records.
    pub by: Option<ClientWrite>,
}

impl Replica {
    /// Returns the size in bytes.
    pub fn size(&self) -> u64 {
        self.data.len()
    }

    /// Returns `true` if all blocks that overlap `from..to` match their checksums.
    pub fn is_sound(&self, from: u64, to: u64, block_size: u64) -> bool {
        let Some(marks) = self.marks.as_ref().filter(|it| !it.sums.is_empty() && from < to) else {
            return true;
        };
        let blocks = marks.sums.range(from / block_size..=(to - 1) / block_size);
        blocks.into_iter().all(|(block, sum)| self.block(*block, block_size).digest() == *sum)
    }

    /// Returns `true` if the blocks that a write of `from..to` would overwrite only in part match their
    /// checksums.
    pub fn has_sound_edges(&self, from: u64, to: u64, block_size: u64) -> bool {
        let begins = from.is_multiple_of(block_size) || self.is_sound(from, from + 1, block_size);
        let ends =
            to.is_multiple_of(block_size) || to >= self.size() || self.is_sound(to - 1, to, block_size);
        begins && ends
    }

    fn block(&self, block: u64, block_size: u64) -> Content {
        self.data.slice(block * block_size..(block + 1) * block_size)
    }

    /// Writes `bytes` at offset `at`, and updates the metadata.
    pub fn write(&mut self, at: u64, bytes: &Content, by: Option<ClientWrite>, block_size: u64) {
        let to = at + bytes.len();
        if self.marks.is_some() || by.is_some() || at != self.size() {
            let marks = self.marks();
            if to > at {
                marks.sums.retain(|block, _| (block + 1) * block_size <= at || block * block_size >= to);
            }
            marks.write(Mark { from: at, to, by });
        }
        self.data.write(at, bytes);
    }

    /// Pads the replica with zeros to `to` bytes.
    pub fn pad(&mut self, to: u64) {
        if to > self.size() {
            self.marks();
            self.data.write(to, &Content::default());
        }
    }

    /// Simulates silent corruption: flips one bit of the byte at offset `at`, and keeps the block's old
    /// checksum.
    pub fn damage(&mut self, at: u64, block_size: u64) {
        let mut byte = [0];
        self.data.read(at, &mut byte);
        let (block, sum) = (at / block_size, self.block(at / block_size, block_size).digest());
        self.marks().sums.entry(block).or_insert(sum);
        self.data.write(at, &Content::from(vec![byte[0] ^ 1]));
    }

    fn marks(&mut self) -> &mut Marks {
        let to = self.size();
        let appended = || Mark { from: 0, to, by: None };
        let marks = self.marks.get_or_insert_with(|| {
            let written = if to > 0 { vec![appended()] } else { Vec::new() };
            Arc::new(Marks { written, sums: SortedMap::new() })
        });
        Arc::make_mut(marks)
    }
}

impl Marks {
    fn write(&mut self, new: Mark) {
        if new.from == new.to {
            return;
        }
        let first = self.written.partition_point(|it| it.to <= new.from);
        let behind = self.written.partition_point(|it| it.from < new.to);
        let mut parts = Vec::with_capacity(3);
        if let Some(before) = self.written.get(first).filter(|it| it.from < new.from) {
            parts.push(Mark { to: new.from, ..*before });
        }
        parts.push(new);
        if let Some(after) =
            behind.checked_sub(1).and_then(|it| self.written.get(it)).filter(|it| it.to > new.to)
        {
            parts.push(Mark { from: new.to, ..*after });
        }
        self.written.splice(first..behind, parts);
        // Merge adjacent ranges that have the same origin.
        let from = first.saturating_sub(1);
        let tail = self.written.split_off(from);
        for mark in tail {
            match self.written.last_mut() {
                Some(last) if last.to == mark.from && last.by == mark.by => last.to = mark.to,
                _ => self.written.push(mark),
            }
        }
    }
}

/// A write to the disk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Write {
    /// Stores a new epoch and its master.
    Epoch(u32, NodeId),
    /// Appends a record to the operation log.
    Record(Record),
    /// Removes the last record of the log. This is the inverse of `Record`.
    Forget,
    /// Replaces the whole log.
    Journal(Arc<Journal>),
    /// Replaces a replica, or deletes it if the value is `None`.
    Replica(Handle, Option<Replica>),
    /// Replaces or deletes several replicas.
    Replicas(Vec<(Handle, Option<Replica>)>),
    /// A write to the Raft state.
    Raft(raft::Write),
}

impl Storage for Disk {
    type Write = Write;

    fn apply(&mut self, write: Write) -> Write {
        match write {
            Write::Epoch(epoch, master) => {
                let (epoch, master) = std::mem::replace(&mut self.epoch, (epoch, master));
                Write::Epoch(epoch, master)
            }
            Write::Record(record) => {
                self.journal.records.push(record);
                Write::Forget
            }
            Write::Forget => {
                let records = &mut self.journal.records;
                let last = records.last().cloned();
                records.truncate(records.len().saturating_sub(1));
                last.map_or(Write::Forget, Write::Record)
            }
            Write::Journal(journal) => {
                let new = Arc::unwrap_or_clone(journal);
                Write::Journal(Arc::new(std::mem::replace(&mut self.journal, new)))
            }
            Write::Replica(handle, replica) => Write::Replica(handle, self.put(handle, replica)),
            Write::Replicas(mut all) => {
                let in_order = all.is_sorted_by(|one, next| one.0 < next.0);
                if self.replicas.is_empty() && in_order && all.iter().all(|(_, it)| it.is_some()) {
                    let gone = all.iter().map(|(handle, _)| (*handle, None)).collect();
                    let there = all.into_iter().filter_map(|(handle, it)| Some((handle, it?)));
                    self.replicas = ReplicaMap::of_sorted(there);
                    return Write::Replicas(gone);
                }
                all.iter_mut().for_each(|(handle, it)| *it = self.put(*handle, it.take()));
                Write::Replicas(all)
            }
            Write::Raft(write) => Write::Raft(self.raft.get_or_insert_default().apply(write)),
        }
    }

    fn corrupt(&mut self) -> Vec<Write> {
        let raft = self.raft.as_mut().map(|it| it.corrupt());
        raft.into_iter().flatten().map(Write::Raft).collect()
    }

    fn torn(write: &Write, below: &mut dyn FnMut(u32) -> u32) -> Option<Write> {
        let Write::Raft(write) = write else { return None };
        raft::Disk::torn(write, below).map(Write::Raft)
    }
}

impl Disk {
    /// Returns the epoch of the operation log (with Raft, the term), or 0 if there has been no master.
    pub fn epoch_of_log(&self) -> u32 {
        self.raft.as_ref().map_or(self.journal.epoch, |it| u32::try_from(it.term).unwrap_or(u32::MAX))
    }

    /// Returns the index of the last record of the operation log.
    pub fn last_of_log(&self) -> u64 {
        self.raft.as_ref().map_or_else(|| self.journal.last(), |it| it.log.last_index())
    }

    fn put(&mut self, handle: Handle, replica: Option<Replica>) -> Option<Replica> {
        match replica {
            Some(replica) => self.replicas.insert(handle, replica),
            None => self.replicas.remove(&handle),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn replica(bytes: &str) -> Replica {
        Replica { version: 1, data: Content::from(bytes), marks: None }
    }

    #[test]
    fn every_write_can_be_undone() {
        let mut disk = Disk::default();
        let journal = Journal { before: 7, ..Journal::default() };
        let writes = [
            Write::Epoch(2, NodeId(1)),
            Write::Record(Record::Purge { file: 1 }),
            Write::Record(Record::Tried { handle: 1, version: 2 }),
            Write::Replicas(vec![(4, Some(replica("a"))), (5, Some(replica("b")))]),
            Write::Replica(4, Some(replica("c"))),
            Write::Replica(5, None),
            Write::Replicas(vec![(4, None), (6, Some(replica("d")))]),
            Write::Journal(Arc::new(journal)),
            Write::Record(Record::Purge { file: 2 }),
        ];
        let mut undo = Vec::new();
        for write in writes {
            let before = disk.clone();
            undo.push((before, disk.apply(write)));
        }
        assert_eq!((disk.journal.last(), disk.replicas.len()), (8, 1));
        while let Some((before, inverse)) = undo.pop() {
            disk.apply(inverse);
            assert_eq!(disk, before);
        }
    }

    #[test]
    fn a_corrupt_block_is_detected_until_it_is_fully_overwritten() {
        let mut it = replica("0123456789abcdef");
        it.damage(5, 4);
        assert!(it.is_sound(0, 4, 4) && it.is_sound(8, 16, 4) && !it.is_sound(3, 5, 4));
        assert!(!it.has_sound_edges(7, 8, 4) && !it.has_sound_edges(0, 6, 4) && it.has_sound_edges(4, 8, 4));
        it.damage(5, 4);
        assert!(it.is_sound(0, 16, 4), "flipping the bit again restores the block");
        it.damage(5, 4);
        it.write(4, &Content::from("xxxx"), None, 4);
        assert!(it.is_sound(0, 16, 4));
        assert_eq!(it.data, Content::from("0123xxxx89abcdef"));
    }

    proptest! {
        /// Compares the recorded byte ranges with a plain list that stores the writer of each byte.
        #[test]
        fn marks_record_the_writer_of_each_byte(script in prop::collection::vec((0u64..40, 0u64..20, 0u64..4), 1..40)) {
            let (mut it, mut plain) = (Replica::default(), Vec::<Option<Option<u64>>>::new());
            for (at, len, op) in script {
                let by = (op > 0).then_some(ClientWrite { op, at: 0, len: 0 });
                it.write(at, &Content::from(vec![b'x'; len as usize]), by, 8);
                let size = plain.len().max(if len > 0 { (at + len) as usize } else { at as usize });
                plain.resize(size, None);
                plain[at as usize..(at + len) as usize].fill(Some((op > 0).then_some(op)));
                prop_assert_eq!(it.size() as usize, plain.len());
            }
            let mut found = vec![None; plain.len()];
            let marks = it.marks().clone();
            for mark in &marks.written {
                prop_assert!(mark.from < mark.to);
                found[mark.from as usize..mark.to as usize].fill(Some(mark.by.map(|it| it.op)));
            }
            prop_assert_eq!(found, plain);
            let apart = |pair: &[Mark]| pair[0].to < pair[1].from || pair[0].to == pair[1].from && pair[0].by != pair[1].by;
            prop_assert!(marks.written.windows(2).all(apart), "{:?}", marks);
        }
    }
}
