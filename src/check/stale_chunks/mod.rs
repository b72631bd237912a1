//! Finds stale reads in a file system that stores files as versioned, copy-on-write chunks.
//!
//! A read is stale in two cases:
//!
//! 1. It got a version of a chunk that had been superseded before the read was invoked.
//! 2. It got a chunk that was not part of the file at any time after the invocation, because the file had been deleted
//!    or renamed, or the chunk had been replaced by a copy.
//!
//! The second case needs the final chunk lists of some files. So a check has two phases: [`Check::new`] determines the
//! [`paths`](Check::paths) of those files, and [`Check::finish`] takes their chunk lists. Times are in seconds.
use std::collections::BTreeMap;

use rustc_hash::FxHashMap;

use crate::consistency::Budget;
use crate::consistency::transactions::{Exhausted, Meter};

#[cfg(test)]
mod tests;

/// A record that a chunk's version number changed.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Version {
    /// The handle of the chunk.
    pub chunk: u64,
    /// The new version number.
    pub number: u64,
    /// The time of the change.
    pub time: f64,
}

/// A copy-on-write event: a file's reference to a shared chunk was replaced by a private copy.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Replacement {
    /// The handle of the copy.
    pub copy: u64,
    /// The handle of the replaced chunk.
    pub original: u64,
    /// The time of the replacement.
    pub time: f64,
}

/// A successful rename or deletion of a file or a directory.
#[derive(Clone, Debug, PartialEq)]
pub struct Move {
    /// The old path.
    pub path: String,
    /// The new path; `None` for a deletion.
    pub to: Option<String>,
    /// The time at which the operation's response arrived, in seconds.
    pub completed: f64,
}

/// A read of a file that completed successfully.
#[derive(Clone, Debug, PartialEq)]
pub struct Read {
    /// The path of the file.
    pub path: String,
    /// The time at which the read was invoked, in seconds.
    pub invoked: f64,
    /// The handle and the version number of each chunk from which the read returned data.
    pub chunks: Vec<(u64, u64)>,
}

/// The final state of a file at the end of the run. It may be a deleted file that is not yet
/// garbage-collected.
#[derive(Clone, Debug, PartialEq)]
pub struct File {
    /// The last path of the file.
    pub path: String,
    /// The time of the file's deletion, in seconds; infinity if it was not deleted.
    pub deleted: f64,
    /// The handles of its chunks.
    pub chunks: Vec<u64>,
}

/// The input of the check: the version changes, chunk copies, renames, deletions and reads of a simulation
/// run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Run {
    /// All changes of version numbers.
    pub versions: Vec<Version>,
    /// All replacements; of several with the same copy, the last one counts.
    pub replacements: Vec<Replacement>,
    /// All renames and deletions, in the order of their invocations.
    pub moves: Vec<Move>,
    /// The reads to check.
    pub reads: Vec<Read>,
}

/// A check for stale reads between its two phases. `finish` completes it with the chunk lists of the files.
#[derive(Debug)]
pub struct Check<'a> {
    run: &'a Run,
    /// The indices of the reads that got an old version.
    stale: Vec<usize>,
    /// The reads that are still undecided, grouped by the final path of their file. Each is its index, and
    /// whether its path had been renamed or deleted before it was invoked.
    pending: BTreeMap<String, Vec<(usize, bool)>>,
}

impl<'a> Check<'a> {
    /// Finds the reads of old versions, and follows the files of the others through later renames.
    ///
    /// A read costs O(log n) for each chunk, plus one step for each move of its file or of a directory above it.
    pub fn new(run: &'a Run, budget: &Budget<'_>) -> Result<Self, Exhausted> {
        let mut meter = Meter::new(budget);
        let (versions, moves) = (Versions::new(&run.versions), Moves::new(&run.moves));
        let files_changed = !run.replacements.is_empty() || !run.moves.is_empty();
        let mut check = Self { run, stale: Vec::new(), pending: BTreeMap::new() };
        for (index, read) in run.reads.iter().enumerate() {
            meter.spend(read.chunks.len() as u64 + 1)?;
            if read.chunks.iter().any(|(chunk, number)| *number < versions.before(*chunk, read.invoked)) {
                check.stale.push(index);
            } else if files_changed {
                let (path, was_moved) = moves.follow(read, &mut meter)?;
                check.pending.entry(path).or_default().push((index, was_moved));
            }
        }
        Ok(check)
    }

    /// Returns the paths of the files that [`finish`](Self::finish) needs, in ascending order.
    pub fn paths(&self) -> Vec<&str> {
        self.pending.keys().map(String::as_str).collect()
    }

    /// Returns the indices of all stale reads, in ascending order.
    ///
    /// A read does not count as stale if its file existed when it was invoked, but is not among `files`: the
    /// file was garbage-collected since, and its chunks are unknown.
    pub fn finish(mut self, files: &[File], budget: &Budget<'_>) -> Result<Vec<usize>, Exhausted> {
        let mut meter = Meter::new(budget);
        let replacements: FxHashMap<_, _> = self.run.replacements.iter().map(|it| (it.copy, it)).collect();
        let mut by_path = FxHashMap::<&str, Vec<&File>>::default();
        for file in files {
            by_path.entry(&file.path).or_default().push(file);
        }
        for (path, reads) in &self.pending {
            let files = by_path.remove(path.as_str()).unwrap_or_default();
            let exists_until = files.iter().map(|file| file.deleted).fold(f64::NEG_INFINITY, f64::max);
            let used_until = used_until(&files, &replacements, &mut meter)?;
            for &(index, was_moved) in reads {
                let Read { invoked, chunks, .. } = &self.run.reads[index];
                meter.spend(chunks.len() as u64 + 1)?;
                let is_current =
                    |(chunk, _): &(u64, u64)| used_until.get(chunk).is_some_and(|it| it > invoked);
                if (was_moved || exists_until > *invoked) && !chunks.iter().all(is_current) {
                    self.stale.push(index);
                }
            }
        }
        self.stale.sort_unstable();
        Ok(self.stale)
    }
}

/// Returns, for each chunk that was ever part of these files, the latest time at which it was; infinity if it
/// still is.
fn used_until(
    files: &[&File],
    replacements: &FxHashMap<u64, &Replacement>,
    meter: &mut Meter<'_>,
) -> Result<FxHashMap<u64, f64>, Exhausted> {
    let mut found = FxHashMap::default();
    for file in files {
        for chunk in &file.chunks {
            let (mut chunk, mut until) = (*chunk, file.deleted);
            // Times do not increase along a chain of copies, so this also ends on a cycle.
            while found.get(&chunk).is_none_or(|known| *known < until) {
                meter.spend(1)?;
                found.insert(chunk, until);
                let Some(replacement) = replacements.get(&chunk) else { break };
                (chunk, until) = (replacement.original, until.min(replacement.time));
            }
        }
    }
    Ok(found)
}

/// For each chunk, the times of its changes in ascending order, each with the highest version number so far.
struct Versions(FxHashMap<u64, Vec<(f64, u64)>>);

impl Versions {
    fn new(versions: &[Version]) -> Self {
        let mut by_time = versions.to_vec();
        by_time.sort_by(|one, other| one.time.total_cmp(&other.time));
        let mut chunks = FxHashMap::<u64, Vec<(f64, u64)>>::default();
        for Version { chunk, number, time } in by_time {
            let changes = chunks.entry(chunk).or_default();
            changes.push((time, changes.last().map_or(number, |(_, highest)| number.max(*highest))));
        }
        Self(chunks)
    }

    /// Returns the highest version number of a chunk before a time; 0 if there is none.
    fn before(&self, chunk: u64, time: f64) -> u64 {
        let Some(changes) = self.0.get(&chunk) else { return 0 };
        changes[..changes.partition_point(|(changed, _)| *changed < time)].last().map_or(0, |(_, it)| *it)
    }
}

/// Renames and deletions, indexed by their old path.
struct Moves<'a> {
    all: &'a [Move],
    by_path: FxHashMap<&'a str, Vec<usize>>,
}

impl<'a> Moves<'a> {
    fn new(all: &'a [Move]) -> Self {
        let mut by_path = FxHashMap::<&str, Vec<usize>>::default();
        for (index, it) in all.iter().enumerate() {
            by_path.entry(&it.path).or_default().push(index);
        }
        Self { all, by_path }
    }

    /// Returns the indices, from `first` on, of the moves of a path and of each directory above it.
    fn affecting(&self, path: &str, first: usize) -> Vec<&[usize]> {
        let prefixes = path.match_indices('/').map(|(end, _)| &path[..end]).chain([path]);
        let lists = prefixes.filter_map(|prefix| self.by_path.get(prefix));
        lists.map(|indices| &indices[indices.partition_point(|index| *index < first)..]).collect()
    }

    /// Returns the final path of the file that `read` accessed, and whether its path had already been renamed
    /// or deleted when the read was invoked.
    fn follow(&self, read: &Read, meter: &mut Meter<'_>) -> Result<(String, bool), Exhausted> {
        let (mut path, mut was_moved) = (read.path.clone(), false);
        let mut lists = self.affecting(&path, 0);
        while let Some(list) = lists.iter_mut().filter(|list| !list.is_empty()).min_by_key(|list| list[0]) {
            meter.spend(1)?;
            let index = list[0];
            *list = &list[1..];
            let next = &self.all[index];
            if next.completed <= read.invoked {
                was_moved = true;
            } else if let Some(to) = &next.to {
                path.replace_range(..next.path.len(), to);
                lists = self.affecting(&path, index + 1);
            }
        }
        Ok((path, was_moved))
    }
}
