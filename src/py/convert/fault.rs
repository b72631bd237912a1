//! Exceptions on their way from a node written in Python, through the engine, to whoever runs the world.
//!
//! Handlers run on the thread that runs the world, and the engine's functions return no exceptions. So the
//! first one waits here, handlers do nothing while it waits, and the world's wrapper looks after each event.
use std::cell::RefCell;
use std::sync::atomic::{AtomicUsize, Ordering};

use distlab_sim::NodeId;
use pyo3::prelude::*;

/// An exception, and the node it came from, if from a handler.
pub struct Fault {
    /// Whose handler raised it.
    pub node: Option<NodeId>,
    /// What it raised.
    pub error: PyErr,
    /// Whether the world cannot go on: what should have happened has not, and nobody knows where.
    pub halts: bool,
}

/// How many exceptions wait, in all threads: nearly always none, which costs less to see than to look for one's own.
static WAITING: AtomicUsize = AtomicUsize::new(0);

thread_local! { static FAULT: RefCell<Option<Fault>> = const { RefCell::new(None) } }

/// Keeps an exception, unless an earlier one waits.
pub fn keep(node: Option<NodeId>, error: PyErr) {
    put(Fault { node, error, halts: false });
}

/// Keeps an exception after which the world cannot go on.
pub fn keep_and_halt(error: PyErr) {
    put(Fault { node: None, error, halts: true });
}

fn put(fault: Fault) {
    if !waits() {
        FAULT.set(Some(fault));
        WAITING.fetch_add(1, Ordering::Relaxed);
    }
}

/// Whether an exception waits.
pub fn waits() -> bool {
    WAITING.load(Ordering::Relaxed) > 0 && FAULT.with_borrow(Option::is_some)
}

/// The exception that waits, from now on no longer.
pub fn take() -> Option<Fault> {
    let fault = FAULT.take()?;
    WAITING.fetch_sub(1, Ordering::Relaxed);
    Some(fault)
}
