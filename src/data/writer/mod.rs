//! The serde `Serializer` of the self-describing format.
//!
//! Generic methods are compiled for every serialized type, so they are kept short.
mod fields;
mod items;
pub(crate) mod stream;

use std::hash::BuildHasher;

use hashbrown::HashTable;
use rustc_hash::FxBuildHasher;
use serde::ser::{Serialize, Serializer};

use self::fields::Fields;
use self::items::{Items, List};
use self::stream::{Header, PIECE_LEN, Store, Stream};
use super::Error;
use super::names::NameInterner;
use super::parts::{Selection, WHOLE};
use super::pieces::{PIECES, TAKES_PIECES};
use super::shared;
use super::token::{
    ABSENT, AGAIN, BARE_VARIANT, BYTES, FALSE, FLOAT, LIST, MAP, MARK, NEGATIVE, NEXT, NULL, NUMBER, SHAPE,
    SHARED, SOME, TEXT, TRUE, TUPLE, Tokens, VARIANT, put_large_number, put_number,
};

/// Builds a body and its name table.
///
/// It implements serde's `Serializer`. Values without a Rust type can be written with its inherent methods.
#[derive(Debug)]
pub struct Writer<'p> {
    names: NameInterner,
    /// The body or, with a stream, the part of it that has not been passed on.
    body: Vec<u8>,
    stream: Option<Stream<'p>>,
    /// The number of bytes that have left `body`.
    spilled: u64,
    /// The length of `body` from which it is passed on, or its growth is checked.
    full_len: usize,
    /// The headers of the unfinished values that may still change them, outermost first.
    headers: Vec<Header>,
    /// Whether byte strings are the pieces of a longer one.
    is_joining: bool,
    has_room: fn(usize) -> bool,
    is_out_of_memory: bool,
    /// The selected parts of the next value.
    parts: &'p Selection,
    /// The names of the types whose values get a `MARK` tag, so that a reader can recognize them (for example
    /// node IDs), or `None` when writing a file.
    marks: Option<&'static [&'static str]>,
    human_readable: bool,
    /// The addresses of the shared values written so far. The index is the value's number.
    shared: Vec<usize>,
    /// Those numbers, by the hash of the address. An `IndexSet` would need twice the memory.
    shared_numbers: HashTable<u32>,
    /// The number of the shared value that was last written or referenced.
    last_shared: usize,
    /// The stack of open lists, tuples and maps whose items are counted, outermost first.
    lists: Vec<List<'p>>,
    /// The field names collected so far for the open structs that have no shape yet, outermost first.
    field_names: Vec<&'static str>,
}

impl Default for Writer<'_> {
    fn default() -> Self {
        Self {
            names: NameInterner::default(),
            body: Vec::new(),
            stream: None,
            spilled: 0,
            full_len: PIECE_LEN,
            headers: Vec::new(),
            is_joining: false,
            has_room: |_| true,
            is_out_of_memory: false,
            parts: &WHOLE,
            marks: None,
            human_readable: false,
            shared: Vec::new(),
            shared_numbers: HashTable::new(),
            last_shared: 0,
            lists: Vec::new(),
            field_names: Vec::new(),
        }
    }
}

/// Scratch state for serializing values that are read back immediately. It keeps the name table and the
/// buffer between calls.
#[derive(Debug, Default)]
pub struct Scratch {
    names: NameInterner,
    body: Vec<u8>,
    has_room: Option<fn(usize) -> bool>,
}

impl Scratch {
    /// Makes the serialization of a large value fail unless `has_room` accepts the bytes that it needs.
    pub fn limit_memory(&mut self, has_room: fn(usize) -> bool) {
        self.has_room = Some(has_room);
    }

    /// Serializes the selected `parts` of `value` in its human-readable representation, and returns the
    /// tokens. Each value of a type named in `marks` is preceded by a `Token::Marked` with the index of that
    /// name.
    ///
    /// # Errors
    /// Fails if the value's `Serialize` implementation fails.
    pub fn show<T: Serialize + ?Sized>(
        &mut self,
        value: &T,
        parts: &Selection,
        marks: &'static [&'static str],
    ) -> Result<Tokens<'_, '_>, Error> {
        self.write_tokens(&|writer| writer.value(value), parts, marks, true)
    }

    /// Serializes `value` in the representation used for files, and returns the tokens. Each value of a type
    /// named in `marks` is preceded by a `Token::Marked` with the index of that name.
    ///
    /// # Errors
    /// Fails if the value's `Serialize` implementation fails.
    pub fn mark<T: Serialize + ?Sized>(
        &mut self,
        value: &T,
        marks: &'static [&'static str],
    ) -> Result<Tokens<'_, '_>, Error> {
        self.write_tokens(&|writer| writer.value(value), &WHOLE, marks, false)
    }

    #[inline(never)]
    fn write_tokens(
        &mut self,
        value: &dyn Fn(&mut Writer<'_>) -> Result<(), Error>,
        parts: &Selection,
        marks: &'static [&'static str],
        human_readable: bool,
    ) -> Result<Tokens<'_, '_>, Error> {
        let Self { names, mut body, has_room } = std::mem::take(self);
        body.clear();
        let mut writer =
            Writer { names, body, parts, marks: Some(marks), human_readable, ..Writer::default() };
        writer.has_room = has_room.unwrap_or(writer.has_room);
        let done = value(&mut writer).and_then(|()| writer.check_memory());
        *self = Self { names: writer.names, body: writer.body, has_room };
        done.map(|()| Tokens::new(&self.body, self.names.known()))
    }
}

impl<'p> Writer<'p> {
    /// Creates a writer that passes a long body to `store`.
    pub(crate) fn streaming(store: Store<'p>, has_room: fn(usize) -> bool) -> Self {
        Self { stream: Some(Stream::new(store)), has_room, ..Self::default() }
    }

    /// Returns the stream, if it has received anything, and the bytes that it has not. They precede a stream, since
    /// they are then only the name table.
    pub(crate) fn finish_stream(mut self) -> Result<(Vec<u8>, Option<Stream<'p>>), Error> {
        self.check_memory()?;
        let mut stream = self.stream.take().filter(|_| self.spilled > 0);
        if let Some(stream) = &mut stream {
            stream.push(&std::mem::take(&mut self.body));
        }
        Ok((self.finish(), stream))
    }

    fn check_memory(&self) -> Result<(), Error> {
        if self.is_out_of_memory { Err(Error::new("there is not enough memory")) } else { Ok(()) }
    }

    /// Returns the name table followed by the body.
    pub fn finish(mut self) -> Vec<u8> {
        let mut names = Vec::new();
        self.names.known().write(&mut names);
        self.body.splice(..0, names);
        self.body
    }

    /// Writes the unit value or `None`.
    pub fn null(&mut self) {
        self.body.push(NULL);
    }

    /// Writes a Boolean.
    pub fn truth(&mut self, it: bool) {
        self.body.push(if it { TRUE } else { FALSE });
    }

    /// Writes an unsigned integer.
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
        if it < 0x80 {
            self.body.push(it as u8)
        } else {
            self.put_after(NUMBER, it)
        }
        self.spill_if_full();
    }

    /// Writes a signed integer.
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

    /// Writes a floating-point number.
    pub fn float(&mut self, it: f64) {
        self.body.push(FLOAT);
        self.append(&it.to_le_bytes());
    }

    /// Writes a string.
    pub fn text(&mut self, it: &str) {
        self.begin(TEXT, it.len());
        self.append(it.as_bytes());
    }

    /// Writes a byte string.
    pub fn bytes(&mut self, it: &[u8]) {
        if self.is_joining {
            self.count_piece(it.len());
        } else {
            self.begin(BYTES, it.len());
        }
        self.append(it);
    }

    /// Starts a list. The caller must then write `length` items.
    pub fn list(&mut self, length: usize) {
        self.begin(LIST, length);
    }

    /// Starts a tuple. The caller must then write `length` items.
    pub fn tuple(&mut self, length: usize) {
        self.begin(TUPLE, length);
    }

    /// Starts a map. The caller must then write `length` pairs of key and value.
    pub fn map(&mut self, length: usize) {
        self.begin(MAP, length);
    }

    /// Returns the offset at which the next value will start.
    #[inline]
    pub fn here(&self) -> usize {
        self.body.len()
    }

    /// Wraps the value that was written at offset `start` in `Some`.
    #[inline]
    pub fn mark_some(&mut self, start: usize) {
        // The tag is needed only if the content could be mistaken for `None` or for another tag.
        if matches!(self.body[start], NULL | SOME) {
            self.put_some(start);
        }
    }

    #[cold]
    fn put_some(&mut self, start: usize) {
        self.body.insert(start, SOME);
    }

    /// Writes a unit variant.
    ///
    /// # Errors
    /// Fails if the body has too many distinct variant names.
    pub fn bare_variant(&mut self, name: &'static str) -> Result<(), Error> {
        self.put_name(BARE_VARIANT, name)
    }

    /// Starts a variant. The caller must then write its content.
    ///
    /// # Errors
    /// Fails if the body has too many distinct variant names.
    pub fn variant(&mut self, name: &'static str) -> Result<(), Error> {
        self.put_name(VARIANT, name)
    }

    #[inline(never)]
    fn put_name(&mut self, first: u8, name: &'static str) -> Result<(), Error> {
        self.names.name(name).map(|number| self.body.extend_from_slice(&numbered(first, number)))
    }

    /// Starts a struct. The caller must then write the values of `fields`.
    ///
    /// # Errors
    /// Fails if the body has too many distinct struct shapes.
    pub fn fields(&mut self, fields: &[&'static str]) -> Result<(), Error> {
        let shape = self.names.shape(fields)?;
        self.body.extend_from_slice(&numbered(SHAPE, shape));
        Ok(())
    }

    #[inline]
    fn begin(&mut self, token: u8, length: usize) {
        self.put_after(token, length as u64);
    }

    /// Writes a token followed by a varint.
    #[inline(never)]
    fn put_after(&mut self, token: u8, number: u64) {
        self.body.push(token);
        put_number(&mut self.body, number);
    }

    /// Narrows the selection from `parts` to its field or variant `name`. If that is not selected, writes a
    /// placeholder and returns `false`.
    fn enter(&mut self, parts: &'p Selection, name: &str) -> bool {
        let wanted = parts.of(name);
        match wanted {
            Some(wanted) => self.parts = wanted,
            None => self.body.push(ABSENT),
        }
        wanted.is_some()
    }

    /// Starts a variant. Returns `true` if its content is selected.
    #[inline(never)]
    fn enter_variant(&mut self, name: &'static str) -> Result<bool, Error> {
        self.variant(name)?;
        Ok(self.parts.is_whole() || self.enter(self.parts, name))
    }

    /// Starts a newtype variant of the enum `of`. If that enum is a marked type, writes the mark instead of
    /// the variant's name. Returns `true` if the content must be written.
    #[inline(never)]
    fn enter_newtype_variant(&mut self, of: &str, name: &'static str) -> Result<bool, Error> {
        Ok(self.marks.is_some() && self.mark(of) || self.enter_variant(name)?)
    }

    /// Serializes `value`. Not inlined, so that the code for each type is generated only once.
    #[inline(never)]
    fn value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
        value.serialize(self)
    }

    /// Writes the token for the shared value at `address`. Returns `true` on its first occurrence, when its
    /// content must follow.
    #[inline(never)]
    fn is_new(&mut self, address: usize) -> bool {
        // Copies of a list refer to their shared items in the same order, so try the next number first.
        if self.shared.get(self.last_shared + 1) != Some(&address) {
            return self.look_up_shared(address);
        }
        self.last_shared += 1;
        self.body.push(NEXT);
        false
    }

    #[inline(never)]
    fn look_up_shared(&mut self, address: usize) -> bool {
        let hash = FxBuildHasher.hash_one(address);
        if let Some(&number) =
            self.shared_numbers.find(hash, |number| self.shared[*number as usize] == address)
        {
            self.last_shared = number as usize;
            self.put_after(AGAIN, number.into());
            return false;
        }
        // Each table doubles when it is full, and may be copied for that.
        let count = self.shared.len();
        let is_full = count == self.shared.capacity() || count == self.shared_numbers.capacity();
        if !is_full || self.require(16 * count) {
            let rehash = |number: &u32| FxBuildHasher.hash_one(self.shared[*number as usize]);
            self.shared_numbers.insert_unique(hash, count as u32, rehash);
            self.shared.push(address);
        }
        self.last_shared = count;
        self.body.push(SHARED);
        true
    }

    /// Writes a mark if the type `name` is in `marks`. Returns `true` if it did.
    #[inline(never)]
    fn mark(&mut self, name: &str) -> bool {
        let index = self.marks.and_then(|marks| marks.iter().position(|it| *it == name));
        if let Some(index) = index {
            self.body.extend_from_slice(&[MARK, index as u8]);
        }
        index.is_some()
    }
}

/// Encodes the two-byte token of a shape or a variant.
#[inline]
pub(crate) fn numbered(first: u8, number: u16) -> [u8; 2] {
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
        self.human_readable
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
        let (start, spilled) = (self.here(), self.spilled);
        value.serialize(&mut *self)?;
        // A value during which the buffer was passed on does not begin with `NULL` or `SOME`.
        if self.spilled == spilled {
            self.mark_some(start);
        }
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
        } else if name == PIECES {
            TAKES_PIECES.set(self.stream.is_some());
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
    fn serialize_tuple_struct(self, name: &'static str, length: usize) -> Result<Items<'a, 'p>, Error> {
        self.is_joining = name == PIECES;
        if self.is_joining { self.items(BYTES, None) } else { self.serialize_tuple(length) }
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
