//! Intervals, vector timestamps and write notices of TreadMarks. The protocol has six rules; the first three
//! are implemented here, and the others in `lazy.rs`.
//!
//! 1. An interval that contains a write ends at a release, at a barrier, and when a lock is acquired from
//!    another machine ([`Machine::close_interval`]). The machine's own vector entry then increases. During an
//!    interval, the vector is constant.
//! 2. A lock grant carries the write notices of all intervals that the last holder has seen
//!    ([`Machine::news_for`]).
//! 3. Before a locally modified page is invalidated, a diff of the local writes is made
//!    ([`Machine::apply_notice`]).
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::NodeId;

use super::config::{Kind, Mutant};
use super::machine::Machine;
use super::memory::{Access, Open};
use super::message::{Interval, IntervalUpdate};

/// The intervals of all machines that one machine has seen.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct IntervalLog {
    /// The vector timestamp: for each machine, the number of its completed intervals that have been seen.
    pub vector: Vec<u32>,
    /// For each machine, its intervals since the last garbage collection.
    intervals: Vec<Vec<Arc<Interval>>>,
    /// For each machine, the number of its intervals that were garbage-collected.
    forgotten: Vec<u32>,
    /// Number of this machine's own intervals that all other machines have seen.
    told: u32,
}

impl IntervalLog {
    pub(super) fn new(machines: u32) -> Self {
        let machines = machines as usize;
        let (vector, forgotten) = (vec![0; machines], vec![0; machines]);
        Self { vector, intervals: vec![Vec::new(); machines], forgotten, told: 0 }
    }

    /// Returns an interval, unless it has not been seen or has been garbage-collected.
    pub fn interval(&self, machine: NodeId, number: u32) -> Option<&Arc<Interval>> {
        let before = *self.forgotten.get(machine.index())?;
        self.intervals[machine.index()].get(number.checked_sub(before + 1)? as usize)
    }

    fn add(&mut self, interval: Arc<Interval>) {
        let machine = interval.machine.index();
        self.vector[machine] = interval.number;
        self.intervals[machine].push(interval);
    }

    /// Returns this machine's own intervals since the last barrier.
    pub(super) fn own_since_barrier(&self, me: NodeId) -> Vec<Arc<Interval>> {
        let known = self.told.saturating_sub(self.forgotten[me.index()]) as usize;
        self.intervals[me.index()].iter().skip(known).cloned().collect()
    }

    pub(super) fn mark_barrier(&mut self, me: NodeId) {
        self.told = self.vector[me.index()];
    }

    /// Discards all intervals during garbage collection.
    pub(super) fn forget(&mut self) {
        self.forgotten.clone_from(&self.vector);
        self.intervals.iter_mut().for_each(Vec::clear);
    }

    pub(super) fn forgotten(&self, machine: NodeId) -> u32 {
        self.forgotten[machine.index()]
    }
}

impl Machine {
    /// Ends the current interval if it contains a write.
    pub(super) fn close_interval(&mut self) {
        if self.memory.dirty.is_empty() || self.config.protocol != Kind::Treadmarks {
            return;
        }
        let pages = self.memory.close();
        let number = self.knows.vector[self.me.index()] + 1;
        let mut vector = self.knows.vector.clone();
        vector[self.me.index()] = number;
        let held = self.locks.values_mut().filter(|it| it.held && !self.config.causal);
        for lock in held {
            let all = pages.iter().flat_map(|(first, count)| *first..first + count);
            lock.under.extend(all.map(|page| ((page, self.me), number)));
        }
        self.knows.add(Arc::new(Interval { machine: self.me, number, vector, pages }));
        self.open_interval();
    }

    /// Starts the next interval. Its sort key is greater than that of every interval seen so far.
    pub(super) fn open_interval(&mut self) {
        let order = self.knows.vector.iter().map(|it| u64::from(*it)).sum::<u64>() + 1;
        let interval = self.knows.vector.get(self.me.index()).copied().unwrap_or(0) + 1;
        self.memory.open = Open { interval, order };
    }

    /// Returns the intervals that this machine has seen, and that a machine with the vector timestamp
    /// `other_vector` has not.
    pub(super) fn news_for(&self, other_vector: &[u32]) -> IntervalUpdate {
        if self.config.protocol != Kind::Treadmarks {
            return IntervalUpdate::default();
        }
        let mut news = IntervalUpdate { vector: self.knows.vector.clone(), intervals: Vec::new() };
        if !self.config.causal {
            return news;
        }
        if self.config.breaks(Mutant::OnlyLastHolder) {
            news.vector = other_vector.to_vec();
            news.vector[self.me.index()] = self.knows.vector[self.me.index()];
        }
        for (machine, known) in (0..).map(NodeId).zip(other_vector) {
            let numbers = known + 1..=news.vector[machine.index()];
            news.intervals.extend(numbers.filter_map(|it| self.knows.interval(machine, it)).cloned());
        }
        news
    }

    /// Merges received intervals and their vector timestamp, and applies their write notices.
    pub(super) fn merge_intervals(&mut self, news: &IntervalUpdate) {
        for interval in &news.intervals {
            if interval.number == self.knows.vector[interval.machine.index()] + 1 {
                self.knows.add(interval.clone());
            }
            for (first, count) in &interval.pages {
                (*first..first + count)
                    .for_each(|it| self.apply_notice(interval.machine, interval.number, it));
            }
        }
        self.knows.vector.iter_mut().zip(&news.vector).for_each(|(it, other)| *it = (*it).max(*other));
        if !news.vector.is_empty() {
            self.open_interval();
        }
    }

    /// Applies a write notice: invalidates the page, after saving any local writes in a diff.
    pub(super) fn apply_notice(&mut self, machine: NodeId, interval: u32, page: u32) {
        if machine == self.me {
            return;
        }
        let has_twin = self.memory.pages[page as usize].twin.is_some();
        let known = self.memory.pages[page as usize].writer(machine);
        if known.noticed >= interval {
            return;
        }
        known.noticed = interval;
        if known.applied >= interval {
            return;
        }
        if has_twin && self.config.breaks(Mutant::NoOwnDiff) {
            let twin = self.memory.pages[page as usize].twin.take();
            self.memory.replace(page, twin.map(|it| it.frame).unwrap_or_default());
        } else if has_twin {
            self.make_diff(page);
        }
        self.memory.pages[page as usize].access = Access::None;
    }
}
