//! Contiguous and paged memory allocation (lecture notes, definitions 7.2, 7.6 and 7.9). Sizes and addresses
//! are in abstract units, such as bytes.
//!
//! With contiguous allocation, the holes between blocks can be too small to use (external fragmentation).
//! With paging, any free frame can be used, and only the rest of each block's last page is wasted (internal
//! fragmentation).
use std::collections::BTreeMap;

use distlab_data::{Deserialize, Serialize};
use distlab_sim::Invalid;

/// The strategy for choosing the hole that a block is allocated from. Ties go to the lowest address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Fit {
    /// First fit: the lowest hole that is large enough.
    First,
    /// Best fit: the smallest hole that is large enough.
    Best,
    /// Worst fit: the largest hole.
    Worst,
    /// Next fit: the first large enough hole after the most recently allocated block, wrapping around.
    Next,
}

impl Fit {
    /// All strategies.
    pub const ALL: [Self; 4] = [Self::First, Self::Best, Self::Worst, Self::Next];

    /// Returns the name of the strategy.
    pub const fn name(self) -> &'static str {
        match self {
            Self::First => "first",
            Self::Best => "best",
            Self::Worst => "worst",
            Self::Next => "next",
        }
    }
}

/// A contiguous range of memory units.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Extent {
    /// Address of the first unit.
    pub start: u64,
    /// Number of units.
    pub size: u64,
}

impl Extent {
    /// Returns the address just past the last unit.
    pub const fn end(self) -> u64 {
        self.start + self.size
    }
}

/// An error from allocating or freeing memory.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// A parameter is invalid.
    #[error(transparent)]
    Parameter(#[from] Invalid),
    /// There is not enough usable free memory for the request.
    #[error(
        "no place for {owner:?} of {size}: {free} free in all, {largest} in one piece, in {holes} hole{}",
        if *holes == 1 { "" } else { "s" }
    )]
    NoPlace {
        /// The owner that requested the memory.
        owner: String,
        /// The requested size, in units.
        size: u64,
        /// The total number of free units.
        free: u64,
        /// The size of the largest request that could succeed.
        largest: u64,
        /// The number of holes, or of free frames in a paged memory.
        holes: usize,
    },
    /// The owner already has a block.
    #[error("{owner:?} holds memory already: free it first")]
    Holds {
        /// The owner that requested a second block.
        owner: String,
    },
    /// The owner has no block to free.
    #[error("{owner:?} holds no memory")]
    HoldsNothing {
        /// The owner that was passed to `free`.
        owner: String,
    },
}

/// A memory that gives each owner one contiguous block.
///
/// ```
/// use distlab_memory::allocation::{Contiguous, Fit};
/// let mut memory = Contiguous::new(4, Fit::First).unwrap();
/// memory.allocate("A", 1).unwrap();
/// memory.allocate("B", 2).unwrap();
/// memory.free("A").unwrap();
/// assert!(memory.allocate("C", 2).is_err(), "two units are free, but not side by side");
/// memory.compact();
/// assert_eq!(memory.allocate("C", 2).unwrap().start, 2);
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contiguous {
    size: u64,
    fit: Fit,
    pieces: BTreeMap<String, Extent>,
    /// The size of each hole, keyed by its start. Adjacent holes are always merged.
    holes: BTreeMap<u64, u64>,
    /// The end of the most recently allocated block, where next fit resumes its search.
    rover: u64,
}

impl Contiguous {
    /// Creates an empty memory of `size` units.
    pub fn new(size: u64, fit: Fit) -> Result<Self, Invalid> {
        if size == 0 {
            return Err(Invalid::new("size", size, "at least 1 unit"));
        }
        Ok(Self { size, fit, pieces: BTreeMap::new(), holes: BTreeMap::from([(0, size)]), rover: 0 })
    }

    /// Allocates a block of `size` units for `owner`. Takes O(holes) time.
    pub fn allocate(&mut self, owner: &str, size: u64) -> Result<Extent, Error> {
        check_request(size, self.pieces.contains_key(owner), owner)?;
        let Some(hole) = self.choose(size) else {
            let (free, largest, holes) = (self.free_units(), self.largest_hole(), self.holes.len());
            return Err(Error::NoPlace { owner: owner.to_owned(), size, free, largest, holes });
        };
        self.holes.remove(&hole.start);
        if hole.size > size {
            self.holes.insert(hole.start + size, hole.size - size);
        }
        let piece = Extent { start: hole.start, size };
        self.rover = piece.end();
        self.pieces.insert(owner.to_owned(), piece);
        Ok(piece)
    }

    fn choose(&self, size: u64) -> Option<Extent> {
        let fitting = || self.holes().filter(|hole| hole.size >= size);
        match self.fit {
            Fit::First => fitting().next(),
            Fit::Best => fitting().min_by_key(|hole| (hole.size, hole.start)),
            Fit::Worst => fitting().min_by_key(|hole| (u64::MAX - hole.size, hole.start)),
            Fit::Next => fitting().find(|hole| hole.start >= self.rover).or_else(|| fitting().next()),
        }
    }

    /// Frees the block of `owner` and merges it with adjacent holes. Takes O(log holes) time.
    pub fn free(&mut self, owner: &str) -> Result<Extent, Error> {
        let piece =
            self.pieces.remove(owner).ok_or_else(|| Error::HoldsNothing { owner: owner.to_owned() })?;
        let mut hole = piece;
        if let Some(size) = self.holes.remove(&piece.end()) {
            hole.size += size;
        }
        if let Some((&start, &size)) = self.holes.range(..piece.start).next_back()
            && start + size == piece.start
        {
            hole = Extent { start, size: size + hole.size };
        }
        self.holes.insert(hole.start, hole.size);
        Ok(piece)
    }

    /// Moves all blocks to the lowest addresses, keeping their order, so that at most one hole remains.
    /// Returns the number of units moved.
    pub fn compact(&mut self) -> u64 {
        let mut order: Vec<&mut Extent> = self.pieces.values_mut().collect();
        order.sort_by_key(|piece| piece.start);
        let (mut end, mut moved) = (0, 0);
        for piece in order {
            if piece.start != end {
                moved += piece.size;
                piece.start = end;
            }
            end = piece.end();
        }
        self.holes = BTreeMap::from_iter((end < self.size).then_some((end, self.size - end)));
        self.rover = end;
        moved
    }

    /// Returns the size of the memory in units.
    pub fn size(&self) -> u64 {
        self.size
    }

    /// Returns the strategy for choosing holes.
    pub fn fit(&self) -> Fit {
        self.fit
    }

    /// Iterates over the owners and their blocks, sorted by owner.
    pub fn pieces(&self) -> impl Iterator<Item = (&str, Extent)> {
        self.pieces.iter().map(|(owner, piece)| (owner.as_str(), *piece))
    }

    /// Iterates over the holes in address order.
    pub fn holes(&self) -> impl Iterator<Item = Extent> {
        self.holes.iter().map(|(&start, &size)| Extent { start, size })
    }

    /// Returns the total number of free units.
    pub fn free_units(&self) -> u64 {
        self.holes.values().sum()
    }

    /// Returns the size of the largest hole, or 0 if the memory is full.
    pub fn largest_hole(&self) -> u64 {
        self.holes.values().max().copied().unwrap_or(0)
    }
}

/// A paged memory, which gives each owner a set of frames that need not be adjacent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Paged {
    size: u64,
    page_size: u64,
    /// For each owner, its frames in page order and the number of units that it requested.
    pieces: BTreeMap<String, (Vec<u64>, u64)>,
    /// The free frames in descending order, so that the lowest is at the end.
    free: Vec<u64>,
}

impl Paged {
    /// Maximum number of frames. It is limited because each frame is tracked individually.
    pub const MAX_FRAMES: u64 = 1 << 26;

    /// Creates an empty memory of `size` units, divided into frames of `page_size` units.
    pub fn new(size: u64, page_size: u64) -> Result<Self, Invalid> {
        if page_size == 0 {
            return Err(Invalid::new("page_size", page_size, "at least 1 unit"));
        }
        if size == 0 || !size.is_multiple_of(page_size) {
            return Err(Invalid::new("size", size, "a whole number of pages, at least 1"));
        }
        let frames = size / page_size;
        if frames > Self::MAX_FRAMES {
            return Err(Invalid::new("size", size, "at most 2^26 pages"));
        }
        Ok(Self { size, page_size, pieces: BTreeMap::new(), free: (0..frames).rev().collect() })
    }

    /// Allocates enough of the lowest free frames to hold `size` units, and returns them.
    pub fn allocate(&mut self, owner: &str, size: u64) -> Result<&[u64], Error> {
        check_request(size, self.pieces.contains_key(owner), owner)?;
        let pages = size.div_ceil(self.page_size);
        if pages > self.free.len() as u64 {
            let free = self.free_units();
            let (owner, largest) = (owner.to_owned(), free);
            return Err(Error::NoPlace { owner, size, free, largest, holes: self.free.len() });
        }
        let mut frames = self.free.split_off(self.free.len() - pages as usize);
        frames.reverse();
        Ok(&self.pieces.entry(owner.to_owned()).or_insert((frames, size)).0)
    }

    /// Frees the frames of `owner` and returns them.
    pub fn free(&mut self, owner: &str) -> Result<Vec<u64>, Error> {
        let held = self.pieces.remove(owner);
        let (frames, _) = held.ok_or_else(|| Error::HoldsNothing { owner: owner.to_owned() })?;
        self.free.extend(&frames);
        self.free.sort_unstable_by(|a, b| b.cmp(a));
        Ok(frames)
    }

    /// Returns the size of the memory in units.
    pub fn size(&self) -> u64 {
        self.size
    }

    /// Returns the size of a page in units.
    pub fn page_size(&self) -> u64 {
        self.page_size
    }

    /// Iterates over `(owner, frames, requested units)`, sorted by owner.
    pub fn pieces(&self) -> impl Iterator<Item = (&str, &[u64], u64)> {
        self.pieces.iter().map(|(owner, (frames, size))| (owner.as_str(), frames.as_slice(), *size))
    }

    /// Returns the number of free units. A single allocation can use all of them.
    pub fn free_units(&self) -> u64 {
        self.free.len() as u64 * self.page_size
    }

    /// Returns the internal fragmentation: the number of allocated units that were not requested.
    pub fn wasted_units(&self) -> u64 {
        let wasted = |(frames, size): &(Vec<u64>, u64)| frames.len() as u64 * self.page_size - size;
        self.pieces.values().map(wasted).sum()
    }
}

/// Rejects a request for zero units, or from an owner that already has a block.
fn check_request(size: u64, holds: bool, owner: &str) -> Result<(), Error> {
    if size == 0 {
        return Err(Invalid::new("size", size, "at least 1 unit").into());
    }
    if holds { Err(Error::Holds { owner: owner.to_owned() }) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use distlab_sim::{Purpose, Rng};

    use super::*;

    fn starts(memory: &Contiguous) -> Vec<(&str, u64)> {
        memory.pieces().map(|(owner, piece)| (owner, piece.start)).collect()
    }

    #[test]
    fn fragmentation_fails_a_request_that_paging_satisfies() {
        let mut memory = Contiguous::new(4, Fit::First).unwrap();
        memory.allocate("A", 1).unwrap();
        memory.allocate("B", 2).unwrap();
        memory.free("A").unwrap();
        let error = memory.allocate("C", 2).unwrap_err().to_string();
        assert_eq!(error, "no place for \"C\" of 2: 2 free in all, 1 in one piece, in 2 holes");

        let mut paged = Paged::new(4, 1).unwrap();
        paged.allocate("A", 1).unwrap();
        paged.allocate("B", 2).unwrap();
        paged.free("A").unwrap();
        assert_eq!(paged.allocate("C", 2).unwrap(), [0, 3]);
    }

    #[test]
    fn fits_choose_different_holes() {
        // Holes of 3, 2 and 4 units at 0, 4 and 7.
        let chosen = |fit| {
            let mut memory = Contiguous::new(11, fit).unwrap();
            for (owner, size) in [("a", 3), ("b", 1), ("c", 2), ("d", 1)] {
                memory.allocate(owner, size).unwrap();
            }
            memory.free("a").unwrap();
            memory.free("c").unwrap();
            memory.allocate("x", 2).unwrap().start
        };
        assert_eq!(Fit::ALL.map(chosen), [0, 4, 7, 7]);
    }

    #[test]
    fn compaction_leaves_one_hole_and_keeps_the_order() {
        let mut memory = Contiguous::new(10, Fit::First).unwrap();
        for owner in ["c", "b", "a"] {
            memory.allocate(owner, 2).unwrap();
        }
        memory.free("c").unwrap();
        assert_eq!(memory.compact(), 4);
        assert_eq!(starts(&memory), [("a", 2), ("b", 0)]);
        assert_eq!(memory.holes().collect::<Vec<_>>(), [Extent { start: 4, size: 6 }]);
    }

    /// A reference allocator that tracks each unit individually.
    #[derive(Clone)]
    struct Units {
        cells: Vec<Option<usize>>,
        rover: usize,
    }

    impl Units {
        fn holes(&self) -> Vec<(usize, usize)> {
            let mut holes = Vec::new();
            let mut at = 0;
            while at < self.cells.len() {
                let size = self.cells[at..].iter().take_while(|it| it.is_none()).count();
                if size > 0 {
                    holes.push((at, size));
                }
                at += size.max(1);
            }
            holes
        }
        fn place(&mut self, owner: usize, size: usize, fit: Fit) -> Option<usize> {
            let mut fitting: Vec<_> = self.holes().into_iter().filter(|(_, free)| *free >= size).collect();
            match fit {
                Fit::First => {}
                Fit::Best => fitting.sort_by_key(|(_, free)| *free),
                Fit::Worst => fitting.sort_by_key(|(_, free)| std::cmp::Reverse(*free)),
                Fit::Next => fitting.sort_by_key(|(start, _)| *start < self.rover),
            }
            let (start, _) = *fitting.first()?;
            self.cells[start..start + size].fill(Some(owner));
            self.rover = start + size;
            Some(start)
        }
    }

    #[test]
    fn holes_match_a_reference_allocator() {
        for seed in 0..400 {
            let mut rng = Rng::stream(seed, Purpose::Memory, 0, 0);
            let fit = Fit::ALL[rng.below(4) as usize];
            let size = 1 + rng.below(24);
            let mut memory = Contiguous::new(size, fit).unwrap();
            let mut units = Units { cells: vec![None; size as usize], rover: 0 };
            for _ in 0..60 {
                let owner = rng.below(8) as usize;
                let name = owner.to_string();
                if units.cells.contains(&Some(owner)) {
                    memory.free(&name).unwrap();
                    units.cells.iter_mut().filter(|it| **it == Some(owner)).for_each(|it| *it = None);
                } else {
                    let requested = 1 + rng.below(6);
                    let found = memory.allocate(&name, requested).ok().map(|it| it.start as usize);
                    assert_eq!(found, units.place(owner, requested as usize, fit), "seed {seed}");
                }
                let holes: Vec<_> = memory.holes().map(|it| (it.start as usize, it.size as usize)).collect();
                assert_eq!(holes, units.holes(), "seed {seed}");
            }
        }
    }

    #[test]
    fn pages_fit_as_long_as_units_are_free() {
        let mut memory = Paged::new(64, 4).unwrap();
        memory.allocate("a", 5).unwrap();
        assert_eq!((memory.free_units(), memory.wasted_units()), (56, 3));
        memory.allocate("b", 56).unwrap();
        assert!(matches!(memory.allocate("c", 1), Err(Error::NoPlace { free: 0, .. })));
        assert_eq!(memory.free("a").unwrap(), [0, 1]);
        assert!(matches!(memory.free("a"), Err(Error::HoldsNothing { .. })));
        assert!(matches!(memory.allocate("b", 1), Err(Error::Holds { .. })));
        assert_eq!(Paged::new(10, 4).unwrap_err().parameter, "size");
    }
}
