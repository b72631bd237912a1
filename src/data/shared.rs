//! Preserves sharing of `Arc`s: a shared value is written once, and is shared again after reading.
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
//! Other formats serialize the plain value. The writer identifies values by address, so they must stay alive
//! until writing ends: do not use this for temporaries.
use std::any::Any;
use std::cell::RefCell;
use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;

use serde::de::{Deserialize, DeserializeOwned, Deserializer, Visitor};
use serde::{Serialize, Serializer};

/// The newtype name by which the writer and the reader recognize a shared value.
pub(super) const SHARED: &str = "distlab::Shared";

/// A type-erased shared value.
pub(super) type Erased = Arc<dyn Any + Send + Sync>;

thread_local! {
    /// Passes shared values between the reader and the visitor. The reader stores the value if it has read it
    /// before; otherwise the visitor deserializes it and stores it for the reader. The outer `None` means
    /// that another format is being deserialized.
    static HANDOFF: RefCell<Option<Option<Erased>>> = const { RefCell::new(None) };
}

/// Sets the handoff slot. `None` means that the shared value has not been read yet.
pub(super) fn put_handoff(value: Option<Erased>) {
    HANDOFF.set(Some(value));
}

/// Takes the value out of the handoff slot.
pub(super) fn take_handoff() -> Option<Erased> {
    HANDOFF.take().flatten()
}

/// Serializes a shared value, for use with `#[serde(with = "...")]`.
///
/// # Errors
/// Fails if serializing the value fails.
pub fn serialize<T: Serialize, S: Serializer>(value: &Arc<T>, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_newtype_struct(SHARED, &**value)
}

/// Deserializes a shared value, for use with `#[serde(with = "...")]`.
///
/// # Errors
/// Fails if deserializing the value fails.
pub fn deserialize<'de, T, D>(deserializer: D) -> Result<Arc<T>, D::Error>
where
    T: DeserializeOwned + Send + Sync + 'static,
    D: Deserializer<'de>,
{
    deserializer.deserialize_newtype_struct(SHARED, Shared(PhantomData))
}

/// The wrapper through which [derived](crate::derived) code serializes a shared value.
#[derive(Debug)]
pub struct Write<'a, T>(pub &'a Arc<T>);

impl<T: Serialize> Serialize for Write<'_, T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serialize(self.0, serializer)
    }
}

/// The wrapper through which derived code deserializes a shared value.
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
        let Some(known) = HANDOFF.take() else { return T::deserialize(deserializer).map(Arc::new) };
        if let Some(known) = known.and_then(|it| it.downcast::<T>().ok()) {
            return Ok(known);
        }
        let value = Arc::new(T::deserialize(deserializer)?);
        put_handoff(Some(value.clone()));
        Ok(value)
    }
}
