//! Runs checks for Python: without the interpreter lock, with a timeout, and cancelable by Ctrl+C.
#![expect(clippy::disallowed_types, reason = "a time limit is about the wall clock")]
use std::sync::Arc;
use std::time::{Duration, Instant};

use distlab_check::consistency::checker::{self, Objects};
use distlab_check::consistency::spec::{Machine, Spec, StateMachine};
use distlab_check::consistency::{Budget, Error, Flaw, History, Model, Verdict, Witness};
use distlab_components::store::MachineKind;
use distlab_py_convert::errors::class::{HistoryError, ParameterError};
use distlab_py_convert::errors::{bad_type, bad_value};
use distlab_py_convert::fault;
use distlab_py_convert::guard::guarded;
use distlab_py_convert::interrupt::run_interruptible;
use distlab_sim::Value;
use numpy::PyArray1;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyList, PyMapping};

use super::PyHistory;
use super::custom::PySpec;
use crate::value::value_of;

/// The name of the specification for multi-value stores.
const SIBLINGS: &str = "siblings";

/// The resource limits and options of a check.
#[derive(Clone, Copy)]
pub(super) struct Limits {
    pub seconds: Option<f64>,
    pub states: Option<u64>,
    pub memory_bytes: u64,
    pub shrink: bool,
}

/// A specification that needs no Python callbacks, and so can be sent to another thread.
enum NativeSpec {
    Spec(Spec),
    Siblings,
    Versions(Vec<(u32, Vec<u32>)>),
}

impl NativeSpec {
    fn objects(self) -> Objects<'static> {
        match self {
            Self::Spec(spec) => Objects::Spec(spec),
            Self::Siblings => Objects::Siblings,
            Self::Versions(versions) => Objects::Versions(versions),
        }
    }
}

/// Parses the name of a model.
pub(super) fn model(name: &Bound<'_, PyAny>) -> PyResult<Model> {
    let text: String = name.extract()?;
    let names = Model::ALL.map(Model::name);
    Model::parse(&text).ok_or_else(|| bad_value("model", name, format!("one of {}", names.join(", "))))
}

/// Returns the standard name of a specification, or `None` if there is no such specification.
pub(super) fn spec_name(name: &str) -> Option<&'static str> {
    let is_siblings = name.trim().trim_start_matches(':').eq_ignore_ascii_case(SIBLINGS);
    if is_siblings { Some(SIBLINGS) } else { Spec::parse(name).map(|spec| spec.name()) }
}

/// Returns the specification and the history to check. `given` is a specification as
/// [`PyHistory::check`](super::PyHistory) accepts it, or a dict with `spec` and an `initial` value that
/// overrides the history's.
fn subject<'py>(
    history: &PyHistory,
    model: Model,
    given: &Bound<'py, PyAny>,
) -> PyResult<(Bound<'py, PyAny>, Arc<History>)> {
    let Ok(both) = given.cast::<PyDict>() else { return Ok((given.clone(), history.core.clone())) };
    let of =
        |name| both.get_item(name).map(|it| it.unwrap_or_else(|| given.py().None().into_bound(given.py())));
    let (spec, initial) = (of("spec")?, of("initial")?);
    let mut core = (*history.core).clone();
    let name = spec.extract::<String>().ok();
    let chosen = name.map_or_else(|| Some(Spec::infer(&core)), |name| Spec::parse(&name));
    let is_bank = matches!(model, Model::Bank | Model::BankWithNegativeBalances);
    let initial = initial_value(&initial, is_bank || matches!(chosen, Some(Spec::Bank(_))))?;
    core.initial = Arc::make_mut(&mut core.names).values.intern(initial);
    Ok((spec, Arc::new(core)))
}

/// Converts an initial value. A mapping holds the account balances if `is_bank` is set, and otherwise must
/// give every register the same value.
fn initial_value(given: &Bound<'_, PyAny>, is_bank: bool) -> PyResult<Value> {
    let Ok(mapping) = given.cast::<PyMapping>() else { return value_of(given) };
    let mut pairs: Vec<(Value, Value)> = vec![];
    for pair in mapping.items()?.try_iter()? {
        let (key, value): (Bound<'_, PyAny>, Bound<'_, PyAny>) = pair?.extract()?;
        pairs.push((value_of(&key)?, value_of(&value)?));
    }
    if is_bank {
        return Ok(pairs
            .into_iter()
            .map(|(key, value)| [key, value].into_iter().collect::<Value>())
            .collect());
    }
    let first = pairs.first().map(|it| it.1.clone()).unwrap_or_default();
    match pairs.iter().all(|it| it.1 == first) {
        true => Ok(first),
        false => Err(bad_value("initial", given, "the same initial value for every register")),
    }
}

/// Checks the history against a model and returns the verdict as a dict.
pub(super) fn check<'py>(
    py: Python<'py>,
    history: &PyHistory,
    model: Model,
    spec: &Bound<'py, PyAny>,
    versions: Option<&Bound<'py, PyAny>>,
    limits: Limits,
) -> PyResult<Bound<'py, PyDict>> {
    let (spec, core) = &subject(history, model, spec)?;
    let outcome = if let Some(versions) = versions {
        let versions = NativeSpec::Versions(read_versions(core, versions)?);
        run_without_gil(py, core, model, versions, limits)?
    } else if spec.extract::<String>().is_ok_and(|it| it == SIBLINGS) {
        run_without_gil(py, core, model, NativeSpec::Siblings, limits)?
    } else if let Ok(name) = spec.extract::<String>() {
        let named = Spec::parse(&name).ok_or_else(|| {
            let names = Spec::NAMES.join(", ");
            bad_value("spec", spec, format!("one of {names}, {SIBLINGS}, or an object of your own"))
        })?;
        run_without_gil(py, core, model, NativeSpec::Spec(named), limits)?
    } else if spec.is_none() {
        run_without_gil(py, core, model, NativeSpec::Spec(Spec::infer(core)), limits)?
    } else if !matches!(model, Model::Linearizable | Model::Sequential) {
        let allowed =
            format!("None for {model}: only linearizable and sequential accept a user-defined specification");
        return Err(bad_type("spec", spec, allowed));
    } else if let Ok((kind, questions)) = spec.extract::<(String, Vec<bool>)>() {
        let kind = MachineKind::Custom(kind.into());
        let mut machine = StateMachine::new(kind, core, &questions, fault::is_pending);
        let outcome = run_with_gil(core, model, &mut machine, limits)?;
        match fault::take() {
            Some(fault) => return Err(fault.error),
            None => outcome.map_err(|error| refused(&error))?,
        }
    } else {
        let mut custom = PySpec::new(spec.clone());
        let outcome = run_with_gil(core, model, &mut custom, limits)?;
        match custom.raised() {
            Some(raised) => return Err(raised),
            None => outcome.map_err(|error| refused(&error))?,
        }
    };
    show(py, history, &outcome)
}

/// Converts a mapping from keys to version orders into IDs. Keys and values that do not occur in the history
/// are skipped.
fn read_versions(history: &History, given: &Bound<'_, PyAny>) -> PyResult<Vec<(u32, Vec<u32>)>> {
    let wrong = || bad_type("versions", given, "a mapping of keys to lists of values, the oldest first");
    let mapping = given.cast::<PyMapping>().map_err(|_| wrong())?;
    let number = |it: &Bound<'_, PyAny>| Ok::<_, PyErr>(history.names.values.number(&value_of(it)?));
    let mut versions = vec![];
    for pair in mapping.items()?.try_iter()? {
        let (key, values): (Bound<'_, PyAny>, Bound<'_, PyAny>) = pair?.extract()?;
        let mut numbers = vec![];
        for value in values.try_iter().map_err(|_| wrong())? {
            numbers.extend(number(&value?)?);
        }
        versions.extend(number(&key)?.map(|key| (key, numbers)));
    }
    Ok(versions)
}

/// Runs the checker in another thread, while this one handles signals.
fn run_without_gil(
    py: Python<'_>,
    core: &History,
    model: Model,
    native: NativeSpec,
    limits: Limits,
) -> PyResult<Verdict> {
    let deadline = deadline(limits);
    let result = run_interruptible(py, move |cancelled| {
        let stop = || cancelled.is_requested() || deadline.is_some_and(|it| Instant::now() >= it);
        guarded(None, || run(core, model, &mut native.objects(), &budget(limits, &stop), limits.shrink))
    })??;
    result.map_err(|error| refused(&error))
}

/// Runs the checker on this thread with the interpreter lock held, because the specification is written in
/// Python.
fn run_with_gil(
    history: &History,
    model: Model,
    machine: &mut dyn Machine,
    limits: Limits,
) -> PyResult<Result<Verdict, Error>> {
    let deadline = deadline(limits);
    let stop = || deadline.is_some_and(|it| Instant::now() >= it);
    let budget = budget(limits, &stop);
    guarded(None, || run(history, model, &mut Objects::Own(machine), &budget, limits.shrink))
}

fn deadline(limits: Limits) -> Option<Instant> {
    let seconds = limits.seconds.and_then(|it| Duration::try_from_secs_f64(it).ok())?;
    Instant::now().checked_add(seconds)
}

fn budget<'a>(limits: Limits, stop: &'a (dyn Fn() -> bool + Sync)) -> Budget<'a> {
    Budget { states: limits.states.unwrap_or(u64::MAX), memory_bytes: limits.memory_bytes, stop }
}

fn run(
    history: &History,
    model: Model,
    objects: &mut Objects<'_>,
    budget: &Budget<'_>,
    shrink: bool,
) -> Result<Verdict, Error> {
    if shrink {
        checker::check_and_shrink(history, model, objects, budget)
    } else {
        checker::check(history, model, objects, budget)
    }
}

pub(super) fn refused(error: &Error) -> PyErr {
    let text = error.to_string();
    match error {
        Error::NotDefined { model, .. } => ParameterError::new_err(("model", model.name(), "", text)),
        Error::Initial { value, .. } => ParameterError::new_err(("initial", value.to_string(), "", text)),
        _ => HistoryError::new_err(("history", None::<()>, "", text)),
    }
}

fn show<'py>(py: Python<'py>, history: &PyHistory, verdict: &Verdict) -> PyResult<Bound<'py, PyDict>> {
    let Verdict { ok, model, algorithm, states, witness, flaw, counterexample, remark, vacuous } = verdict;
    let nothing = Flaw { reason: remark.clone(), ..Flaw::default() };
    let flaw = flaw.as_ref().unwrap_or(&nothing);
    let shown = PyDict::new(py);
    shown.set_item("ok", ok)?;
    shown.set_item("model", model.name())?;
    shown.set_item("algorithm", algorithm)?;
    shown.set_item("states", states)?;
    shown.set_item("reason", &flaw.reason)?;
    shown.set_item("vacuous", vacuous)?;
    shown.set_item("anomaly", &flaw.anomaly)?;
    shown.set_item("culprits", &flaw.culprits)?;
    let edges: Vec<_> = flaw.cycle.iter().map(|it| (it.from, it.to, &*it.kind, &*it.why)).collect();
    shown.set_item("cycle", edges)?;
    shown.set_item("order", None::<()>)?;
    shown.set_item("views", None::<()>)?;
    match witness {
        Some(Witness::Order(order)) => shown.set_item("order", PyArray1::from_slice(py, order))?,
        Some(Witness::Views(views)) => {
            let views = views.iter().map(|(process, order)| (*process, PyArray1::from_slice(py, order)));
            shown.set_item("views", PyList::new(py, views.collect::<Vec<_>>())?)?;
        }
        Some(Witness::Absence) | None => {}
    }
    shown.set_item("processes", history.core.names.processes.iter().map(|it| &**it).collect::<Vec<_>>())?;
    let part = counterexample.as_ref().map(|it| (&it.rows, history.part(&it.rows, it.history.clone())));
    shown.set_item("rows", part.as_ref().map_or(&vec![], |(rows, _)| rows))?;
    shown.set_item("counterexample", part.map(|(_, it)| Py::new(py, it)).transpose()?)?;
    Ok(shown)
}
