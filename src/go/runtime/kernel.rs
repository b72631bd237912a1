//! The operating system's scheduler: round-robin scheduling of threads on cores.
//!
//! The Go runtime only makes threads runnable; this module decides which of them run. Threads get a core in
//! FIFO order, and are preempted after 10 ms if other threads are waiting.
use std::collections::VecDeque;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;

use super::timeline::{Slice, Timeline};

/// The time for which a thread keeps a core while other threads are waiting: 10 ms.
const TIME_SLICE: Time = 10_000_000;

/// A thread that competes for a core.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Thread {
    /// The thread of the Go processor with this index.
    Ours(u32),
    /// A thread of another process, which is always runnable.
    Other(u32),
}

/// The cores and the queue of runnable threads.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Kernel {
    cores: Vec<Core>,
    waiting: VecDeque<Thread>,
    /// The cost of a context switch between threads, in nanoseconds.
    cost: Time,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Core {
    thread: Option<Thread>,
    last: Option<Thread>,
    since: Time,
    /// The time at which the context switch ends and the thread starts to compute.
    from: Time,
}

impl Kernel {
    pub(super) fn new(cores: u32, others: u32, cost: Time) -> Self {
        let waiting = std::iter::once(Thread::Ours(0)).chain((0..others).map(Thread::Other)).collect();
        Self { cores: vec![Core::default(); cores as usize], waiting, cost }
    }

    /// Returns `true` if the processor's thread is executing on a core at time `now`.
    pub(super) fn runs(&self, processor: u32, now: Time) -> bool {
        self.cores.iter().any(|it| it.thread == Some(Thread::Ours(processor)) && it.from <= now)
    }

    /// Queues a processor's thread for a core if `runnable`; otherwise removes it from its core and from the
    /// queue.
    pub(super) fn set_runnable(
        &mut self,
        processor: u32,
        runnable: bool,
        now: Time,
        timeline: &mut Timeline,
        thread: u32,
    ) {
        let ours = Thread::Ours(processor);
        let core = self.cores.iter().position(|it| it.thread == Some(ours));
        if !runnable {
            self.waiting.retain(|it| *it != ours);
            if let Some(core) = core {
                self.leave(core, now, timeline, thread);
            }
        } else if core.is_none() && !self.waiting.contains(&ours) {
            self.waiting.push_back(ours);
        }
    }

    fn leave(&mut self, core: usize, now: Time, timeline: &mut Timeline, thread: u32) {
        let it = &mut self.cores[core];
        let Some(left) = it.thread.take() else { return };
        it.last = Some(left);
        let thread = matches!(left, Thread::Ours(_)).then_some(thread);
        timeline.slice(Slice { core: core as u32, thread, begin: it.since, end: now });
    }

    /// Preempts threads whose time slice has expired, and assigns free cores to waiting threads. `thread_of`
    /// maps a processor to its thread number.
    pub(super) fn dispatch(&mut self, now: Time, timeline: &mut Timeline, thread_of: impl Fn(u32) -> u32) {
        for core in 0..self.cores.len() {
            let it = self.cores[core];
            if let Some(thread) = it.thread
                && !self.waiting.is_empty()
                && now >= it.from + TIME_SLICE
            {
                let ours = if let Thread::Ours(it) = thread { thread_of(it) } else { 0 };
                self.leave(core, now, timeline, ours);
                self.waiting.push_back(thread);
            }
        }
        for core in &mut self.cores {
            if core.thread.is_none()
                && let Some(thread) = self.waiting.pop_front()
            {
                let cost = if core.last.is_some_and(|it| it != thread) { self.cost } else { 0 };
                *core = Core { thread: Some(thread), last: core.last, since: now, from: now + cost };
            }
        }
    }

    /// Returns the time at which the next context switch ends or the next preemption is due.
    pub(super) fn next(&self, now: Time) -> Option<Time> {
        let switched = self.cores.iter().map(|it| it.from).filter(|it| *it > now).min();
        let over = self.cores.iter().filter(|it| it.thread.is_some()).map(|it| it.from + TIME_SLICE).min();
        let over = over.filter(|_| !self.waiting.is_empty()).map(|it| it.max(now + 1));
        switched.into_iter().chain(over).min()
    }

    /// Returns the time slices that are still in progress, cut off at `now`.
    pub(super) fn unfinished(&self, now: Time, thread_of: impl Fn(u32) -> u32) -> Vec<Slice> {
        let slice = |(core, it): (usize, &Core)| {
            let thread = match it.thread? {
                Thread::Ours(it) => Some(thread_of(it)),
                Thread::Other(_) => None,
            };
            Some(Slice { core: core as u32, thread, begin: it.since, end: now })
        };
        self.cores.iter().enumerate().filter_map(slice).filter(|it| it.begin < it.end).collect()
    }
}
