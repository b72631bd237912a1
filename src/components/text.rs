//! Text as people save it: the one way in for every format that is text.
//!
//! Files come as UTF-8, with or without a byte-order mark, or as UTF-16, as some editors and spreadsheets write it.
//! [`decode`] reads a whole text, [`Utf8Reader`] a stream; both give UTF-8 without the mark. What is in no such
//! encoding is refused rather than guessed: a letter of a legacy code page may be many letters.
use std::borrow::Cow;
use std::io::{self, Read};

use thiserror::Error;

/// Bytes that are no text.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("line {line}: this is neither UTF-8 nor UTF-16 ({problem}): save the file as UTF-8")]
pub struct NotText {
    /// Which line, from 1.
    pub line: usize,
    /// What was found there.
    pub problem: String,
}

/// How a text is encoded.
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
    /// What begins with these bytes, and how many of them are its mark. Without a mark, UTF-16 is known by the
    /// empty halves of its first two characters.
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

/// The text of a whole file, without a byte-order mark. UTF-8 is not copied.
///
/// # Errors
/// [`NotText`], where the bytes are neither UTF-8 nor UTF-16.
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
        _ => Err(fault(&text, "half a character at the end".to_owned())),
    }
}

/// A stream of text as UTF-8, without a byte-order mark. UTF-8 itself passes as it is, unchecked.
#[derive(Debug)]
pub struct Utf8Reader<R> {
    source: R,
    /// Set where the source is UTF-16.
    order: Option<Order>,
    /// Read from the source, and not yet decoded.
    raw: Vec<u8>,
    /// Decoded (or bare), and not yet handed out from `at` on.
    ready: Vec<u8>,
    at: usize,
}

const CHUNK: usize = 1 << 16;

impl<R: Read> Utf8Reader<R> {
    /// Looks at the first bytes of `source`.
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

    /// Decodes some more UTF-16; nothing is ready afterwards only at the end.
    fn refill(&mut self, order: Order) -> io::Result<()> {
        let broken =
            || io::Error::new(io::ErrorKind::InvalidData, "this is no UTF-16: save the file as UTF-8");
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
            used -= 2; // the other half of this character comes with the next chunk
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
        let text = "id;größe\n1;\u{1f600}\n".repeat(9_000); // more than a chunk, with pairs across its border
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
    fn short_texts_are_themselves() {
        for text in ["", "a", "ab", "abc", "\0", "a\0", "é"] {
            assert_eq!(decode(text.as_bytes()).unwrap(), text);
            assert_eq!(streamed(text.as_bytes()).unwrap(), text.as_bytes());
        }
    }

    #[test]
    fn what_is_no_text_is_refused_by_line() {
        let error = decode(b"one\ntwo\ncaf\xe9 au lait").unwrap_err();
        assert_eq!(error, NotText { line: 3, problem: "byte 0xe9".to_owned() });
        assert_eq!(decode(b"\xff\xfea\0\n\0\0\xd8b\0").unwrap_err().line, 2);
        assert!(decode(b"\xff\xfea\0b").is_err() && streamed(b"\xff\xfea\0b").is_err());
        assert!(streamed(b"\xff\xfea\0\0\xd8").is_err());
    }

    proptest! {
        #[test]
        fn no_bytes_make_it_panic_and_both_ways_agree(bytes in proptest::collection::vec(any::<u8>(), 0..40)) {
            if let Ok(text) = decode(&bytes) {
                prop_assert_eq!(streamed(&bytes).unwrap(), text.as_bytes());
            }
        }
    }
}
