//! Sums an array. Each machine sums one block, and after a barrier adds up the partial sums of all machines.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;

use super::{MachineInfo, Next, part_of, read_integers, write_integers};
use crate::dsm::memory::Memory;

/// Number of values read in one access.
const BATCH: u64 = 512;

/// The parameters and state of the summation on one machine.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Sum {
    /// Address of the array of `i64` values.
    pub numbers: u64,
    /// Length of the array.
    pub count: u64,
    /// Address of the partial sums, one `i64` per machine.
    pub sums: u64,
    /// CPU time of 1,000 additions.
    pub work: Time,
    /// The current stage.
    #[serde(default)]
    stage: Stage,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Stage {
    /// The program has not started.
    #[default]
    Begins,
    /// The number of values added so far, and their sum.
    Adds(u64, i64),
    /// The partial sum is written, and the barrier is next.
    Meets,
    /// All partial sums are written.
    Reads,
}

impl Sum {
    pub(super) fn run(&mut self, memory: &mut Memory, here: MachineInfo) -> Next {
        loop {
            if let Err(next) = self.step(memory, here) {
                return next;
            }
        }
    }

    fn step(&mut self, memory: &mut Memory, here: MachineInfo) -> Result<(), Next> {
        let (first, end) = here.share(self.count);
        match self.stage {
            Stage::Begins => {
                self.stage = Stage::Adds(0, 0);
                return Err(Next::Work(part_of(self.work, end - first, 1_000)));
            }
            Stage::Adds(done, sum) if first + done < end => {
                let count = BATCH.min(end - first - done);
                let found = read_integers(memory, self.numbers + (first + done) * 8, count)?;
                self.stage = Stage::Adds(done + count, found.into_iter().fold(sum, i64::wrapping_add));
            }
            Stage::Adds(_, sum) => {
                write_integers(memory, self.sums + u64::from(here.machine.0) * 8, &[sum])?;
                self.stage = Stage::Meets;
            }
            Stage::Meets => {
                self.stage = Stage::Reads;
                return Err(Next::Barrier);
            }
            Stage::Reads => {
                let found = read_integers(memory, self.sums, here.machines.into())?;
                return Err(Next::Done(found.into_iter().fold(0, i64::wrapping_add).into()));
            }
        }
        Ok(())
    }
}
