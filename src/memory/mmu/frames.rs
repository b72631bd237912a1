//! Physical memory: frame allocation, and the choice of a victim when no frame is free.
//!
//! A replacement policy manages the frames of base pages. As with hugetlbfs, huge pages use separate frames
//! above those, and are never evicted.
use std::collections::BTreeMap;

use super::pages::PageId;
use super::recency::Recency;
use crate::paging::{Access, Direct, Policy, Replacement};

/// Upper bound on frame numbers, which keeps physical addresses below 2^63 for any page size.
const MAX_FRAMES: u32 = 1 << 30;

/// The frame allocator and its replacement policy.
#[derive(Clone, Debug)]
pub struct Frames {
    /// Number of frames that the policy manages. `None` means unlimited.
    limit: Option<u32>,
    /// Exclusive upper bound on frame numbers.
    end: u32,
    policy: Option<Evictor>,
    /// `true` if the policy uses the dirty bits of pages.
    uses_dirty_bits: bool,
    /// The high-water mark: every frame below it has been allocated at some time.
    next: u32,
    /// Frames below `next` that were freed.
    free: Vec<u32>,
    /// Frames that were not allocated in sequence: those of huge pages, and those that a caller requested by
    /// number at or above `next`. Maps the first frame of each range to its length.
    out_of_order: BTreeMap<u32, u32>,
    used: u64,
}

/// The replacement policy that chooses victims.
#[derive(Clone, Debug)]
enum Evictor {
    /// A specialized implementation of LRU, the most common policy.
    Lru(Recency),
    Other(Box<Policy<Direct>>),
}

#[inline(never)]
fn write_generic(policy: &mut Policy<Direct>, page: PageId) {
    policy.write(page);
}

#[inline(never)]
fn touch_generic(policy: &mut Policy<Direct>, page: PageId) {
    policy.access(page);
}

/// The result of requesting a frame for a page.
pub enum Allocation {
    /// This frame was free, and is now allocated.
    Free(u32),
    /// This page must be evicted, and its frame reused.
    Evict(PageId),
    /// All frame numbers are in use.
    None,
}

impl Frames {
    /// Creates `limit` frames managed by `policy`, or unlimited frames if both are `None`. All frame numbers
    /// are below `end`.
    pub fn new(limit: Option<u32>, policy: Option<Policy<Direct>>, end: u64) -> Self {
        let end = end.min(MAX_FRAMES.into()) as u32;
        assert_eq!(limit.is_some(), policy.is_some(), "a limit needs a policy");
        let evictor = |policy| match policy {
            Policy::Lru(_) => Evictor::Lru(Recency::new(limit.unwrap_or(0) as usize)),
            policy => Evictor::Other(Box::new(policy)),
        };
        let uses_dirty_bits = matches!(policy, Some(Policy::Nru(_) | Policy::EnhancedSecondChance(_)));
        let policy = policy.map(evictor);
        Self {
            limit,
            end,
            policy,
            uses_dirty_bits,
            next: 0,
            free: Vec::new(),
            out_of_order: BTreeMap::new(),
            used: 0,
        }
    }

    /// Returns `true` if the number of frames is limited, so that pages can be evicted.
    #[inline]
    pub fn limited(&self) -> bool {
        self.policy.is_some()
    }

    /// Returns the number of frames in use, including those of huge pages.
    pub fn used(&self) -> u64 {
        self.used
    }

    /// Records an access to a resident page.
    #[inline]
    pub fn touch(&mut self, page: PageId, frame: u32) {
        match &mut self.policy {
            Some(Evictor::Lru(lru)) => lru.touch(frame),
            Some(Evictor::Other(policy)) => touch_generic(policy, page),
            None => {}
        }
    }

    /// Records that the latest access to a resident page made it dirty.
    #[inline]
    pub fn write(&mut self, page: PageId) {
        if let (true, Some(Evictor::Other(policy))) = (self.uses_dirty_bits, &mut self.policy) {
            write_generic(policy, page);
        }
    }

    /// Returns the likely victim after `after` more evictions, if the policy can predict it cheaply.
    #[inline]
    pub fn upcoming_victim(&self, after: usize) -> Option<PageId> {
        match &self.policy {
            Some(Evictor::Lru(lru)) => lru.upcoming_victim(after),
            _ => None,
        }
    }

    /// Finds a frame for a non-resident base page, and records the access in the policy.
    #[inline]
    pub fn allocate(&mut self, page: PageId) -> Allocation {
        match &mut self.policy {
            Some(Evictor::Lru(lru)) if lru.full() => return Allocation::Evict(lru.replace(page)),
            Some(Evictor::Other(policy)) => {
                if let Access::Evicted(victim) = policy.access(page) {
                    return Allocation::Evict(victim);
                }
            }
            _ => {}
        }
        self.allocate_free(page)
    }

    #[inline(never)]
    fn allocate_free(&mut self, page: PageId) -> Allocation {
        let frame = self.take_any();
        if let (Some(frame), Some(Evictor::Lru(lru))) = (frame, &mut self.policy) {
            lru.insert(frame, page);
        }
        frame.map_or(Allocation::None, Allocation::Free)
    }

    /// Reverts [`allocate`](Self::allocate): `victim` keeps its frame, and `page` stays non-resident.
    pub fn undo(&mut self, page: PageId, victim: PageId, frame: u32) {
        match &mut self.policy {
            Some(Evictor::Lru(lru)) => lru.undo(frame, victim),
            Some(Evictor::Other(policy)) => {
                policy.remove(page);
                policy.access(victim);
                policy.write(victim); // Only the eviction of a dirty page can fail.
            }
            None => {}
        }
    }

    fn take_any(&mut self) -> Option<u32> {
        if let Some(frame) = self.free.pop() {
            self.used += 1;
            return Some(frame);
        }
        while let Some(end) = self.end_of_range_at(self.next) {
            self.next = end;
        }
        let frame = self.next;
        (frame < self.limit.unwrap_or(self.end)).then(|| {
            self.next += 1;
            self.used += 1;
            frame
        })
    }

    /// Returns the end of the range in `out_of_order` that contains `frame`, if there is one.
    fn end_of_range_at(&self, frame: u32) -> Option<u32> {
        let (first, count) = self.out_of_order.range(..=frame).next_back()?;
        (first + count > frame).then_some(first + count)
    }

    /// Allocates the given frame to a base page. Returns `false` if the frame is in use or out of range.
    pub fn take(&mut self, page: PageId, frame: u32) -> bool {
        let below = frame < self.next;
        let at = self.free.iter().position(|it| *it == frame);
        let free = if below { at.is_some() } else { self.end_of_range_at(frame).is_none() };
        if !free || frame >= self.limit.unwrap_or(self.end) {
            return false;
        }
        match at {
            Some(at) => drop(self.free.swap_remove(at)),
            None => drop(self.out_of_order.insert(frame, 1)),
        }
        self.used += 1;
        match &mut self.policy {
            Some(Evictor::Lru(lru)) => lru.insert(frame, page),
            Some(Evictor::Other(policy)) => drop(policy.access(page)),
            None => {}
        }
        true
    }

    /// Allocates `count` consecutive frames for a huge page, starting at `first` if given. Returns the first
    /// frame, or `None` if the frames are not available.
    pub fn take_huge(&mut self, first: Option<u32>, count: u32) -> Option<u32> {
        let floor = self.limit.unwrap_or(self.next);
        let mut frame = first.unwrap_or(floor.checked_next_multiple_of(count)?);
        loop {
            let overlap = frame < floor || frame.checked_add(count)? > self.end;
            let busy = self.out_of_order.range(..frame.saturating_add(count)).next_back();
            let busy = busy.filter(|(at, many)| **at + **many > frame).map(|(at, many)| at + many);
            match (overlap, busy, first) {
                (false, None, _) => break,
                (true, _, _) | (_, _, Some(_)) => return None,
                (false, Some(end), None) => frame = end.checked_next_multiple_of(count)?,
            }
        }
        self.out_of_order.insert(frame, count);
        self.used += u64::from(count);
        Some(frame)
    }

    /// Frees the frames of a page, and removes a base page from the policy.
    pub fn release(&mut self, page: PageId, frame: u32) {
        match self.out_of_order.remove(&frame) {
            Some(count) if count > 1 => {
                self.used -= u64::from(count);
                // With unlimited frames, `next` may have moved past the huge page.
                self.free.extend(frame..(frame + count).min(self.next));
                return;
            }
            Some(_) if frame >= self.next => {}
            _ => self.free.push(frame),
        }
        self.used -= 1;
        if let Some(Evictor::Lru(lru)) = &mut self.policy {
            lru.remove(frame);
        }
        self.remove_from_policy(page);
    }

    /// Removes a page that no longer exists from the policy.
    pub fn remove_from_policy(&mut self, page: PageId) {
        if let Some(Evictor::Other(policy)) = &mut self.policy {
            policy.remove(page);
        }
    }
}
