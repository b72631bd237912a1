//! Chain replication: writes enter at the head and pass along the chain, and the tail responds.
//!
//! Sources: the lecture notes, section 2.2, definition 2.6 and figure 2.8; van Renesse and Schneider, *Chain
//! Replication for Supporting High Throughput and Availability* (2004); Terrace and Freedman, *Object Storage
//! on CRAQ* (2009), for reads at any server.
//!
//! ```text
//!  client --Request--> head --Forward--> ... --Forward--> tail --Answer--> client     n + 1 messages, n + 1 delays
//!                      Sent <---Ack----- Sent <---Ack----                             n - 1 messages behind
//! ```
//! A server's Sent list holds the updates that it has forwarded and that are not yet acknowledged.
//!
//! # Failover
//! The steps after the failure of each kind of server, in message delays after the configuration service
//! detects it:
//!
//! | | head | tail | middle |
//! |---|---|---|---|
//! | 0 | `Config` | `Config` | `Seal` to the successor |
//! | 1 | the new head notifies the clients | the new tail responds to its Sent list | it reports its log length (`Sealed`) |
//! | 2 | clients retransmit pending requests | | `Config` |
//! | 3 | | | the predecessor sends the missing updates |
//!
//! The servers, clients and invariants are implemented in [`replicas`].
pub use crate::replicas::Node;
