//! Bit sets of slots, which record the pending operations that have been linearized.
use std::hash::Hash;

use smallvec::SmallVec;

/// A set of small integers.
pub trait Mask: Clone + Default + Eq + Hash {
    /// The capacity, or `usize::MAX` if there is no limit.
    const LIMIT: usize;
    /// Returns `true` if the set contains `slot`.
    fn contains(&self, slot: u32) -> bool;
    /// Adds `slot` to the set.
    fn insert(&mut self, slot: u32);
    /// Removes `slot` from the set.
    fn remove(&mut self, slot: u32);
    /// Appends to `slots` the members of `self` that are not in `other`, in ascending order.
    fn difference(&self, other: &Self, slots: &mut Vec<u32>);
    /// Returns the intersection with `other`.
    fn intersection(&self, other: &Self) -> Self;
    /// Returns `true` if `self` is a subset of `other`.
    fn is_subset(&self, other: &Self) -> bool;
}

macro_rules! word {
    ($word:ty) => {
        impl Mask for $word {
            const LIMIT: usize = <$word>::BITS as usize;
            #[inline]
            fn contains(&self, slot: u32) -> bool {
                self >> slot & 1 == 1
            }
            #[inline]
            fn insert(&mut self, slot: u32) {
                *self |= 1 << slot;
            }
            #[inline]
            fn remove(&mut self, slot: u32) {
                *self &= !(1 << slot);
            }
            #[inline]
            fn difference(&self, other: &Self, slots: &mut Vec<u32>) {
                let mut rest = self & !other;
                while rest != 0 {
                    slots.push(rest.trailing_zeros());
                    rest &= rest - 1;
                }
            }
            #[inline]
            fn intersection(&self, other: &Self) -> Self {
                self & other
            }
            #[inline]
            fn is_subset(&self, other: &Self) -> bool {
                self & !other == 0
            }
        }
    };
}

word!(u64);
word!(u128);

/// A bit set of unlimited size. Trailing zero words are removed, so that equal sets have the same
/// representation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Wide(SmallVec<[u64; 4]>);

impl Wide {
    fn trim(&mut self) {
        while self.0.last() == Some(&0) {
            self.0.pop();
        }
    }
}

impl Mask for Wide {
    const LIMIT: usize = usize::MAX;
    fn contains(&self, slot: u32) -> bool {
        self.0.get(slot as usize / 64).is_some_and(|word| word.contains(slot % 64))
    }
    fn insert(&mut self, slot: u32) {
        let index = slot as usize / 64;
        if index >= self.0.len() {
            self.0.resize(index + 1, 0);
        }
        self.0[index].insert(slot % 64);
    }
    fn remove(&mut self, slot: u32) {
        if let Some(word) = self.0.get_mut(slot as usize / 64) {
            word.remove(slot % 64);
        }
        self.trim();
    }
    fn difference(&self, other: &Self, slots: &mut Vec<u32>) {
        for (index, word) in self.0.iter().enumerate() {
            let start = slots.len();
            word.difference(other.0.get(index).unwrap_or(&0), slots);
            slots[start..].iter_mut().for_each(|slot| *slot += 64 * index as u32);
        }
    }
    fn intersection(&self, other: &Self) -> Self {
        let mut intersection = Self(self.0.iter().zip(&other.0).map(|(one, other)| one & other).collect());
        intersection.trim();
        intersection
    }
    fn is_subset(&self, other: &Self) -> bool {
        let word = |index| other.0.get(index).unwrap_or(&0);
        self.0.iter().enumerate().all(|(index, it)| it.is_subset(word(index)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check<M: Mask>(slots: &[u32]) {
        let mut mask = M::default();
        slots.iter().for_each(|slot| mask.insert(*slot));
        let mut found = vec![];
        mask.difference(&M::default(), &mut found);
        assert_eq!(found, slots);
        let mut less = mask.clone();
        less.remove(slots[0]);
        assert!(less.is_subset(&mask) && !mask.is_subset(&less) && mask.intersection(&less) == less);
        assert!(mask.contains(slots[0]) && !less.contains(slots[0]));
        found.clear();
        mask.difference(&less, &mut found);
        assert_eq!(found, slots[..1]);
        slots.iter().for_each(|slot| mask.remove(*slot));
        assert!(mask == M::default());
    }

    #[test]
    fn masks_of_every_width_behave_as_sets() {
        check::<u64>(&[0, 5, 63]);
        check::<u128>(&[0, 64, 127]);
        check::<Wide>(&[3, 64, 1000]);
        check::<Wide>(&[700]);
    }
}
