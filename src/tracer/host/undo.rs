//! The undo log of a host's files, by which a power loss takes them back to their durable contents.
//!
//! The real file always has the latest contents. Its changes are grouped into epochs, each with the size of the file
//! before it and the pages that it overwrote. An epoch is dropped when a sync covers it or when it is 30 s old.
//! Stores through a mapping cannot be seen, so a mapped file is compared with a copy instead.
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs::{self, File, Metadata, Permissions};
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use distlab_sim::{Purpose, Rng, Time};
use nix::unistd::{Whence, lseek};

use super::super::clock::SECOND;
use super::super::descriptors::{Identity, identity_of};

const PAGE: u64 = 4096;
const ZEROS: [u8; PAGE as usize] = [0; PAGE as usize];

/// The age at which a change counts as written back: Linux's default of `vm.dirty_expire_centisecs`.
const WRITEBACK_AGE: Time = 30 * SECOND;

/// The longest time between the first and the last change of an epoch.
const EPOCH_LENGTH: Time = SECOND;

/// The time between two sweeps, which compare mapped files with their copies and drop old epochs.
const SWEEP_PERIOD: Time = 5 * SECOND;

/// Whole pages by their offsets. Beyond the end of their file they hold zeros.
type Pages = BTreeMap<u64, Vec<u8>>;

/// The range of a sync that covers all of its file.
pub const WHOLE_FILE: Range<u64> = 0..u64::MAX;

pub enum Change {
    /// Bytes are added at the end.
    Append,
    Write(Range<u64>),
    /// The file gets this size.
    Cut(u64),
}

/// A part of a file that a sync covers.
pub struct SyncTarget {
    pub file: Identity,
    pub range: Range<u64>,
    /// A path to the file, which a range needs unless the file is mapped.
    pub path: Option<PathBuf>,
}

impl SyncTarget {
    pub fn whole(file: Identity) -> Self {
        Self { file, range: WHOLE_FILE, path: None }
    }
}

/// Changes of one file that become durable together.
#[derive(Default)]
struct Epoch {
    /// The times of the first and the last change.
    times: Range<Time>,
    /// The number of the sync that covers this epoch and all earlier ones.
    sync: Option<i64>,
    old_size: u64,
    /// The least size that the file has had. From there on, a page that is not among `old_pages` held zeros.
    least_size: u64,
    old_pages: Pages,
    /// The numbers of the syncs that covered only some changed pages, with the contents of those.
    partial_syncs: Vec<(i64, Pages)>,
}

/// A mapped file, with its size and its pages other than zeros when it was last read.
struct Mapped {
    file: File,
    size: u64,
    pages: Pages,
}

#[derive(Default)]
struct FileLog {
    /// Tells the file from an earlier one with its inode.
    birth: Option<SystemTime>,
    last_change: i64,
    epochs: VecDeque<Epoch>,
    mapped: Option<Mapped>,
}

#[derive(Default)]
pub struct UndoLog {
    folders: Vec<PathBuf>,
    /// The files below those folders that commands have opened for writing.
    files: BTreeMap<Identity, FileLog>,
    /// The files that may have epochs or a mapping.
    unsynced: BTreeSet<Identity>,
    next_number: i64,
    durable: i64,
    /// The cluster's time at which a command last ran.
    now: Time,
    next_sweep: Time,
}

fn read_page(file: &File, offset: u64) -> io::Result<Vec<u8>> {
    let mut page = ZEROS.to_vec();
    file.read_at(&mut page, offset).map(|_| page)
}

/// Reads the pages that overlap `range` and are not all zeros. Holes cost nothing, as logs are often preallocated.
fn read_data(file: &File, range: Range<u64>) -> io::Result<Pages> {
    let (mut pages, mut position) = (Pages::new(), range.start);
    while position < range.end
        && let Ok(start) = lseek(file, position as i64, Whence::SeekData)
    {
        position = lseek(file, start, Whence::SeekHole)? as u64;
        for offset in page_offsets(start as u64..position.min(range.end)) {
            pages.extend(Some((offset, read_page(file, offset)?)).filter(|(_, page)| *page != ZEROS));
        }
    }
    Ok(pages)
}

fn page_offsets(range: Range<u64>) -> impl Iterator<Item = u64> {
    (if range.is_empty() { 0..0 } else { range.start / PAGE * PAGE..range.end }).step_by(PAGE as usize)
}

fn write_pages(file: &File, pages: &Pages) -> io::Result<()> {
    pages.iter().try_for_each(|(&offset, page)| file.write_all_at(page, offset))
}

/// Opens a file even if its owner has taken its permissions away.
fn open(path: &Path, options: &fs::OpenOptions) -> io::Result<File> {
    options.open(path).or_else(|error| {
        if error.kind() != io::ErrorKind::PermissionDenied {
            return Err(error);
        }
        let permissions = fs::metadata(path)?.permissions();
        fs::set_permissions(path, Permissions::from_mode(0o600))?;
        let file = options.open(path);
        fs::set_permissions(path, permissions).and(file)
    })
}

impl Epoch {
    fn save(&mut self, path: &Path, range: Range<u64>) -> io::Result<()> {
        let offsets = page_offsets(range.start..range.end.min(self.least_size));
        let missing: Vec<_> = offsets.filter(|offset| !self.old_pages.contains_key(offset)).collect();
        if !missing.is_empty() {
            let file = open(path, File::options().read(true))?;
            for offset in missing {
                self.old_pages.insert(offset, read_page(&file, offset)?);
            }
        }
        Ok(())
    }

    fn before_change(&mut self, path: &Path, change: Change) -> io::Result<()> {
        match change {
            Change::Write(range) => self.save(path, range)?,
            Change::Cut(size) if size < self.least_size => {
                self.save(path, size..size + 1)?;
                for (offset, page) in
                    read_data(&open(path, File::options().read(true))?, size..self.least_size)?
                {
                    self.old_pages.entry(offset).or_insert(page);
                }
                self.least_size = size;
            }
            Change::Cut(_) | Change::Append => {}
        }
        Ok(())
    }

    fn undo(&self, file: &File) -> io::Result<()> {
        file.set_len(self.least_size)?;
        write_pages(file, &self.old_pages)?;
        file.set_len(self.old_size)
    }
}

impl Mapped {
    /// Reads the file again, and returns its changes.
    fn refresh(&mut self, now: Time) -> io::Result<Option<Epoch>> {
        let old_size = std::mem::replace(&mut self.size, self.file.metadata()?.size());
        let mut old_pages = std::mem::replace(&mut self.pages, read_data(&self.file, 0..self.size)?);
        for (&offset, _) in self.pages.range(..old_size) {
            old_pages.entry(offset).or_insert_with(|| ZEROS.into());
        }
        old_pages.retain(|offset, page| self.pages.get(offset) != Some(page));
        let (has_changed, least_size) =
            (old_size != self.size || !old_pages.is_empty(), old_size.min(self.size));
        Ok(has_changed.then_some(Epoch {
            times: now..now,
            old_size,
            least_size,
            old_pages,
            ..Epoch::default()
        }))
    }
}

impl FileLog {
    fn drop_durable(&mut self, durable: i64, now: Time) {
        let is_durable = |epoch: &Epoch| {
            epoch.sync.is_some_and(|sync| sync <= durable)
                || now.saturating_sub(epoch.times.end) >= WRITEBACK_AGE
        };
        self.epochs.drain(..self.epochs.iter().rposition(is_durable).map_or(0, |last| last + 1));
    }

    fn record_stores(&mut self, now: Time) -> io::Result<()> {
        self.epochs.extend(self.mapped.as_mut().map_or(Ok(None), |mapped| mapped.refresh(now))?);
        Ok(())
    }

    /// Returns the offsets of the changed pages in `range`, unless a sync of it covers all changes. It does so if the
    /// size has changed, since the file system then commits its journal.
    fn changed_part(&self, range: &Range<u64>, size: u64) -> Option<BTreeSet<u64>> {
        let changed = self.epochs.iter().flat_map(|epoch| epoch.old_pages.keys().copied());
        let (inside, outside): (BTreeSet<_>, BTreeSet<_>) =
            changed.partition(|&offset| offset < range.end && range.start < offset + PAGE);
        let has_same_size =
            self.epochs.iter().all(|epoch| (epoch.old_size, epoch.least_size) == (size, size));
        (has_same_size && !outside.is_empty()).then_some(inside)
    }

    fn sync(&mut self, number: i64, target: &SyncTarget) -> io::Result<()> {
        let file = match (&self.mapped, &target.path) {
            _ if target.range == WHOLE_FILE => None,
            (Some(mapped), _) => Some(mapped.file.try_clone()?),
            (None, path) => path.as_ref().map(|path| open(path, File::options().read(true))).transpose()?,
        };
        if let Some(file) = file
            && let Some(offsets) = self.changed_part(&target.range, file.metadata()?.size())
            && let Some(last) = self.epochs.back_mut()
        {
            let pages = offsets.into_iter().map(|offset| Ok((offset, read_page(&file, offset)?)));
            last.partial_syncs.push((number, pages.collect::<io::Result<_>>()?));
        } else if let Some(last) = self.epochs.back_mut() {
            last.sync.get_or_insert(number);
        }
        Ok(())
    }

    /// Takes the file back to its durable contents. With `tearing`, each overwritten page and a prefix of the
    /// appended bytes may stay, unless the file was shortened.
    fn roll_back(&mut self, file: &File, surviving: i64, tearing: Option<&mut Rng>) -> io::Result<()> {
        let epochs = std::mem::take(&mut self.epochs);
        let Some(old_size) = epochs.front().map(|first| first.old_size) else { return Ok(()) };
        let (mut size, mut kept, mut appended) = (old_size, Pages::new(), Pages::new());
        if let Some(rng) = tearing.filter(|_| epochs.iter().all(|epoch| epoch.least_size >= old_size)) {
            size += rng.below(file.metadata()?.size().saturating_sub(old_size) + 1);
            appended = read_data(file, old_size..size)?;
            let changed: BTreeSet<_> =
                epochs.iter().flat_map(|epoch| epoch.old_pages.keys().copied()).collect();
            for &offset in changed.range(..old_size).filter(|_| rng.below(2) == 0) {
                kept.insert(offset, read_page(file, offset)?);
            }
        }
        epochs.iter().rev().try_for_each(|epoch| epoch.undo(file))?;
        for (_, pages) in
            epochs.iter().flat_map(|epoch| &epoch.partial_syncs).filter(|sync| sync.0 <= surviving)
        {
            write_pages(file, pages)?;
        }
        kept.append(&mut appended);
        write_pages(file, &kept).and_then(|()| file.set_len(size))
    }
}

/// Adds the regular files below `folder` to `found`.
fn walk(folder: &Path, found: &mut BTreeMap<PathBuf, Metadata>) {
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        match entry.metadata() {
            Ok(metadata) if metadata.is_dir() => walk(&entry.path(), found),
            Ok(metadata) if metadata.is_file() => _ = found.insert(entry.path(), metadata),
            _ => {}
        }
    }
}

impl UndoLog {
    pub fn new(folders: Vec<PathBuf>, first_number: i64) -> Self {
        Self { folders, next_number: first_number, ..Self::default() }
    }

    pub fn next_number(&mut self) -> i64 {
        self.next_number += 1;
        self.next_number - 1
    }

    /// Sets the time of the next changes, and the number of the last durable sync.
    pub fn advance(&mut self, now: Time, durable: i64) -> io::Result<()> {
        self.durable = durable;
        if now >= self.next_sweep {
            self.next_sweep = now.saturating_add(SWEEP_PERIOD);
            self.sweep(now)?;
        }
        self.now = now;
        Ok(())
    }

    fn sweep(&mut self, now: Time) -> io::Result<()> {
        for file in self.unsynced_files() {
            let Some(log) = self.files.get_mut(&file) else { continue };
            log.record_stores(self.now)?;
            log.drop_durable(self.durable, now);
            if log.epochs.is_empty() && log.mapped.is_none() {
                self.unsynced.remove(&file);
            }
        }
        Ok(())
    }

    /// Starts the log of a file with the resolved `path`, if it is on the disk and has none.
    pub fn track(&mut self, path: &Path, metadata: &Metadata) {
        let (file, birth) = (identity_of(metadata), metadata.created().ok());
        if self.files.get(&file).is_some_and(|log| log.birth != birth) {
            self.forget(file);
        }
        if metadata.is_file() && self.folders.iter().any(|folder| path.starts_with(folder)) {
            self.files.entry(file).or_insert_with(|| FileLog { birth, ..FileLog::default() });
        }
    }

    pub fn tracks(&self, file: Identity) -> bool {
        self.files.contains_key(&file)
    }

    pub fn last_change(&self, file: Identity) -> i64 {
        self.files.get(&file).map_or(0, |log| log.last_change)
    }

    pub fn unsynced_files(&self) -> Vec<Identity> {
        self.unsynced.iter().copied().collect()
    }

    pub fn forget(&mut self, file: Identity) {
        self.files.remove(&file);
        self.unsynced.remove(&file);
    }

    /// Lets the present contents of a file count as written back.
    pub fn mark_durable(&mut self, file: Identity) -> io::Result<()> {
        let Some(log) = self.files.get_mut(&file) else { return Ok(()) };
        log.record_stores(self.now)?;
        log.epochs.clear();
        if log.mapped.is_none() {
            log.last_change = 0; // a mapped file can change again without a call
        }
        Ok(())
    }

    pub fn forget_all(&mut self) {
        self.files.clear();
        self.unsynced.clear();
    }

    /// Returns the log of a file that is about to change, unless its changes are found by comparison.
    fn changing(&mut self, file: Identity) -> Option<&mut FileLog> {
        let number = self.next_number();
        let log = self.files.get_mut(&file)?;
        self.unsynced.insert(file);
        log.last_change = number;
        log.mapped.is_none().then_some(log)
    }

    /// Saves what a change of `file`, which `path` leads to, is about to destroy.
    pub fn before_change(&mut self, file: Identity, path: &Path, change: Change) -> io::Result<()> {
        let now = self.now;
        let Some(log) = self.changing(file) else { return Ok(()) };
        let is_open =
            |last: &Epoch| last.sync.is_none() && now.saturating_sub(last.times.start) < EPOCH_LENGTH;
        if !log.epochs.back().is_some_and(is_open) {
            let size = fs::metadata(path)?.size();
            log.epochs.push_back(Epoch {
                times: now..now,
                old_size: size,
                least_size: size,
                ..Epoch::default()
            });
        }
        log.epochs.back_mut().map_or(Ok(()), |epoch| {
            epoch.times.end = now;
            epoch.before_change(path, change)
        })
    }

    /// Prepares for stores to `file` through memory.
    pub fn map(&mut self, file: Identity, path: &Path) -> io::Result<()> {
        let Some(log) = self.changing(file) else { return Ok(()) };
        let file = open(path, File::options().read(true))?;
        log.mapped.insert(Mapped { file, size: 0, pages: Pages::new() }).refresh(0).map(drop)
    }

    /// Records the last stores of processes that have ended.
    pub fn unmap_all(&mut self) -> io::Result<()> {
        self.sweep(0)?; // their clock may have been ahead of the crash, so nothing expires
        self.files.values_mut().for_each(|log| log.mapped = None);
        Ok(())
    }

    /// Starts a sync that covers the changes of `targets` so far, and returns its number.
    pub fn sync(&mut self, targets: &[SyncTarget]) -> io::Result<i64> {
        let number = self.next_number();
        for target in targets {
            let Some(log) = self.files.get_mut(&target.file) else { continue };
            log.record_stores(self.now)?;
            log.drop_durable(self.durable, self.now);
            log.sync(number, target)?;
            if log.last_change == 0 {
                log.last_change = number;
            }
        }
        Ok(number)
    }

    /// Undoes the changes that are neither covered by the sync `surviving` nor written back by `now`.
    pub fn lose_unsynced(&mut self, surviving: i64, now: Time, tearing: Option<u64>) -> io::Result<()> {
        let mut tearing = tearing.map(|seed| Rng::stream(seed, Purpose::Disk, 0, 0));
        let mut found = BTreeMap::new();
        self.folders.iter().for_each(|folder| walk(folder, &mut found));
        for (path, metadata) in found {
            let Some(log) = self.files.get_mut(&identity_of(&metadata)) else { continue };
            log.drop_durable(surviving, now);
            if !log.epochs.is_empty() && log.birth == metadata.created().ok() {
                let file =
                    open(&path, File::options().read(true).write(true).custom_flags(nix::libc::O_NOFOLLOW))?;
                log.roll_back(&file, surviving, tearing.as_mut())?;
            }
        }
        self.files.values_mut().for_each(|log| log.epochs.clear());
        self.unsynced.clear();
        Ok(())
    }
}
