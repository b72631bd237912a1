//! Keeps the caller, the tracer and the program on one core. They never run at the same time, and waking another
//! core costs more than a system call's emulation. Errors are ignored, since only speed depends on this.
use std::cell::Cell;

use nix::sched::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity};
use nix::unistd::Pid;

use super::scheduler::Tracer;

const THIS_THREAD: Pid = Pid::from_raw(0);

/// One call in this many is not pinned, so that the kernel can move the caller to an idle core. The others follow.
const REBALANCE_PERIOD: u64 = 4096;

thread_local! {
    static CALLS: Cell<u64> = const { Cell::new(0) };
}

impl Tracer {
    /// Moves the tracer thread and the program to `core`.
    pub fn move_to(&mut self, core: Option<usize>) {
        if let Some(core) = core
            && self.core.replace(core) != Some(core)
        {
            pin_with(self.threads.iter().map(|thread| thread.id), core);
        }
    }
}

/// Pins this thread and `others` to `core`.
fn pin_with(others: impl IntoIterator<Item = Pid>, core: usize) {
    let mut cores = CpuSet::new();
    if cores.set(core).is_ok() {
        for thread in others.into_iter().chain([THIS_THREAD]) {
            let _ = sched_setaffinity(thread, &cores);
        }
    }
}

/// A guard that keeps this thread on its current core.
pub struct PinnedCaller {
    pub core: Option<usize>,
    original: Option<CpuSet>,
}

impl PinnedCaller {
    pub fn new() -> Self {
        CALLS.set(CALLS.get() + 1);
        let mut guard = Self { core: sched_getcpu().ok(), original: None };
        if !CALLS.get().is_multiple_of(REBALANCE_PERIOD)
            && let (Some(core), Ok(original)) = (guard.core, sched_getaffinity(THIS_THREAD))
        {
            guard.original = Some(original);
            pin_with([], core);
        }
        guard
    }
}

impl Drop for PinnedCaller {
    fn drop(&mut self) {
        if let Some(original) = &self.original {
            let _ = sched_setaffinity(THIS_THREAD, original);
        }
    }
}
