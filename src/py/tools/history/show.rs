//! Converts a history to Python columns.
use distlab_check::consistency::history::{Access, History, Kind, NEVER};
use distlab_sim::Value;
use numpy::PyArray1;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyList, PyString};

use super::PyHistory;
use crate::value::object;

type Objects<'py> = Vec<Bound<'py, PyAny>>;

/// Converts each interned value to a Python object, once.
fn values<'py>(py: Python<'py>, history: &History) -> PyResult<Objects<'py>> {
    let table = &history.names.values;
    (0..table.len() as u32).map(|it| object(py, table.value(it))).collect()
}

/// Returns the columns of a history as a dict.
///
/// `process`, `kind`, `key`, `argument` and `result` are lists, and `status`, `invoked` and `completed` are
/// arrays. The event positions, exact times, original function names and `accesses` are included where they
/// apply.
pub(super) fn columns<'py>(py: Python<'py>, it: &PyHistory) -> PyResult<Bound<'py, PyDict>> {
    let history = &*it.core;
    let values = values(py, history)?;
    let pick = |column: &[u32]| PyList::new(py, column.iter().map(|value| &values[*value as usize]));
    let names: Vec<_> = history.names.processes.iter().map(|it| PyString::new(py, it)).collect();
    let kinds: Vec<_> = history.names.kinds.names().map(|it| PyString::new(py, it)).collect();
    let columns = PyDict::new(py);
    columns.set_item("process", PyList::new(py, history.process.iter().map(|it| &names[*it as usize]))?)?;
    let words = |column: &[Kind]| PyList::new(py, column.iter().map(|it| &kinds[it.0 as usize]));
    columns.set_item("kind", words(&history.kind)?)?;
    if !it.words.is_empty() && it.words != history.kind {
        columns.set_item("word", words(&it.words)?)?;
    }
    columns.set_item("key", pick(&history.key)?)?;
    columns.set_item("argument", pick(&history.argument)?)?;
    columns.set_item("result", pick(&history.result)?)?;
    columns.set_item("status", statuses(py, history))?;
    columns.set_item("invoked", PyArray1::from_slice(py, &it.times.invoked))?;
    columns.set_item("completed", PyArray1::from_slice(py, &it.times.completed))?;
    if !history.is_coarse() {
        columns.set_item("invoked_index", positions(py, &history.invoked))?;
        columns.set_item("completed_index", positions(py, &history.completed))?;
    }
    if let Some((invoked, completed)) = &it.times.nanoseconds {
        columns.set_item("invoked_ns", PyArray1::from_slice(py, invoked))?;
        columns.set_item("completed_ns", PyArray1::from_slice(py, completed))?;
    }
    if history.is_transactional() {
        let mut accesses = Vec::with_capacity(history.len());
        for row in 0..history.len() {
            accesses.push(transaction(py, history, row, &values)?);
        }
        columns.set_item("accesses", PyList::new(py, accesses)?)?;
    }
    Ok(columns)
}

/// Returns the distinct names of the processes, of the locks, and of the other keys that are text.
pub(super) fn names(history: &History) -> [Vec<&str>; 3] {
    let table = &history.names.values;
    let (mut locks, mut others) = (vec![false; table.len()], vec![false; table.len()]);
    for (row, &key) in history.key.iter().enumerate() {
        match history.kind[row] {
            Kind::ACQUIRE | Kind::RELEASE | Kind::HOLDER => locks[key as usize] = true,
            Kind::TXN => history.accesses.of(row).for_each(|(key, _)| others[key as usize] = true),
            _ => others[key as usize] = true,
        }
    }
    let texts = |is_used: Vec<bool>| {
        let used = (0..table.len() as u32).filter(|&id| is_used[id as usize]);
        used.filter_map(|id| if let Value::Text(text) = table.value(id) { Some(&**text) } else { None })
            .collect()
    };
    [history.names.processes.iter().map(|name| &**name).collect(), texts(locks), texts(others)]
}

/// Converts event positions to an array, with -1 for a missing response.
fn positions<'py>(py: Python<'py>, column: &[u32]) -> Bound<'py, PyArray1<i64>> {
    let position = |it: &u32| if *it == NEVER { -1 } else { i64::from(*it) };
    PyArray1::from_vec(py, column.iter().map(position).collect())
}

fn statuses<'py>(py: Python<'py>, history: &History) -> Bound<'py, PyArray1<u8>> {
    PyArray1::from_vec(py, history.status.iter().map(|it| *it as u8).collect())
}

fn transaction<'py>(
    py: Python<'py>,
    history: &History,
    row: usize,
    values: &[Bound<'py, PyAny>],
) -> PyResult<Bound<'py, PyAny>> {
    if history.kind[row] != Kind::TXN {
        return Ok(py.None().into_bound(py));
    }
    let list = PyList::empty(py);
    for (key, access) in history.accesses.of(row) {
        let value = |number: u32| values[number as usize].clone();
        let (function, value) = match access {
            Access::Read(it) => ("r", value(it)),
            Access::ReadUnknown => ("r", py.None().into_bound(py)),
            Access::Write(it) => ("w", value(it)),
            Access::Append(it) => ("append", value(it)),
            Access::ReadList(list) => {
                let elements = history.accesses.list(list).iter().map(|it| value(*it));
                ("r", PyList::new(py, elements.collect::<Vec<_>>())?.into_any())
            }
        };
        list.append((function, value_of_key(values, key), value))?;
    }
    Ok(list.into_any())
}

fn value_of_key<'py>(values: &[Bound<'py, PyAny>], key: u32) -> Bound<'py, PyAny> {
    values[key as usize].clone()
}

/// Returns `process`, `kind`, `key`, `status`, the times, the event positions and `instants` as numeric
/// arrays, with the lists `processes` and `kinds` that the first two index.
pub(super) fn numbers<'py>(py: Python<'py>, it: &PyHistory) -> PyResult<Bound<'py, PyDict>> {
    let history = &*it.core;
    let columns = PyDict::new(py);
    columns.set_item("process", PyArray1::from_slice(py, &history.process))?;
    columns.set_item("kind", PyArray1::from_vec(py, history.kind.iter().map(|it| it.0).collect()))?;
    columns.set_item("key", PyArray1::from_slice(py, &history.key))?;
    columns.set_item("status", statuses(py, history))?;
    columns.set_item("invoked", PyArray1::from_slice(py, &it.times.invoked))?;
    columns.set_item("completed", PyArray1::from_slice(py, &it.times.completed))?;
    columns.set_item("invoked_index", positions(py, &history.invoked))?;
    columns.set_item("completed_index", positions(py, &history.completed))?;
    columns.set_item("instants", PyArray1::from_slice(py, &history.instants))?;
    columns.set_item("processes", history.names.processes.iter().map(|it| &**it).collect::<Vec<_>>())?;
    columns.set_item("kinds", history.names.kinds.names().map(|it| &**it).collect::<Vec<_>>())?;
    Ok(columns)
}
