//! Active replication: a client sends each request to all servers and waits for all responses.
//!
//! Notes, section 2.2, definition 2.2 and figure 2.3; Schneider, *Implementing Fault-Tolerant Services Using the State Machine
//! Approach* (1990).
//!
//! ```text
//!  client --Request--> all servers --Answer--> client                              2n messages, 2 delays
//!  client --Request--> all servers, the first --Forward--> others --Answer-->      3n - 1 messages, 3 delays
//! ```
//! All servers must process requests in the same order, so the first server acts as a sequencer. Without it
//! the replicas diverge, as in the notes' figure 2.3.
//!
//! The servers, clients and invariants are implemented in [`replicas`].
pub use crate::replicas::Node;
