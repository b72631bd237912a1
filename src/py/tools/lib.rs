//! Python bindings for the features that need no cluster: histories and consistency checkers, memory,
//! hashing, clocks and goroutines.
#![allow(missing_docs)] // only the bindings use this crate

mod arrow;
mod causality;
mod checkers;
mod clocks;
mod concurrency;
mod hashing;
mod history;
mod membership;
mod memory;
mod staleness;
mod value;
mod volumes;
mod words;

use pyo3::prelude::*;

/// Adds this crate's classes and functions to the native module.
pub fn register(m: &Bound<'_, PyModule>) -> PyResult<()> {
    // The numpy crate initializes itself on first use by running Python code, and panics if Ctrl-C interrupts
    // that. A first use at the end of a long call is likely to meet a pending Ctrl-C, so initialize it now.
    // A live node uses no arrays, and must start quickly.
    let is_live_node = m
        .py()
        .import("__main__")
        .and_then(|it| it.getattr("__spec__")?.getattr("name")?.eq("distlab.live.node"));
    if !is_live_node.unwrap_or(false) {
        drop(numpy::PyArrayMethods::readonly(&numpy::PyArray1::<u8>::from_vec(m.py(), Vec::new())));
    }
    m.add_class::<history::PyHistory>()?;
    m.add_function(wrap_pyfunction!(available_cores, m)?)?;
    arrow::register(m)?;
    causality::register(m)?;
    checkers::register(m)?;
    clocks::register(m)?;
    concurrency::register(m)?;
    hashing::register(m)?;
    membership::register(m)?;
    memory::register(m)?;
    staleness::register(m)?;
    volumes::register(m)?;
    words::register(m)
}

/// Returns the number of cores that this process may use, given its CPU affinity and its cgroup's quota.
#[pyfunction]
fn available_cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}
