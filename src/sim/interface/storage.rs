//! The persistent state of a node: the [`Storage`] trait and its basic implementations.
use distlab_data::{Deserialize, Serialize};

use crate::Data;

/// Persistent state: a value that survives crashes and changes only through typed writes.
///
/// Every write returns its inverse. The engine keeps the inverses of writes that are not yet durable in an
/// undo log. A crash therefore reverts exactly the unsynced writes, at a cost proportional to their size and
/// not to the size of the disk.
pub trait Storage: Data + Default {
    /// A single change to the stored value.
    type Write: Data;

    /// Applies `write` and returns the write that undoes it.
    fn apply(&mut self, write: Self::Write) -> Self::Write;

    /// Returns the part of `write` that reaches the disk if power fails in the middle of it (a torn write),
    /// or `None` if the write is atomic. `below(n)` returns a random number in `0..n`.
    fn torn(_write: &Self::Write, _below: &mut dyn FnMut(u32) -> u32) -> Option<Self::Write> {
        None
    }

    /// Corrupts the last record, leaving the value that recovery would produce when it cannot read that
    /// record. Returns the writes that undo this change, oldest first. The default changes nothing, which
    /// models storage that keeps a second copy of every record.
    fn corrupt(&mut self) -> Vec<Self::Write> {
        Vec::new()
    }
}

/// No persistent state.
impl Storage for () {
    type Write = ();
    fn apply(&mut self, (): ()) {}
}

/// The disks of several sub-protocols of the same type. A write selects its disk by index.
impl<T: Storage> Storage for Vec<T> {
    type Write = (u32, T::Write);

    fn apply(&mut self, (part, write): Self::Write) -> Self::Write {
        if self.len() <= part as usize {
            self.resize_with(part as usize + 1, T::default);
        }
        (part, self[part as usize].apply(write))
    }
    fn torn((part, write): &Self::Write, below: &mut dyn FnMut(u32) -> u32) -> Option<Self::Write> {
        T::torn(write, below).map(|write| (*part, write))
    }
    /// Corrupts the first disk that has a record to corrupt, because the disk that was written last is not
    /// recorded.
    fn corrupt(&mut self) -> Vec<Self::Write> {
        let corrupt =
            |(part, it): (u32, &mut T)| it.corrupt().into_iter().map(move |write| (part, write)).collect();
        (0..).zip(self).map(corrupt).find(|writes: &Vec<_>| !writes.is_empty()).unwrap_or_default()
    }
}

/// A disk that holds a single value, which every write replaces.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Whole<T>(pub T);

impl<T: Data + Default> Storage for Whole<T> {
    type Write = T;
    fn apply(&mut self, write: T) -> T {
        std::mem::replace(&mut self.0, write)
    }
}
