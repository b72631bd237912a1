//! JSON out of text.
use std::fmt;
use std::sync::Arc;

use super::{DEEPEST, Json, Real};

/// Bytes that are no value: where that was noticed, and what would be right there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Damaged {
    /// How many bytes before that could be read.
    pub at: usize,
    /// What should have come.
    pub expected: &'static str,
}

impl fmt::Display for Damaged {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected {} after {} bytes", self.expected, self.at)
    }
}
impl std::error::Error for Damaged {}

impl Json {
    /// The value that a text stands for.
    ///
    /// # Errors
    /// [`Damaged`].
    pub fn from_text(mut text: &[u8]) -> Result<Self, Damaged> {
        let all = text.len();
        let value = Self::read_text(&mut text)?;
        match text.iter().all(u8::is_ascii_whitespace) {
            true => Ok(value),
            false => Err(Damaged { at: all - text.len(), expected: "nothing more" }),
        }
    }

    /// Takes a value off the front of a text.
    ///
    /// # Errors
    /// [`Damaged`]; its place counts from where the value begins.
    pub fn read_text(text: &mut &[u8]) -> Result<Self, Damaged> {
        let mut reader = Reader { text, at: 0, depth: 0 };
        let value = reader.value()?;
        *text = &text[reader.at..];
        Ok(value)
    }
}

/// Goes through a text.
struct Reader<'a> {
    text: &'a [u8],
    at: usize,
    depth: u32,
}

impl<'a> Reader<'a> {
    fn expected(&self, expected: &'static str) -> Damaged {
        Damaged { at: self.at, expected }
    }

    /// The next byte that is no space.
    fn peek(&mut self) -> Option<u8> {
        while let Some(byte) = self.text.get(self.at) {
            if !matches!(byte, b' ' | b'\t' | b'\n' | b'\r') {
                return Some(*byte);
            }
            self.at += 1;
        }
        None
    }

    fn take(&mut self, byte: u8, expected: &'static str) -> Result<(), Damaged> {
        if self.peek() != Some(byte) {
            return Err(self.expected(expected));
        }
        self.at += 1;
        Ok(())
    }

    fn value(&mut self) -> Result<Json, Damaged> {
        match self.peek() {
            Some(b'{') => self.deeper(Self::map),
            Some(b'[') => self.deeper(Self::list),
            Some(b'"') => self.string().map(Json::Text),
            Some(b'-' | b'0'..=b'9') => self.number(),
            _ => {
                let words = [("null", Json::Null), ("true", true.into()), ("false", false.into())];
                let rest = &self.text[self.at..];
                let found = words.into_iter().find(|(word, _)| rest.starts_with(word.as_bytes()));
                let (word, value) = found.ok_or_else(|| self.expected("a value"))?;
                self.at += word.len();
                Ok(value)
            }
        }
    }

    fn deeper(&mut self, read: impl FnOnce(&mut Self) -> Result<Json, Damaged>) -> Result<Json, Damaged> {
        if self.depth == DEEPEST {
            return Err(self.expected("values nested less deeply"));
        }
        self.depth += 1;
        self.at += 1;
        let value = read(self)?;
        self.depth -= 1;
        Ok(value)
    }

    fn list(&mut self) -> Result<Json, Damaged> {
        let mut items = Vec::new();
        if self.peek() == Some(b']') {
            self.at += 1;
            return Ok(Json::List(items.into()));
        }
        loop {
            items.push(self.value()?);
            if self.peek() == Some(b']') {
                self.at += 1;
                return Ok(Json::List(items.into()));
            }
            self.take(b',', "',' or ']'")?;
        }
    }

    fn map(&mut self) -> Result<Json, Damaged> {
        let mut entries = Vec::new();
        if self.peek() == Some(b'}') {
            self.at += 1;
            return Ok(Json::Map(entries.into()));
        }
        loop {
            if self.peek() != Some(b'"') {
                return Err(self.expected("a name in quotes"));
            }
            let name = self.string()?;
            self.take(b':', "':'")?;
            entries.push((name, self.value()?));
            if self.peek() == Some(b'}') {
                self.at += 1;
                return Ok(Json::Map(entries.into()));
            }
            self.take(b',', "',' or '}'")?;
        }
    }

    /// A whole number of few digits, as most are.
    fn small(&mut self) -> Option<Json> {
        let rest = &self.text[self.at..];
        let sign = usize::from(rest[0] == b'-');
        let count = rest[sign..].iter().take_while(|it| it.is_ascii_digit()).count();
        let (digits, end) = (&rest[sign..sign + count], rest.get(sign + count));
        let leading = count > 1 && digits[0] == b'0';
        if !(1..=18).contains(&count) || leading || matches!(end, Some(b'.' | b'e' | b'E')) {
            return None;
        }
        self.at += sign + count;
        let size = digits.iter().fold(0, |sum, it| 10 * sum + i64::from(it - b'0'));
        Some(Json::Int(if sign > 0 { -size } else { size }))
    }

    fn number(&mut self) -> Result<Json, Damaged> {
        if let Some(small) = self.small() {
            return Ok(small);
        }
        let start = self.at;
        let digits = |it: &mut Self| {
            let from = it.at;
            while it.text.get(it.at).is_some_and(u8::is_ascii_digit) {
                it.at += 1;
            }
            if it.at > from { Ok(it.at - from) } else { Err(it.expected("a digit")) }
        };
        self.at += usize::from(self.text[self.at] == b'-');
        let leading = self.text.get(self.at) == Some(&b'0');
        if digits(self)? > 1 && leading {
            return Err(Damaged { at: start, expected: "a number without leading zeros" });
        }
        let mut whole = true;
        if self.text.get(self.at) == Some(&b'.') {
            (whole, self.at) = (false, self.at + 1);
            digits(self)?;
        }
        if matches!(self.text.get(self.at), Some(b'e' | b'E')) {
            (whole, self.at) = (false, self.at + 1);
            self.at += usize::from(matches!(self.text.get(self.at), Some(b'+' | b'-')));
            digits(self)?;
        }
        let text = std::str::from_utf8(&self.text[start..self.at]).unwrap_or_default();
        let int = if whole { text.parse().ok().map(Json::Int) } else { None };
        let float = || text.parse().ok().and_then(Real::new).map(Json::Float);
        int.or_else(float).ok_or(Damaged { at: start, expected: "a number of 64 bits" })
    }

    fn string(&mut self) -> Result<Arc<str>, Damaged> {
        self.at += 1;
        let start = self.at;
        let plain = |byte: &u8| !matches!(byte, b'"' | b'\\' | ..32);
        while self.text.get(self.at).is_some_and(plain) {
            self.at += 1;
        }
        let checked = |it: &Self, bytes: &'a [u8]| {
            let at = |error: std::str::Utf8Error| it.at + error.valid_up_to() - bytes.len();
            std::str::from_utf8(bytes).map_err(|error| Damaged { at: at(error), expected: "UTF-8" })
        };
        let first = checked(self, &self.text[start..self.at])?;
        if self.text.get(self.at) == Some(&b'"') {
            self.at += 1;
            return Ok(first.into());
        }
        let mut text = first.to_owned();
        loop {
            match self.text.get(self.at) {
                Some(b'"') => {
                    self.at += 1;
                    return Ok(text.into());
                }
                Some(b'\\') => text.push(self.escape()?),
                Some(32..) => {
                    let from = self.at;
                    while self.text.get(self.at).is_some_and(plain) {
                        self.at += 1;
                    }
                    text.push_str(checked(self, &self.text[from..self.at])?);
                }
                _ => return Err(self.expected("the end of a text")),
            }
        }
    }

    fn escape(&mut self) -> Result<char, Damaged> {
        self.at += 2;
        Ok(match self.text.get(self.at - 1) {
            Some(b'n') => '\n',
            Some(b't') => '\t',
            Some(b'r') => '\r',
            Some(b'b') => '\u{8}',
            Some(b'f') => '\u{c}',
            Some(&it @ (b'"' | b'\\' | b'/')) => char::from(it),
            Some(b'u') => {
                let unit = self.hex()?;
                let low = (0xD800..0xDC00).contains(&unit) && self.text[self.at..].starts_with(b"\\u");
                let mut code = unit;
                if low {
                    self.at += 2;
                    let low = self.hex()?.checked_sub(0xDC00).filter(|it| *it < 0x400);
                    code = low.map_or(unit, |low| 0x1_0000 + ((unit - 0xD800) << 10) + low);
                }
                char::from_u32(code).ok_or_else(|| self.expected("a character"))?
            }
            _ => return Err(self.expected("an escape that there is")),
        })
    }

    fn hex(&mut self) -> Result<u32, Damaged> {
        let digits = self.text.get(self.at..self.at + 4).and_then(|it| std::str::from_utf8(it).ok());
        let unit = digits.filter(|it| it.bytes().all(|it| it.is_ascii_hexdigit()));
        let unit = unit.and_then(|it| u32::from_str_radix(it, 16).ok());
        self.at += 4;
        unit.ok_or_else(|| Damaged { at: self.at - 4, expected: "four hexadecimal digits" })
    }
}
