//! Errors of Merkle trees.
use distlab_sim::Invalid;
use thiserror::Error;

use super::key::Key;

/// An error from building, updating or comparing Merkle trees.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum Error {
    /// A parameter is invalid.
    #[error(transparent)]
    Invalid(#[from] Invalid),
    /// The key is not in the tree.
    #[error("the key is not in the tree")]
    Missing,
    /// The key's ring position is outside the range that the tree covers.
    #[error("the key is at position {position}, outside of the tree's range from {first} to {last}")]
    Outside {
        /// The rejected key.
        key: Key,
        /// The key's position on the ring.
        position: u128,
        /// The first position of the range.
        first: u128,
        /// The last position of the range, inclusive.
        last: u128,
    },
    /// Two trees cannot be compared, because their corresponding nodes cover different keys or use different
    /// hashes.
    #[error("trees of different {what}: {ours} and {theirs}")]
    Mismatch {
        /// The property that differs, such as `"ranges"` or `"hashes"`.
        what: &'static str,
        /// The value of that property in this tree.
        ours: String,
        /// The value of that property in the other tree.
        theirs: String,
    },
}
