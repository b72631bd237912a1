//! What machines know of each other's writes: intervals, vectors and notices. The six rules of the page array stand here and
//! in `lazy.rs`.
//!
//! 1. An interval ends when a lock is given back, at a barrier, and when a lock comes from another machine, if anything was
//!    written in it ([`Machine::close`]). Then its owner's entry grows; while it lasts, its vector is fixed.
//! 2. A lock brings the notices of all intervals that its last holder knows ([`Machine::news_for`]).
//! 3. Before a page is given up that one has written to, a diff of that is made ([`Machine::heed`]).
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::NodeId;

use super::config::{Kind, Mutant};
use super::machine::Machine;
use super::memory::{Access, Open};
use super::message::{Interval, News};

/// What a machine knows of everybody's intervals.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Knowledge {
    /// Of each machine: how many of its intervals it knows. Its own: how many it has had.
    pub vector: Vec<u32>,
    /// Of each machine: its intervals since diffs were collected last.
    intervals: Vec<Vec<Arc<Interval>>>,
    /// Of each machine: how many intervals came before those.
    forgotten: Vec<u32>,
    /// How many of its own intervals all others know.
    told: u32,
}

impl Knowledge {
    pub(super) fn new(machines: u32) -> Self {
        let machines = machines as usize;
        let (vector, forgotten) = (vec![0; machines], vec![0; machines]);
        Self { vector, intervals: vec![Vec::new(); machines], forgotten, told: 0 }
    }

    /// One of the intervals, if it is known and not forgotten.
    pub fn interval(&self, machine: NodeId, number: u32) -> Option<&Arc<Interval>> {
        let before = *self.forgotten.get(machine.index())?;
        self.intervals[machine.index()].get(number.checked_sub(before + 1)? as usize)
    }

    fn add(&mut self, interval: Arc<Interval>) {
        let machine = interval.machine.index();
        self.vector[machine] = interval.number;
        self.intervals[machine].push(interval);
    }

    /// Its own intervals that not all others know.
    pub(super) fn untold(&self, me: NodeId) -> Vec<Arc<Interval>> {
        let known = self.told.saturating_sub(self.forgotten[me.index()]) as usize;
        self.intervals[me.index()].iter().skip(known).cloned().collect()
    }

    pub(super) fn all_know(&mut self, me: NodeId) {
        self.told = self.vector[me.index()];
    }

    /// Forgets all intervals: nobody will ask about them any more.
    pub(super) fn forget(&mut self) {
        self.forgotten.clone_from(&self.vector);
        self.intervals.iter_mut().for_each(Vec::clear);
    }

    pub(super) fn forgotten(&self, machine: NodeId) -> u32 {
        self.forgotten[machine.index()]
    }
}

impl Machine {
    /// Ends the interval that is open, if anything was written in it.
    pub(super) fn close(&mut self) {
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
        self.reopen();
    }

    /// The next interval is open: its place among all others comes after whatever is known.
    pub(super) fn reopen(&mut self) {
        let order = self.knows.vector.iter().map(|it| u64::from(*it)).sum::<u64>() + 1;
        let interval = self.knows.vector.get(self.me.index()).copied().unwrap_or(0) + 1;
        self.memory.open = Open { interval, order };
    }

    /// What this machine knows and another one does not.
    pub(super) fn news_for(&self, theirs: &[u32]) -> News {
        if self.config.protocol != Kind::Treadmarks {
            return News::default();
        }
        let mut news = News { vector: self.knows.vector.clone(), intervals: Vec::new() };
        if !self.config.causal {
            return news;
        }
        if self.config.breaks(Mutant::OnlyLastHolder) {
            news.vector = theirs.to_vec();
            news.vector[self.me.index()] = self.knows.vector[self.me.index()];
        }
        for (machine, known) in (0..).map(NodeId).zip(theirs) {
            let numbers = known + 1..=news.vector[machine.index()];
            news.intervals.extend(numbers.filter_map(|it| self.knows.interval(machine, it)).cloned());
        }
        news
    }

    /// Learns what others have written.
    pub(super) fn learn(&mut self, news: &News) {
        for interval in &news.intervals {
            if interval.number == self.knows.vector[interval.machine.index()] + 1 {
                self.knows.add(interval.clone());
            }
            for (first, count) in &interval.pages {
                (*first..first + count).for_each(|it| self.heed(interval.machine, interval.number, it));
            }
        }
        self.knows.vector.iter_mut().zip(&news.vector).for_each(|(it, other)| *it = (*it).max(*other));
        if !news.vector.is_empty() {
            self.reopen();
        }
    }

    /// Another machine has written to a page: it must not be read as it is.
    pub(super) fn heed(&mut self, machine: NodeId, interval: u32, page: u32) {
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
