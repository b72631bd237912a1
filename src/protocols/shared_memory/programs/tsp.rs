//! The shortest way through all cities and back: all ways are tried, but for those that are longer than the best one so far.
//!
//! The length of the best one is read without a lock: an old one only means more work. So the program has a race, and is
//! faster where everybody is told at once.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;

use super::{Here, Next, numbers, put};
use crate::shared_memory::memory::Memory;

/// After so many steps a machine looks at the best length again.
const SOME: u64 = 500;

/// The program.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Tsp {
    /// From each city to each other one, row by row.
    pub distances: Arc<Vec<u32>>,
    /// How many cities there are.
    pub cities: u32,
    /// Where the number of the next beginning of a way is: each takes one.
    pub next: u64,
    /// What guards it.
    pub next_lock: u32,
    /// Where the best length is. At first it is more than any.
    pub best: u64,
    /// What guards it.
    pub best_lock: u32,
    /// How long a step takes.
    pub work: Time,
    #[serde(default)]
    stage: Stage,
    /// The way so far, with the number of the city that is tried next after each, and the length up to there.
    #[serde(default)]
    way: Vec<(u32, u32, u64)>,
    /// The best length that it knows.
    #[serde(default)]
    known: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Stage {
    /// It has nothing to do.
    #[default]
    Idle,
    /// It may take the next beginning.
    Takes,
    /// It looks at the best length, and goes on.
    Looks,
    /// It has found a better one.
    Finds(u64),
    /// It may write it.
    Tells(u64),
    /// No beginning is left.
    Ends,
    /// All have ended.
    Met,
}

impl Tsp {
    pub(super) fn run(&mut self, memory: &mut Memory, _: Here) -> Next {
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
                let number = numbers(memory, self.next, 1)?[0];
                put(memory, self.next, &[number + 1])?;
                self.stage = if self.set_out(number as u64) { Stage::Looks } else { Stage::Ends };
                Err(Next::Unlock(self.next_lock))
            }
            Stage::Looks => {
                self.known = numbers(memory, self.best, 1)?[0] as u64;
                let steps = self.search();
                Err(Next::Work(steps.saturating_mul(self.work)))
            }
            Stage::Finds(length) => {
                self.stage = Stage::Tells(length);
                Err(Next::Lock(self.best_lock))
            }
            Stage::Tells(length) => {
                if (numbers(memory, self.best, 1)?[0] as u64) > length {
                    put(memory, self.best, &[length as i64])?;
                }
                self.stage = Stage::Looks;
                Err(Next::Unlock(self.best_lock))
            }
            Stage::Ends => {
                self.stage = Stage::Met;
                Err(Next::Barrier)
            }
            Stage::Met => Err(Next::Done(numbers(memory, self.best, 1)?[0].into())),
        }
    }

    fn distance(&self, from: u32, to: u32) -> u64 {
        self.distances[(from * self.cities + to) as usize].into()
    }

    /// Begins with the first city and two others. False: there are no more such beginnings.
    fn set_out(&mut self, number: u64) -> bool {
        let others = u64::from(self.cities) - 1;
        if number >= others * (others - 1) {
            return false;
        }
        let second = 1 + (number / (others - 1)) as u32;
        let third = 1 + (number % (others - 1)) as u32;
        let third = third + u32::from(third >= second);
        let length = self.distance(0, second);
        // What has no next city to try is a beginning.
        let all = self.cities;
        self.way =
            vec![(0, all, 0), (second, all, length), (third, 1, length + self.distance(second, third))];
        true
    }

    /// Goes on from where it is, for some steps or until it finds a better way; how many steps it was.
    fn search(&mut self) -> u64 {
        for step in 1..=SOME {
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
            let whole = longer + self.distance(to, 0);
            if whole < self.known {
                self.stage = Stage::Finds(whole);
                return step;
            }
        }
        SOME
    }
}
