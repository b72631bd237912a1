//! What survives a crash.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Chunked, Storage};

use super::state::{Command, Entry, Snapshot};
use crate::configuration;

/// A node's disk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Disk {
    /// A server's, or a client's, which only counts its lives.
    Own(Kept),
    /// The configuration service's.
    Service(configuration::Disk),
}

/// What a server keeps.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Kept {
    /// How often it has come up.
    pub incarnation: u32,
    /// In which of its lives the disk was blank: it has everything from then on.
    pub since: u32,
    /// The latest epoch that it has promised to obey.
    pub promise: u32,
    /// What it was told to do.
    pub log: Log,
    /// The parts of a server keep nothing.
    #[serde(skip)]
    pub nothing: (),
}

/// Requests by their numbers, from 1 on; the first of them may have become a state.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Log {
    /// The number before the first entry.
    before: u64,
    /// The state after that number, or a later one; none where the log begins with 1.
    snapshot: Option<Arc<Snapshot>>,
    entries: Chunked<Entry>,
}

/// A change of a disk.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Write {
    /// A node comes up.
    Life {
        /// How often it has.
        incarnation: u32,
        /// In which of these lives the disk was blank.
        since: u32,
    },
    /// It promises to obey an epoch.
    Promise(u32),
    /// An entry at the end of the log.
    Append(Entry),
    /// All entries after a number go.
    Cut(u64),
    /// Entries at the end of the log.
    Extend(Vec<Entry>),
    /// Another log.
    Log(Log),
    /// The configuration service writes.
    Service(configuration::Write),
}

/// A life that no disk has seen: what was on it is damaged.
pub const NEVER: u32 = u32::MAX;
/// Nor this one: it was blank, and has been given no state since.
pub const BLANK: u32 = NEVER - 1;

static NOTHING: Kept = Kept {
    incarnation: 0,
    since: 0,
    promise: 0,
    log: Log { before: 0, snapshot: None, entries: Chunked::new() },
    nothing: (),
};

impl Default for Disk {
    fn default() -> Self {
        Self::Own(Kept::default())
    }
}

impl Disk {
    /// What a server keeps.
    #[inline]
    pub fn own(&self) -> &Kept {
        match self {
            Self::Own(kept) => kept,
            Self::Service(_) => &NOTHING,
        }
    }

    fn own_mut(&mut self) -> &mut Kept {
        if let Self::Service(_) = self {
            *self = Self::default();
        }
        match self {
            Self::Own(kept) => kept,
            Self::Service(_) => unreachable!("it was just made another"),
        }
    }

    /// What a part keeps that keeps nothing.
    pub(super) fn nothing(&mut self) -> &mut () {
        &mut self.own_mut().nothing
    }

    /// What the configuration service keeps.
    pub(super) fn service(&mut self) -> &mut configuration::Disk {
        if let Self::Own(_) = self {
            *self = Self::Service(configuration::Disk::default());
        }
        match self {
            Self::Service(disk) => disk,
            Self::Own(_) => unreachable!("it was just made another"),
        }
    }
}

impl Log {
    /// A log that begins after a state.
    pub fn after(snapshot: Arc<Snapshot>, entries: impl IntoIterator<Item = Entry>) -> Self {
        let entries = entries.into_iter().collect::<Vec<_>>().into();
        Self { before: snapshot.index, snapshot: Some(snapshot), entries }
    }

    /// What is left of it after a number, with a state after that, or a later one.
    pub fn since(&self, before: u64, snapshot: Arc<Snapshot>) -> Self {
        let entries = self.entries.tail(before.saturating_sub(self.before) as usize);
        Self { before, snapshot: Some(snapshot), entries }
    }

    /// Puts an entry at its end; returns what takes that back.
    #[inline]
    fn append(&mut self, entry: Entry) -> Write {
        let last = self.last();
        self.entries.push(entry);
        Write::Cut(last)
    }

    /// The number of the last entry.
    pub fn last(&self) -> u64 {
        self.before + self.entries.len() as u64
    }

    /// The number before the first entry that is here.
    pub fn before(&self) -> u64 {
        self.before
    }

    /// The state after that number, or a later one.
    pub fn snapshot(&self) -> Option<&Arc<Snapshot>> {
        self.snapshot.as_ref()
    }

    /// The request with a number.
    pub fn get(&self, index: u64) -> Option<&Arc<Command>> {
        let at = usize::try_from(index.checked_sub(self.before + 1)?).ok()?;
        self.entries.get(at).map(|Entry(command)| command)
    }

    /// The entries after a number, in order.
    pub fn after_number(&self, index: u64) -> impl Iterator<Item = &Entry> {
        self.entries.iter_from(index.saturating_sub(self.before) as usize)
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
                let gone = log.after_number(last).cloned().collect();
                log.entries.truncate(last.saturating_sub(log.before) as usize);
                Write::Extend(gone)
            }
            Write::Extend(entries) => {
                let last = log.last();
                entries.into_iter().for_each(|it| log.entries.push(it));
                Write::Cut(last)
            }
            Write::Log(new) => Write::Log(std::mem::replace(log, new)),
            Write::Service(write) => Write::Service(write), // seen to above
        }
    }

    /// The last entry goes, and with it the disk's claim to have everything.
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
    fn every_write_can_be_taken_back() {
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
    fn a_disk_with_an_unreadable_record_does_not_claim_to_have_everything() {
        let mut disk = Disk::default();
        assert!(disk.corrupt().is_empty(), "there is nothing to read");
        disk.apply(Write::Append(entry(1)));
        disk.corrupt();
        assert_eq!((disk.own().log.last(), disk.own().since), (0, NEVER));
    }
}
