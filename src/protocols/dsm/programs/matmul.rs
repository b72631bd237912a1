//! Multiplies two square integer matrices. Each machine computes a block of rows of the product.
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Time, Value};

use super::{MachineInfo, Next, read_integers, write_integers};
use crate::dsm::memory::Memory;

/// The parameters and state of the matrix multiplication on one machine.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Matmul {
    /// Address of the left matrix, which holds `i64` values in row-major order.
    pub left: u64,
    /// Address of the right matrix.
    pub right: u64,
    /// Address of the product.
    pub product: u64,
    /// Number of rows and columns of each matrix.
    pub size: u64,
    /// CPU time of the whole multiplication on a single machine.
    pub work: Time,
    /// A private copy of the right matrix, once it has been read.
    #[serde(default)]
    known: Option<Arc<Vec<i64>>>,
    /// Number of rows written so far. `row` is the next one, once it has been computed.
    #[serde(default)]
    done: u64,
    #[serde(default)]
    row: Option<Vec<i64>>,
    #[serde(default)]
    meets: bool,
}

impl Matmul {
    pub(super) fn run(&mut self, memory: &mut Memory, here: MachineInfo) -> Next {
        loop {
            if let Err(next) = self.step(memory, here) {
                return next;
            }
        }
    }

    fn step(&mut self, memory: &mut Memory, here: MachineInfo) -> Result<(), Next> {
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
            self.known = Some(Arc::new(read_integers(memory, self.right, size * size)?));
            return Ok(());
        };
        if let Some(row) = &self.row {
            write_integers(memory, self.product + number * size * 8, row)?;
            (self.row, self.done) = (None, self.done + 1);
            return Ok(());
        }
        let left = read_integers(memory, self.left + number * size * 8, size)?;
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
