//! Python bindings for key placement and Merkle trees.
pub mod assignment;
mod keys;
pub mod merkle;
pub mod ring;
pub mod strategies;

use distlab_py_convert::errors::class::{OutOfMemory, SerializationError};
use distlab_py_convert::saved;
use pyo3::prelude::*;
use serde::de::DeserializeOwned;

/// Deserializes a pickled value. Corrupt data raises [`SerializationError`].
fn deserialize<T: DeserializeOwned>(kind: &str, bytes: &[u8]) -> PyResult<T> {
    saved::load(kind, bytes).map_err(|error| {
        if Python::attach(|py| error.is_instance_of::<OutOfMemory>(py)) {
            return error;
        }
        SerializationError::new_err((kind.to_owned(), None::<()>, "", error.to_string()))
    })
}
