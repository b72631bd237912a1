//! Decoding of text files. Every text format is read through this module.
//!
//! A file may be UTF-8, with or without a byte-order mark, or UTF-16, as some editors and spreadsheets write
//! it. [`decode`] converts a whole file and [`Utf8Reader`] a stream; both produce UTF-8 without the mark.
//! Other encodings are rejected rather than guessed, because the meaning of a byte depends on the legacy code
//! page.
use std::borrow::Cow;
use std::io::{self, Read};

use thiserror::Error;

/// The error for input that is neither UTF-8 nor UTF-16.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("line {line}: this is neither UTF-8 nor UTF-16 ({problem}): save the file as UTF-8")]
pub struct NotText {
    /// The line of the invalid input, starting at 1.
    pub line: usize,
    /// A description of the invalid input.
    pub problem: String,
}

/// A supported text encoding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Encoding {
    Utf8,
    Utf16(Order),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Order {
    LittleEndian,
    BigEndian,
}

impl Encoding {
    /// Detects the encoding from the first bytes, and returns it with the length of the byte-order mark.
    /// Without a mark, UTF-16 is recognized by the zero bytes in its first two characters.
    fn of(first: &[u8]) -> (Self, usize) {
        match *first {
            [0xef, 0xbb, 0xbf, ..] => (Self::Utf8, 3),
            [0xff, 0xfe, ..] => (Self::Utf16(Order::LittleEndian), 2),
            [0xfe, 0xff, ..] => (Self::Utf16(Order::BigEndian), 2),
            [1..=0x7f, 0, 1..=0x7f, 0, ..] => (Self::Utf16(Order::LittleEndian), 0),
            [0, 1..=0x7f, 0, 1..=0x7f, ..] => (Self::Utf16(Order::BigEndian), 0),
            _ => (Self::Utf8, 0),
        }
    }
}

impl Order {
    fn unit(self, pair: [u8; 2]) -> u16 {
        match self {
            Self::LittleEndian => u16::from_le_bytes(pair),
            Self::BigEndian => u16::from_be_bytes(pair),
        }
    }
}

/// Decodes a whole file, and removes the byte-order mark. UTF-8 input is borrowed, not copied.
///
/// # Errors
/// [`NotText`] if the bytes are neither UTF-8 nor UTF-16.
///
/// ```
/// use distlab_components::text::decode;
/// assert_eq!(decode(b"\xef\xbb\xbfone").unwrap(), "one");
/// assert_eq!(decode(b"\xff\xfeo\0n\0e\0").unwrap(), "one");
/// assert_eq!(decode(b"one\ncaf\xe9").unwrap_err().line, 2);
/// ```
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, NotText> {
    let (encoding, mark) = Encoding::of(bytes);
    let body = &bytes[mark..];
    let Encoding::Utf16(order) = encoding else {
        return std::str::from_utf8(body).map(Cow::Borrowed).map_err(|error| {
            let (good, bad) = body.split_at(error.valid_up_to());
            let line = good.iter().filter(|byte| **byte == b'\n').count() + 1;
            NotText { line, problem: format!("byte 0x{:02x}", bad[0]) }
        });
    };
    let (pairs, odd) = body.as_chunks::<2>();
    let mut text = String::with_capacity(body.len());
    let fault = |text: &str, problem: String| NotText { line: text.matches('\n').count() + 1, problem };
    for character in char::decode_utf16(pairs.iter().map(|pair| order.unit(*pair))) {
        match character {
            Ok(character) => text.push(character),
            Err(error) => return Err(fault(&text, error.to_string())),
        }
    }
    match odd {
        [] => Ok(Cow::Owned(text)),
        _ => Err(fault(&text, "the last character is incomplete".to_owned())),
    }
}

/// A reader that converts a text stream to UTF-8 and removes the byte-order mark. UTF-8 input is passed
/// through without validation.
#[derive(Debug)]
pub struct Utf8Reader<R> {
    source: R,
    /// The byte order if the source is UTF-16; `None` for UTF-8.
    order: Option<Order>,
    /// Bytes that have been read from the source but not decoded yet.
    raw: Vec<u8>,
    /// UTF-8 output. The bytes from index `at` on have not been returned yet.
    ready: Vec<u8>,
    at: usize,
}

const CHUNK: usize = 1 << 16;

impl<R: Read> Utf8Reader<R> {
    /// Creates a reader, and detects the encoding from the first bytes of `source`.
    pub fn new(mut source: R) -> io::Result<Self> {
        let mut first = Vec::with_capacity(4);
        (&mut source).take(4).read_to_end(&mut first)?;
        let (encoding, mark) = Encoding::of(&first);
        first.drain(..mark);
        Ok(match encoding {
            Encoding::Utf8 => Self { source, order: None, raw: vec![], ready: first, at: 0 },
            Encoding::Utf16(order) => Self { source, order: Some(order), raw: first, ready: vec![], at: 0 },
        })
    }

    /// Decodes the next chunk of UTF-16 into `ready`, which stays empty only at the end of the stream.
    fn refill(&mut self, order: Order) -> io::Result<()> {
        let broken =
            || io::Error::new(io::ErrorKind::InvalidData, "this is not valid UTF-16: save the file as UTF-8");
        self.ready.clear();
        self.at = 0;
        let got = (&mut self.source).take(CHUNK as u64).read_to_end(&mut self.raw)?;
        let ended = got < CHUNK;
        let mut used = self.raw.len() & !1;
        if used < self.raw.len() && ended {
            return Err(broken());
        }
        let last = self.raw[..used].last_chunk::<2>().map(|pair| order.unit(*pair));
        if !ended && last.is_some_and(|unit| (0xd800..0xdc00).contains(&unit)) {
            used -= 2; // the low surrogate is in the next chunk
        }
        let (pairs, _) = self.raw[..used].as_chunks::<2>();
        for character in char::decode_utf16(pairs.iter().map(|pair| order.unit(*pair))) {
            let character = character.map_err(|_| broken())?;
            self.ready.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
        }
        self.raw.drain(..used);
        Ok(())
    }
}

impl<R: Read> Read for Utf8Reader<R> {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        if self.at == self.ready.len() {
            match self.order {
                None => return self.source.read(to),
                Some(order) => self.refill(order)?,
            }
        }
        let got = (&self.ready[self.at..]).read(to)?;
        self.at += got;
        Ok(got)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn utf16(text: &str, order: Order) -> Vec<u8> {
        let bytes = |unit: u16| match order {
            Order::LittleEndian => unit.to_le_bytes(),
            Order::BigEndian => unit.to_be_bytes(),
        };
        text.encode_utf16().flat_map(bytes).collect()
    }

    fn streamed(bytes: &[u8]) -> io::Result<Vec<u8>> {
        let mut all = vec![];
        Utf8Reader::new(bytes)?.read_to_end(&mut all)?;
        Ok(all)
    }

    #[test]
    fn every_encoding_gives_the_same_text() {
        let text = "id;größe\n1;\u{1f600}\n".repeat(9_000); // longer than a chunk, so surrogate pairs cross chunks
        for order in [Order::LittleEndian, Order::BigEndian] {
            for shift in ["", "x"] {
                let text = format!("ab{shift}{text}");
                let marked = utf16(&format!("\u{feff}{text}"), order);
                for bytes in [marked, utf16(&text, order), format!("\u{feff}{text}").into_bytes()] {
                    assert!(decode(&bytes).unwrap() == text);
                    assert!(streamed(&bytes).unwrap() == text.as_bytes());
                }
            }
        }
    }

    #[test]
    fn short_texts_are_unchanged() {
        for text in ["", "a", "ab", "abc", "\0", "a\0", "é"] {
            assert_eq!(decode(text.as_bytes()).unwrap(), text);
            assert_eq!(streamed(text.as_bytes()).unwrap(), text.as_bytes());
        }
    }

    #[test]
    fn invalid_encoding_is_reported_with_its_line() {
        let error = decode(b"one\ntwo\ncaf\xe9 au lait").unwrap_err();
        assert_eq!(error, NotText { line: 3, problem: "byte 0xe9".to_owned() });
        assert_eq!(decode(b"\xff\xfea\0\n\0\0\xd8b\0").unwrap_err().line, 2);
        assert!(decode(b"\xff\xfea\0b").is_err() && streamed(b"\xff\xfea\0b").is_err());
        assert!(streamed(b"\xff\xfea\0\0\xd8").is_err());
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_never_panic_and_both_decoders_agree(bytes in proptest::collection::vec(any::<u8>(), 0..40)) {
            if let Ok(text) = decode(&bytes) {
                prop_assert_eq!(streamed(&bytes).unwrap(), text.as_bytes());
            }
        }
    }
}
