//! Python bindings for goroutines and for the scheduling of tasks on cores.
mod captures;
mod explore;
mod generators;
mod host;
mod log;
pub mod requests;
pub mod run;
mod steps;
mod values;

use distlab_go::runtime::threads::{Timing, Work};
use distlab_py_convert::bridge::{from_python, to_python};
use distlab_py_convert::errors::from_invalid;
use pyo3::import_exception;
use pyo3::prelude::*;

import_exception!(distlab.errors, DistlabError);
import_exception!(distlab.errors, ProgramError);

/// Schedules tasks on cores, and returns the schedule.
#[pyfunction]
pub fn schedule_tasks<'py>(
    py: Python<'py>,
    work: &Bound<'py, PyAny>,
    timing: &Bound<'py, PyAny>,
) -> PyResult<Bound<'py, PyAny>> {
    let work: Work = from_python(work, None, "tasks")?;
    let timing: Timing = from_python(timing, None, "timing")?;
    let plan = py.detach(|| work.schedule_with(&timing)).map_err(from_invalid)?;
    to_python(py, None, &plan)
}
