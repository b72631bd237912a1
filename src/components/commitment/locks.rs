//! Exclusive no-wait locks on keys. A participant that cannot acquire a lock votes NO instead of waiting.
use std::collections::{BTreeMap, BTreeSet};

use distlab_data::{Deserialize, Serialize};

use super::{Key, Txn};

/// The locks of one participant.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Locks(BTreeMap<Key, Txn>);

impl Locks {
    /// Acquires all of `keys` for `txn` and returns `true`, or acquires none and returns `false` on a
    /// conflict.
    pub fn take(&mut self, txn: Txn, keys: &BTreeSet<Key>) -> bool {
        if keys.iter().any(|key| self.0.get(key).is_some_and(|holder| *holder != txn)) {
            return false;
        }
        self.0.extend(keys.iter().map(|key| (key.clone(), txn)));
        true
    }

    /// Releases each of `keys` that `txn` holds.
    pub fn release(&mut self, txn: Txn, keys: &BTreeSet<Key>) {
        for key in keys {
            if self.0.get(key) == Some(&txn) {
                self.0.remove(key);
            }
        }
    }

    /// Returns the transaction that holds the lock on `key`.
    pub fn holder(&self, key: &Key) -> Option<Txn> {
        self.0.get(key).copied()
    }

    /// Returns the locked keys and their holders, in key order.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&Key, &Txn)> {
        self.0.iter()
    }
}

#[cfg(test)]
mod tests {
    use distlab_sim::NodeId;

    use super::*;

    #[test]
    fn locks_are_acquired_atomically_and_released_only_by_their_holder() {
        let [one, two] = [1, 2].map(|seq| Txn { client: NodeId(0), seq });
        let keys = |text: &str| text.split(' ').map(Key::from).collect::<BTreeSet<_>>();
        let mut locks = Locks::default();
        assert!(locks.take(one, &keys("a b")));
        assert!(locks.take(one, &keys("a")), "a transaction does not conflict with itself");
        assert!(!locks.take(two, &keys("b c")));
        assert_eq!(locks.iter().len(), 2, "a failed attempt acquires no lock");
        locks.release(two, &keys("a b"));
        assert_eq!(locks.iter().len(), 2);
        locks.release(one, &keys("a b"));
        assert!(locks.take(two, &keys("b c")));
    }
}
