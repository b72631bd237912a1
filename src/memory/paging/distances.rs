//! LRU stack distances, which give the misses of LRU for every number of frames in one pass. LRU is a stack
//! algorithm (Mattson et al. 1970): a reference hits if and only if the number of frames is at least its
//! stack distance.
//!
//! The stack distance of a reference is the number of distinct pages accessed since the previous reference to
//! its page, including that page. A bit vector, indexed by timestamp, has a set bit for the latest reference
//! to each page. The distance is the number of set bits at or after the page's previous timestamp (Olken 1981
//! uses a tree for this). When the vector is full, the timestamps are renumbered, so its size stays
//! proportional to the number of pages.
//!
//! Fast path: large tables are prefetched for a group of references. Without it, `paging.miss_ratio_curve` takes 1.4 times as
//! long on a Zipf trace of 1 M pages. Forced inlining, here and in `counted_bits.rs`, saves 7 % of its instructions on 64 k pages.
use prefetch_index::prefetch_index;

use super::counted_bits::CountedBits;
use super::page_map::{DenseMap, NONE, PageMap, ProbingMap};
use super::simulate::{CHUNK, Error};

/// The distance reported for the first reference to a page: a cold miss with any number of frames.
pub const COLD: u32 = 0;

/// Number of most recently used pages that are kept in a small array instead of the bit vector.
const TOP: usize = 8;

/// Sentinel timestamp of a page that is in the array of most recently used pages (`Stack::top`).
const IN_TOP: u32 = NONE - 1;

/// Bits of capacity per distinct page that the bit vector gets when it is renumbered. The total is at least
/// `MIN_STAMPS`.
const STAMPS_PER_PAGE: usize = 4;
const MIN_STAMPS: usize = 1 << 16;

/// A page map with at least this many buckets exceeds the CPU's fastest caches, so prefetching pays off.
const PREFETCH_THRESHOLD: usize = 1 << 14;

/// Number of references that are looked up together, so that their cache misses overlap.
const GROUP: usize = 64;

/// Number of references by which a histogram update is delayed, to give its prefetch time to complete.
const DELAY: usize = 32;

/// Calls `take` with the stack distance of each reference, or with [`COLD`] for a first reference.
/// `keep_going` is polled periodically, and cancels the run by returning `false`.
pub fn for_each(
    pages: &[u64],
    page_bits: u32,
    keep_going: &mut dyn FnMut() -> bool,
    mut take: impl FnMut(u32),
) -> Result<(), Error> {
    match DenseMap::for_all(pages, page_bits) {
        Some(map) => Stack::new(map).run(pages, |page| (page >> page_bits) as u32, keep_going, &mut take),
        None => Stack::new(ProbingMap::new()).run(pages, |page| page >> page_bits, keep_going, &mut take),
    }
}

/// Returns the number of references with each stack distance. Index 0 counts the cold misses.
pub fn histogram(
    pages: &[u64],
    page_bits: u32,
    keep_going: &mut dyn FnMut() -> bool,
) -> Result<Vec<u32>, Error> {
    assert!(pages.len() < NONE as usize, "reference indices must fit in 32 bits");
    let mut counts = vec![0_u32; 1];
    let (mut delayed, mut seen) = ([COLD; DELAY], 0);
    for_each(pages, page_bits, keep_going, |distance| {
        if distance as usize >= counts.len() {
            counts.resize((distance as usize + 1).next_power_of_two(), 0);
        }
        prefetch_index(&counts, distance as usize);
        let due = std::mem::replace(&mut delayed[seen % DELAY], distance);
        counts[due as usize] += u32::from(seen >= DELAY); // The first DELAY values are placeholders.
        seen += 1;
    })?;
    for distance in &delayed[..seen.min(DELAY)] {
        counts[*distance as usize] += 1;
    }
    let last = counts.iter().rposition(|count| *count > 0).unwrap_or(0);
    counts.truncate(last + 1);
    Ok(counts)
}

/// Returns the number of LRU misses for each number of frames from 1 to the number of distinct pages. More
/// frames give the same count as the last.
pub fn misses(histogram: &[u32]) -> Vec<u64> {
    let cold = histogram.first().map_or(0, |count| u64::from(*count));
    let mut beyond: u64 = histogram.iter().skip(1).map(|count| u64::from(*count)).sum();
    let hits = |frames: u64| histogram.get(frames as usize).map_or(0, |count| u64::from(*count));
    let missed = |frames| {
        beyond -= hits(frames);
        cold + beyond
    };
    (1..=cold).map(missed).collect()
}

/// The LRU stack of all pages seen so far, as a bit vector ordered by last reference. The top of the stack is
/// a small array, which serves most references of real programs.
struct Stack<P: PageMap> {
    /// For each page, the timestamp of its last reference (an index into `bits`), or [`IN_TOP`].
    map: P,
    /// The buckets of the most recently used pages, newest first, padded with [`NONE`].
    top: [u32; TOP],
    bits: CountedBits,
}

impl<P: PageMap> Stack<P> {
    fn new(map: P) -> Self {
        Self { map, top: [NONE; TOP], bits: CountedBits::new(MIN_STAMPS) }
    }

    fn run(
        &mut self,
        pages: &[u64],
        number: impl Fn(u64) -> P::Page,
        keep_going: &mut dyn FnMut() -> bool,
        take: &mut impl FnMut(u32),
    ) -> Result<(), Error> {
        for chunk in pages.chunks(CHUNK) {
            for group in chunk.chunks(GROUP) {
                while !self.map.has_room(GROUP) {
                    self.grow();
                }
                let pages = group.iter().map(|page| number(*page));
                if self.map.len() < PREFETCH_THRESHOLD {
                    self.process_small(pages, take);
                } else {
                    self.process_large(pages, take);
                }
            }
            if !keep_going() {
                return Err(Error::Interrupted);
            }
        }
        Ok(())
    }

    /// Processes a group of references without prefetching.
    #[inline]
    fn process_small(&mut self, pages: impl Iterator<Item = P::Page>, take: &mut impl FnMut(u32)) {
        let mut before = None;
        for page in pages {
            let bucket = match before == Some(page) {
                true => self.top[0],
                false => self.map.find_or_insert(page, self.map.start(page)).expect("capacity was reserved"),
            };
            before = Some(page);
            take(self.distance(bucket));
        }
    }

    /// Processes a group of references, prefetching their buckets and bits first.
    #[inline]
    fn process_large(&mut self, pages: impl Iterator<Item = P::Page> + Clone, take: &mut impl FnMut(u32)) {
        let mut starts = [0; GROUP];
        self.map.starts(pages.clone(), &mut starts);
        for (start, _) in starts.iter().zip(pages.clone()) {
            let stamp = self.map.stamp(*start);
            self.bits.prefetch(if stamp < IN_TOP { stamp } else { 0 });
        }
        for (start, page) in starts.iter().zip(pages) {
            let bucket = self.map.find_or_insert(page, *start).expect("capacity was reserved");
            take(self.distance(bucket));
        }
    }

    /// Records a reference to the page in `bucket`, and returns its stack distance.
    #[inline(always)]
    fn distance(&mut self, bucket: u32) -> u32 {
        let mut lowest = bucket;
        for (at, other) in self.top.iter_mut().enumerate() {
            std::mem::swap(&mut lowest, other); // Shift the entries down until the page's old position.
            if lowest == bucket {
                return at as u32 + 1;
            }
        }
        let stamp = self.map.stamp(bucket);
        self.map.set_stamp(bucket, IN_TOP);
        let distance = if stamp == NONE { COLD } else { TOP as u32 + self.bits.take(stamp) };
        if lowest != NONE {
            if self.bits.is_full() {
                self.renumber();
            }
            self.map.set_stamp(lowest, self.bits.push());
        }
        distance
    }

    /// Renumbers the timestamps without gaps, in a new bit vector with room to grow.
    #[cold]
    fn renumber(&mut self) {
        let kept = self.bits.ones();
        let capacity = (STAMPS_PER_PAGE * kept as usize).max(MIN_STAMPS);
        let old = std::mem::replace(&mut self.bits, CountedBits::new(capacity));
        self.map.map_stamps(|stamp| if stamp == IN_TOP { stamp } else { old.before(stamp) });
        (0..kept).for_each(|stamp| assert_eq!(self.bits.push(), stamp, "timestamps restart at 0"));
    }

    /// Grows the page map, and updates the buckets in `top`.
    #[cold]
    fn grow(&mut self) {
        let pages = self.top.map(|bucket| (bucket != NONE).then(|| self.map.page(bucket)));
        self.map.grow();
        self.top =
            pages.map(|page| page.map_or(NONE, |it| self.map.find(it).expect("the page is in the map")));
    }
}
