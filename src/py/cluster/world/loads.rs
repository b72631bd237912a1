//! Starts workloads, and reads one of them at a cost that does not depend on the number of the others.
use std::ops::Range;

use distlab_py_convert::bridge::{from_python, to_python};
use distlab_py_convert::room;
use distlab_sim::workload::{Arrivals, Schedule, Workload};
use distlab_sim::{History, OpRef, SortedMap};
use numpy::PyArray1;
use pyo3::exceptions::PyIndexError;
use pyo3::prelude::*;
use pyo3::types::PyDict;

use super::Object;
use super::engine::{Engine, Inner};
use crate::actor::Actor;

/// The most workloads among which a reader finds its operations by a scan, which needs no memory.
const MAX_SCANNED_LOADS: usize = 4;

/// Starts a workload, and returns its number.
pub fn add(
    engine: &Engine,
    workload: &Object<'_>,
    schedule: Option<&Object<'_>>,
    value_size: Option<u16>,
) -> PyResult<u32> {
    let schedule: Option<Schedule> =
        schedule.map(|given| from_python(given, None, "workload")).transpose()?;
    let load: Workload = from_python(workload, Some(&engine.open()?.env.names), "workload")?;
    if load.keys.check().is_ok() {
        room::require(load.table_bytes(), "the table of a workload's keys")?;
    }
    engine.enter(workload.py(), |world| {
        world.load(load, schedule).inspect(|&number| world.set_value_size(number, value_size))
    })
}

impl Inner {
    /// Returns the settings of a workload.
    pub(super) fn workload<'py>(&self, py: Python<'py>, load: usize) -> PyResult<Object<'py>> {
        let generator =
            self.world.generators().get(load).ok_or_else(|| PyIndexError::new_err("no such workload"))?;
        to_python(py, Some(&self.env.names), generator.workload())
    }

    /// Returns the changing rate or the trace of a workload, if it has one.
    pub(super) fn workload_schedule<'py>(&self, py: Python<'py>, load: u32) -> PyResult<Option<Object<'py>>> {
        match self.world.workload_schedule(load) {
            // Readers need only the arrivals, and a sample may have millions of rows.
            Some(Schedule::Sample { rate, .. }) => {
                rate.clone().map(|curve| to_python(py, None, &Schedule::Rate(curve))).transpose()
            }
            schedule => schedule.map(|schedule| to_python(py, None, schedule)).transpose(),
        }
    }

    /// Returns the settings that relate workloads to each other, with a row for each workload.
    pub(super) fn workload_columns<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyDict>> {
        let (world, columns) = (&self.world, PyDict::new(py));
        let column = |of: fn(&Workload) -> u64| PyArray1::from_iter(py, world.workloads().map(of));
        columns.set_item("client", column(|load| load.clients[0].0.into()))?;
        columns.set_item("from", column(|load| load.from))?;
        columns.set_item("until", column(|load| load.until.unwrap_or(0)))?;
        columns.set_item("limit", column(|load| load.limit.unwrap_or(0)))?;
        let rates = world.workloads().map(|load| match load.arrivals {
            Arrivals::Poisson { rate } | Arrivals::Fixed { rate } => rate,
            Arrivals::Closed { .. } => 0.0,
        });
        columns.set_item("rate", PyArray1::from_iter(py, rates))?;
        let first_values = world.workloads().map(|load| load.first_value);
        columns.set_item("first_value", PyArray1::from_iter(py, first_values))?;
        let numbers = 0..world.generators().len() as u32;
        let has_schedule = numbers.map(|load| world.workload_schedule(load).is_some());
        columns.set_item("has_schedule", PyArray1::from_iter(py, has_schedule))?;
        Ok(columns)
    }

    /// Returns the operations in a range of indices of a part or the world, or those of one workload among them.
    pub(super) fn operations(
        &mut self,
        part: Option<usize>,
        (start, end): (usize, Option<usize>),
        load: Option<u32>,
    ) -> PyResult<Operations<'_>> {
        let is_indexed = part.is_none()
            && load.is_some()
            && self.world.generators().len() > MAX_SCANNED_LOADS
            && self.load_index.extend(self.world.history());
        let history = self.scope(part)?.1;
        let range = start..history.len().min(end.unwrap_or(usize::MAX)).max(start);
        let listed = load.filter(|_| is_indexed).map(|load| self.load_index.within(load, &range));
        Ok(Operations { history, range, load, listed })
    }
}

/// Some operations of a history.
pub struct Operations<'a> {
    history: &'a History<Actor>,
    range: Range<usize>,
    load: Option<u32>,
    /// The indices of the workload's operations in the range, if they are known.
    listed: Option<&'a [usize]>,
}

impl<'a> Operations<'a> {
    /// Returns an upper bound of their number.
    pub fn max_count(&self) -> usize {
        self.listed.map_or(self.range.len(), <[usize]>::len)
    }

    pub fn iter(&self) -> impl Iterator<Item = OpRef<'a, Actor>> {
        let Self { history, load, listed, .. } = *self;
        let scanned = if listed.is_some() { 0..0 } else { self.range.clone() };
        let indices = listed.unwrap_or_default().iter().copied().chain(scanned);
        indices.map(move |index| history.at(index)).filter(move |op| load.is_none_or(|load| op.load == load))
    }
}

/// The indices of each workload's operations in the history, which only grows.
#[derive(Default)]
pub struct LoadIndex {
    by_load: SortedMap<u32, Vec<usize>>,
    /// The number of operations that have been entered.
    length: usize,
}

impl LoadIndex {
    /// Enters the new operations. Returns `false` if the memory is too short.
    fn extend(&mut self, history: &History<Actor>) -> bool {
        let new = history.len().saturating_sub(self.length);
        if room::require(2 * size_of::<usize>() * new, "reading the outcomes").is_err() {
            return false;
        }
        for (index, op) in (self.length..).zip(history.iter_from(self.length)) {
            self.by_load.entry(op.load).or_default().push(index);
        }
        self.length = history.len();
        true
    }

    fn within(&self, load: u32, range: &Range<usize>) -> &[usize] {
        let all = self.by_load.get(&load).map_or(&[][..], Vec::as_slice);
        let position = |bound: usize| all.partition_point(|&index| index < bound);
        &all[position(range.start)..position(range.end)]
    }
}
