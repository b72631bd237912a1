//! Goroutines, and tasks on cores, as Python sees them.
mod asks;
mod found;
mod host;
mod log;
mod perform;
mod run;
mod steps;
mod surroundings;
mod values;

use distlab_go::runtime::threads::Work;
use distlab_py_convert::bridge::{from_python, to_python};
use distlab_py_convert::errors::from_invalid;
use pyo3::import_exception;
use pyo3::prelude::*;

import_exception!(distlab.errors, DistlabError);
import_exception!(distlab.errors, ProgramError);

/// Adds what is here to the native module.
pub fn register(m: &Bound<'_, PyModule>) -> PyResult<()> {
    m.add_class::<asks::PyGo>()?;
    m.add_class::<asks::PyRequest>()?;
    m.add_class::<asks::PyThing>()?;
    m.add_class::<asks::PyVariable>()?;
    m.add_class::<asks::PyMutex>()?;
    m.add_class::<asks::PyRwMutex>()?;
    m.add_class::<asks::PyWaitGroup>()?;
    m.add_class::<asks::PyChannel>()?;
    m.add_class::<run::PyRun>()?;
    m.add_function(wrap_pyfunction!(schedule_tasks, m)?)
}

/// Lets tasks run on cores.
#[pyfunction]
fn schedule_tasks<'py>(py: Python<'py>, work: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyAny>> {
    let work: Work = from_python(work, None, "tasks")?;
    let plan = py.detach(|| work.schedule()).map_err(|it| from_invalid(py, &it))?;
    to_python(py, None, &plan)
}
