//! Reads and validates the files of a node that is down, and truncates its log after a crash.

use std::path::Path;
use std::{fs, io};

use super::format::{Position, Reader};
use super::log::NamedFile;
use super::{Error, LOG, SNAPSHOT, SYNCED, failed};

/// The state that a node finds when it starts.
#[derive(Debug, Default, PartialEq)]
pub struct Recovered {
    /// The latest snapshot, if one was taken.
    pub snapshot: Option<Vec<u8>>,
    /// The records since that snapshot, oldest first. Each is a concatenation of whole appends.
    pub records: Vec<Vec<u8>>,
}

/// The validated contents of a folder.
#[derive(Default)]
pub(super) struct Contents {
    pub recovered: Recovered,
    pub generation: u64,
    /// The end of the log's intact records, or `None` if this generation has no log yet.
    pub log_len: Option<u64>,
    /// Whether the file `synced` is intact.
    pub has_synced: bool,
}

/// Returns the state that the next start would find, without changing the folder.
pub fn inspect(folder: &Path) -> Result<Recovered, Error> {
    read_folder(folder).map(|it| it.recovered)
}

/// Returns an error if the folder of a node that has run, and was not wiped since, has no log.
pub fn require_log(folder: &Path) -> Result<(), Error> {
    let path = folder.join(LOG);
    if path.try_exists().map_err(failed("open", &path))? {
        return Ok(());
    }
    Err(damaged(
        &path,
        0,
        "the file is missing, although the node has run. Restore it, or wipe() the node first",
    ))
}

/// Reads a folder without changing it.
pub(super) fn read_folder(folder: &Path) -> Result<Contents, Error> {
    let mut contents = read_snapshot(&folder.join(SNAPSHOT))?;
    let generation = contents.generation;
    let synced = read_synced(folder)?;
    contents.has_synced = synced.is_some();
    let path = folder.join(LOG);
    let Some(bytes) = read(&path)? else {
        let is_new = generation == 0 && synced.is_none();
        return if is_new { Ok(contents) } else { Err(damaged(&path, 0, "the file is missing")) };
    };
    let mut reader = Reader::new(&bytes);
    let log_generation = read_header(&mut reader, &path)?;
    let newest = log_generation.max(synced.map_or(0, |it| it.generation));
    if newest > generation {
        let reason = format!("the snapshot of generation {newest} is missing");
        return Err(damaged(&folder.join(SNAPSHOT), 0, &reason));
    }
    if log_generation < generation {
        let was_interrupted = newest < generation && log_generation + 1 == generation;
        let reason = format!("it has generation {log_generation}, but the snapshot has {generation}");
        return if was_interrupted { Ok(contents) } else { Err(damaged(&path, 0, &reason)) };
    }
    contents.recovered.records = reader.by_ref().map(<[u8]>::to_vec).collect();
    let synced_len = synced.filter(|it| it.generation == generation).map_or(0, |it| it.offset);
    if reader.offset < synced_len {
        let reason = format!("{BAD_RECORD}, although {synced_len} bytes were synced");
        return Err(damaged(&path, reader.offset, &reason));
    }
    if synced.is_none() && !reader.is_at_end() {
        let marker = folder.join(SYNCED);
        let reason =
            format!("{BAD_RECORD}, and may have been synced: {} is missing or damaged", marker.display());
        return Err(damaged(&path, reader.offset, &reason));
    }
    contents.log_len = Some(reader.offset);
    Ok(contents)
}

/// Removes the unsynced end of the log of a node that has been reaped, as a power failure may.
///
/// The node must have completed [`Store::open`](super::Store::open) since the machine started: before that, `synced`
/// may lag behind acknowledged writes. Damage is left for the next start to report.
pub fn cut_to_synced(folder: &Path) -> Result<(), Error> {
    truncate_log(folder, |_| 0)
}

/// Removes the preallocated zeros from the log of a node that has been reaped, and keeps every intact record.
pub fn trim(folder: &Path) -> Result<(), Error> {
    truncate_log(folder, |unsynced| {
        let mut reader = Reader::new(unsynced);
        reader.by_ref().for_each(drop);
        reader.offset
    })
}

/// Truncates the log. `kept` receives the unsynced bytes, and returns the number of them to keep.
fn truncate_log(folder: &Path, kept: fn(&[u8]) -> u64) -> Result<(), Error> {
    let path = folder.join(LOG);
    let (Some(synced), Some(bytes)) = (read_synced(folder)?, read(&path)?) else { return Ok(()) };
    // Nothing is appended to a log before `synced` has its generation.
    if Reader::new(&bytes).header() != Some(synced.generation) || bytes.len() as u64 <= synced.offset {
        return Ok(());
    }
    NamedFile::open(&path)?.truncate(synced.offset + kept(&bytes[synced.offset as usize..]))
}

const BAD_RECORD: &str = "the record is incomplete or has a wrong checksum";

fn read_snapshot(path: &Path) -> Result<Contents, Error> {
    let Some(bytes) = read(path)? else { return Ok(Contents::default()) };
    let mut reader = Reader::new(&bytes);
    let generation = read_header(&mut reader, path)?;
    let state = reader.next().ok_or_else(|| damaged(path, reader.offset, BAD_RECORD))?;
    let recovered = Recovered { snapshot: Some(state.to_vec()), records: Vec::new() };
    Ok(Contents { recovered, generation, ..Contents::default() })
}

fn read_header(reader: &mut Reader<'_>, path: &Path) -> Result<u64, Error> {
    reader
        .header()
        .ok_or_else(|| damaged(path, 0, "the header is invalid, or from another version of distlab"))
}

/// Returns `None` if the file is missing or torn, as after a crash while it was created.
fn read_synced(folder: &Path) -> Result<Option<Position>, Error> {
    Ok(read(&folder.join(SYNCED))?.and_then(|bytes| Reader::new(&bytes).position()))
}

fn read(path: &Path) -> Result<Option<Vec<u8>>, Error> {
    match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some).map_err(failed("read", path)),
    }
}

fn damaged(path: &Path, offset: u64, reason: &str) -> Error {
    Error::Damaged { path: path.to_owned(), offset, reason: reason.to_owned() }
}
