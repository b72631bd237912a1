//! Checkers that analyze one simulation run, or search all possible runs. No checker depends on a specific
//! protocol.
//!
//! - [`consistency`] checks a history against a consistency model.
//! - [`causality`] computes the happened-before relation of a trace.
//! - [`deliveries`] checks the reliability and order of a broadcast.
//! - [`races`] finds data races in shared memory, and [`stale_chunks`] stale reads in a file system.
//! - [`explore`] is the model checker.
//! - [`plans`] runs fault plans, and shrinks those that fail. An [`adversary`] chooses faults during a run.
//! - [`consensus`] checks the safety of Raft and Paxos from the states that their nodes report.
pub mod adversary;
pub mod causality;
pub mod consensus;
pub mod consistency;
pub mod deliveries;
pub mod explore;
pub mod plans;
pub mod races;
pub mod scc;
pub mod stale_chunks;
