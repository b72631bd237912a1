//! The incremental read loop shared by all trace formats, which parses blocks of bytes into columns.
use super::error::{Location, TraceError};
use super::stream::{Blocks, Unit};

/// A parser for one trace format.
pub trait Format {
    /// The columns that the parser fills.
    type Columns: Default;
    /// The boundaries at which the input may be split into blocks.
    const UNIT: Unit;
    /// Parses from the start of `block` until it is exhausted or `out` has `limit` rows. Returns the number
    /// of bytes consumed.
    ///
    /// A line is always parsed completely, so `out` can end up with a few more rows than `limit`.
    fn parse(&mut self, block: &[u8], out: &mut Self::Columns, limit: usize) -> Result<usize, TraceError>;
    /// Returns the location of the last line or record parsed.
    fn place(&self) -> Location;
    /// Returns the number of rows in `columns`.
    fn rows(columns: &Self::Columns) -> usize;
}

/// The result of [`Reader::step`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// More input may follow.
    More,
    /// The output has at least the requested number of rows.
    Full,
    /// The trace has ended.
    End,
}

/// An incremental reader of a trace in format `F`.
pub struct Reader<F> {
    format: F,
    blocks: Blocks,
    block: Vec<u8>,
    /// Number of bytes of `block` that are already parsed.
    read: usize,
}

impl<F: Format> Reader<F> {
    /// Creates a reader that parses `blocks` with `format`.
    pub fn new(format: F, blocks: Blocks) -> Self {
        Self { format, blocks, block: vec![], read: 0 }
    }

    /// Returns the parser, which may hold statistics such as the number of skipped lines.
    pub fn format(&self) -> &F {
        &self.format
    }

    /// Parses at most one block, stopping once `out` has `limit` rows.
    pub fn step(&mut self, out: &mut F::Columns, limit: usize) -> Result<Step, TraceError> {
        if F::rows(out) >= limit {
            return Ok(Step::Full);
        }
        if self.read == self.block.len() {
            self.read = 0;
            self.blocks.fill(&mut self.block).map_err(TraceError::Io)?;
            if self.block.is_empty() {
                return Ok(Step::End);
            }
        }
        self.read += self.format.parse(&self.block[self.read..], out, limit)?;
        Ok(if F::rows(out) >= limit { Step::Full } else { Step::More })
    }

    /// Reads the rest of the trace.
    pub fn all(&mut self) -> Result<F::Columns, TraceError> {
        let mut out = F::Columns::default();
        while self.step(&mut out, usize::MAX)? != Step::End {}
        Ok(out)
    }
}

/// Returns `line` without its line ending.
pub(super) fn trimmed(line: &[u8]) -> &[u8] {
    let line = line.strip_suffix(b"\n").unwrap_or(line);
    line.strip_suffix(b"\r").unwrap_or(line)
}

/// Returns the length of the first line of `block`, including its line feed.
pub(super) fn line_length(block: &[u8]) -> usize {
    block.iter().position(|it| *it == b'\n').map_or(block.len(), |at| at + 1)
}
