//! A self-describing serde format for saved files, which later versions can read after their types have
//! changed.
//!
//! The module [`file`](mod@file) is the container of all saved files: a header, a checksum and compression.
//! The body inside it is produced by [`write`](fn@write) and parsed by [`read`](fn@read). A body includes its
//! field and variant names, which allows schema evolution:
//!
//! - Fields and variants are matched by name, in any order.
//! - A new field needs a default (`#[serde(default)]`). A removed field is skipped. A renamed field lists its
//!   old name (`#[serde(alias = "...")]`).
//! - A field whose meaning changes gets a new name, and a migration where it is read
//!   (`#[serde(from = "...")]`).
//!
//! Each name is stored once, in a table before the body. A struct whose fields have not changed is read
//! positionally, without name lookups.
extern crate self as distlab_data;

pub mod derived;
mod error;
pub mod file;
pub mod migrations;
mod names;
mod parts;
pub mod pieces;
mod reader;
pub mod room;
mod samples;
pub mod shared;
pub mod side_table;
pub mod source;
mod token;
mod writer;

pub use distlab_derive::{Deserialize, Serialize};
pub use error::{Error, Problem, one_of};
pub use names::{NameTable, Shape};
pub use parts::Selection;
pub use samples::{Variant, samples, variants};
pub use serde::de::Deserialize;
use serde::de::DeserializeOwned;
pub use serde::ser::Serialize;
pub use token::put_number;
pub use token::{Token, Tokens};
pub use writer::{Scratch, Writer};

/// Returns `true`, as the default of a saved flag.
pub fn yes() -> bool {
    true
}

/// Serializes `value` to bytes.
///
/// # Errors
/// Fails if the value's `Serialize` implementation fails.
pub fn write<T: Serialize + ?Sized>(value: &T) -> Result<Vec<u8>, Error> {
    let mut writer = Writer::default();
    value.serialize(&mut writer)?;
    Ok(writer.finish())
}

/// Deserializes a value from the output of [`write`](fn@write), which may come from another version.
///
/// # Errors
/// Fails if the bytes are corrupt or do not encode a `T`.
///
/// ```
/// # use serde::{Deserialize, Serialize};
/// #[derive(Serialize)]
/// struct Before { size: u8, colour: &'static str }
/// #[derive(Deserialize)]
/// struct After { #[serde(default)] weight: u8, size: u32 }
///
/// let saved = distlab_data::write(&Before { size: 3, colour: "red" })?;
/// let read: After = distlab_data::read(&saved)?;
/// assert_eq!((read.weight, read.size), (0, 3));
/// # Ok::<(), distlab_data::Error>(())
/// ```
pub fn read<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Error> {
    read_known(bytes).map(|(value, _)| value)
}

/// Like [`read`], but also returns `true` if `T` recognized all fields in the input, and `false` if some were
/// skipped.
///
/// # Errors
/// Fails if the bytes are corrupt or do not encode a `T`.
pub fn read_known<T: DeserializeOwned>(bytes: &[u8]) -> Result<(T, bool), Error> {
    let (names, body) = NameTable::read(bytes)?;
    let mut body = source::Body::new(Tokens::new(body, &names));
    let value = read_all(reader::Reader::new(&mut body))?;
    if body.is_at_end() { Ok((value, body.is_known())) } else { Err(Error::damaged()) }
}

/// Deserializes a value from any [`Source`](source::Source).
///
/// # Errors
/// Fails if the source does not hold a `T`.
pub fn read_from<'a, T: DeserializeOwned>(source: &mut dyn source::Source<'a>) -> Result<T, Error> {
    read_all(reader::Reader::new(source))
}

fn read_all<T: DeserializeOwned>(mut reader: reader::Reader<'_, '_>) -> Result<T, Error> {
    let value = T::deserialize(&mut reader)?;
    if reader.is_done() { Ok(value) } else { Err(Error::new("a list or a map was not read to its end")) }
}

#[cfg(test)]
mod tests;
