//! Consistency checking: histories of operations, and checkers for consistency models (lecture notes 2.5 and 2.6.1).
//!
//! [`checker::check`] is the entry point: it checks any history against any model. Each checker has its own
//! module, whose header describes the algorithm and cites its source:
//!
//! - [`linearizable`] and [`sequential`] search for one total order that satisfies a sequential specification
//!   ([`spec`]).
//! - [`causal`], [`views`] (causal memory, PRAM), [`sessions`], [`eventual`] and [`release`] check weaker
//!   models on histories of reads and writes.
//! - [`siblings`] checks multi-value stores, whose reads return all concurrent values of a key.
//! - [`transactions`] checks isolation levels from read uncommitted to strict serializability.
//! - `bank` and `eventual::set_full` check the invariants of Jepsen's bank and set tests.
//!
//! [`shrink`] reduces a failing history to a minimal counterexample.

#[cfg(test)]
pub(crate) mod arbitrary;
mod bank;
pub mod budget;
pub mod causal;
pub mod checker;
mod coarse_times;
#[cfg(test)]
mod differential_tests;
pub mod error;
pub mod eventual;
pub mod history;
pub mod linearizable;
pub mod model;
mod reads_from;
pub mod release;
mod rounds;
pub mod sequential;
pub mod sessions;
pub mod shrink;
pub mod siblings;
pub mod spec;
pub mod transactions;
pub mod verdict;
pub mod views;

pub use budget::Budget;
pub use error::Error;
pub use history::History;
pub use model::Model;
pub use spec::{Machine, Spec};
pub use verdict::{Edge, Flaw, Verdict, Witness};
