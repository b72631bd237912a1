//! Maelstrom's protocol (version 0.2.4), with its workloads, services, faults and checkers.
//!
//! This crate performs no I/O and reads no clock. `distlab-live` connects it to real processes.
pub mod check;
pub mod clients;
pub mod faults;
pub mod history;
mod options;
mod record;
pub mod services;
pub mod wire;

pub use options::{Options, Topology, Workload};
pub use record::Record;
