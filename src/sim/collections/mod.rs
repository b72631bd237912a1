//! Collections that are cheap to compile, clone and hash, for the state of nodes and worlds.
mod by_key;
pub(crate) mod chunked;
pub(crate) mod hashed;
pub(crate) mod headroom;
pub(crate) mod log;
pub(crate) mod pair_set;
pub(crate) mod slab;
pub mod sorted;
