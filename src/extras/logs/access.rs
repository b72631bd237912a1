//! Parses access logs whose format string is not known.
//!
//! The usual formats of nginx, Apache, Envoy and HAProxy share a timestamp in brackets and a request line in
//! quotes. All other fields are found relative to these two, so a prefix from syslog does no harm.

use memchr::{memchr, memchr_iter};

use crate::{Batch, Kind, Parser, SeenFields, find};

/// The place of a field in a line. A line that lacks the field has `-` for it.
#[non_exhaustive]
pub enum Field {
    /// The timestamp.
    Time,
    /// The method of the request line.
    Method,
    /// Its URL.
    Url,
    /// Its URL without the query.
    Path,
    /// The client's address: the third word before the timestamp, or the first one if there are fewer.
    Address,
    /// A word before the timestamp, counted backwards from 0.
    Before(usize),
    /// A word between the timestamp and the request line.
    Between(usize),
    /// One of HAProxy's five timers.
    Timer(usize),
    /// A value after the request line.
    After(usize),
    /// The same, counted from Envoy's `%BYTES_RECEIVED%`, before which Istio inserts up to four fields.
    Envoy(usize),
    /// The value of `name=value` after the request line.
    Named(String),
}

/// A parser for some fields of an access log.
pub struct AccessLog(Vec<Field>, SeenFields);

impl AccessLog {
    /// Creates a parser with a column for each field.
    pub fn new(fields: Vec<Field>) -> Self {
        Self(fields, SeenFields::default())
    }
}

impl Parser for AccessLog {
    fn parse(&mut self, text: &str, first_line: i64) -> Batch {
        let needs_values =
            self.0.iter().any(|field| matches!(field, Field::After(_) | Field::Envoy(_) | Field::Named(_)));
        let words_of = |field: &Field| match field {
            Field::Between(index) => index.saturating_add(1),
            Field::Timer(_) => 3,
            _ => 0,
        };
        let word_count = self.0.iter().map(words_of).max().unwrap_or(0);
        let (mut between, mut after, mut timers) = (Vec::new(), Vec::new(), None);
        Batch::of_lines(text, first_line, self.0.len(), |text, columns| {
            let line = Line::parse(text)?;
            if needs_values {
                split_values(line.rest, &mut after);
            }
            if word_count > 0 {
                between.clear();
                between.extend(line.between.split_ascii_whitespace().take(word_count));
                timers = between.get(2).copied().and_then(split_timers);
            }
            for (field, column) in self.0.iter().zip(columns) {
                column.push(line.get(field, &between, timers.as_ref(), &after).unwrap_or("-"), Kind::Text);
            }
            // After the status and the size, any number may be a duration.
            let mut is_unusual = false;
            for (index, (name, value)) in after.iter().enumerate().skip(2) {
                if matches!(value.as_bytes(), [b'0'..=b'9', ..] | [b'"', b'0'..=b'9', ..]) {
                    is_unusual |= self.1.insert((name, index, after.len()));
                }
            }
            Some(is_unusual)
        })
    }
}

/// Returns `true` if a line has the timestamp and the quote of an access log, even if it is no valid request.
pub fn is_access_line(text: &str) -> bool {
    memchr_iter(b'[', text.as_bytes()).any(|bracket| Line::start(text, bracket).is_some())
}

/// Returns the name and the value, with its quotes, of each field after the request line. Names may be empty.
pub fn values_after_request(text: &str) -> Option<Vec<(&str, &str)>> {
    let mut values = Vec::new();
    split_values(Line::parse(text)?.rest, &mut values);
    Some(values)
}

struct Line<'a> {
    before: &'a str,
    time: &'a str,
    between: &'a str,
    method: &'a str,
    url: &'a str,
    rest: &'a str,
}

impl<'a> Line<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let starts = memchr_iter(b'[', text.as_bytes()).filter_map(|bracket| Self::start(text, bracket));
        // Each try may scan the whole line.
        starts.take(8).find_map(|line| {
            let end = closing_quote(line.rest)?;
            let (method, url) = request(&line.rest[..end])?;
            Some(Self { method, url, rest: &line.rest[end + 1..], ..line })
        })
    }

    /// Parses from the bracket of a timestamp to the quote that opens the request line.
    fn start(text: &'a str, bracket: usize) -> Option<Self> {
        let rest = &text[bracket + 1..];
        let shape = ["99/aaa/9999_99:", "9999-99-99_99:", "9/aaa/9999_99:"]
            .into_iter()
            .find(|shape| starts_like(rest, shape))?;
        let end = find_within(rest, b']', shape.len() + 30).filter(|&end| end >= shape.len() + 5)?;
        let (time, rest) = (&rest[..end], &rest[end + 1..]);
        // HAProxy writes captured headers in braces, and they may be long.
        let quote = find_within(rest, b'"', 4_096).filter(|&at| at <= 300 || rest[..at].ends_with("} "))?;
        Some(Self {
            before: &text[..bracket],
            time,
            between: &rest[..quote],
            method: "",
            url: "",
            rest: &rest[quote + 1..],
        })
    }

    fn get(
        &self,
        field: &Field,
        between: &[&'a str],
        timers: Option<&[&'a str; 5]>,
        after: &[(&str, &'a str)],
    ) -> Option<&'a str> {
        let unquoted = |&(_, value): &(&str, &'a str)| value.trim_matches('"');
        let positional = |index: usize| after.get(index).filter(|(name, _)| name.is_empty()).map(unquoted);
        match field {
            Field::Time => Some(self.time),
            Field::Method => Some(self.method),
            Field::Url => Some(self.url),
            Field::Path => self.url.split('?').next(),
            Field::Address => self.before.split_ascii_whitespace().rev().take(3).last(),
            Field::Before(index) => self.before.split_ascii_whitespace().nth_back(*index),
            Field::Between(index) => between.get(*index).copied(),
            Field::Timer(index) => timers?.get(*index).copied(),
            Field::After(index) => positional(*index),
            Field::Envoy(index) => positional(envoy_start(after)?.checked_add(*index)?),
            Field::Named(wanted) => after.iter().find(|(name, _)| name == wanted).map(unquoted),
        }
    }
}

/// Splits a word into HAProxy's five timers, without the plus sign of `option logasap`.
fn split_timers(word: &str) -> Option<[&str; 5]> {
    let mut numbers = word.split(['/']).take_while(|timer| timer.parse::<i64>().is_ok());
    let mut timers = [""; 5];
    for timer in &mut timers {
        *timer = numbers.next()?.trim_start_matches('+');
    }
    numbers.next().is_none().then_some(timers)
}

/// Returns the index of Envoy's two sizes, which two durations and a quoted address follow.
fn envoy_start(values: &[(&str, &str)]) -> Option<usize> {
    let is_integer = |index: usize| values[index].1.bytes().all(|byte| byte.is_ascii_digit());
    (2..values.len().saturating_sub(4).min(7)).find(|&start| {
        [0, start, start + 1].into_iter().all(is_integer)
            && (start + 2..start + 4).all(|index| is_integer(index) || values[index].1 == "-")
            && values[start + 4].1.starts_with('"')
    })
}

/// Splits a request line into its method and its URL, which may contain spaces.
pub(crate) fn request(text: &str) -> Option<(&str, &str)> {
    let (method, rest) = text.split_at(find(b' ', b' ', text.as_bytes())?);
    let rest = &rest[1..];
    let mut end = find(b' ', b' ', rest.as_bytes()).unwrap_or(rest.len());
    if !rest[end..].starts_with(" HTTP/") {
        end = rest.find(" HTTP/").unwrap_or(rest.len());
    }
    (is_method(method) && end > 0).then(|| (method, &rest[..end]))
}

pub(crate) fn is_method(text: &str) -> bool {
    matches!(text.as_bytes(), [b'A'..=b'Z', _, ..])
        && text.bytes().all(|byte| matches!(byte, b'A'..=b'Z' | b'_' | b'-'))
}

fn split_values<'a>(text: &'a str, values: &mut Vec<(&'a str, &'a str)>) {
    values.clear();
    let mut rest = text.trim_ascii_start();
    while !rest.is_empty() && values.len() < 1_000 {
        let (name, value) = split_name(rest).unwrap_or(("", rest));
        let enclosed = match value.as_bytes()[0] {
            b'"' => closing_quote(&value[1..]).map(|at| at + 2),
            // A colon continues an IPv6 address with its port.
            b'[' => {
                find_within(value, b']', 301).map(|at| at + 1).filter(|&end| !value[end..].starts_with(':'))
            }
            _ => None,
        };
        let end = enclosed.unwrap_or_else(|| end_of_tries(value));
        values.push((name, &value[..end]));
        rest = value[end..].trim_ascii_start();
    }
}

/// Splits `name=value`, if the value is not empty.
fn split_name(text: &str) -> Option<(&str, &str)> {
    text.bytes().next().filter(|&byte| byte.is_ascii_alphabetic() || byte == b'_')?;
    let end = text
        .bytes()
        .take(62)
        .position(|byte| !byte.is_ascii_alphanumeric() && !matches!(byte, b'_' | b'.' | b'-'))?;
    let value = text[end..].strip_prefix('=')?;
    (!value.bytes().next()?.is_ascii_whitespace()).then(|| (&text[..end], value))
}

/// Returns the length of a word, or of the list in which nginx joins its tries with `, ` and ` : `.
fn end_of_tries(text: &str) -> usize {
    let (bytes, mut end) = (text.as_bytes(), 0);
    loop {
        end += bytes[end..].iter().take_while(|byte| !byte.is_ascii_whitespace()).count();
        end += match &bytes[end.saturating_sub(1)..] {
            [b',', b' ', next, ..] if !next.is_ascii_whitespace() => 1,
            [_, b' ', b':', b' ', next, ..] if !next.is_ascii_whitespace() => 3,
            _ => return end,
        };
    }
}

/// Returns the offset of the first quote that no backslash escapes.
#[inline]
pub(crate) fn closing_quote(text: &str) -> Option<usize> {
    let (bytes, mut at) = (text.as_bytes(), 0);
    loop {
        at += find(b'"', b'\\', bytes.get(at..)?)?;
        if bytes[at] == b'"' {
            return Some(at);
        }
        at += 2;
    }
}

fn find_within(text: &str, byte: u8, last_offset: usize) -> Option<usize> {
    memchr(byte, &text.as_bytes()[..text.len().min(last_offset + 1)])
}

/// Returns `true` if a text starts with a shape, in which `9` is a digit, `a` is a letter, and `_` separates
/// a date from its time.
#[inline]
pub(crate) fn starts_like(text: &str, shape: &str) -> bool {
    text.len() >= shape.len()
        && shape.bytes().zip(text.bytes()).all(|(wanted, byte)| match wanted {
            b'9' => byte.is_ascii_digit(),
            b'a' => byte.is_ascii_alphabetic(),
            b'_' => matches!(byte, b':' | b' ' | b'T'),
            _ => byte == wanted,
        })
}
