//! The [`Source`] trait, from which values are deserialized.
//!
//! All types are deserialized by the same `Reader`, so the code for each type is compiled only once. The
//! reader pulls untyped values from a source, such as the bytes of a body or a Python object.
use std::borrow::Cow;

use super::Error;
use super::token::{AGAIN, NEXT, NULL, SHARED, SOME, Token, Tokens};

/// The type that the deserializer expects next.
#[derive(Clone, Copy, Debug)]
pub enum Expected {
    /// Any value.
    Any,
    /// A Boolean.
    Truth,
    /// An integer.
    Whole {
        /// The width in bits.
        bits: u32,
        /// Whether the integer is signed.
        signed: bool,
    },
    /// A floating-point number.
    Float,
    /// A string.
    Text,
    /// A byte string.
    Bytes,
    /// The unit value.
    Nothing,
    /// A list.
    List,
    /// A tuple of the given length.
    Tuple(usize),
    /// A map.
    Map,
    /// A struct with these fields.
    Struct(&'static [&'static str]),
    /// An enum, given by its name and the names of its variants.
    Enum(&'static str, &'static [&'static str]),
}

/// A scalar, or the start of a container, as returned by a [`Source`].
#[derive(Clone, Debug)]
pub enum Item<'a> {
    /// The unit or null value.
    Nothing,
    /// A Boolean.
    Truth(bool),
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
    Text(Cow<'a, str>),
    /// A byte string.
    Bytes(Cow<'a, [u8]>),
    /// The start of a list with this many items, or of a struct whose fields follow in order.
    List(usize),
    /// The start of a map with this many entries. Keys and values alternate.
    Map(usize),
    /// An enum variant: its name, and whether it has content.
    Variant(Cow<'a, str>, bool),
    /// A value of a type that this interface cannot represent.
    Foreign,
}

/// The sharing status of the next value.
#[derive(Clone, Copy, Debug)]
pub enum Shared {
    /// The value is not shared.
    No,
    /// The first occurrence of the shared value with this number. Its content follows.
    First(usize),
    /// A back-reference to the shared value with this number.
    Again(usize),
}

/// A stream of untyped values, which the deserializer pulls one at a time.
pub trait Source<'a> {
    /// Returns `true` if types should use their human-readable representation (serde's `is_human_readable`).
    fn is_for_people(&self) -> bool;

    /// Reads the next scalar, or the start of the next container.
    fn next(&mut self, wanted: Expected) -> Result<Item<'a>, Error>;

    /// Reads an option, and returns `true` if it is `Some`. Its content is then the next value.
    fn is_there(&mut self) -> Result<bool, Error>;

    /// Announces that the next value is the content of the newtype struct `name`.
    fn wrapped(&mut self, _name: &'static str) -> Result<(), Error> {
        Ok(())
    }

    /// Returns the sharing status of the next value.
    fn shared(&mut self) -> Result<Shared, Error> {
        Ok(Shared::No)
    }

    /// Jumps back to the first occurrence of the shared value `number`, so that it is read next.
    fn revisit(&mut self, _number: usize) -> Result<(), Error> {
        Err(Error::damaged())
    }

    /// Returns to the position before the last [`revisit`](Self::revisit).
    fn resume(&mut self) {}

    /// Announces that the next value is a map key.
    fn key(&mut self) -> Result<(), Error>;

    /// Announces that the next value is a map value.
    fn value(&mut self) {}

    /// Ends the current map if `map` is set, and the current list otherwise.
    fn end(&mut self, map: bool);

    /// Starts reading the content of the variant `name`. By default, fails if the variant has no content
    /// (`holds` is `false`).
    fn enter(&mut self, name: &str, holds: bool) -> Result<(), Error> {
        if holds { Ok(()) } else { Err(Error::new(format_args!("'{name}' has no data"))) }
    }

    /// Ends the content of the current variant.
    fn leave(&mut self) {}

    /// Skips the content of the variant `name`, if it has any.
    fn pass_over(&mut self, name: &str, holds: bool) -> Result<(), Error>;

    /// Skips the next value.
    fn skip(&mut self) -> Result<(), Error>;
}

/// A function `(mark, number) -> number` that replaces the integer inside a marked type, such as a node ID.
/// `mark` is the index of the type in the list of marked types that the writer was given.
pub type Renaming<'n> = dyn Fn(u8, u64) -> u64 + 'n;

/// A [`Source`] that reads a serialized body.
#[allow(missing_debug_implementations)]
pub struct Body<'a, 'n> {
    tokens: Tokens<'a, 'n>,
    /// The stack of open maps. An entry is `Some((shape, next field))` for a struct that is read by name.
    open: Vec<Option<(usize, usize)>>,
    /// The field name to return as the next value.
    field: Option<&'a str>,
    /// The positions to return to after revisiting shared values.
    return_positions: Vec<(&'a [u8], usize)>,
    /// The function that replaces the integers inside marked types; see `Renaming`.
    rename: Option<&'n Renaming<'n>>,
    /// `true` until a value is skipped, which happens for a field that the deserialized type does not have.
    known: bool,
}

impl<'a, 'n> Body<'a, 'n> {
    /// Creates a source that reads `tokens`.
    pub fn new(tokens: Tokens<'a, 'n>) -> Self {
        Self {
            tokens,
            open: Vec::new(),
            field: None,
            return_positions: Vec::new(),
            rename: None,
            known: true,
        }
    }

    /// Replaces the integer inside each value of a marked type, such as a node ID, with
    /// `rename(mark, number)` while reading.
    pub fn renamed(self, rename: &'n Renaming<'n>) -> Self {
        Self { rename: Some(rename), ..self }
    }

    /// Returns `true` if no value has been skipped, so the deserialized type recognized every field.
    pub fn is_known(&self) -> bool {
        self.known
    }

    /// Returns `true` if the whole body has been read.
    pub fn is_at_end(&self) -> bool {
        self.tokens.is_at_end()
    }

    fn variant(&self, number: usize, holds: bool) -> Item<'a> {
        Item::Variant(Cow::Borrowed(self.tokens.names.names[number]), holds)
    }
}

impl<'a> Source<'a> for Body<'a, '_> {
    fn is_for_people(&self) -> bool {
        false
    }

    fn next(&mut self, wanted: Expected) -> Result<Item<'a>, Error> {
        if let Some(name) = self.field.take() {
            return Ok(Item::Text(Cow::Borrowed(name)));
        }
        Ok(match self.tokens.token()? {
            Token::Null => Item::Nothing,
            Token::Bool(it) => Item::Truth(it),
            Token::Whole(it) => Item::Whole(it),
            Token::Negative(it) => Item::Negative(it),
            Token::Large(it) => Item::Large(it),
            Token::Low(it) => Item::Low(it),
            Token::Float(it) => Item::Float(it),
            Token::Text(it) => Item::Text(Cow::Borrowed(it)),
            Token::Bytes(it) => Item::Bytes(Cow::Borrowed(it)),
            Token::List(length) | Token::Tuple(length) => Item::List(length),
            Token::Map(length) => {
                self.open.push(None);
                Item::Map(length)
            }
            Token::Struct(number, shape) => match wanted {
                // An unchanged struct is read field by field without names, which makes loading 4 to 14 % faster.
                Expected::Struct(fields) if shape.fields == fields => Item::List(fields.len()),
                _ => {
                    self.open.push(Some((number, 0)));
                    Item::Map(shape.fields.len())
                }
            },
            Token::Variant(number) => self.variant(number, true),
            Token::BareVariant(number) => self.variant(number, false),
            Token::Some => return self.next(wanted),
            Token::Shared(_) => return self.next(wanted),
            Token::Marked(mark) => match (self.rename, self.tokens.token()?) {
                (Some(rename), Token::Whole(number)) => Item::Whole(rename(mark, number)),
                _ => return Err(Error::damaged()),
            },
            Token::Absent | Token::Again(_) => return Err(Error::damaged()),
        })
    }

    fn shared(&mut self) -> Result<Shared, Error> {
        if !matches!(self.tokens.peek(), Some(SHARED | AGAIN | NEXT)) {
            return Ok(Shared::No);
        }
        match self.tokens.token()? {
            Token::Shared(number) => Ok(Shared::First(number)),
            Token::Again(number) => Ok(Shared::Again(number)),
            _ => Err(Error::damaged()),
        }
    }

    fn revisit(&mut self, number: usize) -> Result<(), Error> {
        let rest = self.tokens.revisit(number)?;
        self.return_positions.push(rest);
        Ok(())
    }

    fn resume(&mut self) {
        if let Some(rest) = self.return_positions.pop() {
            self.tokens.resume(rest);
        }
    }

    fn is_there(&mut self) -> Result<bool, Error> {
        let first = self.tokens.peek();
        if matches!(first, Some(NULL | SOME)) {
            self.tokens.byte()?;
        }
        Ok(first != Some(NULL))
    }

    fn key(&mut self) -> Result<(), Error> {
        if let Some(Some((shape, at))) = self.open.last_mut() {
            let name = self.tokens.names.shapes[*shape].fields.get(*at).ok_or_else(Error::damaged)?;
            *at += 1;
            self.field = Some(name);
        }
        Ok(())
    }

    fn end(&mut self, map: bool) {
        if map {
            self.open.pop();
        }
    }

    fn pass_over(&mut self, _: &str, holds: bool) -> Result<(), Error> {
        if holds { self.tokens.skip() } else { Ok(()) }
    }

    fn skip(&mut self) -> Result<(), Error> {
        self.known = false;
        match self.field.take() {
            Some(_) => Ok(()),
            None => self.tokens.skip(),
        }
    }
}
