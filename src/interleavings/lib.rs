//! Model checking of Go programs: tries every interleaving of the goroutines, and reports each possible
//! outcome (output and way of terminating), data race, deadlock and goroutine leak, with a shortest schedule
//! for it.
//!
//! [`explore()`] visits all states with [`distlab_check::explore`]. [`sample()`] tries random schedules if there are
//! too many states. [`simplify()`] removes the preemptions that do not affect the outcome of a schedule.
//!
//! This is a crate of its own so that an edit of the Go interpreter does not rebuild the checkers.

mod findings;
mod graph;
mod model;
#[cfg(test)]
mod reduction_tests;
mod sample;
mod schedule;
mod search;
mod simplify;
#[cfg(test)]
mod tests;
mod walk;

pub use findings::{FindingLists, Findings, Outcome};
pub use sample::{Sampled, Scheduler, sample};
pub use search::{Explored, Failure, explore};
pub use simplify::simplify;
