//! What functions written in Python ask for: the object `go`, what it makes, and what is yielded.
use std::fmt::Display;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use distlab_go::runtime::{MOST_CASES, Made, New, Request};
use distlab_py_convert::duration::nanoseconds;
use distlab_py_convert::errors::{bad_type, bad_value, class::HandlerError};
use distlab_sim::Fingerprint;
use parking_lot::Mutex;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyTuple};
use pyo3::{PyClass, PyClassInitializer};
use rustc_hash::FxHashMap;

use super::values::given;

/// Shared by `go`, by what it has made, and by whoever runs the program.
#[derive(Default)]
pub struct Maker {
    making: Mutex<Making>,
    /// How many requests were made, and not yet yielded.
    asked: AtomicI64,
}

#[derive(Default)]
struct Making {
    /// A hash that names the goroutine which runs now; 0: none does.
    maker: u64,
    /// How much it has made since its last request.
    count: u64,
    made: Vec<Made>,
    /// All that was made, by handle.
    things: FxHashMap<u64, Py<PyAny>>,
}

impl Maker {
    /// A goroutine goes on: what is made now is its own.
    pub fn enter(&self, maker: u64) {
        let mut making = self.making.lock();
        (making.maker, making.count) = (maker, 0);
        making.made.clear();
        self.asked.store(0, Ordering::Relaxed);
    }

    /// It has yielded: what it has made, and how many requests.
    pub fn leave(&self) -> (Vec<Made>, i64) {
        let mut making = self.making.lock();
        making.maker = 0;
        (std::mem::take(&mut making.made), self.asked.load(Ordering::Relaxed))
    }

    /// Something that was made.
    pub fn thing<'py>(&self, py: Python<'py>, handle: u64) -> Option<Bound<'py, PyAny>> {
        self.making.lock().things.get(&handle).map(|it| it.bind(py).clone())
    }

    /// Lets go of all that was made: it refers back to this.
    pub fn forget(&self) {
        let things = std::mem::take(&mut self.making.lock().things);
        drop(things);
    }

    fn ask(&self, request: Request, expects: Expects) -> PyRequest {
        self.asked.fetch_add(1, Ordering::Relaxed);
        PyRequest { request, expects, starts: None }
    }
}

/// What comes back for a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expects {
    /// None.
    Nothing,
    /// The value.
    Value,
    /// Whether it worked.
    Truth,
    /// A number.
    Number,
    /// The value, and whether there was one.
    ValueAndTruth,
    /// Which of so many cases it was, and the value.
    Case(u8),
}

/// A function and its arguments.
pub type Starts = (Py<PyAny>, Py<PyTuple>, Option<Py<PyDict>>);

/// Something that a goroutine written in Python yields.
#[pyclass(module = "distlab._core", name = "GoRequest", frozen)]
pub struct PyRequest {
    /// What it asks for.
    pub request: Request,
    /// What comes back.
    pub expects: Expects,
    /// What a goroutine does that it starts.
    pub starts: Option<Starts>,
}

#[pymethods]
impl PyRequest {
    fn __repr__(&self) -> String {
        let text = format!("{:?}", self.request);
        let name = text.split(['(', ' ', '{']).next().unwrap_or_default();
        format!("<GoRequest {name}: to be yielded>")
    }
}

/// Something that goroutines share.
#[pyclass(module = "distlab._core", name = "GoThing", frozen, subclass)]
pub struct PyThing {
    /// What the core knows it by.
    pub handle: u64,
    name: String,
    maker: Arc<Maker>,
}

#[pymethods]
impl PyThing {
    /// What it was called.
    #[getter]
    fn name(&self) -> &str {
        &self.name
    }
    fn __repr__(slf: &Bound<'_, Self>) -> PyResult<String> {
        Ok(format!("<{} {}>", slf.get_type().name()?, slf.get().name))
    }
}

/// A request about something that goroutines share.
fn about<T: PyClass<BaseType = PyThing>>(
    it: &Bound<'_, T>,
    request: impl FnOnce(u64) -> Request,
    expects: Expects,
) -> PyRequest {
    let thing = it.as_super().get();
    thing.maker.ask(request(thing.handle), expects)
}

/// What a goroutine written in Python is given: with it, it makes what is shared, and asks for what it does.
#[pyclass(module = "distlab._core", name = "Go", frozen)]
pub struct PyGo(pub Arc<Maker>);

impl PyGo {
    fn make<T: PyClass<BaseType = PyThing>>(
        &self,
        py: Python<'_>,
        name: &str,
        what: New,
        it: T,
    ) -> PyResult<Py<T>> {
        let mut making = self.0.making.lock();
        if making.maker == 0 {
            let text = "go makes things while a goroutine of its program runs, and only there";
            return Err(HandlerError::new_err(text));
        }
        making.count += 1;
        let handle = Fingerprint::of(&(making.maker, making.count));
        making.made.push(Made { handle, name: name.into(), what });
        drop(making);
        let thing = PyThing { handle, name: name.to_owned(), maker: Arc::clone(&self.0) };
        let made = Py::new(py, PyClassInitializer::from(thing).add_subclass(it))?;
        self.0.making.lock().things.insert(handle, made.clone_ref(py).into_any());
        Ok(made)
    }

    fn takes(&self, duration: &Bound<'_, PyAny>, request: fn(u64) -> Request) -> PyResult<PyRequest> {
        Ok(self.0.ask(request(nanoseconds(duration, "duration")?), Expects::Nothing))
    }
}

#[pymethods]
impl PyGo {
    /// Starts a goroutine.
    #[pyo3(signature = (function, *args, **kwargs))]
    fn __call__(
        &self,
        function: &Bound<'_, PyAny>,
        args: &Bound<'_, PyTuple>,
        kwargs: Option<&Bound<'_, PyDict>>,
    ) -> PyResult<PyRequest> {
        if !function.is_callable() {
            return Err(bad_type("function", function, "a function, with its arguments behind it: go(f, x)"));
        }
        let name = function.getattr("__name__").and_then(|it| it.extract::<String>()).unwrap_or_default();
        let request = self.0.ask(Request::Go { key: 0, name: name.into() }, Expects::Nothing);
        let starts = (function.clone().unbind(), args.clone().unbind(), kwargs.map(|it| it.clone().unbind()));
        Ok(PyRequest { starts: Some(starts), ..request })
    }

    /// A variable.
    #[pyo3(signature = (name, value = None))]
    fn var(&self, py: Python<'_>, name: &str, value: Option<&Bound<'_, PyAny>>) -> PyResult<Py<PyVariable>> {
        let value = value.map_or(Ok(distlab_go::runtime::Given::Nothing), given)?;
        self.make(py, name, New::Variable(value), PyVariable)
    }

    /// A lock.
    #[pyo3(signature = (name = "mutex"))]
    fn mutex(&self, py: Python<'_>, name: &str) -> PyResult<Py<PyMutex>> {
        self.make(py, name, New::Mutex, PyMutex)
    }

    /// A lock for one writer or many readers.
    #[pyo3(signature = (name = "rwmutex"))]
    fn rwmutex(&self, py: Python<'_>, name: &str) -> PyResult<Py<PyRwMutex>> {
        self.make(py, name, New::RwMutex, PyRwMutex)
    }

    /// A count of goroutines to wait for.
    #[pyo3(signature = (name = "wait group"))]
    fn wait_group(&self, py: Python<'_>, name: &str) -> PyResult<Py<PyWaitGroup>> {
        self.make(py, name, New::WaitGroup, PyWaitGroup)
    }

    /// A channel, with room for so many values.
    #[pyo3(signature = (capacity = 0, name = "channel"))]
    fn channel(
        &self,
        py: Python<'_>,
        #[pyo3(from_py_with = capacity)] capacity: u32,
        name: &str,
    ) -> PyResult<Py<PyChannel>> {
        self.make(py, name, New::Channel(capacity), PyChannel)
    }

    /// Prints values, as Python's `print`.
    #[pyo3(signature = (*values, sep = " ", end = "\n"))]
    fn print(&self, values: &Bound<'_, PyTuple>, sep: &str, end: &str) -> PyResult<PyRequest> {
        let mut text = String::new();
        for (number, value) in values.iter().enumerate() {
            text.push_str(if number > 0 { sep } else { "" });
            text.push_str(&value.str()?.to_string_lossy());
        }
        text.push_str(end);
        Ok(self.0.ask(Request::Print(text.into()), Expects::Nothing))
    }

    /// Waits.
    fn sleep(&self, duration: &Bound<'_, PyAny>) -> PyResult<PyRequest> {
        self.takes(duration, Request::Sleep)
    }

    /// Computes for a while.
    fn work(&self, duration: &Bound<'_, PyAny>) -> PyResult<PyRequest> {
        self.takes(duration, Request::Work)
    }

    /// A system call that takes a while, as of a file.
    fn io(&self, duration: &Bound<'_, PyAny>) -> PyResult<PyRequest> {
        self.takes(duration, Request::Io)
    }

    /// Waits for the network, without a thread.
    fn network(&self, duration: &Bound<'_, PyAny>) -> PyResult<PyRequest> {
        self.takes(duration, Request::Network)
    }

    /// Lets others go first.
    fn gosched(&self) -> PyRequest {
        self.0.ask(Request::Gosched, Expects::Nothing)
    }

    /// One of the whole numbers below another.
    fn random(&self, below: &Bound<'_, PyAny>) -> PyResult<PyRequest> {
        match below.extract::<u32>() {
            Ok(number) if number > 0 => Ok(self.0.ask(Request::Random(number), Expects::Number)),
            _ => Err(bad_value("below", below, "a whole number from 1 to 4294967295")),
        }
    }

    /// The first of several that can be done; gives its number and what was received. With `default`, None if none can.
    #[pyo3(signature = (*cases, default = false))]
    fn select(&self, cases: &Bound<'_, PyTuple>, default: bool) -> PyResult<PyRequest> {
        let mut found = Vec::new();
        for case in cases.iter() {
            let request = case.cast::<PyRequest>().ok().map(|it| it.get().request.clone());
            found.push(match request {
                Some(Request::Receive(channel)) => (channel, None),
                Some(Request::Send(channel, value)) => (channel, Some(value)),
                _ => return Err(bad_type("cases", &case, "channel.recv() or channel.send(value)")),
            });
        }
        if found.len() > MOST_CASES {
            return Err(bad_value("cases", cases.as_any(), format!("at most {MOST_CASES} cases")));
        }
        // Its cases are yielded with it.
        self.0.asked.fetch_sub(found.len() as i64, Ordering::Relaxed);
        let expects = Expects::Case(found.len() as u8);
        Ok(self.0.ask(Request::Select { cases: found, default }, expects))
    }

    fn __repr__(&self) -> &'static str {
        "<Go: starts goroutines, and makes what they share>"
    }
}

/// An argument that is a whole number in a range.
fn whole<T>(value: &Bound<'_, PyAny>, parameter: &str, [least, most]: [T; 2]) -> PyResult<T>
where
    T: for<'a, 'py> FromPyObject<'a, 'py> + Display,
{
    value.extract().map_err(|_| {
        let allowed = format!("a whole number from {least} to {most}");
        let refuse = if value.hasattr("__index__").unwrap_or(false) { bad_value } else { bad_type };
        refuse(parameter, value, allowed)
    })
}

fn capacity(value: &Bound<'_, PyAny>) -> PyResult<u32> {
    whole(value, "capacity", [0, u32::MAX])
}

fn by(value: &Bound<'_, PyAny>) -> PyResult<i32> {
    whole(value, "by", [i32::MIN, i32::MAX])
}

/// A variable that goroutines share.
#[pyclass(module = "distlab._core", name = "GoVariable", frozen, extends = PyThing)]
pub struct PyVariable;

#[pymethods]
impl PyVariable {
    fn get(slf: &Bound<'_, Self>) -> PyRequest {
        about(slf, Request::Get, Expects::Value)
    }
    fn set(slf: &Bound<'_, Self>, value: &Bound<'_, PyAny>) -> PyResult<PyRequest> {
        let value = given(value)?;
        Ok(about(slf, |it| Request::Set(it, value), Expects::Nothing))
    }
    fn add(slf: &Bound<'_, Self>, #[pyo3(from_py_with = by)] by: i32) -> PyRequest {
        about(slf, |it| Request::Add(it, by.into()), Expects::Value)
    }
}

/// A lock.
#[pyclass(module = "distlab._core", name = "GoMutex", frozen, extends = PyThing)]
pub struct PyMutex;

#[pymethods]
impl PyMutex {
    fn lock(slf: &Bound<'_, Self>) -> PyRequest {
        about(slf, Request::Lock, Expects::Nothing)
    }
    fn unlock(slf: &Bound<'_, Self>) -> PyRequest {
        about(slf, Request::Unlock, Expects::Nothing)
    }
    fn try_lock(slf: &Bound<'_, Self>) -> PyRequest {
        about(slf, Request::TryLock, Expects::Truth)
    }
}

/// A lock for one writer or many readers.
#[pyclass(module = "distlab._core", name = "GoRwMutex", frozen, extends = PyThing)]
pub struct PyRwMutex;

#[pymethods]
impl PyRwMutex {
    fn lock(slf: &Bound<'_, Self>) -> PyRequest {
        about(slf, Request::WriteLock, Expects::Nothing)
    }
    fn unlock(slf: &Bound<'_, Self>) -> PyRequest {
        about(slf, Request::WriteUnlock, Expects::Nothing)
    }
    fn rlock(slf: &Bound<'_, Self>) -> PyRequest {
        about(slf, Request::ReadLock, Expects::Nothing)
    }
    fn runlock(slf: &Bound<'_, Self>) -> PyRequest {
        about(slf, Request::ReadUnlock, Expects::Nothing)
    }
}

/// A count of goroutines that others wait for.
#[pyclass(module = "distlab._core", name = "GoWaitGroup", frozen, extends = PyThing)]
pub struct PyWaitGroup;

#[pymethods]
impl PyWaitGroup {
    fn add(slf: &Bound<'_, Self>, #[pyo3(from_py_with = by)] by: i32) -> PyRequest {
        about(slf, |it| Request::GroupAdd(it, by.into()), Expects::Nothing)
    }
    fn done(slf: &Bound<'_, Self>) -> PyRequest {
        about(slf, |it| Request::GroupAdd(it, -1), Expects::Nothing)
    }
    fn wait(slf: &Bound<'_, Self>) -> PyRequest {
        about(slf, Request::GroupWait, Expects::Nothing)
    }
}

/// What goroutines send each other values through.
#[pyclass(module = "distlab._core", name = "GoChannel", frozen, extends = PyThing)]
pub struct PyChannel;

#[pymethods]
impl PyChannel {
    fn send(slf: &Bound<'_, Self>, value: &Bound<'_, PyAny>) -> PyResult<PyRequest> {
        let value = given(value)?;
        Ok(about(slf, |it| Request::Send(it, value), Expects::Nothing))
    }
    fn recv(slf: &Bound<'_, Self>) -> PyRequest {
        about(slf, Request::Receive, Expects::Value)
    }
    fn recv_ok(slf: &Bound<'_, Self>) -> PyRequest {
        about(slf, Request::Receive, Expects::ValueAndTruth)
    }
    fn close(slf: &Bound<'_, Self>) -> PyRequest {
        about(slf, Request::Close, Expects::Nothing)
    }
}
