//! Algorithms that assign keys to servers: consistent hashing and its alternatives (lecture notes, section
//! 2.9).
//!
//! | module | algorithm | source |
//! |---|---|---|
//! | [`hashring`] | hash ring with virtual nodes | Karger et al. 1997; Dynamo 2007 |
//! | [`bounded`] | consistent hashing with bounded loads | Mirrokni, Thorup, Zadimoghaddam 2018 |
//! | [`multiprobe`] | multi-probe consistent hashing | Appleton, O'Reilly 2015 |
//! | [`rendezvous`] | rendezvous (highest random weight) hashing | Thaler, Ravishankar 1998 |
//! | [`maglev`] | Maglev lookup table | Eisenbud et al. 2016 |
//! | [`listed`] | jump consistent hash; hash modulo n | Lamping, Veach 2014; lecture notes |
//! | [`table`] | random lookup table | lecture notes |
//! | [`alphabet`] | range partitioning | lecture notes |
//!
//! Each implements [`Placement`], which adds, removes and reweights servers and assigns batches of keys to
//! them. [`keys`] and [`hash`](mod@hash) hash the keys. [`tokens`] and [`memcached`] compute the positions of
//! virtual nodes, including bit-exact versions of other libraries' rules. [`plan`] computes the data
//! transfers after a ring changes.
pub mod alphabet;
pub mod bounded;
pub mod chord;
pub mod given;
pub mod hash;
pub mod hashring;
pub mod keys;
pub mod listed;
pub mod maglev;
pub mod memcached;
pub mod multiprobe;
pub mod placement;
pub mod plan;
mod points;
pub mod rendezvous;
pub mod scheme;
pub mod servers;
pub mod table;
pub mod tokens;

pub use alphabet::Alphabet;
pub use bounded::BoundedRing;
pub use hash::Hash;
pub use hashring::HashRing;
pub use keys::{Key, Keys};
pub use listed::{Jump, Modulo};
pub use maglev::Maglev;
pub use multiprobe::MultiProbe;
pub use placement::{Placement, Tally};
pub use rendezvous::Rendezvous;
pub use scheme::Scheme;
pub use servers::{Error, Server, Servers};
pub use table::RandomTable;
