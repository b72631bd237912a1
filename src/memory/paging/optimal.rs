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
    Lookahead::new(pages, page_bits, Vec::new(), keep_going).map(|lookahead| lookahead.next)
}

/// The next uses of the initial pages and of all references.
pub(super) struct Lookahead {
    /// The result of [`next_uses`].
    next: Vec<u32>,
    /// The pages that are resident at the start, least recently used first.
    initial: Vec<u64>,
    /// The index of the first reference to each initial page, or [`NONE`].
    first: Vec<u32>,
}

impl Lookahead {
    pub(super) fn new(
        pages: &[u64],
        page_bits: u32,
        initial: Vec<u64>,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Result<Self, Error> {
        assert!(pages.len() + initial.len() < NONE as usize, "reference indices must fit in 32 bits");
        if let Some(map) = DenseMap::for_all(pages, page_bits) {
            let (next, map) = scan_backwards(pages, map, |page| (page >> page_bits) as u32, keep_going)?;
            let first_use = |page: &u64| u32::try_from(*page).map_or(NONE, |page| stamp_of(&map, page));
            return Ok(Self { next, first: initial.iter().map(first_use).collect(), initial });
        }
        let (next, map) = scan_backwards(pages, ProbingMap::new(), |page| page >> page_bits, keep_going)?;
        Ok(Self { next, first: initial.iter().map(|page| stamp_of(&map, *page)).collect(), initial })
    }

    /// Returns the number of references.
    pub(super) fn references(&self) -> usize {
        self.next.len()
    }

    /// Returns `frames` frames that hold the initial pages.
    pub(super) fn frames(&self, frames: usize) -> Optimal<'_> {
        let mut optimal = Optimal::new(&self.next, frames);
        optimal.resident = self.first.len();
        // No reference can name an initial page that is never used, so it gets an index after the last one.
        for (index, &first) in (self.next.len()..).zip(&self.first) {
            optimal.await_use(index, first);
        }
        optimal
    }

    /// Returns the initial page that an index in [`OptAccess::Evicted`] names. The index must be after
    /// that of the last reference.
    #[cold]
    pub(super) fn initial_page(&self, index: u32) -> u64 {
        self.initial[index as usize - self.next.len()]
    }
}

fn stamp_of<P: PageMap>(map: &P, page: P::Page) -> u32 {
    map.find(page).map_or(NONE, |bucket| map.stamp(bucket))
}

/// Implements [`next_uses`] by scanning backwards. `map` holds the most recently scanned reference to each
/// page, so it is returned with the first one.
fn scan_backwards<P: PageMap>(
    pages: &[u64],
    mut map: P,
    number: impl Fn(u64) -> P::Page,
    keep_going: &mut dyn FnMut() -> bool,
) -> Result<(Vec<u32>, P), Error> {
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
    Ok((next, map))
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
    #[inline(always)]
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
        self.await_use(at, self.next[at]);
        result
    }

    /// Records the `next` use of the resident page whose last use was `at`.
    #[inline]
    fn await_use(&mut self, at: usize, next: u32) {
        match next {
            NONE => self.unused.push(at as u32),
            next => self.upcoming.insert(next as usize),
        }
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
