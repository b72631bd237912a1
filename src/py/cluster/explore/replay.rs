//! Replays the steps of a counterexample in the simulator.
use std::mem::replace;

use distlab_check::explore::world::{Clocks, Replay, ReplayError};
use distlab_py_convert::errors::class::StepImpossible;
use distlab_py_convert::errors::from_engine;
use distlab_py_convert::fault;
use distlab_sim::{Config, Error, World};
use pyo3::prelude::*;

use super::world::read_calls;
use crate::context::in_env;
use crate::world::Inner;

type Object<'py> = Bound<'py, PyAny>;

/// Prepares the world for a replay: switches to manual mode and a full trace, and queues `calls`.
pub fn begin(py: Python<'_>, inner: &mut Inner, calls: &Object<'_>) -> PyResult<()> {
    let calls = read_calls(inner, calls)?;
    let begun = in_env(&inner.env, || Replay::new(&inner.world, &calls));
    inner.world = begun.map_err(|stuck| impossible(py, inner, &stuck, 0, None))?.into_world();
    fault::take().map_or(Ok(()), |it| Err(it.error))
}

/// Replays one step. `index` is its position in the counterexample, starting at 0.
pub fn step(
    py: Python<'_>,
    inner: &mut Inner,
    step: &Object<'_>,
    index: usize,
    clocks: Clocks,
) -> PyResult<()> {
    let read = inner.read_step(step)?;
    let Inner { world, env, .. } = inner;
    let mut replay = Replay::resume(replace(world, World::new(Config::default())), index).with_clocks(clocks);
    let result = in_env(env, || replay.step(&read));
    *world = replay.into_world();
    if let Some(fault) = fault::take() {
        return Err(fault.error);
    }
    result.map_err(|stuck| impossible(py, inner, &stuck, index, Some(step)))?;
    match inner.world.violation() {
        Some(it) => Err(from_engine(py, &Error::Invariant(Box::new(it.clone())), &inner.env.names)),
        None => Ok(()),
    }
}

fn impossible(
    py: Python<'_>,
    inner: &Inner,
    stuck: &ReplayError,
    index: usize,
    step: Option<&Object<'_>>,
) -> PyErr {
    match stuck {
        ReplayError::Impossible { why, .. } => StepImpossible::new_err((
            index,
            step.map(|it| it.clone().unbind()),
            Vec::<u8>::new(),
            why.clone(),
        )),
        ReplayError::Refused { error, .. } => from_engine(py, error, &inner.env.names),
    }
}
