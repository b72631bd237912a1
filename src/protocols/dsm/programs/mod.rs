//! Programs that run on every machine of a shared memory. Each is a state machine, so that a running program
//! can be cloned and saved.
//!
//! A program accesses the memory directly, and yields a [`Next`] when it needs a page, a lock, a barrier or
//! time. After a [`Next::Fault`] it is called again once the page has arrived, so it must store its progress
//! in its own state.
mod foreign;
mod jacobi;
mod matmul;
mod quicksort;
mod sum;
mod tsp;

pub use distlab_components::foreign::{MachineInfo, Next};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;
pub use foreign::{Change as RemoteChange, Foreign};
pub use jacobi::Jacobi;
pub use matmul::Matmul;
pub use quicksort::Quicksort;
pub use sum::Sum;
pub use tsp::Tsp;

use super::memory::Memory;

/// A program with its execution state.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Program {
    /// Jacobi iteration on a grid.
    Jacobi(Jacobi),
    /// Matrix multiplication.
    Matmul(Matmul),
    /// Branch and bound for the traveling salesman problem.
    Tsp(Tsp),
    /// Parallel quicksort.
    Quicksort(Quicksort),
    /// The sum of an array.
    Sum(Sum),
    /// An external program, for example one written in Python.
    Foreign(Foreign),
}

impl Program {
    /// Runs the program until it yields.
    pub fn run(&mut self, memory: &mut Memory, here: MachineInfo) -> Next {
        match self {
            Self::Jacobi(it) => it.run(memory, here),
            Self::Matmul(it) => it.run(memory, here),
            Self::Tsp(it) => it.run(memory, here),
            Self::Quicksort(it) => it.run(memory, here),
            Self::Sum(it) => it.run(memory, here),
            Self::Foreign(it) => it.run(memory, here),
        }
    }

    /// Returns `true` for an external program.
    pub fn is_foreign(&self) -> bool {
        matches!(self, Self::Foreign(_))
    }
}

/// Returns the fraction `parts / all` of the time `work`.
fn part_of(work: Time, parts: u64, all: u64) -> Time {
    let time = u128::from(work) * u128::from(parts) / u128::from(all.max(1));
    Time::try_from(time).unwrap_or(Time::MAX)
}

/// Returns the page fault for an access to a byte range.
fn fault(at: u64, len: usize, write: bool) -> Next {
    Next::Fault { at, len: len as u64, write }
}

/// Reads `count` 64-bit integers. The error is the page fault to yield.
fn read_integers(memory: &mut Memory, at: u64, count: u64) -> Result<Vec<i64>, Next> {
    let mut bytes = vec![0; count as usize * 8];
    memory.read(at, &mut bytes).map_err(|_| fault(at, bytes.len(), false))?;
    Ok(bytes.as_chunks::<8>().0.iter().map(|it| i64::from_le_bytes(*it)).collect())
}

/// Writes 64-bit integers. The error is the page fault to yield.
fn write_integers(memory: &mut Memory, at: u64, numbers: &[i64]) -> Result<(), Next> {
    let bytes: Vec<u8> = numbers.iter().flat_map(|it| it.to_le_bytes()).collect();
    memory.write(at, &bytes).map_err(|_| fault(at, bytes.len(), true))
}
