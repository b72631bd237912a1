//! Queues of slots, as append-only logs and as a linked list.
use super::index::{Index, Slots};
use super::page_map::NONE;

/// Minimum length of a log.
const MIN_LOG_LEN: usize = 1024;

/// Log capacity per queued slot after a compaction. A larger value makes compactions rarer, but touches more
/// memory.
const ENTRIES_PER_SLOT: usize = 4;

/// `N` queues, each stored as an append-only log.
///
/// Moving a slot to the end of a queue appends it to the log and makes its previous entry dead. A bitmap
/// marks the live entries, and each slot's per-slot data (`note`) holds `position * N + queue`. Removing or
/// moving a slot therefore writes only to the slot, the end of the log and the bitmap, which is small enough
/// to stay cached. A full log is compacted.
#[derive(Clone, Debug)]
pub(super) struct Logs<const N: usize> {
    logs: [Log; N],
}

#[derive(Clone, Debug, Default)]
struct Log {
    entries: Vec<u32>,
    /// A bitmap of the live entries.
    bits: Vec<u64>,
    /// All words of `bits` before this index are zero.
    first: usize,
    /// Number of entries written.
    end: usize,
    length: usize,
}

impl Log {
    #[inline]
    fn mark(&mut self, position: usize) {
        self.bits[position / 64] |= 1 << (position % 64);
    }

    #[inline]
    fn clear(&mut self, position: usize) {
        self.bits[position / 64] &= !(1 << (position % 64));
    }
}

impl<const N: usize> Logs<N> {
    pub(super) fn new() -> Self {
        Self { logs: std::array::from_fn(|_| Log::default()) }
    }

    #[inline]
    pub(super) fn len(&self, queue: usize) -> usize {
        self.logs[queue].length
    }

    /// Returns the slots of a queue, from its first to its last.
    pub(super) fn slots(&self, queue: usize) -> impl Iterator<Item = u32> {
        let log = &self.logs[queue];
        (0..log.end).filter(|at| log.bits[at / 64] >> (at % 64) & 1 == 1).map(|at| log.entries[at])
    }

    /// Returns the queue that contains `slot`, which must be queued.
    #[inline]
    pub(super) fn queue_of<I: Index>(slots: &Slots<I>, slot: u32) -> usize {
        slots.note(slot) as usize % N
    }

    /// Appends a slot that is not in any queue.
    #[inline]
    pub(super) fn push<I: Index>(&mut self, queue: usize, slots: &mut Slots<I>, slot: u32) {
        self.logs[queue].length += 1;
        self.write(queue, slots, slot);
    }

    /// Moves a slot to the end of its queue.
    #[inline]
    pub(super) fn move_to_end<I: Index>(&mut self, queue: usize, slots: &mut Slots<I>, slot: u32) {
        self.logs[queue].clear(slots.note(slot) as usize / N);
        self.write(queue, slots, slot);
    }

    /// Appends an entry for a slot that has no live entry.
    #[inline]
    fn write<I: Index>(&mut self, queue: usize, slots: &mut Slots<I>, slot: u32) {
        if self.logs[queue].end == self.logs[queue].entries.len() {
            self.compact(queue, slots);
        }
        let log = &mut self.logs[queue];
        let position = log.end;
        log.end += 1;
        log.entries[position] = slot;
        log.mark(position);
        *slots.note_mut(slot) = (position * N + queue) as u32;
    }

    #[cold]
    #[inline(never)]
    fn compact<I: Index>(&mut self, queue: usize, slots: &mut Slots<I>) {
        let log = &mut self.logs[queue];
        let mut kept = 0;
        for word in log.first..log.bits.len() {
            let mut bits = log.bits[word];
            while bits != 0 {
                let slot = log.entries[word * 64 + bits.trailing_zeros() as usize];
                log.entries[kept] = slot;
                *slots.note_mut(slot) = (kept * N + queue) as u32;
                kept += 1;
                bits &= bits - 1;
            }
        }
        let limit = (ENTRIES_PER_SLOT * kept).max(MIN_LOG_LEN).next_multiple_of(64);
        log.entries.resize(limit, 0);
        log.bits.clear();
        log.bits.resize(limit / 64, 0);
        (0..kept).for_each(|position| log.mark(position));
        (log.first, log.end) = (0, kept);
    }

    /// Removes a slot from any position in its queue.
    #[inline]
    pub(super) fn remove<I: Index>(&mut self, queue: usize, slots: &mut Slots<I>, slot: u32) {
        self.logs[queue].clear(slots.note(slot) as usize / N);
        self.logs[queue].length -= 1;
    }

    /// Returns the first slot of a queue without removing it.
    #[inline]
    pub(super) fn first(&mut self, queue: usize) -> Option<u32> {
        let log = &mut self.logs[queue];
        while log.first * 64 < log.end {
            let bits = log.bits[log.first];
            if bits != 0 {
                return Some(log.entries[log.first * 64 + bits.trailing_zeros() as usize]);
            }
            if (log.first + 1) * 64 > log.end {
                break; // This word can still receive entries.
            }
            log.first += 1;
        }
        None
    }

    /// Returns the last slot of a queue without removing it.
    #[inline]
    pub(super) fn last(&mut self, queue: usize) -> Option<u32> {
        let log = &mut self.logs[queue];
        while log.end > log.first * 64 {
            let word = (log.end - 1) / 64;
            if log.bits[word] != 0 {
                log.end = word * 64 + 64 - log.bits[word].leading_zeros() as usize;
                return Some(log.entries[log.end - 1]);
            }
            log.end = word * 64;
        }
        None
    }

    /// Removes and returns the first slot of a queue.
    #[inline]
    pub(super) fn pop<I: Index>(&mut self, queue: usize, slots: &mut Slots<I>) -> Option<u32> {
        let slot = self.first(queue)?;
        self.remove(queue, slots, slot);
        Some(slot)
    }
}

#[derive(Clone, Copy, Debug)]
struct Link {
    older: u32,
    newer: u32,
}

/// A queue as a doubly linked list, for policies whose hand moves from slot to slot.
#[derive(Clone, Debug)]
pub(super) struct List {
    links: Vec<Link>,
    oldest: u32,
    newest: u32,
    length: usize,
}

impl List {
    pub(super) fn new() -> Self {
        Self { links: Vec::new(), oldest: NONE, newest: NONE, length: 0 }
    }

    pub(super) fn len(&self) -> usize {
        self.length
    }

    pub(super) fn oldest(&self) -> Option<u32> {
        (self.oldest != NONE).then_some(self.oldest)
    }

    #[inline]
    pub(super) fn newer(&self, slot: u32) -> Option<u32> {
        let newer = self.links[slot as usize].newer;
        (newer != NONE).then_some(newer)
    }

    /// Appends a slot that is not in the list.
    #[inline]
    pub(super) fn push(&mut self, slot: u32) {
        if self.links.len() <= slot as usize {
            self.links.resize(slot as usize + 1, Link { older: NONE, newer: NONE });
        }
        let older = std::mem::replace(&mut self.newest, slot);
        self.links[slot as usize] = Link { older, newer: NONE };
        match older {
            NONE => self.oldest = slot,
            older => self.links[older as usize].newer = slot,
        }
        self.length += 1;
    }

    #[inline]
    pub(super) fn remove(&mut self, slot: u32) {
        let Link { older, newer } = self.links[slot as usize];
        match older {
            NONE => self.oldest = newer,
            older => self.links[older as usize].newer = newer,
        }
        match newer {
            NONE => self.newest = older,
            newer => self.links[newer as usize].older = older,
        }
        self.length -= 1;
    }
}
