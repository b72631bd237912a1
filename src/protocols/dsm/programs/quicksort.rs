//! Parallel quicksort. An idle machine pops a range from a shared stack, partitions it, and pushes one part
//! back.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Time, Value};

use super::{MachineInfo, Next, part_of, read_integers, write_integers};
use crate::dsm::memory::Memory;

/// Time for which an idle machine waits before it polls the stack again.
const PAUSE: Time = 10_000_000;

/// The parameters and state of the quicksort program on one machine.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Quicksort {
    /// Address of the array of `i64` values.
    pub numbers: u64,
    /// Length of the array.
    pub count: u64,
    /// Address of the stack: its length, the number of busy machines, and then the start and end of each
    /// range. Initially it holds one range for the whole array.
    pub stack: u64,
    /// The lock that protects the stack.
    pub lock: u32,
    /// Ranges up to this length are not partitioned. They are sorted at the cost of bubble sort, as in the
    /// TreadMarks program.
    pub least: u64,
    /// CPU time of 1,000 comparisons.
    pub work: Time,
    #[serde(default)]
    stage: Stage,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Stage {
    /// The machine has no range to sort.
    #[default]
    Idle,
    /// The machine holds the lock, and pops a range.
    Takes,
    /// The stack was empty. The flag tells whether a busy machine may still push a range.
    Waits(bool),
    /// The array is sorted, and the final barrier has been passed.
    Met,
    /// The machine sorts or partitions the range from start to end.
    Sorts(u64, u64),
    /// The machine has partitioned a range, keeps the first part, and needs the lock to push the second.
    Puts((u64, u64), (u64, u64)),
    /// The machine holds the lock, and pushes the second part.
    Pushes((u64, u64), (u64, u64)),
    /// The machine has sorted its range.
    Ends,
    /// The machine holds the lock, and decrements the number of busy machines.
    Says,
    /// The machine has released the lock, and continues with this range or, with `None`, becomes idle.
    Leaves(Option<(u64, u64)>),
}

impl Quicksort {
    pub(super) fn run(&mut self, memory: &mut Memory, _: MachineInfo) -> Next {
        loop {
            if let Err(next) = self.step(memory) {
                return next;
            }
        }
    }

    fn step(&mut self, memory: &mut Memory) -> Result<(), Next> {
        let lock = self.lock;
        let transition = |stage: &mut Stage, to, next| {
            *stage = to;
            Err(next)
        };
        match self.stage.clone() {
            Stage::Idle => transition(&mut self.stage, Stage::Takes, Next::Lock(lock)),
            Stage::Takes => self.pop_range(memory),
            Stage::Waits(false) => transition(&mut self.stage, Stage::Met, Next::Barrier),
            Stage::Met => Err(Next::Done(Value::Null)),
            Stage::Waits(true) => transition(&mut self.stage, Stage::Idle, Next::Work(PAUSE)),
            Stage::Sorts(first, end) => self.sort(memory, first, end),
            Stage::Puts(keeps, gives) => {
                transition(&mut self.stage, Stage::Pushes(keeps, gives), Next::Lock(lock))
            }
            Stage::Pushes(keeps, gives) => {
                let count = read_integers(memory, self.stack, 1)?[0];
                write_integers(
                    memory,
                    self.stack + 16 + count as u64 * 16,
                    &[gives.0 as i64, gives.1 as i64],
                )?;
                write_integers(memory, self.stack, &[count + 1])?;
                transition(&mut self.stage, Stage::Leaves(Some(keeps)), Next::Unlock(lock))
            }
            Stage::Ends => transition(&mut self.stage, Stage::Says, Next::Lock(lock)),
            Stage::Says => {
                let busy = read_integers(memory, self.stack + 8, 1)?[0];
                write_integers(memory, self.stack + 8, &[busy - 1])?;
                transition(&mut self.stage, Stage::Leaves(None), Next::Unlock(lock))
            }
            Stage::Leaves(next) => {
                self.stage = next.map_or(Stage::Idle, |(first, end)| Stage::Sorts(first, end));
                Ok(())
            }
        }
    }

    fn pop_range(&mut self, memory: &mut Memory) -> Result<(), Next> {
        let head = read_integers(memory, self.stack, 2)?;
        let (count, busy) = (head[0], head[1]);
        if count == 0 {
            self.stage = Stage::Waits(busy > 0);
            return Err(Next::Unlock(self.lock));
        }
        let part = read_integers(memory, self.stack + count as u64 * 16, 2)?;
        write_integers(memory, self.stack, &[count - 1, busy + 1])?;
        self.stage = Stage::Leaves(Some((part[0] as u64, part[1] as u64)));
        Err(Next::Unlock(self.lock))
    }

    fn sort(&mut self, memory: &mut Memory, first: u64, end: u64) -> Result<(), Next> {
        let at = self.numbers + first * 8;
        let mut all = read_integers(memory, at, end - first)?;
        let count = all.len() as u64;
        let comparisons = if count <= self.least { count * count.saturating_sub(1) / 2 } else { count };
        if count <= self.least {
            all.sort_unstable();
            write_integers(memory, at, &all)?;
            self.stage = Stage::Ends;
        } else {
            let pivot = {
                let mut three = [all[0], all[all.len() / 2], all[all.len() - 1]];
                three.sort_unstable();
                three[1]
            };
            let (less, rest): (Vec<i64>, Vec<i64>) = all.iter().partition(|it| **it < pivot);
            let (same, more): (Vec<i64>, Vec<i64>) = rest.into_iter().partition(|it| *it == pivot);
            let (low, high) = (first + less.len() as u64, end - more.len() as u64);
            write_integers(memory, at, &[less, same, more].concat())?;
            let (low, high) = ((first, low), (high, end));
            let (keeps, gives) = if low.1 - low.0 > high.1 - high.0 { (low, high) } else { (high, low) };
            self.stage = match (keeps.1 - keeps.0, gives.1 - gives.0) {
                (0, _) => Stage::Ends,
                (_, 0) => Stage::Sorts(keeps.0, keeps.1),
                _ => Stage::Puts(keeps, gives),
            };
        }
        Err(Next::Work(part_of(self.work, comparisons, 1_000)))
    }
}
