//! Python bindings for the model checker.
mod named;
mod predicate;
pub mod replay;
mod run;
mod settings;
mod show;
mod spec;
mod step;
pub mod view;
pub mod world;

use distlab_check::explore::explore;
use distlab_py_convert::bridge::from_python;
use pyo3::prelude::*;
use pyo3::types::PyDict;
use run::{Lock, run};
use settings::Settings;
use spec::PySpec;

/// Model-checks a specification written in Python. `parts` holds its initial states, actions and properties.
#[pyfunction]
#[pyo3(signature = (parts, settings, progress = None))]
pub fn explore_spec<'py>(
    py: Python<'py>,
    parts: &Bound<'py, PyDict>,
    settings: &Bound<'py, PyAny>,
    progress: Option<&Bound<'py, PyAny>>,
) -> PyResult<Bound<'py, PyDict>> {
    let settings: Settings = from_python(settings, None, "settings")?;
    let spec = PySpec::new(parts)?;
    let ran = run(py, &settings, progress, Lock::Kept, |options, watch| explore(&spec, options, watch))?;
    let found = ran.found.map_err(|failed| failed.error)?;
    show::report(py, &spec, &spec, &found, ran.timed_out)
}

/// Model-checks a built-in specification, given by its name and parameters.
#[pyfunction]
#[pyo3(signature = (named, settings, progress = None))]
pub fn explore_named<'py>(
    py: Python<'py>,
    named: &Bound<'py, PyAny>,
    settings: &Bound<'py, PyAny>,
    progress: Option<&Bound<'py, PyAny>>,
) -> PyResult<Bound<'py, PyDict>> {
    let settings: Settings = from_python(settings, None, "settings")?;
    named::explore(py, &from_python(named, None, "system")?, &settings, progress)
}
