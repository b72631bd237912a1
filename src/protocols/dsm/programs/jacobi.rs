//! Jacobi iteration: in each round, every inner cell of a grid becomes the average of its four neighbors. The
//! border is fixed.
//!
//! Each machine has a block of rows. It computes the new rows in a private buffer, and writes them after a
//! barrier, when all machines have read the old ones. One row from each neighboring block would be enough.
//! The published message and byte counts of TreadMarks show that its program transferred two per round, so
//! the number is a parameter.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Time, Value};

use super::{MachineInfo, Next, fault, part_of};
use crate::dsm::memory::Memory;

/// The parameters and state of the Jacobi program on one machine.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Jacobi {
    /// Address of the grid, which holds `f32` values in row-major order.
    pub grid: u64,
    /// Number of rows.
    pub rows: u64,
    /// Number of columns.
    pub columns: u64,
    /// Number of iterations.
    pub rounds: u32,
    /// Number of rows read from each neighboring block.
    pub halo: u64,
    /// CPU time of one iteration on a single machine.
    pub work: Time,
    #[serde(default)]
    done: u32,
    #[serde(default)]
    stage: Stage,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Stage {
    /// The round has not begun.
    #[default]
    Begins,
    /// The new rows are computed. Other machines may still be reading the old ones.
    Meets(Arc<Vec<u8>>),
    /// All machines have read the old rows, so the new ones can be written.
    Writes(Arc<Vec<u8>>),
    /// The new rows are written.
    Written,
}

impl Jacobi {
    pub(super) fn run(&mut self, memory: &mut Memory, here: MachineInfo) -> Next {
        let row = self.columns * 4;
        let (first, end) = here.share(self.rows);
        // Exclude the fixed border rows.
        let (first, end) = (first.max(1), end.min(self.rows.saturating_sub(1)).max(first.max(1)));
        match std::mem::take(&mut self.stage) {
            Stage::Begins if self.done == self.rounds => Next::Done(Value::Null),
            Stage::Begins => {
                let above = self.halo.clamp(1, first);
                let below = self.halo.clamp(1, (self.rows - end).max(1));
                let mut old = vec![0; ((end - first + above + below) * row) as usize];
                let from = self.grid + (first - above) * row;
                if first < end && memory.read(from, &mut old).is_err() {
                    return fault(from, old.len(), false);
                }
                old.drain(..((above - 1) * row) as usize);
                self.stage =
                    Stage::Meets(Arc::new(averages(&old, self.columns as usize, (end - first) as usize)));
                Next::Work(part_of(self.work, end - first, self.rows.max(3) - 2))
            }
            Stage::Meets(new) => {
                self.stage = Stage::Writes(new);
                Next::Barrier
            }
            Stage::Writes(new) => {
                let from = self.grid + first * row;
                if !new.is_empty() && memory.write(from, &new).is_err() {
                    let next = fault(from, new.len(), true);
                    self.stage = Stage::Writes(new);
                    return next;
                }
                self.stage = Stage::Written;
                Next::Barrier
            }
            Stage::Written => {
                self.done += 1;
                self.run(memory, here)
            }
        }
    }
}

/// Computes `rows` new rows from `old`, which has one extra row above and one below.
fn averages(old: &[u8], columns: usize, rows: usize) -> Vec<u8> {
    let old: Vec<f32> = old.as_chunks::<4>().0.iter().map(|it| f32::from_le_bytes(*it)).collect();
    let mut new = vec![0; rows * columns * 4];
    let (words, last) = (new.as_chunks_mut::<4>().0, columns - 1);
    for (row, to) in words.chunks_exact_mut(columns).enumerate() {
        let [above, own, below] = [row, row + 1, row + 2].map(|it| &old[it * columns..(it + 1) * columns]);
        let around = own.windows(3).zip(above[1..last].iter().zip(&below[1..last]));
        for (to, (own, (above, below))) in to[1..last].iter_mut().zip(around) {
            *to = ((above + below + own[0] + own[2]) * 0.25).to_le_bytes();
        }
        (to[0], to[last]) = (own[0].to_le_bytes(), own[last].to_le_bytes());
    }
    new
}
