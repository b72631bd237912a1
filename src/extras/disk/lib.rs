//! The crash model of a host's files, for Python code and commands alike. `docs/extras/files-and-crashes.md` states it.
//!
//! The real files always have the latest contents, like a page cache. Each operation is announced before it takes
//! effect (`operations.rs`), and stays in an undo log (`contents.rs`, `names.rs`) until a sync covers it or it is 30 s
//! old. The simulator decides when a sync is durable, and knows it only by its number. `crash.rs` applies a crash.
//!
//! The event loop of a Python host cannot wait, so its clock runs *ahead* of the simulator. Any crash first undoes
//! those operations. Otherwise a crash during the sync in "write, fsync, rename" would keep the rename.
#![allow(clippy::disallowed_types)] // real times of files are compared only for equality
mod contents;
mod crash;
mod crash_points;
mod files;
mod names;
mod operations;
mod real;
mod tearing;

use std::collections::{BTreeSet, VecDeque};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

pub use crash::PowerLoss;
pub use crash_points::{Aim, CrashPoints, Place};
use distlab_sim::{DiskConditions, Probability, Purpose, Rng, Time};
use files::{FileId, Files, Seal};
use names::Names;
pub use real::{Identity, READ_LOCKED};

const SECOND: Time = 1_000_000_000;

/// The age at which a change counts as written back: Linux's default of `vm.dirty_expire_centisecs`.
const WRITEBACK_AGE: Time = 30 * SECOND;

/// The size of the undo log at which all changes count as written back, like `vm.dirty_bytes`.
const WRITEBACK_BYTES: u64 = 256 << 20;

/// The time between two sweeps, which retire changes and compare mapped files, for each `SWEEP_PAGES` of those.
const SWEEP_PERIOD: Time = 5 * SECOND;
const SWEEP_PAGES: usize = 1024;

/// The range of a sync that covers all of its file.
pub const WHOLE_FILE: Range<u64> = 0..u64::MAX;

/// The properties that a torn crash keeps.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum Guarantees {
    /// Also those of Linux's file systems on which common databases rely.
    #[default]
    Linux,
    /// Only those of syncs.
    Posix,
}

/// The reason why an operation must not take place.
pub enum Error {
    /// The program gets `ENOSPC`.
    NoSpace,
    /// The program gets `EIO`.
    Device,
    /// The host is about to crash, and the caller must never continue.
    Stopped,
    /// The real file system has failed.
    Real(io::Error),
}

impl From<io::Error> for Error {
    fn from(error: io::Error) -> Self {
        Self::Real(error)
    }
}

/// A change of a file's contents.
pub enum Change {
    /// Adds up to this many bytes at the end.
    Append(u64),
    /// Writes a range, or a start of it.
    Write(Range<u64>),
    /// Changes the part of a range that is within the file.
    Erase(Range<u64>),
    /// Sets the size.
    Resize(u64),
    /// Reserves space up to an offset.
    Allocate(u64),
}

impl Change {
    /// Returns the range that is written in a file of this size, and the new size.
    fn effect(&self, size: u64) -> (Range<u64>, u64) {
        match self {
            Self::Append(length) => (size..size.saturating_add(*length), size.saturating_add(*length)),
            Self::Write(range) if range.is_empty() => (0..0, size),
            Self::Write(range) => (range.clone(), size.max(range.end)),
            Self::Erase(range) => (range.start.min(size)..range.end.min(size), size),
            Self::Resize(new) => (0..0, *new),
            Self::Allocate(end) => (0..0, size.max(*end)),
        }
    }
}

/// A change of a name. Only the last part of a path may be a symbolic link.
pub enum Naming {
    /// Creates a file or a symbolic link.
    Create,
    /// Creates a directory.
    Mkdir,
    /// Gives the name to the file at this path too.
    Link(PathBuf),
    /// Moves the object at this path to the name.
    Rename(PathBuf),
    /// Moves a regular file from outside the disk to the name. A crash that undoes this loses the file.
    Import,
    /// Swaps the name with this one.
    Exchange(PathBuf),
    /// Removes the name.
    Remove,
}

impl Naming {
    fn source(&self) -> Option<&Path> {
        match self {
            Self::Link(source) | Self::Rename(source) | Self::Exchange(source) => Some(source),
            Self::Create | Self::Mkdir | Self::Import | Self::Remove => None,
        }
    }
}

/// The part of the disk that a sync covers.
pub enum SyncTarget {
    /// All files and names.
    All,
    /// The entries of the directory with this resolved path.
    Directory(PathBuf),
    /// A range of a file.
    File(Identity, Range<u64>),
}

/// The place of an operation in a run.
#[derive(Clone, Copy)]
struct Stamp {
    serial: u64,
    /// The time of the cluster.
    time: Time,
    /// The time of the incarnation, if the simulator had not reached it, and otherwise 0.
    ahead: Time,
}

impl Stamp {
    /// Returns `true` if the operation precedes a crash, after which the incarnation's time means nothing.
    fn confirm(&mut self, reached: Time) -> bool {
        std::mem::take(&mut self.ahead) <= reached
    }
}

#[derive(Clone, Copy)]
struct Sync {
    stamp: Stamp,
    number: i64,
}

/// The state of the simulator, which decides what is durable.
#[derive(Clone, Copy, Default)]
pub struct Horizon {
    /// The time of the cluster.
    pub now: Time,
    /// The same on the incarnation's clock.
    pub local: Time,
    /// The time of the incarnation up to which its operations have really happened.
    pub reached: Time,
    /// The number of the last sync that a power loss would not undo.
    pub durable: i64,
}

impl Horizon {
    fn has_written_back(&self, stamp: Stamp) -> bool {
        stamp.ahead <= self.reached && self.now.saturating_sub(stamp.time) >= WRITEBACK_AGE
    }
}

/// The files of one host, across its crashes.
#[derive(Default)]
pub struct Disk {
    files: Files,
    names: Names,
    /// The files that a sweep must visit.
    busy: BTreeSet<FileId>,
    announced: Option<operations::Announced>,
    horizon: Horizon,
    conditions: DiskConditions,
    /// The time of the incarnation if the caller is Python code, and `None` for a command.
    python_time: Option<Time>,
    error_rng: Option<Rng>,
    last_serial: u64,
    last_number: i64,
    next_sweep: Time,
    /// The growth of the undo log since it was last measured, in bytes.
    growth: u64,
    /// The numbers and the bytes of the syncs that the simulator has not started.
    transfers: VecDeque<(i64, u64)>,
    /// The time of the cluster at which the running incarnation last got an error.
    pub last_error: Option<Time>,
    /// The inodes that crashes have created since a tracer last took them, or `None` on a host without commands.
    pub new_inodes: Option<BTreeSet<Identity>>,
    /// The search for the operation at which the host crashes.
    pub crash_points: CrashPoints,
}

/// A disk that the Python code and the tracer of a host share. They never run at the same time.
#[derive(Clone, Default)]
pub struct SharedDisk(Arc<Mutex<Disk>>);

impl SharedDisk {
    /// Returns the disk for the simulator or a command.
    pub fn lock(&self) -> MutexGuard<'_, Disk> {
        let mut disk = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        disk.python_time = None;
        disk
    }

    /// Returns the disk for Python code whose clock has this time.
    pub fn lock_at(&self, time: Time) -> MutexGuard<'_, Disk> {
        let mut disk = self.lock();
        disk.python_time = Some(time);
        disk
    }
}

impl Disk {
    /// Sets the properties that a torn crash keeps.
    pub fn set_guarantees(&mut self, guarantees: Guarantees) {
        self.names.guarantees = guarantees;
    }

    /// Adds a real folder, whose files programs know with the prefix `shown`. It may lie within an earlier one.
    pub fn add_folder(&mut self, real: PathBuf, shown: String) {
        self.files.folders.push((real, shown));
    }

    /// Forgets all changes, and lets the present files be the durable ones.
    pub fn reset(&mut self) {
        self.names.take_lost(BTreeSet::new(), None);
        (self.files.all, self.files.ids, self.busy) = Default::default();
        for path in self.files.walk().into_keys() {
            if let Some(id) = self.files.track_path(&path) {
                let file = self.files.get(id);
                (file.is_foreign, file.seal) = (false, Seal::of(&path));
            }
        }
    }

    /// Starts an incarnation, whose errors depend on `seed`.
    pub fn boot(&mut self, seed: u64) {
        (self.error_rng, self.last_error) = (Some(Rng::stream(seed, Purpose::Disk, 1, 0)), None);
        self.transfers.clear();
        self.crash_points.boot();
    }

    /// Tells the disk of the simulator's progress and faults.
    pub fn advance(&mut self, horizon: Horizon, conditions: DiskConditions) {
        if horizon.now >= self.next_sweep {
            self.sweep(horizon);
        }
        (self.horizon, self.conditions) = (horizon, conditions);
    }

    fn sweep(&mut self, horizon: Horizon) {
        let mut mapped_pages = 0;
        for id in std::mem::take(&mut self.busy) {
            let _ = self.record_stores(id); // the next sync or crash reports an error
            let Some(file) = self.files.all.get_mut(&id) else { continue };
            file.contents.retire(horizon);
            mapped_pages += file.contents.mapped.as_ref().map_or(0, |copy| copy.pages.len());
            if !file.contents.is_idle() {
                self.busy.insert(id);
            }
        }
        self.names.retire(horizon).iter().for_each(|change| self.files.release(change));
        self.next_sweep = horizon.now.saturating_add(SWEEP_PERIOD * (1 + mapped_pages / SWEEP_PAGES) as u64);
    }

    fn limit_memory(&mut self) {
        self.growth = 0;
        self.sweep(self.horizon);
        let remains = self.files.all.values().flat_map(|file| &file.remains);
        let sizes = self.files.all.values().map(|file| file.contents.saved_bytes());
        if sizes.chain(remains.map(|remains| contents::size_of_pieces(&remains.0.pages))).sum::<u64>()
            > WRITEBACK_BYTES
        {
            self.sweep(Horizon { now: Time::MAX, ..self.horizon });
            self.next_sweep = 0;
        }
    }

    fn record_stores(&mut self, id: FileId) -> io::Result<()> {
        if self.files.all.get(&id).is_some_and(|file| file.contents.mapped.is_some())
            && let Some(path) = self.files.locate(id)
        {
            let stamp = self.stamp();
            self.files.get(id).contents.record_stores(&path, stamp)?;
        }
        Ok(())
    }

    fn stamp(&mut self) -> Stamp {
        let ahead = self.python_time.filter(|&time| time > self.horizon.reached).unwrap_or(0);
        self.last_serial += 1;
        let time = self.horizon.now.saturating_add(ahead.saturating_sub(self.horizon.local));
        Stamp { serial: self.last_serial, time, ahead }
    }

    /// Records an operation that is about to take effect, and returns its stamp. Every operation passes here.
    fn admit(&mut self, kind: &'static str, path: &Path) -> Result<Stamp, Error> {
        if self.growth > WRITEBACK_BYTES / 4 {
            self.limit_memory();
        }
        let stamp = self.stamp();
        let name = || match self.files.shown(path) {
            shown if shown.is_empty() => format!("{kind} (all)"),
            shown => format!("{kind} {shown}"),
        };
        if self.crash_points.stops(stamp.time, name) { Err(Error::Stopped) } else { Ok(stamp) }
    }

    /// Returns the error that a fault gives to an operation, if there is one.
    fn inject(&mut self, stamp: Stamp, needs_space: bool, errors: Probability) -> Result<(), Error> {
        let error = match &mut self.error_rng {
            _ if needs_space && self.conditions.is_full => Error::NoSpace,
            Some(rng) if errors != Probability::NEVER => match rng.happens(errors) {
                true => Error::Device,
                false => return Ok(()),
            },
            _ => return Ok(()),
        };
        self.last_error = Some(stamp.time);
        Err(error)
    }

    /// Returns `true` if a resolved path is on the disk.
    pub fn contains(&self, path: &Path) -> bool {
        self.files.contains(path)
    }

    /// Returns `true` while the disk has no free space.
    pub fn is_full(&self) -> bool {
        self.conditions.is_full
    }

    /// Returns a new number for a sync.
    fn next_number(&mut self) -> i64 {
        self.last_number += 1;
        self.last_number
    }

    /// Returns the time that the disk needs for the bytes of the latest sync.
    pub fn transfer_time(&self) -> Time {
        self.conditions.transfer_time(self.transfers.back().map_or(0, |&(_, bytes)| bytes))
    }

    /// Returns the bytes of the syncs up to a number, which the simulator now starts.
    pub fn take_transfers(&mut self, last: i64) -> u64 {
        let count = self.transfers.partition_point(|&(number, _)| number <= last);
        self.transfers.drain(..count).map(|(_, bytes)| bytes).sum()
    }
}
