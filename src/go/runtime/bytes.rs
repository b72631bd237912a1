//! The contents of a Go string: immutable bytes that need not be valid UTF-8.
use std::ops::Deref;
use std::sync::Arc;

use serde::de::{Error, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The bytes of a string. Valid UTF-8 is saved as text.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Bytes(Arc<[u8]>);

impl Deref for Bytes {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        &self.0
    }
}

impl From<&[u8]> for Bytes {
    fn from(bytes: &[u8]) -> Self {
        Self(bytes.into())
    }
}

impl From<Vec<u8>> for Bytes {
    fn from(bytes: Vec<u8>) -> Self {
        Self(bytes.into())
    }
}

impl From<&str> for Bytes {
    fn from(text: &str) -> Self {
        text.as_bytes().into()
    }
}

impl From<String> for Bytes {
    fn from(text: String) -> Self {
        text.into_bytes().into()
    }
}

impl Serialize for Bytes {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match str::from_utf8(self) {
            Ok(text) => to.serialize_str(text),
            Err(_) => to.serialize_bytes(self),
        }
    }
}

impl<'de> Deserialize<'de> for Bytes {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_any(TextOrBytes)
    }
}

struct TextOrBytes;

impl Visitor<'_> for TextOrBytes {
    type Value = Bytes;

    fn expecting(&self, out: &mut std::fmt::Formatter) -> std::fmt::Result {
        out.write_str("a string or bytes")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Bytes, E> {
        Ok(text.into())
    }

    fn visit_bytes<E: Error>(self, bytes: &[u8]) -> Result<Bytes, E> {
        Ok(bytes.into())
    }
}

/// Returns the first rune and its length in bytes. As in Go, an invalid byte is U+FFFD with length 1.
pub(super) fn decode_rune(bytes: &[u8]) -> (char, usize) {
    let chunk = bytes[..bytes.len().min(4)].utf8_chunks().next();
    let first = chunk.and_then(|it| it.valid().chars().next());
    first.map_or((char::REPLACEMENT_CHARACTER, 1), |it| (it, it.len_utf8()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn saved_text_and_invalid_bytes_load() {
        let load = |saved: Vec<u8>| distlab_data::read::<Bytes>(&saved).unwrap();
        assert_eq!(load(distlab_data::write("é").unwrap()), "é".into());
        let invalid = Bytes::from(vec![b'a', 0xff]);
        assert_eq!(load(distlab_data::write(&invalid).unwrap()), invalid);
    }

    #[test]
    fn each_invalid_byte_is_one_rune() {
        assert_eq!(decode_rune("€x".as_bytes()), ('€', 3));
        assert_eq!(decode_rune(&"€".as_bytes()[..2]), ('\u{fffd}', 1));
        assert_eq!(decode_rune(b"\xed\xa0\x80"), ('\u{fffd}', 1));
    }
}
