//! Raises `OutOfMemory` before a large allocation, because a failed one would abort the process.
//!
//! `_support/_room.py` knows the limits of the process.
use pyo3::intern;
use pyo3::prelude::*;

/// Smaller allocations fit into the reserve that each check leaves.
const ALWAYS_FITS: usize = 8 << 20;

/// Fails unless `bytes` more fit into memory. `task` says what needs them, such as "saving".
pub fn require(bytes: usize, task: &str) -> PyResult<()> {
    if bytes < ALWAYS_FITS {
        return Ok(());
    }
    Python::attach(|py| module(py)?.call_method1(intern!(py, "require"), (bytes, task)).map(drop))
}

/// Returns the Python module of these checks.
pub fn module(py: Python<'_>) -> PyResult<Bound<'_, PyModule>> {
    py.import(intern!(py, "distlab._support._room"))
}
