//! Volumes on servers that fail, over numpy arrays.
use std::sync::atomic::Ordering;

use distlab_components::volumes::{self, Load, Setup};
use distlab_py_convert::bridge::from_python;
use distlab_py_convert::interrupt::run_interruptible;
use numpy::PyArray1;
use pyo3::prelude::*;

/// Adds what is here to the native module.
pub fn register(m: &Bound<'_, PyModule>) -> PyResult<()> {
    m.add_function(wrap_pyfunction!(volumes_unavailable, m)?)?;
    m.add_function(wrap_pyfunction!(volumes_throughput, m)?)
}

/// For each seed: after how many nanoseconds the last copy of a volume was lost; nan: not by the deadline.
#[pyfunction]
fn volumes_unavailable<'py>(
    py: Python<'py>,
    setup: &Bound<'py, PyAny>,
    mean: u64,
    deadline: u64,
    seeds: Vec<u64>,
) -> PyResult<Bound<'py, PyArray1<f64>>> {
    let setup: Setup = from_python(setup, None, "")?;
    let found = run_interruptible(py, |cancelled| {
        volumes::trials(setup, mean, deadline, &seeds, &|| !cancelled.load(Ordering::Relaxed))
    })?;
    let times = found.into_iter().map(|it| it.map_or(f64::NAN, |it| it as f64));
    Ok(PyArray1::from_iter(py, times))
}

/// For each interval: how many queries and updates were answered, and how many volumes lacked a copy.
#[pyfunction]
fn volumes_throughput<'py>(
    py: Python<'py>,
    setup: &Bound<'py, PyAny>,
    load: &Bound<'py, PyAny>,
    seed: u64,
) -> PyResult<[Bound<'py, PyArray1<u64>>; 3]> {
    let (setup, load): (Setup, Load) = (from_python(setup, None, "")?, from_python(load, None, "")?);
    let found = run_interruptible(py, |cancelled| {
        volumes::throughput(setup, &load, seed, &|| !cancelled.load(Ordering::Relaxed))
    })?;
    let intervals = found.unwrap_or_default(); // none only after an interrupt, which was raised
    let column = |of: fn(&volumes::Interval) -> u64| PyArray1::from_iter(py, intervals.iter().map(of));
    Ok([column(|it| it.queries), column(|it| it.updates), column(|it| it.incomplete)])
}
