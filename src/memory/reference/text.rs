//! The reader of every trace that is text. The first lines decide between [`Lackey`] and [`Table`].
use distlab_logs::csv::is_comment as starts_with_hash;
use distlab_sim::Invalid;

use super::error::{Location, TraceError};
use super::lackey::{self, Lackey, Malformed, Modify};
use super::reader::{Format, trimmed};
use super::stream::Unit;
use super::table::{Base, Column, Counting, Table};
use super::{Pieces, References};

/// Number of rows from which the format and its options are inferred.
pub(super) const SAMPLE_ROWS: usize = 1000;

/// The lines with which some programs mark the end of a trace.
const FINAL_MARKERS: [&str; 4] = ["eof", "end", "-1", "\x1a"];

/// The arrangement of the references in a text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Syntax {
    /// The output of Valgrind's Lackey.
    Lackey,
    /// One reference in each row.
    Table,
    /// One reference in each field.
    List,
}

/// The options for reading a text. Each one that is `None` is inferred.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The arrangement of the references.
    pub syntax: Option<Syntax>,
    /// The field delimiter. A space stands for any run of spaces and tabs.
    pub delimiter: Option<u8>,
    /// Whether a table has a header row.
    pub header: Option<bool>,
    /// The column of addresses or page numbers.
    pub address: Option<Column>,
    /// The column of access kinds. Without one, all references are reads.
    pub kind: Option<Column>,
    /// The column of sizes in bytes. Without one, all sizes are 1.
    pub size: Option<Column>,
    /// The number base of the addresses.
    pub base: Option<Base>,
    /// Whether the numbers are addresses or page numbers.
    pub counting: Option<Counting>,
    /// A page has `2^page_bits` bytes, and references are split at its boundaries. With `None` they stay whole.
    pub page_bits: Option<u32>,
    /// The references that a read-modify-write produces.
    pub modify: Modify,
    /// The handling of lines that are no references.
    pub malformed: Malformed,
    /// Whether instruction fetches are left out.
    pub drops_fetches: bool,
}

impl Options {
    /// Returns the name of a given option that does not apply to Lackey's format.
    fn table_option(&self) -> Option<&'static str> {
        let given = [
            ("address", self.address.is_some()),
            ("kind", self.kind.is_some()),
            ("size", self.size.is_some()),
            ("header", self.header == Some(true)),
            ("delimiter", self.delimiter.is_some()),
            ("base", self.base.is_some_and(|base| base != Base::Sixteen)),
            ("unit", self.counting == Some(Counting::Pages)),
        ];
        given.into_iter().find(|(_, is_given)| *is_given).map(|(name, _)| name)
    }
}

/// Statements on how a text was read, as `(topic, text)`.
pub type Assumptions = Vec<(&'static str, String)>;

/// The parser for a trace in any text format.
pub struct Text {
    options: Options,
    pieces: Pieces,
    parser: Parser,
    /// Whether a final marker has been read.
    has_ended: bool,
}

enum Parser {
    /// The text has had only comments and empty lines, in this number.
    Undecided(u64),
    Lackey(Lackey),
    Table(Box<Table>),
}

impl Text {
    /// Creates a parser. Fails if the page size or the delimiter is impossible.
    pub fn new(options: Options) -> Result<Self, Invalid> {
        if let Some(byte) = options.delimiter.filter(|byte| !byte.is_ascii() || b"\"\r\n".contains(byte)) {
            let allowed = "one ASCII character other than a quote or a line break";
            return Err(Invalid::new("delimiter", format!("{:?}", char::from(byte)), allowed));
        }
        let pieces = Pieces::of(options.page_bits)?;
        Ok(Self { options, pieces, parser: Parser::Undecided(0), has_ended: false })
    }

    /// Returns the number of malformed lines that were skipped.
    pub fn skipped(&self) -> u64 {
        match &self.parser {
            Parser::Undecided(_) => 0,
            Parser::Lackey(lackey) => lackey.skipped(),
            Parser::Table(table) => table.skipped(),
        }
    }

    /// Returns the number of bits by which page numbers became addresses, or `None` if the text has addresses.
    pub fn page_shift(&self) -> Option<u32> {
        if let Parser::Table(table) = &self.parser { table.page_shift() } else { None }
    }

    /// Describes how the text is read. The result is empty before the first reference.
    pub fn assumptions(&self) -> Assumptions {
        let mut assumed = match &self.parser {
            Parser::Undecided(_) => return vec![],
            Parser::Table(table) => table.assumptions(),
            Parser::Lackey(_) => {
                let split = self.options.page_bits.map(|bits| format!(", split at pages of 2^{bits} bytes"));
                let modify =
                    if self.options.modify == Modify::Both { "a read and a write" } else { "a write" };
                vec![
                    ("format", "Lackey".to_owned()),
                    ("address", format!("bytes, hexadecimal{}", split.unwrap_or_default())),
                    ("kind", format!("M is {modify}")),
                ]
            }
        };
        if self.options.drops_fetches {
            match assumed.last_mut() {
                Some(("ignored", text)) => text.push_str(", instruction fetches"),
                _ => assumed.push(("ignored", "instruction fetches".to_owned())),
            }
        }
        assumed
    }

    /// Chooses the parser by `block`, which follows `before` lines. Returns the number of bytes consumed.
    #[cold]
    fn begin(&mut self, block: &[u8], before: u64) -> Result<usize, TraceError> {
        let Options { syntax, modify, malformed, drops_fetches, .. } = self.options;
        let is_lackey =
            || lines(block).filter(|line| !is_remark(line)).take(SAMPLE_ROWS).any(lackey::is_own_line);
        if syntax.map_or_else(is_lackey, |syntax| syntax == Syntax::Lackey) {
            if let Some(option) = self.options.table_option() {
                let problem =
                    "this option does not apply to Lackey's format; leave it out, or pass format=\"table\"";
                return Err(TraceError::doubt(option, problem.to_owned()));
            }
            let lackey = Lackey::new(self.pieces, modify, malformed, !drops_fetches);
            self.parser = Parser::Lackey(lackey.after_line(before));
            return Ok(0);
        }
        match Table::begin(&self.options, self.pieces, block, before)? {
            Some((table, length)) => {
                self.parser = Parser::Table(Box::new(table));
                Ok(length)
            }
            None => {
                self.parser = Parser::Undecided(before + lines(block).count() as u64);
                Ok(block.len())
            }
        }
    }
}

impl Format for Text {
    type Columns = References;
    const UNIT: Unit = Unit::Line;

    fn parse(&mut self, block: &[u8], out: &mut References, limit: usize) -> Result<usize, TraceError> {
        if self.has_ended {
            return match lines(block).find(|line| !is_remark(line)) {
                Some(line) => {
                    Err(TraceError::malformed(self.place(), trimmed(line), "nothing after the final marker"))
                }
                None => Ok(block.len()),
            };
        }
        let body = without_final_marker(block);
        let mut at = 0;
        if let Parser::Undecided(before) = self.parser {
            at = self.begin(body, before)?;
        }
        at += match &mut self.parser {
            Parser::Undecided(_) => 0,
            Parser::Lackey(lackey) => lackey.parse(&body[at..], out, limit)?,
            Parser::Table(table) => table.parse(&body[at..], out, limit)?,
        };
        self.has_ended = at == body.len() && at < block.len();
        Ok(if self.has_ended { block.len() } else { at })
    }

    fn place(&self) -> Location {
        match &self.parser {
            Parser::Undecided(line) => Location::Line(*line),
            Parser::Lackey(lackey) => lackey.place(),
            Parser::Table(table) => table.place(),
        }
    }

    fn rows(columns: &References) -> usize {
        columns.len()
    }
}

/// Returns the lines of `block`, with their line endings.
pub(super) fn lines(block: &[u8]) -> impl DoubleEndedIterator<Item = &[u8]> {
    block.split_inclusive(|byte| *byte == b'\n')
}

/// Returns `true` for a line that starts with `#` or `//`.
pub(super) fn is_comment(line: &[u8]) -> bool {
    let text = line.trim_ascii_start();
    text.starts_with(b"//") || text.starts_with(b"#") && starts_with_hash(&String::from_utf8_lossy(text))
}

/// Returns `true` for a comment or an empty line.
pub(super) fn is_remark(line: &[u8]) -> bool {
    line.trim_ascii().is_empty() || is_comment(line)
}

/// Returns `true` for a text such as `END`.
pub(super) fn is_final_marker(text: &[u8]) -> bool {
    FINAL_MARKERS.iter().any(|marker| text.trim_ascii().eq_ignore_ascii_case(marker.as_bytes()))
}

/// Returns `block` up to a marker that only remarks follow. A marker elsewhere is a malformed line.
fn without_final_marker(block: &[u8]) -> &[u8] {
    let mut end = block.len();
    for line in lines(block).rev().take(SAMPLE_ROWS) {
        end -= line.len();
        if !is_remark(line) {
            return if is_final_marker(line) { &block[..end] } else { block };
        }
    }
    block
}
