//! The sorted virtual nodes of a ring, with an index that maps a hash to its virtual node.
//!
//! The index divides the ring into 2^b equal buckets, several per virtual node. For each bucket it stores the
//! first virtual node whose range ends in or after that bucket. A lookup is therefore one load from the
//! index, followed by a scan that is usually empty.
use super::hash::Word;

/// Minimum number of index buckets per virtual node, until the index reaches its maximum size.
const BUCKETS_PER_POINT: usize = 4;
/// The index has at most 2^22 buckets, which take 16 MiB.
const MAX_INDEX_BITS: u32 = 22;

/// A virtual node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Point<W> {
    /// The largest left-aligned hash that maps to this virtual node.
    pub last: W,
    /// Index of the server that owns the virtual node.
    pub owner: u32,
}

/// All virtual nodes of a ring, in clockwise order.
#[derive(Clone, Debug)]
pub struct Points<W> {
    lasts: Vec<W>,
    owners: Vec<u32>,
    /// For each bucket, the index of the first point whose `last` is in or after the bucket, or the number of
    /// points if there is none.
    first: Vec<u32>,
    shift: u32,
}

impl<W: Word> Points<W> {
    /// Builds the index. `points` must be non-empty and sorted by `last`.
    pub fn new(points: &[Point<W>]) -> Self {
        assert!(points.is_sorted_by_key(|it| it.last), "points out of order");
        let buckets = (points.len() * BUCKETS_PER_POINT).next_power_of_two();
        let bits = buckets.trailing_zeros().clamp(1, MAX_INDEX_BITS);
        let shift = 64 - bits;
        let mut first = Vec::with_capacity(1 << bits);
        for (i, point) in points.iter().enumerate() {
            let bucket = point.last.top(shift);
            while first.len() <= bucket {
                first.push(i as u32);
            }
        }
        first.resize(1 << bits, points.len() as u32);
        // Append a sentinel with the first point's owner, so that hashes beyond the last point wrap around.
        let round = points.first().map(|it| Point { last: W::MAX, owner: it.owner });
        let round = points.iter().copied().chain(round);
        Self {
            lasts: round.clone().map(|it| it.last).collect(),
            owners: round.map(|it| it.owner).collect(),
            first,
            shift,
        }
    }

    /// Returns the number of virtual nodes.
    pub fn len(&self) -> usize {
        self.lasts.len().saturating_sub(1)
    }

    /// Returns the index of the virtual node that owns `hash`. A hash that wraps around to the first virtual
    /// node gives `self.len()`.
    #[inline]
    pub fn slot(&self, hash: W) -> usize {
        let mut i = self.first[hash.top(self.shift)] as usize;
        // The scan usually takes zero steps or one. The first step is branchless, because it is
        // unpredictable.
        i += usize::from(self.lasts[i] < hash);
        while self.lasts[i] < hash {
            i += 1;
        }
        i
    }

    /// Returns the server that owns `hash`.
    #[inline]
    pub fn owner_of(&self, hash: W) -> u32 {
        self.owners[self.slot(hash)]
    }

    /// Returns the server of each virtual node, in clockwise order.
    pub fn owners(&self) -> &[u32] {
        &self.owners[..self.len()]
    }

    /// Returns the largest hash that each virtual node owns, in clockwise order.
    pub fn lasts(&self) -> &[W] {
        &self.lasts[..self.len()]
    }

    /// Returns the memory use in bytes.
    pub fn size_bytes(&self) -> usize {
        size_of_val(&*self.lasts) + size_of_val(&*self.owners) + size_of_val(&*self.first)
    }
}

impl Points<u64> {
    /// Returns the clockwise distance from `hash` to the next virtual node, and that node's server.
    #[inline]
    pub fn ahead(&self, hash: u64) -> (u64, u32) {
        let slot = self.slot(hash);
        let last = if slot == self.len() { self.lasts[0] } else { self.lasts[slot] };
        (last.wrapping_sub(hash), self.owners[slot])
    }
}

#[cfg(test)]
mod tests {
    use distlab_sim::{Purpose, Rng};

    use super::*;

    /// Reference implementation: a linear search for the first point at or after `hash`, wrapping around.
    fn linear_search(points: &[Point<u64>], hash: u64) -> u32 {
        points.iter().find(|it| it.last >= hash).unwrap_or(&points[0]).owner
    }

    #[test]
    fn index_matches_a_linear_search() {
        for seed in 0..300 {
            let mut rng = Rng::stream(seed, Purpose::Hashing, 0, 0);
            let bits = 1 + rng.below(64) as u32;
            let mut points: Vec<_> = (0..1 + rng.below(40))
                .map(|_| Point {
                    last: (rng.next_u64() << (64 - bits)).last(bits),
                    owner: rng.below(9) as u32,
                })
                .collect();
            points.sort_by_key(|it| it.last);
            let ring = Points::new(&points);
            let near =
                points.iter().flat_map(|it| [it.last.wrapping_sub(1), it.last, it.last.wrapping_add(1)]);
            let far: Vec<_> = (0..100).map(|_| rng.next_u64()).collect();
            for hash in near.chain(far).chain([0, u64::MAX]) {
                assert_eq!(ring.owner_of(hash), linear_search(&points, hash), "seed {seed}, hash {hash}");
            }
        }
    }
}
