//! Lists, tuples and maps while they are written.
use std::ops::Range;

use serde::ser::{self, Serialize};

use super::Writer;
use crate::Error;
use crate::parts::{Parts, WHOLE};
use crate::token::{Token, Tokens, put_number};

/// The innermost list, tuple or map that is open.
#[derive(Debug)]
pub struct Items<'a, 'p> {
    writer: &'a mut Writer<'p>,
    /// Whether it is the last of the writer's [`List`]s.
    is_counted: bool,
}

impl<'a, 'p> Items<'a, 'p> {
    pub(super) fn counted(writer: &'a mut Writer<'p>) -> Self {
        Self { writer, is_counted: true }
    }
}

/// A list, a tuple or a map whose items are counted: its length is not known beforehand, or not all of it is wanted.
#[derive(Debug)]
pub(super) struct List<'p> {
    start: usize,
    /// The length that stands in front.
    said: usize,
    taken: usize,
    /// Of the next item; in a map, where the last key was written.
    place: usize,
    wanted: Range<usize>,
    /// What is wanted of whatever this is inside of.
    outer: &'p Parts,
}

impl<'p> Writer<'p> {
    #[inline(never)]
    pub(super) fn items(&mut self, token: u8, length: Option<usize>) -> Result<Items<'_, 'p>, Error> {
        let plain = length.filter(|_| self.parts.is_whole());
        match plain {
            Some(length) => self.begin(token, length),
            None => self.begin_counted(token, length, self.parts)?,
        }
        Ok(Items { writer: self, is_counted: plain.is_none() })
    }

    #[inline(never)]
    pub(super) fn begin_counted(
        &mut self,
        token: u8,
        length: Option<usize>,
        outer: &'p Parts,
    ) -> Result<(), Error> {
        let start = self.body.len();
        let (wanted, of_each) = match (self.parts, length) {
            (Parts::Items { .. }, None) => {
                return Err(Error::new("a slice of a list that does not know its length"));
            }
            (parts @ Parts::Items { .. }, Some(length)) => parts.items(length),
            (parts, _) => (0..usize::MAX, parts),
        };
        let said = length.unwrap_or(0).min(wanted.len());
        self.begin(token, said);
        self.parts = of_each;
        self.lists.push(List { start, said, taken: 0, place: 0, wanted, outer });
        Ok(())
    }

    /// Of which nothing is written.
    pub(super) fn begin_unwanted_items(&mut self) {
        self.lists.push(List { start: 0, said: 0, taken: 0, place: 0, wanted: 0..0, outer: self.parts });
    }

    #[inline(never)]
    fn wants_item(&mut self) -> bool {
        let Some(list) = self.lists.last_mut() else { return false };
        let is_wanted = list.wanted.contains(&list.place);
        list.place += 1;
        list.taken += usize::from(is_wanted);
        is_wanted
    }

    /// A key comes next, all of which is wanted. What was wanted until now.
    fn begin_key(&mut self) -> &'p Parts {
        if let Some(map) = self.lists.last_mut() {
            map.place = self.body.len();
            map.taken += 1;
        }
        std::mem::replace(&mut self.parts, &WHOLE)
    }

    /// As [`enter`](Self::enter), for what belongs to the last key.
    #[cold]
    fn enter_entry(&mut self) -> bool {
        let key = &self.body[self.lists.last().map_or(0, |it| it.place)..];
        let name = match Tokens::new(key, self.names.known()).token() {
            Ok(Token::Text(text)) => text.to_owned(),
            _ => String::new(),
        };
        self.enter(self.parts, &name)
    }

    #[inline(never)]
    fn end_items(&mut self) {
        let Some(List { start, said, taken, outer, .. }) = self.lists.pop() else { return };
        self.parts = outer;
        if taken != said {
            self.mend(start, taken);
        }
    }

    /// Mends the length, where it was not known beforehand.
    #[cold]
    fn mend(&mut self, start: usize, length: usize) {
        let mut right = Vec::new();
        put_number(&mut right, length as u64);
        let wrong = self.body[start + 1..].iter().take_while(|byte| **byte >= 0x80).count() + 1;
        self.body.splice(start + 1..start + 1 + wrong, right);
    }
}

macro_rules! items {
    ($($trait:ident::$method:ident),*) => {
        $(impl ser::$trait for Items<'_, '_> {
            type Ok = ();
            type Error = Error;
            #[inline]
            fn $method<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
                if !self.is_counted || self.writer.wants_item() { self.writer.value(value) } else { Ok(()) }
            }
            #[inline]
            fn end(self) -> Result<(), Error> {
                if self.is_counted { self.writer.end_items(); }
                Ok(())
            }
        })*
    };
}
items! {
    SerializeSeq::serialize_element, SerializeTuple::serialize_element,
    SerializeTupleStruct::serialize_field, SerializeTupleVariant::serialize_field
}

impl ser::SerializeMap for Items<'_, '_> {
    type Ok = ();
    type Error = Error;
    #[inline]
    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), Error> {
        let outer = if self.is_counted { self.writer.begin_key() } else { &WHOLE };
        let written = self.writer.value(key);
        self.writer.parts = outer;
        written
    }
    #[inline]
    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
        let outer = self.writer.parts;
        if !outer.is_whole() && !self.writer.enter_entry() {
            return Ok(());
        }
        let written = self.writer.value(value);
        self.writer.parts = outer;
        written
    }
    #[inline]
    fn end(self) -> Result<(), Error> {
        if self.is_counted {
            self.writer.end_items();
        }
        Ok(())
    }
}
