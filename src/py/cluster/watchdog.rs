//! Tracks the running calls of users' handlers, so that a thread in `distlab._usercode.watchdog` can stop
//! a call that never returns.
use std::cell::Cell;

use parking_lot::Mutex;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyString, PyTuple};

const MODULE: &str = "distlab._usercode.watchdog";

/// A call of a handler that has not returned yet.
struct Call {
    /// The number of the call, unique in the process.
    serial: u64,
    /// Python's identifier of the thread that runs the call.
    thread: u64,
    object: Py<PyAny>,
}

struct Calls {
    running: Vec<Call>,
    /// The number of calls started so far.
    begun: u64,
    /// The value of `begun` at the watchdog's last poll.
    polled: u64,
    /// Whether a watchdog thread is polling.
    watched: bool,
}

static CALLS: Mutex<Calls> = Mutex::new(Calls { running: Vec::new(), begun: 0, polled: 0, watched: false });

thread_local! { static THREAD: Cell<Option<u64>> = const { Cell::new(None) } }

/// Calls a method of a user's object. Raises `LivelockError` if the watchdog had to stop it.
pub fn call<'py>(
    object: &Bound<'py, PyAny>,
    method: &Bound<'py, PyString>,
    args: Bound<'py, PyTuple>,
) -> PyResult<Bound<'py, PyAny>> {
    let py = object.py();
    let serial = begin(object)?;
    let result = object.call_method1(method, args);
    end(serial);
    result.or_else(|error| {
        let arguments = (error.into_value(py), object, method);
        Err(PyErr::from_value(py.import(MODULE)?.call_method1(intern!(py, "explained"), arguments)?))
    })
}

/// Registers a call, and starts the watchdog thread if none is running.
fn begin(object: &Bound<'_, PyAny>) -> PyResult<u64> {
    let py = object.py();
    let thread = match THREAD.get() {
        Some(thread) => thread,
        None => py.import("threading")?.call_method0("get_ident")?.extract()?,
    };
    THREAD.set(Some(thread));
    let mut calls = CALLS.lock();
    calls.begun += 1;
    let (serial, watched) = (calls.begun, std::mem::replace(&mut calls.watched, true));
    calls.running.push(Call { serial, thread, object: object.clone().unbind() });
    drop(calls);
    if !watched && let Err(error) = py.import(MODULE).and_then(|it| it.call_method0("start")) {
        CALLS.lock().watched = false;
        end(serial);
        return Err(error);
    }
    Ok(serial)
}

fn end(serial: u64) {
    CALLS.lock().running.retain(|it| it.serial != serial); // the caller still owns the object, so no destructor runs
}

/// Returns the running calls as `(serial, thread, object)`. Returns `None` if no handler has run since the
/// last poll, which tells the watchdog thread to exit.
#[pyfunction]
pub fn running_handlers(py: Python<'_>) -> Option<Vec<(u64, u64, Py<PyAny>)>> {
    let mut calls = CALLS.lock();
    calls.watched = calls.polled != calls.begun || !calls.running.is_empty();
    calls.polled = calls.begun;
    let running = calls.running.iter().map(|it| (it.serial, it.thread, it.object.clone_ref(py)));
    calls.watched.then(|| running.collect())
}

/// Resets the state after `fork()`: the child process inherits neither the watchdog thread nor the calls of
/// other threads.
#[pyfunction]
pub fn reset_watchdog() {
    let mut calls = CALLS.lock();
    calls.watched = false;
    let others: Vec<Call> = calls.running.extract_if(.., |it| Some(it.thread) != THREAD.get()).collect();
    drop(calls);
    drop(others);
}
