//! Runs the model checker with a time limit, progress reports and Ctrl-C handling. The GIL is released if the
//! model does not call Python.
use distlab_check::explore::{Options, Progress};
use distlab_py_convert::errors::from_invalid;
use distlab_py_convert::guard::guarded;
use distlab_py_convert::interrupt::Supervisor;
use pyo3::prelude::*;

use super::settings::Settings;

/// Whether the GIL is held during an exploration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lock {
    /// The model calls Python, so it runs on this thread, which keeps the GIL.
    Kept,
    /// The model does not call Python.
    Released,
}

/// The result of an exploration.
pub struct RunResult<T> {
    /// The report, or the error of the model.
    pub found: T,
    /// Whether the time limit stopped the exploration.
    pub timed_out: bool,
}

/// Runs `explore`, and periodically calls `progress(distinct, generated, depth, frontier, memory_bytes)`.
pub fn run<T: Send>(
    py: Python<'_>,
    settings: &Settings,
    progress: Option<&Bound<'_, PyAny>>,
    lock: Lock,
    explore: impl FnOnce(&Options, &mut dyn FnMut(&Progress) -> bool) -> T + Send,
) -> PyResult<RunResult<T>> {
    let options = settings.options();
    options.check().map_err(from_invalid)?;
    let mut supervisor = Supervisor::new(settings.seconds, progress.map(|report| report.clone().unbind()));
    let mut should_continue =
        |&Progress { distinct, generated, depth, frontier, memory_bytes }: &Progress| {
            supervisor.should_continue(Some((distinct, generated, depth, frontier, memory_bytes)))
        };
    let body = || guarded(None, || explore(&options, &mut should_continue));
    let found = match lock {
        Lock::Kept => body(),
        Lock::Released => py.detach(body),
    }?;
    match supervisor.raised {
        Some(raised) => Err(raised),
        None => Ok(RunResult { found, timed_out: supervisor.timed_out }),
    }
}
