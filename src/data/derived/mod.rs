//! Runtime support for the [`Serialize`](macro@crate::Serialize) and
//! [`Deserialize`](macro@crate::Deserialize) derives.
//!
//! For each type, serde's own derive generates the code that matches names and detects missing or duplicate
//! fields. For the roughly one thousand types of this project, that would be more than half of the code that
//! the compiler has to check. Our derive generates only a table of names and the few lines that build the
//! value, and shares the rest through this module. When serializing, it also announces the struct's
//! [field list](FIELD_LIST). The traits and the data model are serde's, so types that use either derive can
//! be mixed.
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
//! | on a | supported attributes (any other is a compile error) |
//! |---|---|
//! | type | `bound`, `default`, `deny_unknown_fields`, `from`, `into`, `rename`, `rename_all`, `transparent`, `try_from` |
//! | variant | `alias`, `rename` |
//! | field | `alias`, `default`, `rename`, `skip`, `with` |
//!
//! There are two differences from serde. `with = "module"` uses the wrapper types `module::Read` and
//! `module::Write` instead of functions. A field without a default may be missing only if its type is written
//! as `Option<...>`, and not through a type alias.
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

/// The prefix of a field list, which is a string that lists all field names of a struct, such as
/// `distlab::Fields["term", "log"]`.
///
/// A derived struct passes its field list to `skip_field` before its first field. Other formats ignore the
/// call. The [`Writer`](crate::Writer) uses the string to look up the struct's shape in one step.
pub const FIELD_LIST: &str = "distlab::Fields";

/// The names of the variants of an enum, or of the fields of a struct.
#[derive(Debug)]
pub struct Names {
    /// The name of the enum or struct.
    pub of: &'static str,
    /// The names in declaration order.
    pub names: &'static [&'static str],
    /// The aliases, each with the index of the name that it stands for.
    pub aliases: &'static [(&'static str, usize)],
}

impl Names {
    fn find(&self, name: &str) -> Option<usize> {
        let alias = || self.aliases.iter().find(|it| it.0 == name).map(|it| it.1);
        self.names.iter().position(|it| *it == name).or_else(alias)
    }
}

/// Builds an enum that has variants with content.
pub trait FromVariant<'de>: Sized {
    /// Deserializes the variant with the given index.
    ///
    /// # Errors
    /// Fails if deserializing the content fails.
    fn from_variant<A: VariantAccess<'de>>(variant: usize, from: A) -> Result<Self, A::Error>;
}

/// Deserializes an enum.
///
/// # Errors
/// Fails if the input is not a valid variant of the enum.
pub fn variant<'de, T: FromVariant<'de>, D: Deserializer<'de>>(
    from: D,
    names: &'static Names,
) -> Result<T, D::Error> {
    from.deserialize_enum(names.of, names.names, Variant(names, PhantomData))
}

/// Deserializes an enum that has only unit variants, and returns the index of the variant.
///
/// # Errors
/// Fails if the input is not a variant of the enum.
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

/// Deserializes the content of a newtype or tuple variant.
///
/// # Errors
/// Fails if deserializing the content fails.
#[inline]
pub fn held<'de, T: Deserialize<'de>, A: VariantAccess<'de>>(from: A) -> Result<T, A::Error> {
    from.newtype_variant_seed(PhantomData)
}

/// Deserializes the content of the newtype struct `name`.
///
/// # Errors
/// Fails if deserializing the content fails.
pub fn newtype<'de, T: Deserialize<'de>, D: Deserializer<'de>>(
    from: D,
    name: &'static str,
) -> Result<T, D::Error> {
    from.deserialize_newtype_struct(name, Newtype(PhantomData))
}

/// Deserializes a `Read` and converts it to a `T`.
///
/// # Errors
/// Fails if deserialization or conversion fails.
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
        match from.variant_seed(VariantIndex(self.0)) {
            Ok((variant, from)) => T::from_variant(variant, from),
            Err(error) => Err(error),
        }
    }
}

/// Deserializes a variant identifier, given as a name or an index.
struct VariantIndex(&'static Names);

impl<'de> DeserializeSeed<'de> for VariantIndex {
    type Value = usize;
    #[inline(never)]
    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<usize, D::Error> {
        from.deserialize_identifier(self)
    }
}

impl Visitor<'_> for VariantIndex {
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
