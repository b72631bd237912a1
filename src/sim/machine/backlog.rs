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
    #[inline]
    pub(crate) fn duration(self, work: Time) -> Time {
        (if self.factor == 1.0 { work } else { self.stretch(work) }).saturating_add(self.extra)
    }

    #[inline(never)] // inlined, it would be computed for any factor
    fn stretch(self, work: Time) -> Time {
        (work as f64 * self.factor) as Time
    }

    /// Changes the speed of all remaining work to this one, including the rest of the job in service. Returns the
    /// new ends.
    pub(crate) fn replace<'a>(
        self,
        old: Self,
        jobs: impl Iterator<Item = &'a mut Job>,
        now: Time,
    ) -> NewTimes {
        let mut unfinished = jobs.skip_while(|job| job.end <= now);
        let Some(first) = unfinished.next().filter(|_| old != self) else { return NewTimes::new() };
        let (before, after) = (old.duration(first.work), self.duration(first.work));
        let rest = before.min(first.end - now);
        let scaled = (u128::from(rest) * u128::from(after)).checked_div(before.into());
        // At least a nanosecond, so that an input which arrives at this instant cannot overtake the queue.
        first.end = (first.end - rest).saturating_add(scaled.map_or(after, |it| it as Time)).max(now + 1);
        let (mut ends, mut end) = (NewTimes::from([(first.number, first.end)]), first.end);
        for job in unfinished {
            end = end.saturating_add(self.duration(job.work));
            job.end = end;
            ends.insert(job.number, end);
        }
        ends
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

/// The unfinished jobs of a disk, oldest first.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Backlog {
    jobs: VecDeque<Job>,
}

impl Backlog {
    #[inline]
    pub(crate) fn push(&mut self, now: Time, job: Job) {
        while self.jobs.pop_front_if(|oldest| oldest.end <= now).is_some() {}
        self.jobs.push_back(job);
    }

    pub(crate) fn clear(&mut self) {
        self.jobs.clear();
    }

    /// Changes the speed of all remaining work. Returns the new ends.
    pub(crate) fn change_speed(&mut self, now: Time, old: Slowdown, new: Slowdown) -> NewTimes {
        new.replace(old, self.jobs.iter_mut(), now)
    }
}
