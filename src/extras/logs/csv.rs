//! Parses the rows of a CSV file. On top of `csv-core`, it skips spaces before a cell, and refuses stray quotes.
//!
//! Most programs that separate cells with tabs or spaces do not quote them, but some do. In such a file, quotes
//! are plain characters in each line that they would otherwise break, or join with another row.

use std::borrow::Cow;

use csv_core::{ReadFieldResult, Reader, ReaderBuilder};

use crate::{Batch, Cells, Kind, Parser, count_line_breaks, lines};

/// The limits beyond which a quote counts as not closed.
const MAX_CELL_BYTES: usize = 1 << 19;
const MAX_ROW_BYTES: usize = 1 << 24;

/// The character that is swapped with a delimiter outside of ASCII, since `csv-core` needs a single byte.
const SUBSTITUTE: char = '\x1f';

/// The defect of a row.
#[non_exhaustive]
pub struct BadRow {
    /// Its cells if it has too few or too many, or is another header. `None` if it has a stray quote or a cell
    /// that is too long.
    pub cells: Option<Vec<String>>,
}

/// A parser for some columns of the rows below the header. It leaves out empty rows, comments, and
/// repetitions of the header.
pub struct Csv {
    splitter: Splitter,
    columns: Vec<usize>,
    widths: (usize, usize),
    starts_with_time: bool,
    /// The index of the cell with the time.
    time: usize,
    is_w3c: bool,
    /// The names of the columns, which are empty without a header.
    header: Vec<String>,
    /// The lines of a row whose quote is still open.
    pending: String,
}

impl Csv {
    /// Creates a parser for rows whose lowest and usual numbers of cells are `widths`. A row of the usual width
    /// can be a comment only if rows start with a time.
    pub fn new(delimiter: char, columns: Vec<usize>, widths: (usize, usize), starts_with_time: bool) -> Self {
        Self {
            splitter: Splitter::new(delimiter, MAX_CELL_BYTES),
            columns,
            widths,
            starts_with_time,
            time: 0,
            is_w3c: false,
            header: Vec::new(),
            pending: String::new(),
        }
    }

    /// Sets the index of the cell with the time, and whether this is a W3C log, which has one full row per line.
    #[must_use]
    pub fn with_layout(self, time: usize, is_w3c: bool) -> Self {
        Self { time, is_w3c, ..self }
    }

    /// Sets the names of the columns, by which the headers of joined files are recognized.
    #[must_use]
    pub fn with_header(self, header: Vec<String>) -> Self {
        Self { header, ..self }
    }

    /// Returns `true` if the current row has no time, but the name of the column of times.
    fn is_header(&self) -> bool {
        let row = &self.splitter.row;
        !row.text(self.time).bytes().any(|byte| byte.is_ascii_digit())
            && self
                .header
                .get(self.time)
                .is_some_and(|name| !name.is_empty() && row.texts().any(|text| text.trim() == name))
    }

    /// Returns `true` if a line has all cells and a time when its quotes are plain characters.
    fn is_like_row(&self, line: &str) -> bool {
        let time = self.splitter.plain_cells(line).nth(self.time).unwrap_or_default();
        time.trim_start_matches(['"', '[']).starts_with(|first: char| first.is_ascii_digit())
            && self.splitter.plain_cells(line).count() >= self.widths.1
    }

    /// Checks the quotes of the row that was just split from `text`, and returns the length of the row.
    fn check_quotes(&mut self, text: &str, line: i64, batch: &mut Batch) -> usize {
        let mut parts = lines(text);
        let first = parts.next().unwrap_or_default();
        let has_more = parts.clone().next().is_some();
        let has_rows = has_more
            && (self.is_like_row(first) || is_comment(first))
            && parts.any(|part| self.is_like_row(part));
        let width = self.widths.1;
        let is_broken = self.splitter.has_stray_quote
            || has_rows
            || has_more && self.is_w3c
            || self.splitter.row.len() != width && self.splitter.plain_cells(first).count() == width;
        if is_broken && (self.is_w3c || matches!(self.splitter.delimiter, '\t' | ' ')) {
            self.splitter.split_plainly(first);
            return text.len().min(first.len() + 1 + usize::from(text[first.len()..].starts_with("\r\n")));
        }
        if has_rows {
            batch.unusual.push((line, text.to_owned()));
        }
        text.len()
    }

    fn push_row(&self, line: i64, batch: &mut Batch) -> Result<(), BadRow> {
        let (row, (least, width)) = (&self.splitter.row, self.widths);
        if self.splitter.has_stray_quote {
            return Err(BadRow { cells: None });
        }
        let is_blank = |text: &str| text.trim().is_empty();
        if row.texts().all(is_blank)
            || is_comment(row.text(0)) && (self.starts_with_time || row.len() != width)
        {
            return Ok(());
        }
        let is_header = self.is_header();
        if is_header && row.texts().map(str::trim).eq(self.header.iter().map(String::as_str)) {
            return Ok(());
        }
        if is_header || row.len() < least || !(width..row.len()).all(|index| is_blank(row.text(index))) {
            return Err(BadRow { cells: Some(row.texts().map(str::to_owned).collect()) });
        }
        if self.is_w3c && row.len() < width {
            batch.unusual.push((line, row.texts().collect::<Vec<_>>().join(" ")));
        }
        batch.lines.push(line);
        for (&index, column) in self.columns.iter().zip(&mut batch.columns) {
            column.push(row.text(index), Kind::Text);
        }
        Ok(())
    }
}

impl Parser for Csv {
    fn parse(&mut self, text: &str, first_line: i64) -> Batch {
        let mut batch = Batch::new(self.columns.len());
        let mut line = first_line - count_line_breaks(&self.pending) as i64;
        let joined = std::mem::take(&mut self.pending) + &swapped(text, self.splitter.delimiter);
        let mut rest = joined.as_str();
        while !rest.is_empty() {
            let length = self.splitter.split(rest);
            if length.is_none() && !text.is_empty() && rest.len() < MAX_ROW_BYTES {
                self.pending = rest.to_owned();
                break;
            }
            let mut length = length.unwrap_or(rest.len());
            if self.splitter.has_stray_quote || self.splitter.has_quoted_cell {
                length = self.check_quotes(&rest[..length], line, &mut batch);
            }
            if let Err(defect) = self.push_row(line, &mut batch) {
                batch.error = Some((line, defect));
                break;
            }
            let (row, after) = rest.split_at(length);
            line += count_line_breaks(row) as i64;
            rest = after;
        }
        batch
    }
}

/// Returns the cells of a single line, even if it has stray quotes.
pub fn split_line(line: &str, delimiter: char) -> Cells {
    let mut splitter = Splitter::new(delimiter, line.len() + 8);
    splitter.split(&swapped(line, delimiter));
    splitter.row
}

/// Returns each row of a small file with its first line, and the line of the first row that has a stray quote.
pub fn split_rows(text: &str, delimiter: char) -> (Vec<(usize, Cells)>, Option<usize>) {
    let text = swapped(text, delimiter) + "\n";
    let mut splitter = Splitter::new(delimiter, text.len() + 8);
    let (mut rows, mut stray, mut line, mut rest) = (Vec::new(), None, 1, &*text);
    while !rest.is_empty() {
        let (row, after) = rest.split_at(splitter.split(rest).unwrap_or(rest.len()));
        stray = stray.or(splitter.has_stray_quote.then_some(line));
        rows.push((line, std::mem::take(&mut splitter.row)));
        (line, rest) = (line + count_line_breaks(row), after);
    }
    (rows, stray)
}

/// Returns `true` if a text starts with `#`, and is no error value of a spreadsheet, such as `#DIV/0!`.
pub fn is_comment(text: &str) -> bool {
    let Some(text) = text.strip_prefix('#') else { return false };
    let rest = text.trim_start_matches(|letter: char| letter.is_ascii_uppercase());
    let is_error = rest.len() < text.len() && rest.trim_start_matches("/0").starts_with(['!', '?']);
    !is_error && !text.starts_with("N/A")
}

fn swapped(text: &str, delimiter: char) -> Cow<'_, str> {
    let swap = |character| match character {
        SUBSTITUTE => delimiter,
        _ if character == delimiter => SUBSTITUTE,
        _ => character,
    };
    if delimiter.is_ascii() { text.into() } else { text.chars().map(swap).collect() }
}

struct Splitter {
    reader: Reader,
    delimiter: char,
    buffer: Vec<u8>,
    row: Cells,
    has_stray_quote: bool,
    has_quoted_cell: bool,
}

impl Splitter {
    fn new(delimiter: char, cell_bytes: usize) -> Self {
        let reader = ReaderBuilder::new()
            .delimiter(if delimiter.is_ascii() { delimiter } else { SUBSTITUTE } as u8)
            .build();
        let (buffer, row) = (vec![0; cell_bytes], Cells::default());
        Self { reader, delimiter, buffer, row, has_stray_quote: false, has_quoted_cell: false }
    }

    /// Returns the cells of a line whose quotes are plain characters.
    fn plain_cells<'a>(&self, line: &'a str) -> impl Iterator<Item = &'a str> + use<'a> {
        let delimiter = if self.delimiter.is_ascii() { self.delimiter } else { SUBSTITUTE };
        let cells = line.trim_start_matches('\u{feff}').split(delimiter);
        cells
            .map(|cell| cell.trim_start_matches(' '))
            .filter(move |cell| delimiter != ' ' || !cell.is_empty())
    }

    fn split_plainly(&mut self, line: &str) {
        self.row.clear();
        self.has_stray_quote = false;
        for cell in self.plain_cells(line) {
            self.row.push(cell, Kind::Text);
        }
    }

    /// Reads the first row of a text. Returns its length with the line break, or `None` if it does not end.
    fn split(&mut self, text: &str) -> Option<usize> {
        self.reader.reset();
        self.row.clear();
        (self.has_stray_quote, self.has_quoted_cell) = (false, false);
        let bytes = text.as_bytes();
        let mut at = text.len() - text.trim_start_matches([' ', '\u{feff}']).len();
        let mut has_ended = matches!(bytes.get(at), Some(b'\r' | b'\n')); // csv-core would skip this line
        at += usize::from(has_ended);
        while !has_ended {
            at += bytes[at..].iter().take_while(|&&byte| byte == b' ').count();
            let (result, read, written) = self.reader.read_field(&bytes[at..], &mut self.buffer);
            let (raw, cell) = (&bytes[at..at + read], &self.buffer[..written]);
            self.row.push(&swapped(str::from_utf8(cell).unwrap_or_default(), self.delimiter), Kind::Text);
            let ReadFieldResult::Field { record_end } = result else {
                self.has_stray_quote = true;
                return (result == ReadFieldResult::OutputFull).then_some(text.len());
            };
            if let [b'"', quoted @ .., _] = raw {
                self.has_quoted_cell = true;
                let escapes = memchr::memchr_iter(b'"', cell).count();
                self.has_stray_quote |= !quoted.ends_with(b"\"") || quoted.len() != written + escapes + 1;
            }
            (at, has_ended) = (at + read, record_end);
        }
        Some(at + usize::from(bytes[..at].ends_with(b"\r") && bytes.get(at) == Some(&b'\n')))
    }
}
