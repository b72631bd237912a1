//! The single entry point from Python into the simulator. It handles locking, panics, exceptions from
//! handlers, and Ctrl-C.
use std::ops::{Deref, DerefMut};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use distlab_py_convert::errors::class::{ClusterBusy, ClusterHalted, InternalError, LiveError};
use distlab_py_convert::errors::from_engine;
use distlab_py_convert::fault;
use distlab_py_convert::guard::{guarded, panic_message};
use distlab_py_convert::room;
use distlab_sim::{Error, Fault, Time, World};
use parking_lot::{Mutex, MutexGuard};
use pyo3::prelude::*;
use pyo3::types::PyDict;
use pyo3::{PyTraverseError, PyVisit, intern};

use super::driven::{Driven, Pace};
use super::interrupt::Deferred;
use super::loads::LoadIndex;
use super::room::{MIN_SLICE, MemoryWatch};
use crate::actor::Actor;
use crate::context::{HandlerEnv, in_env};
use crate::host::HostNode;
use crate::owner::{Owner, Scope};

/// A world with the lock and the status counters that Python needs.
pub struct Engine {
    pub(super) inner: Arc<Mutex<Inner>>,
    /// The clock of a world with external nodes.
    pub(super) pace: OnceLock<Pace>,
    status: SharedStatus,
    /// The observer: a Python callback that checks the invariants written in Python. It is called, without
    /// the lock, after every event and every other change.
    observer: Mutex<Option<Py<PyAny>>>,
    pub(super) owner: Py<Owner>,
}

/// Exclusive access to a world, in the scope of its owner.
pub struct Locked<'a> {
    inner: MutexGuard<'a, Inner>,
    _scope: Scope,
}

impl Deref for Locked<'_> {
    type Target = Inner;
    fn deref(&self) -> &Inner {
        &self.inner
    }
}

impl DerefMut for Locked<'_> {
    fn deref_mut(&mut self) -> &mut Inner {
        &mut self.inner
    }
}

/// Values that can be read or set while the world runs in another thread.
#[derive(Default)]
struct SharedStatus {
    now: AtomicU64,
    events: AtomicU64,
    cancelled: AtomicBool,
}

/// The state that is protected by the engine's lock.
pub struct Inner {
    pub world: World<Actor>,
    pub env: HandlerEnv,
    /// Whether the world contains Python code, such as nodes or state machines, and so needs the GIL at every
    /// step.
    pub calls_out: bool,
    /// The reason why the world was halted permanently, such as a panic.
    halted: Option<String>,
    /// Whether the world's hosts were closed. It can then be read, but not run or changed.
    pub(super) closed: bool,
    /// The driver of the external nodes, if there are any.
    pub(super) driven: Option<Driven>,
    pub(super) memory: MemoryWatch,
    pub(super) load_index: LoadIndex,
}

/// The target wall-clock duration of a slice (a batch of events), in nanoseconds. Cancellation and Ctrl-C are
/// checked between slices.
const SLICE_NS: u128 = 10_000_000;

/// The events of the first slice of built-in nodes. A busy machine gets no shorter ones, since each begins with a look
/// at all nodes.
const NATIVE_SLICE: u64 = 256;

/// The result of running one slice of events: `true` if there is more to do.
pub type Slice = Result<bool, Error>;

impl Engine {
    /// Wraps a world that was created in the scope of `owner`.
    pub fn new(world: World<Actor>, env: HandlerEnv, calls_out: bool, owner: Py<Owner>) -> Self {
        let engine = Self {
            inner: Arc::new(Mutex::new(Inner {
                load_index: LoadIndex::default(),
                memory: MemoryWatch::new(&world),
                world,
                env,
                calls_out,
                halted: None,
                closed: false,
                driven: None,
            })),
            pace: OnceLock::new(),
            status: SharedStatus::default(),
            observer: Mutex::new(None),
            owner,
        };
        engine.status.update(&engine.inner.lock().world);
        engine
    }

    /// Returns the simulated time. Works while the world is running.
    pub fn now(&self) -> Time {
        self.pace.get().and_then(Pace::wall_time).unwrap_or_else(|| self.status.now.load(Ordering::Relaxed))
    }

    /// Returns the number of inputs that nodes have handled. Works while the world is running.
    pub fn events(&self) -> u64 {
        self.status.events.load(Ordering::Relaxed)
    }

    /// Asks a run in another thread to stop after its current slice.
    pub fn cancel(&self) {
        self.status.cancelled.store(true, Ordering::Relaxed);
    }

    /// Returns `true` if [`cancel`](Self::cancel) was called since the last call of this method.
    pub(super) fn take_cancelled(&self) -> bool {
        self.status.cancelled.swap(false, Ordering::Relaxed)
    }

    /// Updates the values that [`now`](Self::now) and [`events`](Self::events) return.
    pub(super) fn publish(&self, inner: &Inner) {
        self.status.update(&inner.world);
    }

    /// Refuses all later runs and changes, ends all processes, and releases the lives of the hosts.
    pub fn close(&self) -> PyResult<()> {
        let mut inner = self.lock()?;
        self.close_driver(&mut inner);
        inner.closed = true;
        let lives: Vec<_> = inner.hosts().filter_map(HostNode::release).collect();
        drop(inner);
        drop(lives); // may run Python code, so the lock must be released first
        Ok(())
    }

    /// Returns the engine of the world that `copy` makes of this one, with which it may share objects.
    pub fn derive(
        &self,
        py: Python<'_>,
        copy: impl FnOnce(&mut Inner) -> PyResult<World<Actor>>,
    ) -> PyResult<Self> {
        // Reading the resident bytes lets other threads run, which may fork this world too, so it holds no lock.
        let resident = room::resident_bytes(py)?;
        let mut inner = self.open()?;
        inner.memory.require_copy(py, &inner.world)?;
        let owner = Owner::of_fork(self.owner.bind(py))?;
        let scope = owner.get().enter();
        let engine = Self::new(copy(&mut inner)?, inner.env.copy(py)?, inner.calls_out, owner);
        engine.inner.lock().memory.inherit(&inner.memory);
        drop(scope);
        drop(inner);
        let bytes = room::resident_bytes(py)?.saturating_sub(resident);
        for mut inner in [self, &engine].into_iter().filter_map(|own| own.inner.try_lock()) {
            let Inner { memory, world, .. } = &mut *inner;
            memory.record_copy(world, bytes);
        }
        Ok(engine)
    }

    /// Reports the owner, the incarnations of hosts, and the observer to the cyclic collector. A running world reports
    /// only its owner, which keeps the others alive.
    pub fn traverse(&self, visit: &PyVisit<'_>) -> Result<(), PyTraverseError> {
        visit.call(&self.owner)?;
        let Some(inner) = self.inner.try_lock().filter(|it| it.calls_out) else { return Ok(()) };
        inner.hosts().try_for_each(|host| host.traverse(visit))?;
        self.observer.try_lock().map_or(Ok(()), |observer| visit.call(&*observer))
    }

    /// Sets or removes the callback that is called after every event and every other change.
    pub fn set_observer(&self, observer: Option<Py<PyAny>>) {
        let previous = std::mem::replace(&mut *self.observer.lock(), observer);
        drop(previous); // may run Python code, so the lock must be released first
    }

    /// Returns `true` if an observer callback is set.
    pub fn is_observed(&self) -> bool {
        self.observer.lock().is_some()
    }

    fn notify(&self, py: Python<'_>) -> PyResult<()> {
        let observer = self.observer.lock().as_ref().map(|it| it.clone_ref(py));
        observer.map_or(Ok(()), |it| it.call0(py).map(drop))
    }

    /// Locks the world. Fails instead of blocking, because the lock's holder may be waiting for the GIL.
    fn lock(&self) -> PyResult<Locked<'_>> {
        let locked = if self.is_driven() { self.lock_driven() } else { self.inner.try_lock() };
        locked.map(|inner| Locked { inner, _scope: self.owner.get().enter() }).ok_or_else(|| {
            ClusterBusy::new_err(
                "the cluster is running: in another thread, or this is one of its own handlers",
            )
        })
    }

    /// Locks the world, unless it was halted.
    pub fn open(&self) -> PyResult<Locked<'_>> {
        let inner = self.lock()?;
        match &inner.halted {
            Some(detail) => Err(ClusterHalted::new_err(format!("the cluster was stopped by {detail}"))),
            None => Ok(inner),
        }
    }

    /// Applies a short operation to the world, and returns its result.
    pub fn enter<R>(
        &self,
        py: Python<'_>,
        body: impl FnOnce(&mut World<Actor>) -> Result<R, Error>,
    ) -> PyResult<R> {
        let (mut body, mut result) = (Some(body), None);
        self.enter_dyn(py, &mut |world| {
            result = body.take().map(|body| body(world)).transpose()?;
            Ok(())
        })?;
        Ok(result.expect("the operation was run"))
    }

    /// The non-generic part of [`enter`](Self::enter), which is compiled once for all its callers.
    fn enter_dyn(
        &self,
        py: Python<'_>,
        body: &mut dyn FnMut(&mut World<Actor>) -> Result<(), Error>,
    ) -> PyResult<()> {
        if self.is_driven() {
            return self.enter_driven(py, &mut |world, _| Ok(body(world)?));
        }
        let mut inner = self.open()?;
        let result = inner.enter(py, body);
        self.status.update(&inner.world);
        drop(inner);
        result?;
        self.notify(py)
    }

    /// Runs the world in batches of about ten milliseconds of wall-clock time. `slice` executes one batch of
    /// at most the given number of events, and returns `false` when the run is over. Between batches, checks
    /// for Ctrl-C and calls `between`.
    pub fn run(
        &self,
        py: Python<'_>,
        slice: &mut (dyn FnMut(&mut World<Actor>, u64) -> Slice + Send),
        between: &mut dyn FnMut() -> PyResult<()>,
    ) -> PyResult<()> {
        if self.is_driven() {
            return Err(LiveError::new_err("this kind of run needs a simulated cluster, not real processes"));
        }
        self.status.cancelled.store(false, Ordering::Relaxed);
        let mut inner = self.open()?;
        let deferred = if inner.calls_out { Deferred::begin(py)? } else { Deferred::disabled() };
        let ran = if self.is_observed() {
            drop(inner);
            self.single_events(py, &deferred, slice, between)
        } else {
            let ran = self.slices(py, &mut inner, &deferred, slice, between);
            drop(inner);
            ran
        };
        deferred.finish(py).and(ran)
    }

    /// Runs the world one event at a time, so that the observer sees every state.
    fn single_events(
        &self,
        py: Python<'_>,
        deferred: &Deferred,
        mut slice: impl FnMut(&mut World<Actor>, u64) -> Slice,
        mut between: impl FnMut() -> PyResult<()>,
    ) -> PyResult<()> {
        self.notify(py)?; // raises if an invariant is already violated
        loop {
            self.open()?.check_memory(py, 0)?;
            let more = self.enter(py, |world| slice(world, 1))?;
            py.check_signals()?;
            between()?;
            if !more || deferred.received() || self.status.cancelled.load(Ordering::Relaxed) {
                return Ok(());
            }
        }
    }

    fn slices(
        &self,
        py: Python<'_>,
        inner: &mut Inner,
        deferred: &Deferred,
        mut slice: impl FnMut(&mut World<Actor>, u64) -> Slice + Send,
        mut between: impl FnMut() -> PyResult<()>,
    ) -> PyResult<()> {
        // An event of a Python node can allocate megabytes.
        let mut max_events = if inner.calls_out { MIN_SLICE } else { NATIVE_SLICE };
        let fewest = if inner.calls_out { 1 } else { NATIVE_SLICE };
        let (mut is_first, mut elapsed) = (true, 0);
        loop {
            max_events = max_events.min(inner.check_memory(py, elapsed)?);
            // The time of a look at the memory must not count as that of the run. Most runs have only one slice.
            let started = if std::mem::take(&mut is_first) { None } else { Some(clock(py)?) };
            let more = if inner.calls_out {
                inner.enter(py, |world| slice(world, max_events))
            } else {
                py.detach(|| inner.guarded(|world| slice(world, max_events)))
                    .map_err(|stop| stop.raise(py, inner))
            };
            self.status.update(&inner.world);
            let more = more?;
            py.check_signals()?;
            between()?;
            if !more || deferred.received() || self.status.cancelled.load(Ordering::Relaxed) {
                return Ok(());
            }
            if let Some(started) = started {
                elapsed = clock(py)? - started;
                let scaled = u128::from(max_events) * SLICE_NS / u128::from(elapsed.max(1));
                max_events = u64::try_from(scaled)
                    .unwrap_or(u64::MAX)
                    .clamp(max_events / 4 + 1, max_events.saturating_mul(4))
                    .max(fewest);
            }
        }
    }

    /// Runs the world one event at a time while `goes_on()` is true. The callback may inspect the world.
    /// Returns `false` if the deadline was reached or no events were left first.
    pub fn run_while(&self, goes_on: &Bound<'_, PyAny>, deadline: Option<Time>) -> PyResult<bool> {
        self.status.cancelled.store(false, Ordering::Relaxed);
        let py = goes_on.py();
        let deferred = if self.open()?.calls_out { Deferred::begin(py)? } else { Deferred::disabled() };
        let ran = self.events_while(goes_on, deadline, &deferred);
        deferred.finish(py).and(ran)
    }

    fn events_while(
        &self,
        goes_on: &Bound<'_, PyAny>,
        deadline: Option<Time>,
        deferred: &Deferred,
    ) -> PyResult<bool> {
        let py = goes_on.py();
        while goes_on.call0()?.is_truthy()? {
            py.check_signals()?;
            self.open()?.check_memory(py, 0)?;
            let more = self.enter(py, |world| run_slice(world, deadline, 1, |_| true))?;
            if !more || deferred.received() || self.status.cancelled.load(Ordering::Relaxed) {
                return Ok(!goes_on.call0()?.is_truthy()?);
            }
        }
        Ok(true)
    }
}

/// Executes up to `max_events` events, none of them after `deadline`. Stops early if `goes_on` returns
/// `false` or a handler raises an exception.
pub fn run_slice(
    world: &mut World<Actor>,
    deadline: Option<Time>,
    max_events: u64,
    goes_on: impl Fn(&World<Actor>) -> bool,
) -> Slice {
    let deadline = deadline.unwrap_or(Time::MAX);
    world.run_while(deadline, max_events, &mut 0, |world| !fault::is_pending() && goes_on(world))
}

/// Returns Python's monotonic clock in nanoseconds. It is used only to size the slices.
fn clock(py: Python<'_>) -> PyResult<u64> {
    py.import(intern!(py, "time"))?.call_method0(intern!(py, "monotonic_ns"))?.extract()
}

impl SharedStatus {
    fn update(&self, world: &World<Actor>) {
        self.now.store(world.now(), Ordering::Relaxed);
        self.events.store(world.metrics().events, Ordering::Relaxed);
    }
}

/// The reason why a call into the simulator failed.
enum Stop {
    Refused(Error),
    Panicked(String),
}

impl Stop {
    fn raise(self, py: Python<'_>, inner: &mut Inner) -> PyErr {
        match self {
            Self::Refused(error) => from_engine(py, &error, &inner.env.names),
            Self::Panicked(detail) => {
                inner.halted = Some(format!("an internal error: {detail}"));
                InternalError::new_err((detail, inner.world.seed()))
            }
        }
    }
}

impl Inner {
    /// Returns a copy of the world, with another seed if one is given.
    pub fn fork(&mut self, seed: Option<u64>, has_trace: bool) -> PyResult<World<Actor>> {
        let own = &mut self.world;
        let mut world =
            guarded(Some(own.seed()), || if has_trace { own.clone() } else { own.clone_without_trace() })?;
        if let Some(fault) = fault::take() {
            return Err(fault.error);
        }
        if let Some(seed) = seed {
            world.reseed(seed);
        }
        Ok(world)
    }

    fn check_memory(&mut self, py: Python<'_>, elapsed_ns: u64) -> PyResult<u64> {
        self.memory.check(py, &mut self.world, elapsed_ns)
    }

    /// Iterates over the initial and current states of the hosts.
    fn hosts(&self) -> impl Iterator<Item = &HostNode> {
        let states = self.world.nodes().iter().flat_map(|it| it.state().into_iter().chain([it.spawned()]));
        states.filter_map(|it| if let Actor::Host(host) = it { Some(host) } else { None })
    }

    /// Runs `body` on the world while holding the GIL. If a handler raises an exception, its node is crashed
    /// and the exception is returned.
    pub fn enter<R>(
        &mut self,
        py: Python<'_>,
        body: impl FnOnce(&mut World<Actor>) -> Result<R, Error>,
    ) -> PyResult<R> {
        if self.closed {
            return Err(ClusterHalted::new_err(
                "the cluster is closed: its history, trace and errors can be read, but it cannot run or change",
            ));
        }
        let result = self.guarded(body);
        let Some(fault) = fault::take() else { return result.map_err(|stop| stop.raise(py, self)) };
        if let Err(stop @ Stop::Panicked(_)) = result {
            return Err(stop.raise(py, self)); // a panic leaves the world inconsistent, so it takes precedence
        }
        if fault.halts {
            self.halted = Some("an exception of its state machine".to_owned());
        }
        if let Some(node) = fault.node {
            let note = self.location_note(node);
            // The exception takes precedence over any error from the crash.
            let _ = self.guarded(|world| world.apply(&Fault::crash(node)));
            let error = fault.error.value(py);
            error.call_method1(intern!(py, "add_note"), (&note,))?;
            // `node_notes` in `_usercode/tracebacks.py` reads this attribute.
            let default = ("_distlab_node_notes", PyDict::new(py));
            let notes = error.getattr("__dict__")?.call_method1("setdefault", default)?;
            notes.set_item(note, self.world.node(node).name())?;
        }
        Err(fault.error)
    }

    fn location_note(&self, node: distlab_sim::NodeId) -> String {
        let (name, now, seed) =
            (self.world.node(node).name(), self.world.now() as f64 / 1e9, self.world.seed());
        format!("in a handler of node '{name}', at t = {now} s (seed {seed}); the node was stopped")
    }

    /// Runs `body` and catches panics, which must not reach the interpreter. After a panic the world may be
    /// inconsistent, and the caller halts it.
    fn guarded<R>(&mut self, body: impl FnOnce(&mut World<Actor>) -> Result<R, Error>) -> Result<R, Stop> {
        let Self { world, env, .. } = self;
        let result = catch_unwind(AssertUnwindSafe(|| in_env(env, || body(world))));
        result.map_err(|panic| Stop::Panicked(panic_message(&*panic)))?.map_err(Stop::Refused)
    }
}
