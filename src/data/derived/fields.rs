//! Fields with names, read into places that a derived function has made ready.
use std::fmt;
use std::marker::PhantomData;

use serde::de::{
    Deserialize, DeserializeSeed, Deserializer, Error, IgnoredAny, MapAccess, SeqAccess, VariantAccess,
    Visitor,
};

use super::Names;

/// The fields of a struct or of a variant.
#[derive(Debug)]
pub struct Fields {
    /// What they are called.
    pub names: Names,
    /// A bit for each that has no default.
    pub required: u128,
    /// Whether others are refused.
    pub closed: bool,
}

/// A struct, or an enum of which some variants have fields with names.
pub trait FromFields<'de>: Sized {
    /// The struct, or the variant of this number.
    ///
    /// # Errors
    /// Those of [`fill`].
    fn from_fields<A: Access<'de>>(variant: usize, from: &mut A) -> Result<Self, A::Error>;
}

/// Reads a struct.
///
/// # Errors
/// If that is none with these fields.
pub fn structure<'de, T: FromFields<'de>, D: Deserializer<'de>>(
    from: D,
    fields: &'static Fields,
) -> Result<T, D::Error> {
    from.deserialize_struct(fields.names.of, fields.names.names, Visit(fields, 0, PhantomData))
}

/// Reads the fields of a variant.
///
/// # Errors
/// If those are others.
#[inline(never)]
pub fn variant_fields<'de, T: FromFields<'de>, A: VariantAccess<'de>>(
    from: A,
    variant: usize,
    fields: &'static Fields,
) -> Result<T, A::Error> {
    from.struct_variant(fields.names.names, Visit(fields, variant, PhantomData))
}

/// Reads all fields that are given, each into its place.
///
/// # Errors
/// Those of a value; or one is missing, unknown, or given twice.
#[inline(never)]
pub fn fill<'de, A: Access<'de>>(
    from: &mut A,
    places: &mut [&mut dyn Place<'de, A>],
) -> Result<(), A::Error> {
    let Fields { names: Names { names, .. }, required, .. } = from.fields();
    let (mut given, mut expected) = (0_u128, 0);
    while let Some(field) = from.next(expected)? {
        if given >> field & 1 == 1 {
            return Err(Error::duplicate_field(names[field]));
        }
        given |= u128::from(places[field].fill(from)?) << field;
        expected = field + 1;
    }
    match required & !given {
        0 => Ok(()),
        missing => Err(Error::missing_field(names[missing.trailing_zeros() as usize])),
    }
}

/// Where the value of a field is put: a variable that holds its default, or a [`Required`].
pub trait Place<'de, A: Access<'de>> {
    /// Reads the value; whether there was one.
    fn fill(&mut self, from: &mut A) -> Result<bool, A::Error>;
}

impl<'de, A: Access<'de>, T: Deserialize<'de>> Place<'de, A> for T {
    fn fill(&mut self, from: &mut A) -> Result<bool, A::Error> {
        from.value(|value| *self = value)
    }
}

/// The place of a field without a default.
#[derive(Debug)]
pub struct Required<T>(pub Option<T>);

impl<'de, A: Access<'de>, T: Deserialize<'de>> Place<'de, A> for Required<T> {
    fn fill(&mut self, from: &mut A) -> Result<bool, A::Error> {
        // No field is read twice: there is nothing to drop, and no code for it.
        from.value(|value| std::mem::forget(self.0.replace(value)))
    }
}

impl<T> Required<T> {
    /// The value, when [`fill`] has gone well.
    #[inline]
    pub fn given(self) -> T {
        match self.0 {
            Some(value) => value,
            None => not_given(),
        }
    }
}

#[cold]
fn not_given() -> ! {
    unreachable!("a field that is missing was refused")
}

/// Fields as a format has them: by name, or one after the other.
pub trait Access<'de> {
    /// The format's.
    type Error: Error;
    /// Which there are.
    fn fields(&self) -> &'static Fields;
    /// The number of the next field that is given; mostly it is the one that is `expected`.
    fn next(&mut self, expected: usize) -> Result<Option<usize>, Self::Error>;
    /// Hands its value to `put`; whether there was one.
    fn value<T: Deserialize<'de>>(&mut self, put: impl FnOnce(T)) -> Result<bool, Self::Error>;
}

struct ByName<A>(&'static Fields, A);

impl<'de, A: MapAccess<'de>> Access<'de> for ByName<A> {
    type Error = A::Error;
    fn fields(&self) -> &'static Fields {
        self.0
    }
    fn next(&mut self, expected: usize) -> Result<Option<usize>, A::Error> {
        while let Some(known) = self.1.next_key_seed(Name(self.0, expected))? {
            if known.is_some() {
                return Ok(known);
            }
            self.1.next_value::<IgnoredAny>()?;
        }
        Ok(None)
    }
    #[inline]
    fn value<T: Deserialize<'de>>(&mut self, put: impl FnOnce(T)) -> Result<bool, A::Error> {
        match self.1.next_value_seed(PhantomData) {
            Ok(value) => put(value),
            Err(error) => return Err(error),
        }
        Ok(true)
    }
}

struct InOrder<A>(&'static Fields, A);

impl<'de, A: SeqAccess<'de>> Access<'de> for InOrder<A> {
    type Error = A::Error;
    fn fields(&self) -> &'static Fields {
        self.0
    }
    fn next(&mut self, expected: usize) -> Result<Option<usize>, A::Error> {
        Ok((expected < self.0.names.names.len()).then_some(expected))
    }
    fn value<T: Deserialize<'de>>(&mut self, put: impl FnOnce(T)) -> Result<bool, A::Error> {
        Ok(self.1.next_element()?.map(put).is_some())
    }
}

/// Reads the name of a field, which is likely to be that of this number; none: it is to be passed over.
struct Name(&'static Fields, usize);

impl<'de> DeserializeSeed<'de> for Name {
    type Value = Option<usize>;
    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<Option<usize>, D::Error> {
        from.deserialize_identifier(self)
    }
}

impl Visitor<'_> for Name {
    type Value = Option<usize>;
    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("field identifier")
    }
    fn visit_str<E: Error>(self, name: &str) -> Result<Option<usize>, E> {
        let Self(Fields { names, closed, .. }, expected) = self;
        if names.names.get(expected).is_some_and(|it| *it == name) {
            return Ok(Some(expected));
        }
        match names.find(name) {
            None if *closed => Err(E::unknown_field(name, names.names)),
            found => Ok(found),
        }
    }
}

/// Reads the fields of a struct, or of the variant of this number.
struct Visit<T>(&'static Fields, usize, PhantomData<T>);

impl<'de, T: FromFields<'de>> Visitor<'de> for Visit<T> {
    type Value = T;
    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "struct {}", self.0.names.of)
    }
    fn visit_map<A: MapAccess<'de>>(self, from: A) -> Result<T, A::Error> {
        T::from_fields(self.1, &mut ByName(self.0, from))
    }
    fn visit_seq<A: SeqAccess<'de>>(self, from: A) -> Result<T, A::Error> {
        T::from_fields(self.1, &mut InOrder(self.0, from))
    }
}
