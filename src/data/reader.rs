//! Reading values, wherever they come from.
use std::borrow::Cow;

use serde::de::{self, DeserializeSeed, Deserializer, Visitor};

use super::Error;
use super::shared;
use super::source::{Given, Shared, Source, Wanted};

/// How deep values may lie inside each other: far beyond any state, and far from the end of the stack.
const DEEPEST: usize = 400;

/// Reads the values of a source, one after the other.
///
/// What is generic here is compiled for each type there is, so it is short, and all else stands in functions of its own.
/// After an error nothing more can be read.
pub struct Reader<'a, 's> {
    source: &'s mut dyn Source<'a>,
    /// What the next value lies in, from the outside in.
    open: Vec<Open>,
    /// The name of the variant or of the field that comes next.
    name: Cow<'a, str>,
    /// Shared values by their numbers; None: not all of it was read.
    shared: Vec<Option<shared::Known>>,
}

/// What values lie in.
#[derive(Clone, Copy)]
enum Open {
    /// A list of so many items, of which so many are left.
    Items { length: usize, left: usize },
    /// As many keys and values.
    Entries { length: usize, left: usize },
    /// The fields of a struct, all of them and in their order; so many have come.
    Fields { next: usize, names: &'static [&'static str] },
    /// Any of these that has come to its end.
    Ended { length: usize, left: usize },
    /// A variant of an enum: whether it holds something, and whether that is read.
    Variant { holds: bool, entered: bool },
    /// What may be shared. Whether it lies elsewhere.
    Shared { it: Shared, elsewhere: bool },
}

impl<'a, 's> Reader<'a, 's> {
    pub fn new(source: &'s mut dyn Source<'a>) -> Self {
        Self { source, open: Vec::new(), name: Cow::Borrowed(""), shared: Vec::new() }
    }

    /// One step inwards.
    fn enter(&mut self, what: Open) -> Result<(), Error> {
        if self.open.len() == DEEPEST {
            return Err(Error::new(format!("values inside each other, more than {DEEPEST} deep")));
        }
        self.open.push(what);
        Ok(())
    }

    fn begin_items(&mut self, length: usize) -> Result<(), Error> {
        self.enter(Open::Items { length, left: length })
    }

    fn begin_entries(&mut self, length: usize) -> Result<(), Error> {
        self.enter(Open::Entries { length, left: length })
    }

    /// `wanted`: a list or a tuple.
    fn begin_list(&mut self, wanted: Wanted) -> Result<(), Error> {
        match self.source.next(wanted)? {
            Given::List(length) => self.begin_items(length),
            _ => Err(Error::wrong_type("a list")),
        }
    }

    fn begin_map(&mut self) -> Result<(), Error> {
        match self.source.next(Wanted::Map)? {
            Given::Map(length) => self.begin_entries(length),
            _ => Err(Error::wrong_type("a map")),
        }
    }

    fn begin_struct(&mut self, fields: &'static [&'static str]) -> Result<(), Error> {
        match self.source.next(Wanted::Struct(fields))? {
            Given::Map(length) => self.begin_entries(length),
            Given::List(length) if length == fields.len() => {
                self.enter(Open::Fields { next: 0, names: fields })
            }
            Given::List(_) => {
                self.source.end(false);
                Err(Error::wrong_value(format_args!("{} items", fields.len())))
            }
            _ => Err(Error::wrong_type("a struct")),
        }
    }

    /// Whether there is one more item or entry, which comes next. If not, that is one step outwards.
    #[inline(never)]
    fn goes_on(&mut self) -> Result<bool, Error> {
        let goes_on = self.has_more()?;
        if !goes_on {
            self.open.pop();
        }
        Ok(goes_on)
    }

    /// Whether there is one more item or entry, which comes next.
    fn has_more(&mut self) -> Result<bool, Error> {
        match self.open.last_mut() {
            Some(Open::Items { left: left @ 1.., .. }) => *left -= 1,
            Some(Open::Entries { left: left @ 1.., .. }) => {
                *left -= 1;
                self.source.key()?;
            }
            Some(Open::Fields { next, names }) if *next < names.len() => *next += 1,
            _ => {
                self.end();
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// A list, a map or a struct is over; errors are about the whole from now on.
    fn end(&mut self) {
        let Some(open) = self.open.last_mut() else { return };
        let (length, left, map) = match *open {
            Open::Items { length, left } => (length, left, false),
            Open::Entries { length, left } => (length, left, true),
            Open::Fields { next, names } => (names.len(), names.len() - next, false),
            _ => return,
        };
        *open = Open::Ended { length, left };
        self.source.end(map);
    }

    /// One step outwards. Nothing may be left.
    fn close(&mut self) -> Result<(), Error> {
        self.end();
        match self.open.pop() {
            Some(Open::Ended { length, left: left @ 1.. }) => {
                Err(Error::wrong_value(format_args!("{} items and no more", length - left)))
            }
            _ => Ok(()),
        }
    }

    /// How many values are left.
    fn left(&self) -> Option<usize> {
        match self.open.last() {
            Some(Open::Items { left, .. } | Open::Entries { left, .. }) => Some(*left),
            _ => None,
        }
    }

    /// The name of a field.
    fn field(&mut self) -> Result<&str, Error> {
        self.name = match self.open.last() {
            Some(Open::Fields { next, names }) => Cow::Borrowed(names[next - 1]),
            _ => match self.source.next(Wanted::Text)? {
                Given::Text(name) => name,
                _ => return Err(Error::wrong_type("a name")),
            },
        };
        Ok(&self.name)
    }

    fn begin_enum(&mut self, name: &'static str, variants: &'static [&'static str]) -> Result<(), Error> {
        match self.source.next(Wanted::Enum(name, variants))? {
            Given::Variant(name, holds) => self.begin_variant(name, holds),
            _ => Err(Error::wrong_type("a variant")),
        }
    }

    fn begin_variant(&mut self, name: Cow<'a, str>, holds: bool) -> Result<(), Error> {
        self.name = name;
        self.enter(Open::Variant { holds, entered: false })
    }

    /// What the variant holds comes next.
    fn enter_variant(&mut self) -> Result<(), Error> {
        let Some(Open::Variant { holds, entered }) = self.open.last_mut() else {
            return Err(Error::damaged());
        };
        *entered = true;
        self.source.enter(&self.name, *holds)
    }

    /// What the variant holds, if anything, is not asked for.
    fn pass_over_variant(&mut self) -> Result<(), Error> {
        let holds = matches!(self.open.last(), Some(Open::Variant { holds: true, .. }));
        self.source.pass_over(&self.name, holds)
    }

    fn end_enum(&mut self) {
        if let Some(Open::Variant { entered: true, .. }) = self.open.pop() {
            self.source.leave();
        }
    }

    fn begin_shared(&mut self) -> Result<(), Error> {
        let it = self.source.shared()?;
        let mut elsewhere = false;
        let mut known = None;
        if let Shared::Again(number) = it {
            known = self.shared.get(number).cloned().flatten();
            if known.is_none() {
                // What it belonged to was passed over.
                self.source.revisit(number)?;
                elsewhere = true;
            }
        }
        self.enter(Open::Shared { it, elsewhere })?;
        shared::hand(known);
        Ok(())
    }

    fn end_shared(&mut self) {
        let Some(Open::Shared { it, elsewhere }) = self.open.pop() else { return };
        if let (Shared::First(number) | Shared::Again(number), Some(read)) = (it, shared::handed()) {
            self.shared.resize(self.shared.len().max(number + 1), None);
            self.shared[number] = Some(read);
        }
        if elsewhere {
            self.source.resume();
        }
    }

    /// For whoever may stop before the end.
    fn items<'de, V: Visitor<'de>>(&mut self, visitor: V) -> Result<V::Value, Error> {
        let value = visitor.visit_seq(Counted(self))?;
        self.close()?;
        Ok(value)
    }

    fn variant<'de, V: Visitor<'de>>(&mut self, visitor: V) -> Result<V::Value, Error> {
        let value = visitor.visit_enum(Variant(self));
        if value.is_ok() {
            self.end_enum();
        }
        value
    }

    /// Whether all that was begun was read to its end.
    pub fn is_done(&self) -> bool {
        self.open.is_empty()
    }

    /// Hands over whatever has no parts.
    fn visit<'de, V: Visitor<'de>>(&mut self, given: Given<'a>, visitor: V) -> Result<V::Value, Error> {
        match given {
            Given::Nothing => visitor.visit_unit(),
            Given::Truth(it) => visitor.visit_bool(it),
            Given::Whole(it) => visitor.visit_u64(it),
            Given::Negative(it) => visitor.visit_i64(it),
            Given::Large(it) => visitor.visit_u128(it),
            Given::Low(it) => visitor.visit_i128(it),
            Given::Float(it) => visitor.visit_f64(it),
            Given::Text(it) => visitor.visit_str(&it),
            Given::Bytes(it) => visitor.visit_bytes(&it),
            _ => Err(de::Error::invalid_type(de::Unexpected::Other("something else"), &visitor)),
        }
    }
}

macro_rules! simple {
    ($($method:ident $wanted:expr),* $(,)?) => {
        $(#[inline(never)]
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            let given = self.source.next($wanted)?;
            self.visit(given, visitor)
        })*
    };
}

const fn whole(bits: u32) -> Wanted {
    Wanted::Whole { bits, signed: false }
}

const fn signed(bits: u32) -> Wanted {
    Wanted::Whole { bits, signed: true }
}

impl<'de> Deserializer<'de> for &mut Reader<'_, '_> {
    type Error = Error;

    simple! {
        deserialize_i8 signed(8), deserialize_i16 signed(16), deserialize_i32 signed(32),
        deserialize_i64 signed(64), deserialize_i128 signed(128),
        deserialize_u8 whole(8), deserialize_u16 whole(16), deserialize_u32 whole(32),
        deserialize_u64 whole(64), deserialize_u128 whole(128),
        deserialize_f32 Wanted::Float, deserialize_f64 Wanted::Float, deserialize_bool Wanted::Truth,
        deserialize_char Wanted::Text, deserialize_str Wanted::Text, deserialize_string Wanted::Text,
        deserialize_unit Wanted::Nothing,
    }

    fn is_human_readable(&self) -> bool {
        self.source.is_for_people()
    }
    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.source.next(Wanted::Any)? {
            Given::List(length) => {
                self.begin_items(length)?;
                self.items(visitor)
            }
            Given::Map(length) => {
                self.begin_entries(length)?;
                visitor.visit_map(Inside(self))
            }
            Given::Variant(name, holds) => {
                self.begin_variant(name, holds)?;
                self.variant(visitor)
            }
            given => self.visit(given, visitor),
        }
    }
    fn deserialize_bytes<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.source.next(Wanted::Bytes)? {
            Given::List(length) => {
                self.begin_items(length)?;
                self.items(visitor)
            }
            given => self.visit(given, visitor),
        }
    }
    fn deserialize_identifier<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_str(self.field()?)
    }
    fn deserialize_byte_buf<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_bytes(visitor)
    }
    fn deserialize_unit_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_unit(visitor)
    }
    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        if name == shared::SHARED {
            self.begin_shared()?;
            let value = visitor.visit_newtype_struct(&mut *self)?;
            self.end_shared();
            return Ok(value);
        }
        self.source.wrapped(name)?;
        visitor.visit_newtype_struct(self)
    }
    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.source.is_there()? { visitor.visit_some(self) } else { visitor.visit_none() }
    }
    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.begin_list(Wanted::List)?;
        visitor.visit_seq(Inside(self))
    }
    fn deserialize_tuple<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Error> {
        self.begin_list(Wanted::Tuple(length))?;
        self.items(visitor)
    }
    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        length: usize,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.deserialize_tuple(length, visitor)
    }
    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.begin_map()?;
        visitor.visit_map(Inside(self))
    }
    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.begin_struct(fields)?;
        visitor.visit_map(Inside(self))
    }
    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.begin_enum(name, variants)?;
        self.variant(visitor)
    }
    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.source.skip()?;
        visitor.visit_unit()
    }
}

/// The items of a tuple, whose reader knows how many it wants.
struct Counted<'a, 's, 'r>(&'r mut Reader<'a, 's>);

impl<'de> de::SeqAccess<'de> for Counted<'_, '_, '_> {
    type Error = Error;
    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>, Error> {
        if self.0.has_more()? { seed.deserialize(&mut *self.0).map(Some) } else { Ok(None) }
    }
    fn size_hint(&self) -> Option<usize> {
        self.0.left()
    }
}

/// What is open, item by item or entry by entry, until there is no more.
struct Inside<'a, 's, 'r>(&'r mut Reader<'a, 's>);

impl<'de> de::SeqAccess<'de> for Inside<'_, '_, '_> {
    type Error = Error;
    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>, Error> {
        if self.0.goes_on()? { seed.deserialize(&mut *self.0).map(Some) } else { Ok(None) }
    }
    fn size_hint(&self) -> Option<usize> {
        self.0.left()
    }
}

impl<'de> de::MapAccess<'de> for Inside<'_, '_, '_> {
    type Error = Error;
    fn next_key_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>, Error> {
        if self.0.goes_on()? { seed.deserialize(&mut *self.0).map(Some) } else { Ok(None) }
    }
    fn next_value_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<T::Value, Error> {
        self.0.source.value();
        seed.deserialize(&mut *self.0)
    }
    fn size_hint(&self) -> Option<usize> {
        self.0.left()
    }
}

/// A variant, which is open.
struct Variant<'a, 's, 'r>(&'r mut Reader<'a, 's>);

impl<'de> de::EnumAccess<'de> for Variant<'_, '_, '_> {
    type Error = Error;
    type Variant = Self;
    fn variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<(T::Value, Self), Error> {
        let name = de::value::StrDeserializer::<Error>::new(&self.0.name);
        Ok((seed.deserialize(name)?, self))
    }
}

impl<'de> de::VariantAccess<'de> for Variant<'_, '_, '_> {
    type Error = Error;
    fn unit_variant(self) -> Result<(), Error> {
        self.0.pass_over_variant()
    }
    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, Error> {
        self.0.enter_variant()?;
        seed.deserialize(self.0)
    }
    fn tuple_variant<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Error> {
        self.0.enter_variant()?;
        self.0.deserialize_tuple(length, visitor)
    }
    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.0.enter_variant()?;
        self.0.deserialize_struct("what the variant holds", fields, visitor)
    }
}
