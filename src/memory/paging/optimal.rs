//! The optimal policy (OPT, or MIN), which evicts the page whose next use is furthest in the future (Belady
//! 1966; proof in Mattson et al. 1970).
//!
//! A backward pass first computes, for each reference, the index of the next reference to the same page. The
//! simulation then needs no page lookups. It keeps the set of next-use indices of the resident pages: a
//! reference hits if its own index is in the set, and the victim is the set's largest member.

use super::page_map::{DenseMap, NONE, PageMap, ProbingMap};
use super::simulate::{CHUNK, Error};

/// Number of references that are looked up together, so that their cache misses overlap.
const GROUP: usize = 32;

/// Returns, for each reference, the index of the next reference to the same page, or `u32::MAX` if there is
/// none. `keep_going` is polled periodically, and cancels the run by returning `false`.
pub fn next_uses(
    pages: &[u64],
    page_bits: u32,
    keep_going: &mut dyn FnMut() -> bool,
) -> Result<Vec<u32>, Error> {
    assert!(pages.len() < NONE as usize, "reference indices must fit in 32 bits");
    match DenseMap::for_all(pages, page_bits) {
        Some(map) => scan_backwards(pages, map, |page| (page >> page_bits) as u32, keep_going),
        None => scan_backwards(pages, ProbingMap::new(), |page| page >> page_bits, keep_going),
    }
}

/// Implements [`next_uses`] by scanning backwards. `map` holds the most recently scanned reference to each
/// page.
fn scan_backwards<P: PageMap>(
    pages: &[u64],
    mut map: P,
    number: impl Fn(u64) -> P::Page,
    keep_going: &mut dyn FnMut() -> bool,
) -> Result<Vec<u32>, Error> {
    let mut next = vec![NONE; pages.len()];
    let mut at = pages.len() as u32;
    for (group, next) in pages.rchunks(GROUP).zip(next.rchunks_mut(GROUP)) {
        if at as usize % CHUNK < GROUP && !keep_going() {
            return Err(Error::Interrupted);
        }
        while !map.has_room(GROUP) {
            map.grow();
        }
        let mut starts = [0; GROUP];
        map.starts(group.iter().map(|page| number(*page)), &mut starts);
        for ((page, next), start) in group.iter().zip(next).zip(&starts).rev() {
            at -= 1;
            let bucket = map.find_or_insert(number(*page), *start).expect("capacity was reserved");
            *next = map.stamp(bucket);
            map.set_stamp(bucket, at);
        }
    }
    Ok(next)
}

/// The result of one reference under OPT.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OptAccess {
    /// The page was resident.
    Hit,
    /// The page was loaded into a free frame.
    Filled,
    /// The page was loaded after another page was evicted. The value is the index of a reference to the
    /// evicted page.
    Evicted(u32),
}

/// A set of frames under the optimal policy.
#[derive(Clone, Debug)]
pub struct Optimal<'a> {
    next: &'a [u32],
    frames: usize,
    resident: usize,
    /// The next-use indices of the resident pages that are used again.
    upcoming: IndexSet,
    /// The indices of the last references to resident pages that are never used again.
    unused: Vec<u32>,
}

impl<'a> Optimal<'a> {
    /// Creates `frames` empty frames. `next` is the result of [`next_uses`].
    pub fn new(next: &'a [u32], frames: usize) -> Self {
        Self { next, frames, resident: 0, upcoming: IndexSet::below(next.len()), unused: Vec::new() }
    }

    /// Simulates the reference at index `at`. References must be simulated in order.
    #[inline]
    pub fn access(&mut self, at: usize) -> OptAccess {
        let result = if self.upcoming.take(at) {
            OptAccess::Hit
        } else if self.resident < self.frames {
            self.resident += 1;
            OptAccess::Filled
        } else {
            // Evict pages that are never used again first.
            OptAccess::Evicted(self.unused.pop().unwrap_or_else(|| self.upcoming.take_last()))
        };
        match self.next[at] {
            NONE => self.unused.push(at as u32),
            next => self.upcoming.insert(next as usize),
        }
        result
    }
}

/// A set of indices that finds its maximum quickly. It is a hierarchy of bitmaps, in which each bit says
/// whether a word of the level below is nonzero.
#[derive(Clone, Debug)]
struct IndexSet {
    levels: Vec<Vec<u64>>,
}

impl IndexSet {
    fn below(len: usize) -> Self {
        let mut levels = Vec::new();
        let mut words = len.div_ceil(64).max(1);
        loop {
            levels.push(vec![0; words]);
            if words == 1 {
                return Self { levels };
            }
            words = words.div_ceil(64);
        }
    }

    #[inline]
    fn insert(&mut self, index: usize) {
        let mut at = index;
        for level in &mut self.levels {
            let word = &mut level[at / 64];
            let before = *word;
            *word |= 1 << (at % 64);
            if before != 0 {
                return;
            }
            at /= 64;
        }
    }

    /// Removes an index, and returns whether it was present.
    #[inline]
    fn take(&mut self, index: usize) -> bool {
        if self.levels[0][index / 64] >> (index % 64) & 1 == 0 {
            return false;
        }
        let mut at = index;
        for level in &mut self.levels {
            let word = &mut level[at / 64];
            *word &= !(1 << (at % 64));
            if *word != 0 {
                break;
            }
            at /= 64;
        }
        true
    }

    /// Removes and returns the largest index.
    #[inline]
    fn take_last(&mut self) -> u32 {
        let mut at = 0;
        for level in self.levels.iter().rev() {
            at = at * 64 + 63 - level[at].leading_zeros() as usize;
        }
        let found = self.take(at);
        debug_assert!(found, "the set must not be empty");
        at as u32
    }
}

#[doc(hidden)]
pub use self::OptAccess as Met;
