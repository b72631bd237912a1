//! Maps and sets in the order of their keys, for the state of nodes: sorted lists, cut into runs when they grow long.
//!
//! They compare, hash, print and are saved as [`BTreeMap`](std::collections::BTreeMap) and
//! [`BTreeSet`](std::collections::BTreeSet) do, and offer their usual methods, so either may stand in a protocol. The protocols
//! here have hundreds of kinds of entries, and a map is compiled anew for each: this one into a fraction of the code. Most of
//! them have a handful of entries, which are copied and hashed in one sweep.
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
#[cfg(test)]
mod tests;

pub use entry::Entry;
pub use iter::{IntoIter, Iter, IterMut, Keys};
pub use map::{Hint, Position, SortedMap};
pub use set::SortedSet;
