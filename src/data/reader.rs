//! The serde `Deserializer` that reads from any [`Source`].
use std::borrow::Cow;

use serde::de::{self, DeserializeSeed, Deserializer, Visitor};

use super::source::{Expected, Item, Shared, Source};
use super::{Error, shared};

/// The maximum nesting depth. It is far above that of any real state, and low enough to prevent a stack
/// overflow.
const MAX_DEPTH: usize = 400;

/// The number of items between two checks of the free memory, and the size that those assume for an item.
const ITEMS_PER_CHECK: usize = 1 << 18;
const BYTES_PER_ITEM: usize = 64;

/// Deserializes values from a [`Source`].
///
/// Generic methods are compiled for every deserialized type, so they are kept short and delegate to
/// non-generic ones. The reader must not be used after an error.
pub struct Reader<'a, 's> {
    source: &'s mut dyn Source<'a>,
    /// The stack of containers that enclose the next value, outermost first.
    open: Vec<Open>,
    /// The name of the current variant or field.
    name: Cow<'a, str>,
    /// The shared (`Arc`) values, indexed by order of first occurrence in the body. `None` if a value has not
    /// been completely read.
    shared: Vec<Option<shared::Erased>>,
    /// Number of items, entries and fields so far.
    count: usize,
}

/// A container that is being read.
#[derive(Clone, Copy)]
enum Open {
    /// A list of `length` items, of which `left` are unread.
    Items { length: usize, left: usize },
    /// A map of `length` entries, of which `left` are unread.
    Entries { length: usize, left: usize },
    /// A struct whose fields are all present and in order. `next` is the index of the next field.
    Fields { next: usize, names: &'static [&'static str] },
    /// A list, map or struct that has been ended, with `left` items unread.
    Ended { length: usize, left: usize },
    /// An enum variant: whether it has content, and whether reading of the content has begun.
    Variant { holds: bool, entered: bool },
    /// A value that may be shared. `elsewhere` is set if the source has jumped back to its first occurrence.
    Shared { it: Shared, elsewhere: bool },
}

impl<'a, 's> Reader<'a, 's> {
    pub fn new(source: &'s mut dyn Source<'a>) -> Self {
        Self { source, open: Vec::new(), name: Cow::Borrowed(""), shared: Vec::new(), count: 0 }
    }

    /// Fails unless the items until the next check fit into memory, and the open lists can double their capacity.
    #[cold]
    fn check_room(&mut self) -> Result<(), Error> {
        let growth = |open: &Open| match *open {
            Open::Items { length, left } | Open::Entries { length, left } => left.min(length - left),
            _ => 0,
        };
        let items = ITEMS_PER_CHECK + self.open.iter().map(growth).sum::<usize>();
        if crate::room::fits(items * BYTES_PER_ITEM) {
            Ok(())
        } else {
            Err(Error::new("there is not enough memory"))
        }
    }

    /// Pushes a container on the stack. Fails at the maximum depth.
    fn enter(&mut self, container: Open) -> Result<(), Error> {
        if self.open.len() == MAX_DEPTH {
            return Err(Error::new(format!("values are nested more than {MAX_DEPTH} levels deep")));
        }
        self.open.push(container);
        Ok(())
    }

    fn begin_items(&mut self, length: usize) -> Result<(), Error> {
        self.enter(Open::Items { length, left: length })
    }

    fn begin_entries(&mut self, length: usize) -> Result<(), Error> {
        self.enter(Open::Entries { length, left: length })
    }

    /// Starts reading a list or a tuple, as `wanted` specifies.
    fn begin_list(&mut self, wanted: Expected) -> Result<(), Error> {
        match self.source.next(wanted)? {
            Item::List(length) => self.begin_items(length),
            _ => Err(Error::wrong_type("a list")),
        }
    }

    fn begin_map(&mut self) -> Result<(), Error> {
        match self.source.next(Expected::Map)? {
            Item::Map(length) => self.begin_entries(length),
            _ => Err(Error::wrong_type("a map")),
        }
    }

    fn begin_struct(&mut self, fields: &'static [&'static str]) -> Result<(), Error> {
        match self.source.next(Expected::Struct(fields))? {
            Item::Map(length) => self.begin_entries(length),
            Item::List(length) if length == fields.len() => {
                self.enter(Open::Fields { next: 0, names: fields })
            }
            Item::List(_) => {
                self.source.end(false);
                Err(Error::wrong_value(format_args!("{} items", fields.len())))
            }
            _ => Err(Error::wrong_type("a struct")),
        }
    }

    /// Like `has_more`, but also pops the container when it has no more items.
    #[inline(never)]
    fn advance(&mut self) -> Result<bool, Error> {
        self.count += 1;
        if self.count.is_multiple_of(ITEMS_PER_CHECK) {
            self.check_room()?;
        }
        let more = self.has_more()?;
        if !more {
            self.open.pop();
        }
        Ok(more)
    }

    /// Advances to the next item or entry. Returns `false`, and ends the container, if there is none.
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

    /// Ends the current list, map or struct, so that later errors refer to the container and not to an item.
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

    /// Ends and pops the current container. Fails if it has unread items.
    fn close(&mut self) -> Result<(), Error> {
        self.end();
        match self.open.pop() {
            Some(Open::Ended { length, left: left @ 1.. }) => {
                Err(Error::wrong_value(format_args!("exactly {} items", length - left)))
            }
            _ => Ok(()),
        }
    }

    /// Returns the number of unread items or entries, if known.
    fn left(&self) -> Option<usize> {
        match self.open.last() {
            Some(Open::Items { left, .. } | Open::Entries { left, .. }) => Some(*left),
            _ => None,
        }
    }

    /// Reads the name of the next field.
    fn field(&mut self) -> Result<&str, Error> {
        self.name = match self.open.last() {
            Some(Open::Fields { next, names }) => Cow::Borrowed(names[next - 1]),
            _ => match self.source.next(Expected::Text)? {
                Item::Text(name) => name,
                _ => return Err(Error::wrong_type("a name")),
            },
        };
        Ok(&self.name)
    }

    fn begin_enum(&mut self, name: &'static str, variants: &'static [&'static str]) -> Result<(), Error> {
        match self.source.next(Expected::Enum(name, variants))? {
            Item::Variant(name, holds) => self.begin_variant(name, holds),
            _ => Err(Error::wrong_type("a variant")),
        }
    }

    fn begin_variant(&mut self, name: Cow<'a, str>, holds: bool) -> Result<(), Error> {
        self.name = name;
        self.enter(Open::Variant { holds, entered: false })
    }

    /// Starts reading the content of the current variant.
    fn enter_variant(&mut self) -> Result<(), Error> {
        let Some(Open::Variant { holds, entered }) = self.open.last_mut() else {
            return Err(Error::damaged());
        };
        *entered = true;
        self.source.enter(&self.name, *holds)
    }

    /// Skips the content of the current variant, if it has any.
    fn skip_variant(&mut self) -> Result<(), Error> {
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
                // The first occurrence was inside a skipped field, so go back and read it.
                self.source.revisit(number)?;
                elsewhere = true;
            }
        }
        self.enter(Open::Shared { it, elsewhere })?;
        shared::put_handoff(known);
        Ok(())
    }

    fn end_shared(&mut self) {
        let Some(Open::Shared { it, elsewhere }) = self.open.pop() else { return };
        if let (Shared::First(number) | Shared::Again(number), Some(read)) = (it, shared::take_handoff()) {
            self.shared.resize(self.shared.len().max(number + 1), None);
            self.shared[number] = Some(read);
        }
        if elsewhere {
            self.source.resume();
        }
    }

    /// Visits a sequence with a visitor that may stop before the end, and checks that no items are left.
    fn items<'de, V: Visitor<'de>>(&mut self, visitor: V) -> Result<V::Value, Error> {
        let value = visitor.visit_seq(TupleAccess(self))?;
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

    /// Returns `true` if all containers were read to their end.
    pub fn is_done(&self) -> bool {
        self.open.is_empty()
    }

    /// Passes a scalar to `visitor`.
    fn visit<'de, V: Visitor<'de>>(&mut self, given: Item<'a>, visitor: V) -> Result<V::Value, Error> {
        match given {
            Item::Nothing => visitor.visit_unit(),
            Item::Truth(it) => visitor.visit_bool(it),
            Item::Whole(it) => visitor.visit_u64(it),
            Item::Negative(it) => visitor.visit_i64(it),
            Item::Large(it) => visitor.visit_u128(it),
            Item::Low(it) => visitor.visit_i128(it),
            Item::Float(it) => visitor.visit_f64(it),
            Item::Text(it) => visitor.visit_str(&it),
            Item::Bytes(it) => visitor.visit_bytes(&it),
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

const fn whole(bits: u32) -> Expected {
    Expected::Whole { bits, signed: false }
}

const fn signed(bits: u32) -> Expected {
    Expected::Whole { bits, signed: true }
}

impl<'de> Deserializer<'de> for &mut Reader<'_, '_> {
    type Error = Error;

    simple! {
        deserialize_i8 signed(8), deserialize_i16 signed(16), deserialize_i32 signed(32),
        deserialize_i64 signed(64), deserialize_i128 signed(128),
        deserialize_u8 whole(8), deserialize_u16 whole(16), deserialize_u32 whole(32),
        deserialize_u64 whole(64), deserialize_u128 whole(128),
        deserialize_f32 Expected::Float, deserialize_f64 Expected::Float, deserialize_bool Expected::Truth,
        deserialize_char Expected::Text, deserialize_str Expected::Text, deserialize_string Expected::Text,
        deserialize_unit Expected::Nothing,
    }

    fn is_human_readable(&self) -> bool {
        self.source.is_for_people()
    }
    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.source.next(Expected::Any)? {
            Item::List(length) => {
                self.begin_items(length)?;
                self.items(visitor)
            }
            Item::Map(length) => {
                self.begin_entries(length)?;
                visitor.visit_map(ContainerAccess(self))
            }
            Item::Variant(name, holds) => {
                self.begin_variant(name, holds)?;
                self.variant(visitor)
            }
            given => self.visit(given, visitor),
        }
    }
    fn deserialize_bytes<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.source.next(Expected::Bytes)? {
            Item::List(length) => {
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
        self.begin_list(Expected::List)?;
        visitor.visit_seq(ContainerAccess(self))
    }
    fn deserialize_tuple<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Error> {
        self.begin_list(Expected::Tuple(length))?;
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
        visitor.visit_map(ContainerAccess(self))
    }
    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.begin_struct(fields)?;
        visitor.visit_map(ContainerAccess(self))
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

/// Gives access to the items of a tuple, whose visitor knows how many to read.
struct TupleAccess<'a, 's, 'r>(&'r mut Reader<'a, 's>);

impl<'de> de::SeqAccess<'de> for TupleAccess<'_, '_, '_> {
    type Error = Error;
    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>, Error> {
        if self.0.has_more()? { seed.deserialize(&mut *self.0).map(Some) } else { Ok(None) }
    }
    fn size_hint(&self) -> Option<usize> {
        self.0.left()
    }
}

/// Gives access to the items or entries of the current container, until it is exhausted.
struct ContainerAccess<'a, 's, 'r>(&'r mut Reader<'a, 's>);

impl<'de> de::SeqAccess<'de> for ContainerAccess<'_, '_, '_> {
    type Error = Error;
    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>, Error> {
        if self.0.advance()? { seed.deserialize(&mut *self.0).map(Some) } else { Ok(None) }
    }
    fn size_hint(&self) -> Option<usize> {
        self.0.left()
    }
}

impl<'de> de::MapAccess<'de> for ContainerAccess<'_, '_, '_> {
    type Error = Error;
    fn next_key_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>, Error> {
        if self.0.advance()? { seed.deserialize(&mut *self.0).map(Some) } else { Ok(None) }
    }
    fn next_value_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<T::Value, Error> {
        self.0.source.value();
        seed.deserialize(&mut *self.0)
    }
    fn size_hint(&self) -> Option<usize> {
        self.0.left()
    }
}

/// Gives access to the current enum variant.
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
        self.0.skip_variant()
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
        self.0.deserialize_struct("struct variant", fields, visitor)
    }
}
