//! A run of goroutines as Python has it.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_go::compiler as golang;
use distlab_go::runtime::{Astray, End, Error, Nobody, Program, Run, Settings, Slice, Turn, outside};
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
use super::host::Running;
use super::log::Log;
use super::perform::MAIN;
use super::steps::{packed, unpacked};

/// What a saved run is called.
const KIND: &str = "goroutines";
/// The most rounds at one instant that functions written in Python may make: a second or two.
const ROUNDS_OF_PYTHON: u64 = 2_000_000;

/// What is saved of a run.
#[derive(Serialize, Deserialize)]
struct Saved {
    run: Run,
    /// What functions written in Python were told.
    #[serde(default)]
    log: Option<Log>,
}

/// A run, and who performs its functions if they are written in Python.
pub(super) struct Inner {
    pub(super) run: Run,
    pub(super) python: Option<(Py<PyAny>, Running)>,
    /// Why it cannot go on.
    halted: Option<String>,
}

/// Goroutines that run.
#[pyclass(module = "distlab._core", name = "GoRun", frozen)]
pub struct PyRun(Mutex<Inner>);

/// What Go would say, with line and column.
type Warning = (u32, u32, String);

/// A column of numbers for Python.
type Column<'py, T> = Bound<'py, PyArray1<T>>;

impl PyRun {
    fn new(run: Run, python: Option<(Py<PyAny>, Running)>) -> Self {
        Self(Mutex::new(Inner { run, python, halted: None }))
    }

    /// Nobody waits for a run that goes on: whoever asks may be one of its goroutines.
    pub(super) fn with<R>(&self, body: impl FnOnce(&mut Inner) -> PyResult<R>) -> PyResult<R> {
        let Some(mut inner) = self.0.try_lock() else {
            return Err(ClusterBusy::new_err(
                "the program is running, in another thread or further up in this one's calls",
            ));
        };
        body(&mut inner)
    }

    fn look<R>(&self, body: impl FnOnce(&Run) -> R) -> PyResult<R> {
        self.with(|it| Ok(body(&it.run)))
    }

    fn show<'py, T: Serialize>(
        &self,
        py: Python<'py>,
        body: impl FnOnce(&Run) -> T,
    ) -> PyResult<Bound<'py, PyAny>> {
        to_python(py, None, &self.look(body)?)
    }
}

impl Inner {
    fn go_on(&mut self, py: Python<'_>, until: Option<u64>, steps: Option<u64>) -> PyResult<()> {
        if let Some(why) = &self.halted {
            return Err(ClusterHalted::new_err(format!(
                "{why}, and cannot go on; a fork or a save from before can"
            )));
        }
        let mut interrupted = None;
        let mut watch =
            || Python::attach(|py| py.check_signals()).map_err(|it| interrupted = Some(it)).is_ok();
        let (run, seed) = (&mut self.run, None);
        let result = match &mut self.python {
            None => py.detach(|| guarded(seed, || run.go_on(&mut Nobody, until, steps, &mut watch))),
            Some((_, host)) => guarded(seed, || run.go_on(host, until, steps, &mut watch)),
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
        result.map(drop).map_err(|it| stopped(&it))
    }
}

/// Why a program cannot go on, as an exception.
pub(super) fn stopped(error: &Error) -> PyErr {
    let text = error.to_string();
    match error {
        Error::Livelock { function, line, .. } => LivelockError::new_err((function.clone(), "", text, *line)),
        Error::Limit { what, .. } => BudgetExceeded::new_err((*what, text)),
        Error::Endless { .. } => {
            BudgetExceeded::new_err(("instants", format!("{text}: say until when it is to run")))
        }
        Error::Outside => ClusterHalted::new_err(text),
    }
}

#[pymethods]
impl PyRun {
    /// A program as Go text, and what Go would say of it.
    #[staticmethod]
    fn of_text(
        py: Python<'_>,
        text: &str,
        shared_loops: bool,
        settings: &Bound<'_, PyAny>,
    ) -> PyResult<(Self, Vec<Warning>)> {
        let settings: Settings = from_python(settings, None, "")?;
        let options = golang::Options { shared_loops };
        let made = py.detach(|| guarded(None, || golang::compile(text, &options)))?;
        let made = made.map_err(|it| ProgramError::new_err((it.message, it.line, it.column)))?;
        let run = Run::new(Arc::new(made.program), settings).map_err(|it| from_invalid(py, &it))?;
        Ok((
            Self::new(run, None),
            made.warnings.into_iter().map(|it| (it.line, it.column, it.message)).collect(),
        ))
    }

    /// A program that begins with a function written in Python.
    #[staticmethod]
    fn of_function(py: Python<'_>, main: &Bound<'_, PyAny>, settings: &Bound<'_, PyAny>) -> PyResult<Self> {
        let mut settings: Settings = from_python(settings, None, "")?;
        settings.instant = settings.instant.min(ROUNDS_OF_PYTHON);
        let program: Program =
            outside(&main.getattr("__name__").map_or("main".to_owned(), |it| it.to_string()));
        let mut run = Run::new(Arc::new(program), settings).map_err(|it| from_invalid(py, &it))?;
        run.hand_out(MAIN);
        Ok(Self::new(run, Some((main.clone().unbind(), Running::new(py, main)?))))
    }

    /// A run as `save` has it; one of a function written in Python needs that again.
    #[staticmethod]
    #[pyo3(signature = (bytes, main = None))]
    fn load(py: Python<'_>, bytes: &[u8], main: Option<&Bound<'_, PyAny>>) -> PyResult<Self> {
        let Saved { run, log } = saved::load_new(KIND, bytes)?;
        let python = match (log, main) {
            (None, None) => None,
            (Some(log), Some(main)) => Some((main.clone().unbind(), Running::again(py, main, &log)?)),
            (Some(_), None) => {
                let text = "it was saved from a function written in Python, which must be given again";
                return Err(ProgramError::new_err(text));
            }
            (None, Some(_)) => {
                return Err(ProgramError::new_err("it was saved from Go text, which needs no function"));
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

    /// A copy with the same past; with the same future too, unless there is another seed.
    #[pyo3(signature = (seed = None))]
    fn fork(&self, py: Python<'_>, seed: Option<u64>) -> PyResult<Self> {
        self.with(|it| {
            let mut run = it.run.clone();
            seed.into_iter().for_each(|seed| run.reseed(seed));
            let again = |(main, host): &(Py<PyAny>, Running)| -> PyResult<_> {
                Ok((main.clone_ref(py), Running::again(py, main.bind(py), &host.log)?))
            };
            let python = it.python.as_ref().map(again).transpose()?;
            Ok(Self(Mutex::new(Inner { run, python, halted: it.halted.clone() })))
        })
    }

    /// Goes on until a time in nanoseconds, for so many steps, or to the end.
    #[pyo3(signature = (until = None, steps = None))]
    fn go_on(&self, py: Python<'_>, until: Option<u64>, steps: Option<u64>) -> PyResult<()> {
        self.with(|it| it.go_on(py, until, steps))
    }

    // --- what there is to see -------------------------------------------------------------------------

    #[getter]
    fn now(&self) -> PyResult<u64> {
        self.look(Run::now)
    }

    #[getter]
    fn fingerprint(&self) -> PyResult<u64> {
        self.look(Run::fingerprint)
    }

    #[getter]
    fn output(&self) -> PyResult<String> {
        self.look(|it| it.output().text.clone())
    }

    /// How it has ended, and what Go would say.
    #[getter]
    fn end(&self) -> PyResult<Option<(&'static str, String)>> {
        self.look(|it| it.end().map(|it| (End::kind(it), it.message())))
    }

    /// When each part of the output was printed, by whom, and where it ends, in bytes.
    fn printed(&self) -> PyResult<Vec<(u64, u32, u64)>> {
        self.look(|it| it.output().parts.iter().map(|it| (it.time, it.goroutine, it.end)).collect())
    }

    fn races<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        self.show(py, |it| it.races().to_vec())
    }

    /// Whether there were too many goroutines to look for races among all.
    #[getter]
    fn blind(&self) -> PyResult<bool> {
        self.look(Run::is_blind)
    }

    fn deadlocks<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        self.show(py, |it| it.deadlocks().to_vec())
    }

    fn lock_order<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        self.show(py, Run::lock_order)
    }

    fn leaks<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        self.show(py, Run::leaks)
    }

    fn goroutines<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyAny>> {
        self.show(py, Run::goroutines)
    }

    /// Of each goroutine there was, who started it, and what it runs.
    fn births(&self) -> PyResult<Vec<(u32, String)>> {
        self.look(|it| it.births().into_iter().map(|(birth, name)| (birth.parent, name)).collect())
    }

    /// All turns as columns: whole numbers, times, and why each ended.
    #[allow(clippy::type_complexity)]
    fn turns<'py>(
        &self,
        py: Python<'py>,
    ) -> PyResult<(Vec<Column<'py, u32>>, Vec<Column<'py, u64>>, Vec<String>)> {
        let turns = self.look(Run::turns)?;
        let small = |of: fn(&Turn) -> u32| PyArray1::from_iter(py, turns.iter().map(of));
        let large = |of: fn(&Turn) -> u64| PyArray1::from_iter(py, turns.iter().map(of));
        let numbers = vec![
            small(|it| it.processor),
            small(|it| it.thread),
            small(|it| it.goroutine),
            small(|it| it.line),
        ];
        let times = vec![large(|it| it.begin), large(|it| it.end), large(|it| it.first), large(|it| it.last)];
        Ok((numbers, times, turns.iter().map(|it| format!("{:?}", it.why).to_lowercase()).collect()))
    }

    /// Which thread was on which core, as columns; thread -1: another process.
    #[allow(clippy::type_complexity)]
    fn slices<'py>(
        &self,
        py: Python<'py>,
    ) -> PyResult<(Column<'py, i64>, Column<'py, i64>, Column<'py, u64>, Column<'py, u64>)> {
        let slices = self.look(Run::slices)?;
        let thread = |it: &Slice| it.thread.map_or(-1, i64::from);
        Ok((
            PyArray1::from_iter(py, slices.iter().map(|it| i64::from(it.core))),
            PyArray1::from_iter(py, slices.iter().map(thread)),
            PyArray1::from_iter(py, slices.iter().map(|it| it.begin)),
            PyArray1::from_iter(py, slices.iter().map(|it| it.end)),
        ))
    }

    // --- other orders ---------------------------------------------------------------------------------

    /// Everything the program can do from here.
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

    /// What it does in some orders by lot.
    fn sample<'py>(&self, py: Python<'py>, options: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyDict>> {
        let options = from_python(options, None, "")?;
        self.with(|it| it.sample(py, &options))
    }

    /// An order that comes to the same and interrupts nobody without need.
    fn simplify<'py>(
        &self,
        py: Python<'py>,
        steps: &[u8],
        synchronous: bool,
    ) -> PyResult<Bound<'py, PyBytes>> {
        let steps = unpacked(steps)?;
        self.with(|it| Ok(packed(py, &it.simplify(py, &steps, synchronous)?)))
    }

    /// A run that has made these steps, or the first of them, and what they were.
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
            let (inner, told) = it.after(py, &steps, synchronous)?;
            Ok((Self(Mutex::new(inner)), to_python(py, None, &told)?))
        })
    }
}

impl Inner {
    /// A run that has made these steps, and what they were.
    pub(super) fn after(
        &self,
        py: Python<'_>,
        steps: &[distlab_go::runtime::Step],
        synchronous: bool,
    ) -> PyResult<(Self, Vec<distlab_go::runtime::Told>)> {
        let mut python = match &self.python {
            Some((main, host)) => Some((main.clone_ref(py), Running::again(py, main.bind(py), &host.log)?)),
            None => None,
        };
        let result = match &mut python {
            None => py.detach(|| guarded(None, || self.run.after(&mut Nobody, synchronous, steps))),
            Some((_, host)) => guarded(None, || self.run.after(host, synchronous, steps)),
        };
        let raised = python.as_mut().and_then(|it| it.1.raised.take());
        let (run, told) = result?.map_err(|it| match it {
            Astray::Fails(Error::Outside) => raised.unwrap_or_else(|| stopped(&Error::Outside)),
            Astray::Fails(error) => stopped(&error),
            Astray::Impossible(index, possible) => {
                let shown = |it: &distlab_go::runtime::Step| match *it {
                    distlab_go::runtime::Step::Go(number, way) => (u64::from(number), u64::from(way)),
                    distlab_go::runtime::Step::Timer(number) => (0, number),
                };
                let could: Vec<(u64, u64)> = possible.iter().map(shown).collect();
                StepImpossible::new_err((index, shown(&steps[index]), could))
            }
        })?;
        Ok((Self { run, python, halted: None }, told))
    }
}
