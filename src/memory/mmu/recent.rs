//! A small cache of the pages that a replay accessed most recently.
//!
//! Another access to a cached page is a first-level TLB hit that changes only the recency order. Such a hit
//! is only recorded here, and is applied to the TLB and the replacement policy before their order is next
//! needed.
use super::entry::NONE;
use super::table::EntryId;

/// Number of cached data pages, and also of cached instruction pages. Must be a power of two.
pub(super) const SLOTS: usize = 4;

/// Sentinel page number that matches no address.
const NO_PAGE: u64 = u64::MAX;

/// A cached page.
#[derive(Clone, Copy)]
struct Slot {
    /// The page number that an access must match to be deferred: index 0 for reads and fetches, 1 for writes.
    /// A tag is [`NO_PAGE`] if that kind of access would change more than the recency order.
    tags: [u64; 2],
    /// One plus the index of the last deferred access, or 0 if there is none.
    stamp: usize,
    /// The page's entry.
    entry_id: EntryId,
}

const EMPTY: Slot = Slot { tags: [NO_PAGE; 2], stamp: 0, entry_id: NONE };

/// A direct-mapped cache with slots for data pages, followed by slots for instruction pages. Every cached
/// page is in the first-level TLB.
pub(super) struct Recent {
    slots: [Slot; 2 * SLOTS],
    /// Index of the most recently used slot.
    newest: usize,
    /// `true` if the deferred hits change the recency order, and so must be applied.
    pending: bool,
    /// The recency order reflects all accesses before this index.
    applied_up_to: usize,
    /// Number of deferred accesses in the current trial period. `executed` counts the accesses that were not
    /// deferred. If too few are deferred, the cache does not pay off.
    deferred: u32,
    executed: u32,
    /// Number of accesses for which the cache stays bypassed. 0 if it is enabled.
    bypass_left: usize,
}

/// Number of non-deferred accesses after which the cache's hit rate is checked (a trial period). If the rate
/// was too low, the cache is bypassed for `BYPASS_ACCESSES` accesses.
const TRIAL_ACCESSES: u32 = 1 << 8;
const BYPASS_ACCESSES: usize = 1 << 15;

/// A page with deferred hits: its address shifted right by the page bits, its entry, and whether the hits
/// were instruction fetches.
pub(super) type Deferred = (u64, EntryId, bool);

impl Recent {
    /// Creates an empty cache.
    pub fn new() -> Self {
        Self {
            slots: [EMPTY; 2 * SLOTS],
            newest: 0,
            pending: false,
            applied_up_to: 0,
            deferred: 0,
            executed: 0,
            bypass_left: 0,
        }
    }

    #[inline]
    fn slot(page: u64, code: usize) -> usize {
        (page as usize & (SLOTS - 1)) + (code >> 1) * SLOTS
    }

    /// Defers the access at index `at` and returns `true` if its page is cached for this kind of access.
    #[inline]
    pub fn defer(&mut self, page: u64, code: usize, at: usize) -> bool {
        let slot = Self::slot(page, code);
        if self.slots[slot].tags[code & 1] != page {
            return false;
        }
        self.slots[slot].stamp = at + 1;
        self.pending |= self.newest != slot;
        self.newest = slot;
        self.deferred += 1;
        true
    }

    /// Caches a page after an executed access. `read` and `write` say whether later reads (or fetches) and
    /// later writes can be deferred.
    #[inline]
    pub fn insert(&mut self, page: u64, code: usize, entry_id: EntryId, [read, write]: [bool; 2]) {
        let slot = Self::slot(page, code);
        self.newest = slot;
        let tag = |it| if it { page } else { NO_PAGE };
        self.slots[slot] = Slot { tags: [tag(read), tag(write)], stamp: 0, entry_id };
        self.executed += 1;
        if self.executed == TRIAL_ACCESSES {
            if self.deferred < TRIAL_ACCESSES / 4 {
                self.clear();
                self.bypass_left = BYPASS_ACCESSES;
            }
            (self.deferred, self.executed) = (0, 0);
        }
    }

    /// Returns `true` unless the cache is currently bypassed.
    #[inline]
    pub fn is_enabled(&self) -> bool {
        self.bypass_left == 0
    }

    /// Returns the number of accesses until the cache is enabled again.
    pub fn bypass_left(&self) -> usize {
        self.bypass_left
    }

    /// Records that `count` accesses bypassed the cache.
    pub fn bypassed(&mut self, count: usize) {
        self.bypass_left -= count.min(self.bypass_left);
    }

    /// Removes a page that was evicted from the first-level data TLB (`class` 0) or instruction TLB (`class`
    /// 1). With a unified TLB, it is removed from both classes.
    ///
    /// The low bits of an entry's identifier equal those of its page number, so they select the slot.
    #[inline]
    pub fn invalidate(&mut self, entry_id: EntryId, class: usize, split_tlb: bool) {
        let mut invalidate = |class: usize| {
            let slot = &mut self.slots[(entry_id as usize & (SLOTS - 1)) + class * SLOTS];
            if slot.entry_id == entry_id {
                *slot = EMPTY;
            }
        };
        invalidate(class);
        if !split_tlb {
            invalidate(1 - class);
        }
    }

    /// Empties the cache. Deferred hits must have been applied before.
    #[inline]
    pub fn clear(&mut self) {
        if self.bypass_left == 0 {
            self.slots = [EMPTY; 2 * SLOTS];
        }
    }

    /// Returns `true` if deferred hits must be applied before the access at index `at`, and clears that flag.
    #[inline]
    pub fn take_pending(&mut self, at: usize) -> bool {
        let pending = std::mem::take(&mut self.pending);
        self.applied_up_to = if pending { self.applied_up_to } else { at };
        pending
    }

    /// Returns the pages with deferred hits, in the order of their last access. Touching each once in this
    /// order gives the same recency order as all their hits.
    #[inline(never)]
    pub fn drain_deferred(&mut self, at: usize) -> impl Iterator<Item = Deferred> + use<> {
        let mut used = [(0, NO_PAGE, NONE, false); 2 * SLOTS];
        let mut count = 0;
        for (number, slot) in self.slots.iter().enumerate() {
            if slot.stamp > self.applied_up_to {
                used[count] = (slot.stamp, slot.tags[0], slot.entry_id, number >= SLOTS);
                count += 1;
            }
        }
        used[..count].sort_unstable();
        self.applied_up_to = at;
        used.into_iter().take(count).map(|(_, page, entry_id, fetch)| (page, entry_id, fetch))
    }
}
