//! One machine's view of the shared memory: its page table and the contents of its pages.
//!
//! ```text
//!  access rights of a page:
//!  None --page fault [Machine::handle_fault]--> Read --first write [open]--> Write
//!  Write --the interval ends [close]--> Read
//!  Read or Write --write notice, invalidation, or transfer to another owner--> None
//! ```
//! Page contents are copy-on-write: a twin or a message in flight shares the buffer of the page until the
//! page is written.
use std::borrow::Cow;
use std::sync::Arc;

use distlab_components::content::Content;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Ghost, NodeId};

use super::config::{Config, Kind, Start};
use super::diff::Diff;
use super::history::{ProgramHistory, ProgramOp};
use super::log::{Event, Log};
use super::programs::RemoteChange;

/// A machine's access rights to a page.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Access {
    /// No access; any access faults.
    #[default]
    None,
    /// Read access.
    Read,
    /// Read and write access.
    Write,
}

/// The contents of a page.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Frame {
    /// The machine has no copy.
    #[default]
    Missing,
    /// Immutable bytes, which are copied on the first write.
    Shared(Content),
    /// A buffer that is modified in place, unless it is shared with a twin or a message.
    Own(Arc<Vec<u8>>),
}

/// Lets a [`Content`] share the buffer of a frame.
struct Block(Arc<Vec<u8>>);

impl AsRef<[u8]> for Block {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Frame {
    /// Returns `true` if the machine has no copy.
    pub fn is_missing(&self) -> bool {
        matches!(self, Self::Missing)
    }

    /// Returns the bytes as a [`Content`], without copying them.
    pub fn content(&self) -> Content {
        match self {
            Self::Missing => Content::default(),
            Self::Shared(content) => content.clone(),
            Self::Own(block) => Content::new(Block(block.clone())),
        }
    }

    /// Returns the bytes of the page.
    pub fn bytes(&self) -> Cow<'_, [u8]> {
        match self {
            Self::Missing => Cow::Borrowed(&[]),
            Self::Shared(content) => Cow::Owned(content.to_vec()),
            Self::Own(block) => Cow::Borrowed(block),
        }
    }

    /// Returns the bytes for modification, and copies them first if they are shared.
    pub fn bytes_mut(&mut self) -> &mut [u8] {
        if !matches!(self, Self::Own(_)) {
            *self = Self::Own(Arc::new(self.bytes().into_owned()));
        }
        match self {
            Self::Own(block) => Arc::make_mut(block).as_mut_slice(),
            _ => &mut [],
        }
    }

    pub(super) fn read(&self, at: usize, to: &mut [u8]) {
        match self {
            Self::Missing => {}
            Self::Shared(content) => content.read(at as u64, to),
            Self::Own(block) => to.copy_from_slice(&block[at..at + to.len()]),
        }
    }
}

/// The copy of a page from before the first local write, against which a diff is computed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Twin {
    /// The old contents.
    pub frame: Frame,
    /// The interval in which the twin was made.
    pub interval: u32,
    /// The sort key of that interval, which is consistent with happens-before.
    pub order: u64,
}

/// The state of one remote machine's writes to a page.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Writer {
    /// The writing machine.
    pub machine: NodeId,
    /// The writer's last interval whose diffs have been applied.
    pub applied: u32,
    /// The writer's last interval for which a write notice has been received.
    pub noticed: u32,
}

/// An entry of a machine's page table.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Page {
    /// The local access rights.
    pub access: Access,
    /// The local copy, which may be stale.
    pub frame: Frame,
    /// The twin, if there are local writes that are not in a diff yet.
    #[serde(default)]
    pub twin: Option<Box<Twin>>,
    /// The other machines that have written to the page, sorted by ID.
    #[serde(default)]
    pub writers: Vec<Writer>,
    /// The last interval in which this machine wrote to the page.
    #[serde(default)]
    pub written: u32,
    /// The version of the local copy: the number of writes that it includes.
    #[serde(default)]
    pub version: u64,
    /// The machine to which requests for the page go: its manager, home or probable owner, depending on the
    /// protocol.
    pub home: NodeId,
    /// With a single writer, the highest version that some machine is known to have claimed for writing.
    #[serde(default)]
    pub claimed: u64,
    /// The element size in bytes if it is 1 or 2. Any other value means that diffs compare words.
    #[serde(default)]
    pub item: u8,
    /// With a single writer, while `home` is only a guess: the latest machine that is known to have owned the page.
    #[serde(default)]
    pub confirmed: Option<NodeId>,
}

impl Page {
    /// Returns the latest machine that is known to have owned the page.
    pub(super) fn last_owner(&self) -> NodeId {
        self.confirmed.unwrap_or(self.home)
    }

    /// Records that a machine owns the page, or did.
    pub(super) fn set_owner(&mut self, owner: NodeId) {
        (self.home, self.confirmed) = (owner, None);
    }

    /// Records the probable owner of the page, without evidence that it is a later owner.
    pub(super) fn guess_owner(&mut self, guess: NodeId) {
        (self.home, self.confirmed) = (guess, Some(self.last_owner()));
    }

    /// Returns the entry for a machine's writes, and creates it if necessary.
    pub fn writer(&mut self, machine: NodeId) -> &mut Writer {
        let at = self.writers.binary_search_by_key(&machine, |it| it.machine).unwrap_or_else(|at| {
            self.writers.insert(at, Writer { machine, ..Writer::default() });
            at
        });
        &mut self.writers[at]
    }

    /// Returns `true` if there are write notices whose diffs have not been applied.
    pub fn is_stale(&self) -> bool {
        self.writers.iter().any(|it| it.noticed > it.applied)
    }
}

/// The current interval of a machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Open {
    /// The number that the interval gets when it ends.
    pub interval: u32,
    /// The interval's sort key, which is consistent with happens-before.
    pub order: u64,
}

/// The error of an access to a page without sufficient rights: a page fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Missing;

/// One machine's page table, page contents and access logs.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Memory {
    pub(super) page_size: u32,
    /// Whether the protocol has multiple writers, so that a readable page may be written after making a twin.
    keeps_twins: bool,
    /// The page table.
    pub pages: Vec<Page>,
    /// The pages written in the current interval.
    pub dirty: Vec<u32>,
    /// The current interval.
    pub open: Open,
    /// The access log.
    pub log: Ghost<Log>,
    /// The history of programs' operations on variables, locks and the barrier.
    #[serde(default)]
    pub deeds: Ghost<ProgramHistory>,
    /// The remote changes since the external program last ran, or `None` if changes are not being recorded.
    #[serde(default)]
    recorded: Option<Vec<(u32, RemoteChange)>>,
}

impl Memory {
    /// Creates a memory without pages.
    pub fn new(config: &Config) -> Self {
        let keeps_twins = config.protocol.has_many_writers();
        Self { page_size: config.page_size.max(8), keeps_twins, ..Self::default() }
    }

    /// Appends pages with the contents `bytes` and the initial access rights of machine `me`. `item` is the
    /// element size; see [`Page::item`].
    pub fn grow(&mut self, config: &Config, me: NodeId, bytes: &Content, item: u8) {
        let (size, before) = (u64::from(self.page_size), self.pages.len() as u32);
        let count = bytes.len().div_ceil(size) as u32;
        let full = bytes.then(&Content::zeros(u64::from(count) * size - bytes.len()));
        for index in 0..count {
            let part = config.part(index, count);
            let home = match (config.protocol, config.start) {
                (Kind::Ivy, Start::Everywhere | Start::First) => config.manager(before + index),
                (_, Start::First) => NodeId(0),
                _ => part,
            };
            let access = match config.start {
                Start::Everywhere if config.machines > 1 || self.keeps_twins => Access::Read,
                Start::First if me != NodeId(0) => Access::None,
                Start::Divided if me != part => Access::None,
                _ if self.keeps_twins => Access::Read,
                _ => Access::Write,
            };
            let frame = match access {
                Access::None => Frame::Missing,
                _ => Frame::Shared(full.slice(u64::from(index) * size..u64::from(index + 1) * size)),
            };
            if let Some(recorded) = &mut self.recorded {
                recorded.push((self.pages.len() as u32, RemoteChange::Whole(frame.content())));
            }
            self.pages.push(Page { access, frame, home, item, ..Page::default() });
        }
    }

    /// Returns the size of the address space in bytes.
    pub fn len(&self) -> u64 {
        self.pages.len() as u64 * u64::from(self.page_size)
    }

    /// Returns `true` if there are no pages.
    pub fn is_empty(&self) -> bool {
        self.pages.is_empty()
    }

    /// Splits an address into page number and offset.
    #[inline]
    fn split_address(&self, at: u64) -> (usize, usize) {
        let size = u64::from(self.page_size);
        if size.is_power_of_two() {
            return ((at >> size.trailing_zeros()) as usize, (at & (size - 1)) as usize);
        }
        ((at / size) as usize, (at % size) as usize)
    }

    /// Returns the pages that a byte range touches, as `(first, end)` with `end` exclusive.
    pub fn pages_of(&self, at: u64, len: u64) -> (u32, u32) {
        let first = self.split_address(at).0 as u32;
        (first, if len == 0 { first } else { self.split_address(at.saturating_add(len - 1)).0 as u32 + 1 })
    }

    /// Returns `true` if a page can be read, or with `write` written, without a page fault.
    pub fn allows(&self, page: u32, write: bool) -> bool {
        let Page { access, frame, .. } = &self.pages[page as usize];
        let needed = if write && !self.keeps_twins { Access::Write } else { Access::Read };
        *access >= needed && !frame.is_missing() // a Byzantine machine can grant access without the contents
    }

    /// Fills `to` with the bytes at address `at`.
    ///
    /// # Errors
    /// [`Missing`] if any of the pages is not readable. Nothing is read in that case.
    pub fn read(&mut self, at: u64, to: &mut [u8]) -> Result<(), Missing> {
        self.check(at, to.len(), false)?;
        if to.is_empty() {
            return Ok(());
        }
        self.log.push(Event::Read(at, to.len() as u32));
        let (size, mut next, mut rest) = (self.page_size as usize, at, &mut *to);
        while !rest.is_empty() {
            let (page, from) = self.split_address(next);
            let (now, later) = rest.split_at_mut(rest.len().min(size - from));
            self.pages[page].frame.read(from, now);
            next += now.len() as u64;
            rest = later;
        }
        self.deeds.access(ProgramOp::Read, at, to);
        Ok(())
    }

    /// Writes `bytes` at address `at`.
    ///
    /// # Errors
    /// [`Missing`] if any of the pages is not writable. Nothing is written in that case.
    pub fn write(&mut self, at: u64, bytes: &[u8]) -> Result<(), Missing> {
        self.check(at, bytes.len(), true)?;
        if bytes.is_empty() {
            return Ok(());
        }
        self.log.push(Event::Write(at, bytes.len() as u32));
        self.deeds.access(ProgramOp::Write, at, bytes);
        let (size, mut at, mut rest) = (self.page_size as usize, at, bytes);
        while !rest.is_empty() {
            let (page, from) = self.split_address(at);
            let (now, later) = rest.split_at(rest.len().min(size - from));
            if self.keeps_twins {
                self.open(page as u32);
            }
            let page = &mut self.pages[page];
            page.version += 1;
            page.frame.bytes_mut()[from..from + now.len()].copy_from_slice(now);
            at += now.len() as u64;
            rest = later;
        }
        Ok(())
    }

    fn check(&self, at: u64, len: usize, write: bool) -> Result<(), Missing> {
        let (first, end) = self.pages_of(at, len as u64);
        let allowed = end as usize <= self.pages.len() && (first..end).all(|page| self.allows(page, write));
        if allowed { Ok(()) } else { Err(Missing) }
    }

    /// Prepares a page for a write in a multiple-writer protocol: marks it dirty and makes a twin.
    fn open(&mut self, number: u32) {
        let page = &mut self.pages[number as usize];
        if page.access == Access::Read {
            page.access = Access::Write;
            self.dirty.push(number);
        }
        if page.twin.is_none() {
            let Open { interval, order } = self.open;
            page.twin = Some(Box::new(Twin { frame: page.frame.clone(), interval, order }));
        }
    }

    /// Ends the current interval, and write-protects its dirty pages. Returns those pages as runs of
    /// `(first, count)`.
    pub fn close(&mut self) -> Vec<(u32, u32)> {
        let mut dirty = std::mem::take(&mut self.dirty);
        dirty.sort_unstable();
        let mut runs: Vec<(u32, u32)> = Vec::new();
        for number in dirty {
            let page = &mut self.pages[number as usize];
            page.written = self.open.interval;
            if page.access == Access::Write {
                page.access = Access::Read;
            }
            match runs.last_mut() {
                Some((first, count)) if *first + *count == number => *count += 1,
                _ => runs.push((number, 1)),
            }
        }
        runs
    }

    /// Removes the twin of a page, and returns it with the diff from the twin to the page.
    pub fn take_diff(&mut self, page: u32) -> Option<(Twin, Diff)> {
        let page = &mut self.pages[page as usize];
        let twin = *page.twin.take()?;
        let diff = Diff::between(&twin.frame.bytes(), &page.frame.bytes(), page.item);
        Some((twin, diff))
    }

    /// Applies another machine's diff to a page and to its twin.
    pub fn apply(&mut self, page: u32, diff: &Arc<Diff>) {
        if diff.is_empty() || self.pages[page as usize].frame.is_missing() {
            return;
        }
        if let Some(recorded) = &mut self.recorded {
            recorded.push((page, RemoteChange::Diff(diff.clone())));
        }
        let page = &mut self.pages[page as usize];
        diff.apply(page.frame.bytes_mut());
        if let Some(twin) = &mut page.twin {
            diff.apply(twin.frame.bytes_mut());
        }
    }

    /// Replaces the contents of a page.
    pub fn replace(&mut self, page: u32, frame: Frame) {
        if let Some(recorded) = &mut self.recorded {
            recorded.push((page, RemoteChange::Whole(frame.content())));
        }
        self.pages[page as usize].frame = frame;
    }

    /// Starts recording remote changes. Returns the current contents of all pages, and the page size.
    pub fn record(&mut self) -> (Vec<Frame>, u32) {
        self.recorded = Some(Vec::new());
        (self.pages.iter().map(|it| it.frame.clone()).collect(), self.page_size)
    }

    /// Returns `true` if remote changes are being recorded.
    pub fn is_recorded(&self) -> bool {
        self.recorded.is_some()
    }

    /// Returns and clears the remote changes recorded since the last call.
    pub fn take_changes(&mut self) -> Vec<(u32, RemoteChange)> {
        self.recorded.as_mut().map(std::mem::take).unwrap_or_default()
    }

    /// Stops recording remote changes.
    pub fn end_record(&mut self) {
        self.recorded = None;
    }
}
