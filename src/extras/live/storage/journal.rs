//! A file of records that is synced only when it is closed.

use std::fs;
use std::path::Path;

use super::Error;
use super::format::Reader;
use super::log::Log;

/// A journal that is open for appending. Its records survive a kill of the process, but not a power failure.
pub(crate) struct Journal(Log);

impl Journal {
    /// Passes each record to `visit`, and returns their total length. Returns `None` if the file is missing or
    /// damaged, or if `visit` does.
    pub fn read(path: &Path, visit: &mut dyn FnMut(&[u8]) -> Option<()>) -> Option<u64> {
        let bytes = fs::read(path).ok()?;
        let mut reader = Reader::new(&bytes);
        reader.by_ref().try_for_each(visit)?;
        reader.is_at_end().then_some(reader.offset)
    }

    /// Opens or creates a journal, and keeps its first `len` bytes.
    pub fn open(path: &Path, len: u64) -> Result<Self, Error> {
        Log::open(path, len).map(Self)
    }

    pub fn append(&mut self, body: &[u8]) -> Result<(), Error> {
        self.0.append(body)
    }

    /// Makes all records durable.
    pub fn close(self) -> Result<(), Error> {
        self.0.file.truncate(self.0.len)?;
        self.0.file.sync()
    }
}
