//! The Python class for a run of goroutines.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_go::compiler as golang;
use distlab_go::runtime::{
    End, Error, NoHost, Program, ReplayError, Run, RunInterval, Settings, Slice, foreign_program,
};
use distlab_py_convert::bridge::{from_python, to_python};
use distlab_py_convert::errors::class::{
    BudgetExceeded, ClusterBusy, ClusterHalted, LivelockError, StepImpossible,
};
use distlab_py_convert::errors::from_invalid;
use distlab_py_convert::guard::guarded;
use distlab_py_convert::saved;
use numpy::PyArray1;
use parking_lot::Mutex;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyDict};

use super::ProgramError;
use super::generators::MAIN;
use super::host::RunHost;
use super::log::Log;
use super::steps::{packed, unpacked};

/// The kind tag of a saved run.
const KIND: &str = "goroutines";
/// Maximum number of requests that a Python program may make while simulated time stands still. That many
/// take one or two seconds of wall-clock time.
const MAX_PYTHON_ROUNDS: u64 = 2_000_000;

/// The contents of a saved run.
#[derive(Serialize, Deserialize)]
struct Saved {
    run: Run,
    /// The responses that goroutines written in Python have received; `None` for Go source.
    #[serde(default)]
    log: Option<Log>,
}

/// A run, and its main function and host if it is written in Python.
pub(super) struct Inner {
    pub(super) run: Run,
    pub(super) python: Option<(Py<PyAny>, RunHost)>,
    /// The reason why the run cannot continue, if it was halted.
    halted: Option<String>,
}

/// A run of goroutines.
#[pyclass(module = "distlab._core", name = "GoRun", frozen)]
pub struct PyRun(Mutex<Inner>);

/// A compiler warning: line, column and message.
type Warning = (u32, u32, String);

/// A column of numbers for Python.
type Column<'py, T> = Bound<'py, PyArray1<T>>;

impl PyRun {
    fn new(run: Run, python: Option<(Py<PyAny>, RunHost)>) -> Self {
        Self(Mutex::new(Inner { run, python, halted: None }))
    }

    /// Calls `body` with exclusive access. Fails instead of blocking if the run is in progress, because the
    /// caller may be one of its own goroutines.
    pub(super) fn with<R>(&self, body: impl FnOnce(&mut Inner) -> PyResult<R>) -> PyResult<R> {
        let Some(mut inner) = self.0.try_lock() else {
            return Err(ClusterBusy::new_err(
                "the program is already running, in another thread or further up this thread's call stack",
            ));
        };
        body(&mut inner)
    }

    fn read<R>(&self, body: impl FnOnce(&Run) -> R) -> PyResult<R> {
        self.with(|it| Ok(body(&it.run)))
    }

    fn read_to_python<'py, T: Serialize>(
        &self,
        py: Python<'py>,
        body: impl FnOnce(&Run) -> T,
    ) -> PyResult<Bound<'py, PyAny>> {
        to_python(py, None, &self.read(body)?)
    }
}

impl Inner {
    fn advance(&mut self, py: Python<'_>, until: Option<u64>, steps: Option<u64>) -> PyResult<()> {
        if let Some(why) = &self.halted {
            return Err(ClusterHalted::new_err(format!(
                "{why} and cannot continue; use a fork or a save from before the failure"
            )));
        }
        let mut interrupted = None;
        let mut watch =
            || Python::attach(|py| py.check_signals()).map_err(|it| interrupted = Some(it)).is_ok();
        let (run, seed) = (&mut self.run, None);
        let result = match &mut self.python {
            None => py.detach(|| guarded(seed, || run.run(&mut NoHost, until, steps, &mut watch))),
            Some((_, host)) => guarded(seed, || run.run(host, until, steps, &mut watch)),
        };
        let raised = self.python.as_mut().and_then(|it| it.1.raised.take());
        let result = result
            .inspect_err(|_| self.halted = Some("the program was stopped by an internal error".to_owned()))?;
        if matches!(result, Err(Error::Outside)) {
            self.halted = Some("the program was stopped by an exception".to_owned());
        }
        if let Some(error) = interrupted {
            return Err(error);
        }
        if let Some(error) = raised {
            let note = format!("in a goroutine, at t = {} s", self.run.now() as f64 / 1e9);
            error.value(py).call_method1(intern!(py, "add_note"), (note,))?;
            return Err(error);
        }
        result.map(drop).map_err(|it| to_exception(&it))
    }
}

/// Converts a runtime error to a Python exception.
pub(super) fn to_exception(error: &Error) -> PyErr {
    let text = error.to_string();
    match error {
        Error::Livelock { function, line, .. } => LivelockError::new_err((function.clone(), "", text, *line)),
        Error::Limit { what, .. } => BudgetExceeded::new_err((*what, text)),
        Error::Endless { .. } => {
            BudgetExceeded::new_err(("instants", format!("{text}: pass `until` to limit the run")))
        }
        Error::Unsupported { what, line } => {
            ProgramError::new_err((format!("{what} is not supported"), *line))
        }
        Error::Outside => ClusterHalted::new_err(text),
    }
}

#[pymethods]
impl PyRun {
    /// Compiles Go source, and returns the run and the compiler's warnings.
    #[staticmethod]
    fn of_text(
        py: Python<'_>,
        text: &str,
        minor_version: u32,
        settings: &Bound<'_, PyAny>,
    ) -> PyResult<(Self, Vec<Warning>)> {
        let settings: Settings = from_python(settings, None, "")?;
        let compiled = py.detach(|| guarded(None, || golang::compile_for_version(text, minor_version)))?;
        let compiled = compiled.map_err(|it| ProgramError::new_err((it.message, it.line, it.column)))?;
        let run = Run::new(Arc::new(compiled.program), settings).map_err(from_invalid)?;
        Ok((
            Self::new(run, None),
            compiled.warnings.into_iter().map(|it| (it.line, it.column, it.message)).collect(),
        ))
    }

    /// Returns a run of a program whose main function is written in Python.
    #[staticmethod]
    fn of_function(py: Python<'_>, main: &Bound<'_, PyAny>, settings: &Bound<'_, PyAny>) -> PyResult<Self> {
        let mut settings: Settings = from_python(settings, None, "")?;
        settings.instant = settings.instant.min(MAX_PYTHON_ROUNDS);
        let program: Program =
            foreign_program(&main.getattr("__name__").map_or("main".to_owned(), |it| it.to_string()));
        let mut run = Run::new(Arc::new(program), settings).map_err(from_invalid)?;
        run.set_foreign_main(MAIN);
        Ok(Self::new(run, Some((main.clone().unbind(), RunHost::new(py, main)?))))
    }

    /// Loads a saved run. A Python program needs its main function again.
    #[staticmethod]
    #[pyo3(signature = (bytes, main = None))]
    fn load(py: Python<'_>, bytes: &[u8], main: Option<&Bound<'_, PyAny>>) -> PyResult<Self> {
        let Saved { run, log } = saved::load(KIND, bytes)?;
        let python = match (log, main) {
            (None, None) => None,
            (Some(log), Some(main)) => Some((main.clone().unbind(), RunHost::replayed(py, main, &log)?)),
            (Some(_), None) => {
                let text = "the run was saved from a Python function, which must be passed again to load it";
                return Err(ProgramError::new_err(text));
            }
            (None, Some(_)) => {
                return Err(ProgramError::new_err(
                    "the run was saved from Go source, so no function may be passed",
                ));
            }
        };
        Ok(Self::new(run, python))
    }

    fn save<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyBytes>> {
        self.with(|it| {
            let log = it.python.as_ref().map(|it| it.1.log.clone());
            saved::bytes(py, KIND, &Saved { run: it.run.clone(), log })
        })
    }

    /// Returns an independent copy. Its future is identical too, unless `seed` is given.
    #[pyo3(signature = (seed = None))]
    fn fork(&self, py: Python<'_>, seed: Option<u64>) -> PyResult<Self> {
        self.with(|it| {
            let mut run = it.run.clone();
            seed.into_iter().for_each(|seed| run.reseed(seed));
            let again = |(main, host): &(Py<PyAny>, RunHost)| -> PyResult<_> {
                Ok((main.clone_ref(py), RunHost::replayed(py, main.bind(py), &host.log)?))
            };
            let python = it.python.as_ref().map(again).transpose()?;
            Ok(Self(Mutex::new(Inner { run, python, halted: it.halted.clone() })))
        })
    }

    /// Runs until the time `until` in nanoseconds, for `steps` steps, or to the end.
    #[pyo3(signature = (until = None, steps = None))]
    fn go_on(&self, py: Python<'_>, until: Option<u64>, steps: Option<u64>) -> PyResult<()> {
        self.with(|it| it.advance(py, until, steps))
    }

    // --- accessors ------------------------------------------------------------------------------------

    #[getter]
    fn now(&self) -> PyResult<u64> {
        self.read(Run::now)
    }

    #[getter]
    fn fingerprint(&self) -> PyResult<u64> {
        self.read(Run::fingerprint)
    }

    #[getter]
    fn output(&self) -> PyResult<String> {
        self.read(|it| it.output().text.clone())
    }

    /// How the program ended: the kind, and the message that Go would print. `None` while it is running.
    #[getter]
    fn end(&self) -> PyResult<Option<(&'static str, String)>> {
        self.read(|it| it.end().map(|it| (End::kind(it), it.message())))
    }

    /// Returns the time, the goroutine and the end offset in bytes of each part of the output.
    fn printed(&self) -> PyResult<Vec<(u64, u32, u64)>> {
        self.read(|it| it.output().parts.iter().map(|it| (it.time, it.goroutine, it.end)).collect())
    }

    fn races<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        self.read_to_python(py, |it| it.races().to_vec())
    }

    /// Whether there were too many goroutines for the race detector to track all of them.
    #[getter]
    fn blind(&self) -> PyResult<bool> {
        self.read(Run::race_detector_overflowed)
    }

    fn deadlocks<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        self.read_to_python(py, Run::confirmed_deadlocks)
    }

    fn lock_order<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        self.read_to_python(py, Run::lock_order)
    }

    fn leaks<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        self.read_to_python(py, Run::leaks)
    }

    fn goroutines<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        self.read_to_python(py, Run::goroutines)
    }

    fn run_queues<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        self.read_to_python(py, Run::run_queues)
    }

    /// Returns the parent's number and the entry function of every goroutine that was started.
    fn births(&self) -> PyResult<Vec<(u32, String)>> {
        self.read(|it| it.births().into_iter().map(|(birth, name)| (birth.parent, name)).collect())
    }

    /// Returns all turns (intervals in which one goroutine ran on a processor) as three groups of columns:
    /// processor, thread, goroutine and source line; start and end time, and the sequence numbers of start
    /// and end; and the reason why each turn ended.
    #[allow(clippy::type_complexity)]
    fn turns<'py>(
        &self,
        py: Python<'py>,
    ) -> PyResult<(Vec<Column<'py, u32>>, Vec<Column<'py, u64>>, Vec<String>)> {
        let turns = self.read(Run::turns)?;
        let small = |of: fn(&RunInterval) -> u32| PyArray1::from_iter(py, turns.iter().map(of));
        let large = |of: fn(&RunInterval) -> u64| PyArray1::from_iter(py, turns.iter().map(of));
        let numbers = vec![
            small(|it| it.processor),
            small(|it| it.thread),
            small(|it| it.goroutine),
            small(|it| it.line),
        ];
        let times = vec![large(|it| it.begin), large(|it| it.end), large(|it| it.first), large(|it| it.last)];
        Ok((numbers, times, turns.iter().map(|it| format!("{:?}", it.why).to_lowercase()).collect()))
    }

    /// Returns the time slices as columns: core, thread, begin and end. Thread -1 belongs to another process.
    #[allow(clippy::type_complexity)]
    fn slices<'py>(
        &self,
        py: Python<'py>,
    ) -> PyResult<(Column<'py, i64>, Column<'py, i64>, Column<'py, u64>, Column<'py, u64>)> {
        let slices = self.read(Run::slices)?;
        let thread = |it: &Slice| it.thread.map_or(-1, i64::from);
        Ok((
            PyArray1::from_iter(py, slices.iter().map(|it| i64::from(it.core))),
            PyArray1::from_iter(py, slices.iter().map(thread)),
            PyArray1::from_iter(py, slices.iter().map(|it| it.begin)),
            PyArray1::from_iter(py, slices.iter().map(|it| it.end)),
        ))
    }

    // --- other schedules ------------------------------------------------------------------------------

    /// Explores all schedules from the current state.
    #[pyo3(signature = (options, progress = None))]
    fn explore<'py>(
        &self,
        py: Python<'py>,
        options: &Bound<'py, PyAny>,
        progress: Option<Py<PyAny>>,
    ) -> PyResult<Bound<'py, PyDict>> {
        let options = from_python(options, None, "")?;
        self.with(|it| it.explore(py, &options, progress))
    }

    /// Runs randomly chosen schedules from the current state.
    fn sample<'py>(&self, py: Python<'py>, options: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyDict>> {
        let options = from_python(options, None, "")?;
        self.with(|it| it.sample(py, &options))
    }

    /// Returns a schedule with the same outcome as `steps` and without needless preemptions.
    fn simplify<'py>(
        &self,
        py: Python<'py>,
        steps: &[u8],
        synchronous: bool,
    ) -> PyResult<Bound<'py, PyBytes>> {
        let steps = unpacked(steps)?;
        self.with(|it| Ok(packed(py, &it.simplify(py, &steps, synchronous)?)))
    }

    /// Replays the schedule `steps`, truncated to `first` steps if that is given. Returns the resulting run
    /// and a description of each step.
    #[pyo3(signature = (steps, synchronous, first = None))]
    fn after<'py>(
        &self,
        py: Python<'py>,
        steps: &[u8],
        synchronous: bool,
        first: Option<usize>,
    ) -> PyResult<(Self, Bound<'py, PyAny>)> {
        let mut steps = unpacked(steps)?;
        steps.truncate(first.unwrap_or(usize::MAX));
        self.with(|it| {
            let (inner, descriptions) = it.replay(py, &steps, synchronous)?;
            Ok((Self(Mutex::new(inner)), to_python(py, None, &descriptions)?))
        })
    }
}

impl Inner {
    /// Replays `steps`, and returns the resulting run and a description of each step.
    pub(super) fn replay(
        &self,
        py: Python<'_>,
        steps: &[distlab_go::runtime::Step],
        synchronous: bool,
    ) -> PyResult<(Self, Vec<distlab_go::runtime::StepDescription>)> {
        let mut python = match &self.python {
            Some((main, host)) => {
                Some((main.clone_ref(py), RunHost::replayed(py, main.bind(py), &host.log)?))
            }
            None => None,
        };
        let result = match &mut python {
            None => py.detach(|| guarded(None, || self.run.replay(&mut NoHost, synchronous, steps))),
            Some((_, host)) => guarded(None, || self.run.replay(host, synchronous, steps)),
        };
        let raised = python.as_mut().and_then(|it| it.1.raised.take());
        let (run, descriptions) = result?.map_err(|it| match it {
            ReplayError::Fails(Error::Outside) => raised.unwrap_or_else(|| to_exception(&Error::Outside)),
            ReplayError::Fails(error) => to_exception(&error),
            ReplayError::Impossible(index, possible) => {
                let shown = |it: &distlab_go::runtime::Step| match *it {
                    distlab_go::runtime::Step::Go(number, way) => (u64::from(number), u64::from(way)),
                    distlab_go::runtime::Step::Timer(number) => (0, number),
                };
                let enabled: Vec<(u64, u64)> = possible.iter().map(shown).collect();
                StepImpossible::new_err((index, shown(&steps[index]), enabled))
            }
        })?;
        Ok((Self { run, python, halted: None }, descriptions))
    }
}
