//! Splits a line into fields with `csv-core`, and refuses the stray quotes that it would accept.
use csv_core::{ReadRecordResult, Reader, ReaderBuilder, Terminator};

use crate::reference::reader::line_length;
use crate::reference::stream::MAX_LINE_LEN;

/// The separator of the fields in a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delimiter {
    /// One character.
    Byte(u8),
    /// Any run of spaces and tabs.
    Blanks,
    /// Any run of spaces, tabs and commas, as in `R 0x1000,4`.
    BlanksAndCommas,
}

/// The fields of a row, without quotes and surrounding whitespace.
pub type Cells = Vec<Vec<u8>>;

/// The fields of the line that was split last. The buffers are reused for every line.
pub struct Fields {
    reader: Reader,
    delimiter: Delimiter,
    /// The line with one space for each run of blanks.
    squeezed: Vec<u8>,
    text: Vec<u8>,
    ends: Vec<usize>,
    count: usize,
}

impl Fields {
    pub fn new(delimiter: Delimiter) -> Self {
        let byte = if let Delimiter::Byte(byte) = delimiter { byte } else { b' ' };
        let reader = ReaderBuilder::new().delimiter(byte).terminator(Terminator::Any(b'\n')).build();
        let room = MAX_LINE_LEN + 2;
        Self { reader, delimiter, squeezed: vec![], text: vec![0; room], ends: vec![0; room], count: 0 }
    }

    /// Splits the first line of `block`, and returns its length. An error says what was expected.
    #[inline]
    pub fn split(&mut self, block: &[u8]) -> Result<usize, &'static str> {
        if let Delimiter::Byte(_) = self.delimiter {
            return self.read(block);
        }
        let length = line_length(block);
        if length > MAX_LINE_LEN {
            return Err("a shorter line");
        }
        let mut squeezed = std::mem::take(&mut self.squeezed);
        squeezed.clear();
        let has_commas = self.delimiter == Delimiter::BlanksAndCommas;
        for word in block[..length].split(|byte| byte.is_ascii_whitespace() || has_commas && *byte == b',') {
            if !word.is_empty() {
                squeezed.extend_from_slice(word);
                squeezed.push(b' ');
            }
        }
        squeezed.pop();
        squeezed.push(b'\n');
        let result = self.read(&squeezed);
        self.squeezed = squeezed;
        result.map(|_| length)
    }

    #[inline]
    fn read(&mut self, block: &[u8]) -> Result<usize, &'static str> {
        self.count = 0;
        if matches!(block.first(), None | Some(b'\n')) {
            return Ok(block.len().min(1)); // csv-core would continue with the next line
        }
        let input = &block[..block.len().min(MAX_LINE_LEN + 1)];
        let next_line = self.reader.line() + 1;
        let (mut result, length, written, mut count) =
            self.reader.read_record(input, &mut self.text, &mut self.ends);
        let has_quotes = length != written + count;
        if matches!(result, ReadRecordResult::InputEmpty) && length <= MAX_LINE_LEN {
            let last = self.reader.read_record(b"\n", &mut self.text[written..], &mut self.ends[count..]);
            (result, count) = (last.0, count + last.3);
        }
        if !matches!(result, ReadRecordResult::Record) {
            self.reader.reset();
            return Err(if line_length(input) > MAX_LINE_LEN { "a shorter line" } else { UNCLOSED });
        }
        let is_one_line = self.reader.line() == next_line;
        if has_quotes && !(is_one_line && self.has_only_enclosing_quotes(&input[..length], count)) {
            self.check_quotes(&input[..length])?;
        }
        self.count = count;
        Ok(length)
    }

    /// Returns `true` if each quote that was removed from a row began or ended one of its `count` fields. This spares
    /// most quoted rows a second pass, which takes a quarter of their time.
    #[inline]
    fn has_only_enclosing_quotes(&self, row: &[u8], count: usize) -> bool {
        let (mut at, mut start) = (0, 0);
        for &end in &self.ends[..count] {
            let is_quoted = row.get(at) == Some(&b'"');
            at += end - start + usize::from(is_quoted);
            if is_quoted && row.get(at) != Some(&b'"') {
                return false;
            }
            (at, start) = (at + 1 + usize::from(is_quoted), end);
        }
        at == row.len()
    }

    /// Refuses a row of several lines, and text after a closing quote.
    fn check_quotes(&self, row: &[u8]) -> Result<(), &'static str> {
        let delimiter = if let Delimiter::Byte(byte) = self.delimiter { byte } else { b' ' };
        let (mut is_quoted, mut may_open, mut has_closed) = (false, true, false);
        for &byte in row {
            if is_quoted {
                if byte == b'\n' {
                    return Err(UNCLOSED);
                }
                (is_quoted, has_closed) = (byte != b'"', true);
            } else if byte == b'"' {
                is_quoted = may_open;
            } else if byte == delimiter {
                (may_open, has_closed) = (true, false);
            } else if has_closed && !byte.is_ascii_whitespace() {
                return Err("a delimiter after the closing quote");
            } else {
                may_open = false;
            }
        }
        Ok(())
    }

    /// Returns the number of fields.
    pub fn count(&self) -> usize {
        self.count
    }

    /// Returns field `number` without surrounding whitespace.
    #[inline]
    pub fn get(&self, number: usize) -> Option<&[u8]> {
        let ends = &self.ends[..self.count];
        let end = *ends.get(number)?;
        let start = if number == 0 { 0 } else { ends[number - 1] };
        Some(self.text[start..end].trim_ascii())
    }

    /// Returns all fields.
    pub fn iter(&self) -> impl Iterator<Item = &[u8]> {
        (0..self.count).filter_map(|number| self.get(number))
    }

    /// Splits `line`, and returns copies of its fields.
    pub fn cells(&mut self, line: &[u8]) -> Result<Cells, &'static str> {
        self.split(line)?;
        Ok(self.iter().map(<[u8]>::to_vec).collect())
    }
}

const UNCLOSED: &str = "a closing quote on the same line";
