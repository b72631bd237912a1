//! Simulation of replacement policies on whole reference strings.
use distlab_sim::Invalid;
use distlab_sim::parallel::in_pool;
use rayon::prelude::*;

use super::distances;
use super::index::{Direct, Hashed, Slots};
use super::kind::{Kind, Options};
use super::optimal::{OptAccess, Optimal, next_uses};
use super::page_map::NONE;
use super::replacement::{Access, Counts, Policy, Replacement, with_concrete};

/// The outcome of one reference.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Outcome {
    /// The page was resident.
    Hit = 0,
    /// A fault that used a free frame.
    Filled = 1,
    /// A fault that evicted a clean page.
    Replaced = 2,
    /// A fault that evicted a dirty page, which had to be written back.
    WroteBack = 3,
}

/// A reference string.
#[derive(Clone, Copy, Debug)]
pub struct References<'a> {
    /// The page number or address of each reference.
    pub pages: &'a [u64],
    /// Number of low bits to drop from each element of `pages`. It is 0 for page numbers.
    pub page_bits: u32,
    /// For each reference, whether it is a write. With `None`, no page is ever dirty.
    pub writes: Option<&'a [bool]>,
}

/// The result of each reference of a simulation.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Details {
    /// The [`Outcome`] of each reference, as its discriminant.
    pub outcomes: Vec<u8>,
    /// The page that each reference evicted, or 0 if its outcome has no eviction.
    pub victims: Vec<u64>,
}

/// The reason why a simulation failed or ended early.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// A parameter is invalid.
    #[error(transparent)]
    Parameter(#[from] Invalid),
    /// The caller cancelled the simulation.
    #[error("interrupted")]
    Interrupted,
}

/// Maximum number of frames or ghost entries. It keeps the positions in the queues' logs within 32 bits.
const MAX_FRAMES: u64 = 1 << 27;

/// If all page numbers are below this, they index an array instead of a hash table. With a hash table,
/// `paging.simulate` takes 1.2 times as long with CLOCK on a Zipf trace of 64 k pages.
const DENSE: u64 = 1 << 16;

/// Number of references between two checks for cancellation.
pub(super) const CHUNK: usize = 1 << 17;

impl References<'_> {
    fn check(&self, frames: u64, options: &Options) -> Result<usize, Invalid> {
        options.check()?;
        if frames == 0 {
            return Err(Invalid::new("frames", frames, "at least 1 frame"));
        }
        if self.page_bits > 63 {
            return Err(Invalid::new("page_bits", self.page_bits, "a number of bits from 0 to 63"));
        }
        check_length(self.pages)?;
        if self.writes.is_some_and(|writes| writes.len() != self.pages.len()) {
            return Err(Invalid::new("writes", self.pages.len(), "a value for each reference"));
        }
        // At most one frame can be filled per reference.
        let frames = frames.min(self.pages.len().max(1) as u64);
        let tracked = frames as f64 * options.out_ratio.max(options.ghost_ratio).max(1.0);
        if tracked.min(self.pages.len() as f64) > MAX_FRAMES as f64 {
            return Err(Invalid::new(
                "frames",
                frames,
                "at most 2^27 frames, and at most 2^27 ghost entries",
            ));
        }
        Ok(frames as usize)
    }

    /// Returns `true` if all page numbers are small enough to index an array instead of a hash table.
    fn are_dense(&self) -> bool {
        let max = |chunk: &[u64]| chunk.iter().copied().fold(0, u64::max) >> self.page_bits;
        self.pages.chunks(1024).all(|chunk| max(chunk) < DENSE)
    }

    /// Derives the totals of LRU with `frames` frames from its miss counts for all sizes.
    fn of_lru(&self, misses: &[u64], frames: usize) -> Counts {
        let filled = frames.min(misses.len());
        let faults = filled.checked_sub(1).map_or(0, |at| misses[at]);
        let hits = self.pages.len() as u64 - faults;
        Counts { hits, faults, evictions: faults - filled as u64, write_backs: 0 }
    }

    #[inline]
    fn page(&self, at: usize) -> u64 {
        self.pages[at] >> self.page_bits
    }
}

/// Checks that the indices of the references fit in 32 bits.
pub fn check_length(pages: &[u64]) -> Result<(), Invalid> {
    if pages.len() >= NONE as usize {
        return Err(Invalid::new("refs", pages.len(), "fewer than 2^32 - 1 references"));
    }
    Ok(())
}

/// Simulates a policy with `frames` initially empty frames, and returns the totals. `keep_going` is polled
/// periodically, and cancels the run by returning `false`.
pub fn simulate(
    references: &References<'_>,
    kind: Kind,
    frames: u64,
    options: &Options,
    keep_going: &mut dyn FnMut() -> bool,
) -> Result<Counts, Error> {
    let frames = references.check(frames, options)?;
    if references.writes.is_some() {
        return detailed(references, kind, frames as u64, options, keep_going, None);
    }
    if kind == Kind::Opt {
        let next = next_uses(references.pages, references.page_bits, keep_going)?;
        return optimal(&next, frames, keep_going);
    }
    if references.are_dense() {
        let mut policy = Policy::<Direct>::new(kind, frames, options)?;
        return with_concrete!(&mut policy, concrete => count(references, concrete, |page| page as u32, keep_going));
    }
    let mut policy = Policy::<Hashed>::new(kind, frames, options)?;
    with_concrete!(&mut policy, concrete => count(references, concrete, |page| page, keep_going))
}

fn count<M: Replacement>(
    references: &References<'_>,
    concrete: &mut M,
    number: impl Fn(u64) -> M::Page,
    keep_going: &mut dyn FnMut() -> bool,
) -> Result<Counts, Error> {
    let mut counts = Counts::default();
    for chunk in references.pages.chunks(CHUNK) {
        counts += concrete.access_all(chunk, |page| number(page >> references.page_bits));
        if !keep_going() {
            return Err(Error::Interrupted);
        }
    }
    Ok(counts)
}

fn optimal(next: &[u32], frames: usize, keep_going: &mut dyn FnMut() -> bool) -> Result<Counts, Error> {
    let mut concrete = Optimal::new(next, frames);
    let mut counts = Counts::default();
    for start in (0..next.len()).step_by(CHUNK) {
        for at in start..next.len().min(start + CHUNK) {
            let result = concrete.access(at);
            counts.hits += u64::from(result == OptAccess::Hit);
            counts.evictions += u64::from(matches!(result, OptAccess::Evicted(_)));
        }
        if !keep_going() {
            return Err(Error::Interrupted);
        }
    }
    counts.faults = next.len() as u64 - counts.hits;
    Ok(counts)
}

/// Like [`simulate`], but also records the result of each reference in `details`, if given.
pub fn detailed(
    references: &References<'_>,
    kind: Kind,
    frames: u64,
    options: &Options,
    keep_going: &mut dyn FnMut() -> bool,
    details: Option<&mut Details>,
) -> Result<Counts, Error> {
    let frames = references.check(frames, options)?;
    let mut record = Recorder::new(references, details);
    if kind == Kind::Opt {
        let next = next_uses(references.pages, references.page_bits, keep_going)?;
        return record.run_optimal(&next, frames, keep_going);
    }
    if references.are_dense() {
        let mut policy = Policy::<Direct>::new(kind, frames, options)?;
        return with_concrete!(&mut policy, concrete => record.run(keep_going, |_, page, writes| {
            match access(concrete, page as u32, writes) {
                Access::Hit => Access::Hit,
                Access::Filled => Access::Filled,
                Access::Evicted(victim) => Access::Evicted(victim.into()),
            }
        }));
    }
    let mut policy = Policy::<Hashed>::new(kind, frames, options)?;
    with_concrete!(&mut policy, concrete => record.run(keep_going, |_, page, writes| access(concrete, page, writes)))
}

#[inline]
fn access<M: Replacement>(concrete: &mut M, page: M::Page, writes: bool) -> Access<M::Page> {
    let result = concrete.access(page);
    if writes {
        concrete.write(page);
    }
    result
}

/// Accumulates the totals and the per-reference results of a simulation.
struct Recorder<'a> {
    references: &'a References<'a>,
    details: Option<&'a mut Details>,
    /// The resident pages that were written since they were loaded.
    dirty: Slots<Hashed>,
    counts: Counts,
}

impl<'a> Recorder<'a> {
    fn new(references: &'a References<'a>, mut details: Option<&'a mut Details>) -> Self {
        if let Some(details) = &mut details {
            details.outcomes.reserve(references.pages.len());
            details.victims.reserve(references.pages.len());
        }
        Self { references, details, dirty: Slots::new(), counts: Counts::default() }
    }

    fn run(
        &mut self,
        keep_going: &mut dyn FnMut() -> bool,
        mut access: impl FnMut(usize, u64, bool) -> Access<u64>,
    ) -> Result<Counts, Error> {
        let length = self.references.pages.len();
        for start in (0..length).step_by(CHUNK) {
            let chunk = start..length.min(start + CHUNK);
            match self.references.writes {
                None => chunk.for_each(|at| self.record(access(at, self.references.page(at), false))),
                Some(writes) => chunk.for_each(|at| {
                    let page = self.references.page(at);
                    self.record_with_writes(page, writes[at], access(at, page, writes[at]));
                }),
            }
            if !keep_going() {
                return Err(Error::Interrupted);
            }
        }
        Ok(self.counts)
    }

    /// Records an access that did not evict a dirty page.
    #[inline]
    fn record(&mut self, access: Access<u64>) {
        match access {
            Access::Hit => self.note(Outcome::Hit, 0),
            Access::Filled => self.note(Outcome::Filled, 0),
            Access::Evicted(victim) => self.note(Outcome::Replaced, victim),
        }
    }

    #[inline]
    fn record_with_writes(&mut self, page: u64, writes: bool, access: Access<u64>) {
        let dirty = match access {
            Access::Evicted(victim) => self.dirty.find(victim),
            _ => None,
        };
        match dirty {
            Some(slot) => {
                let victim = self.dirty.release(slot);
                self.note(Outcome::WroteBack, victim);
            }
            None => self.record(access),
        }
        if writes && self.dirty.find(page).is_none() {
            self.dirty.take(page);
        }
    }

    fn run_optimal(
        &mut self,
        next: &[u32],
        frames: usize,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Result<Counts, Error> {
        let mut concrete = Optimal::new(next, frames);
        let references = self.references;
        self.run(keep_going, |at, _, _| match concrete.access(at) {
            OptAccess::Hit => Access::Hit,
            OptAccess::Filled => Access::Filled,
            OptAccess::Evicted(index) => Access::Evicted(references.page(index as usize)),
        })
    }

    #[inline]
    fn note(&mut self, outcome: Outcome, victim: u64) {
        let counts = &mut self.counts;
        counts.hits += u64::from(outcome == Outcome::Hit);
        counts.faults += u64::from(outcome != Outcome::Hit);
        counts.evictions += u64::from(matches!(outcome, Outcome::Replaced | Outcome::WroteBack));
        counts.write_backs += u64::from(outcome == Outcome::WroteBack);
        if let Some(details) = &mut self.details {
            details.outcomes.push(outcome as u8);
            details.victims.push(victim);
        }
    }
}

/// Simulates every policy with every number of frames, in parallel. The results are grouped by policy.
///
/// Without writes, LRU needs only one pass for all sizes. The next uses for OPT are computed once.
pub fn compare(
    references: &References<'_>,
    kinds: &[Kind],
    frames: &[u64],
    options: &Options,
    keep_going: &(dyn Fn() -> bool + Sync),
) -> Result<Vec<Counts>, Error> {
    let sizes =
        frames.iter().map(|count| references.check(*count, options)).collect::<Result<Vec<_>, _>>()?;
    let next = match kinds.contains(&Kind::Opt) {
        true => Some(next_uses(references.pages, references.page_bits, &mut || keep_going())?),
        false => None,
    };
    let lru = match kinds.contains(&Kind::Lru) && references.writes.is_none() && frames.len() > 1 {
        true => Some(distances::histogram(references.pages, references.page_bits, &mut || keep_going())?),
        false => None,
    };
    let lru = lru.map(|histogram| distances::misses(&histogram));
    let cells: Vec<(Kind, usize)> =
        kinds.iter().flat_map(|kind| sizes.iter().map(move |size| (*kind, *size))).collect();
    let run = |(kind, size): &(Kind, usize)| match (kind, &next, &lru) {
        (Kind::Lru, _, Some(misses)) => Ok(references.of_lru(misses, *size)),
        (Kind::Opt, Some(next), _) if references.writes.is_none() => {
            optimal(next, *size, &mut || keep_going())
        }
        (Kind::Opt, Some(next), _) => {
            Recorder::new(references, None).run_optimal(next, *size, &mut || keep_going())
        }
        _ => simulate(references, *kind, *size as u64, options, &mut || keep_going()),
    };
    in_pool(|| cells.par_iter().map(run).collect())
}

/// Returns the number of distinct pages.
pub fn distinct(pages: &[u64], page_bits: u32, keep_going: &mut dyn FnMut() -> bool) -> Result<u64, Error> {
    let mut seen = Slots::<Hashed>::new();
    let mut before = None;
    for chunk in pages.chunks(CHUNK) {
        for page in chunk.iter().map(|page| page >> page_bits) {
            if before != Some(page) && seen.find(page).is_none() {
                seen.take(page);
            }
            before = Some(page);
        }
        if !keep_going() {
            return Err(Error::Interrupted);
        }
    }
    Ok(seen.width() as u64)
}
