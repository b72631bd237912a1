//! What derived [`Serialize`](macro@crate::Serialize) and [`Deserialize`](macro@crate::Deserialize) call.
//!
//! To read a type, serde's own macro spells out how names are matched, what is missing and what stands twice: for the thousand
//! types here that was more than half of what the compiler had to check. This one derives a table of names and the few lines
//! that build the value; the rest stands here, once. To write a type, it also announces its
//! [field list](FIELD_LIST). The traits are serde's and so is the data, so types of either kind mix.
//!
//! ```
//! use distlab_data::{Deserialize, Serialize};
//!
//! #[derive(Debug, PartialEq, Serialize, Deserialize)]
//! #[serde(rename_all = "snake_case")]
//! enum Msg { Ping, Vote { term: u64, #[serde(default)] granted: bool } }
//!
//! let vote = Msg::Vote { term: 3, granted: true };
//! assert_eq!(distlab_data::read(&distlab_data::write(&vote)?), Ok(vote));
//! # Ok::<(), distlab_data::Error>(())
//! ```
//!
//! | of a | attributes; any other one is refused |
//! |---|---|
//! | type | `bound`, `default`, `deny_unknown_fields`, `from`, `into`, `rename`, `rename_all`, `transparent`, `try_from` |
//! | variant | `alias`, `rename` |
//! | field | `alias`, `default`, `rename`, `skip`, `with` |
//!
//! Two things differ. `with = "module"` reads a `module::Read` and writes a `module::Write`, which wrap the value. And a field may be missing without a
//! default only if its type is spelled `Option<...>`, not under another name.
mod fields;
#[cfg(test)]
mod tests;

use std::fmt::{self, Display};
use std::marker::PhantomData;
pub use std::option::Option::None;
pub use std::result::Result::{self, Err, Ok};

pub use fields::{Access, Fields, FromFields, Required, fill, structure, variant_fields};
pub use serde::de::{Deserialize, Deserializer, VariantAccess};
use serde::de::{DeserializeSeed, EnumAccess, Error, Unexpected, Visitor};
pub use serde::ser::{
    Serialize, SerializeStruct, SerializeStructVariant, SerializeTupleStruct, SerializeTupleVariant,
    Serializer,
};

/// The prefix of a field list: a text that spells out all field names of a struct, such as `distlab::Fields["term", "log"]`.
///
/// A derived struct passes its field list to `skip_field` before its first field. Other formats ignore that; the
/// [`Writer`](crate::Writer) looks up the struct's shape by this one text.
pub const FIELD_LIST: &str = "distlab::Fields";

/// The names of variants or of fields.
#[derive(Debug)]
pub struct Names {
    /// Whose they are.
    pub of: &'static str,
    /// In their order.
    pub names: &'static [&'static str],
    /// Other names, and for which of them each stands.
    pub aliases: &'static [(&'static str, usize)],
}

impl Names {
    fn find(&self, name: &str) -> Option<usize> {
        let alias = || self.aliases.iter().find(|it| it.0 == name).map(|it| it.1);
        self.names.iter().position(|it| *it == name).or_else(alias)
    }
}

/// An enum of which some variants hold something.
pub trait FromVariant<'de>: Sized {
    /// The variant of this number.
    ///
    /// # Errors
    /// Those of what it holds.
    fn from_variant<A: VariantAccess<'de>>(variant: usize, from: A) -> Result<Self, A::Error>;
}

/// Reads an enum.
///
/// # Errors
/// If that is none of these.
pub fn variant<'de, T: FromVariant<'de>, D: Deserializer<'de>>(
    from: D,
    names: &'static Names,
) -> Result<T, D::Error> {
    from.deserialize_enum(names.of, names.names, Variant(names, PhantomData))
}

/// Reads an enum whose variants hold nothing; the number of one.
///
/// # Errors
/// If that is none of these.
#[inline(never)]
pub fn bare_variant<'de, D: Deserializer<'de>>(from: D, names: &'static Names) -> Result<usize, D::Error> {
    struct Number(usize);
    impl<'de> FromVariant<'de> for Number {
        fn from_variant<A: VariantAccess<'de>>(variant: usize, from: A) -> Result<Self, A::Error> {
            from.unit_variant().map(|()| Self(variant))
        }
    }
    variant(from, names).map(|Number(it)| it)
}

/// Reads what a variant holds.
///
/// # Errors
/// Those of the value.
#[inline]
pub fn held<'de, T: Deserialize<'de>, A: VariantAccess<'de>>(from: A) -> Result<T, A::Error> {
    from.newtype_variant_seed(PhantomData)
}

/// Reads what a type of this name wraps.
///
/// # Errors
/// Those of the value.
pub fn newtype<'de, T: Deserialize<'de>, D: Deserializer<'de>>(
    from: D,
    name: &'static str,
) -> Result<T, D::Error> {
    from.deserialize_newtype_struct(name, Newtype(PhantomData))
}

/// Reads a value of one type, and makes one of another type of it.
///
/// # Errors
/// Those of either.
pub fn try_from<'de, Read, T, D>(from: D) -> Result<T, D::Error>
where
    Read: Deserialize<'de>,
    T: TryFrom<Read, Error: Display>,
    D: Deserializer<'de>,
{
    T::try_from(Read::deserialize(from)?).map_err(Error::custom)
}

struct Variant<T>(&'static Names, PhantomData<T>);

impl<'de, T: FromVariant<'de>> Visitor<'de> for Variant<T> {
    type Value = T;
    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "enum {}", self.0.of)
    }
    fn visit_enum<A: EnumAccess<'de>>(self, from: A) -> Result<T, A::Error> {
        match from.variant_seed(Which(self.0)) {
            Ok((variant, from)) => T::from_variant(variant, from),
            Err(error) => Err(error),
        }
    }
}

/// Reads which variant it is, by name or by number.
struct Which(&'static Names);

impl<'de> DeserializeSeed<'de> for Which {
    type Value = usize;
    #[inline(never)]
    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<usize, D::Error> {
        from.deserialize_identifier(self)
    }
}

impl Visitor<'_> for Which {
    type Value = usize;
    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("variant identifier")
    }
    fn visit_u64<E: Error>(self, number: u64) -> Result<usize, E> {
        let known = usize::try_from(number).ok().filter(|it| *it < self.0.names.len());
        known.ok_or_else(|| E::invalid_value(Unexpected::Unsigned(number), &self))
    }
    fn visit_str<E: Error>(self, name: &str) -> Result<usize, E> {
        self.0.find(name).ok_or_else(|| E::unknown_variant(name, self.0.names))
    }
}

struct Newtype<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for Newtype<T> {
    type Value = T;
    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a wrapped value")
    }
    fn visit_newtype_struct<D: Deserializer<'de>>(self, from: D) -> Result<T, D::Error> {
        T::deserialize(from)
    }
}
