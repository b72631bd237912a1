//! Parsers for recorded requests: access logs, JSON lines and CSV files.
//!
//! A [`Parser`] splits blocks of lines into columns of [`Cells`], which convert to numbers, [`dates`] or
//! [`Labels`]. The caller decodes the file, and chooses its format and columns from the first lines.

pub mod access;
mod cells;
pub mod csv;
pub mod dates;
pub mod json;
mod labels;
pub mod template;

use std::hash::{BuildHasher, Hash};

use hashbrown::HashTable;
use rustc_hash::FxBuildHasher;

pub use cells::{Cells, Kind};
pub use labels::Labels;

/// The chosen columns of consecutive rows.
#[derive(Default)]
#[non_exhaustive]
pub struct Batch {
    /// The line number of each row.
    pub lines: Vec<i64>,
    /// The cells, by column.
    pub columns: Vec<Cells>,
    /// The number of lines that are neither blank nor rows.
    pub skipped: usize,
    /// The number of those that may be requests in another format.
    pub skipped_requests: usize,
    /// The line number and the text of the first skipped line.
    pub first_skipped: Option<(i64, String)>,
    /// The line number and the defect of a row that ended the reading.
    pub error: Option<(i64, csv::BadRow)>,
    /// The line number and the text of the rows that the caller should inspect. In a log, these have a field
    /// that no earlier row had. In a table, they lack a cell or seem to contain further rows.
    pub unusual: Vec<(i64, String)>,
}

/// The hashes of the fields that a log has had so far.
#[derive(Default)]
struct SeenFields(HashTable<u64>);

impl SeenFields {
    /// Bounds the work for a log that uses identifiers as names.
    const LIMIT: usize = 20_000;

    /// Records a field, and returns `true` if it is new.
    fn insert(&mut self, field: impl Hash) -> bool {
        let hash = FxBuildHasher.hash_one(field);
        let is_new = self.0.find(hash, |seen| *seen == hash).is_none() && self.0.len() < Self::LIMIT;
        if is_new {
            self.0.insert_unique(hash, hash, |seen| *seen);
        }
        is_new
    }
}

/// A format, with a choice of its columns.
pub trait Parser: Send + Sync {
    /// Parses whole lines, of which the first has the number `first_line`. An empty text ends the file.
    fn parse(&mut self, text: &str, first_line: i64) -> Batch;
}

impl Batch {
    fn new(width: usize) -> Self {
        Self { columns: vec![Cells::default(); width], ..Self::default() }
    }

    /// Reads a format with one row per line. `push` adds a cell to each column and returns whether the row is
    /// unusual, or else returns `None`.
    fn of_lines<'a>(
        text: &'a str,
        first_line: i64,
        width: usize,
        mut push: impl FnMut(&'a str, &mut [Cells]) -> Option<bool>,
    ) -> Self {
        let mut batch = Self::new(width);
        for (number, line) in (first_line..).zip(lines(text)) {
            if let Some(is_unusual) = push(line, &mut batch.columns) {
                batch.lines.push(number);
                if is_unusual {
                    batch.unusual.push((number, line.to_owned()));
                }
            } else if !line.trim().is_empty() {
                batch.skipped += 1;
                batch.skipped_requests += usize::from(may_be_request(line));
                batch.first_skipped.get_or_insert_with(|| (number, line.to_owned()));
            }
        }
        batch
    }
}

/// Returns `true` if a line starts like a JSON object or names an HTTP method. An error message of nginx only
/// repeats a request that has a line of its own.
fn may_be_request(line: &str) -> bool {
    let is_method = |word| matches!(word, "GET" | "HEAD" | "POST" | "PUT" | "PATCH" | "DELETE" | "OPTIONS");
    line.starts_with("{\"")
        || line.split(|letter: char| !letter.is_ascii_alphabetic()).any(is_method)
            && !line.contains(", request: \"")
}

/// Splits a text at LF, CRLF and CR.
fn lines(mut text: &str) -> impl Iterator<Item = &str> + Clone {
    std::iter::from_fn(move || {
        if text.is_empty() {
            return None;
        }
        let (line, rest) =
            text.split_at(memchr::memchr2(b'\n', b'\r', text.as_bytes()).unwrap_or(text.len()));
        text = rest.strip_prefix("\r\n").or(rest.get(1..)).unwrap_or_default();
        Some(line)
    })
}

/// Counts the line breaks of a text: LF, CRLF and CR.
pub fn count_line_breaks(text: &str) -> usize {
    let bytes = text.as_bytes();
    let lone_returns = memchr::memchr_iter(b'\r', bytes).filter(|at| bytes.get(at + 1) != Some(&b'\n'));
    memchr::memchr_iter(b'\n', bytes).count() + lone_returns.count()
}

/// Returns the offset of the first of two bytes. It tests the first 16 itself, since most fields are shorter.
/// That saves about a tenth of the time to split a line of nginx.
#[inline(always)]
fn find(first: u8, second: u8, bytes: &[u8]) -> Option<usize> {
    const ONES: u128 = u128::MAX / 255;
    let Some((head, rest)) = bytes.split_first_chunk() else {
        return bytes.iter().position(|&byte| byte == first || byte == second);
    };
    let marks = |byte: u8| {
        let difference = u128::from_le_bytes(*head) ^ u128::from_le_bytes([byte; 16]);
        difference.wrapping_sub(ONES) & !difference & ONES << 7
    };
    match marks(first) | marks(second) {
        0 => Some(16 + memchr::memchr2(first, second, rest)?),
        marks => Some(marks.trailing_zeros() as usize / 8),
    }
}
