//! An enum of all placement algorithms, so that any of them can be stored, cloned, compared and serialized.
use distlab_data::{Deserialize, Serialize};

use super::alphabet::Alphabet;
use super::bounded::BoundedRing;
use super::hashring::HashRing;
use super::listed::{Jump, Modulo};
use super::maglev::Maglev;
use super::multiprobe::MultiProbe;
use super::placement::Placement;
use super::rendezvous::Rendezvous;
use super::table::RandomTable;

/// Any one of the placement algorithms.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Scheme {
    /// Consistent hashing with virtual nodes.
    Ring(HashRing),
    /// Consistent hashing with bounded loads.
    Bounded(BoundedRing),
    /// The hash modulo the number of servers.
    Modulo(Modulo),
    /// Jump consistent hash.
    Jump(Jump),
    /// Rendezvous hashing.
    Rendezvous(Rendezvous),
    /// Maglev hashing.
    Maglev(Maglev),
    /// Multi-probe consistent hashing.
    MultiProbe(MultiProbe),
    /// A random table of shards.
    RandomTable(RandomTable),
    /// Range partitioning.
    Alphabet(Alphabet),
}

impl Scheme {
    /// Returns the algorithm as a [`Placement`].
    pub fn placement(&self) -> &(dyn Placement + Send + Sync) {
        match self {
            Self::Ring(it) => it,
            Self::Bounded(it) => it,
            Self::Modulo(it) => it,
            Self::Jump(it) => it,
            Self::Rendezvous(it) => it,
            Self::Maglev(it) => it,
            Self::MultiProbe(it) => it,
            Self::RandomTable(it) => it,
            Self::Alphabet(it) => it,
        }
    }

    /// Returns the algorithm as a mutable [`Placement`].
    pub fn placement_mut(&mut self) -> &mut dyn Placement {
        match self {
            Self::Ring(it) => it,
            Self::Bounded(it) => it,
            Self::Modulo(it) => it,
            Self::Jump(it) => it,
            Self::Rendezvous(it) => it,
            Self::Maglev(it) => it,
            Self::MultiProbe(it) => it,
            Self::RandomTable(it) => it,
            Self::Alphabet(it) => it,
        }
    }

    /// Returns the underlying hash ring, if the algorithm has one.
    pub fn ring(&self) -> Option<&HashRing> {
        match self {
            Self::Ring(it) => Some(it),
            Self::Bounded(it) => Some(it.ring()),
            _ => None,
        }
    }
}
