//! Python bindings for histories and consistency checking.
mod build;
mod check;
mod custom;
mod edn;
mod events;
mod show;

use std::collections::BTreeMap;
use std::sync::Arc;

use distlab_check::consistency::checker::applicable_models;
use distlab_check::consistency::history::formats::jepsen::ReadOptions;
use distlab_check::consistency::history::formats::{self, ParseError, Timed, Times, notation, spellings};
use distlab_check::consistency::history::{History, Kind};
use distlab_check::consistency::transactions::timestamps;
use distlab_check::consistency::{Model, siblings};
use distlab_py_convert::errors::class::HistoryError;
use distlab_sim::Outcome;
use numpy::PyArray1;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyString};

use super::checkers::{interruptible, out_of_memory};
use super::value::value_of;

/// A well-formed history with its timestamps.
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

/// Creates the `HistoryError` for an invalid history.
fn unreadable(problem: &str) -> PyErr {
    HistoryError::new_err(("history", None::<()>, "", problem.to_owned()))
}

#[pymethods]
impl PyHistory {
    /// Builds a history from columns; see `build.rs`. With `exact_kinds`, synonyms such as `get` and `read`
    /// stay distinct.
    #[staticmethod]
    fn from_columns(
        columns: &Bound<'_, PyDict>,
        initial: &Bound<'_, PyAny>,
        exact_kinds: bool,
    ) -> PyResult<Self> {
        build::from_columns(columns, initial, exact_kinds).map(Self::from)
    }

    /// Builds a history of transactions from flat arrays; see `build.rs`.
    #[staticmethod]
    fn from_transactions(columns: &Bound<'_, PyDict>, initial: &Bound<'_, PyAny>) -> PyResult<Self> {
        build::from_transactions(columns, initial).map(Self::from)
    }

    /// Parses the compact textbook notation. Also returns the numbers of the lines that the next line continues.
    #[staticmethod]
    fn parse(
        py: Python<'_>,
        text: &str,
        initial: Option<&Bound<'_, PyAny>>,
        ignores_case_of_truth: bool,
        was_drawn: bool,
    ) -> PyResult<(Self, Vec<usize>)> {
        let initial = initial.map(value_of).transpose()?;
        let options = notation::Options { ignores_case_of_truth, was_drawn };
        let read = py.detach(|| notation::read_with_headings(text, initial, options));
        let (timed, continued) = read.map_err(|error| unreadable(&error.to_string()))?;
        Ok((timed.into(), continued))
    }

    /// Returns a typed history with each token in its standard spelling and in its columns.
    #[staticmethod]
    fn standard_spelling(text: &str) -> PyResult<String> {
        spellings::standard_spelling(text).map_err(|error| match error {
            ParseError::Syntax { line, column, problem } => HistoryError::new_err((
                format!("line {line}, column {column}"),
                problem,
                spellings::COMPLETE_CALL,
            )),
            ParseError::Malformed(malformed) => unreadable(&malformed.to_string()),
        })
    }

    /// Parses a log of Jepsen, Knossos or Elle. Also returns the reader's warnings.
    #[staticmethod]
    fn from_edn(
        py: Python<'_>,
        text: &str,
        initial: Option<&Bound<'_, PyAny>>,
        nil_is_unknown: bool,
        keyed: Option<bool>,
    ) -> PyResult<(Self, Vec<String>)> {
        let reading = ReadOptions { initial: initial.map(value_of).transpose()?, nil_is_unknown, keyed };
        let read = py.detach(|| formats::jepsen::read_with_warnings(text, &reading));
        let (timed, warnings) = read.map_err(|error| unreadable(&error.to_string()))?;
        Ok((timed.into(), warnings.into_iter().map(|fault| fault.in_text(text).to_string()).collect()))
    }

    /// Builds a history from Jepsen events that Python has already parsed, each with its offset in `text`.
    /// Also returns the reader's warnings.
    #[staticmethod]
    fn from_log(
        text: &Bound<'_, PyString>,
        events: &Bound<'_, PyAny>,
        initial: Option<&Bound<'_, PyAny>>,
        nil_is_unknown: bool,
        keyed: Option<bool>,
    ) -> PyResult<(Self, Vec<String>)> {
        let reading = ReadOptions { initial: initial.map(value_of).transpose()?, nil_is_unknown, keyed };
        events::read(text, events, &reading).map(|(timed, warnings)| (timed.into(), warnings))
    }

    /// Returns a copy with another initial value.
    fn with_initial(&self, initial: &Bound<'_, PyAny>) -> PyResult<Self> {
        Ok(Self {
            core: Arc::new(self.core.with_initial(value_of(initial)?)),
            times: self.times.clone(),
            words: self.words.clone(),
            questions: self.questions.clone(),
            past: self.past.clone(),
        })
    }

    /// Normalizes a key, argument or result to the types that a history stores: None, bool, numbers, str and
    /// lists.
    #[staticmethod]
    fn plain<'py>(value: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyAny>> {
        super::value::object(value.py(), &value_of(value)?)
    }

    /// Returns the standard name of a model, given any spelling or synonym.
    #[staticmethod]
    fn model_name(name: &Bound<'_, PyAny>) -> PyResult<&'static str> {
        check::model(name).map(Model::name)
    }

    /// Returns the standard name of a specification, or `None` if there is no such specification.
    #[staticmethod]
    fn spec_name(name: &Bound<'_, PyString>) -> Option<&'static str> {
        check::spec_name(&name.to_string_lossy())
    }

    /// Returns the standard name of a built-in kind of operation, or `None` if there is no such kind.
    #[staticmethod]
    fn kind_name(name: &Bound<'_, PyString>) -> Option<String> {
        Kind::named(&name.to_string_lossy()).map(|kind| kind.to_string())
    }

    fn __len__(&self) -> usize {
        self.core.len()
    }

    /// Returns the distinct names of the processes, of the locks, and of the other keys.
    fn names(&self) -> [Vec<&str>; 3] {
        show::names(&self.core)
    }

    /// Returns the columns with their IDs resolved to Python objects.
    fn columns<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyDict>> {
        show::columns(py, self)
    }

    /// Returns the columns as arrays of IDs, which avoids creating one Python object per row.
    fn numbers<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyDict>> {
        show::numbers(py, self)
    }

    /// Formats an operation, or returns `None` if the row is out of range.
    fn describe(&self, row: usize) -> Option<String> {
        (row < self.core.len()).then(|| self.core.describe_short(row))
    }

    /// Returns the name of an operation as explanations show it, such as `c3#17`, or `None` if the row is out
    /// of range.
    fn name(&self, row: u32) -> Option<String> {
        ((row as usize) < self.core.len()).then(|| self.core.transaction_name(row))
    }

    /// Returns whether any operation succeeded, and whether any response revealed the state of an object.
    /// Python uses this to detect vacuous checks.
    fn evidence(&self) -> (bool, bool) {
        let core = &self.core;
        (core.status.contains(&Outcome::Ok), (0..core.len()).any(|row| core.observes(row)))
    }

    /// Returns the sub-history of `rows`.
    fn select(&self, rows: Vec<u32>) -> PyResult<Self> {
        if let Some(row) = rows.iter().find(|row| **row as usize >= self.core.len()) {
            return Err(HistoryError::new_err(("rows", *row, format!("rows below {}", self.core.len()))));
        }
        Ok(self.part(&rows, self.core.select(&rows)))
    }

    /// Checks the history against a model.
    ///
    /// `spec` is a name, None, an object with `initial`, `step` and `partition` that identifies operations by
    /// row, or a pair of the kind of a state machine and a flag for each row that is a query. It may be
    /// wrapped in a dict with the keys `spec` and `initial`. `versions` is a mapping from keys to their
    /// values in version order, or None.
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

    /// Returns the stale reads of a multi-value store, each with the completed writes that it misses, as
    /// rows.
    fn stale(&self, py: Python<'_>) -> PyResult<Vec<(u32, Vec<u32>)>> {
        let found = interruptible(py, |budget| siblings::stale(&self.core, budget))?;
        if let Some(stale) = found.map_err(|error| check::refused(&error))? {
            return Ok(stale);
        }
        // Either a read returned a value that no write explains, which every model reports first, or the
        // memory limit was reached.
        let verdict = interruptible(py, |budget| siblings::check(&self.core, Model::Eventual, budget))?;
        Err(match verdict.map_err(|error| check::refused(&error))?.flaw {
            Some(flaw) => unreadable(&format!(
                "staleness is not defined, because {}",
                flaw.reason.trim_end_matches('.')
            )),
            None => out_of_memory("the search for stale reads"),
        })
    }

    /// Returns the committed rows in the order of their timestamps, if that order proves serializability.
    fn serial_order(&self, py: Python<'_>, stamps: Vec<Option<i64>>) -> PyResult<Option<Vec<usize>>> {
        if stamps.len() != self.core.len() {
            let allowed = format!("{} rows, as in the column process", self.core.len());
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

    /// Returns the names of the models that apply to the history, and for every model of the hierarchy the names of all that
    /// it implies.
    fn ladder(&self) -> (Vec<&'static str>, BTreeMap<&'static str, Vec<&'static str>>) {
        let names = |models: Vec<Model>| models.into_iter().map(Model::name).collect::<Vec<_>>();
        let implied = Model::hierarchy().map(|it| (it.name(), names(it.all_implied())));
        (names(applicable_models(&self.core)), implied.collect())
    }

    /// The initial value of the registers.
    #[getter]
    fn initial<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        super::value::object(py, self.core.names.values.value(self.core.initial))
    }

    /// For each operation, whether it is a read-only query to a state machine. None if no operation is.
    #[getter]
    fn questions<'py>(&self, py: Python<'py>) -> Option<Bound<'py, PyArray1<bool>>> {
        self.questions.contains(&true).then(|| PyArray1::from_slice(py, &self.questions))
    }

    /// For each operation, whether it reads a past snapshot. None if no operation does.
    #[getter]
    fn past<'py>(&self, py: Python<'py>) -> Option<Bound<'py, PyArray1<bool>>> {
        self.past.contains(&true).then(|| PyArray1::from_slice(py, &self.past))
    }

    /// Whether the history contains transactions.
    #[getter]
    fn is_transactional(&self) -> bool {
        self.core.is_transactional()
    }
}

impl PyHistory {
    /// Wraps the sub-history `part` together with the metadata of its `rows`.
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
