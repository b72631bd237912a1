//! Keys and values of a Merkle tree, with an unambiguous byte encoding.

use distlab_data::{Deserialize, Serialize};

use crate::ring;

/// A key. Integers sort numerically and before all byte strings, which sort lexicographically. Text is stored
/// as UTF-8.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Key {
    /// A negative integer.
    Negative(i64),
    /// A non-negative integer below 2^64.
    Natural(u64),
    /// An integer of 2^64 or more, as its upper and lower 64 bits.
    Large(u64, u64),
    /// A byte string, and the type that it was converted from.
    Bytes(Box<[u8]>, Form),
}

/// The original type of a byte-string key, kept so that the key can be returned as that type.
///
/// A text and its UTF-8 bytes are the same key, so all values of `Form` compare equal.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum Form {
    /// Raw bytes.
    Raw,
    /// Text, in UTF-8.
    Text,
    /// The sixteen bytes of a UUID.
    Uuid,
}

distlab_sim::impl_by_key!([Eq, Ord], Form, |_| ());

impl From<u64> for Key {
    fn from(number: u64) -> Self {
        Self::Natural(number)
    }
}

impl From<i64> for Key {
    fn from(number: i64) -> Self {
        if number < 0 { Self::Negative(number) } else { Self::Natural(number as u64) }
    }
}

impl From<&str> for Key {
    fn from(text: &str) -> Self {
        Self::Bytes(text.as_bytes().into(), Form::Text)
    }
}

impl From<&[u8]> for Key {
    fn from(bytes: &[u8]) -> Self {
        Self::Bytes(bytes.into(), Form::Raw)
    }
}

impl Key {
    /// Creates a key from a 128-bit integer, using [`Key::Natural`] if it fits in 64 bits.
    pub fn large(number: u128) -> Self {
        match u64::try_from(number) {
            Ok(it) => Self::Natural(it),
            Err(_) => Self::Large((number >> 64) as u64, number as u64),
        }
    }

    /// Calls `with` with the key's type tag and its bytes. An integer is encoded in 8 or 16 bytes, as
    /// little-endian two's complement.
    #[inline]
    pub fn with_bytes<T>(&self, with: impl FnOnce(u8, &[u8]) -> T) -> T {
        match self {
            Self::Bytes(bytes, _) => with(0, bytes),
            Self::Natural(it) => with(1, &it.to_le_bytes()),
            Self::Negative(it) => with(2, &it.to_le_bytes()),
            Self::Large(high, low) => with(3, &(u128::from(*high) << 64 | u128::from(*low)).to_le_bytes()),
        }
    }

    /// Returns the size of the key in a message, in bytes.
    pub fn size_bytes(&self) -> u64 {
        match self {
            Self::Bytes(bytes, _) => bytes.len() as u64,
            Self::Natural(_) | Self::Negative(_) => 8,
            Self::Large(..) => 16,
        }
    }

    /// Converts the key to the form that a hash ring accepts.
    pub fn on_ring(&self) -> ring::Key<'_> {
        match self {
            Self::Bytes(bytes, _) => ring::Key::Bytes(bytes),
            Self::Natural(bits) => ring::Key::Int { bits: *bits, negative: false },
            Self::Negative(it) => ring::Key::Int { bits: *it as u64, negative: true },
            Self::Large(high, low) => ring::Key::Large(u128::from(*high) << 64 | u128::from(*low)),
        }
    }
}

/// A value: its bytes and a type tag. The tag distinguishes, for example, the integer -1 from its eight
/// bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Value<'a> {
    /// The type tag: 0 for bytes and text. The caller defines all other tags.
    pub sort: u8,
    /// The encoded value.
    pub bytes: &'a [u8],
}

impl<'a> From<&'a [u8]> for Value<'a> {
    fn from(bytes: &'a [u8]) -> Self {
        Self { sort: 0, bytes }
    }
}

impl<'a> From<&'a str> for Value<'a> {
    fn from(text: &'a str) -> Self {
        Self { sort: 0, bytes: text.as_bytes() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_ordered_by_number_then_by_bytes() {
        let keys = [
            Key::from(i64::MIN),
            Key::from(-1i64),
            Key::from(0u64),
            Key::from(u64::MAX),
            Key::large(1 << 64),
            Key::large(u128::MAX),
            Key::from(""),
            Key::from("a"),
            Key::from("ab"),
            Key::from("b"),
        ];
        assert!(keys.is_sorted_by(|a, b| a < b));
        assert_eq!(Key::from("a"), Key::from(&b"a"[..]));
        assert_eq!(Key::large(7), Key::from(7u64));
    }
}
