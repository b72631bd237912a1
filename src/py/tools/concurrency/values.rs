//! Serialization of the values that Python goroutines exchange: plain data, and objects that `go` created.
use std::sync::Arc;

use distlab_go::runtime::{HostValue, MAX_SMALL_INT};
use distlab_py_convert::errors::class::SerializationError;
use distlab_py_convert::plain::Plain;
use pyo3::prelude::*;
use pyo3::types::{PyInt, PyTuple};

use super::requests::{PyShared, Registry};

/// Tags in the first byte of a serialized value.
const DATA: u8 = 0;
const SHARED_OBJECT: u8 = 1;
const TUPLE: u8 = 2;

/// Maximum nesting depth of tuples that contain objects created by `go`.
const MAX_TUPLE_DEPTH: u32 = 20;

/// Converts a Python value to the runtime's representation.
pub fn to_host_value(value: &Bound<'_, PyAny>) -> PyResult<HostValue> {
    if value.is_none() {
        return Ok(HostValue::Nothing);
    }
    if value.is_exact_instance_of::<PyInt>()
        && let Ok(number) = value.extract::<i64>()
        && (-MAX_SMALL_INT..=MAX_SMALL_INT).contains(&number)
    {
        return Ok(HostValue::Int(number));
    }
    let mut bytes = Vec::new();
    pack(value, &mut bytes, 0)?;
    Ok(HostValue::Data(bytes.into()))
}

fn pack(value: &Bound<'_, PyAny>, bytes: &mut Vec<u8>, depth: u32) -> PyResult<()> {
    if let Ok(shared) = value.cast::<PyShared>() {
        bytes.push(SHARED_OBJECT);
        bytes.extend(shared.get().handle.to_le_bytes());
    } else if let Ok(tuple) = value.cast_exact::<PyTuple>()
        && contains_shared_objects(tuple, depth)
    {
        bytes.push(TUPLE);
        for item in tuple.iter() {
            let begin = bytes.len();
            bytes.extend([0; 4]);
            pack(&item, bytes, depth + 1)?;
            let length = (bytes.len() - begin - 4) as u32;
            bytes[begin..begin + 4].copy_from_slice(&length.to_le_bytes());
        }
    } else {
        bytes.push(DATA);
        bytes.extend(Plain::encode(value, "value")?.bytes());
    }
    Ok(())
}

fn contains_shared_objects(tuple: &Bound<'_, PyTuple>, depth: u32) -> bool {
    let holds = |it: Bound<'_, PyAny>| {
        it.cast::<PyShared>().is_ok()
            || it.cast_exact::<PyTuple>().is_ok_and(|it| contains_shared_objects(it, depth + 1))
    };
    depth < MAX_TUPLE_DEPTH && tuple.iter().any(holds)
}

/// Converts a value from the runtime's representation to Python.
pub fn object<'py>(
    py: Python<'py>,
    value: &HostValue,
    registry: &Arc<Registry>,
) -> PyResult<Bound<'py, PyAny>> {
    match value {
        HostValue::Nothing => Ok(py.None().into_bound(py)),
        HostValue::Int(number) => Ok(number.into_pyobject(py)?.into_any()),
        HostValue::Data(bytes) => unpack(py, bytes, registry),
    }
}

fn unpack<'py>(py: Python<'py>, bytes: &[u8], registry: &Arc<Registry>) -> PyResult<Bound<'py, PyAny>> {
    let damaged = || SerializationError::new_err(("value", None::<()>, "", "a damaged value"));
    let (tag, rest) = bytes.split_first().ok_or_else(damaged)?;
    match *tag {
        DATA => Plain::decode_bytes(rest, py),
        SHARED_OBJECT => {
            let handle = u64::from_le_bytes(rest.try_into().map_err(|_| damaged())?);
            registry.get(py, handle).ok_or_else(damaged)
        }
        _ => {
            let (mut items, mut rest) = (Vec::new(), rest);
            while let Some((length, others)) = rest.split_first_chunk::<4>() {
                let length = u32::from_le_bytes(*length) as usize;
                let item = others.get(..length).ok_or_else(damaged)?;
                items.push(unpack(py, item, registry)?);
                rest = &others[length..];
            }
            Ok(PyTuple::new(py, items)?.into_any())
        }
    }
}
