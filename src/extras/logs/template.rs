//! Parses the lines of a log by its format string: variables with literal text between them.
//!
//! A variable takes the shortest text of its shape with which the rest of the line matches.

use std::ops::Range;

use crate::access::{closing_quote, is_method, request};
use crate::{Batch, Kind, Parser, find};

/// The number of ends of variables that are tried in one line. It bounds the time.
const MAX_STEPS: usize = 1_000;

/// The values that a variable can have.
#[derive(Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Shape {
    /// Any text.
    Text,
    /// A number, a dash or nothing.
    Number,
    /// Words that nginx joins with `, ` and ` : `, one for each try at an upstream server.
    Tries,
    /// A timestamp of this many words.
    Time(usize),
    /// An HTTP method.
    Method,
    /// A request line.
    Request,
    /// HAProxy's captured headers in braces and the space after them, or nothing.
    Captures,
}

/// The part of a variable that makes a column.
#[derive(Clone, Copy)]
#[non_exhaustive]
pub enum Part {
    /// All of it.
    Whole,
    /// The method of a request line.
    Method,
    /// The URL of a request line.
    Url,
    /// A URL, or that of a request line, without the query.
    Path,
    /// The text from its start to the next colon of the line, such as PostgreSQL's `bind <unnamed>`.
    Heading,
}

/// A parser for the lines of one format string.
pub struct Template {
    prefix: String,
    variables: Vec<(Shape, String)>,
    columns: Vec<(usize, Part)>,
}

impl Template {
    /// Creates a parser from the text before the first variable, the shape of each variable with the text
    /// after it, and the index and part of the variable for each column.
    pub fn new(prefix: String, variables: Vec<(Shape, String)>, columns: Vec<(usize, Part)>) -> Self {
        Self { prefix, variables, columns }
    }

    /// Matches a line, and stores the range of each variable.
    fn fill(&self, line: &str, ranges: &mut [Range<usize>]) -> Option<()> {
        let (mut index, mut start, mut from) = (0_usize, 0, 0);
        for _ in 0..MAX_STEPS {
            let Some((shape, literal)) = self.variables.get(index) else { return Some(()) };
            let Some(end) = shape.next_end(line, start, from, literal) else {
                index = index.checked_sub(1)?;
                (start, from) = (ranges[index].start, ranges[index].end + 1);
                continue;
            };
            let (after, next) = (&line[end..], end + literal.len());
            from = end + 1;
            if next <= line.len()
                && literal.bytes().zip(after.bytes()).all(|(wanted, byte)| wanted == byte)
                && shape.fits(&line[start..end], after)
                && (index + 1 < ranges.len() || line[next..].trim_ascii().is_empty())
            {
                ranges[index] = start..end;
                (index, start, from) = (index + 1, next, next);
            }
        }
        None
    }
}

impl Shape {
    /// Returns the first offset, `from` or later, at which a variable that begins at `start` may end.
    fn next_end(self, line: &str, start: usize, from: usize, literal: &str) -> Option<usize> {
        let length = match literal.bytes().next() {
            Some(byte) if byte != b'"' && self != Self::Captures => {
                find(byte, byte, line.as_bytes().get(from..)?)?
            }
            _ if from > start => return None, // the others have only one possible end
            _ if self == Self::Captures => {
                line[start..].strip_prefix('{').and_then(|rest| rest.find("} ")).map_or(0, |at| at + 3)
            }
            Some(_) => closing_quote(&line[start..])?,
            None => line[start..].trim_ascii_end().len(),
        };
        Some(from + length)
    }

    fn fits(self, value: &str, after: &str) -> bool {
        match self {
            Self::Text | Self::Captures => true,
            Self::Number => value.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'.' | b'-' | b'+')),
            Self::Tries => {
                let joins = |at: usize| value[..at].ends_with([',', ':']) || value[at..].starts_with(" : ");
                !value.ends_with([',', ':'])
                    && !after.starts_with(" : ")
                    && memchr::memchr_iter(b' ', value.as_bytes()).all(joins)
            }
            Self::Time(words) => {
                value.bytes().any(|byte| byte.is_ascii_digit()) && count_words(value.as_bytes()) == words
            }
            Self::Method => is_method(value),
            Self::Request => !after.starts_with(" HTTP/") && request(value).is_some(),
        }
    }
}

fn count_words(mut bytes: &[u8]) -> usize {
    let mut count = 0;
    while !bytes.is_empty() {
        let end = find(b' ', b'\t', bytes).unwrap_or(bytes.len());
        count += usize::from(end > 0);
        bytes = bytes.get(end + 1..).unwrap_or_default();
    }
    count
}

impl Parser for Template {
    fn parse(&mut self, text: &str, first_line: i64) -> Batch {
        let mut ranges = vec![0..0; self.variables.len()];
        Batch::of_lines(text, first_line, self.columns.len(), |line, columns| {
            let line = if self.prefix.is_empty() { line } else { line.strip_prefix(self.prefix.as_str())? };
            self.fill(line, &mut ranges)?;
            for (&(index, part), column) in self.columns.iter().zip(columns) {
                let value = ranges.get(index).map_or("", |range| &line[range.clone()]);
                let url = || request(value).map_or(value, |(_, url)| url);
                let cell = match part {
                    Part::Whole => value,
                    Part::Method => &value[..find(b' ', b' ', value.as_bytes()).unwrap_or(0)],
                    Part::Url => url(),
                    Part::Path => url().split('?').next().unwrap_or_default(),
                    Part::Heading => {
                        let rest = ranges.get(index).map_or("", |range| &line[range.start..]);
                        &rest[..find(b':', b':', rest.as_bytes()).unwrap_or(0)]
                    }
                };
                column.push(cell, Kind::Text);
            }
            Some(false)
        })
    }
}
