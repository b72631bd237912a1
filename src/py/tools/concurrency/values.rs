//! Values that goroutines written in Python give each other: data, and what `go` has made.
use std::sync::Arc;

use distlab_go::runtime::{Given, MOST_SMALL};
use distlab_py_convert::errors::class::SerializationError;
use distlab_py_convert::plain::Plain;
use pyo3::prelude::*;
use pyo3::types::{PyInt, PyTuple};

use super::asks::{Maker, PyThing};

/// What the first byte says of the others.
const DATA: u8 = 0;
const THING: u8 = 1;
const TUPLE: u8 = 2;

/// How deep tuples may be nested that hold what `go` has made.
const DEEPEST: u32 = 20;

/// A value as the core keeps it.
pub fn given(value: &Bound<'_, PyAny>) -> PyResult<Given> {
    if value.is_none() {
        return Ok(Given::Nothing);
    }
    if value.is_exact_instance_of::<PyInt>()
        && let Ok(number) = value.extract::<i64>()
        && (-MOST_SMALL..=MOST_SMALL).contains(&number)
    {
        return Ok(Given::Int(number));
    }
    let mut bytes = Vec::new();
    pack(value, &mut bytes, 0)?;
    Ok(Given::Data(bytes.into()))
}

fn pack(value: &Bound<'_, PyAny>, bytes: &mut Vec<u8>, depth: u32) -> PyResult<()> {
    if let Ok(thing) = value.cast::<PyThing>() {
        bytes.push(THING);
        bytes.extend(thing.get().handle.to_le_bytes());
    } else if let Ok(tuple) = value.cast_exact::<PyTuple>()
        && holds_things(tuple, depth)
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

fn holds_things(tuple: &Bound<'_, PyTuple>, depth: u32) -> bool {
    let holds = |it: Bound<'_, PyAny>| {
        it.cast::<PyThing>().is_ok() || it.cast_exact::<PyTuple>().is_ok_and(|it| holds_things(it, depth + 1))
    };
    depth < DEEPEST && tuple.iter().any(holds)
}

/// The value as Python has it.
pub fn object<'py>(py: Python<'py>, value: &Given, maker: &Arc<Maker>) -> PyResult<Bound<'py, PyAny>> {
    match value {
        Given::Nothing => Ok(py.None().into_bound(py)),
        Given::Int(number) => Ok(number.into_pyobject(py)?.into_any()),
        Given::Data(bytes) => unpack(py, bytes, maker),
    }
}

fn unpack<'py>(py: Python<'py>, bytes: &[u8], maker: &Arc<Maker>) -> PyResult<Bound<'py, PyAny>> {
    let damaged = || SerializationError::new_err(("value", None::<()>, "", "a damaged value"));
    let (tag, rest) = bytes.split_first().ok_or_else(damaged)?;
    match *tag {
        DATA => Plain::decode_bytes(rest, py),
        THING => {
            let handle = u64::from_le_bytes(rest.try_into().map_err(|_| damaged())?);
            maker.thing(py, handle).ok_or_else(damaged)
        }
        _ => {
            let (mut items, mut rest) = (Vec::new(), rest);
            while let Some((length, others)) = rest.split_first_chunk::<4>() {
                let length = u32::from_le_bytes(*length) as usize;
                let item = others.get(..length).ok_or_else(damaged)?;
                items.push(unpack(py, item, maker)?);
                rest = &others[length..];
            }
            Ok(PyTuple::new(py, items)?.into_any())
        }
    }
}
