//! The addresses that pointers are printed as.
//!
//! Objects are numbered in the order in which they are first printed. Their indices in the heap would depend on
//! the order of all allocations, and give model checking many outputs that differ only in addresses.
use distlab_data::{Deserialize, Serialize};
use distlab_sim::SortedMap;

use crate::runtime::heap::{Heap, Object};
use crate::runtime::word::{NIL, Word, place};

/// The numbers of the objects whose addresses have been printed. It does not keep them alive.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::runtime) struct Addresses {
    /// The number of each object, by the reference to its start.
    pub(in crate::runtime) numbers: SortedMap<Word, u32>,
    /// How many numbers have been given out.
    issued: u32,
}

impl Addresses {
    /// Returns the address of a reference. If its object is not `known`, it is added to `self`.
    pub(in crate::runtime) fn address(&mut self, known: &Self, word: Word) -> u64 {
        if word == NIL {
            return 0;
        }
        let start = word - place(word) as Word;
        let number = known.numbers.get(&start).or_else(|| self.numbers.get(&start)).copied();
        let number = number.unwrap_or_else(|| {
            self.issued += 1;
            let number = known.issued.wrapping_add(self.issued);
            self.numbers.insert(start, number);
            number
        });
        0xc0_0000_0000 + (u64::from(number) << 16) + place(word) as u64 * 8
    }

    /// Adds the objects that [`Self::address`] has put into `new`.
    pub(in crate::runtime) fn add(&mut self, new: &Self) {
        for (start, number) in &new.numbers {
            self.numbers.insert(*start, *number);
        }
        self.issued = self.issued.wrapping_add(new.issued);
    }

    /// Forgets the objects that the garbage collector has freed.
    pub(in crate::runtime) fn forget_freed(&mut self, heap: &Heap) {
        self.numbers.retain(|start, _| !matches!(heap.get(*start), Object::Free));
    }
}
