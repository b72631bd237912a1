//! Specifications written in Python.
use distlab_check::consistency::spec::{Machine, SpecError};
use distlab_py_convert::errors::bad_type;
use indexmap::IndexMap;
use pyo3::prelude::*;
use pyo3::types::PyDict;
use rustc_hash::FxBuildHasher;

/// Wraps a Python object with `initial()`, `step(state, row) -> (ok, state)` and `partition(row)`.
///
/// Its states must be hashable, and equal states get the same ID. An exception that it raises is stored, and
/// re-raised unchanged after the check.
pub(super) struct PySpec<'py> {
    spec: Bound<'py, PyAny>,
    states: Vec<Bound<'py, PyAny>>,
    numbers: Bound<'py, PyDict>,
    groups: IndexMap<String, u32, FxBuildHasher>,
    raised: Option<PyErr>,
}

impl<'py> PySpec<'py> {
    pub(super) fn new(spec: Bound<'py, PyAny>) -> Self {
        let numbers = PyDict::new(spec.py());
        Self { spec, states: vec![], numbers, groups: IndexMap::default(), raised: None }
    }

    /// Returns the exception that the specification raised, if any.
    pub(super) fn raised(self) -> Option<PyErr> {
        self.raised
    }

    fn store_error<T>(&mut self, result: PyResult<T>) -> Result<T, SpecError> {
        result.map_err(|error| {
            self.raised = Some(error);
            SpecError
        })
    }

    fn number(&mut self, state: &Bound<'py, PyAny>) -> PyResult<u32> {
        let known = self.numbers.get_item(state).map_err(|error| {
            let type_error = error.is_instance_of::<pyo3::exceptions::PyTypeError>(state.py());
            if type_error {
                bad_type("spec: state", state, "a hashable state (a tuple, a frozenset, ...)")
            } else {
                error
            }
        })?;
        if let Some(number) = known {
            return number.extract();
        }
        let number = self.states.len() as u32;
        self.numbers.set_item(state, number)?;
        self.states.push(state.clone());
        Ok(number)
    }

    fn try_step(&mut self, state: u32, row: u32) -> PyResult<Option<u32>> {
        let answer = self.spec.call_method1("step", (&self.states[state as usize], row))?;
        let (ok, next): (bool, Bound<'py, PyAny>) = answer.extract()?;
        if ok { self.number(&next).map(Some) } else { Ok(None) }
    }

    fn try_partition(&mut self, row: u32) -> PyResult<u32> {
        let group = self.spec.call_method1("partition", (row,))?.repr()?.to_string();
        let next = self.groups.len() as u32;
        Ok(*self.groups.entry(group).or_insert(next))
    }
}

impl Machine for PySpec<'_> {
    fn initial(&mut self, _group: u32) -> Result<u32, SpecError> {
        let state = self.spec.call_method0("initial");
        let number = state.and_then(|state| self.number(&state));
        self.store_error(number)
    }

    fn step(&mut self, state: u32, row: u32) -> Result<Option<u32>, SpecError> {
        let next = self.try_step(state, row);
        self.store_error(next)
    }

    fn partition(&mut self, row: u32) -> Result<u32, SpecError> {
        let group = self.try_partition(row);
        self.store_error(group)
    }

    fn show(&self, state: u32) -> String {
        self.states[state as usize].repr().map_or_else(|_| "a state".to_owned(), |it| it.to_string())
    }
}
