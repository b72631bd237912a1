//! Consistent hashing, which assigns keys to servers, and Merkle trees, which find the differences between
//! two replicas.
pub mod merkle;
pub mod ring;
pub mod strategies;
