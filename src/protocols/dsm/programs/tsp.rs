//! Branch and bound for the traveling salesman problem: tries all tours, and prunes those that are longer
//! than the best one so far.
//!
//! The bound is read without a lock, because a stale value only causes extra work. So the program has a
//! benign data race, and runs faster with a protocol that propagates writes eagerly.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;

use super::{MachineInfo, Next, read_integers, write_integers};
use crate::dsm::memory::Memory;

/// Number of search steps between two reads of the bound.
const STEPS_PER_BATCH: u64 = 500;

/// The parameters and state of the branch-and-bound search on one machine.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Tsp {
    /// The distance matrix, in row-major order.
    pub distances: Arc<Vec<u32>>,
    /// Number of cities.
    pub cities: u32,
    /// Address of the work counter: the number of the next tour prefix to explore.
    pub next: u64,
    /// The lock that protects the work counter.
    pub next_lock: u32,
    /// Address of the bound: the length of the best tour. It must initially exceed every tour length.
    pub best: u64,
    /// The lock that protects the bound.
    pub best_lock: u32,
    /// CPU time of one search step.
    pub work: Time,
    #[serde(default)]
    stage: Stage,
    /// The search stack: each city of the partial tour, with the next successor to try and the length up to
    /// that city.
    #[serde(default)]
    way: Vec<(u32, u32, u64)>,
    /// The last value read for the bound.
    #[serde(default)]
    known: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Stage {
    /// The machine has no tour prefix to explore.
    #[default]
    Idle,
    /// The machine holds the lock of the work counter, and takes the next tour prefix.
    Takes,
    /// The machine reads the bound, and continues the search.
    Looks,
    /// The machine has found a shorter tour with this length.
    Finds(u64),
    /// The machine holds the lock of the bound, and lowers the bound to this length.
    Tells(u64),
    /// No prefix is left.
    Ends,
    /// All machines have finished.
    Met,
}

impl Tsp {
    pub(super) fn run(&mut self, memory: &mut Memory, _: MachineInfo) -> Next {
        loop {
            if let Err(next) = self.step(memory) {
                return next;
            }
        }
    }

    fn step(&mut self, memory: &mut Memory) -> Result<(), Next> {
        match self.stage {
            Stage::Idle => {
                self.stage = Stage::Takes;
                Err(Next::Lock(self.next_lock))
            }
            Stage::Takes => {
                let number = read_integers(memory, self.next, 1)?[0];
                write_integers(memory, self.next, &[number + 1])?;
                self.stage = if self.start_prefix(number as u64) { Stage::Looks } else { Stage::Ends };
                Err(Next::Unlock(self.next_lock))
            }
            Stage::Looks => {
                self.known = read_integers(memory, self.best, 1)?[0] as u64;
                let steps = self.search();
                Err(Next::Work(steps.saturating_mul(self.work)))
            }
            Stage::Finds(length) => {
                self.stage = Stage::Tells(length);
                Err(Next::Lock(self.best_lock))
            }
            Stage::Tells(length) => {
                if (read_integers(memory, self.best, 1)?[0] as u64) > length {
                    write_integers(memory, self.best, &[length as i64])?;
                }
                self.stage = Stage::Looks;
                Err(Next::Unlock(self.best_lock))
            }
            Stage::Ends => {
                self.stage = Stage::Met;
                Err(Next::Barrier)
            }
            Stage::Met => Err(Next::Done(read_integers(memory, self.best, 1)?[0].into())),
        }
    }

    fn distance(&self, from: u32, to: u32) -> u64 {
        self.distances[(from * self.cities + to) as usize].into()
    }

    /// Starts the search at prefix `number`, which consists of city 0 and two others. Returns `false` if
    /// there is no such prefix.
    fn start_prefix(&mut self, number: u64) -> bool {
        let others = u64::from(self.cities) - 1;
        if number >= others * (others - 1) {
            return false;
        }
        let second = 1 + (number / (others - 1)) as u32;
        let third = 1 + (number % (others - 1)) as u32;
        let third = third + u32::from(third >= second);
        let length = self.distance(0, second);
        // The first two cities get no successors to try, so the search stays below this prefix.
        let all = self.cities;
        self.way =
            vec![(0, all, 0), (second, all, length), (third, 1, length + self.distance(second, third))];
        true
    }

    /// Searches until the batch of steps is used up, the prefix is exhausted, or a shorter tour is found.
    /// Returns the number of steps.
    fn search(&mut self) -> u64 {
        for step in 1..=STEPS_PER_BATCH {
            let Some((city, next, length)) = self.way.last_mut() else {
                self.stage = Stage::Idle;
                return step;
            };
            let (city, length, to) = (*city, *length, *next);
            *next += 1;
            if to >= self.cities || length >= self.known {
                self.way.pop();
                continue;
            }
            if self.way.iter().any(|it| it.0 == to) {
                continue;
            }
            let longer = length + self.distance(city, to);
            if longer >= self.known {
                continue;
            }
            if self.way.len() as u32 + 1 < self.cities {
                self.way.push((to, 1, longer));
                continue;
            }
            let tour_length = longer + self.distance(to, 0);
            if tour_length < self.known {
                self.stage = Stage::Finds(tour_length);
                return step;
            }
        }
        STEPS_PER_BATCH
    }
}
