//! Runs the model checker with a time limit, progress reports and Ctrl-C handling. The GIL is released if the
//! model does not call Python.
#![expect(clippy::disallowed_types, reason = "the time limit needs the wall clock")]
use std::time::{Duration, Instant};

use distlab_check::explore::{Options, Progress};
use distlab_py_convert::errors::from_invalid;
use distlab_py_convert::guard::guarded;
use pyo3::prelude::*;

use super::settings::Settings;

/// The interval between checks for Ctrl-C and between progress reports.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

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
    options.check().map_err(|it| from_invalid(py, &it))?;
    let mut supervisor = Supervisor::new(settings, progress);
    let body = || guarded(None, || explore(&options, &mut |progress| supervisor.should_continue(progress)));
    let found = match lock {
        Lock::Kept => body(),
        Lock::Released => py.detach(body),
    }?;
    match supervisor.raised {
        Some(raised) => Err(raised),
        None => Ok(RunResult { found, timed_out: supervisor.timed_out }),
    }
}

/// Stops an exploration at its time limit, on Ctrl-C, or when the progress callback raises an exception.
struct Supervisor {
    progress: Option<Py<PyAny>>,
    deadline: Option<Instant>,
    last_poll: Instant,
    raised: Option<PyErr>,
    timed_out: bool,
}

impl Supervisor {
    fn new(settings: &Settings, progress: Option<&Bound<'_, PyAny>>) -> Self {
        let time_limit = settings.seconds.and_then(|it| Duration::try_from_secs_f64(it).ok());
        Self {
            progress: progress.map(|it| it.clone().unbind()),
            deadline: time_limit.and_then(|it| Instant::now().checked_add(it)),
            last_poll: Instant::now(),
            raised: None,
            timed_out: false,
        }
    }

    fn should_continue(&mut self, progress: &Progress) -> bool {
        let now = Instant::now();
        if self.deadline.is_some_and(|it| now >= it) {
            self.timed_out = true;
            return false;
        }
        if now - self.last_poll < POLL_INTERVAL {
            return true;
        }
        self.last_poll = now;
        let polled = Python::attach(|py| {
            py.check_signals()?;
            let Some(report) = &self.progress else { return Ok(()) };
            let Progress { distinct, generated, depth, frontier, memory_bytes } = *progress;
            report.call1(py, (distinct, generated, depth, frontier, memory_bytes)).map(drop)
        });
        self.raised = polled.err();
        self.raised.is_none()
    }
}
