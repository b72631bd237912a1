//! Merkle trees for anti-entropy: two replicas find the keys on which they differ without sending all their
//! data (lecture notes, section 2.12, definition 12.5; Merkle 1987; Dynamo 2007, section 4.7).
//!
//! A [`Tree`] is a perfect binary tree over a key space with a fixed partition into `L = 2^depth` leaves. The
//! same key-value pairs therefore give the same tree in any insertion order, and two replicas can compare
//! their trees node by node. A leaf is a bucket of pairs, and its hash is computed from the hashes of those
//! pairs. Invariants:
//!
//! 1. A pair is stored in the leaf that [`Shape::leaf_of`] returns, and the pairs of a leaf are sorted by
//!    key.
//! 2. After every public call, each node's hash equals the [`Scheme`]'s hash of its children or pairs.
//! 3. A comparison sends 1 + 2 x (number of differing inner nodes) hashes, which is 1 + 2 log2 L for one
//!    difference.
//!
//! | module | contents |
//! |---|---|
//! | [`key`] | unambiguous byte encoding of keys and values |
//! | [`scheme`] | hash functions, and the encoding of pairs and nodes |
//! | [`shape`] | the mapping of keys to leaves |
//! | [`tree`] | the tree, with O(log n) updates |
//! | [`build`] | bulk insertion |
//! | [`compare`] | top-down comparison of two trees, with its message costs |
//! | [`proof`] | inclusion proofs, which are verified against the root hash alone |
pub mod build;
pub mod compare;
mod error;
pub mod key;
pub mod proof;
pub mod scheme;
pub mod shape;
pub mod tree;

pub use build::{Builder, Pairs};
pub use compare::{Content, Diff, Message};
pub use error::Error;
pub use key::{Form, Key, Value};
pub use proof::Proof;
pub use scheme::{Encoding, Hash, Scheme};
pub use shape::{Order, Shape};
pub use tree::Tree;
