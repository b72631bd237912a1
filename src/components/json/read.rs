//! Parses JSON text with `serde_json`.
//!
//! Objects keep their order and their duplicate keys. An integer beyond `i64` becomes the nearest float. A
//! negative zero becomes the integer 0, because its text, `-0`, has the form of an integer.
use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};

use super::{Json, MAX_DEPTH, Real};

/// The error for input that is not a valid encoded value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected {expected} after {at} bytes")]
pub struct DecodeError {
    /// The byte offset at which the error was detected.
    pub at: usize,
    /// A description of the input that was expected.
    pub expected: &'static str,
}

impl Json {
    /// Parses a text that contains exactly one JSON value.
    ///
    /// # Errors
    /// [`DecodeError`] if the text is not valid JSON.
    pub fn from_text(mut text: &[u8]) -> Result<Self, DecodeError> {
        let all = text.len();
        let value = Self::read_text(&mut text)?;
        match text.iter().all(u8::is_ascii_whitespace) {
            true => Ok(value),
            false => Err(DecodeError { at: all - text.len(), expected: "nothing more" }),
        }
    }

    /// Parses a value from the front of `text`, and advances past it.
    ///
    /// # Errors
    /// [`DecodeError`], with an offset relative to the start of `text`.
    pub fn read_text(text: &mut &[u8]) -> Result<Self, DecodeError> {
        let mut parser = serde_json::Deserializer::from_slice(text);
        let value =
            Nested { levels: MAX_DEPTH }.deserialize(&mut parser).map_err(|it| DecodeError::of(&it, text))?;
        *text = &text[parser.into_iter::<IgnoredAny>().byte_offset()..];
        Ok(value)
    }
}

const TOO_DEEP: &str = "values nested less deeply";

/// Maps a fragment of a `serde_json` error message to the input that was expected. `serde_json` does not
/// expose its error codes.
const EXPECTED: [(&str, &str); 14] = [
    (TOO_DEEP, TOO_DEEP),
    ("`,` or `]`", "',' or ']'"),
    ("parsing a list", "',' or ']'"),
    ("`,` or `}`", "',' or '}'"),
    ("parsing an object", "the rest of an object"),
    ("`:`", "':'"),
    ("key must be", "a name in quotes"),
    ("trailing comma", "an item after ','"),
    ("parsing a string", "the end of a text"),
    ("invalid escape", "a valid escape sequence"),
    ("hex escape", "a character"),
    ("unicode", "UTF-8"),
    ("invalid number", "a number without leading zeros or missing digits"),
    ("out of range", "a number of 64 bits"),
];

impl DecodeError {
    fn of(error: &serde_json::Error, text: &[u8]) -> Self {
        let message = error.to_string();
        let expected = EXPECTED.iter().find(|it| message.contains(it.0)).map_or("a value", |it| it.1);
        // Lines and columns count from 1.
        let lines = text.split_inclusive(|it| *it == b'\n').take(error.line().saturating_sub(1));
        let end = lines.map(<[u8]>::len).sum::<usize>() + error.column();
        Self { at: if error.is_eof() { text.len() } else { end.saturating_sub(1) }, expected }
    }
}

/// Builds a value in which lists and objects are nested at most `levels` deep.
#[derive(Clone, Copy)]
struct Nested {
    levels: u32,
}

impl Nested {
    fn inner<E: Error>(self) -> Result<Self, E> {
        self.levels.checked_sub(1).map(|levels| Self { levels }).ok_or_else(|| E::custom(TOO_DEEP))
    }
}

impl<'de> DeserializeSeed<'de> for Nested {
    type Value = Json;
    fn deserialize<D: Deserializer<'de>>(self, parser: D) -> Result<Json, D::Error> {
        parser.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Nested {
    type Value = Json;
    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }
    fn visit_unit<E: Error>(self) -> Result<Json, E> {
        Ok(Json::Null)
    }
    fn visit_bool<E: Error>(self, it: bool) -> Result<Json, E> {
        Ok(Json::Bool(it))
    }
    fn visit_i64<E: Error>(self, it: i64) -> Result<Json, E> {
        Ok(Json::Int(it))
    }
    fn visit_u64<E: Error>(self, it: u64) -> Result<Json, E> {
        i64::try_from(it).map(Json::Int).or_else(|_| self.visit_f64(it as f64))
    }
    fn visit_f64<E: Error>(self, it: f64) -> Result<Json, E> {
        if it == 0.0 && it.is_sign_negative() {
            return Ok(Json::Int(0));
        }
        Real::new(it).map(Json::Float).ok_or_else(|| E::custom("number out of range"))
    }
    fn visit_str<E: Error>(self, it: &str) -> Result<Json, E> {
        Ok(it.into())
    }
    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Json, A::Error> {
        let (inner, mut items) = (self.inner()?, Vec::new());
        while let Some(item) = list.next_element_seed(inner)? {
            items.push(item);
        }
        Ok(Json::List(items.into()))
    }
    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<Json, A::Error> {
        let (inner, mut entries) = (self.inner()?, Vec::new());
        // The parser refuses keys that are not strings.
        while let Some((Json::Text(name), value)) = object.next_entry_seed(inner, inner)? {
            entries.push((name, value));
        }
        Ok(Json::Map(entries.into()))
    }
}
