//! Saves and loads objects in the common file format (see [`distlab_data`]).
use distlab_data::file;
pub use distlab_data::file::later_version;
use pyo3::prelude::*;
use pyo3::types::PyBytes;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::errors::class::{SaveFileError, SerializationError};
use super::room;

const LOADING: &str = "loading this file";

/// Serializes a value to the contents of a file. `kind` is a single word that names the kind of object.
pub fn save<T: Serialize + ?Sized>(kind: &str, value: &T) -> PyResult<Vec<u8>> {
    let body = distlab_data::write(value).map_err(|error| unwritable(kind, &error))?;
    room::require(2 * body.len(), "saving")?;
    Ok(file::save(kind, &body))
}

pub fn unwritable(kind: &str, error: &distlab_data::Error) -> PyErr {
    SerializationError::new_err((kind.to_owned(), None::<()>, "", error.to_string()))
}

/// Like [`save`], but releases the GIL and returns Python `bytes`.
pub fn bytes<'py, T: Serialize + Sync + ?Sized>(
    py: Python<'py>,
    kind: &str,
    value: &T,
) -> PyResult<Bound<'py, PyBytes>> {
    Ok(PyBytes::new(py, &py.detach(|| save(kind, value))?))
}

/// Deserializes the output of [`save`].
pub fn load<T: DeserializeOwned>(kind: &str, saved: &[u8]) -> PyResult<T> {
    load_body(kind, saved, &body(kind, saved)?)
}

/// Like [`load`], given the body of the file.
pub fn load_body<T: DeserializeOwned>(kind: &str, saved: &[u8], body: &[u8]) -> PyResult<T> {
    let refused = |error: file::OpenError| SaveFileError::new_err(error.to_string());
    let has_room = |bytes| room::is_granted(room::require(bytes, LOADING));
    let read = distlab_data::room::checked_by(has_room, || distlab_data::read_known(body));
    room::take_refusal().map_or(Ok(()), Err)?;
    match (read, file::later_version(saved)) {
        (Err(_) | Ok((_, false)), Some(version)) => {
            Err(refused(file::OpenError::Unknown(version.to_owned())))
        }
        (read, _) => read.map(|it| it.0).map_err(|error| unreadable(kind, &error)),
    }
}

/// Returns the decompressed body of the output of [`save`].
#[pyfunction(name = "saved_body")]
pub fn body(kind: &str, saved: &[u8]) -> PyResult<Vec<u8>> {
    let mut room = Ok(());
    let body = file::open_within(kind, saved, &mut |bytes| {
        room = room::require(bytes.saturating_mul(2), LOADING); // the body, and the texts that are copied from it
        room.is_ok()
    });
    room.and(body.map_err(|error| SaveFileError::new_err(error.to_string())))
}

/// Deserializes a value from the decompressed body of a file.
pub fn read<T: DeserializeOwned>(kind: &str, body: &[u8]) -> PyResult<T> {
    distlab_data::read(body).map_err(|error| unreadable(kind, &error))
}

pub fn unreadable(kind: &str, error: &distlab_data::Error) -> PyErr {
    SaveFileError::new_err(format!("this saved {kind} cannot be read: {error}"))
}
