//! A parser for traces whose lines are rows of fields: CSV, Dinero, Pin's `pinatrace`, and the plain text of courses.
//!
//! The first rows decide each option that is not given: `head.rs` finds the delimiter and the header, `columns.rs` the
//! columns, and `numbers.rs` the base and whether the numbers are pages. Two plausible readings are an error.
mod columns;
mod fields;
mod head;
mod numbers;
mod values;

pub use columns::Column;
pub use numbers::Counting;
pub use values::Base;
pub(super) use values::without_comment;

use self::columns::Columns;
use self::fields::{Cells, Delimiter, Fields};
use self::head::Head;
use self::numbers::Numbers;
use super::error::{Location, TraceError};
use super::lackey::{MODIFY, Malformed, Modify};
use super::reader::{line_length, trimmed};
use super::stream::MAX_LINE_LEN;
use super::text::{Assumptions, Options, is_comment, is_final_marker};
use super::{FETCH, Pieces, READ, References, WRITE};

/// Maximum number of pages that one reference may span.
const MAX_PIECES: u64 = 1 << 20;

const ADDRESS: &str =
    "an address: a decimal integer, or hexadecimal after 0x (or with base=16), up to 64 bits";
const NEEDS_PREFIX: &str = "an address: hexadecimal ones need 0x before them, or base=16";
const AMBIGUOUS_BASE: &str =
    "an address: one that begins with 0 may be hexadecimal, so pass base=16 or base=10";
const WRONG_DELIMITER: &str = "an address alone in its field: does the file use another `delimiter`?";
const GROUPED: &str = "an address without a separator that could mark either thousands or decimals";
const KIND: &str =
    "a kind of access: r, w, f, l, s, i, m, read, write, fetch, load, store, modify, or 0, 1, 2";
const SIZE: &str = "a size in bytes: an integer from 0 to 4294967295, within the 64-bit address space";
const EXTRA_FIELD: &str = "as many fields as in the first rows (kind=False ignores the others)";

/// The parser for the rows of a table whose layout is known.
pub struct Table {
    options: Options,
    pieces: Pieces,
    delimiter: Delimiter,
    header: Option<Cells>,
    /// Whether a line that starts with `#` is a comment. Some traces start every row with it.
    has_comments: bool,
    columns: Columns,
    numbers: Numbers,
    /// The number of fields beyond which a row is refused, since the next one may be a kind.
    max_width: usize,
    fields: Fields,
    /// Whether a list has had its final marker.
    has_ended: bool,
    line: u64,
    skipped: u64,
}

impl Table {
    /// Infers the layout from `block`, which follows `before` lines. Returns the parser and the length of the text
    /// before the first reference, or `None` if the block has no rows.
    pub(super) fn begin(
        options: &Options,
        pieces: Pieces,
        block: &[u8],
        before: u64,
    ) -> Result<Option<(Self, usize)>, TraceError> {
        let Some(head) = Head::of(options, block, before)? else { return Ok(None) };
        let columns = Columns::of(options, &head)?;
        let numbers = Numbers::of(options, &head, &columns)?;
        let may_gain_kinds = options.kind.is_none() && columns.kind.is_none() && head.header.is_none();
        let table = Self {
            options: options.clone(),
            pieces,
            delimiter: head.delimiter,
            has_comments: head.has_comments,
            max_width: if may_gain_kinds { head.width } else { usize::MAX },
            header: head.header,
            columns,
            numbers,
            fields: Fields::new(head.delimiter),
            has_ended: false,
            line: before + head.skipped_lines,
            skipped: 0,
        };
        Ok(Some((table, head.skipped_bytes)))
    }

    /// Parses rows until `block` is exhausted or `out` has `limit` references. Returns the number of bytes consumed.
    pub(super) fn parse(
        &mut self,
        block: &[u8],
        out: &mut References,
        limit: usize,
    ) -> Result<usize, TraceError> {
        let mut at = 0;
        while at < block.len() && out.len() < limit {
            self.line += 1;
            let rest = &block[at..];
            at += match rest[0] {
                b'#' | b'/' | b' ' | b'\t' if self.has_comments && is_comment(&rest[..line_length(rest)]) => {
                    self.skip(rest)?
                }
                _ => match self.row(rest, out) {
                    Ok(length) => length,
                    Err(error) => self.irregular_row(rest, error, out)?,
                },
            };
        }
        Ok(at)
    }

    /// Appends the references in the first line of `rest`, and returns the length of that line.
    #[inline]
    fn row(&mut self, rest: &[u8], out: &mut References) -> Result<usize, TraceError> {
        let length = self.fields.split(rest).map_err(|allowed| self.line_error(rest, allowed))?;
        if self.columns.is_list {
            return self.list(out).map(|()| length);
        }
        let field =
            |number| self.fields.get(number).ok_or_else(|| self.line_error(rest, "more fields in a row"));
        let address = self.address(field(self.columns.address)?)?;
        let (mut kind, mut size) = (READ, 1);
        if let Some(column) = self.columns.kind {
            let text = field(column)?;
            kind = values::kind(text).ok_or_else(|| self.error(text, KIND))?;
        }
        if let Some(column) = self.columns.size {
            let text = field(column)?;
            let bytes = values::decimal(text, self.delimiter).and_then(|bytes| u32::try_from(bytes).ok());
            size = bytes.ok_or_else(|| self.error(text, SIZE))?;
            if self.pieces.count(address, size) > MAX_PIECES {
                return Err(self.line_error(rest, "a reference of at most 1048576 pages"));
            }
        }
        if self.fields.count() > self.max_width
            && self.fields.iter().skip(self.max_width).any(|text| !text.is_empty())
        {
            return Err(self.line_error(rest, EXTRA_FIELD));
        }
        let fits = match kind {
            FETCH if self.options.drops_fetches => true,
            MODIFY => {
                (self.options.modify == Modify::Write || self.pieces.push(out, address, READ, size))
                    && self.pieces.push(out, address, WRITE, size)
            }
            _ => self.pieces.push(out, address, kind, size),
        };
        if fits { Ok(length) } else { Err(self.line_error(rest, SIZE)) }
    }

    /// Appends a read for each field of the current line, or nothing if one of them is malformed.
    fn list(&mut self, out: &mut References) -> Result<(), TraceError> {
        let (mut addresses, mut has_ended) = (Vec::new(), self.has_ended);
        for text in self.fields.iter().filter(|text| !text.is_empty()) {
            if has_ended {
                return Err(self.error(text, "nothing after the final marker"));
            }
            has_ended = is_final_marker(text);
            if !has_ended {
                addresses.push(self.address(text)?);
            }
        }
        self.has_ended = has_ended;
        for address in addresses {
            out.push(address, READ, 1);
        }
        Ok(())
    }

    #[inline]
    fn address(&self, text: &[u8]) -> Result<u64, TraceError> {
        match values::address(text, self.numbers.base, self.delimiter) {
            Some(value) if value <= self.numbers.max_value => {
                Ok(value << self.numbers.page_shift.unwrap_or(0))
            }
            _ => Err(self.address_error(text)),
        }
    }

    /// Handles a line that gave `error`: it may be empty, repeat the header of a joined file, or end in a comment.
    #[cold]
    fn irregular_row(
        &mut self,
        rest: &[u8],
        mut error: TraceError,
        out: &mut References,
    ) -> Result<usize, TraceError> {
        let line = &rest[..line_length(rest)];
        if let Ok(cells) = self.fields.cells(line)
            && (cells.iter().all(Vec::is_empty) || Some(&cells) == self.header.as_ref())
        {
            return Ok(line.len());
        }
        let bare = without_comment(line);
        if bare.len() < line.len() {
            match self.row(bare, out) {
                Ok(_) => return self.skip(rest),
                Err(other) => error = other,
            }
        }
        if self.options.malformed == Malformed::Refuse || !matches!(error, TraceError::Malformed { .. }) {
            return Err(error);
        }
        self.skipped += 1;
        self.skip(rest)
    }

    /// Returns the length of the first line of `rest`. An overlong line is an error, since the input ends with it.
    fn skip(&self, rest: &[u8]) -> Result<usize, TraceError> {
        let length = line_length(rest);
        if length > MAX_LINE_LEN { Err(self.error(rest, "a shorter line")) } else { Ok(length) }
    }

    #[cold]
    fn error(&self, found: &[u8], allowed: &'static str) -> TraceError {
        TraceError::malformed(self.place(), found, allowed)
    }

    #[cold]
    fn line_error(&self, rest: &[u8], allowed: &'static str) -> TraceError {
        self.error(trimmed(&rest[..line_length(rest)]), allowed)
    }

    /// Returns the most helpful error for a field that is not a valid address.
    #[cold]
    fn address_error(&self, text: &[u8]) -> TraceError {
        if values::address(text, self.numbers.base, self.delimiter).is_some() {
            return self.numbers.too_large(text, self.place());
        }
        let digits = text.iter().all(u8::is_ascii_digit);
        let mut groups = text.split(|byte| b".,".contains(byte));
        let grouped =
            groups.next().is_some_and(|group| group.len() <= 3) && groups.all(|group| group.len() == 3);
        let allowed = match text {
            [b'0', _, ..] if digits && self.numbers.base == Base::ByPrefix => AMBIGUOUS_BASE,
            _ if values::looks_hexadecimal(text) && self.options.base.is_none() => NEEDS_PREFIX,
            [b'0'..=b'9', ..] if grouped && !digits => GROUPED,
            [b'0'..=b'9', ..] if text.iter().any(|byte| b" ,;\t|:".contains(byte)) => WRONG_DELIMITER,
            _ => ADDRESS,
        };
        self.error(text, allowed)
    }

    pub(super) fn place(&self) -> Location {
        Location::Line(self.line)
    }

    pub(super) fn skipped(&self) -> u64 {
        self.skipped
    }

    pub(super) fn page_shift(&self) -> Option<u32> {
        self.numbers.page_shift
    }

    /// Describes the format, and where the address, the kind and the size of a reference come from.
    pub(super) fn assumptions(&self) -> Assumptions {
        let Columns { address, kind, size, is_list, tool, width, .. } = self.columns;
        let label = |number| format!("column {}", head::label(self.header.as_ref(), number));
        let family = if matches!(self.delimiter, Delimiter::Byte(_)) && width > 1 { "CSV" } else { "text" };
        let format = match tool {
            _ if is_list => "a list".to_owned(),
            Some(tool) => format!("{tool:?}"),
            None => format!("{family} {} a header", if self.header.is_some() { "with" } else { "without" }),
        };
        let source = if is_list { "every field".to_owned() } else { label(address) };
        let mut assumed = vec![
            ("format", format),
            ("address", format!("{source} ({})", self.numbers)),
            ("kind", kind.map_or_else(|| "all reads".to_owned(), label)),
            ("size", size.map_or_else(|| "1 byte".to_owned(), label)),
        ];
        let is_ignored = |number: &usize| ![Some(address), kind, size].contains(&Some(*number));
        let ignored: Vec<String> = (0..width).filter(is_ignored).take(30).map(label).collect();
        if !ignored.is_empty() && !is_list {
            assumed.push(("ignored", ignored.join(", ")));
        }
        assumed
    }
}

#[cfg(test)]
mod tests;
