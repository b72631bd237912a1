//! The wire format: one JSON message per line.
//!
//! A body is validated but not decoded, so it is delivered byte for byte, and parsing builds no tree. As in
//! Maelstrom, an empty line or an unknown field is an error, and the last of two fields with the same name counts.
use std::borrow::Cow;
use std::fmt;

use serde::de::{Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;

/// The maximum length of a line in bytes, without its newline.
pub const MAX_LINE_BYTES: usize = 64 << 20;

/// The number of bytes of a line that an error shows.
const EXCERPT_BYTES: usize = 300;

/// Output that violates the protocol. Its text follows the name of the node.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// A line exceeds [`MAX_LINE_BYTES`]. Contains its beginning.
    #[error("printed a line of more than 64 MB: {0}")]
    TooLong(String),
    /// A line is not a message.
    #[error(
        "printed a line that is not a message: {line}\n{problem}. Standard output is only for messages, one per \
         line; write logs to standard error."
    )]
    Malformed {
        /// The beginning of the line.
        line: String,
        /// The reason, as a sentence without its period.
        problem: String,
    },
}

/// Splits a stream of bytes into lines, in linear time however the bytes arrive.
#[derive(Debug, Default)]
pub struct Lines {
    buffer: Vec<u8>,
    /// The offset of the first byte that has not been returned.
    start: usize,
    /// The number of bytes from `start` that are known to contain no newline.
    searched: usize,
}

impl Lines {
    /// Appends the next bytes of the stream.
    pub fn push(&mut self, bytes: &[u8]) {
        if self.start > self.buffer.len() / 2 {
            self.buffer.drain(..self.start);
            self.buffer.shrink_to(1 << 20);
            self.start = 0;
        }
        self.buffer.extend_from_slice(bytes);
    }

    /// Returns the next complete line without its newline. Fails as soon as a line is too long, even if incomplete.
    pub fn next_line(&mut self) -> Result<Option<&[u8]>, Error> {
        let rest = &self.buffer[self.start..];
        let length =
            memchr::memchr(b'\n', &rest[self.searched..]).map_or(rest.len(), |at| self.searched + at);
        self.searched = length;
        if length > MAX_LINE_BYTES {
            return Err(Error::TooLong(excerpt(rest)));
        }
        if length == rest.len() {
            return Ok(None);
        }
        self.start += length + 1;
        self.searched = 0;
        Ok(Some(&rest[..length]))
    }

    /// Returns the bytes that have not been returned as lines.
    pub fn rest(&self) -> &[u8] {
        &self.buffer[self.start..]
    }
}

/// A message that borrows from its line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Envelope<'a> {
    /// The name that the sender gives, which need not be its own.
    pub src: Cow<'a, str>,
    /// The name of the receiver.
    pub dest: Cow<'a, str>,
    /// The body's `type` if that is a string, and otherwise `message`.
    pub kind: Cow<'a, str>,
    /// The body as the text of a JSON object. Decoding it can still fail: its depth, the size of its numbers and its
    /// surrogate escapes are not checked.
    pub body: &'a str,
}

/// Parses one line of a program's standard output.
pub fn parse(line: &[u8]) -> Result<Envelope<'_>, Error> {
    parse_envelope(line).map_err(|problem| Error::Malformed { line: excerpt(line), problem })
}

fn parse_envelope(line: &[u8]) -> Result<Envelope<'_>, String> {
    let text = str::from_utf8(line).map_err(|_| "It is not valid UTF-8")?;
    match line.trim_ascii_start().first() {
        None => return Err("It is empty".into()),
        Some(b'{') => {}
        Some(_) => return Err("It is not a JSON object".into()),
    }
    let (mut src, mut dest, mut body, mut unknown) = (None, None, None, None);
    for_each_field(text, &mut |name, value| match as_string(name).as_deref() {
        Some("src") => src = as_string(value),
        Some("dest") => dest = as_string(value),
        Some("body") => body = Some(if value == "null" { "{}" } else { value }), // Go's empty map
        Some("id") => {}
        _ => unknown = Some(name),
    })?;
    if let Some(name) = unknown {
        let name = excerpt(name.as_bytes());
        return Err(format!(
            r#"It has the field {name}, but only "src", "dest", "body" and "id" are allowed"#
        ));
    }
    let src = src.ok_or(r#"It needs a string as "src""#)?;
    let dest = dest.ok_or(r#"It needs a string as "dest""#)?;
    let body = body.filter(|body| body.starts_with('{')).ok_or(r#"It needs an object as "body""#)?;
    let mut kind = None;
    for_each_field(body, &mut |name, value| {
        if as_string(name).as_deref() == Some("type") {
            kind = as_string(value);
        }
    })?;
    Ok(Envelope { src, dest, kind: kind.unwrap_or(Cow::Borrowed("message")), body })
}

/// Calls `visit` with the JSON text of the name and the value of each field of `object`.
fn for_each_field<'a>(object: &'a str, visit: &mut dyn FnMut(&'a str, &'a str)) -> Result<(), String> {
    let mut parser = serde_json::Deserializer::from_str(object);
    let result = parser.deserialize_map(FieldVisitor(visit)).and_then(|()| parser.end());
    result.map_err(|error| format!("It is not valid JSON: {error}"))
}

struct FieldVisitor<'a, 'f>(&'f mut dyn FnMut(&'a str, &'a str));

impl<'a> Visitor<'a> for FieldVisitor<'a, '_> {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<A: MapAccess<'a>>(self, mut fields: A) -> Result<(), A::Error> {
        while let Some((name, value)) = fields.next_entry::<&RawValue, &RawValue>()? {
            self.0(name.get(), value.get());
        }
        Ok(())
    }
}

/// Decodes a valid JSON value if it is a string.
fn as_string(json: &str) -> Option<Cow<'_, str>> {
    let text = json.strip_prefix('"')?.strip_suffix('"')?;
    if text.contains('\\') {
        serde_json::from_str(json).ok().map(Cow::Owned)
    } else {
        Some(Cow::Borrowed(text))
    }
}

/// Returns the beginning of `line`, with control characters escaped so that a terminal shows them as text.
pub fn excerpt(line: &[u8]) -> String {
    let mut text = String::new();
    for character in String::from_utf8_lossy(&line[..line.len().min(EXCERPT_BYTES)]).chars() {
        if character.is_control() {
            text.extend(character.escape_default());
        } else {
            text.push(character);
        }
    }
    if line.len() > EXCERPT_BYTES {
        text.push_str(" ...");
    }
    text
}

/// Replaces the integers beyond 64 bits in valid JSON with strings, which a decoder does not round. Returns `None`
/// if there are no such integers.
pub fn quote_large_integers(json: &str) -> Option<String> {
    /// The length of the shortest such integer.
    const MIN_LENGTH: usize = 20;
    let (mut quoted, mut copied) = (String::new(), 0);
    let (mut at, mut in_string) = (0, false);
    let bytes = json.as_bytes();
    while let Some(byte) = bytes.get(at) {
        let start = at;
        at += 1;
        match byte {
            b'\\' => at += 1,
            b'"' => in_string = !in_string,
            b'-' | b'0'..=b'9' if !in_string => {
                while matches!(bytes.get(at), Some(b'0'..=b'9' | b'.' | b'e' | b'E' | b'+' | b'-')) {
                    at += 1;
                }
                let number = &json[start..at];
                let is_long_integer = number.len() >= MIN_LENGTH && !number.contains(['.', 'e', 'E']);
                if is_long_integer && number.parse::<u64>().is_err() && number.parse::<i64>().is_err() {
                    quoted.extend([&json[copied..start], "\"", number, "\""]);
                    copied = at;
                }
            }
            _ => {}
        }
    }
    (copied > 0).then(|| quoted + &json[copied..])
}

/// Appends the line that delivers a message, with its newline. `body` is JSON text without a newline.
pub fn write(out: &mut Vec<u8>, id: u64, src: &str, dest: &str, body: &str) {
    const INFALLIBLE: &str = "writing to a vector cannot fail";
    out.extend_from_slice(br#"{"id":"#);
    serde_json::to_writer(&mut *out, &id).expect(INFALLIBLE);
    out.extend_from_slice(br#","src":"#);
    serde_json::to_writer(&mut *out, src).expect(INFALLIBLE);
    out.extend_from_slice(br#","dest":"#);
    serde_json::to_writer(&mut *out, dest).expect(INFALLIBLE);
    out.extend_from_slice(br#","body":"#);
    out.extend_from_slice(body.as_bytes());
    out.extend_from_slice(b"}\n");
}

#[cfg(test)]
mod tests;
