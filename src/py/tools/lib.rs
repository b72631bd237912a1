//! Python bindings for the features that need no cluster: histories and consistency checkers, memory,
//! hashing, clocks, logs and goroutines. `../module.rs` lists the classes and functions that Python sees.
#![allow(missing_docs)] // only the bindings use this crate

pub mod arrow;
pub mod causality;
pub mod checkers;
pub mod clocks;
pub mod concurrency;
pub mod files;
pub mod hashing;
pub mod history;
pub mod logs;
pub mod membership;
pub mod memory;
pub mod schedules;
pub mod staleness;
pub mod timekeeping;
mod value;
pub mod versions;
pub mod volumes;
pub mod words;

use pyo3::prelude::*;

/// Prepares the use of arrays, when the native module is imported.
pub fn initialize_numpy(py: Python<'_>) {
    // The numpy crate initializes itself on first use by running Python code, and panics if Ctrl-C interrupts
    // that. A first use at the end of a long call is likely to meet a pending Ctrl-C, so initialize it now.
    // A live node uses no arrays, and must start quickly.
    let is_live_node = py
        .import("__main__")
        .and_then(|it| it.getattr("__spec__")?.getattr("name")?.eq("distlab.extras.live.node"));
    if !is_live_node.unwrap_or(false) {
        drop(numpy::PyArrayMethods::readonly(&numpy::PyArray1::<u8>::from_vec(py, Vec::new())));
    }
}

/// Returns the number of cores that this process may use, given its CPU affinity and its cgroup's quota.
#[pyfunction]
pub fn available_cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}
