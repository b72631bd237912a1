//! What values are read from.
//!
//! All types are read by one `Reader`, compiled once for each; behind it stands a source, which
//! knows nothing of types: the bytes of a body, or values of another language.
use std::borrow::Cow;

use super::Error;
use super::token::{AGAIN, NEXT, NULL, SHARED, SOME, Token, Tokens};

/// What a type asks for next.
#[derive(Clone, Copy, Debug)]
pub enum Wanted {
    /// Whatever is there.
    Any,
    /// A truth value.
    Truth,
    /// A whole number of so many bits.
    Whole {
        /// Its size.
        bits: u32,
        /// Whether it may be below 0.
        signed: bool,
    },
    /// A number.
    Float,
    /// Text.
    Text,
    /// Bytes.
    Bytes,
    /// Nothing.
    Nothing,
    /// A list.
    List,
    /// So many values.
    Tuple(usize),
    /// Keys and values.
    Map,
    /// A struct with these fields.
    Struct(&'static [&'static str]),
    /// One of these variants of an enum, which has this name.
    Enum(&'static str, &'static [&'static str]),
}

/// What a source gives: a value, or the beginning of one.
#[derive(Clone, Debug)]
pub enum Given<'a> {
    /// Nothing.
    Nothing,
    /// A truth value.
    Truth(bool),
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
    Text(Cow<'a, str>),
    /// Bytes.
    Bytes(Cow<'a, [u8]>),
    /// So many values follow; also the fields of a struct in their order.
    List(usize),
    /// So many keys and values follow in turn.
    Map(usize),
    /// A variant. Whether it holds something.
    Variant(Cow<'a, str>, bool),
    /// Something of which only its source knows anything.
    Foreign,
}

/// What is known of a value that may be shared.
#[derive(Clone, Copy, Debug)]
pub enum Shared {
    /// It is not.
    No,
    /// It is the shared value of this number, and comes next.
    First(usize),
    /// It is the shared value of this number, and was there before.
    Again(usize),
}

/// Values, one after the other as types ask for them.
pub trait Source<'a> {
    /// Whether types show themselves to people: in few words, and with names.
    fn is_for_people(&self) -> bool;

    /// The next value, or its beginning.
    fn next(&mut self, wanted: Wanted) -> Result<Given<'a>, Error>;

    /// Whether an optional value is there. If so, it comes next.
    fn is_there(&mut self) -> Result<bool, Error>;

    /// The next value is what a type of this name wraps.
    fn wrapped(&mut self, _name: &'static str) -> Result<(), Error> {
        Ok(())
    }

    /// The next value may be shared by others.
    fn shared(&mut self) -> Result<Shared, Error> {
        Ok(Shared::No)
    }

    /// The shared value of this number comes next, once more.
    fn revisit(&mut self, _number: usize) -> Result<(), Error> {
        Err(Error::damaged())
    }

    /// The shared value has been read once more.
    fn resume(&mut self) {}

    /// The next value is a key.
    fn key(&mut self) -> Result<(), Error>;

    /// The next value is what belongs to the key.
    fn value(&mut self) {}

    /// All of a list, or of a map, has been read.
    fn end(&mut self, map: bool);

    /// What a variant of this name holds comes next, if it holds something.
    fn enter(&mut self, name: &str, holds: bool) -> Result<(), Error> {
        if holds { Ok(()) } else { Err(Error::new(format_args!("'{name}' holds nothing"))) }
    }

    /// What the variant holds has been read.
    fn leave(&mut self) {}

    /// What a variant holds, if anything, is not asked for.
    fn pass_over(&mut self, name: &str, holds: bool) -> Result<(), Error>;

    /// The next value is not asked for.
    fn skip(&mut self) -> Result<(), Error>;
}

/// Of a mark and a number, another number.
pub type Renaming<'n> = dyn Fn(u8, u64) -> u64 + 'n;

/// The values of a body.
#[allow(missing_debug_implementations)]
pub struct Body<'a, 'n> {
    tokens: Tokens<'a, 'n>,
    /// The maps and structs whose keys are being read: the shape and the next field of a struct.
    open: Vec<Option<(usize, usize)>>,
    /// The name of a field that is read next.
    field: Option<&'a str>,
    /// What comes after the shared values that are read once more.
    left: Vec<(&'a [u8], usize)>,
    /// Other numbers for values of marked types.
    rename: Option<&'n Renaming<'n>>,
    /// Whether nothing was passed over.
    known: bool,
}

impl<'a, 'n> Body<'a, 'n> {
    /// The values that these tokens spell.
    pub fn new(tokens: Tokens<'a, 'n>) -> Self {
        Self { tokens, open: Vec::new(), field: None, left: Vec::new(), rename: None, known: true }
    }

    /// Puts `rename(mark, number)` in place of each number of a marked type.
    pub fn renamed(self, rename: &'n Renaming<'n>) -> Self {
        Self { rename: Some(rename), ..self }
    }

    /// Whether whoever has read knew everything that was there.
    pub fn is_known(&self) -> bool {
        self.known
    }

    /// Whether all was read.
    pub fn is_at_end(&self) -> bool {
        self.tokens.is_at_end()
    }

    fn variant(&self, number: usize, holds: bool) -> Given<'a> {
        Given::Variant(Cow::Borrowed(self.tokens.names.names[number]), holds)
    }
}

impl<'a> Source<'a> for Body<'a, '_> {
    fn is_for_people(&self) -> bool {
        false
    }

    fn next(&mut self, wanted: Wanted) -> Result<Given<'a>, Error> {
        if let Some(name) = self.field.take() {
            return Ok(Given::Text(Cow::Borrowed(name)));
        }
        Ok(match self.tokens.token()? {
            Token::Null => Given::Nothing,
            Token::Bool(it) => Given::Truth(it),
            Token::Whole(it) => Given::Whole(it),
            Token::Negative(it) => Given::Negative(it),
            Token::Large(it) => Given::Large(it),
            Token::Low(it) => Given::Low(it),
            Token::Float(it) => Given::Float(it),
            Token::Text(it) => Given::Text(Cow::Borrowed(it)),
            Token::Bytes(it) => Given::Bytes(Cow::Borrowed(it)),
            Token::List(length) | Token::Tuple(length) => Given::List(length),
            Token::Map(length) => {
                self.open.push(None);
                Given::Map(length)
            }
            Token::Struct(number, shape) => match wanted {
                // An unchanged struct is read field by field without names, which makes loading 4 to 14 % faster.
                Wanted::Struct(fields) if shape.fields == fields => Given::List(fields.len()),
                _ => {
                    self.open.push(Some((number, 0)));
                    Given::Map(shape.fields.len())
                }
            },
            Token::Variant(number) => self.variant(number, true),
            Token::BareVariant(number) => self.variant(number, false),
            Token::Some => return self.next(wanted),
            Token::Shared(_) => return self.next(wanted),
            Token::Marked(mark) => match (self.rename, self.tokens.token()?) {
                (Some(rename), Token::Whole(number)) => Given::Whole(rename(mark, number)),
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
        self.left.push(rest);
        Ok(())
    }

    fn resume(&mut self) {
        if let Some(rest) = self.left.pop() {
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
