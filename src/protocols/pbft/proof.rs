//! Simulated digital signatures.
//!
//! A signature is a 64-bit hash of the signer and the statement. A replica computes one only for a message
//! that it has received directly from the signer. So a Byzantine node's false messages carry valid
//! signatures, but tampering with a relayed signature or statement invalidates it. A non-cryptographic hash
//! is enough, because no simulated node computes a hash in order to forge one.
use std::hash::Hash;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::{Fingerprint, NodeId};

use super::config::Config;
use super::message::ViewChange;

/// A simulated signature of one node on one statement.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Proof(u64);

impl Proof {
    /// Returns the signature of `by` on `what`. Only `by`, or a node that has received `what` directly from
    /// `by`, may call this.
    pub fn that(by: NodeId, what: &impl Hash) -> Self {
        Self(Fingerprint::of(&(by, what)))
    }
}

/// A statement that a replica signs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Statement<'a> {
    /// A prepare vote, as view, sequence number and request digest.
    Prepare(u32, u64, Proof),
    /// A commit vote, as view, sequence number and request digest.
    Commit(u32, u64, Proof),
    /// A checkpoint, as sequence number and state hash.
    Checkpoint(u64, u64),
    /// A view-change message.
    Change(&'a ViewChange),
}

/// The signatures of several replicas on one statement.
pub type Proofs = Vec<(NodeId, Proof)>;

/// Returns the signatures of the replicas `by` on a statement that the caller has received from each of them.
pub fn prove(statement: Statement<'_>, by: impl IntoIterator<Item = NodeId>) -> Proofs {
    by.into_iter().map(|node| (node, Proof::that(node, &statement))).collect()
}

impl Config {
    /// Returns `true` if `proofs` has valid signatures on a statement from a quorum of distinct replicas.
    pub(super) fn is_proven(&self, statement: Statement<'_>, proofs: &Proofs) -> bool {
        let mut voters: Vec<NodeId> = proofs
            .iter()
            .filter(|(node, proof)| self.replicas.contains(node) && *proof == Proof::that(*node, &statement))
            .map(|(node, _)| *node)
            .collect();
        voters.sort_unstable();
        voters.dedup();
        voters.len() >= self.quorum as usize
    }
}
