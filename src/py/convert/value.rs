//! Converts the keys, arguments and results of operations to Python.
use distlab_sim::Value;
use pyo3::prelude::*;

use crate::bridge::to_python;

/// Converts a [`Value`] to a Python object.
pub fn object<'py>(py: Python<'py>, value: &Value) -> PyResult<Bound<'py, PyAny>> {
    match value {
        Value::Null => Ok(py.None().into_bound(py)),
        Value::Int(it) => Ok(it.into_pyobject(py)?.into_any()),
        Value::Text(it) => Ok((&**it).into_pyobject(py)?.into_any()),
        Value::Bool(_) | Value::List(_) => to_python(py, None, value),
    }
}
