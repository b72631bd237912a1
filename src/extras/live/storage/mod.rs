//! The durable state of one live node: a write-ahead log and a snapshot in a folder, as opaque bytes.
//!
//! Every file is a sequence of checksummed records (`format.rs`).
//!
//! | file | records |
//! |---|---|
//! | `snapshot` | a header with the generation, then the state; generation 0 has no snapshot |
//! | `log` | a header with the generation, then the writes since that generation's snapshot |
//! | `synced` | a generation, and the length of its log at the last sync |
//!
//! Invariants:
//! 1. `synced` is written after a sync and before that sync is reported. It is synced only when it is created,
//!    so it may lag after a power failure, but it never leads. Damage beyond it is a torn write; damage before it,
//!    or without it, is an error.
//! 2. `snapshot` and `log` get their names by a rename after a sync, so their headers are never torn.
//! 3. A new generation reaches `snapshot`, `log` and `synced` in this order. A log that is one generation behind
//!    is contained in the snapshot.
//! 4. A failed write or sync is never retried: the kernel may have dropped the dirty pages, and would then report
//!    success.

mod format;
mod journal;
mod log;
mod recovery;
mod store;
#[cfg(test)]
mod tests;
mod writer;

use std::io;
use std::path::{Path, PathBuf};

pub(crate) use journal::Journal;
pub use recovery::{Recovered, cut_to_synced, inspect, require_log, trim};
pub use store::{Store, create_folder, sync_probe, wipe};
pub use writer::Writer;

const LOG: &str = "log";
const SNAPSHOT: &str = "snapshot";
const SYNCED: &str = "synced";

/// A failure of a node's storage.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Error {
    /// The operating system refused an operation.
    #[error("cannot {action} {path}: {reason}")]
    Io {
        /// The operation, as a verb.
        action: &'static str,
        /// The file or folder.
        path: PathBuf,
        /// The operating system's message.
        reason: String,
    },
    /// Data that was durable is missing or has changed.
    #[error("{path} is damaged at offset {offset}: {reason}")]
    Damaged {
        /// The file.
        path: PathBuf,
        /// The start of the first unusable record, in bytes.
        offset: u64,
        /// A description of the damage.
        reason: String,
    },
}

/// Returns a function that adds the operation and the path to an I/O error.
fn failed(action: &'static str, path: &Path) -> impl Fn(io::Error) -> Error {
    move |error| Error::Io { action, path: path.to_owned(), reason: error.to_string() }
}
