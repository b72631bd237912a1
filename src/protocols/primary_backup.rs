//! Primary-backup replication: the primary orders requests and forwards them to the backups. If the primary
//! fails, a backup takes over.
//!
//! Sources: the lecture notes, section 2.2, definitions 2.2 to 2.5 and figures 2.4 to 2.7; Alsberg and Day,
//! *A Principle for Resilient Sharing of Distributed Resources* (1976); Lin et al., *PacificA* (2008), for
//! failover.
//!
//! ```text
//!  client      --Request-->  primary  --Forward-->  backups         n servers: 2n messages, 4 delays
//!              <--Answer---           <----Ack----                  the commit point is the answer (definition 2.4)
//! ```
//!
//! # Failover
//! Times are message delays after the configuration service detects the failure. If a backup fails, the
//! primary receives a configuration without it after one delay. If the primary fails:
//!
//! | delays | step |
//! |---|---|
//! | 0 | `Seal`: the service fences the backups with the next epoch |
//! | 1 | they stop accepting updates and report their log lengths (`Sealed`) |
//! | 2 | `Config`: the backup with the longest log becomes primary |
//! | 3 | it brings the others up to date and sends `Ready` |
//! | 4 | the service notifies the clients |
//! | 5 | clients retransmit pending requests |
//!
//! The servers, clients and invariants are implemented in [`replicas`].
pub use crate::replicas::Node;
