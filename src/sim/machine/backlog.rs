//! The jobs in the FIFO queue of a processor or a disk, whose ends move when its speed changes.
use std::collections::{BTreeMap, VecDeque};

use distlab_data::{Deserialize, Serialize};

use crate::Time;

/// New times of events, by their sequence numbers.
pub(crate) type NewTimes = BTreeMap<u64, Time>;

/// The slowdown of a processor or a disk.
#[derive(Clone, Copy, PartialEq)]
pub(crate) struct Slowdown {
    pub(crate) factor: f64,
    pub(crate) extra: Time,
}

impl Slowdown {
    /// Returns the duration of a job that takes `work` at full speed.
    pub(crate) fn duration(self, work: Time) -> Time {
        ((work as f64 * self.factor) as Time).saturating_add(self.extra)
    }
}

/// A job that waits or is in service.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Job {
    /// The sequence number of the event at its end.
    pub(crate) number: u64,
    /// Its duration at full speed.
    pub(crate) work: Time,
    pub(crate) end: Time,
}

/// The unfinished jobs, oldest first.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Backlog {
    jobs: VecDeque<Job>,
}

impl Backlog {
    #[inline]
    pub(crate) fn push(&mut self, now: Time, job: Job) {
        self.forget_finished(now);
        self.jobs.push_back(job);
    }

    pub(crate) fn clear(&mut self) {
        self.jobs.clear();
    }

    /// Changes the speed of all remaining work, including the rest of the job in service. Returns the new ends.
    pub(crate) fn change_speed(&mut self, now: Time, old: Slowdown, new: Slowdown) -> NewTimes {
        self.forget_finished(now);
        let Some(first) = self.jobs.front().filter(|_| old != new) else { return NewTimes::new() };
        let (before, after) = (old.duration(first.work), new.duration(first.work));
        let rest = before.min(first.end - now);
        let scaled = (u128::from(rest) * u128::from(after)).checked_div(before.into());
        // At least a nanosecond, so that an input which arrives at this instant cannot overtake the queue.
        let mut end = (first.end - rest).saturating_add(scaled.map_or(after, |it| it as Time)).max(now + 1);
        self.jobs[0].end = end;
        for job in self.jobs.iter_mut().skip(1) {
            end = end.saturating_add(new.duration(job.work));
            job.end = end;
        }
        self.jobs.iter().map(|job| (job.number, job.end)).collect()
    }

    #[inline]
    fn forget_finished(&mut self, now: Time) {
        while self.jobs.front().is_some_and(|job| job.end <= now) {
            self.jobs.pop_front();
        }
    }
}
