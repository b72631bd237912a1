//! How stale reads of quorums are, as Python asks for it.
use std::sync::atomic::Ordering;

use distlab_components::staleness::{Delays, Quorum};
use distlab_py_convert::bridge::from_python;
use distlab_py_convert::errors::from_invalid;
use distlab_py_convert::patience::listening;
use distlab_sim::Distribution;
use numpy::PyArray1;
use pyo3::prelude::*;

/// Adds what is here to the native module.
pub fn register(m: &Bound<'_, PyModule>) -> PyResult<()> {
    m.add_function(wrap_pyfunction!(quorum_trials, m)?)
}

/// The distributions of W, A, R and S.
type Four<'py> = [Bound<'py, PyAny>; 4];

/// From when on a read is fresh, how long the write took, and the read; a column each, in nanoseconds.
type Columns<'py> = [Bound<'py, PyArray1<i64>>; 3];

/// Writes with a read after each, between replicas with these delays; `local` has those of a coordinator's own copy.
#[pyfunction]
fn quorum_trials<'py>(
    py: Python<'py>,
    shape: (u32, u32, u32),
    delays: Four<'py>,
    local: Option<Four<'py>>,
    trials: usize,
    seed: u64,
) -> PyResult<Columns<'py>> {
    let (n, r, w) = shape;
    let quorum = Quorum { n, r, w };
    quorum.check().map_err(|it| from_invalid(py, &it))?;
    let delays = read(&delays)?;
    let local = local.as_ref().map(read).transpose()?;
    let found = listening(py, |cancelled| {
        quorum.trials(&delays, local.as_ref(), trials, seed, &|| !cancelled.load(Ordering::Relaxed))
    })?;
    Ok([found.fresh_after, found.written, found.read].map(|it| PyArray1::from_vec(py, it)))
}

fn read(four: &Four<'_>) -> PyResult<Delays> {
    let of = |place: usize, name| from_python::<Distribution>(&four[place], None, name);
    let delays =
        Delays { write: of(0, "write")?, ack: of(1, "ack")?, read: of(2, "read")?, reply: of(3, "reply")? };
    delays.check().map_err(|it| from_invalid(four[0].py(), &it))?;
    Ok(delays)
}
