//! Explorations of goroutines, and what they have found, for Python.
#![expect(clippy::disallowed_types, reason = "a time limit is about the wall clock")]
use std::time::{Duration, Instant};

use distlab_check::explore::{Limits, Options, Progress, Stopped, Strategy};
use distlab_check::interleavings::{Lots, Outcome, Shown, explore, sample, simplify};
use distlab_data::{Deserialize, Serialize};
use distlab_go::runtime::{Error, Host, Nobody, State, Step};
use distlab_py_convert::bridge::to_python;
use distlab_py_convert::guard::guarded;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyList, PyTuple};

use super::ProgramError;
use super::host::Exploring;
use super::run::{Inner, stopped};
use super::steps::packed;

/// How often to listen for Ctrl-C.
const PATIENCE: Duration = Duration::from_millis(20);
/// How many states one thread looks at before others help.
const FEW: u64 = 2_000;
/// How many outcomes of functions written in Python are tried again in a run of their own.
const TRIED: usize = 20;

/// How to explore.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct How {
    synchronous: bool,
    interruptions: Option<u32>,
    depth: Option<u32>,
    states: Option<u64>,
    memory_bytes: u64,
    seconds: Option<f64>,
    threads: usize,
}

/// How to draw orders.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Drawn {
    synchronous: bool,
    orders: u64,
    length: u64,
    seed: u64,
    /// How many steps in an order a fault may take; none: every step has the same chance.
    depth: Option<u32>,
}

/// Whoever decides whether to go on.
struct Watch {
    deadline: Option<Instant>,
    looked: Instant,
    raised: Option<PyErr>,
    timed_out: bool,
    progress: Option<Py<PyAny>>,
}

impl Watch {
    fn new(seconds: Option<f64>, progress: Option<Py<PyAny>>) -> Self {
        let now = Instant::now();
        let deadline =
            seconds.and_then(|it| Duration::try_from_secs_f64(it).ok()).and_then(|it| now.checked_add(it));
        Self { deadline, looked: now, raised: None, timed_out: false, progress }
    }

    fn goes_on(&mut self, progress: Option<&Progress>) -> bool {
        let now = Instant::now();
        if self.deadline.is_some_and(|it| now >= it) {
            self.timed_out = true;
            return false;
        }
        if now - self.looked < PATIENCE {
            return true;
        }
        self.looked = now;
        let looked = Python::attach(|py| {
            py.check_signals()?;
            let (Some(report), Some(it)) = (&self.progress, progress) else { return Ok(()) };
            report.call1(py, (it.distinct, it.generated, it.depth, it.frontier, it.memory_bytes)).map(drop)
        });
        self.raised = looked.err();
        self.raised.is_none()
    }
}

impl Inner {
    /// Who performs functions written in Python along every order.
    fn explorer(&self, py: Python<'_>) -> PyResult<Option<Exploring>> {
        self.python.as_ref().map(|(main, host)| Exploring::new(py, main.bind(py), &host.log)).transpose()
    }

    /// Everything the program can do from here.
    pub(super) fn explore<'py>(
        &self,
        py: Python<'py>,
        how: &How,
        progress: Option<Py<PyAny>>,
    ) -> PyResult<Bound<'py, PyDict>> {
        let limits = Limits { depth: how.depth, states: how.states, memory_bytes: how.memory_bytes };
        let threads = if self.python.is_some() { 1 } else { how.threads };
        let options = Options { strategy: Strategy::BreadthFirst, limits, threads, ..Options::default() };
        options.check().map_err(|it| distlab_py_convert::errors::from_invalid(py, &it))?;
        let (program, interruptions) = (self.run.program(), how.interruptions);
        let mut watch = Watch::new(how.seconds, progress);
        let mut goes_on = |it: &Progress| watch.goes_on(Some(it));
        let mut python = self.explorer(py)?;
        if let Some(exploring) = &mut python {
            exploring.all = true;
        }
        let result = match &mut python {
            None => py.detach(|| {
                guarded(None, || {
                    let start =
                        State::of(&self.run, &mut Nobody, how.synchronous).map_err(|it| (it, vec![]))?;
                    let mut all = |options: &Options| {
                        let explored =
                            explore(program, start.clone(), None, options, interruptions, &mut goes_on);
                        explored.map_err(|it| (it.error, it.steps))
                    };
                    // Most programs have few states: one thread is done with them before several have begun.
                    if threads > 1 && limits.states.is_none_or(|it| it > FEW) {
                        let few = Limits { states: Some(FEW), ..limits };
                        let found = all(&Options { limits: few, threads: 1, ..options })?;
                        if found.stopped != Some(Stopped::States) {
                            return Ok(found);
                        }
                    }
                    all(&options)
                })
            }),
            Some(host) => guarded(None, || {
                let start = State::of(&self.run, host, how.synchronous).map_err(|it| (it, vec![]))?;
                let explored = explore(program, start, Some(host), &options, interruptions, &mut goes_on);
                explored.map_err(|it| (it.error, it.steps))
            }),
        }?;
        if let Some(error) = watch.raised {
            return Err(error);
        }
        let explored = result.map_err(|it| self.failed(py, it, python, how.synchronous))?;
        if self.python.is_some() {
            self.try_again(py, &explored.shown, how.synchronous)?;
        }
        let found = shown(py, &explored.shown)?;
        found.set_item("distinct", explored.distinct)?;
        found.set_item("generated", explored.generated)?;
        found.set_item("depth", explored.depth)?;
        found.set_item("stopped", explored.stopped.map(|it| name(it, watch.timed_out)))?;
        Ok(found)
    }

    /// What the program does in some orders by lot.
    pub(super) fn sample<'py>(&self, py: Python<'py>, how: &Drawn) -> PyResult<Bound<'py, PyDict>> {
        let lots = how.depth.map_or(Lots::Plain, Lots::Priorities);
        let mut watch = Watch::new(None, None);
        let mut goes_on = |_| watch.goes_on(None);
        let mut python = self.explorer(py)?;
        let mut draw = |host: &mut dyn Host| {
            let start = State::of(&self.run, host, how.synchronous).map_err(|it| (it, vec![]))?;
            sample(self.run.program(), &start, host, lots, how.seed, how.orders, how.length, &mut goes_on)
        };
        let result = match &mut python {
            None => py.detach(|| guarded(None, || draw(&mut Nobody))),
            Some(host) => guarded(None, || draw(host)),
        }?;
        if let Some(error) = watch.raised {
            return Err(error);
        }
        let sampled = result.map_err(|it| self.failed(py, it, python, how.synchronous))?;
        let found = shown(py, &sampled.shown)?;
        found.set_item("counts", sampled.counts)?;
        found.set_item("orders", sampled.orders)?;
        found.set_item("unfinished", sampled.unfinished)?;
        found.set_item("longest", sampled.longest)?;
        Ok(found)
    }

    /// An order that comes to the same and interrupts nobody without need.
    pub(super) fn simplify(&self, py: Python<'_>, steps: &[Step], synchronous: bool) -> PyResult<Vec<Step>> {
        let mut python = self.explorer(py)?;
        let cut = |host: &mut dyn Host| {
            let start = State::of(&self.run, host, synchronous)?;
            simplify(self.run.program(), &start, host, steps)
        };
        let result = match &mut python {
            None => py.detach(|| guarded(None, || cut(&mut Nobody))),
            Some(host) => guarded(None, || cut(host)),
        }?;
        result.map_err(|it| self.failed(py, (it, vec![]), python, synchronous))
    }

    /// Why an exploration could not go on, with the order in which that happens.
    fn failed(
        &self,
        py: Python<'_>,
        (error, steps): (Error, Vec<Step>),
        python: Option<Exploring>,
        synchronous: bool,
    ) -> PyErr {
        let raised = python.and_then(|it| it.raised);
        let error = raised.unwrap_or_else(|| stopped(&error));
        if let Ok((_, told)) = self.after(py, &steps, synchronous)
            && !told.is_empty()
        {
            let line = |it: &distlab_go::runtime::Told| {
                format!("goroutine {} {} (line {})", it.goroutine, it.what, it.line)
            };
            let last: Vec<String> = told.iter().rev().take(20).rev().map(line).collect();
            let _ = error
                .value(py)
                .call_method1("add_note", (format!("after these steps: {}", last.join("; ")),));
        }
        error
    }

    /// Functions written in Python were performed piece by piece. In runs of their own, they must do the same.
    fn try_again(&self, py: Python<'_>, shown: &Shown, synchronous: bool) -> PyResult<()> {
        for (outcome, steps) in shown.outcomes.iter().take(TRIED) {
            let (run, _) = self.after(py, steps, synchronous)?;
            let end = State::of(&run.run, &mut Nobody, synchronous).map_err(|it| stopped(&it))?;
            if Outcome::of(&end) != *outcome {
                let problem = "does something else in a run than in the exploration: goroutines share something that go \
                               has not made, or use a variable of a function around them that changes";
                return Err(ProgramError::new_err((problem, 0)));
            }
        }
        Ok(())
    }
}

fn name(why: Stopped, timed_out: bool) -> &'static str {
    match why {
        Stopped::Depth => "depth",
        Stopped::States => "states",
        Stopped::Memory => "memory",
        Stopped::Cancelled if timed_out => "time",
        _ => "cancelled",
    }
}

fn shown<'py>(py: Python<'py>, shown: &Shown) -> PyResult<Bound<'py, PyDict>> {
    fn list<'py, T: Serialize>(py: Python<'py>, them: &[(T, Vec<Step>)]) -> PyResult<Bound<'py, PyList>> {
        let found = PyList::empty(py);
        for (it, steps) in them {
            found.append((to_python(py, None, it)?, packed(py, steps)))?;
        }
        Ok(found)
    }
    let outcomes = PyList::empty(py);
    for (it, steps) in &shown.outcomes {
        let key = PyTuple::new(py, [&it.printed, &it.ended])?;
        outcomes.append((key, packed(py, steps)))?;
    }
    let found = PyDict::new(py);
    found.set_item("outcomes", outcomes)?;
    found.set_item("races", list(py, &shown.races)?)?;
    found.set_item("deadlocks", list(py, &shown.deadlocks)?)?;
    found.set_item("leaks", list(py, &shown.leaks)?)?;
    Ok(found)
}
