//! The undo log of one file's contents. Appending copies nothing.
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::ops::Range;
use std::path::Path;

use distlab_sim::Time;

use crate::real::{PAGE, Pieces, RealFile, bytes_of, split};
use crate::{Change, Horizon, Stamp, Sync};

/// A write, or with an empty range a change of size.
pub struct Edit {
    pub stamp: Stamp,
    pub range: Range<u64>,
    pub old_size: u64,
    pub new_size: u64,
    /// The part of the range that existed before.
    overwritten: Range<u64>,
    /// The bytes that were overwritten or cut off, without zeros.
    old: Pieces,
    /// The sync that failed to write this edit.
    pub failure: Option<Stamp>,
    /// Whether this is the first change of a new file that has not been renamed.
    pub is_first: bool,
}

impl Edit {
    fn new(stamp: Stamp, range: Range<u64>, [old_size, new_size]: [u64; 2], old: Pieces) -> Self {
        let overwritten = range.start..range.end.min(old_size);
        Self { stamp, range, old_size, new_size, overwritten, old, failure: None, is_first: false }
    }

    pub fn undo(&self, file: &RealFile<'_>) -> io::Result<()> {
        if self.old_size != self.new_size {
            file.file.set_len(self.old_size)?;
        }
        file.write_pieces(&self.old)?;
        split(self.overwritten.clone(), PAGE)
            .filter(|part| !self.old.contains_key(&part.start))
            .try_for_each(|part| file.write(part.start, bytes_of(&self.old, &part)))
    }

    fn touches(&self, pages: &Range<u64>) -> bool {
        self.range.start < pages.end && pages.start < self.range.end
    }
}

/// The pages that a failed sync has marked as clean. Each has the bytes that the disk holds instead, oldest first.
#[derive(Default)]
pub struct StalePages(BTreeMap<u64, Vec<(u64, Vec<u8>)>>);

impl StalePages {
    /// Notes that a part of an edit is no longer dirty. A write that succeeds writes its whole pages.
    pub fn on_clean(&mut self, edit: &Edit, range: Range<u64>) {
        if edit.failure.is_some() {
            let middle = edit.old_size.clamp(range.start, range.end);
            for part in split(range.start..middle, PAGE).chain(split(middle..range.end, PAGE)) {
                self.0
                    .entry(part.start / PAGE)
                    .or_default()
                    .push((part.start, bytes_of(&edit.old, &part).into()));
            }
        } else if !range.is_empty() && !self.is_empty() {
            self.0.retain(|page, _| !(range.start / PAGE..range.end.div_ceil(PAGE)).contains(page));
        }
    }

    pub fn truncate(&mut self, size: u64) {
        for (offset, bytes) in self.0.range_mut(size / PAGE..).flat_map(|(_, parts)| parts) {
            bytes.truncate(size.saturating_sub(*offset) as usize);
        }
    }

    /// Gives the file the bytes of the disk, and returns their number.
    pub fn restore(self, file: &RealFile<'_>) -> io::Result<u64> {
        let mut parts = self.0.values().flatten().rev();
        parts
            .try_fold(0, |sum, (offset, bytes)| file.write(*offset, bytes).map(|()| sum + bytes.len() as u64))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// The size of a file, and its pages other than zeros.
#[derive(Default)]
pub struct Image {
    pub size: u64,
    pub pages: Pieces,
}

impl Image {
    pub fn of(path: &Path) -> io::Result<Self> {
        let file = RealFile::reading(path)?;
        let size = file.size()?;
        Ok(Self { size, pages: file.read_pieces(0..size)? })
    }

    /// Changes the size, and returns the bytes that are cut off.
    fn resize(&mut self, size: u64) -> Pieces {
        let mut cut = self.pages.split_off(&size);
        if let Some((&offset, last)) = self.pages.iter_mut().next_back() {
            let length = (size - offset).min(PAGE) as usize;
            if length < last.len() {
                cut.insert(size, last.split_off(length));
            }
            last.resize(length, 0);
        }
        self.size = size;
        cut
    }
}

#[derive(Default)]
pub struct Contents {
    /// The changes that may not be durable, oldest first.
    pub edits: VecDeque<Edit>,
    /// The syncs that cover all earlier edits, and those that cover only some whole pages.
    syncs: VecDeque<Sync>,
    pub partial_syncs: VecDeque<(Sync, Range<u64>)>,
    pub stale: StalePages,
    /// The last copy of a mapped file. Stores cannot be seen, so its changes are found by comparison.
    pub mapped: Option<Image>,
    /// Whether the file was created, and has not been changed since.
    pub is_new: bool,
    /// Whether the last edit is as it was announced. The call may have done less.
    is_unsettled: bool,
    /// The serial number of the last edit that changed the size.
    last_resize: u64,
    /// The bytes that the next sync has to write.
    dirty_bytes: u64,
}

impl Contents {
    /// Saves the bytes that a change of a file of this size is about to destroy, and returns their number.
    pub fn before_change(
        &mut self,
        path: &Path,
        size: u64,
        change: &Change,
        stamp: Stamp,
    ) -> io::Result<u64> {
        self.settle(size);
        let (range, new_size) = change.effect(size);
        if self.mapped.is_some() || (range.is_empty() && new_size == size) {
            return Ok(0);
        }
        let lost = if range.is_empty() { new_size..size } else { range.start..range.end.min(size) };
        let old = if lost.is_empty() { Pieces::new() } else { RealFile::reading(path)?.read_pieces(lost)? };
        let (saved, is_first) = (size_of_pieces(&old), std::mem::take(&mut self.is_new));
        self.edits.push_back(Edit { is_first, ..Edit::new(stamp, range, [size, new_size], old) });
        self.is_unsettled = true;
        Ok(saved)
    }

    /// Corrects the last edit by the size that it has left.
    pub fn settle(&mut self, size: u64) {
        let is_unsettled = std::mem::take(&mut self.is_unsettled);
        let Some(edit) = self.edits.back_mut().filter(|_| is_unsettled) else { return };
        if size > edit.new_size && !edit.range.is_empty() {
            edit.range.end = size; // Windows does not tell whether a descriptor appends
        }
        (edit.range, edit.new_size) = (edit.range.start.min(size)..edit.range.end.min(size), size);
        self.dirty_bytes = (self.dirty_bytes + (edit.range.end - edit.range.start)).min(size);
        if edit.old_size != size {
            self.last_resize = edit.stamp.serial;
        }
    }

    /// Turns the differences between a mapped file and its copy into edits.
    pub fn record_stores(&mut self, path: &Path, stamp: Stamp) -> io::Result<()> {
        let Some(copy) = &mut self.mapped else { return Ok(()) };
        let mut old = std::mem::replace(copy, Image::of(path)?);
        // All that is known of the stores is that they follow the last sync.
        let syncs = self.syncs.back().into_iter().chain(self.partial_syncs.back().map(|(sync, _)| sync));
        let earlier = syncs.map(|sync| sync.stamp).chain(self.edits.back().map(|edit| edit.stamp));
        let stamp = Stamp { ahead: earlier.map(|stamp| stamp.ahead).max().unwrap_or(0), ..stamp };
        if old.size != copy.size {
            self.edits.push_back(Edit::new(stamp, 0..0, [old.size, copy.size], old.resize(copy.size)));
            self.last_resize = stamp.serial;
        }
        for offset in old.pages.keys().chain(copy.pages.keys()).copied().collect::<BTreeSet<_>>() {
            let page = offset..copy.size.min(offset + PAGE);
            let (before, after) = (bytes_of(&old.pages, &page), bytes_of(&copy.pages, &page));
            if before != after {
                let mut changed = (0..before.len()).filter(|&index| before[index] != after[index]);
                let first = changed.next().unwrap_or(0);
                let end = changed.next_back().unwrap_or(first) + 1;
                let range = offset + first as u64..offset + end as u64;
                let saved = old.pages.contains_key(&offset).then(|| (range.start, before[first..end].into()));
                self.edits.push_back(Edit::new(stamp, range, [copy.size; 2], saved.into_iter().collect()));
                self.dirty_bytes += PAGE;
            }
        }
        Ok(())
    }

    /// Returns the index of the first edit that no sync of the whole file covers.
    fn first_dirty(&self) -> usize {
        let covered = self.syncs.back().map_or(0, |sync| sync.stamp.serial);
        self.edits.partition_point(|edit| edit.stamp.serial < covered)
    }

    /// Starts a sync of some pages, and returns the bytes to write. It covers all pages if the size has changed, since
    /// the file system then commits its journal.
    pub fn sync(&mut self, sync: Sync, pages: Range<u64>) -> u64 {
        let mut dirty = self.edits.range(self.first_dirty()..).peekable();
        let is_resized = dirty.peek().is_some_and(|first| first.stamp.serial <= self.last_resize);
        if is_resized || dirty.all(|edit| pages.start <= edit.range.start && edit.range.end <= pages.end) {
            self.syncs.push_back(sync);
            return std::mem::take(&mut self.dirty_bytes);
        }
        let bytes = self.dirty_bytes.min(pages.end - pages.start);
        self.dirty_bytes -= bytes;
        self.partial_syncs.push_back((sync, pages));
        bytes
    }

    /// Marks the dirty pages in a range as clean without writing them, as Linux does (Rebello et al. 2020).
    pub fn fail_sync(&mut self, stamp: Stamp, pages: &Range<u64>) {
        for edit in self.edits.range_mut(self.first_dirty()..).filter(|edit| edit.touches(pages)) {
            let later = self.partial_syncs.partition_point(|(sync, _)| sync.stamp.serial < edit.stamp.serial);
            if !self.partial_syncs.range(later..).any(|(_, synced)| edit.touches(synced)) {
                edit.failure.get_or_insert(stamp);
            }
        }
    }

    /// Forgets the edits that have become durable.
    pub fn retire(&mut self, horizon: Horizon) {
        let done = self.syncs.partition_point(|sync| sync.number <= horizon.durable);
        let covered = self.syncs.drain(..done).next_back().map_or(0, |sync| sync.stamp.serial);
        let is_durable = |stamp: Stamp| stamp.serial < covered || horizon.has_written_back(stamp);
        let count = self.edits.iter().take_while(|edit| is_durable(edit.stamp)).count();
        for edit in self.edits.drain(..count) {
            self.stale.on_clean(&edit, edit.range.clone());
            self.stale.truncate(edit.new_size);
        }
        let first = self.edits.front().map_or(u64::MAX, |edit| edit.stamp.serial);
        self.partial_syncs.drain(..self.partial_syncs.partition_point(|(sync, _)| sync.stamp.serial < first));
        if self.edits.is_empty() {
            self.dirty_bytes = 0;
        }
    }

    /// Undoes all that a crashed program did after the time that the simulator has `reached`.
    pub fn undo_ahead(&mut self, path: Option<&Path>, reached: Time) -> io::Result<()> {
        let real = self.edits.iter().rposition(|edit| edit.stamp.ahead <= reached).map_or(0, |last| last + 1);
        if let Some(path) = path.filter(|_| real < self.edits.len()) {
            RealFile::edit(path, |file| self.edits.drain(real..).rev().try_for_each(|edit| edit.undo(file)))?;
        }
        self.syncs.retain_mut(|sync| sync.stamp.confirm(reached));
        self.partial_syncs.retain_mut(|(sync, _)| sync.stamp.confirm(reached));
        for edit in &mut self.edits {
            edit.stamp.ahead = 0;
            edit.failure.take_if(|stamp| !stamp.confirm(reached));
        }
        Ok(())
    }

    /// Returns `true` if nothing is left to compare or to retire.
    pub fn is_idle(&self) -> bool {
        self.edits.is_empty() && self.syncs.is_empty() && self.mapped.is_none()
    }

    pub fn saved_bytes(&self) -> u64 {
        self.edits.iter().map(|edit| size_of_pieces(&edit.old)).sum()
    }
}

/// Returns the approximate memory of an entry of the log with these pieces.
pub fn size_of_pieces(pieces: &Pieces) -> u64 {
    pieces.values().fold(size_of::<Edit>(), |sum, piece| sum + piece.len()) as u64
}
