//! The names that a body uses: of variants, and of the fields of structs.
use std::cell::Cell;
use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use indexmap::IndexSet;
use rustc_hash::FxBuildHasher;

use super::Error;
use super::token::{MOST_NAMES, MOST_SHAPES, put_number};

/// The names of a struct's fields, in order.
pub type Fields = &'static [&'static str];

/// The same fields, for as long as the program runs: whoever writes a struct looks at them without looking for them.
/// There are no more than the program has types.
fn lasting(fields: &[&'static str]) -> Fields {
    static KNOWN: Mutex<BTreeSet<Fields>> = Mutex::new(BTreeSet::new());
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(fields) = known.get(fields) {
        return fields;
    }
    let fields: Fields = fields.to_vec().leak();
    known.insert(fields);
    fields
}

/// Names in the order in which they are first used, while bodies are written.
#[derive(Debug, Default)]
pub struct Used {
    known: Known<'static>,
    names: IndexSet<&'static str, FxBuildHasher>,
    shapes: IndexSet<Fields, FxBuildHasher>,
    recent_names: Recent,
    recent_shapes: Recent,
}

/// What was looked up before: most values are of few types. Takes no room before the first.
#[derive(Debug, Default)]
struct Recent(Option<Box<[Seen; 1 << SLOT_BITS]>>);

/// Where a name lies in memory, and how long it is; or, of a struct, how many fields it has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Key(u64);

impl Key {
    /// No two places in one program differ in the bits that the length takes.
    #[inline]
    pub fn new(name: &'static str, length: usize) -> Self {
        Self(name.as_ptr().addr() as u64 ^ (length as u64) << 48)
    }
}

/// The number of a name; or that of a shape, and its fields.
#[derive(Clone, Copy, Debug, Default)]
struct Seen {
    key: Key,
    number: u16,
    /// Of a shape: the number of the variant whose fields these are.
    variant: u16,
    fields: Fields,
    /// Whether every struct with this key has them.
    is_fixed: bool,
}

const SLOT_BITS: u32 = 10;

impl Recent {
    #[inline]
    fn slot(key: Key) -> usize {
        (key.0.wrapping_mul(0x9E37_79B9_7F4A_7C15) >> (64 - SLOT_BITS)) as usize
    }

    #[inline]
    fn find(&self, key: Key) -> Option<&Seen> {
        self.0.as_ref().map(|it| &it[Self::slot(key)]).filter(|it| it.key == key)
    }

    fn keep(&mut self, seen: Seen) {
        self.0.get_or_insert_with(|| Box::new([Seen::default(); 1 << SLOT_BITS]))[Self::slot(seen.key)] =
            seen;
    }
}

impl Used {
    /// The names so far, as a reader knows them.
    pub fn known(&self) -> &Known<'static> {
        &self.known
    }

    /// The number of a variant's name, if that was asked for of late: text that lies at the same place and is as long is the same.
    #[inline(always)]
    pub fn recent_name(&self, name: &'static str) -> Option<u16> {
        self.recent_names.find(Key::new(name, name.len())).map(|it| it.number)
    }

    /// The number of a variant's name.
    pub fn name(&mut self, name: &'static str) -> Result<u16, Error> {
        if let Some(number) = self.recent_name(name) {
            return Ok(number);
        }
        let (number, new) = self.names.insert_full(name);
        if number >= MOST_NAMES {
            return Err(Error::new(format!("more than {MOST_NAMES} kinds of variants")));
        }
        if new {
            self.known.names.push(name);
        }
        self.recent_names.keep(Seen {
            key: Key::new(name, name.len()),
            number: number as u16,
            ..Seen::default()
        });
        Ok(number as u16)
    }

    /// The variant and the shape that every such struct has, if there was one of late.
    #[inline(always)]
    pub fn fixed(&self, key: Key) -> Option<(u16, u16)> {
        self.recent_shapes.find(key).filter(|it| it.is_fixed).map(|it| (it.variant, it.number))
    }

    /// The number of the shape with these fields, which such a struct has. `fixed`: every such struct has, and is the variant
    /// of this number if it is one.
    pub fn shape(&mut self, key: Key, fields: &[&'static str], fixed: Option<u16>) -> Result<u16, Error> {
        if let Some(last) = self.recent_shapes.find(key).filter(|it| it.is_fixed || it.fields == fields) {
            return Ok(last.number);
        }
        let (number, new) = match self.shapes.get_index_of(fields) {
            Some(number) => (number, false),
            None => self.shapes.insert_full(lasting(fields)),
        };
        if number >= MOST_SHAPES {
            return Err(Error::new(format!("more than {MOST_SHAPES} kinds of structs")));
        }
        if new {
            self.known.shapes.push(Shape { fields: fields.to_vec(), same: Cell::new(0) });
        }
        let (variant, is_fixed) = (fixed.unwrap_or_default(), fixed.is_some());
        self.recent_shapes.keep(Seen {
            key,
            number: number as u16,
            variant,
            fields: self.shapes[number],
            is_fixed,
        });
        Ok(number as u16)
    }

    /// Puts all names in front of a body.
    pub fn write(&self, to: &mut Vec<u8>) {
        let text = |to: &mut Vec<u8>, name: &str| {
            put_number(to, name.len() as u128);
            to.extend_from_slice(name.as_bytes());
        };
        put_number(to, self.known.names.len() as u128);
        self.known.names.iter().for_each(|name| text(to, name));
        put_number(to, self.known.shapes.len() as u128);
        for shape in &self.known.shapes {
            put_number(to, shape.fields.len() as u128);
            shape.fields.iter().for_each(|name| text(to, name));
        }
    }
}

/// The names of a body that is read.
#[derive(Debug, Default)]
pub struct Known<'a> {
    /// Of variants.
    pub names: Vec<&'a str>,
    /// Of structs.
    pub shapes: Vec<Shape<'a>>,
}

/// The fields of a struct.
#[derive(Debug)]
pub struct Shape<'a> {
    /// Their names.
    pub fields: Vec<&'a str>,
    /// A struct of today that has just these fields in this order, by where its names lie.
    same: Cell<usize>,
}

impl Shape<'_> {
    /// Whether a struct of today has just these fields, in this order.
    pub fn is_same(&self, fields: &'static [&'static str]) -> bool {
        let place = fields.as_ptr().addr();
        if self.same.get() == place && fields.len() == self.fields.len() {
            return true;
        }
        let same = self.fields == fields;
        if same {
            self.same.set(place);
        }
        same
    }
}

impl<'a> Known<'a> {
    /// The names in front of a body, and the body.
    pub fn read(bytes: &'a [u8]) -> Result<(Self, &'a [u8]), Error> {
        let mut rest = Cursor(bytes);
        let names = rest.texts(MOST_NAMES)?;
        let mut shapes = Vec::new();
        for _ in 0..rest.length(MOST_SHAPES)? {
            shapes.push(Shape { fields: rest.texts(usize::MAX)?, same: Cell::new(0) });
        }
        Ok((Self { names, shapes }, rest.0))
    }
}

struct Cursor<'a>(&'a [u8]);

impl<'a> Cursor<'a> {
    fn length(&mut self, most: usize) -> Result<usize, Error> {
        let mut length = 0_usize;
        for shift in [0, 7, 14, 21] {
            let (byte, rest) = self.0.split_first().ok_or_else(Error::damaged)?;
            self.0 = rest;
            length |= usize::from(byte & 0x7f) << shift;
            if *byte < 0x80 {
                return if length <= most { Ok(length) } else { Err(Error::damaged()) };
            }
        }
        Err(Error::damaged())
    }

    fn texts(&mut self, most: usize) -> Result<Vec<&'a str>, Error> {
        let count = self.length(most)?;
        let mut texts = Vec::with_capacity(count.min(self.0.len()));
        for _ in 0..count {
            let length = self.length(usize::MAX)?;
            let (text, rest) = self.0.split_at_checked(length).ok_or_else(Error::damaged)?;
            self.0 = rest;
            texts.push(std::str::from_utf8(text).map_err(|_| Error::damaged())?);
        }
        Ok(texts)
    }
}
