//! Model checking of the built-in specifications.
use distlab_check::explore::Model;
use distlab_check::explore::specs::{Any, Named};
use distlab_py_convert::bridge::to_python;
use distlab_py_convert::errors::from_invalid;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyString};

use super::run::{Lock, run};
use super::settings::Settings;
use super::show::{self, Show};

impl Show<Self> for Any {
    fn state<'py>(&self, py: Python<'py>, state: &<Self as Model>::State) -> PyResult<Bound<'py, PyAny>> {
        let facts = PyDict::new(py);
        for (name, value) in self.show_state(state) {
            facts.set_item(PyString::intern(py, name), to_python(py, None, &value)?)?;
        }
        Ok(facts.into_any())
    }
    fn action<'py>(
        &self,
        py: Python<'py>,
        _state: &<Self as Model>::State,
        action: &<Self as Model>::Action,
    ) -> PyResult<Bound<'py, PyAny>> {
        Ok(PyString::new(py, &self.show_action(action)).into_any())
    }
}

/// Builds and explores a built-in specification.
pub fn explore<'py>(
    py: Python<'py>,
    named: &Named,
    settings: &Settings,
    progress: Option<&Bound<'py, PyAny>>,
) -> PyResult<Bound<'py, PyDict>> {
    let any = named.build().map_err(from_invalid)?;
    let ran = run(py, settings, progress, Lock::Released, |options, watch| any.explore(options, watch))?;
    show::report(py, &any, &any, &ran.found, ran.timed_out)
}
