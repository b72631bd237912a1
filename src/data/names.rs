//! The names that a body uses: of variants, and of the fields of structs.
use indexmap::{IndexMap, IndexSet};
use rustc_hash::FxBuildHasher;

use super::Error;
use super::token::{MOST_NAMES, MOST_SHAPES, put_number};

/// The names that a writer has used, numbered in the order of their first use. They are told apart by their text alone.
#[derive(Debug, Default)]
pub struct Used {
    known: Known<'static>,
    names: Lookup,
    shapes: IndexSet<Vec<&'static str>, FxBuildHasher>,
    /// The number of the shape that each [field list](crate::derived::FIELD_LIST) stands for.
    field_lists: Lookup,
}

/// A map from texts to numbers, with a direct-mapped cache in front, which makes saving a large cluster 14 to 19 % faster.
#[derive(Debug, Default)]
struct Lookup {
    numbers: IndexMap<&'static str, u16, FxBuildHasher>,
    /// Empty, or `1 << CACHE_BITS` entries of `numbers`.
    cache: Vec<Option<(&'static str, u16)>>,
}

const CACHE_BITS: u32 = 10;

impl Lookup {
    #[inline]
    fn get(&mut self, text: &'static str) -> Option<u16> {
        // A hit is the very same immutable bytes, so the result depends on the text alone, wherever that is stored.
        let slot =
            ((text.as_ptr().addr() as u64).wrapping_mul(0x9E37_79B9_7F4A_7C15) >> (64 - CACHE_BITS)) as usize;
        match self.cache.get(slot) {
            Some(&Some((cached, number))) if std::ptr::eq(cached, text) => Some(number),
            _ => self.fill(slot, text),
        }
    }

    #[cold]
    fn fill(&mut self, slot: usize, text: &'static str) -> Option<u16> {
        let number = *self.numbers.get(text)?;
        self.cache.resize(1 << CACHE_BITS, None);
        self.cache[slot] = Some((text, number));
        Some(number)
    }
}

impl Used {
    /// Returns the names so far, as a reader sees them.
    pub fn known(&self) -> &Known<'static> {
        &self.known
    }

    /// Returns the number of a variant's name.
    #[inline]
    pub fn name(&mut self, name: &'static str) -> Result<u16, Error> {
        match self.names.get(name) {
            Some(number) => Ok(number),
            None => self.add_name(name),
        }
    }

    #[cold]
    fn add_name(&mut self, name: &'static str) -> Result<u16, Error> {
        let number = self.known.names.len();
        if number >= MOST_NAMES {
            return Err(Error::new(format!("more than {MOST_NAMES} kinds of variants")));
        }
        self.known.names.push(name);
        self.names.numbers.insert(name, number as u16);
        Ok(number as u16)
    }

    /// Returns the number of the shape with these fields.
    pub fn shape(&mut self, fields: &[&'static str]) -> Result<u16, Error> {
        if let Some(number) = self.shapes.get_index_of(fields) {
            return Ok(number as u16);
        }
        let number = self.shapes.len();
        if number >= MOST_SHAPES {
            return Err(Error::new(format!("more than {MOST_SHAPES} kinds of structs")));
        }
        self.shapes.insert(fields.to_vec());
        self.known.shapes.push(Shape { fields: fields.to_vec() });
        Ok(number as u16)
    }

    /// Returns the number of the shape that a field list stands for, if such a struct was written before.
    #[inline]
    pub fn shape_of(&mut self, field_list: &'static str) -> Option<u16> {
        self.field_lists.get(field_list)
    }

    /// Records the shape that a field list stands for.
    pub fn remember(&mut self, field_list: &'static str, shape: u16) {
        self.field_lists.numbers.insert(field_list, shape);
    }

    /// Puts all names in front of a body.
    pub fn write(&self, to: &mut Vec<u8>) {
        let text = |to: &mut Vec<u8>, name: &str| {
            put_number(to, name.len() as u64);
            to.extend_from_slice(name.as_bytes());
        };
        put_number(to, self.known.names.len() as u64);
        self.known.names.iter().for_each(|name| text(to, name));
        put_number(to, self.known.shapes.len() as u64);
        for shape in &self.known.shapes {
            put_number(to, shape.fields.len() as u64);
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
}

impl<'a> Known<'a> {
    /// The names in front of a body, and the body.
    pub fn read(bytes: &'a [u8]) -> Result<(Self, &'a [u8]), Error> {
        let mut rest = Cursor(bytes);
        let names = rest.texts(MOST_NAMES)?;
        let mut shapes = Vec::new();
        for _ in 0..rest.length(MOST_SHAPES)? {
            shapes.push(Shape { fields: rest.texts(usize::MAX)? });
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
