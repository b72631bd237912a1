//! Structs while they are written.
//!
//! The first struct of a name is watched: its fields are noted, and then its shape is put in front of them. If it
//! [says](crate::derived::FIXED) that it is always the same, the next ones get that shape at once, and their fields cost nothing.
use serde::ser::{self, Serialize};

use super::{Writer, numbered};
use crate::Error;
use crate::derived::FIXED;
use crate::names::Key;
use crate::parts::Parts;
use crate::token::{SHAPE, VARIANT};

/// The innermost struct that is open.
#[derive(Debug)]
pub struct Fields<'a, 'p> {
    writer: &'a mut Writer<'p>,
    /// Whether it is the last of the writer's [`Watched`].
    is_watched: bool,
}

/// A struct whose fields are noted one by one: its shape is not known beforehand, or not all of it is wanted.
#[derive(Debug)]
pub(super) struct Watched<'p> {
    key: Key,
    /// The number of the variant that it is, if it is one.
    variant: u16,
    is_fixed: bool,
    /// Where it begins in the body.
    start: usize,
    /// Where its fields begin among those that the writer has seen.
    first: usize,
    /// What is wanted of it, if anything.
    parts: Option<&'p Parts>,
    /// What is wanted of whatever it is inside of.
    outer: &'p Parts,
}

impl<'p> Writer<'p> {
    /// The variant and the shape of a struct, where writing them takes no call.
    #[inline(always)]
    fn fixed(&self, key: Key) -> Option<(u16, u16)> {
        self.names.fixed(key).filter(|_| self.parts.is_whole() && self.body.has_room())
    }

    #[inline(never)]
    pub(super) fn structure(&mut self, name: &'static str, count: usize) -> Fields<'_, 'p> {
        let key = Key::new(name, count);
        let Some((_, shape)) = self.fixed(key) else {
            return self.watch(key, 0, Some(self.parts), self.parts);
        };
        self.body.put(numbered(SHAPE, shape));
        Fields { writer: self, is_watched: false }
    }

    #[inline(never)]
    pub(super) fn struct_variant(
        &mut self,
        name: &'static str,
        count: usize,
    ) -> Result<Fields<'_, 'p>, Error> {
        let Some((variant, shape)) = self.fixed(Key::new(name, count)) else {
            return self.watch_variant(name, count);
        };
        let ([a, b], [c, d]) = (numbered(VARIANT, variant), numbered(SHAPE, shape));
        self.body.put([a, b, c, d]);
        Ok(Fields { writer: self, is_watched: false })
    }

    #[inline(never)]
    fn watch_variant(&mut self, name: &'static str, count: usize) -> Result<Fields<'_, 'p>, Error> {
        let (outer, variant) = (self.parts, self.names.name(name)?);
        let parts = self.enter_variant(name)?.then_some(self.parts);
        Ok(self.watch(Key::new(name, count), variant, parts, outer))
    }

    #[inline(never)]
    fn watch(
        &mut self,
        key: Key,
        variant: u16,
        parts: Option<&'p Parts>,
        outer: &'p Parts,
    ) -> Fields<'_, 'p> {
        let (start, first) = (self.body.len(), self.seen.len());
        self.watched.push(Watched { key, variant, is_fixed: false, start, first, parts, outer });
        if parts.is_some() {
            self.body.put([SHAPE, 0]);
        }
        Fields { writer: self, is_watched: true }
    }

    /// Takes note of a field; whether it is wanted.
    #[cold]
    #[inline(never)]
    fn note(&mut self, name: &'static str) -> bool {
        self.seen.push(name);
        let parts = self.watched.last().and_then(|it| it.parts);
        parts.is_some_and(|parts| self.enter(parts, name))
    }

    #[cold]
    #[inline(never)]
    fn skipped(&mut self, name: &'static str) {
        if let Some(open) = self.watched.last_mut() {
            open.is_fixed |= name == FIXED;
        }
    }

    #[cold]
    #[inline(never)]
    fn put_shape(&mut self) -> Result<(), Error> {
        let Some(Watched { key, variant, is_fixed, start, first, parts, outer }) = self.watched.pop() else {
            return Ok(());
        };
        if parts.is_some() {
            let shape = self.names.shape(key, &self.seen[first..], is_fixed.then_some(variant))?;
            self.body[start..start + 2].copy_from_slice(&numbered(SHAPE, shape));
        }
        self.seen.truncate(first);
        self.parts = outer;
        Ok(())
    }
}

macro_rules! fields {
    ($($trait:ident),*) => {
        $(impl ser::$trait for Fields<'_, '_> {
            type Ok = ();
            type Error = Error;
            #[inline(always)]
            fn serialize_field<T: Serialize + ?Sized>(&mut self, name: &'static str, value: &T) -> Result<(), Error> {
                if !self.is_watched || self.writer.note(name) { self.writer.value(value) } else { Ok(()) }
            }
            #[inline(always)]
            fn skip_field(&mut self, name: &'static str) -> Result<(), Error> {
                if self.is_watched {
                    self.writer.skipped(name);
                }
                Ok(())
            }
            #[inline(always)]
            fn end(self) -> Result<(), Error> {
                if self.is_watched { self.writer.put_shape() } else { Ok(()) }
            }
        })*
    };
}
fields! { SerializeStruct, SerializeStructVariant }
