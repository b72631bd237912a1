//! An open log file, which is preallocated with zeros.
//!
//! A sync of a file that has grown must also commit the file system's journal. Overwriting zeros does not, which
//! made the median sync 7 to 12 times faster on a busy machine with ext4. `fallocate` leaves extents that the first
//! write to each block still has to convert. Zeros are no valid record, so recovery treats them as a torn end.

use std::fs::File;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::{Error, failed, format};

/// A log that has used up its zeros doubles in size, but grows by at most this many bytes.
const MAX_PREALLOCATION: u64 = 256 << 10;

/// A file that is open for writing, and names its path in errors.
pub(super) struct NamedFile {
    file: File,
    path: PathBuf,
}

impl NamedFile {
    /// Opens or creates a file, and keeps its contents.
    pub fn open(path: &Path) -> Result<Self, Error> {
        let file = File::options().write(true).create(true).truncate(false).mode(0o600).open(path);
        Ok(Self { file: file.map_err(failed("open", path))?, path: path.to_owned() })
    }

    /// Writes a record at `offset`, and returns the offset of its end.
    pub fn write_record(&self, body: &[u8], offset: u64) -> Result<u64, Error> {
        let record = format::record(body).map_err(failed("write", &self.path))?;
        self.write(&record, offset)
    }

    fn write(&self, bytes: &[u8], offset: u64) -> Result<u64, Error> {
        self.file.write_all_at(bytes, offset).map_err(failed("write", &self.path))?;
        Ok(offset + bytes.len() as u64)
    }

    pub fn truncate(&self, len: u64) -> Result<(), Error> {
        self.file.set_len(len).map_err(failed("truncate", &self.path))
    }

    /// Makes the contents durable, with `fdatasync`, or with `F_FULLFSYNC` on macOS.
    pub fn sync(&self) -> Result<(), Error> {
        self.file.sync_data().map_err(failed("sync", &self.path))
    }
}

pub(super) struct Log {
    /// Shared, so that one thread can sync while another appends.
    pub file: Arc<NamedFile>,
    /// The end of the last record, in bytes.
    pub len: u64,
    /// The end of the zeros, in bytes.
    allocated: u64,
}

impl Log {
    /// Opens a log whose records end at `len`. Removes the rest, where an intact record may follow a torn one and
    /// would become readable again once the gap is filled.
    pub fn open(path: &Path, len: u64) -> Result<Self, Error> {
        let file = NamedFile::open(path)?;
        file.truncate(len)?;
        Ok(Self { file: Arc::new(file), len, allocated: len })
    }

    /// Writes a record without syncing it.
    pub fn append(&mut self, body: &[u8]) -> Result<(), Error> {
        self.len = self.file.write_record(body, self.len)?;
        if self.len > self.allocated {
            let zeros = vec![0; self.len.min(MAX_PREALLOCATION) as usize];
            self.allocated = self.file.write(&zeros, self.len)?;
        }
        Ok(())
    }
}
