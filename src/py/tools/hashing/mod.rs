//! Python bindings for key placement and Merkle trees.
pub mod assignment;
mod keys;
pub mod merkle;
mod pickles;
pub mod ring;
pub mod strategies;
