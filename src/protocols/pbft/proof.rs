//! Signatures, as far as a simulation needs them: what somebody has said can be proven to others, and nothing else can.
//!
//! Who hears something from a node, from that node itself, can make the proof that it has said so. So a node that lies has signed
//! its lie; but who changes a proof, or what it is about, has nothing in hand. (A hash of 64 bits does that, since nobody here
//! computes one in order to deceive.)
use std::hash::Hash;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Fingerprint, NodeId};

use super::config::Config;
use super::message::ViewChange;

/// That somebody has said something.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Proof(u64);

impl Proof {
    /// That `by` has said `what`: to be made only by who has heard it.
    pub fn that(by: NodeId, what: &impl Hash) -> Self {
        Self(Fingerprint::of(&(by, what)))
    }
}

/// What replicas prove to each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Said<'a> {
    /// In a view, the request with this proof has this number.
    Prepare(u32, u64, Proof),
    /// And enough others have said so.
    Commit(u32, u64, Proof),
    /// After so many requests the state has this hash.
    Checkpoint(u64, u64),
    /// It wants another view, and has this.
    Change(&'a ViewChange),
}

/// Proofs of several replicas for one thing.
pub type Proofs = Vec<(NodeId, Proof)>;

/// The proofs that these have said something, for who has heard them all.
pub fn prove(said: Said<'_>, by: impl IntoIterator<Item = NodeId>) -> Proofs {
    by.into_iter().map(|node| (node, Proof::that(node, &said))).collect()
}

impl Config {
    /// Whether enough different replicas have said something.
    pub(super) fn is_proven(&self, said: Said<'_>, proofs: &Proofs) -> bool {
        let mut voters: Vec<NodeId> = proofs
            .iter()
            .filter(|(node, proof)| self.replicas.contains(node) && *proof == Proof::that(*node, &said))
            .map(|(node, _)| *node)
            .collect();
        voters.sort_unstable();
        voters.dedup();
        voters.len() >= self.quorum as usize
    }
}
