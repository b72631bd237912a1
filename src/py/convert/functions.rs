//! Functions of the native module that convert single values: durations, encodings and saved data.
use std::collections::BTreeMap;

use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyType};

use crate::{
    duration,
    plain::{Plain, give, known, order},
    saved,
};

/// Returns the canonical encoding of a value that a Python node may send, store or return.
#[pyfunction]
fn encode<'py>(value: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyBytes>> {
    Ok(PyBytes::new(value.py(), Plain::encode(value, "value")?.bytes()))
}

/// Like `encode`, but a mutable object that occurs several times is decoded as one object.
#[pyfunction]
fn encode_state<'py>(value: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyBytes>> {
    Ok(PyBytes::new(value.py(), Plain::encode_state(value, "value")?.bytes()))
}

/// Decodes the output of `encode` or `encode_state`.
#[pyfunction]
fn decode<'py>(py: Python<'py>, encoding: &[u8]) -> PyResult<Bound<'py, PyAny>> {
    Plain::from_bytes(encoding)?.decode(py)
}

/// Validates a value for a key-value store, and returns the copy that a read of it would return.
#[pyfunction]
fn stored_value<'py>(value: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyAny>> {
    crate::value::object(value.py(), &crate::bridge::from_python(value, None, "value")?)
}

/// Serializes a value in the format of saved files. `kind` is a single word that names the kind of object.
#[pyfunction]
fn save_data<'py>(kind: &str, value: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyBytes>> {
    saved::bytes(value.py(), kind, &Plain::encode(value, kind)?)
}

/// Deserializes the output of [`save_data`]. `nodes` lists classes whose instances it may contain.
#[pyfunction]
#[pyo3(signature = (kind, saved, nodes = Vec::new()))]
fn load_data<'py>(
    py: Python<'py>,
    kind: &str,
    saved: &[u8],
    nodes: Vec<Bound<'py, PyAny>>,
) -> PyResult<Bound<'py, PyAny>> {
    give(&nodes, || saved::load::<Plain>(kind, saved)?.decode(py))
}

/// Returns the distlab version that wrote a file, if it is newer than this version.
#[pyfunction]
fn later_version(saved: &[u8]) -> Option<&str> {
    saved::later_version(saved)
}

/// Returns the user classes that this process has encoded or was given, keyed by their names in files.
#[pyfunction]
fn known_classes(py: Python<'_>) -> BTreeMap<String, Py<PyType>> {
    known().iter().filter_map(|it| Some((it.key.clone(), it.object(py).ok()?.unbind()))).collect()
}

/// Adds these functions, the version and the class `Content` to the native module.
pub fn register(m: &Bound<'_, PyModule>) -> PyResult<()> {
    m.add("__version__", env!("CARGO_PKG_VERSION"))?;
    m.add_function(wrap_pyfunction!(duration::nanoseconds, m)?)?;
    m.add_function(wrap_pyfunction!(duration::offset, m)?)?;
    m.add_function(wrap_pyfunction!(encode, m)?)?;
    m.add_function(wrap_pyfunction!(encode_state, m)?)?;
    m.add_function(wrap_pyfunction!(decode, m)?)?;
    m.add_function(wrap_pyfunction!(stored_value, m)?)?;
    m.add_function(wrap_pyfunction!(save_data, m)?)?;
    m.add_function(wrap_pyfunction!(load_data, m)?)?;
    m.add_function(wrap_pyfunction!(later_version, m)?)?;
    m.add_function(wrap_pyfunction!(saved::body, m)?)?;
    m.add_function(wrap_pyfunction!(known_classes, m)?)?;
    m.add_function(wrap_pyfunction!(order::in_order, m)?)?;
    m.add_class::<crate::content::PyContent>()
}
