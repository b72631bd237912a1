//! Every order in which goroutines can make their steps, and what comes of each: all that a program can print, all ways in
//! which it can end, its races, deadlocks and leaks, and the shortest way to each of them.
//!
//! [`explore()`] visits all states with [`crate::explore`], [`sample`] tries some orders by lot where there are too many,
//! and [`simplify`] leaves of an order what matters: where one goroutine has to stop for another one.

mod findings;
mod model;
mod order;
mod sample;
#[cfg(test)]
mod tests;
mod way;

pub use findings::{Findings, Outcome, Shown};
pub use model::{Explored, Failure, explore};
pub use order::simplify;
pub use sample::{Lots, Sampled, sample};
