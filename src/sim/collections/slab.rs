//! A vector whose vacant slots are reused, so that a value keeps its index and is never moved.
use std::mem::ManuallyDrop;

use distlab_data::{Deserialize, Serialize};

/// Values by the numbers of their slots.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Slab<T> {
    all: Vec<Option<T>>,
    free: Vec<u32>,
}

impl<T> Default for Slab<T> {
    fn default() -> Self {
        Self { all: Vec::new(), free: Vec::new() }
    }
}

impl<T> Slab<T> {
    #[inline(always)] // the value is then built in its slot
    pub(crate) fn add(&mut self, value: T) -> u32 {
        let value = ManuallyDrop::new(value); // to drop it after a panic, it would have to be built on the stack
        let slot = self.free.pop().unwrap_or_else(|| self.add_slot());
        // The slot is vacant, so no code that drops a value is needed.
        std::mem::forget(self.all[slot as usize].replace(ManuallyDrop::into_inner(value)));
        slot
    }

    #[cold]
    fn add_slot(&mut self) -> u32 {
        self.all.push(None);
        self.all.len() as u32 - 1
    }

    #[inline(always)] // a call would copy the value
    pub(crate) fn take(&mut self, slot: u32) -> T {
        self.free.push(slot);
        self.all[slot as usize].take().expect("the slot is in use")
    }

    #[inline]
    pub(crate) fn get(&self, slot: u32) -> &T {
        self.all[slot as usize].as_ref().expect("the slot is in use")
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, slot: u32) -> &mut T {
        self.all[slot as usize].as_mut().expect("the slot is in use")
    }

    #[inline]
    pub(crate) fn len(&self) -> usize {
        self.all.len() - self.free.len()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &T> {
        self.all.iter().flatten()
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.all.iter_mut().flatten()
    }

    /// Returns the [`headroom`](super::headroom::headroom) of the slots.
    pub(crate) fn headroom(&mut self) -> usize {
        let (len, capacity) = (self.len(), self.all.capacity());
        super::headroom::headroom(len, capacity, &mut |more| {
            self.all.try_reserve_exact((len + more).saturating_sub(self.all.len())).is_ok()
        })
    }
}
