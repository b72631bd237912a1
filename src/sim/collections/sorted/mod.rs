//! Sorted maps and sets for node state, implemented as sorted vectors that are split into chunks of bounded
//! length (*runs*) when they grow.
//!
//! They exist to reduce build time: a map is compiled separately for each of about two hundred entry types,
//! and [`BTreeMap`](std::collections::BTreeMap) made up nearly a fifth of the native code.
//!
//! They are compared, hashed, printed and serialized like `BTreeMap` and `BTreeSet`, and have the usual
//! methods, so a protocol may use either. Cloning a [`SortedMap`] copies its entries, whereas clones of a
//! [`SharedMap`] share them.
//!
//! ```
//! use distlab_sim::SortedMap;
//!
//! let mut votes = SortedMap::from([("n2", 1), ("n0", 1)]);
//! *votes.entry("n1").or_default() += 2;
//! assert!(votes.keys().eq(&["n0", "n1", "n2"]));
//! assert_eq!(votes.range("n1"..).next(), Some((&"n1", &2)));
//! ```
mod entry;
mod iter;
mod map;
mod runs;
mod set;
mod shared;
#[cfg(test)]
mod tests;

pub use entry::Entry;
pub use iter::{IntoIter, Iter, IterMut, Keys};
pub use map::{Hint, Position, SortedMap};
pub use set::SortedSet;
pub use shared::SharedMap;
