//! A lock manager with shared and exclusive locks, wait queues, upgrades, and deadlock prevention and
//! detection.
//!
//! Sources: Gray and Reuter, *Transaction Processing* (1993); Rosenkrantz, Stearns and Lewis, *System Level
//! Concurrency Control* (1978), for wound-wait and wait-die. Section 2.6.1 of the lecture notes covers only
//! the optimistic alternative.
//!
//! - [`LockTable`] holds the locks of one server. Requests are granted in queue order, so none starves. An
//!   upgrade from shared to exclusive goes ahead of all requests that are not upgrades.
//! - [`WaitGraph`] is the wait-for graph that a deadlock detector collects from all servers. It selects the
//!   victims.
//!
//! The owner of a lock is a transaction. Owners are ordered by age: the smaller owner is the older one.
mod table;
mod waits;

pub use table::{Changes, LockTable, Mode, Prevention, Recent};
pub use waits::{Victim, WaitGraph};
