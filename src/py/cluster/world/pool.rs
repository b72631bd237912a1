//! Runs a plain pool without its world, for comparisons of policies.
use distlab_protocols::PlainPool;
use distlab_sim::Node;
use numpy::PyArray1;
use pyo3::prelude::*;

use super::PyWorld;
use crate::actor::Actor;

/// The number of events between checks for Ctrl-C: about ten milliseconds.
const SLICE: u32 = 1 << 18;

type Times<'py> = Bound<'py, PyArray1<u64>>;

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
