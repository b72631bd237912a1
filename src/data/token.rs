//! The binary encoding of a body. The first byte of a value gives its type, and often the whole value.
//!
//! | first byte | followed by | meaning |
//! |---|---|---|
//! | `0x00..=0x7f` | | an integer below 128 |
//! | `0x80..=0xbf` | one byte | a struct, by shape number; its fields follow |
//! | `0xc0..=0xcf` | one byte | a variant, by name number; its content follows |
//! | `0xe0..=0xef` | one byte | a unit variant, by name number |
//! | the constants below | | all other values |
//!
//! Lengths and larger integers are varints: seven bits per byte, least significant first.
use super::Error;
use super::names::{NameTable, Shape};

/// The maximum number of distinct struct shapes in a body.
pub const MAX_SHAPES: usize = 1 << 14;
/// The maximum number of distinct variant names in a body.
pub const MAX_NAMES: usize = 1 << 12;

pub const SHAPE: u8 = 0x80;
pub const VARIANT: u8 = 0xc0;
pub const BARE_VARIANT: u8 = 0xe0;

/// A one-byte back-reference to shared value `n + 1`, where `n` is the shared value that was last written or
/// referenced. This is common in copies of a list.
pub const NEXT: u8 = 0xd0;

/// The unit value or `None`.
pub const NULL: u8 = 0xf0;
pub const FALSE: u8 = 0xf1;
pub const TRUE: u8 = 0xf2;
/// A non-negative integer, followed by its value as a varint.
pub const NUMBER: u8 = 0xf3;
/// A negative integer `n`, followed by `-n - 1` as a varint.
pub const NEGATIVE: u8 = 0xf4;
/// An `f64`, followed by its eight bytes in little-endian order.
pub const FLOAT: u8 = 0xf5;
/// A string, followed by its length and its UTF-8 bytes.
pub const TEXT: u8 = 0xf6;
/// A byte string, followed by its length and its bytes.
pub const BYTES: u8 = 0xf7;
/// A list, followed by its length and its items.
pub const LIST: u8 = 0xf8;
/// A tuple, encoded like a list.
pub const TUPLE: u8 = 0xf9;
/// A map, followed by its length and by alternating keys and values.
pub const MAP: u8 = 0xfa;
/// `Some`, followed by its content. Written only if the content starts with `NULL` or `SOME`.
pub const SOME: u8 = 0xfb;
/// A value of a type that the caller asked to have marked, followed by the index of the type in the caller's
/// list and by the value. Never occurs in files.
pub const MARK: u8 = 0xfc;
/// A placeholder for a part that was not selected. Never occurs in files.
pub const ABSENT: u8 = 0xfd;
/// The first occurrence of a shared value, which follows.
pub const SHARED: u8 = 0xfe;
/// A back-reference, followed by the number of the shared value (counted from 0).
pub const AGAIN: u8 = 0xff;

/// A decoded scalar, or the header of a container.
#[derive(Clone, Copy, Debug)]
pub enum Token<'a, 'n> {
    /// The unit value or `None`.
    Null,
    /// A Boolean.
    Bool(bool),
    /// A non-negative integer.
    Whole(u64),
    /// A negative integer.
    Negative(i64),
    /// A non-negative integer that does not fit in 64 bits.
    Large(u128),
    /// A negative integer that does not fit in 64 bits.
    Low(i128),
    /// A floating-point number.
    Float(f64),
    /// A string.
    Text(&'a str),
    /// A byte string.
    Bytes(&'a [u8]),
    /// A list. This many items follow.
    List(usize),
    /// A tuple. This many items follow.
    Tuple(usize),
    /// A map. This many pairs of key and value follow.
    Map(usize),
    /// A struct, with the number of its shape and the shape. Its field values follow.
    Struct(usize, &'n Shape<'a>),
    /// A variant, given by the number of its name. Its content follows.
    Variant(usize),
    /// A unit variant, given by the number of its name.
    BareVariant(usize),
    /// `Some`. Its content follows.
    Some,
    /// A tag before a value of a type that the writer was asked to mark, with the index of the type in that
    /// list. The value follows.
    Marked(u8),
    /// A placeholder for a part that was not selected.
    Absent,
    /// The first occurrence of the shared value with this number. Its content follows.
    Shared(usize),
    /// A back-reference to the shared value with this number.
    Again(usize),
}

/// A cursor that decodes the tokens of a body.
#[derive(Debug)]
pub struct Tokens<'a, 'n> {
    rest: &'a [u8],
    /// The input from the start of each shared value on, indexed by the value's number.
    shared: Vec<&'a [u8]>,
    /// The number of the shared value that was last read or referenced.
    last_shared: usize,
    /// The name table of the body.
    pub names: &'n NameTable<'a>,
}

impl<'a, 'n> Tokens<'a, 'n> {
    /// Creates a cursor at the start of `body`, whose name table is `names`.
    pub fn new(body: &'a [u8], names: &'n NameTable<'a>) -> Self {
        Self { rest: body, shared: Vec::new(), last_shared: 0, names }
    }

    /// Returns `true` if the whole body has been consumed.
    pub fn is_at_end(&self) -> bool {
        self.rest.is_empty()
    }

    /// Returns the bytes that have not been consumed.
    pub(crate) fn rest(&self) -> &'a [u8] {
        self.rest
    }

    /// Returns the next byte without consuming it.
    pub fn peek(&self) -> Option<u8> {
        self.rest.first().copied()
    }

    /// Consumes the next token if it is the placeholder for an unselected part, and returns whether it was.
    ///
    /// # Errors
    /// Fails if the placeholder cannot be read.
    pub fn pass_absent(&mut self) -> Result<bool, Error> {
        let absent = self.peek() == Some(ABSENT);
        if absent {
            self.byte()?;
        }
        Ok(absent)
    }

    /// Consumes and returns the next byte.
    #[inline]
    pub fn byte(&mut self) -> Result<u8, Error> {
        let (byte, rest) = self.rest.split_first().ok_or_else(Error::damaged)?;
        self.rest = rest;
        Ok(*byte)
    }

    fn number(&mut self) -> Result<u128, Error> {
        let mut small = 0_u64;
        for shift in (0..63).step_by(7) {
            let byte = self.byte()?;
            small |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(small.into());
            }
        }
        let mut number = u128::from(small);
        for shift in (63..128).step_by(7) {
            let byte = self.byte()?;
            let bits = u128::from(byte & 0x7f);
            if (bits << shift) >> shift != bits {
                return Err(Error::damaged());
            }
            number |= bits << shift;
            if byte < 0x80 {
                return Ok(number);
            }
        }
        Err(Error::damaged())
    }

    /// Reads a length. Every item takes at least one byte, so a length beyond the remaining input is an
    /// error.
    fn length(&mut self) -> Result<usize, Error> {
        let length = self.number()?;
        if length <= self.rest.len() as u128 { Ok(length as usize) } else { Err(Error::damaged()) }
    }

    fn bytes(&mut self) -> Result<&'a [u8], Error> {
        let length = self.length()?;
        let (bytes, rest) = self.rest.split_at(length);
        self.rest = rest;
        Ok(bytes)
    }

    /// Decodes the next token.
    pub fn token(&mut self) -> Result<Token<'a, 'n>, Error> {
        let names = self.names;
        let variant =
            |number: usize| (number < names.names.len()).then_some(number).ok_or_else(Error::damaged);
        Ok(match self.byte()? {
            small @ 0..SHAPE => Token::Whole(small.into()),
            high @ SHAPE..VARIANT => {
                let number = usize::from(high - SHAPE) << 8 | usize::from(self.byte()?);
                Token::Struct(number, names.shapes.get(number).ok_or_else(Error::damaged)?)
            }
            high @ VARIANT..NEXT => {
                Token::Variant(variant(usize::from(high - VARIANT) << 8 | usize::from(self.byte()?))?)
            }
            high @ BARE_VARIANT..NULL => Token::BareVariant(variant(
                usize::from(high - BARE_VARIANT) << 8 | usize::from(self.byte()?),
            )?),
            NULL => Token::Null,
            FALSE => Token::Bool(false),
            TRUE => Token::Bool(true),
            NUMBER => {
                let it = self.number()?;
                u64::try_from(it).map_or(Token::Large(it), Token::Whole)
            }
            NEGATIVE => {
                let it = !i128::try_from(self.number()?).map_err(|_| Error::damaged())?;
                i64::try_from(it).map_or(Token::Low(it), Token::Negative)
            }
            FLOAT => {
                let (bits, rest) = self.rest.split_first_chunk().ok_or_else(Error::damaged)?;
                self.rest = rest;
                Token::Float(f64::from_le_bytes(*bits))
            }
            TEXT => Token::Text(std::str::from_utf8(self.bytes()?).map_err(|_| Error::damaged())?),
            BYTES => Token::Bytes(self.bytes()?),
            LIST => Token::List(self.length()?),
            TUPLE => Token::Tuple(self.length()?),
            MAP => Token::Map(self.length()?),
            SOME => Token::Some,
            MARK => Token::Marked(self.byte()?),
            ABSENT => Token::Absent,
            SHARED => {
                self.last_shared = self.shared();
                Token::Shared(self.last_shared)
            }
            AGAIN => {
                self.last_shared = usize::try_from(self.number()?).map_err(|_| Error::damaged())?;
                Token::Again(self.last_shared)
            }
            NEXT => {
                self.last_shared = self.last_shared.saturating_add(1);
                Token::Again(self.last_shared)
            }
            _ => return Err(Error::damaged()),
        })
    }

    /// Returns the number of the shared value that starts here, and registers it if it has not been visited
    /// before.
    fn shared(&mut self) -> usize {
        let left = self.rest.len();
        if self.shared.last().is_none_or(|it| it.len() > left) {
            self.shared.push(self.rest);
            return self.shared.len() - 1;
        }
        self.shared.partition_point(|it| it.len() > left)
    }

    /// Jumps back to the shared value `number`. Returns the current position, to pass to
    /// [`resume`](Self::resume).
    ///
    /// # Errors
    /// Fails if no shared value has this number.
    pub fn revisit(&mut self, number: usize) -> Result<(&'a [u8], usize), Error> {
        let start = self.shared.get(number).ok_or_else(Error::damaged)?;
        Ok((std::mem::replace(&mut self.rest, start), std::mem::replace(&mut self.last_shared, number)))
    }

    /// Continues from a position that [`revisit`](Self::revisit) returned.
    pub fn resume(&mut self, left: (&'a [u8], usize)) {
        (self.rest, self.last_shared) = left;
    }

    /// Skips the next value, including all of its content.
    pub fn skip(&mut self) -> Result<(), Error> {
        let mut left = 1_usize;
        while left > 0 {
            left -= 1;
            left += match self.token()? {
                Token::List(length) | Token::Tuple(length) => length,
                Token::Map(length) => 2 * length,
                Token::Struct(_, shape) => shape.fields.len(),
                Token::Variant(_) | Token::Some | Token::Marked(_) | Token::Shared(_) => 1,
                _ => 0,
            };
        }
        Ok(())
    }
}

/// Appends `number` as a varint: seven bits per byte, least significant first.
#[inline]
pub fn put_number(to: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        to.push(number as u8 | 0x80);
        number >>= 7;
    }
    to.push(number as u8);
}

/// Appends a number of up to 128 bits, in the same form as [`put_number`].
pub fn put_large_number(to: &mut Vec<u8>, mut number: u128) {
    while number > u64::MAX.into() {
        to.push(number as u8 | 0x80);
        number >>= 7;
    }
    put_number(to, number as u64);
}
