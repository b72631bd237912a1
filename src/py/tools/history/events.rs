//! Events of a log that Python has read, from JSON say, for the reader of logs.
use std::borrow::Cow;

use distlab_check::consistency::history::formats::edn::{DEEPEST, Form, What};
use distlab_check::consistency::history::formats::jepsen::{Log, Reading, Unfinished};
use distlab_check::consistency::history::formats::{Fault, Timed};
use distlab_check::consistency::history::number::digits;
use pyo3::prelude::*;
use pyo3::types::{PyBool, PyDict, PyFloat, PyInt, PyList, PyString};

use super::unreadable;
use crate::value::{too_deep, value_of};

/// Reads the events of a text: pairs of where one begins in it, and the event as a dictionary.
pub(super) fn read(
    text: &Bound<'_, PyString>,
    events: &Bound<'_, PyAny>,
    reading: &Reading,
) -> PyResult<Timed> {
    let mut log = Log::new(reading);
    for event in events.try_iter()? {
        let (at, event): (usize, Bound<'_, PyAny>) = event?.extract()?;
        let form = Form { at, what: what(&event, at, 0)? };
        log.event(&form).map_err(|fault| refused(text, &fault))?;
    }
    log.finish().map_err(|error| match error {
        Unfinished::Fault(fault) => refused(text, &fault),
        Unfinished::Malformed(error) => unreadable(&error.to_string()),
    })
}

fn refused(text: &Bound<'_, PyString>, fault: &Fault) -> PyErr {
    let place = || {
        let line: usize = text.call_method1("count", ("\n", 0, fault.at))?.extract()?;
        let before: isize = text.call_method1("rfind", ("\n", 0, fault.at))?.extract()?;
        Ok::<_, PyErr>(format!("line {}, column {}", line + 1, fault.at as isize - before))
    };
    match place() {
        Ok(place) => unreadable(&format!("{place}: {}", fault.problem)),
        Err(error) => error,
    }
}

/// An object of JSON as the piece of EDN that says the same.
fn what(object: &Bound<'_, PyAny>, at: usize, depth: usize) -> PyResult<What<'static>> {
    if depth > DEEPEST {
        return Err(too_deep());
    }
    let inner = |it: &Bound<'_, PyAny>| Ok::<_, PyErr>(Form { at, what: what(it, at, depth + 1)? });
    Ok(if object.is_none() {
        What::Nil
    } else if let Ok(it) = object.cast::<PyBool>() {
        What::Bool(it.is_true())
    } else if let Ok(it) = object.cast::<PyString>() {
        What::Text(Cow::Owned(it.to_string_lossy().into_owned()))
    } else if let Ok(it) = object.cast::<PyList>() {
        What::List(it.iter().map(|it| inner(&it)).collect::<PyResult<_>>()?)
    } else if let Ok(it) = object.cast::<PyDict>() {
        let mut pairs = Vec::with_capacity(it.len());
        for (key, value) in it {
            pairs.push((Form { at, what: key_of(&key, depth) }, inner(&value)?));
        }
        What::Map(pairs)
    } else if object.is_instance_of::<PyInt>() || object.is_instance_of::<PyFloat>() {
        match value_of(object)? {
            distlab_sim::Value::Int(it) => What::Int(it),
            other => digits(&other).map_or(What::Nil, |it| What::Number(Cow::Owned(it.to_owned()))),
        }
    } else {
        What::Text(Cow::Owned(object.str()?.to_string_lossy().into_owned()))
    })
}

/// JSON writes every key as text; inside of values, a whole number is meant as one.
fn key_of(key: &Bound<'_, PyAny>, depth: usize) -> What<'static> {
    let text = key.str().map(|it| it.to_string_lossy().into_owned()).unwrap_or_default();
    match text.parse::<i64>() {
        Ok(number) if depth > 0 && number.to_string() == text => What::Int(number),
        _ => What::Text(Cow::Owned(text)),
    }
}
