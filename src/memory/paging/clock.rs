//! The policies with a hand: CLOCK, enhanced second chance, and SIEVE.
use std::collections::BTreeSet;

use super::index::{Index, Slots};
use super::places::NONE;
use super::queues::List;
use super::replacement::{Access, Repeat, Replacement};

/// Second chance: frames in a circle. The hand goes round; who was used since it last came by is spared once.
#[derive(Clone, Debug)]
pub struct Clock<I: Index> {
    frames: usize,
    insert_referenced: bool,
    /// The note of a frame says whether its page was used; [`NONE`]: no page is in it.
    slots: Slots<I>,
    resident: usize,
    hand: usize,
}

const UNUSED: u32 = 0;
const USED: u32 = 1;

impl<I: Index> Clock<I> {
    pub(super) fn new(frames: usize, insert_referenced: bool) -> Self {
        Self { frames, insert_referenced, slots: Slots::new(), resident: 0, hand: 0 }
    }

    /// Moves the hand on to a frame whose page was not used, and past it.
    #[inline]
    fn sweep(&mut self) -> u32 {
        loop {
            let at = self.hand as u32;
            self.hand = if self.hand + 1 == self.slots.width() { 0 } else { self.hand + 1 };
            if self.slots.note(at) != USED {
                return at;
            }
            *self.slots.note_mut(at) = UNUSED;
        }
    }
}

impl<I: Index> Replacement for Clock<I> {
    type Page = I::Page;
    const REPEAT: Repeat = Repeat::IdleAfterHit;

    #[inline]
    fn access(&mut self, page: I::Page) -> Access<I::Page> {
        if let Some(slot) = self.slots.find(page) {
            *self.slots.note_mut(slot) = USED;
            return Access::Hit;
        }
        let fresh = if self.insert_referenced { USED } else { UNUSED };
        if self.resident < self.frames {
            let slot = self.slots.take(page);
            *self.slots.note_mut(slot) = fresh;
            self.resident += 1;
            return Access::Filled;
        }
        let slot = self.sweep();
        *self.slots.note_mut(slot) = fresh;
        Access::Evicted(self.slots.replace(slot, page))
    }

    fn remove(&mut self, page: I::Page) -> bool {
        let Some(slot) = self.slots.find(page) else { return false };
        *self.slots.note_mut(slot) = NONE;
        self.resident -= 1;
        self.slots.release(slot);
        true
    }

    fn contains(&self, page: I::Page) -> bool {
        self.slots.find(page).is_some()
    }

    fn resident(&self) -> usize {
        self.resident
    }
}

/// Enhanced second chance: a clock that spares who was written to, too. The hand looks once round for a page that was
/// neither used nor written to, and changes nothing; then for one that was not used, and clears the bits of those it
/// passes; then it begins again. A clock interrupt, if there is one, clears all bits of use.
#[derive(Clone, Debug)]
pub struct EnhancedClock<I: Index> {
    frames: usize,
    /// The note of a frame has the bits [`USED`] and [`WRITTEN`].
    slots: Slots<I>,
    /// The frames with neither, for the hand to go to without a look at the others.
    idle: BTreeSet<u32>,
    resident: usize,
    hand: u32,
    /// After how many references a clock interrupt comes, how many are left, and whose bits were set since the last one.
    tick: Option<u64>,
    left: u64,
    used: Vec<u32>,
}

const WRITTEN: u32 = 2;
/// No page is in the frame.
const VACANT: u32 = 4;

impl<I: Index> EnhancedClock<I> {
    pub(super) fn new(frames: usize, tick: Option<u64>) -> Self {
        let (slots, idle, used, left) = (Slots::new(), BTreeSet::new(), Vec::new(), tick.unwrap_or(0));
        Self { frames, slots, idle, resident: 0, hand: 0, tick, left, used }
    }

    /// Clears the bit of use of a frame; false if it was not set.
    fn clear(&mut self, slot: u32) -> bool {
        let bits = self.slots.note_mut(slot);
        let used = *bits & USED != 0;
        *bits &= !USED;
        if used && *bits == 0 {
            self.idle.insert(slot);
        }
        used
    }

    /// A reference has passed.
    fn count(&mut self) {
        let Some(tick) = self.tick else { return };
        self.left -= 1;
        if self.left == 0 {
            self.left = tick;
            while let Some(slot) = self.used.pop() {
                self.clear(slot);
            }
        }
    }

    fn sweep(&mut self) -> u32 {
        let width = self.slots.width() as u32;
        loop {
            if let Some(&at) = self.idle.range(self.hand..).next().or_else(|| self.idle.first()) {
                self.idle.remove(&at);
                self.hand = (at + 1) % width;
                return at;
            }
            for _ in 0..width {
                let at = self.hand;
                self.hand = (at + 1) % width;
                if !self.clear(at) {
                    return at;
                }
            }
        }
    }

    #[inline]
    fn mark(&mut self, slot: u32, bit: u32) {
        let bits = self.slots.note_mut(slot);
        if *bits == 0 {
            self.idle.remove(&slot);
        }
        if bit == USED && *bits & USED == 0 && self.tick.is_some() {
            self.used.push(slot);
        }
        *bits = *bits & !VACANT | bit;
    }
}

impl<I: Index> Replacement for EnhancedClock<I> {
    type Page = I::Page;
    const REPEAT: Repeat = Repeat::Counts;

    #[inline]
    fn access(&mut self, page: I::Page) -> Access<I::Page> {
        if let Some(slot) = self.slots.find(page) {
            self.mark(slot, USED);
            self.count();
            return Access::Hit;
        }
        let (slot, met) = if self.resident < self.frames {
            self.resident += 1;
            (self.slots.take(page), Access::Filled)
        } else {
            let slot = self.sweep();
            (slot, Access::Evicted(self.slots.replace(slot, page)))
        };
        *self.slots.note_mut(slot) = VACANT;
        self.mark(slot, USED);
        self.count();
        met
    }

    fn write(&mut self, page: I::Page) {
        if let Some(slot) = self.slots.find(page) {
            self.mark(slot, WRITTEN);
        }
    }

    fn remove(&mut self, page: I::Page) -> bool {
        let Some(slot) = self.slots.find(page) else { return false };
        self.idle.remove(&slot);
        *self.slots.note_mut(slot) = VACANT;
        self.resident -= 1;
        self.slots.release(slot);
        true
    }

    fn contains(&self, page: I::Page) -> bool {
        self.slots.find(page).is_some()
    }

    fn resident(&self) -> usize {
        self.resident
    }
}

/// SIEVE: a queue by age. The hand goes from the oldest to the newest and sifts out who was not used; who was stays
/// where it is, and new pages come in at the end.
#[derive(Clone, Debug)]
pub struct Sieve<I: Index> {
    frames: usize,
    /// The note of a slot says whether its page was used.
    slots: Slots<I>,
    queue: List,
    /// Where the hand will look next; none: at the oldest.
    hand: Option<u32>,
}

impl<I: Index> Sieve<I> {
    pub(super) fn new(frames: usize) -> Self {
        Self { frames, slots: Slots::new(), queue: List::new(), hand: None }
    }

    #[inline]
    fn victim(&mut self) -> u32 {
        let oldest = self.queue.oldest().expect("all frames are taken, and there is at least one");
        let mut at = self.hand.unwrap_or(oldest);
        while self.slots.note(at) == USED {
            *self.slots.note_mut(at) = UNUSED;
            at = self.queue.newer(at).unwrap_or(oldest);
        }
        self.hand = self.queue.newer(at);
        at
    }
}

impl<I: Index> Replacement for Sieve<I> {
    type Page = I::Page;
    const REPEAT: Repeat = Repeat::IdleAfterHit;

    #[inline]
    fn access(&mut self, page: I::Page) -> Access<I::Page> {
        if let Some(slot) = self.slots.find(page) {
            *self.slots.note_mut(slot) = USED;
            return Access::Hit;
        }
        let (slot, met) = if self.queue.len() < self.frames {
            (self.slots.take(page), Access::Filled)
        } else {
            let slot = self.victim();
            self.queue.remove(slot);
            (slot, Access::Evicted(self.slots.replace(slot, page)))
        };
        *self.slots.note_mut(slot) = UNUSED;
        self.queue.push(slot);
        met
    }

    fn remove(&mut self, page: I::Page) -> bool {
        let Some(slot) = self.slots.find(page) else { return false };
        if self.hand == Some(slot) {
            self.hand = self.queue.newer(slot);
        }
        self.queue.remove(slot);
        self.slots.release(slot);
        true
    }

    fn contains(&self, page: I::Page) -> bool {
        self.slots.find(page).is_some()
    }

    fn resident(&self) -> usize {
        self.queue.len()
    }
}
