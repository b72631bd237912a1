//! Evaluates properties written in Python. A failed `assert` means that the property does not hold.
use distlab_py_convert::errors::bad_type;
use pyo3::exceptions::PyAssertionError;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyBool, PyIterator};

/// Returns `true` if the property `name` holds in `state`.
pub fn holds(name: &str, predicate: &Bound<'_, PyAny>, state: &Bound<'_, PyAny>) -> PyResult<bool> {
    let py = predicate.py();
    let result = match predicate.call1((state,)) {
        Err(error) if error.is_instance_of::<PyAssertionError>(py) => return Ok(false),
        result => result?,
    };
    // A generator or a coroutine is true whatever it would compute, so the property could never fail.
    if !result.is_instance_of::<PyBool>()
        && (result.cast::<PyIterator>().is_ok() || result.hasattr(intern!(py, "__await__"))?)
    {
        return Err(bad_type(name, &result, "a result of True or False, such as all(...)"));
    }
    result.is_truthy()
}

/// Returns the reason why a property does not hold in `state`: the first line of its assertion's message. The
/// text is empty if it gives no reason.
pub fn detail(predicate: &Bound<'_, PyAny>, state: &Bound<'_, PyAny>) -> PyResult<String> {
    let py = predicate.py();
    match predicate.call1((state,)) {
        Ok(result) if result.is_none() => {
            Ok("it returned None: a property must return True when it holds".into())
        }
        Ok(_) => Ok(String::new()),
        Err(error) if error.is_instance_of::<PyAssertionError>(py) => {
            let message = error.value(py).str()?;
            Ok(message.to_string_lossy().lines().next().unwrap_or_default().to_owned())
        }
        Err(error) => Err(error),
    }
}
