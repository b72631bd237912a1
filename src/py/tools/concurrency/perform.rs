//! Functions written in Python, as goroutines: told what came of their last request, they make the next one.
use std::sync::Arc;

use distlab_go::runtime::{Answer, Asked, Request};
use distlab_py_convert::errors::class::HandlerError;
use distlab_sim::Fingerprint;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::iterator::PySendResult;
use pyo3::types::{PyIterator, PyTuple};
use rustc_hash::FxHashMap;

use super::asks::{Expects, Maker, PyGo, PyRequest, Starts};
use super::surroundings::own;
use super::values::object;

/// What the main function is known by.
pub const MAIN: u64 = 1;

/// How many requests a goroutine may make without yielding them before it is told.
const MOST_UNUSED: i64 = 1_000;

/// A goroutine in the middle of what it does.
pub struct Worker {
    /// None: it is no generator, and has returned.
    generator: Option<Py<PyIterator>>,
    expects: Expects,
    /// How many requests it has made and not yielded, and near which line.
    unused: (i64, u32),
    line: u32,
}

/// All functions of a program, by the hash that names who runs them.
pub struct Performers {
    maker: Arc<Maker>,
    starts: FxHashMap<u64, Starts>,
    /// Whether functions are performed more than once.
    again: bool,
}

impl Performers {
    /// A program that begins with `main(go)`.
    pub fn new(py: Python<'_>, main: &Bound<'_, PyAny>, again: bool) -> PyResult<Self> {
        let maker = Arc::new(Maker::default());
        let go = Py::new(py, PyGo(Arc::clone(&maker)))?;
        let arguments = PyTuple::new(py, [go])?.unbind();
        let starts = std::iter::once((MAIN, (main.clone().unbind(), arguments, None))).collect();
        Ok(Self { maker, starts, again })
    }

    /// What a goroutine does, and with which arguments.
    pub fn starts(&self, key: u64) -> Option<&Starts> {
        self.starts.get(&key)
    }

    /// Begins what is known by a key, and gives its first request.
    pub fn begin(&mut self, py: Python<'_>, key: u64, history: u64) -> PyResult<(Worker, Asked)> {
        let Some((function, args, kwargs)) = self.starts.get(&key) else {
            return Err(HandlerError::new_err("a goroutine of which nobody knows what it does"));
        };
        self.maker.enter(history);
        let function = function.bind(py).clone();
        let line = first_line(&function);
        let given = function.call(args.bind(py), kwargs.as_ref().map(|it| it.bind(py)));
        if !self.again {
            self.starts.remove(&key);
        }
        let given = given.inspect_err(|_| drop(self.maker.leave()))?;
        let generator = match given.cast::<PyIterator>() {
            Ok(it) if given.hasattr(intern!(py, "gi_frame"))? => Some(it.clone().unbind()),
            _ if given.is_none() => None,
            _ => {
                self.maker.leave();
                let name = function.repr()?;
                let kind = given.get_type().name()?;
                let text = format!(
                    "{name} is no generator function: it gave a {kind}. What goroutines do, they yield"
                );
                return Err(HandlerError::new_err(text));
            }
        };
        let mut worker = Worker { generator, expects: Expects::Nothing, unused: (0, line), line };
        let asked = self.next(py, &mut worker, history, None)?;
        Ok((worker, asked))
    }

    /// Tells a goroutine what came of its request, and gives the next one.
    pub fn go_on(
        &mut self,
        py: Python<'_>,
        worker: &mut Worker,
        history: u64,
        answer: &Answer,
    ) -> PyResult<Asked> {
        let sent = told(py, worker.expects, answer, &self.maker)?;
        self.maker.enter(history);
        self.next(py, worker, history, Some(sent))
    }

    fn next(
        &mut self,
        py: Python<'_>,
        worker: &mut Worker,
        history: u64,
        sent: Option<Bound<'_, PyAny>>,
    ) -> PyResult<Asked> {
        let generator = worker.generator.as_ref().map(|it| it.bind(py).clone());
        let yielded = match &generator {
            Some(it) => it.send(&sent.unwrap_or_else(|| py.None().into_bound(py))),
            None => Ok(PySendResult::Return(py.None().into_bound(py))),
        };
        let (made, asked) = self.maker.leave();
        let yielded = yielded?;
        worker.unused.0 += asked;
        let value = match (yielded, generator) {
            (PySendResult::Next(value), Some(generator)) => {
                worker.line = line_of(&generator)?;
                value
            }
            _ => {
                worker.check(0)?;
                return Ok(Asked { made, request: Request::End, line: worker.line });
            }
        };
        let Ok(request) = value.cast::<PyRequest>() else { return Err(worker.no_request(&value)) };
        let request = request.get();
        worker.unused.0 -= 1;
        if worker.unused.0 <= 0 {
            worker.unused.1 = worker.line;
        }
        worker.check(MOST_UNUSED)?;
        worker.expects = request.expects;
        let mut asked = Asked { made, request: request.request.clone(), line: worker.line };
        if let (Request::Go { key, .. }, Some((function, args, kwargs))) =
            (&mut asked.request, &request.starts)
        {
            *key = Fingerprint::of(&("go", history));
            let copy =
                (function.clone_ref(py), args.clone_ref(py), kwargs.as_ref().map(|it| it.clone_ref(py)));
            if !self.again {
                self.starts.insert(*key, copy);
            } else if !self.starts.contains_key(key) {
                self.starts.insert(*key, own(py, &copy)?);
            }
        }
        Ok(asked)
    }
}

impl Drop for Performers {
    fn drop(&mut self) {
        self.maker.forget();
    }
}

impl Worker {
    /// The line in which it is.
    pub fn line(&self) -> u32 {
        self.line
    }

    /// Requests that are made and not yielded do nothing: that is a mistake, and easily made.
    fn check(&self, most: i64) -> PyResult<()> {
        let (unused, line) = self.unused;
        if unused <= most {
            return Ok(());
        }
        let text = format!(
            "behind line {line}, {unused} of what a goroutine asked for was not yielded, and so not done: \
             write `yield mu.lock()`, not `mu.lock()`"
        );
        Err(HandlerError::new_err(text))
    }

    fn no_request(&self, value: &Bound<'_, PyAny>) -> PyErr {
        let name = value.get_type().name().map(|it| it.to_string()).unwrap_or_default();
        let hint = match &*name {
            "generator" => {
                ": for a part of what this goroutine does, write `yield from`; for another one, `yield go(f)`"
            }
            _ => ": goroutines yield what go and what it made give them, such as `yield mu.lock()`",
        };
        HandlerError::new_err(format!("line {}: a {name} was yielded{hint}", self.line))
    }

    /// Ends it as Python ends a generator: what it yields on the way has no effect any more.
    fn close(&mut self, py: Python<'_>) {
        let Some(generator) = self.generator.take() else { return };
        for _ in 0..100 {
            if generator.call_method0(py, intern!(py, "close")).is_ok() {
                return;
            }
        }
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        if self.generator.is_some() {
            Python::attach(|py| self.close(py));
        }
    }
}

/// What a goroutine is sent.
fn told<'py>(
    py: Python<'py>,
    expects: Expects,
    answer: &Answer,
    maker: &Arc<Maker>,
) -> PyResult<Bound<'py, PyAny>> {
    let value = || object(py, &answer.value, maker);
    let truth = answer.number != 0;
    Ok(match expects {
        Expects::Nothing => py.None().into_bound(py),
        Expects::Value => value()?,
        Expects::Truth => truth.into_pyobject(py)?.to_owned().into_any(),
        Expects::Number => answer.number.into_pyobject(py)?.into_any(),
        Expects::ValueAndTruth => (value()?, truth).into_pyobject(py)?.into_any(),
        Expects::Case(count) => {
            let which = Some(answer.number).filter(|it| *it < i64::from(count));
            (which, value()?).into_pyobject(py)?.into_any()
        }
    })
}

/// The line in which a generator waits, or the one that it leaves its work to.
fn line_of(generator: &Bound<'_, PyIterator>) -> PyResult<u32> {
    let py = generator.py();
    let mut at = generator.as_any().clone();
    loop {
        let inner = at.getattr(intern!(py, "gi_yieldfrom"))?;
        if inner.is_none() || !inner.hasattr(intern!(py, "gi_frame"))? {
            return at.getattr(intern!(py, "gi_frame"))?.getattr(intern!(py, "f_lineno"))?.extract();
        }
        at = inner;
    }
}

fn first_line(function: &Bound<'_, PyAny>) -> u32 {
    let code = function.getattr(intern!(function.py(), "__code__"));
    code.and_then(|it| it.getattr("co_firstlineno")?.extract()).unwrap_or(0)
}
