//! The undo log of the changes of names, and the order in which they can become durable.
//!
//! A change is durable only together with the earlier changes of its paths, of their parents, and of all below them.
//! So the changes that a crash loses can be undone by their paths, in reverse order. The exception is a new
//! directory under POSIX, which can be lost with all that is in it.
use std::collections::{BTreeSet, VecDeque};
use std::fs::Metadata;
use std::ops::Bound::{Included, Unbounded};
use std::path::{Path, PathBuf};

use distlab_sim::{Rng, Time};

use crate::files::FileId;
use crate::{Guarantees, Horizon, Naming, Stamp, Sync};

/// An object that has lost a name.
pub enum Removed {
    File(FileId),
    Directory(Metadata),
    Symlink(PathBuf),
}

pub struct NameChange {
    pub stamp: Stamp,
    pub naming: Naming,
    pub path: PathBuf,
    pub removed: Option<Removed>,
    /// Whether a power loss keeps it, because it concerns a file whose syncs are unknown.
    pub is_kept: bool,
}

impl NameChange {
    fn paths(&self) -> impl Iterator<Item = &Path> {
        self.naming.source().into_iter().chain([self.path.as_path()])
    }

    /// Returns the directories whose entries change.
    fn directories(&self) -> impl Iterator<Item = &Path> {
        self.paths().skip(usize::from(matches!(self.naming, Naming::Link(_)))).filter_map(Path::parent)
    }
}

/// Returns the new name of `path` if `from` is renamed to `to`, unless it keeps its name.
pub fn moved(path: &Path, from: &Path, to: &Path) -> Option<PathBuf> {
    path.strip_prefix(from).ok().map(|rest| to.iter().chain(rest).collect())
}

/// The paths and directories of durable changes, with which the earlier changes of those are durable too.
#[derive(Default)]
struct Dependencies {
    paths: BTreeSet<PathBuf>,
    directories: BTreeSet<PathBuf>,
    /// The directories that cannot be lost as a whole: a file has moved in or out, or its syncs are unknown.
    pinned: BTreeSet<PathBuf>,
}

impl Dependencies {
    fn add(&mut self, change: &NameChange, guarantees: Guarantees) {
        self.paths.extend(change.paths().map(Path::to_path_buf));
        if guarantees == Guarantees::Linux {
            self.directories.extend(change.directories().map(Path::to_path_buf));
        } else {
            let pins = |above: &&Path| change.is_kept || change.paths().any(|path| !path.starts_with(above));
            self.pinned.extend(change.paths().flat_map(Path::ancestors).filter(pins).map(Path::to_path_buf));
        }
    }

    fn include(&self, change: &NameChange, guarantees: Guarantees) -> bool {
        let is_within = |path: &Path| path.ancestors().any(|above| self.paths.contains(above));
        if guarantees == Guarantees::Posix && matches!(change.naming, Naming::Mkdir) {
            return self.pinned.contains(&change.path) || is_within(&change.path);
        }
        let is_related = |path: &Path| {
            let next = self.paths.range::<Path, _>((Included(path), Unbounded)).next();
            next.is_some_and(|next| next.starts_with(path)) || is_within(path)
        };
        !self.paths.is_empty()
            && (change.directories().any(|directory| self.directories.contains(directory))
                || change.paths().any(is_related))
    }
}

#[derive(Default)]
pub struct Names {
    pub guarantees: Guarantees,
    /// The changes that no sync covers, oldest first.
    pub unsynced: Vec<NameChange>,
    /// The syncs that are not known to be durable, each with the changes that it was the first to cover.
    syncing: VecDeque<(Sync, Vec<NameChange>)>,
}

impl Names {
    /// Removes and returns the chosen changes with those that they or `paths` depend on. It chooses from the latest on.
    fn take(
        &mut self,
        paths: BTreeSet<PathBuf>,
        choose: &mut dyn FnMut(&NameChange) -> bool,
    ) -> Vec<NameChange> {
        let pinned = paths.iter().flat_map(|path| path.ancestors()).map(Path::to_path_buf).collect();
        let (mut needed, mut is_taken) =
            (Dependencies { paths, pinned, ..Dependencies::default() }, Vec::new());
        for change in self.unsynced.iter().rev() {
            let takes = choose(change) || needed.include(change, self.guarantees);
            is_taken.push(takes);
            if takes {
                needed.add(change, self.guarantees);
            }
        }
        self.unsynced.extract_if(.., |_| is_taken.pop() == Some(true)).collect()
    }

    fn sync(&mut self, sync: Sync, choose: &mut dyn FnMut(&NameChange) -> bool) {
        let covered = self.take(BTreeSet::new(), choose);
        if !covered.is_empty() {
            self.syncing.push_back((sync, covered));
        }
    }

    pub fn sync_all(&mut self, sync: Sync) {
        if !self.unsynced.is_empty() {
            self.syncing.push_back((sync, std::mem::take(&mut self.unsynced)));
        }
    }

    /// Starts the sync of a file that the change with the serial number `creation` has created.
    pub fn sync_file(&mut self, sync: Sync, creation: u64) {
        if cfg!(windows) {
            self.sync_all(sync); // programs cannot sync a directory there, and NTFS has one log
        } else if self.guarantees == Guarantees::Linux
            && self.unsynced.binary_search_by_key(&creation, |change| change.stamp.serial).is_ok()
        {
            self.sync(sync, &mut |change| change.stamp.serial == creation);
        }
    }

    pub fn sync_directory(&mut self, sync: Sync, directory: &Path) {
        let (mut name, guarantees) = (Some(directory.to_path_buf()), self.guarantees);
        self.sync(sync, &mut |change| {
            let Some(path) = &name else { return false };
            let is_inside = change.directories().any(|directory| directory == path);
            let earlier = match &change.naming {
                Naming::Mkdir if change.path == *path => {
                    name = None;
                    return guarantees == Guarantees::Linux;
                }
                Naming::Rename(source) => moved(path, &change.path, source),
                Naming::Exchange(other) => {
                    moved(path, &change.path, other).or(moved(path, other, &change.path))
                }
                _ => None,
            };
            name = earlier.or(name.take());
            is_inside
        });
    }

    /// Removes and returns the changes that have become durable.
    pub fn retire(&mut self, horizon: Horizon) -> Vec<NameChange> {
        let done = self.syncing.partition_point(|(sync, _)| sync.number <= horizon.durable);
        let mut retired: Vec<_> = self.syncing.drain(..done).flat_map(|(_, changes)| changes).collect();
        for changes in self.syncing.iter_mut().map(|(_, changes)| changes).chain([&mut self.unsynced]) {
            let old = changes.iter().take_while(|change| horizon.has_written_back(change.stamp)).count();
            retired.extend(changes.drain(..old));
        }
        retired
    }

    fn cancel_syncs(&mut self, from: usize) {
        self.unsynced.extend(self.syncing.drain(from..).flat_map(|(_, changes)| changes));
        self.unsynced.sort_by_key(|change| change.stamp.serial);
    }

    /// Removes and returns the changes after the time that the simulator has `reached`.
    pub fn take_ahead(&mut self, reached: Time) -> Vec<NameChange> {
        let real = self.syncing.iter().rposition(|(sync, _)| sync.stamp.ahead <= reached);
        self.cancel_syncs(real.map_or(0, |last| last + 1));
        let real = self.take(BTreeSet::new(), &mut |change| change.stamp.ahead <= reached);
        let ahead = std::mem::replace(&mut self.unsynced, real);
        for (sync, changes) in &mut self.syncing {
            sync.stamp.ahead = 0;
            changes.iter_mut().for_each(|change| change.stamp.ahead = 0);
        }
        self.unsynced.iter_mut().for_each(|change| change.stamp.ahead = 0);
        ahead
    }

    /// Empties the log, and returns the changes that a power loss undoes. The files `foreign` keep their paths.
    pub fn take_lost(&mut self, foreign: BTreeSet<PathBuf>, rng: Option<&mut Rng>) -> Vec<NameChange> {
        self.cancel_syncs(0);
        if let Some(rng) = rng {
            // A change keeps earlier ones, so only a low probability loses many.
            let one_in = [2, 2, self.unsynced.len() as u64 + 1, u64::MAX][rng.below(4) as usize];
            self.take(foreign, &mut |change| change.is_kept || rng.below(one_in) == 0);
        } else {
            self.unsynced.clear();
        }
        std::mem::take(&mut self.unsynced)
    }
}
