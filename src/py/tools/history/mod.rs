//! Histories as Python sees them, and the judges' verdicts on them.
mod build;
mod check;
mod edn;
mod events;
mod own;
mod show;

use std::collections::BTreeMap;
use std::sync::Arc;

use distlab_check::consistency::history::formats::jepsen::Reading;
use distlab_check::consistency::history::formats::{self, Timed, Times};
use distlab_check::consistency::history::{History, Kind};
use distlab_check::consistency::judge::ladder;
use distlab_check::consistency::transactions::timestamps;
use distlab_check::consistency::{Model, siblings};
use distlab_py_convert::errors::class::HistoryError;
use distlab_sim::Outcome;
use numpy::PyArray1;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyString};

use super::checkers::{interruptible, out_of_memory};
use super::value::value_of;

/// A history that is well formed, with its times.
#[pyclass(frozen, module = "distlab._core", name = "History")]
pub struct PyHistory {
    core: Arc<History>,
    times: Times,
    words: Vec<Kind>,
    questions: Vec<bool>,
    past: Vec<bool>,
}

impl From<Timed> for PyHistory {
    fn from(it: Timed) -> Self {
        let Timed { history, times, words, questions, past } = it;
        Self { core: Arc::new(history), times, words, questions, past }
    }
}

/// A history that cannot be.
fn unreadable(problem: &str) -> PyErr {
    HistoryError::new_err(("history", None::<()>, "", problem.to_owned()))
}

#[pymethods]
impl PyHistory {
    /// From columns; see `build.rs`. Where kinds are exact, no two words mean the same.
    #[staticmethod]
    fn from_columns(
        columns: &Bound<'_, PyDict>,
        initial: &Bound<'_, PyAny>,
        exact_kinds: bool,
    ) -> PyResult<Self> {
        build::from_columns(columns, initial, exact_kinds).map(Self::from)
    }

    /// From the flat arrays of many transactions; see `build.rs`.
    #[staticmethod]
    fn from_transactions(columns: &Bound<'_, PyDict>, initial: &Bound<'_, PyAny>) -> PyResult<Self> {
        build::from_transactions(columns, initial).map(Self::from)
    }

    /// From the notation of the notes' figures.
    #[staticmethod]
    fn parse(py: Python<'_>, text: &str, initial: Option<&Bound<'_, PyAny>>) -> PyResult<Self> {
        let initial = initial.map(value_of).transpose()?;
        let read = py.detach(|| formats::notation::read(text, initial));
        read.map(Self::from).map_err(|it| unreadable(&it.to_string()))
    }

    /// From a log of Jepsen, Knossos or Elle.
    #[staticmethod]
    fn from_edn(
        py: Python<'_>,
        text: &str,
        initial: Option<&Bound<'_, PyAny>>,
        nil_is_unknown: bool,
        keyed: Option<bool>,
    ) -> PyResult<Self> {
        let reading = Reading { initial: initial.map(value_of).transpose()?, nil_is_unknown, keyed };
        let read = py.detach(|| formats::jepsen::read(text, &reading));
        read.map(Self::from).map_err(|it| unreadable(&it.to_string()))
    }

    /// From the events of such a log as Python has read them, each with its place in the text.
    #[staticmethod]
    fn from_log(
        text: &Bound<'_, PyString>,
        events: &Bound<'_, PyAny>,
        initial: Option<&Bound<'_, PyAny>>,
        nil_is_unknown: bool,
        keyed: Option<bool>,
    ) -> PyResult<Self> {
        let reading = Reading { initial: initial.map(value_of).transpose()?, nil_is_unknown, keyed };
        events::read(text, events, &reading).map(Self::from)
    }

    /// The same history with another initial value.
    fn with_initial(&self, initial: &Bound<'_, PyAny>) -> PyResult<Self> {
        Ok(Self {
            core: Arc::new(self.core.with_initial(value_of(initial)?)),
            times: self.times.clone(),
            words: self.words.clone(),
            questions: self.questions.clone(),
            past: self.past.clone(),
        })
    }

    /// A key, argument or result as every history takes it: nothing but None, bool, numbers, str and lists.
    #[staticmethod]
    fn plain<'py>(value: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyAny>> {
        super::value::object(value.py(), &value_of(value)?)
    }

    fn __len__(&self) -> usize {
        self.core.len()
    }

    /// The columns, with names for numbers.
    fn columns<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyDict>> {
        show::columns(py, self)
    }

    /// The columns as numbers, where a million rows must not become a million objects.
    fn numbers<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyDict>> {
        show::numbers(py, self)
    }

    /// An operation in words.
    fn describe(&self, row: usize) -> Option<String> {
        (row < self.core.len()).then(|| self.core.describe_short(row))
    }

    /// Returns the name by which reasons refer to a transaction.
    fn name(&self, row: u32) -> Option<String> {
        ((row as usize) < self.core.len()).then(|| self.core.who(row))
    }

    /// Returns whether any operation succeeded, and whether any observed an object.
    fn evidence(&self) -> (bool, bool) {
        let core = &self.core;
        (core.status.contains(&Outcome::Ok), (0..core.len()).any(|row| core.observes(row)))
    }

    /// Some of the operations, as a history of their own.
    fn select(&self, rows: Vec<u32>) -> PyResult<Self> {
        if let Some(row) = rows.iter().find(|row| **row as usize >= self.core.len()) {
            return Err(HistoryError::new_err(("rows", *row, format!("rows below {}", self.core.len()))));
        }
        Ok(self.part(&rows, self.core.select(&rows)))
    }

    /// Holds it against a model; the specification is a name, None, an object with `initial`, `step`, `partition` that knows
    /// operations by row, or a pair of the kind of a state machine and which rows are questions to it; versions are a mapping of keys to values, or None.
    #[expect(clippy::too_many_arguments, reason = "Python's facade gives them names and defaults")]
    fn check<'py>(
        &self,
        model: &Bound<'py, PyAny>,
        spec: &Bound<'py, PyAny>,
        versions: Option<&Bound<'py, PyAny>>,
        seconds: Option<f64>,
        states: Option<u64>,
        memory_bytes: u64,
        shrink: bool,
    ) -> PyResult<Bound<'py, PyDict>> {
        let limits = check::Limits { seconds, states, memory_bytes, shrink };
        check::check(model.py(), self, check::model(model)?, spec, versions, limits)
    }

    /// Of a store that returns siblings: reads that miss writes which were answered before, each with those; by row.
    fn stale(&self, py: Python<'_>) -> PyResult<Vec<(u32, Vec<u32>)>> {
        let found = interruptible(py, |budget| siblings::stale(&self.core, budget))?;
        found.map(Option::unwrap_or_default).map_err(|error| check::refused(&error))
    }

    /// Returns the committed rows in the order of their timestamps, if that order proves serializability.
    fn serial_order(&self, py: Python<'_>, stamps: Vec<Option<i64>>) -> PyResult<Option<Vec<usize>>> {
        if stamps.len() != self.core.len() {
            let allowed = format!("as many rows as process has: {}", self.core.len());
            return Err(HistoryError::new_err(("stamp", stamps.len(), allowed)));
        }
        interruptible(py, |budget| timestamps::serial_order(&self.core, &stamps, budget))?
            .map_err(|_| out_of_memory("the check of the timestamps"))
    }

    /// Returns the history as a Jepsen log; see `edn.rs`.
    fn to_edn<'py>(
        &self,
        rows: &Bound<'py, PyAny>,
        initial: &Bound<'py, PyAny>,
    ) -> PyResult<Bound<'py, PyAny>> {
        edn::log(self, rows, initial)
    }

    /// Returns a value in EDN.
    #[staticmethod]
    fn edn<'py>(value: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyAny>> {
        edn::value(value)
    }

    /// The names of the models that say something about it, and for every model the names of all it implies.
    fn ladder(&self) -> (Vec<&'static str>, BTreeMap<&'static str, Vec<&'static str>>) {
        let names = |models: Vec<Model>| models.into_iter().map(Model::name).collect::<Vec<_>>();
        let implied = Model::ALL.into_iter().map(|it| (it.name(), names(it.all_implied())));
        (names(ladder(&self.core)), implied.collect())
    }

    /// What registers hold before the first write.
    #[getter]
    fn initial<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        super::value::object(py, self.core.names.values.value(self.core.initial))
    }

    /// Which operations only ask a state machine; None: none is known to.
    #[getter]
    fn questions<'py>(&self, py: Python<'py>) -> Option<Bound<'py, PyArray1<bool>>> {
        self.questions.contains(&true).then(|| PyArray1::from_slice(py, &self.questions))
    }

    /// Which operations asked for the past; None: none did.
    #[getter]
    fn past<'py>(&self, py: Python<'py>) -> Option<Bound<'py, PyArray1<bool>>> {
        self.past.contains(&true).then(|| PyArray1::from_slice(py, &self.past))
    }

    /// Whether there are transactions in it.
    #[getter]
    fn is_transactional(&self) -> bool {
        self.core.is_transactional()
    }
}

impl PyHistory {
    /// A part of it, made of these rows.
    fn part(&self, rows: &[u32], part: History) -> Self {
        let some =
            |of: &[bool]| rows.iter().filter_map(|row| of.get(*row as usize).copied()).collect::<Vec<_>>();
        Self {
            core: Arc::new(part),
            times: self.times.select(rows),
            words: rows.iter().filter_map(|row| self.words.get(*row as usize).copied()).collect(),
            questions: some(&self.questions),
            past: some(&self.past),
        }
    }
}
