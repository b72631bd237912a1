//! Live clusters: the nodes of a protocol as processes, on TCP and synced files.
//!
//! The [`owner`] is the user's process. Its world runs the clients, the workloads and the fault plans, and is the
//! authority on which nodes are up. Each [`node`] is a process that runs one state machine and talks to the other
//! nodes directly.
//!
//! The owner does not forward faults one by one. After each change it sends every node a new version of its
//! complete conditions, so a node that restarts or reconnects needs no replay.
mod control;
mod frame;
pub mod node;
pub mod owner;

pub use control::{Failure, Measurements, Query};
