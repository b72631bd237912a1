//! Safety properties of consensus protocols, for implementations that only report their state.
//!
//! A checker gets the report of one node after each of its steps. It remembers what the node forgets in a crash, and
//! examines only what has changed. A node may report state that is not durable yet, so the facts that a crash can have
//! undone are dropped when a node restarts after it has lost writes.
mod paxos;
mod raft;

pub use paxos::{PaxosChecker, PaxosReport};
pub use raft::{RaftChecker, RaftEntry, RaftReport};
