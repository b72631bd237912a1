//! Parses logs with one JSON object in each line.

use std::borrow::Cow;
use std::fmt;

use serde::de::{Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;

use crate::{Batch, Cells, Kind, Parser, SeenFields};

/// The number of levels of objects in which [`paths`] finds fields.
const MAX_DEPTH: usize = 6;

/// The number that stands for NaN in a repaired line. The space keeps it apart from a digit before it.
const NAN: &str = " 0e999";

/// The names and the JSON text of an object's fields.
type Members<'a> = Vec<(Cow<'a, str>, &'a str)>;

/// A parser for some fields of JSON lines.
pub struct JsonLines(Vec<Vec<String>>, SeenFields);

impl JsonLines {
    /// Creates a parser with a column for each path of names.
    pub fn new(paths: Vec<Vec<String>>) -> Self {
        Self(paths, SeenFields::default())
    }
}

impl Parser for JsonLines {
    fn parse(&mut self, text: &str, first_line: i64) -> Batch {
        Batch::of_lines(text, first_line, self.0.len(), |line, columns| {
            let mut is_unusual = false;
            with_object(line, &mut |object| {
                let mut inner = ("", Members::new());
                for (path, column) in self.0.iter().zip(&mut *columns) {
                    push(column, find(object, path, &mut inner).unwrap_or("null"));
                }
                is_unusual = has_new_field(object, &mut self.1);
            })?;
            Some(is_unusual)
        })
    }
}

/// Records the names in an object, and returns `true` if one is new.
fn has_new_field(object: &Members, seen: &mut SeenFields) -> bool {
    let mut is_new = false;
    for (name, value) in object {
        if !value.starts_with('{') {
            is_new |= seen.insert(name.as_bytes());
            continue;
        }
        // Searching for quoted text before a colon is faster than parsing, and a false name does no harm.
        for colon in memchr::memchr_iter(b':', value.as_bytes()) {
            if let [before @ .., b'"'] = value.as_bytes()[..colon].trim_ascii_end() {
                is_new |= seen.insert((name.as_bytes(), before.rsplit(|&byte| byte == b'"').next()));
            }
        }
    }
    is_new
}

/// Returns the path of each field that is neither an object nor an array, if the line has an object.
pub fn paths(line: &str) -> Option<Vec<Vec<String>>> {
    let mut found = Vec::new();
    with_object(line, &mut |object| collect_paths(object, &[], &mut found))?;
    Some(found)
}

fn collect_paths(object: &Members, parents: &[String], found: &mut Vec<Vec<String>>) {
    for (name, value) in object {
        let path = [parents, &[name.to_string()]].concat();
        if !value.starts_with(['{', '[']) {
            found.push(path);
        } else if let Some(inner) = members(value).filter(|_| path.len() < MAX_DEPTH) {
            collect_paths(&inner, &path, found);
        }
    }
}

fn with_object(line: &str, visit: &mut dyn FnMut(&Members)) -> Option<()> {
    // Container runtimes put a timestamp and a stream before the object.
    let start = line.bytes().take(201).position(|byte| matches!(byte, b'{' | b'"' | b',' | b'['))?;
    let text = Some(line[start..].trim_end_matches([' ', '\t', '\r', '\n', ',']))
        .filter(|text| text.starts_with('{'))?;
    match members(text) {
        Some(object) => visit(&object),
        None => visit(&members(&repaired(text))?),
    }
    Some(())
}

/// Rewrites what loggers emit although JSON forbids it: nginx's `\xHH`, control characters, and Python's
/// `NaN` and `Infinity`.
fn repaired(mut text: &str) -> String {
    let (mut valid, mut in_string) = (String::new(), false);
    while let Some(next) = text.chars().next() {
        let rules: &[(&str, &str)] = if in_string {
            &[("\\x", "\\u00"), ("\\\\", "\\\\"), ("\\\"", "\\\"")]
        } else {
            &[("NaN", NAN), ("Infinity", "1e999")]
        };
        let rule = rules.iter().find(|(old, _)| text.starts_with(old));
        match rule {
            Some((_, new)) => valid.push_str(new),
            None if in_string && next < ' ' => valid.push_str(&format!("\\u{:04x}", u32::from(next))),
            None => valid.push(next),
        }
        in_string ^= next == '"';
        text = &text[rule.map_or(next.len_utf8(), |(old, _)| old.len())..];
    }
    valid
}

/// Returns the value at a path. `inner` caches the text and the members of the last nested object.
fn find<'a>(object: &Members<'a>, path: &[String], inner: &mut (&'a str, Members<'a>)) -> Option<&'a str> {
    let (first, rest) = path.split_first()?;
    let mut value = object.iter().rfind(|(name, _)| name == first)?.1;
    for wanted in rest {
        if !std::ptr::eq(inner.0, value) {
            *inner = (value, members(value)?);
        }
        value = inner.1.iter().rfind(|(name, _)| name == wanted)?.1;
    }
    Some(value)
}

fn push(column: &mut Cells, value: &str) {
    match value.bytes().next() {
        Some(b'"') => column.push(&unquoted(value), Kind::Text),
        _ if value == &NAN[1..] => column.push("NaN", Kind::Float),
        Some(b'-' | b'0'..=b'9') => {
            column.push(value, if value.contains(['.', 'e', 'E']) { Kind::Float } else { Kind::Integer })
        }
        Some(b't' | b'f') => column.push(value, Kind::Boolean),
        _ => column.push("", Kind::Null),
    }
}

/// Returns the content of a JSON string. One with a lone surrogate keeps its escapes.
fn unquoted(string: &str) -> Cow<'_, str> {
    let content = Cow::Borrowed(&string[1..string.len() - 1]);
    if string.contains('\\') { serde_json::from_str(string).map_or(content, Cow::Owned) } else { content }
}

fn members(text: &str) -> Option<Members<'_>> {
    let mut parser = serde_json::Deserializer::from_str(text);
    parser.deserialize_map(MembersVisitor).ok().filter(|_| parser.end().is_ok())
}

struct MembersVisitor;

impl<'a> Visitor<'a> for MembersVisitor {
    type Value = Members<'a>;

    fn expecting(&self, formatter: &mut fmt::Formatter) -> fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<A: MapAccess<'a>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut members = Vec::with_capacity(16);
        while let Some((name, value)) = map.next_entry::<&RawValue, &RawValue>()? {
            members.push((unquoted(name.get()), value.get()));
        }
        Ok(members)
    }
}
