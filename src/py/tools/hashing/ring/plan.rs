//! Python bindings for rebalancing plans.
use distlab_hashing::ring::plan::{Content, Moves, Options, Order, Transfer, moves, schedule};
use distlab_py_convert::interrupt::run_interruptible;
use numpy::{PyArray1, PyReadonlyArray1};
use pyo3::prelude::*;
use pyo3::types::PyDict;

use super::{Column, Numbers, Placement, ring, to_py_err};

/// Returns the transfers from ring `before` to ring `after`, as a dict of columns. The data is either `keys`
/// with their `sizes`, or `bytes` spread evenly over the ring.
#[pyfunction]
#[pyo3(signature = (before, after, *, copies, racks_apart, lost, bytes = 0, keys = None, sizes = None))]
#[allow(clippy::too_many_arguments)]
pub fn transfers<'py>(
    py: Python<'py>,
    before: &Placement,
    after: &Placement,
    copies: usize,
    racks_apart: bool,
    lost: Vec<String>,
    bytes: u64,
    keys: Option<Column<'py>>,
    sizes: Option<PyReadonlyArray1<'py, u64>>,
) -> PyResult<Bound<'py, PyDict>> {
    let (before, after) = (before.snapshot(), after.snapshot());
    let old = ring(&before).map_err(to_py_err)?;
    let new = ring(&after).map_err(to_py_err)?;
    let options = Options { copies, racks_apart, lost: &lost };
    let found = match (keys, &sizes) {
        (Some(keys), Some(sizes)) => {
            let sizes = sizes.as_slice()?;
            keys.whole(py, |keys| moves(old, new, Content::Keys(keys, sizes), &options))?
        }
        _ => py.detach(|| moves(old, new, Content::Even(bytes), &options)),
    };
    columns(py, &found.map_err(to_py_err)?)
}

fn columns<'py>(py: Python<'py>, found: &Moves) -> PyResult<Bound<'py, PyDict>> {
    let all = &found.transfers;
    let dict = PyDict::new(py);
    dict.set_item("nodes", &found.nodes)?;
    dict.set_item("lost_bytes", found.lost_bytes)?;
    dict.set_item("first", all.iter().map(|it| it.first).collect::<Vec<_>>())?;
    dict.set_item("last", all.iter().map(|it| it.last).collect::<Vec<_>>())?;
    let numbers = |of: fn(&Transfer) -> u32| PyArray1::from_iter(py, all.iter().map(|it| of(it) as i32));
    dict.set_item("source", numbers(|it| it.source))?;
    dict.set_item("target", numbers(|it| it.target))?;
    dict.set_item("survivors", numbers(|it| it.survivors))?;
    dict.set_item("bytes", PyArray1::from_iter(py, all.iter().map(|it| it.bytes)))?;
    Ok(dict)
}

/// Returns the start and end time of each transfer in seconds. `send` and `receive` hold each server's
/// bandwidth in bytes per second.
#[pyfunction]
#[allow(clippy::too_many_arguments)]
pub fn transfer_times<'py>(
    py: Python<'py>,
    source: PyReadonlyArray1<'py, i32>,
    target: PyReadonlyArray1<'py, i32>,
    bytes: PyReadonlyArray1<'py, u64>,
    survivors: PyReadonlyArray1<'py, i32>,
    order: &str,
    send: Vec<f64>,
    receive: Vec<f64>,
) -> PyResult<(Numbers<'py, f64>, Numbers<'py, f64>)> {
    let (source, target, bytes) = (source.as_array(), target.as_array(), bytes.as_array());
    let survivors = survivors.as_array();
    let all = source.iter().zip(target).zip(bytes.iter().zip(survivors));
    let all: Vec<_> = all
        .map(|((source, target), (bytes, survivors))| Transfer {
            first: 0,
            last: 0,
            source: *source as u32,
            target: *target as u32,
            bytes: *bytes,
            survivors: *survivors as u32,
        })
        .collect();
    let order = match order {
        "largest" => Order::Largest,
        "ring" => Order::Ring,
        _ => Order::Endangered,
    };
    let times = run_interruptible(py, |cancelled| {
        schedule(&all, order, &send, &receive, &|| !cancelled.is_requested())
    })?;
    Ok((
        PyArray1::from_iter(py, times.iter().map(|it| it.0)),
        PyArray1::from_iter(py, times.iter().map(|it| it.1)),
    ))
}
