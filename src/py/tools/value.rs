//! Converts the values of histories to and from Python.
use distlab_check::consistency::history::formats::edn::MAX_DEPTH;
use distlab_check::consistency::history::number;
use distlab_py_convert::errors::class::HistoryError;
use distlab_sim::Value;
use pyo3::prelude::*;
use pyo3::types::{PyBool, PyDict, PyFloat, PyFrozenSet, PyInt, PyList, PySet, PyString, PyTuple};

/// Converts a history value to a Python object.
pub fn object<'py>(py: Python<'py>, value: &Value) -> PyResult<Bound<'py, PyAny>> {
    match (number::digits(value), value) {
        (Some(digits), _) => numeral(py, digits),
        (None, Value::List(items)) => {
            let items = items.iter().map(|it| object(py, it)).collect::<PyResult<Vec<_>>>()?;
            Ok(PyList::new(py, items)?.into_any())
        }
        (None, Value::Text(text)) => {
            Ok(PyString::new(py, number::description(value).unwrap_or(text)).into_any())
        }
        (None, other) => distlab_py_convert::value::object(py, other),
    }
}

/// Converts the text of a number to an `int` or a `float`. A Clojure ratio stays a string.
fn numeral<'py>(py: Python<'py>, digits: &str) -> PyResult<Bound<'py, PyAny>> {
    let is_integer = digits.trim_start_matches('-').bytes().all(|it| it.is_ascii_digit());
    match digits.parse::<f64>() {
        Ok(_) if is_integer => py.get_type::<PyInt>().call1((digits,)),
        Ok(it) => Ok(PyFloat::new(py, it).into_any()),
        Err(_) => Ok(PyString::new(py, digits).into_any()),
    }
}

/// Returns the error for a value that is nested too deeply.
pub(crate) fn too_deep() -> PyErr {
    HistoryError::new_err(("value", None::<()>, format!("values nested at most {MAX_DEPTH} levels deep")))
}

/// Converts a Python object to a history value. `None`, Booleans, numbers, strings and lists convert
/// directly. A dict becomes a sorted list of pairs and a set becomes a sorted list, so that equal objects
/// give equal values. Anything else is identified by its `repr`.
pub fn value_of(object: &Bound<'_, PyAny>) -> PyResult<Value> {
    nested(object, 0)
}

fn nested(object: &Bound<'_, PyAny>, depth: usize) -> PyResult<Value> {
    if depth > MAX_DEPTH {
        return Err(too_deep());
    }
    let inner = |it: &Bound<'_, PyAny>| nested(it, depth + 1);
    Ok(if object.is_none() {
        Value::Null
    } else if let Ok(it) = object.cast::<PyBool>() {
        it.is_true().into()
    } else if let Ok(it) = object.cast::<PyInt>() {
        integer(it)?
    } else if let Ok(it) = object.cast::<PyString>() {
        Value::from(&*it.to_string_lossy())
    } else if let Ok(it) = object.cast::<PyFloat>() {
        number::float(it.value())
    } else if object.is_instance_of::<PyList>() || object.is_instance_of::<PyTuple>() {
        object.try_iter()?.map(|it| inner(&it?)).collect::<PyResult<Value>>()?
    } else if let Ok(it) = object.cast::<PyDict>() {
        let pair = |(key, value)| Ok::<Value, PyErr>([inner(&key)?, inner(&value)?].into_iter().collect());
        ordered(it.iter().map(pair).collect::<PyResult<Vec<Value>>>()?)
    } else if object.is_instance_of::<PySet>() || object.is_instance_of::<PyFrozenSet>() {
        ordered(object.try_iter()?.map(|it| inner(&it?)).collect::<PyResult<_>>()?)
    } else if object.hasattr("tolist")? {
        inner(&object.call_method0("tolist")?)? // a numpy scalar or array
    } else {
        number::object(&object.repr()?.to_string_lossy())
    })
}

fn integer(it: &Bound<'_, PyInt>) -> PyResult<Value> {
    if let Ok(small) = it.extract::<i64>() {
        return Ok(Value::Int(small));
    }
    // Use `int.__repr__`, because subclasses such as `IntEnum` override it.
    let digits = it.py().get_type::<PyInt>().call_method1("__repr__", (it,))?;
    Ok(number::number(&digits.extract::<String>()?))
}

fn ordered(mut items: Vec<Value>) -> Value {
    items.sort();
    items.into_iter().collect()
}
