//! The format of records: length (u32), xxh3-64 of length and body, body. Integers are little-endian.

use std::io;

use xxhash_rust::xxh3::Xxh3Default;

/// The bytes of a record before its body.
pub(super) const PREFIX_LEN: usize = 12;

/// Identifies the format and its version in a header.
const MAGIC: &[u8; 8] = b"distlab1";

fn checksum(length: [u8; 4], body: &[u8]) -> [u8; 8] {
    let mut hasher = Xxh3Default::new();
    hasher.update(&length);
    hasher.update(body);
    hasher.digest().to_le_bytes()
}

/// Returns the record that holds `body`.
pub(super) fn record(body: &[u8]) -> io::Result<Vec<u8>> {
    let too_long = |_| io::Error::other(format!("a record has {} bytes; the limit is 4 GiB", body.len()));
    let length = u32::try_from(body.len()).map_err(too_long)?.to_le_bytes();
    Ok([&length[..], &checksum(length, body), body].concat())
}

/// Returns the body of the header of a log or snapshot.
pub(super) fn header(generation: u64) -> Vec<u8> {
    [*MAGIC, generation.to_le_bytes()].concat()
}

/// A position in the sequence of a node's logs.
#[derive(Clone, Copy)]
pub(super) struct Position {
    /// The number of snapshots before the log.
    pub generation: u64,
    /// Bytes from the start of the log.
    pub offset: u64,
}

impl Position {
    /// Returns the body of the record in the file `synced`.
    pub fn encode(self) -> Vec<u8> {
        [self.generation.to_le_bytes(), self.offset.to_le_bytes()].concat()
    }
}

/// An iterator over the bodies of a file's records, up to the first that is incomplete or damaged.
pub(super) struct Reader<'a> {
    rest: &'a [u8],
    /// The end of the last record that was read, in bytes.
    pub offset: u64,
}

impl<'a> Reader<'a> {
    pub fn new(bytes: &'a [u8]) -> Self {
        Self { rest: bytes, offset: 0 }
    }

    /// Returns `true` if nothing but preallocated zeros follows the records that were read.
    pub fn is_at_end(&self) -> bool {
        self.rest.iter().all(|byte| *byte == 0)
    }

    /// Reads a header, and returns its generation.
    pub fn header(&mut self) -> Option<u64> {
        Some(u64::from_le_bytes(self.next()?.strip_prefix(MAGIC)?.try_into().ok()?))
    }

    /// Reads the record of the file `synced`.
    pub fn position(&mut self) -> Option<Position> {
        let (generation, offset) = self.next()?.split_first_chunk()?;
        let offset = u64::from_le_bytes(offset.try_into().ok()?);
        Some(Position { generation: u64::from_le_bytes(*generation), offset })
    }
}

impl<'a> Iterator for Reader<'a> {
    type Item = &'a [u8];

    fn next(&mut self) -> Option<&'a [u8]> {
        let (length, rest) = self.rest.split_first_chunk()?;
        let (expected, rest) = rest.split_first_chunk()?;
        let (body, rest) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
        if checksum(*length, body) != *expected {
            return None;
        }
        self.rest = rest;
        self.offset += (PREFIX_LEN + body.len()) as u64;
        Some(body)
    }
}
