//! Progress reporting and cancellation of a search.
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};

use super::report::Progress;

/// Number of generated states between two polls. A slow model takes milliseconds to generate this many.
const WORK_PER_POLL: u32 = 128;

/// The progress counters and the cancellation flag, shared by the search threads and the caller.
#[derive(Default)]
pub(super) struct SharedProgress {
    cancelled: AtomicBool,
    distinct: AtomicU64,
    generated: AtomicU64,
    depth: AtomicU32,
    frontier: AtomicU64,
    memory_bytes: AtomicU64,
}

impl SharedProgress {
    pub(super) fn cancel(&self) {
        self.cancelled.store(true, Ordering::Relaxed);
    }

    pub(super) fn cancelled(&self) -> bool {
        self.cancelled.load(Ordering::Relaxed)
    }

    pub(super) fn publish(&self, progress: Progress) {
        self.distinct.store(progress.distinct, Ordering::Relaxed);
        self.generated.store(progress.generated, Ordering::Relaxed);
        self.depth.store(progress.depth, Ordering::Relaxed);
        self.frontier.store(progress.frontier, Ordering::Relaxed);
        self.memory_bytes.store(progress.memory_bytes, Ordering::Relaxed);
    }

    pub(super) fn progress(&self) -> Progress {
        Progress {
            distinct: self.distinct.load(Ordering::Relaxed),
            generated: self.generated.load(Ordering::Relaxed),
            depth: self.depth.load(Ordering::Relaxed),
            frontier: self.frontier.load(Ordering::Relaxed),
            memory_bytes: self.memory_bytes.load(Ordering::Relaxed),
        }
    }
}

/// One thread's handle for reporting progress and polling for cancellation.
pub(super) struct Poller<'a> {
    pub(super) shared: &'a SharedProgress,
    /// The caller's progress callback. Set only on the calling thread.
    watch: Option<&'a mut dyn FnMut(&Progress) -> bool>,
    work: u32,
}

impl<'a> Poller<'a> {
    pub(super) fn watched(shared: &'a SharedProgress, watch: &'a mut dyn FnMut(&Progress) -> bool) -> Self {
        Self { shared, watch: Some(watch), work: 0 }
    }

    pub(super) fn silent(shared: &'a SharedProgress) -> Self {
        Self { shared, watch: None, work: 0 }
    }

    /// Counts `work` generated states, and polls if a poll is due. Returns `false` if the search was
    /// cancelled.
    #[inline]
    pub(super) fn tick(&mut self, work: usize) -> bool {
        self.work += work as u32;
        if self.work < WORK_PER_POLL { true } else { self.poll() }
    }

    #[inline(never)]
    fn poll(&mut self) -> bool {
        self.work = 0;
        if let Some(watch) = &mut self.watch
            && !watch(&self.shared.progress())
        {
            self.shared.cancel();
        }
        !self.shared.cancelled()
    }
}
