//! The goals to which a world runs: a time, a response, the end of a fault run, or the results of many trials.
use distlab_py_convert::errors::bad_value;
use distlab_py_convert::fault;
use distlab_py_convert::interrupt::run_interruptible;
use distlab_sim::{OpId, Plan, Time, World, cancellable_trials};
use pyo3::prelude::*;
use pyo3::types::PyDict;

use super::driven::Goal;
use super::engine::{Engine, run_slice};
use super::{Object, columns};
use crate::actor::Actor;
use crate::plans::PyFaultRun;

/// The events of a slice that one trial stands for. Slices are resized by their duration, so it need not be exact.
const EVENTS_PER_TRIAL: usize = 64;
/// The fewest trials of a slice: as many as a thread takes at once.
const MIN_TRIALS: usize = 16;

impl Engine {
    /// Runs until a time, or until no event is left. Returns the number of events.
    pub(super) fn run_until(
        &self,
        py: Python<'_>,
        time: Option<Time>,
        progress: Option<&Object<'_>>,
    ) -> PyResult<u64> {
        let before = self.events();
        let mut report = || match progress {
            Some(progress) => progress.call1((self.now(), self.events())).map(drop),
            None => Ok(()),
        };
        if self.is_driven() {
            self.run_driven(py, time, Goal::Deadline, &mut || report().map(|()| false))?;
        } else {
            self.run(py, &mut |world, max_events| run_slice(world, time, max_events, |_| true), &mut report)?;
        }
        Ok(self.events() - before)
    }

    /// Runs a simulated world until a deadline, as long as `is_open` holds.
    pub(super) fn run_while_open(
        &self,
        py: Python<'_>,
        deadline: Option<Time>,
        is_open: &(dyn Fn(&World<Actor>) -> bool + Sync),
    ) -> PyResult<()> {
        let mut slice = |world: &mut World<Actor>, max_events: u64| {
            Ok(run_slice(world, deadline, max_events, is_open)? && is_open(world))
        };
        self.run(py, &mut slice, &mut || Ok(()))
    }

    /// Runs until an operation has its response, or until a deadline. Returns whether it has one.
    pub(super) fn run_until_response(
        &self,
        py: Python<'_>,
        op: u64,
        part: Option<usize>,
        deadline: Option<Time>,
    ) -> PyResult<bool> {
        let answered = |world: &World<Actor>| {
            let history =
                if let Some(part) = part { &world.parts().get(part)?.history } else { world.history() };
            history.get(OpId(op)).map(|op| op.answer.is_some())
        };
        let was_answered = answered(&self.open()?.world).ok_or_else(|| no_operation(py, op))?;
        let mut is_answered = || Ok(answered(&self.open()?.world) == Some(true));
        if self.is_driven() {
            return self.run_driven(py, deadline, Goal::Response(OpId(op)), &mut is_answered);
        }
        if !was_answered {
            self.run_while_open(py, deadline, &|world| answered(world) == Some(false))?;
        }
        is_answered()
    }

    /// Advances a fault run until a time. Its adversary, if it has one, chooses the faults until it is over.
    pub(super) fn endure(&self, run: &Bound<'_, PyFaultRun>, until: Time) -> PyResult<()> {
        let (py, PyFaultRun(run, adversary)) = (run.py(), run.get());
        let mut slice = |world: &mut World<Actor>, max_events: u64| {
            let (mut run, mut proceed) = (run.lock(), |_: &World<Actor>| !fault::is_pending());
            match adversary.lock().as_mut().filter(|adversary| !adversary.is_over()) {
                Some(adversary) => Ok(adversary.advance(world, &mut run, until, max_events, &mut proceed)?
                    || adversary.is_over()),
                None => run.advance(world, until, max_events, proceed),
            }
        };
        self.run(py, &mut slice, &mut || Ok(()))
    }

    /// Runs a fork of the world for each seed, some in each slice so that Ctrl-C ends them. Returns their columns.
    pub(super) fn run_trials<'py>(
        &self,
        py: Python<'py>,
        seeds: &[u64],
        plan: &Plan<Actor>,
    ) -> PyResult<Bound<'py, PyDict>> {
        let (mut rows, mut done, mut interrupt) = (Vec::with_capacity(seeds.len()), 0, None);
        let mut slice = |world: &mut World<Actor>, max_events: u64| {
            let count = max_events as usize / EVENTS_PER_TRIAL + MIN_TRIALS;
            let chunk = &seeds[done..seeds.len().min(done + count)];
            done += chunk.len();
            match Python::attach(|py| {
                run_interruptible(py, |stop| cancellable_trials(world, chunk, plan, stop.flag()))
            }) {
                Ok(found) => rows.extend(found?),
                Err(error) => interrupt = Some(error),
            }
            Ok(done < seeds.len() && interrupt.is_none())
        };
        self.run(py, &mut slice, &mut || Ok(()))?;
        interrupt.map_or_else(|| columns::trials(py, &rows), Err)
    }
}

pub(super) fn no_operation(py: Python<'_>, op: u64) -> PyErr {
    match op.into_pyobject(py) {
        Ok(op) => bad_value("op", op.as_any(), "the number of an operation"),
        Err(never) => match never {},
    }
}
