//! Runs Python generator functions as goroutines: each is sent the response to its last request, and yields
//! the next request.
use std::sync::Arc;

use distlab_go::runtime::{HostRequest, Request, Response};
use distlab_py_convert::errors::class::HandlerError;
use distlab_sim::Fingerprint;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::iterator::PySendResult;
use pyo3::types::{PyIterator, PyTuple};
use rustc_hash::FxHashMap;

use super::captures::detach_entry_point;
use super::requests::{EntryPoint, PyGo, PyRequest, Registry, ResultKind};
use super::values::object;

/// The key under which the main function is registered in `Functions`.
pub const MAIN: u64 = 1;

/// Maximum number of requests that a goroutine may have created but not yielded. More is an error, and so is
/// any that is left when the goroutine ends.
const MAX_UNYIELDED: i64 = 1_000;

/// A suspended goroutine.
pub struct Generator {
    /// `None` if the function is not a generator, and has already returned.
    generator: Option<Py<PyIterator>>,
    expects: ResultKind,
    /// Number of requests that the goroutine has created but not yielded, and the last source line at which
    /// there were none.
    unused: (i64, u32),
    line: u32,
}

/// The functions of a program's goroutines, by key: `MAIN`, or a hash that identifies the `go` call that
/// started the goroutine.
pub struct Functions {
    registry: Arc<Registry>,
    entry_points: FxHashMap<u64, EntryPoint>,
    /// Whether a function may be started more than once, as in an exploration.
    restartable: bool,
}

impl Functions {
    /// Returns the table for a program that starts with `main(go)`.
    pub fn new(py: Python<'_>, main: &Bound<'_, PyAny>, restartable: bool) -> PyResult<Self> {
        let registry = Arc::new(Registry::default());
        let go = Py::new(py, PyGo(Arc::clone(&registry)))?;
        let arguments = PyTuple::new(py, [go])?.unbind();
        let entry_points = std::iter::once((MAIN, (main.clone().unbind(), arguments, None))).collect();
        Ok(Self { registry, entry_points, restartable })
    }

    /// Returns the function and arguments of the goroutine with this key.
    pub fn entry_point(&self, key: u64) -> Option<&EntryPoint> {
        self.entry_points.get(&key)
    }

    /// Starts the goroutine with this key, and returns it with its first request.
    pub fn begin(&mut self, py: Python<'_>, key: u64, history: u64) -> PyResult<(Generator, HostRequest)> {
        let Some((function, args, kwargs)) = self.entry_points.get(&key) else {
            return Err(HandlerError::new_err("no function is registered for this goroutine"));
        };
        self.registry.enter(history);
        let function = function.bind(py).clone();
        let line = first_line(&function);
        let returned = function.call(args.bind(py), kwargs.as_ref().map(|it| it.bind(py)));
        if !self.restartable {
            self.entry_points.remove(&key);
        }
        let returned = returned.inspect_err(|_| drop(self.registry.leave()))?;
        let generator = match returned.cast::<PyIterator>() {
            Ok(it) if returned.hasattr(intern!(py, "gi_frame"))? => Some(it.clone().unbind()),
            _ if returned.is_none() => None,
            _ => {
                self.registry.leave();
                let name = function.repr()?;
                let kind = returned.get_type().name()?;
                let text = format!(
                    "{name} is not a generator function: it returned a {kind}. A goroutine must yield its operations"
                );
                return Err(HandlerError::new_err(text));
            }
        };
        let mut worker = Generator { generator, expects: ResultKind::Nothing, unused: (0, line), line };
        let asked = self.next(py, &mut worker, history, None)?;
        Ok((worker, asked))
    }

    /// Sends a goroutine the response to its last request, and returns its next request.
    pub fn resume(
        &mut self,
        py: Python<'_>,
        worker: &mut Generator,
        history: u64,
        answer: &Response,
    ) -> PyResult<HostRequest> {
        let sent = response_object(py, worker.expects, answer, &self.registry)?;
        self.registry.enter(history);
        self.next(py, worker, history, Some(sent))
    }

    fn next(
        &mut self,
        py: Python<'_>,
        worker: &mut Generator,
        history: u64,
        sent: Option<Bound<'_, PyAny>>,
    ) -> PyResult<HostRequest> {
        let generator = worker.generator.as_ref().map(|it| it.bind(py).clone());
        let yielded = match &generator {
            Some(it) => it.send(&sent.unwrap_or_else(|| py.None().into_bound(py))),
            None => Ok(PySendResult::Return(py.None().into_bound(py))),
        };
        let (made, asked) = self.registry.leave();
        let yielded = yielded?;
        worker.unused.0 += asked;
        let value = match (yielded, generator) {
            (PySendResult::Next(value), Some(generator)) => {
                worker.line = line_of(&generator)?;
                value
            }
            _ => {
                worker.check(0)?;
                return Ok(HostRequest { made, request: Request::End, line: worker.line });
            }
        };
        let Ok(request) = value.cast::<PyRequest>() else { return Err(worker.not_a_request(&value)) };
        let request = request.get();
        worker.unused.0 -= 1;
        if worker.unused.0 <= 0 {
            worker.unused.1 = worker.line;
        }
        worker.check(MAX_UNYIELDED)?;
        worker.expects = request.expects;
        let mut asked = HostRequest { made, request: request.request.clone(), line: worker.line };
        if let (Request::Go { key, .. }, Some((function, args, kwargs))) =
            (&mut asked.request, &request.entry_point)
        {
            *key = Fingerprint::of(&("go", history));
            let copy =
                (function.clone_ref(py), args.clone_ref(py), kwargs.as_ref().map(|it| it.clone_ref(py)));
            if !self.restartable {
                self.entry_points.insert(*key, copy);
            } else if !self.entry_points.contains_key(key) {
                self.entry_points.insert(*key, detach_entry_point(py, &copy)?);
            }
        }
        Ok(asked)
    }
}

impl Drop for Functions {
    fn drop(&mut self) {
        self.registry.forget();
    }
}

impl Generator {
    /// Returns the goroutine's current source line.
    pub fn line(&self) -> u32 {
        self.line
    }

    /// Fails if more than `max` requests were created but not yielded. Such requests have no effect, and
    /// forgetting `yield` is a common mistake.
    fn check(&self, max: i64) -> PyResult<()> {
        let (unused, line) = self.unused;
        if unused <= max {
            return Ok(());
        }
        let text = format!(
            "after line {line}, {unused} of a goroutine's requests were not yielded, and so not executed: \
             write `yield mu.lock()`, not `mu.lock()`"
        );
        Err(HandlerError::new_err(text))
    }

    fn not_a_request(&self, value: &Bound<'_, PyAny>) -> PyErr {
        let name = value.get_type().name().map(|it| it.to_string()).unwrap_or_default();
        let hint = match &*name {
            "generator" => {
                ": use `yield from` to call a generator in this goroutine, or `yield go(f)` to start a new goroutine"
            }
            _ => ": a goroutine must yield requests from go or its objects, such as `yield mu.lock()`",
        };
        HandlerError::new_err(format!("line {}: a {name} was yielded{hint}", self.line))
    }

    /// Closes the generator. Requests that it yields while closing, as in `finally` blocks, are ignored.
    fn close(&mut self, py: Python<'_>) {
        let Some(generator) = self.generator.take() else { return };
        for _ in 0..100 {
            if generator.call_method0(py, intern!(py, "close")).is_ok() {
                return;
            }
        }
    }
}

impl Drop for Generator {
    fn drop(&mut self) {
        if self.generator.is_some() {
            Python::attach(|py| self.close(py));
        }
    }
}

/// Converts a response to the Python value that is sent into the generator.
fn response_object<'py>(
    py: Python<'py>,
    expects: ResultKind,
    answer: &Response,
    registry: &Arc<Registry>,
) -> PyResult<Bound<'py, PyAny>> {
    let value = || object(py, &answer.value, registry);
    let truth = answer.number != 0;
    Ok(match expects {
        ResultKind::Nothing => py.None().into_bound(py),
        ResultKind::Value => value()?,
        ResultKind::Truth => truth.into_pyobject(py)?.to_owned().into_any(),
        ResultKind::Number => answer.number.into_pyobject(py)?.into_any(),
        ResultKind::ValueAndTruth => (value()?, truth).into_pyobject(py)?.into_any(),
        ResultKind::Case(count) => {
            let which = Some(answer.number).filter(|it| *it < i64::from(count));
            (which, value()?).into_pyobject(py)?.into_any()
        }
    })
}

/// Returns the line at which a generator is suspended, following `yield from` to the innermost generator.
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
