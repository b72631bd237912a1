//! A reader for traces in CSV and similar formats, with one reference per row and optionally quoted fields.
//! `csv_head.rs` infers all unspecified options from the first rows.
use distlab_sim::Invalid;

use super::csv_head::{self, Layout};
use super::error::{Location, TraceError};
use super::hexadecimal::slow_value;
use super::reader::{Format, line_length, trimmed};
use super::stream::{MAX_LINE_LEN, Unit};
use super::{FETCH, Pieces, READ, References, WRITE};

/// Selects a column of a table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Column {
    /// The column with this zero-based index.
    Number(usize),
    /// The column with this name in the header.
    Name(String),
}

/// The number base of the addresses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Base {
    /// Detected automatically: hexadecimal with a `0x` prefix, or if any of the column's first values can
    /// only be hexadecimal. Otherwise decimal.
    #[default]
    Told,
    /// Decimal.
    Ten,
    /// Hexadecimal, with or without `0x`.
    Sixteen,
}

/// The options for reading a table.
#[derive(Clone, Debug)]
pub struct Table {
    /// The field delimiter. With `None`, the reader picks the one that splits the first rows most
    /// consistently.
    pub delimiter: Option<u8>,
    /// Whether the table has a header row. With `None`, a first row that holds no numbers is taken as the
    /// header.
    pub header: Option<bool>,
    /// The column of addresses. With `None`, it is found by a typical name, or as the only plausible column.
    pub address: Option<Column>,
    /// The column of access kinds. With `None`, all references are reads.
    pub kind: Option<Column>,
    /// The column of sizes in bytes. With `None`, all sizes are 1.
    pub size: Option<Column>,
    /// The number base of the addresses.
    pub base: Base,
    /// The page size at which references are split.
    pub pieces: Pieces,
}

/// The parser for CSV traces.
#[derive(Clone, Debug)]
pub struct Csv {
    table: Table,
    /// The inferred layout. `None` until the first non-empty row has been read.
    layout: Option<Layout>,
    names: Vec<String>,
    line: u64,
    fields: Fields,
}

/// The field boundaries of one row. The buffers are reused for every row.
#[derive(Clone, Debug, Default)]
pub(super) struct Fields {
    ends: Vec<(usize, usize)>,
    unquoted: Vec<u8>,
}

impl Fields {
    /// Splits `row` into fields. Quoted fields are unescaped into a separate buffer, whose offsets continue
    /// after the end of the row.
    #[inline]
    pub fn split(&mut self, row: &[u8], delimiter: u8) -> Result<(), &'static str> {
        self.ends.clear();
        self.unquoted.clear();
        let mut at = 0;
        loop {
            if row.get(at) == Some(&b'"') {
                let start = row.len() + self.unquoted.len();
                at += 1;
                loop {
                    match (row.get(at), row.get(at + 1)) {
                        (None, _) => return Err("a closing quote on the same line"),
                        (Some(b'"'), Some(b'"')) => at += 1,
                        (Some(b'"'), _) => break,
                        _ => {}
                    }
                    self.unquoted.push(row[at]);
                    at += 1;
                }
                at += 1;
                self.ends.push((start, row.len() + self.unquoted.len()));
                if row.get(at).is_some_and(|it| *it != delimiter) {
                    return Err("a delimiter after the closing quote");
                }
            } else {
                let rest = &row[at..];
                let length = rest.iter().position(|it| *it == delimiter).unwrap_or(rest.len());
                self.ends.push((at, at + length));
                at += length;
            }
            if at >= row.len() {
                return Ok(());
            }
            at += 1;
        }
    }

    /// Returns the number of fields.
    pub fn len(&self) -> usize {
        self.ends.len()
    }

    /// Returns field `number` without surrounding whitespace. `row` must be the row that was split last.
    #[inline]
    pub fn get<'a>(&'a self, row: &'a [u8], number: usize) -> Option<&'a [u8]> {
        let (start, end) = *self.ends.get(number)?;
        let text = if start < row.len() || end <= row.len() {
            &row[start..end]
        } else {
            &self.unquoted[start - row.len()..end - row.len()]
        };
        Some(text.trim_ascii())
    }
}

const ADDRESS: &str =
    "an address: a decimal integer, or hexadecimal after 0x (or with base=16), up to 64 bits";
const NEEDS_PREFIX: &str = "an address: hexadecimal ones need 0x before them, or base=16";
const AMBIGUOUS_BASE: &str =
    "an address: one that begins with 0 may be hexadecimal, so pass base=16 or base=10";
const WRONG_DELIMITER: &str = "an address alone in its field: does the file use another `delimiter`?";
const GROUPED: &str = "an address without a separator that could mark either thousands or decimals";
const KIND: &str = "a kind of access: r, w, f, read, write, fetch, load, store, l, s, i, or 0, 1, 2";
const SIZE: &str = "a size in bytes: an integer from 0 to 4294967295, within the 64-bit address space";

impl Csv {
    /// Creates a parser for a table with these options. Fails if the delimiter is not ASCII, or is a quote or
    /// a line break.
    pub fn new(table: Table) -> Result<Self, Invalid> {
        if let Some(delimiter) = table.delimiter.filter(|it| !it.is_ascii() || b"\"\r\n".contains(it)) {
            let given = format!("{:?}", char::from(delimiter));
            return Err(Invalid::new(
                "delimiter",
                given,
                "one ASCII character other than a quote or a line break",
            ));
        }
        Ok(Self { table, layout: None, names: Vec::new(), line: 0, fields: Fields::default() })
    }

    /// Returns the names of the columns, which are empty without a header, and the index of the column of
    /// addresses. Returns `None` until the first row has been read.
    pub fn detected_columns(&self) -> Option<(&[String], usize)> {
        self.layout.map(|layout| (&self.names[..], layout.columns.address))
    }

    fn error(&self, found: &[u8], allowed: &'static str) -> TraceError {
        TraceError::malformed(Location::Line(self.line), found, allowed)
    }

    /// Returns the most helpful error for a field that is not a valid address.
    #[cold]
    fn address_error(&self, text: &[u8], layout: &Layout) -> TraceError {
        let digits = text.iter().all(u8::is_ascii_digit);
        let mut groups = text.split(|it| b".,".contains(it));
        let grouped = groups.next().is_some_and(|it| it.len() <= 3) && groups.all(|it| it.len() == 3);
        let allowed = match text {
            [b'0', _, ..] if digits && layout.base == Base::Told => AMBIGUOUS_BASE,
            _ if looks_hexadecimal(text) && layout.base == Base::Told => NEEDS_PREFIX,
            [b'0'..=b'9', ..] if grouped && !digits => GROUPED,
            [b'0'..=b'9', ..] if text.iter().any(|it| b" ,;\t|:".contains(it)) => WRONG_DELIMITER,
            _ => ADDRESS,
        };
        self.error(text, allowed)
    }

    fn row(&mut self, line: &[u8], layout: &Layout, out: &mut References) -> Result<(), TraceError> {
        let row = trimmed(line);
        if row.len() > MAX_LINE_LEN {
            return Err(self.error(row, "a shorter line"));
        }
        if row.trim_ascii().is_empty() {
            return Ok(());
        }
        self.fields.split(row, layout.delimiter).map_err(|allowed| self.error(row, allowed))?;
        let (columns, delimiter) = (layout.columns, layout.delimiter);
        let field =
            |number| self.fields.get(row, number).ok_or_else(|| self.error(row, "more fields in a row"));
        let text = field(columns.address)?;
        if text.is_empty() && row.iter().all(|it| *it == delimiter || it.is_ascii_whitespace()) {
            return Ok(()); // Spreadsheets save an empty row as delimiters only.
        }
        let address =
            address(text, layout.base, delimiter).ok_or_else(|| self.address_error(text, layout))?;
        let kind = columns.kind.map_or(Ok(READ), |it| {
            field(it).and_then(|text| kind(text).ok_or_else(|| self.error(text, KIND)))
        })?;
        let size = columns.size.map_or(Ok(1), |it| {
            field(it).and_then(|text| decimal(text, delimiter).ok_or_else(|| self.error(text, SIZE)))
        })?;
        let size = u32::try_from(size).map_err(|_| self.error(row, SIZE))?;
        if self.table.pieces.count(address, size) > MAX_PIECES {
            return Err(self.error(row, "a reference of at most 1048576 pages"));
        }
        if self.table.pieces.push(out, address, kind, size) { Ok(()) } else { Err(self.error(row, SIZE)) }
    }

    /// Infers the layout, and skips the title and header lines. Returns the number of bytes skipped.
    #[cold]
    fn begin(&mut self, block: &[u8]) -> Result<usize, TraceError> {
        if let Some((layout, names)) = csv_head::find(&self.table, block, self.line)? {
            (self.layout, self.names) = (Some(layout), names);
        }
        let lines = self.layout.map_or(usize::MAX, |it| it.skipped_lines);
        let mut at = 0;
        for _ in 0..lines {
            if at == block.len() {
                break;
            }
            let length = line_length(&block[at..]);
            self.line += 1;
            if length > MAX_LINE_LEN {
                return Err(self.error(&block[at..], "a shorter line"));
            }
            at += length;
        }
        Ok(at)
    }
}

/// Maximum number of pages that one reference may span.
const MAX_PIECES: u64 = 1 << 20;

impl Format for Csv {
    type Columns = References;
    const UNIT: Unit = Unit::Line;

    fn parse(&mut self, block: &[u8], out: &mut References, limit: usize) -> Result<usize, TraceError> {
        let mut at = 0;
        if self.layout.is_none() {
            at += self.begin(block)?;
        }
        let Some(layout) = self.layout else { return Ok(at) };
        while at < block.len() && out.len() < limit {
            self.line += 1;
            let length = line_length(&block[at..]);
            self.row(&block[at..at + length], &layout, out)?;
            at += length;
        }
        Ok(at)
    }

    fn place(&self) -> Location {
        Location::Line(self.line)
    }

    fn rows(columns: &References) -> usize {
        columns.len()
    }
}

/// Parses an address. The table's `delimiter` decides whether a comma can be a thousands separator.
#[inline]
pub(super) fn address(text: &[u8], base: Base, delimiter: u8) -> Option<u64> {
    let marked = text.strip_prefix(b"0x").or_else(|| text.strip_prefix(b"0X"));
    match (base, marked) {
        (Base::Told | Base::Sixteen, Some(digits)) => slow_value(digits),
        (Base::Sixteen, None) => slow_value(text),
        (Base::Told, None) if text.len() > 1 && text[0] == b'0' => None,
        (Base::Told | Base::Ten, None) => decimal(text, delimiter),
        (Base::Ten, Some(_)) => None,
    }
}

/// Returns `true` if a field without `0x` can only be hexadecimal: it has letters from a to f, and either
/// some digits or at least 8 characters. `12e4` does not count, because it could be scientific notation.
pub(super) fn looks_hexadecimal(text: &[u8]) -> bool {
    let digits = text.iter().filter(|it| it.is_ascii_digit()).count();
    let letters = text.len() - digits;
    let exponent =
        letters == 1 && text[0] != b'0' && text.len() < 8 && text[1..].iter().any(|it| it | 32 == b'e');
    letters > 0
        && (digits > 0 || letters >= 8)
        && text.len() <= 16
        && text.iter().all(u8::is_ascii_hexdigit)
        && !exponent
}

#[inline]
fn decimal(text: &[u8], delimiter: u8) -> Option<u64> {
    let value = text.iter().try_fold(0u64, |value, digit| {
        let digit = char::from(*digit).to_digit(10)?;
        value.checked_mul(10)?.checked_add(u64::from(digit))
    });
    if text.is_empty() { None } else { value.or_else(|| grouped(text, delimiter)) }
}

/// Parses a decimal number with thousands separators, or with the `.0` suffix of tools that store integers as
/// floats.
#[cold]
fn grouped(text: &[u8], delimiter: u8) -> Option<u64> {
    let text = std::str::from_utf8(text).ok()?;
    let whole =
        text.strip_suffix(".0").filter(|it| it.len() <= 15 && it.bytes().all(|it| it.is_ascii_digit()));
    if let Some(whole) = whole {
        return whole.parse().ok();
    }
    let mark = text.chars().find(|it| !it.is_ascii_digit())?;
    let mut groups = text.split(mark);
    let first = groups.next().filter(|it| (1..=3).contains(&it.len()) && !it.starts_with('0'))?;
    let (mut digits, mut count) = (first.to_owned(), 0);
    for group in groups {
        if group.len() != 3 || !group.bytes().all(|it| it.is_ascii_digit()) {
            return None;
        }
        digits += group;
        count += 1;
    }
    // A single comma or point could be a decimal separator. A comma cannot be one if commas also delimit the
    // fields.
    let unambiguous = match mark {
        ',' => delimiter == b',' || count > 1,
        '.' => count > 1,
        ' ' | '_' | '\'' | '\u{2019}' | '\u{a0}' | '\u{2009}' | '\u{202f}' => true,
        _ => false,
    };
    if unambiguous { digits.parse().ok() } else { None }
}

fn kind(text: &[u8]) -> Option<u8> {
    let known = [
        (READ, ["r", "read", "l", "load", "0", "rd"]),
        (WRITE, ["w", "write", "s", "store", "1", "wr"]),
        (FETCH, ["f", "fetch", "i", "instruction", "2", "x"]),
    ];
    let same = |words: &[&str; 6]| words.iter().any(|it| text.eq_ignore_ascii_case(it.as_bytes()));
    known.iter().find(|(_, words)| same(words)).map(|(kind, _)| *kind)
}

#[cfg(test)]
#[path = "tests_csv.rs"]
mod tests;
