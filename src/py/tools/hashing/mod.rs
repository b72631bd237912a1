//! Placements of keys and Merkle trees as Python sees them.
mod keys;
mod merkle;
mod ring;
mod strategies;

use distlab_py_convert::errors::class::SerializationError;
use distlab_py_convert::saved;
use pyo3::prelude::*;
use serde::de::DeserializeOwned;

/// What was pickled. Programs know damage here as a [`SerializationError`].
fn opened<T: DeserializeOwned>(kind: &str, bytes: &[u8]) -> PyResult<T> {
    saved::load(kind, bytes)
        .map_err(|it| SerializationError::new_err((kind.to_owned(), None::<()>, "", it.to_string())))
}

/// Adds what is here to the native module.
pub fn register(m: &Bound<'_, PyModule>) -> PyResult<()> {
    merkle::register(m)?;
    strategies::register(m)?;
    ring::register(m)
}
