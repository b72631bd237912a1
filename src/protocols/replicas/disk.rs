//! The persistent state of servers, clients and the configuration service.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Chunked, Storage};

use super::state::{Command, Entry, Snapshot};
use crate::configuration;

/// A node's disk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Disk {
    /// The disk of a server or a client. A client stores only its incarnation.
    Own(PersistentState),
    /// The disk of a node of the configuration service.
    Service(configuration::Disk),
}

/// The persistent state of a server.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct PersistentState {
    /// Number of times the node has started.
    pub incarnation: u32,
    /// The incarnation since which the disk is intact: it has all writes from then on. The sentinels `BLANK`
    /// and `NEVER` mark a blank and a corrupted disk.
    pub since: u32,
    /// The latest epoch to which the server is fenced. It rejects messages of earlier epochs.
    pub promise: u32,
    /// The log of requests.
    pub log: Log,
    /// The empty disk of the embedded failure detector.
    #[serde(skip)]
    pub nothing: (),
}

/// A log of requests, indexed from 1. A snapshot may replace a prefix of it.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Log {
    /// The index before the first stored entry.
    before: u64,
    /// The state at index `before` or later; `None` if the log starts at index 1.
    snapshot: Option<Arc<Snapshot>>,
    entries: Chunked<Entry>,
}

/// A write to a [`Disk`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Write {
    /// Stores the node's incarnation, and the incarnation since which its disk is intact.
    Life {
        /// Number of times the node has started.
        incarnation: u32,
        /// The incarnation since which the disk is intact.
        since: u32,
    },
    /// Stores the promised epoch.
    Promise(u32),
    /// Appends one entry to the log.
    Append(Entry),
    /// Truncates the log after this index.
    Cut(u64),
    /// Appends several entries to the log.
    Extend(Vec<Entry>),
    /// Replaces the whole log.
    Log(Log),
    /// A write of the configuration service.
    Service(configuration::Write),
}

/// A sentinel for `since` that marks a corrupted disk. It exceeds all real incarnations, so the disk never
/// counts as intact.
pub const NEVER: u32 = u32::MAX;
/// A sentinel for `since` that marks a blank disk that has not received a state yet. It also exceeds all real
/// incarnations.
pub const BLANK: u32 = NEVER - 1;

static EMPTY: PersistentState = PersistentState {
    incarnation: 0,
    since: 0,
    promise: 0,
    log: Log { before: 0, snapshot: None, entries: Chunked::new() },
    nothing: (),
};

impl Default for Disk {
    fn default() -> Self {
        Self::Own(PersistentState::default())
    }
}

impl Disk {
    /// Returns a server's or client's persistent state, or an empty state for a service's disk.
    #[inline]
    pub fn own(&self) -> &PersistentState {
        match self {
            Self::Own(kept) => kept,
            Self::Service(_) => &EMPTY,
        }
    }

    fn own_mut(&mut self) -> &mut PersistentState {
        if let Self::Service(_) = self {
            *self = Self::default();
        }
        match self {
            Self::Own(kept) => kept,
            Self::Service(_) => unreachable!("the variant was replaced above"),
        }
    }

    /// Returns the empty disk of the embedded failure detector.
    pub(super) fn nothing(&mut self) -> &mut () {
        &mut self.own_mut().nothing
    }

    /// Returns the disk of the configuration service, formatting it if necessary.
    pub(super) fn service(&mut self) -> &mut configuration::Disk {
        if let Self::Own(_) = self {
            *self = Self::Service(configuration::Disk::default());
        }
        match self {
            Self::Service(disk) => disk,
            Self::Own(_) => unreachable!("the variant was replaced above"),
        }
    }
}

impl Log {
    /// Creates a log that consists of `snapshot` and the `entries` after it.
    pub fn after(snapshot: Arc<Snapshot>, entries: impl IntoIterator<Item = Entry>) -> Self {
        let entries = entries.into_iter().collect::<Vec<_>>().into();
        Self { before: snapshot.index, snapshot: Some(snapshot), entries }
    }

    /// Returns the log without the entries up to index `before`. `snapshot` must be the state at that index
    /// or later.
    pub fn since(&self, before: u64, snapshot: Arc<Snapshot>) -> Self {
        let entries = self.entries.tail(before.saturating_sub(self.before) as usize);
        Self { before, snapshot: Some(snapshot), entries }
    }

    /// Appends an entry, and returns the write that undoes the append.
    #[inline]
    fn append(&mut self, entry: Entry) -> Write {
        let last = self.last();
        self.entries.push(entry);
        Write::Cut(last)
    }

    /// Returns the index of the last entry.
    pub fn last(&self) -> u64 {
        self.before + self.entries.len() as u64
    }

    /// Returns the index before the first stored entry.
    pub fn before(&self) -> u64 {
        self.before
    }

    /// Returns the snapshot, which is the state at [`before`](Self::before) or later.
    pub fn snapshot(&self) -> Option<&Arc<Snapshot>> {
        self.snapshot.as_ref()
    }

    /// Returns the request at `index`.
    pub fn get(&self, index: u64) -> Option<&Arc<Command>> {
        let at = usize::try_from(index.checked_sub(self.before + 1)?).ok()?;
        self.entries.get(at).map(|Entry(command)| command)
    }

    /// Iterates over the entries after `index`, in order.
    pub fn after_number(&self, index: u64) -> impl Iterator<Item = &Entry> {
        self.entries.iter_from(usize::try_from(index.saturating_sub(self.before)).unwrap_or(usize::MAX))
    }
}

impl Storage for Disk {
    type Write = Write;

    fn apply(&mut self, write: Write) -> Write {
        if let Write::Service(write) = write {
            return Write::Service(self.service().apply(write));
        }
        let kept = self.own_mut();
        let log = &mut kept.log;
        match write {
            Write::Append(entry) => log.append(entry),
            Write::Promise(new) => Write::Promise(std::mem::replace(&mut kept.promise, new)),
            Write::Life { incarnation, since } => Write::Life {
                incarnation: std::mem::replace(&mut kept.incarnation, incarnation),
                since: std::mem::replace(&mut kept.since, since),
            },
            Write::Cut(last) => {
                let removed = log.after_number(last).cloned().collect();
                log.entries.truncate(last.saturating_sub(log.before) as usize);
                Write::Extend(removed)
            }
            Write::Extend(entries) => {
                let last = log.last();
                entries.into_iter().for_each(|it| log.entries.push(it));
                Write::Cut(last)
            }
            Write::Log(new) => Write::Log(std::mem::replace(log, new)),
            Write::Service(write) => Write::Service(write), // handled above
        }
    }

    /// Corrupts the last log entry, and marks the disk as no longer intact.
    fn corrupt(&mut self) -> Vec<Write> {
        let Self::Own(kept) = self else { return Vec::new() };
        let (incarnation, last) = (kept.incarnation, kept.log.last());
        if last == kept.log.before {
            return Vec::new();
        }
        vec![self.apply(Write::Cut(last - 1)), self.apply(Write::Life { incarnation, since: NEVER })]
    }
}

#[cfg(test)]
mod tests {
    use distlab_components::answered::Session;
    use distlab_components::store::Op;
    use distlab_sim::NodeId;

    use super::super::state::{Effect, Named};
    use super::*;

    fn entry(seq: u64) -> Entry {
        let session = Session { client: NodeId(9), lane: 0, seq };
        Entry(Arc::new(Named { session, effect: Effect::Op(Op::Add { by: 1 }) }.into()))
    }

    #[test]
    fn every_write_is_undone_by_its_inverse() {
        let snapshot = Arc::new(Snapshot { index: 7, ..Snapshot::default() });
        let mut disk = Disk::default();
        let writes = [
            Write::Life { incarnation: 1, since: 1 },
            Write::Append(entry(1)),
            Write::Append(entry(2)),
            Write::Promise(3),
            Write::Cut(1),
            Write::Extend(vec![entry(3), entry(4)]),
            Write::Log(Log::after(snapshot, [entry(5)])),
            Write::Append(entry(6)),
        ];
        let mut undo = Vec::new();
        for write in writes {
            let before = disk.clone();
            undo.push((before, disk.apply(write)));
        }
        assert_eq!((disk.own().log.before(), disk.own().log.last()), (7, 9));
        assert_eq!(disk.own().log.get(9).unwrap().session.seq, 6);
        assert_eq!((disk.own().log.get(7), disk.own().log.get(10)), (None, None));
        while let Some((before, inverse)) = undo.pop() {
            disk.apply(inverse);
            assert_eq!(disk, before);
        }
    }

    #[test]
    fn a_corrupted_disk_is_marked_as_not_intact() {
        let mut disk = Disk::default();
        assert!(disk.corrupt().is_empty(), "an empty log has no entry to corrupt");
        disk.apply(Write::Append(entry(1)));
        disk.corrupt();
        assert_eq!((disk.own().log.last(), disk.own().since), (0, NEVER));
    }
}
