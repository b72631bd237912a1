//! Multiplies two square matrices of whole numbers: each machine some rows of the product.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Time, Value};

use super::{Here, Next, numbers, put};
use crate::shared_memory::memory::Memory;

/// The program.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Matmul {
    /// Where the first matrix is, row by row, 8 bytes a number.
    pub left: u64,
    /// Where the second one is.
    pub right: u64,
    /// Where the product goes.
    pub product: u64,
    /// How many rows each has.
    pub size: u64,
    /// How long all of it takes one machine alone.
    pub work: Time,
    /// The second matrix, once it is read.
    #[serde(default)]
    known: Option<Arc<Vec<i64>>>,
    /// How many rows are done, and the next one if it is worked out.
    #[serde(default)]
    done: u64,
    #[serde(default)]
    row: Option<Vec<i64>>,
    #[serde(default)]
    meets: bool,
}

impl Matmul {
    pub(super) fn run(&mut self, memory: &mut Memory, here: Here) -> Next {
        loop {
            if let Err(next) = self.step(memory, here) {
                return next;
            }
        }
    }

    fn step(&mut self, memory: &mut Memory, here: Here) -> Result<(), Next> {
        let (size, (first, end)) = (self.size, here.share(self.size));
        let number = first + self.done;
        if self.meets {
            return Err(Next::Done(Value::Null));
        }
        if number == end {
            self.meets = true;
            return Err(Next::Barrier);
        }
        let Some(right) = self.known.clone() else {
            self.known = Some(Arc::new(numbers(memory, self.right, size * size)?));
            return Ok(());
        };
        if let Some(row) = &self.row {
            put(memory, self.product + number * size * 8, row)?;
            (self.row, self.done) = (None, self.done + 1);
            return Ok(());
        }
        let left = numbers(memory, self.left + number * size * 8, size)?;
        let mut row = vec![0_i64; size as usize];
        for (factor, others) in left.iter().zip(right.chunks(size as usize)) {
            row.iter_mut()
                .zip(others)
                .for_each(|(sum, it)| *sum = sum.wrapping_add(factor.wrapping_mul(*it)));
        }
        self.row = Some(row);
        Err(Next::Work(self.work / size))
    }
}
