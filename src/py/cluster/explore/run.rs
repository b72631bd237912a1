//! Explorations as Python asks for them: with a clock, with Ctrl-C, and off the interpreter lock where the model
//! does without Python.
#![expect(clippy::disallowed_types, reason = "a time limit is about the wall clock")]
use std::time::{Duration, Instant};

use distlab_check::explore::{Options, Progress};
use distlab_py_convert::errors::from_invalid;
use distlab_py_convert::guard::guarded;
use pyo3::prelude::*;

use super::settings::Settings;

/// How often to look for Ctrl-C, and to report.
const PATIENCE: Duration = Duration::from_millis(20);

/// Where a model runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lock {
    /// It calls Python: on this thread, which keeps the lock.
    Kept,
    /// It does not.
    Released,
}

/// What came of an exploration.
pub struct Ran<T> {
    /// What it found, or where the model failed.
    pub found: T,
    /// Whether it was the time that ran out.
    pub timed_out: bool,
}

/// Lets `explore` explore; `progress(distinct, generated, depth, frontier, memory_bytes)` is called now and then.
pub fn run<T: Send>(
    py: Python<'_>,
    settings: &Settings,
    progress: Option<&Bound<'_, PyAny>>,
    lock: Lock,
    explore: impl FnOnce(&Options, &mut dyn FnMut(&Progress) -> bool) -> T + Send,
) -> PyResult<Ran<T>> {
    let options = settings.options();
    options.check().map_err(|it| from_invalid(py, &it))?;
    let mut watch = Watch::new(settings, progress);
    let body = || guarded(None, || explore(&options, &mut |progress| watch.goes_on(progress)));
    let found = match lock {
        Lock::Kept => body(),
        Lock::Released => py.detach(body),
    }?;
    match watch.raised {
        Some(raised) => Err(raised),
        None => Ok(Ran { found, timed_out: watch.timed_out }),
    }
}

/// Whoever decides whether an exploration goes on.
struct Watch {
    progress: Option<Py<PyAny>>,
    deadline: Option<Instant>,
    looked: Instant,
    raised: Option<PyErr>,
    timed_out: bool,
}

impl Watch {
    fn new(settings: &Settings, progress: Option<&Bound<'_, PyAny>>) -> Self {
        let patience = settings.seconds.and_then(|it| Duration::try_from_secs_f64(it).ok());
        Self {
            progress: progress.map(|it| it.clone().unbind()),
            deadline: patience.and_then(|it| Instant::now().checked_add(it)),
            looked: Instant::now(),
            raised: None,
            timed_out: false,
        }
    }

    fn goes_on(&mut self, progress: &Progress) -> bool {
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
            let Some(report) = &self.progress else { return Ok(()) };
            let Progress { distinct, generated, depth, frontier, memory_bytes } = *progress;
            report.call1(py, (distinct, generated, depth, frontier, memory_bytes)).map(drop)
        });
        self.raised = looked.err();
        self.raised.is_none()
    }
}
