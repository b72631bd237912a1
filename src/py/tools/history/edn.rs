//! Converts the columns of a history and Python values for the EDN writer.
use distlab_check::consistency::history::formats::edn::MAX_DEPTH;
use distlab_check::consistency::history::formats::writer::{Access, Datum, Error, Log, Operation, Text};
use distlab_check::consistency::history::{Kind, number};
use distlab_sim::Value;
use pyo3::prelude::*;
use pyo3::types::{PyBool, PyBytes, PyDict, PyFloat, PyFrozenSet, PyInt, PyList, PySet, PyString, PyTuple};

use super::{PyHistory, unreadable};
use crate::checkers::{interruptible, out_of_memory};
use crate::value::{too_deep, value_of};

type Object<'py> = Bound<'py, PyAny>;

/// Returns a history as a Jepsen log.
///
/// `rows` yields `(process, function, kind, key, argument, result, is_transaction, is_query, reads_past)`.
pub(super) fn log<'py>(
    history: &PyHistory,
    rows: &Object<'py>,
    initial: &Object<'py>,
) -> PyResult<Object<'py>> {
    let py = rows.py();
    let mut operations = Vec::with_capacity(history.core.len());
    for row in rows.try_iter()? {
        py.check_signals()?;
        operations.push(operation(&row?)?);
    }
    let initial = optional(initial)?;
    let (history, times) = (&*history.core, &history.times);
    let log = Log { history, times, operations: &operations, initial: initial.as_ref() };
    let text = interruptible(py, |budget| log.write(budget))?.map_err(|error| match error {
        Error::Exhausted => out_of_memory("the text of the log"),
        _ => unreadable(&error.to_string()),
    })?;
    drop(operations);
    decode(py, &text)
}

/// Returns a value in EDN.
pub(super) fn value<'py>(value: &Object<'py>) -> PyResult<Object<'py>> {
    let mut text = Text::new();
    datum(value, 0)?.write(&mut text, 0).map_err(|_| too_deep())?;
    decode(value.py(), &text)
}

fn operation<'py>(row: &Object<'py>) -> PyResult<Operation> {
    type Name<'py> = Bound<'py, PyString>;
    type Row<'py> =
        (Name<'py>, Name<'py>, Name<'py>, Object<'py>, Object<'py>, Object<'py>, bool, bool, bool);
    let (process, function, kind, key, argument, result, is_transaction, is_query, reads_past): Row<'py> =
        row.extract()?;
    let (process, function, kind) = (encode(&process)?, encode(&function)?, Kind::named(kind.to_str()?));
    let operation = Operation { process, function, kind, is_query, reads_past, ..Operation::default() };
    Ok(if is_transaction {
        Operation { accesses: Some(accesses(&argument)?), ..operation }
    } else {
        Operation {
            key: optional(&key)?,
            argument: optional(&argument)?,
            result: optional(&result)?,
            ..operation
        }
    })
}

fn accesses(argument: &Object<'_>) -> PyResult<Vec<Access>> {
    if !argument.is_truthy()? {
        return Ok(Vec::new());
    }
    let access = |item: Object<'_>| {
        let function = item.get_item(0)?.str()?.to_string_lossy().into_owned();
        let value = if item.len()? > 2 { datum(&item.get_item(2)?, 0)? } else { Datum::Nil };
        Ok(Access { function, key: datum(&item.get_item(1)?, 0)?, value })
    };
    argument.try_iter()?.map(|item| access(item?)).collect()
}

fn optional(object: &Object<'_>) -> PyResult<Option<Datum>> {
    (!object.is_none()).then(|| datum(object, 0)).transpose()
}

/// Converts a Python value. An object that is neither an EDN type nor a numpy value becomes its `repr`.
fn datum(object: &Object<'_>, depth: usize) -> PyResult<Datum> {
    if depth > MAX_DEPTH {
        return Err(too_deep());
    }
    let inner = |it: &Object<'_>| datum(it, depth + 1);
    let items = || object.try_iter()?.map(|it| inner(&it?)).collect::<PyResult<Vec<_>>>();
    Ok(if object.is_none() {
        Datum::Nil
    } else if let Ok(it) = object.cast::<PyBool>() {
        Datum::Bool(it.is_true())
    } else if let Ok(it) = object.cast::<PyString>() {
        Datum::Text(encode(it)?)
    } else if object.is_instance_of::<PyInt>() || object.is_instance_of::<PyFloat>() {
        match (value_of(object)?, object.cast::<PyFloat>()) {
            (Value::Null, _) => Datum::Nil,
            (Value::Int(it), _) => Datum::Int(it),
            // Rust and Python differ in the exponent and in how they round the last digit. Logs have Python's digits.
            (_, Ok(float)) => Datum::Number(PyFloat::new(object.py(), float.value()).repr()?.extract()?),
            (integer, _) => Datum::Number(number::format(&integer)),
        }
    } else if object.is_instance_of::<PyList>() || object.is_instance_of::<PyTuple>() {
        Datum::List(items()?)
    } else if object.is_instance_of::<PySet>() || object.is_instance_of::<PyFrozenSet>() {
        Datum::Set(items()?)
    } else if object.is_instance_of::<PyDict>() {
        let entry = |it: Object<'_>| Ok((inner(&it.get_item(0)?)?, inner(&it.get_item(1)?)?));
        Datum::Map(object.call_method0("items")?.try_iter()?.map(|it| entry(it?)).collect::<PyResult<_>>()?)
    } else if object.hasattr("tolist")? {
        match inner(&object.call_method0("tolist")?)? {
            Datum::List(items) => Datum::Array(items),
            scalar => scalar,
        }
    } else {
        Datum::Text(encode(&object.repr()?)?)
    })
}

fn encode(text: &Bound<'_, PyString>) -> PyResult<Text> {
    match text.to_str() {
        Ok(text) => Ok(text.into()),
        Err(_) => text.call_method1("encode", ("utf-8", "surrogatepass"))?.extract(),
    }
}

fn decode<'py>(py: Python<'py>, text: &[u8]) -> PyResult<Object<'py>> {
    PyBytes::new(py, text).call_method1("decode", ("utf-8", "surrogatepass"))
}
