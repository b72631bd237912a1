//! A wrapper that caches the hash of an immutable value.
use std::hash::{Hash, Hasher};
use std::ops::Deref;

use distlab_data::{Deserialize, Serialize};
use serde::{Deserializer, Serializer};

use crate::Fingerprint;

/// An immutable value with its cached [`Fingerprint`]. Every input of a node is hashed, so this saves time
/// for large values that are passed from node to node. It serializes as the bare value.
///
/// ```
/// use distlab_sim::Hashed;
/// let words = Hashed::from(vec!["to", "and", "fro"]);
/// assert_eq!(words.len(), 3);
/// ```
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Hashed<T>(T, u64);

impl<T: Hash> From<T> for Hashed<T> {
    fn from(value: T) -> Self {
        let hash = Fingerprint::of(&value);
        Self(value, hash)
    }
}

impl<T> Deref for Hashed<T> {
    type Target = T;
    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T> Hash for Hashed<T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.1);
    }
}

impl<T: Serialize> Serialize for Hashed<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.serialize(serializer)
    }
}

impl<'de, T: Deserialize<'de> + Hash> Deserialize<'de> for Hashed<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        T::deserialize(deserializer).map(Self::from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn serializes_as_the_value_and_keeps_its_hash() {
        let [one, other] = ["one", "other"].map(|it| Hashed::from(it.to_owned()));
        let again: Hashed<String> = distlab_data::read(&distlab_data::write("one").unwrap()).unwrap();
        assert_eq!(distlab_data::write(&one), distlab_data::write("one"));
        assert_eq!((&again, Fingerprint::of(&again)), (&one, Fingerprint::of(&one)));
        assert!(one < other && Fingerprint::of(&one) != Fingerprint::of(&other));
    }
}
