//! How a body spells its values: the first byte says what comes, and often all of it.
//!
//! | first byte | then | what |
//! |---|---|---|
//! | `0x00..=0x7f` | | a whole number below 128 |
//! | `0x80..=0xbf` | a byte | a struct of so many a shape; its fields follow |
//! | `0xc0..=0xcf` | a byte | a variant of so many a name; what it holds follows |
//! | `0xe0..=0xef` | a byte | a variant that holds nothing |
//! | the constants below | | all else |
//!
//! Lengths and large numbers are written seven bits a byte, the lowest first.
use super::Error;
use super::names::{Known, Shape};

/// How many shapes of structs a body can name.
pub const MOST_SHAPES: usize = 1 << 14;
/// How many variants a body can name.
pub const MOST_NAMES: usize = 1 << 12;

pub const SHAPE: u8 = 0x80;
pub const VARIANT: u8 = 0xc0;
pub const BARE_VARIANT: u8 = 0xe0;

/// The shared value after the one that came last comes again, as in copies of a list.
pub const NEXT: u8 = 0xd0;

/// Nothing.
pub const NULL: u8 = 0xf0;
pub const FALSE: u8 = 0xf1;
pub const TRUE: u8 = 0xf2;
/// A whole number; its size follows.
pub const NUMBER: u8 = 0xf3;
/// A negative whole number; one less than its size follows.
pub const NEGATIVE: u8 = 0xf4;
/// Eight bytes, the lowest first.
pub const FLOAT: u8 = 0xf5;
/// A length, and so many bytes of UTF-8.
pub const TEXT: u8 = 0xf6;
/// A length, and so many bytes.
pub const BYTES: u8 = 0xf7;
/// A length, and so many values.
pub const LIST: u8 = 0xf8;
/// As a list; its length is part of its type.
pub const TUPLE: u8 = 0xf9;
/// A length, and so many keys and values in turn.
pub const MAP: u8 = 0xfa;
/// An optional value follows, which may be nothing itself.
pub const SOME: u8 = 0xfb;
/// A value of one of the types that a reader asked to be marked; which, and then the value. Never in a file.
pub const MARK: u8 = 0xfc;
/// In place of what was not wanted. Never in a file.
pub const ABSENT: u8 = 0xfd;
/// A value follows that may come again.
pub const SHARED: u8 = 0xfe;
/// The shared value of so many a number, counted from 0, comes again.
pub const AGAIN: u8 = 0xff;

/// What the first bytes of a value say.
#[derive(Clone, Copy, Debug)]
pub enum Token<'a, 'n> {
    /// Nothing.
    Null,
    /// A truth value.
    Bool(bool),
    /// A whole number.
    Whole(u64),
    /// A whole number below 0.
    Negative(i64),
    /// A whole number beyond 64 bits.
    Large(u128),
    /// A whole number below 0 and beyond 64 bits.
    Low(i128),
    /// A number.
    Float(f64),
    /// Text.
    Text(&'a str),
    /// Bytes.
    Bytes(&'a [u8]),
    /// So many values follow.
    List(usize),
    /// So many values follow, as the type has it.
    Tuple(usize),
    /// So many keys and values follow.
    Map(usize),
    /// The fields of this shape follow, which is of this number.
    Struct(usize, &'n Shape<'a>),
    /// A variant by the number of its name; what it holds follows.
    Variant(usize),
    /// A variant by the number of its name.
    BareVariant(usize),
    /// An optional value follows, which is there.
    Some,
    /// A value of a marked type follows: so many a one.
    Marked(u8),
    /// What was not wanted.
    Absent,
    /// The shared value of this number follows, and may come again.
    Shared(usize),
    /// The shared value of this number comes again.
    Again(usize),
}

/// The tokens of a body, one after the other.
#[derive(Debug)]
pub struct Tokens<'a, 'n> {
    rest: &'a [u8],
    /// What follows each shared value's token, in the order of their numbers.
    shared: Vec<&'a [u8]>,
    /// The number of the one that came last.
    last_shared: usize,
    /// The names that the body uses.
    pub names: &'n Known<'a>,
}

impl<'a, 'n> Tokens<'a, 'n> {
    /// The tokens of a body with these names.
    pub fn new(body: &'a [u8], names: &'n Known<'a>) -> Self {
        Self { rest: body, shared: Vec::new(), last_shared: 0, names }
    }

    /// Whether the body ends here.
    pub fn is_at_end(&self) -> bool {
        self.rest.is_empty()
    }

    /// The next byte, which stays.
    pub fn peek(&self) -> Option<u8> {
        self.rest.first().copied()
    }

    /// Whether the next value was not wanted, which is passed over.
    ///
    /// # Errors
    /// If there is none.
    pub fn pass_absent(&mut self) -> Result<bool, Error> {
        let absent = self.peek() == Some(ABSENT);
        if absent {
            self.byte()?;
        }
        Ok(absent)
    }

    /// The next byte.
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

    /// The number of values that follow, of which each takes a byte at least.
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

    /// The beginning of the next value.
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

    /// The number of the shared value that begins here, which may have been read before.
    fn shared(&mut self) -> usize {
        let left = self.rest.len();
        if self.shared.last().is_none_or(|it| it.len() > left) {
            self.shared.push(self.rest);
            return self.shared.len() - 1;
        }
        self.shared.partition_point(|it| it.len() > left)
    }

    /// Goes back to a shared value. What was to come next, for [`resume`](Self::resume).
    ///
    /// # Errors
    /// If there was none of this number.
    pub fn revisit(&mut self, number: usize) -> Result<(&'a [u8], usize), Error> {
        let start = self.shared.get(number).ok_or_else(Error::damaged)?;
        Ok((std::mem::replace(&mut self.rest, start), std::mem::replace(&mut self.last_shared, number)))
    }

    /// Goes on where [`revisit`](Self::revisit) was called.
    pub fn resume(&mut self, left: (&'a [u8], usize)) {
        (self.rest, self.last_shared) = left;
    }

    /// Passes over the next value.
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

/// Appends `number` as a varint: seven bits a byte, the lowest first.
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
