//! The name table of a body: the names of its variants, and the field names of its structs (their "shapes").
use indexmap::{IndexMap, IndexSet};
use rustc_hash::FxBuildHasher;

use super::Error;
use super::token::{MAX_NAMES, MAX_SHAPES, put_number};

/// The writer's name table. It numbers variant names and shapes in order of first use, and compares names by
/// content only.
#[derive(Debug, Default)]
pub struct NameInterner {
    known: NameTable<'static>,
    names: Lookup,
    shapes: IndexSet<Vec<&'static str>, FxBuildHasher>,
    /// The shape number for each [field list](crate::derived::FIELD_LIST), the single string by which a
    /// derived struct identifies all its fields.
    field_lists: Lookup,
}

/// A map from strings to numbers with a direct-mapped cache, which makes saving a large cluster 14 to 19 %
/// faster.
#[derive(Debug, Default)]
struct Lookup {
    numbers: IndexMap<&'static str, u16, FxBuildHasher>,
    /// Either empty, or `1 << CACHE_BITS` slots that cache entries of `numbers` by string address.
    cache: Vec<Option<(&'static str, u16)>>,
}

const CACHE_BITS: u32 = 10;

impl Lookup {
    #[inline]
    fn get(&mut self, text: &'static str) -> Option<u16> {
        // A hit requires the same address and length, and so the same content. The result never depends on
        // addresses.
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

impl NameInterner {
    /// Returns the names so far, in the form that a reader uses.
    pub fn known(&self) -> &NameTable<'static> {
        &self.known
    }

    /// Returns the index of a variant's name in the table, and adds the name if it is new.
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
        if number >= MAX_NAMES {
            return Err(Error::new(format!("more than {MAX_NAMES} distinct variant names")));
        }
        self.known.names.push(name);
        self.names.numbers.insert(name, number as u16);
        Ok(number as u16)
    }

    /// Returns the index of the shape with these field names, and adds the shape if it is new.
    pub fn shape(&mut self, fields: &[&'static str]) -> Result<u16, Error> {
        if let Some(number) = self.shapes.get_index_of(fields) {
            return Ok(number as u16);
        }
        let number = self.shapes.len();
        if number >= MAX_SHAPES {
            return Err(Error::new(format!("more than {MAX_SHAPES} distinct struct shapes")));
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
}

/// The name table of a body, indexed by the numbers that its tokens use.
#[derive(Debug, Default)]
pub struct NameTable<'a> {
    /// The variant names.
    pub names: Vec<&'a str>,
    /// The struct shapes.
    pub shapes: Vec<Shape<'a>>,
}

/// The shape of a struct: its list of field names.
#[derive(Debug)]
pub struct Shape<'a> {
    /// The field names, in serialization order.
    pub fields: Vec<&'a str>,
}

impl<'a> NameTable<'a> {
    /// Appends the serialized name table to `to`.
    pub(crate) fn write(&self, to: &mut Vec<u8>) {
        let text = |to: &mut Vec<u8>, name: &str| {
            put_number(to, name.len() as u64);
            to.extend_from_slice(name.as_bytes());
        };
        put_number(to, self.names.len() as u64);
        self.names.iter().for_each(|name| text(to, name));
        put_number(to, self.shapes.len() as u64);
        for shape in &self.shapes {
            put_number(to, shape.fields.len() as u64);
            shape.fields.iter().for_each(|name| text(to, name));
        }
    }

    /// Parses the name table at the start of `bytes`, and returns it with the remaining body.
    pub fn read(bytes: &'a [u8]) -> Result<(Self, &'a [u8]), Error> {
        let mut rest = Cursor(bytes);
        let names = rest.texts(MAX_NAMES)?;
        let mut shapes = Vec::new();
        for _ in 0..rest.length(MAX_SHAPES)? {
            shapes.push(Shape { fields: rest.texts(usize::MAX)? });
        }
        Ok((Self { names, shapes }, rest.0))
    }
}

struct Cursor<'a>(&'a [u8]);

impl<'a> Cursor<'a> {
    fn length(&mut self, max: usize) -> Result<usize, Error> {
        let mut length = 0_usize;
        for shift in [0, 7, 14, 21] {
            let (byte, rest) = self.0.split_first().ok_or_else(Error::damaged)?;
            self.0 = rest;
            length |= usize::from(byte & 0x7f) << shift;
            if *byte < 0x80 {
                return if length <= max { Ok(length) } else { Err(Error::damaged()) };
            }
        }
        Err(Error::damaged())
    }

    fn texts(&mut self, max: usize) -> Result<Vec<&'a str>, Error> {
        let count = self.length(max)?;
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
