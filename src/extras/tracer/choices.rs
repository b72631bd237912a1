//! The seeded choices of a schedule: the thread that runs next, and the durations of disk calls and wake-ups.
use distlab_sim::{Purpose, Rng, Time};
use nix::unistd::Pid;

use super::clock::{MICROSECOND, MILLISECOND};
use super::scheduler::{Thread, URGENT};

/// The mean numbers of system calls between two preemptions. A seed picks one, since some races need a thread to
/// run undisturbed for long, and others need several switches in a row.
const PREEMPTION_PERIODS: [u64; 4] = [2, 4, 16, 64];

/// The number of writes after a wait that can be slow. Later ones are fast, so that bulk output takes little time.
const SLOW_WRITES: u64 = 16;

pub struct Choices {
    order: Rng,
    durations: Rng,
    preemption_period: u64,
    /// The thread that ran last, unless it has waited or yielded since.
    pub current: Option<Pid>,
    /// Whether the current thread has stopped where another may take over.
    pub may_preempt: bool,
    /// The number of writes to files since all threads last waited.
    pub writes: u64,
}

impl Choices {
    pub fn new(seed: u64) -> Self {
        let [mut order, durations] =
            [Purpose::Service, Purpose::Disk].map(|kind| Rng::stream(seed, kind, 0, 0));
        let preemption_period = PREEMPTION_PERIODS[order.below(PREEMPTION_PERIODS.len() as u64) as usize];
        Self { order, durations, preemption_period, current: None, may_preempt: false, writes: 0 }
    }

    /// Returns the thread to run. It draws only if there is a choice, so the schedule does not depend on the
    /// number of calls in a single-threaded start, which varies with caches and paths.
    pub fn next_thread<'a>(&mut self, threads: &'a [Thread]) -> Option<&'a Thread> {
        let ready = || threads.iter().filter(|thread| thread.can_run());
        let first = ready().min_by_key(|thread| thread.ticket)?;
        let count = ready().count() as u64;
        let chosen = match ready().find(|thread| Some(thread.id) == self.current) {
            _ if count == 1 || first.ticket == URGENT => first,
            Some(current) if !self.may_preempt || self.order.below(self.preemption_period) != 0 => current,
            Some(current) => {
                ready().filter(|thread| thread.id != current.id).nth(self.order.below(count - 1) as usize)?
            }
            None => ready().nth(self.order.below(2 * count) as usize).unwrap_or(first),
        };
        (self.current, self.may_preempt) = (Some(chosen.id), true);
        Some(chosen)
    }

    /// Returns the time by which a program starts late.
    pub fn start_delay(&mut self) -> Time {
        self.durations.below(20 * MILLISECOND)
    }

    /// Returns the time by which a timeout expires late: at most Linux's default timer slack.
    pub fn timer_slack(&mut self) -> Time {
        self.durations.below(50 * MICROSECOND)
    }

    pub fn write_duration(&mut self) -> Time {
        self.writes += 1;
        1 + self.durations.below(if self.writes <= SLOW_WRITES { 200 * MICROSECOND } else { MICROSECOND })
    }

    pub fn sync_duration(&mut self) -> Time {
        100 * MICROSECOND + self.durations.below(900 * MICROSECOND)
    }
}
