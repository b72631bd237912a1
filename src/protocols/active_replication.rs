//! Active replication: a client sends each request to all servers and waits for all responses.
//!
//! Sources: the lecture notes, section 2.2, definition 2.2 and figure 2.3; Schneider, *Implementing
//! Fault-Tolerant Services Using the State Machine Approach* (1990).
//!
//! ```text
//!  client --Request--> all servers --Answer--> client                              2n messages, 2 delays
//!  client --Request--> all servers, the first --Forward--> others --Answer-->      3n - 1 messages, 3 delays
//! ```
//! All servers must process requests in the same order, so the first server acts as a sequencer (second
//! line). Without a sequencer (first line), the replicas diverge, as in figure 2.3 of the lecture notes.
//!
//! The servers, clients and invariants are implemented in [`replicas`].
pub use crate::replicas::Node;
