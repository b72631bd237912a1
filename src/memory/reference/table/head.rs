//! Finds the delimiter, the titles and the header of a table in its first rows. A row that holds a value is never
//! a title or a header.
use std::collections::BTreeMap;

use super::columns::{Column, Role, matches, role};
use super::fields::{Cells, Delimiter, Fields};
use super::values::{
    self, Base, has_prefix, is_hexadecimal_word, is_numeric, kind_word, quoted, without_comment,
};
use crate::reference::error::{Location, TraceError};
use crate::reference::reader::trimmed;
use crate::reference::stream::MAX_LINE_LEN;
use crate::reference::text::{Options, SAMPLE_ROWS, is_comment, lines};

/// Maximum number of titles and headers before the first reference.
const MAX_TITLE_ROWS: usize = 20;
/// Number of rows that decide the delimiter.
const DELIMITER_ROWS: usize = 200;
/// The delimiters that are detected, besides blanks.
const DELIMITERS: [u8; 4] = *b",;\t|";

/// The start of a table.
pub struct Head {
    pub delimiter: Delimiter,
    pub has_comments: bool,
    pub header: Option<Cells>,
    /// The first rows of references.
    pub rows: Vec<Cells>,
    /// The most frequent number of fields in a row.
    pub width: usize,
    /// The extent of the titles and the header.
    pub skipped_lines: u64,
    pub skipped_bytes: usize,
}

/// A line that is neither empty nor a comment.
struct Line<'a> {
    text: &'a [u8],
    /// Its number in the block, from 1, and the offset of its end.
    number: u64,
    end: usize,
}

impl Head {
    /// Inspects `block`, which follows `before` lines. Returns `None` if it has no rows.
    pub fn of(options: &Options, block: &[u8], before: u64) -> Result<Option<Self>, TraceError> {
        let has_comments = !starts_rows_with_hash(block);
        let sample = sample(block, has_comments, before)?;
        let Some(first) = sample.first() else { return Ok(None) };
        let delimiter = match options.delimiter {
            Some(b' ') => Delimiter::Blanks,
            Some(byte) => Delimiter::Byte(byte),
            None => delimiter(&sample[..sample.len().min(DELIMITER_ROWS)])?,
        };
        let mut fields = Fields::new(delimiter);
        let malformed =
            |allowed| TraceError::malformed(Location::Line(before + first.number), first.text, allowed);
        fields.split(first.text).map_err(malformed)?;
        let mut rows: Vec<Cells> = sample.iter().map_while(|line| fields.cells(line.text).ok()).collect();
        let width = most_frequent(rows.iter().map(Vec::len)).1;
        let (mut header, leading) = Sample::new(options, delimiter, &rows, width).header()?;
        rows.drain(..leading);
        if leading == 0 && options.header.is_none() && has_comments {
            header = commented_header(&block[..first.end], &mut fields, width);
        }
        rows.retain(|row| Some(row) != header.as_ref());
        let (skipped_lines, skipped_bytes) =
            sample[..leading].last().map_or((0, 0), |line| (line.number, line.end));
        Ok(Some(Self { delimiter, has_comments, header, rows, width, skipped_lines, skipped_bytes }))
    }

    /// Returns the fields of a column that are not empty.
    pub fn column(&self, number: usize) -> impl Iterator<Item = &[u8]> + Clone {
        self.rows
            .iter()
            .filter_map(move |row| row.get(number))
            .map(Vec::as_slice)
            .filter(|text| !text.is_empty())
    }

    /// Returns `true` if a column has fields, and at least half of them pass `test`.
    pub fn is_mostly(&self, number: usize, test: impl Fn(&[u8]) -> bool) -> bool {
        let count = self.column(number).filter(|text| test(text)).count();
        count > 0 && 2 * count >= self.column(number).count()
    }
}

/// Returns the name or the number of a column, as an argument would give it.
pub fn label(header: Option<&Cells>, number: usize) -> String {
    let name = header.and_then(|names| names.get(number)).filter(|name| !name.is_empty());
    name.map_or_else(|| number.to_string(), |name| quoted(name))
}

/// Returns `true` if the rows are written as `# 0 7fffed80 1`, so that the text would have only comments.
fn starts_rows_with_hash(block: &[u8]) -> bool {
    let is_row = |line: &[u8]| {
        let rest = line.strip_prefix(b"#").map(<[u8]>::trim_ascii_start);
        rest.and_then(<[u8]>::first).is_some_and(u8::is_ascii_digit)
    };
    let mut filled = lines(block).map(<[u8]>::trim_ascii).filter(|line| !line.is_empty());
    let Some(first) = filled.next() else { return false };
    let mut others = filled.filter(|line| is_row(line) || !is_comment(line)).peekable();
    let has_values = first.iter().any(u8::is_ascii_digit) && !is_comment(first);
    !has_values && (is_row(first) || others.peek().is_some()) && others.all(is_row)
}

/// Returns the first lines that are neither empty nor comments.
fn sample(block: &[u8], has_comments: bool, before: u64) -> Result<Vec<Line<'_>>, TraceError> {
    let (mut sample, mut end) = (Vec::new(), 0);
    for (line, number) in lines(block).zip(1..) {
        end += line.len();
        if line.len() > MAX_LINE_LEN {
            return Err(TraceError::malformed(Location::Line(before + number), line, "a shorter line"));
        }
        // Spreadsheets save an empty row as delimiters only.
        let is_empty = line.iter().all(|byte| byte.is_ascii_whitespace() || DELIMITERS.contains(byte));
        let is_remark = is_empty || has_comments && is_comment(line);
        if !is_remark {
            sample.push(Line { text: without_comment(trimmed(line)), number, end });
        }
        if sample.len() == SAMPLE_ROWS {
            break;
        }
    }
    Ok(sample)
}

/// Returns the last comment in `start` if it names the columns, as `numpy.savetxt` writes a header.
fn commented_header(start: &[u8], fields: &mut Fields, width: usize) -> Option<Cells> {
    let comment = lines(start).rfind(|line| is_comment(line))?.trim_ascii().strip_prefix(b"#")?;
    let names = fields.cells(comment).ok()?;
    let has_addresses = names.iter().any(|name| matches!(role(name), Some(Role::Address | Role::Page)));
    // Prose has as many words as the table has columns only by chance.
    let is_prose = !comment.iter().any(|byte| DELIMITERS.contains(byte))
        && names.iter().any(|name| role(name).is_none());
    (names.len() == width && has_addresses && !is_prose).then_some(names)
}

/// Returns `(count, value)` for the most frequent value. Ties go to the value that occurs last.
fn most_frequent(values: impl Iterator<Item = usize>) -> (usize, usize) {
    let mut counts = BTreeMap::new();
    for (position, value) in values.enumerate() {
        let (count, last) = counts.entry(value).or_insert((0, 0));
        (*count, *last) = (*count + 1, position);
    }
    counts.into_iter().max_by_key(|(_, rank)| *rank).map_or((0, 1), |(value, (count, _))| (count, value))
}

/// Returns the delimiter that splits the most rows into the same number of fields, at least two.
fn delimiter(sample: &[Line<'_>]) -> Result<Delimiter, TraceError> {
    let score = |delimiter| {
        let mut fields = Fields::new(delimiter);
        let widths = sample.iter().filter_map(|line| fields.split(line.text).ok().map(|_| fields.count()));
        most_frequent(widths.filter(|width| *width > 1))
    };
    let occurs = |byte: u8| sample.iter().any(|line| line.text.contains(&byte));
    let mut found =
        DELIMITERS.map(|byte| (if occurs(byte) { score(Delimiter::Byte(byte)) } else { (0, 1) }, byte));
    found.sort_unstable();
    let [.., (second, other), (best, byte)] = found;
    let is_alone = |line: &&Line<'_>| {
        !line.text.trim_ascii().iter().any(|byte| *byte == b' ' || DELIMITERS.contains(byte))
    };
    let last = sample.last().map_or(&[][..], |line| line.text);
    let alone = sample.iter().filter(is_alone).filter(|line| is_numeric(line.text.trim_ascii())).count();
    // Titles may have spaces, but the last row is no title.
    let blanks =
        if last.trim_ascii().iter().any(u8::is_ascii_whitespace) { score(Delimiter::Blanks).0 } else { 0 };
    if best.0.max(blanks) <= alone {
        return Ok(Delimiter::Byte(b','));
    }
    let first_field = last.split(|it| *it == byte).next().unwrap_or_default();
    let words: Vec<&[u8]> =
        first_field.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty()).collect();
    let has_reference =
        words.iter().any(|word| kind_word(word).is_some()) && words.iter().any(|word| is_numeric(word));
    if has_reference && words.len() > 1 && byte == b',' && last.contains(&b',') {
        return Ok(Delimiter::BlanksAndCommas);
    }
    // Tabs that align columns come in runs, unlike those between the cells of a table, which has a header.
    let starts_with_values = sample[0].text.iter().any(u8::is_ascii_digit);
    if blanks > best.0
        || byte == b'\t' && blanks == best.0 && (has_reference || starts_with_values && !occurs(b' '))
    {
        return Ok(Delimiter::Blanks);
    }
    if best == second && best.0 > 0 {
        let given = format!("{:?} or {:?}", char::from(other), char::from(byte));
        let allowed = "an explicit delimiter, because both of these fit the first rows".to_owned();
        return Err(TraceError::column("delimiter", Some(&given), allowed));
    }
    Ok(Delimiter::Byte(if best.0 > 0 { byte } else { b',' }))
}

/// The first rows of a table, including its titles and its header.
struct Sample<'a> {
    options: &'a Options,
    delimiter: Delimiter,
    rows: &'a [Cells],
    width: usize,
    /// The columns that hold numbers, and those that hold words for kinds.
    numeric: Vec<usize>,
    kinds: Vec<usize>,
}

impl<'a> Sample<'a> {
    fn new(options: &'a Options, delimiter: Delimiter, rows: &'a [Cells], width: usize) -> Self {
        let usual: Vec<&Cells> = rows.iter().filter(|row| row.len() == width).collect();
        let holds = |column: usize, test: fn(&[u8]) -> bool| {
            let count = usual.iter().filter(|row| test(&row[column])).count();
            2 * count > usual.len() || usual.last().is_some_and(|row| test(&row[column]))
        };
        let numeric = match options.address {
            Some(Column::Number(column)) => vec![column],
            _ => (0..width).filter(|column| holds(*column, is_numeric)).collect(),
        };
        let kinds = (0..width).filter(|column| holds(*column, |text| kind_word(text).is_some())).collect();
        Self { options, delimiter, rows, width, numeric, kinds }
    }

    /// Returns the header, if there is one, and the number of rows before the first reference.
    fn header(&self) -> Result<(Option<Cells>, usize), TraceError> {
        let Options { address, kind, size, header, .. } = self.options;
        let start = &self.rows[..self.rows.len().min(MAX_TITLE_ROWS)];
        let names: Vec<&str> = [address, kind, size].into_iter().flatten().filter_map(Column::name).collect();
        if *header == Some(false) {
            return Ok((None, 0));
        }
        let has_names =
            |row: &Cells| !names.is_empty() && names.iter().all(|name| !matches(row, name).is_empty());
        if let Some(at) = start.iter().position(has_names) {
            return Ok((Some(start[at].clone()), at + 1));
        }
        let needs_header = header.is_some() || !names.is_empty();
        let mut leading = start.iter().take_while(|row| !self.has_value(row)).count();
        if self.numeric.is_empty() && self.rows.len() > 1 || leading == MAX_TITLE_ROWS {
            leading = 1; // The next row is reported as malformed.
        }
        if !needs_header && let Some(at) = start[..leading].iter().position(|row| self.has_only_words(row)) {
            leading = if self.words_are_numbers(at)? { at } else { leading };
        }
        let is_header = |row: &&Cells| {
            let is_title = self.width > 1 && row.len() < self.width || row.iter().skip(1).all(Vec::is_empty);
            let fits = matches!(self.delimiter, Delimiter::Byte(_)) || row.len() == self.width;
            fits && (!is_title || self.width == 1 || row.iter().skip(1).any(|name| role(name).is_some()))
        };
        // A row of units may follow the names.
        let mut candidates = start[..leading].iter().filter(is_header);
        let known = candidates.clone().rfind(|row| row.iter().any(|name| role(name).is_some()));
        match known.or_else(|| candidates.next_back()) {
            None if needs_header => Ok((start.get(leading).cloned(), self.rows.len().min(leading + 1))),
            names => Ok((names.cloned(), leading)),
        }
    }

    /// Returns `true` if a row has a number or a kind where the other rows have one.
    fn has_value(&self, row: &Cells) -> bool {
        let is_field = |text: &Vec<u8>| text.is_empty() || is_numeric(text) || kind_word(text).is_some();
        let is_number = |text: &&Vec<u8>| {
            let parses = |base| values::address(text, base, self.delimiter).is_some();
            let is_malformed = || is_numeric(text) && row.iter().all(is_field);
            !is_hexadecimal_word(text) && (parses(Base::Sixteen) || parses(Base::Ten) || is_malformed())
        };
        let has_kind =
            self.kinds.iter().filter_map(|column| row.get(*column)).any(|text| kind_word(text).is_some());
        let has_names = self.rows.len() == 1 || row.iter().any(|name| role(name) == Some(Role::Address));
        let has_digits = row.iter().flatten().any(u8::is_ascii_digit);
        self.numeric.iter().filter_map(|column| row.get(*column)).any(|text| is_number(&text))
            || has_kind && row.len() == self.width && (!has_names || row.iter().all(is_field))
            || has_digits && (self.rows.len() == 1 || row.iter().all(is_field))
    }

    /// Returns `true` if a row has fields such as `ffc` in all columns of numbers.
    fn has_only_words(&self, row: &Cells) -> bool {
        let is_word = |column: &usize| row.get(*column).is_some_and(|text| is_hexadecimal_word(text));
        row.len() == self.width && !self.numeric.is_empty() && self.numeric.iter().all(is_word)
    }

    /// Decides whether such fields in row `at` are numbers or names, by the values below them.
    fn words_are_numbers(&self, at: usize) -> Result<bool, TraceError> {
        let column = self.numeric[0];
        let word = &self.rows[at][column];
        let mut below = self.rows[at + 1..].iter().filter_map(|row| row.get(column));
        let is_decimal = self.options.base.is_some_and(|base| base != Base::Sixteen);
        let has_prefixes = below.clone().next().is_some() && below.clone().all(|text| has_prefix(text));
        if is_decimal || has_prefixes && self.options.base.is_none() || !self.kinds.is_empty() {
            return Ok(false);
        }
        let is_hexadecimal = below.clone().any(|text| values::is_hexadecimal(text));
        let is_alone = at + 1 == self.rows.len();
        if is_alone
            || self.options.base.is_some()
            || word.len() > 3
            || is_hexadecimal && (word.len() == 3 || below.any(|text| text.len() <= 3))
        {
            return Ok(true);
        }
        let problem = format!(
            "{} can be the name of a column (header=True) or a hexadecimal address (header=False)",
            quoted(word)
        );
        Err(TraceError::doubt("header", problem))
    }
}
