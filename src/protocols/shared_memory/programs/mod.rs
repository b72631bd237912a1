//! Programs that run on every machine and share the memory, as values: a machine carries on with one until it needs
//! something, gives it that, and carries on.
//!
//! A program reads and writes the memory in place. If a page is missing it returns [`Next::Fault`] and is called again when
//! the page is there, so it must have remembered what it has done.
mod foreign;
mod jacobi;
mod matmul;
mod quicksort;
mod sum;
mod tsp;

pub use distlab_components::foreign::{Here, Next};
use distlab_data::{Deserialize, Serialize};
use distlab_sim::Time;
pub use foreign::{Change as ToldChange, Foreign};
pub use jacobi::Jacobi;
pub use matmul::Matmul;
pub use quicksort::Quicksort;
pub use sum::Sum;
pub use tsp::Tsp;

use super::memory::Memory;

/// A program.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Program {
    /// Lets a grid settle.
    Jacobi(Jacobi),
    /// Multiplies matrices.
    Matmul(Matmul),
    /// Finds the shortest way through cities.
    Tsp(Tsp),
    /// Sorts numbers.
    Quicksort(Quicksort),
    /// Adds up numbers.
    Sum(Sum),
    /// One that was written elsewhere.
    Foreign(Foreign),
}

impl Program {
    /// Carries on until something is needed.
    pub fn run(&mut self, memory: &mut Memory, here: Here) -> Next {
        match self {
            Self::Jacobi(it) => it.run(memory, here),
            Self::Matmul(it) => it.run(memory, here),
            Self::Tsp(it) => it.run(memory, here),
            Self::Quicksort(it) => it.run(memory, here),
            Self::Sum(it) => it.run(memory, here),
            Self::Foreign(it) => it.run(memory, here),
        }
    }

    /// Whether it was written elsewhere.
    pub fn is_foreign(&self) -> bool {
        matches!(self, Self::Foreign(_))
    }
}

/// So many parts of some work, of which all together take so long.
fn part_of(work: Time, parts: u64, all: u64) -> Time {
    let time = u128::from(work) * u128::from(parts) / u128::from(all.max(1));
    Time::try_from(time).unwrap_or(Time::MAX)
}

/// What is needed to read or write some bytes.
fn fault(at: u64, len: usize, write: bool) -> Next {
    Next::Fault { at, len: len as u64, write }
}

/// Reads whole numbers; `Err`: what is needed first.
fn numbers(memory: &mut Memory, at: u64, count: u64) -> Result<Vec<i64>, Next> {
    let mut bytes = vec![0; count as usize * 8];
    memory.read(at, &mut bytes).map_err(|_| fault(at, bytes.len(), false))?;
    Ok(bytes.as_chunks::<8>().0.iter().map(|it| i64::from_le_bytes(*it)).collect())
}

/// Writes whole numbers; `Err`: what is needed first.
fn put(memory: &mut Memory, at: u64, numbers: &[i64]) -> Result<(), Next> {
    let bytes: Vec<u8> = numbers.iter().flat_map(|it| it.to_le_bytes()).collect();
    memory.write(at, &bytes).map_err(|_| fault(at, bytes.len(), true))
}
