//! The seeded strategies that choose switches and pauses. Each seed has one of each.
use std::collections::BTreeMap;

use distlab_sim::{Purpose, Rng, Time};
use nix::libc;

use super::super::clock::MILLISECOND;
use super::sites::Site;
use super::{Operation, Stop, hash};

/// The pauses within this many times the longest pause add up to at most the longest pause.
const PAUSE_WINDOW: u64 = 10;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Order {
    /// Switches to a random thread at random stops.
    Random,
    /// Runs the thread with the highest priority, and lowers that at a few stops, like PCT (Burckhardt et al. 2010).
    /// The length of the run is unknown, so the probability falls with the number of visits to the location.
    Priorities,
    /// Like `Priorities`, but holds up every thread at a few locations, so that all are in the same window at once.
    Locations,
}

/// The moment before a thread continues.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Occasion {
    /// Its sleep or timeout has ended.
    Timeout,
    /// It is new, or another thread has woken it.
    Wakeup,
    Running,
}

pub struct Strategy {
    seed: u64,
    rng: Rng,
    order: Order,
    /// The mean number of stops between two preemptions.
    period: u64,
    /// The kinds of sites that are rarely preempted, since they far outnumber locks.
    rare_sites: &'static [Site],
    /// Whether threads that start others run first, as if starting a thread were slow.
    favors_parents: bool,
    visits: BTreeMap<u64, u64>,
    /// The lowered priorities of threads, by their keys. They are negative, and the initial ones are not.
    priorities: BTreeMap<u64, i64>,
    lowest_priority: i64,
    max_pause: Time,
    pauses_at: Option<Occasion>,
    pause_rng: Rng,
    /// The end and the length of each recent pause.
    pauses: Vec<(Time, Time)>,
    /// The number of occasions for a pause, by the key of the thread.
    occasions: BTreeMap<u64, u64>,
}

fn pick<T: Copy>(rng: &mut Rng, values: &[T]) -> T {
    values[rng.below(values.len() as u64) as usize]
}

impl Strategy {
    pub fn new(seed: u64, max_pause: Time) -> Self {
        let [mut rng, mut pause_rng] = [1, 2].map(|stream| Rng::stream(seed, Purpose::Service, stream, 0));
        let occasions = [Occasion::Timeout, Occasion::Wakeup, Occasion::Running];
        Self {
            seed,
            order: [Order::Random, Order::Priorities, Order::Locations][(seed % 3) as usize],
            period: pick(&mut rng, &[2, 4, 4, 8, 16, 64]),
            rare_sites: &[Site::Loop, Site::Read, Site::Write, Site::Update][..pick(&mut rng, &[1, 2, 2, 4])],
            favors_parents: rng.below(4) != 0,
            rng,
            visits: BTreeMap::new(),
            priorities: BTreeMap::new(),
            lowest_priority: 0,
            max_pause,
            pauses_at: occasions.get(pause_rng.below(6) as usize).copied().filter(|_| max_pause > 0),
            pause_rng,
            pauses: Vec::new(),
            occasions: BTreeMap::new(),
        }
    }

    /// Drops the priorities, which only make the threads of Go's runtime spin.
    pub fn use_random_order(&mut self) {
        self.order = Order::Random;
    }

    /// Gives a thread the lowest priority.
    pub fn demote(&mut self, key: u64) {
        self.lowest_priority -= 1;
        self.priorities.insert(key, self.lowest_priority);
    }

    /// Returns the index of the next thread among at least two `keys`. The first is the default, and may be
    /// `running` at a stop. `parent` is the thread that last started one.
    pub fn choose(&mut self, keys: &[u64], running: Option<&Stop>, parent: u64) -> usize {
        let count = keys.len() as u64;
        let is_favored = self.favors_parents && self.order != Order::Random;
        let preempts = running.is_some_and(|stop| self.preempts(stop, is_favored && keys[0] == parent));
        match self.order {
            Order::Random if preempts => 1 + self.rng.below(count - 1) as usize,
            Order::Random if running.is_some() => 0,
            Order::Random => self.rng.below(2 * count).saturating_sub(count) as usize,
            Order::Priorities | Order::Locations => {
                if preempts {
                    self.demote(keys[0]);
                }
                let priority = |key: u64| match self.priorities.get(&key) {
                    Some(&lowered) => lowered,
                    None if is_favored && key == parent => i64::MAX,
                    None => (hash([self.seed, key]) >> 1) as i64,
                };
                (0..keys.len()).max_by_key(|&index| priority(keys[index])).unwrap_or(0)
            }
        }
    }

    fn preempts(&mut self, stop: &Stop, is_favored: bool) -> bool {
        let period = match stop.operation {
            // This is the last chance for the threads that are not joined.
            Operation::Call(libc::SYS_exit_group) => return self.rng.below(4) != 0,
            Operation::Call(libc::SYS_clone) if is_favored => return false,
            _ if stop.is_minor && self.rare_sites.len() > 1 => return false,
            Operation::Site(site) if self.rare_sites.contains(&site) => 64 * self.period,
            _ if is_favored => 8 * self.period,
            _ => self.period,
        };
        match self.order {
            Order::Random => self.rng.below(period) == 0,
            Order::Priorities => {
                let visits = self.visits.entry(stop.location).or_default();
                *visits += 1;
                self.rng.below(period + *visits) == 0
            }
            Order::Locations => hash([self.seed, stop.location ^ stop.visit]).is_multiple_of(period),
        }
    }

    /// Returns the time for which a thread is held back, if it is. Its n-th occasion has a probability of about
    /// 1/n, so that both short and long runs have a few pauses.
    pub fn pause(&mut self, key: u64, occasion: Occasion, now: Time) -> Option<Time> {
        self.pauses_at.filter(|&chosen| chosen == occasion)?;
        let count = self.occasions.entry(key).or_default();
        *count += 1;
        let (rng, longest) = (&mut self.pause_rng, self.max_pause);
        if rng.below(if occasion == Occasion::Running { 4 + 2 * *count } else { 1 + *count }) != 0 {
            return None;
        }
        self.pauses.retain(|(end, _)| end.saturating_add(longest.saturating_mul(PAUSE_WINDOW)) > now);
        let (shortest, halvings) = (MILLISECOND.min(longest), pick(rng, &[0, 0, 2, 4]));
        let length = shortest + (rng.below(longest - shortest + 1) >> halvings);
        let available = longest - self.pauses.iter().map(|(_, length)| length).sum::<Time>();
        (length <= available).then(|| {
            self.pauses.push((now.saturating_add(length), length));
            length
        })
    }
}
