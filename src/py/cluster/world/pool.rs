//! Reads the logs of a pool, and runs a plain pool without its world, for comparisons of policies.
use distlab_protocols::AnyDisk;
use distlab_protocols::load_balancer::PlainPool;
use distlab_py_convert::room;
use distlab_py_convert::value::object;
use distlab_sim::{Node, OpId};
use numpy::PyArray1;
use pyo3::exceptions::{PyIndexError, PyKeyError};
use pyo3::prelude::*;

use super::PyWorld;
use crate::actor::{Actor, Disk};

/// The number of events between checks for Ctrl-C: about ten milliseconds.
const SLICE: u32 = 1 << 18;

type Times<'py> = Bound<'py, PyArray1<u64>>;

/// Returns the rows of a node's log whose four columns are within these inclusive bounds, as one flat array.
pub fn log<'py>(
    world: &PyWorld,
    node: &Bound<'py, PyAny>,
    log: &str,
    bounds: [(u64, u64); 4],
) -> PyResult<Bound<'py, PyArray1<u64>>> {
    let (inner, mut numbers) = (world.inner()?, Vec::new());
    if let Disk::Builtin(AnyDisk::LoadBalancer(disk)) = inner.world.node(inner.env.names.find(node)?).disk() {
        let mut count = 0;
        disk.select_rows(log, &bounds, &mut |_| count += 4)
            .ok_or_else(|| PyKeyError::new_err(log.to_owned()))?;
        room::require(count * size_of::<u64>(), "reading the log of a pool")?;
        numbers.reserve_exact(count);
        disk.select_rows(log, &bounds, &mut |row| numbers.extend(row));
    }
    Ok(PyArray1::from_vec(node.py(), numbers))
}

/// Returns the key of each of these operations, and whether it is a read.
pub fn request_keys<'py>(
    py: Python<'py>,
    world: &PyWorld,
    part: Option<usize>,
    numbers: Vec<u64>,
) -> PyResult<Vec<(Bound<'py, PyAny>, bool)>> {
    let inner = world.inner()?;
    let (_, history) = inner.scope(part)?;
    let _task = room::Task::begin("reading the keys", 2 * room::OBJECT_BYTES * numbers.len())?;
    let read = |number| {
        let op =
            history.get(OpId(number)).ok_or_else(|| PyIndexError::new_err("no such operation"))?.describe();
        Ok((object(py, &op.key)?, &*op.kind == "read"))
    };
    numbers.into_iter().map(read).collect()
}

/// Returns the times of invocation and response that the requests of a new world would have, in nanoseconds. Returns
/// `None` unless the world is a plain pool, or once `is_cancelled()`.
#[pyfunction]
pub fn run_plain_pool<'py>(
    world: &PyWorld,
    is_cancelled: &Bound<'py, PyAny>,
) -> PyResult<Option<(Times<'py>, Times<'py>)>> {
    let (py, inner) = (is_cancelled.py(), world.inner()?);
    let world = &inner.world;
    let states = world.nodes().iter().map(Node::spawned);
    let nodes: Option<Vec<_>> =
        states.map(|state| if let Actor::Builtin(node) = state { Some(node) } else { None }).collect();
    let (Some(nodes), [generator], None) = (nodes, world.generators(), world.workload_schedule(0)) else {
        return Ok(None);
    };
    let pool = PlainPool::new(&nodes, world.network(), generator.workload(), world.seed());
    let Some(mut pool) = pool.filter(|_| world.now() == 0 && world.history().is_empty()) else {
        return Ok(None);
    };
    drop(inner);
    while py.detach(|| pool.run(SLICE)) {
        py.check_signals()?;
        if is_cancelled.call0()?.is_truthy()? {
            return Ok(None);
        }
    }
    Ok(pool
        .finish()
        .map(|(called, replied)| (PyArray1::from_vec(py, called), PyArray1::from_vec(py, replied))))
}
