//! What a machine has of the memory: its page array, and the bytes behind it.
//!
//! ```text
//!  access None --[Machine::reach]--> Read --[open]--> Write --an interval ends [close]--> Read
//!      ^-- a notice, an invalidation, another owner --'--------'
//! ```
//! Bytes are shared until somebody writes: a twin and what is under way are handles of the same block.
use std::borrow::Cow;
use std::sync::Arc;

use distlab_components::content::Content;
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Aside, NodeId};

use super::config::{Config, Kind, Start};
use super::deeds::{Deed, Deeds};
use super::diff::Diff;
use super::log::{Event, Log};
use super::programs::ToldChange;

/// What a machine may do with a page.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Access {
    /// Nothing.
    #[default]
    None,
    /// Read it.
    Read,
    /// Read and write it.
    Write,
}

/// The bytes of a page.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Frame {
    /// There are none.
    #[default]
    Missing,
    /// Bytes that nobody changes.
    Shared(Content),
    /// Bytes that this machine changes in place, if nobody else has a handle of them.
    Own(Arc<Vec<u8>>),
}

/// A block whose handle is kept by a content.
struct Block(Arc<Vec<u8>>);

impl AsRef<[u8]> for Block {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Frame {
    /// Whether there are none.
    pub fn is_missing(&self) -> bool {
        matches!(self, Self::Missing)
    }

    /// As something to send.
    pub fn content(&self) -> Content {
        match self {
            Self::Missing => Content::default(),
            Self::Shared(content) => content.clone(),
            Self::Own(block) => Content::new(Block(block.clone())),
        }
    }

    /// The bytes.
    pub fn bytes(&self) -> Cow<'_, [u8]> {
        match self {
            Self::Missing => Cow::Borrowed(&[]),
            Self::Shared(content) => Cow::Owned(content.to_vec()),
            Self::Own(block) => Cow::Borrowed(block),
        }
    }

    /// The bytes, to be changed.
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

/// A page as it was before one wrote to it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Twin {
    /// The bytes.
    pub frame: Frame,
    /// In which interval that was.
    pub interval: u32,
    /// The place of that interval in an order of all that keeps what happened before what.
    pub order: u64,
}

/// What a machine knows of another one's writes to a page.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Writer {
    /// The other one.
    pub machine: NodeId,
    /// Up to which interval its changes are in.
    pub applied: u32,
    /// Up to which interval it is known to have written.
    pub noticed: u32,
}

/// A page, as one machine has it.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Page {
    /// What the machine may do with it.
    pub access: Access,
    /// What it has of it, perhaps of old.
    pub frame: Frame,
    /// What it was, if changes since are in no diff yet.
    #[serde(default)]
    pub twin: Option<Box<Twin>>,
    /// Who else has written to it.
    #[serde(default)]
    pub writers: Vec<Writer>,
    /// The last interval in which this machine has written to it.
    #[serde(default)]
    pub written: u32,
    /// How often it has been written, as far as this machine knows.
    #[serde(default)]
    pub version: u64,
    /// Who is asked for it.
    pub home: NodeId,
    /// The latest version to which somebody is known to have wanted to write.
    #[serde(default)]
    pub claimed: u64,
    /// How many bytes an item on it has, if that is less than a word: 1 or 2.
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

    /// Records whom to ask next for the page, without evidence that it is a later owner.
    pub(super) fn guess_owner(&mut self, guess: NodeId) {
        (self.home, self.confirmed) = (guess, Some(self.last_owner()));
    }

    /// What is known of a machine's writes.
    pub fn writer(&mut self, machine: NodeId) -> &mut Writer {
        let at = self.writers.binary_search_by_key(&machine, |it| it.machine).unwrap_or_else(|at| {
            self.writers.insert(at, Writer { machine, ..Writer::default() });
            at
        });
        &mut self.writers[at]
    }

    /// Whether others have written what is not in yet.
    pub fn is_stale(&self) -> bool {
        self.writers.iter().any(|it| it.noticed > it.applied)
    }
}

/// The interval that is open on a machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Open {
    /// Its number, once it ends.
    pub interval: u32,
    /// Its place in an order of all.
    pub order: u64,
}

/// A place that a machine may not read or write as it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Missing;

/// What a machine has of the memory.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Memory {
    page_size: u32,
    /// Whether it writes to what it may read, since others do, too.
    keeps_twins: bool,
    /// The pages.
    pub pages: Vec<Page>,
    /// Those that were written in the open interval.
    pub dirty: Vec<u32>,
    /// The open interval.
    pub open: Open,
    /// What it has done.
    pub log: Aside<Log>,
    /// What programs have done to variables, locks and the barrier.
    #[serde(default)]
    pub deeds: Aside<Deeds>,
    /// What others have changed since the program was told last, if that is written down.
    #[serde(default)]
    recorded: Option<Vec<(u32, ToldChange)>>,
}

impl Memory {
    /// A memory without pages.
    pub fn new(config: &Config) -> Self {
        let keeps_twins = config.protocol.has_many_writers();
        Self { page_size: config.page_size.max(8), keeps_twins, ..Self::default() }
    }

    /// Adds pages with these bytes, as a machine has them at first, for items of so many bytes.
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
                recorded.push((self.pages.len() as u32, ToldChange::Whole(frame.content())));
            }
            self.pages.push(Page { access, frame, home, item, ..Page::default() });
        }
    }

    /// How many bytes there are.
    pub fn len(&self) -> u64 {
        self.pages.len() as u64 * u64::from(self.page_size)
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.pages.is_empty()
    }

    /// On which page a byte is, and where there.
    #[inline]
    fn place(&self, at: u64) -> (usize, usize) {
        let size = u64::from(self.page_size);
        if size.is_power_of_two() {
            return ((at >> size.trailing_zeros()) as usize, (at & (size - 1)) as usize);
        }
        ((at / size) as usize, (at % size) as usize)
    }

    /// Which pages some bytes are on: the first, and the one behind the last.
    pub fn pages_of(&self, at: u64, len: u64) -> (u32, u32) {
        let first = self.place(at).0 as u32;
        (first, if len == 0 { first } else { self.place(at.saturating_add(len - 1)).0 as u32 + 1 })
    }

    /// Whether a page can be read, or written.
    pub fn allows(&self, page: u32, write: bool) -> bool {
        let access = self.pages[page as usize].access;
        if write && !self.keeps_twins { access == Access::Write } else { access != Access::None }
    }

    /// Reads bytes.
    ///
    /// # Errors
    /// [`Missing`] if some of them cannot be read; then none are.
    pub fn read(&mut self, at: u64, to: &mut [u8]) -> Result<(), Missing> {
        self.check(at, to.len(), false)?;
        if to.is_empty() {
            return Ok(());
        }
        self.log.push(Event::Read(at, to.len() as u32));
        let (size, mut next, mut rest) = (self.page_size as usize, at, &mut *to);
        while !rest.is_empty() {
            let (page, from) = self.place(next);
            let (now, later) = rest.split_at_mut(rest.len().min(size - from));
            self.pages[page].frame.read(from, now);
            next += now.len() as u64;
            rest = later;
        }
        self.deeds.access(Deed::Read, at, to);
        Ok(())
    }

    /// Writes bytes.
    ///
    /// # Errors
    /// [`Missing`] if some of them cannot be written; then none are.
    pub fn write(&mut self, at: u64, bytes: &[u8]) -> Result<(), Missing> {
        self.check(at, bytes.len(), true)?;
        if bytes.is_empty() {
            return Ok(());
        }
        self.log.push(Event::Write(at, bytes.len() as u32));
        self.deeds.access(Deed::Write, at, bytes);
        let (size, mut at, mut rest) = (self.page_size as usize, at, bytes);
        while !rest.is_empty() {
            let (page, from) = self.place(at);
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
        let fine = end as usize <= self.pages.len() && (first..end).all(|page| self.allows(page, write));
        if fine { Ok(()) } else { Err(Missing) }
    }

    /// A page is about to be written that others may write, too.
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

    /// The open interval ends: which pages were written in it, as runs of the first and how many.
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

    /// What was written to a page since its twin was made. The twin is gone then.
    pub fn take_diff(&mut self, page: u32) -> Option<(Twin, Diff)> {
        let page = &mut self.pages[page as usize];
        let twin = *page.twin.take()?;
        let diff = Diff::between(&twin.frame.bytes(), &page.frame.bytes(), page.item);
        Some((twin, diff))
    }

    /// Puts in what another machine has written.
    pub fn apply(&mut self, page: u32, diff: &Arc<Diff>) {
        if diff.is_empty() {
            return;
        }
        if let Some(recorded) = &mut self.recorded {
            recorded.push((page, ToldChange::Diff(diff.clone())));
        }
        let page = &mut self.pages[page as usize];
        diff.apply(page.frame.bytes_mut());
        if let Some(twin) = &mut page.twin {
            diff.apply(twin.frame.bytes_mut());
        }
    }

    /// Puts other bytes in the place of a page.
    pub fn replace(&mut self, page: u32, frame: Frame) {
        if let Some(recorded) = &mut self.recorded {
            recorded.push((page, ToldChange::Whole(frame.content())));
        }
        self.pages[page as usize].frame = frame;
    }

    /// Writes down from now on what others change. What there is now, and the size of a page.
    pub fn record(&mut self) -> (Vec<Frame>, u32) {
        self.recorded = Some(Vec::new());
        (self.pages.iter().map(|it| it.frame.clone()).collect(), self.page_size)
    }

    /// Whether what others change is written down.
    pub fn is_recorded(&self) -> bool {
        self.recorded.is_some()
    }

    /// What others have changed since this was asked last.
    pub fn take_changes(&mut self) -> Vec<(u32, ToldChange)> {
        self.recorded.as_mut().map(std::mem::take).unwrap_or_default()
    }

    /// Writes it down no more.
    pub fn end_record(&mut self) {
        self.recorded = None;
    }
}
