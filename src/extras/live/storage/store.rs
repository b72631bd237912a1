//! Blocking operations on a node's folder: opening, log rotation, wiping and timing syncs.

use std::fs::{self, DirBuilder, File};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{io, thread};

use super::format::{self, Position};
use super::log::{Log, NamedFile};
use super::recovery::{Contents, Recovered, read_folder};
use super::{Error, LOG, SNAPSHOT, SYNCED, failed};

/// A log of up to this many bytes is never replaced by a snapshot.
pub(super) const ROTATION_LEN: u64 = 16_000_000;

/// The open files of a node. A [`Writer`](super::Writer) writes to them.
pub struct Store {
    folder: PathBuf,
    pub(super) log: Log,
    synced: NamedFile,
    generation: u64,
    /// The size of the state in the snapshot, in bytes.
    snapshot_len: u64,
}

impl Store {
    /// Opens or creates a folder, and returns its state, all of which is then durable.
    ///
    /// A torn end of the log is cut off. After [`Error::Damaged`] the folder is unchanged.
    pub fn open(folder: &Path) -> Result<(Self, Recovered), Error> {
        create_folder(folder)?;
        let Contents { recovered, generation, log_len, has_synced } = read_folder(folder)?;
        remove_temporaries(folder)?;
        // The previous process may have been killed between a rename and the sync of the folder.
        sync_folder(folder)?;
        let log = match log_len {
            Some(len) => Log::open(&folder.join(LOG), len)?,
            None => {
                sync_folder(&folder.join(".."))?;
                create_log(folder, generation)?
            }
        };
        log.file.sync()?;
        let synced = NamedFile::open(&folder.join(SYNCED))?;
        let snapshot_len = recovered.snapshot.as_ref().map_or(0, |state| state.len() as u64);
        let store = Self { folder: folder.to_owned(), log, synced, generation, snapshot_len };
        store.mark_synced(store.end())?;
        if !has_synced {
            store.synced.sync()?;
            sync_folder(folder)?;
        }
        Ok((store, recovered))
    }

    /// Returns the position after the last record.
    pub(super) fn end(&self) -> Position {
        Position { generation: self.generation, offset: self.log.len }
    }

    /// Records that the log is durable up to `position`, unless a snapshot has replaced that log.
    pub(super) fn mark_synced(&self, position: Position) -> Result<(), Error> {
        if position.generation == self.generation {
            self.synced.write_record(&position.encode(), 0)?;
        }
        Ok(())
    }

    pub(super) fn wants_snapshot(&self) -> bool {
        self.log.len > ROTATION_LEN.max(2 * self.snapshot_len)
    }

    /// Makes `state` durable as the new snapshot, and begins an empty log.
    pub(super) fn rotate(&mut self, state: &[u8]) -> Result<(), Error> {
        self.generation += 1;
        self.snapshot_len = state.len() as u64;
        replace(&self.folder, SNAPSHOT, &[&format::header(self.generation), state])?;
        self.log = create_log(&self.folder, self.generation)?;
        self.mark_synced(self.end())
    }
}

/// Durably creates a folder and its missing parents, which only their user can enter.
pub fn create_folder(folder: &Path) -> Result<(), Error> {
    let missing: Vec<_> = folder.ancestors().take_while(|path| !path.exists()).collect();
    DirBuilder::new().recursive(true).mode(0o700).create(folder).map_err(failed("create", folder))?;
    missing.iter().try_for_each(|created| sync_folder(&created.join("..")))
}

/// Removes the state of a node that has been reaped. Other files, such as its `stderr`, stay.
pub fn wipe(folder: &Path) -> Result<(), Error> {
    if !folder.try_exists().map_err(failed("open", folder))? {
        return Ok(());
    }
    remove_temporaries(folder)?;
    for name in [SYNCED, LOG, SNAPSHOT] {
        remove(&folder.join(name))?;
    }
    sync_folder(folder)
}

/// Appends small records to a scratch log for `duration`, and at least once. Returns the nanoseconds that each
/// took to become durable, including a wait of `delay` before its sync.
pub fn sync_probe(folder: &Path, delay: Duration, duration: Duration) -> Result<Vec<u64>, Error> {
    let path = folder.join("probe");
    let mut log = Log::open(&path, 0)?;
    remove(&path)?; // now, so that a kill leaves nothing behind
    let mut samples = Vec::new();
    let probe_began = Instant::now();
    while samples.is_empty() || probe_began.elapsed() < duration {
        let began = Instant::now();
        log.append(&[0xa5; 128])?;
        thread::sleep(delay);
        log.file.sync()?;
        samples.push(began.elapsed().as_nanos() as u64);
        if log.len > ROTATION_LEN {
            break; // syncs are free here, and the file must not fill the disk
        }
    }
    Ok(samples)
}

fn create_log(folder: &Path, generation: u64) -> Result<Log, Error> {
    let len = replace(folder, LOG, &[&format::header(generation)])?;
    Log::open(&folder.join(LOG), len)
}

/// Replaces a file atomically and durably by one record for each of `bodies`, and returns its length.
fn replace(folder: &Path, name: &str, bodies: &[&[u8]]) -> Result<u64, Error> {
    let path = temporary(folder, name);
    let file = NamedFile::open(&path)?;
    let len = bodies.iter().try_fold(0, |offset, body| file.write_record(body, offset))?;
    file.sync()?;
    fs::rename(&path, folder.join(name)).map_err(failed("rename", &path))?;
    sync_folder(folder)?;
    Ok(len)
}

/// Returns the path of a file's replacement while it is incomplete.
pub(super) fn temporary(folder: &Path, name: &str) -> PathBuf {
    folder.join(name).with_extension("new")
}

fn remove_temporaries(folder: &Path) -> Result<(), Error> {
    remove(&temporary(folder, SNAPSHOT))?;
    remove(&temporary(folder, LOG))
}

fn remove(path: &Path) -> Result<(), Error> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        result => result.map_err(failed("remove", path)),
    }
}

fn sync_folder(folder: &Path) -> Result<(), Error> {
    File::open(folder).and_then(|it| it.sync_all()).map_err(failed("sync", folder))
}
