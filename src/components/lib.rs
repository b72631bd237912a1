//! Data structures and state machines that protocols share: stores, locks, clocks, versions and file contents.
//!
//! They send no messages and set no timers, so they can be used and tested without a simulator.
pub mod answered;
pub mod arrivals;
pub mod clocks;
pub mod commitment;
pub mod configuration;
pub mod content;
pub mod foreign;
pub mod graph;
pub mod json;
pub mod locks;
pub mod membership;
pub mod program;
pub mod replacement;
pub mod retransmission;
pub mod schedules;
pub mod serial;
pub mod staleness;
pub mod store;
pub mod versions;
pub mod volumes;
