//! Adds up numbers: each machine its part, and then all of them what the others have found.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;

use super::{Here, Next, numbers, part_of, put};
use crate::shared_memory::memory::Memory;

/// How many numbers are added at a time.
const SOME: u64 = 512;

/// The program.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Sum {
    /// Where the numbers are: 8 bytes each.
    pub numbers: u64,
    /// How many.
    pub count: u64,
    /// Where each machine puts what it finds: 8 bytes each.
    pub sums: u64,
    /// How long it takes to add a thousand.
    pub work: Time,
    /// How far it is.
    #[serde(default)]
    stage: Stage,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Stage {
    /// Nothing is done.
    #[default]
    Begins,
    /// So many of its numbers are added, and their sum.
    Adds(u64, i64),
    /// Its sum is written, and the others may not be there yet.
    Meets,
    /// All sums are written.
    Reads,
}

impl Sum {
    pub(super) fn run(&mut self, memory: &mut Memory, here: Here) -> Next {
        loop {
            if let Err(next) = self.step(memory, here) {
                return next;
            }
        }
    }

    fn step(&mut self, memory: &mut Memory, here: Here) -> Result<(), Next> {
        let (first, end) = here.share(self.count);
        match self.stage {
            Stage::Begins => {
                self.stage = Stage::Adds(0, 0);
                return Err(Next::Work(part_of(self.work, end - first, 1_000)));
            }
            Stage::Adds(done, sum) if first + done < end => {
                let count = SOME.min(end - first - done);
                let found = numbers(memory, self.numbers + (first + done) * 8, count)?;
                self.stage = Stage::Adds(done + count, found.into_iter().fold(sum, i64::wrapping_add));
            }
            Stage::Adds(_, sum) => {
                put(memory, self.sums + u64::from(here.machine.0) * 8, &[sum])?;
                self.stage = Stage::Meets;
            }
            Stage::Meets => {
                self.stage = Stage::Reads;
                return Err(Next::Barrier);
            }
            Stage::Reads => {
                let found = numbers(memory, self.sums, here.machines.into())?;
                return Err(Next::Done(found.into_iter().fold(0, i64::wrapping_add).into()));
            }
        }
        Ok(())
    }
}
