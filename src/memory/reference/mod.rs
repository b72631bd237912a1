//! Memory reference traces: readers and writers for trace files, and synthetic generators.
//!
//! - [`text`]: reads any trace that is text, with one of the parsers [`lackey`] and [`table`];
//! - [`lackey`]: reads and writes the output of `valgrind --tool=lackey --trace-mem=yes`;
//! - [`oracle_general`]: reads and writes libCacheSim's binary records;
//! - [`table`]: reads CSV and the plain text of courses, Dinero and Pin;
//! - [`stream`]: splits input into blocks, and compresses output;
//! - [`generate`]: synthetic reference strings, using [`zipf`] for skewed ones.
//!
//! A reference consists of an address, a kind and a size. A reference that spans several pages can be split
//! at the page boundaries ([`Pieces`]), so that every page it touches is counted.
pub mod error;
pub mod generate;
pub mod hexadecimal;
pub mod lackey;
pub mod oracle_general;
pub mod pieces;
pub mod reader;
pub mod stream;
pub mod table;
pub mod text;
pub mod zipf;

pub use error::{Location, TraceError};
pub use pieces::Pieces;

/// The kind code of a data read. The MMU uses the same codes.
pub const READ: u8 = 0;
/// The kind code of a data write.
pub const WRITE: u8 = 1;
/// The kind code of an instruction fetch.
pub const FETCH: u8 = 2;

/// A reference string, stored as columns of equal length.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct References {
    /// The start address of each reference.
    pub addresses: Vec<u64>,
    /// The kind of each reference: [`READ`], [`WRITE`] or [`FETCH`].
    pub kinds: Vec<u8>,
    /// The size of each reference in bytes.
    pub sizes: Vec<u32>,
}

impl References {
    /// Returns the number of references.
    pub fn len(&self) -> usize {
        self.addresses.len()
    }

    /// Returns `true` if there are no references.
    pub fn is_empty(&self) -> bool {
        self.addresses.is_empty()
    }

    /// Appends a reference.
    #[inline]
    pub fn push(&mut self, address: u64, kind: u8, size: u32) {
        self.addresses.push(address);
        self.kinds.push(kind);
        self.sizes.push(size);
    }

    /// Keeps the first `length` references, and returns the rest.
    pub fn split_off(&mut self, length: usize) -> Self {
        Self {
            addresses: self.addresses.split_off(length),
            kinds: self.kinds.split_off(length),
            sizes: self.sizes.split_off(length),
        }
    }
}
