//! The operating system beneath: threads on cores, in turn.
//!
//! Go only offers threads; which of them run is decided here. Whoever waits for a core gets one in order of coming, and
//! leaves it after 10 ms if others wait.
use std::collections::VecDeque;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;

use super::timeline::{Slice, Timeline};

/// How long a thread may have a core if others want it: 10 ms.
const SLICE: Time = 10_000_000;

/// Who may want a core.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Thread {
    /// The thread of a processor.
    Ours(u32),
    /// One of another process, which always computes.
    Other(u32),
}

/// Cores, and who waits for one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Kernel {
    cores: Vec<Core>,
    waiting: VecDeque<Thread>,
    /// What it costs to switch a core to another thread.
    cost: Time,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Core {
    thread: Option<Thread>,
    last: Option<Thread>,
    since: Time,
    /// From when on it computes: before that, it is switched.
    from: Time,
}

impl Kernel {
    pub(super) fn new(cores: u32, others: u32, cost: Time) -> Self {
        let waiting = std::iter::once(Thread::Ours(0)).chain((0..others).map(Thread::Other)).collect();
        Self { cores: vec![Core::default(); cores as usize], waiting, cost }
    }

    /// Whether a processor's thread computes now.
    pub(super) fn runs(&self, processor: u32, now: Time) -> bool {
        self.cores.iter().any(|it| it.thread == Some(Thread::Ours(processor)) && it.from <= now)
    }

    /// A processor's thread wants a core, or does no more.
    pub(super) fn wants(
        &mut self,
        processor: u32,
        wants: bool,
        now: Time,
        timeline: &mut Timeline,
        thread: u32,
    ) {
        let ours = Thread::Ours(processor);
        let core = self.cores.iter().position(|it| it.thread == Some(ours));
        if !wants {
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

    /// Gives free cores to those who wait, after taking them from those whose time is over. `thread_of` tells the thread
    /// of a processor.
    pub(super) fn dispatch(&mut self, now: Time, timeline: &mut Timeline, thread_of: impl Fn(u32) -> u32) {
        for core in 0..self.cores.len() {
            let it = self.cores[core];
            if let Some(thread) = it.thread
                && !self.waiting.is_empty()
                && now >= it.from + SLICE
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

    /// When something happens here next, if nobody else does anything.
    pub(super) fn next(&self, now: Time) -> Option<Time> {
        let switched = self.cores.iter().map(|it| it.from).filter(|it| *it > now).min();
        let over = self.cores.iter().filter(|it| it.thread.is_some()).map(|it| it.from + SLICE).min();
        let over = over.filter(|_| !self.waiting.is_empty()).map(|it| it.max(now + 1));
        switched.into_iter().chain(over).min()
    }

    /// The run ends, or is looked at: who is on a core still is.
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
