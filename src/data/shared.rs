//! Values that several places share: written once, and shared again when they are read.
//!
//! ```
//! use std::sync::Arc;
//! #[derive(serde::Serialize, serde::Deserialize)]
//! struct Entry(#[serde(with = "distlab_data::shared")] Arc<String>);
//!
//! let text = Arc::new("x".repeat(1000));
//! let saved = distlab_data::write(&[Entry(text.clone()), Entry(text)])?;
//! assert!(saved.len() < 1100);
//! let [a, b]: [Entry; 2] = distlab_data::read(&saved)?;
//! assert!(Arc::ptr_eq(&a.0, &b.0));
//! # Ok::<(), distlab_data::Error>(())
//! ```
//!
//! To any other format it is the value itself. The writer knows values by where they lie, so they must outlive the
//! writing: nothing that is made only to be written can be shared.
use std::any::Any;
use std::cell::RefCell;
use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;

use serde::de::{Deserialize, DeserializeOwned, Deserializer, Visitor};
use serde::{Serialize, Serializer};

/// The name by which writer and reader know such a value.
pub(super) const SHARED: &str = "distlab::Shared";

/// A value of a type that only its reader knows.
pub(super) type Known = Arc<dyn Any + Send + Sync>;

thread_local! {
    /// What a reader has found already, on its way in; what was read, on its way out. Nothing at all: there is no reader, and
    /// what is read comes from another format.
    static HANDED: RefCell<Option<Option<Known>>> = const { RefCell::new(None) };
}

/// Hands a value, if it is known, to whoever reads a shared one next.
pub(super) fn hand(value: Option<Known>) {
    HANDED.set(Some(value));
}

/// The value that was read.
pub(super) fn handed() -> Option<Known> {
    HANDED.take().flatten()
}

/// For `#[serde(with = "...")]`.
///
/// # Errors
/// Those of the value.
pub fn serialize<T: Serialize, S: Serializer>(value: &Arc<T>, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_newtype_struct(SHARED, &**value)
}

/// For `#[serde(with = "...")]`.
///
/// # Errors
/// Those of the value.
pub fn deserialize<'de, T, D>(deserializer: D) -> Result<Arc<T>, D::Error>
where
    T: DeserializeOwned + Send + Sync + 'static,
    D: Deserializer<'de>,
{
    deserializer.deserialize_newtype_struct(SHARED, Shared(PhantomData))
}

/// What [derived](crate::derived) code writes.
#[derive(Debug)]
pub struct Write<'a, T>(pub &'a Arc<T>);

impl<T: Serialize> Serialize for Write<'_, T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serialize(self.0, serializer)
    }
}

/// What derived code reads.
#[derive(Debug)]
pub struct Read<T>(pub Arc<T>);

impl<'de, T: DeserializeOwned + Send + Sync + 'static> Deserialize<'de> for Read<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserialize(deserializer).map(Self)
    }
}

struct Shared<T>(PhantomData<T>);

impl<'de, T: DeserializeOwned + Send + Sync + 'static> Visitor<'de> for Shared<T> {
    type Value = Arc<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a shared value")
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, deserializer: D) -> Result<Arc<T>, D::Error> {
        let Some(known) = HANDED.take() else { return T::deserialize(deserializer).map(Arc::new) };
        if let Some(known) = known.and_then(|it| it.downcast::<T>().ok()) {
            return Ok(known);
        }
        let value = Arc::new(T::deserialize(deserializer)?);
        hand(Some(value.clone()));
        Ok(value)
    }
}
