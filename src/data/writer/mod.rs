//! Writing values down, with their names.
//!
//! What is generic here is compiled for each type there is, so it is short.
mod fields;
mod items;

use indexmap::IndexSet;
use rustc_hash::FxBuildHasher;
use serde::ser::{Serialize, Serializer};

use self::fields::Fields;
use self::items::{Items, List};
use super::Error;
use super::names::Used;
use super::parts::{Parts, WHOLE};
use super::shared;
use super::token::{
    ABSENT, AGAIN, BARE_VARIANT, BYTES, FALSE, FLOAT, LIST, MAP, MARK, NEGATIVE, NEXT, NULL, NUMBER, SHAPE,
    SHARED, SOME, TEXT, TRUE, TUPLE, Tokens, VARIANT, put_large_number, put_number,
};

/// A body in the making.
///
/// What serde gives it, it takes; whoever has values of no Rust type writes them with the methods below.
#[derive(Debug)]
pub struct Writer<'p> {
    names: Used,
    body: Vec<u8>,
    /// What is wanted of the value that comes next.
    parts: &'p Parts,
    /// Types whose values are marked; None: the body is for a file.
    marks: Option<&'static [&'static str]>,
    for_people: bool,
    /// Shared values, by where they lie: their numbers.
    shared: IndexSet<usize, FxBuildHasher>,
    /// The number of the one that came last.
    last_shared: usize,
    /// The lists, tuples and maps that the next value lies in and whose items are counted, from the outside in.
    lists: Vec<List<'p>>,
    /// The names of the fields so far of the open structs that have no shape yet, from the outside in.
    field_names: Vec<&'static str>,
}

impl Default for Writer<'_> {
    fn default() -> Self {
        Self {
            names: Used::default(),
            body: Vec::new(),
            parts: &WHOLE,
            marks: None,
            for_people: false,
            shared: IndexSet::default(),
            last_shared: 0,
            lists: Vec::new(),
            field_names: Vec::new(),
        }
    }
}

/// What a [`Writer`] has in hand between two values that are read at once: names, which stay, and room.
#[derive(Debug, Default)]
pub struct Desk {
    names: Used,
    body: Vec<u8>,
}

impl Desk {
    /// Takes down `parts` of a value as it shows itself to people. Values of the types in `marks` are marked.
    ///
    /// # Errors
    /// If the value refuses to be written.
    pub fn show<T: Serialize + ?Sized>(
        &mut self,
        value: &T,
        parts: &Parts,
        marks: &'static [&'static str],
    ) -> Result<Tokens<'_, '_>, Error> {
        self.take_down(&|writer| value.serialize(writer), parts, marks, true)
    }

    /// Takes down a value as it is saved. Values of the types in `marks` are marked.
    ///
    /// # Errors
    /// If the value refuses to be written.
    pub fn mark<T: Serialize + ?Sized>(
        &mut self,
        value: &T,
        marks: &'static [&'static str],
    ) -> Result<Tokens<'_, '_>, Error> {
        self.take_down(&|writer| value.serialize(writer), &WHOLE, marks, false)
    }

    #[inline(never)]
    fn take_down(
        &mut self,
        value: &dyn Fn(&mut Writer<'_>) -> Result<(), Error>,
        parts: &Parts,
        marks: &'static [&'static str],
        for_people: bool,
    ) -> Result<Tokens<'_, '_>, Error> {
        let Self { names, mut body } = std::mem::take(self);
        body.clear();
        let mut writer = Writer { names, body, parts, marks: Some(marks), for_people, ..Writer::default() };
        let done = value(&mut writer);
        *self = Self { names: writer.names, body: writer.body };
        done.map(|()| Tokens::new(&self.body, self.names.known()))
    }
}

impl<'p> Writer<'p> {
    /// Returns the names followed by the body.
    pub fn finish(mut self) -> Vec<u8> {
        let mut names = Vec::new();
        self.names.write(&mut names);
        self.body.splice(..0, names);
        self.body
    }

    /// Nothing.
    pub fn null(&mut self) {
        self.body.push(NULL);
    }

    /// A truth value.
    pub fn truth(&mut self, it: bool) {
        self.body.push(if it { TRUE } else { FALSE });
    }

    /// A whole number from 0 on.
    pub fn whole(&mut self, it: u128) {
        match u64::try_from(it) {
            Ok(it) => self.small(it),
            Err(_) => {
                self.body.push(NUMBER);
                put_large_number(&mut self.body, it);
            }
        }
    }

    #[inline(never)]
    fn small(&mut self, it: u64) {
        if it < 0x80 { self.body.push(it as u8) } else { self.put_after(NUMBER, it) }
    }

    /// A whole number.
    pub fn signed(&mut self, it: i128) {
        if it < 0 {
            self.body.push(NEGATIVE);
            put_large_number(&mut self.body, !it as u128);
        } else {
            self.whole(it as u128);
        }
    }

    fn small_signed(&mut self, it: i64) {
        if it < 0 { self.put_after(NEGATIVE, !it as u64) } else { self.small(it as u64) }
    }

    /// A number.
    pub fn float(&mut self, it: f64) {
        self.body.push(FLOAT);
        self.body.extend_from_slice(&it.to_le_bytes());
    }

    /// Text.
    pub fn text(&mut self, it: &str) {
        self.begin(TEXT, it.len());
        self.body.extend_from_slice(it.as_bytes());
    }

    /// Bytes.
    pub fn bytes(&mut self, it: &[u8]) {
        self.begin(BYTES, it.len());
        self.body.extend_from_slice(it);
    }

    /// A list of so many values, which follow.
    pub fn list(&mut self, length: usize) {
        self.begin(LIST, length);
    }

    /// A tuple of so many values, which follow.
    pub fn tuple(&mut self, length: usize) {
        self.begin(TUPLE, length);
    }

    /// A map of so many keys and values, which follow in turn.
    pub fn map(&mut self, length: usize) {
        self.begin(MAP, length);
    }

    /// Where the next value begins.
    #[inline]
    pub fn here(&self) -> usize {
        self.body.len()
    }

    /// Says of the value that began at `start` that it is optional, and there.
    #[inline]
    pub fn mark_some(&mut self, start: usize) {
        // Only what could be taken for a missing value has to say so.
        if matches!(self.body[start], NULL | SOME) {
            self.put_some(start);
        }
    }

    #[cold]
    fn put_some(&mut self, start: usize) {
        self.body.insert(start, SOME);
    }

    /// A variant that holds nothing.
    ///
    /// # Errors
    /// If there are too many names.
    pub fn bare_variant(&mut self, name: &'static str) -> Result<(), Error> {
        self.put_name(BARE_VARIANT, name)
    }

    /// A variant; what it holds follows.
    ///
    /// # Errors
    /// If there are too many names.
    pub fn variant(&mut self, name: &'static str) -> Result<(), Error> {
        self.put_name(VARIANT, name)
    }

    #[inline(never)]
    fn put_name(&mut self, first: u8, name: &'static str) -> Result<(), Error> {
        self.names.name(name).map(|number| self.body.extend_from_slice(&numbered(first, number)))
    }

    /// A struct with these fields, whose values follow.
    ///
    /// # Errors
    /// If there are too many kinds of structs.
    pub fn fields(&mut self, fields: &[&'static str]) -> Result<(), Error> {
        let shape = self.names.shape(fields)?;
        self.body.extend_from_slice(&numbered(SHAPE, shape));
        Ok(())
    }

    #[inline]
    fn begin(&mut self, token: u8, length: usize) {
        self.put_after(token, length as u64);
    }

    /// Writes a token and the number that belongs to it.
    #[inline(never)]
    fn put_after(&mut self, token: u8, number: u64) {
        self.body.push(token);
        put_number(&mut self.body, number);
    }

    /// Whether anything is wanted of what a field or a variant holds, when `parts` are of what it is in. If not, that stands in
    /// its place.
    fn enter(&mut self, parts: &'p Parts, name: &str) -> bool {
        let wanted = parts.of(name);
        match wanted {
            Some(wanted) => self.parts = wanted,
            None => self.body.push(ABSENT),
        }
        wanted.is_some()
    }

    /// A variant; whether anything is wanted of what it holds.
    #[inline(never)]
    fn enter_variant(&mut self, name: &'static str) -> Result<bool, Error> {
        self.variant(name)?;
        Ok(self.parts.is_whole() || self.enter(self.parts, name))
    }

    /// Begins a variant of the enum `of` that holds one value. Returns `true` if that value is wanted.
    #[inline(never)]
    fn enter_newtype_variant(&mut self, of: &str, name: &'static str) -> Result<bool, Error> {
        Ok(self.marks.is_some() && self.mark(of) || self.enter_variant(name)?)
    }

    /// Apart, so that the code that writes a type stands once.
    #[inline(never)]
    fn value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
        value.serialize(self)
    }

    /// Takes note of a shared value, which lies at `place`; whether it must be written.
    #[inline(never)]
    fn is_new(&mut self, place: usize) -> bool {
        // Copies of a list share its items in their order.
        if self.shared.get_index(self.last_shared + 1) != Some(&place) {
            return self.look_up_shared(place);
        }
        self.last_shared += 1;
        self.body.push(NEXT);
        false
    }

    #[inline(never)]
    fn look_up_shared(&mut self, place: usize) -> bool {
        let (number, new) = self.shared.insert_full(place);
        self.last_shared = number;
        if new {
            self.body.push(SHARED);
        } else {
            self.put_after(AGAIN, number as u64);
        }
        new
    }

    /// Marks the next value if its type, which has this name, is one of those; whether it is.
    #[inline(never)]
    fn mark(&mut self, name: &str) -> bool {
        let place = self.marks.and_then(|marks| marks.iter().position(|it| *it == name));
        if let Some(place) = place {
            self.body.extend_from_slice(&[MARK, place as u8]);
        }
        place.is_some()
    }
}

/// The token of a shape or of a variant.
#[inline]
fn numbered(first: u8, number: u16) -> [u8; 2] {
    (u16::from(first) << 8 | number).to_be_bytes()
}

macro_rules! numbers {
    ($($method:ident $write:ident $ty:ty as $wide:ty),* $(,)?) => {
        $(#[inline]
        fn $method(self, it: $ty) -> Result<(), Error> {
            self.$write(<$wide>::from(it));
            Ok(())
        })*
    };
}

impl<'a, 'p> Serializer for &'a mut Writer<'p> {
    type Ok = ();
    type Error = Error;
    type SerializeSeq = Items<'a, 'p>;
    type SerializeTuple = Items<'a, 'p>;
    type SerializeTupleStruct = Items<'a, 'p>;
    type SerializeTupleVariant = Items<'a, 'p>;
    type SerializeMap = Items<'a, 'p>;
    type SerializeStruct = Fields<'a, 'p>;
    type SerializeStructVariant = Fields<'a, 'p>;

    numbers! {
        serialize_i8 small_signed i8 as i64, serialize_i16 small_signed i16 as i64,
        serialize_i32 small_signed i32 as i64, serialize_i64 small_signed i64 as i64,
        serialize_i128 signed i128 as i128,
        serialize_u8 small u8 as u64, serialize_u16 small u16 as u64, serialize_u32 small u32 as u64,
        serialize_u64 small u64 as u64, serialize_u128 whole u128 as u128,
        serialize_f32 float f32 as f64, serialize_f64 float f64 as f64, serialize_bool truth bool as bool,
    }
    #[inline]
    fn is_human_readable(&self) -> bool {
        self.for_people
    }
    fn serialize_char(self, it: char) -> Result<(), Error> {
        self.text(it.encode_utf8(&mut [0; 4]));
        Ok(())
    }
    fn serialize_str(self, it: &str) -> Result<(), Error> {
        self.text(it);
        Ok(())
    }
    fn serialize_bytes(self, it: &[u8]) -> Result<(), Error> {
        self.bytes(it);
        Ok(())
    }
    fn serialize_none(self) -> Result<(), Error> {
        self.null();
        Ok(())
    }
    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<(), Error> {
        let start = self.here();
        value.serialize(&mut *self)?;
        self.mark_some(start);
        Ok(())
    }
    fn serialize_unit(self) -> Result<(), Error> {
        self.null();
        Ok(())
    }
    fn serialize_unit_struct(self, _: &'static str) -> Result<(), Error> {
        self.serialize_unit()
    }
    #[inline]
    fn serialize_unit_variant(self, _: &'static str, _: u32, variant: &'static str) -> Result<(), Error> {
        self.bare_variant(variant)
    }
    #[inline]
    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, name: &str, value: &T) -> Result<(), Error> {
        if self.marks.is_some() {
            self.mark(name);
        } else if name == shared::SHARED && !self.is_new(std::ptr::from_ref(value).addr()) {
            return Ok(());
        }
        value.serialize(self)
    }
    #[inline(never)]
    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        name: &'static str,
        _: u32,
        variant: &'static str,
        value: &T,
    ) -> Result<(), Error> {
        let outer = self.parts;
        if self.enter_newtype_variant(name, variant)? {
            self.value(value)?;
            self.parts = outer;
        }
        Ok(())
    }
    fn serialize_seq(self, length: Option<usize>) -> Result<Items<'a, 'p>, Error> {
        self.items(LIST, length)
    }
    fn serialize_tuple(self, length: usize) -> Result<Items<'a, 'p>, Error> {
        self.items(TUPLE, Some(length))
    }
    fn serialize_tuple_struct(self, _: &'static str, length: usize) -> Result<Items<'a, 'p>, Error> {
        self.serialize_tuple(length)
    }
    fn serialize_tuple_variant(
        self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        length: usize,
    ) -> Result<Items<'a, 'p>, Error> {
        let outer = self.parts;
        if self.enter_variant(variant)? {
            self.begin_counted(TUPLE, Some(length), outer)?;
        } else {
            self.begin_unwanted_items();
        }
        Ok(Items::counted(self))
    }
    fn serialize_map(self, length: Option<usize>) -> Result<Items<'a, 'p>, Error> {
        self.items(MAP, length)
    }
    #[inline]
    fn serialize_struct(self, _: &'static str, _: usize) -> Result<Fields<'a, 'p>, Error> {
        Ok(self.begin_struct())
    }
    #[inline]
    fn serialize_struct_variant(
        self,
        _: &'static str,
        _: u32,
        variant: &'static str,
        _: usize,
    ) -> Result<Fields<'a, 'p>, Error> {
        self.begin_struct_variant(variant)
    }
}
