//! The kinds of operations (Jepsen's `:f`) and their names.
use std::fmt;
use std::sync::Arc;

use distlab_data::{Deserialize, Serialize};
use indexmap::IndexSet;
use rustc_hash::FxBuildHasher;

/// The kind of an operation, as an index into a [`Kinds`] table. The built-in kinds have the same index in
/// every table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Kind(pub u16);

/// The names of the built-in kinds in index order, each with its synonyms.
const BUILT_IN: [(&str, &[&str]); 25] = [
    ("read", &["r", "R", "get"]),
    ("write", &["w", "W", "put", "set"]),
    ("cas", &["CAS", "compare_and_set", "compare-and-set"]),
    ("append", &[]),
    ("delete", &[]),
    ("add", &[]),
    ("remove", &[]),
    ("contains", &[]),
    ("increment", &["inc"]),
    ("decrement", &["dec"]),
    ("enqueue", &["enq"]),
    ("dequeue", &["deq"]),
    ("push", &[]),
    ("pop", &[]),
    ("acquire", &["lock", "L", "acq"]),
    ("release", &["unlock", "U", "rel"]),
    ("transfer", &[]),
    ("deposit", &[]),
    ("withdraw", &[]),
    ("txn", &["T", "transaction"]),
    ("scan", &[]),
    ("swap", &["rmw", "read_modify_write"]),
    ("holder", &[]),
    ("peek", &[]),
    ("broadcast", &[]),
];

macro_rules! kinds {
    ($($(#[$doc:meta])* $name:ident = $number:literal),* $(,)?) => {
        impl Kind {
            $($(#[$doc])* pub const $name: Self = Self($number);)*
        }
    };
}

kinds! {
    /// Reads a value.
    READ = 0,
    /// Overwrites a value.
    WRITE = 1,
    /// Compare-and-set: overwrites a value if it equals the expected one.
    CAS = 2,
    /// Appends an element to a list or a string.
    APPEND = 3,
    /// Sets a key to null.
    DELETE = 4,
    /// Adds an element to a set, or a number to a counter.
    ADD = 5,
    /// Removes an element from a set.
    REMOVE = 6,
    /// Tests whether a set contains an element.
    CONTAINS = 7,
    /// Increments a counter, by one if there is no argument.
    INCREMENT = 8,
    /// Decrements a counter, by one if there is no argument.
    DECREMENT = 9,
    /// Adds an element to the back of a queue.
    ENQUEUE = 10,
    /// Removes and returns the front element of a queue, or null if the queue is empty.
    DEQUEUE = 11,
    /// Pushes an element onto a stack.
    PUSH = 12,
    /// Removes and returns the top element of a stack, or null if the stack is empty.
    POP = 13,
    /// Acquires a lock.
    ACQUIRE = 14,
    /// Releases a lock.
    RELEASE = 15,
    /// Moves an amount between accounts.
    TRANSFER = 16,
    /// Deposits an amount into an account.
    DEPOSIT = 17,
    /// Withdraws an amount from an account.
    WITHDRAW = 18,
    /// A transaction, which consists of several accesses.
    TXN = 19,
    /// Reads a range of keys in key order.
    SCAN = 20,
    /// Overwrites a value and returns the old one.
    SWAP = 21,
    /// Returns the holder of a lock.
    HOLDER = 22,
    /// Returns the front element of a queue without removing it, or null if the queue is empty.
    PEEK = 23,
    /// Adds a message to the set that all nodes must deliver, as in Maelstrom's broadcast workload.
    BROADCAST = 24,
}

/// The table of kind names: the built-in kinds, followed by user-defined ones.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Kinds {
    names: IndexSet<Arc<str>, FxBuildHasher>,
}

impl Default for Kinds {
    fn default() -> Self {
        Self { names: BUILT_IN.iter().map(|(name, _)| Arc::from(*name)).collect() }
    }
}

impl Kinds {
    /// The maximum number of kinds.
    pub const MAX_LEN: usize = 1 << 16;

    /// Returns the kind with this name or synonym (`get` is `read`), adding it if it is new.
    pub fn intern(&mut self, name: &str) -> Kind {
        let known = Kind::named(name).map(|kind| kind.0.into());
        let index = known.or_else(|| self.names.get_index_of(name)).unwrap_or_else(|| {
            self.names.insert(name.into());
            self.names.len() - 1
        });
        Kind(index as u16)
    }

    /// Returns the kind with exactly this name, adding it if it is new. Use this for objects that distinguish
    /// synonyms such as `get` and `read`.
    pub fn intern_exactly(&mut self, name: &str) -> Kind {
        Kind(self.names.insert_full(name.into()).0 as u16)
    }

    /// Returns the name of a kind.
    pub fn name(&self, kind: Kind) -> &Arc<str> {
        &self.names[kind.0 as usize]
    }

    /// Returns all names in index order.
    pub fn names(&self) -> impl ExactSizeIterator<Item = &Arc<str>> {
        self.names.iter()
    }
}

impl Kind {
    /// Returns the built-in kind that has this name or synonym.
    pub fn named(name: &str) -> Option<Self> {
        let index = BUILT_IN.iter().position(|(known, others)| *known == name || others.contains(&name));
        index.map(|index| Self(index as u16))
    }

    /// Returns `true` if this is a built-in kind.
    pub fn is_known(self) -> bool {
        (self.0 as usize) < BUILT_IN.len()
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match BUILT_IN.get(self.0 as usize) {
            Some((name, _)) => f.write_str(name),
            None => write!(f, "kind {}", self.0),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn synonyms_share_a_kind_and_new_names_get_a_new_one() {
        let mut kinds = Kinds::default();
        assert_eq!(kinds.intern("get"), Kind::READ);
        assert_eq!(kinds.intern("W"), Kind::WRITE);
        assert_eq!(kinds.intern("swap"), Kind::SWAP);
        assert_ne!(kinds.intern_exactly("get"), Kind::READ);
        assert_eq!(kinds.intern_exactly("read"), Kind::READ);
        let own = kinds.intern("frobnicate");
        assert!(!own.is_known());
        assert_eq!(kinds.intern("frobnicate"), own);
        assert_eq!(&**kinds.name(own), "frobnicate");
    }
}
