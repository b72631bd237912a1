//! Jacobi's method: every number of a grid becomes the average of its four neighbours, again and again; the edges stay.
//!
//! Each machine has some rows. It works out the new ones beside the grid, and writes them when all have read the old ones.
//! One row of each neighbour would do. TreadMarks' program moved two a round, as its published messages and bytes show, so it
//! can be said how many are read.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Time, Value};

use super::{Here, Next, fault, part_of};
use crate::shared_memory::memory::Memory;

/// The program.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Jacobi {
    /// Where the grid is: rows of numbers of 32 bits.
    pub grid: u64,
    /// How many rows there are.
    pub rows: u64,
    /// How many numbers are in a row.
    pub columns: u64,
    /// How often all numbers change.
    pub rounds: u32,
    /// How many rows of each neighbour it reads.
    pub halo: u64,
    /// How long one such round takes one machine alone.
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
    /// The new rows are worked out, and some still read the old ones.
    Meets(Arc<Vec<u8>>),
    /// All have read them.
    Writes(Arc<Vec<u8>>),
    /// The new rows are written.
    Written,
}

impl Jacobi {
    pub(super) fn run(&mut self, memory: &mut Memory, here: Here) -> Next {
        let row = self.columns * 4;
        let (first, end) = here.share(self.rows);
        // The edges stay as they are.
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

/// The new rows of some old ones, which have one more at either end.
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
