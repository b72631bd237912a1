//! A configuration service: who belongs to a replicated service, and who leads it.
//!
//! Notes, section 2.2, definitions 2.5 and 2.6; van Renesse and Schneider, *Chain Replication* (2004), section 3, where it is
//! called the master; Lin et al., *PacificA* (2008), for a service that only keeps configurations.
//!
//! It is a node of its own, and a part of whatever protocol needs it ([`Cx::lift`](distlab_sim::Cx::lift)): replicas of any
//! kind, or the masters of a file system. Its state is a value, [`distlab_components::configuration`].
//!
//! # What it promises
//! 1. An epoch has one configuration, and whoever asks for one by test-and-set gets it alone.
//! 2. Who serves in a configuration has everything that was acknowledged in earlier ones, if members keep their part.
//! 3. A suspicion that would leave nobody is not acted on.
//!
//! They hold because:
//! - a configuration is on disk before anybody hears of it                        (1: the order of effects)
//! - nobody is added to those who serve but by a member's word that it has all    (2: `on_complete`)
//! - a leader is chosen among members that are bound to the new epoch             (2: `next`)
//! - when all were down, only who served last and kept its disk may go on         (2: `returned`)
//!
//! # A change
//! ```text
//!                a member is lost, and others must say how far they are
//!  decided ------------------------------------------------------------> bound [begin]: Seal, Sealed
//!   ^ |  ^                                                                 |
//!   | |  '------------------all have answered [decide]: Config, Ready------'
//!   | |
//!   '-'--any other loss, a node that wants to join, one that has everything [decide]: Config, Ready
//! ```
//! Members answer every `Seal` and `Config`; until they do they are asked again.
//!
//! One node keeps what was decided on its disk. Where there are several, Raft does (`keeper.rs`), and its leader speaks.
//!
//! # Deviations
//! - The notes' service waits for a backup to ask; here it also acts by itself, as soon as its detector says so.
//! - `test_and_set` takes an epoch, and answers one who asks again as before. The notes' flag is there, too: `Arbiter::Flag`.
mod config;
mod disk;
mod keeper;
mod message;
mod service;

pub use config::{Arbiter, Config, Mutant, Scheme};
pub use disk::{Disk, Write};
pub use keeper::Keeper;
pub use message::{Call, Msg, Reply, Timer, Told};
pub use service::Service;
pub use service::Service as Node;
