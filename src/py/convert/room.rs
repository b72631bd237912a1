//! Raises `OutOfMemory` before an allocation, because a failed one would abort the process.
//!
//! `_support/_room.py` knows the limits of the process. A look at them is slow, so each grants the bytes that may be
//! allocated before the next. The conversions between Python and Rust [`charge`] their objects to the current [`Task`].
//! Handlers run outside of tasks: they must not fail halfway, and their run is watched as a whole.
use std::cell::Cell;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};

use pyo3::intern;
use pyo3::prelude::*;

/// The bytes of a small Python object with the reference to it, and those of a small container.
pub const OBJECT_BYTES: usize = 64;
pub const CONTAINER_BYTES: usize = 240;

/// The largest grant for readers. Other objects may take the memory at any time.
const MAX_UNCHECKED: usize = 4 << 20;

/// The bytes that the last look has granted, and the bytes that readers have taken since.
static GRANTED: AtomicUsize = AtomicUsize::new(usize::MAX);
static TAKEN: AtomicUsize = AtomicUsize::new(0);

/// Whether a look has ever found too little memory.
static WAS_REFUSED: AtomicBool = AtomicBool::new(false);

/// The total length of the large values that were encoded, which tells how fast a run of Python nodes may grow.
pub static ENCODED: AtomicUsize = AtomicUsize::new(0);

/// The number of tasks in all threads. It is cheaper to read than the thread-local slot.
static TASKS: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    /// The name of the current task, and the bytes that were charged to it.
    static TASK: Cell<Option<(&'static str, usize)>> = const { Cell::new(None) };
    static REFUSAL: Cell<Option<PyErr>> = const { Cell::new(None) };
}

/// While it exists, conversions on this thread check the free memory.
pub struct Task {
    outer: Option<(&'static str, usize)>,
}

impl Task {
    /// Begins a task, unless its first `bytes` do not fit. `name` says what needs the memory, such as "saving".
    pub fn begin(name: &'static str, bytes: usize) -> PyResult<Self> {
        TASKS.fetch_add(1, Relaxed);
        let task = Self { outer: TASK.replace(Some((name, 0))) };
        charge(bytes).map(|()| task)
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        TASK.set(self.outer);
        TASKS.fetch_sub(1, Relaxed);
    }
}

/// Returns `false` if no thread has a task.
#[inline(always)]
pub fn may_charge() -> bool {
    TASKS.load(Relaxed) > 0
}

/// Within a task, fails unless `bytes` more fit into memory.
#[inline(always)]
pub fn charge(bytes: usize) -> PyResult<()> {
    if may_charge() { charge_task(bytes) } else { Ok(()) }
}

fn charge_task(bytes: usize) -> PyResult<()> {
    let Some((name, held)) = TASK.get() else { return Ok(()) };
    TASK.set(Some((name, held.saturating_add(bytes))));
    take(bytes, name, held)
}

/// Like [`charge`], for a caller that cannot return the error. [`take_refusal`] then has it.
pub fn has_room(bytes: usize) -> bool {
    is_granted(charge(bytes))
}

/// Returns whether a check has passed, and otherwise keeps its error for [`take_refusal`].
pub fn is_granted(check: PyResult<()>) -> bool {
    check.map_err(|error| REFUSAL.set(Some(error))).is_ok()
}

/// Returns the error that [`is_granted`] has last kept.
pub fn take_refusal() -> Option<PyErr> {
    REFUSAL.take()
}

/// Fails unless `bytes` more fit into memory. `task` says what needs them.
pub fn require(bytes: usize, task: &str) -> PyResult<()> {
    take(bytes, task, 0)
}

/// Fails unless a deep copy of a user's object fits into memory. It is measured only after memory has been short.
pub fn require_copy(object: &Bound<'_, PyAny>) -> PyResult<()> {
    if WAS_REFUSED.load(Relaxed) {
        module(object.py())?.call_method1(intern!(object.py(), "require_copy"), (object,))?;
    }
    Ok(())
}

fn take(bytes: usize, task: &str, held: usize) -> PyResult<()> {
    // An update that another thread overwrites only delays a look.
    let taken = TAKEN.load(Relaxed).saturating_add(bytes);
    TAKEN.store(taken, Relaxed);
    if taken < granted().min(MAX_UNCHECKED) {
        return Ok(());
    }
    Python::attach(|py| {
        look(|| module(py)?.call_method1(intern!(py, "require"), (bytes, task, held))?.extract()).map(drop)
    })
}

/// Records the bytes that `grant` allows until the next look. If it fails, there are none.
pub fn look(grant: impl FnOnce() -> PyResult<usize>) -> PyResult<usize> {
    let granted = grant();
    GRANTED.store(*granted.as_ref().unwrap_or(&0), Relaxed);
    TAKEN.store(0, Relaxed);
    WAS_REFUSED.fetch_or(granted.is_err(), Relaxed);
    granted
}

/// Returns the bytes that the last look has granted.
pub fn granted() -> usize {
    GRANTED.load(Relaxed)
}

/// Returns the bytes of physical memory that the process occupies.
pub fn resident_bytes(py: Python<'_>) -> PyResult<usize> {
    module(py)?.call_method0(intern!(py, "resident_size"))?.extract()
}

/// Returns the bytes that work on so many new `threads` may allocate.
pub fn free_bytes(py: Python<'_>, threads: usize) -> PyResult<usize> {
    module(py)?.call_method1(intern!(py, "free_size"), (threads,))?.extract()
}

/// Returns the Python module of these checks.
pub fn module(py: Python<'_>) -> PyResult<Bound<'_, PyModule>> {
    py.import(intern!(py, "distlab._support._room"))
}
