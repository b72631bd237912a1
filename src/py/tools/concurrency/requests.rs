//! The API of goroutines written in Python: the `go` object, the shared objects that it creates, and the
//! requests that goroutines yield.
use std::fmt::Display;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use distlab_go::runtime::{MAX_SELECT_CASES, NewObject, ObjectKind, Request};
use distlab_py_convert::duration::nanoseconds;
use distlab_py_convert::errors::{bad_type, bad_value, class::HandlerError};
use distlab_sim::Fingerprint;
use parking_lot::Mutex;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyTuple};
use pyo3::{PyClass, PyClassInitializer};
use rustc_hash::FxHashMap;

use super::values::to_host_value;

/// Tracks the objects and requests that goroutines create. Shared by `go`, those objects, and the host.
#[derive(Default)]
pub struct Registry {
    state: Mutex<RegistryState>,
    /// Number of requests that the running goroutine has created since it was resumed.
    requests: AtomicI64,
}

#[derive(Default)]
struct RegistryState {
    /// The hash of the responses that the running goroutine has received, from which the handles of its new
    /// objects are derived. 0 if no goroutine is running.
    creator: u64,
    /// Number of objects that the running goroutine has created since it was resumed.
    count: u64,
    made: Vec<NewObject>,
    /// All objects created so far, by handle.
    objects: FxHashMap<u64, Py<PyAny>>,
}

impl Registry {
    /// Records that a goroutine resumes, and attributes new objects to it. `creator` is the hash of the
    /// responses that it has received.
    pub fn enter(&self, creator: u64) {
        let mut state = self.state.lock();
        (state.creator, state.count) = (creator, 0);
        state.made.clear();
        self.requests.store(0, Ordering::Relaxed);
    }

    /// Records that the goroutine has yielded. Returns the objects and the number of requests that it has
    /// created since it was resumed.
    pub fn leave(&self) -> (Vec<NewObject>, i64) {
        let mut state = self.state.lock();
        state.creator = 0;
        (std::mem::take(&mut state.made), self.requests.load(Ordering::Relaxed))
    }

    /// Returns the object with this handle.
    pub fn get<'py>(&self, py: Python<'py>, handle: u64) -> Option<Bound<'py, PyAny>> {
        self.state.lock().objects.get(&handle).map(|it| it.bind(py).clone())
    }

    /// Drops all objects. They refer back to the registry, so this breaks a reference cycle.
    pub fn forget(&self) {
        let objects = std::mem::take(&mut self.state.lock().objects);
        drop(objects);
    }

    fn request(&self, request: Request, expects: ResultKind) -> PyRequest {
        self.requests.fetch_add(1, Ordering::Relaxed);
        PyRequest { request, expects, entry_point: None }
    }
}

/// The value that the `yield` of a request evaluates to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResultKind {
    /// `None`.
    Nothing,
    /// The value that was read or received.
    Value,
    /// A boolean that tells whether the operation succeeded.
    Truth,
    /// An integer.
    Number,
    /// The received value and the comma-ok flag.
    ValueAndTruth,
    /// The index of the chosen case and the received value. The payload is the number of cases.
    Case(u8),
}

/// A goroutine's function, with its positional and keyword arguments.
pub type EntryPoint = (Py<PyAny>, Py<PyTuple>, Option<Py<PyDict>>);

/// A request that a goroutine written in Python yields to the scheduler.
#[pyclass(module = "distlab._core", name = "GoRequest", frozen)]
pub struct PyRequest {
    /// The requested operation.
    pub request: Request,
    /// The kind of value that the `yield` evaluates to.
    pub expects: ResultKind,
    /// For `go(f, ...)`, the function and arguments of the new goroutine.
    pub entry_point: Option<EntryPoint>,
}

#[pymethods]
impl PyRequest {
    fn __repr__(&self) -> String {
        let text = format!("{:?}", self.request);
        let name = text.split(['(', ' ', '{']).next().unwrap_or_default();
        format!("<GoRequest {name}: yield it to execute it>")
    }
}

/// The base class of objects that goroutines share.
#[pyclass(module = "distlab._core", name = "GoThing", frozen, subclass)]
pub struct PyShared {
    /// The handle by which the runtime identifies the object.
    pub handle: u64,
    name: String,
    registry: Arc<Registry>,
}

#[pymethods]
impl PyShared {
    /// The name given at creation.
    #[getter]
    fn name(&self) -> &str {
        &self.name
    }
    fn __repr__(slf: &Bound<'_, Self>) -> PyResult<String> {
        Ok(format!("<{} {}>", slf.get_type().name()?, slf.get().name))
    }
}

/// Returns a request that operates on the shared object `it`.
fn request_on<T: PyClass<BaseType = PyShared>>(
    it: &Bound<'_, T>,
    request: impl FnOnce(u64) -> Request,
    expects: ResultKind,
) -> PyRequest {
    let shared = it.as_super().get();
    shared.registry.request(request(shared.handle), expects)
}

/// The argument of a program written in Python. It starts goroutines, creates shared objects and builds
/// requests.
#[pyclass(module = "distlab._core", name = "Go", frozen)]
pub struct PyGo(pub Arc<Registry>);

impl PyGo {
    fn make<T: PyClass<BaseType = PyShared>>(
        &self,
        py: Python<'_>,
        name: &str,
        what: ObjectKind,
        it: T,
    ) -> PyResult<Py<T>> {
        let mut state = self.0.state.lock();
        if state.creator == 0 {
            let text = "go can create shared objects only inside a running goroutine of its own program";
            return Err(HandlerError::new_err(text));
        }
        state.count += 1;
        let handle = Fingerprint::of(&(state.creator, state.count));
        state.made.push(NewObject { handle, name: name.into(), what });
        drop(state);
        let shared = PyShared { handle, name: name.to_owned(), registry: Arc::clone(&self.0) };
        let made = Py::new(py, PyClassInitializer::from(shared).add_subclass(it))?;
        self.0.state.lock().objects.insert(handle, made.clone_ref(py).into_any());
        Ok(made)
    }

    fn timed_request(&self, duration: &Bound<'_, PyAny>, request: fn(u64) -> Request) -> PyResult<PyRequest> {
        Ok(self.0.request(request(nanoseconds(duration, "duration")?), ResultKind::Nothing))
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
            return Err(bad_type("function", function, "a function, followed by its arguments: go(f, x)"));
        }
        let name = function.getattr("__name__").and_then(|it| it.extract::<String>()).unwrap_or_default();
        let request = self.0.request(Request::Go { key: 0, name: name.into() }, ResultKind::Nothing);
        let entry_point =
            (function.clone().unbind(), args.clone().unbind(), kwargs.map(|it| it.clone().unbind()));
        Ok(PyRequest { entry_point: Some(entry_point), ..request })
    }

    /// Creates a shared variable.
    #[pyo3(signature = (name, value = None))]
    fn var(&self, py: Python<'_>, name: &str, value: Option<&Bound<'_, PyAny>>) -> PyResult<Py<PyVariable>> {
        let value = value.map_or(Ok(distlab_go::runtime::HostValue::Nothing), to_host_value)?;
        self.make(py, name, ObjectKind::Variable(value), PyVariable)
    }

    /// Creates a mutex.
    #[pyo3(signature = (name = "mutex"))]
    fn mutex(&self, py: Python<'_>, name: &str) -> PyResult<Py<PyMutex>> {
        self.make(py, name, ObjectKind::Mutex, PyMutex)
    }

    /// Creates a readers-writer lock.
    #[pyo3(signature = (name = "rwmutex"))]
    fn rwmutex(&self, py: Python<'_>, name: &str) -> PyResult<Py<PyRwMutex>> {
        self.make(py, name, ObjectKind::RwMutex, PyRwMutex)
    }

    /// Creates a wait group.
    #[pyo3(signature = (name = "wait group"))]
    fn wait_group(&self, py: Python<'_>, name: &str) -> PyResult<Py<PyWaitGroup>> {
        self.make(py, name, ObjectKind::WaitGroup, PyWaitGroup)
    }

    /// Creates a channel that buffers up to `capacity` values.
    #[pyo3(signature = (capacity = 0, name = "channel"))]
    fn channel(
        &self,
        py: Python<'_>,
        #[pyo3(from_py_with = capacity)] capacity: u32,
        name: &str,
    ) -> PyResult<Py<PyChannel>> {
        self.make(py, name, ObjectKind::Channel(capacity), PyChannel)
    }

    /// Prints values, like Python's `print`.
    #[pyo3(signature = (*values, sep = " ", end = "\n"))]
    fn print(&self, values: &Bound<'_, PyTuple>, sep: &str, end: &str) -> PyResult<PyRequest> {
        let mut text = String::new();
        for (number, value) in values.iter().enumerate() {
            text.push_str(if number > 0 { sep } else { "" });
            text.push_str(&value.str()?.to_string_lossy());
        }
        text.push_str(end);
        Ok(self.0.request(Request::Print(text.into()), ResultKind::Nothing))
    }

    /// Sleeps for `duration`.
    fn sleep(&self, duration: &Bound<'_, PyAny>) -> PyResult<PyRequest> {
        self.timed_request(duration, Request::Sleep)
    }

    /// Occupies the processor with computation for `duration`.
    fn work(&self, duration: &Bound<'_, PyAny>) -> PyResult<PyRequest> {
        self.timed_request(duration, Request::Work)
    }

    /// Makes a blocking system call, such as file I/O, that lasts for `duration`.
    fn io(&self, duration: &Bound<'_, PyAny>) -> PyResult<PyRequest> {
        self.timed_request(duration, Request::Io)
    }

    /// Waits for the network for `duration`, without blocking a thread.
    fn network(&self, duration: &Bound<'_, PyAny>) -> PyResult<PyRequest> {
        self.timed_request(duration, Request::Network)
    }

    /// Yields the processor, like `runtime.Gosched`.
    fn gosched(&self) -> PyRequest {
        self.0.request(Request::Gosched, ResultKind::Nothing)
    }

    /// Returns a random integer in `range(below)`.
    fn random(&self, below: &Bound<'_, PyAny>) -> PyResult<PyRequest> {
        match below.extract::<u32>() {
            Ok(number) if number > 0 => Ok(self.0.request(Request::Random(number), ResultKind::Number)),
            _ => Err(bad_value("below", below, "an integer from 1 to 4294967295")),
        }
    }

    /// Waits until one of the cases can proceed, and returns its index and the received value. With
    /// `default`, the index is `None` if no case is ready.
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
        if found.len() > MAX_SELECT_CASES {
            return Err(bad_value("cases", cases.as_any(), format!("at most {MAX_SELECT_CASES} cases")));
        }
        // The cases are yielded as part of the select, so they do not count as unyielded requests.
        self.0.requests.fetch_sub(found.len() as i64, Ordering::Relaxed);
        let expects = ResultKind::Case(found.len() as u8);
        Ok(self.0.request(Request::Select { cases: found, default }, expects))
    }

    fn __repr__(&self) -> &'static str {
        "<Go: starts goroutines and creates shared objects>"
    }
}

/// Extracts an integer argument. The bounds of `T` are passed for the error message.
fn integer<T>(value: &Bound<'_, PyAny>, parameter: &str, [min, max]: [T; 2]) -> PyResult<T>
where
    T: for<'a, 'py> FromPyObject<'a, 'py> + Display,
{
    value.extract().map_err(|_| {
        let allowed = format!("an integer from {min} to {max}");
        let refuse = if value.hasattr("__index__").unwrap_or(false) { bad_value } else { bad_type };
        refuse(parameter, value, allowed)
    })
}

fn capacity(value: &Bound<'_, PyAny>) -> PyResult<u32> {
    integer(value, "capacity", [0, u32::MAX])
}

fn by(value: &Bound<'_, PyAny>) -> PyResult<i32> {
    integer(value, "by", [i32::MIN, i32::MAX])
}

/// A variable that goroutines share.
#[pyclass(module = "distlab._core", name = "GoVariable", frozen, extends = PyShared)]
pub struct PyVariable;

#[pymethods]
impl PyVariable {
    fn get(slf: &Bound<'_, Self>) -> PyRequest {
        request_on(slf, Request::Get, ResultKind::Value)
    }
    fn set(slf: &Bound<'_, Self>, value: &Bound<'_, PyAny>) -> PyResult<PyRequest> {
        let value = to_host_value(value)?;
        Ok(request_on(slf, |it| Request::Set(it, value), ResultKind::Nothing))
    }
    fn add(slf: &Bound<'_, Self>, #[pyo3(from_py_with = by)] by: i32) -> PyRequest {
        request_on(slf, |it| Request::Add(it, by.into()), ResultKind::Value)
    }
}

/// A mutex.
#[pyclass(module = "distlab._core", name = "GoMutex", frozen, extends = PyShared)]
pub struct PyMutex;

#[pymethods]
impl PyMutex {
    fn lock(slf: &Bound<'_, Self>) -> PyRequest {
        request_on(slf, Request::Lock, ResultKind::Nothing)
    }
    fn unlock(slf: &Bound<'_, Self>) -> PyRequest {
        request_on(slf, Request::Unlock, ResultKind::Nothing)
    }
    fn try_lock(slf: &Bound<'_, Self>) -> PyRequest {
        request_on(slf, Request::TryLock, ResultKind::Truth)
    }
}

/// A readers-writer lock.
#[pyclass(module = "distlab._core", name = "GoRwMutex", frozen, extends = PyShared)]
pub struct PyRwMutex;

#[pymethods]
impl PyRwMutex {
    fn lock(slf: &Bound<'_, Self>) -> PyRequest {
        request_on(slf, Request::WriteLock, ResultKind::Nothing)
    }
    fn unlock(slf: &Bound<'_, Self>) -> PyRequest {
        request_on(slf, Request::WriteUnlock, ResultKind::Nothing)
    }
    fn rlock(slf: &Bound<'_, Self>) -> PyRequest {
        request_on(slf, Request::ReadLock, ResultKind::Nothing)
    }
    fn runlock(slf: &Bound<'_, Self>) -> PyRequest {
        request_on(slf, Request::ReadUnlock, ResultKind::Nothing)
    }
}

/// A wait group: a counter of goroutines that others can wait for.
#[pyclass(module = "distlab._core", name = "GoWaitGroup", frozen, extends = PyShared)]
pub struct PyWaitGroup;

#[pymethods]
impl PyWaitGroup {
    fn add(slf: &Bound<'_, Self>, #[pyo3(from_py_with = by)] by: i32) -> PyRequest {
        request_on(slf, |it| Request::GroupAdd(it, by.into()), ResultKind::Nothing)
    }
    fn done(slf: &Bound<'_, Self>) -> PyRequest {
        request_on(slf, |it| Request::GroupAdd(it, -1), ResultKind::Nothing)
    }
    fn wait(slf: &Bound<'_, Self>) -> PyRequest {
        request_on(slf, Request::GroupWait, ResultKind::Nothing)
    }
}

/// A channel through which goroutines send values to each other.
#[pyclass(module = "distlab._core", name = "GoChannel", frozen, extends = PyShared)]
pub struct PyChannel;

#[pymethods]
impl PyChannel {
    fn send(slf: &Bound<'_, Self>, value: &Bound<'_, PyAny>) -> PyResult<PyRequest> {
        let value = to_host_value(value)?;
        Ok(request_on(slf, |it| Request::Send(it, value), ResultKind::Nothing))
    }
    fn recv(slf: &Bound<'_, Self>) -> PyRequest {
        request_on(slf, Request::Receive, ResultKind::Value)
    }
    fn recv_ok(slf: &Bound<'_, Self>) -> PyRequest {
        request_on(slf, Request::Receive, ResultKind::ValueAndTruth)
    }
    fn close(slf: &Bound<'_, Self>) -> PyRequest {
        request_on(slf, Request::Close, ResultKind::Nothing)
    }
}
