//! Python bindings for contiguous and paged memory allocation.
use distlab_memory::allocation::{Contiguous, Error, Extent, Fit, Paged};
use distlab_py_convert::errors::class::{AllocationError, ParameterError};
use distlab_py_convert::errors::from_invalid;
use distlab_py_convert::saved;
use pyo3::prelude::*;
use pyo3::types::PyBytes;

fn to_py_err(error: Error) -> PyErr {
    let text = error.to_string();
    match error {
        Error::Parameter(it) => from_invalid(it),
        Error::NoPlace { owner, size, free, largest, holes } => {
            AllocationError::new_err((owner, size, free, largest, holes))
        }
        Error::Holds { owner } => {
            ParameterError::new_err(("owner", owner, "an owner that holds no memory", text))
        }
        Error::HoldsNothing { owner } => {
            ParameterError::new_err(("owner", owner, "an owner that holds memory", text))
        }
    }
}

fn pair(it: Extent) -> (u64, u64) {
    (it.start, it.size)
}

/// A memory that gives each owner one contiguous block.
#[pyclass(module = "distlab._core", name = "Contiguous")]
pub struct PyContiguous(Contiguous);

#[pymethods]
impl PyContiguous {
    #[new]
    fn new(size: u64, fit: &str) -> PyResult<Self> {
        let Some(found) = Fit::ALL.into_iter().find(|it| it.name() == fit) else {
            let names = Fit::ALL.map(Fit::name).join(", ");
            return Err(ParameterError::new_err(("fit", fit.to_owned(), format!("one of {names}"))));
        };
        Contiguous::new(size, found).map(Self).map_err(from_invalid)
    }

    /// Serializes the memory, for pickling.
    fn state<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyBytes>> {
        saved::bytes(py, "contiguous", &self.0)
    }

    /// Deserializes the result of `state`.
    #[staticmethod]
    fn from_state(state: &[u8]) -> PyResult<Self> {
        saved::load("contiguous", state).map(Self)
    }

    #[getter]
    fn size(&self) -> u64 {
        self.0.size()
    }

    #[getter]
    fn fit(&self) -> &'static str {
        self.0.fit().name()
    }

    fn allocate(&mut self, owner: &str, size: u64) -> PyResult<u64> {
        self.0.allocate(owner, size).map(|it| it.start).map_err(to_py_err)
    }

    fn free(&mut self, owner: &str) -> PyResult<(u64, u64)> {
        self.0.free(owner).map(pair).map_err(to_py_err)
    }

    fn compact(&mut self) -> u64 {
        self.0.compact()
    }

    /// Returns `(owner, start, size)` for each block, sorted by owner.
    fn pieces(&self) -> Vec<(String, u64, u64)> {
        self.0.pieces().map(|(owner, it)| (owner.to_owned(), it.start, it.size)).collect()
    }

    /// Returns `(start, size)` for each hole, in address order.
    fn holes(&self) -> Vec<(u64, u64)> {
        self.0.holes().map(pair).collect()
    }
}

/// A paged memory, which gives each owner a set of frames.
#[pyclass(module = "distlab._core", name = "Paged")]
pub struct PyPaged(Paged);

#[pymethods]
impl PyPaged {
    #[new]
    fn new(size: u64, page_size: u64) -> PyResult<Self> {
        Paged::new(size, page_size).map(Self).map_err(from_invalid)
    }

    /// Serializes the memory, for pickling.
    fn state<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyBytes>> {
        saved::bytes(py, "paged", &self.0)
    }

    /// Deserializes the result of `state`.
    #[staticmethod]
    fn from_state(state: &[u8]) -> PyResult<Self> {
        saved::load("paged", state).map(Self)
    }

    #[getter]
    fn size(&self) -> u64 {
        self.0.size()
    }

    #[getter]
    fn page_size(&self) -> u64 {
        self.0.page_size()
    }

    fn allocate(&mut self, owner: &str, size: u64) -> PyResult<Vec<u64>> {
        self.0.allocate(owner, size).map(<[u64]>::to_vec).map_err(to_py_err)
    }

    fn free(&mut self, owner: &str) -> PyResult<Vec<u64>> {
        self.0.free(owner).map_err(to_py_err)
    }

    /// Returns `(owner, frames, requested size)` for each allocation, sorted by owner.
    fn pieces(&self) -> Vec<(String, Vec<u64>, u64)> {
        self.0.pieces().map(|(owner, frames, size)| (owner.to_owned(), frames.to_vec(), size)).collect()
    }

    #[getter]
    fn free_units(&self) -> u64 {
        self.0.free_units()
    }

    #[getter]
    fn wasted_units(&self) -> u64 {
        self.0.wasted_units()
    }
}
