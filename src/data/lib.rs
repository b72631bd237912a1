//! Data with names: how anything that can be serialized is kept, and read again by later versions.
//!
//! [`file`](mod@file) is what everything saved has in common: a header, a checksum, compression. Its body is written by
//! [`write`](fn@write) and read by [`read`](fn@read). A body says what it is made of, so that types may change:
//!
//! - fields and variants are found by their names, whatever their order;
//! - a new field has a default (`#[serde(default)]`), a field that went is passed over, one with a new name knows the
//!   old one (`#[serde(alias = "...")]`);
//! - a field whose meaning changes gets a new name, and the step from the old one stands where it is read
//!   (`#[serde(from = "...")]`).
//!
//! Names stand once, in front. A value of a struct that has not changed since is read field after field, as if there
//! were no names.
extern crate self as distlab_data;

pub mod aside;
pub mod derived;
mod error;
pub mod file;
mod names;
mod parts;
pub mod positional;
mod reader;
mod samples;
pub mod shared;
pub mod source;
mod token;
mod writer;

pub use distlab_derive::{Deserialize, Serialize};
pub use error::{Error, Problem, one_of};
pub use names::{Known, Shape};
pub use parts::Parts;
pub use samples::samples;
pub use serde::de::Deserialize;
use serde::de::DeserializeOwned;
pub use serde::ser::Serialize;
pub use token::{Token, Tokens};
pub use writer::{Desk, Writer};

/// A value as bytes.
///
/// # Errors
/// If the value refuses to be written.
pub fn write<T: Serialize + ?Sized>(value: &T) -> Result<Vec<u8>, Error> {
    let mut writer = Writer::default();
    value.serialize(&mut writer)?;
    Ok(writer.finish())
}

/// A value from the bytes of [`write`](fn@write), perhaps of another version.
///
/// # Errors
/// If the bytes are damaged, or no such value.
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

/// As [`read`], and whether the type knows everything that is there.
///
/// # Errors
/// If the bytes are damaged, or no such value.
pub fn read_known<T: DeserializeOwned>(bytes: &[u8]) -> Result<(T, bool), Error> {
    let (names, body) = Known::read(bytes)?;
    let mut body = source::Body::new(Tokens::new(body, &names));
    let value = take(&mut body)?;
    if body.is_at_end() { Ok((value, body.is_known())) } else { Err(Error::damaged()) }
}

/// A value from wherever it is.
///
/// # Errors
/// If there is no such value.
pub fn take<'a, T: DeserializeOwned>(source: &mut dyn source::Source<'a>) -> Result<T, Error> {
    let mut reader = reader::Reader::new(source);
    let value = T::deserialize(&mut reader)?;
    if reader.is_done() { Ok(value) } else { Err(Error::new("a list or a map was not read to its end")) }
}

#[cfg(test)]
mod tests;
