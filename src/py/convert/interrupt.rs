//! Runs long work without the GIL, while the calling thread checks for Ctrl-C.
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

use parking_lot::Mutex;
use pyo3::prelude::*;

/// The interval between checks for Ctrl-C.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Runs `work` in a new thread and returns its result.
///
/// Ctrl-C sets the flag that `work` is given. This function then waits for `work` to return, drops its result and
/// returns the `KeyboardInterrupt`.
pub fn run_interruptible<T: Send>(py: Python<'_>, work: impl FnOnce(&AtomicBool) -> T + Send) -> PyResult<T> {
    let (mut work, mut result) = (Some(work), None);
    run_in_thread(py, &mut |cancelled| result = work.take().map(|work| work(cancelled)))?;
    Ok(result.expect("the work was run"))
}

/// The non-generic part of [`run_interruptible`], so that threads and channels are compiled once.
fn run_in_thread(py: Python<'_>, work: &mut (dyn FnMut(&AtomicBool) + Send)) -> PyResult<()> {
    let cancelled = &AtomicBool::new(false);
    std::thread::scope(|scope| {
        let (running, finished) = channel::<()>();
        let finished = Mutex::new(finished); // `detach` requires `Sync`
        let worker = scope.spawn(move || {
            let _running = running; // dropped when the work returns or panics
            work(cancelled);
        });
        let mut outcome = Ok(());
        while outcome.is_ok()
            && py.detach(|| finished.lock().recv_timeout(POLL_INTERVAL)) == Err(RecvTimeoutError::Timeout)
        {
            outcome = py.check_signals();
        }
        cancelled.store(outcome.is_err(), Ordering::Relaxed);
        py.detach(|| worker.join()).unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        outcome
    })
}
