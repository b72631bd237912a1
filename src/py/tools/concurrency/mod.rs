//! Python bindings for goroutines and for the scheduling of tasks on cores.
mod captures;
mod explore;
mod generators;
mod host;
mod log;
mod requests;
mod run;
mod steps;
mod values;

use distlab_go::runtime::threads::{Timing, Work};
use distlab_py_convert::bridge::{from_python, to_python};
use distlab_py_convert::errors::from_invalid;
use pyo3::import_exception;
use pyo3::prelude::*;

import_exception!(distlab.errors, DistlabError);
import_exception!(distlab.errors, ProgramError);

/// Adds this module's classes and functions to the native module.
pub fn register(m: &Bound<'_, PyModule>) -> PyResult<()> {
    m.add_class::<requests::PyGo>()?;
    m.add_class::<requests::PyRequest>()?;
    m.add_class::<requests::PyShared>()?;
    m.add_class::<requests::PyVariable>()?;
    m.add_class::<requests::PyMutex>()?;
    m.add_class::<requests::PyRwMutex>()?;
    m.add_class::<requests::PyWaitGroup>()?;
    m.add_class::<requests::PyChannel>()?;
    m.add_class::<run::PyRun>()?;
    m.add_function(wrap_pyfunction!(schedule_tasks, m)?)
}

/// Schedules tasks on cores, and returns the schedule.
#[pyfunction]
fn schedule_tasks<'py>(
    py: Python<'py>,
    work: &Bound<'py, PyAny>,
    timing: &Bound<'py, PyAny>,
) -> PyResult<Bound<'py, PyAny>> {
    let work: Work = from_python(work, None, "tasks")?;
    let timing: Timing = from_python(timing, None, "timing")?;
    let plan = py.detach(|| work.schedule_with(&timing)).map_err(from_invalid)?;
    to_python(py, None, &plan)
}
