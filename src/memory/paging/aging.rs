//! The policies with a clock interrupt, or tick: aging and NRU (Tanenbaum, Modern Operating Systems, 3.4).
//!
//! A page has a bit that its uses set, and a counter. At a tick all counters are shifted to the right, the bits move into
//! their highest places, and are cleared. Nothing is really shifted here: a page keeps its counter as of its last use. A
//! page whose counter has come to 0 waits in a set; the others are put in order once a tick at most, if none waits.
//!
//! NRU is the same without a counter: the bit alone is left, and then who was written to is spared.
use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap, VecDeque};

use super::index::{Index, Slots};
use super::replacement::{Access, Repeat, Replacement};

/// The arrival of nobody: the slot is free.
const NOBODY: u64 = u64::MAX;

/// What is known of the page in a slot.
#[derive(Clone, Copy, Debug)]
struct Page {
    arrival: u64,
    /// In which tick it was last used.
    tick: u64,
    /// Its counter in that tick.
    counter: u64,
    written: bool,
}

/// The order in which pages leave: the counter with the bit in front of it, whether written to, the arrival, the slot.
type Rank = (u64, bool, u64, u32);

/// Aging, or NRU.
#[derive(Clone, Debug)]
pub struct Aging<I: Index> {
    frames: usize,
    resident: usize,
    counter_bits: u32,
    /// Whether it matters that a page was written to.
    spares_written: bool,
    /// How many references a tick is apart from the next, and how many are left of this one.
    references_per_tick: u64,
    left: u64,
    now: u64,
    arrivals: u64,
    slots: Slots<I>,
    pages: Vec<Page>,
    /// Uses that still show in a counter, the oldest first: of each tick and slot one.
    uses: VecDeque<(u64, u32)>,
    /// Pages whose counter is 0.
    waiting: BTreeSet<(bool, u64, u32)>,
    /// All pages as they stood at some time in the tick `ordered`. In one tick nobody comes nearer to leaving.
    order: BinaryHeap<Reverse<Rank>>,
    ordered: u64,
}

impl<I: Index> Aging<I> {
    /// Aging with counters of so many bits.
    pub(super) fn new(frames: usize, counter_bits: u8, references_per_tick: u64) -> Self {
        Self {
            frames,
            resident: 0,
            counter_bits: counter_bits.into(),
            spares_written: false,
            references_per_tick,
            left: references_per_tick,
            now: 0,
            arrivals: 0,
            slots: Slots::new(),
            pages: Vec::new(),
            uses: VecDeque::new(),
            waiting: BTreeSet::new(),
            order: BinaryHeap::new(),
            ordered: u64::MAX,
        }
    }

    /// NRU.
    pub(super) fn not_recently_used(frames: usize, references_per_tick: u64) -> Self {
        Self { spares_written: true, ..Self::new(frames, 0, references_per_tick) }
    }

    /// The counter as it stands now, with the bit in front of it.
    fn counter(&self, page: Page) -> u64 {
        (1 << self.counter_bits | page.counter) >> (self.now - page.tick).min(63)
    }

    fn rank(&self, slot: u32) -> Rank {
        let page = self.pages[slot as usize];
        (self.counter(page), page.written, page.arrival, slot)
    }

    /// A page comes into a slot, and is used.
    fn come(&mut self, slot: u32) {
        let page = &mut self.pages[slot as usize];
        let noted = page.tick == self.now;
        *page = Page { arrival: self.arrivals, tick: self.now, counter: 0, written: false };
        self.arrivals += 1;
        if !noted {
            self.uses.push_back((self.now, slot));
        }
        if self.ordered == self.now {
            self.order.push(Reverse(self.rank(slot)));
        }
    }

    fn use_again(&mut self, slot: u32) {
        let page = self.pages[slot as usize];
        if page.tick == self.now {
            return;
        }
        let counter = self.counter(page);
        if counter == 0 {
            self.waiting.remove(&(page.written, page.arrival, slot));
        }
        self.pages[slot as usize] = Page { tick: self.now, counter, ..page };
        self.uses.push_back((self.now, slot));
    }

    #[cold]
    fn tick(&mut self) {
        self.left = self.references_per_tick;
        self.now += 1;
        while let Some(&(tick, slot)) = self.uses.front()
            && self.now - tick > u64::from(self.counter_bits)
        {
            self.uses.pop_front();
            let page = self.pages[slot as usize];
            if page.tick == tick && page.arrival != NOBODY {
                self.waiting.insert((page.written, page.arrival, slot));
            }
        }
    }

    fn victim(&mut self) -> u32 {
        if let Some((_, _, slot)) = self.waiting.pop_first() {
            return slot;
        }
        if self.ordered != self.now {
            let all = (0..self.pages.len() as u32).filter(|it| self.pages[*it as usize].arrival != NOBODY);
            self.order = all.map(|it| Reverse(self.rank(it))).collect();
            self.ordered = self.now;
        }
        loop {
            let Reverse(then) = self.order.pop().expect("all frames are taken, and there is at least one");
            let now = self.rank(then.3);
            if now == then {
                return then.3;
            }
            if now.2 == then.2 {
                self.order.push(Reverse(now)); // used or written to since
            }
        }
    }
}

impl<I: Index> Replacement for Aging<I> {
    type Page = I::Page;
    const REPEAT: Repeat = Repeat::Counts;

    #[inline]
    fn access(&mut self, page: I::Page) -> Access<I::Page> {
        let met = if let Some(slot) = self.slots.find(page) {
            self.use_again(slot);
            Access::Hit
        } else if self.resident < self.frames {
            let slot = self.slots.take(page);
            let free = Page { arrival: NOBODY, tick: u64::MAX, counter: 0, written: false };
            self.pages.resize(self.slots.width(), free);
            self.resident += 1;
            self.come(slot);
            Access::Filled
        } else {
            let slot = self.victim();
            let old = self.slots.replace(slot, page);
            self.come(slot);
            Access::Evicted(old)
        };
        self.left -= 1;
        if self.left == 0 {
            self.tick();
        }
        met
    }

    fn write(&mut self, page: I::Page) {
        if let (true, Some(slot)) = (self.spares_written, self.slots.find(page)) {
            let page = self.pages[slot as usize];
            self.pages[slot as usize].written = true;
            // With a tick right behind the access that wrote, the page may wait already.
            if !page.written && self.waiting.remove(&(false, page.arrival, slot)) {
                self.waiting.insert((true, page.arrival, slot));
            }
        }
    }

    fn remove(&mut self, page: I::Page) -> bool {
        let Some(slot) = self.slots.find(page) else { return false };
        let page = &mut self.pages[slot as usize];
        self.waiting.remove(&(page.written, page.arrival, slot));
        page.arrival = NOBODY;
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
